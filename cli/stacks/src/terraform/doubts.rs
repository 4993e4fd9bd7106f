//! Decides which resources may differ on AWS, because they rest on a guess or because a placeholder would have changed them.

use std::net::IpAddr;

use drydock_proto::control::{Doubt, DoubtfulResource, Respect};
use drydock_stand_ins::Invention;
use drydock_terraform::{Block, Inputs};
use serde_json::Value;

use super::state::{Resource, SERVICE, State, TASK_DEFINITION};

/// The starts of the types that make up a network.
const NETWORK_TYPES: [&str; 17] = [
    "aws_alb",
    "aws_default_",
    "aws_ec2_managed_prefix_list",
    "aws_ec2_transit_gateway",
    "aws_efs_mount_target",
    "aws_egress_only_internet_gateway",
    "aws_eip",
    "aws_internet_gateway",
    "aws_lb",
    "aws_main_route_table_association",
    "aws_nat_gateway",
    "aws_network_acl",
    "aws_route_table",
    "aws_security_group",
    "aws_subnet",
    "aws_vpc",
    "aws_vpn_",
];
/// The types outside IAM that grant permissions. So do all types whose names end in `_policy`.
const GRANTS: [&str; 2] = ["aws_kms_grant", "aws_lambda_permission"];
/// No finding about a network, a permission or another resource depends on these arguments.
const INDEPENDENT: [&str; 12] = [
    "description",
    "deletion_protection",
    "depends_on",
    "desired_count",
    "enable_deletion_protection",
    "force_delete",
    "force_destroy",
    "lifecycle",
    "retention_in_days",
    "skip_final_snapshot",
    "tags",
    "timeouts",
];
const ALL: &[Respect] = &[Respect::Configuration, Respect::Permissions, Respect::Network];

/// The respect in which a resource of this type changes those that it refers to. Most types change none.
fn modifies(type_name: &str) -> Option<Respect> {
    if type_name == "aws_route" || NETWORK_TYPES.iter().any(|start| type_name.starts_with(start)) {
        return Some(Respect::Network);
    }
    let is_grant = type_name.starts_with("aws_iam_") || type_name.ends_with("_policy") || GRANTS.contains(&type_name);
    is_grant.then_some(Respect::Permissions)
}

/// The respects that an argument concerns. `is_choice` says that a guess selects among values, and isn't only a number or an address.
fn respects(type_name: &str, argument: &str, is_choice: bool) -> Vec<Respect> {
    match (type_name, argument) {
        _ if INDEPENDENT.contains(&argument) => Vec::new(),
        (SERVICE | TASK_DEFINITION, "execution_role_arn" | "task_role_arn" | "enable_execute_command")
        | (_, "policy") => {
            vec![Respect::Permissions]
        }
        (SERVICE, "task_definition") | (TASK_DEFINITION, "container_definitions" | "volume") if is_choice => {
            ALL.to_vec()
        }
        (SERVICE, "network_configuration" | "load_balancer") | (TASK_DEFINITION, "container_definitions") => {
            vec![Respect::Configuration, Respect::Network]
        }
        _ => vec![modifies(type_name).unwrap_or(Respect::Configuration)],
    }
}

/// Whether one source is the other, or a field of it.
fn overlap(one: &str, other: &str) -> bool {
    let is_within = |inner: &str, outer: &str| {
        inner.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    };
    is_within(one, other) || is_within(other, one)
}

/// A name works wherever the stack uses it, whatever it is. That isn't true of a number, a flag or an address.
fn is_only_a_name(value: &Value) -> bool {
    match value {
        Value::String(text) => {
            let start = text.split('/').next().unwrap_or(text);
            start.parse::<IpAddr>().is_err() && text.parse::<u64>().is_err() && text.parse::<bool>().is_err()
        }
        Value::Array(items) => items.iter().all(is_only_a_name),
        Value::Object(fields) => fields.values().all(is_only_a_name),
        _ => false,
    }
}

/// The values that were invented for a stack.
pub(super) struct Guesses<'a>(pub(super) &'a [Invention]);

