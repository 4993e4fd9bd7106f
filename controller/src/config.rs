//! What a controller is told at its start. Read from a file or flags by whoever starts it; nothing here decides
//! anything that replicas must agree on, but for what is put into the replicated state once, at the bootstrap.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

pub use drydock_data_folder::keys::KEY_RESCUED;
use drydock_explain::defaults::{DEFAULT_ACCOUNT, DEFAULT_REGION};
use drydock_model::browsers::PublicNames;
use drydock_service_io::host::clock::Clocks;
pub use drydock_service_io::host::settings::{BootstrapSettings, ConfigError};
pub use drydock_service_io::host::vault::{VaultError, make_secrets_key};
pub use drydock_service_io::traces::config::{TraceSettings, collector_url};
use drydock_wire::keys::Keys;
pub use drydock_wire::keys::KeysError;
use http::Uri;
use serde::{Deserialize, Serialize};

use crate::limits::{MEMBERS_INITIAL_MAX, NAME_BYTES_MAX};

/// The end of the name of an empty file beside a key for secrets. It says that a backup needs that key.
pub const KEY_HAS_BACKUPS: &str = "has-backups";

/// Everything that a controller is told at its start.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Config {
    /// Name for people; unique among the controllers. At most 255 bytes.
    pub name: String,
    /// Folder of its own: log, snapshots, identity.
    pub data_dir: PathBuf,
    /// Where clients, agents and the `drydock` command reach it.
    #[serde(default = "Endpoint::api")]
    pub api: Endpoint,
    /// Where AWS's clients reach it; absent: nowhere.
    #[serde(default)]
    pub aws: Option<AwsPort>,
    /// Where its peers reach it.
    #[serde(default = "Endpoint::peer")]
    pub peer: Endpoint,
    /// Names by which clients reach its ports, beside addresses, names without a dot, and those under `.localhost` and `.internal`.
    /// Another one is refused on the AWS port, and everywhere where a browser asks for it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub public_names: Vec<String>,
    /// The controllers of a new cluster, this one among them: the same list on each. Used at the first start only, which
    /// is refused without it and without `join`.
    #[serde(default)]
    pub initial: Vec<InitialController>,
    /// API address (`host:port`) of any controller of a cluster to join. Used at the first start only.
    #[serde(default)]
    pub join: Option<String>,
    /// Region that ARNs carry. Replicated: must be the same on every controller.
    #[serde(default = "default_region")]
    pub region: String,
    /// Account that ARNs carry: twelve digits. Replicated: must be the same on every controller.
    #[serde(default = "default_account")]
    pub account_id: String,
    /// A file with the key that encrypts secrets, the data folder and backups: the same on every controller.
    /// Absent: `secrets.key` in the data folder, which the cluster makes.
    #[serde(default)]
    pub secrets_key: Option<PathBuf>,
    /// How the controller becomes a member of a closed cluster.
    #[serde(default)]
    pub trust: Trust,
    /// Whether all controllers share one machine, which allows fewer heartbeats.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub one_machine: bool,
    /// Where the raft log rests.
    #[serde(default)]
    pub log_store: LogStoreKind,
    /// Where spans go.
    #[serde(default)]
    pub traces: TraceSettings,
    /// Settings that change decisions: put into the replicated state when the cluster is new, ignored afterwards.
    #[serde(default)]
    pub settings: BootstrapSettings,
    /// Those of the machine that it runs on, but in tests.
    #[serde(skip)]
    pub clocks: Clocks,
}

/// See [`Config::trust`]. A file can't hold `init`, because a controller that had lost its folder would found a second cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Trust {
    /// Founds a closed cluster with this controller as its only member.
    #[serde(skip)]
    pub init: bool,
    /// For the first start with `join`.
    #[serde(skip)]
    pub token: Option<drydock_tls::Token>,
    /// Refuses to close the cluster. `drydock up` sets this, because it starts members without tokens.
    pub stay_open: bool,
    /// Lets the controller of an open cluster listen beyond loopback.
    pub insecure: bool,
}

/// One listening address and how others reach it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Endpoint {
    /// Address to listen on; port 0 takes a free one.
    pub listen: SocketAddr,
    /// `host:port` that others dial; absent: the address that was bound.
    #[serde(default)]
    pub advertise: Option<String>,
}

