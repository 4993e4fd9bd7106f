//! The build script of every crate that has .proto files. It compiles them with protox, so no protoc is needed. Beside the types it
//! writes a table for each public message (field names and numbers, enum spellings, time formats), and a macro with the operations of
//! each AWS service. It writes only to `OUT_DIR`.

mod binary;
mod tables;

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::path::{Path, PathBuf};

use prost::Message as _;
use protox::prost_reflect::{
    DescriptorPool, DynamicMessage, EnumDescriptor, MessageDescriptor, MethodDescriptor, ReflectMessage as _,
    ServiceDescriptor, Value,
};
use walkdir::WalkDir;

/// Packages whose messages have no JSON form: none but Drydock itself reads them. All others are AWS's or people's.
const INNER_PACKAGES: [&str; 7] = [
    "drydock.agent.v1",
    "drydock.edge.v1",
    "drydock.raft.v1",
    "drydock.resolver.v1",
    "drydock.state.v1",
    "drydock.wire",
    "google.protobuf",
];

/// The descriptors of one crate's own packages. Imported packages belong to `drydock-proto`.
struct Protos {
    pool: DescriptorPool,
    packages: BTreeSet<String>,
}

impl Protos {
    fn all_messages(&self) -> impl Iterator<Item = MessageDescriptor> {
        self.pool.all_messages().filter(|message| self.packages.contains(message.package_name()))
    }

    fn all_enums(&self) -> impl Iterator<Item = EnumDescriptor> {
        self.pool.all_enums().filter(|found| self.packages.contains(found.package_name()))
    }

    fn services(&self) -> impl Iterator<Item = ServiceDescriptor> {
        self.pool.services().filter(|service| self.packages.contains(service.package_name()))
    }
}

/// Generates `proto.rs` in `OUT_DIR` from the packages in `FOLDER/drydock`, which may import those of `drydock-proto`.
///
/// # Errors
/// A file can't be read, compiled or written.
#[allow(clippy::print_stdout, reason = "Cargo reads the output of build scripts")]
pub fn compile(folder: &str) -> Result<(), Box<dyn Error>> {
    let root = Path::new(&std::env::var("CARGO_MANIFEST_DIR")?).join(folder).canonicalize()?;
    let shared =
        root.ancestors().map(|folder| folder.join("proto")).find(|folder| folder.join("drydock/wire").is_dir());
    let shared = shared.ok_or("no folder above this crate has proto/drydock/wire")?;
    let is_shared = root == shared;
    println!("cargo:rerun-if-changed={folder}/drydock");
    let mut compiler = protox::Compiler::new([&root, &shared])?;
    compiler.include_source_info(true).open_files(protos(&root.join("drydock"))?)?;
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    // Only the shared crate gives reflection the files that Google publishes.
    std::fs::write(out.join("descriptors.bin"), descriptors(compiler.include_imports(is_shared)))?;
    let files = compiler.include_imports(true).file_descriptor_set();
    let (own, imported): (Vec<_>, Vec<_>) = files.file.iter().partition(|file| root.join(file.name()).exists());
    let packages = own.iter().map(|file| file.package().to_owned()).collect();
    let protos = Protos { pool: compiler.descriptor_pool(), packages };

    let mut config = prost_build::Config::new();
    let mut source = format!("{HEAD}{};\n", wires(&root.join("drydock"))?);
    let imported: BTreeSet<&str> = imported.iter().map(|file| file.package()).filter(|name| has_types(name)).collect();
    for package in imported {
        config.extern_path(format!(".{package}"), format!("::drydock_proto::{}", module(package)));
        source += &format!("#[allow(unused_imports)]\nuse ::drydock_proto::{};\n", module(package));
    }
    for package in protos.packages.iter().filter(|name| has_types(name)) {
        source += &format!("pub use packages::{} as {};\n", package.replace('.', "::"), module(package));
    }
    config.btree_map(["."]).bytes([".drydock.raft.v1"]).skip_debug(tables::shown_by_table(&protos));
    // Most tasks have none of their own, and it is the largest part by far.
    config.boxed(".drydock.state.v1.TaskRow.launch");
    let implementations =
        [tables::implementations(&protos)?, binary::implementations(&protos), operations_of_requests(&protos)];
    std::fs::write(out.join("wire_impls.rs"), implementations.concat())?;
    std::fs::write(out.join("tabled.rs"), binary::list(&protos))?;
    source.extend(protos.services().filter(is_aws_s).map(|service| macros_of_operations(&service, is_shared)));
    std::fs::write(out.join("proto.rs"), source)?;
    // Controllers serve the rpcs of services by their paths, and the command calls them in the same way.
    let services = tonic_prost_build::configure().build_client(is_shared).build_server(is_shared);
    services.include_file("packages.rs").compile_fds_with_config(files.clone(), config)?;
    binary::remove_derives(&protos, &out)
}

