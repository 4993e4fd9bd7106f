//! The routes by which invocations reach controllers, and which failures may be retried.

use std::time::Instant;

use anyhow::Result;
use drydock_proto::edge::gateway_route::Backend;
use drydock_proto::edge::{Gateway, GatewayFunction, GatewayKind, GatewayRoute, GatewayStage, Table};
use drydock_proto::elasticloadbalancingv2::ProtocolEnum;
use tonic::Code;

use crate::world::client::{Answer, Client};
use crate::world::tables::forwards;
use crate::world::{WAIT_MAX, World, address};

async fn api() -> Result<World> {
    let route = GatewayRoute {
        method: "POST".to_owned(),
        path: "/".to_owned(),
        backend: Some(Backend::Function(GatewayFunction::default())),
        timeout_ms: 30_000,
        ..GatewayRoute::default()
    };
    let stages = vec![GatewayStage { name: "$default".to_owned(), routes: vec![route], ..GatewayStage::default() }];
    let mut table = forwards(address(), 8_080, ProtocolEnum::Http, &[]);
    let listener = &mut table.load_balancers[0].listeners[0];
    listener.rules.clear();
    listener.gateway = Some(Gateway { kind: GatewayKind::Http.into(), stages, ..Gateway::default() });
    World::with(table).await
}

async fn post(world: &World, length: usize) -> Result<Answer> {
    let mut client = Client::new(world.place().await?).await?;
    let body = "x".repeat(length);
    client.send(&format!("POST / HTTP/1.1\r\nhost: a\r\ncontent-length: {length}\r\n\r\n{body}")).await?;
    client.answer().await
}

#[tokio::test]
async fn small_events_reuse_a_stream_and_a_large_event_has_its_own_call() -> Result<()> {
    let world = api().await?;
    for (length, route) in [(0, "stream 1"), (40_000, "stream 1"), (70_000, "call"), (1, "stream 1")] {
        assert_eq!(post(&world, length).await?.body, route);
    }
    Ok(())
}

#[tokio::test]
async fn an_earlier_release_is_asked_for_a_stream_only_once() -> Result<()> {
    let world = api().await?;
    world.controller.function.behaviour().lacks_streams = true;
    for _ in 0..3 {
        assert_eq!(post(&world, 0).await?.body, "call");
    }
    assert_eq!(world.controller.function.behaviour().streams, 1);
    Ok(())
}

#[tokio::test]
async fn an_invocation_is_sent_again_only_if_it_has_not_run() -> Result<()> {
    let world = api().await?;
    world.controller.function.behaviour().failure = Some(Code::Aborted);
    assert_eq!(post(&world, 0).await?.body, "call");
    for code in [Code::Unavailable, Code::Ok] {
        world.controller.function.behaviour().failure = Some(code);
        assert_eq!(post(&world, 0).await?.status, 503, "{code}");
    }
    assert_eq!(post(&world, 0).await?.body, "stream 4");
    Ok(())
}

#[tokio::test]
async fn invocations_move_to_the_leader_and_back_when_it_fails() -> Result<()> {
    for (code, status) in [(Code::Aborted, 200), (Code::PermissionDenied, 200), (Code::Unavailable, 503)] {
        let follower = api().await?;
        let leader = World::without_edge(Table::default()).await?;
        leader.controller.function.behaviour().name = "leader's ";
        follower.controller.function.behaviour().leader_address = Some(leader.config.controllers[0].clone());
        let deadline = Instant::now() + WAIT_MAX;
        while post(&follower, 0).await?.body != "leader's stream 1" {
            assert!(Instant::now() < deadline, "no invocation has reached the leader");
        }
        leader.controller.function.behaviour().failure = Some(code);
        let response = loop {
            let response = post(&follower, 0).await?;
            if leader.controller.function.behaviour().failure.is_none() {
                break response;
            }
            assert!(Instant::now() < deadline, "no further invocation has reached the leader");
        };
        assert_eq!(response.status, status, "{code}");
        assert_eq!(post(&follower, 0).await?.body, "stream 1", "{code}");
    }
    Ok(())
}
