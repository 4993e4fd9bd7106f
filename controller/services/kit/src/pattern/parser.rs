//! The grammar of patterns. Replicas parse patterns in `apply`, so [`Parser::Lenient`] must keep its results and the order of its checks.

use std::collections::BTreeMap;

use drydock_policy::range;
use serde_json::Value;

use super::condition::{Condition, number};
use super::mistake::{Flaw, Mistake, Within};
use super::syntax::{Content, Node};
use super::{Pattern, Term};

const IGNORING_CASE: &str = "equals-ignore-case";
/// The lowest [`complexity`] that AWS is known to refuse. It doesn't publish its limit.
const REFUSED_COMPLEXITY: usize = 11;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Parser {
    /// Reads fields in the order of their names, and only the last of several fields with one name.
    Lenient,
    /// Reads all fields as they are written, and has EventBridge's further limits.
    Strict,
}

impl Parser {
    pub(super) fn parse(self, text: &str) -> Result<Pattern, Mistake> {
        let root = Node::parse(text).map_err(|_| Flaw::NotJson.at(0))?;
        match &root.content {
            // An empty policy is how SNS removes a filter.
            Content::Object(fields) if fields.is_empty() && self == Self::Lenient => {
                Ok(Pattern { terms: Vec::new(), joins_dots: false })
            }
            Content::Object(_) => self.pattern(&root),
            _ => Err(Flaw::NotObject.at(root.first)),
        }
    }

    /// `None` unless the node is an object.
    fn fields(self, node: &Node) -> Option<Vec<(&str, &Node)>> {
        let Content::Object(fields) = &node.content else { return None };
        let written = fields.iter().map(|(name, field)| (name.as_str(), field));
        Some(match self {
            Self::Lenient => written.collect::<BTreeMap<_, _>>().into_iter().collect(),
            Self::Strict => written.collect(),
        })
    }

    fn pattern(self, node: &Node) -> Result<Pattern, Mistake> {
        let fields = self.fields(node).ok_or(Flaw::AlternativeType.at(node.first))?;
        if fields.is_empty() {
            return Err(Flaw::EmptyObject.at(node.last));
        }
        let terms = fields.into_iter().map(|(name, field)| self.term(name, field)).collect::<Result<_, _>>()?;
        Ok(Pattern { terms, joins_dots: false })
    }

    fn term(self, name: &str, field: &Node) -> Result<Term, Mistake> {
        match &field.content {
            Content::Array(items) if items.is_empty() => Err(Flaw::EmptyArray.at(field.last)),
            Content::Array(items) if name == "$or" && items.len() < 2 => {
                // A mistake inside the alternative comes earlier in the text.
                if self == Self::Strict {
                    self.pattern(&items[0])?;
                }
                Err(Flaw::OneAlternative.at(field.last))
            }
            Content::Array(items) if name == "$or" => {
                items.iter().map(|item| self.pattern(item)).collect::<Result<_, _>>().map(Term::Or)
            }
            Content::Array(items) => {
                let conditions = items.iter().map(|item| self.condition(item)).collect::<Result<_, _>>()?;
                Ok(Term::Field(name.to_owned(), conditions))
            }
            Content::Object(_) => Ok(Term::Nested(name.to_owned(), self.pattern(field)?)),
            Content::Scalar(_) => Err(Flaw::FieldType(name.to_owned()).at(field.first)),
        }
    }

    /// The name and the operand in an object with one field. `None` unless the node is an object.
    fn operator(self, node: &Node) -> Result<Option<(&str, &Node)>, Mistake> {
        match self.fields(node).as_deref() {
            None => Ok(None),
            Some([only]) => Ok(Some(*only)),
            Some([]) => Err(Flaw::NoOperator.at(node.last)),
            // A name is the token before its value.
            Some([_, (_, second), ..]) => Err(Flaw::SecondOperator.at(second.first - 1)),
        }
    }

    fn condition(self, node: &Node) -> Result<Condition, Mistake> {
        let Some((name, operand)) = self.operator(node)? else {
            let value = node.scalar().ok_or(Flaw::NestedArray.at(node.first))?;
            return Ok(number(value)
                .map_or_else(|| Condition::Equal(value.clone()), |number| Condition::Numeric(number..=number)));
        };
        match name {
            "exists" => operand
                .scalar()
                .and_then(Value::as_bool)
                .map(Condition::Exists)
                .ok_or(Flaw::ExistsType.at(operand.first)),
            "numeric" => numeric(operand),
            "cidr" => {
                let text = operand.text().ok_or(Flaw::CidrType.at(operand.first))?;
                range::read(text).map(Condition::Cidr).map_err(|reason| Flaw::Cidr(reason).at(operand.first))
            }
            "anything-but" => self.exclusions(operand).map(Condition::AnythingBut),
            _ => self.textual(name, operand),
        }
    }

    /// The text in an affix's `{"equals-ignore-case": TEXT}`. `None` unless the operand is an object.
    fn caseless(self, operand: &Node) -> Result<Option<&str>, Mistake> {
        match self.operator(operand)? {
            None => Ok(None),
            Some((IGNORING_CASE, inner)) => text_for(IGNORING_CASE, inner).map(Some),
            Some((name, inner)) => Err(Flaw::UnknownOperator(name.to_owned()).at(inner.first)),
        }
    }

