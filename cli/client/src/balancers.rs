//! Load balancers, listeners and target groups by the names that people give them. All commands about them find them here.

use drydock_explain::address::name_in;
use drydock_proto::elasticloadbalancingv2::{
    Action, ActionTypeEnum, DescribeListenersInput, DescribeLoadBalancersInput, DescribeRulesInput,
    DescribeTargetGroupsInput, ForwardActionConfig, Listener, LoadBalancer, Rule, Tag, TargetGroup, TargetGroupTuple,
};

use crate::client::Kind;
use crate::context::Context;
use crate::failure::Failure;

/// Whether a text is an ARN, and no name.
pub fn is_arn(text: &str) -> bool {
    text.starts_with("arn:")
}

/// Reads a tag as `KEY=VALUE`.
///
/// # Errors
/// As [`super::flags::pair`].
pub fn tag(text: &str) -> Result<Tag, String> {
    super::flags::pair(text).map(|(key, value)| Tag { key: Some(key), value: Some(value) })
}

fn missing(noun: &str, name: &str) -> Failure {
    Failure::Missing { noun: noun.to_owned(), name: name.to_owned() }
}

/// All load balancers, or the one of that name or ARN.
///
/// # Errors
/// There is none, or those of the call.
pub async fn load_balancers(context: &Context, name: Option<&str>) -> Result<Vec<LoadBalancer>, Failure> {
    let mut request = DescribeLoadBalancersInput::default();
    let list = if name.is_some_and(is_arn) { &mut request.load_balancer_arns } else { &mut request.names };
    list.extend(name.map(str::to_owned));
    let mut all = Vec::new();
    loop {
        let page = context.client.ask(Kind::Read, request.clone()).await?;
        all.extend(page.load_balancers);
        request.marker = page.next_marker;
        if request.marker.is_none() {
            return Ok(all);
        }
    }
}

/// The load balancer of that name or ARN.
///
/// # Errors
/// As [`load_balancers`].
pub async fn load_balancer(context: &Context, name: &str) -> Result<LoadBalancer, Failure> {
    load_balancers(context, Some(name)).await?.pop().ok_or_else(|| missing("load-balancer", name))
}

/// All target groups, or the one of that name or ARN.
///
/// # Errors
/// There is none, or those of the call.
pub async fn target_groups(context: &Context, name: Option<&str>) -> Result<Vec<TargetGroup>, Failure> {
    let mut request = DescribeTargetGroupsInput::default();
    let list = if name.is_some_and(is_arn) { &mut request.target_group_arns } else { &mut request.names };
    list.extend(name.map(str::to_owned));
    let mut all = Vec::new();
    loop {
        let page = context.client.ask(Kind::Read, request.clone()).await?;
        all.extend(page.target_groups);
        request.marker = page.next_marker;
        if request.marker.is_none() {
            return Ok(all);
        }
    }
}

/// The target group of that name or ARN.
///
/// # Errors
/// As [`target_groups`].
pub async fn target_group(context: &Context, name: &str) -> Result<TargetGroup, Failure> {
    target_groups(context, Some(name)).await?.pop().ok_or_else(|| missing("target-group", name))
}

/// The listeners of a load balancer.
///
/// # Errors
/// Those of the call.
pub async fn listeners(context: &Context, load_balancer_arn: &str) -> Result<Vec<Listener>, Failure> {
    let request =
        DescribeListenersInput { load_balancer_arn: Some(load_balancer_arn.to_owned()), ..Default::default() };
    // A load balancer has at most 50, and a page 400.
    Ok(context.client.ask(Kind::Read, request).await?.listeners)
}

/// The listener that is named as `LOAD_BALANCER:PORT` or by its ARN.
///
/// # Errors
/// There is none, or those of the calls.
pub async fn listener(context: &Context, name: &str) -> Result<Listener, Failure> {
    if is_arn(name) {
        let request = DescribeListenersInput { listener_arns: vec![name.to_owned()], ..Default::default() };
        let found = context.client.ask(Kind::Read, request).await?;
        return found.listeners.into_iter().next().ok_or_else(|| missing("listener", name));
    }
    let parts = name.rsplit_once(':').and_then(|(name, port)| Some((name, port.parse::<i32>().ok()?)));
    let (owner, port) =
        parts.ok_or_else(|| Failure::Usage(format!("{name}: write LOAD_BALANCER:PORT, such as web:80")))?;
    let owner = load_balancer(context, owner).await?;
    let all = listeners(context, owner.load_balancer_arn()).await?;
    all.into_iter().find(|listener| listener.port() == port).ok_or_else(|| missing("listener", name))
}

/// The rules of a listener, by priority; the default one last.
///
/// # Errors
/// Those of the call.
pub async fn rules(context: &Context, listener_arn: &str) -> Result<Vec<Rule>, Failure> {
    let request = DescribeRulesInput { listener_arn: Some(listener_arn.to_owned()), ..Default::default() };
    // A load balancer has at most 100, and a page 400.
    Ok(context.client.ask(Kind::Read, request).await?.rules)
}

/// An action that forwards to target groups: `NAME`, or several as `NAME=WEIGHT`.
///
/// # Errors
/// One isn't there, or a weight is no number.
pub async fn forward(context: &Context, groups: &[String]) -> Result<Action, Failure> {
    let mut target_groups = Vec::new();
    for group in groups {
        let (name, weight) = group.split_once('=').unwrap_or((group, "1"));
        let weight = weight.parse().map_err(|_| Failure::Usage(format!("{group}: write NAME or NAME=WEIGHT")))?;
        let target_group_arn = target_group(context, name).await?.target_group_arn;
        target_groups.push(TargetGroupTuple { target_group_arn, weight: Some(weight) });
    }
    Ok(Action {
        r#type: Some(ActionTypeEnum::Forward.into()),
        forward_config: Some(ForwardActionConfig { target_groups, ..Default::default() }),
        ..Default::default()
    })
}

/// What actions do, in a few words: `web`, `blue 90, green 10`, `redirects to https`.
pub fn does(actions: &[Action]) -> String {
    let Some(action) = actions.last() else { return String::new() };
    if let Some(redirect) = &action.redirect_config {
        return format!(
            "redirects to {}://{}:{}{}",
            redirect.protocol(),
            redirect.host(),
            redirect.port(),
            redirect.path()
        );
    }
    if let Some(answer) = &action.fixed_response_config {
        return format!("answers {}", answer.status_code());
    }
    let groups = action.forward_config.iter().flat_map(|forward| &forward.target_groups);
    let groups: Vec<_> = groups.map(|group| (name_in(group.target_group_arn()), group.weight())).collect();
    match groups.as_slice() {
        [(name, _)] => (*name).to_owned(),
        several => several.iter().map(|(name, weight)| format!("{name} {weight}")).collect::<Vec<_>>().join(", "),
    }
}
