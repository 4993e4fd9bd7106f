//! Dropping a property in an update gives the same resource as never setting it.
//!
//! Each resource of every-type.yaml is tried with each optional property that an update can change, and with each field of a structure.
//! cases.yaml has the values that a schema's type doesn't suggest, and the exceptions. untried.txt lists what remains.

mod case;
mod observation;

use std::collections::{BTreeMap, BTreeSet};

use case::{Case, Fixtures};
use drydock_cloudformation::proto::state::StackResource;
use drydock_state::{Command, Settings};
use observation::{differences, observe};
use serde_json::{Value, json};

use super::Cloud;

const STACK: &str = "app";

/// The result for one property. Of several results, the greatest counts.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Verdict {
    NoValue,
    /// The resource can't be created with the value, for this reason.
    Refused(String),
    /// The resource can't be created without the property, or the update is refused as on AWS.
    Needed,
    /// No read shows the value.
    Invisible,
    Replaces,
    Restored,
    Differs(Vec<String>),
}

struct Trial<'a> {
    case: &'a Case<'a>,
    /// The stack, with only the resources that the case refers to.
    start: Cloud,
    /// The stack with the case's own properties, from which most variants differ in one property.
    plain: Cloud,
}

fn resources(cloud: &Cloud) -> Vec<StackResource> {
    cloud.world.state.documents(&cloud.world.scope, &format!("{STACK}/"))
}

/// Deploys a template to a copy of a cloud. The error has the reasons of the failed resources.
fn deploy(cloud: &Cloud, operation: &str, template: &Value) -> Result<Cloud, String> {
    let mut cloud = Cloud { world: cloud.world.clone(), kills_leaders: false };
    let mut request = Cloud::request(STACK, &template.to_string(), &[]);
    request["DisableRollback"] = (operation == "CreateStack").into();
    let id = cloud.ask(operation, request)?["StackId"].take();
    if matches!(cloud.settle(&id)["StackStatus"].as_str(), Some("CREATE_COMPLETE" | "UPDATE_COMPLETE")) {
        return Ok(cloud);
    }
    Err(cloud.events(&id).into_iter().filter(|event| event.contains("_FAILED")).collect())
}

fn like_aws(cloud: &Cloud) -> Cloud {
    let mut world = cloud.world.clone();
    world.apply(Command::PutSettings(Settings { like_aws: true, ..Settings::default() }));
    Cloud { world, kills_leaders: false }
}

impl<'a> Trial<'a> {
    fn new(case: &'a Case<'a>) -> Result<Self, String> {
        let start = deploy(&Cloud::new(), "CreateStack", &case.template(None))?;
        let plain = deploy(&start, "UpdateStack", &case.template(Some(&case.properties)))?;
        Ok(Self { case, start, plain })
    }

    /// Each creation starts from the same state, so that the resource gets the same name and id.
    fn create(&self, properties: &Value) -> Result<Cloud, String> {
        if *properties == self.case.properties {
            return Ok(Cloud { world: self.plain.world.clone(), kills_leaders: false });
        }
        deploy(&self.start, "UpdateStack", &self.case.template(Some(properties)))
    }

    /// Drops the field at `pointer` from `properties`, with which the resource in `set` was created.
    fn drop_field(&self, set: &Cloud, properties: &Value, pointer: &str) -> Verdict {
        let mut without = properties.clone();
        let (parent, name) = pointer.rsplit_once('/').unwrap();
        without.pointer_mut(parent).unwrap().as_object_mut().unwrap().remove(name);
        if let Some(words) = self.case.section("Required")[&pointer[1..]].as_str() {
            return match deploy(&like_aws(set), "UpdateStack", &self.case.template(Some(&without))).err() {
                Some(reason) if reason.contains(words) => Verdict::Needed,
                other => Verdict::Differs(vec![format!("the update's refusal is {other:?}")]),
            };
        }
        let Ok(never_set) = self.create(&without) else { return Verdict::Needed };
        let dropped = match deploy(set, "UpdateStack", &self.case.template(Some(&without))) {
            Ok(dropped) => dropped,
            Err(reason) => return Verdict::Differs(vec![reason]),
        };
        if resources(&dropped).iter().any(|resource| resource.serial > 0) {
            return Verdict::Replaces;
        }
        let expected = observe(self.case, &never_set);
        match differences(&observe(self.case, &dropped), &expected) {
            found if !found.is_empty() => Verdict::Differs(found),
            _ if observe(self.case, set) == expected => Verdict::Invisible,
            _ => Verdict::Restored,
        }
    }

