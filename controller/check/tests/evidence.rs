//! Which observations become findings, and when those findings go away.

use drydock_check::{Account, Report, Verdict, evidence};
use drydock_kit::{Call, Query};
use drydock_model::observations::{AGE_MAX_MS, FACTS_OF_A_KIND_MAX, Ledger};
use drydock_model::status::TaskStatus;
use drydock_proto::agent::observation::Fact;
use drydock_proto::agent::{
    DroppedPacket, Evidence, FailedLookup, Gap, HeldLookup, IdleConnectionClosed, ImageFacts, KilledAfterTimeout,
    Listening, ListeningSocket, MachineFault, MachineFaultKind, Observation, RefusedCheck, RegistryImage,
};
use drydock_proto::control::{LocalProject, OutsidePolicy, PutOutsidePolicyRequest};
use drydock_proto::elasticloadbalancingv2::TargetHealthStateEnum as Health;
use drydock_state::{Command, TaskKey};
use drydock_world::{World, done, elb};
use prost::Message as _;
use serde_json::{Value, json};

/// One task of the service `web`, which a load balancer checks at port 80 every 30 seconds.
struct Site {
    world: World,
    balancer: String,
    group: String,
    task: TaskKey,
    evidence: Evidence,
}

impl Site {
    fn new() -> Self {
        let mut world = elb::with_instance(World::with(drydock_services::ALL.0));
        let balancer = elb::load_balancer(&mut world, "front");
        let group = elb::target_group(&mut world, "web");
        elb::listener(&mut world, &balancer, &group);
        let settings = json!({ "loadBalancers": [elb::balancer(&group)], "healthCheckGracePeriodSeconds": 10 });
        elb::create(&mut world, "web", settings).unwrap();
        let task = elb::start(&mut world, "web");
        Self { world, balancer, group, task, evidence: Evidence::default() }
    }

    /// Adds a fact that has occurred every second for some time.
    fn observe(&mut self, fact: Fact, seconds: u64) {
        self.evidence.observations.push(Observation {
            task_id: self.task.to_string(),
            container: "app".into(),
            count: seconds + 1,
            age_ms: 0,
            span_ms: seconds * 1_000,
            fact: Some(fact),
        });
    }

    /// A task that is unhealthy after a minute.
    fn unhealthy(refused_s: u64, sockets: &[(&str, u32)]) -> Self {
        let mut site = Self::new();
        site.world.now += 60_000;
        elb::tell(&mut site.world, site.task, &site.group, Health::Unhealthy, "Health checks failed");
        site.observe(Fact::RefusedCheck(RefusedCheck { target_group_arn: site.group.clone(), port: 80 }), refused_s);
        let sockets = sockets.iter().map(|&(address, port)| ListeningSocket {
            address: address.into(),
            port,
            ..Default::default()
        });
        site.observe(Fact::Listening(Listening { sockets: sockets.collect() }), 0);
        site
    }

    fn update(&mut self, mut change: Value) {
        change["service"] = json!("web");
        done(&mut self.world, "ecs:UpdateService", change);
    }

    fn deploy_revision(&mut self, mut definition: Value) {
        definition["family"] = json!("web");
        definition["networkMode"] = json!("awsvpc");
        definition["containerDefinitions"] =
            json!([{ "name": "app", "image": "web", "memory": 64, "portMappings": [{ "containerPort": 80 }] }]);
        done(&mut self.world, "ecs:RegisterTaskDefinition", definition);
        self.update(json!({ "taskDefinition": "web:2" }));
    }

    fn account(&self) -> Account<'_> {
        let mut query = Query::new(&self.world.state, &self.world.scope);
        query.now = self.world.now;
        Account::new(query)
    }

    /// The names and verdicts of the findings, except for the one that says that the task is simulated.
    fn findings(&self) -> String {
        let mut report = Report::default();
        evidence::examine(&self.account(), &self.evidence, &mut report);
        let (gaps, findings): (Vec<_>, Vec<_>) =
            report.findings().partition(|finding| finding.verdict() == Verdict::NotChecked);
        let reasons: Vec<&String> = gaps.iter().flat_map(|gap| &gap.evidence).collect();
        assert_eq!(reasons, ["Simulated tasks don't run the application."]);
        let lines: Vec<String> =
            findings.iter().map(|finding| format!("{} {:?}", finding.name, finding.verdict())).collect();
        lines.join(", ")
    }
}

