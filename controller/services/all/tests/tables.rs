//! Resources that tables declare: made, read back exactly, changed and deleted.

use drydock_world::{World, ask, done, refused, text};
use serde_json::{Value, json};

#[test]
fn a_repository_is_remembered_with_its_policies() {
    let mut world = crate::world();
    let given = json!({
        "repositoryName": "shop/web", "imageScanningConfiguration": { "scanOnPush": true },
        "tags": [{ "Key": "a", "Value": "b" }],
    });
    let made = ask(&mut world, "ecr:CreateRepository", &given).unwrap()["repository"].take();
    let uri = "123456789012.dkr.ecr.eu-west-1.amazonaws.com/shop/web";
    assert_eq!((&made["repositoryUri"], &made["imageTagMutability"]), (&json!(uri), &json!("MUTABLE")), "{made}");
    assert!(made["createdAt"].is_number() && made.get("tags").is_none(), "{made}");
    assert_eq!(made["imageScanningConfiguration"], json!({ "scanOnPush": true }));
    let refused = ask(&mut world, "ecr:CreateRepository", &given).unwrap_err();
    assert!(refused.contains("RepositoryAlreadyExistsException: The repository with name 'shop/web'"), "{refused}");

    let named = json!({ "repositoryName": "shop/web" });
    let refused = ask(&mut world, "ecr:GetLifecyclePolicy", &named).unwrap_err();
    assert!(refused.starts_with("LifecyclePolicyNotFoundException"), "{refused}");
    let text = r#"{ "rules" : [{ "rulePriority": 1, "action": { "type": "expire" },
        "selection": { "tagStatus": "any", "countType": "imageCountMoreThan", "countNumber": 1 } }] }"#;
    ask(&mut world, "ecr:PutLifecyclePolicy", &json!({ "repositoryName": "shop/web", "lifecyclePolicyText": text }))
        .unwrap();
    let policy = ask(&mut world, "ecr:GetLifecyclePolicy", &named).unwrap();
    assert_eq!(policy["lifecyclePolicyText"], text, "as it came");

    let change = json!({ "repositoryName": "shop/web", "imageTagMutability": "IMMUTABLE" });
    ask(&mut world, "ecr:PutImageTagMutability", &change).unwrap();
    let described = ask(&mut world, "ecr:DescribeRepositories", &json!({ "repositoryNames": ["shop/web"] })).unwrap();
    let mut expected = made.clone();
    expected["imageTagMutability"] = json!("IMMUTABLE");
    assert_eq!(described, json!({ "repositories": [expected] }));

    let arn = made["repositoryArn"].clone();
    let more = json!({ "resourceArn": arn, "tags": [{ "Key": "c", "Value": "d" }] });
    ask(&mut world, "ecr:TagResource", &more).unwrap();
    ask(&mut world, "ecr:UntagResource", &json!({ "resourceArn": arn, "tagKeys": ["a"] })).unwrap();
    let tags = ask(&mut world, "ecr:ListTagsForResource", &json!({ "resourceArn": arn })).unwrap();
    assert_eq!(tags, json!({ "tags": [{ "Key": "c", "Value": "d" }] }));

    ask(&mut world, "ecr:DeleteRepository", &named).unwrap();
    let refused = ask(&mut world, "ecr:DescribeRepositories", &json!({ "repositoryNames": ["shop/web"] })).unwrap_err();
    assert_eq!(
        refused,
        "RepositoryNotFoundException: The repository with name 'shop/web' does not exist in the registry with id \
         '123456789012'"
    );
    let request = json!({ "repositoryName": "shop/web", "lifecyclePolicyText": text });
    let refused = ask(&mut world, "ecr:PutLifecyclePolicy", &request).unwrap_err();
    assert!(refused.starts_with("RepositoryNotFoundException"), "{refused}");
    assert_eq!(ask(&mut world, "ecr:DescribeRepositories", &json!({})).unwrap(), json!({ "repositories": [] }));
}

#[test]
fn every_template_is_json() {
    for service in drydock_services::ALL.tables() {
        let of_kinds = service.kinds.iter().flat_map(|kind| [kind.made, kind.defaults, kind.changed]);
        let of_operations = service.operations.iter().flat_map(|operation| [operation.answer, operation.sets]);
        // Operations that answer by themselves have none.
        for template in of_kinds.chain(of_operations).filter(|template| !template.is_empty()) {
            let read = serde_json::from_str::<Value>(template);
            assert!(read.is_ok(), "{}: {template}: {read:?}", service.name);
        }
    }
}

