//! One flipped bit at each of many places of a data folder. `DRYDOCK_TEST_FLIPS` is their number, and `DRYDOCK_TEST_FLIPS_SEED` chooses
//! them. The kinds of places take turns, because nearly all bytes of a folder are those of the log and the bodies.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use drydock_tests::cluster::{Cluster, Member, READY_MAX};
use drydock_tests::dynamodb::{Table, key};
use drydock_tests::wait;
use serde_json::json;
use sha2::{Digest as _, Sha256};

use super::options;
use super::shop::{Body, Failures, PAGE_BYTES, Shop, bodies_in, flip};

const FLIPS: usize = 200;
const ITEM: &str = "an item";
const LOG: &str = "the log";
const OBJECT: &str = "an object";

/// The bytes of one file among which a flip chooses.
struct Area {
    /// Within the data folder.
    file: PathBuf,
    offsets: Vec<std::ops::Range<usize>>,
}

fn variable(name: &str, default: usize) -> Result<usize> {
    std::env::var(name).map_or(Ok(default), |text| text.parse().context(name.to_owned()))
}

fn files_in(root: &Path, folder: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(root.join(folder))? {
        let entry = entry?;
        let path = folder.join(entry.file_name());
        files.extend(if entry.file_type()?.is_dir() { files_in(root, &path)? } else { vec![path] });
    }
    files.sort();
    Ok(files)
}

fn copy_folder(from: &Path, to: &Path) -> Result<()> {
    if to.exists() {
        std::fs::remove_dir_all(to)?;
    }
    for file in files_in(from, Path::new(""))? {
        std::fs::create_dir_all(to.join(&file).parent().context("a folder")?)?;
        std::fs::copy(from.join(&file), to.join(&file))?;
    }
    Ok(())
}

/// The end of the last batch in a file of raft-engine. The rest of a recycled file is void, or zeros.
fn log_end(bytes: &[u8]) -> usize {
    const HEADER_BYTES: usize = 69;
    let length_at = |at: usize| usize::try_from(u64::from_be_bytes(*bytes.get(at..)?.first_chunk()?) >> 8).ok();
    let mut end = HEADER_BYTES;
    while let Some(length) = length_at(end).filter(|length| (1..=bytes.len() - end).contains(length)) {
        end += length;
    }
    end
}

/// Every file that isn't empty is in an area, so a new kind of files is tried too.
fn areas(data: &Path) -> Result<BTreeMap<String, Vec<Area>>> {
    let mut areas: BTreeMap<String, Vec<Area>> = BTreeMap::new();
    let files = files_in(data, Path::new(""))?;
    let newest_log = files.iter().rfind(|file| file.extension().is_some_and(|end| end == "raftlog"));
    for file in &files {
        let bytes = std::fs::read(data.join(file))?;
        let mut add = |kind: &str, offsets: &mut dyn Iterator<Item = (usize, usize)>| {
            let offsets: Vec<_> =
                offsets.map(|(at, length)| at..at + length).filter(|range| !range.is_empty()).collect();
            if !offsets.is_empty() {
                areas.entry(kind.to_owned()).or_default().push(Area { file: file.clone(), offsets });
            }
        };
        let name = file.to_string_lossy();
        let kind = match name.split(['/', '-']).next() {
            Some("blobs") => OBJECT,
            Some("raft") if name.ends_with(".raftlog") => LOG,
            Some("raft") if name.ends_with(".rewrite") => "the log's rewritten entries",
            Some("raft") => "a spare file of the log",
            _ if name.starts_with("snapshots/snap-") => "a snapshot",
            _ => &name,
        };
        add(kind, &mut [(0, if kind == LOG { log_end(&bytes) } else { bytes.len() })].into_iter());
        if Some(file) == newest_log {
            add("the last entries of the log", &mut [(log_end(&bytes).saturating_sub(600), 600)].into_iter());
            add("the log's header", &mut [(0, 100)].into_iter());
        } else if name.ends_with("bodies.sqlite") {
            let (records, items): (Vec<_>, Vec<_>) =
                bodies_in(&bytes).into_iter().partition(|(body, _)| *body == Body::Records);
            add(ITEM, &mut items.into_iter().map(|(_, at)| (at, 100)));
            add("a record", &mut records.into_iter().map(|(_, at)| (at, 100)));
            add("SQLite's header", &mut [(0, 100), (PAGE_BYTES - 100, 100)].into_iter());
            // The second page maps the others. A page of the tree begins with its type, and any other with the next page's number.
            let pages = || (PAGE_BYTES..bytes.len()).step_by(PAGE_BYTES);
            add("SQLite's tree", &mut pages().filter(|page| bytes[*page] != 0).map(|page| (page, 24)));
            add("SQLite's chains", &mut pages().filter(|page| bytes[*page] == 0).map(|page| (page, 4)));
        }
    }
    Ok(areas)
}

