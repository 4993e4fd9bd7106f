//! Decides which providers and types may run. The lists name what is allowed, so a type that a provider gains later isn't trusted by
//! accident.

use crate::edits::{Change, File};
use crate::syntax::{Expr, Node, SyntaxError, parse_hcl};
use crate::version::stays_below;

/// Providers whose resources only compute values, or call the AWS endpoint.
const HARMLESS_PROVIDERS: [&str; 6] = ["aws", "cloudinit", "null", "random", "time", "tls"];
/// Providers that do nothing by themselves. Their resources are judged by type.
const LIMITED_PROVIDERS: [&str; 4] = ["archive", "local", "template", "terraform"];
const HARMLESS_TYPES: [&str; 3] = ["terraform_data", "template_file", "template_cloudinit_config"];
/// The types that write files, each with the argument that says where.
pub(crate) const WRITERS: [(&str, &str); 4] = [
    ("archive_file", "output_path"),
    ("local_file", "filename"),
    ("local_sensitive_file", "filename"),
    ("template_dir", "destination_dir"),
];
/// Earlier major versions of the AWS provider can't be led to the cluster.
pub(crate) const AWS_MAJOR_MIN: u64 = 4;
/// This version takes their place. It is the last that accepts their arguments.
pub(crate) const AWS_FOR_OLD_STACKS: &str = "4.67.0";
const LOCK_FILE: &str = ".terraform.lock.hcl";

/// The usual name of an allowed provider. Takes a source such as `hashicorp/aws`, with or without its registry.
pub(crate) fn allowed_name(source: &str) -> Option<&'static str> {
    let source = source.to_lowercase();
    match source.split('/').collect::<Vec<_>>()[..] {
        [name]
        | ["hashicorp" | "opentofu", name]
        | ["registry.terraform.io" | "registry.opentofu.org", "hashicorp" | "opentofu", name]
        | ["terraform.io", "builtin", name] => {
            HARMLESS_PROVIDERS.into_iter().chain(LIMITED_PROVIDERS).find(|allowed| *allowed == name)
        }
        _ => None,
    }
}

/// Whether the provider with this source may be installed.
#[must_use]
pub fn is_allowed_provider(source: &str) -> bool {
    allowed_name(source).is_some()
}

/// The local name of the provider that a type has by default.
pub(crate) fn implied_provider(type_name: &str) -> &str {
    type_name.split_once('_').map_or(type_name, |(provider, _)| provider)
}

/// Whether a block stays in the copy. `provider` is the result of [`allowed_name`].
pub(crate) fn may_run(mode: &str, type_name: &str, provider: Option<&str>) -> bool {
    match (mode, type_name, provider) {
        // The first connects to any server. The second reads secrets in a way for which nothing can stand in later.
        (_, "tls_certificate", _) | ("ephemeral", _, Some("aws")) | (_, _, None) => false,
        (_, _, Some(provider)) => {
            HARMLESS_PROVIDERS.contains(&provider)
                || HARMLESS_TYPES.contains(&type_name)
                || WRITERS.iter().any(|(writer, _)| *writer == type_name)
        }
    }
}

/// An entry of a lock file.
#[derive(Debug, PartialEq, Eq)]
pub struct LockedProvider {
    /// Such as `registry.terraform.io/hashicorp/aws`.
    pub source: String,
    /// The chosen version.
    pub version: String,
}

fn entries(lock: &str) -> Result<impl Iterator<Item = Node>, SyntaxError> {
    Ok(parse_hcl(LOCK_FILE, lock, 0)?.into_iter().filter(|node| node.name == "provider"))
}

/// The providers in a lock file.
///
/// # Errors
/// The file isn't valid HCL.
pub fn locked_providers(lock: &str) -> Result<Vec<LockedProvider>, SyntaxError> {
    let providers = entries(lock)?.map(|entry| LockedProvider {
        source: entry.label(0).to_owned(),
        version: entry.argument("version").and_then(Expr::text).unwrap_or("").to_owned(),
    });
    Ok(providers.collect())
}

/// A lock file with only the allowed providers, and with a usable version of the AWS provider.
///
/// # Errors
/// The file isn't valid HCL.
pub fn usable_lock(lock: &str) -> Result<String, SyntaxError> {
    let edit = |entry: Node| {
        let version = entry.argument("version").and_then(Expr::text).unwrap_or("");
        let change = match allowed_name(entry.label(0)) {
            None => Change::Remove,
            Some("aws") if stays_below(version, AWS_MAJOR_MIN) => {
                Change::Replace(format!("provider \"{}\" {{ version = \"{AWS_FOR_OLD_STACKS}\" }}", entry.label(0)))
            }
            Some(_) => return None,
        };
        Some((entry.span, change))
    };
    let edits: Vec<_> = entries(lock)?.filter_map(edit).collect();
    Ok(File::new(LOCK_FILE.to_owned(), lock.to_owned(), 0).edited(&edits))
}
