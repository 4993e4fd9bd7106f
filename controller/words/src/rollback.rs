//! What "roll back" means where nobody names a task definition.

/// Of those that succeeded, the newest first, the one before the present one. Where that one is itself the last success, it is the
/// one before its first: to go back twice leads further back, not to what was left.
#[must_use]
pub fn before<'a>(succeeded: &'a [String], present: &str) -> Option<&'a str> {
    let first = match succeeded.first() {
        Some(last) if last == present => succeeded.iter().rposition(|definition| definition == present)?,
        _ => 0,
    };
    succeeded[first..].iter().find(|definition| *definition != present).map(String::as_str)
}

#[cfg(test)]
mod tests {
    use super::before;

    #[test]
    fn to_go_back_twice_leads_further_back() {
        let cases: [(&[&str], &str, Option<&str>); 6] = [
            (&["web:3", "web:2", "web:1"], "web:3", Some("web:2")),
            (&["web:2", "web:3", "web:2", "web:1"], "web:2", Some("web:1")),
            (&["web:1", "web:2", "web:1"], "web:1", None),
            // The present one has failed, or is under way.
            (&["web:2", "web:1"], "web:3", Some("web:2")),
            (&["web:2", "web:1"], "web:1", Some("web:2")),
            (&[], "web:1", None),
        ];
        for (succeeded, present, expected) in cases {
            let succeeded: Vec<String> = succeeded.iter().map(|name| (*name).to_owned()).collect();
            assert_eq!(before(&succeeded, present), expected, "{succeeded:?}, now {present}");
        }
    }
}
