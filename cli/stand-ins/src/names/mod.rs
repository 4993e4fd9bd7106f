//! Decides from its names what a value means.
//!
//! The last words of an English name say what it is, so the longest known phrase at its end wins: `alb_security_group_id` is a group,
//! and `security_group_cidr` is a range.

mod plain;
mod subjects;
#[cfg(test)]
mod tests;
pub(crate) mod words;

pub(crate) use plain::Plain;
use plain::{MAIN_SWITCHES, ROWS, SWITCH_ENDINGS, SWITCH_STARTS, SWITCHES_ON};
pub(crate) use subjects::Subject;
use subjects::{ARGUMENTS, ASPECTS, BARE_ATTRIBUTES, NAMELESS, QUALIFIERS, SUBJECTS};
use words::{ending, is_among, mention, split};

use crate::kind::Kind;

/// Words at the end of one name that are read. Earlier words are ignored.
const WORDS_MAX: usize = 24;

/// What a stack wants to know of a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Aspect {
    Id,
    Arn,
    Name,
    /// One of [`crate::StandIn::attributes`].
    Attribute(&'static str),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Meaning {
    Resource(&'static Subject, Aspect),
    Plain(Plain),
}

/// What one name says, or all of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Reading {
    pub(crate) meaning: Meaning,
    pub(crate) is_plural: bool,
    /// A less reliable name may know better.
    is_vague: bool,
    /// The name has a subject, but doesn't say which aspect is meant.
    lacks_aspect: bool,
}

/// The values among which the meaning is sought.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Among {
    All,
    Numbers,
}

/// A name without its type, if it had one.
struct Name {
    words: Vec<String>,
    /// The name is that of an argument or a property, and not an author's.
    is_argument: bool,
    /// The argument gives a new resource its name.
    is_own_name: bool,
}

/// The meaning of a value with these names, of which the first is the most reliable.
pub(crate) fn read(names: &[String], among: Among) -> Option<Reading> {
    let context: Vec<String> = names.iter().flat_map(|name| split(name)).collect();
    let names: Vec<Name> = names.iter().map(|name| Name::of(name)).collect();
    // A stand-in with the name of a resource that the stack creates would make the stack fail.
    let is_new = names.iter().any(|name| name.is_own_name);
    let reader = |name: &Name| Reader { context: &context, among, is_argument: name.is_argument }.read(&name.words);
    let readings: Vec<(&Name, Reading)> = names.iter().filter_map(|name| Some((name, reader(name)?))).collect();
    let (_, mut best) = *readings.iter().find(|(_, reading)| !reading.is_vague).or(readings.first())?;
    if let Meaning::Resource(subject, _) = best.meaning {
        let is_same = |other: &Reading| matches!(other.meaning, Meaning::Resource(own, _) if own.arn == subject.arn);
        let explicit = readings.iter().find(|(_, other)| best.lacks_aspect && !other.lacks_aspect && is_same(other));
        best.meaning = explicit.map_or(best.meaning, |(_, other)| other.meaning);
        if is_new && matches!(best.meaning, Meaning::Resource(_, Aspect::Name)) {
            best.meaning = Meaning::Plain(Plain::Name);
        }
    }
    // An argument in the plural may get the value as one of its items, so the author knows better.
    if let Some((_, own)) = readings.iter().find(|(name, _)| !name.is_argument) {
        best.is_plural = own.is_plural;
    }
    Some(best)
}

/// The position of a switch with these names.
pub(crate) fn is_on(names: &[String]) -> bool {
    names.iter().map(|name| Name::of(name)).any(|name| {
        let is_main = !name.is_argument && is_among(&name.words.concat(), MAIN_SWITCHES);
        is_main || (ending(&name.words, SWITCHES_ON).is_some() && !mention(&name.words, "disable no not"))
    })
}

/// Whether the name is that of an argument or a property with its type.
pub(crate) fn is_argument(name: &str) -> bool {
    typed(name).is_some()
}

/// The words of a source without its aspect, so that `bucket_name` and `bucket_arn` get the same bucket.
pub(crate) fn subject_of(source: &str) -> String {
    let mut words = split(source);
    words.pop_if(|last| is_among(last, "id arn name url uri"));
    words.join(" ")
}

