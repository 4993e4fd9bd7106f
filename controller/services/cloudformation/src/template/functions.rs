//! The intrinsic functions. Evaluation is partial: a function whose arguments aren't known yet stays in the result, so the same code
//! validates a template, plans a change and gives a step its final properties.

use std::cell::Cell;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::resources::{items, text};
use drydock_kit::table::Members;
use drydock_policy::range;
use serde_json::{Value, json};

use super::Problem;
use crate::deferred::{self, REFERENCE};
use crate::keys::Keys;
use crate::{dry, placeholder};

/// The bytes that the functions of one template may produce. More are refused.
const BYTES_MAX: usize = 8 * 1_024 * 1_024;
const JOIN: &str = "every Fn::Join object requires two parameters, (1) a string delimiter and (2) a list of strings to be joined or a \
    function that returns a list of strings (such as Fn::GetAZs) to be joined.";
const SPLIT: &str = "every Fn::Split object requires two parameters, (1) a string delimiter and (2) a string to be split or a function \
    that returns a string to be split.";
const GET_ATT: &str =
    "every Fn::GetAtt object requires two non-empty parameters, the resource name and the resource attribute";
/// The function that stands for a condition whose value isn't known.
pub(super) const CONDITION: &str = "Fn::Condition";

/// Answers `Ref`, `Fn::GetAtt` and the other functions that look something up. `None` means that the value isn't known yet.
pub(crate) type Lookup<'a> = &'a dyn Fn(&str, &Value) -> Result<Option<Value>, Problem>;

pub(crate) struct Evaluator<'a> {
    lookup: Lookup<'a>,
    /// Opens NoEcho values for the functions that look inside a text.
    keys: Option<&'a Keys<'a>>,
    spent: Cell<usize>,
}

/// The name and the argument of a function.
pub(crate) fn function(value: &Value) -> Option<(&str, &Value)> {
    let (name, argument) = value.as_object().filter(|fields| fields.len() == 1)?.iter().next()?;
    (name == "Ref" || name.starts_with("Fn::")).then_some((name, argument))
}

/// Calls `visit` for each function in a value, and enters the function if `visit` returns true.
pub(crate) fn each_function<'a>(value: &'a Value, visit: &mut dyn FnMut(&'a str, &'a Value) -> bool) {
    if function(value).is_some_and(|(name, argument)| !visit(name, argument)) {
        return;
    }
    items(value)
        .iter()
        .chain(value.as_object().into_iter().flat_map(Members::values))
        .for_each(|inner| each_function(inner, visit));
}

pub(crate) fn is_known(value: &Value) -> bool {
    function(value).is_none()
        && items(value).iter().chain(value.as_object().into_iter().flat_map(Members::values)).all(is_known)
}

pub(crate) fn size(value: &Value) -> usize {
    match value {
        Value::String(text) => text.len() + 8,
        Value::Array(all) => all.iter().map(size).sum::<usize>() + 8,
        Value::Object(fields) => fields.iter().map(|(name, field)| name.len() + size(field)).sum::<usize>() + 8,
        _ => 8,
    }
}

fn is_scalar(value: &Value) -> bool {
    !value.is_array() && !value.is_object()
}

pub(super) fn error(origin: Origin, text: impl AsRef<str>) -> Problem {
    Problem::new(origin, format!("Template error: {}", text.as_ref()))
}

impl<'a> Evaluator<'a> {
    pub(crate) fn new(lookup: Lookup<'a>, keys: Option<&'a Keys<'a>>) -> Self {
        Self { lookup, keys, spent: Cell::new(0) }
    }

    pub(super) fn spend(&self, bytes: usize) -> Result<(), Problem> {
        self.spent.set(self.spent.get().saturating_add(bytes));
        if self.spent.get() > BYTES_MAX { Err(error(Gap, "the functions produce more than 8 MiB.")) } else { Ok(()) }
    }

