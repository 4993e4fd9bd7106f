//! CloudFormation's `AWS::RDS::*` and `AWS::ElastiCache::*`.

use drydock_kit::Millis;
use drydock_kit::Origin::Aws;
use drydock_kit::Origin::Gap;
use drydock_kit::resources::{Exceptions, Purpose, ResourceType, Run, Step, Stop, items, text};
use drydock_kit::table::rows::set;
use drydock_kit::table::template::number;
use serde_json::{Value, json};

use crate::engines::Engine;
use crate::provision::engine_of;
use crate::rds::DOMAIN_FIELDS;
use crate::resource::{Resource, is_on};
use crate::{defaults, elasticache};

/// The longest wait for a server.
const AVAILABLE_MAX_MS: Millis = 3_600_000;
const LOG_EXPORTS: &str = "EnableCloudwatchLogsExports";

/// The names that the operations of one kind of resource use.
struct Names {
    service: &'static str,
    /// The end of the operations' names.
    noun: &'static str,
    /// The field with the resource's name.
    id: &'static str,
    /// The field of a description with the ARN.
    arn: &'static str,
    /// The field of a description with the status, for a server.
    status: &'static str,
}

const fn names(
    service: &'static str,
    noun: &'static str,
    id: &'static str,
    arn: &'static str,
    status: &'static str,
) -> Names {
    Names { service, noun, id, arn, status }
}

const INSTANCE: Names = names("rds", "DBInstance", "DBInstanceIdentifier", "DBInstanceArn", "DBInstanceStatus");
const CLUSTER: Names = names("rds", "DBCluster", "DBClusterIdentifier", "DBClusterArn", "Status");
const SUBNETS: Names = names("rds", "DBSubnetGroup", "DBSubnetGroupName", "DBSubnetGroupArn", "");
const PARAMETERS: Names = names("rds", "DBParameterGroup", "DBParameterGroupName", "DBParameterGroupArn", "");
const CLUSTER_PARAMETERS: Names =
    names("rds", "DBClusterParameterGroup", "DBClusterParameterGroupName", "DBClusterParameterGroupArn", "");
const OPTIONS: Names = names("rds", "OptionGroup", "OptionGroupName", "OptionGroupArn", "");
const SUBSCRIPTION: Names = names("rds", "EventSubscription", "SubscriptionName", "EventSubscriptionArn", "");
const CACHE: Names = names("elasticache", "CacheCluster", "CacheClusterId", "ARN", "CacheClusterStatus");
const GROUP: Names = names("elasticache", "ReplicationGroup", "ReplicationGroupId", "ARN", "Status");
const CACHE_SUBNETS: Names = names("elasticache", "CacheSubnetGroup", "CacheSubnetGroupName", "ARN", "");
const CACHE_PARAMETERS: Names = names("elasticache", "CacheParameterGroup", "CacheParameterGroupName", "ARN", "");

const EXCEPTIONS: Exceptions = Exceptions {
    missing: "CacheClusterNotFoundFault CacheParameterGroupNotFoundFault CacheSubnetGroupNotFoundFault \
        DBClusterNotFoundFault DBClusterRoleNotFoundFault DBInstanceNotFoundFault DBInstanceRoleNotFoundFault \
        DBParameterGroupNotFoundFault DBSubnetGroupNotFoundFault OptionGroupNotFoundFault \
        ReplicationGroupNotFoundFault SourceNotFoundFault SubscriptionNotFoundFault",
    in_use: "CacheSubnetGroupInUse InvalidDBClusterSnapshotStateFault InvalidDBClusterStateFault \
        InvalidDBInstanceStateFault InvalidDBParameterGroupStateFault InvalidDBSnapshotStateFault \
        InvalidDBSubnetGroupStateFault",
    existing: "DBClusterRoleAlreadyExistsFault DBInstanceRoleAlreadyExistsFault",
};

