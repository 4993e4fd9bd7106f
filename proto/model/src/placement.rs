//! The form of placement constraints and strategies (rule 2.4). What they mean is the deciders' concern.

use drydock_proto::ecs::{
    LaunchType, PlacementConstraint, PlacementConstraintType, PlacementStrategy, PlacementStrategyType, TaskDefinition,
    TaskDefinitionPlacementConstraint, TaskDefinitionPlacementConstraintType,
};

use crate::error::AwsError;
use crate::error::Origin::{Aws, Gap};
use crate::field::{At as _, each};
use crate::query::Expression;

/// Constraints of a task: those of its task definition and those of the request together.
pub const CONSTRAINTS_MAX: usize = 10;
/// Strategies of a request.
pub const STRATEGIES_MAX: usize = 5;

/// The attribute by which an agent says why its machine can take no more tasks for now. What runs there runs on.
pub const TROUBLE: &str = "drydock.trouble";
/// The attribute with the id of an agent's folder for EFS. Agents that share the folder have the same id.
pub const EFS_FOLDER: &str = "drydock.efs-folder";
/// Followed by a file system's id, this names an attribute whose value is the id of a folder that has the file system's data.
pub const EFS_DATA: &str = "drydock.efs/";
/// The attribute of an agent that couldn't list all file systems in its folder.
pub const EFS_PARTIAL: &str = "drydock.efs-partial";
/// Its value where there is no room for more.
pub const DISK_FULL: &str = "its disk is full";

/// An attribute of instances that are one machine: with the same value they share all of its ports.
pub const SHARED_PORTS: &str = "drydock.shared-ports";
/// The same, where tasks in bridge mode don't take ports from each other.
pub const SHARED_HOST_PORTS: &str = "drydock.shared-host-ports";

/// Checks a request's constraints, beside `in_definition` of the task definition.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check_constraints(constraints: &[PlacementConstraint], in_definition: usize) -> Result<(), AwsError> {
    if constraints.len().saturating_add(in_definition) > CONSTRAINTS_MAX {
        return Err(AwsError::invalid_parameter(Aws, format!("Maximum number of constraints is {CONSTRAINTS_MAX}."))
            .at("placementConstraints"));
    }
    each("placementConstraints", constraints, |constraint| match constraint.r#type() {
        PlacementConstraintType::MemberOf => check_expression(constraint.expression.as_deref()).at("expression"),
        PlacementConstraintType::DistinctInstance if constraint.expression.as_deref().is_none_or(str::is_empty) => {
            Ok(())
        }
        PlacementConstraintType::DistinctInstance => {
            Err(AwsError::invalid_parameter(Aws, "distinctInstance expression should not be specified."))
        }
        PlacementConstraintType::Unspecified => {
            Err(AwsError::invalid_parameter(Aws, "A placement constraint must have a type."))
        }
    })
}

/// Checks the placement of a request or a service beside its task definition and its launch type: Fargate has neither
/// constraints nor strategies (rule 2.4).
///
/// # Errors
/// `InvalidParameterException` with ECS's texts.
pub fn check_with_definition(
    constraints: &[PlacementConstraint],
    strategies: &[PlacementStrategy],
    definition: &TaskDefinition,
    launch_type: LaunchType,
) -> Result<(), AwsError> {
    check_constraints(constraints, definition.placement_constraints.len())?;
    if launch_type != LaunchType::Fargate {
        return Ok(());
    }
    let (what, field) = match (constraints.is_empty(), strategies.is_empty()) {
        (true, true) => return Ok(()),
        (false, _) => ("constraints", "placementConstraints"),
        (true, false) => ("strategies", "placementStrategy"),
    };
    Err(AwsError::invalid_parameter(Aws, format!("Placement {what} are not supported with FARGATE launch type."))
        .at(field))
}

/// Checks a task definition's constraints.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check_definition_constraints(constraints: &[TaskDefinitionPlacementConstraint]) -> Result<(), AwsError> {
    check_constraints(&[], constraints.len())?;
    each("placementConstraints", constraints, |constraint| match constraint.r#type() {
        TaskDefinitionPlacementConstraintType::MemberOf => {
            check_expression(constraint.expression.as_deref()).at("expression")
        }
        TaskDefinitionPlacementConstraintType::Unspecified => {
            Err(AwsError::invalid_parameter(Aws, "A placement constraint must have a type."))
        }
    })
}

