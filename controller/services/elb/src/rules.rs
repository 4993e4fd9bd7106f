//! Rules of listeners, by priority. The last one, which is for all requests, is the listener's own: it has no priority and no conditions,
//! and comes and goes with the listener.

use drydock_kit::Origin::{self, Aws};
use drydock_kit::{Apply, AwsError, Query, Scope, State, refused};
use drydock_proto::elasticloadbalancingv2::{
    Action, CreateRuleInput, CreateRuleOutput, DeleteRuleInput, DeleteRuleOutput, DescribeRulesInput,
    DescribeRulesOutput, LoadBalancer, LoadBalancerTypeEnum, ModifyRuleInput, ModifyRuleOutput, Rule, RulePriorityPair,
    SetRulePrioritiesInput, SetRulePrioritiesOutput,
};
use drydock_state::balancing::arns::{is_of, listener_of, load_balancer_of, rules_in};
use drydock_state::balancing::associations::{groups_of, settle};
use drydock_state::balancing::shares::{default_rule, order, rules_of, shares};

use crate::actions::ActionContext;
use crate::conditions::conditions;
use crate::expressions::check_transforms;
use crate::listeners::listener;
use crate::load_balancers::load_balancer;
use crate::pages::page;
use crate::quotas::RULES_MAX;
use crate::refusals::{check_range, invalid, missing, reworded};
use crate::tags::{forget_tags, keep_tags, tagged};
use crate::{arns, client_secrets};

/// What answers have in place of a priority.
const DEFAULT: &str = "default";
const NOT_FOUND: &str = "One or more rules not found";
const PRIORITIES: std::ops::RangeInclusive<i32> = 1..=50_000;

fn rule(state: &State, scope: &Scope, arn: &str) -> Result<Rule, AwsError> {
    if !is_of(arn, "listener-rule") {
        return Err(invalid(Aws, format!("'{arn}' is not a valid listener rule ARN")));
    }
    state.document(scope, arn).ok_or_else(|| refused(Origin::missing(&arn), "RuleNotFoundException", NOT_FOUND))
}

/// Whether a rule is there.
///
/// # Errors
/// It isn't.
pub(super) fn check_rule(state: &State, scope: &Scope, arn: &str) -> Result<(), AwsError> {
    rule(state, scope, arn).map(drop)
}

/// Keeps the actions of a listener's default rule, which is made where there is none.
pub(super) fn put_default_rule(apply: &mut Apply<'_>, listener: &str, actions: Vec<Action>) {
    let known = default_rule(apply.state, apply.scope, listener);
    let rule = known.unwrap_or_else(|| Rule {
        rule_arn: Some(rules_in(listener) + &arns::id(apply.ids.bits())),
        priority: Some(DEFAULT.to_owned()),
        is_default: Some(true),
        ..Rule::default()
    });
    put(apply, &Rule { actions, ..rule });
}

/// Removes all rules of a listener.
pub(super) fn forget_rules(apply: &mut Apply<'_>, listener: &str) {
    for rule in rules_of(apply.state, apply.scope, listener) {
        forget(apply, rule.rule_arn());
    }
}

fn forget(apply: &mut Apply<'_>, arn: &str) {
    forget_tags(apply, arn);
    apply.remove_document::<Rule>(apply.scope, arn);
}

fn put(apply: &mut Apply<'_>, rule: &Rule) {
    apply.put_document(apply.scope, rule.rule_arn(), rule);
}

fn in_use(priority: i32) -> AwsError {
    refused(Aws, "PriorityInUseException", format!("Priority '{priority}' is currently in use"))
}

/// The load balancer of a listener, whose rules can be changed.
fn owner(state: &State, scope: &Scope, listener: &str) -> Result<LoadBalancer, AwsError> {
    let found = load_balancer(state, scope, &load_balancer_of(listener))?;
    if found.r#type() == LoadBalancerTypeEnum::Network {
        let text = "Rules are unsupported for Network Load Balancer listeners";
        return Err(refused(Aws, "OperationNotPermittedException", text));
    }
    Ok(found)
}

pub(super) fn create_rule(apply: &mut Apply<'_>, request: &CreateRuleInput) -> Result<CreateRuleOutput, AwsError> {
    let (scope, arn) = (apply.scope, request.listener_arn());
    let listener = listener(apply.state, scope, arn)?;
    let load_balancer = owner(apply.state, scope, arn)?;
    let priority = request.priority.ok_or_else(|| missing("priority"))?;
    check_range(request.priority, "priority", PRIORITIES)?;
    check_transforms(&request.transforms, apply.schema)?;
    let conditions = conditions(&request.conditions, apply.schema)?;
    let place = ActionContext {
        state: apply.state,
        scope,
        load_balancer: &load_balancer,
        listener: &listener,
        schema: apply.schema,
    };
    let actions = place.actions(&request.actions)?;
    let tags = tagged(Vec::new(), &request.tags)?;
    if rules_of(apply.state, scope, arn).iter().any(|rule| order(rule) == priority) {
        return Err(in_use(priority));
    }
    let owner = load_balancer.load_balancer_arn();
    let all: Vec<Rule> = apply.state.documents(scope, &rules_in(owner));
    if all.iter().filter(|rule| !rule.is_default()).count() >= RULES_MAX {
        let text = format!("The maximum number of rules '{RULES_MAX}' has been reached on load balancer '{owner}'");
        return Err(refused(Origin::Quota, "TooManyRulesException", text));
    }
    let made = Rule {
        rule_arn: Some(rules_in(arn) + &arns::id(apply.ids.bits())),
        priority: Some(priority.to_string()),
        conditions,
        actions,
        is_default: Some(false),
        transforms: request.transforms.clone(),
    };
    let before = groups_of(apply.state, scope, owner);
    put(apply, &made);
    client_secrets::keep(apply, arn, &request.actions);
    keep_tags(apply, made.rule_arn(), tags);
    settle(apply, owner, &before);
    Ok(CreateRuleOutput { rules: vec![made] })
}

