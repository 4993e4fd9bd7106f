//! Collects what the uses of a value ask of it. Unlike a [`Need`], a demand can hold several opinions, so merging loses nothing.

use std::collections::BTreeMap;

use drydock_stand_ins::{Need, Shape};
use serde_json::Value;

use crate::syntax::{Expr, Form, parse_expression};

/// Further names of a value are dropped.
const NAMES_MAX: usize = 6;
/// Deeper parts of a demand are dropped.
const DEPTH_MAX: usize = 12;
/// An invented list has no more items, whatever its indices are.
const LENGTH_MAX: usize = 16;

/// The later ones win, because a string accepts the others.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Primitive {
    #[default]
    Any,
    Text,
    Number,
    Bool,
}

/// The later ones win, because they are the more certain.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Collection {
    #[default]
    Any,
    Map,
    List,
    Object,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Demand {
    /// The arguments that receive the whole value.
    pub(crate) receivers: Vec<String>,
    /// The authors' names, the nearest to the use first.
    pub(crate) names: Vec<String>,
    pub(crate) primitive: Primitive,
    /// Any other value causes an error.
    pub(crate) choices: Vec<Value>,
    /// The configuration treats these values specially.
    pub(crate) favourites: Vec<Value>,
    pub(crate) pattern: Option<String>,
    /// The value chooses a field or a file, so other needs can depend on it.
    pub(crate) is_key: bool,
    /// As a field, the value must exist.
    pub(crate) is_required: bool,
    /// Lists may be nested here.
    pub(crate) is_flattened: bool,
    pub(crate) collection: Collection,
    pub(crate) length_min: usize,
    pub(crate) fields: BTreeMap<String, Demand>,
    pub(crate) item: Option<Box<Demand>>,
    pub(crate) key: Option<Box<Demand>>,
    /// The value is decoded as JSON or YAML.
    pub(crate) document: Option<Box<Demand>>,
    /// The value is split at this separator into such a list.
    pub(crate) parts: Option<(String, Box<Demand>)>,
}

fn add_names(names: &mut Vec<String>, more: impl IntoIterator<Item = String>) {
    for name in more {
        if names.len() < NAMES_MAX && !names.contains(&name) {
            names.push(name);
        }
    }
}

/// A stack that only asks whether it is in production accepts any other name, and needs less of its account then.
fn is_production(value: &Value) -> bool {
    value.as_str().is_some_and(|name| ["prod", "production", "prd", "live"].contains(&&*name.to_lowercase()))
}

impl Demand {
    pub(crate) fn of(primitive: Primitive) -> Self {
        Self { primitive, ..Self::default() }
    }

    pub(crate) fn received_by(argument: String) -> Self {
        Self { receivers: vec![argument], ..Self::default() }
    }

    pub(crate) fn collection(collection: Collection, item: Self) -> Self {
        Self { collection, item: Some(Box::new(item)), ..Self::default() }
    }

    pub(crate) fn with_field(name: String, mut field: Self, is_required: bool) -> Self {
        field.is_required = is_required;
        Self { fields: [(name, field)].into(), ..Self::default() }
    }

    pub(crate) fn named(mut self, name: &str) -> Self {
        add_names(&mut self.names, [name.to_owned()]);
        self
    }

    pub(crate) fn and(mut self, other: Self) -> Self {
        self.merge(other);
        self
    }

    pub(crate) fn merge(&mut self, other: Self) {
        self.merge_at(other, 0);
    }

