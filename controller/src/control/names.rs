//! The names of an account that isn't here: described by somebody, kept by the leader's log, shown by any controller.

use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_consensus::Role;
use drydock_model::cidr::{Cidr, NotACidr};
use drydock_model::error::AwsError;
use drydock_model::error::Origin::Gap;
use drydock_model::security_group::{ALL_PORTS, Ingress, Source};
use drydock_proto::control;
use drydock_service_io::host::answers::unexpected;
use drydock_service_io::host::errors::ApiError;
use drydock_service_io::host::leadership::Leadership;
use drydock_state::row::{Names, Subnet};
use drydock_state::{Command, Outcome, State};

use crate::core::Core;

/// Who describes them, for the record of the log.
const CALLER: &str = "names";

impl Core {
    /// Takes them in as the leader, in place of all that were described before. Returns them.
    ///
    /// # Errors
    /// `InvalidParameterException` where one isn't well formed, or there are too many.
    pub(crate) async fn put_names(&self, request: control::PutNamesRequest) -> Result<control::Names, ApiError> {
        let Leadership { role, term, .. } = self.leaderships.now();
        if role != Role::Leader {
            return Err(ApiError::Unavailable("this controller doesn't lead".to_owned()));
        }
        let names =
            of_wire(request.names.unwrap_or_default()).map_err(|error| AwsError::invalid_parameter(Gap, error))?;
        let names = Box::new(names);
        let wire = to_wire(&names);
        match self.propose(self.stamp(term), CALLER, Command::PutNames(names)).await?.outcome {
            Outcome::Refused(error) => Err(error.into()),
            Outcome::Done => Ok(wire),
            _ => Err(unexpected("PutNames")),
        }
    }

    /// What is known of names by a version of the state.
    pub(crate) fn names(&self, state: &State) -> control::GetNamesResponse {
        // A described subnet is here, too, where it is given its range.
        let is_whole = |id: &Arc<str>| state.names().subnets.get(id).is_some_and(|one| one.cidr.is_some());
        let others = state.known_subnets(&self.scope).into_iter().filter(|subnet| !is_whole(&subnet.id));
        let assigned_subnets = others.map(|subnet| control::Subnet {
            id: subnet.id.to_string(),
            availability_zone: subnet.availability_zone.to_string(),
            cidr: subnet.cidr.map(|cidr| cidr.to_string()),
        });
        control::GetNamesResponse {
            names: Some(to_wire(&state.names_with_rules())),
            assigned_subnets: assigned_subnets.collect(),
        }
    }
}

fn to_wire(names: &Names) -> control::Names {
    let subnet = |(id, subnet): (&Arc<str>, &Subnet)| control::Subnet {
        id: id.to_string(),
        availability_zone: subnet.availability_zone.to_string(),
        cidr: subnet.cidr.map(|cidr| cidr.to_string()),
    };
    let rules = names.ingress.iter().flat_map(|(group, rules)| rules.iter().map(move |one| rule(group, one)));
    control::Names {
        strict: names.strict,
        subnets: names.subnets.iter().map(subnet).collect(),
        security_groups: names.security_groups.iter().map(ToString::to_string).collect(),
        roles: names.roles.iter().map(ToString::to_string).collect(),
        vpc_cidr: names.vpc_cidr.map(|cidr| cidr.to_string()),
        security_group_rules: rules.collect(),
    }
}

fn rule(group: &str, rule: &Ingress) -> control::SecurityGroupRule {
    let port = |port: u16| (rule.ports != ALL_PORTS).then_some(i32::from(port));
    let (cidr_ipv4, referenced_group_id) = match &rule.source {
        Source::Range(range) => (Some(range.to_string()), None),
        Source::Group(group) => (None, Some(group.to_string())),
    };
    control::SecurityGroupRule {
        group_id: group.to_owned(),
        ip_protocol: rule.protocol.as_str().to_owned(),
        from_port: port(rule.ports.0),
        to_port: port(rule.ports.1),
        cidr_ipv4,
        referenced_group_id,
    }
}

fn of_wire(names: control::Names) -> Result<Names, String> {
    let cidr = |text: &str| -> Result<Option<Cidr>, String> {
        (!text.is_empty()).then(|| text.parse().map_err(|error: NotACidr| error.to_string())).transpose()
    };
    let subnet = |one: control::Subnet| -> Result<(Arc<str>, Subnet), String> {
        let cidr = cidr(one.cidr())?;
        Ok((one.id.into(), Subnet { availability_zone: one.availability_zone.into(), cidr }))
    };
    let vpc_cidr = cidr(names.vpc_cidr())?;
    let mut ingress: BTreeMap<Arc<str>, Vec<Ingress>> = BTreeMap::new();
    for rule in names.security_group_rules {
        let ports = (rule.from_port, rule.to_port);
        let read = Ingress::read(&rule.ip_protocol, ports, rule.cidr_ipv4(), rule.referenced_group_id());
        let read = read.map_err(|error| format!("securityGroupRules of {:?}: {error}", rule.group_id))?;
        ingress.entry(rule.group_id.into()).or_default().push(read);
    }
    Ok(Names {
        strict: names.strict,
        subnets: names.subnets.into_iter().map(subnet).collect::<Result<_, _>>()?,
        security_groups: names.security_groups.into_iter().map(Into::into).collect(),
        roles: names.roles.into_iter().map(Into::into).collect(),
        vpc_cidr,
        ingress: Arc::new(ingress),
    })
}
