//! CloudFormation's `AWS::ServiceDiscovery::*` and `AWS::Route53::*`.

use drydock_kit::Origin;
use drydock_kit::resources::{Exceptions, Purpose, ResourceType, Run, Step, Stop, entries, items, text};
use drydock_kit::table::rows::set;
use serde_json::{Value, json};

const EXCEPTIONS: Exceptions = Exceptions {
    missing: "InstanceNotFound NamespaceNotFound NoSuchHealthCheck NoSuchHostedZone NoSuchKeySigningKey \
        NoSuchQueryLoggingConfig ServiceNotFound VPCAssociationNotFound",
    in_use: "ResourceInUse",
    existing: "QueryLoggingConfigAlreadyExists",
};

pub(crate) const TYPES: &[ResourceType] = &EXCEPTIONS.with_types([
    ResourceType::new(
        "AWS::ServiceDiscovery::HttpNamespace",
        |run| put_namespace(run, "Http"),
        |run| delete(run, "Namespace"),
    )
    .named("Name", 253),
    ResourceType::new(
        "AWS::ServiceDiscovery::PrivateDnsNamespace",
        |run| put_namespace(run, "PrivateDns"),
        |run| delete(run, "Namespace"),
    )
    .defaults(namespace_defaults)
    .named("Name", 253),
    ResourceType::new(
        "AWS::ServiceDiscovery::PublicDnsNamespace",
        |run| put_namespace(run, "PublicDns"),
        |run| delete(run, "Namespace"),
    )
    .defaults(namespace_defaults)
    .named("Name", 253),
    ResourceType::new("AWS::ServiceDiscovery::Service", put_service, |run| delete(run, "Service"))
        .defaults(|_| json!({ "Description": "" }))
        .named("Name", 63)
        .replaced_by("DnsConfig/NamespaceId"),
    ResourceType::new("AWS::ServiceDiscovery::Instance", put_instance, |run| {
        run.remove("servicediscovery:DeregisterInstance", run.request("ServiceId", json!({ "InstanceId": run.name })))
    })
    .named("InstanceId", 64),
    ResourceType::new("AWS::Route53::HostedZone", put_zone, |run| {
        run.remove("route53:DeleteHostedZone", json!({ "Id": run.id() }))
    }),
    ResourceType::new("AWS::Route53::HealthCheck", put_health_check, |run| {
        run.remove("route53:DeleteHealthCheck", json!({ "HealthCheckId": run.id() }))
    })
    .defaults(health_check_defaults)
    .recorded(),
    ResourceType::new("AWS::Route53::KeySigningKey", put_signing_key, |run| {
        run.remove("route53:DeleteKeySigningKey", run.request("HostedZoneId Name", Value::Null))
    })
    .recorded(),
    ResourceType::new("AWS::Route53::DNSSEC", put_dnssec, |run| {
        run.remove("route53:DisableHostedZoneDNSSEC", run.request("HostedZoneId", Value::Null))
    })
    .recorded(),
    ResourceType::new("AWS::Route53::RecordSet", put_records, delete_records).modifier().replaced_by("Name"),
    ResourceType::new("AWS::Route53::RecordSetGroup", put_records, delete_records).modifier(),
]);

fn delete(run: &Run<'_>, noun: &str) -> Step {
    run.remove(&format!("servicediscovery:Delete{noun}"), json!({ "Id": run.id() }))
}

fn retag(run: &Run<'_>) -> Step {
    run.retag_as_usual("servicediscovery", &json!({ "ResourceARN": run.attribute("Arn") }))
}

fn namespace_defaults(_: &Run<'_>) -> Value {
    json!({ "Properties": { "DnsProperties": { "SOA": { "TTL": crate::directory::NEGATIVE_TTL_S } } } })
}

