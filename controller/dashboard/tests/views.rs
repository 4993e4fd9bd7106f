//! A view of each screen, of a service whose deployment fails. Every text that a user could have chosen is the same one.

use drydock_dashboard::screens::charts::{Chart, Charts, Mark};
use drydock_dashboard::screens::events::{Bar, Event, Events, Lane};
use drydock_dashboard::screens::fleet::{DaemonTask, Fleet, Machine, Room, Zone};
use drydock_dashboard::screens::history::{Deployment, History};
use drydock_dashboard::screens::logs::Stream;
use drydock_dashboard::screens::map::{Application, Tile};
use drydock_dashboard::screens::now::{Brief, Now};
use drydock_dashboard::screens::resources::{Links, Neighbours, Resource, Resources};
use drydock_dashboard::screens::search::{LogGroup, Search};
use drydock_dashboard::screens::service::{Group, Route, Service};
use drydock_dashboard::screens::task::Task;
use drydock_dashboard::screens::traces::Trace;
use drydock_dashboard::screens::{Phase, Square, Squares};
use drydock_dashboard::{Address, Beside, Obstacle, Page, Screen, Status, View};
use drydock_explain::address::Targets;
use drydock_explain::difference::between;
use drydock_proto::control::{
    ExplainServiceResponse, Finding, HeldTraffic, LocalActivities, LocalActivity, LocalBuild, LocalBuildStatus, LogLine,
};
use drydock_proto::ecs::DeploymentRolloutState;
use drydock_proto::edge::Span;
use drydock_state::query::component::{Component, Condition};
use drydock_state::query::timestamp;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

pub(crate) const TASK: &str = "arn:aws:ecs:us-east-1:000000000000:task/default/0123456789abcdef0123456789abcdef";
/// 01:00:00, in milliseconds.
const NOW: u64 = 3_600_000;

pub(crate) fn message<T: DeserializeOwned>(json: Value) -> T {
    serde_json::from_value(json).unwrap()
}

pub(crate) fn task(text: &str) -> Value {
    json!({ "taskArn": TASK, "taskDefinitionArn": format!("task-definition/{text}:2"), "group": format!("service:{text}"),
        "lastStatus": "STOPPED", "desiredStatus": "STOPPED", "stopCode": "EssentialContainerExited", "startedBy": "ecs-svc/2",
        "stoppedReason": "Essential container in task exited", "availabilityZone": text,
        "createdAt": 3_570, "pullStartedAt": 3_571, "pullStoppedAt": 3_575, "startedAt": 3_576, "executionStoppedAt": 3_588,
        "stoppingAt": 3_589, "stoppedAt": 3_590,
        "attachments": [{ "type": "AmazonElasticBlockStorage", "status": "DELETED", "details": [{ "name": "volumeName", "value": text }] }],
        "containers": [{ "name": text, "image": text, "lastStatus": "STOPPED", "exitCode": 3, "reason": text, "runtimeId": "1",
            "healthStatus": "HEALTHY", "networkBindings": [{ "bindIP": "0.0.0.0", "containerPort": 80, "hostPort": 32_768 }] }] })
}

/// In steady state, but for what `more` says.
pub(crate) fn explained(text: &str, more: Value) -> ExplainServiceResponse {
    let deployments = json!([{ "status": "PRIMARY", "runningCount": 1 }, { "status": "ACTIVE", "runningCount": 2 }]);
    let mut answer = json!({ "now": 3_600, "steady": true,
        "service": { "serviceArn": "service/default/web", "serviceName": text, "status": "ACTIVE", "desiredCount": 3,
            "runningCount": 3, "taskDefinition": format!("task-definition/{text}:2"), "deployments": deployments } });
    answer.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
    message(answer)
}

/// A finding about the service `web`.
pub(crate) fn finding(text: &str, verdict: &str) -> Finding {
    let resource = json!({ "resourceType": "AWS::ECS::Service", "id": "service/default/web", "name": text, "region": "us-east-1" });
    message(json!({ "name": "container-exited", "verdict": verdict, "resource": resource,
        "cause": format!("{text} exited with code 3."), "symptom": text, "evidence": [text], "fix": text }))
}

