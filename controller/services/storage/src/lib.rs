//! S3, ECR and DynamoDB. Their operations are declared by tables, and most have functions of their own. The bytes of objects and image
//! layers never enter the state: the controllers keep them, and learn from [`blobs`] which bytes are in use.

mod authorization;
pub mod blobs;
pub mod dynamodb;
mod dynamodb_streams;
mod ecr;
mod policy_rules;
mod resource_types;
mod s3;
mod stored;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use drydock_kit::Origin::Aws;
use drydock_kit::table::Members;
use drydock_kit::table::rows::text;
use drydock_kit::taggable::Taggable;
use drydock_kit::{AwsError, DocumentKind, SCHEMA_FAIR_STORES, SCHEMA_KEPT_DATA, Service, Timer, refused};
use proto::state::{
    BucketNotification, BucketNotifier, NotificationBacklog, NotificationChannel, TableContents, TableItem,
    TableStream, TableToken, TableUpkeep, TableUsage,
};
pub use s3::port as buckets;

/// S3, ECR and DynamoDB.
pub static SERVICE: Service = Service {
    tables: &[&ecr::TABLE, &dynamodb::TABLE, &dynamodb_streams::TABLE, &s3::TABLE],
    internal: &[
        (dynamodb::commit::ATTEMPT, dynamodb::commit::attempt),
        (dynamodb::commit::ATTEMPT_IN_RESERVE, dynamodb::commit::attempt),
    ],
    timers: &[
        Timer::of::<TableStream>(),
        Timer::of::<TableUpkeep>(),
        dynamodb::adoption::TIMER,
        Timer::of::<NotificationChannel>(),
        ecr::images::EXPIRY,
        s3::expiry::TIMER,
    ],
    kinds: &[
        DocumentKind::of::<TableContents>(),
        DocumentKind::of::<TableItem>(),
        DocumentKind::of::<TableStream>(),
        DocumentKind::of::<TableToken>(),
        DocumentKind::of::<TableUpkeep>(),
        DocumentKind::of::<TableUsage>(),
        DocumentKind::of::<BucketNotifier>(),
        DocumentKind::of::<NotificationChannel>(),
        DocumentKind::of::<NotificationBacklog>(),
        DocumentKind::of::<BucketNotification>(),
    ],
    activatable: &[s3::notifications::ACTIVATABLE],
    restrictions: &[
        &policy_rules::TABLE,
        &policy_rules::REPOSITORY,
        &policy_rules::REGISTRY,
        &ecr::restrictions::RESERVED_TAGS,
        &ecr::restrictions::TAG_EXCLUSIONS,
        &dynamodb::restrictions::DEFINITION,
        &dynamodb::restrictions::UPDATE,
        &s3::buckets::LOCATION,
        &s3::grants::RESTRICTION,
        &s3::notifications::RESTRICTION,
        &s3::object_restrictions::BUCKET_TAGS,
        &s3::object_restrictions::COMPLETION,
        &s3::object_restrictions::DELETION,
        &s3::object_restrictions::NEW_OBJECT,
        &s3::object_restrictions::OBJECT_TAGS,
        &s3::object_restrictions::READ,
        &s3::object_restrictions::TOKEN,
        &s3::setting_rules::ACCELERATION,
        &s3::setting_rules::CORS,
        &s3::setting_rules::DELETIONS[0],
        &s3::setting_rules::DELETIONS[1],
        &s3::setting_rules::DELETIONS[2],
        &s3::setting_rules::DELETIONS[3],
        &s3::setting_rules::ENCRYPTION,
        &s3::setting_rules::LIFECYCLE,
        &s3::setting_rules::LOCK,
        &s3::setting_rules::LOGGING,
        &s3::setting_rules::OWNERSHIP,
        &s3::setting_rules::POLICY,
        &s3::setting_rules::REPLICATION,
        &s3::setting_rules::REPORTS,
        &s3::setting_rules::VERSIONING,
        &s3::setting_rules::WEBSITE,
    ],
    described: s3::DESCRIBED,
    integration: Some(&blobs::Stored),
    resource_types: &[resource_types::TYPES, dynamodb::TYPES, ecr::TYPES],
    stored: stored::KINDS,
    taggable: &[
        Taggable::table("ecr", &ecr::TABLE),
        Taggable::table("dynamodb", &dynamodb::TABLE),
        s3::tagged::BUCKETS,
    ],
    authorization: authorization::APIS,
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |write| {
        if write == dynamodb::commit::ATTEMPT_IN_RESERVE { SCHEMA_FAIR_STORES } else { SCHEMA_KEPT_DATA }
    })
};

/// Refuses a field that isn't a policy, with the service's own exception.
fn screen_policy(request: &Members, field: &str, exception: &'static str) -> Result<(), AwsError> {
    if drydock_policy::Document::is_plausible(text(request, field)) {
        Ok(())
    } else {
        Err(refused(Aws, exception, format!("{field} must be a JSON object with a Statement.")))
    }
}
