//! The requests and responses of daemons, without instances.

use drydock_kit::SCHEMA_KEPT_DATA;
use drydock_world::text;
use serde_json::{Value, json};

use super::{DAEMON, Site, arn, creation, listed, update};

const INVALID: &str = "InvalidParameterException";

#[test]
fn invalid_daemons_are_refused() {
    let mut site = Site::new();
    site.cloud.world.cluster("other");
    for (patch, exception) in [
        (json!({ "daemonName": "a/b" }), INVALID),
        (json!({ "clusterArn": arn("cluster/missing") }), "ClusterNotFoundException"),
        (json!({ "clusterArn": arn("cluster/other") }), INVALID),
        (json!({ "capacityProviderArns": [] }), INVALID),
        (json!({ "capacityProviderArns": [arn("capacity-provider/FARGATE")] }), INVALID),
        (json!({ "daemonTaskDefinitionArn": arn("task-definition/web:1") }), INVALID),
        (json!({ "daemonTaskDefinitionArn": arn("daemon-task-definition/agent:9") }), "ClientException"),
        (json!({ "deploymentConfiguration": { "drainPercent": 100.5 } }), INVALID),
        (json!({ "deploymentConfiguration": { "bakeTimeInMinutes": -1 } }), INVALID),
        (json!({ "deploymentConfiguration": { "alarms": { "alarmNames": [""] } } }), INVALID),
        (json!({ "clientToken": "a b" }), INVALID),
        (json!({ "tags": [{ "key": "aws:a" }] }), INVALID),
    ] {
        site.refuses("CreateDaemon", creation(patch), exception);
    }
    site.refuses("UpdateDaemon", update(json!({})), "InvalidParameterException: Daemon service not found");
    site.refuses("DescribeDaemon", json!({ "daemonArn": "agent" }), INVALID);
    site.refuses(
        "DescribeDaemonRevisions",
        json!({ "daemonRevisionArns": vec![arn("daemon-revision/a/b/c"); 21] }),
        INVALID,
    );
}

#[test]
fn a_client_token_makes_creation_idempotent() {
    let mut site = Site::new();
    let deployment = site.create(json!({ "clientToken": "once" }));
    site.update(json!({}));
    assert_eq!(site.create(json!({ "clientToken": "once" })), deployment);
    site.refuses("CreateDaemon", creation(json!({ "clientToken": "once", "daemonName": "b" })), INVALID);
    site.refuses("CreateDaemon", creation(json!({})), "InvalidParameterException: The daemon agent already exists");
}

#[test]
fn daemons_and_definitions_have_tags() {
    let mut site = Site::new();
    let tags = json!({ "tags": [{ "key": "a", "value": "1" }, { "key": "b", "value": "2" }] });
    site.create(tags.clone());
    for resource in [DAEMON.to_owned(), site.register(tags)] {
        site.call("TagResource", json!({ "resourceArn": resource, "tags": [{ "key": "c", "value": "3" }] }));
        site.call("UntagResource", json!({ "resourceArn": resource, "tagKeys": ["a"] }));
        let response = site.call("ListTagsForResource", json!({ "resourceArn": resource }));
        assert_eq!(response["tags"], json!([{ "key": "b", "value": "2" }, { "key": "c", "value": "3" }]));
    }
    let found = site.call("resourcegroupstaggingapi:GetResources", json!({ "TagFilters": [{ "Key": "c" }] }));
    assert_eq!(found["ResourceTagMappingList"].as_array().unwrap().len(), 2);
}

#[test]
fn daemons_are_listed_by_provider() {
    let mut site = Site::new();
    let spare = site.cloud.provider("spare", json!({}));
    site.create(json!({ "daemonName": "c" }));
    site.create(json!({ "daemonName": "a" }));
    site.create(json!({ "daemonName": "b", "capacityProviderArns": [spare] }));
    for (request, expected) in [(json!({}), "a b c"), (json!({ "capacityProviderArns": [spare] }), "b")] {
        let arns = listed(&mut site, "ListDaemons", request, "daemonSummariesList", "/daemonArn");
        assert_eq!(arns.join(" ").replace(&arn("daemon/default/"), ""), expected);
    }
}

