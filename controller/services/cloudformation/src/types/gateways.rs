//! `AWS::ECS::Gateway` and `AWS::ECS::GatewayClusterAssociations`.

use drydock_kit::resources::ingress::{DEFAULT_BALANCERS_MAX, DEFAULT_DESYNC};
use drydock_kit::resources::{ResourceType, Run, Step, items, text};
use drydock_proto::ecs;
use drydock_proto::json::WireEnum as _;
use drydock_state::row::ServiceRow;
use serde_json::{Value, json};

use super::ecs::{STABLE_MAX_MS, as_json, call, call_for, given_up, is_gone, read, remove, retag, tags};

/// The properties of a gateway that an update can change.
const SETTINGS: &str = "Configuration DeletionProtection InfrastructureRoleArn PropagateTags";

pub(crate) const TYPES: &[ResourceType] = &super::EXCEPTIONS.with_types([
    ResourceType::new("AWS::ECS::Gateway", put_gateway, |run| {
        remove(run, "DeleteGateway", json!({ "gateway": run.id() }))
    })
    .independent(&["InfrastructureRoleArn", "Subnets"])
    .defaults(gateway_defaults)
    .named("GatewayName", 255)
    .read(read_gateway),
    ResourceType::new("AWS::ECS::GatewayClusterAssociations", put_association, delete_association)
        .modifier()
        .independent(&["Cluster"])
        .read(read_association),
]);

fn gateway_defaults(_: &Run<'_>) -> Value {
    let balancers = json!({
        "AccessLogs": {}, "HttpDesync": ecs::GatewayAlbDesyncMitigationMode::spelling(DEFAULT_DESYNC.into()),
        "MaxAlbCount": DEFAULT_BALANCERS_MAX, "NetworkConfiguration": { "InboundSecurityGroup": "" },
        "TestTrafficRules": {}, "WebACLArn": "",
    });
    json!({ "Configuration": { "HostSharedAlb": balancers } })
}

fn put_gateway(run: &Run<'_>) -> Step {
    if run.is_new() {
        let request = run.request(SETTINGS, json!({ "Name": run.name, "Tags": tags(run) }));
        let response: ecs::CreateGatewayResponse = call_for(run, "CreateGateway", &request)?;
        run.created(response.gateway_arn, "Arn");
        return Ok(());
    }
    if run.changed(SETTINGS) {
        // Leaders of different releases recognize each other's calls by their requests, so these fields must stay.
        let fixed = json!({ "Gateway": run.id(), "DeletionProtection": true, "PropagateTags": "GATEWAY" });
        let request = run.request(SETTINGS, fixed);
        call(run, "UpdateGateway", &request)?;
        let gateway = describe(run)?;
        if gateway.status() == ecs::GatewayStatus::UpdateFailed {
            return Err(given_up(gateway.status_reason()));
        }
        run.wait_until(
            gateway.status() != ecs::GatewayStatus::UpdateInProgress,
            STABLE_MAX_MS,
            "the gateway's update",
        )?;
    }
    retag(run, &run.id().into())
}

fn describe(run: &Run<'_>) -> Step<ecs::Gateway> {
    read(run, &ecs::DescribeGatewayRequest { gateway: Some(run.id()) })?.gateway.ok_or_else(|| run.missing())
}

fn read_gateway(run: &Run<'_>) -> Step<Value> {
    let gateway = describe(run)?;
    let balancers = gateway.configuration.as_ref().and_then(|configuration| configuration.host_shared_alb.as_ref());
    let mut properties = as_json(&gateway);
    properties["Configuration"] = json!({ "HostSharedAlb": balancers });
    properties["Configuration"]["HostSharedAlb"]["CurrentAlbCount"] =
        json!(balancers.map(|shared| shared.current_alb_count()));
    properties["AccessType"] = properties["accessType"].take();
    properties["Status"] = properties["status"].take();
    properties["CreatedAt"] = json!(gateway.created_at.map(|time| time.to_string()));
    properties["UpdatedAt"] = json!(gateway.updated_at.map(|time| time.to_string()));
    Ok(properties)
}

fn put_association(run: &Run<'_>) -> Step {
    run.refuse_existing(|| read_association(run))?;
    call(run, "AssociateGatewayWithCluster", &run.request("Gateway Cluster", Value::Null))?;
    run.created(format!("{}|{}", text(run.get("Gateway")), text(run.get("Cluster"))), "");
    Ok(())
}

fn delete_association(run: &Run<'_>) -> Step {
    call(run, "DisassociateGatewayFromCluster", &run.request("Gateway Cluster", Value::Null))?;
    run.wait_until(is_gone(read_association(run))?, STABLE_MAX_MS, "the cluster's services to leave the gateway")
}

fn read_association(run: &Run<'_>) -> Step<Value> {
    let request = ecs::ListGatewayClusterAssociationsRequest {
        gateway: Some(text(run.get("Gateway"))),
        cluster: Some(text(run.get("Cluster"))),
        ..Default::default()
    };
    let association = read(run, &request)?.gateway_cluster_associations.pop().ok_or_else(|| run.missing())?;
    let status = as_json(&association)["status"].take();
    Ok(json!({ "ClusterArn": association.cluster_arn, "GatewayArn": association.gateway_arn, "Status": status }))
}

/// A service without the load balancers and the security groups that its gateways have added, which aren't drift.
pub(super) fn without_routes(run: &Run<'_>, row: &ServiceRow) -> Step<ecs::Service> {
    let state = run.query.state;
    let mut service = run.query.render_service(row);
    let Some(revision) = state.revision(row.target_key()) else { return Ok(service) };
    let managed = state.ask(|integration| integration.managed_resources(&run.query, revision));
    for connection in managed.into_iter().flat_map(|resources| resources.gateway_connections) {
        for balancer in connection.resources.iter().flat_map(|resources| &resources.host_shared_alb) {
            service.load_balancers.retain(|entry| entry.target_group_arn != balancer.target_group_arn);
        }
        let request = ecs::DescribeGatewayRouteRequest { gateway_route_arn: connection.gateway_route_arn };
        let route = read(run, &request)?.gateway_route.ok_or_else(|| run.missing())?;
        let network = service.network_configuration.as_mut().and_then(|network| network.awsvpc_configuration.as_mut());
        let Some(network) = network else { continue };
        for balancer in route.resources.iter().flat_map(|resources| &resources.host_shared_alb) {
            network.security_groups.retain(|group| !balancer.service_security_group_arn().ends_with(group.as_str()));
        }
        let named_groups = items(&run.get("NetworkConfiguration")["AwsvpcConfiguration"]["SecurityGroups"]);
        if let Some(subnet) = network.subnets.first().filter(|_| named_groups.is_empty()) {
            let default_group = state.default_group_of(&state.vpc_of(subnet));
            network.security_groups.retain(|group| *group != default_group);
        }
    }
    Ok(service)
}
