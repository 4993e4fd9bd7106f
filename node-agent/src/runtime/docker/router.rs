//! The configuration of FireLens' log router, as text, with what ECS's agent refuses of it: pure.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use drydock_engine::{RuntimeError, TaskSpec};
use drydock_proto::ecs::{
    ContainerDefinition, FirelensConfiguration, FirelensConfigurationType, LaunchType, LogDriver, NetworkMode,
};

use super::initialization;
use super::variables::BUNDLE;

/// Where routers listen, beside the socket.
pub(crate) const PORT: u16 = 24_224;
/// Where Fluent Bit listens for its own health check, as AWS publishes it, and the tag of what it hears there.
const HEALTH_PORT: u16 = 8_877;
const HEALTH_TAG: &str = "firelens-healthcheck";
/// An option of the log configuration for Docker's driver, and not for the router.
pub(crate) const BUFFER_LIMIT: &str = "log-driver-buffer-limit";
/// Options of which lines the router keeps; it needs no output for them.
const PATTERNS: [&str; 2] = ["include-pattern", "exclude-pattern"];
/// MB that Fluent Bit keeps of what it can't send on, where the router has no memory of its own.
const BUFFER_MB: i32 = 25;
/// What the router's options say of a configuration file that is to be included: where it is, and which.
const FILE_TYPE: &str = "config-file-type";
const FILE: &str = "config-file-value";

/// Whether a container writes to the log router.
pub(crate) fn is_routed(container: &ContainerDefinition) -> bool {
    container.log_configuration.as_ref().is_some_and(|log| log.log_driver() == LogDriver::Awsfirelens)
}

/// The log router of a task.
pub(crate) fn router(task: &TaskSpec) -> Option<&ContainerDefinition> {
    task.containers.iter().find(|container| container.firelens_configuration.is_some())
}

/// Options without an output would be those of none: all that the container writes would be lost.
pub(crate) fn has_outputs(task: &TaskSpec, kind: FirelensConfigurationType) -> Result<(), RuntimeError> {
    let (output, kind) = match kind {
        FirelensConfigurationType::Fluentd => ("@type", "fluentd"),
        _ => ("Name", "fluentbit"),
    };
    let lacks = |options: &BTreeMap<String, String>| {
        !options.contains_key(output) && options.keys().any(|option| is_the_router_s(option))
    };
    match routed(task).find(|(_, options)| lacks(options)) {
        Some((name, _)) => Err(initialization(format!(
            "unable to generate the FireLens config file: unable to apply log options of container {name}: missing output key \
             {output}, which a router of type {kind} needs"
        ))),
        None => Ok(()),
    }
}

/// A configuration file that the router's own includes.
pub(crate) enum Included {
    Nothing,
    /// One of its image.
    Own(String),
    /// One that was fetched, with its place in the container.
    Fetched {
        text: String,
        target: &'static str,
    },
}

impl Included {
    pub(crate) fn of(firelens: &FirelensConfiguration) -> Result<Self, RuntimeError> {
        let Some(kind) = firelens.options.get(FILE_TYPE) else { return Ok(Self::Nothing) };
        let Some(value) = firelens.options.get(FILE).cloned() else {
            return Err(initialization(format!("option {FILE_TYPE} is specified but {FILE} is not specified")));
        };
        match kind.as_str() {
            "file" => Ok(Self::Own(value)),
            "s3" if value.starts_with("arn:") => {
                Err(initialization("unable to download the FireLens config file: it wasn't fetched"))
            }
            "s3" => Ok(Self::Fetched {
                text: value,
                target: match firelens.r#type() {
                    FirelensConfigurationType::Fluentd => "/fluentd/etc/external.conf",
                    _ => "/fluent-bit/etc/external.conf",
                },
            }),
            _ => Err(initialization(format!("invalid value {kind} is specified for option {FILE_TYPE}"))),
        }
    }

    fn path(&self) -> Option<&str> {
        match self {
            Self::Nothing => None,
            Self::Own(path) => Some(path),
            Self::Fetched { target, .. } => Some(target),
        }
    }
}

/// What each record tells of its task, unless the router's options say otherwise.
fn metadata(task: &TaskSpec, ec2_instance_id: Option<&str>) -> Vec<(&'static str, String)> {
    let options = router(task).and_then(|router| router.firelens_configuration.as_ref()).map(|one| &one.options);
    // What can't be read is a no, as it is for ECS's agent.
    let yes = ["1", "t", "T", "true", "True", "TRUE"];
    if options.and_then(|options| options.get("enable-ecs-log-metadata")).is_some_and(|value| !yes.contains(&&**value))
    {
        return Vec::new();
    }
    // On Fargate there is no instance that anybody sees.
    let instance = ec2_instance_id.filter(|_| task.assigned.launch_type() != LaunchType::Fargate);
    let of_task = [
        ("ecs_cluster", task.assigned.cluster.clone()),
        ("ecs_task_arn", task.task_arn().to_owned()),
        ("ecs_task_definition", format!("{}:{}", task.definition.family(), task.definition.revision())),
    ];
    instance.map(|id| ("ec2_instance_id", id.to_owned())).into_iter().chain(of_task).collect()
}