impl Guesses<'_> {
    fn among<'s>(&self, sources: impl IntoIterator<Item = &'s String>) -> impl Iterator<Item = &Invention> {
        sources.into_iter().flat_map(|source| self.0.iter().filter(move |invention| overlap(&invention.source, source)))
    }

    /// Whether a source, or a part of it, is invented.
    pub(super) fn has(&self, source: &str) -> bool {
        self.0.iter().any(|invention| overlap(&invention.source, source))
    }

    /// The guess that a condition, a key or a count rests on. The stand-in for a resource counts as that resource's existence, which the
    /// stack takes for granted.
    fn choice(&self, inputs: &Inputs) -> Option<&Invention> {
        self.among(&inputs.deciding).find(|invention| invention.ids.is_empty() && !invention.is_environment())
    }

    fn amount(&self, inputs: &Inputs) -> Option<&Invention> {
        self.among(&inputs.sources).find(|invention| invention.is_guess && !is_only_a_name(&invention.value))
    }

    /// The sources of all invented values in a block that a refusal could be about. Stand-ins are valid, so they don't count.
    pub(super) fn behind(&self, block: &Block) -> Vec<&str> {
        let arguments = block.arguments.iter().filter(|(name, _)| !matches!(name.as_str(), "tags" | "description"));
        let mut sources = Vec::new();
        for inputs in arguments.map(|(_, inputs)| inputs).chain([&block.existence]) {
            let guesses = self.among(&inputs.sources).filter(|invention| invention.is_guess);
            sources.extend(guesses.chain(self.choice(inputs)).map(|invention| invention.source.as_str()));
        }
        sources.sort_unstable();
        sources.dedup();
        sources
    }

    /// Whether a guess decides that a block's resources exist, or reaches one of these arguments.
    pub(super) fn reach(&self, block: &Block, arguments: &[String]) -> bool {
        let is_guessed =
            |inputs: &Inputs| self.choice(inputs).is_some() || self.among(&inputs.sources).any(|one| one.is_guess);
        self.choice(&block.existence).is_some()
            || arguments.iter().filter_map(|name| block.arguments.get(name)).any(is_guessed)
    }

    /// The doubts about a block's resources, and about those that they change.
    pub(super) fn doubts(&self, block: &Block, state: &State) -> Vec<DoubtfulResource> {
        let mut reasons: Vec<(&Invention, Vec<Respect>)> = Vec::new();
        let modified = modifies(&block.type_name);
        if let Some(guess) = self.choice(&block.existence) {
            // What exists is judged as it is. Only a rule, a route or a grant matters by its absence.
            reasons.extend(modified.map(|respect| (guess, vec![respect])));
        }
        for (argument, inputs) in &block.arguments {
            let choice = self.choice(inputs);
            let guess = choice.or_else(|| self.amount(inputs));
            reasons.extend(guess.map(|guess| (guess, respects(&block.type_name, argument, choice.is_some()))));
        }
        reasons.retain(|(_, respects)| !respects.is_empty());
        reasons.dedup_by(|one, other| one.0.source == other.0.source && one.1 == other.1);

        let own = || state.resources.iter().filter(|resource| resource.block == block.address);
        let is_target =
            |resource: &&Resource| block.arguments.values().any(|inputs| inputs.resources.contains(&resource.block));
        let mut doubts = Vec::new();
        for (guess, respects) in reasons {
            doubts.extend(own().map(|resource| doubt(ids_of(resource), Doubt::Guessed, &guess.source, &respects)));
            if modified.is_some_and(|respect| respects.contains(&respect)) && is_attachment(&block.type_name) {
                let targets = state.resources.iter().filter(is_target).filter(|target| can_be_modified(target));
                doubts.extend(targets.map(|target| doubt(ids_of(target), Doubt::Incomplete, &guess.source, &respects)));
            }
        }
        doubts
    }
}

/// Whether a resource is a setting of those that it refers to. A subnet or a group refers to its VPC without changing it.
fn is_attachment(type_name: &str) -> bool {
    let ends = ["_association", "_attachment", "_endpoint", "_gateway", "_listener", "_policy", "_route", "_rule"];
    GRANTS.contains(&type_name) || ends.iter().any(|end| type_name.ends_with(end))
}

/// A policy may name a service or a task definition, but changes neither.
fn can_be_modified(resource: &Resource) -> bool {
    resource.exists() && resource.type_name != SERVICE && resource.type_name != TASK_DEFINITION
}

fn doubt(ids: Vec<String>, doubt: Doubt, source: &str, respects: &[Respect]) -> DoubtfulResource {
    let respects = respects.iter().map(|respect| (*respect).into()).collect();
    DoubtfulResource { ids, doubt: doubt.into(), source: source.to_owned(), respects }
}

