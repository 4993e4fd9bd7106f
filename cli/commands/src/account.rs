//! `drydock account save`: describes one region of an AWS account in a file, through the user's own AWS CLI.

use std::collections::BTreeMap;
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};

use clap::Subcommand;
use drydock_account::{
    Catalog, Certificate, FORMAT, Identities, LoadBalancer, Network, SavedAccount, Vpc, Zone, ZoneVpc,
};
use drydock_client::aws_cli::{self, Call, PARALLEL_CALLS_MAX};
use drydock_client::failure::Failure;
use drydock_client::options::Options;
use drydock_client::output::reminder::Reminder;
use drydock_client::output::{Screen, words};
use drydock_explain::short::instant;
use drydock_model::arn::is_region_name;
use drydock_model::text_file;
use drydock_stacks::templates::source::wrong;
use futures_util::future::try_join_all;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::sync::Semaphore;

/// A larger file is refused.
const FILE_BYTES_MAX: u64 = 256 << 20;
/// The calls that describe a network, each with the field of its response.
const NETWORK_CALLS: [(Call, &str); 9] = [
    (Call::VPCS, "Vpcs"),
    (Call::SUBNETS, "Subnets"),
    (Call::ROUTE_TABLES, "RouteTables"),
    (Call::INTERNET_GATEWAYS, "InternetGateways"),
    (Call::NAT_GATEWAYS, "NatGateways"),
    (Call::NETWORK_ACLS, "NetworkAcls"),
    (Call::VPC_ENDPOINTS, "VpcEndpoints"),
    (Call::SECURITY_GROUPS, "SecurityGroups"),
    (Call::DHCP_OPTIONS, "DhcpOptions"),
];
/// Unless it is asked for the others, ACM lists only the certificates with short RSA keys.
const KEY_TYPES: [&str; 7] =
    ["RSA_1024", "RSA_2048", "RSA_3072", "RSA_4096", "EC_prime256v1", "EC_secp384r1", "EC_secp521r1"];

/// The verbs of `drydock account`.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Saves the networks, load balancers, roles, exports, zones and certificates of an AWS account, for `drydock check --account`.
    ///
    /// It runs your AWS CLI with read-only calls, and saves no secret's value. A part that you may not read is left out.
    ///
    /// Exit codes: 0 the file was written; 2 invalid command line; 3 the AWS CLI is missing, has no valid credentials or gets no response.
    Save {
        /// The file to write.
        file: PathBuf,
    },
}

/// Reads a file of `drydock account save`.
///
/// # Errors
/// The file can't be read, or isn't such a file.
pub fn load(path: &Path) -> Result<Catalog, Failure> {
    let mut bytes = Vec::new();
    let file = std::fs::File::open(path).map_err(|error| wrong(path, error))?;
    let mut file = file.take(FILE_BYTES_MAX);
    file.read_to_end(&mut bytes).map_err(|error| wrong(path, error))?;
    if file.limit() == 0 {
        return Err(wrong(path, format!("a saved account must be smaller than {} MiB", FILE_BYTES_MAX >> 20)));
    }
    let text = text_file::decode(&bytes).map_err(|error| wrong(path, error))?;
    let account = SavedAccount::parse(&text).map_err(|error| wrong(path, error))?;
    if !is_region_name(&account.region) {
        return Err(wrong(path, format!("{:?} isn't the name of a region", account.region)));
    }
    Ok(Catalog::new(account))
}

