//! Routes Terraform's calls. Most pass to the real provider as they are.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use drydock_client::client::Client;
use drydock_client::failure::Failure;
use drydock_stand_ins::{Surroundings, is_placeholder};
use prost::Message as _;
use rmpv::Value;
use tokio::sync::{Mutex, watch};

use crate::Settings;
use crate::literals::Literals;
use crate::plugin::{Plugin, Plugins};
use crate::protocol::{ConfigRequest, ConfigureRequest, Diagnostics};
use crate::relay::Relay;
use crate::schema::{Inventor, seed_of};
use crate::values::{decode, encode, fields_mut, text, texts};

/// From this major version on, the provider sends the requests of all services to `AWS_ENDPOINT_URL`.
const FIRST_WITH_ONE_ENDPOINT: u32 = 6;

/// What all instances of the provider share.
pub(crate) struct Proxy {
    pub(crate) settings: Settings,
    pub(crate) plugins: Plugins,
    pub(crate) relay: Arc<Relay>,
    pub(crate) surroundings: Surroundings,
    pub(crate) literals: Literals,
    pub(crate) stack: Mutex<Stack>,
    /// The number of changes that the provider is working on.
    pub(crate) busy: watch::Sender<usize>,
}

/// What Terraform's calls have shown of the stack so far.
#[derive(Default)]
pub(crate) struct Stack {
    /// The ids and ARNs of its resources in the cluster.
    pub(crate) own: BTreeSet<String>,
    /// The names that its resources have, or will get.
    pub(crate) names: BTreeSet<String>,
    /// The invented addresses of its placeholders.
    pub(crate) invented: BTreeSet<String>,
    /// The target groups to which its placeholders would have sent requests.
    pub(crate) unlinked_groups: BTreeSet<String>,
    /// The ARNs and the families of its task definitions that are placeholders.
    pub(crate) absent_definitions: BTreeSet<String>,
    /// The names and the types of the resources that are yet to be created. Resources of different types often share a name.
    pub(crate) coming: BTreeSet<(String, String)>,
}

impl Proxy {
    pub(crate) async fn start(settings: Settings, folder: &Path) -> Result<Self, Failure> {
        let relay = Relay::start(settings.aws_address.clone(), settings.is_check)
            .await
            .map_err(Failure::system("can't open a port"))?;
        let proxies = ["HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"];
        let mut variables = Vec::from(proxies.map(|name| (name, format!("http://{}", relay.address))));
        variables.push(("AWS_ENDPOINT_URL", relay.endpoint()));
        let plugins = Plugins::new(&settings, folder, variables);
        let client = Client::new(&settings.controllers.join(","), false)?;
        let surroundings = Surroundings::open(&client, &settings.ledger, &settings.values).await?;
        let surroundings = surroundings.with_account(crate::saved::load(&settings)?);
        let literals = Literals::known_from(&surroundings.inventions().await, &surroundings.rebuilt().await);
        Ok(Self {
            settings,
            plugins,
            relay,
            surroundings,
            literals,
            stack: Mutex::default(),
            busy: watch::Sender::new(0),
        })
    }
}

/// A configured instance of the provider.
pub(crate) struct Instance {
    pub(crate) proxy: Arc<Proxy>,
    pub(crate) plugin: Arc<Plugin>,
    region: String,
}

impl Instance {
    /// From version 6 of the provider on, a resource can name its own region.
    pub(crate) fn region_of<'a>(&'a self, object: &'a Value) -> &'a str {
        text(object, "region").unwrap_or(&self.region)
    }

    pub(crate) fn inventor<'a>(&'a self, type_name: &'a str, object: &'a Value) -> Inventor<'a> {
        Inventor {
            region: self.region_of(object),
            account: &self.proxy.settings.account,
            type_name,
            seed: seed_of(object),
        }
    }
}

/// One connection of Terraform.
pub(crate) struct Connection {
    proxy: Arc<Proxy>,
    instance: OnceLock<Instance>,
}