    /// `AWS::NoValue` gives `null`, which is removed from lists and structures.
    pub(crate) fn evaluate(&self, value: &Value) -> Result<Value, Problem> {
        if let Some((name, argument)) = function(value) {
            return self.apply(name, argument);
        }
        let kept = |result: Result<Value, Problem>| Some(result).filter(|result| !matches!(result, Ok(Value::Null)));
        match value {
            Value::Array(all) => all
                .iter()
                .enumerate()
                .filter_map(|(at, item)| kept(self.evaluate(item).map_err(|problem| problem.within(at))))
                .collect(),
            Value::Object(fields) => {
                let field = |(name, field): (&String, &Value)| {
                    Some(
                        kept(self.evaluate(field))?
                            .map(|value| (name.clone(), value))
                            .map_err(|problem| problem.within(name)),
                    )
                };
                fields.iter().filter_map(field).collect::<Result<Members, _>>().map(Value::Object)
            }
            other => Ok(other.clone()),
        }
    }

    fn apply(&self, name: &str, argument: &Value) -> Result<Value, Problem> {
        match (name, argument, items(argument)) {
            ("Fn::If", _, [condition @ Value::String(_), yes, no]) => match (self.lookup)(CONDITION, condition)? {
                Some(is_true) => self.evaluate(if is_true == true { yes } else { no }),
                None => Ok(json!({ name: [condition, self.evaluate(yes)?, self.evaluate(no)?] })),
            },
            ("Fn::If", ..) => Err(error(Aws, "Fn::If requires a list argument with three elements")),
            ("Fn::Sub", Value::String(pattern), _) => self.substitute(pattern, &Members::new()),
            ("Fn::Sub", _, [Value::String(pattern), Value::Object(variables)]) => self.substitute(pattern, variables),
            ("Fn::Sub", ..) => {
                Err(error(Aws, "Fn::Sub requires a string, or a list with a string and a map of variables"))
            }
            ("Fn::GetAtt", Value::String(both), _) => {
                let (resource, attribute) = both.split_once('.').ok_or_else(|| error(Aws, GET_ATT))?;
                self.finish(name, json!([resource, attribute]))
            }
            // Arguments keep their positions, even if they have no value.
            (_, Value::Array(all), _) if !matches!(name, "Fn::Length" | "Fn::ToJsonString") => {
                self.finish(name, all.iter().map(|one| self.evaluate(one)).collect::<Result<_, _>>()?)
            }
            _ => self.finish(name, self.evaluate(argument)?),
        }
    }

    /// Applies a function whose argument is evaluated.
    fn finish(&self, name: &str, argument: Value) -> Result<Value, Problem> {
        if !self.keys.is_some_and(Keys::is_dry) {
            return self.finish_exactly(name, argument);
        }
        if let Some(unknown) = dry::unknown_result(name, &argument) {
            return Ok(unknown);
        }
        // A placeholder can stand for a list, a number or a range, so a function that can't take it has an unknown result.
        let unknown = placeholder::derived(&argument.to_string());
        let result = self.finish_exactly(name, argument);
        self.spend(0)?;
        result.or_else(|problem| unknown.map(Value::from).ok_or(problem))
    }

    fn finish_exactly(&self, name: &str, argument: Value) -> Result<Value, Problem> {
        let result =
            match (name, items(&argument)) {
                ("Fn::Select", [index, Value::Array(all)])
                    if is_scalar(index)
                        && all.iter().all(|item| function(item).is_none_or(|(name, _)| name != "Fn::If")) =>
                {
                    let at: usize = text(index).parse().map_err(|_| {
                        error(Aws, "Fn::Select requires a list argument with two elements: an integer index and a list")
                    })?;
                    Some(all.get(at).cloned().ok_or_else(|| {
                        error(Aws, format!("Fn::Select cannot select nonexistent value at index {at}"))
                    })?)
                }
                // Validation leaves a snippet open, and a deployment has inserted it.
                ("Fn::Transform", _) if argument["Name"] == super::include::INCLUDE => None,
                ("Fn::Transform", _) => {
                    return Err(error(Gap, "Drydock doesn't run macros, so Fn::Transform isn't supported."));
                }
                _ if is_known(&argument) => self.compute(name, &argument)?,
                _ => None,
            };
        let result = result.unwrap_or_else(|| Members::from_iter([(name.to_owned(), argument)]).into());
        self.spend(size(&result)).map(|()| result)
    }