/// Where AWS's clients are listened to. Nobody is told of it, so that it needs no other address.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AwsPort {
    /// Address to listen on; port 0 takes a free one.
    pub listen: SocketAddr,
    /// Whether `POST /_drydock/reset` removes everything, for whoever asks: for test suites.
    #[serde(default)]
    pub reset: bool,
    /// A file in the form of AWS's shared credentials file: every request must be signed with one of its keys. Absent: any
    /// credentials are taken.
    #[serde(default)]
    pub require_signature: Option<PathBuf>,
    /// A PEM file with a certificate chain and its key, for HTTPS. Absent: the controller's own certificate, once trust is enabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub certificate: Option<PathBuf>,
    /// Whether a closed cluster takes credentials from other machines without TLS, as it must behind a proxy that ends TLS.
    #[serde(default)]
    pub allow_http: bool,
    /// Whether AWS's token buckets are on: per region and group of operations, of this controller alone.
    #[serde(default)]
    pub throttling: bool,
    /// Address of another local cloud, as `http://127.0.0.1:5000`, that gets the requests for services that Drydock doesn't have.
    /// Absent: they are refused.
    #[serde(default)]
    pub fallback_endpoint: Option<String>,
    /// Addresses for single services, by the names that the services have in signatures. They win over `fallback_endpoint`.
    #[serde(default)]
    pub service_endpoints: BTreeMap<String, String>,
    /// Services that Drydock serves itself although there is a `fallback_endpoint`.
    #[serde(default)]
    pub keep: Vec<String>,
    /// Lets gRPC and the applications of this machine's edge share the port. `drydock up` sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub published: Option<Published>,
}

/// How clients reach a shared AWS port.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Published {
    /// The port's number on the user's machine.
    pub port: u16,
    /// Clients reach no other port, so all reported URLs must have this one.
    #[serde(default)]
    pub in_container: bool,
    /// The port is also published under the numbers of listeners, such as 80, so that a DNS name is enough to reach them.
    #[serde(default)]
    pub has_listener_ports: bool,
    /// The container's names and addresses on its networks, in lower case.
    #[serde(default)]
    pub aliases: Vec<String>,
}

impl AwsPort {
    /// An address, and nothing else asked for.
    #[must_use]
    pub fn at(listen: SocketAddr) -> Self {
        Self {
            listen,
            reset: false,
            require_signature: None,
            certificate: None,
            allow_http: false,
            throttling: false,
            fallback_endpoint: None,
            service_endpoints: BTreeMap::new(),
            keep: Vec::new(),
            published: None,
        }
    }

    /// The addresses to which requests are handed on.
    pub(crate) fn other_clouds(&self) -> impl Iterator<Item = &String> {
        self.fallback_endpoint.iter().chain(self.service_endpoints.values())
    }

    /// Checks the settings for other clouds.
    ///
    /// # Errors
    /// An address or the name of a service can't be used.
    pub fn check(&self) -> Result<(), ConfigError> {
        crate::ports::aws::fallback::Fallbacks::check(self)?;
        self.other_clouds().try_for_each(|url| self.check_other_cloud(url))
    }

    fn check_other_cloud(&self, url: &str) -> Result<(), ConfigError> {
        let (host, port) = check_fallback(url)?;
        let own = self.listen.ip();
        let is_own = host
            .parse::<IpAddr>()
            .map_or(host == "localhost", |ip| ip == own || (own.is_unspecified() && ip.is_loopback()));
        if is_own && port == self.listen.port() {
            return Err(ConfigError(format!(
                "`aws.fallback_endpoint` must be another cloud's address: {url} is that of `aws.listen`"
            )));
        }
        Ok(())
    }
}

/// One controller of a new cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct InitialController {
    /// Its name.
    pub name: String,
    /// Raft id, random and never 0; absent: derived from the whole list, so that all controllers derive the same.
    #[serde(default)]
    pub id: Option<u64>,
    /// `host:port` where its peers reach it.
    pub peer_address: String,
    /// `host:port` of its API.
    pub api_address: String,
}

/// The two stores that the log can rest in (ARCHITECTURE §5).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum LogStoreKind {
    /// TiKV's raft-engine: one fdatasync a batch.
    #[default]
    RaftEngine,
    /// sled, flushed and then really synced; slower.
    Sled,
}

impl Endpoint {
    /// On loopback.
    #[must_use]
    pub fn loopback(port: u16) -> Self {
        Self { listen: SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), port), advertise: None }
    }

    /// The API's default: 127.0.0.1:7700.
    #[must_use]
    pub fn api() -> Self {
        Self::loopback(7700)
    }

    /// The peers' default: 127.0.0.1:7701.
    #[must_use]
    pub fn peer() -> Self {
        Self::loopback(7701)
    }
}

