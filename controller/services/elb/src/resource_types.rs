//! CloudFormation's `AWS::ElasticLoadBalancingV2::*` and `AWS::CertificateManager::Certificate`.

use drydock_kit::resources::{Exceptions, ResourceType, Run, Step, items, text};
use drydock_kit::table::rows::set;
use serde_json::{Value, json};

const HEALTH_CHECK: &str = "HealthCheckEnabled HealthCheckIntervalSeconds HealthCheckPath HealthCheckPort HealthCheckProtocol HealthCheckTimeoutSeconds \
    HealthyThresholdCount Matcher UnhealthyThresholdCount";
/// The attribute in which a resource keeps the values that its own attributes have replaced.
const DEFAULTS: &str = "DrydockDefaults";

/// The attribute with the ids of all revocation lists of a resource.
const REVOCATIONS: &str = "DrydockRevocationIds";
/// How long a target group waits for a listener of the load balancer that is its target.
const LISTENER_WAIT_MS: u64 = 10_000;

const EXCEPTIONS: Exceptions = Exceptions {
    missing: "CertificateNotFoundException ListenerNotFoundException LoadBalancerNotFoundException \
        ResourceNotFoundException RevocationIdNotFoundException RuleNotFoundException \
        TargetGroupNotFoundException TrustStoreNotFoundException",
    in_use: "ResourceInUseException TrustStoreInUseException",
    ..Exceptions::NONE
};

pub(crate) const TYPES: &[ResourceType] = &EXCEPTIONS.with_types([
    ResourceType::new("AWS::ElasticLoadBalancingV2::LoadBalancer", put_load_balancer, |run| {
        delete(run, "LoadBalancer")
    })
    .independent(&["SecurityGroups", "Subnets"])
    .defaults(load_balancer_defaults)
    .named("Name", 32)
    .read(read_load_balancer),
    ResourceType::new("AWS::ElasticLoadBalancingV2::TargetGroup", put_target_group, |run| delete(run, "TargetGroup"))
        .independent(&["VpcId"])
        .defaults(health_check_defaults)
        .named("Name", 32)
        .read(read_target_group),
    ResourceType::new("AWS::ElasticLoadBalancingV2::Listener", put_listener, |run| delete(run, "Listener"))
        .modifier()
        .defaults(listener_defaults)
        .read(|run| describe(run, "Listener")),
    ResourceType::new("AWS::ElasticLoadBalancingV2::ListenerRule", put_rule, |run| delete(run, "Rule"))
        .modifier()
        .read(|run| describe(run, "Rule")),
    ResourceType::new("AWS::ElasticLoadBalancingV2::ListenerCertificate", put_certificates, |run| {
        // One call for each, so that a certificate can move to another resource of the stack.
        drydock_kit::resources::items(run.get("Certificates")).iter().try_for_each(|certificate| {
            let request = run.request("ListenerArn", json!({ "Certificates": [certificate] }));
            run.remove(&operation("RemoveListenerCertificates"), request)
        })
    })
    .modifier(),
    ResourceType::new("AWS::ElasticLoadBalancingV2::TrustStore", put_trust_store, |run| delete(run, "TrustStore"))
        .named("Name", 32)
        .read(|run| describe(run, "TrustStore"))
        .recorded(),
    ResourceType::new("AWS::ElasticLoadBalancingV2::TrustStoreRevocation", put_revocations, |run| {
        let request = run.request("TrustStoreArn", json!({ "RevocationIds": run.attribute(REVOCATIONS) }));
        run.remove(&operation("RemoveTrustStoreRevocations"), request)
    })
    .recorded(),
    ResourceType::new("AWS::CertificateManager::Certificate", put_certificate, |run| {
        run.remove("acm:DeleteCertificate", json!({ "CertificateArn": run.id() }))
    }),
]);

fn operation(name: &str) -> String {
    format!("elasticloadbalancingv2:{name}")
}

fn call(run: &Run<'_>, name: &str, request: Value) -> Step<Value> {
    run.call(&operation(name), request)
}

fn own(run: &Run<'_>, noun: &str) -> Value {
    json!({ format!("{noun}Arn"): run.id() })
}

/// Creates a resource, and returns its description.
fn create(run: &Run<'_>, noun: &str, request: Value) -> Step<Value> {
    let created = call(run, &format!("Create{noun}"), request)?[format!("{noun}s")][0].clone();
    run.created(created[format!("{noun}Arn")].clone(), &format!("{noun}Arn"));
    Ok(created)
}

