//! Finds the cluster's AWS port, and makes sure that it belongs to this cluster before a tool is pointed at it.

use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::local_cluster::ask_health;
use drydock_client::tables;
use drydock_proto::control::StatusRequest;
use serde::Deserialize;
use serde_json::json;

/// The verified AWS port.
#[derive(Debug)]
pub(super) struct Endpoint {
    /// `host:port`.
    pub(super) address: String,
    pub(super) region: String,
    pub(super) account: String,
}

#[derive(Deserialize)]
struct Health {
    controller: String,
    fallback: Fallback,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum Fallback {
    None,
    Local,
    Remote,
}

impl Endpoint {
    pub(super) async fn find(context: &Context) -> Result<Self, Failure> {
        let client = &context.client;
        let status = client.ask(Kind::Read, StatusRequest {}).await?;
        let registry = tables::call(client, Kind::Read, "ecr", "GetAuthorizationToken", &json!({})).await?;
        let own_url = registry["authorizationData"][0]["proxyEndpoint"].as_str();
        // A cluster in a container serves everything on the published port, and its own address may mean nothing here.
        let candidates = client.addresses().iter().map(String::as_str).chain(own_url);
        for candidate in candidates {
            let address = candidate.trim_start_matches("http://").trim_end_matches('/');
            let Some(health) = health(address).await else { continue };
            if status.controllers.iter().any(|controller| controller.id.to_string() == health.controller) {
                health.fallback.admit(context)?;
                let region = client.region().unwrap_or(&status.region).to_owned();
                return Ok(Self { address: address.to_owned(), region, account: status.account_id });
            }
        }
        Err(Failure::Other(match own_url {
            Some(url) => format!(
                "nothing was deployed, because {url} doesn't identify itself as this cluster's AWS port. If an earlier release \
                 runs the cluster, restart it with `drydock down` and `drydock up -d`"
            ),
            None => "the cluster has no AWS port, which the stack's tool needs".to_owned(),
        }))
    }

    pub(super) fn url(&self) -> String {
        format!("http://{}", self.address)
    }

    /// The URL for services whose clients put a bucket or an account before the host, which an IP address doesn't allow. The name
    /// needn't resolve, because the AWS port is also the tools' proxy.
    pub(super) fn url_with_host(&self, host: &str) -> String {
        let port = self.address.rsplit_once(':').map_or("80", |(_, port)| port);
        format!("http://{host}:{port}")
    }
}

impl Fallback {
    fn admit(&self, context: &Context) -> Result<(), Failure> {
        match self {
            Self::None => {}
            Self::Local => context.screen.note(
                "note: the cluster proxies some services to its fallback endpoint, so their resources are created there.",
            ),
            Self::Remote => {
                let reason = "nothing was deployed, because the cluster's fallback endpoint is on another machine, and could \
                              lead to a real account. Start the cluster without that --fallback-endpoint";
                return Err(Failure::Other(reason.to_owned()));
            }
        }
        Ok(())
    }
}

/// `None` if anything other than an AWS port of Drydock is at the address.
async fn health(address: &str) -> Option<Health> {
    serde_json::from_slice(ask_health(address).await.ok()?.body()).ok()
}