/// The texts by which findings name a resource. The id of many types is only a name, which resources of other types may have too.
pub(super) fn ids_of(resource: &Resource) -> Vec<String> {
    let is_generated = |id: &&str| {
        id.rsplit_once('-').is_some_and(|(_, end)| end.len() >= 8 && end.bytes().all(|byte| byte.is_ascii_hexdigit()))
    };
    let arn = resource.text("arn");
    let is_unique = |id: &&str| id.starts_with("arn:") || is_generated(id) || resource.type_name == "aws_s3_bucket";
    let id = resource.text("id").filter(|id| Some(*id) != arn).filter(is_unique);
    arn.into_iter().chain(id).map(str::to_owned).collect()
}

/// The doubts that follow from a resource that is a placeholder, or was created only in part.
pub(super) fn of_placeholder(placeholder: &Resource, state: &State) -> Vec<DoubtfulResource> {
    let source = &placeholder.address;
    // A service that was created in part has its task definition, and so its roles.
    let own: &[Respect] =
        if placeholder.type_name == SERVICE { &[Respect::Configuration, Respect::Network] } else { &[] };
    let mut doubts =
        Vec::from_iter(placeholder.exists().then(|| doubt(ids_of(placeholder), Doubt::Incomplete, source, own)));
    if let Some(respect) = modifies(&placeholder.type_name) {
        doubts.extend(
            targets(placeholder, state).map(|target| doubt(ids_of(target), Doubt::Incomplete, source, &[respect])),
        );
    }
    doubts
}

/// A setting such as a bucket's notification can't be judged if its destination is a placeholder or is outside the stack.
pub(super) fn of_link_to_placeholder(setting: &Resource, state: &State) -> Vec<DoubtfulResource> {
    if !setting.exists() || setting.text("arn").is_some() {
        return Vec::new();
    }
    let mut named = Vec::new();
    collect_texts(&setting.attributes, &mut named);
    let respect = modifies(&setting.type_name);
    let source = named.into_iter().filter(|text| text.starts_with("arn:")).find_map(|arn| {
        match state.resources.iter().find(|other| other.text("arn") == Some(arn)) {
            Some(own) => (!own.exists()).then_some(own.address.as_str()),
            // The models of networks and permissions know themselves what lies outside the stack.
            None => respect.is_none().then_some(arn),
        }
    });
    let Some(source) = source else { return Vec::new() };
    let respects = [respect.unwrap_or(Respect::Configuration)];
    targets(setting, state).map(|target| doubt(ids_of(target), Doubt::Incomplete, source, &respects)).collect()
}

/// The policies of CloudWatch Logs belong to the account. EventBridge's console adds one for all these groups, so most accounts have it.
pub(super) fn of_account_policy(group: &Resource) -> Option<DoubtfulResource> {
    let is_covered = group.type_name == "aws_cloudwatch_log_group" && group.text("name")?.starts_with("/aws/events/");
    is_covered
        .then(|| doubt(ids_of(group), Doubt::Incomplete, "the account's policies for logs", &[Respect::Permissions]))
}

/// The doubts about a policy that names another account than the assumed one, which may well be the stack's own.
pub(super) fn of_assumed_account(resource: &Resource, state: &State, account: &str) -> Vec<DoubtfulResource> {
    let policies = ["policy", "assume_role_policy"].into_iter().filter_map(|name| resource.text(name));
    let mut words = policies.flat_map(|policy| policy.split(['"', ':']));
    if !words
        .any(|word| word.len() == account.len() && word != account && word.bytes().all(|byte| byte.is_ascii_digit()))
    {
        return Vec::new();
    }
    let concerned = std::iter::once(resource).chain(targets(resource, state));
    concerned.map(|one| doubt(ids_of(one), Doubt::Incomplete, "the account's id", &[Respect::Permissions])).collect()
}

/// The other resources whose ids or ARNs are among a resource's arguments.
fn targets<'a>(resource: &'a Resource, state: &'a State) -> impl Iterator<Item = &'a Resource> {
    let arguments = resource.attributes.as_object().into_iter().flatten();
    let arguments = arguments.filter(|(name, _)| !matches!(name.as_str(), "id" | "name" | "tags" | "tags_all"));
    let mut named = Vec::new();
    arguments.for_each(|(_, value)| collect_texts(value, &mut named));
    let others = state.resources.iter().filter(|target| target.address != resource.address && can_be_modified(target));
    others.filter(move |target| ["id", "arn"].iter().filter_map(|name| target.text(name)).any(|id| named.contains(&id)))
}

