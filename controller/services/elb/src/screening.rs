//! The leader's step before a write enters the log: it compiles regular expressions, seals client secrets and the keys of
//! certificates, and checks stickiness.

use drydock_kit::Origin::Aws;
use drydock_kit::{AwsError, Leader, SCHEMA_KEPT_DATA, Write};
use drydock_proto::elasticloadbalancingv2::{
    CreateListenerInput, CreateRuleInput, ModifyListenerInput, ModifyRuleInput, ModifyTargetGroupAttributesInput,
    RuleCondition, RuleTransform,
};
use regex::bytes::RegexBuilder;

use crate::proto::acm::ImportCertificateRequest;
use crate::refusals::invalid;
use crate::{acm, client_secrets, conditions, expressions, target_group_attributes};

/// Bytes of a compiled expression. A larger expression is refused.
const COMPILED_BYTES_MAX: usize = 256 * 1_024;

pub(crate) fn on_leader(leader: &Leader<'_>, write: &mut Write<'_>) -> Result<(), AwsError> {
    write.edit(|request: &mut ImportCertificateRequest| acm::seal_import(leader, request))?;
    write.edit(|request: &mut CreateListenerInput| client_secrets::seal(leader, &mut request.default_actions))?;
    write.edit(|request: &mut ModifyListenerInput| client_secrets::seal(leader, &mut request.default_actions))?;
    write.edit(|request: &mut CreateRuleInput| {
        check_syntax(&request.conditions, &request.transforms)?;
        client_secrets::seal(leader, &mut request.actions)
    })?;
    write.edit(|request: &mut ModifyRuleInput| {
        check_syntax(&request.conditions, &request.transforms)?;
        client_secrets::seal(leader, &mut request.actions)
    })?;
    write.edit(|request: &mut ModifyTargetGroupAttributesInput| target_group_attributes::screen(leader, request))
}

fn check_syntax(conditions: &[RuleCondition], transforms: &[RuleTransform]) -> Result<(), AwsError> {
    let mut patterns: Vec<&str> = conditions.iter().flat_map(expressions::of_condition).map(String::as_str).collect();
    // These checks bound the number and the length of the expressions before any is compiled.
    if !patterns.is_empty() {
        conditions::conditions(conditions, SCHEMA_KEPT_DATA)?;
    }
    expressions::check_transforms(transforms, SCHEMA_KEPT_DATA)?;
    for transform in transforms {
        patterns.push(expressions::rewrite_of(transform)?.regex());
    }
    for pattern in patterns {
        if let Err(error) = RegexBuilder::new(pattern).unicode(false).size_limit(COMPILED_BYTES_MAX).build() {
            let explanation = error.to_string();
            let reason = explanation.rsplit("error: ").next().unwrap_or_default();
            return Err(invalid(Aws, format!("The regex '{pattern}' is not valid: {reason}")));
        }
    }
    Ok(())
}
