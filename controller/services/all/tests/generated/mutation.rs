//! Damages requests. AWS's model supplies the fields that an example lacks, so that most results still pass the entrance.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::dice::Dice;

const TEXTS: &[&str] = &[
    "",
    " ",
    "a",
    "0",
    "-1",
    "true",
    "*",
    "/",
    ":",
    ".",
    "$",
    "%",
    "\0",
    "é",
    "日本語のテキスト",
    "a/b/../c",
    "{",
    "{}",
    "[]",
    "null",
    "{Name}",
    "${a}",
    "arn:",
    "arn:aws:::::",
    "18446744073709551615",
    "9223372036854775807",
    "1e999",
    "0.0.0.0/0",
    "::/0",
];
const INTEGERS: &[i64] =
    &[0, 1, -1, 2, 100, 256, 65_535, 65_536, i32::MAX as i64, i32::MIN as i64, 1 << 32, i64::MAX, i64::MIN];
/// Invented structures are empty below this depth, because some models are recursive.
const DEPTH_MAX: usize = 5;

/// The lines of a `wire.txt` by their leading words, such as `operation CreateQueue`. `drydock_protocols::Model` describes the format.
#[derive(Default)]
pub(super) struct Shapes(BTreeMap<String, Vec<&'static str>>);

impl Shapes {
    pub(super) fn of(package: &str) -> Self {
        let mut shapes = Self::default();
        let wires = drydock_services::ALL.wires().filter(|(name, _)| *name == package);
        for line in wires.flat_map(|(_, text)| text.lines()) {
            let words: Vec<&str> = line.split(' ').collect();
            let (key, rest) = words.split_at(match words[0] {
                "words" => 3,
                "operation" | "needs" => 2,
                _ => 1,
            });
            shapes.0.insert(key.join(" "), rest.to_vec());
        }
        shapes
    }

    fn line(&self, key: &str) -> &[&'static str] {
        self.0.get(key).map_or(&[], Vec::as_slice)
    }

    /// The names and shapes of a structure's fields.
    fn fields(&self, structure: &str) -> Vec<(&'static str, &'static str)> {
        let fields = self.line(structure).iter().map(|field| field.split_once('=').unwrap());
        fields.map(|(names, shape)| (names.split(':').next().unwrap(), shape.split('@').next().unwrap())).collect()
    }
}

/// The shape of the items of a list or a map. An unknown shape is empty.
fn item_shape(shape: &str) -> &str {
    shape.split_once([']', '}']).map_or("", |(_, item)| item)
}

pub(super) struct Mutator<'a> {
    pub(super) dice: &'a mut Dice,
    pub(super) shapes: &'a Shapes,
}