    /// The verdicts for a property and its fields, with the first value that has an effect.
    fn try_property(&self, property: &str) -> BTreeMap<String, Verdict> {
        let own = format!("/{property}");
        let mut verdicts = BTreeMap::from([(own.clone(), Verdict::NoValue)]);
        for value in self.case.values(property) {
            let mut properties = self.case.properties.clone();
            properties[property] = value;
            match self.create(&properties) {
                Ok(set) => {
                    for pointer in self.case.optional_fields(property, &properties[property]) {
                        let verdict = self.drop_field(&set, &properties, &pointer);
                        keep_greater(&mut verdicts, pointer, verdict);
                    }
                }
                Err(reason) => keep_greater(&mut verdicts, own.clone(), Verdict::Refused(reason)),
            }
            if verdicts[&own] > Verdict::Invisible || verdicts[&own] == Verdict::Needed {
                break;
            }
        }
        if self.case.is_required(property) {
            verdicts.remove(&own);
        }
        verdicts
    }
}

fn keep_greater(verdicts: &mut BTreeMap<String, Verdict>, key: String, verdict: Verdict) {
    if verdicts.get(&key).is_none_or(|known| *known < verdict) {
        verdicts.insert(key, verdict);
    }
}

/// Runs the cases with these names, and returns the verdicts by `TYPE/PROPERTY`.
#[allow(clippy::print_stdout, reason = "the output of a failed test helps to write its cases")]
fn check(fixtures: &Fixtures, names: &[&str]) -> BTreeMap<String, Verdict> {
    let mut verdicts = BTreeMap::new();
    let mut faults = Vec::new();
    for name in names {
        let case = fixtures.case(name);
        let trial = match Trial::new(&case) {
            Ok(trial) => trial,
            Err(reason) => {
                faults.push(format!("{name} can't be created: {reason}"));
                continue;
            }
        };
        let mut exceptions = case.exceptions();
        for (pointer, verdict) in case.updatable().iter().flat_map(|property| trial.try_property(property)) {
            println!("{name}{pointer} {verdict:?}");
            if matches!(verdict, Verdict::Differs(_)) && !exceptions.remove(&pointer[1..]) {
                faults.push(format!("{name}{pointer} {verdict:?}"));
            }
            keep_greater(&mut verdicts, format!("{}{pointer}", case.type_name), verdict);
        }
        faults.extend(exceptions.iter().map(|path| format!("{name}/{path} needs no exception")));
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
    verdicts
}

#[test]
fn a_queue_and_a_target_group_return_to_their_defaults() {
    let verdicts = check(&Fixtures::load(), &["SharedQueue", "Targets"]);
    assert_eq!(verdicts["AWS::SQS::Queue/MessageRetentionPeriod"], Verdict::Restored);
    assert_eq!(verdicts["AWS::ElasticLoadBalancingV2::TargetGroup/HealthCheckPath"], Verdict::Restored);
}

#[test]
#[ignore = "full"]
fn dropping_a_property_gives_the_same_resource_as_never_setting_it() {
    let fixtures = Fixtures::load();
    let verdicts = check(&fixtures, &fixtures.names());
    let mut untried = BTreeMap::<String, Vec<&str>>::new();
    for (key, verdict) in &verdicts {
        let reason = match verdict {
            Verdict::NoValue | Verdict::Refused(_) => "has no accepted value for",
            Verdict::Needed => "needs",
            Verdict::Invisible => "shows no effect of",
            _ => continue,
        };
        let (type_name, path) = key.split_once('/').unwrap();
        untried.entry(format!("{type_name} {reason}")).or_default().push(path);
    }
    let restored = verdicts.values().filter(|verdict| **verdict == Verdict::Restored).count();
    let mut lines =
        vec![format!("{restored} of {} properties and fields are restored. These are untried:", verdicts.len())];
    lines.extend(untried.iter().map(|(start, paths)| format!("{start} {}", paths.join(" "))));
    let tried: BTreeSet<String> = fixtures.names().iter().map(|name| fixtures.case(name).type_name).collect();
    let types = drydock_services::ALL.services().flat_map(|service| service.resource_types).copied().flatten();
    lines.extend(types.filter(|kind| !tried.contains(kind.name)).map(|kind| format!("{} has no case", kind.name)));
    expect_test::expect_file!["untried.txt"].assert_eq(&(lines.join("\n") + "\n"));
}

#[test]
fn an_api_can_drop_its_quick_route_and_take_it_back() {
    let fixtures = Fixtures::load();
    let case = fixtures.case("HttpApi");
    let quick = |key: &str| {
        let mut properties = case.properties.clone();
        properties["RouteKey"] = key.into();
        properties["Target"] = "https://example.com".into();
        case.template(Some(&properties))
    };
    let set = deploy(&Cloud::new(), "CreateStack", &quick("GET /a")).unwrap();
    let dropped = deploy(&set, "UpdateStack", &case.template(Some(&case.properties))).unwrap();
    deploy(&dropped, "UpdateStack", &quick("GET /a")).unwrap();
    assert!(deploy(&dropped, "UpdateStack", &quick("GET /b")).is_err());
}

#[test]
fn a_table_that_drops_its_throughput_is_refused() {
    let fixtures = Fixtures::load();
    let case = fixtures.case("Table");
    let set = Trial::new(&case).unwrap().plain;
    let mut properties = case.properties.clone();
    properties["BillingMode"] = "PROVISIONED".into();
    deploy(&set, "UpdateStack", &case.template(Some(&properties))).unwrap();
    properties.as_object_mut().unwrap().remove("ProvisionedThroughput");
    let reason = deploy(&set, "UpdateStack", &case.template(Some(&properties))).err().unwrap();
    assert!(reason.contains("ProvisionedThroughput must be specified"), "{reason}");
}

#[test]
fn a_replaced_document_and_a_cache_that_prefers_encryption_return_to_their_defaults() {
    let verdicts = check(&Fixtures::load(), &["RunbookReplaced", "ReplicasInTransition"]);
    assert_eq!(verdicts["AWS::SSM::Document/TargetType"], Verdict::Restored);
    assert_eq!(verdicts["AWS::SSM::Document/VersionName"], Verdict::Restored);
    assert_eq!(verdicts["AWS::ElastiCache::ReplicationGroup/TransitEncryptionEnabled"], Verdict::Restored);
}

#[test]
fn a_rollback_brings_back_a_document_whose_replacement_has_failed() {
    let fixtures = Fixtures::load();
    let case = fixtures.case("RunbookReplaced");
    let with = |property: &str, value: &str| {
        let mut properties = case.properties.clone();
        properties[property] = value.into();
        case.template(Some(&properties))
    };
    let mut cloud = deploy(&Cloud::new(), "CreateStack", &with("VersionName", "first")).unwrap();
    let before = observe(&case, &cloud);
    let stack = cloud.run("UpdateStack", Cloud::request(STACK, &with("Content", "{").to_string(), &[]));
    assert_eq!(stack["StackStatus"], "UPDATE_ROLLBACK_COMPLETE", "{:#?}", cloud.events(&stack["StackId"]));
    assert_eq!(observe(&case, &cloud), before);
}

#[test]
fn a_deployment_that_has_dropped_the_name_of_its_stage_can_be_deleted() {
    let fixtures = Fixtures::load();
    let case = fixtures.case("RestDeployment");
    let mut properties = case.properties.clone();
    properties["StageName"] = "live".into();
    let set = Trial::new(&case).unwrap().create(&properties).unwrap();
    let dropped = deploy(&set, "UpdateStack", &case.template(Some(&case.properties))).unwrap();
    let mut deleted = deploy(&dropped, "UpdateStack", &case.template(None)).unwrap();
    let api = json!({ "restApiId": deleted.physical_id(STACK, "RestApi") });
    for operation in ["apigateway:GetStages", "apigateway:GetDeployments"] {
        let response = drydock_world::ask(&mut deleted.world, operation, &api).unwrap();
        assert!(!response.to_string().contains("createdDate"), "{response}");
    }
}
