//! The IAM actions and resources of the services whose resources are recorded.

use drydock_kit::authorization::Source::{self, Arns, Custom, Ids, Names, Stored};
use drydock_kit::authorization::{ApiRequest, Authorization, Row, last_segment, on};

use crate::{efs, wafv2, xray};

pub(crate) const APIS: &[Authorization] = &[
    Authorization::new("codestar-connections", CONNECTIONS),
    Authorization { prefix: "elasticfilesystem", ..Authorization::new("efs", EFS) },
    Authorization::new("redshift", REDSHIFT),
    Authorization::new("wafv2", WAF),
    Authorization::new("xray", X_RAY),
];

const CONNECTIONS: &[Row] = &[
    on("CreateConnection", &[]),
    on("ListConnections", &[Custom(|request| vec![request.arn("connection/", "*")])]),
    on("*", &[Arns("ConnectionArn ResourceArn")]),
];

const EFS: &[Row] = &[
    on("CreateFileSystem", &[]),
    on("*Resource", &[Arns("ResourceId")]),
    on(
        "*",
        &[
            Ids("file-system/", "FileSystemId"),
            Ids("access-point/", "AccessPointId"),
            Custom(file_system_of_mount_target),
        ],
    ),
];

const REDSHIFT: &[Row] = &[
    on("DescribeClusterSubnetGroups", &[]),
    on("*ClusterSubnetGroup", &[Names("subnetgroup:", "ClusterSubnetGroupName")]),
    on("*Tags", &[Arns("ResourceName")]),
];

const WEB_ACL: Source = Stored { kind: wafv2::WEB_ACL, field: "ARN" };
/// The resource belongs to another service, so its ARN stays as it is.
const PROTECTED: Source = Custom(|request| request.texts("ResourceArn").map(str::to_owned).collect());

const WAF: &[Row] = &[
    on("ListTagsForResource TagResource UntagResource", &[Arns("ResourceARN")]),
    on("List*", &[]),
    on("AssociateWebACL", &[WEB_ACL, PROTECTED]),
    on("DisassociateWebACL GetWebACLForResource", &[PROTECTED]),
    on("*LoggingConfiguration", &[Arns("ResourceArn LoggingConfiguration.ResourceArn")]),
    on("*WebACL", &[Custom(|request| in_waf(request, wafv2::WEB_ACL, "webacl"))]),
    on("*IPSet", &[Custom(|request| in_waf(request, wafv2::IP_SET, "ipset"))]),
    on("*RegexPatternSet", &[Custom(|request| in_waf(request, wafv2::PATTERN_SET, "regexpatternset"))]),
    on("*RuleGroup", &[Custom(|request| in_waf(request, wafv2::RULE_GROUP, "rulegroup"))]),
];

const X_RAY: &[Row] = &[
    on("*Trace* GetGroups GetSampling* GetServiceGraph PutTelemetryRecords", &[]),
    on("*Group", &[Custom(trace_group)]),
    on("*SamplingRule", &[Custom(sampling_rules)]),
    on("*Resource", &[Arns("ResourceARN")]),
];

fn file_system_of_mount_target(request: &ApiRequest<'_>) -> Vec<String> {
    Vec::from_iter(
        request.stored(efs::MOUNT_TARGET, "FileSystemId").map(|id| request.arn("file-system/", last_segment(&id))),
    )
}

fn in_waf(request: &ApiRequest<'_>, kind: &str, resource_type: &str) -> Vec<String> {
    let as_named = || {
        let scope = if request.text("Scope") == Some("CLOUDFRONT") { "global" } else { "regional" };
        let id = request.text("Id").unwrap_or("*");
        Some(request.arn("", &format!("{scope}/{resource_type}/{}/{id}", request.text("Name")?)))
    };
    Vec::from_iter(request.stored(kind, "ARN").or_else(as_named))
}

fn trace_group(request: &ApiRequest<'_>) -> Vec<String> {
    let as_named = || Some(request.arn("group/", &format!("{}/*", request.text("GroupName")?)));
    Vec::from_iter(request.stored(xray::GROUP, "GroupARN").or_else(as_named))
}

fn sampling_rules(request: &ApiRequest<'_>) -> Vec<String> {
    let fields = "RuleName RuleARN SamplingRule.RuleName SamplingRule.RuleARN SamplingRuleUpdate.RuleName SamplingRuleUpdate.RuleARN";
    let names =
        request.texts(fields).filter_map(|name| request.in_table(|records, _| Some(xray::name_in(records, name))));
    names.map(|name| request.arn("sampling-rule/", &name)).collect()
}