/// A cluster whose folders have been copied while it was down. Some of its writes are only in the log.
async fn prepare(controllers: usize) -> Result<(Cluster, Shop)> {
    let mut cluster = Cluster::prepare(options(controllers)).await?;
    for member in &cluster.controllers {
        let key = member.data_dir.join("secrets.key");
        std::fs::create_dir_all(&member.data_dir)?;
        std::fs::copy(cluster.folder().join("secrets.key"), &key)?;
        member.configure(&json!({ "secrets_key": key }))?;
    }
    cluster.begin().await?;
    let mut shop = Shop::open(&cluster).await?;
    let member = &cluster.controllers[0];
    shop.append(member, 6).await?;
    for number in 0..4 {
        shop.put(member, number, "new").await?;
        shop.delete(member, number + 4).await?;
    }
    for member in &cluster.controllers {
        assert_eq!(shop.read(member).await?, Failures::default());
    }
    cluster.controllers.iter_mut().try_for_each(Member::kill)?;
    cluster.controllers.iter().try_for_each(|member| copy_folder(&member.data_dir, &original(member)))?;
    Ok((cluster, shop))
}

fn original(member: &Member) -> PathBuf {
    member.data_dir.with_extension("original")
}

/// Waits until a controller takes a write. `false` if it ends instead.
async fn serves(member: &mut Member) -> Result<bool> {
    let is_decided = async || {
        if !member.process()?.is_running() {
            return Ok(false);
        }
        Table::at(&member.aws_address, "filler").call("PutItem", json!({ "Item": key("alive", 0) })).await?;
        Ok(true)
    };
    Ok(wait::until("the controller serves or ends", READY_MAX, is_decided).await?.0)
}

/// Checks that a controller which has ended names the damaged file, or the log, and a remedy.
async fn check_refusal(member: &mut Member, file: &Path) -> Result<()> {
    let status = member.take_process()?.ended(READY_MAX).await?;
    let said = member.said();
    let error = said.rsplit_once("error: ").map_or("", |(_, error)| error).to_lowercase();
    let name = file.file_name().context("a name")?.to_string_lossy();
    let is_named = error.contains(&*name) || (file.starts_with("raft-engine") && error.contains("the log"));
    ensure!(
        status.code().is_some_and(|code| code != 0)
            && is_named
            && (error.contains("restore") || error.contains("copy it back")),
        "{status}: {said}"
    );
    Ok(())
}

/// Starts the cluster on its damaged folder, and returns what has become of it.
async fn try_folder(
    cluster: &mut Cluster,
    shop: &Shop,
    victim: usize,
    kind: &str,
    file: &Path,
) -> Result<&'static str> {
    cluster.start_all()?;
    let is_alone = cluster.controllers.len() == 1;
    let mut outcome = "nothing is lost";
    for at in 0..cluster.controllers.len() {
        let member = &mut cluster.controllers[at];
        if !serves(member).await? {
            ensure!(at == victim && ![ITEM, OBJECT].contains(&kind), "{} has ended: {}", member.name, member.said());
            check_refusal(member, file).await?;
            outcome = "it doesn't start, and says why";
            continue;
        }
        let Failures { items, pages, objects, has_secret_failed } = shop.read(member).await?;
        let names = [items, pages, objects].concat();
        ensure!(names.is_empty() || is_alone, "{} lacks {names:?}", member.name);
        ensure!(names.len() <= 1 || ![ITEM, OBJECT].contains(&kind), "all these are lost: {names:?}");
        ensure!(!has_secret_failed || (at == victim && kind == "secrets.key"), "{} can't read the secret", member.name);
        if names.is_empty() && !has_secret_failed {
            continue;
        }
        outcome = "status names the damage";
        let is_named = async || {
            let status = cluster.command(&["status"])?;
            let is_told = |name: &String| status.stderr.contains(name) || status.stderr.contains("more items");
            ensure!(status.code == 1 && names.iter().all(is_told), "{names:?}: {status:?}");
            ensure!(!has_secret_failed || status.stderr.contains("key"), "{status:?}");
            Ok(())
        };
        wait::holds("status names the damage", READY_MAX, is_named).await?;
    }
    Ok(outcome)
}

