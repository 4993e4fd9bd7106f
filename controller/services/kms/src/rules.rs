//! The leader's checks of writes, and AWS's rules that releases didn't have.

use std::collections::BTreeSet;

use drydock_kit::Origin::Aws;
use drydock_kit::resources::{items, text};
use drydock_kit::table::{Members, Records, rows};
use drydock_kit::tags::TAGS_MAX;
use drydock_kit::{AwsError, Leader, Query, Restriction, Violations, refused};
use drydock_model::arn::partition;
use drydock_model::regions::REGIONS;
use serde_json::Value;

use crate::key::Key;
use crate::ring::ROTATION_DAYS;
use crate::specs::{self, SYMMETRIC};
use crate::table::TABLE;
use crate::{invalid, managed, unsupported};

pub(crate) static SETTINGS: Restriction =
    Restriction::new(&["kms:CreateKey", "kms:ScheduleKeyDeletion"], judge_settings);

pub(crate) static ROTATION: Restriction = Restriction::new(&["kms:EnableKeyRotation"], judge_rotation);

pub(crate) static TAGS: Restriction =
    Restriction::new(&["kms:CreateKey", "kms:ReplicateKey", "kms:TagResource"], judge_tags);

pub(crate) static ALIAS_AS_ID: Restriction = Restriction::new(
    &[
        "kms:CancelKeyDeletion",
        "kms:CreateGrant",
        "kms:DisableKey",
        "kms:DisableKeyRotation",
        "kms:EnableKey",
        "kms:EnableKeyRotation",
        "kms:PutKeyPolicy",
        "kms:RotateKeyOnDemand",
        "kms:ScheduleKeyDeletion",
        "kms:TagResource",
        "kms:UntagResource",
        "kms:UpdateKeyDescription",
    ],
    |_, request| match text(&request["KeyId"]).contains("alias/") {
        true => Err(refused(Aws, "InvalidArnException", "Key Aliases are not supported for this operation.")),
        false => Ok(()),
    },
);

fn find(query: &Query<'_>, name: &str) -> Result<Key, AwsError> {
    Key::find(&Records::new(&TABLE, query.state, query.scope), name)
}

fn judge_settings(_: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    if request["PendingWindowInDays"].as_i64().is_some_and(|days| !(7..=30).contains(&days)) {
        return Err(invalid(Aws, "PendingWindowInDays must be between 7 and 30"));
    }
    let spec = request["KeySpec"].as_str().or(request["CustomerMasterKeySpec"].as_str()).unwrap_or(SYMMETRIC);
    match request["KeyUsage"].as_str() {
        None if spec != SYMMETRIC => Err(invalid(
            Aws,
            "You must specify a KeyUsage value for all KMS keys except for symmetric encryption keys.",
        )),
        Some(usage) if specs::algorithms(spec, usage).is_empty() => {
            Err(invalid(Aws, format!("KeyUsage {usage} is not compatible with KeySpec {spec}")))
        }
        _ => Ok(()),
    }
}

fn judge_rotation(query: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let mut violations = Violations::default();
    if let Some(days) = request["RotationPeriodInDays"].as_i64() {
        violations.range(
            "rotationPeriodInDays",
            days,
            i64::from(*ROTATION_DAYS.start())..=i64::from(*ROTATION_DAYS.end()),
        );
    }
    violations.finish(TABLE.invalid)?;
    let Ok(key) = find(query, &text(&request["KeyId"])) else { return Ok(()) };
    key.check_origin("AWS_KMS")?;
    if key.ring.spec == SYMMETRIC {
        Ok(())
    } else {
        Err(unsupported(Aws, "Only symmetric encryption keys can be rotated."))
    }
}

fn judge_tags(_: &Query<'_>, request: &Value) -> Result<(), AwsError> {
    let tags = items(&request["Tags"]);
    let keys: BTreeSet<String> = tags.iter().map(|tag| text(&tag["TagKey"])).collect();
    if keys.iter().any(|key| key.to_lowercase().starts_with("aws:")) {
        return Err(refused(Aws, "TagException", "Tags beginning with aws: are reserved"));
    }
    if keys.len() < tags.len() { Err(refused(Aws, "TagException", "Duplicate tag keys")) } else { Ok(()) }
}

pub(crate) fn screen_tags(_: &Query<'_>, request: &Members) -> Result<(), AwsError> {
    let tags = rows::items(request, "Tags");
    if tags.len() > TAGS_MAX {
        return Err(refused(Aws, "TagException", "Too many tags"));
    }
    let mut violations = Violations::default();
    for (number, tag) in (1..).zip(tags) {
        violations.length(&format!("tags.{number}.member.tagKey"), &text(&tag["TagKey"]), 1..=128);
        violations.length(&format!("tags.{number}.member.tagValue"), &text(&tag["TagValue"]), 0..=256);
    }
    violations.finish(TABLE.invalid)
}

/// A key that is pending deletion can't be changed.
pub(crate) fn screen_change(query: &Query<'_>, request: &Members) -> Result<(), AwsError> {
    screen_tags(query, request)?;
    let field = if request.contains_key("TargetKeyId") { "TargetKeyId" } else { "KeyId" };
    find(query, rows::text(request, field))?.check_not_deleted()
}

pub(crate) fn screen_rotation(leader: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    let key = find(leader, rows::text(request, "KeyId"))?;
    if key.ring.is_replica() { Err(key.not_primary()) } else { key.check_not_deleted() }
}

pub(crate) fn screen_new_alias(leader: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    if !rows::text(request, "AliasName").starts_with("alias/") {
        let guide = "https://docs.aws.amazon.com/kms/latest/developerguide/kms-alias.html";
        return Err(invalid(Aws, format!("Alias must start with the prefix \"alias/\". Please see {guide}")));
    }
    managed::screen_alias(leader, request)?;
    screen_change(leader, request)
}

pub(crate) fn screen_replica(leader: &Leader<'_>, request: &mut Members) -> Result<(), AwsError> {
    let region = rows::text(request, "ReplicaRegion");
    if !REGIONS.iter().any(|known| known.name == region) || partition(region) != partition(&leader.scope.region) {
        return Err(invalid(Aws, format!("{region:.64} isn't a region of the key's partition.")));
    }
    screen_change(leader, request)
}
