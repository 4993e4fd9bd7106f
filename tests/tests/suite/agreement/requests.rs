//! Sends each creation that a transcript refuses along the offline path, and to a controller that was restored from the same state.

use anyhow::Result;
use drydock_client::login::Login;
use drydock_consensus::snapshot::Walk;
use drydock_consensus::snapshot::archive::Packing;
use drydock_kit::outbox::HttpDelivery;
use drydock_kit::{AwsError, Query};
use drydock_proto::control::BackupHeader;
use drydock_requests::entrance::{self, Audience};
use drydock_requests::{DryRun, Request};
use drydock_services::ALL;
use drydock_tests::client::exception;
use drydock_tests::closed::Caller;
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::process::Run;
use drydock_world::World;
use prost::Message as _;
use serde_json::{Value, json};

use super::player::{Example, TRANSCRIPTS};

/// The verbs that create a resource or a setting. Updates and deletions are often refused only while something is in progress, which a
/// real controller finishes before the request arrives.
const CREATIONS: &str = "Add Allocate Associate Attach Authorize Change Copy Create Import Publish Put Register Request Restore Run Set Subscribe";
/// A zip with one file, in base64.
const ZIP: &str = "UEsDBBQAAAAAAAAAIQBDvrfoAQAAAAEAAAABAAAAYWFQSwECFAMUAAAAAAAAACEAQ7636AEAAAABAAAAAQAAAAAAAAAAAAAAgAEAAAAAYVBLBQYAAAAAAQABAC8AAAAgAAAAAAA=";

/// A request from a recorded log has the function's stored code, in place of which a client sends a zip.
fn as_from_a_client(request: &Value) -> Value {
    let mut request = request.clone();
    if request.get("provision").is_some() {
        request["Code"] = json!({ "ZipFile": ZIP });
    }
    request
}

fn write_offline(example: &Example, package: &str, operation: &str) -> Result<(), AwsError> {
    let World { state, scope, now, .. } = &example.world;
    let request = entrance::read(&ALL, Audience::Grpc, package, operation, example.request.to_string().as_bytes())?;
    let written = DryRun { state: &mut state.clone(), scope, now: *now }.write(request);
    written.map(drop).map_err(|error| match package {
        // A controller rewords Lambda's refusals for its clients, but not for stacks.
        "lambda" => drydock_lambda::wording::reworded(&Query::new(state, scope), operation, &example.request, error),
        _ => error,
    })
}

async fn controller_with(world: &World) -> Result<Cluster> {
    let mut cluster = Cluster::prepare(Options { controllers: 1, instances: 0, ..Options::default() }).await?;
    let state = world.state.clone();
    let header = BackupHeader {
        index: state.applied_index(),
        term: state.applied_term(),
        region: world.scope.region.clone(),
        account_id: world.scope.account.clone(),
        fingerprint: format!("{:032x}", 1),
        ..BackupHeader::default()
    };
    let walk = Walk::begin(header.index, move |take| state.export().all(take));
    let parts: Vec<Vec<u8>> = Packing::new(header.encode_to_vec(), Box::new(walk)).collect::<Result<_, _>>()?;
    let backup = cluster.folder().join("backup");
    std::fs::write(&backup, parts.concat())?;
    let mut restore = cluster.client(&["controller", "restore", "--data-dir"]);
    let controller = &mut cluster.controllers[0];
    Run::of(restore.arg(&controller.data_dir).arg(backup))?.ok()?;
    controller.configure(&json!({ "region": header.region, "account_id": header.account_id, "initial": [] }))?;
    controller.start()?;
    cluster.leader().await?;
    Ok(cluster)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_controller_refuses_the_creations_of_the_transcripts_as_the_offline_path_does() -> Result<()> {
    let mut compared = 0;
    let mut disagreements = Vec::new();
    for example in TRANSCRIPTS.values().flat_map(|transcript| &transcript.refused) {
        let (package, operation) = example.operation.split_once(':').unwrap();
        if !CREATIONS.split(' ').any(|verb| operation.starts_with(verb)) {
            continue;
        }
        let request = Request::by_name(&ALL, package, operation, &as_from_a_client(&example.request))?;
        if !request.is_write() {
            continue;
        }
        // A restored controller would send these to a server that the test hasn't started.
        if example.world.state.count_documents::<HttpDelivery>(&example.world.scope, "") > 0 {
            disagreements.push(format!("{}: the state has an HTTP request in its outbox", example.origin));
            continue;
        }
        let offline = write_offline(example, package, operation).map_err(|error| error.to_string());
        let cluster = controller_with(&example.world).await?;
        let controller = &cluster.controllers[0];
        let caller = Caller::new(&controller.api_address, Login::read(&controller.data_dir)?)?;
        let response = caller.call(request.method(), request.encode()).await;
        let real = response.map(drop).map_err(|status| format!("{}: {}", exception(&status), status.message()));
        if offline.is_ok() || real != offline {
            disagreements.push(format!("{} {operation}\n  offline: {offline:?}\n  real: {real:?}", example.origin));
        }
        compared += 1;
        cluster.finish().await?;
    }
    println!("{compared} creations were compared");
    assert!(compared > 0 && disagreements.is_empty(), "{}", disagreements.join("\n"));
    Ok(())
}
