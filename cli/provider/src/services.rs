//! Creates a part of a service that was refused as a whole, because the service is what the user wants to run or to have examined.

use std::collections::BTreeSet;
use std::io;

use drydock_stand_ins::Kind;
use rmpv::Value;

use crate::note::{Blame, Note};
use crate::protocol::{ApplyRequest, ApplyResponse, errors_in};
use crate::proxy::Instance;
use crate::values::{decode, encode, fields_mut, is_unknown, text, texts};

const SERVICE: &str = "aws_ecs_service";
/// The arguments that decide with which roles, and where, a service's tasks run.
const BARE_ARGUMENTS: [&str; 10] = [
    "capacity_provider_strategy",
    "cluster",
    "desired_count",
    "enable_execute_command",
    "launch_type",
    "name",
    "network_configuration",
    "region",
    "scheduling_strategy",
    "task_definition",
];

fn without_groups(service: &Value, groups: &BTreeSet<String>) -> Value {
    let mut service = service.clone();
    for (_, blocks) in fields_mut(&mut service).filter(|(name, _)| *name == "load_balancer") {
        if let Value::Array(blocks) = blocks {
            blocks.retain(|block| text(block, "target_group_arn").is_none_or(|arn| !groups.contains(arn)));
        }
    }
    service
}

fn bare(service: &Value) -> Value {
    let mut service = service.clone();
    for (_, value) in
        fields_mut(&mut service).filter(|(name, value)| !BARE_ARGUMENTS.contains(name) && !is_unknown(value))
    {
        *value = if value.is_array() { Value::Array(Vec::new()) } else { Value::Nil };
    }
    service
}

impl Instance {
    /// Remembers what services can't rely on, because a resource is a placeholder.
    pub(crate) async fn note_absence(&self, type_name: &str, placeholder: &Value) {
        let mut stack = self.proxy.stack.lock().await;
        if type_name.ends_with("_listener") || type_name.ends_with("_listener_rule") {
            let groups =
                texts(placeholder).into_iter().filter(|text| Kind::of_literal(text) == Some(Kind::TargetGroup));
            stack.unlinked_groups.extend(groups.map(str::to_owned));
        } else if type_name == "aws_ecs_task_definition" {
            let names = ["arn", "family"].into_iter().filter_map(|name| text(placeholder, name));
            stack.absent_definitions.extend(names.map(str::to_owned));
        }
    }

    /// ECS refuses a target group that no listener uses. If that listener is a placeholder, the service runs without the group.
    pub(crate) async fn without_unlinked_groups(
        &self,
        request: ApplyRequest,
        planned: &Value,
    ) -> io::Result<Option<ApplyResponse>> {
        let unlinked = self.proxy.stack.lock().await.unlinked_groups.clone();
        let message = "It runs without a target group whose listener is a placeholder".to_owned();
        let note = Note { blame: Blame::Unknown, message, exists: true };
        self.in_part(request, planned, &note, |service| without_groups(service, &unlinked)).await
    }

    /// In a check, one mistake in a service must not hide those in its roles.
    pub(crate) async fn bare_service(
        &self,
        request: ApplyRequest,
        planned: &Value,
        note: &Note,
    ) -> io::Result<Option<ApplyResponse>> {
        if !self.proxy.settings.is_check || note.exists {
            return Ok(None);
        }
        self.in_part(request, planned, &Note { exists: true, ..note.clone() }, bare).await
    }

    /// `None` unless the resource is a service that can be created once it is reduced.
    async fn in_part(
        &self,
        mut request: ApplyRequest,
        planned: &Value,
        note: &Note,
        reduce: impl Fn(&Value) -> Value,
    ) -> io::Result<Option<ApplyResponse>> {
        let whole = decode(Some(&request.planned))?;
        if request.type_name != SERVICE || reduce(&whole) == whole {
            return Ok(None);
        }
        request.planned = encode(&reduce(&whole))?;
        request.config = encode(&reduce(&decode(Some(&request.config))?))?;
        let (response, _) = self.attempt(&request).await?;
        if errors_in(&response.diagnostics).is_some() {
            return Ok(None);
        }
        let state = decode(response.state.as_ref())?;
        self.remember(&state).await;
        self.placeholder(SERVICE, planned.clone(), &state, note).await.map(Some)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::values::sample;

    #[test]
    fn a_service_loses_only_the_given_groups_or_all_but_its_bare_arguments() {
        let service = |groups: &[&str], version| {
            let blocks: Vec<_> = groups.iter().map(|arn| json!({ "target_group_arn": arn })).collect();
            sample(&json!({ "id": "?", "load_balancer": blocks, "name": "web", "platform_version": version }))
        };
        let whole = service(&["a", "b"], Some("1.5.0"));
        assert_eq!(without_groups(&whole, &["a".to_owned()].into()), service(&["b"], Some("1.5.0")));
        assert_eq!(bare(&whole), service(&[], None));
    }
}
