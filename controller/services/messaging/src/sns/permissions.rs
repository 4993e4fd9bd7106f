//! AddPermission and RemovePermission, which change the statements of a topic's policy.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::table::rows::set;
use drydock_kit::table::{self, Answered, Does, Members, Operation, typed};
use drydock_kit::{Apply, AwsError};
use drydock_model::arn::partition;
use serde::Deserialize;
use serde_json::{Value, json};

use super::topics::Topic;
use super::{TABLE, TOPIC, invalid};
use crate::ordered;

/// The request of both operations. RemovePermission has no lists.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Permission {
    topic_arn: String,
    label: String,
    #[serde(rename = "AWSAccountId", default)]
    accounts: Vec<String>,
    #[serde(rename = "ActionName", default)]
    actions: Vec<String>,
}

pub(super) fn add(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let Permission { topic_arn, label, accounts, actions } = typed(given)?;
    let partition = partition(&apply.scope.region);
    let principals = accounts.iter().map(|account| format!("arn:{partition}:iam::{account}:root")).collect();
    let statement = json!({
        "Sid": label,
        "Effect": "Allow",
        "Principal": { "AWS": one_or_list("AWSAccountId", principals)? },
        "Action": one_or_list("ActionName", actions.iter().map(|action| format!("SNS:{action}")).collect())?,
        "Resource": topic_arn,
    });
    change_policy(apply, &topic_arn, |statements| {
        if statements.iter().any(|other| other["Sid"] == label) {
            return Err(invalid(Aws, "Statement already exists"));
        }
        statements.push(statement);
        Ok(())
    })
}

pub(super) fn remove(apply: &mut Apply<'_>, given: &Members) -> Answered {
    let Permission { topic_arn, label, .. } = typed(given)?;
    change_policy(apply, &topic_arn, |statements| {
        statements.retain(|statement| statement["Sid"] != label);
        Ok(())
    })
}

fn one_or_list(field: &str, items: Vec<String>) -> Result<Value, AwsError> {
    match &items[..] {
        [] => Err(invalid(Gap, field)),
        [only] => Ok(json!(only)),
        _ => Ok(items.into()),
    }
}

fn change_policy(
    apply: &mut Apply<'_>,
    arn: &str,
    change: impl FnOnce(&mut Vec<Value>) -> Result<(), AwsError>,
) -> Answered {
    let topic = Topic::open(apply.state, apply.scope, arn)?;
    let mut policy: Members = serde_json::from_str(topic.attribute("Policy"))
        .map_err(|_| invalid(Gap, "Policy Error: The topic's policy isn't a JSON object."))?;
    let mut statements = match policy.remove("Statement") {
        Some(Value::Array(statements)) => statements,
        single => Vec::from_iter(single),
    };
    change(&mut statements)?;
    policy.insert("Statement".to_owned(), statements.into());
    let request = set(json!({ "TopicArn": arn, "Attributes": { "Policy": ordered(policy.into()) } }));
    table::write(apply, &TABLE, &Operation::new("", Does::Change, TOPIC, "{}"), request)
}
