//! The stored-only settings of file systems, and the recorded resources that an application may rely on.

use drydock_kit::Reader;
use drydock_kit::stored::{Descriptions, Kind, Setting, Source};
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
    let in_scope = |scope: &str| list_web_acls(reader, json!({ "Scope": scope }));
    Ok([in_scope("REGIONAL")?, in_scope("CLOUDFRONT")?].concat())
}

/// [`Reader::list`] can't follow these pages, because the request's field has the same name as the response's.
fn list_web_acls(reader: &Reader<'_>, mut request: Value) -> Descriptions {
    let mut items = Vec::new();
    loop {
        let page: Value = reader.read("wafv2:ListWebACLs", &request)?;
        items.extend_from_slice(drydock_kit::resources::items(&page["WebACLs"]));
        let Some(next) = page.get("NextMarker") else { return Ok(items) };
        request["NextMarker"] = next.clone();
    }
}
