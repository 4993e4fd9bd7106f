//! Limits how many task networks are set up at once. Tasks that share too few processors all become ready late. In a queue, the last task
//! is ready at about the same time, and the other tasks are ready sooner.

use std::num::{NonZeroU16, NonZeroUsize};

use tokio::sync::{Mutex, Semaphore, SemaphorePermit};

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

    /// Waits for a lane, which is held until the permit is dropped.
    pub(crate) async fn enter(&self, has_load_balancer: bool) -> Option<SemaphorePermit<'_>> {
        let _turn = if has_load_balancer { None } else { Some(self.unhurried.lock().await) };
        self.free.acquire().await.ok()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use futures_util::future::join_all;

    use super::{Lanes, NonZeroU16};

    #[tokio::test]
    async fn tasks_take_turns_and_a_task_behind_a_load_balancer_skips_the_queue() {
        let (lanes, story) = (Lanes::new(NonZeroU16::new(1)), RefCell::new(String::new()));
        let set_up = async |name: char| {
            let _lane = lanes.enter(name == 'W').await;
            story.borrow_mut().push(name);
            tokio::task::yield_now().await;
            story.borrow_mut().push(name);
        };
        join_all("abcdW".chars().map(|name| set_up(name))).await;
        assert_eq!(story.into_inner(), "aabbWWccdd");
    }
}