fn delete(run: &Run<'_>, noun: &str) -> Step {
    run.remove(&operation(&format!("Delete{noun}")), own(run, noun))
}

fn describe(run: &Run<'_>, noun: &str) -> Step<Value> {
    run.read(
        &operation(&format!("Describe{noun}s")),
        &json!({ format!("{noun}Arns"): [run.id()] }),
        &format!("/{noun}s/0"),
    )
}

fn retag(run: &Run<'_>) -> Step {
    run.retag(
        &json!({ "ResourceArns": [run.id()] }),
        [&operation("AddTags"), "Tags"],
        [&operation("RemoveTags"), "TagKeys"],
        Some(["Key", "Value"]),
    )
}

fn attributes(run: &Run<'_>, noun: &str) -> Step<Value> {
    run.read(&operation(&format!("Describe{noun}Attributes")), &own(run, noun), "/Attributes")
}

/// The actual values of the attributes that the template sets.
fn given_attributes(run: &Run<'_>, noun: &str) -> Step<Value> {
    let given = items(run.get(&format!("{noun}Attributes")));
    Ok(items(&attributes(run, noun)?)
        .iter()
        .filter(|actual| given.iter().any(|one| one["Key"] == actual["Key"]))
        .cloned()
        .collect())
}

/// Sets the attributes, and resets the attributes that the template has dropped.
fn put_attributes(run: &Run<'_>, noun: &str) -> Step {
    let property = format!("{noun}Attributes");
    if !run.changed(&property) {
        return Ok(());
    }
    let (mut defaults, mut wanted) = (set(run.attribute(DEFAULTS)), items(run.get(&property)).to_vec());
    for actual in items(&given_attributes(run, noun).unwrap_or_default()) {
        defaults.entry(text(&actual["Key"])).or_insert_with(|| actual["Value"].clone());
    }
    let dropped = defaults.iter().filter(|(key, _)| !items(run.get(&property)).iter().any(|one| one["Key"] == **key));
    wanted.extend(dropped.map(|(key, value)| json!({ "Key": key, "Value": value })));
    run.set(DEFAULTS, defaults);
    if !wanted.is_empty() {
        call(run, &format!("Modify{noun}Attributes"), json!({ format!("{noun}Arn"): run.id(), "Attributes": wanted }))?;
    }
    Ok(())
}

fn load_balancer_defaults(run: &Run<'_>) -> Value {
    let is_application = run.properties["Type"].as_str().is_none_or(|kind| kind == "application");
    let groups = is_application.then(|| [run.query.state.default_group()]);
    json!({ "IpAddressType": "ipv4", "SecurityGroups": groups })
}

fn put_load_balancer(run: &Run<'_>) -> Step {
    if run.is_new() {
        run.refuse_existing(|| {
            run.read(&operation("DescribeLoadBalancers"), &json!({ "Names": [run.name] }), "/LoadBalancers/0")
        })?;
        // A name must not begin with "internal-".
        let name = if run.has("Name") { run.name.to_owned() } else { run.name.replacen("internal-", "internal0", 1) };
        let pools = run.has("Ipv4IpamPoolId").then(|| run.request("Ipv4IpamPoolId", Value::Null));
        let fields = "EnablePrefixForIpv6SourceNat IpAddressType Scheme SecurityGroups SubnetMappings Subnets Type";
        let created = create(run, "LoadBalancer", run.request(fields, json!({ "Name": name, "IpamPools": pools })))?;
        ["DNSName", "LoadBalancerName"].into_iter().for_each(|name| run.set(name, created[name].clone()));
        run.set("CanonicalHostedZoneID", created["CanonicalHostedZoneId"].clone());
        run.set("LoadBalancerFullName", run.id().split_once(":loadbalancer/").unwrap_or_default().1);
    }
    for (name, fields) in [
        ("SetSubnets", "Subnets SubnetMappings"),
        ("SetSecurityGroups", "SecurityGroups"),
        ("SetIpAddressType", "IpAddressType"),
    ] {
        if run.updated(fields) && fields.split(' ').any(|field| run.has(field)) {
            call(run, name, run.request(fields, own(run, "LoadBalancer")))?;
        }
    }
    // CreateLoadBalancer has no field for this property.
    let enforcement = "EnforceSecurityGroupInboundRulesOnPrivateLinkTraffic";
    if run.changed(enforcement) && run.get("Type") == "network" && !items(run.get("SecurityGroups")).is_empty() {
        let mut request = run.request("SecurityGroups", own(run, "LoadBalancer"));
        request[enforcement] = run.or(enforcement, "on");
        call(run, "SetSecurityGroups", request)?;
    }
    if run.changed("MinimumLoadBalancerCapacity") {
        let mut request = run.request("MinimumLoadBalancerCapacity", own(run, "LoadBalancer"));
        request["ResetCapacityReservation"] = (!run.has("MinimumLoadBalancerCapacity")).into();
        call(run, "ModifyCapacityReservation", request)?;
    }
    put_attributes(run, "LoadBalancer")?;
    retag(run)
}

