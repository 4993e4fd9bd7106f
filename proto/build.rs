//! Compiles the .proto files (by protox: no protoc anywhere) and writes down, beside the types, how each AWS shape
//! looks as JSON: member names, enum spellings, time formats; and the operations of AWS's services, as macros. Touches only OUT_DIR.

use std::error::Error;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use protox::prost_reflect::{
    Cardinality, DescriptorPool, DynamicMessage, EnumDescriptor, FieldDescriptor, Kind, MessageDescriptor,
    MethodDescriptor, ReflectMessage as _, ServiceDescriptor,
};

/// Packages whose messages have no JSON form: none but Drydock itself reads them. All others are AWS's or people's.
const INNER_PACKAGES: [&str; 6] =
    ["drydock.agent.v1", "drydock.edge.v1", "drydock.raft.v1", "drydock.state.v1", "drydock.wire", "google.protobuf"];

/// Services that the programs here ask by gRPC. The controllers answer all of them, by their bytes alone.
const ASKED: [&str; 5] = ["ecs", "elasticloadbalancingv2", "machines", "ssm", "secretsmanager"];

fn main() -> Result<(), Box<dyn Error>> {
    let root = PathBuf::from(std::env::var("CARGO_MANIFEST_DIR")?);
    println!("cargo:rerun-if-changed=drydock");
    let mut compiler = protox::Compiler::new([&root])?;
    compiler.include_imports(true).include_source_info(true);
    compiler.open_files(protos(&root.join("drydock"))?)?;
    let pool = compiler.descriptor_pool();
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    std::fs::write(out.join("descriptors.bin"), compiler.encode_file_descriptor_set())?;

    let mut config = prost_build::Config::new();
    config.btree_map(["."]).enable_type_names();
    config.bytes([".drydock.raft.v1"]);
    // Most tasks have none of their own, and it is the largest part by far.
    config.boxed(".drydock.state.v1.TaskRow.launch");
    describe_json(&pool, &mut config);
    std::fs::write(out.join("wire_impls.rs"), wire_enums(&pool) + &keep_empty(&pool))?;
    std::fs::write(out.join("wires.rs"), wires(&root.join("drydock"))?)?;
    let mut services = tonic_prost_build::configure().include_file("packages.rs");
    let mut operations = String::new();
    for service in pool.services().filter(is_aws_s) {
        operations += &macro_of_operations(&service);
        let (package, path) = (module(service.package_name()), format!(".{}", service.full_name()));
        // Tests have a server of ECS's that carries nothing out.
        if package != "ecs" {
            services = services.server_mod_attribute(&path, "#[cfg(any())]");
        }
        if !ASKED.contains(&package.as_str()) {
            services = services.client_mod_attribute(&path, "#[cfg(any())]");
        }
    }
    std::fs::write(out.join("operations.rs"), operations)?;
    services.compile_fds_with_config(compiler.file_descriptor_set(), config)?;
    Ok(())
}

fn protos(folder: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(protos(&path)?);
        } else if path.extension().is_some_and(|extension| extension == "proto") {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}

/// The tables of services that don't speak JSON alone, each beside its package.
fn wires(folder: &Path) -> std::io::Result<String> {
    let mut found = Vec::new();
    for package in std::fs::read_dir(folder)? {
        let package = package?;
        let table = package.path().join("v1/wire.txt");
        if table.exists() {
            found.push(format!("({:?}, include_str!({table:?}))", package.file_name()));
        }
    }
    found.sort();
    Ok(format!("&[{}]", found.join(", ")))
}

/// The second part of a package's name, which its Rust module has.
fn module(package: &str) -> String {
    package.split('.').nth(1).unwrap_or_default().to_owned()
}

/// Whether it is a service of AWS's: each of its rpcs is an operation.
fn is_aws_s(service: &ServiceDescriptor) -> bool {
    is_json(service.package_name()) && service.package_name() != "drydock.control.v1"
}

/// `ecs_operations! { other! … }` calls another macro with the operations of a service: its package, the path of its rpcs, what their
/// names in figures begin with, its writes and reads, and whatever else was given.
fn macro_of_operations(service: &ServiceDescriptor) -> String {
    let package = module(service.package_name());
    // These had such names before there were others.
    let label = if ["ecs", "sts"].contains(&package.as_str()) { String::new() } else { format!("{package}:") };
    let list = |writes: bool| -> String {
        let methods = service.methods().filter(|method| flag(&method.options(), "drydock.wire.write") == writes);
        let line = |method: MethodDescriptor| {
            let (input, output) = (rust_name(method.input().name()), rust_name(method.output().name()));
            format!("{}: {}({input}) -> {output}, ", snake(method.name()), method.name())
        };
        methods.map(line).collect()
    };
    format!(
        "/// The operations of `{}`, for another macro.\n#[macro_export]\nmacro_rules! {package}_operations {{\n    \
         ($then:ident! $($more:tt)*) => {{ $then! {{ {package}, \"/{}/\", {label:?};\n        writes {{ {}}}\n        \
         reads {{ {}}}\n        $($more)*\n    }} }};\n}}\n",
        service.full_name(),
        service.full_name(),
        list(true),
        list(false)
    )
}

