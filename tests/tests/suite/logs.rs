//! CloudWatch Logs: what containers with the log driver `awslogs` write is there for AWS's clients, once and in order, also
//! after their agent was killed and their containers are gone.

use std::collections::BTreeSet;
use std::process::Command;

use anyhow::{Context as _, Result, ensure};
use drydock_tests::aws_port::{call, call_logs};
use drydock_tests::cluster::{Cluster, Options};
use drydock_tests::docker::{Engine, IMAGE};
use drydock_tests::ecs_client::{Ecs, SETTLE_MAX};
use drydock_tests::process::{Process, Run};
use drydock_tests::{wait, workspace};
use serde_json::{Value, json};

use crate::exec;

pub(crate) const GROUP: &str = "/ecs/web";

pub(crate) fn definition(family: &str, options: &Value, container: &Value) -> Value {
    let mut all = json!({ "awslogs-group": GROUP, "awslogs-region": "us-east-1", "awslogs-stream-prefix": "ecs" });
    let mut main = json!({ "name": "main", "image": "busybox", "memory": 32, "stopTimeout": 2 });
    all.as_object_mut().unwrap().extend(options.as_object().unwrap().clone());
    main["logConfiguration"] = json!({ "logDriver": "awslogs", "options": all });
    main.as_object_mut().unwrap().extend(container.as_object().unwrap().clone());
    json!({ "family": family, "networkMode": "bridge", "containerDefinitions": [main] })
}

pub(crate) fn logs(address: &str, operation: &str, body: &Value) -> Result<Value> {
    let answer = call_logs(address, operation, body)?;
    ensure!(answer.status == 200, "{operation} {body}: {} {}", answer.status, answer.body);
    if answer.body.is_empty() { Ok(Value::Null) } else { answer.json() }
}

/// All messages of a stream, from page to page.
fn messages(address: &str, stream: &str, limit: u32) -> Result<Vec<String>> {
    let mut request = json!({ "logGroupName": GROUP, "logStreamName": stream, "startFromHead": true, "limit": limit });
    let mut all = Vec::new();
    loop {
        let page = logs(address, "GetLogEvents", &request)?;
        let events = page["events"].as_array().context("events")?;
        all.extend(events.iter().filter_map(|event| event["message"].as_str()).map(str::to_owned));
        // At the end the token is the same again.
        if page["nextForwardToken"] == request["nextToken"] {
            return Ok(all);
        }
        request["nextToken"] = page["nextForwardToken"].clone();
    }
}

fn aws(program: &str, address: &str, arguments: &[&str]) -> Command {
    let mut command = Command::new(program);
    command.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default()).env("HOME", "/nonexistent");
    command.env("AWS_ENDPOINT_URL", format!("http://{address}")).env("AWS_DEFAULT_REGION", "us-east-1");
    command.env("AWS_ACCESS_KEY_ID", "any").env("AWS_SECRET_ACCESS_KEY", "any").env("AWS_PAGER", "");
    command.args(["--endpoint-url", &format!("http://{address}")]).args(arguments);
    command
}

/// The numbers of `main: line N`, as the simulated runtime writes them: all, once, in order.
fn numbered(messages: &[String]) -> Result<usize> {
    let numbers: Vec<usize> =
        messages.iter().filter_map(|message| message.strip_prefix("main: line ")?.parse().ok()).collect();
    let expected: Vec<usize> = (1..=numbers.len()).collect();
    ensure!(numbers == expected, "lines are lost, doubled or out of order: {numbers:?}");
    Ok(numbers.len())
}

