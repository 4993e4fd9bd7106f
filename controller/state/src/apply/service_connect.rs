//! The checks of a service's Service Connect configuration, and a cluster's default namespace.

use std::collections::BTreeSet;

use drydock_model::awslogs::Awslogs;
use drydock_model::deployment::strategy;
use drydock_model::error::AwsError;
use drydock_model::error::Origin::{self, Aws};
use drydock_proto::ecs;

use super::Apply;
use super::service_config::Config;
use crate::command::{SCHEMA_CALLS, SCHEMA_KEPT_DATA, SCHEMA_STRICTER};
use crate::row::ClusterRow;
use crate::service_connect::{Namespace, configuration, discovery_name, is_host_name, no_namespace, port_of};

/// Services in a namespace (rule 2.7).
const SERVICES_MAX: usize = 300;
/// Characters of a discovery name and of a client alias.
const DISCOVERY_NAME_MAX: usize = 64;
const DNS_NAME_MAX: usize = 127;

/// Checks the names, ports and timeouts of an offer.
fn check_offer(offer: &ecs::ServiceConnectService) -> Result<(), AwsError> {
    let refuse = |text: String| Err(AwsError::invalid_parameter(Aws, text));
    if offer.client_aliases.len() > 1 {
        return refuse(format!("portName({}) can have at most 1 client alias.", offer.port_name()));
    }
    let alias = offer.client_aliases.first();
    let dns_name = alias.map(ecs::ServiceConnectClientAlias::dns_name).unwrap_or_default();
    for (field, name, most) in
        [("discoveryName", offer.discovery_name(), DISCOVERY_NAME_MAX), ("dnsName", dns_name, DNS_NAME_MAX)]
    {
        if !name.is_empty() && (name.len() > most || !is_host_name(name)) {
            return refuse(format!(
                "{field} can have up to {most} letters, digits, underscores, hyphens and periods, and can't start with a hyphen."
            ));
        }
    }
    let ports = alias.map(ecs::ServiceConnectClientAlias::port).into_iter().chain(offer.ingress_port_override);
    if let Some(port) = ports.into_iter().find(|port| *port == 0 || u16::try_from(*port).is_err()) {
        return refuse(format!("{port} is not a valid port for Service Connect."));
    }
    let timeout = offer.timeout.unwrap_or_default();
    if timeout.idle_timeout_seconds() < 0 || timeout.per_request_timeout_seconds() < 0 {
        return refuse("The timeouts of Service Connect can't be negative.".to_owned());
    }
    Ok(())
}

/// Checks an offer's `testTrafficRules`. A rolling deployment never uses them, so any port may have them then.
fn check_test_rules(
    offer: &ecs::ServiceConnectService,
    definition: &ecs::TaskDefinition,
    shifts_traffic: bool,
) -> Result<(), AwsError> {
    let Some(rules) = offer.client_aliases.first().and_then(|alias| alias.test_traffic_rules.as_ref()) else {
        return Ok(());
    };
    let Some(header) = rules.header.as_ref().filter(|header| !header.name().is_empty()) else {
        return Err(AwsError::invalid_parameter(Aws, "testTrafficRules must have a header with a name."));
    };
    if header.value.as_ref().is_some_and(|value| value.exact.is_none()) {
        return Err(AwsError::invalid_parameter(Aws, "testTrafficRules.header.value must specify exact."));
    }
    let protocol = port_of(offer, definition).map(|(_, mapping)| mapping.app_protocol());
    if shifts_traffic && protocol == Some(ecs::ApplicationProtocol::Unspecified) {
        return Err(AwsError::invalid_parameter(
            Aws,
            format!(
                "portName({}) must have the appProtocol http, http2 or grpc to use testTrafficRules.",
                offer.port_name()
            ),
        ));
    }
    Ok(())
}

/// Checks that the proxy's log has a destination, and that its access log has a format.
fn check_logs(connect: &ecs::ServiceConnectConfiguration) -> Result<(), AwsError> {
    let refuse = |text: &str| Err(AwsError::invalid_parameter(Aws, format!("serviceConnectConfiguration.{text}")));
    if let Some(log) = &connect.log_configuration {
        if log.log_driver() == ecs::LogDriver::Unspecified {
            return refuse("logConfiguration.logDriver must be specified.");
        }
        if log.log_driver() == ecs::LogDriver::Awslogs && Awslogs::of_configuration(log).is_none() {
            return refuse("logConfiguration requires the options awslogs-region and awslogs-group.");
        }
    }
    let Some(access_log) = &connect.access_log_configuration else { return Ok(()) };
    if access_log.format() == ecs::ServiceConnectAccessLoggingFormat::Unspecified {
        return refuse("accessLogConfiguration.format must be TEXT or JSON.");
    }
    let is_unknown = |number: i32| ecs::ServiceConnectIncludeQueryParameters::try_from(number).is_err();
    if access_log.include_query_parameters.is_some_and(is_unknown) {
        return refuse("accessLogConfiguration.includeQueryParameters must be ENABLED or DISABLED.");
    }
    if connect.log_configuration.is_none() {
        return refuse("logConfiguration must be specified to enable access logs.");
    }
    Ok(())
}