/// `ListTagsForResource` becomes `list_tags_for_resource`.
fn snake(name: &str) -> String {
    let letters: Vec<char> = name.chars().collect();
    let mut out = String::new();
    for (at, letter) in letters.iter().enumerate() {
        let after_lower = at > 0 && !letters[at - 1].is_uppercase();
        let before_lower = letters.get(at + 1).is_some_and(|next| next.is_lowercase());
        if at > 0 && letter.is_uppercase() && (after_lower || before_lower) {
            out.push('_');
        }
        out.extend(letter.to_lowercase());
    }
    out
}

fn is_json(package: &str) -> bool {
    !INNER_PACKAGES.contains(&package)
}

fn flag(options: &DynamicMessage, name: &str) -> bool {
    option(options, name).is_some_and(|value| value.as_bool() == Some(true))
}

fn option(options: &DynamicMessage, name: &str) -> Option<protox::prost_reflect::Value> {
    let extension = options.descriptor().parent_pool().get_extension_by_name(name)?;
    options.has_extension(&extension).then(|| options.get_extension(&extension).into_owned())
}

/// Gives each message its serde attributes.
fn describe_json(pool: &DescriptorPool, config: &mut prost_build::Config) {
    for message in pool.all_messages().filter(|m| is_json(m.package_name()) && !m.is_map_entry()) {
        let path = format!(".{}", message.full_name());
        config.message_attribute(&path, "#[derive(serde::Serialize, serde::Deserialize)]");
        if flag(&message.options(), "drydock.wire.list") {
            config.message_attribute(&path, "#[serde(transparent)]");
            for field in message.fields().filter(|field| is_structure(&field.kind())) {
                let read = "#[serde(deserialize_with = \"crate::json::structures\")]";
                config.field_attribute(format!("{path}.{}", field.name()), read);
            }
            continue;
        }
        if flag(&message.options(), "drydock.wire.document") {
            config.message_attribute(&path, "#[serde(transparent)]");
            for field in message.fields() {
                let as_object = "#[serde(with = \"crate::json::document\")]";
                config.field_attribute(format!("{path}.{}", field.name()), as_object);
            }
            continue;
        }
        config.message_attribute(&path, "#[serde(default)]");
        if message.fields().any(|field| notes_empties(&field)) {
            config.message_attribute(&path, "#[serde(remote = \"Self\")]");
        }
        for field in message.fields().filter(|f| f.containing_oneof().is_none_or(|o| o.is_synthetic())) {
            config.field_attribute(format!("{path}.{}", field.name()), field_attribute(&field));
        }
        describe_oneofs(&message, config);
    }
}

fn describe_oneofs(message: &MessageDescriptor, config: &mut prost_build::Config) {
    for oneof in message.oneofs().filter(|o| !o.is_synthetic()) {
        let path = format!(".{}.{}", message.full_name(), oneof.name());
        config.type_attribute(&path, "#[derive(serde::Serialize, serde::Deserialize)]");
        config.type_attribute(&path, "#[serde(untagged)]");
    }
}

/// Whether values of this kind are JSON objects: messages are, but for those that stand for a list.
fn is_structure(kind: &Kind) -> bool {
    matches!(kind, Kind::Message(found) if is_json(found.package_name()) && !flag(&found.options(), "drydock.wire.list"))
}

/// Whether it is where a message notes what in it is empty: see `src/empties.rs`.
fn notes_empties(field: &FieldDescriptor) -> bool {
    flag(&field.options(), "drydock.wire.given_empty")
}

/// The readers and writers of messages that do so.
fn keep_empty(pool: &DescriptorPool) -> String {
    let keeping = pool.all_messages().filter(|message| message.fields().any(|field| notes_empties(&field)));
    let names: Vec<String> = keeping
        .map(|message| {
            let module = module(message.package_name());
            format!("crate::{module}::{}", rust_name(message.name()))
        })
        .collect();
    format!("crate::empties::keeps_empty!({});\n", names.join(", "))
}