fn default_region() -> String {
    DEFAULT_REGION.to_owned()
}

fn default_account() -> String {
    DEFAULT_ACCOUNT.to_owned()
}

impl Config {
    fn listen_addresses(&self) -> impl Iterator<Item = SocketAddr> {
        [self.api.listen, self.peer.listen].into_iter().chain(self.aws.as_ref().map(|port| port.listen))
    }

    /// The first listen address that other machines can reach.
    pub(crate) fn reachable_address(&self) -> Option<SocketAddr> {
        self.listen_addresses().find(|address| !address.ip().is_loopback())
    }

    /// Refuses to open a cluster to other machines, unless the operator has asked for that.
    pub(crate) fn check_exposure(&self, is_closed: bool) -> Result<(), ConfigError> {
        let Some(address) = self.reachable_address().filter(|_| !is_closed && !self.trust.insecure) else {
            return Ok(());
        };
        Err(ConfigError(format!(
            "this cluster is open, so anybody who reaches {address} could read its secrets and run containers. Either use a closed \
             cluster: found one with --init, or join one with a token. Or, on a network that you trust, give --insecure \
             (`trust.insecure` in the file). An existing cluster needs that until you have closed it with `drydock trust`"
        )))
    }

    /// The names and addresses for this controller's certificate.
    pub(crate) fn hosts(&self) -> Vec<String> {
        let addresses = self
            .listen_addresses()
            .map(|address| address.ip())
            .filter(|ip| !ip.is_unspecified())
            .map(|ip| ip.to_string());
        let advertised =
            self.api.advertise.iter().filter_map(|address| Some(address.rsplit_once(':')?.0.trim_matches(['[', ']'])));
        let names = advertised.chain(self.public_names.iter().map(String::as_str)).chain(["localhost", "127.0.0.1"]);
        addresses.chain(names.map(str::to_owned)).collect::<std::collections::BTreeSet<_>>().into_iter().collect()
    }

    /// Checks what a type can't: names, lists, addresses.
    ///
    /// # Errors
    /// The first thing that is wrong, with how it should be.
    pub fn check(&self) -> Result<(), ConfigError> {
        let refuse = |text: String| Err(ConfigError(text));
        check_name(&self.name)?;
        self.traces.otlp_endpoint.as_deref().map(collector_url).transpose()?;
        for (engine, image) in &self.settings.managed_images {
            check_image(engine, image).map_err(ConfigError)?;
        }
        if self.account_id.len() != 12 || !self.account_id.bytes().all(|b| b.is_ascii_digit()) {
            return refuse(format!("account_id must have twelve digits, not {:?}", self.account_id));
        }
        if self.region.is_empty() || !self.region.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-') {
            return refuse(format!("region must be letters, digits and '-', not {:?}", self.region));
        }
        if self.join.is_some() && !self.initial.is_empty() {
            return refuse("give either `initial` (a new cluster) or `join` (an existing one), not both".to_owned());
        }
        if self.trust.init && (self.join.is_some() || !self.initial.is_empty()) {
            return refuse("--init founds a new cluster, so it can't be combined with `join` or `initial`".to_owned());
        }
        if self.trust.token.is_some() && self.join.is_none() {
            return refuse(
                "a join token needs `join` or --join with the address of a controller, and no `initial`".to_owned(),
            );
        }
        if let Some(address) = &self.join {
            check_address("join", address)?;
        }
        for endpoint in [&self.api, &self.peer] {
            match &endpoint.advertise {
                Some(address) => check_address("advertise", address)?,
                None if endpoint.listen.ip().is_unspecified() => {
                    return refuse(format!("{} can't be dialled: give `advertise`, too", endpoint.listen));
                }
                None => {}
            }
        }
        self.public_names.iter().try_for_each(|name| check_public_name(name))?;
        if let Some(port) = &self.aws {
            port.check()?;
        }
        self.check_initial()
    }

    /// All names that somebody gave to this controller's ports.
    pub(crate) fn known_names(&self) -> PublicNames {
        let advertised = [&self.api.advertise, &self.peer.advertise].into_iter().flatten();
        let initial = self.initial.iter().flat_map(|member| [&member.api_address, &member.peer_address]);
        self.public_names.iter().chain(advertised).chain(initial).collect()
    }

    fn check_initial(&self) -> Result<(), ConfigError> {
        let refuse = |text: String| Err(ConfigError(text));
        if self.initial.is_empty() {
            return Ok(());
        }
        if self.initial.len() > MEMBERS_INITIAL_MAX {
            return refuse(format!("`initial` has more than {MEMBERS_INITIAL_MAX} controllers"));
        }
        if !self.initial.iter().any(|member| member.name == self.name) {
            return refuse(format!("`initial` must name this controller, {:?}, too", self.name));
        }
        let with_ids = self.initial.iter().filter(|member| member.id.is_some()).count();
        if with_ids != 0 && with_ids != self.initial.len() {
            return refuse("give an id to all controllers in `initial` or to none".to_owned());
        }
        for (at, member) in self.initial.iter().enumerate() {
            check_name(&member.name)?;
            check_address("peer_address", &member.peer_address)?;
            check_address("api_address", &member.api_address)?;
            if member.id == Some(0) {
                return refuse("0 is no controller's id".to_owned());
            }
            let same = |other: &InitialController| {
                other.name == member.name
                    || other.peer_address == member.peer_address
                    || (member.id.is_some() && other.id == member.id)
            };
            if self.initial[..at].iter().any(same) {
                return refuse(format!("{:?} shares a name, an id or an address in `initial`", member.name));
            }
        }
        Ok(())
    }
}

