//! Every audience is held to AWS's model, and reaches only its own operations.

use drydock_kit::{Actor, AwsError};
use drydock_lambda::proto::lambda::InvocationRequest;
use drydock_requests::Request;
use drydock_requests::entrance::{self, Audience};
use drydock_services::ALL;
use serde_json::{Value, json};

/// The request's fields or its refusal: on the AWS port, over gRPC, from a schedule, and from a service's own timer.
fn at_each_entrance(package: &str, operation: &str, fields: &Value) -> [Result<Value, String>; 4] {
    let results: [Result<Request, AwsError>; 4] = [
        entrance::read(&ALL, Audience::Aws, package, operation, fields.to_string().as_bytes()).map_err(Into::into),
        Request::by_name(&ALL, package, operation, fields)
            .and_then(|request| Ok(entrance::admit(&ALL, &request)?.unwrap_or(request))),
        entrance::read_call(&ALL, Some(&Actor::default()), package, operation, fields),
        entrance::read_call(&ALL, None, package, operation, fields),
    ];
    results.map(|result| result.map(|request| request.fields().unwrap()).map_err(|error| error.to_string()))
}

#[test]
fn a_request_that_does_not_fit_the_model_is_refused_everywhere() {
    let group = json!({ "DBParameterGroupName": "g", "DBParameterGroupFamily": "postgres17", "Description": 1 });
    for (package, operation, fields, reason) in [
        (
            "stepfunctions",
            "CreateStateMachine",
            json!({ "name": "m", "roleArn": "r", "definition": {} }),
            "definition: Start of structure",
        ),
        ("rds", "CreateDBParameterGroup", group, "Description: NUMBER_VALUE"),
        ("sqs", "SendMessage", json!({ "QueueUrl": "q" }), "'messageBody' failed"),
        ("events", "PutRule", json!({ "Name": "r", "State": "ON" }), "enum value set"),
        ("ssm", "PutParameter", json!({ "Name": "", "Value": "v" }), "length greater than"),
    ] {
        for result in at_each_entrance(package, operation, &fields) {
            assert!(result.as_ref().is_err_and(|error| error.contains(reason)), "{operation}: {result:?}");
        }
    }
}

#[test]
fn clients_and_schedules_reach_no_internal_operation() {
    let mut internal = 0;
    for table in ALL.tables() {
        for operation in table.operations.iter().filter(|operation| operation.audience != Audience::Aws) {
            let admitted = at_each_entrance(table.name, operation.name, &json!({})).map(|result| result.is_ok());
            assert_eq!(
                admitted,
                [false, operation.audience == Audience::Grpc, false, operation.does.is_write()],
                "{}",
                operation.name
            );
            internal += usize::from(operation.audience == Audience::Controllers);
        }
    }
    assert!(internal >= 16, "{internal}");
    assert_eq!(
        at_each_entrance("machines", "ReportMachines", &json!({})).map(|result| result.is_ok()),
        [false, true, false, true]
    );
    let wrapped = json!({ "service": "events", "operation": "AnnounceEvent", "request": "{}" });
    assert!(at_each_entrance("recorded", "WriteResource", &wrapped).iter().all(Result::is_err));
}

#[test]
fn only_drydocks_own_callers_can_send_its_own_fields() {
    let fields = json!({ "StackName": "s", "DrydockFromFile": true, "DrydockProposal": "forged" });
    let plain = Ok(json!({ "StackName": "s" }));
    let extended = Ok(json!({ "StackName": "s", "DrydockFromFile": true }));
    assert_eq!(
        at_each_entrance("cloudformation", "CreateStack", &fields),
        [plain.clone(), extended.clone(), plain, extended]
    );
    let wrong = json!({ "StackName": "s", "DrydockFiles": { "child": 1 } });
    assert_eq!(
        at_each_entrance("cloudformation", "CreateStack", &wrong).map(|result| result.is_ok()),
        [true, false, true, false]
    );
}

#[test]
fn a_stored_value_of_the_wrong_type_is_left_out_of_a_list() {
    let mut response =
        json!({ "DBParameterGroups": [{ "DBParameterGroupName": "a", "Description": 1 }, { "Description": "b" }] });
    let removed = ALL.model("rds").unwrap().remove_misfits("DescribeDBParameterGroups", &mut response);
    assert_eq!(removed, ["DescribeDBParameterGroups.DBParameterGroups.Description"]);
    assert_eq!(response, json!({ "DBParameterGroups": [{ "DBParameterGroupName": "a" }, { "Description": "b" }] }));
}

#[test]
fn a_timers_invocation_keeps_its_id_and_its_trace_header() {
    let fields =
        json!({ "FunctionName": "echo", "Payload": "{}", "RequestId": "first", "TraceHeader": "Drydock=0123abcd" });
    let request = entrance::read_call(&ALL, None, "lambda", "Invoke", &fields).unwrap();
    let invocation = request.message::<InvocationRequest>().unwrap();
    assert_eq!(invocation.payload(), b"{}");
    assert_eq!(invocation.request_id(), "first");
    assert_eq!(invocation.trace_header(), "Drydock=0123abcd");
}

#[test]
fn an_unknown_protocol_of_a_port_mapping_is_tcp() {
    let read = |protocols: Value| {
        let mappings = protocols.as_array().unwrap().iter().map(|protocol| json!({ "protocol": protocol }));
        let request = json!({ "containerDefinitions": [{}, { "portMappings": mappings.collect::<Value>() }] });
        let [on_the_port, _, from_a_stack, _] = at_each_entrance("ecs", "RegisterTaskDefinition", &request);
        assert_eq!(on_the_port, from_a_stack);
        on_the_port
    };
    assert_eq!(read(json!(["http", "TCP", "UDP", "udp"])).unwrap(), read(json!(["tcp", "tcp", "udp", "udp"])).unwrap());
    assert!(read(json!(["http", 6])).is_err());
}
