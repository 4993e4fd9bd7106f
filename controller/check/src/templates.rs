//! Mistakes that only a stack's template shows: the order of its resources, and values that don't do what they seem to.

use std::collections::BTreeMap;

use drydock_cloudformation::{Likeness, Outline};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::offline::UNSUPPORTED;
use crate::{Account, Consequence, FindingResource, Report, Rule, Unreadable, Verdict, ownership};

const RACE: Rule = Rule {
    name: "missing-depends-on",
    meaning: "A resource of a template doesn't wait for a resource that it needs.",
    consequence: Consequence::Refused,
    aws_errors: &[
        "does not have an associated load balancer",
        "belong to different networks",
        "has no internet gateway",
        "The REST API doesn't contain any methods",
    ],
};
const ABSENT_DEPENDENCY: Rule = Rule {
    name: "depends-on-absent-resource",
    meaning: "A resource of a template depends on a resource whose condition is false.",
    consequence: Consequence::Refused,
    aws_errors: &["Unresolved resource dependencies"],
};
const FIXED_COUNT: Rule = Rule {
    name: "fixed-desired-count",
    meaning: "A template sets the DesiredCount of a service that scales automatically.",
    consequence: Consequence::Downtime,
    aws_errors: &[],
};
const EMPTY_VALUE: Rule = Rule {
    name: "empty-value",
    meaning: "A property of a template has no value.",
    consequence: Consequence::Refused,
    aws_errors: &["'null' values are not allowed in templates"],
};
const MISSHAPEN_MAPPING: Rule = Rule {
    name: "misshapen-mapping",
    meaning: "A mapping of a template doesn't have exactly two levels of keys.",
    consequence: Consequence::Refused,
    aws_errors: &["Every Mappings"],
};
const MAPPING_KEY: Rule = Rule {
    name: "mapping-key",
    meaning: "A key of a template's mapping has a character that AWS refuses.",
    consequence: Consequence::Refused,
    aws_errors: &["Mappings attribute name", "Mappings element name"],
};
const UNKNOWN_PROPERTY: Rule = Rule {
    name: "unknown-property",
    meaning: "A property of a template is misspelled, or newer than Drydock's copy of AWS's schemas.",
    consequence: Consequence::Refused,
    aws_errors: &["extraneous key", "Encountered unsupported property"],
};

pub(crate) const RULES: &[&Rule] = &[
    &RACE,
    &ABSENT_DEPENDENCY,
    &FIXED_COUNT,
    &EMPTY_VALUE,
    &MISSHAPEN_MAPPING,
    &MAPPING_KEY,
    &UNKNOWN_PROPERTY,
    &ownership::COMPETING,
    &ownership::RETAINED_USER,
    &ownership::SINGLETON,
];

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct ScalableTarget {
    resource_id: String,
    min_capacity: u64,
    max_capacity: u64,
}

/// Names a resource of a template, which needn't exist.
pub(crate) fn declared(account: &Account<'_>, stack: &Outline, logical_id: &str, type_name: &str) -> FindingResource {
    let id = stack.resources.get(logical_id).and_then(|resource| resource.ids().into_iter().next());
    let id = id.unwrap_or_else(|| format!("{}/{logical_id}", stack.name));
    FindingResource {
        stack: stack.name.clone(),
        logical_id: logical_id.to_owned(),
        ..account.resource(type_name, &id, logical_id)
    }
}

pub(crate) fn examine(account: &Account<'_>, report: &mut Report) -> Result<(), Unreadable> {
    if account.stacks().is_empty() {
        return Ok(());
    }
    let request = json!({ "ServiceNamespace": "ecs" });
    let targets: Vec<ScalableTarget> =
        account.list("application-autoscaling:DescribeScalableTargets", request, "ScalableTargets")?;
    let targets = targets.iter().map(|target| (target.resource_id.as_str(), target)).collect();
    // A stack that was rolled back has nothing left to warn about.
    for stack in account.stacks().iter().filter(|stack| account.is_offline() || !stack.resources.is_empty()) {
        examine_text(account, stack, report);
        examine_mappings(account, stack, report);
        examine_properties(account, stack, report);
        ownership::examine(account, stack, report);
        list_omissions(account, stack, report);
        examine_counts(account, stack, &targets, report);
    }
    Ok(())
}

