//! Carries out what one session with one agent decides: receives, steps, sends, reads, proposes. While an answer is awaited
//! the agent's messages stay in the stream, so that its flow control holds the agent back.

use std::collections::VecDeque;
use std::sync::Arc;

use drydock_access::{Change, MemberRow};
use drydock_leader::session::{Act, CALLER, End, Input, Place, Session};
use drydock_model::arn::short_name;
use drydock_proto::agent::controller_message::Message;
use drydock_proto::agent::{
    AgentMessage, ControllerMessage, Controllers, Redirect, Refused, agent_message, controller_message,
};
use drydock_service_io::host::caller::{Caller, Rights};
use drydock_service_io::host::view::Version;
use drydock_state::InstanceKey;
use tokio::sync::watch;
use tonic::{Status, Streaming};

use super::registry::{Down, Registered};
use crate::core::Core;
use crate::leader::{Leader, fate_of};
use crate::limits::SESSION_STALL_MAX;
use crate::membership::migration;

const OTHER_INSTANCE: &str = "its certificate belongs to another container instance";

/// Holds a session until it ends. The caller runs it as a task of the leader's scope.
pub(crate) async fn run(
    core: Arc<Core>,
    leader: Arc<Leader>,
    caller: Caller,
    mut up: Streaming<AgentMessage>,
    down: Down,
) {
    let cancelled = leader.cancel.clone();
    let session = Session::new(core.scope.clone(), leader.now());
    let mut held = OpenSession {
        core: Arc::clone(&core),
        leader,
        down: down.clone(),
        caller,
        session,
        place: None,
        measures_usage: false,
        samples_containers: false,
        observes: false,
    };
    let end = tokio::select! {
        end = held.hold(&mut up) => end,
        () = cancelled.cancelled() => End::NotLeader,
    };
    held.place.iter().for_each(|place| held.leader.usages.leave(place.key, place.number));
    held.place.iter().for_each(|place| held.leader.samplers.leave(place.key, place.number));
    held.place.iter().for_each(|place| held.leader.observers.leave(place.key, place.number));
    drop(held);
    tracing::debug!(reason = %end, "a session ends");
    let text = end.to_string();
    let last = match end {
        End::NotLeader => Ok(Message::Redirect(redirect(&core))),
        End::Refused(reason) => {
            tracing::info!(reason, "an agent was refused");
            Ok(Message::Refused(Refused { reason, deregistered: false }))
        }
        End::Deregistered(_) => {
            tracing::info!(reason = text, "an agent was refused");
            Ok(Message::Refused(Refused { reason: text, deregistered: true }))
        }
        End::Malformed(_) => Err(Status::invalid_argument(text)),
        End::Silent => Err(Status::deadline_exceeded(text)),
        End::Overloaded(_) => Err(Status::resource_exhausted(text)),
        End::Unknown(_) => Err(Status::unknown(text)),
        End::Stalled | End::Replaced => Err(Status::aborted(text)),
        End::Closed => return,
    };
    // The agent may be gone already.
    let _ = down.try_send(last.map(|message| ControllerMessage { message: Some(message) }));
}

/// Where an agent finds the leader.
pub(crate) fn redirect(core: &Core) -> Redirect {
    let members = core.directory.now();
    let leader = core.leaderships.now().leader.filter(|leader| *leader != core.me);
    let leader_address =
        leader.and_then(|id| members.by_id.get(&id)).map(|m| m.api_address.clone()).unwrap_or_default();
    Redirect { leader_address, controllers: Some(Controllers { addresses: members.api_addresses() }) }
}

/// A session under way.
struct OpenSession {
    core: Arc<Core>,
    leader: Arc<Leader>,
    down: Down,
    caller: Caller,
    session: Session,
    place: Option<Registered>,
    /// As its hello has said.
    measures_usage: bool,
    samples_containers: bool,
    observes: bool,
}