pub(crate) const TYPES: &[ResourceType] = &EXCEPTIONS.with_types([
    ResourceType::new("AWS::RDS::DBInstance", put_instance, |run| INSTANCE.delete(run))
        .defaults(instance_defaults)
        .named("DBInstanceIdentifier", 63)
        .lower_case()
        .replaced_by("DBSnapshotIdentifier Engine")
        .read(read_instance),
    ResourceType::new("AWS::RDS::DBCluster", put_cluster, |run| CLUSTER.delete(run))
        .defaults(cluster_defaults)
        .named("DBClusterIdentifier", 63)
        .lower_case()
        .replaced_by("Engine MasterUsername")
        .read(read_cluster),
    ResourceType::new("AWS::RDS::DBSubnetGroup", |run| SUBNETS.put(run, "*", true), |run| SUBNETS.delete(run))
        .named("DBSubnetGroupName", 255)
        .lower_case(),
    ResourceType::new("AWS::RDS::DBParameterGroup", |run| PARAMETERS.put_parameters(run), |run| PARAMETERS.delete(run))
        .independent(&["Family"])
        .named("DBParameterGroupName", 255)
        .lower_case(),
    ResourceType::new(
        "AWS::RDS::DBClusterParameterGroup",
        |run| CLUSTER_PARAMETERS.put_parameters(run),
        |run| CLUSTER_PARAMETERS.delete(run),
    )
    .independent(&["Family"])
    .named("DBClusterParameterGroupName", 255)
    .lower_case(),
    ResourceType::new("AWS::RDS::OptionGroup", put_options, |run| OPTIONS.delete(run))
        .named("OptionGroupName", 255)
        .lower_case()
        .recorded(),
    ResourceType::new("AWS::RDS::EventSubscription", put_subscription, |run| SUBSCRIPTION.delete(run))
        .modifier()
        .defaults(|run| {
            run.defaults_of("rds:CreateEventSubscription", "", json!({ "EventCategories": [], "SourceType": "" }))
        })
        .named("SubscriptionName", 255)
        .lower_case()
        .recorded(),
    ResourceType::new("AWS::ElastiCache::CacheCluster", put_cache, |run| CACHE.delete(run))
        .defaults(|run| cache_defaults(run, &elasticache::CLUSTER))
        .named("ClusterName", 40)
        .lower_case()
        .read(read_cache),
    ResourceType::new("AWS::ElastiCache::ReplicationGroup", put_group, |run| GROUP.delete(run))
        .defaults(|run| cache_defaults(run, &elasticache::GROUP))
        .named("ReplicationGroupId", 40)
        .lower_case()
        .read(read_group),
    ResourceType::new(
        "AWS::ElastiCache::SubnetGroup",
        |run| CACHE_SUBNETS.put(run, "Description>CacheSubnetGroupDescription *", true),
        |run| CACHE_SUBNETS.delete(run),
    )
    .named("CacheSubnetGroupName", 255)
    .lower_case(),
    ResourceType::new(
        "AWS::ElastiCache::ParameterGroup",
        |run| CACHE_PARAMETERS.put_parameters(run),
        |run| CACHE_PARAMETERS.delete(run),
    )
    .lower_case(),
]);

impl Names {
    fn operation(&self, verb: &str) -> String {
        format!("{}:{verb}{}", self.service, self.noun)
    }

    fn own(&self, run: &Run<'_>) -> Value {
        json!({ self.id: run.name.to_ascii_lowercase() })
    }

    fn describe(&self, run: &Run<'_>) -> Step<Value> {
        let mut request = self.own(run);
        if self.noun == CACHE.noun {
            request["ShowCacheNodeInfo"] = true.into();
        }
        let plural = if [OPTIONS.noun, SUBSCRIPTION.noun].contains(&self.noun) { "sList" } else { "s" };
        run.read(&(self.operation("Describe") + "s"), &request, &format!("/{}{plural}/0", self.noun))
    }