/// Whether a controller can use a file of keys ([`AwsPort::require_signature`]).
///
/// # Errors
/// It can't be read, isn't in the form, or has no key.
pub fn check_keys(file: &Path) -> Result<(), KeysError> {
    Keys::read(file).map(drop)
}

/// Checks one entry of `managed_images`, whose key is an engine or a Lambda runtime.
///
/// # Errors
/// A message for the user.
pub fn check_image(key: &str, image: &str) -> Result<(), String> {
    if !drydock_lambda::runtimes::is_known(key) {
        drydock_databases::check_engine(key)?;
    }
    if image.is_empty() || !image.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(format!("{image:?} isn't the name of an image"));
    }
    Ok(())
}

/// Whether `name` may name a controller.
///
/// # Errors
/// It is empty, longer than [`NAME_BYTES_MAX`], or has other characters than letters, digits, `-`, `_` and `.`.
pub fn check_name(name: &str) -> Result<(), ConfigError> {
    let fine = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_' | b'.');
    if name.is_empty() || name.len() > NAME_BYTES_MAX || !name.bytes().all(fine) {
        return Err(ConfigError(format!(
            "a controller's name is 1 to {NAME_BYTES_MAX} letters, digits, '-', '_' and '.', not {name:?}"
        )));
    }
    Ok(())
}

/// Whether `name` may be one of [`Config::public_names`].
///
/// # Errors
/// It is no name of a host: a URL, say, or one with a port.
pub fn check_public_name(name: &str) -> Result<(), ConfigError> {
    let fine = |b: u8| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_' | b'.');
    if name.is_empty() || name.len() > NAME_BYTES_MAX || !name.bytes().all(fine) {
        return Err(ConfigError(format!(
            "a public name is one like ecs.example.com, without scheme and port, not {name:?}"
        )));
    }
    Ok(())
}

/// Host and port of another cloud ([`AwsPort::fallback_endpoint`]).
///
/// # Errors
/// It isn't the address of one: it has another scheme, or a path.
pub fn check_fallback(url: &str) -> Result<(String, u16), ConfigError> {
    let wrong = || {
        ConfigError(format!(
            "another cloud's address is one like http://127.0.0.1:5000, without a path or TLS, not {url:?}"
        ))
    };
    let uri: Uri = url.parse().map_err(|_| wrong())?;
    let authority = uri.authority().filter(|authority| !authority.as_str().contains('@')).ok_or_else(wrong)?;
    let is_plain = uri.scheme_str() == Some("http") && uri.path_and_query().is_none_or(|path| path.as_str() == "/");
    let host = authority.host().trim_matches(['[', ']']);
    // A port that is none is no reason for another one.
    let port = if authority.as_str().ends_with(authority.host()) { Some(80) } else { authority.port_u16() };
    let port = port.filter(|port| *port != 0 && is_plain && !host.is_empty() && host.len() <= NAME_BYTES_MAX);
    Ok((host.to_owned(), port.ok_or_else(wrong)?))
}

/// Whether `address` is `host:port`.
///
/// # Errors
/// It isn't; `what` names the field.
pub fn check_address(what: &str, address: &str) -> Result<(), ConfigError> {
    let fine = address.rsplit_once(':').is_some_and(|(host, port)| {
        !host.is_empty()
            && host.len() <= NAME_BYTES_MAX
            && !host.contains('/')
            && port.parse::<u16>().is_ok_and(|p| p != 0)
    });
    if fine { Ok(()) } else { Err(ConfigError(format!("{what} must be host:port, not {address:?}"))) }
}