pub(super) fn modify_rule(apply: &mut Apply<'_>, request: &ModifyRuleInput) -> Result<ModifyRuleOutput, AwsError> {
    let (scope, arn) = (apply.scope, request.rule_arn());
    if is_of(arn, "listener-rule") && apply.state.document::<Rule>(scope, arn).is_none() {
        let text = reworded(apply.schema, NOT_FOUND.to_owned(), format!("Rule '{arn}' not found"));
        return Err(refused(Origin::missing(&arn), "RuleNotFoundException", text));
    }
    let mut changed = rule(apply.state, scope, arn)?;
    if changed.is_default() {
        return Err(refused(Aws, "OperationNotPermittedException", format!("Default rule '{arn}' cannot be modified")));
    }
    check_transforms(&request.transforms, apply.schema)?;
    let listener = listener(apply.state, scope, &listener_of(arn))?;
    let load_balancer = load_balancer(apply.state, scope, &load_balancer_of(arn))?;
    if !request.conditions.is_empty() {
        changed.conditions = conditions(&request.conditions, apply.schema)?;
    }
    if request.reset_transforms() || !request.transforms.is_empty() {
        changed.transforms.clone_from(&request.transforms);
    }
    if !request.actions.is_empty() {
        let place = ActionContext {
            state: apply.state,
            scope,
            load_balancer: &load_balancer,
            listener: &listener,
            schema: apply.schema,
        };
        changed.actions = place.actions(&request.actions)?;
    }
    let owner = load_balancer.load_balancer_arn();
    let (before, weights) = (groups_of(apply.state, scope, owner), shares(apply.state, scope, arn));
    put(apply, &changed);
    client_secrets::keep(apply, arn, &request.actions);
    settle(apply, owner, &before);
    apply.note_rule_changed(arn, &weights);
    Ok(ModifyRuleOutput { rules: vec![changed] })
}

pub(super) fn delete_rule(apply: &mut Apply<'_>, request: &DeleteRuleInput) -> Result<DeleteRuleOutput, AwsError> {
    let (scope, arn) = (apply.scope, request.rule_arn());
    if rule(apply.state, scope, arn)?.is_default() {
        return Err(refused(Aws, "OperationNotPermittedException", format!("Default rule '{arn}' cannot be deleted")));
    }
    let owner = load_balancer_of(arn);
    let before = groups_of(apply.state, scope, &owner);
    forget(apply, arn);
    client_secrets::keep(apply, arn, &[]);
    settle(apply, &owner, &before);
    Ok(DeleteRuleOutput::default())
}

/// All at once, so that two rules can change places.
pub(super) fn set_rule_priorities(
    apply: &mut Apply<'_>,
    request: &SetRulePrioritiesInput,
) -> Result<SetRulePrioritiesOutput, AwsError> {
    let (scope, asked) = (apply.scope, &request.rule_priorities);
    if asked.is_empty() {
        return Err(missing("rulePriorities"));
    }
    let mut rules = Vec::new();
    for (at, pair) in asked.iter().enumerate() {
        let (arn, priority) = (pair.rule_arn(), pair.priority.ok_or_else(|| missing("priority"))?);
        check_range(pair.priority, "priority", PRIORITIES)?;
        let found = rule(apply.state, scope, arn)?;
        if found.is_default() {
            let earlier = format!("The priority of default rule '{arn}' cannot be changed");
            let text = reworded(apply.schema, earlier.as_str(), "The priority of a default rule cannot be changed");
            return Err(refused(Aws, "OperationNotPermittedException", text));
        }
        let is_beside = |other: &&RulePriorityPair| listener_of(other.rule_arn()) == listener_of(arn);
        if asked[..at].iter().filter(is_beside).any(|other| other.priority == pair.priority) {
            return Err(invalid(Aws, format!("Priority '{priority}' was provided multiple times")));
        }
        let others = rules_of(apply.state, scope, &listener_of(arn));
        let stays = |other: &Rule| !asked.iter().any(|pair| pair.rule_arn() == other.rule_arn());
        if others.iter().any(|other| order(other) == priority && stays(other)) {
            return Err(refused(Aws, "PriorityInUseException", "One or more priorities not found"));
        }
        rules.push(Rule { priority: Some(priority.to_string()), ..found });
    }
    rules.iter().for_each(|rule| put(apply, rule));
    Ok(SetRulePrioritiesOutput { rules })
}

pub(super) fn describe_rules(query: &Query<'_>, request: &DescribeRulesInput) -> Result<DescribeRulesOutput, AwsError> {
    let (state, scope) = (query.state, query.scope);
    let found = match (request.listener_arn(), request.rule_arns.as_slice()) {
        ("", []) => return Err(invalid(Aws, "You must specify either listener rule ARNs or a listener ARN")),
        ("", arns) => arns.iter().map(|arn| rule(state, scope, arn)).collect::<Result<Vec<_>, _>>()?,
        (of, []) => {
            listener(state, scope, of)?;
            rules_of(state, scope, of)
        }
        _ => return Err(invalid(Aws, "You cannot specify both listener rule ARNs and a listener ARN")),
    };
    // By priority; rules of several listeners may have the same.
    let key = |rule: &Rule| format!("{:010} {}", order(rule), rule.rule_arn());
    let (rules, next_marker) = page(found, request.marker.as_deref(), request.page_size, key)?;
    Ok(DescribeRulesOutput { rules, next_marker })
}