impl OpenSession {
    async fn hold(&mut self, up: &mut Streaming<AgentMessage>) -> End {
        let mut members = self.core.directory.subscribe();
        loop {
            let input = match self.next(up, &mut members).await {
                Ok(input) => input,
                Err(end) => return end,
            };
            if let Input::Message(message) = &input {
                if let Some(agent_message::Message::Hello(hello)) = &message.message
                    && migration::is_too_old(&hello.agent_version)
                {
                    return End::Refused(format!("its agent {}", migration::advice()));
                }
                if self.is_foreign_hello(message) {
                    return End::Refused(OTHER_INSTANCE.to_owned());
                }
                self.heard(message);
            }
            if let Err(end) = self.take(input).await {
                return end;
            }
        }
    }

    /// What happens next.
    async fn next<T>(&self, up: &mut Streaming<AgentMessage>, members: &mut watch::Receiver<T>) -> Result<Input, End> {
        let (woken, ended) = (
            async {
                match &self.place {
                    Some(place) => place.wake.notified().await,
                    None => std::future::pending().await,
                }
            },
            async {
                match &self.place {
                    Some(place) => place.end.cancelled().await,
                    None => std::future::pending().await,
                }
            },
        );
        tokio::select! {
            () = ended => Err(End::Replaced),
            () = woken => Ok(Input::Changed),
            _ = members.changed() => Ok(Input::Controllers(self.core.directory.now().api_addresses())),
            () = self.leader.wait_until(self.session.deadline()) => Ok(Input::Tick),
            message = up.message() => {
                let message = message.map_err(|_| End::Closed)?.ok_or(End::Closed)?;
                Ok(Input::Message(Box::new(message)))
            }
        }
    }

    fn heard(&mut self, message: &AgentMessage) {
        let figures = &self.core.metrics.agents;
        if let Some(place) = &self.place {
            figures.heartbeats_missed.inc_by(u64::from(place.heard(self.leader.now())));
        }
        match &message.message {
            Some(agent_message::Message::Hello(hello)) => {
                (self.measures_usage, self.samples_containers) = (hello.measures_usage, hello.samples_containers);
                self.observes = hello.observes;
            }
            Some(agent_message::Message::Observations(response)) => {
                if let Some(place) = &self.place {
                    self.leader.observers.note(&self.core.view.now().state, place.key, response.clone());
                }
            }
            Some(agent_message::Message::ContainerSamples(sampled)) if self.place.is_some() => {
                self.leader.samplers.note(&sampled.samples)
            }
            Some(agent_message::Message::Usage(usage)) => {
                self.place.iter().for_each(|place| self.leader.usages.note(place.key, *usage));
            }
            Some(agent_message::Message::Heartbeat(_)) => drop(figures.heartbeats.inc()),
            Some(agent_message::Message::Reports(reports)) => {
                figures.reports.inc_by(u64::try_from(reports.reports.len()).unwrap_or(u64::MAX));
            }
            _ => {}
        }
    }

    /// Steps the session and carries out what it wants, until it awaits no answer.
    async fn take(&mut self, input: Input) -> Result<(), End> {
        let mut inputs: VecDeque<(Input, Option<Arc<Version>>)> = VecDeque::from([(input, None)]);
        while let Some((input, version)) = inputs.pop_front() {
            let version = version.unwrap_or_else(|| self.core.view.now());
            for act in self.session.step(input, &version.state, self.leader.now()) {
                match act {
                    Act::Send(mut message) => {
                        complete_tasks(&self.core, &version, &mut message);
                        self.tell(message).await?;
                    }
                    Act::Report(waiting) => self.leader.reports.add(waiting, self.leader.now()),
                    Act::Read => inputs.push_back(match self.core.read_strong().await {
                        Ok(version) => (Input::Confirmed(Ok(())), Some(version)),
                        Err(error) => (Input::Confirmed(Err(fate_of(Err(error)))), None),
                    }),
                    Act::Propose(command) => {
                        let stamp = self.core.stamp(self.leader.term);
                        let caller = Caller::named(self.session.scope().clone(), CALLER.to_owned());
                        let proposed = self.core.propose_for(stamp, caller, command).await;
                        inputs.push_back((Input::Settled(fate_of(proposed)), None));
                    }
                    Act::Join(key) => {
                        self.bind(key).await?;
                        inputs.push_back((Input::Joined(self.join(key)), None));
                    }
                    Act::End(end) => return Err(end),
                }
            }
        }
        Ok(())
    }

