//! Reads where databases and caches listen.

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_state::query::catalog::Reference;
use drydock_state::query::component::Category;
use serde::Deserialize;
use serde_json::json;

use crate::network::model::Model;
use crate::network::packets::Traffic;
use crate::network::party::{Party, PublicAddress};
use crate::{Account, Unreadable};

const INSTANCE: &str = "AWS::RDS::DBInstance";
const CLUSTER: &str = "AWS::RDS::DBCluster";
const CACHE: &str = "AWS::ElastiCache::CacheCluster";
const REPLICATION_GROUP: &str = "AWS::ElastiCache::ReplicationGroup";

/// A database or a cache.
pub(crate) struct Server {
    pub(crate) party: Arc<Party>,
    pub(crate) hosts: Vec<String>,
    pub(crate) traffic: Traffic,
    /// The id of the task that runs its engine here. Empty if there is none.
    pub(crate) task: String,
}

#[derive(Deserialize)]
struct SubnetGroup {
    #[serde(rename = "DBSubnetGroupName", alias = "CacheSubnetGroupName")]
    name: String,
    #[serde(rename = "Subnets", default)]
    subnets: Vec<GroupSubnet>,
}

#[derive(Deserialize)]
struct GroupSubnet {
    #[serde(rename = "SubnetIdentifier")]
    id: String,
}

#[derive(Deserialize)]
struct Instance {
    #[serde(rename = "DBInstanceIdentifier")]
    name: String,
    #[serde(rename = "DBClusterIdentifier")]
    cluster: Option<String>,
    #[serde(rename = "DBSubnetGroup")]
    subnet_group: Option<SubnetGroup>,
    #[serde(rename = "PubliclyAccessible", default)]
    is_public: bool,
}

#[derive(Deserialize)]
struct Cluster {
    #[serde(rename = "DBClusterIdentifier")]
    name: String,
    #[serde(rename = "DBSubnetGroup")]
    subnet_group: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Cache {
    cache_cluster_id: String,
    replication_group_id: Option<String>,
    cache_subnet_group_name: Option<String>,
}

#[derive(Default)]
struct Site {
    /// `None` stands for the subnets of the default VPC. The list is empty if the subnet group isn't known.
    subnets: Option<Vec<String>>,
    is_public: bool,
}

/// By the type and the name of the server.
fn read_sites(account: &Account<'_>) -> Result<BTreeMap<(&'static str, String), Site>, Unreadable> {
    let read_groups = |operation: &str, field: &str| -> Result<BTreeMap<String, Vec<String>>, Unreadable> {
        let groups: Vec<SubnetGroup> = account.list(operation, json!({}), field)?;
        Ok(groups
            .into_iter()
            .map(|group| (group.name, group.subnets.into_iter().map(|subnet| subnet.id).collect()))
            .collect())
    };
    let site = |groups: &BTreeMap<String, Vec<String>>, name: Option<String>| Site {
        subnets: name.map(|name| groups.get(&name.to_lowercase()).cloned().unwrap_or_default()),
        is_public: false,
    };
    let mut sites = BTreeMap::new();
    let groups = read_groups("rds:DescribeDBSubnetGroups", "DBSubnetGroups")?;
    for cluster in account.list::<Cluster>("rds:DescribeDBClusters", json!({}), "DBClusters")? {
        sites.insert((CLUSTER, cluster.name), site(&groups, cluster.subnet_group));
    }
    for instance in account.list::<Instance>("rds:DescribeDBInstances", json!({}), "DBInstances")? {
        let key = instance.cluster.map_or((INSTANCE, instance.name), |cluster| (CLUSTER, cluster));
        let subnet_group = instance.subnet_group.map(|group| group.name);
        sites.entry(key).or_insert_with(|| site(&groups, subnet_group)).is_public |= instance.is_public;
    }
    let groups = read_groups("elasticache:DescribeCacheSubnetGroups", "CacheSubnetGroups")?;
    for cache in account.list::<Cache>("elasticache:DescribeCacheClusters", json!({}), "CacheClusters")? {
        let key =
            cache.replication_group_id.map_or((CACHE, cache.cache_cluster_id), |group| (REPLICATION_GROUP, group));
        sites.insert(key, site(&groups, cache.cache_subnet_group_name));
    }
    Ok(sites)
}

fn type_of(arn: &str) -> &'static str {
    match arn.split(':').collect::<Vec<_>>()[..] {
        [_, _, "rds", _, _, "db", ..] => INSTANCE,
        [_, _, "rds", ..] => CLUSTER,
        [_, _, _, _, _, "replicationgroup", ..] => REPLICATION_GROUP,
        _ => CACHE,
    }
}

pub(super) fn read(model: Model<'_, '_>) -> Result<Vec<Server>, Unreadable> {
    let account = model.account;
    let mut sites = read_sites(account)?;
    let mut servers = Vec::new();
    let services = account.query.state.integrations().into_iter();
    for component in services.flat_map(|service| service.components(&account.query, Category::Database)) {
        let Some((port, groups)) = component.listens else { continue };
        let resource_type = type_of(&component.arn);
        let resource = account.resource(resource_type, &component.arn, &component.name);
        let site = sites.remove(&(resource_type, component.name)).unwrap_or_default();
        let subnets = site
            .subnets
            .unwrap_or_else(|| model.layout.default_subnets().map(|subnet| subnet.resource.id.clone()).collect());
        let mut party = Party::new(resource, subnets, groups).or_default_group(account);
        if site.is_public {
            party.public_address = PublicAddress::Assigned;
        }
        let hosts = component.references.into_iter().filter_map(|reference| match reference {
            Reference::Host(host) => Some(host),
            _ => None,
        });
        servers.push(Server {
            party: Arc::new(party),
            hosts: hosts.collect(),
            traffic: Traffic::tcp(port.into()),
            task: component.task,
        });
    }
    Ok(servers)
}
