//! What is known about a value before Terraform runs, and which inputs it rests on.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use serde_json::Value;

/// Stands for an unknown value, and for each unknown part of a string.
pub const UNKNOWN: &str = "*";
/// A value with more alternatives counts as unknown.
const ALTERNATIVES_MAX: usize = 64;

/// The fields of a container's definition, and of its variables, that only the application reads.
pub(crate) const PAYLOADS: [&str; 5] = ["command", "dockerLabels", "entryPoint", "environment", "value"];

/// What an expression rests on, through locals, variables, outputs and the arguments of data sources, but not through the arguments
/// of other managed resources.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Inputs {
    /// Root variables, `terraform.workspace`, data blocks and replaced resources, with the fields that are read where known.
    pub sources: BTreeSet<String>,
    /// Those of them that are in a condition, a comparison, an index or key, a `lookup()`, a `for_each` or a `count`.
    pub deciding: BTreeSet<String>,
    /// The sources and blocks that only reach the variables, commands and labels in a document of JSON. They aren't among the others.
    pub carried: BTreeSet<String>,
    /// The addresses of managed blocks.
    pub resources: BTreeSet<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Role {
    Source,
    Deciding,
    Carried,
    Resource,
}

type Mark = (Role, Rc<str>);

/// [`Inputs`] in a form that is cheap to copy.
#[derive(Debug, Clone, Default)]
pub(crate) struct Marks(Option<Rc<BTreeSet<Mark>>>);

impl Marks {
    pub(crate) fn one(role: Role, name: &str) -> Self {
        Self(Some(Rc::new([(role, name.into())].into())))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Mark> {
        self.0.iter().flat_map(|marks| marks.iter())
    }

    pub(crate) fn and(mut self, other: &Self) -> Self {
        match (&mut self.0, &other.0) {
            (Some(own), Some(more)) if !Rc::ptr_eq(own, more) && !more.is_subset(own) => {
                Rc::make_mut(own).extend(more.iter().cloned());
            }
            (own @ None, more) => own.clone_from(more),
            _ => {}
        }
        self
    }

    pub(crate) fn deciding(&self) -> Self {
        self.with_roles(|role| if role == Role::Source { Role::Deciding } else { role })
    }

    pub(crate) fn carried(&self) -> Self {
        self.with_roles(|_| Role::Carried)
    }

    /// A document that is decoded may be used in any way.
    pub(crate) fn unpacked(&self) -> Self {
        self.with_roles(|role| if role == Role::Carried { Role::Deciding } else { role })
    }

    fn with_roles(&self, change: impl Fn(Role) -> Role) -> Self {
        let changed = |(role, name): &Mark| (change(*role), Rc::clone(name));
        Self(self.0.as_ref().map(|marks| Rc::new(marks.iter().map(changed).collect())))
    }

    pub(crate) fn inputs(&self) -> Inputs {
        let names = |roles: &[Role]| {
            self.iter().filter(|(role, _)| roles.contains(role)).map(|(_, name)| name.to_string()).collect()
        };
        Inputs {
            sources: names(&[Role::Source, Role::Deciding]),
            deciding: names(&[Role::Deciding]),
            carried: names(&[Role::Carried]),
            resources: names(&[Role::Resource]),
        }
    }
}

#[derive(Debug, Clone, Default)]
pub(crate) enum Known {
    #[default]
    Nothing,
    /// A field that its object lacks.
    Absent,
    Scalar(Value),
    /// A string with `*` for each unknown part.
    Pattern(Rc<str>),
    List(Rc<[Fact]>),
    Object(Rc<BTreeMap<String, Fact>>),
    /// A collection of such items.
    Items(Rc<Fact>),
    /// One of these, none of which has alternatives itself.
    Either(Rc<[Fact]>),
    /// A data block or a replaced block, or a field of it.
    Source(Rc<str>),
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Fact {
    pub(crate) known: Known,
    /// Every part of the value rests on these.
    own: Marks,
    /// Some part rests on these.
    pub(crate) all: Marks,
}

pub(crate) fn marks_of<'a>(facts: impl IntoIterator<Item = &'a Fact>) -> Marks {
    facts.into_iter().fold(Marks::default(), |marks, fact| marks.and(&fact.all))
}

impl From<Known> for Fact {
    fn from(known: Known) -> Self {
        let all = match &known {
            Known::List(parts) | Known::Either(parts) => marks_of(parts.iter()),
            Known::Object(fields) => marks_of(fields.values()),
            Known::Items(item) => item.all.clone(),
            Known::Source(name) => Marks::one(Role::Source, name),
            _ => Marks::default(),
        };
        Self { known, own: Marks::default(), all }
    }
}

impl From<&Value> for Fact {
    fn from(value: &Value) -> Self {
        match value {
            Value::Array(items) => Self::list(items.iter().map(Self::from)),
            Value::Object(fields) => Self::object(fields.iter().map(|(name, value)| (name.clone(), value.into()))),
            _ => Self::scalar(value.clone()),
        }
    }
}

impl Fact {
    pub(crate) fn unknown(marks: &Marks) -> Self {
        Self::default().with(marks)
    }

