//! `drydock discover`: what a task would get if it looked up a name. It asks the tasks' own resolver, with the same directory.

use clap::Args;
use drydock_client::client::{ANSWER_BYTES_MAX, Kind};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::Table;
use drydock_explain::findings::{concerns, in_short, label};
use drydock_proto::control::CheckRequest;
use drydock_proto::resolver::directory_client::DirectoryClient;
use drydock_proto::resolver::{Endpoint, WatchRequest};
use drydock_resolver::{Client, Directory, Ending, Name, Record, RecordType};
use serde_json::{Value, json};
use tonic::{Response, Status};

/// The types that are looked up unless one is named.
const USUAL_TYPES: [RecordType; 3] = [RecordType::A, RecordType::AAAA, RecordType::SRV];

/// Arguments of the command.
#[derive(Debug, Args)]
pub struct Arguments {
    /// A DNS name, such as api.shop.internal, or a Service Connect name.
    name: String,
    /// The record type [default: A, AAAA and SRV].
    #[arg(long = "type", value_name = "TYPE", value_parser = record_type)]
    kind: Option<RecordType>,
    /// The VPC to resolve the name from [default: any VPC].
    #[arg(long, value_name = "ID")]
    vpc: Option<String>,
}

fn record_type(text: &str) -> Result<RecordType, String> {
    text.to_ascii_uppercase().parse().map_err(|_| "give a type of DNS records, such as A, SRV or TXT".to_owned())
}

/// Runs the command.
///
/// # Errors
/// Those of the call, or the name has no such records.
pub async fn run(context: &Context, arguments: Arguments) -> Result<(), Failure> {
    let Arguments { name: text, kind, vpc } = arguments;
    let mut name = Name::from_ascii(&text).map_err(|_| Failure::Usage(format!("{text:?} is no DNS name")))?;
    name.set_fqdn(true);
    let directory = directory(context).await?;
    let endpoints: Vec<&Endpoint> =
        directory.endpoints(&text.to_ascii_lowercase()).filter(|_| kind.is_none()).collect();
    if !endpoints.is_empty() {
        return show_endpoints(context, &directory, &text, &endpoints);
    }
    let region = context.client.region().unwrap_or_default().to_owned();
    let client = Client { region, vpc_id: vpc.unwrap_or_default(), ..Client::default() };
    let (mut records, mut ending): (Vec<Record>, _) = (Vec::new(), Ending::Broken);
    for kind in kind.as_ref().map_or(&USUAL_TYPES[..], std::slice::from_ref) {
        let resolution = directory.resolve(&client, &name, *kind, 0);
        let new: Vec<Record> = resolution.records.into_iter().filter(|record| !records.contains(record)).collect();
        records.extend(new);
        ending = resolution.ending;
    }
    warn_of_dns_attributes(context, &client, &text).await?;
    if records.is_empty() || ending == Ending::Broken {
        return Err(Failure::Other(match ending {
            Ending::Elsewhere(_) => {
                format!("{text} is in no zone of Cloud Map or Route 53, so a task asks the machine's resolver")
            }
            Ending::NoName(_) => format!(
                "{text} doesn't resolve: its private zone has no such record, and no service of that name with a running task"
            ),
            Ending::Broken => format!("{text} doesn't resolve: its records lead in a circle, or to an invalid name"),
            Ending::NoRecords(_) | Ending::Found => format!("{text} exists, but has no record of this type"),
        }));
    }
    let row = |record: &Record| {
        [record.name.to_ascii(), record.record_type().to_string(), record.ttl.to_string(), record.data.to_string()]
    };
    let shown = |record: &Record| {
        let [name, kind, _, value] = row(record);
        json!({ "name": name, "type": kind, "ttl": record.ttl, "value": value })
    };
    context.screen.answer(&json!({ "records": records.iter().map(shown).collect::<Value>() }), || {
        let mut table = Table::new(&["NAME", "TYPE", "TTL", "VALUE"]);
        records.iter().for_each(|record| table.row(row(record)));
        table
    })
}

/// Drydock resolves private names in any VPC, but AWS does so only if both of the VPC's DNS attributes are on.
async fn warn_of_dns_attributes(context: &Context, client: &Client, name: &str) -> Result<(), Failure> {
    let response = drydock_client::findings::ask(&context.client, CheckRequest::default()).await?;
    let dotted_name = format!(".{}", name.trim_end_matches('.').to_ascii_lowercase());
    for finding in response.findings.iter().filter(|finding| finding.name == "vpc-dns" && !finding.dismissed) {
        // The evidence names the VPC's private zones.
        let mut words = finding.evidence.iter().flat_map(|sentence| sentence.split(' '));
        let has_zone = words.any(|word| dotted_name.ends_with(&format!(".{}", word.trim_end_matches('.'))));
        if has_zone && (client.vpc_id.is_empty() || concerns(finding, &client.vpc_id)) {
            context.screen.note(&format!("{}: {}", label(finding.verdict()), in_short(finding)));
        }
    }
    Ok(())
}

/// A name of Service Connect is in the tasks' /etc/hosts, so it comes before DNS.
fn show_endpoints(context: &Context, directory: &Directory, name: &str, all: &[&Endpoint]) -> Result<(), Failure> {
    let targets = |one: &Endpoint| directory.targets(one).iter().map(ToString::to_string).collect::<Vec<_>>();
    let shown = |one: &&Endpoint| json!({ "name": name, "port": one.port, "namespace": one.namespace_name, "targets": targets(one) });
    context.screen.answer(&json!({ "endpoints": all.iter().map(shown).collect::<Value>() }), || {
        let mut table = Table::new(&["ENDPOINT", "SERVICE CONNECT NAMESPACE", "TARGETS"]);
        for one in all {
            table.row([format!("{name}:{}", one.port), one.namespace_name.clone(), targets(one).join(" ")]);
        }
        table
    })
}

async fn directory(context: &Context) -> Result<Directory, Failure> {
    let read = async |channel, request| -> Result<Response<Directory>, Status> {
        let mut client = DirectoryClient::new(channel).max_decoding_message_size(ANSWER_BYTES_MAX);
        let (mut updates, mut directory) = (client.watch(request).await?.into_inner(), Directory::default());
        while let Some(update) = updates.message().await? {
            directory.update(update.entries);
            if !update.more {
                return Ok(Response::new(directory));
            }
        }
        Err(Status::unavailable("the controller ended the directory's stream"))
    };
    context.client.call::<WatchRequest, _>(Kind::Read, WatchRequest {}, read).await
}