/// MB that Fluent Bit keeps in memory of what it can't send on: with no bound it would grow until it is killed.
fn buffer_mb(task: &TaskSpec) -> i32 {
    let memory = router(task).and_then(|router| router.memory_reservation.or(router.memory)).unwrap_or_default();
    Some(memory / 2).filter(|half| *half > 0).unwrap_or(BUFFER_MB)
}

/// The containers that write to the router, each with the router's options for it.
fn routed(task: &TaskSpec) -> impl Iterator<Item = (&str, &BTreeMap<String, String>)> {
    let containers = task.containers.iter().filter(|container| is_routed(container));
    containers.filter_map(|container| Some((container.name(), &container.log_configuration.as_ref()?.options)))
}

/// In the router's network, which other containers share in awsvpc mode. `None` where it has no network of its own: the ports
/// are the machine's then, and another task's router may have them.
pub(crate) fn listens_on(task: &TaskSpec) -> Option<&'static str> {
    match task.network_mode() {
        NetworkMode::Bridge => Some("0.0.0.0"),
        NetworkMode::Awsvpc => Some("127.0.0.1"),
        _ => None,
    }
}

pub(crate) fn fluent_bit(task: &TaskSpec, included: &Included, ec2_instance_id: Option<&str>) -> String {
    let mut out = format!(
        "[INPUT]\n    Name forward\n    unix_path /var/run/fluent.sock\n    Mem_Buf_Limit {}MB\n\n",
        buffer_mb(task)
    );
    let listens_on = listens_on(task);
    if let Some(address) = listens_on {
        let _ = write!(
            out,
            "[INPUT]\n    Name forward\n    Listen {address}\n    Port {PORT}\n\n[INPUT]\n    Name tcp\n    Tag {HEALTH_TAG}\n    \
             Listen 127.0.0.1\n    Port {HEALTH_PORT}\n\n"
        );
    }
    for (name, options) in routed(task) {
        for (option, rule) in PATTERNS.into_iter().zip(["Regex", "Exclude"]) {
            if let Some(pattern) = options.get(option) {
                let _ =
                    write!(out, "[FILTER]\n    Name grep\n    Match {name}-firelens*\n    {rule} log {pattern}\n\n");
            }
        }
    }
    let metadata = metadata(task, ec2_instance_id);
    if !metadata.is_empty() {
        out.push_str("[FILTER]\n    Name record_modifier\n    Match *\n");
        for (key, value) in metadata {
            let _ = writeln!(out, "    Record {key} {value}");
        }
        out.push('\n');
    }
    if let Some(file) = included.path() {
        let _ = write!(out, "@INCLUDE {file}\n\n");
    }
    if listens_on.is_some() {
        let _ = write!(out, "[OUTPUT]\n    Name null\n    Match {HEALTH_TAG}\n\n");
    }
    for (name, options) in routed(task) {
        let Some(output) = options.get("Name") else { continue };
        let _ = write!(out, "[OUTPUT]\n    Name {output}\n    Match {name}-firelens*\n");
        for (key, value) in options.iter().filter(|(key, _)| is_the_router_s(key) && *key != "Name") {
            let _ = writeln!(out, "    {key} {value}");
        }
        // Some builds of Fluent Bit ignore the variables that name the cluster's authority.
        let is_search = ["es", "opensearch"].iter().any(|name| output.eq_ignore_ascii_case(name));
        if is_search
            && !task.assigned.root_certificate.is_empty()
            && !options.keys().any(|key| key.starts_with("tls.ca_"))
        {
            let _ = writeln!(out, "    tls.ca_file {BUNDLE}");
        }
        out.push('\n');
    }
    out
}