#[test]
fn the_history_is_bounded_and_filtered() {
    let mut site = Site::new();
    let mut deployments = vec![site.create(json!({}))];
    let first_revision = text(&site.revisions(), "/0/arn");
    for _ in 0..55 {
        site.cloud.world.now += 1_000;
        deployments.insert(0, site.update(json!({})));
    }
    let now = site.cloud.world.now / 1_000;
    site.pass(1);
    let mut list = |mut request: Value| {
        request["daemonArn"] = DAEMON.into();
        listed(&mut site, "ListDaemonDeployments", request, "daemonDeployments", "/daemonDeploymentArn")
    };
    assert_eq!(list(json!({})), deployments[..50]);
    assert_eq!(list(json!({ "status": ["STOPPED"] })), deployments[1..50]);
    assert_eq!(list(json!({ "createdAt": { "after": now - 3, "before": now } })), deployments[1..3]);
    let response = site.call("DescribeDaemonDeployments", json!({ "daemonDeploymentArns": [deployments[50]] }));
    assert_eq!(response["failures"], json!([{ "arn": deployments[50], "reason": "MISSING" }]));
    let response = site.call("DescribeDaemonRevisions", json!({ "daemonRevisionArns": [first_revision] }));
    assert_eq!(response["failures"], json!([{ "arn": first_revision, "reason": "MISSING" }]));
}

#[test]
fn a_deleted_daemon_frees_its_name_and_leaves_no_documents() {
    let mut site = Site::new();
    site.pass(1);
    let before = site.cloud.world.state.all_documents();
    for _ in 0..2 {
        site.create(json!({ "clientToken": "again" }));
        let deletion = site.delete();
        site.refuses("UpdateDaemon", update(json!({})), &format!("{INVALID}: {DAEMON} deletion is in progress"));
        assert_eq!(site.delete(), deletion);
        site.finish(&deletion, "SUCCESSFUL");
        for operation in ["DescribeDaemon", "DeleteDaemon"] {
            site.refuses(operation, json!({ "daemonArn": DAEMON }), "DaemonNotFoundException");
        }
    }
    site.cloud.world.now += 3_600_000;
    site.pass(1);
    let after = site.cloud.world.state.all_documents();
    assert_eq!(after.changed_since(&before).find(|key| key.kind.starts_with("ecs:daemon")), None);
}

#[test]
fn malformed_reads_are_refused() {
    let mut site = Site::new();
    let reads = [
        ("ListDaemons", json!({ "clusterArn": "a b" }), "ServerException"),
        ("ListDaemonTaskDefinitions", json!({ "status": "ALL" }), INVALID),
        ("DescribeDaemonRevisions", json!({ "daemonRevisionArns": [arn("daemon-revision/default/a/1")] }), INVALID),
    ];
    for (operation, request, exception) in reads {
        site.refuses(operation, request, exception);
    }
    assert_eq!(site.call("DescribeDaemonRevisions", json!({ "daemonRevisionArns": [] }))["failures"], json!([]));
    let listing = site.call("ListDaemonDeployments", json!({ "daemonArn": arn("daemon/missing/a") }));
    assert_eq!(listing["daemonDeployments"], json!([]));
}

#[test]
fn earlier_entries_keep_the_refusals_that_stacks_have_stored() {
    let mut site = Site::new();
    site.cloud.world.schema = SCHEMA_KEPT_DATA;
    site.refuses("UpdateDaemon", update(json!({})), "DaemonNotFoundException: Daemon not found.");
    site.create(json!({}));
    site.delete();
    site.refuses("UpdateDaemon", update(json!({})), "DaemonNotActiveException");
    site.refuses("DeleteDaemon", json!({ "daemonArn": DAEMON }), INVALID);
}