fn put_namespace(run: &Run<'_>, kind: &str) -> Step {
    if run.is_new() {
        let operation = run
            .call(&format!("servicediscovery:Create{kind}Namespace"), run.request("*", json!({ "Name": run.name })))?;
        let id = run.read("servicediscovery:GetOperation", &operation, "/Operation/Targets/NAMESPACE")?;
        let mut namespace = run.read("servicediscovery:GetNamespace", &json!({ "Id": id }), "/Namespace")?;
        run.created(id, "Id");
        run.set("Arn", namespace["Arn"].take());
        run.set("HostedZoneId", namespace["Properties"]["DnsProperties"]["HostedZoneId"].clone());
    } else if run.changed("Description Properties") {
        let namespace = run.request("Description Properties", json!({ "Description": "" }));
        run.call(
            &format!("servicediscovery:Update{kind}Namespace"),
            json!({ "Id": run.id(), "Namespace": namespace }),
        )?;
    }
    retag(run)
}

fn put_service(run: &Run<'_>) -> Step {
    if run.is_new() {
        let request = run.request(
            "Description DnsConfig HealthCheckConfig HealthCheckCustomConfig NamespaceId Type",
            json!({ "Name": run.name }),
        );
        let mut created = run.call("servicediscovery:CreateService", request)?;
        run.created(created["Service"]["Id"].take(), "Id");
        run.set("Arn", created["Service"]["Arn"].take());
        run.set("Name", run.name);
    } else if run.changed("Description DnsConfig HealthCheckConfig") {
        let service = run.request("Description DnsConfig HealthCheckConfig", Value::Null);
        run.call("servicediscovery:UpdateService", json!({ "Id": run.id(), "Service": service }))?;
    }
    let names = entries(&run.before["ServiceAttributes"]).map(|(name, _)| name);
    let dropped: Vec<&String> = names.filter(|name| run.get("ServiceAttributes").get(name).is_none()).collect();
    if !dropped.is_empty() {
        run.call("servicediscovery:DeleteServiceAttributes", json!({ "ServiceId": run.id(), "Attributes": dropped }))?;
    }
    if run.changed("ServiceAttributes") && run.has("ServiceAttributes") {
        run.call(
            "servicediscovery:UpdateServiceAttributes",
            run.request("ServiceAttributes>Attributes", json!({ "ServiceId": run.id() })),
        )?;
    }
    retag(run)
}

fn put_instance(run: &Run<'_>) -> Step {
    let attributes: Value =
        set(run.get("InstanceAttributes").clone()).into_iter().map(|(key, value)| (key, text(&value))).collect();
    run.call(
        "servicediscovery:RegisterInstance",
        run.request("ServiceId", json!({ "InstanceId": run.name, "Attributes": attributes })),
    )?;
    run.created(run.name, "InstanceId");
    Ok(())
}

fn bare(id: &Value) -> String {
    text(id).trim_start_matches("/hostedzone/").to_owned()
}

fn put_zone(run: &Run<'_>) -> Step {
    if run.is_new() {
        let request = run.request(
            "DelegationSetId HostedZoneConfig Name",
            json!({ "CallerReference": run.name, "VPC": run.get("VPCs")[0] }),
        );
        let created = run.call("route53:CreateHostedZone", request)?;
        run.created(bare(&created["HostedZone"]["Id"]), "Id");
        run.set("NameServers", items(&created["DelegationSet"]["NameServers"]));
    } else if run.changed("HostedZoneConfig") {
        run.call(
            "route53:UpdateHostedZoneComment",
            json!({ "Id": run.id(), "Comment": text(&run.get("HostedZoneConfig")["Comment"]) }),
        )?;
    }
    // The first VPC comes with a new zone. Others are added before any is removed, because a private zone must keep one.
    for vpc in run.added("VPCs").into_iter().skip(usize::from(run.is_new())) {
        match run.call("route53:AssociateVPCWithHostedZone", json!({ "HostedZoneId": run.id(), "VPC": vpc })) {
            Err(Stop::Failed(refusal))
                if run.purpose == Purpose::Repair && refusal.exception == "ConflictingDomainExists" => {}
            result => drop(result?),
        }
    }
    for vpc in run.removed("VPCs") {
        run.remove("route53:DisassociateVPCFromHostedZone", json!({ "HostedZoneId": run.id(), "VPC": vpc }))?;
    }
    put_query_log(run)?;
    put_tags(run, "hostedzone")
}

