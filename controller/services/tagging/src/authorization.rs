//! The IAM actions of the Tagging API. They have no resources, but each change also needs the permission of its resource's service.

use drydock_kit::authorization::{Authorization, on};

pub(crate) const APIS: &[Authorization] =
    &[Authorization { prefix: "tag", ..Authorization::new("resourcegroupstaggingapi", &[on("*", &[])]) }];
