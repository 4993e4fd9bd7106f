//! Which local overrides a task's containers get, and how many tasks a project's service runs.

use std::collections::BTreeMap;

use drydock_policy::wildcard;
use drydock_proto::control::{LocalOverride, LocalProject, LocalRule};
use drydock_proto::ecs::{ContainerDefinition, KeyValuePair, TaskDefinition, TaskOverride};

use crate::arn::short_name;

/// Begins the group of a task that borrows a service's settings. The service's name follows.
pub const RUN_GROUP_PREFIX: &str = "run:";

/// Begins the group of a rehearsal's trial task. The service's name follows.
pub const TRIAL_GROUP_PREFIX: &str = "trial:";
/// Ends the family of a trial task. Its own family keeps it from becoming the latest revision of the service's.
pub const TRIAL_FAMILY_SUFFIX: &str = "--drydock-trial";
/// The variable by which `drydock run` has a container keep its stdin open. Its value is a [`Console`].
const CONSOLE_VARIABLE: &str = "DRYDOCK_CONSOLE";

/// What the command of an interactive task is connected to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Console {
    /// A pseudo-terminal.
    Terminal,
    /// Three pipes.
    Pipes,
}

impl Console {
    /// The variable that RunTask must set for the container.
    #[must_use]
    pub fn variable(self) -> KeyValuePair {
        let value = match self {
            Self::Terminal => "terminal",
            Self::Pipes => "pipes",
        };
        KeyValuePair { name: Some(CONSOLE_VARIABLE.to_owned()), value: Some(value.to_owned()) }
    }

    /// The console that RunTask's overrides give a container.
    #[must_use]
    pub fn of(overrides: Option<&TaskOverride>, container: &str) -> Option<Self> {
        let change = overrides?.container_overrides.iter().find(|change| change.name() == container)?;
        [Self::Terminal, Self::Pipes].into_iter().find(|console| change.environment.contains(&console.variable()))
    }
}

/// The service whose overrides apply to the tasks of a group.
#[must_use]
pub fn service_of_group(group: &str) -> Option<&str> {
    ["service:", RUN_GROUP_PREFIX, TRIAL_GROUP_PREFIX].into_iter().find_map(|prefix| group.strip_prefix(prefix))
}

/// Whether the tasks of a group are a rehearsal's trials.
#[must_use]
pub fn is_trial(group: &str) -> bool {
    group.starts_with(TRIAL_GROUP_PREFIX)
}

/// The family that a trial's family stands for. Any other family stands for itself.
#[must_use]
pub fn original_family(family: &str) -> &str {
    family.strip_suffix(TRIAL_FAMILY_SUFFIX).unwrap_or(family)
}

/// The part of an override without which a trial can't run on this machine. The rest would hide the revision's mistakes.
#[must_use]
pub fn for_trial(change: LocalOverride) -> LocalOverride {
    LocalOverride {
        image: change.image,
        environment: change.environment,
        extra_hosts: change.extra_hosts,
        ..LocalOverride::default()
    }
}

/// The overrides that the owners of a definition's family give its containers.
#[must_use]
pub fn overrides_in(
    projects: &[LocalProject],
    definition: &TaskDefinition,
    service: Option<&str>,
) -> BTreeMap<String, LocalOverride> {
    overrides(owners(projects, definition.family()).into_iter().flat_map(|project| &project.rules), definition, service)
}

/// The tasks that a service runs, which projects may set apart from its desired count.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Count {
    /// The number that the service keeps.
    pub steady: u32,
    /// Old tasks that wait for their replacements.
    pub extra: u32,
}

impl Count {
    /// The count of the service with this ARN.
    #[must_use]
    pub fn of(projects: &[LocalProject], definition: &TaskDefinition, service_arn: &str, desired: u32) -> Self {
        let owners = owners(projects, definition.family());
        let scale = owners.iter().find_map(|project| project.scales.get(service_arn)).copied().unwrap_or_default();
        if scale.is_stopped {
            return Self { steady: 0, extra: 0 };
        }
        let rules = owners.iter().flat_map(|project| &project.rules);
        let own_rules = rules.filter(|rule| selected(rule, definition, Some(short_name(service_arn))).next().is_some());
        let steady = own_rules.filter_map(|rule| rule.change.as_ref()?.count).next_back().unwrap_or(desired);
        Self { steady, extra: scale.extra_tasks }
    }
}

/// The projects that a family belongs to. There are several only while several are being deployed.
#[must_use]
pub fn owners<'a>(projects: &'a [LocalProject], family: &str) -> Vec<&'a LocalProject> {
    let family = original_family(family);
    match projects.iter().find(|project| project.families.iter().any(|listed| listed == family)) {
        Some(project) => vec![project],
        None => projects.iter().filter(|project| project.is_deploying).collect(),
    }
}

