//! The fields that templates and APIs spell differently.

use serde_json::Value;

/// A package, the path of a field in a handler's request, and the field's name in the API.
const NAMES: [(&str, &str, &str); 13] = [
    ("codebuild", "secondarySources.buildSpec", "buildspec"),
    ("codedeploy", "ec2TagFilters.key", "Key"),
    ("codedeploy", "ec2TagFilters.type", "Type"),
    ("codedeploy", "ec2TagFilters.value", "Value"),
    ("codedeploy", "onPremisesInstanceTagFilters.key", "Key"),
    ("codedeploy", "onPremisesInstanceTagFilters.type", "Type"),
    ("codedeploy", "onPremisesInstanceTagFilters.value", "Value"),
    ("firehose", "IcebergDestinationConfiguration.CatalogConfiguration.CatalogArn", "CatalogARN"),
    ("firehose", "IcebergDestinationConfiguration.s3BackupMode", "S3BackupMode"),
    ("firehose", "IcebergDestinationUpdate.CatalogConfiguration.CatalogArn", "CatalogARN"),
    ("firehose", "IcebergDestinationUpdate.s3BackupMode", "S3BackupMode"),
    ("rds", "AdditionalStorageVolumes.Iops", "IOPS"),
    ("rds", "CustomIAMInstanceProfile", "CustomIamInstanceProfile"),
];

/// A handler's request for an operation such as `rds:CreateDBInstance`, as its service gets it.
#[must_use]
pub fn respelled(operation: &str, request: &Value) -> Value {
    let (package, _) = operation.split_once(':').unwrap_or_default();
    let mut request = request.clone();
    for (_, path, field) in NAMES.iter().filter(|(owner, ..)| *owner == package) {
        rename(&mut request, path, field);
    }
    request
}

fn rename(value: &mut Value, path: &str, name: &str) {
    match (value, path.split_once('.')) {
        (Value::Array(items), _) => items.iter_mut().for_each(|item| rename(item, path, name)),
        (Value::Object(fields), Some((first, rest))) => {
            if let Some(field) = fields.get_mut(first) {
                rename(field, rest, name);
            }
        }
        (Value::Object(fields), None) => {
            if let Some(field) = fields.remove(path) {
                fields.insert(name.to_owned(), field);
            }
        }
        _ => {}
    }
}
