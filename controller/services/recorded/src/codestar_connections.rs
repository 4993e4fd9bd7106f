//! CodeStar Connections: connections to hosts of source code. No host is contacted.

use drydock_kit::Protocol;
use drydock_kit::table::{By, Does, Endpoint, Kind, Operation, Pages, Refusal, Table, Tagging};

const CONNECTION: &str = "connection";
const MISSING: Refusal = ("ResourceNotFoundException", "The connection does not exist.");

pub(super) const TABLE: Table = Table {
    name: "codestar-connections",
    title: "CodeStar Connections",
    endpoint: Endpoint::new(&[Protocol::Json10], "codestar-connections", "CodeStar_connections_20191201."),
    kinds: &[Kind {
        name: CONNECTION,
        key: &["ConnectionArn"],
        id: Some(("ConnectionArn", "arn:{partition}:codestar-connections:{region}:{account}:connection/{uuid}")),
        made: r#"{ "OwnerAccountId": "{account}", "ConnectionStatus": "PENDING" }"#,
        arn: "ConnectionArn",
        missing: MISSING,
        promises: "the connection stays `PENDING`, because the handshake can't be completed",
        ..Kind::PLAIN
    }],
    operations: &[
        Operation::added(
            "CreateConnection",
            Does::Create,
            CONNECTION,
            r#"{ "ConnectionArn": "{ConnectionArn}", "Tags": "{Tags}" }"#,
        ),
        Operation::new("GetConnection", Does::Get, CONNECTION, r#"{ "Connection": "{*}" }"#),
        Operation::new("ListConnections", Does::List, CONNECTION, r#"{ "Connections": ["{*}"] }"#)
            .by(&[By::Is("ProviderTypeFilter", "ProviderType"), By::Is("HostArnFilter", "HostArn")]),
        Operation::added("DeleteConnection", Does::Delete, CONNECTION, "{}"),
        Operation::new("ListTagsForResource", Does::ListTags, "", r#"{ "Tags": "{tags}" }"#),
        Operation::added("TagResource", Does::Tag, "", "{}"),
        Operation::added("UntagResource", Does::Untag, "", "{}"),
    ],
    tagging: Tagging { arn: "ResourceArn", pair: Some(("Key", "Value")), keys: "TagKeys", missing: MISSING },
    pages: Pages { size: "MaxResults", from: "NextToken", next: "NextToken" },
    invalid: "ValidationException",
    limit: "LimitExceededException",
};