/// The type and the path of `aws_lb.name`, `AWS::EC2::Subnet.VpcId` and `List<AWS::EC2::Subnet::Id>`.
fn typed(name: &str) -> Option<(&str, &str)> {
    let name = name.rsplit('<').next().unwrap_or(name).trim_end_matches('>');
    match name.strip_prefix("AWS::") {
        Some(rest) => rest.split_once('.').or(Some(("", rest))),
        None => name.strip_prefix("aws_")?.split_once('.'),
    }
}

impl Name {
    fn of(name: &str) -> Self {
        let Some((type_name, path)) = typed(name) else {
            return Self { words: separate(split(name)), is_argument: false, is_own_name: false };
        };
        let argument = |words| Self { words, is_argument: true, is_own_name: false };
        let (type_words, mut words) = (split(type_name), split(path));
        words.retain(|word| !word.starts_with(|letter: char| letter.is_ascii_digit()) || type_name.is_empty());
        let (type_name, path_text) = (type_words.concat(), words.concat());
        let is_whole = |phrases| ending(&words, phrases).is_some_and(|found| found.words == words.len());
        // The key of a tag is the author's word, but no value is a resource just because it is in a tag.
        if words.len() > 1 && is_among(&words[0], "tag tags") {
            return argument(Vec::new());
        }
        if let Some((.., better)) =
            ARGUMENTS.iter().find(|(part, paths, _)| type_name.contains(part) && is_whole(paths))
        {
            return Self { is_own_name: matches!(*better, "name" | "path" | "new_alias"), ..argument(split(better)) };
        }
        let named = path_text.strip_suffix("prefix").unwrap_or(&path_text);
        let is_bucket = type_name == "s3bucket" && named == "bucket";
        if is_bucket || named.strip_suffix("name").is_some_and(|subject| type_name.ends_with(subject)) {
            return Self { is_own_name: true, ..argument(split("name")) };
        }
        argument(if is_whole(BARE_ATTRIBUTES) { [type_words, words].concat() } else { words })
    }
}

/// Separates the aspect of a word such as `vpcid`.
fn separate(mut words: Vec<String>) -> Vec<String> {
    words.drain(..words.len().saturating_sub(WORDS_MAX));
    let parts = words.last().and_then(|last| {
        ["id", "ids", "arn", "arns", "name", "url"].into_iter().find_map(|aspect| {
            let subject = last.strip_suffix(aspect)?.to_owned();
            subject_at_end(std::slice::from_ref(&subject)).map(|_| [subject, aspect.to_owned()])
        })
    });
    if let Some(parts) = parts {
        words.pop();
        words.extend(parts);
    }
    words
}

fn is_qualifier(word: &str) -> bool {
    word.len() == 1 || word.starts_with(|letter: char| letter.is_ascii_digit()) || is_among(word, QUALIFIERS)
}

/// The subject that ends the words if an aspect follows, and the number of its words.
fn subject_at_end(words: &[String]) -> Option<(&'static Subject, usize)> {
    let found = SUBJECTS.iter().flat_map(|subject| {
        [subject.alone.0, subject.before_aspect].map(|phrases| Some((subject, ending(words, phrases)?.words)))
    });
    found.flatten().rev().max_by_key(|(_, length)| *length)
}

struct Reader<'a> {
    /// The words of all names.
    context: &'a [String],
    among: Among,
    is_argument: bool,
}

