//! The rules of Secrets Manager that the AWS port judges.

use drydock_builtin::secret_rules::judge;
use drydock_kit::Query;
use drydock_world::done;
use serde_json::json;

#[test]
fn a_new_version_needs_a_token_and_a_rotation_needs_its_function() {
    let world = &mut crate::world();
    done(world, "secretsmanager:CreateSecret", json!({ "Name": "db" }));
    let token = "0".repeat(32);
    let rotation = |secret: &str, account: &str| {
        let function = format!("arn:aws:lambda:eu-west-1:{account}:function:missing");
        json!({ "SecretId": secret, "ClientRequestToken": token, "RotationLambdaARN": function })
    };
    for (operation, request, expected) in [
        ("CreateSecret", json!({ "Name": "new", "SecretString": "a" }), Some("InvalidRequestException")),
        ("CreateSecret", json!({ "Name": "new" }), None),
        ("PutSecretValue", json!({ "SecretId": "db", "SecretBinary": "YQ==" }), Some("InvalidRequestException")),
        ("PutSecretValue", json!({ "SecretId": "db", "SecretString": "a", "ClientRequestToken": token }), None),
        ("UpdateSecret", json!({ "SecretId": "db", "Description": "a" }), None),
        ("RotateSecret", json!({ "SecretId": "db" }), Some("InvalidParameterException")),
        ("RotateSecret", rotation("db", "123456789012"), Some("AccessDeniedException")),
        ("RotateSecret", rotation("db", "111122223333"), None),
        ("RotateSecret", rotation("missing", "123456789012"), None),
    ] {
        let breach = judge(&Query::new(&world.state, &world.scope), operation, &request);
        assert_eq!(breach.as_ref().err().map(|error| error.name.as_str()), expected, "{request}");
    }
}
