//! Checks a project against its earlier version. Root modules are applied twice to one state, and templates are updated in memory.

use std::cell::RefCell;
use std::path::PathBuf;
use std::rc::Rc;

use drydock_check::change::{Change, is_undecided};
use drydock_client::failure::Failure;
use drydock_project::init::Exporters;
use drydock_project::plan::{Account, Part, Plan, Stack};
use drydock_proto::control::CheckResponse;

use super::{Examination, Files, Stacks, add, examine_modules};
use crate::Site;
use crate::earlier::Base;
use crate::in_memory::{self, Transition, Version};

/// The earlier version of a project.
pub(super) struct Earlier {
    base: Base,
    /// Or else the reason why there is none.
    plan: Result<Plan, String>,
}

impl Earlier {
    pub(super) fn prepare(base: Base, files: Files<'_>, current: &Plan, exporters: Exporters) -> Result<Self, Failure> {
        let paths: Result<Vec<PathBuf>, String> = files.paths().iter().map(|path| base.counterpart(path)).collect();
        if let (Files::Assembly(_), Err(reason)) = (files, &paths) {
            let advice = "Give the app's folder as a path, so that both versions are synthesized";
            return Err(Failure::Usage(format!("{reason}. {advice}")));
        }
        let plan =
            paths.and_then(|paths| files.find(&paths, exporters).map_err(|error| base.readable(&error.to_string())));
        let plan = plan.and_then(|mut plan| {
            pair(&mut plan.parts, &current.parts);
            // An update happens in one account and one region.
            plan.account.id.clone_from(&current.account.id);
            plan.account.region.clone_from(&current.account.region);
            if plan.parts.is_empty() { Err(format!("{} has other stacks", base.name)) } else { Ok(plan) }
        });
        Ok(Self { base, plan })
    }

    pub(super) fn parts(&self) -> &[Part] {
        self.plan.as_ref().map_or(&[], |plan| &plan.parts)
    }
}

fn is_module(part: &Part) -> bool {
    matches!(part.stack, Stack::Terraform(_))
}

/// Keeps the earlier stacks that the change updates. Deploying a project never deletes a stack that it no longer has.
fn pair(earlier: &mut Vec<Part>, current: &[Part]) {
    // A project's only stack has no name of its own, and `--stack` names the last one.
    if let Some((old, new)) = earlier.last_mut().zip(current.last())
        && current.iter().all(|part| part.name != old.name)
        && (old.name.is_none() || new.name.is_none())
    {
        old.name.clone_from(&new.name);
    }
    earlier.retain(|old| current.iter().any(|new| new.name == old.name && is_module(new) == is_module(old)));
}

impl Examination<'_> {
    pub(super) async fn examine_change(
        &self,
        earlier: &Earlier,
        stacks: &Stacks,
        site: Site,
    ) -> Result<CheckResponse, Failure> {
        let base = &earlier.base;
        let mut transition = Transition::default();
        let old = match &earlier.plan {
            Ok(plan) => {
                let deployed = Box::pin(self.deploy_earlier(plan, base, &site, &mut transition)).await;
                deployed.map_err(|error| base.readable(&error.to_string()))
            }
            Err(reason) => Err(reason.clone()),
        };
        let is_deployed = old.is_ok();
        let old = old.inspect_err(|reason| transition.skip(&self.plan.name, reason)).unwrap_or_default();

        if !old.modules.is_empty() {
            site.context.screen.note("Updating to the new version.");
        }
        let change = Rc::new(RefCell::new(Change::default()));
        let site = Site { change: is_deployed.then(|| change.clone()), ..site };
        let mut response = Box::pin(examine_modules(&stacks.modules, &site)).await?;
        transition.change.append(change.take());
        if !stacks.templates.is_empty() {
            let Account { id, region, .. } = &self.plan.account;
            let versions = [&old, stacks].map(|one| Version { stacks: &one.templates, outside: &one.outside });
            add(
                &mut response,
                in_memory::examine_change(versions, id.as_deref(), region.as_deref(), base, &mut transition)?,
            );
        }
        transition.conclude(&base.name, &mut response);
        Ok(response)
    }

    /// Applies the earlier root modules, and reads the earlier templates.
    async fn deploy_earlier(
        &self,
        plan: &Plan,
        base: &Base,
        current: &Site,
        transition: &mut Transition,
    ) -> Result<Stacks, Failure> {
        if plan.parts.iter().any(|part| matches!(part.stack, Stack::Terraform(_) | Stack::Cdk(_))) {
            current.context.screen.note(&format!("Deploying the earlier version, {}.", base.name));
        }
        let site = Site { change: Some(Rc::default()), ..self.site(current.context.clone(), plan) };
        // The templates that were generated for the new version must stay as they are.
        let for_templates = Site { state_folder: site.state_folder.join("earlier"), ..site.clone() };
        let mut stacks = Stacks::read(plan, &for_templates).await?;
        // A file of parameters can be part of the change. One that the earlier version lacks is the user's own.
        self.inputs
            .give_from(&mut stacks.templates, &|file| base.counterpart(file).unwrap_or_else(|_| file.to_owned()))?;
        let mut response = Box::pin(examine_modules(&stacks.modules, &site)).await?;
        transition.earlier.append(&mut response.findings);
        // Of the first run, only the news that it has stopped halfway matters.
        let findings = site.change.iter().flat_map(|change| change.take().findings);
        transition.change.findings.extend(findings.filter(is_undecided));
        Ok(stacks)
    }
}

#[cfg(test)]
mod tests {
    use drydock_project::plan::{CloudFormation, Terraform};

    use super::*;

    #[test]
    fn an_earlier_stack_is_kept_only_if_the_change_updates_it() {
        let parts = |names: &[&str]| -> Vec<Part> {
            let part = |name: &&str| Part {
                name: Some((*name).to_owned()).filter(|name| !name.is_empty()),
                stack: match *name {
                    "template" => Stack::CloudFormation(CloudFormation::default()),
                    _ => Stack::Terraform(Terraform::default()),
                },
            };
            names.iter().map(part).collect()
        };
        for (earlier, current, expected) in [
            (&["network", "old", "app"][..], &["network", "app", "new"][..], &["network", "app"][..]),
            (&[""], &["network", "app"], &["app"]),
            (&["network", "app"], &[""], &[""]),
            (&["old"], &["new"], &[]),
            (&[""], &["template"], &[]),
        ] {
            let mut kept = parts(earlier);
            pair(&mut kept, &parts(current));
            assert_eq!(kept, parts(expected), "{earlier:?} to {current:?}");
        }
    }
}
