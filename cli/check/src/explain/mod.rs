//! `drydock check explain`: the page of a rule, or one of its examples as a complete template.

mod page;
#[cfg(test)]
mod tests;

use clap::Args;
use drydock_client::failure::Failure;
use drydock_client::output::{Format, Screen, print};
use drydock_explain::nearest::nearest;
use page::{Example, Page};
use serde_json::json;

/// The files of docs/rules, by their rules' names.
const PAGES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/pages.rs"));

#[derive(Debug, Args)]
#[group(id = "explain")]
pub(super) struct Arguments {
    /// The name of a finding, such as no-route. Without it, all rules are listed.
    #[arg(value_name = "NAME")]
    name: Option<String>,
    /// Prints one of the page's examples as a complete template.
    #[arg(long, value_enum, requires = "name")]
    example: Option<Example>,
}

fn find(name: &str) -> Result<Page<'static>, Failure> {
    PAGES.iter().find(|(known, _)| *known == name).map(|(_, text)| Page(text)).ok_or_else(|| {
        let advice = match nearest(name, PAGES.iter().map(|(known, _)| *known)) {
            Some(similar) => format!("Did you mean {similar}?"),
            None => "`drydock check explain` lists the rules.".to_owned(),
        };
        Failure::Usage(format!("there is no rule {name:?}. {advice}"))
    })
}

pub(super) fn run(arguments: &Arguments, screen: &Screen) -> Result<(), Failure> {
    let Some(name) = &arguments.name else { return list(screen) };
    let page = find(name)?;
    let text = match arguments.example {
        Some(example) => {
            let template = page.template(example).map_err(|error| Failure::Other(format!("{name}: {error}")))?;
            template.ok_or_else(|| Failure::Usage(format!("the page of {name} has no such example")))?
        }
        None if page.has(Example::Failing) => format!(
            "{}\nEach example changes the one before it. `drydock check explain {name} --example failing` prints the whole template.\n",
            page.0
        ),
        None => page.0.to_owned(),
    };
    if screen.format == Format::Table {
        print(&format!("{}\n", text.trim_end()))
    } else {
        screen.document(&json!({ "name": name, "text": text }))
    }
}

fn list(screen: &Screen) -> Result<(), Failure> {
    let mut rules: Vec<_> = drydock_check::rules().collect();
    rules.sort_by_key(|rule| rule.name);
    if screen.format != Format::Table {
        let rules: Vec<_> = rules.iter().map(|rule| json!({ "name": rule.name, "meaning": rule.meaning })).collect();
        return screen.document(&json!({ "rules": rules }));
    }
    let width = rules.iter().map(|rule| rule.name.len()).max().unwrap_or_default();
    let lines: Vec<String> = rules.iter().map(|rule| format!("{:width$}  {}\n", rule.name, rule.meaning)).collect();
    print(&lines.concat())
}
