//! S3 decodes the encoded words (RFC 2047) in an object's metadata, and returns a value encoded only if it needs that. Pure.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use percent_encoding::percent_decode_str;

fn decoded(word: &str) -> Option<Vec<u8>> {
    let (charset, rest) = word.strip_prefix("=?")?.strip_suffix("?=")?.split_once('?')?;
    match rest.split_once('?').filter(|_| charset.eq_ignore_ascii_case("utf-8"))? {
        ("B" | "b", text) => STANDARD.decode(text).ok(),
        ("Q" | "q", text) => {
            let escaped = text.replace('%', "%25").replace('=', "%").replace('_', " ");
            Some(percent_decode_str(&escaped).collect())
        }
        _ => None,
    }
}

/// The value as S3 returns it. `None` unless it consists of encoded words in UTF-8.
pub fn normalized(value: &str) -> Option<String> {
    let words: Vec<Vec<u8>> = value.split_ascii_whitespace().map(decoded).collect::<Option<_>>()?;
    let text = String::from_utf8_lossy(&words.concat()).into_owned();
    if text.chars().any(|letter| letter == char::REPLACEMENT_CHARACTER || (letter.is_control() && letter != '\t')) {
        return Some(format!("=?UTF-8?B?{}?=", STANDARD.encode(text)));
    }
    if text.is_ascii() {
        return Some(text);
    }
    let mut word = String::new();
    for byte in text.bytes() {
        match byte {
            b' ' => word.push('_'),
            _ if byte.is_ascii_graphic() && !b"=?_".contains(&byte) => word.push(char::from(byte)),
            _ => word.push_str(&format!("={byte:02X}")),
        }
    }
    Some(format!("=?UTF-8?Q?{word}?="))
}

#[cfg(test)]
mod tests {
    use super::normalized;

    #[test]
    fn a_value_stays_encoded_only_if_a_header_cannot_hold_it() {
        for (sent, returned) in [
            ("=?utf-8?q?100%_plain?=", Some("100% plain")),
            ("=?UTF-8?B?Wm/Dqw==?= =?UTF-8?Q?_=3F?=", Some("=?UTF-8?Q?Zo=C3=AB_=3F?=")),
            ("=?UTF-8?Q?a=0D=0A?=", Some("=?UTF-8?B?YQ0K?=")),
            ("not =?UTF-8?Q?only?=", None),
            ("=?=", None),
        ] {
            assert_eq!(normalized(sent).as_deref(), returned, "{sent}");
        }
    }
}
