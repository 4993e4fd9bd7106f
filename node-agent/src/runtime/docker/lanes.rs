//! Limits how many task networks are set up at once. Tasks that share too few processors all become ready late. In a queue, the last task
//! is ready at about the same time, and the other tasks are ready sooner.

use std::num::{NonZeroU16, NonZeroUsize};
use std::time::Duration;

use tokio::sync::{Mutex, Semaphore};

/// After this time, work continues outside its lane, so one stuck call to Docker doesn't hold up the other tasks.
const HELD_MAX: Duration = Duration::from_secs(3);

/// The queue of one agent.
#[derive(Debug)]
pub(crate) struct Lanes {
    free: Semaphore,
    /// Tasks without a load balancer wait here first, so at most one of them is ahead of a task that clients are waiting for.
    unhurried: Mutex<()>,
}

impl Lanes {
    /// Without a count, there is one lane for each processor.
    pub(crate) fn new(count: Option<NonZeroU16>) -> Self {
        let count = count.map(NonZeroUsize::from).or_else(|| std::thread::available_parallelism().ok());
        Self { free: Semaphore::new(count.map_or(1, NonZeroUsize::get)), unhurried: Mutex::new(()) }
    }

    /// Waits for a lane, and does the work in it.
    pub(crate) async fn run<T>(&self, has_load_balancer: bool, work: impl Future<Output = T>) -> T {
        let turn = if has_load_balancer { None } else { Some(self.unhurried.lock().await) };
        let lane = self.free.acquire().await;
        drop(turn);
        let mut work = std::pin::pin!(work);
        let finished = tokio::time::timeout(HELD_MAX, &mut work).await;
        drop(lane);
        match finished {
            Ok(result) => result,
            Err(_) => work.await,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use futures_util::future::join_all;
    use tokio::sync::Notify;

    use super::{Lanes, NonZeroU16};

    #[tokio::test(start_paused = true)]
    async fn tasks_take_turns_and_a_task_behind_a_load_balancer_skips_the_queue() {
        let (lanes, story) = (Lanes::new(NonZeroU16::new(1)), RefCell::new(String::new()));
        let set_up = async |name: char| {
            story.borrow_mut().push(name);
            tokio::task::yield_now().await;
            story.borrow_mut().push(name);
        };
        join_all("abcdW".chars().map(|name| lanes.run(name == 'W', set_up(name)))).await;
        assert_eq!(story.into_inner(), "aabbWWccdd");
    }

    #[tokio::test(start_paused = true)]
    async fn work_that_is_stuck_gives_up_its_lane_and_still_finishes() {
        let (lanes, unstuck) = (Lanes::new(NonZeroU16::new(1)), Notify::new());
        let both = async {
            tokio::join!(biased; lanes.run(false, unstuck.notified()), lanes.run(false, async { unstuck.notify_one() }))
        };
        assert!(tokio::time::timeout(super::HELD_MAX * 2, both).await.is_ok());
    }
}
