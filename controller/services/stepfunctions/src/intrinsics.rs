//! The intrinsic functions, such as `States.Format('{}', $.name)`.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use sha2::Digest as _;

use crate::Failure;
use crate::paths::{Environment, Path};

const NAMES: &str = "Array ArrayContains ArrayGetItem ArrayLength ArrayPartition ArrayRange ArrayUnique Base64Decode Base64Encode \
                     Format Hash JsonMerge JsonToString MathAdd MathRandom StringSplit StringToJson UUID";
/// AWS's limits for nested calls, and for the items of a range.
const DEPTH_MAX: usize = 10;
const RANGE_MAX: usize = 1_000;

enum Expression<'a> {
    Constant(Value),
    /// A text in quotes, in the parts between its `{}`.
    Text(Vec<String>),
    Path(&'a str),
    Call(&'a str, Vec<Self>),
}

fn quoted<'a>(rest: &mut &'a str) -> Option<Expression<'a>> {
    let (mut parts, mut letters) = (vec![String::new()], rest.chars());
    loop {
        match letters.next()? {
            '\'' => break,
            '\\' => parts.last_mut()?.push(letters.next()?),
            '{' if letters.as_str().starts_with('}') => parts.extend(letters.next().map(|_| String::new())),
            letter => parts.last_mut()?.push(letter),
        }
    }
    *rest = letters.as_str();
    Some(Expression::Text(parts))
}

/// Takes one expression from the start of `rest`.
fn expression<'a>(rest: &mut &'a str, depth: usize) -> Option<Expression<'a>> {
    *rest = rest.trim_start();
    if let Some(inner) = rest.strip_prefix('\'') {
        *rest = inner;
        return quoted(rest);
    }
    if let Some(call) = rest.strip_prefix("States.") {
        let (name, later) = call
            .split_once('(')
            .filter(|(name, _)| depth < DEPTH_MAX && NAMES.split(' ').any(|known| known == *name))?;
        let mut arguments = Vec::new();
        *rest = later.trim_start();
        while !rest.starts_with(')') {
            *rest = if arguments.is_empty() { rest } else { rest.strip_prefix(',')? };
            arguments.push(expression(rest, depth + 1)?);
            *rest = rest.trim_start();
        }
        *rest = &rest[1..];
        return Some(Expression::Call(name, arguments));
    }
    let mut brackets = 0;
    let (word, later) = rest.split_at(rest.find(|letter| {
        brackets += i32::from(letter == '[') - i32::from(letter == ']');
        brackets == 0 && matches!(letter, ',' | ')')
    })?);
    *rest = later;
    Path::parse(word.trim_end())
        .ok()
        .map(|_| Expression::Path(word.trim_end()))
        .or_else(|| word.parse().ok().map(Expression::Constant))
}

fn parse(mut text: &str) -> Option<Expression<'_>> {
    expression(&mut text, 0).filter(|whole| matches!(whole, Expression::Call(..)) && text.trim().is_empty())
}

pub(crate) fn is_call(text: &str) -> bool {
    parse(text).is_some()
}

/// Whether a call escapes a double quote, which AWS refuses.
pub(crate) fn has_illegal_escape(text: &str) -> bool {
    fn escaped(text: &str) -> impl Iterator<Item = &str> {
        text.split(r"\\").flat_map(|part| part.split('\\').skip(1))
    }
    // In a path, a backslash is an ordinary character.
    let quotes = |text: &str| escaped(text).filter(|rest| rest.starts_with('"')).count();
    quotes(text) > paths_in(text).into_iter().map(quotes).sum::<usize>()
}

/// A path itself, or the paths among the arguments of a call.
pub(crate) fn paths_in(text: &str) -> Vec<&str> {
    if text.starts_with('$') {
        return vec![text];
    }
    let mut paths = Vec::new();
    let mut open = Vec::from_iter(parse(text));
    while let Some(expression) = open.pop() {
        match expression {
            Expression::Path(path) => paths.push(path),
            Expression::Call(_, arguments) => open.extend(arguments),
            Expression::Constant(_) | Expression::Text(_) => {}
        }
    }
    paths
}

pub(crate) fn evaluate(environment: &Environment, text: &str, input: &Value) -> Result<Value, Failure> {
    value_of(environment, &parse(text).ok_or_else(|| Failure::runtime("The intrinsic function is malformed."))?, input)
}

fn value_of(environment: &Environment, expression: &Expression<'_>, input: &Value) -> Result<Value, Failure> {
    let (name, arguments) = match expression {
        Expression::Constant(value) => return Ok(value.clone()),
        Expression::Text(parts) => return Ok(parts.join("{}").into()),
        Expression::Path(text) => {
            let missing = || {
                Failure::runtime(format!(
                    "The JsonPath argument for the field '{text}' could not be found in the input '{input}'"
                ))
            };
            return environment.lookup(text, input)?.ok_or_else(missing);
        }
        Expression::Call(name, arguments) => (*name, arguments),
    };
    let values = arguments.iter().map(|one| value_of(environment, one, input)).collect::<Result<Vec<_>, _>>()?;
    let result = match (name, arguments.first(), values.split_first()) {
        ("Format", Some(Expression::Text(parts)), Some((_, rest))) => {
            format(&parts.iter().map(String::as_str).collect::<Vec<_>>(), rest)
        }
        ("Format", _, Some((Value::String(template), rest))) => format(&template.split("{}").collect::<Vec<_>>(), rest),
        _ => call(environment, name, &values),
    };
    let result = result.ok_or_else(|| Failure::runtime(format!("Invalid arguments in States.{name}")))?;
    environment.charge(result.to_string().len()).map(|()| result)
}

