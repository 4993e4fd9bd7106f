//! Writes YAML as people write templates: with `!Ref`, with short lists on one line, and with the important keys first. A general
//! serializer does none of that.

use serde_json::Value;

/// These keys come before all others, which are in alphabetical order.
const LEADING_KEYS: [&str; 10] = [
    "AWSTemplateFormatVersion",
    "Type",
    "Description",
    "Name",
    "Family",
    "ServiceName",
    "Image",
    "EntryPoint",
    "Command",
    "Version",
];
/// These keys come last, because their values are long.
const TRAILING_KEYS: [&str; 2] = ["Properties", "ContainerDefinitions"];
/// Characters of a list on one line. A longer list gets a line for each item.
const LIST_WIDTH_MAX: usize = 80;
/// Some readers of YAML take these words for booleans, null or numbers.
const KEYWORDS: [&str; 12] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null", "nan", "inf", "infinity"];

/// The lines of a mapping or a list.
pub(super) fn block(value: &Value, indent: usize) -> String {
    let margin = " ".repeat(indent);
    let mut text = String::new();
    let mut entries: Vec<_> = value.as_object().into_iter().flatten().collect();
    entries.sort_by_key(|(key, _)| (rank(key), *key));
    for (key, entry) in entries {
        text += &match inline(entry) {
            Some(line) => format!("{margin}{}: {line}\n", scalar(key)),
            None => format!("{margin}{}:\n{}", scalar(key), block(entry, indent + 2)),
        };
    }
    for item in value.as_array().into_iter().flatten() {
        text += &match inline(item) {
            Some(line) => format!("{margin}- {line}\n"),
            None => format!("{margin}- {}", block(item, indent + 2).trim_start()),
        };
    }
    text
}

fn rank(key: &str) -> usize {
    let position = LEADING_KEYS.iter().position(|leading| *leading == key);
    position.unwrap_or(LEADING_KEYS.len() + usize::from(TRAILING_KEYS.contains(&key)))
}

/// `None` if the value needs lines of its own.
fn inline(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(scalar(text)),
        Value::Array(items) => {
            let line = items.iter().map(inline).collect::<Option<Vec<_>>>()?.join(", ");
            // Older parsers refuse an unquoted colon between brackets.
            (line.len() <= LIST_WIDTH_MAX && !line.contains(':')).then(|| format!("[{line}]"))
        }
        Value::Object(entries) => {
            let (key, argument) = entries.iter().next().filter(|_| entries.len() == 1)?;
            match key.as_str() {
                "Ref" => Some(format!("!Ref {}", inline(argument)?)),
                "Fn::GetAtt" => Some(format!("!GetAtt {}.{}", argument[0].as_str()?, argument[1].as_str()?)),
                _ => Some(format!("!{} {}", key.strip_prefix("Fn::")?, inline(argument)?)),
            }
        }
        other => Some(other.to_string()),
    }
}

fn scalar(text: &str) -> String {
    let is_plain = text.starts_with(|letter: char| letter.is_ascii_alphabetic() || letter == '/')
        && text.chars().all(|letter| letter.is_ascii_alphanumeric() || " _-./:=@".contains(letter))
        && !text.ends_with([' ', ':'])
        && !text.contains(": ")
        && !KEYWORDS.iter().any(|keyword| keyword.eq_ignore_ascii_case(text));
    if is_plain {
        return text.to_owned();
    }
    let escape = |letter: char| match letter {
        '"' | '\\' | '\n' | '\r' | '\t' => letter.escape_default().to_string(),
        ' '..='~' => letter.to_string(),
        '\0'..='\u{ffff}' => format!("\\u{:04x}", u32::from(letter)),
        _ => format!("\\U{:08x}", u32::from(letter)),
    };
    format!("\"{}\"", text.chars().map(escape).collect::<String>())
}