#[test]
fn a_target_is_changed_in_what_is_given_and_goes_with_its_policies() {
    // Until an upgrade ends, targets, rules and alarms are recorded with the checks of release 0.2.0.
    let mut world = crate::world().at_schema(5);
    let of = |more: Value| {
        let mut whole = json!({
            "ServiceNamespace": "ecs", "ResourceId": "service/a/b", "ScalableDimension": "ecs:service:DesiredCount",
        });
        whole.as_object_mut().unwrap().extend(more.as_object().unwrap().clone());
        whole
    };
    let aas = |operation: &str| format!("application-autoscaling:{operation}");
    let policy = of(json!({
        "PolicyName": "p", "PolicyType": "TargetTrackingScaling",
        "TargetTrackingScalingPolicyConfiguration": { "TargetValue": 70.0 },
    }));
    refused(&mut world, &aas("PutScalingPolicy"), policy.clone(), "ObjectNotFoundException");
    refused(&mut world, &aas("RegisterScalableTarget"), of(json!({ "MinCapacity": 1 })), "ValidationException");
    let register = of(json!({ "MinCapacity": 1, "MaxCapacity": 4, "Tags": { "a": "b" } }));
    let made = done(&mut world, &aas("RegisterScalableTarget"), register);
    let changed = done(&mut world, &aas("RegisterScalableTarget"), of(json!({ "MaxCapacity": 8 })));
    assert_eq!(made, changed, "the same ARN");
    let refusal = of(json!({ "MinCapacity": 9 }));
    refused(&mut world, &aas("RegisterScalableTarget"), refusal, "ValidationException");
    let asked = json!({ "ServiceNamespace": "ecs", "ResourceIds": ["service/a/b"] });
    let found = done(&mut world, &aas("DescribeScalableTargets"), asked.clone())["ScalableTargets"][0].take();
    assert_eq!((&found["MinCapacity"], &found["MaxCapacity"]), (&json!(1), &json!(8)), "{found}");
    assert!(found["RoleARN"].as_str().unwrap().ends_with("ApplicationAutoScaling_ECSService"), "{found}");
    let tags = done(&mut world, &aas("ListTagsForResource"), json!({ "ResourceARN": made["ScalableTargetARN"] }));
    assert_eq!(tags, json!({ "Tags": { "a": "b" } }));

    let arn = done(&mut world, &aas("PutScalingPolicy"), policy.clone());
    assert_eq!(done(&mut world, &aas("PutScalingPolicy"), policy), arn);
    let action = of(json!({ "ScheduledActionName": "s", "Schedule": "rate(1 day)", "StartTime": 5.5 }));
    done(&mut world, &aas("PutScheduledAction"), action);
    let action = of(json!({ "ScheduledActionName": "s", "Schedule": "rate(2 days)" }));
    done(&mut world, &aas("PutScheduledAction"), action);
    let every = json!({ "ServiceNamespace": "ecs" });
    let actions = done(&mut world, &aas("DescribeScheduledActions"), every.clone());
    assert_eq!(actions["ScheduledActions"][0]["Schedule"], "rate(2 days)");
    assert!(actions["ScheduledActions"][0].get("StartTime").is_none(), "put anew as a whole: {actions}");
    done(&mut world, &aas("DeregisterScalableTarget"), of(json!({})));
    assert_eq!(done(&mut world, &aas("DescribeScalableTargets"), asked), json!({ "ScalableTargets": [] }));
    assert_eq!(done(&mut world, &aas("DescribeScalingPolicies"), every), json!({ "ScalingPolicies": [] }));
    refused(&mut world, &aas("DeregisterScalableTarget"), of(json!({})), "ObjectNotFoundException");
}

