//! Functions as components of an application.

use std::collections::BTreeMap;

use drydock_kit::Query;
use drydock_state::query::catalog::Reference;
use drydock_state::query::component::{Component, Condition};

use crate::names::Name;
use crate::proto::lambda::FunctionUrlConfig;
use crate::proto::state::{LambdaFunction, LambdaMapping};
use crate::{destinations, events, mappings, pool, runtimes};

pub(crate) fn components(&Query { state, scope, .. }: &Query<'_>) -> Vec<Component> {
    let mut queues = BTreeMap::<String, Vec<String>>::new();
    for own in state.documents::<LambdaMapping>(scope, "").into_iter().filter_map(|mapping| mapping.configuration) {
        let (function, queue) = (own.function_arn().split(':').nth(6), own.event_source_arn().rsplit(':').next());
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
                ("Queues", queues.get(name.function).map(|names| names.join(", ")).unwrap_or_default()),
                ("Waiting events", backlog.events.to_string()),
                ("Dropped events", dropped.unwrap_or_default()),
            ],
            references: name.aliases(state).iter().map(|alias| Reference::Arn(alias.alias_arn().to_owned())).collect(),
            sends_to: receivers.filter(|arn| !arn.is_empty()).collect(),
            ..Component::default()
        })
    };
    state.documents(scope, "").iter().filter_map(component).collect()
}
