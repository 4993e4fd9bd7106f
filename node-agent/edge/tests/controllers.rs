//! An edge and its controllers: what it does when they are away.

use anyhow::Result;
use drydock_proto::elasticloadbalancingv2::ProtocolEnum::Http;

use crate::world::client::get;
use crate::world::server::Target;
use crate::world::tables::forwards;
use crate::world::{World, address, wait_until_served};

const PORT: u16 = 8_080;

#[tokio::test]
async fn an_edge_goes_on_without_a_controller_and_even_starts() -> Result<()> {
    let (at, target) = (address(), Target::named("hello").await?);
    let mut world = World::with(forwards(at, PORT, Http, &[target.at])).await?;
    world.lose_controller();
    assert_eq!(get((at, PORT).into(), "/").await?.body, "hello");
    world.stop().await?;
    assert!(get((at, PORT).into(), "/").await.is_err());
    world.start();
    wait_until_served((at, PORT).into()).await?;
    assert_eq!(get((at, PORT).into(), "/").await?.body, "hello");
    Ok(())
}

#[tokio::test]
async fn an_older_table_is_passed_over_but_not_another_clusters() -> Result<()> {
    let (at, first, second) = (address(), Target::named("first").await?, Target::named("second").await?);
    let mut table = forwards(at, PORT, Http, &[first.at]);
    table.number = 10;
    let world = World::with(table.clone()).await?;
    let mut older = forwards(at, PORT, Http, &[second.at]);
    older.number = 9;
    world.controller.send(older.clone());
    table.number = 11;
    world.controller.send(table);
    world.serves_newest().await?;
    assert_eq!(get((at, PORT).into(), "/").await?.body, "first");
    older.cluster = "two".to_owned();
    world.controller.send(older);
    world.serves_newest().await?;
    assert_eq!(get((at, PORT).into(), "/").await?.body, "second");
    Ok(())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn requests_under_way_end_before_the_edge_does() -> Result<()> {
    let (answer, answered) = std::sync::mpsc::channel::<()>();
    let answered = std::sync::Mutex::new(answered);
    let target = Target::start(move |_, _| {
        // Blocks this task's thread; the others go on.
        let _ = answered.lock().expect("nobody panicked").recv();
        crate::world::server::ok("at last")
    })
    .await?;
    let mut world = World::with(forwards(address(), PORT, Http, &[target.at])).await?;
    let at = world.place().await?;
    let waits = tokio::spawn(async move { get(at, "/").await });
    target.has(1).await?;
    let stopping = tokio::spawn(async move { world.stop().await });
    wait_until_closed(at).await?;
    answer.send(())?;
    assert_eq!(waits.await??.body, "at last");
    stopping.await?
}

async fn wait_until_closed(at: std::net::SocketAddr) -> Result<()> {
    let begun = std::time::Instant::now();
    while tokio::net::TcpStream::connect(at).await.is_ok() {
        assert!(begun.elapsed() < crate::world::WAIT_MAX, "it stays open");
        tokio::time::sleep(std::time::Duration::from_millis(10)).await;
    }
    Ok(())
}

#[tokio::test]
async fn a_change_replaces_or_removes_only_what_it_names() -> Result<()> {
    use drydock_proto::edge::Table;
    let (at, first, second) = (address(), Target::named("first").await?, Target::named("second").await?);
    let world = World::with(forwards(at, PORT, Http, &[first.at])).await?;
    let Table { load_balancers, target_groups, .. } = forwards(at, PORT, Http, &[second.at]);
    world.controller.send(Table { number: 2, is_change: true, target_groups, ..Table::default() });
    world.serves_newest().await?;
    assert_eq!(get((at, PORT).into(), "/").await?.body, "second");
    let removed = load_balancers.into_iter().filter_map(|one| one.load_balancer?.load_balancer_arn).collect();
    world.controller.send(Table { number: 3, is_change: true, removed, ..Table::default() });
    assert_eq!(world.served(|served| served.number == 3).await?.places, []);
    Ok(())
}
