//! Parameters and secrets.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::resources::{ResourceType, Run, Step, Stop, text};
use serde_json::{Value, json};

use crate::deferred::defer;

pub(crate) const TYPES: &[ResourceType] = &super::EXCEPTIONS.with_types([
    ResourceType::new("AWS::SSM::Parameter", put_parameter, |run| {
        run.remove("ssm:DeleteParameter", json!({ "Name": run.id() }))
    })
    .defaults(|_| json!({ "AllowedPattern": "", "Description": "" }))
    .named("Name", 128)
    .read(|run| {
        run.query.state.parameter(run.query.scope, &run.id()).ok_or_else(|| run.missing())?;
        Ok(json!({ "Arn": drydock_model::requests::parameters::arn(run.query.scope, &run.id()) }))
    }),
    ResourceType::new("AWS::SecretsManager::Secret", put_secret, delete_secret)
        .defaults(|_| json!({ "Description": "", "KmsKeyId": "", "Type": "" }))
        .named("Name", 128),
    ResourceType::new("AWS::SecretsManager::ResourcePolicy", put_secret_policy, |run| {
        run.remove("secretsmanager:DeleteResourcePolicy", json!({ "SecretId": run.id() }))
    })
    .modifier()
    .recorded(),
    ResourceType::new("AWS::SecretsManager::RotationSchedule", put_rotation, |run| {
        run.remove("secretsmanager:CancelRotateSecret", json!({ "SecretId": run.id() }))
    })
    .modifier()
    .recorded(),
    ResourceType::new("AWS::SecretsManager::SecretTargetAttachment", put_attachment, |_| Ok(())).modifier(),
]);

fn put_parameter(run: &Run<'_>) -> Step {
    const FIELDS: &str = "AllowedPattern DataType Description Policies Tier Type Value";
    // The Parameter Store reserves the prefixes aws and ssm, which a stack's name can have.
    let name = if run.has("Name") { run.name.to_owned() } else { format!("CFN-{}", run.name) };
    if run.get("Type") == "SecureString" {
        return Err(Stop::failed(Aws, "CloudFormation can't create a SecureString parameter."));
    }
    if run.changed(FIELDS) {
        run.call("ssm:PutParameter", run.request(FIELDS, json!({ "Name": name, "Overwrite": !run.is_new() })))?;
    }
    run.created(name.clone(), "");
    run.set("Arn", drydock_model::requests::parameters::arn(run.query.scope, &name));
    let resource = json!({ "ResourceType": "Parameter", "ResourceId": name });
    run.retag(
        &resource,
        ["ssm:AddTagsToResource", "Tags"],
        ["ssm:RemoveTagsFromResource", "TagKeys"],
        Some(["Key", "Value"]),
    )
}

fn put_secret(run: &Run<'_>) -> Step {
    if run.has("GenerateSecretString") && run.has("SecretString") {
        return Err(Stop::failed(Aws, "Can only specify either SecretString or GenerateSecretString."));
    }
    // A repair must not replace a password that is already in use.
    let new =
        |property: &str| Some(run.get(property)).filter(|value| !value.is_null() && **value != run.before[property]);
    let generated = new("GenerateSecretString").map(|wanted| defer("generate", wanted.to_string()));
    let value = generated.or_else(|| new("SecretString").map(text));
    let mut request = run.changes("Description KmsKeyId Type", json!({ "SecretString": value }));
    if run.is_new() {
        request["Name"] = run.name.into();
        run.created(run.call("secretsmanager:CreateSecret", request)?, "Id");
    } else if request != json!({}) {
        request["SecretId"] = run.id().into();
        run.call("secretsmanager:UpdateSecret", request)?;
    }
    update_replicas(run)?;
    run.retag_as_usual("secretsmanager", &json!({ "SecretId": run.id() }))
}

fn update_replicas(run: &Run<'_>) -> Step {
    for replica in run.removed("ReplicaRegions") {
        remove_replica(run, &text(&replica["Region"]))?;
    }
    for replica in run.added("ReplicaRegions") {
        run.call(
            "secretsmanager:ReplicateSecretToRegions",
            json!({ "SecretId": run.id(), "AddReplicaRegions": [replica] }),
        )?;
    }
    Ok(())
}

fn remove_replica(run: &Run<'_>, region: &str) -> Step {
    run.remove(
        "secretsmanager:RemoveRegionsFromReplication",
        json!({ "SecretId": run.id(), "RemoveReplicaRegions": [region] }),
    )
}

fn delete_secret(run: &Run<'_>) -> Step {
    if let Ok(secret) = run.query.state.secret_by_id(run.query.scope, &run.id()) {
        secret.replicas.iter().try_for_each(|replica| remove_replica(run, replica.region()))?;
    }
    run.remove("secretsmanager:DeleteSecret", json!({ "SecretId": run.id(), "ForceDeleteWithoutRecovery": true }))
}

fn put_secret_policy(run: &Run<'_>) -> Step {
    let request = run.request("BlockPublicPolicy ResourcePolicy$ SecretId", Value::Null);
    run.created(run.call("secretsmanager:PutResourcePolicy", request)?, "Id");
    Ok(())
}

fn put_rotation(run: &Run<'_>) -> Step {
    // AWS's transform would create this function. Nothing would invoke it here, so only its ARN is stored.
    let hosted_function = run.has("HostedRotationLambda").then(|| {
        let name = run.get("HostedRotationLambda")["RotationLambdaName"].as_str().unwrap_or(run.name);
        run.arn("lambda", &format!("function:{name}"))
    });
    let defaults = json!({ "RotationLambdaARN": hosted_function, "RotationRules": {} });
    run.created(
        run.call(
            "secretsmanager:RotateSecret",
            run.request("RotateImmediatelyOnUpdate>RotateImmediately *", defaults),
        )?,
        "Id",
    );
    Ok(())
}

/// Adds a database's address to a secret.
fn put_attachment(run: &Run<'_>) -> Step {
    let (secret, id) = (run.get("SecretId"), run.get("TargetId"));
    let fields = match run.get("TargetType").as_str() {
        Some("AWS::RDS::DBInstance") => {
            let found =
                run.read("rds:DescribeDBInstances", &json!({ "DBInstanceIdentifier": id }), "/DBInstances/0")?;
            let (host, port) = (&found["Endpoint"]["Address"], &found["Endpoint"]["Port"]);
            json!({ "dbInstanceIdentifier": id, "engine": found["Engine"], "host": host, "port": port, "dbname": found["DBName"] })
        }
        Some("AWS::RDS::DBCluster") => {
            let found = run.read("rds:DescribeDBClusters", &json!({ "DBClusterIdentifier": id }), "/DBClusters/0")?;
            let engine = if text(&found["Engine"]).contains("postgres") { "postgres" } else { "mysql" };
            json!({ "dbClusterIdentifier": id, "engine": engine, "host": found["Endpoint"], "port": found["Port"], "dbname": found["DatabaseName"] })
        }
        _ => {
            return Err(Stop::failed(
                Gap,
                "Drydock attaches secrets only to AWS::RDS::DBInstance and AWS::RDS::DBCluster.",
            ));
        }
    };
    let merged = defer("merge", json!({ "id": secret, "fields": drydock_kit::table::rows::set(fields) }).to_string());
    run.created(run.call("secretsmanager:UpdateSecret", json!({ "SecretId": secret, "SecretString": merged }))?, "Id");
    Ok(())
}
