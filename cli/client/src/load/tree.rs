//! A document as a tree whose every value knows where it stands in its file. No IO.

use std::fmt;

/// A place in a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Position {
    /// From 1.
    pub line: u32,
    /// From 1, in characters.
    pub column: u32,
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
    /// The named member, if this is an object that has it.
    pub(super) fn member_mut(&mut self, name: &str) -> Option<&mut Node> {
        let Value::Object(members) = &mut self.value else { return None };
        members.iter_mut().find(|member| member.name == name).map(|member| &mut member.node)
    }

    /// The items of the named member. Anything but a list has none, and the deserializer reports its type.
    pub(super) fn items_mut(&mut self, name: &str) -> &mut [Node] {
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
    /// An object: members in the file's order, no name twice.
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
