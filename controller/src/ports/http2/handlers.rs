//! Runs the handlers of brief requests in their connection's task, and all others in tasks of their own.
//!
//! A write computes little and mostly waits for its batch. In a task of its own, it would move between threads and contend for its
//! connection's lock. Here one wake-up serves all of a connection's writes in a batch, and their responses share a system call.

use std::future::poll_fn;
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::task::AtomicWaker;
use futures_util::{FutureExt as _, StreamExt as _};
use hyper::rt::Executor;

/// The passes over a connection and its handlers after which other tasks get their turn.
const PASSES_MAX: usize = 4;

type Handler = BoxFuture<'static, ()>;

/// The executor of one connection. The connection's limit on streams bounds the number of handlers.
#[derive(Clone, Default)]
pub(super) struct Handlers(Arc<Shared>);

#[derive(Default)]
struct Shared {
    is_next_brief: AtomicBool,
    /// The brief handlers that the connection has started during its current poll.
    started: Mutex<Vec<Handler>>,
}

impl<F: Future<Output = ()> + Send + 'static> Executor<F> for Handlers {
    fn execute(&self, handler: F) {
        if self.0.is_next_brief.swap(false, Ordering::Relaxed) {
            // A panic resets only its own stream, as it does in a task.
            self.started().push(Box::pin(AssertUnwindSafe(handler).catch_unwind().map(drop)));
        } else {
            tokio::spawn(handler);
        }
    }
}

impl Handlers {
    /// hyper shows a request only to the service, and then passes its handler to the executor. So the service must call this.
    pub(super) fn set_next_is_brief(&self, is_brief: bool) {
        self.0.is_next_brief.store(is_brief, Ordering::Relaxed);
    }

    fn started(&self) -> MutexGuard<'_, Vec<Handler>> {
        self.0.started.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs the connection and its brief handlers. Those that remain at its end are dropped, because their client has left.
    pub(super) async fn run_beside<C: Future>(self, mut connection: Pin<&mut C>) -> C::Output {
        let mut running = FuturesUnordered::<Handler>::new();
        let wakeups = Arc::new(Wakeups::default());
        let waker = Waker::from(Arc::clone(&wakeups));
        poll_fn(move |task| {
            let context = &mut Context::from_waker(&waker);
            let mut has_handlers = !running.is_empty();
            wakeups.hold(task.waker());
            for _ in 0..PASSES_MAX {
                wakeups.is_woken.store(false, Ordering::SeqCst);
                while running.poll_next_unpin(context) == Poll::Ready(Some(())) {}
                let ended = connection.as_mut().poll(context);
                // Even at the end: a handler holds a clone of this executor, so one that stayed there would never be freed.
                for handler in self.started().drain(..) {
                    running.push(handler);
                    has_handlers = true;
                    waker.wake_by_ref();
                }
                if ended.is_ready() {
                    return ended;
                }
                // A connection without brief handlers wakes itself only to let other tasks run first.
                if !has_handlers || !wakeups.is_woken.load(Ordering::SeqCst) {
                    break;
                }
            }
            wakeups.release();
            Poll::Pending
        })
        .await
    }
}

/// Holds back the wake-ups that a connection and its handlers send each other. Tokio would rouse another thread for each of them.
#[derive(Default)]
struct Wakeups {
    task: AtomicWaker,
    is_held: AtomicBool,
    is_woken: AtomicBool,
}

impl Wakeups {
    fn hold(&self, task: &Waker) {
        self.is_held.store(true, Ordering::SeqCst);
        self.task.register(task);
    }

    /// This and `wake_by_ref` each write one flag and then read the other, so at least one of them wakes the task.
    fn release(&self) {
        self.is_held.store(false, Ordering::SeqCst);
        if self.is_woken.load(Ordering::SeqCst) {
            self.task.wake();
        }
    }
}

impl Wake for Wakeups {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        self.is_woken.store(true, Ordering::SeqCst);
        if !self.is_held.load(Ordering::SeqCst) {
            self.task.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use std::future::pending;
    use std::pin::pin;

    use tokio::sync::oneshot;

    use super::*;

    fn start_brief(handlers: &Handlers, handler: impl Future<Output = ()> + Send + 'static) {
        handlers.set_next_is_brief(true);
        handlers.execute(handler);
    }

    #[test]
    fn a_brief_handler_survives_a_neighbours_panic_and_wakes_the_task_only_for_its_outcome() {
        let handlers = Handlers::default();
        let (commit, committed) = oneshot::channel();
        let (respond, response) = oneshot::channel();
        let connection = pin!(async {
            start_brief(&handlers, async { panic!("planted") });
            start_brief(&handlers, async { respond.send(committed.await.unwrap()).unwrap() });
            response.await.unwrap()
        });
        let mut serving = pin!(handlers.clone().run_beside(connection));
        let task = Arc::new(Wakeups::default());
        let waker = Waker::from(Arc::clone(&task));
        assert_eq!(serving.as_mut().poll(&mut Context::from_waker(&waker)), Poll::Pending);
        assert!(!task.is_woken.load(Ordering::SeqCst));
        commit.send(7).unwrap();
        assert!(task.is_woken.load(Ordering::SeqCst));
        assert_eq!(serving.now_or_never(), Some(7));
    }

    #[test]
    fn a_busy_connection_yields_and_is_woken_again() {
        for (handler_count, expected_polls) in [(0, 1), (1, PASSES_MAX)] {
            let handlers = Handlers::default();
            (0..handler_count).for_each(|_| start_brief(&handlers, pending()));
            let mut polls = 0;
            let connection = poll_fn(|context| {
                polls += 1;
                context.waker().wake_by_ref();
                Poll::<()>::Pending
            });
            let task = Arc::new(Wakeups::default());
            let waker = Waker::from(Arc::clone(&task));
            assert!(pin!(handlers.run_beside(pin!(connection))).poll(&mut Context::from_waker(&waker)).is_pending());
            assert!(task.is_woken.load(Ordering::SeqCst));
            assert_eq!(polls, expected_polls);
        }
    }

    #[tokio::test]
    async fn only_brief_handlers_end_with_their_connection() {
        let handlers = Handlers::default();
        let (brief_sender, mut brief_receiver) = oneshot::channel();
        let (long_sender, long_receiver) = oneshot::channel();
        let connection = pin!(async {
            start_brief(&handlers, async { brief_sender.send(()).unwrap() });
            handlers.execute(async { long_sender.send(()).unwrap() });
        });
        handlers.clone().run_beside(connection).await;
        assert_eq!(brief_receiver.try_recv(), Err(oneshot::error::TryRecvError::Closed));
        assert_eq!(long_receiver.await, Ok(()));
    }
}
