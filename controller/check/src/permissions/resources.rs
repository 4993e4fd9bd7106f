//! Reads the policies of roles and of resources, each at most once in a check.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;

use drydock_kit::resources::{entries, items, text};
use drydock_policy::{Arn, Context, Policy, RolePolicies};
use serde::Deserialize;
use serde_json::{Value, json};

use super::call::{regional_arn, s3_arn};
use super::calls::Fleet;
use crate::stored::in_use::BUCKET_ENCRYPTION;
use crate::{Account, FindingResource, is_placeholder};

/// A file system without a policy admits every client that can reach it.
const OPEN_FILE_SYSTEM: &str =
    r#"{ "Statement": { "Effect": "Allow", "Principal": "*", "Action": "elasticfilesystem:Client*" } }"#;

/// The policies that a check has read so far.
pub(crate) struct Policies {
    roles: RefCell<BTreeMap<String, Option<Arc<RolePolicies>>>>,
    guards: RefCell<BTreeMap<String, Arc<Guard>>>,
    of_logs: OnceCell<Policy>,
    pub(super) fleets: OnceCell<Vec<Fleet>>,
}

/// Everything about a resource that decides who may use it.
#[derive(Debug, Default)]
pub(super) struct Guard {
    pub(super) arn: String,
    /// `None` if Drydock doesn't have the resource, or if resources of its kind have no policy.
    pub(super) resource: Option<FindingResource>,
    pub(super) policy: Policy,
    /// The id, the alias or the ARN of the KMS key that encrypts the resource.
    pub(super) key: Option<String>,
    /// Only a key can be disabled.
    pub(super) is_disabled: bool,
    /// Whether the resource is one of the keys that AWS manages.
    pub(super) is_managed_key: bool,
    /// Whether Drydock has invented the resource, so that even its ARN may be another one on AWS.
    pub(super) is_stand_in: bool,
    /// `None` if the tags aren't known.
    tags: Option<Vec<(String, String)>>,
}

impl Policies {
    pub(crate) const fn new() -> Self {
        Self {
            roles: RefCell::new(BTreeMap::new()),
            guards: RefCell::new(BTreeMap::new()),
            of_logs: OnceCell::new(),
            fleets: OnceCell::new(),
        }
    }

    /// The role with this name or ARN.
    pub(super) fn role(&self, account: &Account<'_>, role: &str) -> Option<Arc<RolePolicies>> {
        let read = || drydock_iam::read_role(account.query.state, account.query.scope, role).map(Arc::new);
        self.roles.borrow_mut().entry(role.to_owned()).or_insert_with(read).clone()
    }

    /// The existing roles that [`Self::role`] has been asked for.
    pub(super) fn used_roles(&self) -> Vec<Arc<RolePolicies>> {
        self.roles.borrow().values().flatten().cloned().collect()
    }

    pub(super) fn guard(&self, account: &Account<'_>, arn: &str) -> Arc<Guard> {
        let read = || {
            let local = Arn::parse(arn).filter(|fields| account.query.scope.contains(fields));
            let guard = local.and_then(|fields| Reader { account, arn, fields }.guard());
            Arc::new(guard.unwrap_or_else(|| Guard { arn: arn.to_owned(), ..Guard::default() }))
        };
        Arc::clone(self.guards.borrow_mut().entry(arn.to_owned()).or_insert_with(read))
    }

    /// Like [`Self::guard`], but a stand-in counts as a resource that Drydock doesn't have.
    pub(super) fn guard_on_aws(&self, account: &Account<'_>, arn: &str) -> Arc<Guard> {
        let guard = self.guard(account, arn);
        let ids = guard.resource.iter().map(|resource| resource.id.as_str());
        if !ids.chain([arn]).any(|id| account.is_stand_in(id)) {
            return guard;
        }
        Arc::new(Guard { arn: guard.arn.clone(), is_stand_in: true, ..Guard::default() })
    }
}

impl Guard {
    pub(super) fn is_key_of_aws(&self) -> bool {
        self.is_managed_key || self.arn.contains(":alias/aws/")
    }

