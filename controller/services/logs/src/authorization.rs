//! The IAM actions and resources of Firehose.

use drydock_kit::authorization::Source::Names;
use drydock_kit::authorization::{Authorization, PassedRole, on};
use serde_json::Value;

pub(crate) const APIS: &[Authorization] = &[Authorization {
    passed_roles: |request| roles_in(request.fields),
    ..Authorization::new(
        "firehose",
        &[on("ListDeliveryStreams", &[]), on("*", &[Names("deliverystream/", "DeliveryStreamName")])],
    )
}];

/// Firehose has roles at every depth, also among the parameters of its processors.
fn roles_in(value: &Value) -> Vec<PassedRole> {
    let field = if value["ParameterName"] == "RoleArn" { "ParameterValue" } else { "RoleARN" };
    let own = value[field].as_str().map(|role| PassedRole { role: role.to_owned(), service: "firehose" });
    let fields = value.as_object().into_iter().flat_map(|fields| fields.values());
    let inner = fields.chain(value.as_array().into_iter().flatten());
    own.into_iter().chain(inner.flat_map(roles_in)).collect()
}
