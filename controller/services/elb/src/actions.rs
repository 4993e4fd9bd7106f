//! Actions of rules: forward, redirect and fixed-response. They are checked against the listener and the target groups that they name, and
//! kept as answers have them.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::{AwsError, Scope, State, refused};
use drydock_proto::elasticloadbalancingv2::{
    Action, ActionTypeEnum, FixedResponseActionConfig, ForwardActionConfig, Listener, LoadBalancer,
    LoadBalancerTypeEnum, ProtocolEnum, RedirectActionConfig, RedirectActionStatusCodeEnum, TargetGroup,
    TargetGroupStickinessConfig, TargetGroupTuple, TargetTypeEnum,
};
use drydock_proto::json::WireEnum as _;
use drydock_state::balancing::associations::groups_of;
use drydock_state::command::{SCHEMA_KEPT_DATA, SCHEMA_STRICTER};

use crate::authentication::{self, authenticates};
use crate::conditions::repeated;
use crate::quotas::{GROUPS_OF_ACTION_MAX, GROUPS_OF_LOAD_BALANCER_MAX};
use crate::refusals::{check_range, constraint, invalid, not_one_of, reworded};
use crate::target_group_attributes::is_sticky;

/// Seconds for which clients may stay with a target group: a week.
const STICKY_SECONDS_MAX: i32 = 604_800;
/// Characters of each part of a redirect.
const REDIRECT_CHARS_MAX: usize = 128;
/// Characters of a fixed response.
const BODY_CHARS_MAX: usize = 1_024;
const CONTENT_TYPES: [&str; 5] = ["text/plain", "text/css", "text/html", "application/javascript", "application/json"];

/// Where actions are to stand.
pub(super) struct ActionContext<'a> {
    pub(super) state: &'a State,
    pub(super) scope: &'a Scope,
    pub(super) load_balancer: &'a LoadBalancer,
    pub(super) listener: &'a Listener,
    /// That of the log entry.
    pub(super) schema: u32,
}

pub(super) fn wrong(origin: Origin, text: impl Into<String>) -> AwsError {
    refused(origin, "InvalidLoadBalancerActionException", text)
}

