//! The content and the versions of documents. Only the leader and reads parse the content, so replicas don't depend on a parser.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::resources::{self, entries};
use drydock_kit::table::rows::set;
use drydock_kit::table::template::text;
use drydock_kit::table::{Answered, Members, Records};
use drydock_kit::{AwsError, Query, refused};
use drydock_yaml::Options;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::{DOCUMENT, next_version};

/// Bytes of a document and characters of its name, as on AWS.
const CONTENT_BYTES_MAX: usize = 64 * 1_024;
const NAME_CHARS: std::ops::RangeInclusive<usize> = 3..=128;

fn parse(document: &Members) -> Result<Value, AwsError> {
    let content = text(document, "Content");
    let parsed = match text(document, "DocumentFormat") {
        "TEXT" => Some(json!({})),
        "" | "JSON" => serde_json::from_str(content).ok(),
        _ => serde_json::from_str(content).ok().or_else(|| drydock_yaml::read(content, Options::default()).ok()),
    };
    parsed
        .filter(Value::is_object)
        .ok_or_else(|| refused(Aws, "InvalidDocumentContent", "The content is not well-formed."))
}

pub(super) fn screen(_: &Query<'_>, request: &Members) -> Result<(), AwsError> {
    let name = text(request, "Name");
    if !NAME_CHARS.contains(&name.len())
        || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-.".contains(&byte))
    {
        return Err(refused(Aws, "ValidationException", "Name must have 3 to 128 letters, digits, '_', '-' and '.'."));
    }
    if text(request, "Content").len() > CONTENT_BYTES_MAX {
        return Err(refused(Aws, "MaxDocumentSizeExceeded", "The size limit of a document is 64 KB."));
    }
    parse(request).map(drop)
}

pub(super) fn number_next_version(records: &Records<'_>, request: &mut Members) -> Result<(), AwsError> {
    let (_, document) = records.named(&DOCUMENT, request)?;
    if document.members.get("Content") == request.get("Content") {
        return Err(refused(
            Aws,
            "DuplicateDocumentContent",
            "The content of the document matches its latest version.",
        ));
    }
    request.insert("DocumentVersion".to_owned(), next_version(records, text(&document.members, "LatestVersion"))?);
    request.entry("DocumentFormat").or_insert(json!("JSON"));
    Ok(())
}

/// Takes the version out of a request, and refuses any version but the latest.
pub(super) fn check_version(records: &Records<'_>, request: &mut Members) -> Result<(), AwsError> {
    let (_, document) = records.named(&DOCUMENT, request)?;
    let latest = text(&document.members, "LatestVersion");
    let version = match text(request, "DocumentVersion") {
        "" | "$LATEST" => latest,
        "$DEFAULT" => text(&document.members, "DefaultVersion"),
        number => number,
    };
    if version != latest || !["", text(&document.members, "VersionName")].contains(&text(request, "VersionName")) {
        return Err(refused(
            Gap,
            "InvalidDocumentVersion",
            format!("Drydock keeps only the latest version of a document, which is {latest}."),
        ));
    }
    request.remove("DocumentVersion");
    Ok(())
}

pub(super) fn check_deletion(_: &Records<'_>, request: &mut Members) -> Result<(), AwsError> {
    if request.contains_key("DocumentVersion") || request.contains_key("VersionName") {
        return Err(refused(
            Gap,
            "InvalidDocumentOperation",
            "Drydock keeps one version of a document, and deletes only whole documents.",
        ));
    }
    Ok(())
}

pub(super) fn describe(records: &Records<'_>, request: &Members) -> Answered {
    let (_, document) = records.named(&DOCUMENT, request)?;
    let content = parse(&document.members)?;
    let parameters = entries(&content["parameters"]).map(|(name, parameter)| {
        set(json!({
            "Name": name, "Description": parameter["description"].as_str(),
            "Type": if parameter["type"] == "StringList" { "StringList" } else { "String" },
            "DefaultValue": parameter.get("default").map(resources::text),
        }))
    });
    let mut description = records.shown(&DOCUMENT, &document);
    description.extend(set(json!({
        "SchemaVersion": content.get("schemaVersion").map(resources::text), "Description": content["description"].as_str(),
        "Hash": hex::encode(Sha256::digest(text(&document.members, "Content"))), "HashType": "Sha256",
        "Parameters": parameters.collect::<Vec<_>>(),
    })));
    Ok(set(json!({ "Document": description })))
}

/// JSON is also YAML, so only one direction needs a conversion.
pub(super) fn get(records: &Records<'_>, request: &Members) -> Answered {
    let mut document = records.named(&DOCUMENT, request)?.1.members;
    if text(&document, "DocumentFormat") == "YAML" && text(request, "DocumentFormat") != "YAML" {
        let content = parse(&document)?.to_string();
        document.extend(set(json!({ "Content": content, "DocumentFormat": "JSON" })));
    }
    Ok(document)
}