fn collect_texts<'a>(value: &'a Value, texts: &mut Vec<&'a str>) {
    match value {
        Value::String(text) => texts.push(text),
        Value::Array(items) => items.iter().for_each(|item| collect_texts(item, texts)),
        Value::Object(fields) => fields.values().for_each(|field| collect_texts(field, texts)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use drydock_provider::{Blame, Note};
    use serde_json::json;

    use super::*;

    const GROUP: &str = "sg-0123456789abcdef0";

    fn resource(block: &str, attributes: Value) -> Resource {
        let type_name = block.split('.').next().unwrap_or(block).to_owned();
        Resource { address: block.to_owned(), block: block.to_owned(), type_name, attributes, note: None }
    }

    fn state() -> State {
        State::from(vec![
            resource("aws_security_group.web", json!({ "id": GROUP, "arn": "group" })),
            resource("aws_iam_role.web", json!({ "id": "web", "arn": "role" })),
            resource("aws_ecs_task_definition.web", json!({ "id": "web", "arn": "definition" })),
            resource("aws_ecs_service.web", json!({ "id": "arn:service" })),
        ])
    }

    fn inventions() -> Vec<Invention> {
        let invention =
            |source: &str, value, is_guess| Invention { source: source.to_owned(), value, ids: Vec::new(), is_guess };
        vec![
            invention("var.settings.port", json!(8080), true),
            invention("var.range", json!(["10.0.0.0/16"]), true),
            invention("var.name", json!("app"), true),
            invention("var.environment_name", json!("dev"), true),
            invention("var.token", json!("marked"), false),
            Invention { ids: vec!["subnet-1".to_owned()], ..invention("var.subnets", json!(["subnet-1"]), false) },
        ]
    }

    /// An argument that has a source. With a `?` before it, the source decides. The argument `count` stands for the block's existence.
    fn block(address: &str, argument: &str, source: &str) -> Block {
        let sources = [source.trim_start_matches('?').to_owned()];
        let deciding = source.strip_prefix('?').map(str::to_owned).into_iter().collect();
        let inputs = Inputs { sources: sources.into(), deciding, ..Inputs::default() };
        let target = Inputs { resources: ["aws_security_group.web".to_owned()].into(), ..Inputs::default() };
        let mut block = Block {
            address: address.to_owned(),
            type_name: resource(address, Value::Null).type_name,
            arguments: [("security_group_id".to_owned(), target)].into(),
            file: "main.tf".into(),
            lines: 1..=1,
            calls: Vec::new(),
            existence: Inputs::default(),
        };
        if argument == "count" {
            block.existence = inputs;
        } else {
            block.arguments.insert(argument.to_owned(), inputs);
        }
        block
    }

    fn described(doubts: &[DoubtfulResource]) -> String {
        let line = |doubt: &DoubtfulResource| {
            format!("{} {:?} {:?}", doubt.ids[0], doubt.doubt(), Vec::from_iter(doubt.respects()))
        };
        doubts.iter().map(line).collect::<Vec<_>>().join("; ")
    }

    #[test]
    fn a_guess_casts_doubt_only_on_the_respects_of_its_argument() {
        let inventions = inventions();
        for (address, argument, source, expected) in [
            ("aws_ecs_service.web", "desired_count", "var.settings", ""),
            ("aws_ecs_service.web", "name", "var.name", ""),
            ("aws_ecs_service.web", "load_balancer", "?var.environment_name", ""),
            ("aws_ecs_service.web", "count", "?var.name", ""),
            ("aws_ecs_service.web", "load_balancer", "var.settings", "arn:service Guessed [Configuration, Network]"),
            ("aws_ecs_service.web", "load_balancer", "var.settings.portal", ""),
            ("aws_ecs_service.web", "network_configuration", "?var.subnets", ""),
            ("aws_ecs_service.web", "enable_execute_command", "?var.name", "arn:service Guessed [Permissions]"),
            ("aws_ecs_task_definition.web", "cpu", "var.settings.port", "definition Guessed [Configuration]"),
            ("aws_ecs_task_definition.web", "container_definitions", "var.token", ""),
            (
                "aws_ecs_task_definition.web",
                "container_definitions",
                "?var.token",
                "definition Guessed [Configuration, Permissions, Network]",
            ),
            ("aws_iam_role.web", "managed_policy_arns", "?var.name", "role Guessed [Permissions]"),
            ("aws_security_group.web", "ingress", "var.range", "group Guessed [Network]"),
            ("aws_security_group_rule.absent", "count", "?var.name", "group Incomplete [Network]"),
            ("aws_subnet.absent", "count", "?var.name", ""),
        ] {
            let doubts = Guesses(&inventions).doubts(&block(address, argument, source), &state());
            assert_eq!(described(&doubts), expected, "{address} {argument} {source}");
        }
    }

    #[test]
    fn a_refusal_may_be_due_to_a_guess_but_not_to_a_stand_in_or_a_tag() {
        let inventions = inventions();
        let guesses = Guesses(&inventions);
        for (argument, source, expected) in [
            ("name", "var.name", &["var.name"][..]),
            ("count", "?var.token", &["var.token"]),
            ("tags", "var.name", &[]),
            ("image", "var.token", &[]),
            ("subnets", "?var.subnets", &[]),
        ] {
            assert_eq!(guesses.behind(&block("aws_lb.web", argument, source)), expected, "{argument} {source}");
        }
    }

    #[test]
    fn a_placeholder_leaves_what_it_would_have_changed_incomplete() {
        for (address, attributes, exists, expected) in [
            ("aws_security_group_rule.a", json!({ "groups": [{ "id": GROUP }] }), false, "group Incomplete [Network]"),
            ("aws_iam_role_policy.a", json!({ "role": "web" }), false, "role Incomplete [Permissions]"),
            ("aws_iam_policy.a", json!({ "name": "web" }), false, ""),
            ("aws_backup_selection.a", json!({ "iam_role_arn": "role" }), false, ""),
            ("aws_sqs_queue.a", json!({ "arn": "queue" }), true, "queue Incomplete []"),
        ] {
            let note = Some(Note { blame: Blame::Gap, message: String::new(), exists });
            let placeholder = Resource { note, ..resource(address, attributes) };
            assert_eq!(described(&of_placeholder(&placeholder, &state())), expected, "{address}");
        }
    }

    #[test]
    fn a_policy_for_another_account_is_unknown_while_the_account_is_assumed() {
        let doubts = |principal: &str| {
            let policy = resource(
                "aws_iam_role_policy.a",
                json!({ "arn": "a", "role": "web", "policy": format!("{principal:?}") }),
            );
            described(&of_assumed_account(&policy, &state(), "000000000000"))
        };
        assert_eq!(
            doubts("arn:aws:iam::111122223333:root"),
            "a Incomplete [Permissions]; role Incomplete [Permissions]"
        );
        assert_eq!([doubts("000000000000"), doubts("twelve-chars"), doubts("1111")], ["", "", ""]);
    }

    #[test]
    fn a_setting_that_leads_to_a_placeholder_leaves_its_resource_incomplete() {
        let note = Some(Note { blame: Blame::Gap, message: String::new(), exists: false });
        let state = State::from(vec![
            resource("aws_s3_bucket.a", json!({ "id": "files", "arn": "bucket" })),
            Resource { note, ..resource("aws_lambda_function.a", json!({ "arn": "arn:function" })) },
        ]);
        let doubts = |destination: &str| {
            let attributes = json!({ "bucket": "files", "lambda_function": [{ "lambda_function_arn": destination }] });
            described(&of_link_to_placeholder(&resource("aws_s3_bucket_notification.a", attributes), &state))
        };
        assert_eq!(["arn:function", "arn:outside"].map(doubts), ["bucket Incomplete [Configuration]"; 2]);
        assert_eq!(doubts("other"), "");
    }

    #[test]
    fn the_account_may_let_rules_write_to_their_usual_log_groups() {
        let group = |name| resource("aws_cloudwatch_log_group.a", json!({ "arn": "group", "name": name }));
        assert_eq!(["/aws/events/a", "/app"].map(|name| of_account_policy(&group(name)).is_some()), [true, false]);
    }

    #[test]
    fn a_resource_is_named_by_its_arn_and_by_an_id_that_is_no_name() {
        let ids: Vec<_> = state().resources.iter().map(|resource| ids_of(resource).join(" ")).collect();
        assert_eq!(ids, [&format!("group {GROUP}"), "role", "definition", "arn:service"]);
    }
}
