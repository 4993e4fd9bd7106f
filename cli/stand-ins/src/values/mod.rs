//! Builds a value of the needed shape. Whatever depends on a cluster comes from a [`Supply`].

mod forms;
mod pattern;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use drydock_cloudformation::forms::give_forms;
use drydock_cloudformation::placeholder::is_placeholder;
use drydock_kit::Scope;
use forms::Forms;
pub(crate) use forms::USUAL_VPC_START;
use pattern::Pattern;
use serde_json::{Map, Value, json};

use crate::given::Given;
use crate::kind::{Kind, StandIn};
use crate::ledger::Invention;
use crate::names::words::{is_among, mention, split};
use crate::names::{self, Among, Aspect, Meaning, Plain, Reading};
use crate::need::{Need, Shape};

/// Items of a list of subnets or zones, if the region has that many zones.
pub(crate) const ZONES_USED: usize = 3;
/// Items of an invented list. A stack that reads a later item fails.
const ITEMS_MAX: usize = 64;
/// The one key of a map whose keys aren't known. Such maps are often indexed by the environment.
const MAP_KEY: &str = "dev";
/// The preferred choices, the best first.
const HARMLESS: [&str; 12] =
    ["dev", "development", "develop", "local", "staging", "stage", "stg", "test", "qa", "sandbox", "false", "no"];

/// The place of one value.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Slot {
    pub(crate) source: String,
    /// Its index in the innermost list.
    pub(crate) index: Option<usize>,
}

impl Slot {
    pub(crate) fn of(source: &str) -> Self {
        Self { source: source.to_owned(), index: None }
    }

    /// The source's last part.
    pub(crate) fn leaf(&self) -> &str {
        self.source.rsplit('.').next().unwrap_or_default()
    }

    /// A text that tells this value from all others.
    pub(crate) fn seed(&self) -> String {
        self.index
            .filter(|index| *index > 0)
            .map_or_else(|| self.source.clone(), |index| format!("{}[{index}]", self.source))
    }
}

/// A stand-in that a value needs.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Wanted {
    pub(crate) kind: Kind,
    pub(crate) slot: Slot,
    /// The stack needs its name.
    pub(crate) is_by_name: bool,
}

/// The cluster's part in a value. The provided methods are those of no cluster.
pub(crate) trait Supply {
    fn stand_in(&mut self, _: Wanted) -> Option<StandIn> {
        None
    }

    /// The key's position in a series of values that must differ.
    fn position(&mut self, _series: &str, _key: &str) -> Option<usize> {
        None
    }

    fn zones(&self) -> &[String] {
        &[]
    }

    fn vpc_start(&self) -> Ipv4Addr {
        USUAL_VPC_START
    }
}

struct NoCluster;

impl Supply for NoCluster {}

/// A value in the forms of [`crate::Surroundings::value`], for which nothing is created or recorded. Equal arguments give equal values.
#[must_use]
pub fn plain_value(region: &str, account: &str, source: &str, need: &Need) -> Value {
    let scope = Scope { region: region.to_owned(), account: account.to_owned() };
    invent(&scope, &Given::default(), &mut NoCluster, source, need).0
}

/// The value, and the inventions in it.
pub(crate) fn invent(
    scope: &Scope,
    given: &Given,
    supply: &mut dyn Supply,
    source: &str,
    need: &Need,
) -> (Value, Vec<Invention>) {
    let mut inventor = Inventor { scope, given, supply, inventions: Vec::new(), ids: Vec::new(), is_guess: false };
    let slot = Slot::of(source);
    let names = [need.names.as_slice(), &[slot.leaf().to_owned()]].concat();
    let value = inventor.listed(&slot, &names, &need.shape);
    (value, inventor.inventions)
}

/// A string as it is, and any other value as JSON.
pub(crate) fn text_of(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

struct Inventor<'a> {
    scope: &'a Scope,
    given: &'a Given,
    supply: &'a mut dyn Supply,
    inventions: Vec<Invention>,
    /// The resources of the invention that is being built.
    ids: Vec<String>,
    is_guess: bool,
}

