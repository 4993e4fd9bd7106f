//! Settles the races between a stack's resources. Stacks often lack a dependency, and succeed on AWS because it is slower, or at the
//! second attempt. Their outcome here must not depend on chance.

use std::io;
use std::time::Duration;

use drydock_model::error::Origin;
use rmpv::Value;

use crate::protocol::{ApplyRequest, ApplyResponse, errors_in};
use crate::proxy::Instance;
use crate::refusals::Refusal;
use crate::values::{decode, text};

/// The attributes by which a stack names a resource of any type.
const NAME_ATTRIBUTES: [&str; 3] = ["identifier", "name", "name_prefix"];
/// The names of single types. Other types use the same attributes to refer to those.
const NAMES_OF_TYPES: [(&str, &str); 6] = [
    ("aws_ecs_task_definition", "family"),
    ("aws_elasticache_cluster", "cluster_id"),
    ("aws_elasticache_replication_group", "replication_group_id"),
    ("aws_lambda_function", "function_name"),
    ("aws_rds_cluster", "cluster_identifier"),
    ("aws_s3_bucket", "bucket"),
];
/// If no change has been in progress for this long, Terraform has none left to start.
const IDLE_MIN: Duration = Duration::from_secs(3);
/// A resource that overtakes one that it needs is tried this many more times.
const RACE_RETRIES_MAX: usize = 3;
/// The settings of a bucket that S3 accepts only after another one, each with that other one.
const BUCKET_ORDER: [(&str, &str); 4] = [
    ("aws_s3_bucket_acl", "aws_s3_bucket_ownership_controls"),
    ("aws_s3_bucket_acl", "aws_s3_bucket_public_access_block"),
    ("aws_s3_bucket_policy", "aws_s3_bucket_public_access_block"),
    ("aws_s3_bucket_replication_configuration", "aws_s3_bucket_versioning"),
];
/// Terraform starts all settings of a new bucket together. This is the time that the later ones give it to announce the earlier ones.
const HEAD_START: Duration = Duration::from_millis(500);

/// The names that a resource takes.
pub(crate) fn names_of<'a>(type_name: &str, object: &'a Value) -> impl Iterator<Item = &'a str> {
    let own = NAMES_OF_TYPES.iter().find(|(owner, _)| *owner == type_name).map(|(_, attribute)| *attribute);
    own.into_iter().chain(NAME_ATTRIBUTES).filter_map(|attribute| text(object, attribute))
}

/// The names under which others may wait for a resource.
fn awaited_as<'a>(type_name: &str, object: &'a Value) -> impl Iterator<Item = &'a str> {
    let is_early_setting = BUCKET_ORDER.iter().any(|(_, earlier)| *earlier == type_name);
    names_of(type_name, object).chain(text(object, "bucket").filter(|_| is_early_setting))
}

impl Instance {
    /// Notes a resource that is being planned.
    pub(crate) async fn expect(&self, type_name: &str, proposed: &Value, is_new: bool) {
        let mut stack = self.proxy.stack.lock().await;
        stack.names.extend(names_of(type_name, proposed).map(str::to_owned));
        if is_new {
            stack.coming.extend(awaited_as(type_name, proposed).map(|name| (name.to_owned(), type_name.to_owned())));
        }
    }

    /// Wakes those that wait for a resource, whether or not its change has succeeded.
    pub(crate) async fn settle(&self, type_name: &str, planned: &Value) {
        let mut stack = self.proxy.stack.lock().await;
        for name in awaited_as(type_name, planned) {
            stack.coming.remove(&(name.to_owned(), type_name.to_owned()));
        }
        self.proxy.busy.send_modify(|_| {});
    }

    /// Waits for the coming resources that `is_awaited` selects by name and type. Returns false if Terraform has nothing left to start,
    /// because those may in turn be waiting for the caller.
    pub(crate) async fn await_coming(&self, is_awaited: impl Fn(&str, &str) -> bool) -> bool {
        let mut busy = self.proxy.busy.subscribe();
        while self.proxy.stack.lock().await.coming.iter().any(|(name, type_name)| is_awaited(name, type_name)) {
            let is_quiet = tokio::time::timeout(IDLE_MIN, busy.changed()).await.is_err();
            if is_quiet && *busy.borrow() == 0 {
                return false;
            }
        }
        true
    }

    /// A refusal may be due to any resource that doesn't exist yet, so it counts only if it is repeated after all those that can be created.
    pub(crate) async fn await_all_others(&self) {
        let mut busy = self.proxy.busy.subscribe();
        while tokio::time::timeout(IDLE_MIN, busy.changed()).await.is_ok() || *busy.borrow() > 0 {}
    }

    pub(crate) async fn await_earlier_settings(&self, type_name: &str, planned: &Value) {
        let is_earlier = |other: &str| BUCKET_ORDER.contains(&(type_name, other));
        let has_earlier = self.proxy.settings.types.iter().any(|other| is_earlier(other));
        if let Some(bucket) = text(planned, "bucket").filter(|_| has_earlier) {
            tokio::time::sleep(HEAD_START).await;
            self.await_coming(|name, other| name == bucket && is_earlier(other)).await;
        }
    }

    /// Repeats a change that has overtaken a resource which it names by a plain text.
    pub(crate) async fn attempt(&self, request: &ApplyRequest) -> io::Result<(ApplyResponse, Option<Refusal>)> {
        let proxy = &self.proxy;
        let mut retries = 0;
        loop {
            proxy.busy.send_modify(|busy| *busy += 1);
            let response = self.plugin.ask::<ApplyResponse>("ApplyResourceChange", request).await;
            proxy.busy.send_modify(|busy| *busy -= 1);
            let response = response?;
            let Some(error) = errors_in(&response.diagnostics) else { return Ok((response, None)) };
            let refusal = proxy.relay.refusal_behind(&error).await;
            let Some(Refusal { origin: Origin::Missing(id), .. }) = &refusal else { return Ok((response, refusal)) };
            let is_missing = |name: &str| name == &**id || id.rsplit([':', '/']).next() == Some(name);
            let is_own = proxy.stack.lock().await.names.iter().any(|name| is_missing(name));
            if !is_own || retries == RACE_RETRIES_MAX || !decode(response.state.as_ref())?.is_nil() {
                return Ok((response, refusal));
            }
            let has_come = self.await_coming(|name, other| is_missing(name) && other != request.type_name).await;
            retries = if has_come { retries + 1 } else { RACE_RETRIES_MAX };
        }
    }
}