impl Mutator<'_> {
    /// The request with one or two changes.
    pub(super) fn mutated(&mut self, operation: &str, request: &Value) -> Value {
        let shape = self.shapes.line(&format!("operation {operation}")).first().copied().unwrap_or("");
        let mut request = request.clone();
        for _ in 0..self.pick(&[1, 1, 2]) {
            self.change(&mut request, shape);
        }
        request
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.dice.below(choices.len())].clone()
    }

    fn change(&mut self, value: &mut Value, shape: &str) {
        let known_fields = self.shapes.fields(shape);
        match (self.dice.below(16), &mut *value) {
            (0, _) => *value = self.of_any_type(),
            (roll, Value::Object(fields)) if !known_fields.is_empty() && (roll < 7 || fields.is_empty()) => {
                let (name, field_shape) = self.pick(&known_fields);
                fields.insert(name.to_owned(), self.invent_field(shape, name, field_shape, 0));
            }
            (roll, Value::Object(fields)) if !fields.is_empty() => {
                let name = self.pick(&fields.keys().collect::<Vec<_>>()).clone();
                let known = known_fields.iter().find(|(known, _)| *known == name);
                match roll {
                    1 => drop(fields.insert(self.pick(TEXTS).to_owned(), fields[&name].clone())),
                    7 | 8 => drop(fields.remove(&name)),
                    _ => self.change(&mut fields[&name], known.map_or(item_shape(shape), |(_, shape)| shape)),
                }
            }
            (1 | 2, Value::Array(items)) => items.clear(),
            (3 | 4, Value::Array(items)) if !items.is_empty() => {
                let item = self.pick(items);
                items.extend(vec![item; self.pick(&[1, 1, 101])]);
            }
            (_, Value::Array(items)) if !items.is_empty() => {
                let position = self.dice.below(items.len());
                self.change(&mut items[position], item_shape(shape));
            }
            (_, Value::String(text)) => *text = self.changed_text(text),
            (_, Value::Bool(flag)) => *flag = !*flag,
            (_, Value::Number(_)) if shape.is_empty() => *value = self.pick(INTEGERS).into(),
            _ => *value = self.invent(shape, 0),
        }
    }

    fn of_any_type(&mut self) -> Value {
        self.pick(json!([null, true, 1, -0.5, "a", [], [null], [[]], {}, { "a": {} }]).as_array().unwrap())
    }

    fn changed_text(&mut self, text: &str) -> String {
        // No model protects the inside of a policy, a pattern, a template or a definition.
        if let Ok(mut document @ Value::Object(_)) = serde_json::from_str(text)
            && self.dice.below(8) > 0
        {
            self.change(&mut document, "");
            return document.to_string();
        }
        let (head, tail) = text.split_at(text.floor_char_boundary(self.dice.below(text.len() + 1)));
        let first_number = text.split(|letter: char| !letter.is_ascii_digit()).find(|digits| !digits.is_empty());
        match (self.dice.below(9), first_number) {
            (0, _) => head.to_owned(),
            (1, _) => format!("{head}{}{tail}", self.pick(TEXTS)),
            (2, _) => format!("{head}{}", self.pick(&["a", "é"]).repeat(self.pick(&[64, 256, 5_000, 70_000]))),
            (6, _) => format!("{text}{}", self.pick(&["/a", ":a", ".5", " "])),
            (3, _) => text.to_uppercase(),
            (4 | 5, Some(digits)) => text.replacen(digits, &self.pick(INTEGERS).to_string(), 1),
            _ => self.pick(TEXTS).to_owned(),
        }
    }

    fn invent_field(&mut self, structure: &str, name: &str, shape: &str, depth: usize) -> Value {
        match self.shapes.line(&format!("words {structure} {name}")) {
            [] => self.invent(shape, depth),
            words => self.pick(words).into(),
        }
    }

    /// An odd value that fits the shape.
    fn invent(&mut self, shape: &str, depth: usize) -> Value {
        match shape {
            "" => self.of_any_type(),
            "s" => self.changed_text("name").into(),
            "i" => self.pick(INTEGERS).into(),
            "f" | "t" => self.pick(json!([0, -1, 0.5, 1e-300, 4e9, 1e18, 1e300, -1e300]).as_array().unwrap()),
            "b" => self.pick(&[false, true]).into(),
            "x" => self.pick(&["", "AA==", "e30=", "?"]).into(),
            _ if shape.starts_with('[') => {
                (0..self.dice.below(3)).map(|_| self.invent(item_shape(shape), depth)).collect()
            }
            _ if shape.starts_with('{') => {
                (0..self.dice.below(3)).map(|_| (self.pick(TEXTS), self.invent(item_shape(shape), depth))).collect()
            }
            structure => {
                let required = self.shapes.line(&format!("needs {structure}"));
                let mut fields = json!({});
                for (name, field_shape) in self.shapes.fields(structure) {
                    if depth < DEPTH_MAX && (required.contains(&name) || self.dice.below(2 + depth) == 0) {
                        fields[name] = self.invent_field(structure, name, field_shape, depth + 1);
                    }
                }
                fields
            }
        }
    }
}
