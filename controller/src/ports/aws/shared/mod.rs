//! The AWS port as the only port that clients need. [`protocols`] takes gRPC and the applications' TLS off it, [`applications`] takes
//! their HTTP requests, and [`responses`] gives each client addresses that work from where it is.
//!
//! The state keeps the listeners' own addresses, because the published port can change with every start.

pub(super) mod applications;
mod encryption;
pub(super) mod protocols;
pub(crate) mod responses;

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use drydock_model::published::{Directory, Listener, Reader, TASK_ENDPOINT, split_authority};
use drydock_proto::control::Edge;
use drydock_service_io::elb;
use drydock_service_io::host::view::Version;
use tokio::net::TcpStream;
use tokio::time::Instant;

use crate::config::{AwsPort, Published};
use crate::core::Core;
use crate::ports::grpc::edges;

/// The wait for an edge to open a new listener, or to come back. Then the request fails.
const OPENING_MAX: Duration = Duration::from_secs(3);
/// The least time between two questions to the edges' controllers.
const REFRESH_PAUSE: Duration = Duration::from_millis(50);

/// What a controller knows about the applications on its port.
#[derive(Debug)]
pub(crate) struct SharedPort {
    settings: Published,
    /// The controller's own port, which only its neighbours in a container use.
    own_port: u16,
    api_address: String,
    /// With the latest version of the state for which it is known to be right.
    directory: Mutex<Option<(Arc<Version>, Arc<Directory>)>>,
    /// Where edges have opened the listeners, by ARN. A listener's own address may be another cluster's.
    places: Mutex<BTreeMap<String, SocketAddr>>,
    /// When `places` was last refreshed. Requests that miss a listener at the same time share one refresh.
    refreshed: tokio::sync::Mutex<Option<Instant>>,
    encryption: encryption::Encryption,
}

impl SharedPort {
    /// `None` if the port serves only AWS's clients and the dashboard.
    pub(crate) fn new(port: &AwsPort, api_address: &str) -> Option<Self> {
        Some(Self {
            settings: port.published.clone()?,
            own_port: port.listen.port(),
            api_address: api_address.to_owned(),
            directory: Mutex::default(),
            places: Mutex::default(),
            refreshed: tokio::sync::Mutex::default(),
            encryption: encryption::Encryption::default(),
        })
    }

    /// The port, if clients can't reach the listeners' own addresses.
    pub(crate) fn of_container(core: &Core) -> Option<&Self> {
        core.shared_port.as_ref().filter(|port| port.settings.in_container)
    }

    fn directory(&self, core: &Core) -> Arc<Directory> {
        let mut cache = self.directory.lock().unwrap_or_else(PoisonError::into_inner);
        let now = core.view.now();
        let current = cache.take().filter(|(earlier, _)| !elb::have_routes_changed(&earlier.state, &now.state));
        let directory = current.map_or_else(|| Arc::new(elb::directory(&now.state)), |(_, directory)| directory);
        *cache = Some((now, Arc::clone(&directory)));
        directory
    }

    /// Tells where a client is by the authority that it has used.
    fn reader(&self, authority: &str) -> Reader {
        let (host, port) = split_authority(authority);
        let address = host.trim_matches(['[', ']']).parse::<IpAddr>().ok();
        if address == Some(TASK_ENDPOINT.into()) {
            return Reader::Local(self.settings.port);
        }
        if host == "localhost" || host.ends_with(".localhost") || address.is_some_and(|address| address.is_loopback()) {
            return Reader::Local(port.filter(|port| *port != self.own_port).unwrap_or(self.settings.port));
        }
        Reader::Remote(authority.to_owned())
    }

    /// Adds the URL at which the machine reaches each listener, unless the listener's own address will do.
    pub(crate) fn add_urls(&self, core: &Core, edges: &mut [Edge]) {
        let directory = self.directory(core);
        for place in edges.iter_mut().flat_map(|edge| &mut edge.listeners) {
            if let Some(entry) = directory.get(&place.listener_arn)
                && (self.settings.in_container || directory.has_services(&place.listener_arn))
            {
                place.url = entry.url(&Reader::Local(self.settings.port));
                place.own_address = entry.listener.address.to_string();
            }
        }
    }

    async fn connect(&self, core: &Core, listener: &Listener) -> io::Result<TcpStream> {
        let attempts = async {
            loop {
                let place = self.places.lock().unwrap_or_else(PoisonError::into_inner).get(&listener.arn).copied();
                if let Some(place) = place
                    && let Ok(stream) = TcpStream::connect(place).await
                {
                    return stream;
                }
                self.refresh_places(core).await;
            }
        };
        let stream = tokio::time::timeout(OPENING_MAX, Box::pin(attempts)).await;
        let stream = stream.map_err(|_| io::Error::other("no edge has opened it; see `drydock edge list`"))?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    async fn refresh_places(&self, core: &Core) {
        let missed_at = Instant::now();
        let mut refreshed = self.refreshed.lock().await;
        match *refreshed {
            Some(time) if time > missed_at => return,
            Some(time) => tokio::time::sleep_until(time + REFRESH_PAUSE).await,
            None => {}
        }
        let places = edges::of_each(core).await.into_iter().flatten().flatten().flat_map(|edge| edge.listeners);
        let addresses =
            places.filter_map(|place| Some((place.listener_arn, place.address.parse::<SocketAddr>().ok()?)));
        let local = addresses.filter(|(_, address)| address.ip().is_loopback()).collect();
        *self.places.lock().unwrap_or_else(PoisonError::into_inner) = local;
        *refreshed = Some(Instant::now());
    }
}
