//! The default VPC with its subnets and gateway, and route tables and security groups in it.

use std::net::Ipv4Addr;

use drydock_client::failure::Failure;
use drydock_cloudformation::placeholder;
use drydock_ec2::proto::ec2::{
    AuthorizeSecurityGroupEgressRequest, AuthorizeSecurityGroupIngressRequest, CreateRouteTableRequest,
    CreateSecurityGroupRequest, CreateSubnetRequest, DescribeAvailabilityZonesRequest, DescribeInternetGatewaysRequest,
    DescribeRouteTablesRequest, DescribeSecurityGroupsRequest, DescribeSubnetsRequest, DescribeVpcsRequest,
    IpPermission, IpRange, RevokeSecurityGroupEgressRequest, RouteTable, Subnet,
};
use serde_json::Value;

use super::{DESCRIPTION, Visit, some};
use crate::kind::{Kind, StandIn};
use crate::ledger::Invention;
use crate::names::words::{mention, split};
use crate::values::{Slot, USUAL_VPC_START, ZONES_USED};

/// Subnets that are added to the default ones, in the last quarter of the VPC's /16. Later sources share them.
const ADDED_SUBNETS_MAX: usize = 64;
/// Together they are every address. A stack can still add its own rule for 0.0.0.0/0, which would otherwise be a duplicate.
const HALVES: [&str; 2] = ["0.0.0.0/1", "128.0.0.0/1"];
/// The words that tell the tiers of subnets apart. The subnets of one tier meet in lists, so they must differ.
const TIERS: [&str; 3] = ["public dmz", "db data database isolated intra", "private app"];

/// The default VPC in one region.
#[derive(Clone)]
pub(super) struct Network {
    pub(super) vpc: StandIn,
    pub(super) start: Ipv4Addr,
    /// The region's zones. Those with default subnets come first.
    pub(super) zones: Vec<String>,
    /// In the order of the zones.
    defaults: Vec<StandIn>,
}

fn subnet(subnet: &Subnet) -> StandIn {
    StandIn::new(subnet.subnet_id(), subnet.subnet_arn(), "")
        .with("vpc_id", subnet.vpc_id())
        .with("cidr_block", subnet.cidr_block())
        .with("availability_zone", subnet.availability_zone())
        .with("availability_zone_id", subnet.availability_zone_id())
        .with("default_for_az", subnet.default_for_az())
}

fn is_set(one: &StandIn, attribute: &str) -> bool {
    one.attributes.get(attribute) == Some(&Value::Bool(true))
}

fn everything(ranges: &[&str]) -> Vec<IpPermission> {
    let ip_ranges = ranges.iter().map(|range| IpRange { cidr_ip: some(range), description: None }).collect();
    vec![IpPermission { ip_protocol: some("-1"), ip_ranges, ..Default::default() }]
}

