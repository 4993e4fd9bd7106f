//! Why requests would fail, and which setting saves them.

use drydock_rehearsal::facts::{Facts, Losses};
use drydock_rehearsal::{DEREGISTRATION_DELAY, Failure};

use super::causes::{Cause, Kind, maximum_with_room, with_margin};
use crate::numbers::seconds;

/// ELB's longest deregistration delay, in seconds.
const DELAY_MAX: u64 = 3_600;

/// `is_planned` says that the scheduler stopped the tasks, rather than a crash or the loss of a machine.
pub(super) fn cause(failure: Failure, losses: &Losses, facts: &Facts, is_planned: bool) -> Cause {
    match failure {
        Failure::Cut => short_delay(losses, facts),
        Failure::Killed => {
            let clause = format!("{}, but stopTimeout is {}", duration(losses), seconds(losses.allowance));
            let timeout = with_margin(losses.longest_request);
            Cause::new(Kind::StopTimeout, clause).fix(format!("set stopTimeout to at least {timeout}"))
        }
        Failure::NoTask | Failure::NotReady => {
            let outage = format!("no task responds for {}", seconds(losses.outage));
            if is_planned && facts.minimum_percent == 0 {
                no_minimum(&outage, facts)
            } else if is_planned && !losses.failed.contains_key(&Failure::NoTask) {
                Cause::new(Kind::Outage, format!("{outage}, because the old tasks stop before the new ones are ready"))
                    .fix("give the container a healthCheck")
            } else {
                Cause::new(Kind::Outage, outage)
            }
        }
        Failure::Gone => Cause::new(Kind::LostTasks, "their tasks have exited or lost their machine"),
        Failure::Error => Cause::new(Kind::Errors, "the application answers with errors"),
        Failure::TooMany => Cause::new(Kind::Overload, "the tasks get more load than they can take")
            .fix("raise desiredCount or minimumHealthyPercent, or scale out sooner"),
    }
}

/// An outage that `minimumHealthyPercent` allows. The fix needs no more capacity than today's settings, if there is such a fix.
pub(super) fn no_minimum(outage: &str, facts: &Facts) -> Cause {
    let cause = Cause::new(Kind::Percentages, format!("{outage}, because minimumHealthyPercent is 0"));
    if facts.desired > 1 {
        cause.fix("set minimumHealthyPercent to 50").flags("--minimum-healthy-percent 50")
    } else if facts.maximum_percent >= maximum_with_room(facts) {
        cause.fix("set minimumHealthyPercent to 100").flags("--minimum-healthy-percent 100")
    } else {
        cause
            .fix("set minimumHealthyPercent to 100 and maximumPercent to 200")
            .flags("--minimum-healthy-percent 100 --maximum-percent 200")
    }
}

fn duration(losses: &Losses) -> String {
    let verb = if losses.is_duration_assumed { "are assumed to take" } else { "take up to" };
    format!("requests {verb} {}", seconds(losses.longest_request))
}

fn short_delay(losses: &Losses, facts: &Facts) -> Cause {
    let is_shortened = facts.waits_divisor > 1;
    let remark = if is_shortened { format!(" (--fast divides it by {})", facts.waits_divisor) } else { String::new() };
    let clause = if losses.is_duration_assumed {
        format!("a deregistration delay of {} cuts off any request in flight", seconds(losses.allowance))
    } else {
        format!("{}, but the deregistration delay is {}{remark}", duration(losses), seconds(losses.allowance))
    };
    let cause = Cause::new(Kind::DeregistrationDelay, clause);
    if losses.longest_request.0 * facts.waits_divisor > DELAY_MAX * 1_000 {
        return cause.fix(format!("shorten the requests, because {DEREGISTRATION_DELAY} can't exceed {DELAY_MAX}"));
    }
    let delay = (with_margin(losses.longest_request) * facts.waits_divisor).min(DELAY_MAX);
    cause
        .fix(format!("set {DEREGISTRATION_DELAY} to at least {delay}"))
        .flags(format!("--deregistration-delay {delay}"))
}
