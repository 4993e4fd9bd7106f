//! The stored-only settings of CodeDeploy.

use drydock_kit::Reader;
use drydock_kit::stored::{Descriptions, Kind, Setting, Source, describe_each};
use serde_json::{Value, json};

pub(crate) const KINDS: &[Kind] = &[Kind {
    resource_type: "AWS::CodeDeploy::Application",
    source: Source::Function(applications),
    id: "applicationName",
    name: "applicationName",
    settings: &[Setting::at("computePlatform", "an alias changes at once, without hooks or alarms").unless(&["ECS"])],
}];

fn applications(reader: &Reader<'_>) -> Descriptions {
    describe_each(reader, "codedeploy:ListApplications", "applications", |name| {
        Ok(reader.read::<Value>("codedeploy:GetApplication", &json!({ "applicationName": name }))?["application"]
            .take())
    })
}
