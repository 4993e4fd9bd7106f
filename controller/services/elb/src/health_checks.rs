//! The health checks of target groups: what is asked for, and what holds where nobody says anything.

use std::ops::RangeInclusive;

use drydock_kit::Origin::Aws;
use drydock_kit::{AwsError, SCHEMA_FAIR_STORES};
use drydock_proto::elasticloadbalancingv2::{
    CreateTargetGroupInput, Matcher, ModifyTargetGroupInput, ProtocolEnum, TargetGroup, TargetTypeEnum,
};
use drydock_proto::json::WireEnum as _;

use crate::refusals::{check_range, invalid, reworded, unfit};

/// Characters of a path, and of a matcher.
const TEXT_CHARS_MAX: usize = 1_024;
/// The port on which a target gets its requests.
const TRAFFIC_PORT: &str = "traffic-port";
/// The version of groups whose targets speak gRPC.
pub(super) const GRPC: &str = "GRPC";

/// What a request says of a health check. What it leaves out stays as it is.
pub(super) struct Wish<'a> {
    protocol: Option<i32>,
    port: Option<&'a str>,
    path: Option<&'a str>,
    enabled: Option<bool>,
    interval: Option<i32>,
    timeout: Option<i32>,
    healthy: Option<i32>,
    unhealthy: Option<i32>,
    matcher: Option<&'a Matcher>,
}

macro_rules! wish_of {
    ($($request:ident),+) => {$(
        impl<'a> From<&'a $request> for Wish<'a> {
            fn from(request: &'a $request) -> Self {
                // Tools send an empty text for what they don't use.
                let given = |text: &'a Option<String>| text.as_deref().filter(|text| !text.is_empty());
                Self {
                    protocol: request.health_check_protocol,
                    port: given(&request.health_check_port),
                    path: given(&request.health_check_path),
                    enabled: request.health_check_enabled,
                    interval: request.health_check_interval_seconds,
                    timeout: request.health_check_timeout_seconds,
                    healthy: request.healthy_threshold_count,
                    unhealthy: request.unhealthy_threshold_count,
                    matcher: request.matcher.as_ref(),
                }
            }
        }
    )+};
}

wish_of!(CreateTargetGroupInput, ModifyTargetGroupInput);

/// Whether an application load balancer leads to a group.
fn is_application_s(group: &TargetGroup) -> bool {
    matches!(group.protocol(), ProtocolEnum::Http | ProtocolEnum::Https) || crate::functions::is_for_function(group)
}

/// A group with the check that it gets if its request describes none.
pub(super) fn with_defaults(mut group: TargetGroup) -> Result<TargetGroup, AwsError> {
    Wish::from(&ModifyTargetGroupInput::default()).carry_out(&mut group, SCHEMA_FAIR_STORES)?;
    Ok(group)
}

