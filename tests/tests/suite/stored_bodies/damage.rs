//! Damaged items and records, on one controller and on three.

use anyhow::{Result, ensure};
use drydock_tests::cluster::{Cluster, Member, Options, READY_MAX};
use drydock_tests::dynamodb::Table;
use drydock_tests::process::Run;
use drydock_tests::{releases, wait};
use serde_json::json;

use super::shop::Body::{self, Item, Records};
use super::shop::{Failures, Shop, TABLE, bodies_in, fill, flip, item_key};
use super::{body_file, options};

const FIFTH_RELEASE: &str = "57737d3c";

/// Flips a bit of an item, or of the first page of records.
fn damage(member: &Member, body: Body) -> Result<()> {
    let mut found = bodies_in(&std::fs::read(body_file(member))?);
    found.retain(|(kind, _)| *kind == body);
    ensure!(!found.is_empty(), "the file lacks {body:?}");
    // A free page may still have an old copy of an item.
    let copies = if body == Records { 1 } else { found.len() };
    found[..copies].iter().try_for_each(|(_, at)| flip(&body_file(member), *at, 0))
}

async fn await_status(cluster: &Cluster, code: i32, words: &[&str]) -> Result<()> {
    let says = async || {
        let status = cluster.command(&["status"])?;
        let text = format!("{}{}", status.stdout, status.stderr);
        ensure!(status.code == code && words.iter().all(|part| text.contains(part)), "{status:?}");
        Ok(())
    };
    wait::holds("status tells the damage", READY_MAX, says).await.map(drop)
}

/// Waits until every controller has everything.
async fn await_whole(cluster: &mut Cluster, shop: &Shop) -> Result<()> {
    for member in &cluster.controllers {
        let is_whole = async || {
            let failures = shop.read(member).await?;
            ensure!(failures == Failures::default(), "{failures:?}");
            Ok(())
        };
        wait::holds("a controller has everything", READY_MAX, is_whole).await?;
    }
    cluster.ready().await
}

