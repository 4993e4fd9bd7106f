//! Counts this controller's invocations, and shares the counts for CloudWatch's metrics.

use std::collections::BTreeMap;
use std::sync::Mutex;

use drydock_lambda::Target;
use drydock_lambda::proto::lambda::Architecture;
use drydock_model::arn::Scope;
use drydock_proto::agent::{FunctionOutcome, FunctionResult};
use drydock_proto::raft::{FunctionUsage, Measurements};
use tokio::sync::Notify;

use super::agents::locked;
use crate::Host;
use crate::host::errors::ApiError;
use crate::limits::FUNCTION_USAGE_PAUSE;

/// The counts that haven't been shared yet, by region and function.
#[derive(Debug, Default)]
pub(super) struct Usage {
    counts: Mutex<BTreeMap<(String, String), FunctionUsage>>,
    counted: Notify,
}

impl Usage {
    pub(super) fn count(&self, scope: &Scope, target: &Target, result: &Result<(FunctionResult, usize), ApiError>) {
        let mut all = locked(&self.counts);
        let own =
            all.entry((scope.region.clone(), target.function.name.clone())).or_insert_with_key(|(region, name)| {
                FunctionUsage {
                    region: region.clone(),
                    account: scope.account.clone(),
                    name: name.clone(),
                    ..Default::default()
                }
            });
        match result {
            Ok((result, concurrent)) => {
                *own.durations.entry(result.duration_ms).or_default() += 1;
                own.errors += u64::from(result.outcome() == FunctionOutcome::Failed);
                own.concurrent = own.concurrent.max(*concurrent as u64);
                let is_arm = target.configuration.architectures().any(|one| one == Architecture::Arm64);
                let billed = if is_arm { &mut own.arm_mib_ms } else { &mut own.mib_ms };
                *billed += u64::from(result.billed_ms) * u64::from(target.configuration.memory_size().unsigned_abs());
            }
            Err(error) => own.throttles += u64::from(error.is_throttled()),
        }
        self.counted.notify_one();
    }

    /// Costs nothing while no function is invoked.
    pub(super) async fn share(&self, host: &dyn Host) {
        loop {
            self.counted.notified().await;
            let functions = std::mem::take(&mut *locked(&self.counts)).into_values().collect();
            host.services().cloudwatch.share(host, Measurements { functions, ..Measurements::default() }).await;
            tokio::time::sleep(FUNCTION_USAGE_PAUSE).await;
        }
    }
}
