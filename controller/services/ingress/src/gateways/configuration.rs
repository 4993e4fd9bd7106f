//! A gateway's `hostSharedAlb`: its defaults and its checks. Elastic Load Balancing checks the rest when it gets the settings.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::resources::ingress::{DEFAULT_BALANCERS_MAX, DEFAULT_DESYNC};
use drydock_kit::{Apply, AwsError, SCHEMA_FAIR_STORES};
use drydock_proto::ecs::{self, GatewayAlbProtocol, HostSharedAlbConfiguration};

use crate::security_groups::HTTPS_PORT;
use crate::{network, require};

/// Values of the test header, which is Elastic Load Balancing's limit for one condition.
const HEADER_VALUES_MAX: usize = 3;
const HEADER_NAME_BYTES_MAX: usize = 40;
const HEADER_VALUE_CHARS_MAX: usize = 128;
/// Bytes of a web ACL's ARN, and of the bucket and the prefix of access logs.
const TEXT_BYTES_MAX: usize = 1_024;

fn no_variant() -> AwsError {
    AwsError::invalid_parameter(Aws, "configuration must have hostSharedAlb.")
}

pub(super) fn of_creation(
    apply: &Apply<'_>,
    asked: Option<&ecs::GatewayConfiguration>,
) -> Result<HostSharedAlbConfiguration, AwsError> {
    let mut options = asked.and_then(|asked| asked.host_shared_alb.clone()).ok_or_else(no_variant)?;
    options.port.get_or_insert(HTTPS_PORT);
    options.protocol.get_or_insert(GatewayAlbProtocol::Https.into());
    options.scheme.get_or_insert(ecs::GatewayElbScheme::InternetFacing.into());
    options.max_alb_count.get_or_insert(DEFAULT_BALANCERS_MAX);
    options.http_desync.get_or_insert(DEFAULT_DESYNC.into());
    let is_https = options.port() == HTTPS_PORT && options.protocol() == GatewayAlbProtocol::Https;
    require(is_https, Aws, "A gateway supports only the protocol HTTPS on port 443.")?;
    let placement = options.network_configuration.get_or_insert_default();
    placement.subnets = network::subnets_or_default(apply.state, apply.scope, &placement.subnets)?;
    check(apply, &options)?;
    Ok(options)
}

/// Replaces the fields that an update has. An empty text or structure removes its setting.
pub(super) fn update(
    apply: &Apply<'_>,
    options: &mut HostSharedAlbConfiguration,
    asked: &ecs::UpdateGatewayConfiguration,
    balancer_count: usize,
) -> Result<(), AwsError> {
    let asked = asked.host_shared_alb.clone().ok_or_else(no_variant)?;
    if let Some(placement) = asked.network_configuration {
        options.network_configuration.get_or_insert_default().inbound_security_group = placement.inbound_security_group;
    }
    options.max_alb_count = asked.max_alb_count.or(options.max_alb_count);
    options.http_desync = asked.http_desync.or(options.http_desync);
    options.web_acl_arn = asked.web_acl_arn.or(options.web_acl_arn.take());
    options.access_logs = asked.access_logs.or(options.access_logs.take());
    options.test_traffic_rules = asked.test_traffic_rules.or(options.test_traffic_rules.take());
    check(apply, options)?;
    match asked.max_alb_count {
        Some(count_max) if apply.schema < SCHEMA_FAIR_STORES => check_count(count_max, balancer_count),
        _ => Ok(()),
    }
}

/// AWS documents no lower bound for `maxAlbCount`, so only earlier entries are refused by this rule.
pub(crate) fn check_count(count_max: i32, balancer_count: usize) -> Result<(), AwsError> {
    require(count_max >= 1, Aws, "maxAlbCount must be at least 1.")?;
    let has_room = usize::try_from(count_max).is_ok_and(|count_max| count_max >= balancer_count);
    require(has_room, Aws, format!("maxAlbCount cannot be less than the gateway's {balancer_count} load balancers."))
}

fn check(apply: &Apply<'_>, options: &HostSharedAlbConfiguration) -> Result<(), AwsError> {
    if apply.schema < SCHEMA_FAIR_STORES {
        check_count(options.max_alb_count(), 0)?;
    }
    let groups = options.network_configuration.iter().filter_map(|placement| placement.inbound_security_group.clone());
    network::check_names(apply.state, Vec::new(), groups.filter(|group| !group.is_empty()).collect())?;
    let acl = options.web_acl_arn();
    let is_acl = acl.starts_with("arn:") && acl.contains(":regional/webacl/") && acl.len() <= TEXT_BYTES_MAX;
    require(acl.is_empty() || is_acl, Aws, "webACLArn must be the ARN of a regional web ACL.")?;
    if let Some(destination) = options.access_logs.as_ref().and_then(|logs| logs.destination.as_ref()?.s3.as_ref()) {
        require(!destination.bucket().is_empty(), Aws, "The destination of accessLogs must have a bucket.")?;
        let length = destination.bucket().len().max(destination.prefix().len());
        require(
            length <= TEXT_BYTES_MAX,
            Gap,
            format!("The bucket and the prefix of accessLogs can have at most {TEXT_BYTES_MAX} bytes."),
        )?;
    }
    if let Some(header) = options.test_traffic_rules.as_ref().and_then(|rules| rules.header.as_ref()) {
        require(
            (1..=HEADER_NAME_BYTES_MAX).contains(&header.name().len()),
            Aws,
            format!("The test header's name must have 1 to {HEADER_NAME_BYTES_MAX} characters."),
        )?;
        let fit = header.values.iter().all(|value| (1..=HEADER_VALUE_CHARS_MAX).contains(&value.chars().count()));
        require(
            fit && (1..=HEADER_VALUES_MAX).contains(&header.values.len()),
            Gap,
            format!(
                "The test header must have 1 to {HEADER_VALUES_MAX} values of 1 to {HEADER_VALUE_CHARS_MAX} characters."
            ),
        )?;
    }
    Ok(())
}

pub(super) fn render(
    mut options: HostSharedAlbConfiguration,
    balancer_count: usize,
) -> ecs::DescribeGatewayConfiguration {
    if let Some(placement) = &mut options.network_configuration {
        placement.ip_address_type.get_or_insert(ecs::GatewayElbIpAddressType::Dualstack.into());
        placement.inbound_security_group.take_if(|group| group.is_empty());
    }
    let described = ecs::DescribeGatewayAlbConfiguration {
        network_configuration: options.network_configuration,
        scheme: options.scheme,
        access_logs: options.access_logs,
        web_acl_arn: options.web_acl_arn.filter(|acl| !acl.is_empty()),
        port: options.port,
        protocol: options.protocol,
        max_alb_count: options.max_alb_count,
        current_alb_count: i32::try_from(balancer_count).ok(),
        http_desync: options.http_desync,
        test_traffic_rules: options.test_traffic_rules,
    };
    ecs::DescribeGatewayConfiguration { host_shared_alb: Some(described) }
}