fn lookup(name: &str, is_private: bool) -> Fact {
    Fact::FailedLookup(FailedLookup { name: name.into(), is_private })
}

#[test]
fn a_refused_check_is_explained_by_where_the_task_listens() {
    assert_eq!(Site::unhealthy(60, &[("::1", 80)]).findings(), "listens-on-loopback FailingHere");
    assert_eq!(Site::unhealthy(60, &[("0.0.0.0", 3_000)]).findings(), "listens-on-other-port FailingHere");
    assert_eq!(Site::unhealthy(60, &[]).findings(), "grace-period-too-short FailingHere");
    assert_eq!(Site::unhealthy(40, &[("::", 80)]).findings(), "grace-period-too-short FailingHere");
    assert_eq!(
        Site::unhealthy(2, &[("::", 80)]).findings(),
        "",
        "the server started in time, and fails for another reason"
    );
}

#[test]
fn a_longer_grace_period_ends_the_finding() {
    let mut site = Site::unhealthy(60, &[]);
    site.update(json!({ "healthCheckGracePeriodSeconds": 120 }));
    assert_eq!(site.findings(), "");
}

#[test]
fn a_kill_outlives_its_task_until_the_definition_changes() {
    let mut site = Site::new();
    site.update(json!({ "forceNewDeployment": true }));
    elb::start(&mut site.world, "web");
    let stopped = site.world.report(site.task, TaskStatus::Stopped);
    site.world.apply(Command::ReportStatuses(vec![stopped]));
    site.observe(Fact::KilledAfterTimeout(KilledAfterTimeout { timeout_ms: 30_000 }), 0);
    assert_eq!(site.findings(), "sigterm-ignored Hint");
    site.deploy_revision(json!({}));
    assert_eq!(site.findings(), "");

    let mut report = Report::default();
    evidence::examine_task(&site.account(), &site.evidence, site.world.state.task(site.task).unwrap(), &mut report);
    assert!(report.into_findings()[0].affected.iter().any(|resource| resource.name == site.task.to_string()));
}

#[test]
fn a_keep_alive_is_compared_with_the_present_idle_timeout() {
    let mut site = Site::new();
    site.observe(
        Fact::IdleConnectionClosed(IdleConnectionClosed { target_group_arn: site.group.clone(), idle_ms: 5_300 }),
        0,
    );
    assert_eq!(site.findings(), "short-keep-alive WouldFailOnAws");
    let attributes = json!([{ "Key": "idle_timeout.timeout_seconds", "Value": "4" }]);
    elb::done(
        &mut site.world,
        "ModifyLoadBalancerAttributes",
        json!({ "LoadBalancerArn": site.balancer, "Attributes": attributes }),
    );
    assert_eq!(site.findings(), "");
}

#[test]
fn only_lasting_failures_of_private_names_count() {
    for (name, is_private, seconds, expected) in [
        ("api.shop.local", true, 30, "failed-lookup FailingHere"),
        ("api.shop.local", true, 2, ""),
        ("web", false, 30, "failed-lookup FailingHere"),
        ("web.example.com", false, 30, ""),
        ("wpad.internal", false, 30, ""),
    ] {
        let mut site = Site::new();
        site.observe(lookup(name, is_private), seconds);
        assert_eq!(site.findings(), expected, "{name}");
        site.evidence.observations[0].age_ms = 600_000;
        assert_eq!(site.findings(), "", "{name}, ten minutes later");
    }
}