    /// Creates or modifies the resource from these properties. With `is_whole`, a modification also takes those that haven't changed.
    fn put(&self, run: &Run<'_>, fields: &str, is_whole: bool) -> Step {
        // A modification takes the changes of this list, and not the list itself.
        let exports = run
            .updated(LOG_EXPORTS)
            .then(|| json!({ "EnableLogTypes": run.added(LOG_EXPORTS), "DisableLogTypes": run.removed(LOG_EXPORTS) }));
        let mut request = if run.is_new() || is_whole {
            run.request(fields, self.own(run))
        } else {
            run.changes(fields, self.own(run))
        };
        let has_domain = |properties: &Value| DOMAIN_FIELDS.iter().any(|name| !properties[name].is_null());
        if self.noun == INSTANCE.noun && has_domain(run.before) && !has_domain(run.properties) {
            request["DisableDomain"] = true.into();
        }
        if let Some(exports) = exports {
            request["CloudwatchLogsExportConfiguration"] = exports;
        }
        if run.is_new() {
            run.call(&self.operation("Create"), request)?;
        } else if request != self.own(run) {
            if !self.status.is_empty() {
                request["ApplyImmediately"] = run.or("ApplyImmediately", true);
            }
            run.call(&self.operation("Modify"), request)?;
        }
        self.finish(run)
    }

    /// Sets the tags, and waits until a server is available.
    fn finish(&self, run: &Run<'_>) -> Step {
        run.created(run.name.to_ascii_lowercase(), self.id);
        let (found, service) = (self.describe(run)?, self.service);
        run.set(self.arn, found[self.arn].clone());
        let (tag, untag) = (format!("{service}:AddTagsToResource"), format!("{service}:RemoveTagsFromResource"));
        run.retag(
            &json!({ "ResourceName": found[self.arn] }),
            [&tag, "Tags"],
            [&untag, "TagKeys"],
            Some(["Key", "Value"]),
        )?;
        let (status, problem) =
            (found[self.status].as_str().unwrap_or("available"), text(&found["StatusInfos"][0]["Message"]));
        if status.contains("failed") || status.starts_with("incompatible") {
            return Err(Stop::failed(Aws, format!("{} is in the state {status}. {problem}", run.name)));
        }
        match run.wait_until(matches!(status, "available" | "stopped"), AVAILABLE_MAX_MS, "the server") {
            Err(Stop::Wait(_)) => Err(Stop::Wait(problem)),
            result => result,
        }
    }

    fn put_parameters(&self, run: &Run<'_>) -> Step {
        let (property, list) =
            if self.service == "rds" { ("Parameters", "Parameters") } else { ("Properties", "ParameterNameValues") };
        if run.is_new() {
            run.call(
                &self.operation("Create"),
                run.request("CacheParameterGroupFamily Description Family>DBParameterGroupFamily", self.own(run)),
            )?;
            run.created(run.name.to_ascii_lowercase(), self.id);
        }
        let (before, after) = (set(run.before[property].clone()), set(run.get(property).clone()));
        let dropped = before.keys().filter(|name| !after.contains_key(*name)).map(|name| ("Reset", name, None));
        for (verb, name, value) in dropped.chain(
            after.iter().filter(|_| run.changed(property)).map(|(name, value)| ("Modify", name, Some(text(value)))),
        ) {
            let mut request = self.own(run);
            request[list] = json!([set(
                json!({ "ParameterName": name, "ParameterValue": value, "ApplyMethod": (self.service == "rds").then_some("pending-reboot") })
            )]);
            run.call(&self.operation(verb), request)?;
        }
        self.finish(run)
    }

    fn delete(&self, run: &Run<'_>) -> Step {
        let mut request = self.own(run);
        if self.service == "rds" && !self.status.is_empty() {
            let keeps_data =
                run.purpose == Purpose::Snapshot && (self.noun == CLUSTER.noun || !run.has("DBClusterIdentifier"));
            request["SkipFinalSnapshot"] = (!keeps_data).into();
            if run.has("DeleteAutomatedBackups") {
                request["DeleteAutomatedBackups"] = run.get("DeleteAutomatedBackups").clone();
            }
            if keeps_data {
                request["FinalDBSnapshotIdentifier"] =
                    format!("{}-snapshot-{}", run.name.to_ascii_lowercase(), run.started_at).into();
            }
        }
        run.remove(&self.operation("Delete"), request)?;
        run.wait_until(self.describe(run).is_err(), AVAILABLE_MAX_MS, "the deletion")
    }

