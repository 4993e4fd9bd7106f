//! Reads the steps of an update from Terraform's states before and after it, and from the proxy's journals of both runs.

use std::collections::{BTreeMap, BTreeSet};

use drydock_check::Report;
use drydock_check::change::{self, Change, ChangeAction, Fate, Step, Tool, may_be_equal};
use drydock_client::failure::Failure;
use drydock_kit::resources::items;
use drydock_provider::{Blame, Event, Journal, Note};
use drydock_terraform::Block;

use super::facts::Run;
use super::state::{Resource, SERVICE, State};
use super::terms;
use crate::{Site, files};

pub(super) const JOURNAL_FILE: &str = "journal.jsonl";

pub(super) fn read_journal(site: &Site) -> Result<Journal, Failure> {
    let text = files::read_optional(&site.state_folder.join(JOURNAL_FILE))?.unwrap_or_default();
    Journal::parse(&text).map_err(|error| Failure::Other(format!("the journal of Terraform's run is damaged: {error}")))
}

/// Returns the journal of the last run, and makes room for the next.
pub(super) fn take_journal(site: &Site) -> Result<Journal, Failure> {
    let journal = read_journal(site)?;
    files::remove(&site.state_folder.join(JOURNAL_FILE))?;
    Ok(journal)
}

fn id_of(resource: &Resource) -> (&str, &str) {
    (&resource.type_name, resource.text("id").or(resource.text("arn")).unwrap_or(&resource.address))
}

fn events<'a>(journal: &'a Journal, resource: &Resource) -> impl Iterator<Item = &'a Event> + use<'a> {
    let (type_name, id) = id_of(resource);
    journal.of(type_name, id)
}

fn arguments<'a>(journal: &'a Journal, resource: &Resource) -> Option<&'a BTreeMap<String, String>> {
    events(journal, resource).find_map(|event| if let Event::Configured(all) = event { Some(all) } else { None })
}

/// The second of two runs on one state.
pub(super) struct Update<'a> {
    pub(super) run: &'a Run<'a>,
    pub(super) earlier: &'a State,
    /// Of the first and the second run.
    pub(super) journals: [&'a Journal; 2],
}

