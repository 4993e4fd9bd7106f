//! Finds the region and the account that a template was written for. A policy that spells them out would match nothing elsewhere.

use std::collections::{BTreeMap, BTreeSet};

use drydock_cloudformation::Template;
use drydock_explain::findings::resources;
use drydock_kit::Scope;
use drydock_kit::resources::{entries, text};

use super::{RULES, Stack};
use crate::report::doubt;
use crate::{Finding, Verdict};

const ACCOUNT_DIGITS: usize = 12;
const AREAS: [&str; 10] = ["af", "ap", "ca", "cn", "eu", "il", "me", "mx", "sa", "us"];
const DIRECTIONS: [&str; 5] = ["central", "east", "north", "south", "west"];
/// Other accounts, and other regions, in which a failure is tried again. Each try is a deployment.
const ALTERNATIVES_MAX: usize = 6;

/// The texts of a template that can name a region or an account.
#[derive(Default)]
struct Mentions {
    /// The resources and the parameters' values.
    values: String,
    /// The keys of the mappings.
    keys: String,
    /// The conditions that test the account or the region.
    tests: String,
}

impl Mentions {
    fn of(stack: &Stack) -> Self {
        let Ok(mut template) = Template::parse_without_macros(&stack.template) else { return Self::default() };
        // A secret's replica is never in the stack's own region.
        for resource in template.root["Resources"].as_object_mut().into_iter().flat_map(|all| all.values_mut()) {
            if let Some(replicas) = resource.pointer_mut("/Properties/ReplicaRegions") {
                replicas.take();
            }
        }
        let root = &template.root;
        let mut values = vec![root["Resources"].to_string()];
        for (name, declaration) in entries(&root["Parameters"]) {
            values.push(stack.parameters.get(name).cloned().unwrap_or_else(|| text(&declaration["Default"])));
        }
        let mut keys = Vec::new();
        for (first, row) in entries(&root["Mappings"]).flat_map(|(_, mapping)| entries(mapping)) {
            keys.push(first.as_str());
            keys.extend(entries(row).map(|(second, _)| second.as_str()));
        }
        let conditions = entries(&root["Conditions"]).map(|(_, condition)| condition.to_string());
        let tests =
            conditions.filter(|condition| condition.contains("AWS::AccountId") || condition.contains("AWS::Region"));
        Self { values: values.join(" "), keys: keys.join(" "), tests: Vec::from_iter(tests).join(" ") }
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '-')
}

fn accounts(text: &str) -> impl Iterator<Item = &str> {
    words(text).filter(|word| word.len() == ACCOUNT_DIGITS && word.bytes().all(|digit| digit.is_ascii_digit()))
}

fn regions(text: &str) -> impl Iterator<Item = &str> {
    words(text).filter_map(region_of)
}

/// The region and the account that the stack was most likely written for, or else those of `fallback`.
#[must_use]
pub fn likely_scope(stack: &Stack, fallback: Scope) -> Scope {
    let Mentions { values, keys, tests } = Mentions::of(stack);
    // Policies also name other people's accounts, whereas conditions and mappings choose among the stack's own.
    let own: BTreeSet<&str> = accounts(&keys).chain(accounts(&tests)).collect();
    let named = accounts(&values).filter(|account| own.is_empty() || own.contains(account));
    // A mapping often lists every region, and a condition often tests for an exception.
    let lacks_fallback = regions(&keys).all(|region| region != fallback.region);
    let mapped = || most_frequent(regions(&keys).filter(|_| lacks_fallback));
    Scope {
        region: most_frequent(regions(&values)).or_else(mapped).unwrap_or(fallback.region),
        account: most_frequent(named.chain(own.iter().copied())).unwrap_or(fallback.account),
    }
}

/// The other scopes that the stacks may be meant for. Each differs from `likely` in its region or in its account. `fallback` stands for
/// all that the stacks don't name.
#[must_use]
pub fn other_scopes(stacks: &[Stack], likely: &Scope, fallback: &Scope) -> Vec<Scope> {
    let all: Vec<Mentions> = stacks.iter().map(Mentions::of).collect();
    let texts = || {
        let tests = all.iter().map(|one| &one.tests);
        tests.chain(all.iter().map(|one| &one.values)).chain(all.iter().map(|one| &one.keys))
    };
    let named_accounts = [fallback.account.as_str()].into_iter().chain(texts().flat_map(|text| accounts(text)));
    let named_regions = [fallback.region.as_str()].into_iter().chain(texts().flat_map(|text| regions(text)));
    let in_accounts = others(named_accounts, &likely.account).map(|account| Scope { account, ..likely.clone() });
    in_accounts.chain(others(named_regions, &likely.region).map(|region| Scope { region, ..likely.clone() })).collect()
}

fn others<'a>(named: impl Iterator<Item = &'a str>, chosen: &'a str) -> impl Iterator<Item = String> {
    let mut seen = BTreeSet::from([chosen]);
    named.filter(move |name| seen.insert(*name)).take(ALTERNATIVES_MAX).map(str::to_owned)
}

/// Takes the verdict from the failures that the same stacks don't have in another scope. A scope in which anything else goes wrong is
/// ignored, because the stacks aren't meant for it.
pub fn doubt_if_avoided(findings: &mut [Finding], elsewhere: &[Finding]) {
    fn marks(finding: &Finding) -> impl Iterator<Item = [&str; 4]> {
        resources(finding)
            .map(|one| [&finding.name, &one.resource_type, &one.stack, &one.logical_id].map(String::as_str))
    }
    let here: BTreeSet<_> = findings.iter().flat_map(marks).collect();
    let is_trouble = |finding: &&Finding| {
        finding.verdict() == Verdict::WouldFailOnAws || RULES.iter().any(|rule| rule.name == finding.name)
    };
    if !elsewhere.iter().filter(is_trouble).flat_map(marks).all(|mark| here.contains(&mark)) {
        return;
    }
    let remaining: BTreeSet<_> = elsewhere.iter().filter_map(|finding| marks(finding).next()).collect();
    for finding in findings.iter_mut().filter(|finding| finding.verdict() == Verdict::WouldFailOnAws) {
        let is_avoided = marks(finding).next().is_some_and(|mark| !remaining.contains(&mark));
        if is_avoided {
            doubt(finding);
            finding.fix =
                "It depends on the account or the region. Give them with --account-id and --region.".to_owned();
        }
    }
}

/// The region, if the word is the name of a region or of a zone.
fn region_of(word: &str) -> Option<&str> {
    let region = word.strip_suffix(['a', 'b', 'c', 'd', 'e', 'f']).unwrap_or(word);
    let (area, rest) = region.split_once('-')?;
    let (direction, number) = rest.trim_start_matches("gov-").split_once('-')?;
    let has_direction =
        DIRECTIONS.iter().any(|start| matches!(direction.strip_prefix(start), Some("" | "east" | "west")));
    (AREAS.contains(&area) && has_direction && matches!(number.as_bytes(), [b'1'..=b'9'])).then_some(region)
}

fn most_frequent<'a>(words: impl Iterator<Item = &'a str>) -> Option<String> {
    let mut counts = BTreeMap::<&str, usize>::new();
    words.for_each(|word| *counts.entry(word).or_default() += 1);
    counts.into_iter().max_by_key(|(_, count)| *count).map(|(word, _)| word.to_owned())
}