/// The container that is named like the service, or else the first essential one that isn't a log router.
#[must_use]
pub fn main_container<'a>(definition: &'a TaskDefinition, service: Option<&str>) -> Option<&'a ContainerDefinition> {
    let containers = &definition.container_definitions;
    let namesake = containers.iter().find(|container| Some(container.name()) == service);
    namesake.or_else(|| {
        containers
            .iter()
            .find(|container| container.essential != Some(false) && container.firelens_configuration.is_none())
    })
}

/// Whether a pattern such as `web`, `team/web` or `web:dev-*` names an image, whatever its registry is.
#[must_use]
pub fn names_image(pattern: &str, image: &str) -> bool {
    let (wanted_repository, wanted_tag) = split_tag(pattern);
    let (repository, tag) = split_tag(image);
    let has_repository = wildcard::matches(wanted_repository, repository)
        || wildcard::matches(&format!("*/{wanted_repository}"), repository);
    has_repository && wanted_tag.is_none_or(|wanted| wildcard::matches(wanted, tag.unwrap_or("latest")))
}

fn split_tag(image: &str) -> (&str, Option<&str>) {
    let name = image.split_once('@').map_or(image, |(name, _)| name);
    // A colon before a slash belongs to the registry's port.
    match name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')) {
        Some((repository, tag)) => (repository, Some(tag)),
        None => (name, None),
    }
}

/// The containers that a rule changes in a task of this service, or in a standalone task.
pub fn selected<'a>(
    rule: &'a LocalRule,
    definition: &'a TaskDefinition,
    service: Option<&str>,
) -> impl Iterator<Item = &'a ContainerDefinition> + use<'a> {
    let fits = |pattern: &str, name: &str| pattern.is_empty() || wildcard::matches(pattern, name);
    let has_service = fits(&rule.service, original_family(definition.family()))
        || service.is_some_and(|name| fits(&rule.service, name));
    let main_name = main_container(definition, service).map(ContainerDefinition::name);
    definition.container_definitions.iter().filter(move |container| {
        has_service
            && fits(&rule.container, container.name())
            && (rule.image.is_empty() || names_image(&rule.image, container.image()))
            && (!rule.only_main || main_name == Some(container.name()))
    })
}

/// The combined changes of the rules, by the container's name.
pub fn overrides<'a>(
    rules: impl IntoIterator<Item = &'a LocalRule>,
    definition: &TaskDefinition,
    service: Option<&str>,
) -> BTreeMap<String, LocalOverride> {
    let mut by_container = BTreeMap::<String, LocalOverride>::new();
    for rule in rules {
        let Some(change) = &rule.change else { continue };
        for container in selected(rule, definition, service) {
            merge(by_container.entry(container.name().to_owned()).or_default(), change);
        }
    }
    by_container
}

fn merge(combined: &mut LocalOverride, change: &LocalOverride) {
    if !change.image.is_empty() {
        combined.image.clone_from(&change.image);
    }
    if !change.command.is_empty() {
        combined.command.clone_from(&change.command);
    }
    combined.memory_mib = change.memory_mib.or(combined.memory_mib);
    combined.count = change.count.or(combined.count);
    combined.extra_hosts.extend(change.extra_hosts.iter().cloned());
    combined.environment.extend(change.environment.clone());
    for mount in &change.mounts {
        combined.mounts.retain(|earlier| earlier.target != mount.target);
        combined.mounts.push(mount.clone());
    }
}

#[cfg(test)]
mod tests {
    use drydock_proto::control::{LocalMount, LocalScale};
    use drydock_proto::ecs::ContainerOverride;

    use super::*;

    fn definition() -> TaskDefinition {
        let container = |name: &str, image: &str| ContainerDefinition {
            name: Some(name.to_owned()),
            image: Some(image.to_owned()),
            ..Default::default()
        };
        let container_definitions = vec![
            ContainerDefinition { essential: Some(false), ..container("migrate", "shop:1") },
            ContainerDefinition { firelens_configuration: Some(Default::default()), ..container("logs", "fluent-bit") },
            container("proxy", "nginx"),
            container("web", "shop:1"),
        ];
        TaskDefinition { family: Some("shop-web".to_owned()), container_definitions, ..Default::default() }
    }

    #[test]
    fn an_image_is_named_by_the_last_parts_of_its_repository() {
        for (pattern, image, expected) in [
            ("web", "web", true),
            ("web", "127.0.0.1:4566/eu-west-1/web", true),
            ("team/web", "r.example/team/web:1@sha256:ab", true),
            ("web:latest", "web@sha256:ab", true),
            ("shop-*:web-*", "r.example/shop-a1:web-7", true),
            ("shop:web", "shop:worker", false),
            ("web", "cobweb", false),
            ("web", "web/proxy", false),
        ] {
            assert_eq!(names_image(pattern, image), expected, "{pattern} {image}");
        }
    }