impl Inventor<'_> {
    /// A value that is listed as an invention, or an object whose fields are.
    fn listed(&mut self, slot: &Slot, names: &[String], shape: &Shape) -> Value {
        match shape {
            _ if self.given.get(&slot.source).is_some() => self.value(slot, names, shape),
            Shape::Object(fields) => self.object(slot, names, fields, Self::listed),
            Shape::Json(inner) if matches!(inner.shape, Shape::Object(_)) => {
                self.listed(slot, &inherit(inner, names), &inner.shape).to_string().into()
            }
            _ => {
                let value = self.value(slot, names, shape);
                let (ids, is_guess) = (std::mem::take(&mut self.ids), std::mem::take(&mut self.is_guess));
                self.inventions.push(Invention { source: slot.source.clone(), value: value.clone(), ids, is_guess });
                value
            }
        }
    }

    fn value(&mut self, slot: &Slot, names: &[String], shape: &Shape) -> Value {
        match self.given.get(&slot.source) {
            Some(value) => fit(value, shape),
            None => self.invented(slot, names, shape),
        }
    }

    fn invented(&mut self, slot: &Slot, names: &[String], shape: &Shape) -> Value {
        let reading = || names::read(names, Among::All);
        match shape {
            Shape::Any => match reading().filter(|reading| reading.is_plural && slot.index.is_none()) {
                Some(_) => self.list(slot, names, &Shape::Any, 0).into(),
                None => self.single(slot, names, reading()),
            },
            Shape::Text => self.text(slot, names).into(),
            Shape::Matching(pattern) => self.matching(slot, names, pattern).into(),
            Shape::Number => {
                let reading = names::read(names, Among::Numbers);
                let number = reading.map_or_else(|| json!(1), |reading| self.single(slot, names, Some(reading)));
                self.guess(number)
            }
            Shape::Bool => self.guess(names::is_on(names).into()),
            Shape::OneOf(choices) => {
                let plausible = self.imagine(slot, names);
                self.guess(choose(choices, &plausible).cloned().unwrap_or_else(|| plausible.into()))
            }
            Shape::List { item, length_min } => self.list(slot, &inherit(item, names), &item.shape, *length_min).into(),
            Shape::Joined(separator, inner) => {
                let names = inherit(inner, names);
                let items = match &inner.shape {
                    Shape::List { item, length_min } => {
                        self.list(slot, &inherit(item, &names), &item.shape, *length_min)
                    }
                    shape => self.list(slot, &names, shape, 0),
                };
                join(&items, separator).into()
            }
            Shape::Map(_) if reading().is_some_and(|reading| reading.meaning == Meaning::Plain(Plain::Empty)) => {
                json!({})
            }
            Shape::Map(item) => self.map(slot, &inherit(item, names), &item.shape),
            Shape::Object(fields) => self.object(slot, names, fields, Self::value),
            // A document of which nothing is known is most often an object.
            Shape::Json(inner) if inner.shape == Shape::Any && !reading().is_some_and(|reading| reading.is_plural) => {
                self.guess("{}".into())
            }
            Shape::Json(inner) => self.invented(slot, &inherit(inner, names), &inner.shape).to_string().into(),
        }
    }

    fn object(
        &mut self,
        slot: &Slot,
        names: &[String],
        fields: &BTreeMap<String, Need>,
        build: fn(&mut Self, &Slot, &[String], &Shape) -> Value,
    ) -> Value {
        let parent = names.iter().find(|name| !names::is_argument(name));
        let mut object = Map::new();
        for (key, field) in fields {
            // The field `id` of `vpc` is a `vpc_id`.
            let own = [key.clone()].into_iter().chain(parent.map(|parent| format!("{parent}_{key}")));
            let names: Vec<String> = field.names.iter().cloned().chain(own).collect();
            let slot = Slot { source: format!("{}.{key}", slot.source), index: slot.index };
            object.insert(key.clone(), build(self, &slot, &names, &field.shape));
        }
        for (key, value) in self.given.fields(&slot.source).filter(|(key, _)| !key.contains('.')) {
            object.entry(key).or_insert_with(|| value.clone());
        }
        object.into()
    }

    fn list(&mut self, slot: &Slot, names: &[String], item: &Shape, length_min: usize) -> Vec<Value> {
        let is_per_zone = names::read(names, Among::All).is_some_and(is_per_zone);
        let zones = Some(self.supply.zones().len()).filter(|zones| *zones > 0).unwrap_or(ZONES_USED).min(ZONES_USED);
        let length = length_min.clamp(if is_per_zone { zones } else { 1 }, ITEMS_MAX);
        (0..length).map(|index| self.invented(&Slot { index: Some(index), ..slot.clone() }, names, item)).collect()
    }

    fn map(&mut self, slot: &Slot, names: &[String], item: &Shape) -> Value {
        // The keys are guesses too.
        self.is_guess = true;
        let is_scalar = matches!(item, Shape::Any | Shape::Text);
        if is_scalar && names::read(names, Among::All).is_some_and(is_per_zone) {
            return ["a", "b", "c"].into_iter().zip(self.list(slot, names, item, 0)).collect();
        }
        let slot = Slot { index: slot.index.or(is_scalar.then_some(0)), ..slot.clone() };
        json!({ MAP_KEY: self.invented(&slot, names, item) })
    }

    fn text(&mut self, slot: &Slot, names: &[String]) -> String {
        let reading = names::read(names, Among::All);
        let is_named_as_list = names::read(&[slot.leaf().to_owned()], Among::All).is_some_and(|own| own.is_plural);
        if slot.index.is_none() && is_named_as_list && reading.is_some_and(is_per_zone) {
            return join(&self.list(slot, names, &Shape::Text, 0), ",");
        }
        text_of(&self.single(slot, names, reading))
    }

    fn single(&mut self, slot: &Slot, names: &[String], reading: Option<Reading>) -> Value {
        let forms = Forms { scope: self.scope, slot };
        let value = match reading.map(|reading| reading.meaning) {
            Some(Meaning::Resource(subject, aspect)) => {
                let wanted =
                    subject.kind.map(|kind| Wanted { kind, slot: slot.clone(), is_by_name: aspect == Aspect::Name });
                if let Some(stand_in) = wanted.and_then(|wanted| self.supply.stand_in(wanted)) {
                    self.ids.extend(stand_in.identifiers().cloned());
                    return match aspect {
                        Aspect::Id => stand_in.id.into(),
                        Aspect::Arn => stand_in.arn.into(),
                        Aspect::Name => stand_in.name.into(),
                        Aspect::Attribute(name) => stand_in.text(name).into(),
                    };
                }
                forms.imagined(subject, aspect).into()
            }
            Some(Meaning::Plain(Plain::Flag(_))) => names::is_on(names).into(),
            Some(Meaning::Plain(plain)) => forms.plain(plain, self.supply),
            None => {
                // A template's property may need a form that no author's word asks for.
                let mut value = forms.mark().into();
                for name in names.iter().filter(|name| names::is_argument(name)) {
                    give_forms(self.scope, name.rsplit('.').next().unwrap_or(name), &mut value);
                }
                value
            }
        };
        self.guess(value)
    }

    /// The plausible text, without creating anything.
    fn imagine(&self, slot: &Slot, names: &[String]) -> String {
        let (scope, given) = (self.scope, self.given);
        Inventor { scope, given, supply: &mut NoCluster, inventions: Vec::new(), ids: Vec::new(), is_guess: false }
            .text(slot, names)
    }

    fn matching(&mut self, slot: &Slot, names: &[String], pattern: &str) -> String {
        let (ids, was_guess) = (self.ids.len(), self.is_guess);
        let plausible = self.text(slot, names);
        let Some(pattern) = Pattern::new(pattern).filter(|pattern| !pattern.matches(&plausible)) else {
            return plausible;
        };
        self.ids.truncate(ids);
        self.is_guess = was_guess;
        let forms = Forms { scope: self.scope, slot };
        // The name may have left the aspect open, or may say less than the pattern.
        for aspect in ["arn", "id", "name"] {
            let names = [format!("{}_{aspect}", names::subject_of(slot.leaf()))];
            let is_resource =
                names::read(&names, Among::All).is_some_and(|one| matches!(one.meaning, Meaning::Resource(..)));
            if is_resource && pattern.matches(&self.imagine(slot, &names)) {
                return self.text(slot, &names);
            }
        }
        let (mark, digits) = (forms.mark(), forms.fill("{digits}"));
        let simpler = plausible.replace(|letter: char| !letter.is_ascii_alphanumeric(), "");
        let usual =
            ["{mark}", "{short}", "{domain}", "https://{domain}", "{region}", "{account}", "1.0.0", "10.0.0.0/16"];
        let mut candidates =
            [simpler].into_iter().chain(usual.map(|form| forms.fill(form))).chain(HARMLESS.map(str::to_owned));
        let text = candidates.find(|text| pattern.matches(text)).or_else(|| pattern.generate(&[&mark, &digits]));
        text_of(&self.guess(text.unwrap_or(plausible).into()))
    }

    /// Notes a value that `check` can't recognize as invented.
    fn guess(&mut self, value: Value) -> Value {
        self.is_guess |= !value.as_str().is_some_and(is_placeholder);
        value
    }
}

