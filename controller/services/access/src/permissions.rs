//! The IAM action and the resources that a request needs. A request must be allowed on every resource that it names.

use drydock_kit::{Scope, State};
use drydock_model::arn::{partition, short_name};
use serde_json::Value;

/// An action on resources.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Permission {
    /// Such as `sqs:SendMessage`.
    pub action: String,
    /// ARNs. The list is `*` alone if the request names no resource that Drydock recognises.
    pub resources: Vec<String>,
    /// The ARN of the ECS cluster in which the action takes place.
    pub cluster: Option<String>,
}

/// IAM's action for an operation of the service with this name in signatures.
#[must_use]
pub fn action(signing: &str, operation: &str) -> String {
    let name = match (signing, operation) {
        ("sqs" | "sns", _) => operation.trim_end_matches("Batch"),
        ("lambda", "Invoke") => "InvokeFunction",
        ("s3", "HeadObject") => "GetObject",
        (
            "s3",
            "CopyObject" | "CreateMultipartUpload" | "UploadPart" | "UploadPartCopy" | "CompleteMultipartUpload",
        ) => "PutObject",
        ("s3", "DeleteObjects") => "DeleteObject",
        ("s3", "HeadBucket" | "ListObjects" | "ListObjectsV2") => "ListBucket",
        ("s3", "ListBuckets") => "ListAllMyBuckets",
        ("s3", "ListObjectVersions") => "ListBucketVersions",
        ("s3", "ListMultipartUploads") => "ListBucketMultipartUploads",
        ("s3", "ListParts") => "ListMultipartUploadParts",
        _ => operation,
    };
    let service = match signing {
        "monitoring" => "cloudwatch",
        "tagging" => "tag",
        other => other,
    };
    [service, ":", name].concat()
}

impl Permission {
    /// An action on one resource, or on `*`.
    #[must_use]
    pub fn on(action: &str, resource: &str) -> Self {
        Self { action: action.to_owned(), resources: vec![resource.to_owned()], cluster: None }
    }

    /// The permission for a request, which is given as AWS's JSON.
    #[must_use]
    pub fn of(state: &State, scope: &Scope, signing: &str, operation: &str, request: &Value) -> Self {
        let reader = Reader { state, scope, signing, operation, request };
        let mut resources = reader.resources();
        if resources.is_empty() {
            resources.push("*".to_owned());
        }
        let is_in_cluster =
            signing == "ecs" && !operation.ends_with("Resource") && !operation.ends_with("ServiceDeployment");
        Self {
            action: action(signing, operation),
            resources,
            cluster: is_in_cluster.then(|| reader.arn("cluster/", reader.cluster())),
        }
    }
}

struct Reader<'a> {
    state: &'a State,
    scope: &'a Scope,
    signing: &'a str,
    operation: &'a str,
    request: &'a Value,
}

fn items(value: &Value) -> &[Value] {
    value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice)
}

