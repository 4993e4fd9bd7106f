//! AWS's machine images that stacks look up, the public parameters that name them, and instance types. Nothing boots from one: an image only says
//! whether a machine has ECS's agent.

use drydock_kit::Scope;
use drydock_kit::table::template::texts;
use drydock_kit::table::{Answered, Members, Records};
use serde_json::{Value, json};
use siphasher::sip::SipHasher13;

use super::{Listing, Resource, describe};
use crate::autoscaling::launch::size;

/// The account of AWS's images.
const AMAZON: &str = "591542846629";
const OPTIMIZED: &str = "/aws/service/ecs/optimized-ami/";
const PLAIN: &str = "/aws/service/ami-amazon-linux-latest/";

/// Names, each with the rest of its public parameter's path.
const IMAGES: [(&str, &str); 10] = [
    ("amzn2-ami-ecs-hvm-2.0.20250610-x86_64-ebs", "amazon-linux-2"),
    ("amzn2-ami-ecs-hvm-2.0.20250610-arm64-ebs", "amazon-linux-2/arm64"),
    ("amzn2-ami-ecs-gpu-hvm-2.0.20250610-x86_64-ebs", "amazon-linux-2/gpu"),
    ("al2023-ami-ecs-hvm-2023.0.20250610-kernel-6.1-x86_64", "amazon-linux-2023"),
    ("al2023-ami-ecs-hvm-2023.0.20250610-kernel-6.1-arm64", "amazon-linux-2023/arm64"),
    ("al2023-ami-ecs-gpu-hvm-2023.0.20250610-kernel-6.1-x86_64-ebs", "amazon-linux-2023/gpu"),
    ("amzn2-ami-hvm-2.0.20250610.0-x86_64-gp2", "amzn2-ami-hvm-x86_64-gp2"),
    ("amzn2-ami-hvm-2.0.20250610.0-arm64-gp2", "amzn2-ami-hvm-arm64-gp2"),
    ("al2023-ami-2023.7.20250609.0-kernel-6.1-x86_64", "al2023-ami-kernel-default-x86_64"),
    ("al2023-ami-2023.7.20250609.0-kernel-6.1-arm64", "al2023-ami-kernel-default-arm64"),
];

fn has_agent(name: &str) -> bool {
    name.contains("-ecs-")
}

/// An image has another id in each region, the same for ever.
fn id(scope: &Scope, name: &str) -> String {
    format!("ami-0{:016x}", SipHasher13::new().hash(format!("{} {name}", scope.region).as_bytes()))
}

/// Whether an image, by its id or as `resolve:ssm:PARAMETER`, has ECS's agent.
pub(crate) fn is_optimized_for_ecs(scope: &Scope, image: &str) -> bool {
    let by_parameter = image.strip_prefix("resolve:ssm:").is_some_and(|name| name.starts_with(OPTIMIZED));
    by_parameter || IMAGES.iter().any(|(name, _)| has_agent(name) && id(scope, name) == image)
}

/// The value of one of AWS's public parameters.
#[must_use]
pub(crate) fn public_parameter(scope: &Scope, parameter: &str) -> Option<String> {
    if let Some(tag @ ("stable" | "latest")) = parameter.strip_prefix("/aws/service/aws-for-fluent-bit/") {
        return Some(format!("public.ecr.aws/aws-observability/aws-for-fluent-bit:{tag}"));
    }
    let named =
        |path: &str, with_agent| IMAGES.iter().find(|(name, own)| *own == path && has_agent(name) == with_agent);
    if let Some(path) = parameter.strip_prefix(PLAIN) {
        return named(path, false).map(|(name, _)| id(scope, name));
    }
    let (path, member) = parameter.strip_prefix(OPTIMIZED)?.split_once("/recommended")?;
    let (name, _) = named(path, true)?;
    let os = if name.starts_with("al2023") { "Amazon Linux 2023" } else { "Amazon Linux 2" };
    let whole = json!({ "image_id": id(scope, name), "image_name": name, "os": os, "schema_version": 1 });
    match member.strip_prefix('/') {
        Some(member) => whole.get(member).map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned)),
        None => member.is_empty().then(|| whole.to_string()),
    }
}

