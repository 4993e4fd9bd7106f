//! What the cluster's checks must know about an applied root module: where its resources are declared, which of them are doubtful, and
//! which weren't created.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use drydock_check::offline::{self, refusal_findings};
use drydock_explain::findings::SERVICE as SERVICE_TYPE;
use drydock_proto::control::{DeclaredResource, Finding, FindingResource, ProjectFacts};
use drydock_provider::{Blame, Note};
use drydock_terraform::Block;

use super::doubts::{self, Guesses, ids_of};
use super::report::Problem;
use super::state::{Resource, SERVICE, State};
use super::workspace::Prepared;
use crate::inventions::REPAIRED;

/// One run of Terraform.
pub(super) struct Run<'a> {
    /// The name of the stack in findings.
    pub(super) stack: &'a str,
    pub(super) region: &'a str,
    /// The cluster's account, unless the project has named it.
    pub(super) assumed_account: Option<&'a str>,
    pub(super) prepared: &'a Prepared,
    pub(super) problems: &'a [Problem],
    pub(super) state: &'a State,
    pub(super) guesses: Guesses<'a>,
    /// The user's name for a file of the copy.
    pub(super) shown: &'a dyn Fn(&Path) -> String,
    /// Terraform has created all resources, so a block without any has a count of zero.
    pub(super) is_complete: bool,
}