    pub(crate) fn scalar(value: impl Into<Value>) -> Self {
        Known::Scalar(value.into()).into()
    }

    pub(crate) fn list(items: impl IntoIterator<Item = Self>) -> Self {
        Known::List(items.into_iter().collect()).into()
    }

    pub(crate) fn object(fields: impl IntoIterator<Item = (String, Self)>) -> Self {
        Known::Object(Rc::new(fields.into_iter().collect())).into()
    }

    pub(crate) fn items(item: Self) -> Self {
        Known::Items(Rc::new(item)).into()
    }

    pub(crate) fn either(facts: impl IntoIterator<Item = Self>) -> Self {
        let mut all: Vec<Self> = facts.into_iter().flat_map(|fact| fact.alternatives()).collect();
        match all.len() {
            0 | 1 => all.pop().unwrap_or_default(),
            2..=ALTERNATIVES_MAX => Known::Either(all.into()).into(),
            _ => Self::unknown(&marks_of(&all)),
        }
    }

    fn alternatives(&self) -> Vec<Self> {
        match &self.known {
            Known::Either(all) => all.iter().map(|fact| fact.clone().with(&self.own)).collect(),
            _ => vec![self.clone()],
        }
    }

    pub(crate) fn with(self, marks: &Marks) -> Self {
        Self { known: self.known, own: self.own.and(marks), all: self.all.and(marks) }
    }

    /// What the value's JSON rests on.
    pub(crate) fn encoded_marks(&self) -> Marks {
        let of_field = |(name, field): (&String, &Self)| {
            if PAYLOADS.contains(&&**name) { field.all.carried() } else { field.encoded_marks() }
        };
        let parts: Vec<Marks> = match &self.known {
            Known::Object(fields) => fields.iter().map(of_field).collect(),
            Known::List(parts) | Known::Either(parts) => parts.iter().map(Self::encoded_marks).collect(),
            Known::Items(item) => vec![item.encoded_marks()],
            _ => return self.all.clone(),
        };
        parts.iter().fold(self.own.clone(), Marks::and)
    }

    /// What a collection's size and keys rest on.
    pub(crate) fn outline(&self) -> Marks {
        match &self.known {
            Known::Source(_) => self.all.clone(),
            Known::Either(all) => all.iter().fold(self.own.clone(), |marks, fact| marks.and(&fact.outline())),
            _ => self.own.clone(),
        }
    }

    pub(crate) fn value(&self) -> Option<&Value> {
        if let Known::Scalar(value) = &self.known { Some(value) } else { None }
    }

    pub(crate) fn text(&self) -> Option<&str> {
        self.value()?.as_str()
    }

    pub(crate) fn number(&self) -> Option<usize> {
        self.value()?.as_u64()?.try_into().ok()
    }

