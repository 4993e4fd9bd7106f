//! `drydock volume`: the EBS volumes of tasks.

use clap::Subcommand;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::words::{number, short_id};
use drydock_client::output::{Table, print};
use drydock_client::tables;
use drydock_model::ebs::CREATED_TAG;
use serde::Deserialize;
use serde_json::json;

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Lists the region's EBS volumes. A volume that was kept after its task has the state `available`.
    #[command(visible_alias = "ls")]
    List {
        /// Only volumes that no task uses.
        #[arg(long)]
        kept: bool,
        /// Prints only the ids, one per line.
        #[arg(short, long)]
        quiet: bool,
    },
    /// Deletes volumes that no task uses, with their data.
    Delete {
        /// The volumes' ids.
        #[arg(required = true, num_args = 1..=100)]
        volumes: Vec<String>,
    },
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Volume {
    volume_id: String,
    state: String,
    size: Option<u32>,
    volume_type: String,
    #[serde(default)]
    availability_zone: String,
    #[serde(default)]
    tags: Vec<Tag>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Tag {
    key: String,
    #[serde(default)]
    value: String,
}

/// Runs the verb.
///
/// # Errors
/// Those of the calls.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    match verb {
        Verb::List { kept, quiet } => list(context, kept, quiet).await,
        Verb::Delete { volumes } => {
            for id in volumes {
                let request = json!({ "VolumeId": id });
                tables::call(&context.client, Kind::Once, "ec2", "DeleteVolume", &request).await?;
                context.screen.item(&request, || format!("deleted volume {id}"))?;
            }
            Ok(())
        }
    }
}

async fn list(context: &Context, only_kept: bool, quiet: bool) -> Result<(), Failure> {
    let request =
        if only_kept { json!({ "Filters": [{ "Name": "status", "Values": ["available"] }] }) } else { json!({}) };
    let documents = tables::all(&context.client, "ec2", "DescribeVolumes", request, "Volumes").await?;
    let volumes: Result<Vec<Volume>, _> = documents.iter().map(Volume::deserialize).collect();
    let volumes = volumes.map_err(|error| Failure::Other(format!("the list of volumes can't be read: {error}")))?;
    if quiet {
        return volumes.iter().try_for_each(|volume| print(&format!("{}\n", volume.volume_id)));
    }
    context.screen.answer(&json!({ "Volumes": documents }), || table(volumes))
}

fn table(volumes: Vec<Volume>) -> Table {
    let mut table = Table::new(&["VOLUME", "STATE", "GIB", "TYPE", "ZONE", "TASK"]);
    for volume in volumes {
        let task = volume.tags.iter().find(|tag| tag.key == CREATED_TAG).map(|tag| short_id(&tag.value));
        table.row([
            volume.volume_id,
            volume.state,
            number(volume.size),
            volume.volume_type,
            volume.availability_zone,
            task.unwrap_or_default(),
        ]);
    }
    table
}