fn failing(text: &str) -> ExplainServiceResponse {
    let breaker = json!({ "status": "MONITORING", "failureCount": 1, "threshold": 3 });
    let under = json!({ "status": "IN_PROGRESS", "deploymentCircuitBreaker": breaker, "sourceServiceRevisions": [{}] });
    let more = json!({ "steady": false, "checked": true, "findings": [finding(text, "FAILING_HERE")],
        "deployment": { "id": "ecs-svc/2", "taskDefinition": format!("{text}:2"), "rolloutState": "IN_PROGRESS",
            "deadline": 7_200, "serviceDeployment": under },
        "waits": [{ "kind": "BACK_OFF", "failures": 1, "until": 3_610 }],
        "lastFailure": { "task": task(text), "container": text, "at": 3_590 } });
    explained(text, more)
}

pub(crate) fn unplaced(text: &str) -> Value {
    let closest = json!({ "containerInstanceArn": "1", "lacks": [{ "name": "ATTRIBUTE", "values": [text] }] });
    let placement =
        json!({ "instances": 2, "filtered": [{ "reason": "ATTRIBUTE", "instances": 2 }], "closest": closest });
    json!({ "steady": false, "waits": [{ "kind": "PLACEMENT", "tasks": 1, "until": 3_660, "placement": placement }] })
}

fn component(text: &str) -> Component {
    let [name, status, problem, task] = [text; 4].map(str::to_owned);
    let (facts, region) = (vec![("Endpoint", text.to_owned())], "us-east-1".to_owned());
    Component {
        kind: "Database",
        region,
        name,
        condition: Condition::Failing,
        status,
        problem,
        facts,
        task,
        ..Component::default()
    }
}

fn charts(text: &str) -> Charts {
    let charts = vec![Chart {
        title: "CPU",
        unit: " %",
        values: vec![Some(0.0), Some(50.0), None, Some(2.55)],
        latest: Some(2.55),
    }];
    Charts {
        from: 0,
        until: NOW,
        charts,
        marks: vec![Mark { at: NOW / 2, is_deployment: true, text: text.to_owned() }],
    }
}

fn now(text: &str) -> Now {
    let (cluster, status) = ("default".to_owned(), Status(Condition::Failing, "failing".to_owned()));
    let tile = |callees| Tile {
        name: text.to_owned(),
        summary: text.to_owned(),
        status: status.clone(),
        traffic: Some([12.0, 0.0]),
        callees,
        ..Tile::default()
    };
    let tiles = [vec![1], vec![], vec![]].map(tile).into();
    Now {
        now: timestamp(NOW),
        region: "us-east-1".to_owned(),
        clusters: vec![cluster.clone(), text.to_owned()],
        explained: vec![failing(text)],
        services: vec![Brief {
            cluster,
            name: text.to_owned(),
            status,
            images: text.to_owned(),
            desired: 3,
            running: 3,
            ..Brief::default()
        }],
        matching: 4,
        all_services: 4,
        findings: failing(text).findings,
        applications: vec![Application { name: text.to_owned(), tiles, ..Application::default() }],
        failures: vec![(failing(text).last_failure.unwrap(), 2)],
        ..Now::default()
    }
}

fn history(text: &str) -> History {
    let deployment = |number, obstacle| Deployment {
        number,
        definition: format!("{text}:{number}"),
        status: Status(Condition::Idle, "succeeded".to_owned()),
        obstacle,
        ..Deployment::default()
    };
    let current = Deployment {
        is_current: true,
        status: Status(Condition::Changing, "in progress".to_owned()),
        differences: Some(between(&json!({ "image": "before" }), &json!({ "image": text }))),
        ..deployment(4, Some(Obstacle::Unavailable))
    };
    let deployments = vec![
        current,
        Deployment { differences: Some(Vec::new()), reason: Some(text.to_owned()), ..deployment(3, None) },
        deployment(2, Some(Obstacle::Deregistered)),
        Deployment { is_first: true, duration_ms: Some(8_000), ..deployment(1, None) },
    ];
    History { deployments, all_deployments: 4 }
}

fn links(text: &str) -> Links {
    let callers = Neighbours { shown: vec![Tile { kind: "Queue", name: text.to_owned(), ..Tile::default() }], all: 2 };
    Links { callers, ..Links::default() }
}

