//! What a task asks of its host: ports, volumes, the kernel, log drivers.

use super::{check, ec2, fargate};

// rule: 2.2/text-awsvpc-ports, 2.5/none-mode
#[test]
fn ports() {
    let port = |network: &str, mapping: &str| {
        format!("task {{\"networkMode\": {network}}}\napp {{\"portMappings\": [{mapping}]}}")
    };
    let must = "Invalid 'containerPort' setting for container 'app'.";
    let of_app = |text: &str| format!("Invalid setting for container 'app'. {text}");
    let range = "Invalid 'containerPortRange' setting for container 'app'.";
    let both = "Invalid port mapping for container 'app', cannot specify both single port and port range.";
    let twice = |port: &str| format!("{port} is used multiple times in task when networkMode=awsvpc.");
    check(
        ec2,
        &[
            (&port("null", r#"{"containerPort": 80, "hostPort": 8080}"#), "ok"),
            (&port(r#""awsvpc""#, r#"{"containerPort": 80, "hostPort": 80}"#), "ok"),
            (&port(r#""awsvpc""#, r#"{"containerPort": 80, "hostPort": 0}"#), "ok"),
            (
                &port(r#""awsvpc""#, r#"{"containerPort": 80, "hostPort": 8080}"#),
                "When networkMode=awsvpc, the host ports and container ports in port mappings must match.",
            ),
            (
                &port(r#""host""#, r#"{"containerPort": 80, "hostPort": 8080}"#),
                "When networkMode=host, the host ports and container ports in port mappings must match.",
            ),
            (&port(r#""none""#, r#"{"containerPort": 80}"#), "Port mappings are not supported when networkMode=none."),
            (&port("null", "{}"), must),
            (&port("null", r#"{"containerPort": 0}"#), must),
            (&port("null", r#"{"containerPort": 65536}"#), must),
            (
                &port("null", r#"{"containerPort": 1, "hostPort": -1}"#),
                &of_app("'hostPort' must be between 0 and 65535."),
            ),
            (
                &port("null", r#"{"containerPort": 1, "hostPort": 80}, {"containerPort": 2, "hostPort": 80}"#),
                "TCP host port '80' is mapped multiple times in task.",
            ),
            (
                &port(
                    "null",
                    r#"{"containerPort": 1, "hostPort": 80, "protocol": "udp"}, {"containerPort": 2, "hostPort": 80}"#,
                ),
                "ok",
            ),
            (&port("null", r#"{"containerPortRange": "100-200"}"#), "ok"),
            (&port("null", r#"{"containerPortRange": "200-100"}"#), range),
            (&port("null", r#"{"containerPortRange": "0-9"}"#), range),
            (&port("null", r#"{"containerPortRange": "+1-9"}"#), range),
            (&port(r#""host""#, r#"{"containerPortRange": "1-9"}"#), &of_app("'containerPortRange' needs…")),
            (&port("null", r#"{"containerPortRange": "1-9", "hostPort": 5}"#), both),
            (&port("null", r#"{"containerPortRange": "1-9", "containerPort": 5}"#), both),
            (
                &port(r#""awsvpc""#, r#"{"containerPortRange": "80-90"}, {"containerPortRange": "85-95"}"#),
                &twice("TCP container port '85'"),
            ),
            (
                &port(r#""awsvpc""#, r#"{"containerPort": 80}, {"containerPort": 80}"#),
                &twice("TCP container port '80'"),
            ),
            (
                &format!(
                    "{}\nalso {{\"portMappings\": [{{\"containerPort\": 53, \"protocol\": \"udp\"}}]}}",
                    port(r#""awsvpc""#, r#"{"containerPort": 53}, {"containerPort": 53, "protocol": "udp"}"#)
                ),
                &twice("UDP container port '53'"),
            ),
            (&port("null", r#"{"containerPort": 80}, {"containerPort": 80}"#), "ok"),
            (
                &port("null", r#"{"containerPortRange": "100-200"}, {"containerPort": 150}"#),
                &of_app("The port range 150-150 overlaps another port mapping."),
            ),
            (&port("null", r#"{"containerPortRange": "100-200"}, {"containerPort": 150, "protocol": "udp"}"#), "ok"),
            (
                &port("null", r#"{"containerPort": 80, "name": "http"}, {"containerPort": 81, "name": "http"}"#),
                "Duplicate port mapping name 'http'.",
            ),
            (
                &port(r#""awsvpc""#, r#"{"containerPort": 80, "name": "http"}, {"containerPort": 81, "name": "http"}"#),
                "When networkMode=awsvpc, port mapping name is already used",
            ),
            (&port("null", r#"{"containerPort": 80, "name": "HTTP"}"#), &of_app("The port mapping name 'HTTP' must…")),
        ],
    );
    check(
        ec2,
        &[
            (
                "task {\"networkMode\": \"awsvpc\"}\napp {\"extraHosts\": [{\"hostname\": \"h\", \"ipAddress\": \"10.0.0.1\"}]}",
                "Extra hosts are not supported on container when networkMode=awsvpc.",
            ),
            (
                "task {\"networkMode\": \"awsvpc\"}\napp {\"hostname\": \"h\"}",
                "hostname is not supported on container when networkMode=awsvpc.",
            ),
            (
                "task {\"networkMode\": \"awsvpc\"}\napp {\"disableNetworking\": true}",
                "Disable Networking is not supported on container when networkMode=awsvpc.",
            ),
            (r#"app {"disableNetworking": true}"#, "ok"),
            ("app {\"hostname\": \"h\", \"dnsServers\": [\"10.0.0.2\"]}", "ok"),
            ("task {\"networkMode\": \"awsvpc\"}\napp {\"hostname\": \"\"}", "ok"),
            (&port("null", r#"{"containerPort": 80, "name": ""}, {"containerPort": 81, "name": ""}"#), "ok"),
        ],
    );
}

// rule: 2.1/volume-host, 2.1/volume-docker, 2.1/volume-efs, 2.1/volume-fsx, 2.1/volume-s3, 2.1/volume-ebs, 2.1/volume-empty
#[test]
fn volumes() {
    let volume = |config: &str| format!(r#"task {{"volumes": [{{"name": "v", {config}}}]}}"#);
    check(
        ec2,
        &[
            (
                "task {\"volumes\": [{\"name\": \"v\"}]}\napp {\"mountPoints\": [{\"sourceVolume\": \"v\", \"containerPath\": \"/v\"}]}",
                "ok",
            ),
            (r#"app {"mountPoints": [{"sourceVolume": "v", "containerPath": "/v"}]}"#, "Unknown volume 'v'."),
            (r#"app {"mountPoints": [{"containerPath": "/v"}]}"#, "Unknown volume 'null'."),
            (r#"task {"volumes": [{"name": "v"}, {"name": "v"}]}"#, "Duplicate volume name 'v'."),
            (r#"task {"volumes": [{}]}"#, "Volume.name should not be null or empty."),
            (&volume(r#""host": {"sourcePath": ""}"#), "host.sourcePath should not be blank."),
            (
                &volume(r#""host": {"sourcePath": "/x"}, "efsVolumeConfiguration": {"fileSystemId": "fs-1"}"#),
                "The volume 'v' has more than one configuration.",
            ),
            (
                &volume(r#""efsVolumeConfiguration": {}"#),
                "efsVolumeConfiguration.fileSystemId should not be null or empty.",
            ),
            (
                &volume(
                    r#""efsVolumeConfiguration": {"fileSystemId": "fs-1", "authorizationConfig": {"iam": "ENABLED"}}"#,
                ),
                "EFS IAM authorization requires TransitEncryption to be enabled.",
            ),
            (&volume(r#""efsVolumeConfiguration": {"fileSystemId": "fs-1"}"#), "ok"),
            (
                &volume(r#""efsVolumeConfiguration": {"fileSystemId": "fs-1", "transitEncryptionPort": 2999}"#),
                "TransitEncryptionPort requires that TransitEncryption is enabled.",
            ),
            (&volume(r#""configuredAtLaunch": true"#), "Volumes [v] are not referenced by any of the containers"),
            (
                &format!(
                    "{}\napp {{\"mountPoints\": [{{\"sourceVolume\": \"v\", \"containerPath\": \"/v\"}}]}}",
                    volume(r#""configuredAtLaunch": true"#)
                ),
                "ok",
            ),
            (
                &volume(
                    r#""efsVolumeConfiguration": {"fileSystemId": "fs-1", "rootDirectory": "/x", "transitEncryption": "ENABLED", "authorizationConfig": {"accessPointId": "fsap-1"}}"#,
                ),
                "When using an EFS access point, the root directory must either be set to \"/\" or be omitted.",
            ),
            (
                &volume(r#""fsxWindowsFileServerVolumeConfiguration": {"fileSystemId": "fs-1", "rootDirectory": "d"}"#),
                "fsxWindowsFileServerVolumeConfiguration.authorizationConfig.credentialsParameter should not be null…",
            ),
            (
                &volume(
                    r#""fsxWindowsFileServerVolumeConfiguration": {"fileSystemId": "fs-1", "rootDirectory": "d", "authorizationConfig": {"credentialsParameter": "p", "domain": "d"}}"#,
                ),
                "ok",
            ),
            (&volume(r#""s3filesVolumeConfiguration": {}"#), "s3filesVolumeConfiguration.fileSystemArn should not…"),
            (
                &volume(r#""s3filesVolumeConfiguration": {"fileSystemArn": "arn", "transitEncryptionPort": 65536}"#),
                "s3filesVolumeConfiguration.transitEncryptionPort must be between 0 and 65535.",
            ),
            (
                &volume(r#""dockerVolumeConfiguration": {"autoprovision": false}"#),
                "When 'scope' parameter is 'task', 'autoprovision' must either…",
            ),
            (&volume(r#""dockerVolumeConfiguration": {"autoprovision": true}"#), "ok"),
            (&volume(r#""dockerVolumeConfiguration": {"autoprovision": true, "scope": "shared"}"#), "ok"),
            (
                r#"task {"volumes": [{"name": "a", "configuredAtLaunch": true}, {"name": "b", "configuredAtLaunch": true}]}"#,
                "Only one volume can be configured at launch.",
            ),
        ],
    );
}

// rule: 2.2/fargate-nofile
#[test]
fn linux_parameters_and_ulimits() {
    let linux = |text: &str| format!(r#"app {{"linuxParameters": {{{text}}}}}"#);
    let tmpfs = |options: &str| {
        linux(&format!(r#""tmpfs": [{{"containerPath": "/t", "size": 1, "mountOptions": {options}}}]"#))
    };
    let ulimit = |name: &str, soft: i32, hard: i32| {
        format!(r#"app {{"ulimits": [{{"name": "{name}", "softLimit": {soft}, "hardLimit": {hard}}}]}}"#)
    };
    check(
        ec2,
        &[
            (&linux(r#""capabilities": {"add": ["SYS_ADMIN", "CHOWN"], "drop": ["ALL"]}"#), "ok"),
            (
                &linux(r#""capabilities": {"add": ["CHOWN", "CAP_SYS_ADMIN", "FLY"]}"#),
                "Unrecognized Linux capabilities in add: [CAP_SYS_ADMIN, FLY]",
            ),
            (&linux(r#""capabilities": {"drop": ["all"]}"#), "Unrecognized Linux capabilities in drop: [all]"),
            (&linux(r#""swappiness": 101"#), "Invalid setting for container 'app'. 'swappiness' must…"),
            (
                &linux(r#""tmpfs": [{"containerPath": "/t", "size": 0}]"#),
                "The container has an invalid tmpfs size value specified. It must be a non-zero, non-negative integer.",
            ),
            (&tmpfs(r#"["noexec", "mode=1777", "uid=1000"]"#), "ok"),
            (&tmpfs(r#"["rw", "NOEXEC"]"#), "The NOEXEC tmpfs mount option specified is invalid."),
            (&linux(r#""devices": [{"hostPath": "dev/x"}]"#), "Invalid setting for container 'app'. A device must…"),
            (&ulimit("nofile", 10, 20), "ok"),
            (&ulimit("nofile", 10, -1), "ok"),
            (&ulimit("nofile", -1, 10), "Soft limit exceeds hard limit for ulimit nofile"),
            (&ulimit("core", 2, 1), "Soft limit exceeds hard limit for ulimit core"),
            (
                r#"app {"ulimits": [{"name": "nofile", "softLimit": 1}]}"#,
                "Invalid setting for container 'app'. A ulimit must…",
            ),
            (
                "task {\"networkMode\": \"host\"}\napp {\"systemControls\": [{\"namespace\": \"net.core.somaxconn\", \"value\": \"1\"}]}",
                "Invalid setting for container 'app'. The system control…",
            ),
            (
                r#"app {"resourceRequirements": [{"type": "GPU", "value": "0"}]}"#,
                "Invalid setting for container 'app'. The value of…",
            ),
            (
                r#"app {"resourceRequirements": [{"type": "NeuronDevice", "value": "ALL"}]}"#,
                "UnsupportedFeatureException: containerDefinitions: resourceRequirements of type NeuronDevice isn't…",
            ),
            (
                r#"app {"resourceRequirements": [{"type": "GPU", "sharingStrategy": {"nvidiaMps": {"memory": 9}}}]}"#,
                "UnsupportedFeatureException: containerDefinitions: resourceRequirements with a sharingStrategy isn't…",
            ),
        ],
    );
    check(fargate, &[(&ulimit("nofile", 65_535, 1_048_576), "ok")]);
    check(fargate, &[(&ulimit("nofile", 1_048_577, 1_048_577), "Invalid setting for container 'app'. The nofile…")]);
}

// rule: 2.2/text-awslogs-options, 2.2/text-role-for-awslogs, 2.2/fargate-log-drivers, 2.6/awslogs, 2.6/firelens
#[test]
fn logging() {
    let log = |driver: &str, options: &str| {
        format!(r#"app {{"logConfiguration": {{"logDriver": "{driver}", "options": {{{options}}}}}}}"#)
    };
    let router = |kind: &str, options: &str| {
        format!(
            "{}\nalso {{\"firelensConfiguration\": {{\"type\": \"{kind}\", \"options\": {{{options}}}}}}}",
            log("awsfirelens", "")
        )
    };
    let awslogs = r#""awslogs-group": "g", "awslogs-region": "r""#;
    check(
        ec2,
        &[
            (&log("json-file", ""), "ok"),
            (&log("awslogs", awslogs), "ok"),
            (&log("awslogs", r#""awslogs-group": "g""#), "Log driver awslogs requires options: awslogs-region"),
            (
                &log("awslogs", &format!(r#"{awslogs}, "awslogs-endpoint": "e", "mode": "blocking", "log_key": "l""#)),
                "Log driver awslogs disallows options: awslogs-endpoint, log_key",
            ),
            (&log("awslogs", &format!(r#"{awslogs}, "awslogs-create-group": "true", "mode": """#)), "ok"),
            (
                &log("awslogs", &format!(r#"{awslogs}, "awslogs-create-group": "false""#)),
                "Log driver awslogs option 'awslogs-create-group' should only be set to 'true', else omit option.",
            ),
            (
                r#"app {"logConfiguration": {}}"#,
                "Invalid setting for container 'app'. 'logConfiguration.logDriver' must be specified.",
            ),
            (
                &log("awsfirelens", ""),
                "When awsfirelens log driver is specified in log configuration, a firelens configuration object must…",
            ),
            (
                &format!("{}\nalso {{\"firelensConfiguration\": {{\"type\": \"fluentbit\"}}}}", log("awsfirelens", "")),
                "ok",
            ),
            (
                r#"also {"firelensConfiguration": {"type": "fluentbit"}}"#,
                "When a firelensConfiguration object is specified, at least one container has to be configured with the awsfirelens log driver.",
            ),
        ],
    );
    let role = r#"task {"executionRoleArn": "exec"}"#;
    check(
        fargate,
        &[
            (
                &log("awslogs", awslogs),
                "Fargate requires task definition to have execution role ARN to support log driver awslogs.",
            ),
            (
                &format!("{role}\n{}", log("awslogs", awslogs)),
                "Fargate requires log configuration options to include awslogs-stream-prefix to support log driver awslogs.",
            ),
            (&format!("{role}\n{}", log("awslogs", &format!(r#"{awslogs}, "awslogs-stream-prefix": "p""#))), "ok"),
            (&log("splunk", r#""splunk-url": "u", "splunk-token": "t""#), "ok"),
            (&router("fluentbit", r#""config-file-type": "file""#), "ok"),
            (
                &router("fluentd", r#""config-file-type": "s3""#),
                "Fargate compatible task definitions do not support the FireLens option config-file-type s3",
            ),
            (&log("json-file", ""), "json-file is not a valid log driver. Must be one of [awslogs,splunk,awsfirelens]"),
        ],
    );
}