    /// Adds the condition keys that follow from the resource.
    pub(super) fn add_keys(&self, account: &Account<'_>, context: &mut Context) {
        let Some(arn) = Arn::parse(&self.arn) else { return };
        if !arn.region.is_empty() {
            context.set("aws:RequestedRegion", arn.region);
        }
        if self.resource.is_some() {
            context.set("aws:ResourceAccount", &account.query.scope.account);
            context.set("s3:ResourceAccount", &account.query.scope.account);
        } else if !arn.account.is_empty() && !is_placeholder(&self.arn) {
            context.set("aws:ResourceAccount", arn.account);
        }
        let Some(tags) = &self.tags else { return };
        for prefix in ["aws", arn.service].map(|namespace| format!("{namespace}:ResourceTag/")) {
            for (key, value) in tags {
                context.set(&format!("{prefix}{key}"), value);
            }
            // A deployment can add the stack's tags, which no template shows.
            if !account.is_offline() {
                context.complete(&prefix);
            }
        }
    }
}

struct Reader<'r, 'a> {
    account: &'r Account<'a>,
    arn: &'r str,
    fields: Arn<'r>,
}

impl Reader<'_, '_> {
    fn guard(&self) -> Option<Guard> {
        match self.fields.service {
            "sqs" => self.queue(),
            "sns" => self.topic(),
            "lambda" => self.function(),
            "s3" => self.bucket(),
            "ecr" => self.repository(),
            "kms" => self.key(),
            "elasticfilesystem" => self.file_system(),
            "dynamodb" => self.table(),
            "kinesis" => self.stream(),
            "events" => self.bus(),
            "logs" => self.log_group(),
            "secretsmanager" => self.secret(),
            "ssm" => self.parameter(),
            _ => None,
        }
    }

    /// A part of a response. These reads are refused if the resource or its policy doesn't exist.
    fn read(&self, operation: &str, request: &Value, pointer: &str) -> Option<Value> {
        let mut response: Value = self.account.read(operation, request).ok()?;
        response.pointer_mut(pointer).map(Value::take)
    }

    fn named(&self, resource_type: &str, id: &str, name: &str, policy: Option<&Value>) -> Guard {
        let document = policy.and_then(Value::as_str).filter(|document| !document.is_empty());
        Guard {
            arn: self.arn.to_owned(),
            resource: Some(self.account.resource(resource_type, id, name)),
            policy: document.map_or_else(Policy::default, |document| Policy::parse("the resource's policy", document)),
            ..Guard::default()
        }
    }

    fn with_attributes(&self, resource_type: &str, attributes: &Value) -> Guard {
        let key = attributes["KmsMasterKeyId"].as_str().map(str::to_owned);
        Guard { key, ..self.named(resource_type, self.arn, self.fields.resource, attributes.get("Policy")) }
    }

    fn queue(&self) -> Option<Guard> {
        let request =
            json!({ "QueueUrl": self.fields.resource, "AttributeNames": ["Policy", "KmsMasterKeyId", "QueueArn"] });
        let attributes = self.read("sqs:GetQueueAttributes", &request, "/Attributes")?;
        let listed = self.read("sqs:ListQueueTags", &json!({ "QueueUrl": self.fields.resource }), "")?;
        let tags = entries(&listed["Tags"]).map(|(key, value)| (key.clone(), text(value))).collect();
        Some(Guard { tags: Some(tags), ..self.with_attributes("AWS::SQS::Queue", &attributes) })
    }

    fn topic(&self) -> Option<Guard> {
        let attributes = self.read("sns:GetTopicAttributes", &json!({ "TopicArn": self.arn }), "/Attributes")?;
        Some(self.with_attributes("AWS::SNS::Topic", &attributes))
    }

    /// Each alias and each version has a policy of its own.
    fn function(&self) -> Option<Guard> {
        let request = json!({ "FunctionName": self.arn });
        let name = text(&self.read("lambda:GetFunctionConfiguration", &request, "/FunctionName")?);
        let unqualified = regional_arn(self.account, "lambda", &format!("function:{name}"));
        let policy = self.read("lambda:GetPolicy", &request, "/Policy");
        Some(self.named("AWS::Lambda::Function", &unqualified, &name, policy.as_ref()))
    }

