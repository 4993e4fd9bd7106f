//! A document as a tree whose every value knows where it stands in its file. No IO.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

/// A place in a file. The default is that of something which the file implies, but doesn't spell out.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Position {
    /// From 1.
    pub line: u32,
    /// From 1, in characters.
    pub column: u32,
    /// The offset of the first byte.
    pub start: usize,
    /// The offset after the last byte.
    pub end: usize,
}

impl Position {
    /// A place whose bytes aren't known.
    pub fn new(line: impl TryInto<u32>, column: impl TryInto<u32>) -> Self {
        let (line, column) = (line.try_into().unwrap_or(u32::MAX), column.try_into().unwrap_or(u32::MAX));
        Self { line, column, start: 0, end: 0 }
    }

    /// The bytes of the value or the name that stands here.
    #[must_use]
    pub const fn bytes(self) -> Range<usize> {
        self.start..self.end
    }
}

impl fmt::Display for Position {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}:{}", self.line, self.column)
    }
}

/// A value and where it starts.
#[derive(Debug, Clone, PartialEq)]
pub struct Node {
    /// Its first character.
    pub at: Position,
    /// What stands there.
    pub value: Value,
}

impl Node {
    /// The member of that name or the item with that index, and where its name or the item itself starts. The last of repeated
    /// names counts, and a name that the file only implies isn't found.
    #[must_use]
    pub fn part(&self, step: &str) -> Option<(Position, &Node)> {
        match &self.value {
            Value::List(items) => items.get(step.parse::<usize>().ok()?).map(|item| (item.at, item)),
            Value::Object(members) => {
                let member = members.iter().rfind(|member| member.name == step && member.at != Position::default())?;
                Some((member.at, &member.node))
            }
            _ => None,
        }
    }

    /// The [part](Self::part) for each step of a path, as far as the file has them.
    pub fn along(&self, path: &[impl AsRef<str>]) -> impl Iterator<Item = (Position, &Node)> {
        path.iter().scan(self, |node, step| node.part(step.as_ref()).inspect(|(_, inner)| *node = inner)).fuse()
    }

    /// Each member whose name its object has had before, with the name's first place, in the file's order.
    #[must_use]
    pub fn repeats(&self) -> Vec<(&Member, Position)> {
        let mut repeats = Vec::new();
        match &self.value {
            Value::List(items) => repeats.extend(items.iter().flat_map(Node::repeats)),
            Value::Object(members) => {
                let mut firsts = BTreeMap::new();
                for member in members {
                    let first = *firsts.entry(&member.name).or_insert(member.at);
                    repeats.extend((first != member.at).then_some((member, first)));
                    repeats.append(&mut member.node.repeats());
                }
            }
            _ => {}
        }
        repeats
    }

    /// The named member, if this is an object that has it.
    pub fn member_mut(&mut self, name: &str) -> Option<&mut Node> {
        let Value::Object(members) = &mut self.value else { return None };
        members.iter_mut().find(|member| member.name == name).map(|member| &mut member.node)
    }

    /// The items of the named member. Anything but a list has none, and the deserializer reports its type.
    pub fn items_mut(&mut self, name: &str) -> &mut [Node] {
        match self.member_mut(name) {
            Some(Node { value: Value::List(items), .. }) => items,
            _ => &mut [],
        }
    }
}

/// What JSON and YAML have in common.
#[derive(Debug, Clone, PartialEq)]
pub enum Value {
    /// `null`, which ECS reads as absent.
    Null,
    /// `true` or `false`.
    Bool(bool),
    /// A number without fraction and exponent.
    Integer(i128),
    /// Any other number.
    Float(f64),
    /// A string.
    Text(String),
    /// A list.
    List(Vec<Node>),
    /// An object: members in the file's order.
    Object(Vec<Member>),
}

/// A member of an object.
#[derive(Debug, Clone, PartialEq)]
pub struct Member {
    /// Its name.
    pub name: String,
    /// Where the name starts.
    pub at: Position,
    /// Its value.
    pub node: Node,
}

/// Characters of a found value that an error shows.
const SHOWN_CHARS_MAX: usize = 40;

impl Value {
    /// Without positions. The last of repeated names counts, and an integer beyond 64 bits is rounded, as in serde_json.
    #[must_use]
    pub fn to_json(&self) -> serde_json::Value {
        match self {
            Value::Null => serde_json::Value::Null,
            Value::Bool(value) => (*value).into(),
            Value::Integer(value) => serde_json::Number::from_i128(*value).map_or((*value as f64).into(), Into::into),
            Value::Float(value) => (*value).into(),
            Value::Text(text) => text.as_str().into(),
            Value::List(items) => items.iter().map(|item| item.value.to_json()).collect(),
            Value::Object(members) => members.iter().map(|one| (one.name.as_str(), one.node.value.to_json())).collect(),
        }
    }

    /// A string, a number or a boolean as text.
    #[must_use]
    pub fn scalar_text(&self) -> Option<String> {
        match self {
            Value::Bool(value) => Some(value.to_string()),
            Value::Integer(value) => Some(value.to_string()),
            Value::Float(value) => Some(value.to_string()),
            Value::Text(text) => Some(text.clone()),
            Value::Null | Value::List(_) | Value::Object(_) => None,
        }
    }

    /// What an error says it found, such as `the string "512"`.
    #[must_use]
    pub fn described(&self) -> String {
        match self {
            Value::Null => "null".to_owned(),
            Value::Bool(value) => format!("the boolean {value}"),
            Value::Integer(value) => format!("the number {value}"),
            // With its point: what is wrong about 64.0.
            Value::Float(value) => format!("the number {value:?}"),
            Value::Text(text) if text.chars().count() > SHOWN_CHARS_MAX => {
                let start: String = text.chars().take(SHOWN_CHARS_MAX).collect();
                format!("the string {start:?}…")
            }
            Value::Text(text) => format!("the string {text:?}"),
            Value::List(_) => "a list".to_owned(),
            Value::Object(_) => "an object".to_owned(),
        }
    }
}
