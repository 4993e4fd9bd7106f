//! The note that `drydock dev` runs a service's containers differently from its task definition.

use std::collections::BTreeMap;

use drydock_proto::control::LocalOverride;
use maud::{Html, html};

use crate::parts::excerpt;

/// Every user sees this note, so it omits values, commands and the machine's paths, which only operators may read.
pub(crate) fn render(overrides: &BTreeMap<String, LocalOverride>) -> Html {
    html! {
        @if !overrides.is_empty() {
            section #overrides {
                h2 { "Local overrides" }
                div .card .problem .moving {
                    p { "The project that runs this service changes these containers when they start. The task definition doesn't show the changes." }
                    @for (container, change) in overrides { h3 { (container) } (changes(change)) }
                }
            }
        }
    }
}

fn changes(change: &LocalOverride) -> Html {
    let variables: Vec<&str> = change.environment.keys().map(String::as_str).collect();
    let mounts: Vec<&str> = change.mounts.iter().map(|mount| mount.target.as_str()).collect();
    html! {
        dl {
            @if !change.image.is_empty() { dt { "Image" } dd { code { (excerpt(&change.image)) } } }
            @if !change.command.is_empty() { dt { "Command" } dd { "replaced" } }
            @if let Some(count) = change.count { dt { "Tasks" } dd { (count) } }
            @if let Some(mib) = change.memory_mib { dt { "Memory" } dd { (mib) " MiB" } }
            @if !variables.is_empty() { dt { "Variables" } dd { code { (excerpt(&variables.join(", "))) } } }
            @if !mounts.is_empty() { dt { "Mounts" } dd { code { (excerpt(&mounts.join(", "))) } } }
        }
    }
}