    pub(crate) fn truth(&self) -> Option<bool> {
        self.value()?.as_bool().or_else(|| self.text()?.parse().ok())
    }

    /// The value as a part of a string, with `*` for whatever is unknown.
    pub(crate) fn pattern(&self) -> String {
        match &self.known {
            Known::Scalar(Value::String(text)) => text.clone(),
            Known::Scalar(value) if !value.is_null() => value.to_string(),
            Known::Pattern(pattern) => pattern.to_string(),
            _ => UNKNOWN.to_owned(),
        }
    }

    /// The value with `*` for whatever is unknown.
    pub(crate) fn guess(&self) -> Value {
        match &self.known {
            Known::Scalar(value) => value.clone(),
            Known::List(items) => items.iter().map(Self::guess).collect(),
            Known::Object(fields) => fields.iter().map(|(name, field)| (name.clone(), field.guess())).collect(),
            _ => self.pattern().into(),
        }
    }

    /// The likely keys and items. A list counts as a set, and an unknown collection has one unknown entry.
    pub(crate) fn entries(&self) -> Vec<(String, Self)> {
        match &self.known {
            Known::Object(fields) => BTreeMap::clone(fields).into_iter().collect(),
            Known::List(items) => items.iter().map(|item| (item.pattern(), item.clone())).collect(),
            _ => vec![(UNKNOWN.to_owned(), Self::default())],
        }
    }

    /// The strings among its alternatives.
    pub(crate) fn texts(&self) -> Vec<String> {
        self.alternatives().iter().filter_map(|fact| fact.text().map(str::to_owned)).collect()
    }

    pub(crate) fn length(&self) -> Option<usize> {
        match &self.known {
            Known::List(items) => Some(items.len()),
            Known::Object(fields) => Some(fields.len()),
            _ => None,
        }
    }

    /// The keys that the value has in any case, if it is known to be an object.
    pub(crate) fn keys(&self) -> Option<Vec<String>> {
        match &self.known {
            Known::Object(fields) => Some(fields.keys().cloned().collect()),
            Known::Either(all) => all.iter().map(Self::keys).reduce(|common, keys| {
                let keys = keys?;
                Some(common?.into_iter().filter(|key| keys.contains(key)).collect())
            })?,
            _ => None,
        }
    }

    /// Any of its keys.
    pub(crate) fn key(&self) -> Self {
        Self::either(self.keys().into_iter().flatten().map(Self::scalar)).with(&self.outline())
    }

    /// Any of its items.
    pub(crate) fn item(&self) -> Self {
        let item = match &self.known {
            Known::List(items) => Self::either(items.iter().cloned()),
            Known::Object(fields) => Self::either(fields.values().cloned()),
            Known::Items(item) => Self::clone(item),
            Known::Either(all) => Self::either(all.iter().map(Self::item)),
            _ => Self::unknown(&self.all),
        };
        item.with(&self.own)
    }

    pub(crate) fn field(&self, name: &str) -> Self {
        let field = match &self.known {
            Known::Object(fields) => fields.get(name).cloned().unwrap_or_else(|| Known::Absent.into()),
            Known::Source(source) => Known::Source(format!("{source}.{name}").into()).into(),
            Known::Either(all) => Self::either(all.iter().map(|fact| fact.field(name))),
            Known::Absent | Known::Scalar(Value::Null) => Known::Absent.into(),
            _ => return self.item(),
        };
        field.with(&self.own)
    }

    pub(crate) fn index(&self, key: &Self) -> Self {
        let item = match (&self.known, key.text(), key.number()) {
            (_, Some(name), _) => self.field(name),
            (Known::List(items), _, Some(index)) if index < items.len() => items[index].clone().with(&self.own),
            (Known::Object(fields), _, Some(_)) if fields.contains_key(&key.pattern()) => self.field(&key.pattern()),
            _ => self.item(),
        };
        item.with(&key.all.deciding())
    }
}