fn search(text: &str) -> Search {
    let region = "us-east-1".to_owned();
    let group = |writers| LogGroup {
        region: region.clone(),
        name: text.repeat(writers),
        functions: vec![text.to_owned(); writers],
    };
    let groups = vec![group(1), group(2)];
    Search { region, clusters: Vec::new(), tasks: vec![message(task(text))], groups, is_partial: true }
}

fn service(text: &str) -> Service {
    let square = |phase, is_old| Square { phase, is_old };
    let kinds = vec![(square(Phase::Running, true), 2), (square(Phase::Starting, false), 1)];
    let group = |weight| Group {
        arn: "targetgroup/blue/1".to_owned(),
        weight,
        targets: Targets { all: 2, healthy: 1, complaint: text.to_owned() },
    };
    let route = Route {
        balancer: message(json!({ "DNSName": "127.31.0.1", "LoadBalancerName": text })),
        listener: message(json!({ "Protocol": "HTTP", "Port": 8_080 })),
        rule: message(json!({ "Conditions": [{ "Field": "path-pattern", "Values": [format!("/{text}")] }] })),
        groups: vec![group(9), group(1)],
    };
    let local_override = message(json!({ "image": text, "command": ["private"], "environment": { text: "private" },
        "mounts": [{ "source": "/private", "target": text }] }));
    Service {
        explained: failing(text),
        squares: Squares { kinds, tasks: vec![TASK.to_owned(); 3], bounds: Some((2, 4)) },
        routes: vec![route],
        nearby_failures: vec![finding(text, "WOULD_FAIL_ON_AWS")],
        charts: charts(text),
        images: text.to_owned(),
        tasks: vec![(message(task(text)), None)],
        all_tasks: 4,
        events: vec![message(
            json!({ "id": "1", "createdAt": 3_590, "message": format!("(service web) said {text}") }),
        )],
        history: history(text),
        worked_before: Some((1, format!("{text}:1"))),
        overrides: [(text.to_owned(), local_override)].into(),
        links: links(text),
        tags: message(json!([{ "key": text, "value": text }])),
    }
}

fn events(text: &str) -> Events {
    let bar = |state, from, to| Bar { definition: text.to_owned(), state, from: NOW - from, to };
    let bars = vec![
        bar(DeploymentRolloutState::InProgress, 30_000, None),
        bar(DeploymentRolloutState::Completed, 90_000, Some(NOW - 80_000)),
    ];
    let (cluster, service) = (text.to_owned(), text.to_owned());
    Events {
        now: NOW,
        lanes: vec![Lane {
            region: String::new(),
            cluster: cluster.clone(),
            service: service.clone(),
            bars,
            marks: vec![NOW - 10_000],
            failures: vec![NOW - 5_000],
        }],
        events: vec![Event { id: 1, at: NOW - 10_000, cluster, service, message: text.to_owned(), ..Event::default() }],
        ..Events::default()
    }
}

fn fleet(text: &str) -> Fleet {
    let (cpu, memory) = (Room { all: 4_096, reserved: 1_024 }, Room { all: 8_192, reserved: 0 });
    let (id, cluster, status) = ("1".to_owned(), text.to_owned(), "ACTIVE".to_owned());
    let machines = vec![Machine {
        id,
        cluster,
        status,
        tasks: 2,
        cpu,
        memory,
        managed_by: Some(text.to_owned()),
        instance_type: Some(text.to_owned()),
        daemons: vec![DaemonTask { daemon: text.to_owned(), arn: TASK.to_owned(), status: "RUNNING".to_owned() }],
        ..Machine::default()
    }];
    Fleet {
        zone_names: vec![text.to_owned()],
        zones: vec![Zone { name: text.to_owned(), machines, all_machines: 1, cpu, memory }],
        machines: 1,
        services: vec![explained(text, unplaced(text))],
        ..Fleet::default()
    }
}