/// The start of `proto.rs`, up to the value of `WIRES`.
const HEAD: &str = r#"
#[allow(missing_docs, unreachable_pub, clippy::large_enum_variant, clippy::doc_markdown)]
#[allow(rustdoc::all)]
mod packages { include!(concat!(env!("OUT_DIR"), "/packages.rs")); }
#[allow(missing_docs, unused_imports, clippy::match_single_binding)]
mod wire_impls {
    use ::drydock_proto::generated::*;
    include!(concat!(env!("OUT_DIR"), "/wire_impls.rs"));
}
/// The encoded `FileDescriptorSet` of this crate's files with their comments, for gRPC reflection.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));
/// Each package that has a `wire.txt`, with that file's text for `drydock_protocols::Model`.
pub const WIRES: &[(&str, &str)] = "#;

fn has_types(package: &str) -> bool {
    package.starts_with("drydock.") && package != "drydock.wire"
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
    let paths =
        WalkDir::new(folder).follow_links(true).sort_by_file_name().into_iter().map(|entry| Ok(entry?.into_path()));
    let mut found = paths.collect::<std::io::Result<Vec<_>>>()?;
    found.retain(|path| path.extension().is_some_and(|extension| extension == "proto"));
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

/// The macro with all operations of a service. If several crates implement the service, each part has a macro too, such as
/// `ecs_daemons_operations!`. The operations that name no part are the `core`.
fn macros_of_operations(service: &ServiceDescriptor, is_exported: bool) -> String {
    let package = module(service.package_name());
    let methods: Vec<MethodDescriptor> = service.methods().collect();
    let mut source = macro_of_operations(service, &package, &methods, is_exported);
    let mut parts: BTreeMap<String, Vec<MethodDescriptor>> = BTreeMap::new();
    for method in methods {
        let part = option(&method.options(), "drydock.wire.part");
        let part = part.as_ref().and_then(Value::as_str).unwrap_or("core");
        parts.entry(format!("{package}_{part}")).or_default().push(method);
    }
    if parts.len() > 1 {
        source.extend(parts.iter().map(|(name, methods)| macro_of_operations(service, name, methods, is_exported)));
    }
    source
}

/// `ecs_operations! { other! … }` calls another macro with the operations of a service: its package, the path of its rpcs, what their
/// names in figures begin with, its writes and reads, and whatever else was given.
fn macro_of_operations(
    service: &ServiceDescriptor,
    name: &str,
    methods: &[MethodDescriptor],
    is_exported: bool,
) -> String {
    let package = module(service.package_name());
    // These had such names before there were others.
    let label = if ["ecs", "sts"].contains(&package.as_str()) { String::new() } else { format!("{package}:") };
    let list = |writes: bool| -> String {
        let methods = methods.iter().filter(|method| flag(&method.options(), "drydock.wire.write") == writes);
        let line = |method: &MethodDescriptor| {
            let (input, output) = (rust_name(method.input().name()), rust_name(method.output().name()));
            format!("{}: {}({input}) -> {output}, ", snake(method.name()), method.name())
        };
        methods.map(line).collect()
    };
    let (export, import) = match is_exported {
        true => ("#[macro_export]\n", String::new()),
        false => ("", format!("pub(crate) use {name}_operations;")),
    };
    format!(
        "/// The operations of `{}`, for another macro.\n{export}macro_rules! {name}_operations {{\n    \
         ($then:ident! $($more:tt)*) => {{ $then! {{ {package}, \"/{}/\", {label:?};\n        writes {{ {}}}\n        \
         reads {{ {}}}\n        $($more)*\n    }} }};\n}}\n{import}\n",
        service.full_name(),
        service.full_name(),
        list(true),
        list(false)
    )
}

/// `Operation` for the request of each rpc that users call and that has one answer.
fn operations_of_requests(pool: &Protos) -> String {
    let path = |message: MessageDescriptor| tables::rust_path(message.package_name(), message.name());
    let mut out = String::new();
    for service in pool.services().filter(|service| is_json(service.package_name())) {
        for method in service.methods().filter(|method| !method.is_client_streaming() && !method.is_server_streaming())
        {
            out += &format!(
                "impl Operation for {} {{ type Answer = {}; const PATH: &'static str = \"/{}/{}\"; }}\n",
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
