//! Containers by themselves and among each other: dependencies, health checks, restarts, time-outs.

use super::{check, ec2};

// rule: 2.1/essential-needed, 2.2/text-no-essential, 2.1/depends-unknown, 2.1/depends-cycle
// rule: 2.1/depends-not-on-essential, 2.1/depends-healthy-needs-check
#[test]
fn essential_containers_and_dependencies() {
    const HEALTH: &str = r#""healthCheck": {"command": ["CMD", "true"]}"#;
    check(
        ec2,
        &[
            (r#"app {"essential": false}"#, "Task definition doesn't have any essential container."),
            (
                r#"app {"dependsOn": [{"containerName": "x", "condition": "START"}]}"#,
                "Cannot depend on container + 'x' because it does not exist",
            ),
            ("app {\"dependsOn\": [{\"containerName\": \"other\", \"condition\": \"SUCCESS\"}]}\nalso {}", "ok"),
            (
                "app {\"dependsOn\": [{\"containerName\": \"other\", \"condition\": \"COMPLETE\"}]}\nalso {\"essential\": null}",
                "A dependency container with SUCCESS or COMPLETE condition cannot be an essential container",
            ),
            (
                "app {\"dependsOn\": [{\"containerName\": \"other\", \"condition\": \"HEALTHY\"}]}\nalso {}",
                "A dependency container with HEALTHY condition must have health check configured",
            ),
            (
                &format!(
                    "app {{\"dependsOn\": [{{\"containerName\": \"other\", \"condition\": \"HEALTHY\"}}]}}\nalso {{{HEALTH}}}"
                ),
                "ok",
            ),
            (
                "app {\"dependsOn\": [{\"containerName\": \"other\"}]}\nalso {}",
                "Invalid setting for container 'app'. Its dependency on 'other' has no condition.",
            ),
            (
                r#"app {"dependsOn": [{"containerName": "app", "condition": "START"}]}"#,
                "Container 'app' depends on itself by a circle of dependencies.",
            ),
            (
                "app {\"links\": [\"other:o\"]}\nalso {\"volumesFrom\": [{\"sourceContainer\": \"app\"}]}",
                "Container 'app' depends on itself by a circle of dependencies.",
            ),
            ("app {\"links\": [\"other:o\"]}\nalso {\"links\": [\"app\"]}", "Container links should not have a cycle"),
            (
                "app {\"dependsOn\": [{\"containerName\": \"other\", \"condition\": \"START\"}]}\nalso {\"dependsOn\": [{\"containerName\": \"app\", \"condition\": \"START\"}]}",
                "Container 'app' depends on itself by a circle of dependencies.",
            ),
            (
                "app {\"dependsOn\": [{\"containerName\": \"other\", \"condition\": \"SUCCESS\"}]}\nalso {\"essential\": true}",
                "A dependency container with SUCCESS or COMPLETE condition cannot be an essential container",
            ),
            ("app {\"links\": [\"other:o\"]}\nalso {}", "ok"),
            (r#"app {"links": ["x:y"]}"#, "Invalid setting for container 'app'. Its link 'x:y' names no container…"),
            (
                "task {\"networkMode\": \"awsvpc\"}\napp {\"links\": [\"other\"]}\nalso {}",
                "Links are not supported when networkMode=awsvpc.",
            ),
            (
                r#"app {"volumesFrom": [{"sourceContainer": "x"}]}"#,
                "Invalid 'volumesFrom' setting. Unknown container: 'x'.",
            ),
        ],
    );
}

// rule: 2.1/health-command, 2.1/health-ranges, 2.1/restart-policy-ranges
#[test]
fn health_checks_timeouts_and_restarts() {
    let most = |what: &str, most: i32| {
        format!(
            "Health check {what} must be less than or equal to the maximum allowed value {most} for container 'app'"
        )
    };
    let least = |what: &str, least: i32| {
        format!(
            "Health check {what} must be greater than or equal to the minimum allowed value {least} for container 'app'"
        )
    };
    let period = "The 'restartAttemptPeriod' setting for container 'app' must be between 60 and 1800.";
    let health = |more: &str| format!(r#"app {{"healthCheck": {{"command": ["CMD-SHELL", "x"]{more}}}}}"#);
    let ignored = |count: usize| {
        let codes = vec!["1"; count].join(", ");
        format!(r#"app {{"restartPolicy": {{"enabled": true, "ignoredExitCodes": [{codes}]}}}}"#)
    };
    check(
        ec2,
        &[
            (&health(""), "ok"),
            (&health(r#", "interval": 5, "timeout": 2, "retries": 1, "startPeriod": 0"#), "ok"),
            (&health(r#", "interval": 300, "timeout": 60, "retries": 10, "startPeriod": 300"#), "ok"),
            (&health(r#", "interval": 301"#), &most("interval", 300)),
            (&health(r#", "timeout": 1"#), &least("timeout", 2)),
            (&health(r#", "retries": 11"#), &most("retries", 10)),
            (&health(r#", "startPeriod": -1"#), &least("startPeriod", 0)),
            (&health(r#", "interval": 4"#), &least("interval", 5)),
            (&health(r#", "timeout": 61"#), &most("timeout", 60)),
            (&health(r#", "retries": 0"#), &least("retries", 1)),
            (&health(r#", "startPeriod": 301"#), &most("startPeriod", 300)),
            (
                r#"app {"healthCheck": {"command": []}}"#,
                "Invalid setting for container 'app'. 'healthCheck.command' must be specified.",
            ),
            (r#"app {"healthCheck": {"command": ["/healthcheck"]}}"#, "ok"),
            (r#"app {"healthCheck": {"command": ["CMD"]}}"#, "ok"),
            (r#"app {"stopTimeout": -1}"#, "Invalid setting for container 'app'. 'stopTimeout' must be between…"),
            (r#"app {"stopTimeout": 500, "startTimeout": 1}"#, "ok"),
            (r#"app {"restartPolicy": {"enabled": true, "restartAttemptPeriod": 60}}"#, "ok"),
            (r#"app {"restartPolicy": {"enabled": true, "restartAttemptPeriod": 59}}"#, period),
            (r#"app {"restartPolicy": {"enabled": true, "restartAttemptPeriod": 1801}}"#, period),
            (&ignored(50), "ok"),
            (
                &ignored(51),
                "Invalid setting for container 'app'. 'restartPolicy.ignoredExitCodes' may have at most 50 codes.",
            ),
            (
                r#"app {"restartPolicy": {}}"#,
                "Invalid setting for container 'app'. 'restartPolicy.enabled' must be specified.",
            ),
        ],
    );
}