/// Runs the command.
///
/// # Errors
/// The AWS CLI doesn't work, or the file can't be written.
pub async fn run(Verb::Save { file }: Verb, options: &Options, screen: Screen) -> Result<(), Failure> {
    if options.endpoint.is_some() {
        return Err(Failure::Usage("--endpoint is for Drydock's controllers: set AWS_ENDPOINT_URL instead".to_owned()));
    }
    if let Some(region) = options.region.as_ref().filter(|region| !is_region_name(region)) {
        return Err(Failure::Usage(format!("{region:?} isn't the name of a region")));
    }
    let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    // A wrong path fails before the first call. This file has no name, so an interruption leaves nothing behind.
    tempfile::tempfile_in(folder).map_err(|error| wrong(&file, error.kind()))?;
    let reader = Reader { region: options.region.as_deref(), turns: Semaphore::new(PARALLEL_CALLS_MAX), screen };
    let account = {
        let _reminder = Reminder::start("the AWS CLI");
        Box::pin(reader.account()).await?
    };

    let mut document = serde_json::to_value(&account).map_err(|error| Failure::Other(error.to_string()))?;
    remove_absent(&mut document);
    // The earlier file stays until the new one is complete.
    let mut draft = tempfile::NamedTempFile::new_in(folder).map_err(|error| wrong(&file, error.kind()))?;
    draft.write_all(format!("{document:#}\n").as_bytes()).map_err(|error| wrong(&file, error))?;
    draft.persist(&file).map_err(|error| wrong(&file, error.error))?;
    let SavedAccount { account_id, region, .. } = &account;
    screen
        .answer_line(&json!({ "file": file.display().to_string(), "accountId": account_id, "region": region }), || {
            format!("saved the account {account_id} in {region} to {}", file.display())
        })
}

fn remove_absent(value: &mut Value) {
    match value {
        Value::Array(items) => items.iter_mut().for_each(remove_absent),
        Value::Object(fields) => {
            fields.retain(|_, field| !field.is_null());
            fields.values_mut().for_each(remove_absent);
        }
        _ => {}
    }
}

/// An export or a parameter.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct NamedValue {
    name: String,
    #[serde(default)]
    value: String,
}

fn by_name(values: Vec<NamedValue>) -> BTreeMap<String, String> {
    values.into_iter().map(|one| (one.name, one.value)).collect()
}

/// Serde's message could quote a value, which may be confidential.
fn decode<T: DeserializeOwned>(call: Call, response: Value) -> Result<T, Failure> {
    serde_json::from_value(response).map_err(|_| Failure::Other(format!("the output of {call} can't be read")))
}

struct Reader<'a> {
    /// `None` leaves the region to the CLI.
    region: Option<&'a str>,
    turns: Semaphore,
    screen: Screen,
}

