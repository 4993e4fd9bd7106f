//! What controllers do about disks that aren't theirs, or that go away: they end, say why, and the others go on. And one
//! that isn't a member yet answers nobody.
#![allow(clippy::unwrap_used, clippy::expect_used, missing_docs)]

use crate::aws::raw;
use crate::support::{Cluster, Member, PATIENCE, eventually};
use drydock_controller::recovery::Remains;
use drydock_controller::{Config, RunError};
use drydock_proto::control::StatusRequest;
use drydock_proto::ecs::{CreateClusterRequest, ListClustersRequest};
use tokio::net::TcpListener;
use tonic::Code;

async fn create(member: &Member, name: &str) {
    let request = CreateClusterRequest { cluster_name: Some(name.to_owned()), ..CreateClusterRequest::default() };
    eventually("a cluster is created", || async { member.ecs().create_cluster(request.clone()).await.ok() }).await;
}

async fn ended(member: &mut Member) -> RunError {
    eventually("it ends", || async { (!member.is_running()).then_some(()) }).await;
    member.try_stop().await.unwrap_err()
}

/// Waits until the first member sees `voters` voters and reaches them all. Fails with the reason if the one at `joiner` ends instead.
async fn votes(cluster: &mut Cluster, joiner: usize, voters: usize) {
    let members = &cluster.members;
    let has_joined = eventually("it votes", || async {
        if !members[joiner].is_running() {
            return Some(false);
        }
        let all = members[0].status().await?.controllers;
        (all.len() == voters && all.iter().all(|one| one.votes && one.reachable)).then_some(true)
    })
    .await;
    if !has_joined {
        let why = cluster.members[joiner].try_stop().await;
        panic!("it has ended instead of joining: {why:?}");
    }
}

/// In the right place and under the right name, and yet another cluster's: its peers refuse it, and it finds out.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_disk_of_another_cluster_is_refused() {
    let (mut cluster, mut other) = (Cluster::start(3).await, Cluster::start(3).await);
    let theirs = cluster.members[0].status().await.unwrap().fingerprint;
    let ours = other.members[0].status().await.unwrap().fingerprint;
    for member in &mut other.members {
        member.stop().await;
    }
    let foreign = other.members[2].config.data_dir.clone();
    cluster.members[2].stop().await;
    let right = cluster.members[2].config.clone();
    let joins = Config { initial: Vec::new(), join: Some(cluster.members[0].api.clone()), ..right.clone() };
    for config in [right.clone(), joins] {
        cluster.members[2].config = Config { data_dir: foreign.clone(), ..config };
        cluster.members[2].restart().await;
        let why = ended(&mut cluster.members[2]).await;
        assert!(why.is_for_good(), "{why}");
        let text = why.to_string();
        assert!([&ours, &theirs].into_iter().all(|fingerprint| text.contains(fingerprint)), "{text}");
        assert!(text.contains(&foreign.display().to_string()), "{text}");
        assert!(cluster.members[..2].iter().all(Member::is_running), "the disks of the others are right");
    }
    create(&cluster.members[0], "goes-on").await;
    // With its own disk it is welcome.
    cluster.members[2].config = right;
    cluster.members[2].restart().await;
    cluster.leader().await;
    cluster.stop().await;
}

/// A cluster of one leads itself, and would take writes that are lost when the right disk is back.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_disk_of_a_cluster_of_one_is_refused_though_it_leads() {
    let (mut cluster, mut other) = (Cluster::start(3).await, Cluster::start(1).await);
    other.members[0].stop().await;
    cluster.members[0].stop().await;
    let right = cluster.members[0].config.clone();
    let joins = Config { initial: Vec::new(), join: Some(cluster.members[1].api.clone()), ..right.clone() };
    for config in [right.clone(), joins] {
        cluster.members[0].config = Config { data_dir: other.members[0].config.data_dir.clone(), ..config };
        cluster.members[0].restart().await;
        let why = ended(&mut cluster.members[0]).await;
        assert!(matches!(why, RunError::OtherCluster { .. }), "{why}");
    }
    cluster.members[0].config = right;
    cluster.members[0].restart().await;
    cluster.leader().await;
    cluster.stop().await;
}

/// The disk of another controller of the same cluster, told by its id where the configuration has one, or by its name.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_disk_of_another_controller_is_refused() {
    let mut cluster = Cluster::start(3).await;
    cluster.members[1].stop().await;
    cluster.members[2].stop().await;
    let own = cluster.members[2].config.clone();
    cluster.members[2].config = Config { data_dir: cluster.members[1].config.data_dir.clone(), ..own };
    cluster.members[2].restart().await;
    let why = ended(&mut cluster.members[2]).await;
    assert!(matches!(why, RunError::ForeignName { .. }) && why.is_for_good(), "{why}");
    assert!(why.to_string().contains("\"c1\"") && why.to_string().contains("\"c2\""), "{why}");
    cluster.stop().await;
}

/// The files live on for whoever has them open: nothing would fail until the next start, which would find nothing.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_controller_whose_disk_goes_away_ends_at_once() {
    let mut cluster = Cluster::start(3).await;
    let leader = cluster.leader().await;
    create(&cluster.members[leader], "before").await;
    // Removing the folder file by file would race with the controller, which creates files in it.
    let (folder, aside) = (&cluster.members[leader].config.data_dir, tempfile::tempdir().unwrap());
    std::fs::rename(folder, aside.path().join("lost")).unwrap();
    let why = ended(&mut cluster.members[leader]).await;
    assert!(why.is_for_good() && why.to_string().contains("is lost"), "{why}");
    let next = cluster.leader().await;
    create(&cluster.members[next], "after").await;
    cluster.stop().await;
}

