//! The namespaces and services that only AWS refuses.

use drydock_kit::Origin::Aws;
use drydock_kit::table::template::text;
use drydock_kit::table::{Members, Records};
use drydock_kit::{AwsError, Query, Restriction, Violations, refused};
use serde_json::Value;

use super::services::namespace_id;
use super::{NAMESPACE, TABLE};

/// Characters of a DNS namespace's name.
const DNS_NAME_CHARS_MAX: usize = 253;
/// Characters of an HTTP namespace's name.
const HTTP_NAME_CHARS_MAX: usize = 1_024;
/// Characters between two dots of a public namespace's name.
const LABEL_CHARS_MAX: usize = 63;
const PUBLIC_NAME: &str =
    r"^([a-zA-Z0-9]([a-zA-Z0-9\-]{0,61}[a-zA-Z0-9])?\.)+[a-zA-Z0-9]([a-zA-Z0-9\-]{0,61}[a-zA-Z0-9])?$";

pub(crate) static HTTP_NAMESPACE: Restriction =
    Restriction::new(&["servicediscovery:CreateHttpNamespace"], |_, request| {
        check_printable_name(request, HTTP_NAME_CHARS_MAX)
    });

pub(crate) static PRIVATE_NAMESPACE: Restriction =
    Restriction::new(&["servicediscovery:CreatePrivateDnsNamespace"], |_, request| {
        check_printable_name(request, DNS_NAME_CHARS_MAX)
    });

pub(crate) static PUBLIC_NAMESPACE: Restriction =
    Restriction::new(&["servicediscovery:CreatePublicDnsNamespace"], |_, request| {
        check_name(request, PUBLIC_NAME, DNS_NAME_CHARS_MAX, is_domain)
    });

pub(crate) static DNS_CONFIG: Restriction = Restriction::new(&["servicediscovery:CreateService"], |query, request| {
    let message =
        "When you create a service using a namespace that has a type of HTTP, you can't include a DnsConfig element.";
    match request.as_object() {
        Some(service) if has_idle_records(query, service) => Err(refused(Aws, "InvalidInput", message)),
        _ => Ok(()),
    }
});

/// Whether a service has DNS records although its namespace has no DNS.
fn has_idle_records(query: &Query<'_>, service: &Members) -> bool {
    let Some(id) = namespace_id(service).filter(|_| service.contains_key("DnsConfig")) else { return false };
    let records = Records::new(&TABLE, query.state, query.scope);
    let namespace = records.named(records.kind(NAMESPACE), &Members::from_iter([("Id".to_owned(), id.into())]));
    namespace.is_ok_and(|(_, namespace)| text(&namespace.members, "Type") == "HTTP")
}

fn check_printable_name(request: &Value, chars_max: usize) -> Result<(), AwsError> {
    check_name(request, &format!("^(?!arn:)[!-~]{{1,{chars_max}}}$"), chars_max, |name| {
        (1..=chars_max).contains(&name.len())
            && !name.starts_with("arn:")
            && name.bytes().all(|byte| byte.is_ascii_graphic())
    })
}

fn check_name(
    request: &Value,
    pattern: &str,
    chars_max: usize,
    matches: impl Fn(&str) -> bool,
) -> Result<(), AwsError> {
    // The entrance has refused a request without a name.
    let Some(name) = request["Name"].as_str() else { return Ok(()) };
    let mut violations = Violations::default();
    violations.pattern("name", name, pattern, matches(name));
    violations.length("name", name, 0..=chars_max);
    violations.finish("InvalidInput")
}

fn is_domain(name: &str) -> bool {
    let is_label = |label: &str| {
        (1..=LABEL_CHARS_MAX).contains(&label.len())
            && label.trim_matches('-') == label
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-')
    };
    name.contains('.') && name.split('.').all(is_label)
}
