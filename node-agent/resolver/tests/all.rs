//! DNS messages, from bytes to bytes. `drydock-discovery` tests which records a name has.
#![allow(clippy::unwrap_used, reason = "tests")]

use drydock_proto::resolver::entry::Kind;
use drydock_proto::resolver::{Entry, Project, RecordSet, Zone};
use drydock_resolver::{Client, Directory, Name, Outcome, Record, RecordType, Reply, Transport, pass_on};
use hickory_proto::op::{Edns, Message, MessageType, OpCode, Query, ResponseCode};
use hickory_proto::rr::RData;
use proptest::prelude::*;

fn directory() -> Directory {
    let zone = Zone { id: "z".into(), name: "corp.test".into(), negative_ttl_s: 15, ..Zone::default() };
    let set = |name: &str, kind: &str, values| {
        let name = format!("{name}.corp.test");
        Kind::RecordSet(RecordSet {
            zone_id: "z".into(),
            name,
            r#type: kind.into(),
            ttl_s: 30,
            values,
            ..RecordSet::default()
        })
    };
    let many = (1..=50).map(|host| format!("10.0.0.{host}")).collect();
    let kinds = [
        Kind::Zone(zone),
        set("many", "A", many),
        set("out", "CNAME", vec!["example.org".into()]),
        set("files", "CNAME", vec!["S3.amazonaws.com".into()]),
    ];
    let mut directory = Directory::default();
    directory.update(kinds.into_iter().enumerate().map(|(at, kind)| (at.to_string(), Entry { kind: Some(kind) })));
    directory
}

fn query(name: &str) -> Message {
    let mut query = Message::new(77, MessageType::Query, OpCode::Query);
    query.add_query(Query::query(Name::from_ascii(name).unwrap(), RecordType::A));
    query
}

fn reply(bytes: &[u8], transport: Transport) -> Reply {
    directory().reply(&Client::default(), bytes, transport, 0)
}

fn response(bytes: &[u8], transport: Transport) -> Message {
    match reply(bytes, transport) {
        Reply::Send(bytes) => Message::from_vec(&bytes).unwrap(),
        other => panic!("{other:?}"),
    }
}

fn aws_host(reply: Reply) -> Option<String> {
    let Reply::Forward(forward) = reply else { return None };
    forward.aws_host(&["lan.test".to_owned()])
}

#[test]
fn the_hosts_of_all_partitions_are_recognised() {
    let found = |name: &str| aws_host(reply(&query(name).to_vec().unwrap(), Transport::Udp));
    let domains = "amazonaws.com api.aws amazonaws.com.cn api.amazonwebservices.com.cn amazonaws.eu api.amazonwebservices.eu c2s.ic.gov \
        api.aws.ic.gov sc2s.sgov.gov api.aws.scloud cloud.adc-e.uk api.cloud-aws.adc-e.uk csp.hci.ic.gov api.aws.hci.ic.gov on.aws";
    for domain in domains.split(' ') {
        let host = format!("sqs.region.{domain}");
        for name in [format!("{host}."), host.to_uppercase(), format!("{host}.lan.test.")] {
            assert_eq!(found(&name), Some(host.clone()), "{name}");
        }
        assert_eq!(found(&format!("not{domain}")), None);
        assert_eq!(found(&format!("{host}.example")), None);
    }
    assert_eq!(found("files.corp.test").as_deref(), Some("s3.amazonaws.com"));
    assert_eq!(found("public.ecr.aws"), None);
}

#[test]
fn a_host_of_aws_needs_the_consent_of_every_project() {
    let mut directory = directory();
    let mut put = |name: &str, hosts: Option<&str>| {
        let kind = hosts.map(|hosts| Kind::Project(Project { allowed_hosts: vec![hosts.to_owned()] }));
        directory.update([(name.to_owned(), Entry { kind })]);
        ["s3.amazonaws.com", "sts.amazonaws.com"].map(|host| directory.holds(host))
    };
    assert_eq!(put("shop", Some("*.amazonaws.com")), [false, false]);
    assert_eq!(put("blog", Some("s3.amazonaws.com")), [false, true]);
    assert_eq!(put("shop", Some("hooks.example")), [true, true]);
    assert_eq!(put("shop", None), [false, true]);
    assert_eq!(put("blog", None), [false, false]);
}

