//! Under load, a thread first handles all messages that have arrived, and then sends their successors in one burst.
//!
//! Sending each message at once makes the kernel's network code and the edge's code evict each other from the processor's caches. A peer
//! on the same machine also falls asleep between two messages, and the sender pays for waking it. A message waits only for the tasks
//! that are ready to run, never for a timer or for further traffic.

use std::cell::Cell;
use std::task::{Context, Poll};

/// Messages that a thread sends at once after it has been idle, so that light traffic pays nothing. Further messages join a burst.
const PROMPT_MESSAGES_MAX: u8 = 2;

thread_local! {
    static PROMPT_MESSAGES_LEFT: Cell<u8> = const { Cell::new(0) };
}

/// Notes that the current thread has run out of work. On a runtime that never calls this, every message joins a burst.
pub(crate) fn note_idle_thread() {
    PROMPT_MESSAGES_LEFT.set(PROMPT_MESSAGES_MAX);
}

/// Decides when one connection writes.
#[derive(Debug, Default)]
pub(crate) struct Pacer {
    /// The first write after a read usually begins a message. The rest of a long message doesn't wait again.
    has_read: bool,
}

impl Pacer {
    pub(crate) const fn note_read(&mut self) {
        self.has_read = true;
    }

    /// Is ready when the connection may write. Otherwise the task moves to the end of its thread's queue, once.
    pub(crate) fn poll_turn(&mut self, cx: &Context<'_>) -> Poll<()> {
        if !std::mem::take(&mut self.has_read) {
            return Poll::Ready(());
        }
        if let Some(left) = PROMPT_MESSAGES_LEFT.get().checked_sub(1) {
            PROMPT_MESSAGES_LEFT.set(left);
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering};
    use std::task::{Wake, Waker};

    use super::*;

    struct Wakeups(AtomicUsize);

    impl Wake for Wakeups {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }

    #[test]
    fn only_a_busy_thread_defers_a_message_and_only_once() {
        let wakeups = Arc::new(Wakeups(AtomicUsize::new(0)));
        let waker = Waker::from(Arc::clone(&wakeups));
        let cx = Context::from_waker(&waker);
        let mut pacer = Pacer::default();
        for round in 1..=2 {
            note_idle_thread();
            for _ in 0..PROMPT_MESSAGES_MAX {
                pacer.note_read();
                assert!(pacer.poll_turn(&cx).is_ready());
            }
            pacer.note_read();
            assert_eq!([(); 3].map(|()| pacer.poll_turn(&cx).is_ready()), [false, true, true]);
            assert_eq!(wakeups.0.load(Ordering::Relaxed), round);
        }
    }
}