impl Connection {
    pub(crate) const fn new(proxy: Arc<Proxy>) -> Self {
        Self { proxy, instance: OnceLock::new() }
    }

    pub(crate) async fn call(&self, method: &str, message: Bytes) -> io::Result<Bytes> {
        let plugins = &self.proxy.plugins;
        // Older providers route no call before they have listed their schemas.
        let schemas = plugins.schemas().await?;
        let response = match (method, self.instance.get()) {
            ("GetSchema", _) => schemas.encode_to_vec(),
            // The provider would check all its own schemas for seconds, each time. The response has the same form as the request.
            ("PrepareProviderConfig", _) => return Ok(message),
            ("Configure", _) => return self.configure(&message).await,
            ("ValidateResourceTypeConfig" | "ValidateDataSourceConfig", instance) => {
                let plugin = if let Some(instance) = instance { &instance.plugin } else { plugins.first().await? };
                validate(plugin, method, &message).await?.encode_to_vec()
            }
            ("ReadDataSource", Some(instance)) => Box::pin(instance.look_up(&message)).await?.encode_to_vec(),
            ("ReadResource", Some(instance)) => Box::pin(instance.read(message)).await?.encode_to_vec(),
            ("PlanResourceChange", Some(instance)) => return Box::pin(instance.plan(message)).await,
            ("ApplyResourceChange", Some(instance)) => Box::pin(instance.apply(message)).await?.encode_to_vec(),
            (_, Some(instance)) => return instance.plugin.call(method, &message).await,
            (_, None) => return plugins.first().await?.call(method, &message).await,
        };
        Ok(response.into())
    }

    async fn configure(&self, message: &Bytes) -> io::Result<Bytes> {
        let mut request = ConfigureRequest::decode(message.clone())?;
        let mut config = decode(Some(&request.config))?;
        let region = text(&config, "region").unwrap_or(&self.proxy.settings.region).to_owned();
        if self.proxy.settings.major_version < FIRST_WITH_ONE_ENDPOINT {
            complete_endpoints(&mut config, &self.proxy.relay.endpoint());
            request.config = encode(&config)?;
        }
        let (plugin, response) = self.proxy.plugins.configure(&request).await?;
        let instance = Instance { proxy: self.proxy.clone(), plugin, region };
        self.instance.set(instance).map_err(|_| io::Error::other("Terraform has configured a provider twice"))?;
        Ok(response)
    }
}

/// Leads every service that this version knows to the cluster, which says which of them it lacks.
fn complete_endpoints(config: &mut Value, endpoint: &str) {
    let Some((_, Value::Array(blocks))) = fields_mut(config).find(|(name, _)| *name == "endpoints") else { return };
    let endpoints = blocks.iter_mut().flat_map(fields_mut);
    // S3 Control puts the account before the host.
    endpoints.filter(|(name, url)| url.is_nil() && *name != "s3control").for_each(|(_, url)| *url = endpoint.into());
}

/// Drops the provider's objections to invented values. If the cluster refuses them too, their resource becomes a placeholder.
async fn validate(plugin: &Plugin, method: &str, message: &Bytes) -> io::Result<Diagnostics> {
    let mut response = Diagnostics::decode(plugin.call(method, message).await?)?;
    if !response.diagnostics.is_empty() {
        let config = decode(Some(&ConfigRequest::decode(message.clone())?.config))?;
        response.diagnostics.retain(|diagnostic| {
            // A block or a document can have a mistake beside an invented value.
            let value = diagnostic.attribute_name().map(|name| &config[name]).filter(|value| value.is_str());
            let is_plain = |text: &&str| !text.trim_start().starts_with(['{', '[']);
            let is_invented = value.is_some_and(|value| texts(value).into_iter().filter(is_plain).any(is_placeholder));
            !is_invented && !is_placeholder(&diagnostic.text())
        });
    }
    Ok(response)
}
