//! The wildcards of AWS's policies.

/// `*` stands for any text, and `?` for one character.
#[must_use]
pub fn matches(pattern: &str, text: &str) -> bool {
    let (mut pattern, mut text, mut last_star) = (pattern.chars(), text.chars(), None);
    loop {
        let wanted = pattern.next();
        if wanted == Some('*') {
            last_star = Some((pattern.clone(), text.clone()));
            continue;
        }
        match (wanted, text.next(), &mut last_star) {
            (wanted, None, _) => return wanted.is_none(),
            (Some(wanted), Some(letter), _) if wanted == '?' || wanted == letter => {}
            (_, _, None) => return false,
            (_, _, Some((after_star, rest))) => {
                rest.next();
                (pattern, text) = (after_star.clone(), rest.clone());
            }
        }
    }
}