// rule: 2.6/awslogs-delivery
#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs aws, aws2, boto3"]
async fn simulated_containers_are_in_cloudwatch_logs() -> Result<()> {
    let mut cluster = Cluster::start(Options { controllers: 3, instances: 2, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    // One that doesn't lead answers as well.
    let leader = cluster.leader().await?;
    let address = cluster.controllers[(leader + 1) % 3].aws_address.clone();
    let talks = json!({ "dockerLabels": { "drydock.sim/log-every-ms": "50" } });

    ecs.register(&definition("web", &json!({}), &talks)).await?;
    let lost = ecs.run("web", 1).await?[0].task_arn().to_owned();
    let stopped = ecs.reaches(&lost, "STOPPED").await?;
    let why = stopped.containers[0].reason();
    ensure!(why.contains("ResourceNotFoundException: The specified log group does not exist."), "{why}");

    logs(&address, "CreateLogGroup", &json!({ "logGroupName": GROUP }))?;
    let tasks = ecs.run("web", 2).await?;
    let arn = tasks[0].task_arn().to_owned();
    ecs.reaches(&arn, "RUNNING").await?;
    let stream = format!("ecs/main/{}", arn.rsplit('/').next().context("an id")?);
    let grows = async |cluster: &Cluster, beyond: usize| {
        let mut count = 0;
        wait::holds("lines come", SETTLE_MAX, async || {
            ensure!(cluster.agents.len() == 2);
            count = numbered(&messages(&address, &stream, 7)?)?;
            ensure!(count > beyond, "{count} lines");
            Ok(())
        })
        .await?;
        anyhow::Ok(count)
    };
    let before = grows(&cluster, 5).await?;

    for agent in &mut cluster.agents {
        agent.kill()?;
    }
    cluster.start_all()?;
    cluster.ready().await?;
    grows(&cluster, before + 20).await?;

    let described =
        logs(&address, "DescribeLogStreams", &json!({ "logGroupName": GROUP, "orderBy": "LastEventTime" }))?;
    let streams = described["logStreams"].as_array().context("streams")?;
    // Whatever a stream has, AWS tells no bytes of it.
    let is_told = |stream: &Value| stream["lastEventTimestamp"].is_u64() && stream["storedBytes"] == 0;
    ensure!(streams.len() == 2 && streams.iter().all(is_told), "{described}");

    // Both tasks, by time, from page to page.
    let mut request = json!({ "logGroupName": GROUP, "filterPattern": "line -5", "limit": 9 });
    let (mut seen, mut last, mut pages) = (BTreeSet::new(), 0, 0);
    while pages < 5 {
        let page = logs(&address, "FilterLogEvents", &request)?;
        for event in page["events"].as_array().context("events")? {
            let at = event["timestamp"].as_u64().context("a time")?;
            ensure!(at >= last, "out of order: {event}");
            last = at;
            ensure!(seen.insert(event["eventId"].to_string()), "twice: {event}");
            ensure!(!event["message"].as_str().unwrap_or_default().contains('5'), "{event}");
        }
        request["nextToken"] = page["nextToken"].clone();
        pages += 1;
    }
    assert_eq!(seen.len(), 45);

    let script = workspace::root().join("tests/clients/logs.py");
    let ran = Run::of(Command::new("python3").arg(script).arg(format!("http://{address}")).arg(GROUP))?;
    ensure!(ran.ok()?.contains("fine"), "boto3");
    puts_events(&address)?;
    tails(&cluster, &address).await?;
    cluster.finish().await
}

// rule: 2.5/exec-logging
#[tokio::test(flavor = "multi_thread")]
#[ignore = "full"]
async fn what_commands_say_is_logged_where_the_cluster_says() -> Result<()> {
    let mut cluster = Cluster::start(Options { instances: 1, ..Options::default() }).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let leader = cluster.leader().await?;
    let address = cluster.controllers[(leader + 1) % 3].aws_address.clone();
    for group in [GROUP, "/exec"] {
        logs(&address, "CreateLogGroup", &json!({ "logGroupName": group }))?;
    }
    ecs.register(&definition("web", &json!({}), &json!({}))).await?;
    let task = exec::task(&ecs, "web", true).await?;
    let says = |text: &str| {
        let command = format!("echo {text}; echo that was it");
        Run::of(&mut exec::exec(&cluster, leader, &[&task, "--", "sh", "-c", &command])).map(drop)
    };
    let log = |logging: &str| json!({ "executeCommandConfiguration": { "logging": logging } });
    let mut elsewhere = log("OVERRIDE");
    elsewhere["executeCommandConfiguration"]["logConfiguration"] = json!({ "cloudWatchLogGroupName": "/exec" });
    says("one")?;
    for (configuration, text) in [(log("NONE"), "two"), (elsewhere, "three"), (log("DEFAULT"), "four")] {
        let answer = call(&address, "UpdateCluster", &json!({ "cluster": "default", "configuration": configuration }))?;
        ensure!(answer.status == 200, "{}", answer.body);
        says(text)?;
    }
    for (group, texts) in [(GROUP, vec!["one", "four"]), ("/exec", vec!["three"])] {
        let request = json!({ "logGroupName": group, "logStreamNamePrefix": "ecs-execute-command-" });
        wait::holds("what was said is logged", SETTLE_MAX, async || {
            let found = logs(&address, "FilterLogEvents", &request)?;
            let events = found["events"].as_array().context("events")?;
            let messages: Vec<_> = events.iter().filter_map(|event| event["message"].as_str()).collect();
            let expected: Vec<_> = texts.iter().flat_map(|text| [*text, "that was it"]).collect();
            ensure!(messages == expected, "{messages:?}");
            Ok(())
        })
        .await?;
    }
    cluster.finish().await
}

/// An application's own events rest with an agent, too.
fn puts_events(address: &str) -> Result<()> {
    logs(address, "CreateLogStream", &json!({ "logGroupName": GROUP, "logStreamName": "own" }))?;
    let now = u64::try_from(std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH)?.as_millis())?;
    // As large as an event may be.
    let large = "x".repeat(1024 * 1024 - 26);
    for text in ["one", "two", &large] {
        let events = json!([{ "timestamp": now, "message": text }]);
        logs(address, "PutLogEvents", &json!({ "logGroupName": GROUP, "logStreamName": "own", "logEvents": events }))?;
    }
    assert!(messages(address, "own", 1)? == ["one", "two", &large]);
    // The end of a search belongs to it, that of a page doesn't.
    for (operation, end, count) in [
        ("FilterLogEvents", now, 2),
        ("FilterLogEvents", now - 1, 0),
        ("GetLogEvents", now, 0),
        ("GetLogEvents", now + 1, 2),
    ] {
        let mut request = json!({ "logGroupName": GROUP, "endTime": end, "limit": 2, "startFromHead": true });
        request[if operation == "GetLogEvents" { "logStreamName" } else { "logStreamNamePrefix" }] = json!("own");
        let found = logs(address, operation, &request)?;
        assert_eq!(found["events"].as_array().map(Vec::len), Some(count), "{operation} up to {end}, now {now}");
    }
    let request = json!({ "logGroupName": GROUP, "logStreamNames": ["own"], "startFromHead": false, "limit": 1 });
    assert!(
        logs(address, "FilterLogEvents", &request)?["events"][0]["message"] == json!(large),
        "the newest comes first"
    );
    logs(address, "DeleteLogStream", &json!({ "logGroupName": GROUP, "logStreamName": "own" }))?;
    let gone = call_logs(address, "GetLogEvents", &json!({ "logGroupName": GROUP, "logStreamName": "own" }))?;
    ensure!(gone.status == 400 && gone.body.contains("ResourceNotFoundException"), "{gone:?}");
    Ok(())
}

/// `aws logs tail --follow` shows what comes. Only version 2 of the AWS CLI has it.
async fn tails(cluster: &Cluster, address: &str) -> Result<()> {
    let command = aws(
        &drydock_tests::provided("DRYDOCK_TEST_AWS2")?,
        address,
        &["logs", "tail", GROUP, "--follow", "--since", "1s", "--format", "short"],
    );
    let follower = Process::start("tail", command, &cluster.folder().join("tail.log"))?;
    wait::holds("aws logs tail --follow goes on", SETTLE_MAX, async || {
        let lines = follower.output().lines().filter(|line| line.contains("main: line")).count();
        // More than the first answer had.
        ensure!(lines > 100, "{lines} lines");
        Ok(())
    })
    .await?;
    follower.kill()
}

// rule: 2.6/awslogs-delivery
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs aws, docker"]
async fn lines_of_real_containers_outlive_their_agent_and_themselves() -> Result<()> {
    let engine = Engine::reach()?;
    engine.need_image()?;
    let options = Options { controllers: 1, instances: 1, runtime: "docker", ..Options::default() };
    let mut cluster = Cluster::start(options).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let address = cluster.controllers[0].aws_address.clone();
    // 3,000 lines while the agent is killed and comes back, one of them longer than Docker's pieces, then a trace.
    let script = "i=0; while [ $i -lt 3000 ]; do i=$((i+1)); echo \"main: line $i\"; [ $((i % 100)) = 0 ] && sleep 0.1; done; \
                  printf 'long %070000d\\n' 7; echo last >&2";
    let container = json!({ "image": IMAGE, "command": ["sh", "-c", script] });
    ecs.register(&definition("job", &json!({ "awslogs-create-group": "true" }), &container)).await?;
    let arn = ecs.run("job", 1).await?[0].task_arn().to_owned();
    let stream = format!("ecs/main/{}", arn.rsplit('/').next().context("an id")?);
    for _ in 0..2 {
        let before = messages(&address, &stream, 10_000).map_or(0, |all| all.len());
        wait::holds("some lines are there", SETTLE_MAX, async || {
            let all = messages(&address, &stream, 10_000)?;
            // On a slow machine the container may be through before its agent is back.
            ensure!(all.len() > before || all.len() == 3_002, "{} lines", all.len());
            Ok(())
        })
        .await?;
        cluster.agents[0].kill()?;
        cluster.agents[0].start()?;
        cluster.ready().await?;
    }
    let stopped = ecs.reaches(&arn, "STOPPED").await?;
    assert_eq!(stopped.containers[0].exit_code, Some(0));
    let whole = |all: &[String]| {
        ensure!(numbered(all)? == 3_000, "{} lines", all.len());
        // Docker takes the two outputs apart: which of these two is first isn't said.
        let others = all.iter().filter(|message| !message.starts_with("main: line ")).map(String::len);
        let others: Vec<usize> = others.collect::<BTreeSet<_>>().into_iter().collect();
        ensure!(all.len() == 3_002 && others == [4, 70_005], "{others:?}");
        Ok(())
    };
    wait::holds("all lines are there", SETTLE_MAX, async || whole(&messages(&address, &stream, 1_000)?)).await?;

    for container in engine.containers(&[format!("com.amazonaws.ecs.task-arn={arn}")])? {
        engine.remove(container["Id"].as_str().unwrap_or_default())?;
    }
    whole(&messages(&address, &stream, 10_000)?)?;
    wait::holds("`drydock logs` shows them, too", SETTLE_MAX, async || {
        let ran = cluster.command(&["logs", &arn, "--container", "main"])?;
        whole(&ran.stdout.lines().map(str::to_owned).collect::<Vec<_>>())
    })
    .await?;
    let run =
        Run::of(&mut aws("aws", &address, &["logs", "describe-log-groups", "--query", "logGroups[].logGroupName"]))?;
    ensure!(run.ok()?.contains(GROUP), "aws logs describe-log-groups");
    cluster.finish().await
}

/// The log router is played by the test, which listens where the router's socket would be.
// rule: 2.6/firelens-router
#[tokio::test(flavor = "multi_thread")]
#[ignore = "full; needs docker"]
async fn a_log_router_hears_what_the_others_write() -> Result<()> {
    let engine = Engine::reach()?;
    engine.need_image()?;
    let options = Options { controllers: 1, instances: 1, runtime: "docker", ..Options::default() };
    let cluster = Cluster::start(options).await?;
    let ecs = Ecs { apis: cluster.apis()? };
    let container = |name: &str, command: &str| json!({ "name": name, "image": IMAGE, "memory": 32, "stopTimeout": 2, "command": ["sh", "-c", command] });
    let mut app = container("app", "echo hello router; while true; do sleep 1; done");
    app["logConfiguration"] = json!({ "logDriver": "awsfirelens", "options": { "Name": "stdout" } });
    let mut router = container("router", "cat /fluent-bit/etc/fluent-bit.conf; while true; do sleep 1; done");
    router["firelensConfiguration"] = json!({ "type": "fluentbit" });
    ecs.register(&json!({ "family": "routed", "networkMode": "bridge", "containerDefinitions": [app, router] }))
        .await?;
    let arn = ecs.run("routed", 1).await?[0].task_arn().to_owned();
    ecs.reaches(&arn, "RUNNING").await?;
    let id = arn.rsplit('/').next().context("an id")?;
    let socket = cluster.agents[0].data_dir.join("firelens").join(&id[..16]).join("s/fluent.sock");
    let listener = std::os::unix::net::UnixListener::bind(&socket).with_context(|| socket.display().to_string())?;
    listener.set_nonblocking(true)?;
    let mut heard = Vec::new();
    wait::holds("the router hears of it", SETTLE_MAX, async || {
        use std::io::Read as _;
        let (mut connection, _) = listener.accept()?;
        connection.set_read_timeout(Some(std::time::Duration::from_secs(5)))?;
        let mut part = [0; 4_096];
        let length = connection.read(&mut part)?;
        heard.extend_from_slice(part.get(..length).unwrap_or_default());
        let text = String::from_utf8_lossy(&heard);
        ensure!(text.contains(&format!("app-firelens-{id}")) && text.contains("hello router"), "{text}");
        Ok(())
    })
    .await?;
    crate::says(&cluster, &["logs", &arn, "--container", "router"], &["Match app-firelens*", "ecs_task_arn"]).await?;
    ecs.stop(&arn, "done").await?;
    ecs.reaches(&arn, "STOPPED").await?;
    cluster.finish().await?;
    for container in engine.containers(&[format!("com.amazonaws.ecs.task-arn={arn}")])? {
        engine.remove(container["Id"].as_str().unwrap_or_default())?;
    }
    Ok(())
}
