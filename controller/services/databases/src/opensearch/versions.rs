//! The versions of search domains, and the images that run them. Only reads and the leader use this, so the list may change.

use drydock_kit::Origin::Aws;
use drydock_kit::table::rows::set;
use drydock_kit::table::template::text;
use drydock_kit::table::{Answered, Members, Records};
use drydock_kit::{AwsError, Leader, refused};
use serde_json::{Value, json};

use super::DOMAIN;

/// The default first.
const LISTED: [&str; 16] = [
    "OpenSearch_3.3",
    "OpenSearch_3.1",
    "OpenSearch_2.19",
    "OpenSearch_2.17",
    "OpenSearch_2.15",
    "OpenSearch_2.13",
    "OpenSearch_2.11",
    "OpenSearch_2.9",
    "OpenSearch_2.7",
    "OpenSearch_2.5",
    "OpenSearch_2.3",
    "OpenSearch_1.3",
    "OpenSearch_1.2",
    "OpenSearch_1.1",
    "OpenSearch_1.0",
    "Elasticsearch_7.10",
];
pub(super) const DEFAULT: &str = LISTED[0];

/// A version in the order of upgrades.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Version {
    Elasticsearch(u16, u16),
    OpenSearch(u16, u16),
}

impl Version {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (product, numbers) = text.split_once('_')?;
        let (major, minor) = numbers.split_once('.')?;
        let (major, minor) = (major.parse().ok()?, minor.parse().ok()?);
        match product {
            "Elasticsearch" => Some(Self::Elasticsearch(major, minor)),
            "OpenSearch" => Some(Self::OpenSearch(major, minor)),
            _ => None,
        }
    }

    /// The major version of OpenSearch that runs. Version 1 is Elasticsearch 7.10 under a free licence, and older ones don't run.
    pub(super) const fn engine_major(self) -> Option<u16> {
        match self {
            Self::OpenSearch(major, _) => Some(major),
            Self::Elasticsearch(7, _) => Some(1),
            Self::Elasticsearch(..) => None,
        }
    }

    /// An engine reads the indices of the major version before it.
    fn can_become(self, target: Self) -> bool {
        let reach = match self {
            Self::OpenSearch(major, _) => major.saturating_add(1),
            Self::Elasticsearch(..) => 1,
        };
        target > self && target.engine_major().is_some_and(|major| major <= reach)
    }
}

fn can_upgrade(source: &str, target: &str) -> bool {
    Version::parse(source).zip(Version::parse(target)).is_some_and(|(source, target)| source.can_become(target))
}

pub(super) fn screen_upgrade(leader: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    let row = DOMAIN.get(leader.state, leader.scope, request)?;
    let (source, target) = (text(&row, "EngineVersion"), text(request, "TargetVersion"));
    if can_upgrade(source, target) {
        return Ok(());
    }
    Err(refused(Aws, "ValidationException", format!("A domain can't be upgraded from {source} to {target:.40}.")))
}

pub(super) fn list(_: &Records<'_>, _: &Members) -> Answered {
    Ok(set(json!({ "Versions": LISTED })))
}

pub(super) fn compatible(records: &Records<'_>, request: &Members) -> Answered {
    let row = request.contains_key(DOMAIN.id).then(|| DOMAIN.get(records.state, records.scope, request)).transpose()?;
    let sources = row.as_ref().map_or_else(|| LISTED.to_vec(), |row| vec![text(row, "EngineVersion")]);
    let pair = |source: &&str| {
        let targets: Vec<&str> = LISTED.into_iter().filter(|target| can_upgrade(source, target)).collect();
        json!({ "SourceVersion": source, "TargetVersions": targets })
    };
    Ok(set(json!({ "CompatibleVersions": sources.iter().map(pair).collect::<Value>() })))
}

/// An upgrade takes effect in its own entry, and the edges hold requests while the engine restarts.
pub(super) fn upgrade_status(records: &Records<'_>, request: &Members) -> Answered {
    let row = DOMAIN.get(records.state, records.scope, request)?;
    let name = row.get("UpgradeName");
    let name = name.ok_or_else(|| refused(Aws, "ResourceNotFoundException", "The domain has never been upgraded."))?;
    Ok(set(json!({ "UpgradeStep": "UPGRADE", "StepStatus": "SUCCEEDED", "UpgradeName": name })))
}