#[cfg(test)]
mod tests {
    use drydock_service_io::host::settings::BootstrapSettings;

    use super::{AwsPort, Clocks, Config, Endpoint, InitialController, LogStoreKind};

    fn config() -> Config {
        let initial = |name: &str, port: u16| InitialController {
            name: name.to_owned(),
            id: Some(u64::from(port)),
            peer_address: format!("127.0.0.1:{port}"),
            api_address: format!("127.0.0.1:{}", port + 1),
        };
        Config {
            name: "a".to_owned(),
            data_dir: "data".into(),
            api: Endpoint::api(),
            aws: None,
            peer: Endpoint::peer(),
            public_names: vec!["ecs.example.com".to_owned()],
            initial: vec![initial("a", 10), initial("b", 20), initial("c", 30)],
            join: None,
            region: "us-east-1".to_owned(),
            account_id: "000000000000".to_owned(),
            secrets_key: None,
            trust: Default::default(),
            traces: Default::default(),
            log_store: LogStoreKind::RaftEngine,
            settings: BootstrapSettings::default(),
            one_machine: false,
            clocks: Clocks::default(),
        }
    }

    #[test]
    fn any_port_beyond_loopback_is_reachable() {
        let with_aws = |address: [u8; 4]| {
            Config { aws: Some(AwsPort::at((address, 4566).into())), ..config() }.reachable_address()
        };
        assert_eq!(with_aws([0, 0, 0, 0]), Some(([0, 0, 0, 0], 4566).into()));
        assert_eq!(with_aws([127, 0, 0, 1]), None);
    }

    #[test]
    fn an_open_cluster_leaves_loopback_only_if_asked() {
        assert_eq!(config().check_exposure(false), Ok(()));
        let ports: [fn(&mut Config) -> &mut std::net::SocketAddr; 3] =
            [|c| &mut c.api.listen, |c| &mut c.peer.listen, |c| &mut c.aws.insert(AwsPort::at(c.api.listen)).listen];
        for (port, address) in ports.into_iter().zip(["10.0.0.1:1", "[::]:1", "0.0.0.0:1"]) {
            let mut exposed = config();
            *port(&mut exposed) = address.parse().unwrap();
            let refusal = exposed.check_exposure(false).unwrap_err().to_string();
            assert!([address, "--init", "--insecure"].iter().all(|word| refusal.contains(word)), "{refusal}");
            assert_eq!(exposed.check_exposure(true), Ok(()));
            exposed.trust.insecure = true;
            assert_eq!(exposed.check_exposure(false), Ok(()));
        }
    }

    #[test]
    fn a_good_configuration_passes() {
        assert_eq!(config().check(), Ok(()));
        let again = Config { initial: Vec::new(), ..config() };
        assert_eq!(again.check(), Ok(()));
    }

    #[test]
    fn what_contradicts_itself_is_refused_by_name() {
        type Spoil = fn(&mut Config);
        let table: [(&str, Spoil); 10] = [
            ("name", |c| c.name = "a b".to_owned()),
            ("twelve digits", |c| c.account_id = "12".to_owned()),
            ("region", |c| c.region = String::new()),
            ("not both", |c| c.join = Some("127.0.0.1:1".to_owned())),
            ("must name this", |c| c.name = "d".to_owned()),
            ("to all controllers", |c| c.initial[1].id = None),
            ("shares", |c| c.initial[1].id = c.initial[0].id),
            ("host:port", |c| c.initial[2].peer_address = "nowhere".to_owned()),
            ("without scheme", |c| c.public_names.push("http://ecs.example.com".to_owned())),
            ("advertise", |c| c.api.listen = "0.0.0.0:7700".parse().unwrap()),
        ];
        for (expected, spoil) in table {
            let mut spoiled = config();
            spoil(&mut spoiled);
            let refused = spoiled.check().unwrap_err().to_string();
            assert!(refused.contains(expected), "{expected:?} not in {refused:?}");
        }
    }

    #[test]
    fn unknown_fields_are_refused_and_defaults_hold() {
        let read: Config = serde_json::from_str(r#"{"name":"a","data_dir":"d"}"#).unwrap();
        assert_eq!(read.api, Endpoint::api());
        assert_eq!(read.log_store, LogStoreKind::RaftEngine);
        let refused = serde_json::from_str::<Config>(r#"{"name":"a","data_dir":"d","log_stor":"sled"}"#).unwrap_err();
        assert!(refused.to_string().contains("log_stor"), "{refused}");
    }
}
