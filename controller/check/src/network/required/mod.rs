//! The connections that AWS makes or requires. These modules only say who connects to what, and the model judges each connection.

pub(super) mod agents;
pub(super) mod balancers;
pub(super) mod calls;
mod exits;
mod settings;
mod sign_in;
pub(super) mod start;

use super::callees::Callees;
use super::fault::{Fault, Faults, about};
use super::inventory::read_projects;
use super::model::{Destination, Model, Source};
use super::packets::Traffic;
use super::party::Interface;
use crate::{Consequence, Draft, FindingResource, Unreadable};

/// Connections that must work from each of the sources to each of the destinations.
#[derive(Clone)]
pub(crate) struct Requirement {
    pub(super) sources: Vec<Source>,
    pub(super) destinations: Vec<Destination>,
    pub(super) traffic: Traffic,
    /// A sentence that says who needs the connection, and why.
    reason: String,
    consequence: Consequence,
    symptom: String,
    /// AWS's message, if a task can't start without the connection.
    pub(super) stopped_reason: Option<String>,
    victims: Vec<FindingResource>,
    /// The ends of the link on the map.
    link: Option<[FindingResource; 2]>,
    /// Why the connection may not be needed after all.
    doubt: Option<&'static str>,
}

impl Requirement {
    /// `purpose` continues a sentence that starts with the victim.
    fn new(victim: &FindingResource, purpose: &str, consequence: Consequence, symptom: &str) -> Self {
        Self {
            sources: Vec::new(),
            destinations: Vec::new(),
            traffic: Traffic::HTTPS,
            reason: about(victim, purpose),
            consequence,
            symptom: symptom.to_owned(),
            stopped_reason: None,
            victims: vec![victim.clone()],
            link: None,
            doubt: None,
        }
    }

    fn between(self, senders: Vec<Interface>, destinations: impl IntoIterator<Item = Destination>) -> Self {
        Self {
            sources: senders.into_iter().map(Source::Interface).collect(),
            destinations: destinations.into_iter().collect(),
            ..self
        }
    }

    /// The faults of each pair of a source and a destination.
    fn outcomes(&self, model: Model<'_, '_>) -> Vec<Vec<Fault>> {
        let mut outcomes = Vec::new();
        for source in &self.sources {
            for destination in &self.destinations {
                let faults = model.faults(source, destination, self.traffic).into_iter();
                outcomes.push(faults.map(|fault| fault.doubted(self.doubt)).collect());
            }
        }
        outcomes
    }

    pub(super) fn faults(&self, model: Model<'_, '_>) -> Vec<Fault> {
        self.outcomes(model).into_iter().flatten().collect()
    }

    pub(super) fn always_fails(&self, model: Model<'_, '_>) -> bool {
        let outcomes = self.outcomes(model);
        !outcomes.is_empty()
            && outcomes.iter().all(|faults| faults.iter().any(Fault::always_blocks))
            && !model.account.is_being_deployed()
    }

    fn report(&self, fault: Fault, faults: &mut Faults) {
        let is_decided = fault.is_decided();
        let fault = fault.leading_to(self.consequence);
        faults.add(fault, |draft| {
            let draft = self.victims.iter().fold(draft, Draft::affects);
            if !is_decided {
                return draft;
            }
            let draft = draft.evidence(&self.reason).symptom(&self.symptom);
            self.link.iter().fold(draft, |draft, [source, target]| draft.breaks(source, target))
        });
    }
}

fn judge(model: Model<'_, '_>, requirements: impl IntoIterator<Item = Requirement>, faults: &mut Faults) {
    for requirement in requirements {
        for fault in requirement.faults(model) {
            requirement.report(fault, faults);
        }
    }
}

/// Among the connections with the worst consequence, the first gives a finding its symptom, so the order is that in which AWS would fail.
pub(super) fn examine(model: Model<'_, '_>, faults: &mut Faults) -> Result<(), Unreadable> {
    let placements = model.placements()?;
    settings::examine_refusals(model, &placements, faults)?;
    judge(model, agents::instances(model, &placements)?, faults);
    for placement in &placements {
        start::examine_unknowns(model, placement, faults);
        judge(model, start::requirements(model, placement), faults);
    }
    for placement in &placements {
        judge(model, agents::sidecars(model, placement), faults);
    }
    balancers::examine(model, &placements, faults)?;
    for project in read_projects(model.account)? {
        judge(model, agents::builds(model, &project), faults);
    }
    judge(model, agents::custom_resources(model)?, faults);
    judge(model, agents::rotations(model)?, faults);
    sign_in::examine(model, faults)?;
    let callees = Callees::new(model, &placements)?;
    settings::examine_zones(model, &placements, &callees, faults);
    calls::examine(model, &placements, &callees, faults)
}
