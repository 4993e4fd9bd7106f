//! Answers the data sources that find nothing in the cluster. Their attributes come from a stand-in, or are invented in the shapes in which
//! the stack uses them, so every data source of the provider works.

use std::collections::BTreeMap;
use std::io;

use bytes::Bytes;
use drydock_client::failure::Failure;
use drydock_policy::wildcard;
use drydock_stand_ins::{Kind, Lookup, Need, StandIn};
use prost::Message as _;
use rmpv::Value;
use serde_json::Value as Json;

use crate::literals::restore;
use crate::protocol::{ConfigRequest, Diagnostic, LookupResponse, errors_in};
use crate::proxy::Instance;
use crate::schema::{Schema, seed_of};
use crate::values::{decode, encode, fields_mut, text};

/// A data source whose result other resources need in the cluster.
struct Backed {
    type_name: &'static str,
    kind: Kind,
    /// The arguments that can name the resource.
    keys: &'static [&'static str],
}

const fn backed(type_name: &'static str, kind: Kind, keys: &'static [&'static str]) -> Backed {
    Backed { type_name, kind, keys }
}

const BY_NAME: &[&str] = &["name", "arn"];
const BACKED: [Backed; 30] = [
    backed("aws_acm_certificate", Kind::Certificate, &["domain"]),
    backed("aws_alb", Kind::LoadBalancer, BY_NAME),
    backed("aws_alb_listener", Kind::Listener, &["arn"]),
    backed("aws_alb_target_group", Kind::TargetGroup, BY_NAME),
    backed("aws_cloudwatch_log_group", Kind::LogGroup, BY_NAME),
    backed("aws_db_subnet_group", Kind::DbSubnetGroup, BY_NAME),
    backed("aws_ecr_repository", Kind::Repository, BY_NAME),
    backed("aws_ecs_cluster", Kind::Cluster, &["cluster_name"]),
    backed("aws_efs_file_system", Kind::FileSystem, &["file_system_id", "creation_token"]),
    backed("aws_elasticache_subnet_group", Kind::CacheSubnetGroup, BY_NAME),
    backed("aws_iam_policy", Kind::Policy, BY_NAME),
    backed("aws_iam_role", Kind::Role, BY_NAME),
    backed("aws_kms_alias", Kind::Key, BY_NAME),
    backed("aws_kms_key", Kind::Key, &["key_id"]),
    backed("aws_lb", Kind::LoadBalancer, BY_NAME),
    backed("aws_lb_listener", Kind::Listener, &["arn"]),
    backed("aws_lb_target_group", Kind::TargetGroup, BY_NAME),
    backed("aws_route53_zone", Kind::HostedZone, &["name", "zone_id"]),
    backed("aws_route_table", Kind::RouteTable, &["route_table_id"]),
    backed("aws_s3_bucket", Kind::Bucket, &["bucket"]),
    backed("aws_secretsmanager_secret", Kind::Secret, BY_NAME),
    backed("aws_secretsmanager_secret_version", Kind::Secret, &["secret_id"]),
    backed("aws_security_group", Kind::SecurityGroup, &["name", "id"]),
    backed("aws_service_discovery_dns_namespace", Kind::Namespace, BY_NAME),
    backed("aws_service_discovery_http_namespace", Kind::Namespace, BY_NAME),
    backed("aws_sns_topic", Kind::Topic, BY_NAME),
    backed("aws_sqs_queue", Kind::Queue, BY_NAME),
    backed("aws_ssm_parameter", Kind::Parameter, BY_NAME),
    backed("aws_subnet", Kind::Subnet, &["id"]),
    backed("aws_vpc", Kind::Vpc, &["id"]),
];
/// These succeed with an empty list of `ids`, with which no service can start.
const LISTS: [(&str, Kind); 5] = [
    ("aws_route_tables", Kind::RouteTable),
    ("aws_security_groups", Kind::SecurityGroup),
    ("aws_subnet_ids", Kind::Subnet),
    ("aws_subnets", Kind::Subnet),
    ("aws_vpcs", Kind::Vpc),
];
/// The attributes that have the content of a parameter or a secret.
const CONTENTS: [(&str, &[&str]); 2] =
    [("aws_secretsmanager_secret_version", &["secret_string"]), ("aws_ssm_parameter", &["value", "insecure_value"])];
/// The provider looks for a certificate for a minute before it gives up, so it isn't asked.
const CERTIFICATE: &str = "aws_acm_certificate";
/// It looks for a policy for two minutes, so the stand-in is created first.
const POLICY: &str = "aws_iam_policy";
const SECRET_VERSION: &str = "aws_secretsmanager_secret_version";

/// These only compute, so their errors are mistakes in the stack.
fn is_computation(type_name: &str) -> bool {
    type_name.ends_with("_document")
        || ["aws_arn", "aws_region", "aws_service", "aws_service_principal"].contains(&type_name)
}

/// What the stack does with a data source. A provider isn't told which block it reads, so all blocks that fit count.
fn usage(lookups: &[Lookup], type_name: &str, config: &Value) -> Lookup {
    let fits =
        |(name, pattern): (&String, &String)| text(config, name).is_none_or(|given| wildcard::matches(pattern, given));
    let mut fitting: Vec<&Lookup> =
        lookups.iter().filter(|lookup| lookup.type_name == type_name && lookup.arguments.iter().all(fits)).collect();
    // The block with the most literal text is the most likely one.
    fitting.sort_by_key(|lookup| std::cmp::Reverse(lookup.arguments.values().map(String::len).sum::<usize>()));
    let unknown = Lookup { type_name: type_name.to_owned(), label: format!("data.{type_name}"), ..Lookup::default() };
    let mut usage = fitting.first().map_or(unknown, |lookup| (*lookup).clone());
    for (name, need) in fitting.iter().flat_map(|lookup| &lookup.attributes) {
        usage.attributes.entry(name.clone()).or_default().merge(need);
    }
    usage
}

/// A data source that is being read.
struct Query<'a> {
    instance: &'a Instance,
    config: Value,
    usage: Lookup,
    schema: Schema,
}

