//! The engines that can run, with their images, scripts and sizes.

use std::collections::BTreeMap;

/// The fields whose values AWS accepts in any case, as in `Engine: MySQL`.
pub(crate) const ANY_CASE: &[&str] = &["Engine"];

const SEARCH: &str = "opensearch";

/// An engine.
pub(crate) struct Engine {
    pub(crate) name: &'static str,
    repository: &'static str,
    pub(crate) script: &'static str,
    pub(crate) port: u16,
    pub(crate) reserved_mib: u32,
}

macro_rules! script {
    ($($part:literal),+) => { concat!(include_str!("../scripts/common.sh"), $(include_str!(concat!("../scripts/", $part, ".sh"))),+) };
}

const ENGINES: &[Engine] = &[
    Engine {
        name: "postgres",
        repository: "postgres",
        script: script!("volume", "postgres"),
        port: 5432,
        reserved_mib: 512,
    },
    Engine { name: "mysql", repository: "mysql", script: script!("volume", "mysql"), port: 3306, reserved_mib: 1_024 },
    Engine {
        name: "mariadb",
        repository: "mariadb",
        script: script!("volume", "mysql"),
        port: 3306,
        reserved_mib: 512,
    },
    Engine { name: "valkey", repository: "valkey/valkey", script: script!("redis"), port: 6379, reserved_mib: 128 },
    Engine { name: "redis", repository: "redis", script: script!("redis"), port: 6379, reserved_mib: 128 },
    Engine { name: "memcached", repository: "memcached", script: script!("memcached"), port: 11211, reserved_mib: 128 },
    Engine {
        name: SEARCH,
        repository: "opensearchproject/opensearch",
        script: script!("opensearch"),
        port: drydock_kit::frontends::ENGINE_PORT,
        reserved_mib: 1_024,
    },
];

/// The versions that are listed for each of AWS's engines, the default first. Other versions work if their image exists.
pub(crate) const VERSIONS: &[(&str, &[&str])] = &[
    ("postgres", &["17.6", "18.1", "16.10", "15.14", "14.19", "13.22"]),
    ("mysql", &["8.4.6", "8.0.43", "5.7.44"]),
    ("mariadb", &["11.8.3", "11.4.8", "10.11.14", "10.6.23"]),
    ("aurora-postgresql", &["17.5", "16.9", "15.13", "14.18", "13.21"]),
    ("aurora-mysql", &["8.0.mysql_aurora.3.10.0", "5.7.mysql_aurora.2.12.5"]),
    ("valkey", &["8.1", "8.0", "7.2"]),
    ("redis", &["7.1", "7.0", "6.2", "5.0.6"]),
    ("memcached", &["1.6.22"]),
];

/// The version that a request means.
pub(crate) fn version<'a>(engine: &str, given: &'a str) -> &'a str {
    match given {
        "" => VERSIONS.iter().find(|(name, _)| *name == engine).map_or("", |(_, versions)| versions[0]),
        "6.x" => "6.2.6",
        given => given,
    }
}

impl Engine {
    /// The engine that runs for one of AWS's names.
    pub(crate) fn named(name: &str) -> Option<&'static Self> {
        let name = match name {
            "aurora-postgresql" => "postgres",
            "aurora-mysql" => "mysql",
            other => other,
        };
        ENGINES.iter().find(|engine| engine.name == name && name != SEARCH)
    }

    /// The engine of search domains, which RDS and ElastiCache can't name.
    pub(crate) fn of_search() -> Option<&'static Self> {
        ENGINES.iter().find(|engine| engine.name == SEARCH)
    }

    pub(crate) fn is_cache(&self) -> bool {
        matches!(self.name, "valkey" | "redis" | "memcached")
    }

    /// The major version, which is also the image's tag. `None` if the text is no version.
    pub(crate) fn major(&self, version: &str) -> Option<String> {
        let mut numbers = version.split('.').map_while(|number| number.parse::<u16>().ok());
        Some(match (self.name, numbers.next()?, numbers.next()) {
            // AWS's Redis 7.1 has no image, and versions after 7.2 have another licence.
            ("redis", 7.., _) => "7.2".to_owned(),
            ("redis", ..) => "6.2".to_owned(),
            ("memcached", ..) => "1.6".to_owned(),
            // AWS numbers Valkey's later minor versions by itself.
            ("valkey", 8, Some(2..)) => "8".to_owned(),
            ("postgres" | SEARCH, major, _) | (_, major, None) => major.to_string(),
            (_, major, Some(minor)) => format!("{major}.{minor}"),
        })
    }

    /// The official image, unless the settings name another.
    pub(crate) fn image(&self, major: &str, overrides: &BTreeMap<String, String>) -> String {
        let named = overrides.get(&format!("{}:{major}", self.name)).or_else(|| overrides.get(self.name));
        named.map_or_else(|| format!("{}:{major}", self.repository), |image| image.replace("{version}", major))
    }
}

/// Checks a key of the setting that replaces the official images.
///
/// # Errors
/// A message for the user.
pub fn check_engine(key: &str) -> Result<(), String> {
    let (name, version) = key.split_once(':').map_or((key, None), |(name, version)| (name, Some(version)));
    let Some(engine) = ENGINES.iter().find(|engine| engine.name == name) else {
        let names: Vec<_> = ENGINES.iter().map(|engine| engine.name).collect();
        return Err(format!(
            "there is no engine {name:?}; choose from {}, or a Lambda runtime such as python3.13",
            names.join(", ")
        ));
    };
    if version.is_some_and(|version| engine.major(version).as_deref() != Some(version)) {
        return Err(format!(
            "the version in {key:?} must be the tag of the official image, as in postgres:16 or redis:7.2"
        ));
    }
    Ok(())
}

/// The approximate memory of a class such as `db.r6g.2xlarge`.
pub(crate) fn memory_mib(class: &str) -> u32 {
    let gib = match class.rsplit('.').next().unwrap_or_default() {
        "micro" => 1,
        "small" => 2,
        "medium" => 4,
        size => size.strip_suffix("xlarge").map_or(8, |times| 16 * u32::from(times.parse::<u8>().unwrap_or(1).max(1))),
    };
    gib * if class.contains(".r") { 2_048 } else { 1_024 }
}