#[test]
fn a_private_zone_keeps_its_names_under_a_domain_of_aws() {
    let name = "s3.amazonaws.com";
    let zone = Zone { id: "aws".into(), name: name.into(), ..Zone::default() };
    let values = vec!["10.0.0.9".to_owned()];
    let set =
        RecordSet { zone_id: "aws".into(), name: name.into(), r#type: "A".into(), values, ..RecordSet::default() };
    let kinds = [Kind::Zone(zone), Kind::RecordSet(set), Kind::Project(Project::default())];
    let mut directory = Directory::default();
    directory.update(kinds.into_iter().enumerate().map(|(at, kind)| (at.to_string(), Entry { kind: Some(kind) })));
    let bytes = query(name).to_vec().unwrap();
    let Reply::Send(response) = directory.reply(&Client::default(), &bytes, Transport::Udp, 0) else { panic!() };
    assert_eq!(Message::from_vec(&response).unwrap().answers.len(), 1);

    let Reply::Forward(forward) = pass_on(&bytes, Transport::Udp) else { panic!() };
    let denial = Message::from_vec(&forward.deny()).unwrap();
    assert_eq!((denial.metadata.id, denial.metadata.response_code), (77, ResponseCode::NXDomain));
    assert!(denial.authorities.is_empty());
}

#[test]
fn a_response_that_exceeds_a_datagram_is_truncated() {
    let mut query = query("MANY.corp.test.");
    let summary = |query: &Message, transport| {
        let response = response(&query.to_vec().unwrap(), transport);
        assert!(response.metadata.authoritative && response.queries[0].name.eq_case(&query.queries[0].name));
        (response.metadata.id, response.metadata.truncation, response.answers.len())
    };
    assert_eq!([summary(&query, Transport::Udp), summary(&query, Transport::Tcp)], [(77, true, 0), (77, false, 50)]);
    let mut edns = Edns::new();
    edns.set_max_payload(4_096);
    query.set_edns(edns);
    assert_eq!(summary(&query, Transport::Udp), (77, false, 50));
}

#[test]
fn a_short_name_is_searched_in_the_domains_of_the_client_s_vpc() {
    let domains = vec!["other.test".into(), "corp.test".into()];
    let search = RecordSet { zone_id: "vpc-1".into(), values: domains, ..RecordSet::default() };
    let wildcard = RecordSet {
        zone_id: "z".into(),
        name: "*.corp.test".into(),
        r#type: "A".into(),
        values: vec!["10.0.0.1".into()],
        ..RecordSet::default()
    };
    let mut directory = directory();
    directory.update([search, wildcard].map(|set| (set.zone_id.clone(), Entry { kind: Some(Kind::RecordSet(set)) })));
    for (vpc, name, expected) in
        [("vpc-1", "many.", 50), ("vpc-1", "any.", 1), ("vpc-2", "many.", 0), ("vpc-1", "example.org.", 0)]
    {
        let client = Client { vpc_id: vpc.into(), ..Client::default() };
        let resolution = directory.resolve(&client, &Name::from_ascii(name).unwrap(), RecordType::A, 0);
        assert_eq!(resolution.records.len(), expected, "{name} in {vpc}");
    }
}

#[test]
fn the_host_in_a_queue_s_url_is_the_aws_endpoint() {
    let response = response(&query("sqs.eu-west-1.localhost.").to_vec().unwrap(), Transport::Udp);
    assert_eq!(response.answers[0].data.to_string(), "169.254.170.2");
}

#[test]
fn the_aws_endpoint_has_any_prefix_and_the_applications_names() {
    for name in ["data-aws.drydock.localhost.", "files.aws.drydock.localhost.", "a1.execute-api.localhost."] {
        let response = response(&query(name).to_vec().unwrap(), Transport::Udp);
        assert_eq!(response.answers[0].data.to_string(), "169.254.170.2", "{name}");
    }
}

#[test]
fn a_missing_name_says_how_long_to_remember_that() {
    let response = response(&query("none.corp.test.").to_vec().unwrap(), Transport::Udp);
    let soa = &response.authorities[0];
    assert_eq!(
        (response.metadata.response_code, soa.record_type(), soa.ttl),
        (ResponseCode::NXDomain, RecordType::SOA, 15)
    );
}

#[test]
fn other_names_are_forwarded_unchanged_and_cnames_are_completed() {
    let forward = |name: &str| match reply(&query(name).to_vec().unwrap(), Transport::Udp) {
        Reply::Forward(forward) => forward,
        other => panic!("{other:?}"),
    };
    let outside = query("example.org.");
    let mut upstream = outside.clone().into_response();
    upstream.add_answer(Record::from_rdata(outside.queries[0].name.clone(), 5, RData::A("192.0.2.1".parse().unwrap())));
    let upstream = upstream.to_vec().unwrap();
    assert_eq!(
        [forward("example.org.").query, forward("out.corp.test.").query],
        [(); 2].map(|()| outside.to_vec().unwrap())
    );
    assert_eq!(forward("example.org.").complete(Some(upstream.clone())), upstream);

    let completed = Message::from_vec(&forward("out.corp.test.").complete(Some(upstream))).unwrap();
    assert_eq!(
        completed.answers.iter().map(|record| record.data.to_string()).collect::<Vec<_>>(),
        ["example.org.", "192.0.2.1"]
    );
    let failed = Message::from_vec(&forward("example.org.").complete(None)).unwrap();
    assert_eq!((failed.metadata.id, failed.metadata.response_code), (77, ResponseCode::ServFail));
}

#[test]
fn bad_queries_are_refused() {
    let good = query("many.corp.test.").to_vec().unwrap();
    let with = |at: usize, byte: u8| [&good[..at], &[byte], &good[at + 1..]].concat();
    for (bytes, expected) in [
        (good[..20].to_vec(), ResponseCode::FormErr),
        (with(5, 2), ResponseCode::FormErr),
        (with(6, 0xff), ResponseCode::FormErr),
        ([&good[..], &[0; 2_000]].concat(), ResponseCode::FormErr),
        (with(2, 5 << 3), ResponseCode::NotImp),
    ] {
        assert_eq!(response(&bytes, Transport::Udp).metadata.response_code, expected);
    }
    assert!([&good[..5], &with(2, 0x80)].iter().all(|bytes| matches!(reply(bytes, Transport::Udp), Reply::Ignore)));
}

proptest! {
    #[test]
    fn a_damaged_query_gets_a_valid_response_or_none(damage in prop::collection::vec((0..32_usize, any::<u8>()), 1..4)) {
        let mut bytes = query("many.corp.test.").to_vec().unwrap();
        damage.into_iter().for_each(|(at, byte)| bytes[at] = byte);
        let response = match reply(&bytes, Transport::Udp) {
            Reply::Ignore => return Ok(()),
            Reply::Send(response) => response,
            Reply::Forward(forward) => forward.complete(None),
        };
        prop_assert!(response.len() <= 512 && response[..2] == bytes[..2] && Message::from_vec(&response).is_ok());
    }
}

#[test]
fn a_task_needs_an_egress_rule_to_call_a_load_balancer() {
    use drydock_proto::agent::{Egress, IngressRule};
    use drydock_proto::resolver::{Listener, LoadBalancer, SecurityGroup};
    let reaches = |is_internal: bool, port: u32, range: &str, group: &str| {
        let (cidr_ipv4, referenced_group_id) = (range.to_owned(), group.to_owned());
        let rule =
            IngressRule { ip_protocol: "tcp".into(), from_port: port, to_port: port, cidr_ipv4, referenced_group_id };
        let (address, security_groups) = ("127.31.0.9".to_owned(), vec!["sg-lb".to_owned()]);
        let kinds = [
            Kind::LoadBalancer(LoadBalancer {
                arn: "lb".into(),
                address,
                is_internal,
                security_groups,
                vpc_id: String::new(),
            }),
            Kind::Listener(Listener { arn: "http".into(), load_balancer_arn: "lb".into(), port: 80 }),
            Kind::SecurityGroup(SecurityGroup {
                id: "sg-app".into(),
                ingress: vec![],
                egress: Some(Egress { rules: vec![rule] }),
            }),
        ];
        let mut directory = Directory::default();
        directory.update(kinds.into_iter().enumerate().map(|(at, kind)| (at.to_string(), Entry { kind: Some(kind) })));
        let client = Client { address: Some([10, 1, 0, 4].into()), groups: vec!["sg-app".into()], ..Client::default() };
        directory.route(&client, "127.31.0.9:80".parse().unwrap()).is_some()
    };
    assert!(
        reaches(true, 80, "", "sg-lb") && reaches(true, 80, "10.1.8.0/24", "") && reaches(false, 80, "0.0.0.0/0", "")
    );
    assert!(
        !reaches(true, 80, "", "sg-db") && !reaches(true, 80, "10.2.0.0/16", "") && !reaches(true, 443, "", "sg-lb")
    );
    assert!(!reaches(false, 80, "", "sg-lb") && !reaches(false, 80, "10.1.0.0/16", ""));
}

#[test]
fn only_the_failure_of_the_applications_own_name_counts() {
    let outcome = |name: &str, kind, search_domains: &[String]| {
        let mut query = query(name);
        query.queries[0].query_type = kind;
        Outcome::of(&response(&query.to_vec().unwrap(), Transport::Tcp).to_vec().unwrap(), search_domains)
    };
    let search = ["corp.test".to_owned()];
    assert_eq!(outcome("None.corp.test.", RecordType::A, &[]), Some(Outcome::Failed("none.corp.test".into())));
    assert_eq!(outcome("none.corp.test.", RecordType::A, &search), Some(Outcome::Failed("none".into())));
    assert_eq!(outcome("many.corp.test.", RecordType::A, &search), Some(Outcome::Resolved("many".into())));
    assert_eq!(outcome("many.corp.test.", RecordType::AAAA, &[]), None);
    assert_eq!(outcome("example.org.corp.test.", RecordType::A, &search), None);
    assert_eq!(Outcome::of(&[0; 13], &search), None);
}