#[test]
fn a_queue_has_its_attributes_as_they_were_set() {
    let mut world = crate::world();
    done(&mut world, "sqs:CreateQueue", json!({ "QueueName": "dead" }));
    let redrive = r#"{"maxReceiveCount": 5, "deadLetterTargetArn": "arn:aws:sqs:eu-west-1:123456789012:dead"}"#;
    let create = json!({ "QueueName": "jobs", "Attributes": { "VisibilityTimeout": "120", "RedrivePolicy": redrive } });
    let made = done(&mut world, "sqs:CreateQueue", create.clone());
    assert_eq!(done(&mut world, "sqs:CreateQueue", create), made, "it is there as asked for");
    let other = json!({ "QueueName": "jobs", "Attributes": { "VisibilityTimeout": "60" } });
    refused(&mut world, "sqs:CreateQueue", other, "QueueNameExists");
    refused(&mut world, "sqs:CreateQueue", json!({ "QueueName": "a b" }), "InvalidParameterValueException");
    // Whatever host a client puts before it.
    let url = json!("http://127.0.0.1:4566/123456789012/jobs");
    let all = json!({ "QueueUrl": url, "AttributeNames": ["All"] });
    let attributes = done(&mut world, "sqs:GetQueueAttributes", all.clone())["Attributes"].take();
    for (name, value) in [
        ("VisibilityTimeout", "120"),
        ("RedrivePolicy", redrive),
        ("MessageRetentionPeriod", "345600"),
        ("SqsManagedSseEnabled", "true"),
        ("QueueArn", "arn:aws:sqs:eu-west-1:123456789012:jobs"),
    ] {
        assert_eq!(attributes[name], value, "{attributes}");
    }
    let set = json!({ "QueueUrl": url, "Attributes": { "RedrivePolicy": "", "VisibilityTimeout": "" } });
    done(&mut world, "sqs:SetQueueAttributes", set);
    let attributes = done(&mut world, "sqs:GetQueueAttributes", all)["Attributes"].take();
    assert_eq!((attributes.get("RedrivePolicy"), &attributes["VisibilityTimeout"]), (None, &json!("30")));
    let some = json!({ "QueueUrl": url, "AttributeNames": ["DelaySeconds"] });
    let some = done(&mut world, "sqs:GetQueueAttributes", some);
    assert_eq!(some, json!({ "Attributes": { "DelaySeconds": "0" } }));
    done(&mut world, "sqs:TagQueue", json!({ "QueueUrl": url, "Tags": { "a": "b" } }));
    assert_eq!(done(&mut world, "sqs:ListQueueTags", json!({ "QueueUrl": url })), json!({ "Tags": { "a": "b" } }));
    done(&mut world, "sqs:DeleteQueue", json!({ "QueueUrl": url }));
    refused(&mut world, "sqs:GetQueueUrl", json!({ "QueueName": "jobs" }), "QueueDoesNotExist");
}

#[test]
fn a_namespace_is_there_at_once_and_stays_while_it_has_services() {
    let mut world = crate::world();
    let create = json!({ "Name": "shop.local", "Vpc": "vpc-1", "Description": "Names", "CreatorRequestId": "x" });
    let operation = done(&mut world, "servicediscovery:CreatePrivateDnsNamespace", create.clone());
    let operation = done(&mut world, "servicediscovery:GetOperation", operation)["Operation"].take();
    assert_eq!((&operation["Status"], &operation["Type"]), (&json!("SUCCESS"), &json!("CREATE_NAMESPACE")));
    let id = operation["Targets"]["NAMESPACE"].clone();
    refused(&mut world, "servicediscovery:CreatePrivateDnsNamespace", create, "NamespaceAlreadyExists");
    let found = done(&mut world, "servicediscovery:GetNamespace", json!({ "Id": id }))["Namespace"].take();
    assert_eq!((&found["Name"], &found["Type"], &found["Id"]), (&json!("shop.local"), &json!("DNS_PRIVATE"), &id));
    assert!(found["Properties"]["DnsProperties"]["HostedZoneId"].is_string(), "{found}");
    let by_type = json!({ "Filters": [{ "Name": "TYPE", "Values": ["HTTP"] }] });
    let none = done(&mut world, "servicediscovery:ListNamespaces", by_type);
    assert_eq!(none, json!({ "Namespaces": [] }));
    let service = json!({
        "Name": "web", "DnsConfig": { "NamespaceId": id, "DnsRecords": [{ "Type": "A", "TTL": 10 }] },
    });
    let made = done(&mut world, "servicediscovery:CreateService", service)["Service"].take();
    assert_eq!((&made["NamespaceId"], &made["DnsConfig"]["RoutingPolicy"]), (&id, &json!("MULTIVALUE")), "{made}");
    refused(&mut world, "servicediscovery:DeleteNamespace", json!({ "Id": id }), "ResourceInUse");
    let update = json!({
        "Id": made["Arn"], "Service": { "Description": "d", "DnsConfig": { "DnsRecords": [{ "Type": "A", "TTL": 20 }] } },
    });
    let updated = done(&mut world, "servicediscovery:UpdateService", update);
    let updated = done(&mut world, "servicediscovery:GetOperation", updated)["Operation"].take();
    assert_eq!((&updated["Type"], &updated["Targets"]["SERVICE"]), (&json!("UPDATE_SERVICE"), &made["Id"]));
    let found = done(&mut world, "servicediscovery:GetService", json!({ "Id": made["Id"] }))["Service"].take();
    assert_eq!((&found["DnsConfig"]["DnsRecords"][0]["TTL"], &found["NamespaceId"]), (&json!(20), &id), "{found}");
    done(&mut world, "servicediscovery:DeleteService", json!({ "Id": made["Id"] }));
    done(&mut world, "servicediscovery:DeleteNamespace", json!({ "Id": id }));
    refused(&mut world, "servicediscovery:GetNamespace", json!({ "Id": id }), "NamespaceNotFound");
    refused(&mut world, "servicediscovery:GetOperation", json!({ "OperationId": "x" }), "OperationNotFound");
}