#[test]
fn a_held_call_to_aws_counts_until_its_host_is_allowed() {
    let mut site = Site::new();
    let write = |site: &mut Site, operation: &str, request: Vec<u8>| {
        assert!(site.world.apply(Command::Call(Call { operation: operation.into(), request })).refused().is_none());
    };
    let project = LocalProject { name: "shop".into(), ..Default::default() };
    write(&mut site, drydock_access::local_projects::PUT, project.encode_to_vec());
    site.observe(Fact::HeldLookup(HeldLookup { host: "s3.amazonaws.com".into() }), 0);
    for (allowed, expected) in [("sts.amazonaws.com", "call-to-aws FailingHere"), ("s3.*", "")] {
        let policy = Some(OutsidePolicy { allowed_hosts: vec![allowed.into()], ..Default::default() });
        let request = PutOutsidePolicyRequest { project: "shop".into(), policy };
        write(&mut site, drydock_access::outside::PUT, request.encode_to_vec());
        assert_eq!(site.findings(), expected, "{allowed}");
    }
}

#[test]
fn an_image_for_this_machine_is_only_a_hint() {
    let cases: [(&str, &[&str], &str); 4] = [
        ("amd64", &[], "wrong-architecture WouldFailOnAws"),
        ("arm64", &["arm64"], "wrong-architecture Hint"),
        ("arm64", &["amd64", "arm64"], ""),
        ("arm64", &[], ""),
    ];
    for (machine, in_registry, expected) in cases {
        let mut site = Site::new();
        site.deploy_revision(json!({ "runtimePlatform": { "cpuArchitecture": "X86_64" } }));
        site.task = elb::start(&mut site.world, "web");
        let image =
            ImageFacts { architecture: "arm64".into(), machine_architecture: machine.into(), sets_hostname: false };
        site.observe(Fact::Image(image), 0);
        if !in_registry.is_empty() {
            let architectures = in_registry.iter().map(ToString::to_string).collect();
            site.evidence.images.insert("web".into(), RegistryImage { architectures });
        }
        assert_eq!(site.findings(), expected, "{machine}, {in_registry:?}");
    }
}

#[test]
fn a_flood_of_facts_displaces_no_repeated_fact() {
    let mut ledger = Ledger::default();
    ledger.note("task", "", lookup("db", true), 0);
    ledger.note("task", "", lookup("db", true), 5);
    for number in 0..1_000 {
        ledger.note("task", "", lookup(&number.to_string(), false), 10);
    }
    let mut observations = ledger.observations(20);
    assert_eq!(observations.len(), FACTS_OF_A_KIND_MAX);
    let oldest = observations.pop().unwrap();
    assert_eq!((oldest.fact, oldest.count, oldest.span_ms, oldest.age_ms), (Some(lookup("db", true)), 2, 5, 15));
    assert!(ledger.observations(10 + AGE_MAX_MS).is_empty());
}

#[test]
fn a_check_that_gets_lost_is_the_machines_fault_unless_the_tasks_filter_may_have_dropped_it() {
    let with_fault = |kind: MachineFaultKind, seconds| {
        let mut site = Site::new();
        site.observe(Fact::MachineFault(MachineFault { kind: kind.into(), detail: "10.0.0.4:80".into() }), seconds);
        site
    };
    assert_eq!(with_fault(MachineFaultKind::NoRoute, 0).findings(), "machine-fault FailingHere");
    assert_eq!(with_fault(MachineFaultKind::NoHelper, 0).findings(), "machine-fault Hint");
    assert_eq!(with_fault(MachineFaultKind::NoResponse, 0).findings(), "");
    assert_eq!(with_fault(MachineFaultKind::Unspecified, 9).findings(), "");

    let mut site = with_fault(MachineFaultKind::NoResponse, 1);
    let dropped = |is_outgoing| Fact::DroppedPacket(DroppedPacket { is_outgoing, ..Default::default() });
    site.observe(dropped(true), 0);
    assert_eq!(site.findings(), "machine-fault FailingHere");
    site.observe(dropped(false), 0);
    assert_eq!(site.findings(), "");

    let mut site = with_fault(MachineFaultKind::NoResponse, 1);
    site.evidence.gaps.push(Gap { instance_id: "another".into(), reason: "Drops aren't logged.".into() });
    assert_eq!(site.findings(), "");
}
