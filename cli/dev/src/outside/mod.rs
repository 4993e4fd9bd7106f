//! Gives the cluster a project's policy for other machines, and tells the user what is held, which outside hosts are configured, and
//! where the user's credentials are used.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use drydock_client::client::Kind;
use drydock_client::failure::Failure;
use drydock_explain::findings::printable;
use drydock_explain::warnings;
use drydock_model::aws_hosts;
use drydock_proto::control::{
    DescribeOutsideRequest, DescribeOutsideResponse, OutsideMention, PutOutsidePolicyRequest, RegistryLogin,
};
use drydock_stacks::docker_settings;

use super::session::Session;

/// The least time between two looks. Each look has all agents inspect their containers.
const LOOK_PAUSE: Duration = Duration::from_secs(10);
const REGISTRY_SWITCH: &str = "`outside.registry_logins: false` in drydock.yaml turns this off.";

/// What is remembered between two looks.
#[derive(Default)]
pub(super) struct Notices {
    printed: RefCell<BTreeSet<String>>,
    last_look: Cell<Option<Instant>>,
}

fn say_once(session: &Session, line: &str) {
    if session.notices.printed.borrow_mut().insert(line.to_owned()) {
        session.say(&printable(line));
    }
}

/// Must precede all builds and deployments of a plan.
pub(super) async fn enforce(session: &Session) -> Result<(), Failure> {
    let plan = session.plan();
    let policy = &plan.outside.policy;
    // The hold begins when the cluster has the project.
    let project = session.record.update(|_| {}).await?.name;
    let request = PutOutsidePolicyRequest { project, policy: Some(policy.clone()) };
    session.context.client.ask(Kind::Idempotent, request).await?;
    if session.docker.is_none() {
        return Ok(());
    }
    // Docker's command doesn't say which logins it uses, so this is announced beforehand.
    if !policy.withholds_registry_logins && docker_settings::has_logins() {
        say_once(session, &format!("note: builds and pulls may use your Docker logins. {REGISTRY_SWITCH}"));
    }
    for image in &plan.images {
        if !image.settings.ssh.is_empty() {
            say_once(session, &format!("note: the build of {} gets your SSH keys, because it sets `ssh`.", image.name));
        }
    }
    Ok(())
}

/// Prints new holds and logins. If the cluster is too busy to answer, a later look or the review makes up for it.
pub(super) async fn look(session: &Session) {
    let last_look = &session.notices.last_look;
    if last_look.get().is_some_and(|time| time.elapsed() < LOOK_PAUSE) {
        return;
    }
    last_look.set(Some(Instant::now()));
    drop(show(session, DescribeOutsideRequest { with_mentions: false }).await);
}

/// Also names the configured hosts. Before a deployment has ended, the stack's own names would look like outside hosts.
pub(super) async fn review(session: &Session) {
    if let Err(failure) = show(session, DescribeOutsideRequest { with_mentions: true }).await {
        session.say(&format!("warning: the stack's connections to other machines can't be listed: {failure}"));
    }
}

async fn show(session: &Session, request: DescribeOutsideRequest) -> Result<(), Failure> {
    let mut response = session.context.client.ask(Kind::Read, request).await?;
    if response.withholds_registry_logins {
        // Agents remember earlier pulls, which would make the setting look ineffective.
        response.logins.clear();
    }
    lines(&response).iter().for_each(|line| say_once(session, line));
    Ok(())
}

fn lines(response: &DescribeOutsideResponse) -> Vec<String> {
    let mut lines: Vec<String> = response.held.iter().map(|held| format!("note: {}", warnings::held(held))).collect();
    lines.extend((response.held_mail > 0).then(|| format!("note: {}", warnings::HELD_MAIL)));
    let mut places_by_host = BTreeMap::<&str, BTreeSet<String>>::new();
    for OutsideMention { host, owner, setting } in &response.mentions {
        places_by_host.entry(host).or_default().insert(format!("{owner} ({setting})"));
    }
    for (host, places) in places_by_host {
        let places = Vec::from_iter(places).join(", ");
        let fate = if aws_hosts::is_aws(host) {
            "It is one of AWS's own hosts, which resolve only if `outside.allow` names them."
        } else {
            "These connections aren't held."
        };
        lines.push(format!("warning: the outside host {host} is configured for {places}. {fate}"));
    }
    for RegistryLogin { registry, source } in &response.logins {
        lines.push(format!(
            "note: a pull from {registry} has used your credentials, through {source}. {REGISTRY_SWITCH}"
        ));
    }
    lines
}
