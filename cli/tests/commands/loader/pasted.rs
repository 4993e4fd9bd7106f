//! Files that weren't typed: copied from a web page, or written by `describe`.

use drydock_client::load::request::{SERVICE, TASK_DEFINITION, from_text};
use drydock_proto::ecs::CreateServiceRequest;
use expect_test::expect;

fn read(name: &str, text: &str) -> Result<CreateServiceRequest, String> {
    from_text(name, text, SERVICE).map(|loaded| loaded.request).map_err(|error| error.to_string())
}

#[test]
fn an_invisible_character_is_named_where_it_does_harm() {
    let error = read("service.yaml", "serviceName:\u{a0}shop\ntaskDefinition: web\ndesiredCount: 1\n").unwrap_err();
    expect![[r#"
        service.yaml:1:13: there is a no-break space (U+00A0) here
            1 | serviceName:_shop
              |             ^
              = replace it with an ordinary space"#]]
    .assert_eq(&error.replace('\u{a0}', "_"));
    for (name, text, told) in [
        ("s.yaml", "# a\u{a0}b\nrole: 'a\u{a0}b'\ndesiredCount:\u{a0}1\n", "s.yaml:3:14: there is a no-break space"),
        ("s.yaml", "deploymentController:\n\u{a0}\u{a0}type: ECS\n", "s.yaml:2:1: there is a no-break space"),
        ("s.yaml", "role:\u{a0}a\ncluster:\u{a0}b\ndesiredCount: x\n", "s.yaml:1:6: there is a no-break space"),
        ("s.yaml", "desiredCount: 1\u{2003}\n", "s.yaml:1:16: there is an unusual space (U+2003)"),
        ("s.yaml", "role\u{200b}: a\n", "s.yaml:1:5: there is a zero-width space (U+200B)"),
        ("s.json", "{\"role\":\u{a0}\"a\"}", "s.json:1:9: there is a no-break space"),
        // In these the character is harmless, and something else is wrong.
        ("s.yaml", "role: 'a\u{a0}b' # c\u{a0}d\ndesiredCount: x\n", "s.yaml:2:15: desiredCount: expected"),
        ("s.yaml", "role: a:\u{a0}b\ndesiredCount: x\n", "s.yaml:2:15: desiredCount: expected"),
    ] {
        let error = read(name, text).unwrap_err();
        assert!(error.starts_with(told), "{text:?}: {error}");
    }
    assert_eq!(read("s.yaml", "role: a\u{a0}b").unwrap().role(), "a\u{a0}b");
}

#[test]
fn the_output_of_describe_services_is_a_service() {
    let daemon = r#"{"serviceArn": "arn", "serviceName": "logs", "schedulingStrategy": "DAEMON", "desiredCount": 3,
        "resourceManagementType": "CUSTOMER"}"#;
    let request = read("s.json", &format!(r#"{{"services": [{daemon}], "failures": []}}"#)).unwrap();
    assert_eq!((request.service_name(), request.desired_count), ("logs", None));
    let replica = read("s.json", &daemon.replace("DAEMON", "REPLICA")).unwrap();
    assert_eq!(replica.desired_count, Some(3));
    let error = read("s.json", &format!(r#"{{"services": [{daemon}, {daemon}]}}"#)).unwrap_err();
    assert!(error.starts_with("s.json:1:2: expected one service, found 2"), "{error}");
}

#[test]
fn templates_name_comments_and_invisible_characters() {
    let error = |text| drydock_client::load::template::syntax_error("t", text);
    let comment = error("// Orders\n{\n  \"Resources\": {}\n}").unwrap();
    assert!(comment.starts_with("t:1:1:") && comment.contains("JSON has no comments"), "{comment}");
    let space = error("Description:\u{a0}Orders\nResources:\n  Queue:\n    Type: AWS::SQS::Queue\n").unwrap();
    assert!(space.starts_with("t:1:13: there is a no-break space"), "{space}");
    assert_eq!(error("Description: a\u{a0}b\nResources: [\n"), None);
}

#[test]
fn a_port_mappings_protocol_is_read_as_ecs_reads_it() {
    let load = |first: &str, second: &str| {
        let text = format!("containerDefinitions:\n- portMappings:\n  - protocol: {first}\n  - protocol: {second}\n");
        super::read("web.yaml", &text, TASK_DEFINITION).unwrap()
    };
    let (request, notes) = load("http", "UDP");
    assert_eq!(load("tcp", "udp"), (request, Vec::new()));
    assert_eq!(
        notes,
        [r#"web.yaml:3:15: the protocol "http" means tcp"#, r#"web.yaml:4:15: the protocol "UDP" means udp"#]
    );
}
