//! Compiles the .proto files (by protox: no protoc anywhere) and writes down, beside the types, a table of each public message:
//! member names and numbers, enum spellings, time formats; and the operations of AWS's services, as macros. Touches only OUT_DIR.

#[path = "build/binary.rs"]
mod binary;
#[path = "build/tables.rs"]
mod tables;

use std::error::Error;
use std::path::{Path, PathBuf};

use prost::Message as _;
use protox::prost_reflect::{
    DescriptorPool, DynamicMessage, MessageDescriptor, MethodDescriptor, ReflectMessage as _, ServiceDescriptor, Value,
};

/// Packages whose messages have no JSON form: none but Drydock itself reads them. All others are AWS's or people's.
const INNER_PACKAGES: [&str; 6] =
    ["drydock.agent.v1", "drydock.edge.v1", "drydock.raft.v1", "drydock.state.v1", "drydock.wire", "google.protobuf"];

/// Services that agents or tests ask by a generated client. The controllers answer all of them, by their bytes alone.
const ASKED: [&str; 4] = ["ecs", "elasticloadbalancingv2", "ssm", "secretsmanager"];

fn main() -> Result<(), Box<dyn Error>> {
    let root = PathBuf::from(std::env::var("CARGO_MANIFEST_DIR")?);
    println!("cargo:rerun-if-changed=drydock");
    let mut compiler = protox::Compiler::new([&root])?;
    compiler.include_imports(true).include_source_info(true);
    compiler.open_files(protos(&root.join("drydock"))?)?;
    let pool = compiler.descriptor_pool();
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    std::fs::write(out.join("descriptors.bin"), descriptors(&compiler))?;

    let mut config = prost_build::Config::new();
    config.btree_map(["."]);
    config.bytes([".drydock.raft.v1"]);
    // Most tasks have none of their own, and it is the largest part by far.
    config.boxed(".drydock.state.v1.TaskRow.launch");
    config.skip_debug(tables::shown_by_table(&pool));
    let implementations =
        [tables::implementations(&pool)?, binary::implementations(&pool), operations_of_requests(&pool)];
    std::fs::write(out.join("wire_impls.rs"), implementations.concat())?;
    std::fs::write(out.join("tabled.rs"), binary::list(&pool))?;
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
    binary::remove_derives(&pool, &out)
}

/// All files for reflection. Where in its file each name and number stands would be two thirds of that, and no client shows it.
fn descriptors(compiler: &protox::Compiler) -> Vec<u8> {
    let mut set = compiler.file_descriptor_set();
    for source in set.file.iter_mut().filter_map(|file| file.source_code_info.as_mut()) {
        source.location.retain(|place| {
            place.leading_comments.is_some()
                || place.trailing_comments.is_some()
                || !place.leading_detached_comments.is_empty()
        });
    }
    set.encode_to_vec()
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

/// `Operation` for the request of each rpc that users call and that has one answer.
fn operations_of_requests(pool: &DescriptorPool) -> String {
    let path = |message: MessageDescriptor| tables::rust_path(message.package_name(), message.name());
    let mut out = String::new();
    for service in pool.services().filter(|service| is_json(service.package_name())) {
        for method in service.methods().filter(|method| !method.is_client_streaming() && !method.is_server_streaming())
        {
            out += &format!(
                "impl crate::Operation for {} {{ type Answer = {}; const PATH: &'static str = \"/{}/{}\"; }}\n",
                path(method.input()),
                path(method.output()),
                service.full_name(),
                method.name()
            );
        }
    }
    out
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

fn option(options: &DynamicMessage, name: &str) -> Option<Value> {
    let extension = options.descriptor().parent_pool().get_extension_by_name(name)?;
    options.has_extension(&extension).then(|| options.get_extension(&extension).into_owned())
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
