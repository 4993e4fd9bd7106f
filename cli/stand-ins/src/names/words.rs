//! Splits names into words, and finds phrases among them.

/// Words of one phrase. Longer phrases are never found.
const PHRASE_WORDS_MAX: usize = 5;

/// The words of a name in any case or path, in lower case. Numbers are words of their own.
pub(crate) fn split(name: &str) -> Vec<String> {
    let letters: Vec<char> = name.chars().collect();
    let mut words: Vec<String> = Vec::new();
    for (at, &letter) in letters.iter().enumerate().filter(|(_, letter)| letter.is_ascii_alphanumeric()) {
        let before = at.checked_sub(1).map(|before| letters[before]).filter(char::is_ascii_alphanumeric);
        let is_lower = |offset: usize| letters.get(at + offset).is_some_and(char::is_ascii_lowercase);
        // The s of `IDs` doesn't make a word of `Ds`.
        let starts_after_acronym = is_lower(1) && (letters[at + 1] != 's' || is_lower(2));
        let continues = before.is_some_and(|before| {
            before.is_ascii_digit() == letter.is_ascii_digit()
                && (!letter.is_ascii_uppercase() || (before.is_ascii_uppercase() && !starts_after_acronym))
        });
        match words.last_mut().filter(|_| continues) {
            Some(word) => word.push(letter.to_ascii_lowercase()),
            None => words.push(letter.to_ascii_lowercase().to_string()),
        }
    }
    words
}

/// Whether a list that is separated by spaces has this word.
pub(crate) fn is_among(word: &str, list: &str) -> bool {
    list.split_ascii_whitespace().any(|listed| listed == word)
}

/// Whether any of the words is in such a list.
pub(crate) fn mention(words: &[String], list: &str) -> bool {
    words.iter().any(|word| is_among(word, list))
}

/// A phrase at the end of a name.
#[derive(Debug, Clone, Copy)]
pub(super) struct Ending {
    pub(super) words: usize,
    pub(super) is_plural: bool,
}

/// The longest of the phrases with which the words end. A phrase is written without separators, so `security_group`, `SecurityGroup`
/// and `securitygroup` are the same.
pub(super) fn ending(words: &[String], phrases: &str) -> Option<Ending> {
    // Each name is compared with thousands of phrases, and most lists lack even its last word.
    let last = words.last()?;
    let stem = ["ies", "es", "s"].into_iter().find_map(|plural| last.strip_suffix(plural)).unwrap_or(last);
    if !phrases.contains(stem) {
        return None;
    }
    (1..=words.len().min(PHRASE_WORDS_MAX)).rev().find_map(|count| {
        let joined = words[words.len() - count..].concat();
        phrases.split_ascii_whitespace().find_map(|phrase| {
            let is_plural = match joined.strip_prefix(phrase) {
                Some("") => false,
                Some("s") => true,
                Some("es") if phrase.ends_with(['s', 'x']) => true,
                _ if joined.strip_suffix("ies").is_some_and(|stem| phrase.strip_suffix('y') == Some(stem)) => true,
                _ => return None,
            };
            Some(Ending { words: count, is_plural })
        })
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_all_styles_are_split() {
        let table = [
            ("private_subnet_ids", "private subnet ids"),
            ("VPC-ELBSecurityGroup", "vpc elb security group"),
            ("SubnetIDs", "subnet ids"),
            ("roleARNs", "role arns"),
            ("DBUser", "db user"),
            ("PublicSubnet1ID", "public subnet 1 id"),
            ("/prod/db/DATABASE_URL", "prod db database url"),
            ("größe", "gr e"),
            ("", ""),
        ];
        for (name, words) in table {
            assert_eq!(split(name).join(" "), words);
        }
    }
}