#[test]
fn a_rule_is_held_by_its_targets() {
    let mut world = crate::world().at_schema(5);
    refused(&mut world, "events:PutRule", json!({ "Name": "hourly" }), "ValidationException");
    let rule = json!({ "Name": "hourly", "ScheduleExpression": "rate(1 hour)" });
    let arn = done(&mut world, "events:PutRule", rule);
    assert_eq!(arn, json!({ "RuleArn": "arn:aws:events:eu-west-1:123456789012:rule/hourly" }));
    let targets =
        json!({ "Rule": "hourly", "Targets": [{ "Id": "a", "Arn": "x", "Input": "{ }" }, { "Id": "b", "Arn": "y" }] });
    done(&mut world, "events:PutTargets", targets);
    refused(&mut world, "events:DeleteRule", json!({ "Name": "hourly" }), "ValidationException");
    done(&mut world, "events:RemoveTargets", json!({ "Rule": "hourly", "Ids": ["b"] }));
    let left = done(&mut world, "events:ListTargetsByRule", json!({ "Rule": "hourly", "EventBusName": "default" }));
    assert_eq!((&left["Targets"][0]["Input"], left["Targets"].as_array().unwrap().len()), (&json!("{ }"), 1), "{left}");
    done(&mut world, "events:RemoveTargets", json!({ "Rule": "hourly", "Ids": ["a"] }));
    done(&mut world, "events:DisableRule", json!({ "Name": "hourly" }));
    let found = done(&mut world, "events:DescribeRule", json!({ "Name": "hourly" }));
    assert_eq!((&found["State"], &found["EventBusName"]), (&json!("DISABLED"), &json!("default")), "{found}");
    done(&mut world, "events:DeleteRule", json!({ "Name": "hourly" }));
    refused(&mut world, "events:ListTargetsByRule", json!({ "Rule": "hourly" }), "ResourceNotFoundException");
}