    fn bucket(&self) -> Option<Guard> {
        let name = self.fields.resource.split('/').next()?;
        let request = json!({ "Bucket": name });
        self.read("s3:HeadBucket", &request, "")?;
        let policy = self.read("s3:GetBucketPolicy", &request, "/Policy");
        let encryption = self.read("s3:GetBucketEncryption", &request, BUCKET_ENCRYPTION);
        let key = encryption.and_then(|encryption| encryption.get("KMSMasterKeyID").map(text));
        Some(Guard { key, ..self.named("AWS::S3::Bucket", &s3_arn(self.account, name), name, policy.as_ref()) })
    }

    fn repository(&self) -> Option<Guard> {
        let name = self.fields.resource.strip_prefix("repository/")?;
        // DescribeRepositories would read all repositories.
        self.read("ecr:ListImages", &json!({ "repositoryName": name, "maxResults": 1 }), "")?;
        let policy = self.read("ecr:GetRepositoryPolicy", &json!({ "repositoryName": name }), "/policyText");
        Some(self.named("AWS::ECR::Repository", self.arn, name, policy.as_ref()))
    }

    fn table(&self) -> Option<Guard> {
        let name = self.fields.resource.split('/').nth(1)?;
        let arn = regional_arn(self.account, "dynamodb", &format!("table/{name}"));
        // A table's policy covers its indexes, but each stream has its own.
        let owner = if self.fields.resource.split('/').nth(2) == Some("stream") { self.arn } else { &arn };
        let policy = self.read("dynamodb:GetResourcePolicy", &json!({ "ResourceArn": owner }), "/Policy")?;
        Some(self.named("AWS::DynamoDB::Table", &arn, name, Some(&policy)))
    }

    /// A stream and each of its consumers have their own policies.
    fn stream(&self) -> Option<Guard> {
        let name = self.fields.resource.split('/').nth(1)?;
        let policy = self.read("kinesis:GetResourcePolicy", &json!({ "ResourceARN": self.arn }), "/Policy")?;
        Some(self.named("AWS::Kinesis::Stream", self.arn, name, Some(&policy))).filter(|guard| !guard.policy.is_empty())
    }

    fn bus(&self) -> Option<Guard> {
        let name = self.fields.resource.strip_prefix("event-bus/")?;
        let policy = self.read("events:DescribeEventBus", &json!({ "Name": name }), "/Policy")?;
        Some(self.named("AWS::Events::EventBus", self.arn, name, Some(&policy)))
    }

    fn key(&self) -> Option<Guard> {
        let request = json!({ "KeyId": self.arn });
        let metadata = self.read("kms:DescribeKey", &request, "/KeyMetadata")?;
        let policy = self.read("kms:GetKeyPolicy", &request, "/Policy");
        let listed = self.read("kms:ListResourceTags", &request, "")?;
        let tags = items(&listed["Tags"]).iter().map(|tag| (text(&tag["TagKey"]), text(&tag["TagValue"]))).collect();
        let arn = text(&metadata["Arn"]);
        let mut guard = self.named("AWS::KMS::Key", &arn, metadata["KeyId"].as_str()?, policy.as_ref());
        let is_managed_key = metadata["KeyManager"] == "AWS";
        if !is_managed_key {
            match self.account.list::<Grant>("kms:ListGrants", request, "Grants") {
                Ok(grants) => grants.iter().for_each(|grant| guard.policy.append(grant.as_policy())),
                // The key's own denials must still count.
                Err(_) => guard.policy.append(Policy::unknown("the key's grants")),
            }
        }
        Some(Guard { arn, is_managed_key, is_disabled: metadata["Enabled"] == false, tags: Some(tags), ..guard })
    }

    fn file_system(&self) -> Option<Guard> {
        let id = self.fields.resource.strip_prefix("file-system/")?;
        let request = json!({ "FileSystemId": id });
        self.read("efs:DescribeBackupPolicy", &request, "")?;
        let policy = self.read("efs:DescribeFileSystemPolicy", &request, "/Policy");
        Some(self.named("AWS::EFS::FileSystem", id, "", Some(&policy.unwrap_or_else(|| OPEN_FILE_SYSTEM.into()))))
    }