impl Visit<'_> {
    pub(super) async fn network(&mut self) -> Result<Network, Failure> {
        if let Some(network) = &self.network {
            return Ok(network.clone());
        }
        let vpc = self.vpcs().await?.into_iter().find(|vpc| is_set(vpc, "default"));
        let vpc = vpc.ok_or_else(|| Failure::incomplete("default VPC"))?;
        let start = vpc.text("cidr_block").split('/').next().and_then(|start| start.parse().ok());
        let mut defaults = self.subnets().await?;
        defaults.retain(|subnet| is_set(subnet, "default_for_az"));
        defaults.sort_by(|left, right| left.text("availability_zone").cmp(right.text("availability_zone")));
        let mut zones: Vec<String> =
            defaults.iter().map(|subnet| subnet.text("availability_zone").to_owned()).collect();
        for zone in self.read(DescribeAvailabilityZonesRequest::default()).await?.availability_zones {
            zones.extend(zone.zone_name.filter(|name| !zones.contains(name)));
        }
        Ok(self.network.insert(Network { vpc, start: start.unwrap_or(USUAL_VPC_START), zones, defaults }).clone())
    }

    pub(super) async fn vpcs(&self) -> Result<Vec<StandIn>, Failure> {
        let vpcs = self.read(DescribeVpcsRequest::default()).await?.vpcs;
        let all = vpcs.iter().map(|vpc| {
            StandIn::new(vpc.vpc_id(), &self.arn("ec2", &format!("vpc/{}", vpc.vpc_id())), "")
                .with("cidr_block", vpc.cidr_block())
                .with("default", vpc.is_default())
                .with("owner_id", vpc.owner_id())
        });
        Ok(all.collect())
    }

    pub(super) async fn subnets(&self) -> Result<Vec<StandIn>, Failure> {
        Ok(self.read(DescribeSubnetsRequest::default()).await?.subnets.iter().map(subnet).collect())
    }

    pub(super) async fn route_tables(&self) -> Result<Vec<StandIn>, Failure> {
        let tables = self.read(DescribeRouteTablesRequest::default()).await?.route_tables;
        Ok(tables.iter().map(|table| self.route_table(table)).collect())
    }

    fn route_table(&self, table: &RouteTable) -> StandIn {
        let id = table.route_table_id();
        StandIn::new(id, &self.arn("ec2", &format!("route-table/{id}")), "")
            .with("route_table_id", id)
            .with("vpc_id", table.vpc_id())
    }

    pub(super) async fn gateways(&self) -> Result<Vec<StandIn>, Failure> {
        let gateways = self.read(DescribeInternetGatewaysRequest::default()).await?.internet_gateways;
        let all = gateways.iter().map(|gateway| {
            let id = gateway.internet_gateway_id();
            StandIn::new(id, &self.arn("ec2", &format!("internet-gateway/{id}")), "")
                .with("internet_gateway_id", id)
                .with("vpc_id", gateway.attachments.first().map_or("", |attachment| attachment.vpc_id()))
        });
        Ok(all.collect())
    }

    /// The stand-in of a kind that has no names.
    pub(super) async fn network_part(
        &mut self,
        kind: Kind,
        slot: &Slot,
        asked: Option<&str>,
    ) -> Result<StandIn, Failure> {
        let vpc = self.network().await?.vpc;
        let key = asked.map_or_else(|| slot.seed(), str::to_owned);
        match kind {
            Kind::Subnet => {
                let words = split(&format!("{} {}", slot.source, asked.unwrap_or_default()));
                let tier = TIERS.iter().find(|tier| mention(&words, tier)).unwrap_or(&"other");
                let series = format!("{} subnets: {tier}", self.scope.region);
                let position = slot.index.unwrap_or_else(|| self.ledger.position(&series, &key));
                self.subnet_at(position).await
            }
            // The main table has a default route, which would collide with the stack's routes.
            Kind::RouteTable => {
                let client_token = Some(placeholder::of(&key));
                let request = CreateRouteTableRequest { vpc_id: Some(vpc.id), client_token, ..Default::default() };
                let table = self.write(request).await?.route_table.ok_or_else(|| Failure::incomplete("route table"))?;
                Ok(self.route_table(&table))
            }
            Kind::InternetGateway => {
                let gateway = self.gateways().await?.into_iter().find(|gateway| gateway.text("vpc_id") == vpc.id);
                gateway.ok_or_else(|| Failure::incomplete("gateway of the default VPC"))
            }
            _ => Ok(vpc),
        }
    }

    /// Consecutive positions are in different zones. A subnet is added where the default ones don't suffice.
    async fn subnet_at(&mut self, position: usize) -> Result<StandIn, Failure> {
        let network = self.network().await?;
        if let Some(default) = network.defaults.get(position) {
            return Ok(default.clone());
        }
        let [first, second, ..] = network.start.octets();
        let range = format!("{first}.{second}.{}.0/24", 255 - position % ADDED_SUBNETS_MAX);
        let is_added = |one: &StandIn| one.text("cidr_block") == range && one.text("vpc_id") == network.vpc.id;
        if let Some(added) = self.subnets().await?.into_iter().find(is_added) {
            return Ok(added);
        }
        let request = CreateSubnetRequest {
            vpc_id: some(&network.vpc.id),
            cidr_block: Some(range),
            availability_zone: network.zones.get(position % network.zones.len().max(1)).cloned(),
            ..Default::default()
        };
        self.write(request).await?.subnet.as_ref().map(subnet).ok_or_else(|| Failure::incomplete("subnet"))
    }

    /// One subnet for each zone that tasks can run in. A cluster without instances gets as many as a list has.
    pub(super) async fn zone_subnets(&mut self) -> Result<Vec<StandIn>, Failure> {
        let network = self.network().await?;
        let mut subnets = Vec::new();
        for position in 0..network.defaults.len().max(network.zones.len().min(ZONES_USED)) {
            subnets.push(self.subnet_at(position).await?);
        }
        Ok(subnets)
    }

    pub(super) async fn subnet_ids(&mut self) -> Result<Vec<String>, Failure> {
        Ok(self.zone_subnets().await?.into_iter().map(|subnet| subnet.id).collect())
    }

    pub(crate) async fn all_subnets(&mut self, source: &str) -> Result<Vec<StandIn>, Failure> {
        if let Some(Value::Array(ids)) = self.given.get(source) {
            let mut subnets = Vec::new();
            for id in ids.iter().filter_map(Value::as_str) {
                subnets.push(self.provide(Kind::Subnet, &Slot::of(source), Some(id)).await?.stand_in);
            }
            return Ok(subnets);
        }
        let subnets = self.zone_subnets().await?;
        let value = subnets.iter().map(|subnet| subnet.id.as_str()).collect();
        let ids = subnets.iter().flat_map(StandIn::identifiers).cloned().collect();
        self.ledger.record(Invention { source: source.to_owned(), value, ids, is_guess: false });
        Ok(subnets)
    }

    /// The groups of the default VPC come first, because each VPC has its own names.
    pub(super) async fn groups(&mut self) -> Result<Vec<StandIn>, Failure> {
        let vpc = self.network().await?.vpc;
        let mut groups = self.read(DescribeSecurityGroupsRequest::default()).await?.security_groups;
        groups.sort_by_key(|group| group.vpc_id() != vpc.id);
        let all = groups.iter().map(|group| {
            StandIn::new(
                group.group_id(),
                &self.arn("ec2", &format!("security-group/{}", group.group_id())),
                group.group_name(),
            )
            .with("vpc_id", group.vpc_id())
            .with("description", group.description())
        });
        Ok(all.collect())
    }

    pub(super) async fn create_group(&mut self, name: &str) -> Result<(), Failure> {
        let vpc_id = Some(self.network().await?.vpc.id);
        let (group_name, description) = (some(name), some(DESCRIPTION));
        self.write(CreateSecurityGroupRequest { group_name, description, vpc_id, ..Default::default() }).await.map(drop)
    }

    pub(super) async fn open_group(&self, group: &StandIn) -> Result<(), Failure> {
        let request = DescribeSecurityGroupsRequest { group_ids: vec![group.id.clone()], ..Default::default() };
        let rules = self.read(request).await?.security_groups.pop().unwrap_or_default();
        let has = |rules: &[IpPermission], range: &str| {
            rules.iter().flat_map(|rule| &rule.ip_ranges).any(|one| one.cidr_ip() == range)
        };
        let group_id = || some(&group.id);
        if !has(&rules.ip_permissions, HALVES[0]) {
            let ip_permissions = everything(&HALVES);
            self.write(AuthorizeSecurityGroupIngressRequest {
                group_id: group_id(),
                ip_permissions,
                ..Default::default()
            })
            .await?;
        }
        if !has(&rules.ip_permissions_egress, HALVES[0]) {
            if has(&rules.ip_permissions_egress, "0.0.0.0/0") {
                let ip_permissions = everything(&["0.0.0.0/0"]);
                self.write(RevokeSecurityGroupEgressRequest {
                    group_id: group_id(),
                    ip_permissions,
                    ..Default::default()
                })
                .await?;
            }
            let ip_permissions = everything(&HALVES);
            self.write(AuthorizeSecurityGroupEgressRequest {
                group_id: group_id(),
                ip_permissions,
                ..Default::default()
            })
            .await?;
        }
        Ok(())
    }
}