    fn textual(self, name: &str, operand: &Node) -> Result<Condition, Mistake> {
        let caseless = match name {
            "prefix" | "suffix" => {
                self.caseless(operand).map_err(|mistake| mistake.inside(Within::Affix(name.to_owned())))?
            }
            IGNORING_CASE => Some(text_for(name, operand)?),
            "wildcard" => None,
            _ => return Err(Flaw::UnknownOperator(name.to_owned()).at(operand.first)),
        };
        let text = match caseless {
            Some(text) => text.to_lowercase(),
            None => text_for(name, operand)?.to_owned(),
        };
        let parts = match name {
            "prefix" => vec![text, String::new()],
            "suffix" => vec![String::new(), text],
            "wildcard" => self.wildcard(&text).map_err(|flaw| flaw.at(operand.first))?,
            _ => vec![text],
        };
        Ok(Condition::Parts { parts, ignores_case: caseless.is_some() })
    }

    /// The parts between the stars.
    fn wildcard(self, text: &str) -> Result<Vec<String>, Flaw> {
        let mut parts = Vec::new();
        let mut part = String::new();
        let mut letters = text.char_indices();
        while let Some((offset, letter)) = letters.next() {
            match letter {
                '*' if part.is_empty() && !parts.is_empty() => return Err(Flaw::ConsecutiveStars(offset)),
                '*' => parts.push(std::mem::take(&mut part)),
                '\\' => match letters.next() {
                    Some((_, escaped @ ('*' | '\\'))) => part.push(escaped),
                    _ => return Err(Flaw::Escape),
                },
                _ => part.push(letter),
            }
        }
        parts.push(part);
        if self == Self::Strict && complexity(&parts[1..]) >= REFUSED_COMPLEXITY {
            Err(Flaw::TooComplex)
        } else {
            Ok(parts)
        }
    }

    fn exclusions(self, node: &Node) -> Result<Vec<Condition>, Mistake> {
        let (operator, operand) = self.operator(node)?.map_or((None, node), |(name, operand)| (Some(name), operand));
        let (items, within) = match &operand.content {
            Content::Array(items) => (items.as_slice(), Within::ExclusionList),
            _ => (std::slice::from_ref(operand), Within::Exclusion),
        };
        let is_uniform = items.iter().all(|item| item.text().is_some()) || items.iter().all(Node::is_number);
        if items.is_empty() || !is_uniform {
            let misfit = items.iter().find(|item| item.text().is_none() && (operator.is_some() || !item.is_number()));
            let mistake = match misfit {
                Some(item) => Flaw::ExclusionType(operator.map(str::to_owned)).at(item.first),
                None => Flaw::MixedExclusions.at(operand.last),
            };
            return Err(mistake.inside(within));
        }
        let exclusion = |item: &Node| match operator {
            Some("prefix" | "suffix") if self == Self::Strict && item.text() == Some("") => {
                Err(Flaw::EmptyAffix.at(item.first))
            }
            Some(name) => self.textual(name, item),
            None => self.condition(item),
        };
        items.iter().map(exclusion).collect::<Result<_, _>>().map_err(|mistake| mistake.inside(within))
    }
}

fn text_for<'a>(operator: &str, operand: &'a Node) -> Result<&'a str, Mistake> {
    operand.text().ok_or_else(|| Flaw::TextType(operator.to_owned()).at(operand.first))
}

/// At least this many prefixes of a wildcard can match one text: those that end with a star, and those with one more, equal character.
fn complexity(after_stars: &[String]) -> usize {
    let mut followers = BTreeMap::<char, usize>::new();
    for letter in after_stars.iter().filter_map(|part| part.chars().next()) {
        *followers.entry(letter).or_default() += 1;
    }
    after_stars.len() + followers.into_values().max().unwrap_or(0)
}

fn numeric(operand: &Node) -> Result<Condition, Mistake> {
    let Content::Array(items) = &operand.content else { return Err(Flaw::NumericType.at(operand.first)) };
    let mut min = None;
    let mut max = None;
    let mut allowed: &[&str] = &["=", "<", "<=", ">", ">="];
    for pair in items.chunks(2) {
        let sign = &pair[0];
        let comparison = sign.text().filter(|text| allowed.contains(text)).ok_or(Flaw::Comparison.at(sign.first))?;
        let bound = pair.get(1).and_then(Node::scalar).and_then(number);
        let bound = bound.ok_or_else(|| Flaw::BoundType(comparison.to_owned()).at(sign.last + 1))?;
        match comparison {
            _ if max.is_some() => return Err(Flaw::Bounds.at(sign.first)),
            ">=" => min = Some(bound),
            ">" => min = Some(bound.saturating_add(1)),
            "<=" => max = Some(bound),
            "<" => max = Some(bound.saturating_sub(1)),
            _ => (min, max) = (Some(bound), Some(bound)),
        }
        allowed = &["<", "<="];
    }
    let range = min.unwrap_or(i128::MIN)..=max.unwrap_or(i128::MAX);
    if items.is_empty() || range.is_empty() {
        Err(Flaw::Bounds.at(operand.last))
    } else {
        Ok(Condition::Numeric(range))
    }
}
