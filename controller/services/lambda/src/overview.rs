//! Functions as components of an application.

use std::collections::BTreeMap;

use drydock_kit::{Query, Scope, State};
use drydock_state::query::catalog::Reference;
use drydock_state::query::component::{Component, Condition};

use crate::names::Name;
use crate::proto::lambda::FunctionUrlConfig;
use crate::proto::state::{LambdaFunction, LambdaMapping};
use crate::{destinations, events, mappings, pool, runtimes};

/// Where a function gets messages from, and where its output goes.
#[derive(Debug, Clone)]
pub struct Wiring {
    /// The function's name.
    pub name: String,
    /// The function's ARN, without a qualifier.
    pub arn: String,
    /// The log group of `$LATEST`.
    pub log_group: String,
    /// The queues of the enabled mappings of all versions.
    pub queue_arns: Vec<String>,
}

/// The wiring of each function in a region.
#[must_use]
pub fn wirings(state: &State, scope: &Scope) -> Vec<Wiring> {
    let mut queues = BTreeMap::<String, Vec<String>>::new();
    for mapping in state.documents::<LambdaMapping>(scope, "").into_iter().filter_map(|mapping| mapping.configuration) {
        if let Ok(name) = Name::parse(scope, mapping.function_arn(), None)
            && mapping.state() == mappings::ENABLED
        {
            queues.entry(name.function.to_owned()).or_default().push(mapping.event_source_arn().to_owned());
        }
    }
    let wiring = |function: LambdaFunction| {
        let name = Name { scope, function: &function.name, qualifier: None };
        let log_group = name.version(state).ok()?.configuration?.logging_config?.log_group?;
        let queue_arns = queues.remove(name.function).unwrap_or_default();
        Some(Wiring { arn: name.arn(), name: function.name, log_group, queue_arns })
    };
    state.documents(scope, "").into_iter().filter_map(wiring).collect()
}

/// The ARNs of a function's aliases and versions.
fn qualified_arns(state: &State, name: Name<'_>) -> Vec<Reference> {
    let aliases = name.aliases(state).into_iter().filter_map(|alias| alias.alias_arn);
    let versions = name.versions(state).into_iter().filter_map(|version| version.configuration?.version);
    aliases.chain(versions.map(|version| name.with(&version).arn())).map(Reference::Arn).collect()
}

pub(crate) fn components(&Query { state, scope, .. }: &Query<'_>) -> Vec<Component> {
    let mut queues = BTreeMap::<String, Vec<String>>::new();
    for own in state.documents::<LambdaMapping>(scope, "").into_iter().filter_map(|mapping| mapping.configuration) {
        let function = own.function_arn().split(':').nth(6);
        // The ARN of a stream has the stream's or the table's name after a slash.
        let queue = own.event_source_arn().split('/').nth(1).or_else(|| own.event_source_arn().rsplit(':').next());
        let status = if mappings::problem(state, scope, &own).is_some() { "not polled" } else { own.state() };
        let queue = format!("{} ({})", queue.unwrap_or_default(), status.to_lowercase());
        queues.entry(function.unwrap_or_default().to_owned()).or_default().push(queue);
    }
    let component = |function: &LambdaFunction| {
        let name = Name { scope, function: &function.name, qualifier: None };
        let (own, backlog) = (name.version(state).ok()?.configuration?, events::backlog(state, scope, name.function));
        let environments = pool::count(state, scope, name.function);
        let urls = state.documents::<FunctionUrlConfig>(scope, &name.key());
        let dropped = (backlog.dropped > 0).then(|| format!("{}. {}", backlog.dropped, backlog.problem));
        let dead_letters = own.dead_letter_config.as_ref().map(|config| config.target_arn().to_owned());
        let receivers = destinations::settings(state, name).destinations().into_iter().chain(dead_letters);
        Some(Component {
            kind: "Function",
            name: function.name.clone(),
            arn: name.arn(),
            condition: if own.state_reason.is_some() { Condition::Failing } else { Condition::Healthy },
            status: if own.state_reason.is_some() { "failed" } else { "active" }.to_owned(),
            summary: format!("{environments} warm"),
            problem: own.state_reason().to_owned(),
            facts: vec![
                ("Runtime", runtimes::name(own.runtime()).to_owned()),
                ("Memory", format!("{} MiB", own.memory_size())),
                ("Environments", format!("{environments} of at most {}", function.limit())),
                ("URL", urls.iter().map(FunctionUrlConfig::function_url).collect::<Vec<_>>().join(", ")),
                ("Sources", queues.get(name.function).map(|names| names.join(", ")).unwrap_or_default()),
                ("Waiting events", backlog.events.to_string()),
                ("Dropped events", dropped.unwrap_or_default()),
            ],
            references: qualified_arns(state, name),
            sends_to: receivers.filter(|arn| !arn.is_empty()).collect(),
            ..Component::default()
        })
    };
    state.documents(scope, "").iter().filter_map(component).collect()
}
