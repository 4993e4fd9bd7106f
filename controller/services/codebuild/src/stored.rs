//! The stored-only settings of CodeBuild.

use drydock_kit::Reader;
use drydock_kit::stored::{Descriptions, Kind, Setting, Source, describe_each, last_part};
use serde_json::json;

pub(crate) const KINDS: &[Kind] = &[
    Kind {
        resource_type: "AWS::CodeBuild::ReportGroup",
        source: Source::Function(report_groups),
        id: "arn",
        name: "name",
        settings: &[Setting::resource("builds create no reports")],
    },
    Kind {
        resource_type: "AWS::CodeBuild::SourceCredential",
        source: Source::List { operation: "codebuild:ListSourceCredentials", field: "sourceCredentialsInfos" },
        id: "arn",
        name: "serverType",
        settings: &[Setting::resource("builds clone no repositories")],
    },
];

fn report_groups(reader: &Reader<'_>) -> Descriptions {
    describe_each(reader, "codebuild:ListReportGroups", "reportGroups", |arn| {
        Ok(json!({ "arn": arn, "name": last_part(arn) }))
    })
}
