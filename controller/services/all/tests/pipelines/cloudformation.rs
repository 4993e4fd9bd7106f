//! Actions that deploy the stack `app`.

use drydock_kit::resources::text;
use drydock_world::{done, refused};
use serde_json::{Value, json};

use super::{Site, files};

fn template() -> Value {
    json!({
        "Parameters": { "Label": { "Type": "String" } },
        "Resources": { "Jobs": { "Type": "AWS::SQS::Queue", "Properties": {
            "QueueName": "jobs", "Tags": [{ "Key": "label", "Value": { "Ref": "Label" } }],
        } } },
        "Outputs": { "Label": { "Value": { "Ref": "Label" } } },
    })
}

fn site() -> Site {
    let site = files::site(crate::world());
    files::write("app.json", template());
    files::write("settings.json", json!({ "Parameters": { "Label": "overridden" }, "Tags": { "team": "shop" } }));
    site
}

/// Returns the action's output variables, or else its status.
fn deploy(site: &mut Site, mode: &str, label: impl Into<Value>) -> Result<Value, String> {
    let overrides = json!({ "Label": label.into() });
    let settings = json!({
        "ActionMode": mode, "StackName": "app", "ChangeSetName": "next", "OutputFileName": "outputs.json",
        "TemplatePath": "source::app.json", "TemplateConfiguration": "source::settings.json",
        "ParameterOverrides": overrides.to_string(),
    });
    site.run("Deploy", "CloudFormation", settings);
    let mut action = site.newest_action();
    if action["status"] == "Succeeded" {
        Ok(action["output"]["outputVariables"].take())
    } else {
        Err(text(&action["status"]))
    }
}

fn stack(site: &mut Site) -> Value {
    done(&mut site.0, "cloudformation:DescribeStacks", json!({ "StackName": "app" }))["Stacks"][0].take()
}

#[test]
fn a_stack_is_created_updated_left_unchanged_and_deleted() {
    let site = &mut site();
    for label in ["first", "second", "second"] {
        let outputs = json!({ "Label": label });
        assert_eq!(deploy(site, "CREATE_UPDATE", label).unwrap(), outputs);
        assert_eq!(files::read("outputs.json").unwrap(), outputs.to_string());
    }
    assert_eq!(stack(site)["Tags"], json!([{ "Key": "team", "Value": "shop" }]));
    for _ in 0..2 {
        deploy(site, "DELETE_ONLY", "").unwrap();
        refused(&mut site.0, "cloudformation:DescribeStacks", json!({ "StackName": "app" }), "ValidationError");
    }
}

#[test]
fn the_latest_change_set_is_executed_and_may_be_empty() {
    let site = &mut site();
    for label in ["first", "second", "second"] {
        deploy(site, "CHANGE_SET_REPLACE", "draft").unwrap();
        deploy(site, "CHANGE_SET_REPLACE", label).unwrap();
        assert_eq!(deploy(site, "CHANGE_SET_EXECUTE", "").unwrap()["Label"], label);
    }
}

#[test]
fn only_a_failed_stack_is_replaced_and_only_on_request() {
    let site = &mut site();
    let mut broken = template();
    broken["Resources"]["Jobs"]["Properties"]["QueueName"] = "not a name".into();
    files::write("app.json", broken);
    deploy(site, "CREATE_UPDATE", "first").unwrap_err();
    site.assert_failure("JobFailed", "ROLLBACK_COMPLETE");
    files::write("app.json", template());
    assert_eq!(deploy(site, "CREATE_UPDATE", "first").unwrap_err(), "Failed");
    for (label, status) in [("first", "CREATE_COMPLETE"), ("second", "UPDATE_COMPLETE")] {
        deploy(site, "REPLACE_ON_FAILURE", label).unwrap();
        assert_eq!(stack(site)["StackStatus"], status);
    }
}

#[test]
fn parameter_overrides_read_an_artifact_and_its_location() {
    let site = &mut site();
    files::write("build.json", json!({ "tag": "v7" }));
    for (function, start) in [
        (json!({ "Fn::GetParam": ["source", "build.json", "tag"] }), "v7"),
        (json!({ "Fn::GetArtifactAtt": ["source", "BucketName"] }), "releases"),
        (json!({ "Fn::GetArtifactAtt": ["source", "ObjectKey"] }), "shop/source/"),
        (
            json!({ "Fn::GetArtifactAtt": ["source", "URL"] }),
            "https://s3.eu-west-1.amazonaws.com/releases/shop/source/",
        ),
    ] {
        let outputs = deploy(site, "CREATE_UPDATE", function).unwrap();
        assert!(text(&outputs["Label"]).starts_with(start), "{outputs}");
    }
    deploy(site, "CREATE_UPDATE", json!({ "Fn::GetParam": ["source", "build.json", "absent"] })).unwrap_err();
    site.assert_failure("ConfigurationError", "absent");
}

#[test]
fn output_variables_have_at_most_122_880_bytes() {
    let site = &mut site();
    // 160 outputs with names of 4 bytes reach the quota with values of 764 bytes.
    let mut large = template();
    large["Resources"]["Jobs"]["Properties"] = json!({});
    large["Outputs"] =
        (0..160).map(|number| (format!("N{number:03}"), json!({ "Value": { "Ref": "Label" } }))).collect();
    files::write("app.json", large);
    deploy(site, "CREATE_UPDATE", "x".repeat(764)).unwrap();
    deploy(site, "DELETE_ONLY", "").unwrap();
    deploy(site, "CREATE_UPDATE", "x".repeat(765)).unwrap_err();
    site.assert_failure("JobFailed", "output variables");
}
