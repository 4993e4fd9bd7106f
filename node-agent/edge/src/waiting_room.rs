//! Holds the requests for a service that has scaled to zero, until a task is healthy. The session tells a controller which target groups
//! are in demand. A held request's body stays unread, so it takes no memory.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use drydock_routing::{Millis, Routes};
use tokio::sync::{Notify, watch};

use crate::limits::{HELD_MAX, HOLD_MAX};
use crate::link::Link;

#[derive(Debug, Default)]
pub(crate) struct WaitingRoom {
    /// The ARNs of the sleeping groups.
    asleep: watch::Sender<BTreeSet<String>>,
    /// The number of held requests of each group.
    held: Mutex<BTreeMap<String, usize>>,
    /// Notified when a group gets its first held request.
    pub(crate) new_demand: Notify,
}

/// A held request, which is counted until this value is dropped.
struct Seat<'a>(&'a WaitingRoom, &'a str);

impl WaitingRoom {
    fn held(&self) -> MutexGuard<'_, BTreeMap<String, usize>> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes new routes, and releases the requests whose groups are awake. While `update_listeners` runs, a group counts as sleeping if
    /// it sleeps in the old or in the new routes, so no request is released to a listener without targets.
    pub(crate) fn switch_to(&self, routes: &Routes<Link>, update_listeners: impl FnOnce()) {
        let asleep = || routes.groups.values().filter(|group| group.is_asleep).map(|group| group.arn.clone());
        self.asleep.send_modify(|known| known.extend(asleep()));
        update_listeners();
        self.asleep.send_replace(asleep().collect());
    }

    /// The groups that have held requests.
    pub(crate) fn demand(&self) -> Vec<String> {
        self.held().keys().cloned().collect()
    }

    /// Waits until the group is awake, or until the client's idle timeout is near.
    pub(crate) async fn hold(&self, group: &str, idle_timeout: Millis) {
        let Some(_seat) = self.seat(group) else { return };
        let (mut asleep, patience) = (self.asleep.subscribe(), Duration::from_millis(idle_timeout - idle_timeout / 20));
        drop(tokio::time::timeout(patience.min(HOLD_MAX), asleep.wait_for(|groups| !groups.contains(group))).await);
    }

    fn seat<'a>(&'a self, group: &'a str) -> Option<Seat<'a>> {
        let mut held = self.held();
        if held.values().sum::<usize>() >= HELD_MAX {
            return None;
        }
        if !held.contains_key(group) {
            self.new_demand.notify_one();
        }
        *held.entry(group.to_owned()).or_default() += 1;
        Some(Seat(self, group))
    }
}

impl Drop for Seat<'_> {
    fn drop(&mut self) {
        let mut held = self.0.held();
        match held.get_mut(self.1) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(held.remove(self.1)),
        }
    }
}
