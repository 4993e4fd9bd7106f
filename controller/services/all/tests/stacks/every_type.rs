//! What must hold for every resource type: it takes its tags, and an import gives it the values that a creation gives it.

use drydock_cloudformation::proto::state::StackResource;
use drydock_cloudformation::{Template, dry};
use drydock_kit::resources::{entries, text};
use drydock_kit::{Next, Query};
use drydock_leader::timers::Timers;
use serde_json::{Value, json};

use super::{Cloud, list};

pub(super) fn schema(type_name: &str) -> Value {
    let mut lines = include_str!("../../../cloudformation/src/schemas.txt").lines();
    let line = lines.find_map(|line| line.strip_prefix(type_name)?.strip_prefix(' '));
    line.map_or(Value::Null, |line| line.parse().unwrap())
}

/// Creates the resources that need no real controller, each with its logical id in the tag `team`, and with the policy Retain.
pub(super) fn create(cloud: &mut Cloud) -> Vec<StackResource> {
    create_with(cloud, "Retain")
}

fn create_with(cloud: &mut Cloud, deletion_policy: &str) -> Vec<StackResource> {
    let mut template = Template::parse(include_str!("../../../../../tests/templates/every-type.yaml")).unwrap().root;
    for (id, resource) in template["Resources"].as_object_mut().unwrap() {
        resource["DeletionPolicy"] = deletion_policy.into();
        let schema = schema(&text(&resource["Type"]));
        let property = text(&schema["tags"]);
        if !property.is_empty() {
            let tags = json!([{ "Key": "team", "Value": id, "PropagateAtLaunch": true }]);
            resource["Properties"][&property] =
                if schema["properties"][&property].is_array() { tags } else { json!({ "team": id }) };
        }
    }
    let mut request = Cloud::request("every", &template.to_string(), &[]);
    request["DisableRollback"] = true.into();
    request["TimeoutInMinutes"] = 5.into();
    cloud.run("CreateStack", request);
    let mut resources = cloud.world.state.documents::<StackResource>(&cloud.world.scope, "every/");
    resources.retain(|resource| resource.status == "CREATE_COMPLETE");
    assert!(resources.len() > 100, "{:#?}", cloud.events(&json!("every")));
    resources
}

#[test]
fn no_type_ignores_its_tags() {
    let resources = create(&mut Cloud::new());
    let untagged = resources.iter().filter(|resource| resource.ignored.iter().any(|name| name.ends_with("Tags")));
    assert_eq!(untagged.map(|resource| &resource.r#type).collect::<Vec<_>>(), [""; 0]);
}

/// Imports a resource into a stack of its own, unless its type can't be imported.
fn import(cloud: &mut Cloud, original: &StackResource) -> Option<Result<StackResource, String>> {
    let properties: Value = original.properties.parse().unwrap();
    let declaration = json!({ "Type": original.r#type, "DeletionPolicy": "Retain", "Properties": properties });
    let body = json!({ "Resources": { "It": declaration } }).to_string();
    let summary = cloud.done("GetTemplateSummary", json!({ "TemplateBody": body }));
    let keys = text(&list(&summary["ResourceIdentifierSummaries"]).first()?["ResourceIdentifiers"][0]);
    let identifier: Value = keys.split(',').map(|key| (key, original.physical_id.as_str())).collect();
    let wanted =
        json!({ "ResourceType": original.r#type, "LogicalResourceId": "It", "ResourceIdentifier": identifier });
    let change_set = cloud.change_set(
        &original.logical_id,
        &body,
        json!({ "ChangeSetType": "IMPORT", "ResourcesToImport": [wanted] }),
    );
    Some(change_set.map(|change_set| {
        cloud.execute(&change_set);
        cloud.world.state.documents(&cloud.world.scope, &format!("{}/", original.logical_id)).remove(0)
    }))
}

#[test]
fn an_imported_resource_has_the_attributes_of_a_created_one() {
    let mut cloud = Cloud::new();
    let originals = create(&mut cloud);
    cloud.run("DeleteStack", json!({ "StackName": "every" }));
    let mut faults = Vec::new();
    let mut compared = 0;
    for original in &originals {
        let type_name = &original.r#type;
        let imported = match import(&mut cloud, original) {
            Some(Ok(imported)) => imported,
            other => {
                faults.extend(other.and_then(Result::err).map(|refusal| format!("{type_name}: {refusal}")));
                continue;
            }
        };
        let schema = schema(type_name);
        let values = original.values.parse().unwrap_or(Value::Null);
        let is_public = |name: &str| list(&schema["attributes"]).contains(&name.into());
        for (name, value) in entries(&values).filter(|(name, value)| is_public(name) && !value.is_null()) {
            let found = dry::attribute(Query::new(&cloud.world.state, &cloud.world.scope), "", &imported, name);
            faults
                .extend((found.as_ref() != Some(value)).then(|| format!("{type_name} {name}: {found:?}, not {value}")));
            compared += 1;
        }
    }
    assert!(faults.is_empty() && compared > 30, "{compared} attributes: {faults:#?}");
}

#[test]
fn a_deletion_succeeds_if_a_user_has_just_made_each_of_its_calls() {
    let mut cloud = Cloud::new();
    create_with(&mut cloud, "Delete");
    let group = cloud.physical_id("every", "GuardedLogs");
    drydock_world::done(
        &mut cloud.world,
        "logs:PutLogGroupDeletionProtection",
        json!({ "logGroupIdentifier": group, "deletionProtectionEnabled": false }),
    );
    let id = cloud.stack(&json!("every"))["StackId"].take();
    cloud.done("DeleteStack", json!({ "StackName": id }));
    let mut repeated = 0;
    while cloud.stack(&id)["StackStatus"] == "DELETE_IN_PROGRESS" {
        while let Some(due) = cloud.world.next_due(&mut Timers::default(), None) {
            // A disabled distribution gets a new ETag, so the stack's own update would rightly be refused.
            if let Next::Call { service, operation, request } = &due.action
                && *due.key.kind == *drydock_cloudformation::CALL_KIND
                && operation != "UpdateDistribution"
            {
                repeated += usize::from(
                    drydock_world::ask(&mut cloud.world, &format!("{service}:{operation}"), request).is_ok(),
                );
            }
            cloud.world.run_next_timer(&mut Timers::default(), None);
        }
        cloud.tick();
    }
    let failures: Vec<String> = cloud.events(&id).into_iter().filter(|event| event.contains("DELETE_FAILED")).collect();
    assert!(failures.is_empty() && repeated > 100, "{repeated} calls: {failures:#?}");
}