fn put_query_log(run: &Run<'_>) -> Step {
    if !run.changed("QueryLoggingConfig") {
        return Ok(());
    }
    let group = &run.get("QueryLoggingConfig")["CloudWatchLogsLogGroupArn"];
    let existing =
        run.read("route53:ListQueryLoggingConfigs", &json!({ "HostedZoneId": run.id() }), "/QueryLoggingConfigs")?;
    for outdated in items(&existing).iter().filter(|config| config["CloudWatchLogsLogGroupArn"] != *group) {
        run.remove("route53:DeleteQueryLoggingConfig", json!({ "Id": outdated["Id"] }))?;
    }
    if group.is_null() {
        return Ok(());
    }
    run.add("route53:CreateQueryLoggingConfig", json!({ "HostedZoneId": run.id(), "CloudWatchLogsLogGroupArn": group }))
}

fn health_check_defaults(run: &Run<'_>) -> Value {
    let mut defaults = run.defaults_of("route53:CreateHealthCheck", "", Value::Null);
    let kind = text(&run.properties["HealthCheckConfig"]["Type"]);
    for (field, value) in set(crate::route53::recorded::endpoint_check_defaults(&kind)) {
        defaults["HealthCheckConfig"][field] = value;
    }
    defaults
}

fn put_health_check(run: &Run<'_>) -> Step {
    const FIXED: [&str; 4] = ["MeasureLatency", "RequestInterval", "RoutingControlArn", "Type"];
    const RESETTABLE: [&str; 4] = ["ChildHealthChecks", "FullyQualifiedDomainName", "Regions", "ResourcePath"];
    if run.is_new() {
        // A caller reference has at most 64 characters, and the end of the name is its unique part.
        let request = run.request("HealthCheckConfig", json!({ "CallerReference": run.name.rsplit('-').next() }));
        run.created(run.call("route53:CreateHealthCheck", request)?["HealthCheck"]["Id"].take(), "HealthCheckId");
    } else if run.changed("HealthCheckConfig") {
        let mut request = set(run.get("HealthCheckConfig").clone());
        request.retain(|field, _| !FIXED.contains(&field.as_str()));
        let resets: Value = RESETTABLE.into_iter().filter(|field| !request.contains_key(*field)).collect();
        request.extend(set(json!({ "HealthCheckId": run.id(), "ResetElements": resets })));
        run.call("route53:UpdateHealthCheck", request.into())?;
    }
    put_tags(run, "healthcheck")
}

fn put_signing_key(run: &Run<'_>) -> Step {
    if run.is_new() {
        run.call("route53:CreateKeySigningKey", run.request("*", json!({ "CallerReference": run.name })))?;
        run.created(format!("{}|{}", text(run.get("HostedZoneId")), text(run.get("Name"))), "");
    } else if run.changed("Status") {
        let verb = if run.get("Status") == "ACTIVE" { "Activate" } else { "Deactivate" };
        run.call(&format!("route53:{verb}KeySigningKey"), run.request("HostedZoneId Name", Value::Null))?;
    }
    Ok(())
}

fn put_dnssec(run: &Run<'_>) -> Step {
    run.call("route53:EnableHostedZoneDNSSEC", run.request("HostedZoneId", Value::Null))?;
    run.created(run.get("HostedZoneId").clone(), "");
    Ok(())
}

fn put_tags(run: &Run<'_>, resource_type: &str) -> Step {
    if run.changed(run.tag_property) {
        let (added, removed) =
            (run.tag_list(["Key", "Value"]), Some(run.removed_tags()).filter(|keys| !keys.is_empty()));
        let request = json!({ "ResourceType": resource_type, "ResourceId": run.id(), "AddTags": added, "RemoveTagKeys": removed });
        run.call("route53:ChangeTagsForResource", run.request("", request))?;
    }
    Ok(())
}