/// AWS writes an object as Java writes a map.
fn formatted(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Object(fields) => {
            let pairs: Vec<String> =
                fields.iter().map(|(name, field)| format!("{name}={}", formatted(field))).collect();
            format!("{{{}}}", pairs.join(", "))
        }
        other => other.to_string(),
    }
}

/// The nearest whole number. Halves are rounded up, so -1.5 gives -1.
#[allow(clippy::cast_possible_truncation, reason = "the range is checked")]
fn rounded(value: &Value) -> Option<i64> {
    value.as_i64().or_else(|| Some((value.as_f64().filter(|number| number.abs() < 1e18)? + 0.5).floor() as i64))
}

fn format(parts: &[&str], values: &[Value]) -> Option<Value> {
    let texts = values.iter().map(formatted).chain([String::new()]);
    (parts.len() == values.len() + 1)
        .then(|| parts.iter().zip(texts).map(|(part, text)| format!("{part}{text}")).collect::<String>().into())
}

fn call(environment: &Environment, name: &str, arguments: &[Value]) -> Option<Value> {
    use Value::{Array, Bool, Object, String as Text};
    let size = |value: &Value| usize::try_from(rounded(value)?).ok();
    Some(match (name, arguments) {
        ("Array", all) => all.into(),
        ("ArrayContains", [Array(all), item]) => all.contains(item).into(),
        ("ArrayGetItem", [Array(all), index]) => all.get(size(index)?)?.clone(),
        ("ArrayLength", [Array(all)]) => all.len().into(),
        ("ArrayPartition", [Array(all), length]) => all.chunks(size(length).filter(|length| *length > 0)?).collect(),
        ("ArrayRange", [first, last, step]) => {
            let last = rounded(last)?;
            let step = rounded(step).filter(|step| *step != 0)?;
            let all = std::iter::successors(Some(rounded(first)?), |number| number.checked_add(step));
            let all: Vec<i64> = all
                .take_while(|number| if step > 0 { *number <= last } else { *number >= last })
                .take(RANGE_MAX + 1)
                .collect();
            (all.len() <= RANGE_MAX).then_some(all)?.into()
        }
        ("ArrayUnique", [Array(all)]) => {
            let mut seen = BTreeSet::new();
            all.iter().filter(|item| seen.insert(item.to_string())).cloned().collect()
        }
        ("Base64Encode", [Text(text)]) => STANDARD.encode(text).into(),
        ("Base64Decode", [Text(text)]) => String::from_utf8(STANDARD.decode(text).ok()?).ok()?.into(),
        ("Hash", [data, Text(algorithm)]) => hash(&drydock_kit::resources::text(data), algorithm)?.into(),
        ("JsonMerge", [Object(one), Object(other), Bool(false)]) => {
            Object(one.clone().into_iter().chain(other.clone()).collect())
        }
        ("JsonToString", [value]) => value.to_string().into(),
        ("StringToJson", [Text(text)]) => match text.trim() {
            "" => Value::Null,
            // Serde would make this whole number a fraction.
            "-0" => json!(0),
            text => text.parse().ok()?,
        },
        ("StringSplit", [Text(text), Text(separators)]) if separators.len() <= 256 => {
            text.split(|letter| separators.contains(letter)).filter(|part| !part.is_empty()).collect()
        }
        ("MathAdd", [one, other]) => rounded(one)?.checked_add(rounded(other)?)?.into(),
        ("MathRandom", [start, end, seed @ ..]) if seed.len() < 2 => {
            let span = u128::try_from(rounded(end)?.checked_sub(rounded(start)?)?).ok()?;
            let bits = seed
                .first()
                .and_then(Value::as_u64)
                .map_or_else(|| environment.random(), |seed| drydock_model::ids::hash(seed.into(), 0));
            json!(rounded(start)? + i64::try_from(bits.checked_rem(span)?).ok()?)
        }
        ("UUID", []) => drydock_model::ids::uuid(environment.random(), 0).into(),
        _ => return None,
    })
}

fn hash(text: &str, algorithm: &str) -> Option<String> {
    Some(match algorithm {
        "MD5" => hex::encode(<md5::Md5 as md5::Digest>::digest(text)),
        "SHA-1" => hex::encode(sha1_smol::Sha1::from(text).digest().bytes()),
        "SHA-256" => hex::encode(sha2::Sha256::digest(text)),
        "SHA-384" => hex::encode(sha2::Sha384::digest(text)),
        "SHA-512" => hex::encode(sha2::Sha512::digest(text)),
        _ => return None,
    })
}