impl Wish<'_> {
    /// The group with the check that it has then.
    ///
    /// # Errors
    /// A value is outside its bounds, or the check isn't there for groups of this protocol.
    pub(super) fn carry_out(&self, group: &mut TargetGroup, schema: u32) -> Result<(), AwsError> {
        check_range(self.interval, "healthCheckIntervalSeconds", 5..=300)?;
        check_range(self.timeout, "healthCheckTimeoutSeconds", 2..=120)?;
        check_range(self.healthy, "healthyThresholdCount", 2..=10)?;
        check_range(self.unhealthy, "unhealthyThresholdCount", 2..=10)?;
        if crate::functions::is_for_function(group) {
            group.health_check_enabled = self.enabled.or(group.health_check_enabled).or(Some(false));
            group.health_check_interval_seconds = self.interval.or(group.health_check_interval_seconds).or(Some(35));
            group.health_check_timeout_seconds = self.timeout.or(group.health_check_timeout_seconds).or(Some(30));
            group.healthy_threshold_count = self.healthy.or(group.healthy_threshold_count).or(Some(5));
            group.unhealthy_threshold_count = self.unhealthy.or(group.unhealthy_threshold_count).or(Some(2));
            return self.with_answer(group, schema);
        }
        if self.enabled == Some(false) {
            return Err(invalid(
                Aws,
                "Health check enabled must be true for target groups with target type 'instance' or 'ip'",
            ));
        }
        self.set_protocol(group)?;
        self.set_port(group)?;
        let is_tcp = group.health_check_protocol() == ProtocolEnum::Tcp;
        let timeout = match (is_application_s(group), is_tcp) {
            (true, _) => 5,
            (_, true) => 10,
            _ => 6,
        };
        group.health_check_enabled = Some(true);
        group.health_check_interval_seconds = self.interval.or(group.health_check_interval_seconds).or(Some(30));
        group.health_check_timeout_seconds = self.timeout.or(group.health_check_timeout_seconds).or(Some(timeout));
        group.healthy_threshold_count = self.healthy.or(group.healthy_threshold_count).or(Some(5));
        group.unhealthy_threshold_count = self.unhealthy.or(group.unhealthy_threshold_count).or(Some(2));
        let (timeout, interval) = (group.health_check_timeout_seconds(), group.health_check_interval_seconds());
        // Checks of a network load balancer may take all their time.
        if timeout >= interval && (is_application_s(group) || timeout > interval) {
            return Err(invalid(Aws, "Health check interval must be greater than the timeout."));
        }
        if is_tcp { self.without_answer(group) } else { self.with_answer(group, schema) }
    }

    fn set_protocol(&self, group: &mut TargetGroup) -> Result<(), AwsError> {
        let needs_http = is_application_s(group) || group.target_type() == TargetTypeEnum::Alb;
        let own = if needs_http { ProtocolEnum::Http } else { ProtocolEnum::Tcp };
        group.health_check_protocol = self.protocol.or(group.health_check_protocol).or(Some(own.into()));
        let known: &[ProtocolEnum] = match needs_http {
            true => &[ProtocolEnum::Http, ProtocolEnum::Https],
            false => &[ProtocolEnum::Http, ProtocolEnum::Https, ProtocolEnum::Tcp],
        };
        let found = group.health_check_protocol();
        if known.contains(&found) {
            return Ok(());
        }
        let spelled = |protocol: &ProtocolEnum| ProtocolEnum::spelling((*protocol).into()).unwrap_or_default();
        let known: Vec<&str> = known.iter().map(spelled).collect();
        let text = format!("Health check protocol '{}' must be one of '{}'", spelled(&found), known.join(", "));
        Err(invalid(Aws, text))
    }

    fn set_port(&self, group: &mut TargetGroup) -> Result<(), AwsError> {
        let port = self.port.or(group.health_check_port.as_deref()).unwrap_or(TRAFFIC_PORT).to_owned();
        if port != TRAFFIC_PORT && !port.parse::<u16>().is_ok_and(|port| port > 0) {
            let text = format!("Health check port '{port}' must be '{TRAFFIC_PORT}' or an integer from 1 to 65535");
            return Err(invalid(Aws, text));
        }
        group.health_check_port = Some(port);
        Ok(())
    }

    /// Whoever takes a connection is healthy.
    fn without_answer(&self, group: &mut TargetGroup) -> Result<(), AwsError> {
        if self.path.is_some() {
            return Err(unfit(Aws, "Health check paths are not supported for TCP health checks"));
        }
        if self.matcher.is_some_and(|matcher| !matcher.http_code().is_empty() || !matcher.grpc_code().is_empty()) {
            return Err(unfit(Aws, "Health check matchers are not supported for TCP health checks"));
        }
        (group.health_check_path, group.matcher) = (None, None);
        Ok(())
    }

    fn with_answer(&self, group: &mut TargetGroup, schema: u32) -> Result<(), AwsError> {
        let is_grpc = group.protocol_version() == GRPC;
        let default = if is_grpc { "/AWS.ALB/healthcheck" } else { "/" };
        let path = self.path.or(group.health_check_path.as_deref()).unwrap_or(default).to_owned();
        let is_path =
            path.starts_with('/') && path.len() <= TEXT_CHARS_MAX && path.bytes().all(|b| b.is_ascii_graphic());
        if !is_path {
            let rest =
                reworded(schema, "", " character and can only contain printable ASCII characters, without spaces");
            return Err(invalid(Aws, format!("Health check path '{path}' must begin with a '/'{rest}")));
        }
        let (codes, default) = match (is_grpc, is_application_s(group)) {
            (true, _) => (0..=99, "12"),
            (_, true) => (200..=499, "200"),
            _ => (200..=599, "200-399"),
        };
        let of = |matcher: Option<&Matcher>| {
            let code = matcher.map(|matcher| if is_grpc { matcher.grpc_code() } else { matcher.http_code() });
            code.filter(|code| !code.is_empty()).map(str::to_owned)
        };
        let code = of(self.matcher).or_else(|| of(group.matcher.as_ref())).unwrap_or_else(|| default.to_owned());
        check_codes(&code, &codes)?;
        let code = Some(code);
        group.health_check_path = Some(path);
        group.matcher = Some(match is_grpc {
            true => Matcher { grpc_code: code, http_code: None },
            false => Matcher { http_code: code, grpc_code: None },
        });
        Ok(())
    }
}

/// Checks a matcher: `200,202`, `200-299`, or both.
fn check_codes(matcher: &str, codes: &RangeInclusive<u16>) -> Result<(), AwsError> {
    let code = |text: &str| text.parse::<u16>().ok().filter(|code| codes.contains(code));
    let is_part = |part: &str| match part.split_once('-') {
        Some((first, last)) => code(first).zip(code(last)).is_some_and(|(first, last)| first <= last),
        None => code(part).is_some(),
    };
    if matcher.len() <= TEXT_CHARS_MAX && matcher.split(',').all(is_part) {
        return Ok(());
    }
    let (first, last) = (codes.start(), codes.end());
    Err(invalid(Aws, format!("Health check matcher code '{matcher}' must be within '{first}-{last}' inclusive")))
}
