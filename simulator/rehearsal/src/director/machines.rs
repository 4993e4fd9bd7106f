//! What a rehearsal's script does to machines: they join, lose power, are drained, reclaimed and terminated.

use std::sync::Arc;

use drydock_model::status::InstanceStatus;
use drydock_proto::agent::Serves as AgentServes;
use drydock_proto::ecs::{
    ContainerInstanceStatus, DeregisterContainerInstanceRequest, UpdateContainerInstancesStateRequest,
};
use drydock_simulator::agent::{Agent, Kind as AgentKind};
use drydock_state::Command;
use drydock_state::row::InstanceRow;

use super::super::fleet::{price, room};
use super::super::scenario::{Event, Image, InstanceGroup, Reclaim, Serves, Which};
use super::super::script::{Act, NOTICE_MS};
use super::super::{CLUSTER, scope};
use super::Director;

impl Director<'_> {
    /// What an event does to machines that are there.
    pub(super) fn machines(&mut self, event: &Event) {
        let is_up = |this: &Self, place: usize| this.fleet.machines[place].is_up();
        let is_away = |this: &Self, place: usize| this.fleet.machines[place].away;
        if let Some(which) = event.lose.as_ref().filter(|which| which.agent_only) {
            let words = ("loses its agent", "no such instance has one now");
            self.each(
                which,
                words,
                |this, place| is_up(this, place) && !is_away(this, place),
                |this, place| {
                    this.fleet.machines[place].away = true;
                    this.crash(place, false);
                },
            );
        } else if let Some(which) = &event.lose {
            let words = ("loses power", "no such instance has any now");
            self.each(which, words, is_up, |this, place| this.power(place, false));
        }
        if let Some(which) = &event.restore {
            let words = ("starts again", "no such instance is without power now");
            let can = |this: &Self, place| !is_up(this, place) || is_away(this, place);
            self.each(which, words, can, |this, place| this.power(place, true));
        }
        if let Some(which) = &event.terminate {
            let words = ("is terminated", "there is no such instance now");
            self.each(which, words, |_, _| true, Self::terminate);
        }
        if let Some(which) = &event.drain {
            let words = ("is drained", "no such container instance is ACTIVE now");
            let can = |this: &Self, place| this.stands(place, InstanceStatus::Active);
            self.each(which, words, can, |this, place| this.drain(place, true));
        }
        if let Some(which) = &event.activate {
            let words = ("is activated", "no such container instance is DRAINING now");
            let can = |this: &Self, place| this.stands(place, InstanceStatus::Draining);
            self.each(which, words, can, |this, place| this.drain(place, false));
        }
    }

    /// Whether it is a container instance of that status.
    fn stands(&self, place: usize, status: InstanceStatus) -> bool {
        self.container_instance(place).is_some_and(|row| row.status == status)
    }

    /// What all machines of the rehearsal have in common.
    pub(super) fn agent_kind(&self) -> AgentKind {
        let stages = self.materials.images.iter().chain(&self.scenario.images).map(Image::stage).collect();
        AgentKind { stages, shares: true, ..AgentKind::default() }
    }

    pub(super) fn join(&mut self, group: &InstanceGroup) {
        let addresses = self.world.addresses.clone();
        let serves = match group.serves.unwrap_or(Serves::Ec2) {
            Serves::Ec2 => AgentServes::Ec2,
            Serves::Fargate => AgentServes::Fargate,
            Serves::Both => AgentServes::Unspecified,
        };
        let kind = AgentKind {
            instance_type: group.instance_type.clone(),
            attributes: group.attributes.clone(),
            serves,
            ..self.agent_kind()
        };
        let (world, zone) = (&mut self.world, group.zone.clone());
        let place = self.fleet.add(group, price(group, &self.scenario.prices), |name| {
            world.add_agent(Agent::new(name.to_owned(), zone, room(group), addresses).of_kind(kind))
        });
        self.power(place, true);
    }

    /// Does something to those that it can be done to; where there are `none`, it says so.
    fn each(
        &mut self,
        which: &Which,
        (what, none): (&str, &str),
        can: impl Fn(&Self, usize) -> bool,
        mut act: impl FnMut(&mut Self, usize),
    ) {
        let mut found = self.fleet.which(which);
        found.retain(|place| can(self, *place));
        if found.is_empty() {
            self.tell(None, format!("nothing {what}: {none}"));
        }
        for place in self.drawn(found, which.count) {
            let name = self.fleet.machines[place].name.clone();
            self.tell(None, format!("instance {name} {what}"));
            act(self, place);
        }
    }

    fn power(&mut self, place: usize, on: bool) {
        let now = self.world.now;
        let machine = &mut self.fleet.machines[place];
        let agent = machine.agent;
        machine.away = false;
        if on {
            machine.up(now);
            return self.world.start_agent(agent);
        }
        machine.down(now);
        self.crash(place, true);
    }

    /// An agent ends, and with a `whole` machine its containers.
    fn crash(&mut self, place: usize, whole: bool) {
        let agent = self.fleet.machines[place].agent;
        let conn = self.world.agents[agent].line.as_ref().map(|line| line.conn);
        self.world.agents[agent].crash(whole);
        if let Some(conn) = conn {
            self.world.hang_up(conn);
        }
    }

    /// What a machine is registered as. Hosts of Fargate's are no container instances.
    fn container_instance(&self, place: usize) -> Option<Arc<InstanceRow>> {
        let state = self.state();
        let cluster = state.cluster_by_name(state.scope_id(&scope())?, CLUSTER)?;
        let row = state.instance_by_token(cluster.id, &self.fleet.machines[place].name)?;
        row.is_container_instance().then(|| row.clone())
    }

    pub(super) fn terminate(&mut self, place: usize) {
        // One that has had its notice may have been terminated meanwhile.
        if self.fleet.machines[place].gone {
            return;
        }
        self.power(place, false);
        self.fleet.machines[place].gone = true;
        // Nobody can deregister a host of Fargate's: the control plane notices, as it does with one that is lost.
        let Some(row) = self.container_instance(place) else { return };
        let request = DeregisterContainerInstanceRequest {
            cluster: Some(CLUSTER.to_owned()),
            container_instance: Some(row.key.to_string()),
            force: Some(true),
        };
        self.ask_in_play(None, None, Command::DeregisterContainerInstance(request));
    }

    fn drain(&mut self, place: usize, away: bool) {
        let Some(row) = self.container_instance(place) else { return };
        let status = if away { ContainerInstanceStatus::Draining } else { ContainerInstanceStatus::Active };
        let request = UpdateContainerInstancesStateRequest {
            cluster: Some(CLUSTER.to_owned()),
            container_instances: vec![row.key.to_string()],
            status: Some(status.into()),
        };
        self.ask_in_play(None, None, Command::UpdateContainerInstancesState(request));
    }

    pub(super) fn reclaim(&mut self, reclaim: &Reclaim) {
        let found = self.fleet.reclaimable(reclaim);
        if found.is_empty() {
            self.tell(None, "nothing is reclaimed: there is no such Spot instance now");
        }
        let at = self.at().0;
        for place in self.drawn(found, reclaim.count) {
            let machine = &mut self.fleet.machines[place];
            machine.noticed = true;
            let (name, like) = (machine.name.clone(), machine.like.clone());
            self.script.put(at + NOTICE_MS, Act::Go(place));
            if let Some((after, like)) = reclaim.replaced_after.zip(like) {
                self.script.put(at + after.0, Act::Join(Box::new(like)));
            }
            self.tell(None, format!("instance {name} is reclaimed: two minutes of notice"));
            self.drain(place, true);
        }
    }
}