    #[test]
    fn a_rule_selects_the_containers_that_match_all_its_patterns() {
        let definition = definition();
        for (service, container, image, only_main, group, expected) in [
            ("", "", "shop", false, "family:shop-web", "migrate web"),
            ("web", "", "", true, "service:web", "web"),
            ("web", "", "", true, "run:web", "web"),
            ("web", "", "", true, "family:web", ""),
            ("shop-*", "", "", true, "service:site", "proxy"),
            ("web", "mig*", "", false, "service:web", "migrate"),
            ("api", "web", "", false, "service:web", ""),
        ] {
            let rule = LocalRule {
                service: service.into(),
                container: container.into(),
                image: image.into(),
                only_main,
                change: None,
            };
            let names: Vec<_> =
                selected(&rule, &definition, service_of_group(group)).map(ContainerDefinition::name).collect();
            assert_eq!(names.join(" "), expected, "{rule:?} {group}");
        }
    }

    #[test]
    fn a_later_rule_replaces_only_what_it_sets() {
        let mount = |source: &str, target: &str| LocalMount {
            source: source.into(),
            target: target.into(),
            ..Default::default()
        };
        let first = LocalOverride {
            image: "local".into(),
            command: vec!["serve".into()],
            environment: [("A".into(), "1".into())].into(),
            mounts: vec![mount("/a", "/x"), mount("/b", "/y")],
            memory_mib: Some(64),
            count: Some(1),
            extra_hosts: vec!["host:host-gateway".into()],
        };
        let environment = BTreeMap::from([("A".to_owned(), "2".to_owned())]);
        let second =
            LocalOverride { environment: environment.clone(), mounts: vec![mount("/c", "/y")], ..Default::default() };
        let expected =
            LocalOverride { environment, mounts: vec![mount("/a", "/x"), mount("/c", "/y")], ..first.clone() };
        let rules =
            [first, second].map(|change| LocalRule { only_main: true, change: Some(change), ..Default::default() });
        assert_eq!(overrides(&rules, &definition(), Some("web")), [("web".to_owned(), expected)].into());
    }

    #[test]
    fn the_last_rule_sets_the_count_unless_the_service_is_stopped() {
        const ARN: &str = "arn:aws:ecs:us-east-1:000000000000:service/default/web";
        let rule = |service: &str, count| LocalRule {
            service: service.into(),
            change: Some(LocalOverride { count, ..Default::default() }),
            ..Default::default()
        };
        let count = |family: &str, rules: &[LocalRule], is_stopped, extra_tasks| {
            let scales = [(ARN.to_owned(), LocalScale { is_stopped, extra_tasks })].into();
            let project =
                LocalProject { families: vec![family.into()], rules: rules.to_vec(), scales, ..Default::default() };
            let Count { steady, extra } = Count::of(&[project], &definition(), ARN, 5);
            (steady, extra)
        };
        let rules = [rule("*", Some(1)), rule("web", Some(2)), rule("web", None), rule("api", Some(3))];
        assert_eq!(count("shop-web", &[], false, 0), (5, 0));
        assert_eq!(count("shop-web", &rules, false, 4), (2, 4));
        assert_eq!(count("shop-web", &rules, true, 4), (0, 0));
        assert_eq!(count("blog", &rules, true, 4), (5, 0), "the service belongs to no project");
    }

    #[test]
    fn a_trial_gets_the_image_and_the_variables_of_its_service() {
        let needed = LocalOverride {
            image: "local".into(),
            environment: [("A".into(), "1".into())].into(),
            extra_hosts: vec!["host:host-gateway".into()],
            ..Default::default()
        };
        let change = LocalOverride { command: vec!["watch".into()], memory_mib: Some(9), ..needed.clone() };
        let rule =
            LocalRule { service: "shop-web".into(), only_main: true, change: Some(change), ..Default::default() };
        let project = LocalProject { families: vec!["shop-web".into()], rules: vec![rule], ..Default::default() };
        let trial = TaskDefinition { family: Some(format!("shop-web{TRIAL_FAMILY_SUFFIX}")), ..definition() };
        let mut changes = overrides_in(&[project], &trial, service_of_group("trial:web"));
        assert_eq!(changes.remove("web").map(for_trial), Some(needed));
        assert!(is_trial("trial:web") && !is_trial("run:web"));
    }

    #[test]
    fn only_the_overridden_container_has_a_console() {
        for console in [Console::Terminal, Console::Pipes] {
            let change = ContainerOverride {
                name: Some("web".into()),
                environment: vec![console.variable()],
                ..Default::default()
            };
            let overrides = TaskOverride { container_overrides: vec![change], ..Default::default() };
            assert_eq!(Console::of(Some(&overrides), "web"), Some(console));
            assert_eq!(Console::of(Some(&overrides), "proxy"), None);
        }
    }

    #[test]
    fn a_deploying_project_leaves_the_families_of_others_alone() {
        let shop = LocalProject { families: vec!["shop".into()], ..Default::default() };
        let blog = LocalProject { is_deploying: true, ..Default::default() };
        let projects = [blog.clone(), shop.clone()];
        assert_eq!(owners(&projects, "shop"), [&shop]);
        assert_eq!(owners(&projects, "new"), [&blog]);
        assert!(owners(&projects[1..], "new").is_empty());
    }
}