    fn merge_at(&mut self, other: Self, depth: usize) {
        add_names(&mut self.receivers, other.receivers);
        add_names(&mut self.names, other.names);
        self.primitive = self.primitive.max(other.primitive);
        if self.choices.is_empty() {
            self.choices = other.choices;
        } else if self.choices.iter().any(|choice| other.choices.contains(choice)) {
            self.choices.retain(|choice| other.choices.contains(choice));
        }
        for favourite in other.favourites {
            if !self.favourites.contains(&favourite) {
                self.favourites.push(favourite);
            }
        }
        self.pattern = self.pattern.take().or(other.pattern);
        self.is_key |= other.is_key;
        self.is_required |= other.is_required;
        self.is_flattened |= other.is_flattened;
        self.collection = self.collection.max(other.collection);
        self.length_min = self.length_min.max(other.length_min);
        if depth >= DEPTH_MAX {
            return;
        }
        for (name, field) in other.fields {
            self.fields.entry(name).or_default().merge_at(field, depth + 1);
        }
        for (own, more) in
            [(&mut self.item, other.item), (&mut self.key, other.key), (&mut self.document, other.document)]
        {
            if let Some(more) = more {
                own.get_or_insert_default().merge_at(*more, depth + 1);
            }
        }
        if let Some((separator, list)) = other.parts {
            self.parts.get_or_insert_with(|| (separator, Box::default())).1.merge_at(*list, depth + 1);
        }
    }

    /// The demand on any item, whichever key it has.
    pub(crate) fn any_item(&self) -> Self {
        self.fields.values().cloned().fold(self.item.as_deref().cloned().unwrap_or_default(), Self::and)
    }

    /// The same with the collection's names, which are plural and must not make a list of the item.
    pub(crate) fn element(&self) -> Self {
        let mut item = self.any_item();
        if !self.receivers.is_empty() || !self.names.is_empty() {
            item.primitive = item.primitive.max(Primitive::Text);
        }
        add_names(&mut item.receivers, self.receivers.iter().cloned());
        add_names(&mut item.names, self.names.iter().cloned());
        item
    }

    /// The demand on the field of an object that the author has written out.
    pub(crate) fn on_field(&self, name: &str) -> Self {
        let mut field = self.fields.get(name).cloned().unwrap_or_default();
        field.merge(self.item.as_deref().cloned().unwrap_or_default());
        add_names(&mut field.receivers, self.receivers.iter().map(|receiver| format!("{receiver}.{name}")));
        field.named(name)
    }

    /// The demand on a set's list, in which the items are the keys.
    pub(crate) fn into_list(mut self) -> Self {
        let item = self.any_item().and(self.key.take().map(|key| *key).unwrap_or_default());
        Self { collection: Collection::List, item: Some(Box::new(item)), fields: BTreeMap::new(), ..self }
    }

    /// Applies a variable's type, which overrules the uses.
    pub(crate) fn declared(mut self, declaration: &Expr) -> Self {
        match &declaration.form {
            Form::Literal(Value::String(text)) => match parse_expression(text) {
                Some(declaration) => self.declared(&declaration),
                None => self,
            },
            Form::Name(name) => {
                self.primitive = match name.as_str() {
                    "string" => self.primitive.max(Primitive::Text),
                    "number" => Primitive::Number,
                    "bool" => Primitive::Bool,
                    "list" | "set" => return self.into_list(),
                    "map" => return Self { collection: Collection::Map, ..self },
                    _ => return self,
                };
                Self { collection: Collection::Any, fields: BTreeMap::new(), item: None, length_min: 0, ..self }
            }
            Form::Call(name, arguments) => match (name.as_str(), arguments.first()) {
                ("optional", Some(inner)) => self.declared(inner),
                ("list" | "set" | "tuple", Some(inner)) => {
                    let mut list = if name == "set" { self } else { Self { key: None, ..self } }.into_list();
                    let items = if name == "tuple" { inner.parts() } else { vec![inner] };
                    list.length_min = list.length_min.max(if name == "tuple" { items.len() } else { 0 });
                    list.item = list.item.zip(items.first()).map(|(item, kind)| Box::new(item.declared(kind)));
                    list
                }
                ("map", Some(inner)) => {
                    self.item = Some(Box::new(self.item.take().unwrap_or_default().declared(inner)));
                    self.fields = self.fields.into_iter().map(|(name, field)| (name, field.declared(inner))).collect();
                    Self { collection: Collection::Map, ..self }
                }
                ("object", Some(Expr { form: Form::Object(fields), .. })) => self.declared_object(fields),
                _ => self,
            },
            _ => self,
        }
    }

