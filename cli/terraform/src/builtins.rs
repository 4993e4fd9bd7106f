//! The results of the functions that need nothing but their arguments. No IO.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::facts::{Fact, Known, Marks, marks_of};
use crate::syntax::EXPANSION;

/// A longer string or list counts as unknown.
const LENGTH_MAX: usize = 4096;
/// The same for a string that is guessed, which may be a whole task definition.
const GUESS_LENGTH_MAX: usize = 2 << 20;

/// `None` if only Terraform can tell. For `guesses`, see [`crate::evaluation::Evaluator::GUESSES`].
pub(crate) fn call(name: &str, facts: &[Fact], guesses: bool) -> Option<Fact> {
    let result = match (name, facts) {
        ("tolist" | "toset" | "tomap" | "tostring" | "sensitive" | "nonsensitive", [only])
        | ("abspath" | "pathexpand" | EXPANSION, [only]) => return Some(only.clone()),
        // An object whose nulls a loop has dropped still has their keys here.
        ("keys", [only @ Fact { known: Known::Object(fields), .. }]) if guesses => {
            return Some(Fact::list(fields.keys().cloned().map(Fact::scalar)).with(&only.outline()));
        }
        ("keys", [only]) => return Some(Fact::items(only.key()).with(&only.outline())),
        ("values", [Fact { known: Known::Object(fields), .. }]) if guesses => Fact::list(fields.values().cloned()),
        ("sort" | "distinct" | "compact" | "reverse" | "values", [only]) => Fact::items(only.item()),
        ("lower", [only]) => Fact::scalar(only.text()?.to_lowercase()),
        ("upper", [only]) => Fact::scalar(only.text()?.to_uppercase()),
        ("trimspace", [only]) => Fact::scalar(only.text()?.trim()),
        ("length", [only]) => return Some(only.length().map_or_default(Fact::scalar).with(&only.outline())),
        ("element", [list, index]) => return Some(list.index(index)),
        ("one", [list]) => return Some(list.item()),
        ("lookup", [map, key, default]) if guesses && map.length().is_some() && key.value().is_none() => {
            default.clone()
        }
        ("lookup", [map, key, default @ ..]) => {
            let found = map.index(key);
            let default = default.first().map(|default| default.clone().with(&found.outline().deciding()));
            return Some(first_present(&[found].into_iter().chain(default).collect::<Vec<_>>()));
        }
        // A guess takes a missing field for an optional one, which is null.
        ("try", _) if !guesses => return Some(first_present(facts)),
        ("try" | "coalesce", _) => {
            let is_unset = |fact: &Fact| {
                matches!(fact.known, Known::Absent) || fact.value().is_some_and(|value| value.is_null() || value == "")
            };
            first_present(&facts.iter().filter(|fact| !is_unset(fact)).cloned().collect::<Vec<_>>())
        }
        ("contains", [_, _]) => Fact::unknown(&marks_of(facts).deciding()),
        ("merge" | "concat", _) => {
            let parts: Vec<Fact> = facts.iter().filter(|part| !guesses || part.length().is_some()).cloned().collect();
            return Some(if name == "merge" { merged(&parts) } else { concatenated(&parts) });
        }
        ("format", [format, values @ ..]) => {
            let mut texts = format.text()?.split('%');
            let mut parts = vec![Fact::scalar(texts.next()?)];
            for (index, text) in texts.enumerate() {
                parts.extend([values.get(index)?.clone(), Fact::scalar(text.strip_prefix(['s', 'd', 'v'])?)]);
            }
            joined(&parts, guesses)
        }
        ("join", [separator, Fact { known: Known::List(items), .. }]) => separated(items, separator, guesses),
        ("replace", [text, old, new]) => {
            // Slashes enclose a regular expression.
            let old = old.text().filter(|old| old.strip_circumfix('/', '/').is_none())?;
            separated(&text.text()?.split(old).map(Fact::scalar).collect::<Vec<_>>(), new, guesses)
        }
        ("jsonencode", [value]) if guesses => Fact::scalar(value.guess().to_string()),
        ("jsonencode", [value]) => return Some(Fact::unknown(&value.encoded_marks())),
        ("jsondecode", [text]) => match text.text() {
            Some(text) if guesses => Fact::from(&decode_json(text)?),
            Some(text) => Fact::from(&serde_json::from_str::<Value>(text).ok()?),
            None => return Some(Fact::unknown(&text.all.unpacked())),
        },
        ("yamldecode", [text]) => {
            let document: Value = drydock_yaml::read(text.text()?, drydock_yaml::Options::default()).ok()?;
            Fact::from(&document)
        }
        _ => return None,
    };
    Some(result.with(&marks_of(facts)))
}

