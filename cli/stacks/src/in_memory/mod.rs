//! Deploys templates in memory, and examines them and their updates.

mod rollouts;
mod transition;

use std::collections::BTreeSet;
use std::collections::btree_map::{BTreeMap, Entry};
use std::path::Path;

use drydock_check::offline::{Deployment, Names, Outside, Stack, doubt_if_avoided, likely_scope, other_scopes};
use drydock_check::{Account, Finding, is_failure};
use drydock_client::failure::Failure;
use drydock_client::output::{secrets, words};
use drydock_explain::defaults::{DEFAULT_ACCOUNT, DEFAULT_REGION};
use drydock_kit::Scope;
use drydock_proto::control::DeclaredResource;
use drydock_proto::control::{CheckResponse, Coverage, FindingResource};

use crate::earlier::Base;
use crate::templates::source::{Wanted, wrong};

pub use self::transition::{Transition, findings_of};

/// The stacks of one region of an account.
struct Environment {
    deployment: Deployment,
    stacks: Vec<Stack>,
    /// The template of each stack, by the stack's name.
    files: BTreeMap<String, String>,
    /// The resources that were converted from other files, by their stacks and logical ids.
    converted: BTreeMap<(String, String), DeclaredResource>,
}

impl Environment {
    /// Names the user's own file.
    fn place(&self, resource: &mut FindingResource) {
        if let Some(declaration) = self.converted.get(&(resource.stack.clone(), resource.logical_id.clone())) {
            return drydock_check::place(resource, declaration);
        }
        // A nested stack that is gone has no file of its own, and its name starts with its parent's.
        let of_parent = || Some(self.files.iter().rfind(|(name, _)| resource.stack.starts_with(*name))?.1);
        resource.file = self.files.get(&resource.stack).or_else(of_parent).cloned().unwrap_or_default();
    }
}

/// Templates that were deployed in memory. It has at least one environment.
pub struct Deployed(Vec<Environment>);

pub(crate) fn stack_of(wanted: &Wanted) -> Stack {
    Stack {
        name: wanted.name.clone(),
        template: wanted.body.clone(),
        parameters: wanted.parameters.clone(),
        files: wanted.files.clone(),
    }
}

fn default_scope() -> Scope {
    Scope { region: DEFAULT_REGION.to_owned(), account: DEFAULT_ACCOUNT.to_owned() }
}

/// The scope of the stacks that have none of their own.
fn common_scope(stacks: &[Stack], account: Option<&str>, region: Option<&str>) -> Scope {
    let likely = stacks.iter().rfold(default_scope(), |fallback, stack| likely_scope(stack, fallback));
    Scope {
        region: region.map_or(likely.region, str::to_owned),
        account: account.map_or(likely.account, str::to_owned),
    }
}

pub(crate) fn deploy(
    all: &[Wanted],
    account: Option<&str>,
    region: Option<&str>,
    outside: &Outside,
) -> Result<Deployed, Failure> {
    let stacks: Vec<Stack> = all.iter().map(stack_of).collect();
    Deployed::new(all, &stacks, &common_scope(&stacks, account, region), outside)
}

/// Deploys templates in memory, and examines them. An account or a region that neither the user nor a stack gives is guessed.
///
/// # Errors
/// A template isn't well-formed.
pub fn examine_templates(
    all: &[Wanted],
    account: Option<&str>,
    region: Option<&str>,
    outside: &Outside,
) -> Result<CheckResponse, Failure> {
    deploy_and_examine(all, account, region, outside).map(|(response, _)| response)
}

/// One version of a project's templates.
#[derive(Clone, Copy)]
pub struct Version<'a> {
    /// The stacks, in the order of their deployment.
    pub stacks: &'a [Wanted],
    /// What is known about the values from outside them.
    pub outside: &'a Outside,
}