fn read_load_balancer(run: &Run<'_>) -> Step<Value> {
    let mut found = describe(run, "LoadBalancer")?;
    found["Subnets"] = items(&found["AvailabilityZones"]).iter().map(|zone| zone["SubnetId"].clone()).collect();
    (found["SecurityGroups"], found["LoadBalancerAttributes"]) =
        (items(&found["SecurityGroups"]).into(), given_attributes(run, "LoadBalancer")?);
    Ok(found)
}

fn health_check_defaults(run: &Run<'_>) -> Value {
    let names = ["HealthCheckProtocol", "Protocol", "ProtocolVersion", "TargetType"];
    let group = serde_json::from_value(names.into_iter().map(|name| (name, run.properties[name].clone())).collect());
    // The update itself reports a protocol that the group can't have.
    json!(group.ok().and_then(|group| crate::health_checks::with_defaults(group).ok()))
}

fn put_target_group(run: &Run<'_>) -> Step {
    if run.is_new() {
        run.refuse_existing(|| {
            run.read(&operation("DescribeTargetGroups"), &json!({ "Names": [run.name] }), "/TargetGroups/0")
        })?;
        let fields = format!("IpAddressType Port Protocol ProtocolVersion TargetType VpcId {HEALTH_CHECK}");
        create(run, "TargetGroup", run.request(&fields, json!({ "Name": run.name })))?;
        run.set("TargetGroupName", run.name);
        run.set("TargetGroupFullName", run.id().rsplit(':').next());
    } else if run.changed(HEALTH_CHECK) {
        call(run, "ModifyTargetGroup", run.request(HEALTH_CHECK, own(run, "TargetGroup")))?;
    }
    if run.get("TargetType") == "alb" {
        await_listener(run)?;
    }
    for (name, targets) in [("DeregisterTargets", run.removed("Targets")), ("RegisterTargets", run.added("Targets"))] {
        if !targets.is_empty() {
            call(run, name, json!({ "TargetGroupArn": run.id(), "Targets": targets }))?;
        }
    }
    put_attributes(run, "TargetGroup")?;
    retag(run)
}

/// A template needn't order a target group after the listener of its target, so the listener gets some time to appear.
fn await_listener(run: &Run<'_>) -> Step {
    for target in run.added("Targets") {
        let port = target.get("Port").unwrap_or_else(|| run.get("Port"));
        let listeners =
            run.read(&operation("DescribeListeners"), &json!({ "LoadBalancerArn": target["Id"] }), "/Listeners")?;
        let has_listener = items(&listeners).iter().any(|listener| listener["Port"] == *port);
        run.wait_until(has_listener, LISTENER_WAIT_MS, &format!("a listener of the target on port {port}"))?;
    }
    Ok(())
}

fn read_target_group(run: &Run<'_>) -> Step<Value> {
    let mut found = describe(run, "TargetGroup")?;
    (found["LoadBalancerArns"], found["TargetGroupAttributes"]) =
        (items(&found["LoadBalancerArns"]).into(), given_attributes(run, "TargetGroup")?);
    Ok(found)
}

/// A listener's template has the timeouts of sessions as texts, but the API takes numbers.
fn with_numeric_timeouts(mut request: Value) -> Value {
    for action in request["DefaultActions"].as_array_mut().into_iter().flatten() {
        for pointer in ["/AuthenticateCognitoConfig/SessionTimeout", "/AuthenticateOidcConfig/SessionTimeout"] {
            if let Some(timeout) = action.pointer_mut(pointer)
                && let Ok(seconds) = text(timeout).parse::<i64>()
            {
                *timeout = seconds.into();
            }
        }
    }
    request
}

fn listener_defaults(run: &Run<'_>) -> Value {
    let is_secure = matches!(run.properties["Protocol"].as_str(), Some("HTTPS" | "TLS"));
    json!({ "MutualAuthentication": { "Mode": "off" }, "SslPolicy": is_secure.then_some(crate::certificates::DEFAULT_POLICY) })
}