#[test]
fn an_alarm_keeps_its_state_where_it_is_put_again() {
    let mut world = crate::world().at_schema(5);
    let put = |threshold: f64| json!({ "AlarmName": "busy", "Threshold": threshold, "AlarmActions": ["arn"] });
    done(&mut world, "cloudwatch:PutMetricAlarm", put(10.0));
    let state = json!({ "AlarmName": "busy", "StateValue": "ALARM", "StateReason": "test" });
    done(&mut world, "cloudwatch:SetAlarmState", state);
    done(&mut world, "cloudwatch:PutMetricAlarm", put(20.0));
    done(&mut world, "cloudwatch:DisableAlarmActions", json!({ "AlarmNames": ["busy"] }));
    let found = done(&mut world, "cloudwatch:DescribeAlarms", json!({ "AlarmNames": ["busy", "other"] }));
    let alarm = &found["MetricAlarms"][0];
    assert_eq!((&alarm["StateValue"], &alarm["Threshold"]), (&json!("ALARM"), &json!(20.0)), "{found}");
    assert_eq!((&alarm["OKActions"], &alarm["ActionsEnabled"]), (&json!([]), &json!(false)), "{found}");
    done(&mut world, "cloudwatch:DeleteAlarms", json!({ "AlarmNames": ["busy"] }));
    assert_eq!(done(&mut world, "cloudwatch:DescribeAlarms", json!({}))["MetricAlarms"], json!([]));
    let wrong = json!({ "DashboardName": "d", "DashboardBody": "x" });
    refused(&mut world, "cloudwatch:PutDashboard", wrong, "DashboardInvalidInputError");
    let body = "{\"widgets\":  []}";
    done(&mut world, "cloudwatch:PutDashboard", json!({ "DashboardName": "d", "DashboardBody": body }));
    let found = done(&mut world, "cloudwatch:GetDashboard", json!({ "DashboardName": "d" }));
    assert_eq!(found["DashboardBody"], body);
}

#[test]
fn a_topic_goes_with_its_subscriptions() {
    let mut world = crate::world();
    let topic = done(&mut world, "sns:CreateTopic", json!({ "Name": "news" }));
    let arn = topic["TopicArn"].clone();
    assert_eq!(done(&mut world, "sns:CreateTopic", json!({ "Name": "news" })), topic);
    let set = json!({ "TopicArn": arn, "AttributeName": "DisplayName", "AttributeValue": "News" });
    done(&mut world, "sns:SetTopicAttributes", set);
    let attributes = done(&mut world, "sns:GetTopicAttributes", topic.clone())["Attributes"].take();
    assert_eq!((&attributes["DisplayName"], &attributes["TopicArn"]), (&json!("News"), &arn), "{attributes}");
    assert!(attributes["Policy"].as_str().unwrap().contains("__default_policy_ID"), "{attributes}");
    let subscribe = json!({ "TopicArn": arn, "Protocol": "email", "Endpoint": "q", "ReturnSubscriptionArn": true });
    let made = done(&mut world, "sns:Subscribe", subscribe.clone());
    assert_eq!(done(&mut world, "sns:Subscribe", subscribe), made);
    let attributes = done(&mut world, "sns:GetSubscriptionAttributes", made.clone())["Attributes"].take();
    assert_eq!((&attributes["Endpoint"], &attributes["RawMessageDelivery"]), (&json!("q"), &json!("false")));
    let all = done(&mut world, "sns:ListSubscriptionsByTopic", json!({ "TopicArn": arn }));
    assert_eq!(all["Subscriptions"][0]["SubscriptionArn"], made["SubscriptionArn"], "{all}");
    done(&mut world, "sns:DeleteTopic", topic.clone());
    refused(&mut world, "sns:GetTopicAttributes", topic, "NotFoundException");
    refused(&mut world, "sns:GetSubscriptionAttributes", made, "NotFoundException");
}

#[test]
fn a_key_is_found_by_its_aliases() {
    let mut world = crate::world();
    let request = json!({ "Description": "d", "Tags": [{ "TagKey": "a", "TagValue": "b" }] });
    let key = done(&mut world, "kms:CreateKey", request)["KeyMetadata"].take();
    let alias = json!({ "AliasName": "alias/shop", "TargetKeyId": key["Arn"] });
    done(&mut world, "kms:CreateAlias", alias.clone());
    refused(&mut world, "kms:CreateAlias", alias, "AlreadyExistsException");
    for name in
        [&key["KeyId"], &key["Arn"], &json!("alias/shop"), &json!("arn:aws:kms:eu-west-1:123456789012:alias/shop")]
    {
        let found = done(&mut world, "kms:DescribeKey", json!({ "KeyId": name }));
        assert_eq!(found["KeyMetadata"]["KeyId"], key["KeyId"], "{name}");
    }
    done(&mut world, "kms:EnableKeyRotation", json!({ "KeyId": key["Arn"] }));
    let status = done(&mut world, "kms:GetKeyRotationStatus", json!({ "KeyId": key["KeyId"] }));
    assert_eq!(status["KeyRotationEnabled"], true);
    let aliases = done(&mut world, "kms:ListAliases", json!({ "KeyId": key["Arn"] }));
    assert_eq!(aliases["Aliases"][0]["TargetKeyId"], key["KeyId"], "{aliases}");
    let tags = done(&mut world, "kms:ListResourceTags", json!({ "KeyId": key["KeyId"] }));
    assert_eq!(tags["Tags"], json!([{ "TagKey": "a", "TagValue": "b" }]));
    done(&mut world, "kms:ScheduleKeyDeletion", json!({ "KeyId": key["KeyId"] }));
    world.now += 30 * 86_400_000;
    world.run_timers();
    refused(&mut world, "kms:DescribeKey", json!({ "KeyId": key["KeyId"] }), "NotFoundException");
    assert_eq!(done(&mut world, "kms:ListAliases", json!({ "KeyId": key["KeyId"] }))["Aliases"], json!([]));
}