impl Update<'_> {
    pub(super) fn change(&self) -> Change {
        let resources = &self.run.state.resources;
        let by_address: BTreeMap<_, _> = resources.iter().map(|one| (&one.address, one)).collect();
        let by_id: BTreeMap<_, _> = resources.iter().map(|one| (id_of(one), one)).collect();
        let mut report = Report::default();
        let (mut steps, mut matched) = (Vec::new(), BTreeSet::new());
        for old in &self.earlier.resources {
            let deletion = events(self.journals[1], old).find_map(|event| match event {
                Event::Deleted(refusal) => Some(refusal),
                _ => None,
            });
            // A moved block changes the address, and a replacement usually changes the id.
            let at_address = by_address.get(&old.address).copied();
            let new = match deletion {
                Some(_) => at_address,
                None => at_address
                    .filter(|new| id_of(new) == id_of(old))
                    .or_else(|| by_id.get(&id_of(old)).copied())
                    .or(at_address),
            };
            matched.extend(new.map(|new| &new.address));
            let Some(step) = self.step(old, new, deletion.is_some()) else { continue };
            if let Some(Some(refusal)) = deletion {
                report_refusal(&step, refusal, &mut report);
            } else if deletion.is_some() {
                self.examine_group(&step, old, &mut report);
            }
            steps.push(step);
        }
        let created = resources.iter().filter(|new| !matched.contains(&new.address));
        steps.extend(
            created.map(|new| Step { after: terms::version(new), ..self.blank(new, ChangeAction::Create, Vec::new()) }),
        );
        if !self.run.is_complete {
            let stack = self.run.named(self.run.stack, "", None);
            let run = if self.earlier.resources.is_empty() { "its first apply" } else { "the update" };
            report.add(change::not_checked(stack, format!("Terraform has stopped before the end of {run}.")));
        }
        Change::of(&steps, report)
    }

    fn block(&self, resource: &Resource) -> Option<&Block> {
        self.run.prepared.configuration.blocks().iter().find(|block| block.address == resource.block)
    }

    fn blank(&self, resource: &Resource, action: ChangeAction, causes: Vec<String>) -> Step {
        let block = self.block(resource);
        Step {
            tool: Tool::Terraform,
            resource: self.run.named(&resource.address, &resource.type_name, block),
            type_name: terms::type_name(resource).to_owned(),
            is_guessed: block.is_some_and(|block| self.run.guesses.reach(block, &causes)),
            action,
            causes,
            ..Step::default()
        }
    }

    /// The arguments that differ in the stack's files, each with whether it may be the same on AWS.
    fn changed_arguments(&self, old: &Resource, new: &Resource) -> BTreeMap<String, bool> {
        let Some((before, after)) = arguments(self.journals[0], old).zip(arguments(self.journals[1], new)) else {
            return BTreeMap::new();
        };
        let pairs = after.iter().filter_map(|(name, after)| Some((name, before.get(name)?, after)));
        let changed = pairs.filter(|(_, before, after)| before != after);
        changed.map(|(name, before, after)| (name.clone(), may_be_equal(before, after))).collect()
    }

    fn step(&self, old: &Resource, new: Option<&Resource>, was_deleted: bool) -> Option<Step> {
        let subject = new.unwrap_or(old);
        let fate = match was_deleted {
            false => Fate::Retained,
            true if self.run.state.created_first.contains(&subject.address) => Fate::Deleted,
            true => Fate::DeletedFirst,
        };
        let has_final_snapshot =
            old.text("final_snapshot_identifier").is_some() && old.attributes["skip_final_snapshot"] != true;
        let step = match new {
            Some(new) => Step { after: terms::version(new), ..self.modification(old, new, was_deleted)? },
            None => self.blank(old, ChangeAction::Delete, Vec::new()),
        };
        Some(Step { before: terms::version(old), fate, has_final_snapshot, ..step })
    }

    fn modification(&self, old: &Resource, new: &Resource, was_deleted: bool) -> Option<Step> {
        let changed = self.changed_arguments(old, new);
        let outdated = events(self.journals[1], old).filter_map(|event| match event {
            Event::Outdated { causes, is_open } => Some((causes, *is_open)),
            _ => None,
        });
        // The first plan is the one that Terraform has acted on.
        let (action, causes, is_guessed) = match outdated.last().filter(|_| was_deleted) {
            Some((causes, _)) if causes.iter().any(|name| changed.contains_key(name)) => {
                let causes: Vec<String> = causes.iter().filter(|name| changed.contains_key(*name)).cloned().collect();
                let is_guessed = causes.iter().all(|name| changed[name]);
                (ChangeAction::Replace, causes, is_guessed)
            }
            // It follows the replacement of another resource, which may only have happened here.
            Some((causes, true)) => (ChangeAction::Replace, causes.clone(), true),
            None if was_deleted && old.exists() => (ChangeAction::Replace, Vec::new(), false),
            // The proxy replaces a placeholder for any change, and a response that differs from AWS's can look like one.
            _ if changed.is_empty() => return None,
            _ => (
                ChangeAction::Update,
                changed.keys().cloned().collect(),
                changed.values().any(|may_be_same| *may_be_same),
            ),
        };
        let mut step = self.blank(new, action, causes);
        step.is_guessed |= is_guessed;
        Some(step)
    }

    /// No task runs in a check, so the cluster deletes a group that AWS would find in use.
    fn examine_group(&self, step: &Step, group: &Resource, report: &mut Report) {
        if group.type_name != "aws_security_group"
            || step.action != ChangeAction::Replace
            || step.fate != Fate::DeletedFirst
        {
            return;
        }
        let is_user = |service: &&Resource| {
            let groups = &service.attributes["network_configuration"][0]["security_groups"];
            items(groups).contains(&group.attributes["id"])
                && service.attributes["desired_count"] != 0
                && !events(self.journals[1], service).any(|event| matches!(event, Event::Deleted(_)))
        };
        if let Some(service) = self.earlier.existing(SERVICE).find(is_user) {
            let draft = step
                .refusal(&format!("The tasks of {} still use the group when Terraform deletes it", service.address))
                .symptom("The apply retries for 15 minutes, and fails with DependencyViolation.")
                .fix("Set create_before_destroy, and use name_prefix instead of name.");
            step.report(report, draft);
        }
    }
}

fn report_refusal(step: &Step, refusal: &Note, report: &mut Report) {
    if refusal.blame == Blame::Stack {
        let fix = match step.action {
            ChangeAction::Replace => {
                "If other resources use it, set create_before_destroy, and let the new one have another name."
            }
            _ => "Remove whatever uses or protects it in an earlier apply.",
        };
        step.report(report, step.refusal(&refusal.message).fix(fix));
    } else {
        let cause = format!("Drydock can't delete {}: {}.", step.resource.name, refusal.message.trim_end_matches('.'));
        report.add(change::not_checked(step.resource.clone(), cause));
    }
}