impl Instance {
    pub(crate) async fn look_up(&self, message: &Bytes) -> io::Result<LookupResponse> {
        let mut request = ConfigRequest::decode(message.clone())?;
        let config = decode(Some(&request.config))?;
        let sent = self.with_saved_resources(&request.type_name, &config).await.map_err(io::Error::other)?;
        if sent == config {
            return self.find_or_invent(message).await;
        }
        request.config = encode(&sent)?;
        let mut response = self.find_or_invent(&request.encode_to_vec().into()).await?;
        let mut state = decode(response.state.as_ref())?;
        restore(&mut state, &config, &sent);
        response.state = Some(encode(&state)?);
        Ok(response)
    }

    async fn find_or_invent(&self, message: &Bytes) -> io::Result<LookupResponse> {
        let ConfigRequest { type_name, config } = ConfigRequest::decode(message.clone())?;
        let ask = async || io::Result::Ok(LookupResponse::decode(self.plugin.call("ReadDataSource", message).await?)?);
        let config = decode(Some(&config))?;
        let usage = usage(&self.proxy.settings.lookups, &type_name, &config);
        // A stand-in secret may exist already, and lack the keys that this block reads.
        if ![CERTIFICATE, POLICY, SECRET_VERSION].contains(&&*type_name) {
            let response = ask().await?;
            if is_computation(&type_name) || !finds_nothing(&usage, &response)? {
                return Ok(response);
            }
        }
        let query =
            Query { instance: self, config, usage, schema: self.proxy.plugins.lookup_schema(&type_name).await? };
        let failed = |failure: Failure| {
            let error = Diagnostic::error(format!("Drydock can't create a stand-in: {failure}"));
            Ok(LookupResponse { state: None, diagnostics: vec![error] })
        };
        let known = match query.supply().await {
            Ok(known) => known,
            Err(failure) => return failed(failure),
        };
        // A stand-in that has the wanted name is found now, with all its attributes.
        if !known.is_empty() && type_name != CERTIFICATE {
            let response = ask().await?;
            if !finds_nothing(&query.usage, &response)? {
                return Ok(response);
            }
        }
        match query.invent(known).await {
            Ok(state) => Ok(LookupResponse { state: Some(encode(&state)?), diagnostics: Vec::new() }),
            Err(failure) => failed(failure),
        }
    }
}

/// A lookup of several resources succeeds with empty lists, but its stack usually expects at least one resource.
fn finds_nothing(usage: &Lookup, response: &LookupResponse) -> io::Result<bool> {
    if errors_in(&response.diagnostics).is_some() {
        return Ok(true);
    }
    let state = decode(response.state.as_ref())?;
    let is_empty = |name: &str| state[name].as_array().is_some_and(Vec::is_empty);
    if LISTS.iter().any(|(list, _)| *list == usage.type_name) {
        return Ok(state["ids"].is_nil() || is_empty("ids"));
    }
    // Drydock doesn't know the addresses in AWS's prefix lists.
    let is_plural = usage.type_name.ends_with('s') || usage.type_name.ends_with("_prefix_list");
    Ok(is_plural && !usage.attributes.is_empty() && usage.attributes.keys().all(|name| is_empty(name)))
}

