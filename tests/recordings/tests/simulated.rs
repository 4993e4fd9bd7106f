//! Plays the cases without needs in virtual time, with AWS's own waits.

use std::time::Duration;

use anyhow::{Result, anyhow, ensure};
use drydock_recordings::{Account, CASES, Call, Library, Need, REGION, Refusal, judge};
use drydock_simulator::CallError;
use serde_json::Value;

/// The longest that a check of AWS's suite may take.
const PATIENCE: Duration = Duration::from_secs(600);

pub(crate) struct Simulated(drydock_simulator::Account);

impl Simulated {
    pub(crate) fn new() -> Self {
        Self(drydock_simulator::Account::new(1).unwrap())
    }
}

impl Account for Simulated {
    fn call(&mut self, call: &Call<'_>) -> Result<Result<Value, Refusal>> {
        ensure!(
            call.region == REGION && call.credentials.is_none() && call.service != "http",
            "this step needs a process"
        );
        let package = if call.service == "elbv2" { "elasticloadbalancingv2" } else { call.service };
        match self.0.call(package, call.operation, &Value::Object(call.fields.clone())) {
            Ok(response) => Ok(Ok(response)),
            Err(CallError::Refused(error)) => {
                let code = drydock_simulator::Account::error_code(package, &error);
                Ok(Err(Refusal { code, message: error.message, status: None }))
            }
            Err(CallError::Broken(reason)) => Err(anyhow!(reason)),
        }
    }

    fn wait(&mut self, time: Duration) -> Result<()> {
        self.0.wait(time.as_millis().try_into()?).map_err(|reason| anyhow!(reason))
    }

    fn now(&self) -> Duration {
        Duration::from_millis(self.0.now_ms())
    }

    fn patience(&self) -> Duration {
        PATIENCE
    }
}

fn play_folder(folder: &str) {
    let library = Library::read(CASES).unwrap();
    let cases = library
        .cases
        .iter()
        .filter(|case| case.need == Need::Nothing && case.file.starts_with(format!("{CASES}/{folder}")));
    let problems: Vec<Option<String>> = cases.map(|case| judge(&library, case, &mut Simulated::new())).collect();
    assert!(!problems.is_empty(), "{folder} has no cases");
    let problems: Vec<String> = problems.into_iter().flatten().collect();
    assert!(problems.is_empty(), "{} cases fail:\n{}", problems.len(), problems.join("\n"));
}

#[test]
fn ecs_behaves_as_recorded() {
    play_folder("ecs");
}

#[test]
fn load_balancers_behave_as_recorded() {
    play_folder("balancers");
}

#[test]
fn ecr_behaves_as_recorded() {
    play_folder("ecr");
}

#[test]
fn cloud_map_and_route_53_behave_as_recorded() {
    play_folder("discovery");
}

#[test]
fn cloudformation_behaves_as_recorded() {
    play_folder("cloudformation");
}

#[test]
fn application_auto_scaling_behaves_as_recorded() {
    play_folder("scaling");
}
