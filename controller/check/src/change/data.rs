//! Updates that take data away from an application.

use drydock_kit::resources::{items, text};

use super::{ChangeAction, Fate, Step, Tool, successor};
use crate::{Consequence, Report, Rule, Verdict, describe};

pub(super) const DATA_LOSS: Rule = Rule {
    name: "data-loss",
    meaning: "An update replaces or removes a resource that holds data.",
    consequence: Consequence::LosesData,
    aws_errors: &["Requested update requires the creation of a new physical resource"],
};

/// How much a resource's contents usually matter.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Worth {
    /// The only copy of an application's data.
    Lasting,
    /// They matter only while the resource is in use, so removing the resource is ordinary.
    InUse,
    /// Losing them is usually accepted, or they can be supplied again.
    Minor,
}

/// The types of cfn-lint's `StatefulResources.json`, with repositories and serverless caches, and what each holds. The instances of a
/// cluster hold nothing themselves.
const HOLDERS: &[(&str, &str, Worth)] = &[
    ("AWS::Backup::BackupVault", "recovery points", Worth::Lasting),
    ("AWS::Cognito::UserPool", "users", Worth::Lasting),
    ("AWS::DocDB::DBCluster", "documents", Worth::Lasting),
    ("AWS::DynamoDB::GlobalTable", "items", Worth::Lasting),
    ("AWS::DynamoDB::Table", "items", Worth::Lasting),
    ("AWS::EC2::Volume", "files", Worth::Lasting),
    (REPOSITORY, "images", Worth::Lasting),
    ("AWS::EFS::FileSystem", "files", Worth::Lasting),
    ("AWS::EMR::Cluster", "files", Worth::InUse),
    ("AWS::ElastiCache::CacheCluster", "keys", Worth::InUse),
    ("AWS::ElastiCache::ReplicationGroup", "keys", Worth::InUse),
    ("AWS::ElastiCache::ServerlessCache", "keys", Worth::InUse),
    ("AWS::Elasticsearch::Domain", "indices", Worth::Lasting),
    ("AWS::FSx::FileSystem", "files", Worth::Lasting),
    ("AWS::KMS::Key", "key material", Worth::Lasting),
    ("AWS::Kinesis::Stream", "records", Worth::InUse),
    ("AWS::Logs::LogGroup", "logs", Worth::Minor),
    ("AWS::Neptune::DBCluster", "graphs", Worth::Lasting),
    ("AWS::OpenSearchService::Domain", "indices", Worth::Lasting),
    ("AWS::QLDB::Ledger", "documents", Worth::Lasting),
    ("AWS::RDS::DBCluster", "tables", Worth::Lasting),
    ("AWS::RDS::DBInstance", "tables", Worth::Lasting),
    ("AWS::Redshift::Cluster", "tables", Worth::Lasting),
    (BUCKET, "objects", Worth::Lasting),
    ("AWS::SDB::Domain", "items", Worth::Lasting),
    ("AWS::SQS::Queue", "messages", Worth::InUse),
    ("AWS::SecretsManager::Secret", "values", Worth::Minor),
];
const BUCKET: &str = "AWS::S3::Bucket";
const REPOSITORY: &str = "AWS::ECR::Repository";
/// The properties by which a new resource starts with data.
const SOURCES: [&str; 7] = [
    "DBSnapshotIdentifier",
    "ImportSourceSpecification",
    "SnapshotArns",
    "SnapshotId",
    "SnapshotIdentifier",
    "SnapshotName",
    "SourceDBClusterIdentifier",
];

/// Whether a change of an unsupported type is worth a warning, because it may be a replacement.
pub(crate) fn holds_data(type_name: &str) -> bool {
    HOLDERS.iter().any(|(name, ..)| *name == type_name)
}

fn is_copy(step: &Step) -> bool {
    let has = |name: &str| !text(&step.before.properties[name]).is_empty();
    step.type_name == "AWS::RDS::DBInstance" && (has("DBClusterIdentifier") || has("SourceDBInstanceIdentifier"))
}

/// AWS refuses to delete a bucket or a repository that has contents, unless the stack empties it.
fn stays_unless_empty(step: &Step) -> bool {
    let properties = &step.before.properties;
    let is_emptied = properties["EmptyOnDelete"] == true
        || items(&properties["Tags"]).iter().any(|tag| text(&tag["Key"]).starts_with("aws-cdk:auto-delete-"));
    [BUCKET, REPOSITORY].contains(&step.type_name.as_str()) && !is_emptied
}

fn is_protected(step: &Step) -> bool {
    let is_on = |name: &&str| matches!(text(&step.before.properties[name]).as_str(), "true" | "ACTIVE");
    ["DeletionProtection", "DeletionProtectionEnabled"].iter().any(is_on)
}

pub(super) fn examine(step: &Step, steps: &[Step], report: &mut Report) {
    let Some(&(_, contents, worth)) = HOLDERS.iter().find(|(name, ..)| *name == step.type_name) else { return };
    if !matches!(step.action, ChangeAction::Replace | ChangeAction::Delete) || is_copy(step) {
        return;
    }
    let survives = is_protected(step) || stays_unless_empty(step);
    let old = match step.fate {
        Fate::Retained => format!("The old resource keeps its {contents}, but leaves the stack."),
        _ if is_protected(step) => "The deletion of the old resource fails, because it is protected.".to_owned(),
        _ if survives => format!("The deletion of the old resource fails if it has any {contents}."),
        _ if step.has_final_snapshot => "The old resource is deleted after a final snapshot.".to_owned(),
        _ => format!("The old resource is deleted with its {contents}."),
    };
    let draft = if let Some(new) = successor(step, steps) {
        let is_restored = SOURCES.iter().any(|name| {
            let source = &new.after.properties[name];
            !text(source).is_empty() && *source != step.before.properties[name]
        });
        let verdict = if is_restored || worth == Worth::Minor { Verdict::Hint } else { Verdict::WouldFailOnAws };
        let symptom = match is_restored {
            true => format!("The new resource has only the {contents} of its snapshot or source. {old}"),
            false => format!("The new resource lacks the old one's {contents}. {old}"),
        };
        DATA_LOSS
            .found(verdict, step.resource.clone(), format!("The update {}.", step.deed(new)))
            .symptom(symptom)
            .fix(format!("{} If the change is intended, move the data first, and dismiss this finding.", step.remedy()))
    } else if step.fate == Fate::Retained {
        return;
    } else {
        let verdict = if worth == Worth::Lasting && !survives { Verdict::WouldFailOnAws } else { Verdict::Hint };
        let fix = match step.tool {
            Tool::CloudFormation => "To keep the data, first deploy the resource with DeletionPolicy: Retain.",
            Tool::Terraform => "To keep the data, add a moved block, or a removed block with destroy = false.",
        };
        let cause = format!("The update removes {}, which holds {contents}.", describe(&step.resource));
        DATA_LOSS.found(verdict, step.resource.clone(), cause).symptom(old).fix(fix)
    };
    step.report(report, draft);
}
