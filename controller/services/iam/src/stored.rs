//! The stored-only settings of IAM.

use drydock_kit::stored::{Kind, Setting, Source};
use serde_json::json;

pub(crate) const KINDS: &[Kind] = &[Kind {
    resource_type: "AWS::IAM::User",
    source: Source::Global(|reader| reader.list("iam:ListUsers", json!({}), "Users")),
    id: "Arn",
    name: "UserName",
    settings: &[Setting::resource("the user's keys, groups and policies grant nothing")],
}];