impl Run<'_> {
    pub(super) fn facts(&self) -> ProjectFacts {
        let blocks = self.prepared.configuration.blocks();
        let by_address: BTreeMap<&str, &Block> = blocks.iter().map(|block| (block.address.as_str(), block)).collect();
        let mut facts = ProjectFacts::default();
        // A setting such as `aws_sns_topic_policy` has the ARN of its resource, whose type has a shorter name.
        let mut resources: Vec<&Resource> = self.state.resources.iter().collect();
        resources.sort_by_key(|resource| resource.type_name.len());
        let mut taken = BTreeSet::new();
        for resource in resources {
            let block = by_address.get(resource.block.as_str()).copied();
            let named = self.named(&resource.address, &resource.type_name, block);
            let mut ids = ids_of(resource);
            ids.retain(|id| resource.exists() && taken.insert(id.clone()));
            if !ids.is_empty() {
                let FindingResource { stack, logical_id: address, file, line, .. } = named.clone();
                facts.declarations.push(DeclaredResource {
                    field_lines: BTreeMap::new(),
                    ids,
                    stack,
                    address,
                    file,
                    line,
                });
            }
            if let Some(account) = self.assumed_account {
                facts.doubts.extend(doubts::of_assumed_account(resource, self.state, account));
            }
            facts.doubts.extend(doubts::of_link_to_placeholder(resource, self.state));
            facts.doubts.extend(doubts::of_account_policy(resource));
            let Some(note) = &resource.note else { continue };
            facts.doubts.extend(doubts::of_placeholder(resource, self.state));
            if resource.type_name == SERVICE && !note.exists {
                facts.absent_services.push(named.clone());
            }
            let (blame, message) = self.judge(note, block);
            facts.findings.extend(refusal_findings(named, blame, &message));
        }
        for block in blocks {
            facts.doubts.extend(self.guesses.doubts(block, self.state));
            let is_created = self.state.resources.iter().any(|resource| resource.block == block.address);
            if block.type_name == SERVICE && !self.is_complete && !is_created {
                facts.absent_services.push(self.named(&block.address, SERVICE, Some(block)));
            }
        }
        facts.doubts.retain(|doubt| !doubt.ids.is_empty());
        facts.findings.extend(self.other_providers(&by_address));
        facts.findings.extend(self.problems.iter().flat_map(|problem| self.findings_of(problem, &by_address)));
        facts
    }

    fn findings_of(&self, problem: &Problem, blocks: &BTreeMap<&str, &Block>) -> Vec<Finding> {
        let mut named = self.named(&problem.address, "", blocks.get(problem.address.as_str()).copied());
        if named.file.is_empty() || !is_downloaded(&problem.file) {
            (named.file, named.line) = ((self.shown)(&problem.file), u32::try_from(problem.line).unwrap_or(0));
        }
        if !problem.is_mistake {
            REPAIRED.clone_into(&mut named.resource_type);
        }
        let blame = if problem.is_mistake { offline::Blame::Template } else { offline::Blame::Unknown };
        refusal_findings(named, blame, &problem.message)
    }

    /// The places and the messages of the new resources that have failed, and not because of a guess or of a gap in Drydock.
    pub(super) fn refusals(&self) -> Vec<String> {
        let blocks = self.prepared.configuration.blocks();
        let refusal = |resource: &Resource| {
            let note = resource
                .note
                .as_ref()
                .filter(|note| matches!(note.blame, Blame::Stack | Blame::Quota | Blame::Machine))?;
            let block = blocks.iter().find(|block| block.address == resource.block);
            let FindingResource { file, line, .. } = self.named(&resource.address, &resource.type_name, block);
            (self.judge(note, block).0 != offline::Blame::Unknown)
                .then(|| format!("  {file}:{line}: {}: {}", resource.address, note.message))
        };
        self.state.resources.iter().filter_map(refusal).collect()
    }

    /// The provider may have found a mistake, or may have missed something in Drydock's responses. Only the user can tell.
    pub(super) fn warnings(&self) -> impl Iterator<Item = String> {
        self.state.resources.iter().filter_map(|resource| {
            let note = resource.note.as_ref().filter(|note| note.blame == Blame::Provider)?;
            Some(format!(
                "warning: the AWS provider has failed at {}, and may do so on AWS too: {}",
                resource.address, note.message
            ))
        })
    }

    /// One finding for all resources of each provider that was replaced. A data source changes nothing, and its values are listed as
    /// stand-ins.
    fn other_providers(&self, blocks: &BTreeMap<&str, &Block>) -> Vec<Finding> {
        let mut by_provider: BTreeMap<&str, Vec<FindingResource>> = BTreeMap::new();
        for block in self.prepared.replaced.iter().filter_map(|replaced| blocks.get(replaced.address.as_str())) {
            let provider = block.type_name.split('_').next().unwrap_or_default();
            by_provider.entry(provider).or_default().push(self.named(&block.address, &block.type_name, Some(block)));
        }
        let mut findings = Vec::new();
        for (provider, mut resources) in by_provider {
            let message = format!("The provider {provider} never runs, so all its resources are placeholders");
            for finding in refusal_findings(resources.remove(0), offline::Blame::Drydock, &message) {
                findings.push(Finding { affected: resources.clone(), ..finding });
            }
        }
        findings
    }

    /// A refusal is the stack's mistake only if none of the resource's values is a guess, or comes from a placeholder.
    fn judge(&self, note: &Note, block: Option<&Block>) -> (offline::Blame, String) {
        let guesses = block.map(|block| self.guesses.behind(block)).unwrap_or_default();
        let is_needed = |other: &&Resource| {
            block.is_some_and(|block| block.arguments.values().any(|inputs| inputs.resources.contains(&other.block)))
        };
        // What follows from a true refusal isn't a mistake of its own either.
        let absent = self.state.resources.iter().filter(|other| !other.exists()).find(is_needed);
        if let (Blame::Stack, Some(absent)) = (note.blame, absent) {
            return (
                offline::Blame::Unknown,
                format!("{} This may be because {} is a placeholder", note.message, absent.address),
            );
        }
        let blame = match note.blame {
            Blame::Stack | Blame::Quota if !guesses.is_empty() => {
                let message = format!("{} This may be due to the guess for {}", note.message, guesses.join(", "));
                return (offline::Blame::Unknown, message);
            }
            Blame::Stack => offline::Blame::Template,
            Blame::Quota => offline::Blame::Quota,
            // The rest of the message is advice for clients of the cluster.
            Blame::Gap => return (offline::Blame::Drydock, note.message.split(". ").take(1).collect()),
            Blame::Machine | Blame::Provider => offline::Blame::Drydock,
            Blame::Unknown => offline::Blame::Unknown,
        };
        (blame, note.message.clone())
    }

    pub(super) fn named(&self, address: &str, type_name: &str, block: Option<&Block>) -> FindingResource {
        let (file, line) =
            block.and_then(own_place).map_or((String::new(), 0), |(file, line)| ((self.shown)(file), line));
        FindingResource {
            field: String::new(),
            // The address has the type.
            resource_type: if type_name == SERVICE { SERVICE_TYPE } else { "Resource" }.to_owned(),
            id: format!("{}/{address}", self.stack),
            name: address.to_owned(),
            region: self.region.to_owned(),
            stack: self.stack.to_owned(),
            logical_id: address.to_owned(),
            file,
            line: u32::try_from(line).unwrap_or(0),
        }
    }
}

/// A downloaded module isn't among the user's files, so its resources are reported where the user calls it.
fn own_place(block: &Block) -> Option<(&Path, usize)> {
    let calls = block.calls.iter().map(|(file, line)| (file.as_path(), *line));
    let mut places = [(block.file.as_path(), *block.lines.start())].into_iter().chain(calls);
    places.find(|(file, _)| !is_downloaded(file))
}

fn is_downloaded(file: &Path) -> bool {
    file.iter().any(|name| name == ".terraform")
}

/// Adds the facts of one stack to those of its project.
pub(super) fn add(all: &mut ProjectFacts, more: ProjectFacts) {
    let ProjectFacts { doubts, declarations, findings, absent_services, assumptions, sensitive_values } = more;
    all.doubts.extend(doubts);
    all.declarations.extend(declarations);
    all.findings.extend(findings);
    all.absent_services.extend(absent_services);
    all.assumptions.extend(assumptions);
    all.sensitive_values.extend(sensitive_values);
}