#[allow(clippy::print_stdout, reason = "the counts show what a run has covered")]
async fn flip_bits(controllers: usize) -> Result<()> {
    let (flips, seed) = (variable("DRYDOCK_TEST_FLIPS", FLIPS)?, variable("DRYDOCK_TEST_FLIPS_SEED", 0)?);
    let (mut cluster, shop) = prepare(controllers).await?;
    let all_areas = cluster.controllers.iter().map(|member| areas(&original(member))).collect::<Result<Vec<_>>>()?;
    let mut outcomes = BTreeMap::<_, usize>::new();
    let mut faults = Vec::new();
    for turn in 0..flips {
        let dice = Sha256::digest(format!("{seed} {turn}"));
        let draw = |die: usize, sides: usize| u32::from_le_bytes(dice.as_chunks().0[die]) as usize % sides;
        let victim = draw(0, controllers);
        let (kind, areas) = all_areas[victim].iter().cycle().nth(turn).context("an empty folder")?;
        let Area { file, offsets } = &areas[draw(1, areas.len())];
        let range = &offsets[draw(2, offsets.len())];
        let (at, bit) = (range.start + draw(3, range.len()), u8::try_from(draw(4, 8))?);

        cluster.controllers.iter().try_for_each(|member| copy_folder(&original(member), &member.data_dir))?;
        flip(&cluster.controllers[victim].data_dir.join(file), at, bit)?;
        let outcome = try_folder(&mut cluster, &shop, victim, kind, file).await;
        let place = format!("flip {turn} of seed {seed}, in {kind}: bit {bit} of byte {at} of {}", file.display());
        println!("{place}: {outcome:?}");
        match outcome {
            Ok(outcome) => *outcomes.entry((kind, outcome)).or_default() += 1,
            Err(error) => faults.push(format!("{place}: {error:#}")),
        }
        cluster.controllers.iter_mut().filter(|member| member.is_started()).try_for_each(Member::kill)?;
    }
    outcomes.iter().for_each(|((kind, outcome), count)| println!("{count:4} in {kind}: {outcome}"));
    ensure!(faults.is_empty(), "{}", faults.join("\n"));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_flipped_bit_costs_one_controller_at_most_its_item_or_is_named() -> Result<()> {
    flip_bits(1).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_flipped_bit_costs_three_controllers_nothing() -> Result<()> {
    flip_bits(3).await
}

/// Only a closed cluster has this file.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn a_controller_with_damaged_credentials_signs_new_ones_or_says_how() -> Result<()> {
    let mut cluster = Cluster::start(options(1)).await?;
    cluster.close().await?;
    let file = cluster.controllers[0].data_dir.join("credentials.json");
    let flips = variable("DRYDOCK_TEST_FLIPS", FLIPS)?.div_ceil(10);
    for turn in 0..flips {
        cluster.controllers[0].kill()?;
        let bytes = std::fs::read(&file)?.len();
        flip(&file, (2 * turn + 1) * bytes / (2 * flips), u8::try_from(turn % 8)?)?;
        cluster.controllers[0].start()?;
        let is_decided = async || {
            if !cluster.controllers[0].process()?.is_running() {
                return Ok(false);
            }
            cluster.run("status").map(|_| true)
        };
        if !wait::until("the controller serves or ends", READY_MAX, is_decided).await?.0 {
            let said = cluster.controllers[0].said();
            cluster.controllers[0].take_process()?;
            ensure!(said.contains("credentials.json") && said.contains("Delete that file"), "{said}");
            std::fs::remove_file(&file)?;
            cluster.controllers[0].start()?;
            wait::until("the controller serves", READY_MAX, async || cluster.run("status")).await?;
        }
    }
    cluster.finish().await
}