impl ActionContext<'_> {
    /// The actions as answers have them.
    ///
    /// # Errors
    /// There are none, several, or one that can't stand here.
    pub(super) fn actions(&self, asked: &[Action]) -> Result<Vec<Action>, AwsError> {
        let mut ordered = asked.to_vec();
        ordered.sort_by_key(|action| action.order);
        match ordered.as_slice() {
            _ if self.schema < SCHEMA_KEPT_DATA => self.routing_action(asked),
            [.., last] if authenticates(last) => {
                Err(wrong(Aws, "The last action must be of the type 'forward', 'redirect' or 'fixed-response'"))
            }
            [first, rest @ ..] if authenticates(first) => {
                let mut stored = vec![authentication::validated(first, self.listener)?];
                stored.extend(self.routing_action(rest)?);
                Ok(stored)
            }
            _ => self.routing_action(asked),
        }
    }

    /// The one action that ends a rule.
    fn routing_action(&self, asked: &[Action]) -> Result<Vec<Action>, AwsError> {
        let action = match asked {
            [] => return Err(invalid(Aws, "An action must be specified")),
            [one] => one,
            [first, second, ..] => {
                // AWS names a forward last, wherever the request has it.
                let forward_last =
                    if first.r#type() == ActionTypeEnum::Forward { [second, first] } else { [first, second] };
                let [first, second] = reworded(self.schema, [first, second], forward_last)
                    .map(|one| ActionTypeEnum::spelling(one.r#type().into()).unwrap_or_default());
                return Err(wrong(
                    Aws,
                    match first == second {
                        true => format!("You cannot specify multiple of the following action type: '{first}'"),
                        false => format!("Action types '{first},{second}' cannot be specified together"),
                    },
                ));
            }
        };
        check_range(action.order, "actions.1.member.order", 1..=50_000)?;
        let is_network = self.load_balancer.r#type() == LoadBalancerTypeEnum::Network;
        let bare = Action { r#type: action.r#type, order: action.order, ..Action::default() };
        let kept = match action.r#type() {
            ActionTypeEnum::Unspecified => return Err(invalid(Aws, "An action type must be specified")),
            ActionTypeEnum::Forward => {
                let forward = self.forward(action)?;
                let target_group_arn = match forward.target_groups.as_slice() {
                    [one] => one.target_group_arn.clone(),
                    _ => None,
                };
                Action { target_group_arn, forward_config: Some(forward), ..bare }
            }
            ActionTypeEnum::Redirect if !is_network => {
                let config = action.redirect_config.as_ref().ok_or_else(|| lacks("redirect", "RedirectConfig"))?;
                Action { redirect_config: Some(self.redirect(config)?), ..bare }
            }
            ActionTypeEnum::FixedResponse if !is_network => {
                let config = action.fixed_response_config.as_ref();
                let config = config.ok_or_else(|| lacks("fixed-response", "FixedResponseConfig"))?;
                check_response(config)?;
                Action { fixed_response_config: Some(config.clone()), ..bare }
            }
            other => {
                let known: &[&str] = if is_network { &["forward"] } else { &["forward", "redirect", "fixed-response"] };
                let spelled = ActionTypeEnum::spelling(other.into()).unwrap_or_default();
                return Err(not_one_of(spelled, "actions.1.member.type", known));
            }
        };
        check_configs(action, &kept)?;
        Ok(vec![kept])
    }

    /// Both forms of a forward, of which the long one says all.
    fn forward(&self, action: &Action) -> Result<ForwardActionConfig, AwsError> {
        let short = Some(action.target_group_arn()).filter(|arn| !arn.is_empty());
        let long = action.forward_config.clone().unwrap_or_default();
        let one = TargetGroupTuple { target_group_arn: short.map(str::to_owned), weight: None };
        let mut groups = match (short, long.target_groups.as_slice()) {
            (None, []) => return Err(lacks("forward", "TargetGroupArn")),
            (Some(_), []) => vec![one],
            (Some(arn), [only]) if only.target_group_arn() == arn => long.target_groups,
            (None, _) => long.target_groups,
            _ => {
                return Err(wrong(
                    Aws,
                    "You can specify both a target group ARN and a forward config only if they name the same target group",
                ));
            }
        };
        if groups.len() > GROUPS_OF_ACTION_MAX {
            let earlier = format!("An action can forward to at most '{GROUPS_OF_ACTION_MAX}' target groups");
            return Err(reworded(
                self.schema,
                refused(Aws, "TooManyTargetGroupsException", earlier),
                invalid(Aws, format!("You cannot specify more than {GROUPS_OF_ACTION_MAX} target groups per action")),
            ));
        }
        for (at, group) in groups.iter().enumerate() {
            check_range(group.weight, "forwardConfig.targetGroups.member.weight", 0..=999)?;
            if groups[..at].iter().any(|other| other.target_group_arn == group.target_group_arn) {
                return Err(wrong(
                    Aws,
                    format!("Target group '{}' is specified more than once", group.target_group_arn()),
                ));
            }
        }
        let sticky = long.target_group_stickiness_config.unwrap_or_default();
        let found = self.groups(&groups)?;
        check_stickiness(&sticky)?;
        let is_any_sticky = found.iter().any(|group| is_sticky(self.state, self.scope, group));
        if groups.len() > 1 && is_any_sticky && !sticky.enabled() && self.protocol_is_http() {
            let text = "You must enable group stickiness on a rule if you enabled target stickiness on one of its target \
                        groups";
            return Err(wrong(Aws, text));
        }
        groups.iter_mut().for_each(|group| group.weight = group.weight.or(Some(1)));
        let duration_seconds = sticky.duration_seconds.filter(|_| sticky.enabled());
        let sticky = TargetGroupStickinessConfig { enabled: Some(sticky.enabled()), duration_seconds };
        Ok(ForwardActionConfig { target_groups: groups, target_group_stickiness_config: Some(sticky) })
    }

    fn protocol_is_http(&self) -> bool {
        matches!(self.listener.protocol(), ProtocolEnum::Http | ProtocolEnum::Https)
    }

    /// The target groups of a forward.
    ///
    /// # Errors
    /// One isn't there, is another load balancer's, or has another protocol.
    fn groups(&self, tuples: &[TargetGroupTuple]) -> Result<Vec<TargetGroup>, AwsError> {
        let own = self.load_balancer.load_balancer_arn();
        let mut found = Vec::new();
        for arn in tuples.iter().map(TargetGroupTuple::target_group_arn) {
            let group: Option<TargetGroup> = self.state.document(self.scope, arn);
            let missing = || {
                refused(
                    Origin::missing(&arn),
                    "TargetGroupNotFoundException",
                    format!("Target groups '{arn}' not found"),
                )
            };
            let group = group.ok_or_else(missing)?;
            self.check_protocol(&group)?;
            if group.load_balancer_arns.iter().any(|other| other != own) {
                let text = "The following target groups cannot be associated with more than one load balancer";
                return Err(refused(Aws, "TargetGroupAssociationLimitException", format!("{text}: {arn}")));
            }
            found.push(group);
        }
        let mut all = groups_of(self.state, self.scope, own);
        all.extend(found.iter().map(|group| group.target_group_arn().to_owned()));
        if all.len() > GROUPS_OF_LOAD_BALANCER_MAX {
            let text = format!(
                "The maximum number of target groups per load balancer '{GROUPS_OF_LOAD_BALANCER_MAX}' has been reached on \
                 load balancer '{own}'"
            );
            return Err(refused(Aws, "TooManyUniqueTargetGroupsPerLoadBalancerException", text));
        }
        Ok(found)
    }

    fn check_protocol(&self, group: &TargetGroup) -> Result<(), AwsError> {
        use ProtocolEnum::{Http, Https, Tcp, TcpUdp, Tls, Udp};
        let spelled = |protocol: ProtocolEnum| ProtocolEnum::spelling(protocol.into()).unwrap_or_default();
        let theirs = if crate::functions::is_for_function(group) { Http } else { group.protocol() };
        let ours = self.listener.protocol();
        let fits = match ours {
            Http | Https => matches!(theirs, Http | Https),
            Tcp => matches!(theirs, Tcp | TcpUdp),
            Tls => matches!(theirs, Tcp | Tls) && group.target_type() != TargetTypeEnum::Alb,
            Udp => matches!(theirs, Udp | TcpUdp),
            _ => theirs == ours,
        };
        if !fits {
            let text = format!(
                "The listener and its associated target group '{}' have incompatible protocols: '{}' and '{}'",
                group.target_group_arn(),
                spelled(ours),
                spelled(theirs)
            );
            return Err(refused(Aws, "IncompatibleProtocolsException", text));
        }
        if ours == Http && group.protocol_version() == "GRPC" {
            let text = "Listener protocol 'HTTP' is not supported with a target group with the protocol-version 'GRPC'";
            return Err(wrong(Aws, text));
        }
        Ok(())
    }

    /// With what AWS fills in: the parts of the request's own URL.
    fn redirect(&self, config: &RedirectActionConfig) -> Result<RedirectActionConfig, AwsError> {
        if config.status_code() == RedirectActionStatusCodeEnum::Unspecified {
            return Err(lacks("redirect", "RedirectConfig.StatusCode"));
        }
        let or = |part: Option<&String>, own: &str| part.map_or(own, String::as_str).to_owned();
        let protocol = or(config.protocol.as_ref(), "#{protocol}");
        let (port, host) = (or(config.port.as_ref(), "#{port}"), or(config.host.as_ref(), "#{host}"));
        let (path, query) = (or(config.path.as_ref(), "/#{path}"), or(config.query.as_ref(), "#{query}"));
        if !["HTTP", "HTTPS", "#{protocol}"].contains(&protocol.as_str()) {
            let wish = r"satisfy regular expression pattern: ^(HTTPS?|#\{protocol\})$";
            return Err(constraint(Aws, &protocol, "redirectConfig.protocol", wish));
        }
        if port != "#{port}" && !port.parse::<u16>().is_ok_and(|port| port > 0) {
            return Err(wrong(Aws, "The Port parameter must be an integer from 1 to 65535, or '#{port}'"));
        }
        if !path.starts_with('/') {
            let text = "The Path parameter must be a valid path, should start with a '/', and may contain up to one of each \
                        of these placeholders: '#{path}', '#{host}', '#{port}'.";
            return Err(wrong(Aws, text));
        }
        let is_long = |part: &String| part.chars().count() > REDIRECT_CHARS_MAX || part.chars().any(char::is_control);
        if host.is_empty() || [&host, &path, &query].into_iter().any(is_long) {
            return Err(wrong(Aws, format!("Host, path and query have at most {REDIRECT_CHARS_MAX} characters")));
        }
        if (protocol.as_str(), port.as_str(), host.as_str(), path.as_str())
            == ("#{protocol}", "#{port}", "#{host}", "/#{path}")
        {
            let text =
                "The redirect must modify at least one of the following components: protocol, port, hostname or path";
            return Err(wrong(Aws, text));
        }
        let own_protocol = ProtocolEnum::spelling(self.listener.protocol().into()).unwrap_or_default();
        let is_own_port = port == "#{port}" || port.parse() == Ok(self.listener.port());
        let is_own_place = ["#{protocol}", own_protocol].contains(&protocol.as_str()) && is_own_port;
        let is_same_url = (host.as_str(), path.as_str()) == ("#{host}", "/#{path}");
        if is_own_place && is_same_url && self.schema >= SCHEMA_STRICTER {
            return Err(wrong(Aws, "The redirect configuration is not valid because it creates a loop."));
        }
        if self.listener.protocol() == ProtocolEnum::Https && protocol == "HTTP" {
            return Err(wrong(Aws, "You cannot redirect from HTTPS to HTTP"));
        }
        Ok(RedirectActionConfig {
            protocol: Some(protocol),
            port: Some(port),
            host: Some(host),
            path: Some(path),
            query: Some(query),
            status_code: config.status_code,
        })
    }
}

pub(super) fn lacks(kind: &str, field: &str) -> AwsError {
    wrong(Aws, format!("For actions of type '{kind}', you must specify the following fields: '{field}'"))
}

/// Refuses configurations of other types of actions: they would be kept for nothing.
pub(super) fn check_configs(asked: &Action, kept: &Action) -> Result<(), AwsError> {
    let foreign = [
        ("RedirectConfig", asked.redirect_config.is_some() && kept.redirect_config.is_none()),
        ("FixedResponseConfig", asked.fixed_response_config.is_some() && kept.fixed_response_config.is_none()),
        ("ForwardConfig", asked.forward_config.is_some() && kept.forward_config.is_none()),
        ("TargetGroupArn", !asked.target_group_arn().is_empty() && kept.forward_config.is_none()),
        ("AuthenticateOidcConfig", asked.authenticate_oidc_config.is_some() && kept.authenticate_oidc_config.is_none()),
        (
            "AuthenticateCognitoConfig",
            asked.authenticate_cognito_config.is_some() && kept.authenticate_cognito_config.is_none(),
        ),
        ("JwtValidationConfig", asked.jwt_validation_config.is_some() && kept.jwt_validation_config.is_none()),
    ];
    let kind = ActionTypeEnum::spelling(asked.r#type().into()).unwrap_or_default();
    match foreign.iter().find(|(_, is_there)| *is_there) {
        Some((field, _)) => Err(wrong(Aws, format!("For actions of type '{kind}', you cannot specify '{field}'"))),
        None => Ok(()),
    }
}

fn check_stickiness(sticky: &TargetGroupStickinessConfig) -> Result<(), AwsError> {
    let member = "forwardConfig.targetGroupStickinessConfig.durationSeconds";
    if sticky.enabled() && sticky.duration_seconds.is_none() {
        return Err(wrong(Aws, "You must specify a duration for target group stickiness"));
    }
    let duration = sticky.duration_seconds.filter(|_| sticky.enabled());
    check_range(duration, member, 1..=STICKY_SECONDS_MAX)
}

fn check_response(config: &FixedResponseActionConfig) -> Result<(), AwsError> {
    let code = config.status_code();
    let is_code = code.len() == 3 && code.starts_with(['2', '4', '5']) && code.bytes().all(|b| b.is_ascii_digit());
    if !is_code {
        let wish = r"satisfy regular expression pattern: ^(2|4|5)\d\d$";
        return Err(constraint(Aws, code, "fixedResponseConfig.statusCode", wish));
    }
    if config.message_body().chars().count() > BODY_CHARS_MAX {
        let wish = format!("have length less than or equal to {BODY_CHARS_MAX}");
        return Err(constraint(Aws, "…", "fixedResponseConfig.messageBody", &wish));
    }
    match config.content_type() {
        "" => Ok(()),
        kind if CONTENT_TYPES.contains(&kind) => Ok(()),
        kind => {
            Err(wrong(Aws, format!("Content type '{}' must be one of '{}'", repeated(kind), CONTENT_TYPES.join(", "))))
        }
    }
}
