//! EC2's network. The world needs `drydock_ec2::SERVICE`.

use serde_json::{Value, json};

use crate::World;

crate::calls_of!("ec2", pub);

/// A text of the answer to a request that is taken, by its path.
pub fn made(world: &mut World, operation: &str, request: Value, path: &str) -> String {
    crate::text(&done(world, operation, request), path)
}

/// A filter of a Describe operation.
pub fn by(name: &str, value: &str) -> Value {
    json!({ "Filters": [{ "Name": name, "Values": [value] }] })
}

pub fn subnet(world: &mut World, vpc: &str, range: &str, zone: &str) -> String {
    let request = json!({ "VpcId": vpc, "CidrBlock": range, "AvailabilityZone": zone });
    made(world, "CreateSubnet", request, "/Subnet/SubnetId")
}
