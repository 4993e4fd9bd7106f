//! The places in files of the values that ECS refuses.

use super::*;

/// ECS's texts name no place, but a refusal has the path of its field.
#[test]
fn a_value_that_ecs_refuses_is_found_in_the_file() {
    let check = |text: &str, expected: Expect| {
        let loaded = from_text::<RegisterTaskDefinitionRequest>("web.json", text, TASK_DEFINITION).unwrap();
        let refused = validate_registration(&loaded.request).unwrap_err();
        let rules = |request: &RegisterTaskDefinitionRequest| validate_registration(request).err();
        let place = loaded.source.blame("ClientException", &refused.message, rules);
        expected.assert_eq(&place.unwrap_or_else(|| format!("no place: {}", refused.message)));
    };
    let long = "n".repeat(256);
    check(
        &format!(
            "{{\"family\": \"f\", \"containerDefinitions\": [\n{{\"name\": \"a\", \"image\": \"i\", \"memory\": 512}},\n\
             {{\"image\": \"i\", \"memory\": 512, \"name\": \"{long}\"}}]}}"
        ),
        expect![[r#"
            web.json:3:39: containerDefinitions[1].name: ClientException: Container.name longer than 255.
                3 | {"image": "i", "memory": 512, "name": "nnnnnnnnnnnnnnnnnnnnnnnnnnnnnnnn
                  |                                       ^"#]],
    );
    check(
        "{\"networkMode\": \"bridge\", \"containerDefinitions\": [{\"name\": \"a\", \"image\": \"i\", \"memory\": 512}],\n \
         \"family\": \"a b\"}",
        expect![[r#"
            web.json:2:12: family: ClientException: Family contains invalid characters.
                2 |  "family": "a b"}
                  |            ^"#]],
    );
    check(
        "{\"family\": \"f\",\n \"containerDefinitions\": []}",
        expect![[r#"
        web.json:2:26: containerDefinitions: ClientException: Container list cannot be empty.
            2 |  "containerDefinitions": []}
              |                          ^"#]],
    );
    // The text says which container it means; its name isn't what is wrong.
    check(
        "{\"family\": \"f\", \"containerDefinitions\": [{\"name\": \"a\", \"image\": \"i\", \"memory\": 512},\n\
         {\"name\": \"b\", \"image\": \"i\"}]}",
        expect![[r#"
            web.json:2:1: containerDefinitions[1]: ClientException: Invalid setting for container 'b'. At least one of 'memory' or 'memoryReservation' must be specified.
                2 | {"name": "b", "image": "i"}]}
                  | ^"#]],
    );
    check(
        "{\"family\": \"f\", \"containerDefinitions\": [{\"name\": \"a\", \"image\": \"i\", \"memory\": 512},\n\
         {\"name\": \"b\", \"memory\": 512}]}",
        expect![[r#"
            web.json:2:1: containerDefinitions[1]: ClientException: Container.image should not be null or empty.
                2 | {"name": "b", "memory": 512}]}
                  | ^"#]],
    );
    check(
        "{\"family\": \"f\", \"containerDefinitions\": [{\"name\": \"a\", \"image\": \"i\", \"memory\": 512,\n\
         \"healthCheck\": {\"command\": [\"CMD\", \"x\"],\n \"interval\": 3}}]}",
        expect![[r#"
            web.json:3:14: containerDefinitions[0].healthCheck.interval: ClientException: Health check interval must be greater than or equal to the minimum allowed value 5 for container 'a'
                3 |  "interval": 3}}]}
                  |              ^"#]],
    );
    check(
        "{\"family\": \"f\", \"cpu\": \"256\", \"networkMode\": \"bridge\",\n \"executionRoleArn\": \"<role>\",\n \
         \"taskRoleArn\": \"<role>\",\n \
         \"containerDefinitions\": [{\"name\": \"a\", \"image\": \"i\", \"memory\": 512}]}",
        expect![[r#"
            web.json:3:17: taskRoleArn: ClientException: Role is not valid
                3 |  "taskRoleArn": "<role>",
                  |                 ^"#]],
    );
    check(
        "{\"family\": \"f\", \"volumes\": [{\"name\": \"v\"}], \"containerDefinitions\": [{\"name\": \"a\", \"image\": \"i\",\n\
         \"mountPoints\": [{\"sourceVolume\": \"v\", \"containerPath\": \"/v\"}], \"memory\": 512,\n\
         \"logConfiguration\": {\"logDriver\": \"awsfirelens\"}}]}",
        expect![[r#"
            web.json:3:35: containerDefinitions[0].logConfiguration.logDriver: ClientException: When awsfirelens log driver is specified in log configuration, a firelens configuration object must be configured in one of the containers.
                3 | "logConfiguration": {"logDriver": "awsfirelens"}}]}
                  |                                   ^"#]],
    );
    check(
        "{\"family\": \"f\", \"containerDefinitions\": [{\"name\": \"a\", \"image\": \"i\", \"memory\": 512},\n\
         {\"name\": \"a\", \"image\": \"i\", \"memory\": 512}]}",
        expect![[r#"
            web.json:2:10: containerDefinitions[1].name: ClientException: Container names must be unique within a task definition.
                2 | {"name": "a", "image": "i", "memory": 512}]}
                  |          ^"#]],
    );
    check(
        "{\"family\": \"f\", \"requiresCompatibilities\": [\"FARGATE\"], \"cpu\": \"256\", \"memory\": \"512\",\n\
         \"networkMode\": \"bridge\", \"containerDefinitions\": [{\"name\": \"a\", \"image\": \"i\"}]}",
        expect![[r#"
            web.json:2:16: networkMode: ClientException: Fargate only supports network mode ‘awsvpc’.
                2 | "networkMode": "bridge", "containerDefinitions": [{"name": "a", "image"
                  |                ^"#]],
    );
    check(
        "{\"family\": \"f\", \"requiresCompatibilities\": [\"FARGATE\"], \"networkMode\": \"awsvpc\",\n \"cpu\": \"256\", \"memory\": \"4096\",\n\
         \"containerDefinitions\": [{\"name\": \"a\", \"image\": \"i\"}]}",
        expect![[r#"
            web.json:2:26: memory: ClientException: No Fargate configuration exists for given values: 256 CPU, 4096 memory. See the Amazon ECS documentation for the valid values.
                2 |  "cpu": "256", "memory": "4096",
                  |                          ^"#]],
    );
    check("{\"family\": \"f\"}", expect!["web.json: ClientException: Container list cannot be empty."]);
}

/// What `task-definition register` says of a file that ECS's rules refuse.
fn blamed(text: &str) -> String {
    let loaded = from_text::<RegisterTaskDefinitionRequest>("web.yaml", text, TASK_DEFINITION).unwrap();
    let refused = validate_registration(&loaded.request).unwrap_err();
    let rules = |request: &RegisterTaskDefinitionRequest| validate_registration(request).err();
    loaded.source.blame("ClientException", &refused.message, rules).unwrap()
}

#[test]
fn a_refusal_names_its_own_field_among_many() {
    let first = "{ name: a, image: i, memory: 64, portMappings: [{ containerPort: 80, hostPort: 80, name: web }] }";
    for (setting, path) in [
        ("memoryReservation: 0", "memoryReservation"),
        ("portMappings: [{ containerPort: 1 }, { containerPort: 2, hostPort: 80 }]", "portMappings[1].hostPort"),
        ("portMappings: [{ containerPort: 1, name: web }]", "portMappings[0].name"),
        ("environment: [{ name: A, value: a }, { value: b }]", "environment[1]"),
        ("environmentFiles: [{ type: s3, value: 'arn:aws:s3:::a/b' }]", "environmentFiles[0].value"),
        ("linuxParameters: { tmpfs: [{ containerPath: /a, size: 0 }] }", "linuxParameters.tmpfs[0].size"),
        ("ulimits: [{ name: nofile, softLimit: 2, hardLimit: 1 }]", "ulimits[0].softLimit"),
        ("logConfiguration: { logDriver: awslogs, options: { awslogs-group: a } }", "logConfiguration.options"),
        ("dependsOn: [{ containerName: c, condition: START }]", "dependsOn[0].containerName"),
        ("links: [b]", "links"),
    ] {
        let text =
            format!("family: f\ncontainerDefinitions:\n- {first}\n- {{ name: b, image: i, memory: 64,\n  {setting} }}");
        let error = blamed(&text);
        assert!(
            error.starts_with("web.yaml:5:") && error.contains(&format!(": containerDefinitions[1].{path}: ")),
            "{error}"
        );
    }
}

#[test]
fn a_services_refusal_names_its_field_unless_the_file_is_not_the_cause() {
    let text = "serviceName: a\ntaskDefinition: a\ndesiredCount: 1\ndeploymentConfiguration:\n  maximumPercent: 50\n";
    let source = from_text::<CreateServiceRequest>("a.yaml", text, SERVICE).unwrap().source;
    let blame = |text| {
        source.blame("Refused", text, |request| drydock_model::requests::services::create_service(request).err())
    };
    let error = blame("maximumPercent must be at least 100").unwrap();
    assert!(error.starts_with("a.yaml:5:19: deploymentConfiguration.maximumPercent: Refused: "), "{error}");
    assert_eq!(blame("Cluster not found."), None);
}

/// Nothing that stands there is wrong: what is pointed at asks for what doesn't.
#[test]
fn a_member_that_is_missing_is_asked_for_where_it_is_needed() {
    let text = "family: f\ncontainerDefinitions:\n  - name: app\n    image: i\n    memory: 512\n    \
                secrets: [{ name: PASSWORD, valueFrom: /db/password }]\n  - name: sidecar\n    image: i\n    memory: 512\n    \
                dependsOn: [{ containerName: app, condition: START }]\n";
    expect![[r"
        web.yaml:6:5: containerDefinitions[0].secrets: ClientException: When you are specifying container secrets, you must also specify a value for 'executionRoleArn'.
            6 |     secrets: [{ name: PASSWORD, valueFrom: /db/password }]
              |     ^
              = write `executionRoleArn: ecsTaskExecutionRole` beside `family`"]]
    .assert_eq(&blamed(text));
    let fargate =
        "family: f\nrequiresCompatibilities: [FARGATE]\ncontainerDefinitions: [{ name: app, image: i, memory: 64 }]\n";
    expect![[r"
        web.yaml:2:1: requiresCompatibilities: ClientException: Fargate only supports network mode ‘awsvpc’.
            2 | requiresCompatibilities: [FARGATE]
              | ^
              = write `networkMode: awsvpc` beside `family`"]]
    .assert_eq(&blamed(fargate));
    let image = "123456789012.dkr.ecr.eu-west-1.amazonaws.com/web:1";
    let ecr = format!(
        "family: f\nrequiresCompatibilities: [FARGATE]\nnetworkMode: awsvpc\ncpu: '256'\nmemory: '512'\n\
         containerDefinitions:\n  - {{ name: side, image: i }}\n  - {{ name: app, image: '{image}' }}\n"
    );
    expect![[r"
        web.yaml:8:18: containerDefinitions[1].image: ClientException: Fargate requires task definition to have execution role ARN to support ECR images.
            8 |   - { name: app, image: '123456789012.dkr.ecr.eu-west-1.amazonaws.com/w
              |                  ^
              = write `executionRoleArn: ecsTaskExecutionRole` beside `family`"]]
    .assert_eq(&blamed(&ecr));
}

/// A sidecar that waits for what another container doesn't have is no mistake in the sidecar.
#[test]
fn what_is_waited_for_is_asked_for_where_it_belongs() {
    let text = |condition: &str, more: &str| {
        format!(
            "family: f\ncontainerDefinitions:\n  - name: sidecar\n    image: i\n    memory: 512\n    \
             dependsOn: [{{ containerName: app, condition: {condition} }}]\n  - name: app\n    image: i\n    memory: 512\n{more}"
        )
    };
    expect![[r"
        web.yaml:7:5: containerDefinitions[1]: ClientException: A dependency container with HEALTHY condition must have health check configured
            7 |   - name: app
              |     ^
              = write `healthCheck: { command: [CMD-SHELL, …] }` in container app"]]
    .assert_eq(&blamed(&text("HEALTHY", "")));
    expect![[r"
        web.yaml:10:5: containerDefinitions[1].essential: ClientException: A dependency container with SUCCESS or COMPLETE condition cannot be an essential container
           10 |     essential: true
              |     ^
              = write `essential: false` in container app"]]
    .assert_eq(&blamed(&text("SUCCESS", "    essential: true\n")));
}

/// Whoever is pointed at a line looks for the mistake there.
#[test]
fn a_name_that_nothing_has_is_pointed_at() {
    let mount = "family: f\ncontainerDefinitions:\n  - name: app\n    image: i\n    memory: 512\n    \
                 mountPoints: [{ sourceVolume: data, containerPath: /data }]\n";
    expect![[r"
        web.yaml:6:35: containerDefinitions[0].mountPoints[0].sourceVolume: ClientException: Unknown volume 'data'.
            6 |     mountPoints: [{ sourceVolume: data, containerPath: /data }]
              |                                   ^"]]
    .assert_eq(&blamed(mount));
}