impl Reader<'_> {
    async fn call(&self, call: Call, request: Value) -> Result<Value, Failure> {
        let _turn = self.turns.acquire().await.map_err(|error| Failure::Other(error.to_string()))?;
        Box::pin(aws_cli::call(call, self.region, &request)).await
    }

    /// The items in `field`. The CLI fetches all pages.
    async fn list<T: DeserializeOwned>(&self, call: Call, request: Value, field: &str) -> Result<Vec<T>, Failure> {
        let items: Option<Vec<T>> = decode(call, self.call(call, request).await?[field].take())?;
        Ok(items.unwrap_or_default())
    }

    /// A part that is refused or unreadable is left out as a whole, because a check would take half a network for a broken one.
    async fn part<T>(
        &self,
        name: &str,
        reading: impl Future<Output = Result<T, Failure>>,
    ) -> Result<Option<T>, Failure> {
        match reading.await {
            Err(Failure::AwsRefused { message, .. } | Failure::Other(message)) => {
                self.screen.note(&format!("warning: the file lacks the {name}, because {message}"));
                Ok(None)
            }
            result => result.map(Some),
        }
    }

    async fn account(&self) -> Result<SavedAccount, Failure> {
        // This call runs alone, so that the CLI asks for an MFA code only once.
        let account_id = decode(Call::IDENTITY, self.call(Call::IDENTITY, json!({})).await?["Account"].take())?;
        let region = match self.region {
            Some(region) => region.to_owned(),
            None => {
                let mut zones = self.call(Call::ZONES, json!({})).await?;
                let name = zones.pointer_mut("/AvailabilityZones/0/RegionName").map(Value::take);
                decode(Call::ZONES, name.unwrap_or_default())?
            }
        };
        let certificates = json!({ "Includes": { "keyTypes": KEY_TYPES } });
        let (network, load_balancers, identities, exports, hosted_zones, certificates, parameters) = tokio::try_join!(
            self.part("networks", self.network()),
            self.part("load balancers", self.load_balancers()),
            self.part("roles", self.identities()),
            self.part("exports", self.list(Call::EXPORTS, json!({}), "Exports")),
            self.part("hosted zones", self.hosted_zones()),
            self.part(
                "certificates",
                self.list::<Certificate>(Call::CERTIFICATES, certificates, "CertificateSummaryList")
            ),
            self.part("parameters", self.plain_parameters()),
        )?;
        let catalog = Catalog::new(SavedAccount {
            format: FORMAT,
            account_id,
            region,
            saved_at: instant(words::now()).to_string(),
            network,
            load_balancers,
            identities,
            exports: exports.map(by_name),
            parameters: None,
            hosted_zones,
            certificates,
        });
        // Teams keep passwords in plain parameters too, so only the ids of saved resources are safe to write.
        let parameters = parameters.map(|mut all| {
            all.retain(|_, value| value.split(',').all(|id| catalog.subject_of(id.trim()).is_some()));
            all
        });
        Ok(SavedAccount { parameters, ..catalog.account })
    }

    async fn network(&self) -> Result<Network, Failure> {
        let list = async |(call, field): (Call, &str)| {
            Ok::<_, Failure>((field.to_owned(), Value::Array(self.list(call, json!({}), field).await?)))
        };
        let lists = try_join_all(NETWORK_CALLS.map(list)).await?;
        let mut network: Network = serde_json::from_value(lists.into_iter().collect())
            .map_err(|error| Failure::Other(format!("the output of `aws ec2` can't be read: {error}")))?;
        try_join_all(network.vpcs.iter_mut().map(|vpc| self.add_attributes(vpc))).await?;
        Ok(network)
    }

    async fn add_attributes(&self, vpc: &mut Vpc) -> Result<(), Failure> {
        for (name, field, setting) in [
            ("enableDnsSupport", "EnableDnsSupport", &mut vpc.enable_dns_support),
            ("enableDnsHostnames", "EnableDnsHostnames", &mut vpc.enable_dns_hostnames),
        ] {
            match self.call(Call::VPC_ATTRIBUTE, json!({ "VpcId": vpc.vpc_id, "Attribute": name })).await {
                Ok(response) => *setting = response[field]["Value"].as_bool(),
                // Only its owner can read the attributes of a shared VPC. A check treats them as unknown.
                Err(Failure::AwsRefused { message, .. }) => {
                    self.screen.note(&format!("warning: the file lacks {name} of {}, because {message}", vpc.vpc_id));
                }
                Err(failure) => return Err(failure),
            }
        }
        Ok(())
    }

    async fn load_balancers(&self) -> Result<Vec<LoadBalancer>, Failure> {
        let complete = async |mut balancer: LoadBalancer| {
            let request = json!({ "LoadBalancerArn": balancer.load_balancer_arn });
            balancer.listeners = self.list(Call::LISTENERS, request, "Listeners").await?;
            Ok(balancer)
        };
        try_join_all(self.list(Call::LOAD_BALANCERS, json!({}), "LoadBalancers").await?.into_iter().map(complete)).await
    }

    async fn identities(&self) -> Result<Identities, Failure> {
        let request = json!({ "Filter": ["Role", "LocalManagedPolicy"] });
        let response = self.call(Call::AUTHORIZATION_DETAILS, request).await?;
        let mut identities: Identities = decode(Call::AUTHORIZATION_DETAILS, response)?;
        identities.keep_default_versions();
        Ok(identities)
    }

    async fn hosted_zones(&self) -> Result<Vec<Zone>, Failure> {
        let complete = async |mut zone: Zone| {
            if zone.is_private() {
                zone.vpcs = self.list::<ZoneVpc>(Call::HOSTED_ZONE, json!({ "Id": zone.id }), "VPCs").await?;
            }
            Ok(zone)
        };
        try_join_all(self.list(Call::HOSTED_ZONES, json!({}), "HostedZones").await?.into_iter().map(complete)).await
    }

    async fn plain_parameters(&self) -> Result<BTreeMap<String, String>, Failure> {
        let filters = json!([{ "Key": "Type", "Option": "Equals", "Values": ["String", "StringList"] }]);
        let request = json!({ "Path": "/", "Recursive": true, "ParameterFilters": filters });
        self.list(Call::PARAMETER_VALUES, request, "Parameters").await.map(by_name)
    }
}