fn examine_text(account: &Account<'_>, stack: &Outline, report: &mut Report) {
    let types: BTreeMap<&str, &str> =
        stack.planned.iter().map(|planned| (&*planned.logical_id, &*planned.r#type)).collect();
    let named = |logical_id: &str| declared(account, stack, logical_id, types[logical_id]);
    for race in &stack.races {
        let verdict = if race.is_lost { Verdict::WouldFailOnAws } else { Verdict::Hint };
        report.add(
            RACE.found(verdict, named(&race.resource), race.cause())
                .symptom(format!(
                    "If {} comes first, the stack fails with \"{}\".",
                    race.resource,
                    race.aws_error(str::to_owned).trim_end_matches('.')
                ))
                .evidence("AWS creates resources at the same time unless one depends on the other.")
                .fix(format!("Add {} to the DependsOn of {}.", race.awaited, race.resource)),
        );
    }
    for absent in &stack.absent_dependencies {
        report.add(
            ABSENT_DEPENDENCY
                .would_fail(named(&absent.resource), absent.cause())
                .symptom(format!("The template is refused with \"{}\".", absent.aws_error()))
                .fix(format!(
                    "Remove {} from DependsOn. To wait for it when it exists, refer to it inside an Fn::If in the Metadata of {}.",
                    absent.dependency, absent.resource
                )),
        );
    }
    for logical_id in &stack.described {
        report.add(
            UNKNOWN_PROPERTY
                .hint(named(logical_id), format!("{logical_id} has a Description beside its Type."))
                .symptom("AWS probably ignores the key, but doesn't document it.")
                .fix("Move the text into a comment, or into the resource's Metadata."),
        );
    }
    let empty_values = stack.empty_values.iter().filter_map(|path| path.split_first());
    for (logical_id, path) in empty_values.filter(|(logical_id, _)| types.contains_key(logical_id.as_str())) {
        report.add(
            EMPTY_VALUE
                .hint(
                    named(logical_id),
                    format!("{logical_id} has a property without a value, which Drydock leaves out."),
                )
                .symptom("AWS may refuse the template with \"'null' values are not allowed in templates\".")
                .evidence(format!("{} is empty.", path.join(".")))
                .fix("Remove the property, or give it a value. An empty text needs quotes."),
        );
    }
}

fn examine_mappings(account: &Account<'_>, stack: &Outline, report: &mut Report) {
    let itself = FindingResource {
        stack: stack.name.clone(),
        ..account.resource("AWS::CloudFormation::Stack", &stack.id, &stack.name)
    };
    if let Some(mistake) = &stack.mapping_mistake {
        report.add(
            MISSHAPEN_MAPPING
                .would_fail(itself, "A mapping has a function, or a wrong number of levels.")
                .symptom(format!("The template is refused with \"{mistake}\"."))
                .fix("Give each mapping two levels of keys, with texts or lists as values."),
        );
        return;
    }
    for (mapping, key) in &stack.misspelled_mapping_keys {
        report.add(
            MAPPING_KEY
                .would_fail(itself.clone(), format!("The mapping {mapping} has a key that AWS refuses."))
                .symptom("The template is refused with \"Template format error\".")
                .evidence(format!("The key {key} isn't alphanumeric."))
                .fix("Use only letters and digits. A key of the first level may also have hyphens and dots."),
        );
    }
}

fn examine_properties(account: &Account<'_>, stack: &Outline, report: &mut Report) {
    for planned in &stack.planned {
        for property in planned.unknown_properties() {
            let resource = declared(account, stack, &planned.logical_id, &planned.r#type);
            let cause = property.sentence();
            let draft = match property.likeness {
                Likeness::Misspelling(name) => UNKNOWN_PROPERTY
                    .would_fail(resource, cause)
                    .symptom("AWS refuses a resource with a property that its type doesn't have.")
                    .fix(format!("Rename the property to {name}.")),
                Likeness::ItemOf(list) => UNKNOWN_PROPERTY
                    .would_fail(resource, cause)
                    .symptom("AWS refuses a resource with a property that its type doesn't have.")
                    .fix(format!("Move the item to {list}.")),
                Likeness::OtherCase(name) => UNKNOWN_PROPERTY
                    .hint(resource, cause)
                    .symptom("AWS may refuse the resource, because the names in its schemas are case-sensitive.")
                    .fix(format!("Rename the property to {name}.")),
                Likeness::Unlike => UNKNOWN_PROPERTY
                    .not_checked(resource, cause)
                    .fix(format!("Compare its name and its indentation with AWS's reference for {}.", planned.r#type)),
            };
            report.add(draft.at(property.path.join("/")));
        }
    }
}

/// Lists the hooks, the placeholders, and the properties that have had no effect.
fn list_omissions(account: &Account<'_>, stack: &Outline, report: &mut Report) {
    for name in &stack.hooks {
        let itself = account.resource("AWS::CloudFormation::Stack", &stack.id, &stack.name);
        let cause = format!("Drydock doesn't run the hook {name}, so an update replaces the task set at once.");
        report.add(UNSUPPORTED.not_checked(FindingResource { stack: stack.name.clone(), ..itself }, cause));
    }
    for (logical_id, resource) in &stack.resources {
        let cause = if resource.is_placeholder {
            format!(
                "{logical_id} is only a placeholder for an {}, and neither serves nor protects anything.",
                resource.r#type
            )
        } else if resource.ignored.is_empty() {
            continue;
        } else {
            format!("Drydock ignores these properties of {logical_id}: {}.", resource.ignored.join(", "))
        };
        report.add(UNSUPPORTED.not_checked(declared(account, stack, logical_id, &resource.r#type), cause));
    }
}

fn examine_counts(
    account: &Account<'_>,
    stack: &Outline,
    targets: &BTreeMap<&str, &ScalableTarget>,
    report: &mut Report,
) {
    for service in stack.resources.values().filter(|resource| resource.r#type == "AWS::ECS::Service") {
        let target = service.physical_id.rsplit(':').next().and_then(|resource_id| targets.get(resource_id));
        let Some(target) = target.filter(|target| target.min_capacity < target.max_capacity) else { continue };
        let properties = service.properties.parse::<Value>().ok();
        let Some(count) = properties.and_then(|properties| properties["DesiredCount"].as_u64()) else { continue };
        let resource = declared(account, stack, &service.logical_id, &service.r#type);
        let cause = format!(
            "The template sets the DesiredCount of {} to {count}, although the service scales automatically.",
            service.logical_id
        );
        report.add(
            FIXED_COUNT
                .hint(resource, cause)
                .symptom(format!("Each update of the service sets its count back to {count}, whatever the load is."))
                .evidence(format!(
                    "The service scales between {} and {} tasks.",
                    target.min_capacity, target.max_capacity
                ))
                .fix("Remove DesiredCount from the template, so that an update keeps the current count."),
        );
    }
}