fn zone(run: &Run<'_>) -> Step<String> {
    let Some(name) = run.get("HostedZoneName").as_str() else { return Ok(bare(run.get("HostedZoneId"))) };
    let zones = run.read("route53:ListHostedZonesByName", &json!({ "DNSName": name }), "/HostedZones")?;
    let found =
        items(&zones).iter().find(|zone| text(&zone["Name"]).trim_end_matches('.') == name.trim_end_matches('.'));
    found
        .map(|zone| bare(&zone["Id"]))
        .ok_or_else(|| Stop::failed(Origin::missing(&name), format!("The hosted zone {name} was not found.")))
}

/// The record sets of a resource of either type, as the API takes them.
fn records(properties: &Value) -> Vec<Value> {
    let convert = |record: &Value| {
        let mut record = set(record.clone());
        record.retain(|name, _| !["Comment", "HostedZoneId", "HostedZoneName"].contains(&name.as_str()));
        record.entry("TTL").and_modify(|ttl| *ttl = text(ttl).parse().map_or_else(|_| ttl.clone(), Value::Number));
        record
            .entry("ResourceRecords")
            .and_modify(|all| *all = items(all).iter().map(|value| json!({ "Value": value })).collect());
        record
            .entry("AliasTarget")
            .and_modify(|alias| alias["EvaluateTargetHealth"] = (alias["EvaluateTargetHealth"] == true).into());
        record.into()
    };
    items(&properties["RecordSets"]).iter().chain(properties.get("Name").map(|_| properties)).map(convert).collect()
}

fn change(run: &Run<'_>, changes: &[Value]) -> Step<Value> {
    Ok(json!({ "HostedZoneId": zone(run)?, "ChangeBatch": run.request("Comment", json!({ "Changes": changes })) }))
}

fn put_records(run: &Run<'_>) -> Step {
    drop(run.request("*", Value::Null));
    let (before, after) = (records(run.before), records(run.properties));
    let is_kept = |old: &&Value| {
        after.iter().any(|new| ["Name", "SetIdentifier", "Type"].iter().all(|field| new[field] == old[field]))
    };
    for old in before.iter().filter(|old| !is_kept(old)) {
        delete_record(run, old)?;
    }
    let action = if run.is_new() { "CREATE" } else { "UPSERT" };
    let changes: Vec<Value> = after.iter().map(|new| json!({ "Action": action, "ResourceRecordSet": new })).collect();
    run.call("route53:ChangeResourceRecordSets", change(run, &changes)?)?;
    run.created(run.or("Name", run.name), "Id");
    Ok(())
}

fn delete_records(run: &Run<'_>) -> Step {
    // The records have gone with their zone.
    if zone(run).is_err() {
        return Ok(());
    }
    records(run.properties).iter().try_for_each(|record| delete_record(run, record))
}

/// Route 53 has one exception for all invalid changes, so the zone is asked whether the record is gone.
fn delete_record(run: &Run<'_>, record: &Value) -> Step {
    let request = change(run, &[json!({ "Action": "DELETE", "ResourceRecordSet": record })])?;
    match run.remove("route53:ChangeResourceRecordSets", request) {
        Err(Stop::Failed(_)) if !has_record(run, record)? => Ok(()),
        result => result,
    }
}

fn has_record(run: &Run<'_>, record: &Value) -> Step<bool> {
    let request = set(json!({
        "HostedZoneId": zone(run)?, "StartRecordName": record["Name"], "StartRecordType": record["Type"],
        "StartRecordIdentifier": record["SetIdentifier"], "MaxItems": "1",
    }));
    let first = &run.read("route53:ListResourceRecordSets", &request.into(), "/ResourceRecordSets")?[0];
    let key = |record: &Value| {
        [crate::route53::whole(&text(&record["Name"])), text(&record["Type"]), text(&record["SetIdentifier"])]
    };
    Ok(key(first) == key(record))
}
