//! The IAM actions and resources of CodeBuild.

use drydock_kit::authorization::Source::{Custom, Ids};
use drydock_kit::authorization::{ApiRequest, Authorization, Row, last_segment, on};

pub(crate) const APIS: &[Authorization] = &[Authorization {
    passed_roles: |request| request.roles_within(&["buildBatchConfig"]),
    ..Authorization::new("codebuild", ROWS)
}];

const ROWS: &[Row] = &[
    on("*SourceCredentials ListBuilds ListProjects ListReportGroups", &[]),
    on("*ReportGroup*", &[Ids("report-group/", "name arn reportGroupArns")]),
    on("*", &[Custom(projects)]),
];

/// A build's id starts with the name of its project.
fn projects(request: &ApiRequest<'_>) -> Vec<String> {
    let names = request
        .texts("projectName projectArn name names id ids")
        .filter_map(|name| last_segment(name).split(':').next());
    names.map(|name| request.arn("project/", name)).collect()
}
