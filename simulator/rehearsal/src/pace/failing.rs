//! How a task definition fails that has been tried before. Only tasks of the very same containers count: a new revision may be the
//! cure, whatever its image.

use drydock_engine::millis;
use drydock_model::reasons::StopReason;
use drydock_proto::ecs::{HealthStatus, TaskStopCode};

use super::memory::{Life, between, range};
use super::ready::{Readiness, readiness};
use super::{Play, exactly};
use crate::scenario::Image;

/// So many tasks must have failed alike: one may have been unlucky.
const FAILURES_MIN: usize = 2;

/// Puts the way in which all its tasks have failed into `entry`, and says so.
pub(super) fn learn(play: &Play<'_>, lives: &[Life<'_>], now_ms: u64, entry: &mut Image) -> Option<String> {
    // A standalone task is there to end.
    let ours = |life: &&Life<'_>| life.task.group().starts_with("service:") && play.is_of(life.definition);
    let lives: Vec<&Life<'_>> = lives.iter().filter(ours).collect();
    let (how, failed) = exits(&lives, now_ms, entry)
        .or_else(|| unhealthy(&lives, now_ms, entry))
        .or_else(|| no_start(&lives, entry))?;
    let (image, family) = (play.main.image(), play.definition.family());
    if !play.alone {
        return Some(format!("{image} in {family} {how}; this is ignored because another revision has the same image"));
    }
    *entry = failed;
    Some(format!("{image} in {family} {how}: it is assumed to do so again"))
}

/// How long those lived that have `failed`, where they are enough and no task has lived much longer.
fn lifetimes(lives: &[&Life<'_>], now_ms: u64, failed: impl Fn(&Life<'_>) -> bool) -> Option<Vec<u64>> {
    let lived =
        |life: &&Life<'_>| between(life.started(), millis(life.task.execution_stopped_at.as_ref()).or(Some(now_ms)));
    let times: Vec<u64> = lives.iter().filter(|life| failed(life)).filter_map(lived).collect();
    let longest = *times.iter().max()?;
    let is_outlived = lives.iter().filter_map(lived).any(|time| time > longest + longest / 2);
    (times.len() >= FAILURES_MIN && !is_outlived).then_some(times)
}

fn exits(lives: &[&Life<'_>], now_ms: u64, entry: &Image) -> Option<(String, Image)> {
    let exited = |life: &Life<'_>| life.task.stop_code() == TaskStopCode::EssentialContainerExited;
    let times = lifetimes(lives, now_ms, exited)?;
    let count = times.len();
    let codes = lives
        .iter()
        .filter(|life| exited(life))
        .flat_map(|life| &life.task.containers)
        .filter(|one| one.name == entry.container);
    let exit_code = codes.filter_map(|one| u8::try_from(one.exit_code?).ok()).next();
    let after = range(times)?;
    let how = format!("has exited by itself after {} ({count} tasks)", after.in_words());
    Some((how, Image { exits_after: Some(after), exit_code, ..entry.clone() }))
}

fn unhealthy(lives: &[&Life<'_>], now_ms: u64, entry: &Image) -> Option<(String, Image)> {
    let count = lifetimes(lives, now_ms, |life| life.was_unhealthy())?.len();
    if were_stopped_too_early(lives, entry) {
        return None;
    }
    let is_well = |life: &&Life<'_>| life.was_ready() || life.task.health_status() == HealthStatus::Healthy;
    let failed = Image {
        healthy_after: None,
        ready_after: None,
        ready_within: None,
        unhealthy_after: Some(exactly(0)),
        ..entry.clone()
    };
    (!lives.iter().any(is_well)).then(|| (format!("has failed its health checks ({count} tasks)"), failed))
}

/// Whether similar tasks have needed more time than any of these got, so that a longer grace period may cure them.
fn were_stopped_too_early(lives: &[&Life<'_>], entry: &Image) -> bool {
    let Some(needed) = entry.ready_after.as_ref().filter(|_| entry.ready_within.is_some()) else { return false };
    let mut failed = lives.iter().filter(|life| life.was_unhealthy());
    failed.all(|life| matches!(readiness(life), Some(Readiness::NotBefore(bound)) if bound <= needed.bounds().1.0))
}

fn no_start(lives: &[&Life<'_>], entry: &Image) -> Option<(String, Image)> {
    let reasons: Vec<&str> = lives
        .iter()
        .filter_map(|life| match StopReason::of(life.task.stopped_reason()) {
            StopReason::CannotStart(why) => Some(why),
            _ => None,
        })
        .collect();
    let failed = Image { start_error: Some((*reasons.first()?).to_owned()), ..entry.clone() };
    let never = reasons.len() >= FAILURES_MIN && !lives.iter().any(|life| life.has_started());
    never.then(|| (format!("has failed to start ({} tasks)", reasons.len()), failed))
}
