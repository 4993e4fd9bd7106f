//! Encoding of rows that are an account's: its settings, what its collected tasks used, and what it has beside ECS.

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_model::billing::{Amount, Rate};
use drydock_model::cidr::{Cidr, NotACidr};
use drydock_model::security_group::{ALL_PORTS, Ingress, Source};
use drydock_proto::ecs::SettingName;
use drydock_proto::state as wire;
use wire::cost_row::Key as Whose;

use super::Bad;
use super::parts::{code, from_service_key, need, service_key};
use super::row::{FromWire, WireRow};
use crate::key::{ClusterId, ScopeId, SubnetKey};
use crate::row::{AccountSettingKey, AccountSettingRow, CostKey, CostRow, Names, Subnet, SubnetRow};

impl WireRow for AccountSettingRow {
    type Wire = wire::AccountSettingRow;
    const TABLE: u8 = 20;

    fn to_wire(&self) -> wire::AccountSettingRow {
        wire::AccountSettingRow {
            scope: self.key.scope.0,
            principal: self.key.principal.to_string(),
            name: self.key.name.into(),
            value: self.value.to_string(),
        }
    }
}

impl FromWire for AccountSettingRow {
    fn from_wire(row: wire::AccountSettingRow) -> Result<Self, Bad> {
        let name = SettingName::try_from(row.name).map_err(|_| Bad::unknown("account setting", row.name))?;
        let key = AccountSettingKey { scope: ScopeId(row.scope), principal: row.principal.into(), name };
        Ok(Self { key, value: row.value.into() })
    }
}

impl WireRow for CostRow {
    type Wire = wire::CostRow;
    const TABLE: u8 = 21;

    fn to_wire(&self) -> wire::CostRow {
        let amount = |(rate, amount): (Rate, Amount)| wire::Amount {
            rate: rate.code(),
            tasks: amount.tasks,
            seconds: amount.seconds,
            cpu_seconds: amount.cpu_seconds,
            mib_seconds: amount.mib_seconds,
            storage_seconds: amount.storage_seconds,
        };
        let key = match self.key {
            CostKey::Cluster(id) => Whose::Cluster(id.0),
            CostKey::Service(key) => Whose::Service(service_key(key)),
        };
        wire::CostRow { key: Some(key), amounts: self.usage.amounts().map(amount).collect() }
    }
}

impl FromWire for CostRow {
    fn from_wire(row: wire::CostRow) -> Result<Self, Bad> {
        let amount = |amount: wire::Amount| {
            let used = Amount {
                tasks: amount.tasks,
                seconds: amount.seconds,
                cpu_seconds: amount.cpu_seconds,
                mib_seconds: amount.mib_seconds,
                storage_seconds: amount.storage_seconds,
            };
            Ok((code("rate", amount.rate, Rate::from_code)?, used))
        };
        let key = match need(row.key, "key of a cost")? {
            Whose::Cluster(id) => CostKey::Cluster(ClusterId(id)),
            Whose::Service(key) => CostKey::Service(from_service_key(&key)),
        };
        Ok(Self { key, usage: row.amounts.into_iter().map(amount).collect::<Result<_, Bad>>()? })
    }
}

impl WireRow for SubnetRow {
    type Wire = wire::SubnetRow;
    const TABLE: u8 = 26;

    fn to_wire(&self) -> wire::SubnetRow {
        wire::SubnetRow {
            scope: self.key.scope.0,
            id: self.key.id.to_string(),
            availability_zone: self.availability_zone.to_string(),
            cidr: self.cidr.map(|cidr| cidr.to_string()),
        }
    }
}

impl FromWire for SubnetRow {
    fn from_wire(row: wire::SubnetRow) -> Result<Self, Bad> {
        let key = SubnetKey { scope: ScopeId(row.scope), id: row.id.into() };
        Ok(Self { key, availability_zone: row.availability_zone.into(), cidr: cidr(row.cidr.as_deref())? })
    }
}

fn cidr(text: Option<&str>) -> Result<Option<Cidr>, Bad> {
    text.map(|text| text.parse().map_err(|error: NotACidr| Bad(error.to_string()))).transpose()
}

/// The stored form of the names.
#[must_use]
pub fn names(names: &Names) -> wire::Names {
    let subnet = |(id, subnet): (&Arc<str>, &Subnet)| wire::Subnet {
        id: id.to_string(),
        availability_zone: subnet.availability_zone.to_string(),
        cidr: subnet.cidr.map(|cidr| cidr.to_string()),
    };
    let rule = |group: &Arc<str>, rule: &Ingress| {
        let (range, source) = match &rule.source {
            Source::Range(range) => (range.to_string(), String::new()),
            Source::Group(source) => (String::new(), source.to_string()),
        };
        wire::SecurityGroupRule {
            group_id: group.to_string(),
            ip_protocol: rule.protocol.as_str().to_owned(),
            from_port: (rule.ports != ALL_PORTS).then_some(rule.ports.0.into()),
            to_port: (rule.ports != ALL_PORTS).then_some(rule.ports.1.into()),
            cidr_ipv4: range,
            referenced_group_id: source,
        }
    };
    wire::Names {
        strict: names.strict,
        subnets: names.subnets.iter().map(subnet).collect(),
        security_groups: names.security_groups.iter().map(ToString::to_string).collect(),
        roles: names.roles.iter().map(ToString::to_string).collect(),
        vpc_cidr: names.vpc_cidr.map(|cidr| cidr.to_string()),
        security_group_rules: names
            .ingress
            .iter()
            .flat_map(|(group, rules)| rules.iter().map(move |one| rule(group, one)))
            .collect(),
    }
}

/// Reads the stored form of the names.
pub fn from_names(names: wire::Names) -> Result<Names, Bad> {
    let subnet = |one: wire::Subnet| {
        let cidr = cidr(one.cidr.as_deref())?;
        Ok((one.id.into(), Subnet { availability_zone: one.availability_zone.into(), cidr }))
    };
    let mut ingress: BTreeMap<Arc<str>, Vec<Ingress>> = BTreeMap::new();
    for rule in names.security_group_rules {
        let ports = (rule.from_port, rule.to_port);
        let read = Ingress::read(&rule.ip_protocol, ports, &rule.cidr_ipv4, &rule.referenced_group_id).map_err(Bad)?;
        ingress.entry(rule.group_id.into()).or_default().push(read);
    }
    Ok(Names {
        strict: names.strict,
        subnets: names.subnets.into_iter().map(subnet).collect::<Result<_, Bad>>()?,
        security_groups: names.security_groups.into_iter().map(Into::into).collect(),
        roles: names.roles.into_iter().map(Into::into).collect(),
        vpc_cidr: cidr(names.vpc_cidr.as_deref())?,
        ingress: Arc::new(ingress),
    })
}