/// Each on its own would lead a cluster of one, and take writes that the other never sees.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn of_two_that_were_recovered_one_goes_on() {
    let mut cluster = Cluster::start(3).await;
    create(&cluster.members[0], "before").await;
    for member in &mut cluster.members {
        member.stop().await;
    }
    for member in &cluster.members[..2] {
        Remains::read(&member.config.data_dir, None).unwrap().recover().unwrap();
    }
    cluster.members[0].restart().await;
    create(&cluster.members[0], "after").await;
    cluster.members[1].restart().await;
    let why = ended(&mut cluster.members[1]).await;
    assert!(matches!(why, RunError::Twin { .. }) && why.is_for_good(), "{why}");
    // With an empty folder it joins, by its old configuration.
    std::fs::remove_dir_all(&cluster.members[1].config.data_dir).unwrap();
    cluster.members[1].restart().await;
    votes(&mut cluster, 1, 2).await;
    cluster.members.truncate(2);
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recovered_controller_has_its_name_and_addresses_from_its_first_response() {
    let mut cluster = Cluster::start(1).await;
    let member = &mut cluster.members[0];
    create(member, "before").await;
    member.stop().await;
    Remains::read(&member.config.data_dir, None).unwrap().recover().unwrap();
    member.restart().await;

    let status = eventually("it responds", || member.status()).await;
    let shown = &status.controllers[0];
    assert_eq!(shown.name, member.config.name);
    assert_eq!(shown.api_address, member.api);
    assert_eq!(shown.peer_address, member.config.peer.listen.to_string());

    // Other members know only what the log records.
    cluster.join("second").await;
    eventually("the new member knows the recovered one", || async {
        let controllers = cluster.members[1].status().await?.controllers;
        controllers.into_iter().find(|other| other.name == shown.name && other.api_address == shown.api_address)
    })
    .await;
    cluster.stop().await;
}

/// No snapshot exists yet, so recovery applies the write of IAM from the log.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recovery_applies_the_writes_of_services() {
    let mut cluster = Cluster::start(1).await;
    let member = &mut cluster.members[0];
    create(member, "before").await;
    let body = "Action=CreateInstanceProfile&Version=2010-05-08&InstanceProfileName=web";
    let head = "POST / HTTP/1.1\r\nHost: iam.us-east-1.localhost\r\nContent-Type: application/x-www-form-urlencoded";
    let response =
        raw(member, format!("{head}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}", body.len()).as_bytes())
            .await;
    assert_eq!(response.status, 200, "{}", response.body);
    member.stop().await;
    Remains::read(&member.config.data_dir, None).unwrap().recover().unwrap();
}

/// It founds a cluster, is told that one runs without it, and starts over to join that one.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_that_starts_over_keeps_its_ports_and_joins_no_other_cluster() {
    let (mut cluster, other) = (Cluster::start(3).await, Cluster::start(1).await);
    create(&cluster.members[0], "before").await;
    for member in &mut cluster.members {
        member.stop().await;
    }
    Remains::read(&cluster.members[0].config.data_dir, None).unwrap().recover().unwrap();
    cluster.members[0].restart().await;
    create(&cluster.members[0], "after").await;
    // Each asks a wrong address first, and then the right one.
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let right = cluster.members[0].api.clone();
    for (at, second, wrong) in [(1, 2, silent.local_addr().unwrap().to_string()), (2, 1, other.members[0].api.clone())]
    {
        let config = &mut cluster.members[at].config;
        config.initial[0].api_address = wrong;
        config.initial[second].api_address.clone_from(&right);
        std::fs::remove_dir_all(&config.data_dir).unwrap();
    }
    cluster.members[1].restart().await;
    let _asked = tokio::time::timeout(PATIENCE, silent.accept()).await.expect("it looks for its cluster").unwrap();
    let config = &cluster.members[1].config;
    for address in [config.api.listen, config.peer.listen] {
        assert!(TcpListener::bind(address).await.is_err(), "{address} was given up");
    }
    votes(&mut cluster, 1, 2).await;
    cluster.members[2].restart().await;
    votes(&mut cluster, 2, 3).await;
    cluster.stop().await;
    other.stop().await;
}

/// It knows nothing: an empty list from it would be a lie.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_that_has_not_joined_yet_answers_nobody() {
    let mut cluster = Cluster::start(3).await;
    create(&cluster.members[0], "web").await;
    for at in [1, 2] {
        cluster.members[at].stop().await;
    }
    // The one that is left tells who the cluster is, and can let nobody in.
    cluster.join("new").await;
    let new = &cluster.members[3];
    let refused = eventually("its port answers", || async {
        let refused = new.control().status(StatusRequest {}).await.expect_err("it has joined nothing");
        (refused.message().contains("not (yet) a member")).then_some(refused)
    })
    .await;
    assert_eq!(refused.code(), Code::Unavailable);
    let refused = new.ecs().list_clusters(ListClustersRequest::default()).await.unwrap_err();
    assert!(refused.code() == Code::Unavailable && refused.message().contains("not (yet) a member"), "{refused}");
    // Once it has joined it answers like any other.
    cluster.members[1].restart().await;
    let new = &cluster.members[3];
    let list = eventually("it has joined", || async {
        new.ecs().list_clusters(ListClustersRequest::default()).await.ok().map(tonic::Response::into_inner)
    })
    .await;
    assert!(list.cluster_arns.iter().any(|arn| arn.ends_with("/web")), "{list:?}");
    cluster.stop().await;
}