fn put_listener(run: &Run<'_>) -> Step {
    const FIELDS: &str = "AlpnPolicy Certificates DefaultActions MutualAuthentication Port Protocol SslPolicy";
    if run.is_new() {
        create(
            run,
            "Listener",
            with_numeric_timeouts(run.request(FIELDS, run.request("LoadBalancerArn", Value::Null))),
        )?;
    } else if run.changed(FIELDS) {
        let request = run.request(FIELDS, own(run, "Listener"));
        call(run, "ModifyListener", with_numeric_timeouts(request))?;
    }
    put_attributes(run, "Listener")?;
    retag(run)
}

fn put_rule(run: &Run<'_>) -> Step {
    if run.is_new() {
        create(run, "Rule", run.request("Actions Conditions ListenerArn Priority Transforms", Value::Null))?;
        run.set("IsDefault", false);
    }
    if run.updated("Actions Conditions Transforms") {
        let mut request = run.request("Actions Conditions Transforms", own(run, "Rule"));
        if run.changed("Transforms") && items(run.get("Transforms")).is_empty() {
            request["ResetTransforms"] = true.into();
        }
        call(run, "ModifyRule", request)?;
    }
    if run.updated("Priority") {
        call(run, "SetRulePriorities", json!({ "RulePriorities": [run.request("Priority", own(run, "Rule"))] }))?;
    }
    retag(run)
}

fn put_trust_store(run: &Run<'_>) -> Step {
    const BUNDLE: &str = "CaCertificatesBundleS3Bucket CaCertificatesBundleS3Key CaCertificatesBundleS3ObjectVersion";
    if run.is_new() {
        create(run, "TrustStore", run.request(BUNDLE, json!({ "Name": run.name })))?;
    } else if run.changed(BUNDLE) {
        call(run, "ModifyTrustStore", run.request(BUNDLE, own(run, "TrustStore")))?;
    }
    retag(run)
}

fn put_revocations(run: &Run<'_>) -> Step {
    if run.is_new() {
        let response =
            call(run, "AddTrustStoreRevocations", run.request("RevocationContents TrustStoreArn", Value::Null))?;
        let ids: Value =
            items(&response["TrustStoreRevocations"]).iter().map(|list| list["RevocationId"].clone()).collect();
        run.created(ids[0].clone(), "RevocationId");
        run.set(REVOCATIONS, ids);
    }
    Ok(())
}

fn put_certificates(run: &Run<'_>) -> Step {
    for (name, all) in [
        ("AddListenerCertificates", run.added("Certificates")),
        ("RemoveListenerCertificates", run.removed("Certificates")),
    ] {
        all.into_iter().try_for_each(|one| {
            call(run, name, run.request("ListenerArn", json!({ "Certificates": [one] }))).map(drop)
        })?;
    }
    run.created(run.name, "Id");
    Ok(())
}

fn put_certificate(run: &Run<'_>) -> Step {
    const LOGGING: &str = "CertificateTransparencyLoggingPreference";
    if run.is_new() {
        // Drydock's own authority issues the certificate without a validation.
        let _ = run.get("DomainValidationOptions");
        let options = run
            .changed(&format!("CertificateExport {LOGGING}"))
            .then(|| run.request(&format!("CertificateExport>Export {LOGGING}"), Value::Null));
        let fields = "CertificateAuthorityArn DomainName KeyAlgorithm SubjectAlternativeNames ValidationMethod";
        let request = run.request(fields, json!({ "Options": options }));
        run.created(run.call("acm:RequestCertificate", request)?["CertificateArn"].take(), "Id CertificateArn");
    } else if run.changed(LOGGING) {
        let options = json!({ LOGGING: run.or(LOGGING, "ENABLED") });
        run.call("acm:UpdateCertificateOptions", json!({ "CertificateArn": run.id(), "Options": options }))?;
    }
    let removed: Vec<Value> = run.removed_tags().iter().map(|key| json!({ "Key": key })).collect();
    for (name, tags) in [
        ("acm:RemoveTagsFromCertificate", removed.into()),
        ("acm:AddTagsToCertificate", run.tag_list(["Key", "Value"])),
    ] {
        if !items(&tags).is_empty() {
            run.call(name, json!({ "CertificateArn": run.id(), "Tags": tags }))?;
        }
    }
    Ok(())
}
