//! Attributes of load balancers, listeners and target groups: keys with values. A table for each kind says which there are, what they
//! take, and what they are where nobody set them. Only what was set is kept; answers have all of them, or clients would write back
//! what they miss.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::{AwsError, SCHEMA_FAIR_STORES, SCHEMA_KEPT_DATA};
use drydock_proto::elasticloadbalancingv2::{ListenerAttribute, LoadBalancerAttribute, TargetGroupAttribute};

use crate::refusals::{constraint, invalid, unfit};

/// Attributes of a request.
const ATTRIBUTES_MAX: usize = 20;
/// Characters of a value.
const VALUE_CHARS_MAX: usize = 1_024;

/// What an attribute takes.
pub(super) enum Takes {
    /// `true` or `false`.
    Switch,
    /// An integer from the first to the second.
    Number(i64, i64),
    /// The same, or `off`.
    NumberOrOff(i64, i64),
    /// One of these words.
    Word(&'static [&'static str]),
    /// Anything printable, or nothing.
    Text,
    /// The name of a header, or nothing.
    HeaderName,
}

/// A key, what it takes, and its default; `None` for things that don't have it.
pub(super) type Attribute<T> = (&'static str, Takes, fn(&T) -> Option<&'static str>);

/// What has attributes.
pub(super) struct Owner<'a, T: 'static> {
    /// `Load balancer`.
    pub(super) noun: &'static str,
    /// `load balancers with type 'network'`.
    pub(super) kind: String,
    pub(super) table: &'static [Attribute<T>],
    pub(super) of: &'a T,
}

/// A key with its value: each kind has a message of its own for it.
pub(super) trait Pair {
    fn new(key: &str, value: &str) -> Self;
    fn key(&self) -> &str;
    fn value(&self) -> &str;
}

macro_rules! pairs {
    ($($pair:ident),+) => {$(
        impl Pair for $pair {
            fn new(key: &str, value: &str) -> Self {
                Self { key: Some(key.to_owned()), value: Some(value.to_owned()) }
            }

            fn key(&self) -> &str {
                self.key.as_deref().unwrap_or_default()
            }

            fn value(&self) -> &str {
                self.value.as_deref().unwrap_or_default()
            }
        }
    )+};
}

pairs!(ListenerAttribute, LoadBalancerAttribute, TargetGroupAttribute);

impl Takes {
    /// A value as it is kept; `None` where it isn't taken.
    fn read(&self, value: &str) -> Option<String> {
        let number = |from: i64, to: i64| {
            let found = value.parse::<i64>().ok().filter(|found| (from..=to).contains(found))?;
            Some(found.to_string())
        };
        let word =
            |known: &[&str]| known.iter().find(|known| value.eq_ignore_ascii_case(known)).map(|w| (*w).to_owned());
        match self {
            Self::Switch => word(&["true", "false"]),
            Self::Number(from, to) => number(*from, *to),
            Self::NumberOrOff(from, to) => word(&["off"]).or_else(|| number(*from, *to)),
            Self::Word(known) => word(known),
            Self::Text => {
                let is_one = value.chars().count() <= VALUE_CHARS_MAX && !value.chars().any(char::is_control);
                is_one.then(|| value.to_owned())
            }
            Self::HeaderName => {
                let is_one = |b: u8| b.is_ascii_alphanumeric() || b == b'-' || b == b'_';
                (value.len() <= VALUE_CHARS_MAX && value.bytes().all(is_one)).then(|| value.to_owned())
            }
        }
    }

    fn in_words(&self) -> String {
        match self {
            Self::Switch => "'true' or 'false'".to_owned(),
            Self::Number(from, to) => format!("an integer from {from} to {to}"),
            Self::NumberOrOff(from, to) => format!("'off' or an integer from {from} to {to}"),
            Self::Word(known) => format!("one of '{}'", known.join(", ")),
            Self::Text => format!("a text of at most {VALUE_CHARS_MAX} characters"),
            Self::HeaderName => format!("letters, digits, '-' and '_', at most {VALUE_CHARS_MAX}"),
        }
    }
}

/// The attributes that schema 7 added. They are listed only once they are set, so that earlier entries keep their responses.
const LATER_KEYS: [&str; 3] = [
    "routing.http.x_amzn_tls_kx.enabled",
    "routing.http2.rst_stream_error_forwarding.enabled",
    "waf.http2.traffic_inspection_behavior",
];

impl<T> Owner<'_, T> {
    /// All that it has: what was set, and the defaults of the others.
    pub(super) fn all<P: Pair>(&self, set: &[P]) -> Vec<P> {
        let value = |(key, _, default): &Attribute<T>| {
            let default = default(self.of)?;
            let set = set.iter().find(|pair| pair.key() == *key);
            (set.is_some() || !LATER_KEYS.contains(key)).then(|| P::new(key, set.map_or(default, Pair::value)))
        };
        self.table.iter().filter_map(value).collect()
    }

    /// What is set once these are, too. Whether values go together is another question.
    ///
    /// # Errors
    /// One isn't known, isn't there for things of this kind, or takes other values.
    pub(super) fn with<P: Pair>(&self, mut set: Vec<P>, asked: &[P], schema: u32) -> Result<Vec<P>, AwsError> {
        if asked.len() > ATTRIBUTES_MAX {
            let wish = format!("have length less than or equal to {ATTRIBUTES_MAX}");
            return Err(constraint(Aws, &format!("{} attributes", asked.len()), "attributes", &wish));
        }
        let noun = self.noun;
        for pair in asked {
            let (key, value) = (pair.key(), pair.value());
            let is_available = schema >= SCHEMA_KEPT_DATA || !LATER_KEYS.contains(&key);
            let found = self.table.iter().find(|(known, ..)| is_available && *known == key);
            let Some((_, takes, default)) = found else {
                return Err(invalid(Gap, format!("{noun} attribute key '{key}' is not recognized")));
            };
            if default(self.of).is_none() && noun == "Listener" {
                return Err(unfit(Gap, "The provided listener attribute is not supported"));
            }
            if default(self.of).is_none() {
                return Err(unfit(Gap, format!("{noun} attribute key '{key}' is not supported on {}", self.kind)));
            }
            if matches!(takes, Takes::Number(..)) && value.parse::<i64>().is_err() {
                return Err(invalid(Aws, format!("The value of '{key}' must be a valid integer")));
            }
            let Some(value) = takes.read(value) else {
                let wish = takes.in_words();
                if matches!(takes, Takes::Switch) && schema >= SCHEMA_FAIR_STORES {
                    return Err(invalid(Aws, format!("The value of '{key}' must be {wish}, but was '{value}'")));
                }
                return Err(invalid(Aws, format!("{noun} attribute '{key}' must be {wish}, and not '{value}'")));
            };
            set.retain(|known| known.key() != key);
            set.push(P::new(key, &value));
        }
        Ok(set)
    }
}

/// The value of one that is among them.
pub(super) fn value<'a, P: Pair>(all: &'a [P], key: &str) -> &'a str {
    all.iter().find(|pair| pair.key() == key).map_or("", Pair::value)
}
