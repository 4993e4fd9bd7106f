//! What the names of origins lead to.

use drydock_cloudfront::compile;
use drydock_cloudfront::origins::{Bucket, BucketReader};
use drydock_kit::frontends;
use drydock_proto::edge::Origin;
use drydock_proto::edge::origin::Target;
use drydock_world::{World, done, elb, text};
use serde_json::{Value, json};

use crate::support::{behavior, create, listed, served, with};

/// A load balancer with one listener, for HTTP at port 80.
struct Balancer {
    arn: String,
    dns_name: String,
    listener: String,
}

fn balancer(world: &mut World) -> Balancer {
    let (arn, group) = (elb::load_balancer(world, "shop"), elb::target_group(world, "web"));
    let dns_name = text(&elb::done(world, "DescribeLoadBalancers", json!({})), "/LoadBalancers/0/DNSName");
    Balancer { listener: elb::listener(world, &arn, &group), arn, dns_name }
}

fn create_with_origin(world: &mut World, name: &str, fields: Value) -> String {
    let origin = with(&json!({ "Id": "main", "DomainName": name }), &fields);
    create(world, json!({ "Origins": listed(json!([origin])) }))
}

fn origin(world: &mut World, name: &str, fields: Value) -> Origin {
    let id = create_with_origin(world, name, fields);
    served(world, &id).behaviors.remove(0).origins.remove(0)
}

fn bucket(world: &mut World, name: &str, fields: Value) -> Option<Bucket> {
    let id = create_with_origin(world, name, fields);
    let (scope, frontend) = frontends::all(&world.state).find(|(_, frontend)| frontend.name == id).unwrap();
    compile::bucket(&world.state, scope, &frontend, "main")
}

/// The listeners for viewers with HTTP and with HTTPS.
fn listeners(origin: Origin) -> Option<[String; 2]> {
    let Target::Server(server) = origin.target? else { return None };
    Some([server.for_http_viewers, server.for_https_viewers])
}

fn connection(protocol: &str, [http_port, https_port]: [u16; 2]) -> Value {
    json!({ "HTTPPort": http_port, "HTTPSPort": https_port, "OriginProtocolPolicy": protocol })
}

fn zone(world: &mut World, fields: Value, records: &[(&str, &str, &str)]) {
    let id = text(&done(world, "route53:CreateHostedZone", fields), "/HostedZone/Id");
    let change = |(name, kind, value): &(&str, &str, &str)| {
        let set = json!({ "Name": name, "Type": kind, "TTL": 60, "ResourceRecords": [{ "Value": value }] });
        json!({ "Action": "CREATE", "ResourceRecordSet": set })
    };
    let batch = json!({ "Changes": records.iter().map(change).collect::<Value>() });
    done(world, "route53:ChangeResourceRecordSets", json!({ "HostedZoneId": id, "ChangeBatch": batch }));
}

#[test]
fn a_load_balancer_needs_a_listener_with_the_origins_port_and_protocol() {
    let world = &mut crate::world();
    let Balancer { dns_name, listener, .. } = balancer(world);
    let listener = listener.as_str();
    for (protocol, ports, expected) in [
        ("http-only", [80, 443], [listener, listener]),
        ("match-viewer", [80, 443], [listener, ""]),
        ("http-only", [8080, 443], ["", ""]),
        ("https-only", [80, 80], ["", ""]),
    ] {
        let found = origin(world, &dns_name, json!({ "CustomOriginConfig": connection(protocol, ports) }));
        assert_eq!(listeners(found).unwrap(), expected, "{protocol} {ports:?}");
    }
}

#[test]
fn only_a_vpc_origin_finds_a_load_balancer_by_its_arn() {
    let world = &mut crate::world();
    let Balancer { arn, listener, .. } = balancer(world);
    assert_eq!(origin(world, &arn, json!({})).target, None);
    let endpoint = with(&connection("http-only", [80, 443]), &json!({ "Name": "inner", "Arn": arn }));
    let made = done(world, "cloudfront:CreateVpcOrigin", json!({ "VpcOriginEndpointConfig": endpoint }));
    let config = json!({ "VpcOriginId": made["VpcOrigin"]["Id"], "OriginReadTimeout": 45 });
    let found = origin(world, "any.shop.test", json!({ "VpcOriginConfig": config }));
    assert_eq!(found.read_timeout_s, 45);
    assert_eq!(listeners(found).unwrap(), [listener.as_str(); 2]);
}