pub(crate) fn joined<'a>(parts: impl IntoIterator<Item = &'a Fact>, guesses: bool) -> Fact {
    let length_max = if guesses { GUESS_LENGTH_MAX } else { LENGTH_MAX };
    let (mut text, mut marks, mut is_whole) = (String::new(), Marks::default(), true);
    for part in parts {
        if text.len() <= length_max {
            text.push_str(&part.pattern());
        }
        is_whole &= part.value().is_some_and(|value| !value.is_null());
        marks = marks.and(&part.all);
    }
    let known = match is_whole {
        _ if text.len() > length_max => Known::Nothing,
        true => Known::Scalar(text.into()),
        false => Known::Pattern(text.into()),
    };
    Fact::from(known).with(&marks)
}

fn separated(items: &[Fact], separator: &Fact, guesses: bool) -> Fact {
    joined(items.iter().flat_map(|item| [separator, item]).skip(1), guesses)
}

/// The result of `try`.
fn first_present(facts: &[Fact]) -> Fact {
    let (absent, present): (Vec<&Fact>, Vec<&Fact>) =
        facts.iter().partition(|fact| matches!(fact.known, Known::Absent));
    let is_certain = |fact: &&Fact| matches!(fact.known, Known::Scalar(_) | Known::List(_) | Known::Object(_));
    let count = present.iter().position(is_certain).map_or(present.len(), |position| position + 1);
    Fact::either(present.into_iter().take(count).cloned()).with(&marks_of(absent))
}

fn merged(maps: &[Fact]) -> Fact {
    let mut fields = BTreeMap::new();
    for map in maps {
        let Known::Object(more) = &map.known else { return Fact::either(maps.iter().cloned()) };
        fields.extend(more.keys().map(|name| (name.clone(), map.field(name))));
    }
    maps.iter().fold(Fact::object(fields), |result, map| result.with(&map.outline()))
}

fn concatenated(lists: &[Fact]) -> Fact {
    let known = lists.iter().map(|list| if let Known::List(items) = &list.known { Some(&items[..]) } else { None });
    let result = match known.collect::<Option<Vec<_>>>() {
        Some(all) if all.iter().map(|items| items.len()).sum::<usize>() <= LENGTH_MAX => {
            Known::List(all.concat().into()).into()
        }
        _ => Fact::items(Fact::either(lists.iter().map(Fact::item))),
    };
    lists.iter().fold(result, |result, list| result.with(&list.outline()))
}

/// Reads JSON that a template has produced, which may have unknown parts outside its strings.
#[must_use]
pub fn decode_json(json: &str) -> Option<Value> {
    let mut repaired = String::new();
    let mut is_in_string = false;
    let mut letters = json.chars();
    while let Some(letter) = letters.next() {
        match letter {
            '\\' => repaired.extend([letter, letters.next()?]),
            '*' if !is_in_string && repaired.trim_end().ends_with(':') => repaired.push_str("\"*\""),
            '*' if !is_in_string => {}
            // Without the unknown items, commas may be left over.
            ',' if !is_in_string && repaired.trim_end().ends_with([',', '[', '{']) => {}
            ']' | '}' if !is_in_string => {
                repaired.truncate(repaired.trim_end().trim_end_matches(',').len());
                repaired.push(letter);
            }
            _ => repaired.push(letter),
        }
        is_in_string ^= letter == '"';
    }
    serde_json::from_str(&repaired).ok()
}