#[test]
fn a_database_has_an_endpoint_and_no_password() {
    let mut world = crate::world();
    let request = json!({ "DBInstanceIdentifier": "Api", "DBInstanceClass": "db.t3.micro", "Engine": "postgres", "EngineVersion": "16", "MasterUserPassword": "p4ssword" });
    let made = done(&mut world, "rds:CreateDBInstance", request)["DBInstance"].take();
    assert_eq!((&made["DBInstanceIdentifier"], &made["Endpoint"]["Port"]), (&json!("api"), &json!(5432)), "{made}");
    assert!(!made.to_string().contains("p4ss") && made["DBInstanceStatus"] == "available", "{made}");
    let by_id = json!({ "Filters": [{ "Name": "dbi-resource-id", "Values": [made["DbiResourceId"]] }] });
    assert_eq!(done(&mut world, "rds:DescribeDBInstances", by_id)["DBInstances"][0], made);
    done(&mut world, "rds:ModifyDBInstance", json!({ "DBInstanceIdentifier": "api", "DBPortNumber": 5433 }));
    let found = done(&mut world, "rds:DescribeDBInstances", json!({ "DBInstanceIdentifier": "api" }));
    assert_eq!(found["DBInstances"][0]["Endpoint"]["Port"], 5433, "{found}");
    refused(&mut world, "rds:DescribeDBInstances", json!({ "DBInstanceIdentifier": "b" }), "DBInstanceNotFoundFault");
    let subnets = json!({ "DBSubnetGroupName": "g", "DBSubnetGroupDescription": "a", "SubnetIds": ["subnet-none"] });
    refused(&mut world, "rds:CreateDBSubnetGroup", subnets, "InvalidSubnet");
}

#[test]
fn long_lists_come_in_pages() {
    let mut world = crate::world();
    for number in 0..5 {
        done(&mut world, "sqs:CreateQueue", json!({ "QueueName": format!("q{number}") }));
    }
    let (mut found, mut token) = (Vec::new(), Value::Null);
    for _ in 0..3 {
        let page = done(&mut world, "sqs:ListQueues", json!({ "MaxResults": 2, "NextToken": token }));
        found.extend(page["QueueUrls"].as_array().unwrap().clone());
        token = page["NextToken"].clone();
    }
    assert!(token.is_null() && found.len() == 5 && found[4].as_str().unwrap().ends_with("/q4"), "{found:?}");
    refused(&mut world, "sqs:ListQueues", json!({ "NextToken": "?" }), "InvalidParameterValueException");
}

#[test]
fn a_read_with_very_long_lists_is_refused() {
    let w = &mut crate::world();
    let names = |count: usize| json!({ "AlarmNames": vec!["busy"; count] });
    done(w, "cloudwatch:DescribeAlarms", names(1_000));
    refused(w, "cloudwatch:DescribeAlarms", names(1_001), "InvalidParameterValueException");
}

