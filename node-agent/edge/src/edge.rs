//! What all connections of an edge share.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

use arc_swap::{ArcSwap, ArcSwapOption};
use drydock_routing::distribution::Cache;
use drydock_routing::gateway::Usage;
use drydock_routing::{Balancer, Routes};

use crate::access_log::AccessLog;
use crate::config::Config;
use crate::http::authorizers::Authorizers;
use crate::http::invoker::Invoker;
use crate::http::refreshes::Refreshes;
use crate::keep_alive::Closures;
use crate::link::Link;
use crate::spans::Recorder;
use crate::waiting_room::WaitingRoom;

/// One running edge.
#[derive(Debug)]
pub(crate) struct Edge {
    /// Its zone; without one it stands for the nodes of all.
    pub(crate) zone: Option<String>,
    pub(crate) log: Option<AccessLog>,
    /// Whether a request goes out once more if its target can't be reached or has closed the connection.
    pub(crate) resends: bool,
    /// What requests go by.
    pub(crate) routes: ArcSwap<Routes<Link>>,
    /// Bytes that connections and requests hold of large heads.
    pub(crate) head_bytes: Arc<AtomicUsize>,
    pub(crate) waiting_room: WaitingRoom,
    /// The connection to the controller of the latest session, which runs the functions.
    pub(crate) controller: ArcSwapOption<Invoker>,
    /// Bytes of the requests that are being read for functions, or wait for them.
    pub(crate) event_bytes: Arc<AtomicUsize>,
    pub(crate) gateway_usage: Mutex<Usage>,
    pub(crate) cache: Mutex<Cache>,
    /// Bytes of the responses that are being copied for the cache.
    pub(crate) copied_bytes: Arc<AtomicUsize>,
    pub(crate) authorizers: Authorizers,
    pub(crate) refreshes: Refreshes,
    pub(crate) spans: Recorder,
    pub(crate) closures: Closures,
    /// Of clients.
    connections: AtomicUsize,
    connections_max: usize,
}

impl Edge {
    /// One without a table.
    ///
    /// # Errors
    /// The folder for access logs can't be made.
    pub(crate) fn new(config: &Config, connections_max: usize) -> std::io::Result<Arc<Self>> {
        Ok(Arc::new(Self {
            zone: config.availability_zone.clone(),
            log: config.access_logs.as_deref().map(AccessLog::open).transpose()?,
            resends: !config.never_resend,
            routes: ArcSwap::default(),
            head_bytes: Arc::default(),
            waiting_room: WaitingRoom::default(),
            controller: ArcSwapOption::default(),
            event_bytes: Arc::default(),
            gateway_usage: Mutex::default(),
            cache: Mutex::default(),
            copied_bytes: Arc::default(),
            authorizers: Authorizers::default(),
            refreshes: Refreshes::default(),
            spans: Recorder::default(),
            closures: Closures::default(),
            connections: AtomicUsize::new(0),
            connections_max,
        }))
    }

    /// Lets a client in, until what this returns is dropped; `None` where there are too many.
    pub(crate) fn admit(self: &Arc<Self>, balancer: &Arc<Balancer>) -> Option<Admitted> {
        let admitted = Admitted { edge: Arc::clone(self), balancer: Arc::clone(balancer) };
        balancer.figures.active_connections.count();
        if self.connections.fetch_add(1, Ordering::Relaxed) >= self.connections_max {
            balancer.figures.rejected_connections.count();
            return None;
        }
        balancer.figures.new_connections.count();
        Some(admitted)
    }
}

/// A client's connection that is counted.
#[derive(Debug)]
pub(crate) struct Admitted {
    pub(crate) edge: Arc<Edge>,
    balancer: Arc<Balancer>,
}

impl Drop for Admitted {
    fn drop(&mut self) {
        self.edge.connections.fetch_sub(1, Ordering::Relaxed);
        self.balancer.figures.active_connections.drop_one();
    }
}
