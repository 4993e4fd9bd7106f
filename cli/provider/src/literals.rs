//! Gives the provider the ids of stand-ins in place of the literal ids in a stack. Terraform keeps seeing the literals, so its plan stays
//! empty.

use std::collections::BTreeMap;

use drydock_account::Progress;
use drydock_client::failure::Failure;
use drydock_policy::Arn;
use drydock_stand_ins::{Expected, Invention, Kind, definition_source};
use rmpv::Value;
use tokio::sync::Mutex;

use crate::proxy::Instance;
use crate::values::{fields, fields_mut, replace_texts, text, texts};

/// The arguments that take a name, which doesn't show its kind as an id or an ARN does. Each has the start of its resources' types.
const NAMES: [(&str, &str, Kind); 14] = [
    ("aws_cloudwatch_log_", "log_group_name", Kind::LogGroup),
    ("aws_db_instance", "db_subnet_group_name", Kind::DbSubnetGroup),
    ("aws_dynamodb_table_item", "table_name", Kind::Table),
    ("aws_ecr_", "repository", Kind::Repository),
    ("aws_ecs_", "cluster", Kind::Cluster),
    ("aws_ecs_", "cluster_name", Kind::Cluster),
    ("aws_elasticache_", "subnet_group_name", Kind::CacheSubnetGroup),
    ("aws_iam_", "role", Kind::Role),
    ("aws_rds_cluster", "db_subnet_group_name", Kind::DbSubnetGroup),
    ("aws_route53_record", "zone_id", Kind::HostedZone),
    ("aws_s3_bucket_", "bucket", Kind::Bucket),
    ("aws_s3_object", "bucket", Kind::Bucket),
    ("aws_secretsmanager_secret_", "secret_id", Kind::Secret),
    ("aws_service_discovery_service", "namespace_id", Kind::Namespace),
];
/// The argument that has a task definition's containers in JSON.
const CONTAINERS: &str = "container_definitions";
/// These attributes describe a resource or carry data, and refer to nothing that has to exist.
const DESCRIPTIVE: [&str; 10] =
    ["arn", "description", "dimensions", "environment", "id", "name", "secret_string", "tags", "tags_all", "value"];

/// The texts of a resource that may name others, each with its kind if the argument shows that.
fn references<'a>(type_name: &str, object: &'a Value) -> Vec<(&'a str, Option<Kind>)> {
    let mut references = Vec::new();
    for (name, value) in fields(object).filter(|(name, _)| !DESCRIPTIVE.contains(name)) {
        let named = NAMES.iter().find(|(start, argument, _)| type_name.starts_with(start) && *argument == name);
        let given = texts(value).into_iter().filter(|text| !text.is_empty());
        references.extend(given.map(|text| (text, named.map(|(.., kind)| *kind))));
    }
    references
}

/// The names of the resources that a resource is a part of. A service is no part of its cluster, whose settings can't make it invalid.
pub(crate) fn parents<'a>(type_name: &str, object: &'a Value) -> impl Iterator<Item = &'a str> {
    let named = references(type_name, object).into_iter();
    named.filter(|(_, kind)| kind.is_some_and(|kind| kind != Kind::Cluster)).map(|(text, _)| text)
}

/// The secrets and parameters of other accounts that containers read. Tasks find only those of the cluster's account.
fn foreign_secrets<'a>(definition: &'a Value, account: &str) -> impl Iterator<Item = &'a str> {
    let texts = text(definition, CONTAINERS).unwrap_or_default().split('"');
    texts.filter(move |text| {
        Arn::parse(text).is_some_and(|arn| ["secretsmanager", "ssm"].contains(&arn.service) && arn.account != account)
    })
}

/// The text that the provider gets for each literal that differs from it.
pub(crate) struct Literals(Mutex<BTreeMap<String, String>>);

impl Literals {
    /// The replacements of earlier runs, whose sources are the literals.
    pub(crate) fn known_from(inventions: &[Invention], rebuilt: &Progress) -> Self {
        let pairs = inventions.iter().filter_map(|one| Some((one.source.clone(), one.value.as_str()?.to_owned())));
        Self(Mutex::new(pairs.chain(rebuilt.ids().clone()).collect()))
    }

    /// The object as the provider must see it.
    pub(crate) async fn replaced(&self, object: &Value) -> Value {
        replaced(&*self.0.lock().await, object)
    }
}

fn replaced(replacements: &BTreeMap<String, String>, object: &Value) -> Value {
    let mut object = object.clone();
    for (name, value) in fields_mut(&mut object).filter(|(name, _)| !DESCRIPTIVE.contains(name)) {
        if let Some(json) = value.as_str().filter(|_| name == CONTAINERS) {
            let arn = |text| replacements.get(text).filter(|_| Arn::parse(text).is_some()).map_or(text, String::as_str);
            *value = json.split('"').map(arn).collect::<Vec<_>>().join("\"").into();
        }
        let key = |text: &str| if name == "task_definition" { definition_source(text) } else { text.to_owned() };
        replace_texts(value, &|text| replacements.get(&key(text)).cloned());
    }
    object
}

/// Takes the changes from `original` to `sent` back in the provider's result.
pub(crate) fn restore(result: &mut Value, original: &Value, sent: &Value) {
    for (name, value) in fields_mut(result).filter(|(name, _)| original[*name] != sent[*name]) {
        if !has_unknown(&original[name]) {
            *value = original[name].clone();
            continue;
        }
        // A block may have computed parts, which only the result has.
        let originals: BTreeMap<&str, &str> = texts(&sent[name]).into_iter().zip(texts(&original[name])).collect();
        replace_texts(value, &|text| originals.get(text).map(|original| (*original).to_owned()));
    }
}