impl Query<'_> {
    /// Creates the stand-in, if the data source has one. Returns its attributes.
    async fn supply(&self) -> Result<BTreeMap<String, Json>, Failure> {
        let surroundings = &self.instance.proxy.surroundings;
        let region = self.instance.region_of(&self.config);
        let Lookup { type_name, label, .. } = &self.usage;
        if let Some((_, kind)) = LISTS.iter().find(|(list, _)| list == type_name) {
            let all = match kind {
                Kind::Subnet => surroundings.subnets(region, label).await?,
                _ => vec![surroundings.resource(region, label, *kind, None, None).await?],
            };
            let ids = all.iter().map(|one| one.id.as_str()).collect();
            return Ok([
                ("ids".to_owned(), ids),
                ("arns".to_owned(), all.iter().map(|one| one.arn.as_str()).collect()),
            ]
            .into());
        }
        let Some(backed) = BACKED.iter().find(|backed| backed.type_name == type_name) else {
            return Ok(BTreeMap::new());
        };
        let name = backed.keys.iter().find_map(|key| text(&self.config, key));
        let filters = match (backed.kind, text(&self.config, "load_balancer_arn")) {
            // Subnets that a stack finds by different tags must be in different zones.
            (Kind::Subnet, _) => Some(seed_of(&self.config)),
            (Kind::Listener, Some(balancer)) => self.config["port"].as_u64().map(|port| format!("{balancer}:{port}")),
            _ => None,
        };
        let content = self.content();
        let StandIn { id, arn, name, mut attributes } =
            surroundings.resource(region, label, backed.kind, name.or(filters.as_deref()), content.as_ref()).await?;
        attributes
            .extend([("id", id), ("arn", arn), ("name", name)].map(|(key, value)| (key.to_owned(), value.into())));
        Ok(attributes)
    }

    /// What a parameter or a secret must contain.
    fn content(&self) -> Option<Need> {
        let (_, attributes) = CONTENTS.iter().find(|(type_name, _)| *type_name == self.usage.type_name)?;
        Some(attributes.iter().find_map(|name| self.usage.attributes.get(*name)).cloned().unwrap_or_default())
    }

    /// The result: the stack's own arguments, then the `known` attributes, and invented values for the rest.
    async fn invent(&self, known: BTreeMap<String, Json>) -> Result<Value, Failure> {
        let Lookup { type_name, label, attributes, .. } = &self.usage;
        let inventor = self.instance.inventor(type_name, &self.config);
        let mut state = self.config.clone();
        for (name, value) in
            fields_mut(&mut state).filter(|(name, value)| value.is_nil() && self.schema.computed.contains(*name))
        {
            let Some(value_type) = self.schema.attributes.get(name) else { continue };
            if let Some(json) = known.get(name) {
                *value = value_type.convert(json);
            } else if name == "region" {
                *value = inventor.region.into();
            } else if let Some(need) = attributes.get(name) {
                let need = value_type.shaping(need.clone());
                let surroundings = &self.instance.proxy.surroundings;
                *value =
                    value_type.convert(&surroundings.value(inventor.region, &format!("{label}.{name}"), &need).await?);
            }
            if value.is_nil() {
                *value = inventor.invent(name, value_type, 0);
            }
        }
        Ok(state)
    }
}

#[cfg(test)]
mod tests {
    use drydock_stand_ins::Shape;
    use serde_json::json;

    use super::*;
    use crate::values::sample;

    fn block(label: &str, name: &str, attribute: &str, shape: Shape) -> Lookup {
        Lookup {
            type_name: "aws_ssm_parameter".to_owned(),
            label: label.to_owned(),
            arguments: [("name".to_owned(), name.to_owned())].into(),
            attributes: [(attribute.to_owned(), Need { shape, ..Need::default() })].into(),
        }
    }

    #[test]
    fn the_most_literal_block_names_a_lookup_and_all_fitting_blocks_shape_it() {
        let lookups = [
            block("any", "*", "arn", Shape::Text),
            block("port", "/*/port", "value", Shape::Number),
            block("flag", "/*/flag", "value", Shape::Bool),
        ];
        let found = usage(&lookups, "aws_ssm_parameter", &sample(&json!({ "name": "/dev/port" })));
        let shapes: Vec<_> = found.attributes.iter().map(|(name, need)| (name.as_str(), need.shape.clone())).collect();
        assert_eq!((&*found.label, shapes), ("port", vec![("arn", Shape::Text), ("value", Shape::Number)]));

        let other = usage(&lookups, "aws_vpc", &sample(&json!({})));
        assert_eq!((&*other.label, other.attributes.len()), ("data.aws_vpc", 0));
    }

    #[test]
    fn an_error_or_an_empty_list_of_ids_is_no_result() -> io::Result<()> {
        let response = |ids| {
            io::Result::Ok(LookupResponse {
                state: Some(encode(&sample(&json!({ "ids": ids })))?),
                diagnostics: Vec::new(),
            })
        };
        let reading = |type_name: &str, attribute: &str| Lookup {
            type_name: type_name.to_owned(),
            ..block("", "", attribute, Shape::Any)
        };
        assert!(finds_nothing(&reading("aws_subnets", "id"), &response(json!([]))?)?);
        assert!(!finds_nothing(&reading("aws_subnets", "ids"), &response(json!(["subnet-1"]))?)?);
        assert!(finds_nothing(&reading("aws_instances", "ids"), &response(json!([]))?)?);
        assert!(!finds_nothing(&reading("aws_instances", "id"), &response(json!([]))?)?);
        assert!(!finds_nothing(&reading("aws_instance", "ids"), &response(json!([]))?)?);
        let failed = LookupResponse { state: None, diagnostics: vec![Diagnostic::error("No.".to_owned())] };
        assert!(finds_nothing(&reading("aws_vpc", "id"), &failed)?);
        assert_eq!(["aws_iam_policy_document", "aws_arn", "aws_iam_policy"].map(is_computation), [true, true, false]);
        Ok(())
    }
}