fn inherit(inner: &Need, names: &[String]) -> Vec<String> {
    [inner.names.as_slice(), names].concat()
}

fn is_per_zone(reading: Reading) -> bool {
    match reading.meaning {
        Meaning::Resource(subject, _) => subject.kind == Some(Kind::Subnet),
        Meaning::Plain(plain) => matches!(plain, Plain::Zone | Plain::SubnetRange),
    }
}

fn join(items: &[Value], separator: &str) -> String {
    items.iter().map(text_of).collect::<Vec<_>>().join(separator)
}

/// Lets the user write a list or an object where the stack expects its text.
fn fit(value: &Value, shape: &Shape) -> Value {
    match (shape, value) {
        (Shape::Joined(separator, _), Value::Array(items)) => join(items, separator).into(),
        (Shape::Text | Shape::Matching(_) | Shape::Json(_) | Shape::Joined(..), _) if !value.is_null() => {
            text_of(value).into()
        }
        _ => value.clone(),
    }
}

fn choose<'a>(choices: &'a [Value], plausible: &str) -> Option<&'a Value> {
    let rank = |choice: &&Value| {
        let text = text_of(choice).to_lowercase();
        let words = split(&text);
        let is_unfit = text.is_empty() || choice.is_null() || mention(&words, "prod production prd live");
        let harmless = HARMLESS.iter().position(|word| words.iter().any(|own| is_among(own, word)));
        (!text.eq_ignore_ascii_case(plausible), harmless.unwrap_or(usize::MAX), is_unfit)
    };
    choices.iter().min_by_key(rank)
}
