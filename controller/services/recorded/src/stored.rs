//! The stored-only settings of file systems, and the recorded resources that an application may rely on.

use drydock_kit::stored::{Descriptions, Kind, Setting, Source};
use drydock_kit::{Reader, Unreadable};
use serde_json::{Value, json};

pub(crate) const KINDS: &[Kind] = &[
    Kind {
        resource_type: "AWS::EFS::FileSystem",
        source: Source::Function(file_systems),
        id: "FileSystemId",
        name: "FileSystemId",
        settings: &[
            Setting::at("Encrypted", "the files aren't encrypted"),
            Setting::at("BackupPolicy", "no backup is taken").unless(&["DISABLED"]),
            Setting::at("LifecyclePolicies", "no file moves to another class"),
        ],
    },
    Kind {
        resource_type: "AWS::SSM::Document",
        source: Source::List { operation: "ssm:ListDocuments", field: "DocumentIdentifiers" },
        id: "Name",
        name: "Name",
        settings: &[Setting::resource("its steps are neither checked nor run")],
    },
    Kind {
        resource_type: "AWS::SSM::Association",
        source: Source::List { operation: "ssm:ListAssociations", field: "Associations" },
        id: "AssociationId",
        name: "AssociationName",
        settings: &[Setting::resource("its document runs on no machine")],
    },
    Kind {
        resource_type: "AWS::WAFv2::WebACL",
        source: Source::Function(web_acls),
        id: "ARN",
        name: "Name",
        settings: &[Setting::resource("no request is inspected or logged")],
    },
    Kind {
        resource_type: "AWS::CloudFront::Distribution",
        source: Source::Global(distributions),
        id: "Id",
        name: "DomainName",
        settings: &[Setting::resource("no content is served, so its policies and functions aren't applied")],
    },
];

fn file_systems(reader: &Reader<'_>) -> Descriptions {
    let mut file_systems: Vec<Value> = reader.list("efs:DescribeFileSystems", json!({}), "FileSystems")?;
    for file_system in &mut file_systems {
        let request = json!({ "FileSystemId": file_system["FileSystemId"] });
        for (operation, field) in
            [("efs:DescribeBackupPolicy", "BackupPolicy"), ("efs:DescribeLifecycleConfiguration", "LifecyclePolicies")]
        {
            file_system[field] = reader.read::<Value>(operation, &request)?[field].take();
        }
    }
    Ok(file_systems)
}

fn web_acls(reader: &Reader<'_>) -> Descriptions {
    let in_scope = |scope: &str| {
        list_by_marker(reader, "wafv2:ListWebACLs", json!({ "Scope": scope }), "", ["WebACLs", "NextMarker"])
    };
    Ok([in_scope("REGIONAL")?, in_scope("CLOUDFRONT")?].concat())
}

fn distributions(reader: &Reader<'_>) -> Descriptions {
    list_by_marker(reader, "cloudfront:ListDistributions", json!({}), "/DistributionList", ["Items", "Marker"])
}

/// Collects the lists whose pages [`Account::list`] can't follow. The page is at `pointer`, and the request's field `marker` takes the
/// page's `NextMarker`.
fn list_by_marker(
    reader: &Reader<'_>,
    operation: &str,
    mut request: Value,
    pointer: &str,
    [list, marker]: [&str; 2],
) -> Descriptions {
    let mut items = Vec::new();
    loop {
        let response: Value = reader.read(operation, &request)?;
        let page = response
            .pointer(pointer)
            .ok_or_else(|| Unreadable::Malformed(operation.to_owned(), format!("{pointer} is missing")))?;
        items.extend_from_slice(drydock_kit::resources::items(&page[list]));
        let Some(next) = page.get("NextMarker") else { return Ok(items) };
        request[marker] = next.clone();
    }
}
