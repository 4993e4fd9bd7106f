//! Databases, caches and functions on Docker, from the image that `tests/engines/make-image` makes.

use anyhow::{Context as _, Result};
use serde_json::{Value, json};

use crate::cluster::{Cluster, Options};

/// The engines that the image has.
pub const ENGINES: [&str; 5] = ["postgres", "mariadb", "redis", "valkey", "memcached"];

/// The image's tag.
///
/// # Errors
/// No image is named.
pub fn image() -> Result<String> {
    crate::provided("DRYDOCK_TEST_ENGINES")
}

/// Starts a cluster with one agent on Docker, whose databases, caches and functions use this image or its variants.
///
/// # Errors
/// The cluster doesn't start.
pub async fn cluster(image: &str, options: Options) -> Result<Cluster> {
    let agent = json!({ "stop_tasks_on_exit": true });
    let mut cluster =
        Cluster::prepare(Options { instances: 1, runtime: "docker", capacity: (8_192, 16_384), agent, ..options })
            .await?;
    let mut images: Value = ENGINES.into_iter().chain(["python3.13"]).map(|engine| (engine, image)).collect();
    images["mysql"] = json!(format!("{image}-mysql"));
    for runtime in ["nodejs22.x", "nodejs24.x"] {
        images[runtime] = json!(format!("{image}-node"));
    }
    for controller in &cluster.controllers {
        controller.configure(&json!({ "settings": { "managed_engines": "run", "managed_images": images } }))?;
    }
    cluster.begin().await?;
    Ok(cluster)
}

/// A database or a cache as `drydock database list` shows it.
///
/// # Errors
/// The list doesn't have the name.
pub fn listed(cluster: &Cluster, name: &str) -> Result<Value> {
    let all: Value = serde_json::from_str(&cluster.command(&["database", "list", "--output", "json"])?.ok()?)?;
    all["databases"]
        .as_array()
        .into_iter()
        .flatten()
        .find(|one| one["name"] == name)
        .cloned()
        .context("it isn't listed")
}