    /// Creates a server from the snapshot in a property, or else like [`Self::put`].
    fn put_or_restore(&self, run: &Run<'_>, snapshot: &str, restore: &str, fields: &str) -> Step {
        let _ = (run.get("ApplyImmediately"), run.get("DeleteAutomatedBackups"), run.get("AssociatedRoles"));
        let is_copy = [
            "SourceDBInstanceIdentifier",
            "SourceDBClusterIdentifier",
            "SourceDbiResourceId",
            "GlobalClusterIdentifier",
        ]
        .iter()
        .any(|name| !text(&run.properties[name]).is_empty());
        // With an engine, the resource becomes an empty database, and its stack reports that the source was ignored.
        if run.is_new() && is_copy && run.properties["Engine"].is_null() && text(run.get(snapshot)).is_empty() {
            return Err(Stop::failed(Gap, "Drydock creates no read replicas and no copies of another database."));
        }
        if text(run.get(snapshot)).is_empty() || !run.is_new() {
            self.put(run, fields, false)?;
        } else {
            run.call(restore, run.request(&format!("{snapshot} {fields}"), self.own(run)))?;
            self.finish(run)?;
        }
        self.update_roles(run)
    }

    fn update_roles(&self, run: &Run<'_>) -> Step {
        let request =
            |role: &Value| json!({ self.id: run.id(), "RoleArn": role["RoleArn"], "FeatureName": role["FeatureName"] });
        for role in run.removed("AssociatedRoles") {
            run.remove(&self.operation("RemoveRoleFrom"), request(role))?;
        }
        run.added("AssociatedRoles")
            .into_iter()
            .try_for_each(|role| run.add(&self.operation("AddRoleTo"), request(role)))
    }
}

fn put_options(run: &Run<'_>) -> Step {
    if run.is_new() {
        run.call(
            "rds:CreateOptionGroup",
            run.request("EngineName MajorEngineVersion OptionGroupDescription", OPTIONS.own(run)),
        )?;
        run.created(run.name.to_ascii_lowercase(), OPTIONS.id);
    }
    for option in run.removed("OptionConfigurations") {
        run.call("rds:ModifyOptionGroup", json!({ OPTIONS.id: run.id(), "OptionsToRemove": [option["OptionName"]] }))?;
    }
    for option in run.added("OptionConfigurations") {
        run.call("rds:ModifyOptionGroup", json!({ OPTIONS.id: run.id(), "OptionsToInclude": [option] }))?;
    }
    OPTIONS.finish(run)
}

fn put_subscription(run: &Run<'_>) -> Step {
    if run.is_new() {
        return SUBSCRIPTION.put(run, "*", true);
    }
    let request = |source: &Value| json!({ SUBSCRIPTION.id: run.id(), "SourceIdentifier": source });
    for source in run.removed("SourceIds") {
        run.remove("rds:RemoveSourceIdentifierFromSubscription", request(source))?;
    }
    for source in run.added("SourceIds") {
        run.add("rds:AddSourceIdentifierToSubscription", request(source))?;
    }
    SUBSCRIPTION.put(run, "*", true)
}

/// AWS's published handlers of RDS leave most dropped properties as they are.
fn instance_defaults(run: &Run<'_>) -> Value {
    // The instances of a cluster have its security groups.
    let groups = run.properties["DBClusterIdentifier"].is_null().then(|| json!([]));
    // A limit that equals the storage turns its scaling off.
    let storage = text(&run.properties["AllocatedStorage"]).parse::<u64>().ok();
    let storage = storage.or_else(|| INSTANCE.describe(run).ok()?["AllocatedStorage"].as_u64());
    json!({ "MaxAllocatedStorage": storage, "VPCSecurityGroups": groups })
}