    fn declared_object(mut self, declarations: &[(Expr, Expr)]) -> Self {
        // Modules put an object into a list with `[*]`, in order to make a dynamic block of it.
        if let Some(item) = self.item.take().filter(|_| self.collection == Collection::List) {
            self.merge(*item);
        }
        let fields = declarations.iter().filter_map(|(name, kind)| {
            let name = name.text()?;
            let mut field = self.fields.remove(name).unwrap_or_default().declared(kind);
            field.is_required = !matches!(&kind.form, Form::Call(function, _) if function == "optional");
            Some((name.to_owned(), field))
        });
        let fields = fields.collect();
        Self { collection: Collection::Object, fields, item: None, ..self }
    }

    /// The need of a field, which is also called by its name, with and without that of its `owner`.
    pub(crate) fn field_need(&self, name: &str, owner: &str) -> Need {
        let mut field = self.fields.get(name).cloned().unwrap_or_default();
        field.merge(self.item.as_deref().cloned().unwrap_or_default());
        // A name such as `id` or `arn` means nothing alone.
        let is_vague = !name.contains('_') && !owner.is_empty();
        field
            .need(&is_vague.then(|| format!("{owner}_{name}")).into_iter().chain([name.to_owned()]).collect::<Vec<_>>())
    }

    /// `own_names` are the value's names at its source, which are never dropped.
    pub(crate) fn need(&self, own_names: &[String]) -> Need {
        let mut names: Vec<String> = self.receivers.iter().chain(&self.names).cloned().collect();
        names.extend(own_names.iter().filter(|name| !self.names.contains(name)).cloned());
        // A record's name may be a single label, whereas few other names may be a whole domain.
        if self.receivers.iter().any(|receiver| receiver.ends_with(".name") && !receiver.starts_with("aws_route53_")) {
            names.retain(|name| name != "aws_route53_record.name");
        }
        let owner = own_names.last().map_or("", String::as_str);
        let has_ending =
            |endings: &[&str]| names.iter().any(|name| endings.iter().any(|ending| name.ends_with(ending)));
        let item = |list: &Self| Box::new(list.element().need(own_names));
        let shape = match self {
            Self { document: Some(document), .. } => Shape::Json(Box::new(document.need(&[]))),
            // An ARN or a URL is split too, but isn't a list.
            Self { parts: Some((separator, list)), .. }
                if separator.trim_start_matches([',', ';']).trim().is_empty()
                    || (list.length_min > 1
                        && !has_ending(&["arn", "url", "uri", "image", "endpoint", "cidr", "cidr_block"])) =>
            {
                let list = Self { collection: Collection::List, ..Self::clone(list) };
                Shape::Joined(separator.clone(), Box::new(list.need(own_names)))
            }
            _ if self.collection == Collection::Object || !self.fields.is_empty() => {
                // With `try(a.b, {}).c`, the default wouldn't do.
                let is_needed = |field: &Self| {
                    field.is_required
                        || (self.collection != Collection::Object
                            && field.collection != Collection::Object
                            && field.fields.values().any(|inner| inner.is_required))
                };
                let fields = self.fields.iter().filter(|(_, field)| is_needed(field));
                Shape::Object(fields.map(|(name, _)| (name.clone(), self.field_need(name, owner))).collect())
            }
            Self { collection: Collection::Map, .. } => Shape::Map(item(self)),
            _ if self.collection == Collection::List || self.item.is_some() => {
                Shape::List { item: item(self), length_min: self.length_min.min(LENGTH_MAX) }
            }
            _ if !self.choices.is_empty() => Shape::OneOf(self.choices.clone()),
            Self { primitive: Primitive::Bool, .. } => Shape::Bool,
            // The favourite of an id is a word such as `none`, which no real account has.
            _ if !self.favourites.iter().all(is_production) && !has_ending(&["_id", "_ids", "arn", "image", "tag"]) => {
                Shape::OneOf(self.favourites.clone())
            }
            Self { primitive: Primitive::Number, .. } => Shape::Number,
            Self { pattern: Some(pattern), .. } => Shape::Matching(pattern.clone()),
            Self { primitive: Primitive::Text, .. } | Self { parts: Some(_), .. } => Shape::Text,
            _ => Shape::Any,
        };
        Need { names, shape }
    }
}
