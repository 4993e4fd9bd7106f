//! Builds requests and responses that have every field of AWS's model, from the wires or else from the descriptors.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use drydock_services::ALL;
use protox::prost_reflect::{DescriptorPool, Kind, MessageDescriptor};
use serde_json::{Value, json};

/// The value of every field that has no parts, and the key of every map's only entry.
pub(super) const FILLER: &str = "x";
/// Levels of structures. Some shapes are recursive, so deeper structures are left empty.
const DEPTH_MAX: usize = 6;

/// The lines of a wire by their first words, which for an operation are `operation NAME`.
type Wire = BTreeMap<String, Vec<&'static str>>;

static POOL: LazyLock<DescriptorPool> =
    LazyLock::new(|| DescriptorPool::decode(&*ALL.descriptors().collect::<Vec<_>>().concat()).unwrap());

static WIRES: LazyLock<BTreeMap<&str, Wire>> = LazyLock::new(|| {
    let entry = |line: &'static str| {
        let mut words: Vec<&str> = line.split(' ').collect();
        let rest = words.split_off(if words[0] == "operation" { 2 } else { 1 });
        (words.join(" "), rest)
    };
    ALL.wires().map(|(package, text)| (package, text.lines().map(entry).collect())).collect()
});

/// The request and the response of `PACKAGE:OPERATION`, if a model has the operation.
pub(super) fn of_operation(operation: &str) -> Option<[Value; 2]> {
    let (package, name) = operation.split_once(':')?;
    if let Some(wire) = WIRES.get(package)
        && let Some(shapes) = wire.get(&format!("operation {name}"))
    {
        return Some([shapes[0], shapes[1]].map(|shape| from_wire(wire, shape, DEPTH_MAX)));
    }
    let mut services = POOL.services().filter(|service| service.package_name() == format!("drydock.{package}.v1"));
    let method = services.find_map(|service| service.methods().find(|method| method.name() == name))?;
    Some([method.input(), method.output()].map(|message| from_descriptor(&message, DEPTH_MAX)))
}

/// A message, such as `ecs.v1.Cluster`.
pub(super) fn of_message(name: &str) -> Value {
    let message =
        POOL.get_message_by_name(&format!("drydock.{name}")).unwrap_or_else(|| panic!("no message is named {name}"));
    from_descriptor(&message, DEPTH_MAX)
}

fn from_wire(wire: &Wire, shape: &str, depth: usize) -> Value {
    let inner = |bracket: char| from_wire(wire, shape.split_once(bracket).unwrap().1, depth);
    let member = |text: &&'static str| {
        let (names, kind) = text.split_once('=').unwrap();
        (names.split(':').next().unwrap(), from_wire(wire, kind.split('@').next().unwrap(), depth - 1))
    };
    match wire.get(shape) {
        Some(members) => members.iter().filter(|_| depth > 0).map(member).collect(),
        None if shape.starts_with('[') => json!([inner(']')]),
        None if shape.starts_with('{') => json!({ FILLER: inner('}') }),
        None => FILLER.into(),
    }
}

fn from_descriptor(message: &MessageDescriptor, depth: usize) -> Value {
    let fields = message.fields().filter(|_| depth > 0).map(|field| {
        let value = match field.kind() {
            Kind::Message(entry) if field.is_map() => json!({ FILLER: from_descriptor(&entry, depth)["value"] }),
            Kind::Message(inner) => from_descriptor(&inner, depth - 1),
            _ => FILLER.into(),
        };
        (field.json_name().to_owned(), if field.is_list() { json!([value]) } else { value })
    });
    fields.collect()
}