fn image(scope: &Scope, name: &str) -> Resource {
    let id = id(scope, name);
    let image = json!({
        "ImageId": id, "Name": name, "Description": name, "ImageLocation": format!("amazon/{name}"),
        "Architecture": if name.contains("arm64") { "arm64" } else { "x86_64" },
        "OwnerId": AMAZON, "ImageOwnerAlias": "amazon", "Public": true, "State": "available", "ImageType": "machine",
        "CreationDate": "2025-06-10T00:00:00.000Z", "PlatformDetails": "Linux/UNIX", "UsageOperation": "RunInstances",
        "VirtualizationType": "hvm", "Hypervisor": "xen", "EnaSupport": true, "SriovNetSupport": "simple",
        "RootDeviceName": "/dev/xvda", "RootDeviceType": "ebs",
        "BlockDeviceMappings": [{
            "DeviceName": "/dev/xvda",
            "Ebs": { "DeleteOnTermination": true, "Encrypted": false, "VolumeSize": 30, "VolumeType": "gp2" },
        }],
    });
    let members = if let Value::Object(members) = image { members } else { Members::new() };
    Resource { id, members, tags: Vec::new() }
}

pub(super) fn describe_images(records: &Records<'_>, given: &Members) -> Answered {
    const LISTING: Listing = Listing {
        list: "Images",
        named: &[("ImageIds", "ImageId", ("InvalidAMIID.NotFound", "The image id '[{key}]' does not exist"))],
        fields: &[
            (&["architecture"], |thing| thing.values("Architecture")),
            (&["block-device-mapping.volume-type"], |_| vec!["gp2".to_owned()]),
            (&["description"], |thing| thing.values("Description")),
            (&["ena-support"], |thing| thing.values("EnaSupport")),
            (&["image-id"], |thing| thing.values("ImageId")),
            (&["image-type"], |thing| thing.values("ImageType")),
            (&["is-public"], |thing| thing.values("Public")),
            (&["name"], |thing| thing.values("Name")),
            (&["owner-alias"], |thing| thing.values("ImageOwnerAlias")),
            (&["owner-id"], |thing| thing.values("OwnerId")),
            (&["root-device-type"], |thing| thing.values("RootDeviceType")),
            (&["state"], |thing| thing.values("State")),
            (&["virtualization-type"], |thing| thing.values("VirtualizationType")),
        ],
    };
    let owners = texts(given.get("Owners"));
    let is_asked = owners.is_empty() || owners.iter().any(|owner| ["amazon", AMAZON].contains(owner));
    let all = IMAGES.iter().filter(|_| is_asked).map(|(name, _)| image(records.scope, name));
    describe(records, all.collect(), &LISTING, given)
}

/// What follows from their names, which a request must give: there is no list of them.
pub(super) fn describe_instance_types(records: &Records<'_>, given: &Members) -> Answered {
    super::no_trial(given)?;
    let asked = texts(given.get("InstanceTypes"));
    if asked.is_empty() || given.contains_key("Filters") {
        return Err(records.invalid("Drydock describes instance types only by their names, without filters."));
    }
    let described = |name: &str| {
        let (vcpus, memory_mib) = size(name);
        // Graviton's families have a g behind their generation: t4g, c7gn.
        let mut letters = name.split('.').next().unwrap_or_default().split(|letter: char| letter.is_ascii_digit());
        let is_arm = letters.nth(1).is_some_and(|after| after.starts_with('g'));
        json!({
            "ProcessorInfo": { "SupportedArchitectures": [if is_arm { "arm64" } else { "x86_64" }] },
            "InstanceType": name, "BurstablePerformanceSupported": name.starts_with('t') && !name.starts_with("trn"),
            "VCpuInfo": { "DefaultVCpus": vcpus }, "MemoryInfo": { "SizeInMiB": memory_mib },
        })
    };
    Ok(super::answer("InstanceTypes", asked.into_iter().map(described).collect::<Value>()))
}