fn has_unknown(value: &Value) -> bool {
    match value {
        Value::Array(items) => items.iter().any(has_unknown),
        _ => crate::values::is_unknown(value) || fields(value).any(|(_, field)| has_unknown(field)),
    }
}

impl Instance {
    /// Creates stand-ins for the resources outside the stack that a planned resource names.
    pub(crate) async fn supply_references(&self, type_name: &str, planned: &Value) -> Result<(), Failure> {
        let proxy = &self.proxy;
        let secrets = foreign_secrets(planned, &proxy.settings.account)
            .map(|arn| (arn, Arn::parse(arn).is_some_and(|arn| arn.service == "ssm").then_some(Kind::Parameter)));
        for (text, kind) in references(type_name, planned).into_iter().chain(secrets) {
            let stack = proxy.stack.lock().await;
            // A stand-in must not take the name of a resource that the stack has yet to create.
            let last_part = text.trim_end_matches(":*").rsplit([':', '/']).next().unwrap_or(text);
            let is_own = stack.own.contains(text) || stack.names.contains(text) || stack.names.contains(last_part);
            drop(stack);
            if is_own {
                continue;
            }
            let (surroundings, region) = (&proxy.surroundings, self.region_of(planned));
            let other = match surroundings.saved_copy(region, text, kind).await? {
                Some(copy) => Some(copy),
                None => surroundings.replacement(region, text, kind).await?,
            };
            if let Some(other) = other {
                proxy.literals.0.lock().await.insert(text.to_owned(), other);
            }
        }
        if let Some(asked) = text(planned, "task_definition").filter(|_| type_name == "aws_ecs_service") {
            let family = asked.rsplit('/').next().and_then(|name| name.split(':').next()).unwrap_or(asked);
            let has_come = self.await_coming(|name, other| name == family && other == "aws_ecs_task_definition").await;
            // A stand-in lets a check examine the service, but must not run in place of the stack's own containers.
            let is_absent = proxy.stack.lock().await.absent_definitions.iter().any(|own| own == asked || own == family);
            if !has_come || (is_absent && !proxy.settings.is_check) {
                return Ok(());
            }
            let (region, expected) = (self.region_of(planned), expected_by(planned));
            if let Some(arn) = proxy.surroundings.task_definition(region, asked, &expected).await? {
                proxy.literals.0.lock().await.insert(definition_source(asked), arn);
            }
        }
        Ok(())
    }
}

fn expected_by(service: &Value) -> Expected {
    fn blocks<'a>(object: &'a Value, name: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
        object[name].as_array().into_iter().flatten()
    }
    let targets = blocks(service, "load_balancer").chain(blocks(service, "service_registries"));
    let port = |target| {
        Some((text(target, "container_name")?.to_owned(), target["container_port"].as_u64()?.try_into().ok()?))
    };
    let offers = blocks(service, "service_connect_configuration").flat_map(|connect| blocks(connect, "service"));
    Expected {
        service: text(service, "name").unwrap_or_default().to_owned(),
        is_awsvpc: blocks(service, "network_configuration").next().is_some(),
        ports: targets.filter_map(port).collect(),
        port_names: offers.filter_map(|offer| Some(text(offer, "port_name")?.to_owned())).collect(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::values::sample;

    #[test]
    fn an_argument_shows_the_kind_of_a_name() {
        let record = sample(
            &json!({ "alias": [{ "zone_id": "Z2" }], "name": "www", "set": "", "tags": { "a": "vpc-1" }, "zone_id": "Z1" }),
        );
        assert_eq!(references("aws_route53_record", &record), [("Z2", None), ("Z1", Some(Kind::HostedZone))]);
        assert_eq!(references("aws_s3_bucket", &sample(&json!({ "bucket": "logs" }))), [("logs", None)]);
    }

    #[test]
    fn only_the_secrets_of_other_accounts_are_replaced_in_containers() {
        let [own, other] =
            ["000000000000", "111122223333"].map(|account| format!("arn:aws:ssm:eu-west-1:{account}:parameter/a"));
        let definition = |arn: &str| {
            sample(&json!({ CONTAINERS: json!([{ "name": "shared", "secrets": [own, arn] }]).to_string() }))
        };
        assert_eq!(Vec::from_iter(foreign_secrets(&definition(&other), "000000000000")), [&other]);
        let replacements = [(other.clone(), own.clone()), ("shared".to_owned(), "cluster".to_owned())].into();
        assert_eq!(replaced(&replacements, &definition(&other)), definition(&own));
    }

    #[test]
    fn the_provider_sees_the_stand_ins_and_terraform_the_literals() {
        let replacements = [("sg-1", "sg-a"), ("sg-2", "sg-a"), ("vpc-1", "vpc-a")];
        let replacements = replacements.into_iter().map(|(from, to)| (from.to_owned(), to.to_owned())).collect();
        let planned = sample(&json!({
            "groups": ["sg-1", "sg-2"], "id": "?", "tags": { "Vpc": "vpc-1" }, "vpc": [{ "id": "vpc-1", "region": "?" }],
        }));
        let sent = replaced(&replacements, &planned);
        let expected = json!({
            "groups": ["sg-a", "sg-a"], "id": "?", "tags": { "Vpc": "vpc-1" }, "vpc": [{ "id": "vpc-a", "region": "?" }],
        });
        assert_eq!(sent, sample(&expected));

        let mut result =
            sample(&json!({ "groups": ["sg-a"], "id": "vpc-a", "vpc": [{ "id": "vpc-a", "region": "here" }] }));
        restore(&mut result, &planned, &sent);
        let expected =
            json!({ "groups": ["sg-1", "sg-2"], "id": "vpc-a", "vpc": [{ "id": "vpc-1", "region": "here" }] });
        assert_eq!(result, sample(&expected));
    }
}
