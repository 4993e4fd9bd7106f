//! Compares the pattern matcher and its index with a slow implementation that interprets a pattern's JSON directly.

use drydock_kit::pattern::{Pattern, PatternSet};
use serde_json::{Value, json};

/// A value, or all elements of an array, however deeply they are nested. An empty array stands for itself.
fn elements(value: &Value) -> Vec<&Value> {
    match value.as_array() {
        Some(items) if !items.is_empty() => items.iter().flat_map(elements).collect(),
        _ => vec![value],
    }
}

fn matches(pattern: &Value, event: &Value) -> bool {
    elements(event).into_iter().any(|event| {
        pattern.as_object().unwrap().iter().all(|(name, wanted)| {
            let Some(options) = wanted.as_array() else { return matches(wanted, &event[name]) };
            let leaves: Vec<_> = event
                .get(name)
                .into_iter()
                .flat_map(elements)
                .filter(|leaf| !leaf.is_object() && !leaf.is_array())
                .collect();
            options.iter().any(|option| match option["exists"].as_bool() {
                _ if name == "$or" => matches(option, event),
                Some(exists) => exists != leaves.is_empty(),
                None => leaves.iter().any(|leaf| holds(option, leaf)),
            })
        })
    })
}

fn holds(condition: &Value, leaf: &Value) -> bool {
    let Some((operator, operand)) = condition.as_object().and_then(|fields| fields.iter().next()) else {
        return if leaf.is_number() { leaf.as_f64() == condition.as_f64() } else { leaf == condition };
    };
    match (&**operator, leaf.as_str(), operand) {
        ("anything-but", ..) => !elements(operand).into_iter().any(|excluded| holds(excluded, leaf)),
        ("numeric", _, Value::Array(bounds)) => bounds.chunks(2).all(|bound| {
            let sign = if leaf.as_f64() < bound[1].as_f64() {
                '<'
            } else if leaf.as_f64() > bound[1].as_f64() {
                '>'
            } else {
                '='
            };
            leaf.is_number() && bound[0].as_str().unwrap().contains(sign)
        }),
        (_, _, Value::Array(operands)) => operands.iter().any(|operand| holds(&json!({ operator: operand }), leaf)),
        (_, Some(text), Value::Object(inner)) => holds(
            &json!({ operator: inner["equals-ignore-case"].as_str().unwrap().to_uppercase() }),
            &json!(text.to_uppercase()),
        ),
        ("prefix", Some(text), Value::String(start)) => text.starts_with(start),
        ("suffix", Some(text), Value::String(end)) => text.ends_with(end),
        ("equals-ignore-case", Some(text), Value::String(other)) => text.to_uppercase() == other.to_uppercase(),
        ("wildcard", Some(text), Value::String(wildcard)) => fits(wildcard.as_bytes(), text.as_bytes()),
        ("cidr", Some(text), Value::String(block)) if text.contains('.') => {
            let (network, length) = block.split_once('/').unwrap();
            let bits = |address: &str| {
                address
                    .split('.')
                    .map(|part| format!("{:08b}", part.parse::<u8>().unwrap()))
                    .collect::<Vec<_>>()
                    .concat()
            };
            bits(text).starts_with(&bits(network)[..length.parse().unwrap()])
        }
        _ => false,
    }
}

fn fits(wildcard: &[u8], text: &[u8]) -> bool {
    match wildcard {
        [] => text.is_empty(),
        [b'*', rest @ ..] => (0..=text.len()).any(|skipped| fits(rest, &text[skipped..])),
        [b'\\', byte, rest @ ..] | [byte, rest @ ..] => text.first() == Some(byte) && fits(rest, &text[1..]),
    }
}

/// Generates patterns and events from so few names and values that they often match.
struct Generator(u32);

impl Generator {
    fn below(&mut self, limit: usize) -> usize {
        self.0 += 1;
        usize::try_from(drydock_model::ids::hash(52, self.0) % limit as u128).unwrap()
    }

    fn pick<'a>(&mut self, words: &'a str) -> &'a str {
        words.split(' ').nth(self.below(words.split(' ').count())).unwrap()
    }

    fn text(&mut self, letters: &str) -> String {
        (0..self.below(4)).map(|_| self.pick(letters)).collect()
    }

    fn number(&mut self) -> Value {
        self.pick("-1 0 0.5 1 1.0 1.000001 2e3").parse().unwrap()
    }

    fn leaf(&mut self) -> Value {
        match self.below(6) {
            0 => self.pick(r#"true false null "1" "10.0.0.1" "10.0.1.9" "138.0.0.0""#).parse().unwrap(),
            1 => self.number(),
            _ => json!(self.text("a a A é É *")),
        }
    }

    fn condition(&mut self) -> Value {
        let (operator, text) = (self.pick("prefix suffix equals-ignore-case wildcard"), self.text("a A é"));
        match self.below(14) {
            0 => json!({ "exists": self.below(2) == 0 }),
            1 => json!({ "numeric": [self.pick("< <= = >= >"), self.number()] }),
            2 => json!({ "numeric": [self.pick(">= >"), 0, self.pick("< <="), 1] }),
            3 => json!({ "cidr": format!("10.0.0.0/{}", self.below(33)) }),
            4 => json!({ operator: text }),
            5 => json!({ self.pick("prefix suffix"): { "equals-ignore-case": text } }),
            6 => json!({ "wildcard": self.text("a *a *é \\*") + self.pick("* ") }),
            7 => json!({ "anything-but": self.number() }),
            8 => json!({ "anything-but": [text, "a"] }),
            9 => json!({ "anything-but": { operator: [text, "A"] } }),
            _ => self.leaf(),
        }
    }

    fn pattern(&mut self, depth: usize) -> Value {
        let fields = (0..=self.below(2)).map(|_| match self.below(5) {
            0 if depth > 0 => ("$or", json!([self.pattern(depth - 1), self.pattern(depth - 1)])),
            1 if depth > 0 => (self.pick("x y"), self.pattern(depth - 1)),
            _ => (self.pick("x y"), (0..=self.below(3)).map(|_| self.condition()).collect()),
        });
        fields.collect()
    }

    fn value(&mut self, depth: usize) -> Value {
        match self.below(4) {
            0 if depth > 0 => (0..self.below(4)).map(|_| self.value(depth - 1)).collect(),
            1 if depth > 0 => self.event(depth - 1),
            _ => self.leaf(),
        }
    }

    fn event(&mut self, depth: usize) -> Value {
        (0..3).map(|_| (self.pick("x y"), self.value(depth))).collect()
    }
}

#[test]
fn the_matcher_agrees_with_the_reference_on_100_000_cases() {
    let (mut generator, mut matched) = (Generator(0), 0);
    for _ in 0..250 {
        let patterns: Vec<Value> = (0..20).map(|_| generator.pattern(2)).collect();
        let set = PatternSet::new(
            patterns.iter().map(|one| (Pattern::parse(&one.to_string()).unwrap(), one.clone())).collect(),
        );
        for event in (0..20).map(|_| generator.event(3)) {
            let expected: Vec<_> = patterns.iter().filter(|pattern| matches(pattern, &event)).collect();
            assert_eq!(set.matching(&event), expected, "{event}");
            matched += expected.len();
        }
    }
    assert!((15_000..85_000).contains(&matched), "{matched} cases match");
}
