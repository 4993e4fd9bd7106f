//! The IAM actions and resources of Cloud Map and Route 53.

use drydock_kit::authorization::Source::{Custom, Ids, New};
use drydock_kit::authorization::{ApiRequest, ArnForm, Authorization, Permission, Row, on};
use drydock_kit::table::template::text;

use crate::servicediscovery::queries::discovered;

pub(crate) const APIS: &[Authorization] = &[
    Authorization { complete: add_keys, ..Authorization::new("servicediscovery", CLOUD_MAP) },
    Authorization { arns: ArnForm::Global, ..Authorization::new("route53", ROUTE_53) },
];

const CLOUD_MAP: &[Row] = &[
    on("DiscoverInstances*", &[Custom(discovered_service)]),
    on("Create*Namespace ListNamespaces ListOperations ListServices *Resource", &[]),
    on("*Namespace", &[Ids("namespace/", "Id")]),
    on("CreateService", &[New("service/"), Ids("namespace/", "NamespaceId DnsConfig.NamespaceId")]),
    on("GetOperation", &[Custom(targets_of_operation)]),
    on("*", &[Ids("service/", "Id ServiceId")]),
];

const ROUTE_53: &[Row] = &[
    on(
        "CreateHealthCheck CreateHostedZone CreateReusableDelegationSet GetHostedZoneCount ListHealthChecks \
         ListHostedZones* ListReusableDelegationSets",
        &[],
    ),
    on("*HealthCheck", &[Ids("healthcheck/", "HealthCheckId")]),
    on("*ReusableDelegationSet", &[Ids("delegationset/", "Id")]),
    on("DeleteQueryLoggingConfig GetQueryLoggingConfig", &[Ids("queryloggingconfig/", "Id")]),
    on("GetChange", &[Ids("change/", "Id")]),
    on("*TagsForResource", &[Custom(tagged)]),
    on("*", &[Ids("hostedzone/", "HostedZoneId Id")]),
];

fn add_keys(request: &ApiRequest<'_>, permission: &mut Permission) {
    if request.operation.starts_with("DiscoverInstances") {
        let copies =
            [("servicediscovery:NamespaceName", "NamespaceName"), ("servicediscovery:ServiceName", "ServiceName")];
        request.copy_keys(&copies, &mut permission.keys);
    } else if request.operation.contains("Instance") {
        permission.keys.set_all("servicediscovery:ServiceArn", &permission.resources);
    }
}

fn discovered_service(request: &ApiRequest<'_>) -> Vec<String> {
    let Some(service) = request.in_table(|records, given| discovered(records, given).ok()) else { return Vec::new() };
    vec![request.arn("service/", text(&service, "Id")), request.arn("namespace/", text(&service, "NamespaceId"))]
}

fn targets_of_operation(request: &ApiRequest<'_>) -> Vec<String> {
    let arns = |(kind, path)| {
        request.look_up("GetOperation", request.fields, path).into_iter().map(move |id| request.arn(kind, &id))
    };
    [("namespace/", "Operation.Targets.NAMESPACE"), ("service/", "Operation.Targets.SERVICE")]
        .into_iter()
        .flat_map(arns)
        .collect()
}

fn tagged(request: &ApiRequest<'_>) -> Vec<String> {
    let kind = if request.text("ResourceType") == Some("healthcheck") { "healthcheck/" } else { "hostedzone/" };
    request.resources(&[Ids(kind, "ResourceId")])
}
