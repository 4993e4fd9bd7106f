//! Several machines, each an address of loopback with an edge: clients come from outside, and targets are behind other edges.

use std::net::{Ipv4Addr, SocketAddr};

use anyhow::Result;
use drydock_edge::config::Listen;
use drydock_proto::edge::Table;
use drydock_proto::elasticloadbalancingv2::LoadBalancerSchemeEnum;
use drydock_proto::elasticloadbalancingv2::ProtocolEnum::{Http, Tcp, TcpUdp};
use tokio::io::AsyncReadExt as _;
use tokio::net::UdpSocket;

use crate::world::client::{Client, get};
use crate::world::server::Target;
use crate::world::tables::{GROUP, forwards};
use crate::world::{WAIT_MAX, World, address};

const PORT: u16 = 8_080;
const TUNNEL_PORT: u16 = 7_704;

/// Says where a target is, and at which address it answers there.
fn place(table: &mut Table, at: usize, machine: Ipv4Addr, address: SocketAddr) {
    let target = &mut table.target_groups[0].targets[at];
    (target.machine, target.address) = (machine.to_string(), address.to_string());
}

async fn edge(machine: Ipv4Addr, table: Table) -> Result<World> {
    let mut world = World::without_edge(table).await?;
    world.config.machine = Some(machine.to_string());
    world.config.tunnel = Some((machine, TUNNEL_PORT).into());
    world.start();
    world.serves_newest().await?;
    Ok(world)
}

/// Waits until two requests in a row get these answers.
async fn answers(at: SocketAddr, expected: [&str; 2]) -> Result<()> {
    let asking = async {
        loop {
            let mut found = [get(at, "/").await?.body, get(at, "/").await?.body];
            found.sort();
            if found == expected {
                return Ok(());
            }
        }
    };
    tokio::time::timeout(WAIT_MAX, asking).await?
}

#[tokio::test]
async fn targets_of_another_machine_get_their_share_while_its_edge_serves() -> Result<()> {
    let (here, there) = (address(), address());
    let (near, far, stranger) = (Target::named("near").await?, Target::named("far").await?, Target::named("?").await?);
    // Here the far target's address is somebody else's.
    let table = |far_at: SocketAddr| {
        let mut table = forwards(address(), PORT, Http, &[near.at, far.at]);
        place(&mut table, 0, here, near.at);
        place(&mut table, 1, there, far_at);
        table
    };
    let own = edge(here, table(stranger.at)).await?;
    let at = own.place().await?;
    answers(at, ["near", "near"]).await?;
    let mut other = edge(there, table(far.at)).await?;
    answers(at, ["far", "near"]).await?;
    answers(other.place().await?, ["far", "near"]).await?;
    other.stop().await?;
    for _ in 0..4 {
        assert_eq!(get(at, "/").await?.body, "near");
    }
    own.update(|table| drop(table.target_groups[0].targets.remove(0))).await?;
    assert_eq!(get(at, "/").await?.status, 502);
    assert_eq!(stranger.connections(), 0);
    Ok(())
}

#[tokio::test]
async fn connections_of_a_network_load_balancer_reach_another_machine() -> Result<()> {
    let (there, far) = (address(), Target::named("far").await?);
    let table = || {
        let mut table = forwards(address(), PORT, Tcp, &[far.at]);
        place(&mut table, 0, there, far.at);
        table
    };
    let (_other, own) = (edge(there, table()).await?, edge(address(), table()).await?);
    assert_eq!(get(own.place().await?, "/").await?.body, "far");
    Ok(())
}