impl Reader<'_> {
    /// The values of these fields, each of which is a text or a list of texts.
    fn texts<'a>(&'a self, fields: &'a [&str]) -> impl Iterator<Item = &'a str> {
        fields
            .iter()
            .flat_map(|field| items(&self.request[field]))
            .filter_map(Value::as_str)
            .filter(|text| !text.is_empty())
    }

    /// An ARN in the request's own region and account, because that is where the request acts.
    fn arn(&self, kind: &str, name: &str) -> String {
        let Scope { region, account } = self.scope;
        let (kind, name) = name
            .strip_prefix("arn:")
            .and_then(|rest| rest.splitn(5, ':').nth(4))
            .map_or((kind, name), |path| ("", path));
        ["arn:", partition(region), ":", self.signing, ":", region, ":", account, ":", kind, name].concat()
    }

    fn arns(&self, kind: &str, fields: &[&str]) -> Vec<String> {
        self.texts(fields).map(|name| self.arn(kind, name)).collect()
    }

    fn cluster(&self) -> &str {
        self.texts(&["cluster"]).next().map_or("default", short_name)
    }

    fn resources(&self) -> Vec<String> {
        match (self.signing, self.operation) {
            (
                _,
                "ListQueues"
                | "ListTopics"
                | "ListSubscriptions"
                | "ListTables"
                | "ListBuckets"
                | "GetAuthorizationToken",
            ) => Vec::new(),
            ("ecs", _) => self.of_ecs(),
            ("s3", _) => self.of_s3(),
            ("sqs", _) => {
                let names = self.texts(&["QueueUrl", "QueueName", "SourceArn", "DestinationArn"]);
                names.map(|url| self.arn("", url.trim_end_matches('/').rsplit('/').next().unwrap_or(url))).collect()
            }
            ("sns", _) => self.arns("", &["TopicArn", "TargetArn", "SubscriptionArn", "ResourceArn", "Name"]),
            ("lambda", _) => self.texts(&["FunctionName", "Resource"]).map(|name| self.function(name)).collect(),
            ("states", _) => self.arns("", &["stateMachineArn", "executionArn", "activityArn", "resourceArn"]),
            ("codebuild", _) => {
                let named = self.texts(&["projectName", "name", "names", "id", "ids"]);
                named.map(|name| self.arn("project/", short_name(name).split(':').next().unwrap_or(name))).collect()
            }
            ("dynamodb", _) => self.arns("table/", &["TableName", "ResourceArn"]),
            ("ecr", _) => self.arns("repository/", &["repositoryName", "repositoryNames", "resourceArn"]),
            // A change set's ARN selects its own stack, whichever stack the request names.
            ("cloudformation", _) if !self.texts(&["ChangeSetName"]).any(|name| name.starts_with("arn:")) => {
                let names = self.texts(&["StackName"]).map(|stack| stack.split('/').nth(1).unwrap_or(stack));
                names.map(|name| self.arn("stack/", &format!("{name}/*"))).collect()
            }
            ("ssm", _) => {
                self.texts(&["Name", "Names", "Path", "ResourceId"]).map(|name| self.parameter(name)).collect()
            }
            ("secretsmanager", _) => {
                self.texts(&["SecretId", "SecretIdList", "Name"]).map(|id| self.secret(id)).collect()
            }
            ("logs", _) => {
                let stream = self.texts(&["logStreamName"]).next().unwrap_or_default();
                let groups = self.arns("log-group:", &["logGroupName", "logGroupIdentifier"]);
                groups.iter().map(|group| format!("{}:log-stream:{stream}", group.trim_end_matches(":*"))).collect()
            }
            ("events", "PutEvents") => {
                let buses = items(&self.request["Entries"])
                    .iter()
                    .map(|entry| entry["EventBusName"].as_str().unwrap_or("default"));
                buses.map(|bus| self.arn("event-bus/", bus)).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Without the version or label after the name.
    fn parameter(&self, name: &str) -> String {
        let arn = self.arn("parameter/", name.trim().trim_start_matches('/'));
        arn.split(':').take(6).collect::<Vec<_>>().join(":")
    }

    /// A request names a function by its name, its ARN or a partial ARN, and may name the qualifier separately.
    fn function(&self, name: &str) -> String {
        let name = name.split_once(":function:").map_or(name, |(_, name)| name);
        match self.texts(&["Qualifier"]).next().filter(|_| !name.contains(':')) {
            Some(qualifier) => self.arn("", &format!("function:{name}:{qualifier}")),
            None => self.arn("", &format!("function:{name}")),
        }
    }

    /// A secret's ARN ends with six characters that requests may leave out.
    fn secret(&self, id: &str) -> String {
        match self.state.secret_by_id(self.scope, id) {
            Ok(row) => row.document.arn().to_owned(),
            Err(_) if id.starts_with("arn:") => self.arn("", id),
            Err(_) => self.arn("secret:", &format!("{id}-??????")),
        }
    }

    fn of_s3(&self) -> Vec<String> {
        let bucket = format!(
            "arn:{}:s3:::{}",
            partition(&self.scope.region),
            self.request["Bucket"].as_str().unwrap_or_default()
        );
        let objects =
            items(if self.operation == "DeleteObjects" { &self.request["Delete"]["Objects"] } else { self.request });
        objects
            .iter()
            .map(|object| object["Key"].as_str().map_or_else(|| bucket.clone(), |key| format!("{bucket}/{key}")))
            .collect()
    }

    fn of_ecs(&self) -> Vec<String> {
        let in_cluster = |kind: &str, fields| self.arns(&[kind, "/", self.cluster(), "/"].concat(), fields);
        match self.operation {
            "TagResource" | "UntagResource" | "ListTagsForResource" => self.arns("", &["resourceArn"]),
            "StopServiceDeployment" | "ContinueServiceDeployment" => self.arns("", &["serviceDeploymentArn"]),
            "RunTask" | "StartTask" | "RegisterTaskDefinition" | "DeregisterTaskDefinition" => {
                let with_revision = |arn: String| if arn.matches(':').count() == 5 { arn + ":*" } else { arn };
                self.arns("task-definition/", &["taskDefinition", "family"]).into_iter().map(with_revision).collect()
            }
            name if name.starts_with("List") => Vec::new(),
            name if name.contains("Cluster") => self.arns("cluster/", &["cluster", "clusterName", "clusters"]),
            _ => [
                in_cluster("service", &["service", "serviceName", "services"]),
                in_cluster("task", &["task", "tasks"]),
                in_cluster("container-instance", &["containerInstance", "containerInstances"]),
            ]
            .concat(),
        }
    }
}