fn put_instance(run: &Run<'_>) -> Step {
    let port = if run.is_new() { "Port#" } else { "Port>DBPortNumber#" };
    let fields = format!("AllocatedStorage# {port} VPCSecurityGroups>VpcSecurityGroupIds *");
    INSTANCE.put_or_restore(run, "DBSnapshotIdentifier", "rds:RestoreDBInstanceFromDBSnapshot", &fields)
}

/// See [`instance_defaults`].
fn cluster_defaults(run: &Run<'_>) -> Value {
    let retention = &run.defaults_of("rds:CreateDBCluster", "", Value::Null)["BackupRetentionPeriod"];
    let port = Engine::named(&text(&run.properties["Engine"]).to_lowercase()).map(|engine| engine.port);
    json!({
        "BackupRetentionPeriod": retention, "EnableHttpEndpoint": false, "EnableLocalWriteForwarding": false, "Port": port,
        "VpcSecurityGroupIds": [],
    })
}

fn put_cluster(run: &Run<'_>) -> Step {
    let fields = "PerformanceInsightsEnabled>EnablePerformanceInsights PerformanceInsightsKmsKeyId>PerformanceInsightsKMSKeyId *";
    CLUSTER.put_or_restore(run, "SnapshotIdentifier", "rds:RestoreDBClusterFromSnapshot", fields)
}

/// An endpoint, whose port is text in CloudFormation.
fn endpoint(address: &Value, port: &Value) -> Value {
    json!({ "Address": address, "Port": (!port.is_null()).then(|| text(port)) })
}

/// These fields of a description. The others are spelled too differently to compare them with a template.
fn part(found: &Value, fields: &str) -> Value {
    fields.split_whitespace().map(|field| (field, found[field].clone())).collect()
}

fn read_instance(run: &Run<'_>) -> Step<Value> {
    let found = INSTANCE.describe(run)?;
    let mut shown = part(
        &found,
        "AllocatedStorage BackupRetentionPeriod DBInstanceArn DBInstanceClass DBInstanceStatus DbiResourceId DeletionProtection MultiAZ",
    );
    shown["Endpoint"] = endpoint(&found["Endpoint"]["Address"], &found["Endpoint"]["Port"]);
    shown["Endpoint"]["HostedZoneId"] = found["Endpoint"]["HostedZoneId"].clone();
    shown["MasterUserSecret"] = json!({ "SecretArn": found["MasterUserSecret"]["SecretArn"] });
    Ok(shown)
}

fn read_cluster(run: &Run<'_>) -> Step<Value> {
    let found = CLUSTER.describe(run)?;
    let mut shown = part(&found, "BackupRetentionPeriod DBClusterArn DeletionProtection");
    (shown["Endpoint"], shown["ReadEndpoint"]) =
        (endpoint(&found["Endpoint"], &found["Port"]), endpoint(&found["ReaderEndpoint"], &found["Port"]));
    shown["DBClusterResourceId"] = found["DbClusterResourceId"].clone();
    shown["MasterUserSecret"] = json!({ "SecretArn": found["MasterUserSecret"]["SecretArn"] });
    Ok(shown)
}

fn cache_defaults(run: &Run<'_>, cache: &Resource) -> Value {
    // AWS turns encryption off only in the mode `preferred`, and an AUTH token needs encryption.
    let can_be_plain = run.before["TransitEncryptionMode"] == "preferred" && text(&run.before["AuthToken"]).is_empty();
    let others = json!({
        "AutomaticFailoverEnabled": false, "MultiAZEnabled": false, "NotificationTopicArn": "",
        "SecurityGroupIds": [], "TransitEncryptionEnabled": can_be_plain.then_some(false), "VpcSecurityGroupIds": [],
        "CacheParameterGroupName": default_parameter_group(run, cache),
    });
    run.defaults_of("elasticache:CreateReplicationGroup", "", others)
}