#[tokio::test]
async fn datagrams_reach_another_machine_and_are_answered_one_by_one() -> Result<()> {
    let (there, echo) = (address(), UdpSocket::bind("127.0.0.1:0").await?);
    let far = echo.local_addr()?;
    tokio::spawn(async move {
        let mut buffer = vec![0; 65_535];
        while let Ok((length, from)) = echo.recv_from(&mut buffer).await {
            let _ = echo.send_to(&buffer[..length], from).await;
        }
    });
    let table = |far_at: SocketAddr| {
        let mut table = forwards(address(), PORT, TcpUdp, &[far]);
        place(&mut table, 0, there, far_at);
        table
    };
    // Here nobody is at the far target's address.
    let (_other, own) = (edge(there, table(far)).await?, edge(address(), table((address(), 9).into())).await?);
    let client = UdpSocket::bind("127.0.0.1:0").await?;
    client.connect(own.place().await?).await?;
    let mut buffer = vec![0; 65_535];
    for sent in [b"one".to_vec(), Vec::new(), vec![7; 60_000]] {
        client.send(&sent).await?;
        let length = tokio::time::timeout(WAIT_MAX, client.recv(&mut buffer)).await??;
        assert!(buffer[..length] == sent, "{length} bytes for {}", sent.len());
    }
    Ok(())
}

#[tokio::test]
async fn a_tunnel_leads_only_to_the_targets_of_its_machine() -> Result<()> {
    let (here, own, elsewhere) = (address(), Target::named("own").await?, Target::named("elsewhere").await?);
    let mut table = forwards(address(), PORT, Http, &[own.at, elsewhere.at]);
    place(&mut table, 0, here, own.at);
    let _edge = edge(here, table).await?;
    let says = async |line: String| -> Result<bool> {
        let mut client = Client::new((here, TUNNEL_PORT).into()).await?;
        client.send(&line).await?;
        Ok(client.stream.read_u8().await.is_ok())
    };
    let target = |group: &str, at: SocketAddr| format!("target {group} {} {}\n", at.ip(), at.port());
    assert!(says(target(GROUP, own.at)).await? && says(format!("machine {here}\n")).await?);
    let wrong = [target(GROUP, elsewhere.at), target("other", own.at), "machine other\n".into(), "x".repeat(600)];
    assert_eq!(futures_util::future::try_join_all(wrong.map(says)).await?, [false; 4]);
    assert_eq!(elsewhere.connections(), 0);
    Ok(())
}

#[tokio::test]
async fn a_port_of_the_machine_is_the_oldest_load_balancers_unless_one_is_named() -> Result<()> {
    let (shared, named, target) = (address(), address(), Target::named("hello").await?);
    let mut table = forwards(address(), PORT, Http, &[target.at]);
    let first = table.load_balancers.remove(0);
    for (name, made) in [("a-new", 3), ("inner", 1), ("named", 0), ("old", 2)] {
        let mut one = first.clone();
        let balancer = one.load_balancer.as_mut().expect("there's one");
        balancer.load_balancer_arn = Some(format!("arn:loadbalancer/app/{name}/1"));
        balancer.dns_name = Some(address().to_string());
        balancer.created_time = Some(prost_types::Timestamp { seconds: made, nanos: 0 });
        balancer.scheme = (name == "inner").then(|| LoadBalancerSchemeEnum::Internal.into());
        one.listeners[0].listener.as_mut().expect("there's one").listener_arn = Some(name.to_owned());
        table.load_balancers.push(one);
    }
    let mut world = World::without_edge(table).await?;
    world.config.listen = vec![shared.to_string().parse().unwrap(), format!("named={named}").parse().unwrap()];
    world.start();
    let places = world.served(|served| !served.places.is_empty()).await?.places;
    for (at, owner) in [(shared, "old"), (named, "named")] {
        let found = places.iter().find(|place| place.address == format!("{at}:{PORT}"));
        assert_eq!(found.map(|place| &*place.listener_arn), Some(owner), "{places:?}");
        assert_eq!(get((at, PORT).into(), "/").await?.body, "hello");
    }
    let notes: Vec<_> = places.iter().filter(|place| !place.reason.is_empty()).collect();
    assert!(
        notes.len() == 1 && notes[0].listener_arn == "a-new" && notes[0].reason.contains("leads to old"),
        "{notes:?}"
    );
    for wrong in ["0.0.0.0", "10.0.0.1:80", "=10.0.0.1", "web"] {
        assert!(wrong.parse::<Listen>().is_err(), "{wrong}");
    }
    Ok(())
}