fn check_expression(expression: Option<&str>) -> Result<(), AwsError> {
    match expression.filter(|text| !text.is_empty()) {
        Some(text) => Ok(Expression::parse(text).map(drop)?),
        None => Err(AwsError::invalid_parameter(Aws, "The placement constraint memberOf must have an expression.")),
    }
}

/// Checks a request's strategies: spread by `instanceId`, `host` or `attribute:NAME`, binpack by `cpu` or `memory`, random
/// by nothing.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check_strategies(strategies: &[PlacementStrategy]) -> Result<(), AwsError> {
    if strategies.len() > STRATEGIES_MAX {
        return Err(AwsError::invalid_parameter(Aws, format!("Maximum number of strategies is {STRATEGIES_MAX}."))
            .at("placementStrategy"));
    }
    each("placementStrategy", strategies, |strategy| {
        let field = strategy.field.as_deref().unwrap_or_default();
        let is = |name: &str| field.eq_ignore_ascii_case(name);
        let (kind, good) = match strategy.r#type() {
            PlacementStrategyType::Random if field.is_empty() => return Ok(()),
            PlacementStrategyType::Random => {
                return Err(AwsError::invalid_parameter(Aws, "random field should not be specified."));
            }
            PlacementStrategyType::Binpack => ("binpack", is("cpu") || is("memory")),
            PlacementStrategyType::Spread => {
                let is_attribute = field.strip_prefix("attribute:").is_some_and(|name| !name.is_empty());
                ("spread", is("instanceId") || is("host") || is_attribute)
            }
            PlacementStrategyType::Unspecified => {
                return Err(AwsError::invalid_parameter(Aws, "A placement strategy must have a type."));
            }
        };
        if good { Ok(()) } else { Err(AwsError::invalid_parameter(Gap, format!("{kind} field '{field}' is invalid."))) }
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]
    use super::*;

    // rule: 2.7/placement-caps
    // rule: 2.7/placement-caps, 2.4/spread-fields, 2.4/random
    #[test]
    fn strategies() {
        for (text, good) in [
            (r#"[]"#, true),
            (
                r#"[{"type": "spread", "field": "attribute:ecs.availability-zone"}, {"type": "binpack", "field": "memory"}]"#,
                true,
            ),
            (
                r#"[{"type": "spread", "field": "instanceId"}, {"type": "spread", "field": "host"}, {"type": "random"}]"#,
                true,
            ),
            (r#"[{"type": "spread", "field": "attribute:"}]"#, false),
            (r#"[{"type": "spread"}]"#, false),
            (r#"[{"type": "binpack", "field": "gpu"}]"#, false),
            (r#"[{"type": "random", "field": "cpu"}]"#, false),
            (r#"[{"field": "cpu"}]"#, false),
            (
                r#"[{"type":"random"},{"type":"random"},{"type":"random"},{"type":"random"},{"type":"random"},{"type":"random"}]"#,
                false,
            ),
        ] {
            let strategies: Vec<PlacementStrategy> = serde_json::from_str(text).unwrap();
            assert_eq!(check_strategies(&strategies).is_ok(), good, "{text}");
        }
    }

    // rule: 2.7/placement-caps
    // rule: 2.7/placement-caps
    #[test]
    fn constraints() {
        let long = format!("attribute:a == {}", "x".repeat(1_986));
        for (text, good) in [
            (r#"[{"type": "distinctInstance"}]"#.to_owned(), true),
            (r#"[{"type": "memberOf", "expression": "attribute:stack == blue"}]"#.to_owned(), true),
            (format!(r#"[{{"type": "memberOf", "expression": "{}"}}]"#, &long[..2_000]), true),
            (format!(r#"[{{"type": "memberOf", "expression": "{long}"}}]"#), false),
            (r#"[{"type": "memberOf"}]"#.to_owned(), false),
            (r#"[{"type": "distinctInstance", "expression": "x"}]"#.to_owned(), false),
            (r#"[{}]"#.to_owned(), false),
        ] {
            let constraints: Vec<PlacementConstraint> = serde_json::from_str(&text).unwrap();
            assert_eq!(check_constraints(&constraints, 0).is_ok(), good, "{text}");
            assert!(check_constraints(&constraints, 10).is_err());
        }
    }
}