    fn open(&self, value: &Value) -> Result<String, Problem> {
        Ok(self.keys.map_or_else(|| Ok(text(value)), |keys| deferred::unseal(keys, &text(value)))?)
    }

    fn compute(&self, name: &str, argument: &Value) -> Result<Option<Value>, Problem> {
        let are_flags = items(argument).iter().all(Value::is_boolean);
        let opened = |list: &Value| items(list).iter().map(|item| self.open(item)).collect::<Result<Vec<_>, _>>();
        Ok(Some(match (name, items(argument)) {
            ("Fn::Join", [Value::String(between), Value::Array(parts)]) if parts.iter().all(is_scalar) => {
                self.spend(between.len().saturating_mul(parts.len()))?;
                parts.iter().map(text).collect::<Vec<_>>().join(between).into()
            }
            ("Fn::Join", _) => return Err(error(Aws, JOIN)),
            ("Fn::Split", [Value::String(between), whole]) if is_scalar(whole) && !between.is_empty() => {
                let keys = self.keys.filter(|_| deferred::is_sealed(&text(whole)));
                let part = |part: &str| keys.map_or_else(|| Ok(part.to_owned()), |keys| deferred::seal(keys, part));
                self.open(whole)?.split(between.as_str()).map(part).collect::<Result<_, _>>()?
            }
            ("Fn::Split", _) => return Err(error(Aws, SPLIT)),
            ("Fn::Select", _) => return Err(error(Aws, "Fn::Select requires a list argument with two elements: an integer index and a list")),
            ("Fn::Base64", _) if text(argument).contains(REFERENCE) => deferred::defer("base64", text(argument)).into(),
            ("Fn::Base64", _) if is_scalar(argument) => STANDARD.encode(text(argument)).into(),
            ("Fn::Cidr", [block, count, bits]) => ranges(&text(block), &text(count), &text(bits))
                .ok_or_else(|| error(Aws, "Fn::Cidr requires an address range, a count from 1 to 256, and a number of host bits that fit into the range"))?,
            ("Fn::Equals", [one, other]) => (self.open(one)? == self.open(other)?).into(),
            ("Fn::Equals", _) => return Err(error(Aws, "every Fn::Equals object requires a list of 2 string parameters.")),
            ("Fn::Not", [Value::Bool(flag)]) => (!flag).into(),
            ("Fn::And", all @ [_, ..]) if are_flags => all.iter().all(|flag| *flag == true).into(),
            ("Fn::Or", all @ [_, ..]) if are_flags => all.iter().any(|flag| *flag == true).into(),
            ("Fn::Contains", [list, item]) => opened(list)?.contains(&self.open(item)?).into(),
            ("Fn::EachMemberEquals", [list, item]) => (opened(list)?.iter().all(|one| *one == text(item))).into(),
            ("Fn::EachMemberIn", [list, allowed]) => {
                let allowed: std::collections::BTreeSet<_> = opened(allowed)?.into_iter().collect();
                opened(list)?.iter().all(|one| allowed.contains(one)).into()
            }
            ("Fn::Length", all) if argument.is_array() => all.len().into(),
            ("Fn::ToJsonString", _) => deferred::escaped(&argument.to_string())?.into(),
            ("Fn::GetAtt", [Value::String(resource), Value::String(attribute)]) if !resource.is_empty() && !attribute.is_empty() => {
                return (self.lookup)(name, argument);
            }
            ("Fn::GetAtt", _) => return Err(error(Aws, GET_ATT)),
            ("Fn::FindInMap", [map, first, second, rest @ ..]) => {
                return (self.lookup)(name, &json!([text(map), self.open(first)?, self.open(second)?, rest.first()]));
            }
            ("Ref" | "Fn::ImportValue" | "Fn::GetAZs" | CONDITION, _) if is_scalar(argument) => return (self.lookup)(name, argument),
            ("Fn::GetStackOutput", _) if argument.is_object() => return (self.lookup)(name, argument),
            // An assertion about the account's resources is skipped.
            ("Fn::RefAll" | "Fn::ValueOf" | "Fn::ValueOfAll", _) => return Ok(None),
            _ => return Err(error(origin_of_misuse(name, argument), format!("{name} isn't a function, or doesn't take these arguments."))),
        }))
    }

