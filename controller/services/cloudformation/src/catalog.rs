//! All resource types of AWS, including those that Drydock doesn't support.
//!
//! Each line of `catalog.txt` has a type's name, the properties of its identifier joined by `|`, and the attributes that are lists.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use crate::spelling;

static LINES: LazyLock<BTreeMap<&str, &str>> =
    LazyLock::new(|| include_str!("catalog.txt").lines().skip(1).filter_map(|line| line.split_once(' ')).collect());

/// Parts of the names that AWS gives to types whose resources change other resources, and of the names of modules and custom resources.
const MODIFIER_WORDS: &str = "Association Attachment CloudFormation::Stack Connector Custom EC2::Route Entry Ingress Listener MODULE \
    MountTarget Permission Policy Rotation RouteResponse Subscription VPCEndpoint";

/// Guesses [`is_modifier`](drydock_kit::resources::ResourceType::is_modifier) for a type that no service declares. AWS's schemas don't
/// have that fact, so only the name is known.
#[must_use]
pub fn may_be_modifier(type_name: &str) -> bool {
    MODIFIER_WORDS.split_whitespace().any(|word| type_name.contains(word))
}

fn words(type_name: &str) -> impl Iterator<Item = &'static str> + use<> {
    LINES.get(type_name).copied().into_iter().flat_map(str::split_whitespace)
}

/// Whether AWS had the type when the catalog was written.
#[must_use]
pub fn has(type_name: &str) -> bool {
    LINES.contains_key(type_name)
}

/// The type that a misspelled name stands for.
#[must_use]
pub fn intended(type_name: &str) -> Option<&'static str> {
    if has(type_name) {
        return None;
    }
    // Searching only the names of the same service keeps a template with hundreds of unknown types cheap.
    let (service, _) = type_name.rsplit_once("::")?;
    let is_of_service =
        |name: &&str| name.get(..service.len()).is_some_and(|start| start.eq_ignore_ascii_case(service));
    spelling::intended(type_name, LINES.keys().copied().filter(is_of_service))
}

/// The properties that identify a resource.
pub(crate) fn identifier(type_name: &str) -> Vec<&'static str> {
    words(type_name).take(1).flat_map(|word| word.split('|')).collect()
}

pub(crate) fn is_list(type_name: &str, attribute: &str) -> bool {
    words(type_name).skip(1).any(|name| name == attribute)
}