    /// The resource policies of CloudWatch Logs belong to the whole region, or to one group.
    fn log_group(&self) -> Option<Guard> {
        let name = self.fields.resource.strip_prefix("log-group:")?.split(':').next()?;
        self.account.query.state.log_group(self.account.query.scope, name)?;
        let policy = self.account.policies.of_logs.get_or_init(|| {
            let Ok(listed) = self.account.list::<Value>("logs:DescribeResourcePolicies", json!({}), "resourcePolicies")
            else {
                return Policy::unknown("the resource policies of CloudWatch Logs");
            };
            let mut combined = Policy::default();
            for policy in listed {
                let name = format!("the resource policy {}", text(&policy["policyName"]));
                combined.append(Policy::parse(&name, &text(&policy["policyDocument"])));
            }
            combined
        });
        let id = regional_arn(self.account, "logs", &format!("log-group:{name}"));
        let mut policy = policy.clone();
        let request = json!({ "resourceArn": id });
        if let Some(own) = self.read("logs:DescribeResourcePolicies", &request, "/resourcePolicies/0/policyDocument") {
            policy.append(Policy::parse("the log group's resource policy", &text(&own)));
        }
        Some(Guard { policy, ..self.named("AWS::Logs::LogGroup", &id, name, None) })
    }

    fn secret(&self) -> Option<Guard> {
        let row = self.account.query.state.secret_by_id(self.account.query.scope, self.arn).ok()?;
        let secret = &row.document;
        let tags = secret.tags.iter().map(|tag| (tag.key().to_owned(), tag.value().to_owned())).collect();
        let mut guard = self.named("AWS::SecretsManager::Secret", secret.arn(), secret.name(), None);
        for document in row.policies.values() {
            guard.policy.append(Policy::parse("the resource's policy", document));
        }
        Some(Guard { key: secret.kms_key_id.clone(), tags: Some(tags), ..guard })
    }

    fn parameter(&self) -> Option<Guard> {
        let (parameter, _) = self.account.query.parameter_version(self.arn).ok()?;
        let tags = parameter.tags.iter().map(|tag| (tag.key().to_owned(), tag.value().to_owned())).collect();
        let guard = self.named("AWS::SSM::Parameter", self.arn, &parameter.key.name, None);
        Some(Guard { key: parameter.document.key_id.clone(), tags: Some(tags), ..guard })
    }
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Grant {
    operations: Vec<String>,
    grantee_principal: String,
    grantee_service_principal: Option<String>,
    constraints: Constraints,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Constraints {
    encryption_context_subset: BTreeMap<String, String>,
    encryption_context_equals: Option<BTreeMap<String, String>>,
}

impl Grant {
    /// A grant allows its operations like a statement of the key's policy, and its constraints are that statement's conditions.
    fn as_policy(&self) -> Policy {
        let Constraints { encryption_context_subset: subset, encryption_context_equals: equals } = &self.constraints;
        let pairs = subset.iter().chain(equals.iter().flatten());
        let required: BTreeMap<_, _> =
            pairs.map(|(key, value)| (format!("kms:EncryptionContext:{key}"), value)).collect();
        let mut condition = json!({ "StringEquals": required });
        if let Some(equals) = equals {
            let keys: Vec<_> = equals.keys().collect();
            condition["ForAllValues:StringEqualsIgnoreCase"] = json!({ "kms:EncryptionContextKeys": keys });
        }
        let grantee = self.grantee_service_principal.as_ref().unwrap_or(&self.grantee_principal);
        let kind = if grantee.ends_with(".amazonaws.com") { "Service" } else { "AWS" };
        let statement = |operation: &String| {
            // These operations have no encryption context.
            let is_exempt = matches!(operation.as_str(), "DescribeKey" | "RetireGrant");
            json!({
                "Effect": "Allow", "Principal": { kind: grantee }, "Action": format!("kms:{operation}"), "Resource": "*",
                "Condition": (!is_exempt).then_some(&condition),
            })
        };
        let statements: Value = self.operations.iter().map(statement).collect();
        Policy::parse("a grant", &json!({ "Statement": statements }).to_string())
    }
}