    /// An agent with a certificate speaks only for its own instance, in that instance's cluster.
    fn is_foreign_hello(&self, message: &AgentMessage) -> bool {
        let (Rights::Agent(_, member), Some(agent_message::Message::Hello(hello))) =
            (&self.caller.rights, &message.message)
        else {
            return false;
        };
        let state = &self.core.view.now().state;
        let cluster = member.instance_key().and_then(|key| state.cluster(key.cluster));
        hello.instance_token != member.instance_token
            || cluster.is_some_and(|cluster| *cluster.name != *short_name(&hello.cluster))
    }

    /// Ties a certificate to the instance at the agent's first session, before the agent gets any task.
    async fn bind(&self, key: InstanceKey) -> Result<(), End> {
        let Rights::Agent(id, member) = &self.caller.rights else { return Ok(()) };
        if member.instance_key().is_none() {
            self.core.change_access(&self.caller, Change::Bind(id.clone())).await.map_err(|_| End::NotLeader)?;
        }
        let bound =
            MemberRow::of(&self.core.view.now().state, &self.caller.principal).and_then(|row| row.instance_key());
        if bound == Some(key) { Ok(()) } else { Err(End::Refused(OTHER_INSTANCE.to_owned())) }
    }

    fn join(&mut self, key: InstanceKey) -> Option<Place> {
        let disconnect_ms = self.core.view.now().state.settings().instance_disconnect_after_ms;
        let place = self.leader.sessions.register(key, self.down.clone(), disconnect_ms, self.leader.now())?;
        self.core.metrics.agents.sessions_opened.inc();
        let (number, heartbeat_ms) = (place.number, place.heartbeat_ms);
        self.place = Some(place);
        let members = self.core.directory.now();
        let aws_url_for_tasks = self.core.aws_url.clone().filter(|_| self.core.hands_on).unwrap_or_default();
        let is_default = self.core.settings.gives_aws_endpoint(&self.core.view.now().state);
        let default_aws_url = self.core.aws_url.clone().filter(|_| is_default).unwrap_or_default();
        if self.measures_usage {
            self.leader.usages.join(key, number);
        }
        if self.observes {
            self.leader.observers.join(key, number);
        }
        if self.samples_containers {
            self.leader.samplers.join(key, number);
        }
        let (controllers, membership) = (members.api_addresses(), members.mark());
        Some(Place { number, heartbeat_ms, controllers, membership, aws_url_for_tasks, default_aws_url })
    }

    /// Queues a message; waits for a slow agent up to [`SESSION_STALL_MAX`].
    async fn tell(&self, message: Message) -> Result<(), End> {
        match &message {
            Message::Manifest(part) if !part.more => drop(self.core.metrics.agents.manifests.inc()),
            Message::Delta(_) => drop(self.core.metrics.agents.deltas.inc()),
            _ => {}
        }
        let sent = self.down.send(Ok(ControllerMessage { message: Some(message) }));
        match tokio::time::timeout(SESSION_STALL_MAX, sent).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) => Err(End::Closed),
            Err(_) => Err(End::Stalled),
        }
    }
}

/// Adds what the state can't tell an agent, because it comes from the crates above it.
fn complete_tasks(core: &Core, version: &Version, message: &mut controller_message::Message) {
    let assignments = match message {
        controller_message::Message::Manifest(manifest) => &mut manifest.tasks,
        controller_message::Message::Delta(delta) => &mut delta.upserts,
        _ => return,
    };
    core.services.like_aws.restrict_tasks(&version.state, assignments);
    drydock_access::local_projects::adapt_tasks(&version.state, assignments);
    drydock_access::outside::hold_aws_calls(&version.state, assignments);
    drydock_service_io::edges::frontends::add_root_certificate(core, &version.state, assignments);
}