/// Runs CreateStack or UpdateStack with the DynamoDB table `orders`, and returns the table's description.
fn deploy_table(world: &mut World, operation: &str, type_name: &str, mut properties: Value) -> Value {
    properties["TableName"] = json!("orders");
    properties["KeySchema"] = json!([{ "AttributeName": "id", "KeyType": "HASH" }]);
    properties["AttributeDefinitions"] = json!([{ "AttributeName": "id", "AttributeType": "S" }]);
    let template = json!({ "Resources": { "Orders": { "Type": type_name, "Properties": properties } } });
    let request = json!({ "StackName": "shop", "TemplateBody": template.to_string() });
    done(world, &format!("cloudformation:{operation}"), request);
    for _ in 0..20 {
        world.now += 10_000;
        world.run_timers();
    }
    let events = done(world, "cloudformation:DescribeStackEvents", json!({ "StackName": "shop" }));
    let status = text(&events, "/StackEvents/0/ResourceStatus");
    assert!(["CREATE_COMPLETE", "UPDATE_COMPLETE"].contains(&status.as_str()), "{events:#}");
    done(world, "dynamodb:DescribeTable", json!({ "TableName": "orders" }))["Table"].take()
}

#[test]
fn a_stack_adds_changes_and_removes_the_features_of_a_table() {
    let world = &mut crate::world();
    let plain = json!({ "BillingMode": "PAY_PER_REQUEST" });
    deploy_table(world, "CreateStack", "AWS::DynamoDB::Table", plain.clone());
    let statuses = |world: &mut World| {
        let reads = [
            ("dynamodb:DescribeTimeToLive", "/TimeToLiveDescription/TimeToLiveStatus"),
            ("dynamodb:DescribeContributorInsights", "/ContributorInsightsStatus"),
            ("dynamodb:DescribeKinesisStreamingDestination", "/KinesisDataStreamDestinations/0/DestinationStatus"),
        ];
        reads.map(|(operation, pointer)| text(&done(world, operation, json!({ "TableName": "orders" })), pointer))
    };
    done(world, "kinesis:CreateStream", json!({ "StreamName": "changes", "ShardCount": 1 }));
    for view in ["NEW_IMAGE", "OLD_IMAGE"] {
        let properties = json!({
            "BillingMode": "PAY_PER_REQUEST",
            "StreamSpecification": { "StreamViewType": view },
            "SSESpecification": { "SSEEnabled": true },
            "TimeToLiveSpecification": { "AttributeName": "until", "Enabled": true },
            "ContributorInsightsSpecification": { "Enabled": true },
            "KinesisStreamSpecification": { "StreamArn": crate::callers::arn("kinesis", "stream/changes") },
            "GlobalSecondaryIndexes": [{
                "IndexName": "by-id", "KeySchema": [{ "AttributeName": "id", "KeyType": "HASH" }],
                "Projection": { "ProjectionType": "ALL" },
            }],
        });
        let table = deploy_table(world, "UpdateStack", "AWS::DynamoDB::Table", properties);
        assert_eq!(table["StreamSpecification"]["StreamViewType"], view);
        assert_eq!(table["GlobalSecondaryIndexes"][0]["IndexName"], "by-id", "{table}");
        assert_eq!(table["SSEDescription"]["Status"], "ENABLED");
        assert_eq!(statuses(world), ["ENABLED", "ENABLED", "ACTIVE"]);
    }
    let table = deploy_table(world, "UpdateStack", "AWS::DynamoDB::Table", plain);
    for field in ["StreamSpecification", "GlobalSecondaryIndexes", "SSEDescription"] {
        assert_eq!(table.get(field), None, "{field}");
    }
    assert_eq!(statuses(world), ["DISABLED"; 3]);
}

#[test]
fn a_global_table_has_the_capacity_of_the_replica_in_the_region_of_its_stack() {
    let replicas = [("us-east-1", 9), ("eu-west-1", 3)].map(|(region, units)| {
        json!({ "Region": region, "ReadProvisionedThroughputSettings": { "ReadCapacityUnits": units } })
    });
    let scaling = json!({
        "MinCapacity": 2, "MaxCapacity": 8, "TargetTrackingScalingPolicyConfiguration": { "TargetValue": 70 },
    });
    let properties = json!({
        "Replicas": replicas, "WriteProvisionedThroughputSettings": { "WriteCapacityAutoScalingSettings": scaling },
    });
    let table = deploy_table(&mut crate::world(), "CreateStack", "AWS::DynamoDB::GlobalTable", properties);
    assert_eq!(table["ProvisionedThroughput"]["ReadCapacityUnits"], 3);
    assert_eq!(table["ProvisionedThroughput"]["WriteCapacityUnits"], 2);
}