/// A request, and a failed call that it has made.
pub(crate) fn spans(text: &str) -> Vec<Span> {
    let root = Span {
        trace_id: "5759e988bd862e3fe1be46a994272793".to_owned(),
        span_id: "a".to_owned(),
        service: text.to_owned(),
        name: text.to_owned(),
        end_micros: 40_000,
        attributes: [(text.to_owned(), json!(text).to_string())].into(),
        ..Span::default()
    };
    let call = Span {
        span_id: "b".to_owned(),
        parent_id: "a".to_owned(),
        start_micros: 10_000,
        has_failed: true,
        ..root.clone()
    };
    vec![call, root]
}

/// A failed build, a running build, an outdated task and a held delivery.
pub(crate) fn activities(text: &str) -> LocalActivities {
    let build = |status: LocalBuildStatus| LocalBuild {
        image: text.to_owned(),
        status: status.into(),
        lines: vec![text.to_owned()],
        ..LocalBuild::default()
    };
    let activity = LocalActivity {
        project: text.to_owned(),
        builds: vec![build(LocalBuildStatus::Failed), build(LocalBuildStatus::Running)],
        outdated_task_arns: vec!["runs".to_owned(), "has-stopped".to_owned()],
        age_ms: 0,
    };
    let held = HeldTraffic { host: text.to_owned(), sender: text.to_owned(), projects: vec![text.to_owned()] };
    LocalActivities { activities: vec![activity], held: vec![held] }
}

pub(crate) fn mail(text: &str) -> drydock_dashboard::screens::mail::Message {
    use drydock_dashboard::screens::mail::{Brief, Message};

    let own = || text.to_owned();
    let brief = Brief { id: own(), from: own(), to: vec![own()], subject: own(), ..Brief::default() };
    Message { brief, text: Some(own()), html: Some(own()), attachments: vec![(own(), 1)], ..Message::default() }
}

/// The page of a screen, filtered by the text, with a line of it in each log.
pub(crate) fn page(screen: Screen, text: &str) -> Page {
    page_in("", screen, text)
}

pub(crate) fn page_in(region: &str, screen: Screen, text: &str) -> Page {
    let view = match screen {
        Screen::Now => View::Now(Box::new(now(text))),
        Screen::Service => View::Service(Box::new(service(text))),
        Screen::Task => View::Task(Box::new(Task {
            explained: message(
                json!({ "now": 3_600, "task": task(text), "ending": { "decider": "ESSENTIAL_CONTAINER" } }),
            ),
            service: Some(text.to_owned()),
            has_failed: true,
            stop_cause: None,
            tags: message(json!([{ "key": text, "value": text }])),
        })),
        Screen::Logs => View::Logs(Box::new(Stream {
            tasks: vec![message(task(text))],
            all_tasks: 1,
            revisions: vec![text.to_owned()],
            deployments: vec![("2".to_owned(), text.to_owned())],
        })),
        Screen::Mail => View::Mail(Box::new(mail(text))),
        Screen::Search => View::Search(Box::new(search(text))),
        Screen::Events => View::Events(Box::new(events(text))),
        Screen::Resources(category) => {
            let shown = vec![Resource {
                component: component(text),
                links: links(text),
                charts: charts(text),
                ..Resource::default()
            }];
            View::Resources(Box::new(Resources { category, shown, matching: 1 }))
        }
        Screen::Fleet => View::Fleet(Box::new(fleet(text))),
        Screen::Builds => View::Builds,
        Screen::Traces => View::Trace(Box::new(Trace { spans: spans(text), is_cut: true, search: search(text) })),
    };
    let address =
        Address { region: region.to_owned(), service: text.to_owned(), text: text.to_owned(), ..Address::of(screen) };
    let controllers = json!([{ "name": text, "role": "LEADER", "reachable": true, "apiAddress": "127.0.0.1:7400" }]);
    let mut beside = Beside { status: message(json!({ "controllers": controllers })), ..Beside::default() };
    if screen == Screen::Builds {
        beside.local = activities(text);
    }
    for mut reading in beside.logs.readings(view.wishes(&address)) {
        let time = Some(timestamp(NOW - 12_000));
        reading.push(LogLine {
            container: text.to_owned(),
            time,
            stream: "stderr".to_owned(),
            message: text.to_owned(),
        });
        beside.logs.take(reading);
    }
    Page::of(&address, &view, &beside)
}
