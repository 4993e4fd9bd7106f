//! Suites over real processes: every test starts controllers and agents of the `drydock` program, with real disks and
//! sockets, and ends them. Most tests share the machine (`drydock_tests::stage`).
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::print_stdout, reason = "tests")]

mod agreement;
mod apis;
mod auto_scaling;
mod automation;
mod aws;
mod blobs;
mod boundary;
mod breaker;
mod browsers;
mod buckets;
mod builds;
mod callers;
mod catch_up;
mod cdk;
mod checksums;
mod churn;
mod ci;
mod clean;
mod client_scripts;
mod clients;
mod clocks;
mod cloudformation;
mod codedeploy;
mod connections;
mod containers;
mod credentials;
mod daemons;
mod dashboard;
mod database_machines;
mod databases;
mod definitions;
mod deployments;
mod dev;
mod discovery;
mod documents;
mod drivers;
mod durability;
mod dynamodb;
mod early_refusals;
mod evidence;
mod exec;
mod explain;
mod exposure;
mod express;
mod false_alarms;
mod fargate_hosts;
mod file_systems;
mod files;
mod findings;
mod fleets;
mod fronts;
mod full_disks;
mod functions;
mod grafana;
mod guests;
mod hooks;
mod images;
mod instances;
mod keys;
mod kms;
mod laptops;
mod lifecycle;
mod like_aws;
mod listeners;
mod log_flows;
mod logs;
mod managed_instances;
mod membership;
mod messaging;
mod metrics;
mod names;
mod networks;
mod notifications;
mod object_versions;
mod operations;
mod order;
mod overlay;
mod pagination;
mod probes;
mod promises;
mod pushes;
mod recorded;
mod recordings;
mod recovery;
mod requests;
mod resource_policies;
mod retries;
mod rule_pages;
mod sam;
mod scenario_forms;
mod service_connect;
mod sessions;
mod shared_ports;
mod shared_stores;
mod simulate;
mod simulate_from_aws;
mod simulate_limits;
mod simulate_managed;
mod slow_members;
mod stack_answers;
mod stack_commands;
mod stacks;
mod standstill;
mod stored_bodies;
mod stored_data;
mod stores;
mod streams;
mod surroundings;
mod survival;
mod tagging;
mod targets;
mod task_roles;
mod task_sets;
mod traces;
mod traffic;
mod trust;
mod trust_callers;
mod trust_leases;
mod trust_machines;
mod trust_masks;
mod typing;
mod unused_targets;
mod upgrade_of_up;
mod upgrades;
mod uploads;
mod volumes;
mod workflows;
mod zones;

use std::collections::BTreeSet;

use anyhow::{Result, ensure};
use drydock_proto::ecs;
use drydock_tests::cluster::Cluster;
use drydock_tests::ecs_client::SETTLE_MAX;
use drydock_tests::wait;
use serde_json::{Value, json};

/// A task definition of one container that runs until it is stopped.
fn web(family: &str, image: &str) -> Value {
    json!({
        "family": family,
        "containerDefinitions": [{ "name": "web", "image": image, "cpu": 64, "memory": 64, "essential": true }]
    })
}

/// Waits until what a command says holds all of `parts`.
async fn says(cluster: &Cluster, arguments: &[&str], parts: &[&str]) -> Result<String> {
    let what = arguments.join(" ");
    let said = wait::until(&what, SETTLE_MAX, async || {
        let ran = cluster.command(arguments)?;
        let all = format!("{}{}", ran.stdout, ran.stderr);
        let missing = parts.iter().find(|part| !all.contains(**part));
        ensure!(missing.is_none(), "no {missing:?} in:\n{all}");
        Ok(all)
    });
    Ok(said.await?.0)
}

/// Task, container and start of each: what must not change while nobody asks for it.
fn identities(tasks: &[ecs::Task]) -> BTreeSet<String> {
    let of = |task: &ecs::Task| {
        let ids: Vec<&str> = task.containers.iter().map(ecs::Container::runtime_id).collect();
        format!("{} {} {ids:?} {:?}", task.task_arn(), task.last_status(), task.started_at)
    };
    tasks.iter().map(of).collect()
}