    /// `Fn::Sub`, which becomes `Fn::Join` if a variable isn't known yet.
    fn substitute(&self, mut rest: &str, variables: &Members) -> Result<Value, Problem> {
        let variable = |(name, value): (&String, &Value)| Ok((name.clone(), self.evaluate(value)?));
        let (variables, mut parts) =
            (variables.iter().map(variable).collect::<Result<Members, Problem>>()?, Vec::new());
        while let Some((before, (name, after))) =
            rest.split_once("${").and_then(|(before, more)| Some((before, more.split_once('}')?)))
        {
            let is_name = |name: &str| {
                !name.is_empty() && name.chars().all(|letter| letter.is_ascii_alphanumeric() || "_.:".contains(letter))
            };
            let value = match (name.strip_prefix('!'), name.trim()) {
                (Some(literal), _) => format!("${{{literal}}}").into(),
                (_, name) if variables.contains_key(name) => {
                    self.spend(size(&variables[name])).map(|()| variables[name].clone())?
                }
                (_, name) if !is_name(name) => {
                    return Err(error(
                        Aws,
                        "variable names in Fn::Sub syntax must contain only alphanumeric characters, underscores, periods, and colons",
                    ));
                }
                (_, name) => self.apply(if name.contains('.') { "Fn::GetAtt" } else { "Ref" }, &name.into())?,
            };
            if value.is_array() {
                return Err(error(Aws, format!("variable {name} in Fn::Sub expression does not resolve to a string")));
            }
            parts.extend([before.into(), value]);
            rest = after;
        }
        parts.push(rest.into());
        self.finish("Fn::Join", json!(["", parts]))
    }
}

/// AWS refuses a known function whose argument has the wrong shape. It keeps adding functions, though, and converts more values than
/// Drydock does. The shapes are those of cfn-lint's schemas.
fn origin_of_misuse(name: &str, argument: &Value) -> Origin {
    let count = items(argument).len();
    let has_wrong_shape = match name {
        "Ref" | "Fn::Base64" | "Fn::GetAZs" | "Fn::ImportValue" => !is_scalar(argument),
        "Fn::And" | "Fn::Or" => count == 0,
        "Fn::Not" => count != 1,
        "Fn::Cidr" => !(2..=3).contains(&count),
        "Fn::FindInMap" => count < 3,
        "Fn::Length" => !argument.is_array(),
        _ => false,
    };
    if has_wrong_shape { Aws } else { Gap }
}

/// `Fn::Cidr`.
fn ranges(block: &str, count: &str, bits: &str) -> Option<Value> {
    let block = range::parse(block)?;
    let (count, bits) = (count.parse::<u128>().ok()?, bits.parse::<u32>().ok()?);
    let (first, width) = match block.addr() {
        IpAddr::V4(address) => (u128::from(address.to_bits()), 32_u32),
        IpAddr::V6(address) => (address.to_bits(), 128),
    };
    let spare = width.checked_sub(block.prefix_len().into())?.checked_sub(bits)?;
    if !(1..=256).contains(&count) || count > 1 << spare.min(8) {
        return None;
    }
    let range = |at: u128| {
        let start = first.checked_add(at.checked_shl(bits)?)?;
        let start: IpAddr = if width == 32 {
            Ipv4Addr::from_bits(start.try_into().ok()?).into()
        } else {
            Ipv6Addr::from_bits(start).into()
        };
        Some(format!("{start}/{}", width - bits))
    };
    (0..count).map(range).collect()
}