impl Reader<'_> {
    fn read(&self, words: &[String]) -> Option<Reading> {
        let is_switch =
            words.first().is_some_and(|first| is_among(first, SWITCH_STARTS)) && ending(words, "arn id name").is_none();
        if self.among == Among::All && (is_switch || ending(words, SWITCH_ENDINGS).is_some()) {
            return Some(Reading::of(Meaning::Plain(Plain::Flag(false)), false));
        }
        (1..=words.len()).rev().find_map(|end| {
            let (start, rest) = words.split_at(end);
            let reading = self.at_end(start)?;
            if rest.iter().all(|word| is_qualifier(word)) {
                return Some(Reading { is_plural: reading.is_plural || mention(rest, "list set csv"), ..reading });
            }
            // Some authors put the noun first, as in `subnet_web` and `token_for_slack`.
            let may_lead = match reading.meaning {
                Meaning::Resource(subject, _) => {
                    !reading.lacks_aspect || matches!(subject.kind, Some(Kind::Subnet | Kind::SecurityGroup))
                }
                Meaning::Plain(plain) => !matches!(plain, Plain::Empty | Plain::Name),
            };
            (may_lead && !self.is_argument).then_some(Reading { is_vague: true, ..reading })
        })
    }

    /// The reading of the longest phrase at the end.
    fn at_end(&self, words: &[String]) -> Option<Reading> {
        let plain = self.plain(words);
        if self.among == Among::Numbers {
            return plain.map(|(_, reading)| reading);
        }
        let alone = SUBJECTS.iter().filter_map(|subject| {
            let found = ending(words, subject.alone.0)?;
            let reading = Reading::of(Meaning::Resource(subject, subject.alone.1), found.is_plural);
            Some((found.words, Reading { lacks_aspect: true, ..reading }))
        });
        let candidates = plain.into_iter().chain(with_aspect(words)).chain(alone);
        let (_, best) = candidates.rev().max_by_key(|(length, _)| *length)?;
        let distant = (best.is_vague && !self.is_argument).then(|| distant_subject(words)).flatten();
        Some(distant.unwrap_or(best))
    }

    fn plain(&self, words: &[String]) -> Option<(usize, Reading)> {
        let found = ROWS.iter().filter_map(|row| {
            let is_number = matches!(row.plain, Plain::Number(_) | Plain::Priority);
            let fits = (self.among == Among::All || is_number)
                && (row.context.is_empty() || mention(self.context, row.context));
            let found = ending(words, row.phrases).filter(|_| fits)?;
            let is_list = words.last().is_some_and(|last| last.ends_with("list"));
            // `retention_days` is one number.
            let is_plural =
                is_list || (found.is_plural && (!is_number || words.last().is_some_and(|last| last == "ports")));
            Some((found.words, Reading { is_vague: row.is_vague, ..Reading::of(Meaning::Plain(row.plain), is_plural) }))
        });
        found.rev().max_by_key(|(length, _)| *length)
    }
}

/// The subjects that are followed by one of their aspects, with the number of words of both.
fn with_aspect(words: &[String]) -> impl DoubleEndedIterator<Item = (usize, Reading)> {
    ASPECTS.iter().filter_map(move |(phrases, aspect, kinds)| {
        let found = ending(words, phrases)?;
        let before = &words[..words.len() - found.words];
        let qualifiers = before.iter().rev().take_while(|word| is_qualifier(word)).count();
        let (subject, length) = (0..=qualifiers).find_map(|skip| subject_at_end(&before[..before.len() - skip]))?;
        let has_aspect = kinds.is_empty() || subject.kind.is_some_and(|kind| kinds.contains(&kind));
        let meaning = match subject.kind {
            _ if *aspect != Aspect::Name => Meaning::Resource(subject, *aspect),
            Some(kind) if !NAMELESS.contains(&kind) => Meaning::Resource(subject, *aspect),
            _ => Meaning::Plain(Plain::Name),
        };
        has_aspect.then_some((found.words + length, Reading::of(meaning, found.is_plural)))
    })
}

/// The last subject anywhere before an id or an ARN, as in `sns_topic_alert_warning_arn`.
fn distant_subject(words: &[String]) -> Option<Reading> {
    let (aspect, found) = [("id", Aspect::Id), ("arn", Aspect::Arn)]
        .into_iter()
        .find_map(|(word, aspect)| Some((aspect, ending(words, word)?)))?;
    let (subject, _) = (1..words.len()).rev().find_map(|end| subject_at_end(&words[..end]))?;
    Some(Reading::of(Meaning::Resource(subject, aspect), found.is_plural))
}

impl Reading {
    const fn of(meaning: Meaning, is_plural: bool) -> Self {
        Self { meaning, is_plural, is_vague: false, lacks_aspect: false }
    }
}