#[test]
fn names_are_followed_through_the_records_of_public_zones() {
    let world = &mut crate::world();
    let name = &balancer(world).dns_name;
    let public = [
        ("api.shop.test", "CNAME", name.as_str()),
        ("*.shop.test", "CNAME", "API.shop.test."),
        ("notes.shop.test", "TXT", "\"text\""),
        ("ping.shop.test", "CNAME", "pong.shop.test"),
        ("pong.shop.test", "CNAME", "ping.shop.test"),
    ];
    zone(world, json!({ "Name": "shop.test", "CallerReference": "a" }), &public);
    let vpc = json!({ "VPCId": "vpc-1", "VPCRegion": "eu-west-1" });
    zone(
        world,
        json!({ "Name": "inner.test", "CallerReference": "b", "VPC": vpc }),
        &[("api.inner.test", "CNAME", name)],
    );
    for (name, is_found) in [
        (format!("dualstack.{name}").as_str(), true),
        ("api.shop.test", true),
        ("other.shop.test", true),
        ("notes.shop.test", false),
        ("ping.shop.test", false),
        ("api.inner.test", false),
    ] {
        assert_eq!(origin(world, name, json!({})).target.is_some(), is_found, "{name}");
    }
}

#[test]
fn each_host_of_s3_names_its_bucket() {
    let world = &mut crate::world();
    for (host, expected) in [
        ("a.b.s3.amazonaws.com", Some(("a.b", false))),
        ("a.s3.eu-west-1.amazonaws.com", Some(("a", false))),
        ("a.s3-website-eu-west-1.amazonaws.com", Some(("a", true))),
        ("a.s3-website.cn-north-1.amazonaws.com.cn", Some(("a", true))),
        ("a.s3x.amazonaws.com", None),
        ("a.s3.shop.test", None),
    ] {
        let found = bucket(world, host, json!({}));
        assert_eq!(found.as_ref().map(|bucket| (bucket.name.as_str(), bucket.is_website)), expected, "{host}");
    }
}

#[test]
fn a_bucket_is_read_as_its_control_or_its_identity_says() {
    let world = &mut crate::world();
    let [signing, unsigned] = ["always", "never"].map(|signs| {
        let config = json!({ "Name": signs, "SigningProtocol": "sigv4", "SigningBehavior": signs, "OriginAccessControlOriginType": "s3" });
        let made = done(world, "cloudfront:CreateOriginAccessControl", json!({ "OriginAccessControlConfig": config }));
        json!({ "OriginAccessControlId": made["OriginAccessControl"]["Id"] })
    });
    let request = json!({ "CloudFrontOriginAccessIdentityConfig": { "CallerReference": "a", "Comment": "" } });
    let made =
        &done(world, "cloudfront:CreateCloudFrontOriginAccessIdentity", request)["CloudFrontOriginAccessIdentity"];
    let (id, canonical_user) = (text(made, "/Id"), text(made, "/S3CanonicalUserId"));
    let identity = |id: &str| json!({ "S3OriginConfig": { "OriginAccessIdentity": format!("origin-access-identity/cloudfront/{id}") } });
    for (fields, expected) in [
        (json!({}), BucketReader::Anybody),
        (signing, BucketReader::Service),
        (unsigned, BucketReader::Anybody),
        (json!({ "OriginAccessControlId": "E1" }), BucketReader::Unknown),
        (identity("E1"), BucketReader::Unknown),
        (identity(&id), BucketReader::Identity { id, canonical_user }),
    ] {
        assert_eq!(bucket(world, "a.s3.amazonaws.com", fields).unwrap().reader, expected);
    }
}

#[test]
fn a_group_has_its_members_in_their_order_with_their_own_settings() {
    let world = &mut crate::world();
    let spare = json!({
        "Id": "spare", "DomainName": "shop.test", "OriginPath": "/v1",
        "CustomHeaders": listed(json!([{ "HeaderName": "x-key", "HeaderValue": "1" }])),
        "CustomOriginConfig": with(&connection("http-only", [80, 443]), &json!({ "OriginReadTimeout": 5 })),
    });
    let group = json!({
        "Id": "both", "FailoverCriteria": { "StatusCodes": listed(json!([403, 502])) },
        "Members": listed(json!([{ "OriginId": "main" }, { "OriginId": "spare" }])),
    });
    let config = json!({
        "Origins": listed(json!([spare, { "Id": "main", "DomainName": "pages.s3.amazonaws.com" }])),
        "OriginGroups": listed(json!([group])), "DefaultCacheBehavior": behavior(json!({ "TargetOriginId": "both" })),
    });
    let id = create(world, config);
    let behavior = served(world, &id).behaviors.remove(0);
    assert_eq!(behavior.failover_statuses, [403, 502]);
    let [main, spare] = <[Origin; 2]>::try_from(behavior.origins).unwrap();
    assert_eq!((main.target, main.read_timeout_s), (Some(Target::Bucket("pages".to_owned())), 30));
    assert_eq!((spare.path.as_str(), spare.read_timeout_s, spare.custom_headers["x-key"].as_str()), ("/v1", 5, "1"));
}