/// The group for the engine that a cache has after its update. The update itself reports a missing cache or a wrong engine.
fn default_parameter_group(run: &Run<'_>, cache: &Resource) -> Option<String> {
    let mut row = cache.get(run.query.state, run.query.scope, &set(json!({ cache.id: run.id() }))).ok()?;
    for name in ["Engine", "EngineVersion"] {
        row.extend(run.properties[name].as_str().map(|value| (name.to_owned(), value.to_lowercase().into())));
    }
    let (engine, major) = engine_of(&row).ok()??;
    Some(defaults::cache_parameter_group(engine.name, &major, is_on(&row, "ClusterEnabled")))
}

fn put_cache(run: &Run<'_>) -> Step {
    CACHE.put(run, "VpcSecurityGroupIds>SecurityGroupIds *", false)
}

fn put_group(run: &Run<'_>) -> Step {
    if !run.is_new() {
        resize_group(run)?;
    }
    GROUP.put(run, "*", false)
}

/// ModifyReplicationGroup changes neither the number of replicas nor the number of shards.
fn resize_group(run: &Run<'_>) -> Step {
    // The rest of the update reports a group that is gone.
    let Ok(row) = elasticache::GROUP.get(run.query.state, run.query.scope, &set(GROUP.own(run))) else { return Ok(()) };
    let resize = |operation: &str, field: &str, count: u64| {
        run.call(operation, json!({ GROUP.id: run.id(), "ApplyImmediately": true, field: count }))
    };
    if run.changed("NumCacheClusters ReplicasPerNodeGroup") {
        let besides_primary = run.get("NumCacheClusters").as_u64().map_or(0, |nodes| nodes.saturating_sub(1));
        let wanted = run.get("ReplicasPerNodeGroup").as_u64().unwrap_or(besides_primary);
        let current = number(&row, "ReplicasPerNodeGroup");
        if wanted != current {
            let verb = if wanted > current { "Increase" } else { "Decrease" };
            resize(&format!("elasticache:{verb}ReplicaCount"), "NewReplicaCount", wanted)?;
        }
    }
    if is_on(&row, "ClusterEnabled") && run.changed("NumNodeGroups") {
        let wanted = run.get("NumNodeGroups").as_u64().unwrap_or(1);
        resize("elasticache:ModifyReplicationGroupShardConfiguration", "NodeGroupCount", wanted)?;
    }
    Ok(())
}

fn cache_endpoint(found: &Value) -> Value {
    endpoint(&found["Address"], &found["Port"])
}

fn read_cache(run: &Run<'_>) -> Step<Value> {
    let found = CACHE.describe(run)?;
    let mut shown = part(&found, "CacheNodeType NumCacheNodes");
    (shown["RedisEndpoint"], shown["ConfigurationEndpoint"]) =
        (cache_endpoint(&found["CacheNodes"][0]["Endpoint"]), cache_endpoint(&found["ConfigurationEndpoint"]));
    Ok(shown)
}

fn read_group(run: &Run<'_>) -> Step<Value> {
    let found = GROUP.describe(run)?;
    let shard = &found["NodeGroups"][0];
    let readers = |field: &str| {
        items(&shard["NodeGroupMembers"])
            .iter()
            .skip(1)
            .map(|node| text(&node["ReadEndpoint"][field]))
            .collect::<Vec<_>>()
    };
    Ok(json!({
        "CacheNodeType": found["CacheNodeType"], "ConfigurationEndPoint": cache_endpoint(&found["ConfigurationEndpoint"]),
        "PrimaryEndPoint": cache_endpoint(&shard["PrimaryEndpoint"]), "ReaderEndPoint": cache_endpoint(&shard["ReaderEndpoint"]),
        "ReadEndPoint": {
            "Addresses": format!("[{}]", readers("Address").join(", ")), "AddressesList": readers("Address"),
            "Ports": format!("[{}]", readers("Port").join(", ")), "PortsList": readers("Port"),
        },
    }))
}
