//! The addresses of senders and recipients. Pure.

/// Bytes of an address with its display name. A longer one is refused.
const MAILBOX_BYTES_MAX: usize = 640;

/// The address in `Name <address>`, or the text itself.
pub(crate) fn bare(mailbox: &str) -> &str {
    let mailbox = mailbox.trim();
    let bracketed = mailbox.strip_suffix('>').and_then(|rest| rest.rsplit_once('<'));
    bracketed.map_or(mailbox, |(_, address)| address.trim())
}

/// SES takes only ASCII addresses of the form `user@domain.tld`.
///
/// # Errors
/// A sentence about the mailbox.
pub(crate) fn check(mailbox: &str) -> Result<(), String> {
    let is_label = |label: &str| {
        !label.is_empty() && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
    };
    let is_valid = bare(mailbox).rsplit_once('@').is_some_and(|(user, domain)| {
        let is_quoted = user.len() > 1 && user.starts_with('"') && user.ends_with('"');
        let is_allowed = |byte: u8| byte.is_ascii_graphic() && !b"<>,;@".contains(&byte);
        let is_user = if is_quoted { user.is_ascii() } else { !user.is_empty() && user.bytes().all(is_allowed) };
        is_user && domain.contains('.') && domain.split('.').all(is_label)
    });
    if is_valid && mailbox.len() <= MAILBOX_BYTES_MAX && !mailbox.contains(char::is_control) {
        return Ok(());
    }
    Err(format!(
        "The address {:?} isn't valid: it must have the form user@domain.tld, in ASCII.",
        format!("{mailbox:.100}")
    ))
}

/// The identities that may send from a mailbox: its domain, its address, and the domains above.
pub(crate) fn identities(mailbox: &str) -> Vec<String> {
    let address = bare(mailbox);
    let Some((_, domain)) = address.rsplit_once('@') else { return Vec::new() };
    let domain = domain.to_ascii_lowercase();
    let parents = domain.match_indices('.').map(|(at, _)| &domain[at + 1..]).filter(|parent| parent.contains('.'));
    [domain.as_str(), address].into_iter().chain(parents).map(str::to_owned).collect()
}