/// Texts of the structures in ECS's requests that mean nothing where they are empty.
const UNUSED_IF_EMPTY: [&str; 5] = [
    "PortMapping.containerPortRange",
    "TaskOverride.cpu",
    "TaskOverride.executionRoleArn",
    "TaskOverride.memory",
    "TaskOverride.taskRoleArn",
];

/// Whether it is a text of an ECS request, by which an empty one says that the member isn't used.
fn is_plain_text(field: &FieldDescriptor) -> bool {
    let message = field.parent_message();
    let of_request = message.name().ends_with("Request");
    let unused = || UNUSED_IF_EMPTY.contains(&format!("{}.{}", message.name(), field.json_name()).as_str());
    message.package_name() == "drydock.ecs.v1" && field.kind() == Kind::String && (of_request || unused())
}

fn field_attribute(field: &FieldDescriptor) -> String {
    if notes_empties(field) {
        return "#[serde(skip)]".to_owned();
    }
    let mut parts = vec![format!("rename = \"{}\"", field.json_name())];
    let list = field.is_list();
    if list || field.is_map() {
        if !flag(&field.options(), "drydock.wire.emit_empty") {
            let kind = if list { "Vec" } else { "std::collections::BTreeMap" };
            parts.push(format!("skip_serializing_if = \"{kind}::is_empty\""));
        }
    } else if field.supports_presence() {
        parts.push("skip_serializing_if = \"Option::is_none\"".to_owned());
    }
    let shape = match (list, field.cardinality() == Cardinality::Optional && field.supports_presence()) {
        (true, _) => "list",
        (_, true) => "optional",
        _ => "plain",
    };
    match field.kind() {
        Kind::Enum(found) => {
            let name = rust_name(found.name());
            let owner = module(found.package_name());
            for side in ["serialize", "deserialize"] {
                parts.push(format!("{side}_with = \"crate::json::{shape}_enum::{side}::<crate::{owner}::{name}, _>\""));
            }
        }
        Kind::Message(found) if found.full_name() == "google.protobuf.Timestamp" => {
            parts.push("with = \"crate::json::timestamp\"".to_owned());
        }
        Kind::Bytes if shape == "optional" => parts.push("with = \"crate::json::blob\"".to_owned()),
        kind if list && is_structure(&kind) => {
            parts.push("deserialize_with = \"crate::json::structures\"".to_owned());
        }
        kind if !field.is_map() && is_structure(&kind) => {
            parts.push("deserialize_with = \"crate::json::structure\"".to_owned());
        }
        // Tools send an empty text for what they don't use.
        _ if shape == "optional" && is_plain_text(field) => {
            parts.push("deserialize_with = \"crate::json::text\"".to_owned());
        }
        _ if list || field.is_map() => parts.push("deserialize_with = \"crate::json::null_as_empty\"".to_owned()),
        _ => {}
    }
    format!("#[serde({})]", parts.join(", "))
}

/// How prost names a type: `CPUArchitecture` becomes `CpuArchitecture`, `policyScopeType` `PolicyScopeType`.
fn rust_name(name: &str) -> String {
    let letters: Vec<char> = name.chars().collect();
    let mut out = String::new();
    for (at, letter) in letters.iter().enumerate() {
        let after_upper = at > 0 && letters[at - 1].is_uppercase();
        let before_lower = letters.get(at + 1).is_some_and(|next| next.is_lowercase());
        match (at, after_upper && !before_lower) {
            (0, _) => out.extend(letter.to_uppercase()),
            (_, true) => out.extend(letter.to_lowercase()),
            (_, false) => out.push(*letter),
        }
    }
    out
}

fn wire_enums(pool: &DescriptorPool) -> String {
    let mut out = String::new();
    for found in pool.all_enums().filter(|e| is_json(e.package_name())) {
        let module = module(found.package_name());
        let spellings: Vec<String> = found
            .values()
            .filter(|value| value.number() != 0)
            .map(|value| format!("({}, {:?})", value.number(), spelling(&found, value.name(), &value.options())))
            .collect();
        let _ = writeln!(
            out,
            "impl crate::json::WireEnum for crate::{module}::{} {{\n    const SPELLINGS: &'static [(i32, &'static str)] = &[{}];\n}}",
            rust_name(found.name()),
            spellings.join(", ")
        );
    }
    out
}

fn spelling(found: &EnumDescriptor, value: &str, options: &DynamicMessage) -> String {
    if let Some(given) = option(options, "drydock.wire.spelling") {
        return given.as_str().unwrap_or_default().to_owned();
    }
    let zero = found.values().find(|v| v.number() == 0).map(|v| v.name().to_owned()).unwrap_or_default();
    let prefix = zero.trim_end_matches("UNSPECIFIED");
    value.strip_prefix(prefix).unwrap_or(value).to_owned()
}