impl Apply<'_> {
    fn namespace(&self, name: &str) -> Option<Namespace> {
        self.state.ask(|service| service.namespace(self.state, self.scope, name))
    }

    /// The defaults that a cluster stores for a request. An HTTP namespace is created if no namespace has the name.
    pub(super) fn connect_defaults(
        &mut self,
        given: &ecs::ClusterServiceConnectDefaultsRequest,
    ) -> Result<Option<ecs::ClusterServiceConnectDefaults>, AwsError> {
        let name = given.namespace();
        if name.is_empty() {
            return Ok(None);
        }
        if self.schema < SCHEMA_STRICTER {
            let text = "serviceConnectDefaults isn't supported until all controllers have been upgraded.";
            return Err(AwsError::unsupported(text));
        }
        if self.namespace(name).is_none() && !name.starts_with("arn:") {
            self.state.integrations().into_iter().try_for_each(|service| service.create_namespace(self, name))?;
        }
        let namespace = self.namespace(name).ok_or_else(|| {
            // A cluster's operations pass Cloud Map's error on.
            let message = format!(
                "Service returned error code NamespaceNotFound (Service: ServiceDiscovery, Status Code: 400, Request ID: {}) \
                 (SDK Attempt Count: 1)",
                drydock_model::ids::uuid(self.index.into(), 0)
            );
            self.reworded(no_namespace(name), AwsError { message, ..no_namespace(name) })
        })?;
        Ok(Some(ecs::ClusterServiceConnectDefaults { namespace: Some(namespace.arn) }))
    }

    /// Whether a cluster's default namespace is the one that a request names.
    pub(super) fn has_connect_default(&self, cluster: &ecs::Cluster, name: &str) -> bool {
        let known = cluster.service_connect_defaults.as_ref().and_then(|defaults| defaults.namespace.as_ref());
        name.is_empty() || self.namespace(name).is_some_and(|namespace| Some(&namespace.arn) == known)
    }

    /// Gives a configuration its cluster's default namespace if it names none, and checks that the service can offer its ports there.
    pub(super) fn settle_service_connect(
        &self,
        cluster: &ClusterRow,
        service: &str,
        config: &mut Config,
    ) -> Result<(), AwsError> {
        let given = config.revision.service_connect_configuration.as_mut();
        let Some(connect) = given.filter(|connect| connect.enabled()) else { return Ok(()) };
        if self.schema < SCHEMA_CALLS {
            // Members of the first release apply this entry too, and give this answer.
            let text = "serviceConnectConfiguration.enabled: true isn't supported: there is no Service Connect yet.";
            return Err(AwsError::unsupported(text));
        }
        let defaults = cluster.document.service_connect_defaults.as_ref().filter(|_| connect.namespace().is_empty());
        if let Some(defaults) = defaults {
            let found = self.namespace(defaults.namespace()).ok_or_else(|| no_namespace(defaults.namespace()))?;
            // As on AWS, the configuration shows the name, unless that name would lead to another namespace.
            let is_clear = self.namespace(&found.name).as_ref() == Some(&found);
            connect.namespace = Some(if is_clear { found.name } else { found.arn });
        }
        let namespace = self.namespace(connect.namespace()).ok_or_else(|| no_namespace(connect.namespace()))?;
        if let Some(offer) = connect.services.iter().find(|one| port_of(one, &config.definition.document).is_none()) {
            return Err(AwsError::invalid_parameter(
                Aws,
                format!(
                    "portName({}) does not refer to any named PortMapping in the container definitions.",
                    offer.port_name()
                ),
            ));
        }
        if self.schema < SCHEMA_STRICTER {
            return Ok(());
        }
        connect.services.iter().try_for_each(check_offer)?;
        if self.schema >= SCHEMA_KEPT_DATA {
            let deployment_strategy = config.document.deployment_configuration.as_ref().map(strategy);
            let shifts_traffic = deployment_strategy.is_some_and(|kind| kind != ecs::DeploymentStrategy::Rolling);
            for offer in &connect.services {
                check_test_rules(offer, &config.definition.document, shifts_traffic)?;
            }
            check_logs(connect)?;
        }
        self.check_room(cluster, service, &namespace, &connect.services)
    }

    /// A namespace has a limited number of services, and each discovery name once.
    fn check_room(
        &self,
        cluster: &ClusterRow,
        service: &str,
        namespace: &Namespace,
        offers: &[ecs::ServiceConnectService],
    ) -> Result<(), AwsError> {
        let mut others = self.state.members_of(cluster.scope, namespace);
        others.retain(|(other, _)| other.key.cluster != cluster.id || *other.name != *service);
        if others.iter().map(|(other, _)| other.key).collect::<BTreeSet<_>>().len() >= SERVICES_MAX {
            let text = format!("You've reached the limit on the number of services in a namespace: {SERVICES_MAX}.");
            return Err(AwsError::client(Origin::Quota, text));
        }
        let offered = others.iter().filter_map(|(_, revision)| configuration(revision)).flat_map(|one| &one.services);
        let mut taken: BTreeSet<&str> = offered.map(discovery_name).collect();
        match offers.iter().map(discovery_name).find(|name| !taken.insert(name)) {
            Some(name) => Err(AwsError::invalid_parameter(
                Aws,
                format!("The discovery name {name} is already used in the namespace {}.", namespace.name),
            )),
            None => Ok(()),
        }
    }
}