/// Like [`examine_templates`] for the second version. The update from the first version is added to `transition`.
///
/// # Errors
/// A template of the second version isn't well-formed.
pub fn examine_change(
    [earlier, current]: [Version<'_>; 2],
    account: Option<&str>,
    region: Option<&str>,
    base: &Base,
    transition: &mut Transition,
) -> Result<CheckResponse, Failure> {
    let scope = common_scope(&Vec::from_iter(current.stacks.iter().map(stack_of)), account, region);
    let stacks: Vec<Stack> = earlier.stacks.iter().map(stack_of).collect();
    let mut old = match Deployed::new(earlier.stacks, &stacks, &scope, earlier.outside) {
        Ok(old) => old,
        Err(error) => {
            current.stacks.iter().for_each(|wanted| transition.skip(&wanted.name, &base.readable(&error.to_string())));
            return examine_templates(current.stacks, account, region, current.outside);
        }
    };
    let existing = old.logical_ids();
    for environment in &mut old.0 {
        environment.deployment.learn(&Outside { existing: existing.clone(), ..earlier.outside.clone() });
    }
    let outside = Outside { existing, ..current.outside.clone() };
    let (response, fresh) = deploy_and_examine(current.stacks, account, region, &outside)?;
    transition.earlier.append(&mut old.examine().findings);
    let failed =
        |error: drydock_kit::AwsError| Failure::Other(format!("the update can't be performed: {}", error.message));
    for environment @ Environment { deployment, stacks, .. } in &fresh.0 {
        let before = old.0.iter().map(|environment| &environment.deployment).find(|one| one.scope == deployment.scope);
        let empty = || Deployment::new(deployment.scope.clone(), now()).map_err(failed);
        let before = before.cloned().map_or_else(empty, Ok)?;
        let mut change = before.update(stacks, deployment, None).map_err(failed)?;
        change.resources_mut().for_each(|resource| environment.place(resource));
        transition.change.append(change);
    }
    Ok(response)
}

pub(crate) fn now() -> u64 {
    words::now().unsigned_abs().saturating_mul(1_000)
}

fn deploy_and_examine(
    all: &[Wanted],
    account: Option<&str>,
    region: Option<&str>,
    outside: &Outside,
) -> Result<(CheckResponse, Deployed), Failure> {
    let stacks: Vec<Stack> = all.iter().map(stack_of).collect();
    let scope = common_scope(&stacks, account, region);
    let deployed = Deployed::new(all, &stacks, &scope, outside)?;
    let mut response = deployed.examine();

    let guesses_account = account.is_none() && all.iter().any(|wanted| wanted.account.is_none());
    let guesses_region = region.is_none() && all.iter().any(|wanted| wanted.context.client.region().is_none());
    for other in other_scopes(&stacks, &scope, &default_scope()) {
        let is_possible = if other.account == scope.account { guesses_region } else { guesses_account };
        if is_possible
            && response.findings.iter().any(is_failure)
            && let Ok(elsewhere) = Deployed::new(all, &stacks, &other, outside)
        {
            doubt_if_avoided(&mut response.findings, &elsewhere.examine().findings);
        }
    }
    response.findings.sort_by_key(Finding::verdict);

    let advice = match (guesses_region, guesses_account) {
        (true, true) => " Both are guesses, which --region and --account-id replace.",
        (true, false) => " The region is a guess, which --region replaces.",
        (false, true) => " The account is a guess, which --account-id replaces.",
        (false, false) => "",
    };
    response.coverage.get_or_insert_default().assumptions.extend(deployed.0.iter().map(|environment| {
        let Scope { region, account } = &environment.deployment.scope;
        let saved = outside.account.as_ref().map(|catalog| &catalog.account);
        let facts = match saved.filter(|saved| saved.account_id == *account && saved.region == *region) {
            Some(saved) => format!(" It uses the facts that were saved at {}.", saved.saved_at),
            None if saved.is_some() => " The saved account is another one, and isn't used for it.".to_owned(),
            None => String::new(),
        };
        format!("The check assumes the region {region} and the account {account}.{advice}{facts}")
    }));
    Ok((response, deployed))
}

impl Deployed {
    fn new(all: &[Wanted], stacks: &[Stack], common: &Scope, outside: &Outside) -> Result<Self, Failure> {
        let mut environments = BTreeMap::new();
        for (wanted, stack) in all.iter().zip(stacks) {
            let region = wanted.context.client.region().unwrap_or(&common.region);
            let account = wanted.account.as_ref().unwrap_or(&common.account);
            let refused = |error: drydock_kit::AwsError| wrong(Path::new(&wanted.file), error.message);
            let environment = match environments.entry((account, region)) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => {
                    let scope = Scope { region: region.to_owned(), account: account.clone() };
                    let mut deployment = Deployment::new(scope, now()).map_err(refused)?;
                    deployment.learn(outside);
                    entry.insert(Environment {
                        deployment,
                        stacks: Vec::new(),
                        files: BTreeMap::new(),
                        converted: BTreeMap::new(),
                    })
                }
            };
            for id in wanted.places.keys().filter(|path| !path.contains('/')) {
                environment
                    .converted
                    .extend(wanted.converted_from(id).map(|place| ((stack.name.clone(), id.clone()), place)));
            }
            environment.deployment.deploy(stack).map_err(refused)?;
            secrets::learn(environment.deployment.mask.values());
            environment.stacks.push(stack.clone());
            for outline in environment.deployment.stacks() {
                environment
                    .files
                    .entry(outline.name.clone())
                    .or_insert_with(|| wanted.file_with(&outline.body).to_owned());
            }
        }
        Ok(Self(environments.into_values().collect()))
    }

    /// By the stacks' names.
    fn logical_ids(&self) -> BTreeMap<String, BTreeSet<String>> {
        let stacks = self.0.iter().flat_map(|environment| environment.deployment.stacks());
        stacks.map(|stack| (stack.name.clone(), stack.resources.keys().cloned().collect())).collect()
    }

    /// The findings and the services of all stacks, with their files and lines.
    fn examine(&self) -> CheckResponse {
        let mut all = Vec::new();
        let mut coverage = Coverage::default();
        for environment in &self.0 {
            let (mut findings, mut services) = environment.deployment.examine();
            let in_findings =
                findings.iter_mut().flat_map(|finding| finding.resource.iter_mut().chain(&mut finding.affected));
            in_findings
                .chain(services.iter_mut().filter_map(|entry| entry.service.as_mut()))
                .for_each(|resource| environment.place(resource));
            all.append(&mut findings);
            coverage.services.append(&mut services);
        }
        let stacks = self.0.iter().flat_map(|environment| environment.deployment.stacks());
        let created: usize = stacks.map(|stack| stack.resources.len()).sum();
        CheckResponse {
            findings: all,
            examined_resources: u32::try_from(created).unwrap_or(u32::MAX),
            coverage: Some(coverage),
            ..CheckResponse::default()
        }
    }

    /// The first environment's account. `--stack` chooses among several.
    #[must_use]
    pub fn account(&self) -> Account<'_> {
        self.0[0].deployment.account()
    }

    /// The id that a resource has in [`Self::account`].
    #[must_use]
    pub fn physical_id(&self, logical_id: &str) -> Option<String> {
        let deployment = &self.0[0].deployment;
        deployment.physical_id(logical_id).or_else(|| deployment.rebuilt_id(logical_id)).map(str::to_owned)
    }

    /// A sentence about [`Self::account`], with logical ids in the place of generated ones.
    #[must_use]
    pub fn readable(&self, sentence: &str) -> String {
        Names::of(&self.0[0].deployment).readable(sentence)
    }
}