pub(crate) fn fluentd(task: &TaskSpec, included: &Included, ec2_instance_id: Option<&str>) -> String {
    let mut out = String::from("<source>\n    @type unix\n    path /var/run/fluent.sock\n</source>\n\n");
    if let Some(address) = listens_on(task) {
        let _ = write!(out, "<source>\n    @type forward\n    bind {address}\n    port {PORT}\n</source>\n\n");
    }
    for (name, options) in routed(task) {
        for (option, rule) in PATTERNS.into_iter().zip(["regexp", "exclude"]) {
            if let Some(pattern) = options.get(option) {
                let _ = write!(
                    out,
                    "<filter {name}-firelens**>\n    @type grep\n    <{rule}>\n        key log\n        pattern {pattern}\n    \
                     </{rule}>\n</filter>\n\n"
                );
            }
        }
    }
    let metadata = metadata(task, ec2_instance_id);
    if !metadata.is_empty() {
        out.push_str("<filter **>\n    @type record_transformer\n    <record>\n");
        for (key, value) in metadata {
            let _ = writeln!(out, "        {key} {value}");
        }
        out.push_str("    </record>\n</filter>\n\n");
    }
    if let Some(file) = included.path() {
        let _ = write!(out, "@include {file}\n\n");
    }
    for (name, options) in routed(task) {
        let Some(output) = options.get("@type") else { continue };
        let _ = write!(out, "<match {name}-firelens**>\n    @type {output}\n");
        for (key, value) in options.iter().filter(|(key, _)| is_the_router_s(key) && *key != "@type") {
            let _ = writeln!(out, "    {key} {value}");
        }
        out.push_str("</match>\n\n");
    }
    out
}

