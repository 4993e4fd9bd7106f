//! The intrinsic functions, such as `States.Format('{}', $.name)`.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::hex;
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

/// Checks a path or a call.
pub(crate) fn check(text: &str) -> Result<(), String> {
    if text.starts_with('$') {
        return Path::parse(text).map(drop);
    }
    parse(text)
        .map(drop)
        .ok_or_else(|| format!("The value '{text:.256}' must be a JSONPath or a valid intrinsic function call."))
}

pub(crate) fn evaluate(environment: &Environment, text: &str, input: &Value) -> Result<Value, Failure> {
    value_of(environment, &parse(text).ok_or_else(|| Failure::runtime("The intrinsic function is malformed."))?, input)
}

fn value_of(environment: &Environment, expression: &Expression<'_>, input: &Value) -> Result<Value, Failure> {
    let (name, arguments) = match expression {
        Expression::Constant(value) => return Ok(value.clone()),
        Expression::Text(parts) => return Ok(parts.join("{}").into()),
        Expression::Path(text) => return environment.evaluate(text, input),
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

fn format(parts: &[&str], values: &[Value]) -> Option<Value> {
    let texts = values
        .iter()
        .map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned))
        .chain([String::new()]);
    (parts.len() == values.len() + 1)
        .then(|| parts.iter().zip(texts).map(|(part, text)| format!("{part}{text}")).collect::<String>().into())
}

fn call(environment: &Environment, name: &str, arguments: &[Value]) -> Option<Value> {
    use Value::{Array, Bool, Object, String as Text};
    let size = |value: &Value| usize::try_from(value.as_u64()?).ok();
    Some(match (name, arguments) {
        ("Array", all) => all.into(),
        ("ArrayContains", [Array(all), item]) => all.contains(item).into(),
        ("ArrayGetItem", [Array(all), index]) => all.get(size(index)?)?.clone(),
        ("ArrayLength", [Array(all)]) => all.len().into(),
        ("ArrayPartition", [Array(all), length]) => all.chunks(size(length).filter(|length| *length > 0)?).collect(),
        ("ArrayRange", [first, last, step]) => {
            let (last, step) = (last.as_i64()?, step.as_i64().filter(|step| *step != 0)?);
            let all = std::iter::successors(Some(first.as_i64()?), |number| number.checked_add(step));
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
        ("StringToJson", [Text(text)]) => text.parse().ok()?,
        ("StringSplit", [Text(text), Text(separators)]) if separators.len() <= 256 => {
            text.split(|letter| separators.contains(letter)).filter(|part| !part.is_empty()).collect()
        }
        ("MathAdd", [one, other]) => one.as_i64()?.checked_add(other.as_i64()?)?.into(),
        ("MathRandom", [start, end, seed @ ..]) if seed.len() < 2 => {
            let span = u128::try_from(end.as_i64()?.checked_sub(start.as_i64()?)?).ok()?;
            let bits = seed
                .first()
                .and_then(Value::as_u64)
                .map_or_else(|| environment.random(), |seed| drydock_model::ids::hash(seed.into(), 0));
            json!(start.as_i64()? + i64::try_from(bits.checked_rem(span)?).ok()?)
        }
        ("UUID", []) => drydock_model::ids::uuid(environment.random(), 0).into(),
        _ => return None,
    })
}

fn hash(text: &str, algorithm: &str) -> Option<String> {
    Some(match algorithm {
        "MD5" => hex(&<md5::Md5 as md5::Digest>::digest(text)),
        "SHA-1" => hex(&sha1_smol::Sha1::from(text).digest().bytes()),
        "SHA-256" => hex(&sha2::Sha256::digest(text)),
        "SHA-384" => hex(&sha2::Sha384::digest(text)),
        "SHA-512" => hex(&sha2::Sha512::digest(text)),
        _ => return None,
    })
}