#[tokio::test(flavor = "multi_thread")]
async fn damage_on_the_only_controller_costs_only_that_item_or_page() -> Result<()> {
    let mut cluster = Cluster::start(options(1)).await?;
    let mut shop = Shop::open(&cluster).await?;
    let member = &cluster.controllers[0];
    for body in [Item(3), Item(5), Records] {
        damage(member, body)?;
    }
    let failures = shop.read(member).await?;
    assert_eq!(failures.items, [3, 5].map(|number| item_key(number).to_string()));
    assert_eq!(failures.pages.len(), 1);
    await_status(&cluster, 1, &[&failures.items[0], &failures.items[1], "the table orders", &failures.pages[0]])
        .await?;

    let mut table = Table::at(&member.aws_address, TABLE);
    let query = |number| json!({ "KeyConditionExpression": "pk = :pk", "ExpressionAttributeValues": { ":pk": item_key(number)["pk"] } });
    assert_eq!(table.call("Query", query(0)).await?["Count"], 2);
    for (operation, request) in [
        ("Query", query(2)),
        ("UpdateItem", json!({ "Key": item_key(3), "UpdateExpression": "REMOVE due" })),
        ("PutItem", json!({ "Item": item_key(3), "ConditionExpression": "attribute_not_exists(pk)" })),
        ("DeleteItem", json!({ "Key": item_key(3), "ReturnValues": "ALL_OLD" })),
    ] {
        let response = table.ask(operation, request).await?.to_string();
        assert!(response.contains("A damaged disk has lost"), "{operation}: {response}");
    }

    // A new controller gets a snapshot with the losses, one of which nobody has noticed yet.
    fill(member, 20).await?;
    damage(member, Item(9))?;
    cluster.add_controller()?.start()?;
    cluster.ready().await?;
    assert_eq!(shop.read(&cluster.controllers[1]).await?.items.len(), 3);
    shop.put(&cluster.controllers[1], 3, "new").await?;
    shop.delete(&cluster.controllers[0], 5).await?;
    shop.delete(&cluster.controllers[0], 9).await?;
    for member in &cluster.controllers {
        assert_eq!(shop.read(member).await?, Failures { pages: failures.pages.clone(), ..Failures::default() });
    }
    cluster.command(&["check", "dismiss", "records-lost:orders"])?.ok()?;
    // Two voters would be a fault of their own.
    cluster.add_controller()?.start()?;
    cluster.ready().await?;
    await_status(&cluster, 0, &[]).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn writes_in_the_log_survive_damage_to_the_items_that_they_have_replaced() -> Result<()> {
    let mut cluster = Cluster::start(options(1)).await?;
    let mut shop = Shop::open(&cluster).await?;
    let member = &mut cluster.controllers[0];
    let mut table = Table::at(&member.aws_address, TABLE);
    shop.put(member, 3, "new").await?;
    shop.delete(member, 4).await?;
    // Enough entries for digests in the log.
    for _ in 0..600 {
        shop.put(member, 2, "new").await?;
    }
    table.call("DescribeTable", json!({})).await?;
    member.kill()?;
    [3, 4].into_iter().try_for_each(|number| damage(member, Item(number)))?;
    for _ in 0..2 {
        cluster.controllers[0].start()?;
        await_whole(&mut cluster, &shop).await?;
        await_status(&cluster, 0, &[]).await?;
        cluster.controllers[0].kill()?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn the_last_controller_of_three_asks_no_removed_peer_for_an_item() -> Result<()> {
    let mut cluster = Cluster::start(options(3)).await?;
    let mut shop = Shop::open(&cluster).await?;
    shop.put(&cluster.controllers[0], 3, "new").await?;
    let applied = cluster.apis()?[0].status().await?.applied_index;
    for at in [2, 1] {
        let name = cluster.controllers[at].name.clone();
        let removal = async || cluster.command(&["controller", "remove", &name])?.ok().map(drop);
        wait::holds("a controller is removed", READY_MAX, removal).await?;
        cluster.controllers.remove(at).kill()?;
    }
    wait::holds("a snapshot has the removals", READY_MAX, async || {
        let status = cluster.apis()?[0].status().await?;
        ensure!(status.controllers.len() == 1 && status.controllers[0].snapshot_index >= applied + 2, "{status:?}");
        Ok(())
    })
    .await?;
    cluster.controllers[0].kill()?;
    damage(&cluster.controllers[0], Item(5))?;
    cluster.controllers[0].start()?;
    cluster.leader().await?;
    assert_eq!(shop.read(&cluster.controllers[0]).await?.items, [item_key(5).to_string()]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs releases"]
async fn a_folder_opens_on_which_the_fifth_release_no_longer_starts() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let program = releases::named(FIFTH_RELEASE)?.unpack(folder.path())?;
    let mut cluster = Cluster::start(Options { program, ..options(1) }).await?;
    Shop::open(&cluster).await?;
    let member = &mut cluster.controllers[0];
    damage(member, Item(5))?;
    drop(Table::at(&member.aws_address, TABLE).call("DeleteTable", json!({})).await);
    assert_eq!(member.take_process()?.ended(READY_MAX).await?.code(), Some(5));
    member.start()?;
    assert_eq!(member.take_process()?.ended(READY_MAX).await?.code(), Some(5));

    member.program = drydock_tests::binary();
    member.start()?;
    cluster.ready().await?;
    let address = &cluster.controllers[0].aws_address;
    assert_eq!(Table::at(address, "filler").call("Scan", json!({ "Limit": 2 })).await?["Count"], 2);
    assert_eq!(Table::create(address, TABLE).await?.call("Scan", json!({})).await?["Count"], 0);
    await_status(&cluster, 0, &[]).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn the_only_controller_ends_without_its_file_and_loses_nothing_by_that() -> Result<()> {
    let mut cluster = Cluster::start(options(1)).await?;
    let shop = Shop::open(&cluster).await?;
    let elsewhere = cluster.folder().join("elsewhere");
    let member = &mut cluster.controllers[0];
    member.stop().await?;
    std::fs::rename(body_file(member), &elsewhere)?;
    member.start()?;
    assert_eq!(member.take_process()?.ended(READY_MAX).await?.code(), Some(5));
    ensure!(member.said().contains("bodies.sqlite is damaged"), "{}", member.said());
    std::fs::rename(&elsewhere, body_file(member))?;
    member.start()?;
    await_whole(&mut cluster, &shop).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_backup_and_a_recovery_leave_out_a_damaged_item_and_say_so() -> Result<()> {
    let mut cluster = Cluster::start(options(1)).await?;
    let shop = Shop::open(&cluster).await?;
    damage(&cluster.controllers[0], Item(5))?;
    let lost = Failures { items: vec![item_key(5).to_string()], ..Failures::default() };
    let backup = cluster.folder().join("backup");
    let made = Run::of(cluster.client(&["controller", "backup"]).arg(&backup))?;
    assert!(made.code == 1 && made.stderr.contains(&lost.items[0]), "{made:?}");

    cluster.controllers[0].kill()?;
    let data = cluster.controllers[0].data_dir.clone();
    damage(&cluster.controllers[0], Item(7))?;
    let key = cluster.folder().join("secrets.key");
    let recovered = Run::of(cluster.client(&["controller", "recover", "--force", "--data-dir"]).arg(&data))?;
    assert!(recovered.code == 0 && recovered.stderr.contains(&item_key(7).to_string()), "{recovered:?}");
    cluster.controllers[0].start()?;
    cluster.ready().await?;
    assert_eq!(shop.read(&cluster.controllers[0]).await?.items.len(), 2);

    cluster.controllers[0].stop().await?;
    std::fs::remove_dir_all(&data)?;
    Run::of(
        cluster.client(&["controller", "restore", "--data-dir"]).args([&data, &backup]).arg("--secrets-key").arg(key),
    )?
    .ok()?;
    cluster.controllers[0].start()?;
    cluster.ready().await?;
    assert_eq!(shop.read(&cluster.controllers[0]).await?, lost);
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn peers_repair_running_controllers_and_a_leader_whose_follower_needs_a_snapshot() -> Result<()> {
    let mut cluster = Cluster::start(options(3)).await?;
    let mut shop = Shop::open(&cluster).await?;
    let leader = cluster.leader().await?;
    let (follower, absent) = ((leader + 1) % 3, (leader + 2) % 3);
    // One is met by a read, and one by an entry that the leader has applied already.
    for body in [Item(3), Item(5), Records] {
        damage(&cluster.controllers[follower], body)?;
    }
    shop.put(&cluster.controllers[leader], 5, "new").await?;
    assert_eq!(shop.read(&cluster.controllers[follower]).await?, Failures::default());

    cluster.controllers[absent].stop().await?;
    fill(&cluster.controllers[leader], 200).await?;
    damage(&cluster.controllers[leader], Item(7))?;
    cluster.controllers[absent].start()?;
    await_whole(&mut cluster, &shop).await?;
    ensure!(cluster.controllers[absent].said().contains("the snapshot is here"), "it has needed no snapshot");
    await_status(&cluster, 0, &["It is repaired"]).await?;

    // No copy is left of this one.
    fill(&cluster.controllers[leader], 20).await?;
    cluster.controllers.iter().try_for_each(|member| damage(member, Item(11)))?;
    assert_eq!(shop.read(&cluster.controllers[follower]).await?.items, [item_key(11).to_string()]);
    await_status(&cluster, 1, &[&item_key(11).to_string()]).await?;
    shop.delete(&cluster.controllers[leader], 11).await?;
    await_whole(&mut cluster, &shop).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_controller_takes_a_snapshot_if_its_file_is_gone_or_no_peer_has_a_body_any_longer() -> Result<()> {
    let mut cluster = Cluster::start(options(3)).await?;
    let mut shop = Shop::open(&cluster).await?;
    shop.put(&cluster.controllers[2], 5, "new").await?;
    cluster.controllers[2].stop().await?;
    cluster.leader().await?;
    fill(&cluster.controllers[0], 80).await?;
    damage(&cluster.controllers[2], Item(5))?;
    cluster.controllers[2].start()?;
    await_whole(&mut cluster, &shop).await?;

    cluster.controllers[1].stop().await?;
    std::fs::remove_file(body_file(&cluster.controllers[1]))?;
    cluster.controllers[1].start()?;
    await_whole(&mut cluster, &shop).await?;
    await_status(&cluster, 0, &[]).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs releases"]
async fn peers_of_the_fifth_release_repair_a_leader_with_their_snapshot() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let program = releases::named(FIFTH_RELEASE)?.unpack(folder.path())?;
    let mut cluster = Cluster::start(Options { program, ..options(3) }).await?;
    let mut shop = Shop::open(&cluster).await?;
    cluster.controllers[0].stop().await?;
    cluster.controllers[0].program = drydock_tests::binary();
    cluster.controllers[0].start()?;
    wait::holds("the new release leads", READY_MAX, async || {
        cluster.command(&["controller", "transfer", "controller-1"])?.ok()?;
        ensure!(cluster.leader().await? == 0);
        Ok(())
    })
    .await?;
    // The scrub at the start has left the item in SQLite's cache.
    fill(&cluster.controllers[0], 20).await?;
    damage(&cluster.controllers[0], Item(5))?;
    await_whole(&mut cluster, &shop).await?;
    ensure!(cluster.controllers[0].said().contains("asks the leader for a snapshot"), "the damage wasn't met");
    shop.put(&cluster.controllers[0], 5, "new").await?;
    await_whole(&mut cluster, &shop).await?;
    cluster.finish().await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_leader_replaces_a_damaged_snapshot_that_a_follower_refuses() -> Result<()> {
    let mut cluster = Cluster::start(options(1)).await?;
    let shop = Shop::open(&cluster).await?;
    cluster.add_controller()?.start()?;
    cluster.ready().await?;
    cluster.add_controller()?.start()?;
    cluster.ready().await?;
    await_status(&cluster, 0, &[]).await?;
    // The leader keeps offering the whole snapshot that it has made for them.
    cluster.controllers[2].stop().await?;
    fill(&cluster.controllers[0], 200).await?;
    let snapshots = std::fs::read_dir(cluster.controllers[0].data_dir.join("snapshots"))?.flatten();
    for file in snapshots.filter(|file| file.file_name().to_string_lossy().starts_with("snap-")) {
        flip(&file.path(), 1_000, 0)?;
    }
    cluster.controllers[2].start()?;
    await_whole(&mut cluster, &shop).await?;
    ensure!(cluster.controllers[0].said().contains("writes a new one"), "the damaged snapshot wasn't offered");
    cluster.finish().await
}