fn is_the_router_s(option: &str) -> bool {
    option != BUFFER_LIMIT && !PATTERNS.contains(&option)
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::sync::Arc;

    use drydock_engine::{Containers, TaskSpec};
    use drydock_proto::agent::AssignedTask;
    use expect_test::{Expect, expect};
    use serde_json::{Value, json};

    use super::{Included, fluent_bit, fluentd, has_outputs};

    fn task(kind: &str, options: &Value, app: &Value) -> TaskSpec {
        let definition = json!({"family": "web", "revision": 3, "containerDefinitions": [
            {"name": "router", "firelensConfiguration": {"type": kind, "options": options}},
            {"name": "app", "logConfiguration": {"logDriver": "awsfirelens", "options": app}},
        ]});
        let assigned =
            AssignedTask { task_arn: "arn:aws:ecs:r:0:task/c/abc".into(), cluster: "c".into(), ..Default::default() };
        TaskSpec::new(assigned, Arc::new(serde_json::from_value(definition).unwrap()))
    }

    fn included(task: &TaskSpec) -> Result<Included, String> {
        Included::of(task.containers[0].firelens_configuration.as_ref().unwrap()).map_err(|error| error.message)
    }

    fn check(text: &str, expected: &Expect) {
        expected.assert_eq(text);
    }

    #[test]
    fn an_output_to_a_search_domain_gets_the_clusters_authority_unless_it_has_its_own() {
        for (options, root, expected) in [
            (json!({"Name": "opensearch"}), "root", true),
            (json!({"Name": "es"}), "root", true),
            (json!({"Name": "opensearch"}), "", false),
            (json!({"Name": "opensearch", "tls.ca_path": "/own"}), "root", false),
            (json!({"Name": "http"}), "root", false),
        ] {
            let mut task = task("fluentbit", &json!({}), &options);
            task.assigned.root_certificate = root.into();
            assert_eq!(
                fluent_bit(&task, &included(&task).unwrap(), None).contains("tls.ca_file"),
                expected,
                "{options}"
            );
        }
    }

    // rule: 2.6/firelens-router
    #[test]
    fn the_router_finds_its_configuration() {
        let app = json!({"Name": "http", "Host": "h", "exclude-pattern": "^debug", "log-driver-buffer-limit": "100"});
        let bit = task("fluentbit", &json!({"config-file-type": "file", "config-file-value": "/extra.conf"}), &app);
        check(
            &fluent_bit(&bit, &included(&bit).unwrap(), Some("i-1")),
            &expect![[r#"
                [INPUT]
                    Name forward
                    unix_path /var/run/fluent.sock
                    Mem_Buf_Limit 25MB

                [INPUT]
                    Name forward
                    Listen 0.0.0.0
                    Port 24224

                [INPUT]
                    Name tcp
                    Tag firelens-healthcheck
                    Listen 127.0.0.1
                    Port 8877

                [FILTER]
                    Name grep
                    Match app-firelens*
                    Exclude log ^debug

                [FILTER]
                    Name record_modifier
                    Match *
                    Record ec2_instance_id i-1
                    Record ecs_cluster c
                    Record ecs_task_arn arn:aws:ecs:r:0:task/c/abc
                    Record ecs_task_definition web:3

                @INCLUDE /extra.conf

                [OUTPUT]
                    Name null
                    Match firelens-healthcheck

                [OUTPUT]
                    Name http
                    Match app-firelens*
                    Host h

            "#]],
        );
        let d = task("fluentd", &json!({"enable-ecs-log-metadata": "false"}), &json!({"@type": "stdout"}));
        check(
            &fluentd(&d, &Included::Nothing, Some("i-1")),
            &expect![[r#"
                <source>
                    @type unix
                    path /var/run/fluent.sock
                </source>

                <source>
                    @type forward
                    bind 0.0.0.0
                    port 24224
                </source>

                <match app-firelens**>
                    @type stdout
                </match>

            "#]],
        );
    }

    /// The router listens on the machine's own ports in host mode: two tasks would fight over them.
    #[test]
    fn a_router_listens_where_its_task_has_a_network_of_its_own() {
        for (mode, kind, ports) in [
            ("awsvpc", "fluentbit", &["24224", "8877"][..]),
            ("bridge", "fluentd", &["24224"]),
            ("host", "fluentbit", &[]),
            ("host", "fluentd", &[]),
            ("none", "fluentbit", &[]),
        ] {
            let mut task = task(kind, &json!({}), &json!({}));
            let definition = serde_json::from_value(json!({ "networkMode": mode })).unwrap();
            task.definition = Arc::new(definition);
            let text = if kind == "fluentd" { fluentd } else { fluent_bit }(&task, &Included::Nothing, None);
            let port = |line: &str| Some(line.trim().to_lowercase().strip_prefix("port ")?.to_owned());
            assert_eq!(text.lines().filter_map(port).collect::<Vec<_>>(), ports, "{mode} {kind}");
            assert!(text.contains("/var/run/fluent.sock"), "{mode} {kind}");
            assert_eq!(super::listens_on(&task).is_some(), !ports.is_empty(), "what FLUENT_HOST says in {mode}");
        }
    }

    // rule: 2.6/firelens-buffer
    #[test]
    fn fluent_bit_keeps_half_of_its_memory() {
        for (memory, reservation, expected) in
            [(None, None, "25MB"), (Some(100), None, "50MB"), (Some(100), Some(64), "32MB"), (Some(1), None, "25MB")]
        {
            let mut task = task("fluentbit", &json!({}), &json!({}));
            let mut containers = task.containers.to_vec();
            (containers[0].memory, containers[0].memory_reservation) = (memory, reservation);
            task.containers = Containers::Merged(containers);
            let text = fluent_bit(&task, &Included::Nothing, None);
            let limits: Vec<_> = text.lines().filter_map(|line| line.trim().strip_prefix("Mem_Buf_Limit ")).collect();
            assert_eq!(limits, [expected], "{memory:?} {reservation:?}");
        }
    }

    // rule: 2.6/firelens-output
    #[test]
    fn options_need_an_output() {
        for (kind, options, refused) in [
            ("fluentbit", json!({"Name": "http", "Host": "h"}), None),
            ("fluentbit", json!({"name": "http", "Host": "h"}), Some("missing output key Name,")),
            ("fluentd", json!({"Name": "http"}), Some("missing output key @type,")),
            // The output is in the router's own configuration.
            ("fluentbit", json!({"exclude-pattern": "^debug", "log-driver-buffer-limit": "100"}), None),
            ("fluentd", json!({}), None),
        ] {
            let task = task(kind, &json!({}), &options);
            let firelens = task.containers[0].firelens_configuration.as_ref().unwrap();
            let found = has_outputs(&task, firelens.r#type()).map_err(|error| error.message);
            match refused {
                None => assert_eq!(found, Ok(()), "{kind} {options}"),
                Some(part) => assert!(found.as_ref().is_err_and(|error| error.contains(part)), "{options} {found:?}"),
            }
        }
    }

    #[test]
    fn options_of_the_router_mean_what_they_do_on_ecs() {
        let router = |options: &Value| task("fluentbit", options, &json!({}));
        for (value, is_told) in [("true", true), ("1", true), ("false", false), ("0", false), ("yes", false)] {
            let text = fluent_bit(&router(&json!({"enable-ecs-log-metadata": value})), &Included::Nothing, None);
            assert_eq!(text.contains("Record ecs_cluster c"), is_told, "{value}");
        }
        for (options, expected) in [
            (json!({"config-file-value": "/x"}), Ok(None)),
            (json!({"config-file-type": "file", "config-file-value": "/x"}), Ok(Some("/x"))),
            (
                json!({"config-file-type": "s3", "config-file-value": "[OUTPUT]"}),
                Ok(Some("/fluent-bit/etc/external.conf")),
            ),
            (json!({"config-file-type": "s3", "config-file-value": "arn:aws:s3:::b/x"}), Err("it wasn't fetched")),
            (json!({"config-file-type": "url", "config-file-value": "/x"}), Err("invalid value url")),
            (json!({"config-file-type": "file"}), Err("config-file-value is not specified")),
        ] {
            match (included(&router(&options)), expected) {
                (Ok(found), Ok(path)) => assert_eq!(found.path(), path, "{options}"),
                (Err(found), Err(part)) => assert!(found.contains(part), "{options}: {found}"),
                (found, expected) => panic!("{options}: {:?}, not {expected:?}", found.map(|_| ())),
            }
        }
    }
}
