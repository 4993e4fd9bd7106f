//! JMESPath with the cases' further functions, and the insertion of variables into a line.

use anyhow::{Context as _, Result, anyhow, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use jmespath::{ErrorReason, JmespathError, Rcvar, Runtime, Variable};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

const FUNCTIONS: [&str; 11] =
    ["matches", "split", "lower", "parse", "minus", "repeat", "base64", "unbase64", "sha256", "distinct", "series"];

fn apply(function: &str, arguments: &[Value]) -> Result<Value> {
    use Value::{Array, Number, String as Text};
    let count = |number: &serde_json::Number| number.as_u64().context("a count must be a whole number");
    Ok(match (function, arguments) {
        ("matches", [Text(text), Text(pattern)]) => json!(regex::Regex::new(pattern)?.is_match(text)),
        ("split", [Text(text), Text(separator)]) => text.split(separator.as_str()).collect(),
        ("lower", [Text(text)]) => json!(text.to_lowercase()),
        ("parse", [Text(text)]) => serde_json::from_str(text)?,
        ("minus", [Number(left), Number(right)]) => match (left.as_i64(), right.as_i64()) {
            (Some(left), Some(right)) => json!(left - right),
            _ => json!(left.as_f64().zip(right.as_f64()).map(|(left, right)| left - right)),
        },
        ("repeat", [Text(text), Number(times)]) => json!(text.repeat(count(times)?.try_into()?)),
        ("base64", [Text(text)]) => json!(BASE64.encode(text)),
        ("unbase64", [Text(text)]) => json!(String::from_utf8(BASE64.decode(text)?)?),
        ("sha256", [Text(text)]) => Text(Sha256::digest(text).iter().map(|byte| format!("{byte:02x}")).collect()),
        ("distinct", [Array(items)]) => items
            .iter()
            .enumerate()
            .filter(|(at, item)| !items[..*at].contains(item))
            .map(|(_, item)| item.clone())
            .collect(),
        ("series", [Number(length), pattern]) => {
            let copy =
                |number: u64| serde_json::from_str::<Value>(&pattern.to_string().replace('#', &number.to_string()));
            (1..=count(length)?).map(copy).collect::<Result<_, _>>()?
        }
        _ => bail!("{function} doesn't take {}", json!(arguments)),
    })
}

/// Where a value is inserted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Syntax {
    Json,
    JmesPath,
    Text,
}

pub(crate) struct Evaluator(Runtime);

impl Evaluator {
    pub(crate) fn new() -> Self {
        let mut runtime = Runtime::new();
        runtime.register_builtin_functions();
        for name in FUNCTIONS {
            let function = move |arguments: &[Rcvar], context: &mut jmespath::Context<'_>| {
                let arguments: Vec<Value> = arguments.iter().map(|argument| json!(argument)).collect();
                let result = apply(name, &arguments)
                    .map_err(|error| JmespathError::from_ctx(context, ErrorReason::Parse(error.to_string())))?;
                Variable::from_serializable(result).map(Rcvar::new)
            };
            runtime.register_function(name, Box::new(function));
        }
        Self(runtime)
    }

    pub(crate) fn evaluate(&self, expression: &str, document: &Value) -> Result<Value> {
        let result = self.0.compile(expression).and_then(|compiled| compiled.search(document));
        Ok(json!(result.map_err(|error| anyhow!("{expression}: {}", error.reason))?))
    }

    /// Replaces each `@{EXPRESSION}` by its value. A missing value is an error, because two missing values would compare as equal.
    pub(crate) fn insert(&self, line: &str, syntax: Syntax, variables: &Value) -> Result<String> {
        let quote = if syntax == Syntax::Json { '"' } else { '\'' };
        let (mut result, mut rest, mut in_string) = (String::new(), line, syntax == Syntax::Text);
        while let Some((before, after)) = rest.split_once("@{") {
            if syntax != Syntax::Text {
                let unescaped = before.replace("\\\\", "").replace(&format!("\\{quote}"), "");
                in_string ^= unescaped.matches(quote).count() % 2 == 1;
            }
            let end = closing_brace(after).with_context(|| format!("`@{{` isn't closed in {line}"))?;
            let value = self.evaluate(&after[..end], variables)?;
            if value.is_null() {
                bail!("@{{{}}} has no value", &after[..end]);
            }
            result.push_str(before);
            result.push_str(&spell(&value, syntax, in_string));
            rest = &after[end + 1..];
        }
        Ok(result + rest)
    }
}

fn closing_brace(text: &str) -> Option<usize> {
    let mut depth = 1;
    text.find(|letter| {
        depth += i32::from(letter == '{') - i32::from(letter == '}');
        depth == 0
    })
}

fn spell(value: &Value, syntax: Syntax, in_string: bool) -> String {
    let text = value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    match (syntax, in_string) {
        (Syntax::Text, _) => text,
        (Syntax::Json, false) => value.to_string(),
        (Syntax::Json, true) => {
            let quoted = json!(text).to_string();
            quoted[1..quoted.len() - 1].to_owned()
        }
        (Syntax::JmesPath, false) => format!("`{}`", value.to_string().replace('`', "\\`")),
        (Syntax::JmesPath, true) => text.replace('\'', "\\'"),
    }
}
