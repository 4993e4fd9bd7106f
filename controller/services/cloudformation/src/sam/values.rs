//! Reads and builds the JSON of templates. Users' values can have any shape, so they are only changed through [`slot`] and [`list`],
//! which fail where indexing would panic.

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::resources::{entries, items};
use drydock_kit::table::Members;
use serde_json::{Value, json};

use crate::template::Problem;
use crate::template::functions::function;

/// The digits of a digest that become part of a logical id.
pub(super) const ID_DIGITS: usize = 10;

/// Refuses something that AWS's transform supports.
pub(super) fn lacks(is_needed: bool, message: &str) -> Result<(), Problem> {
    if is_needed { Err(Problem::new(Gap, message)) } else { Ok(()) }
}

/// Applies a rule of AWS's transform.
pub(super) fn require(condition: bool, origin: Origin, message: &str) -> Result<(), Problem> {
    if condition { Ok(()) } else { Err(Problem::new(origin, message)) }
}

/// Checks a structure against lists of field names, which are separated by spaces. After a name, `{}` demands a map, `[]` demands a
/// list, and a final `!` makes the field required. An intrinsic function can stand for any value.
pub(super) fn check_fields(given: &Value, type_name: &str, lists: &[&str]) -> Result<(), Problem> {
    require(given.is_object() || given.is_null(), Aws, &format!("The properties of {type_name} must be a map."))?;
    let rules = || lists.iter().flat_map(|list| list.split_whitespace());
    for (name, value) in entries(given) {
        let Some(rule) = rules().find(|rule| field_name(rule) == name) else {
            return Err(Problem::new(Aws, format!("property {name} not defined for resource of type {type_name}")));
        };
        let is_wrong = (rule.contains("{}") && !value.is_object()) || (rule.contains("[]") && !value.is_array());
        if is_wrong && !value.is_null() && !is_function(value) {
            return Err(Problem::new(Aws, format!("Type of property '{name}' is invalid.")));
        }
    }
    match rules().filter(|rule| rule.ends_with('!')).map(field_name).find(|name| given[name].is_null()) {
        Some(name) => Err(Problem::new(Aws, format!("Missing required property '{name}'."))),
        None => Ok(()),
    }
}

fn field_name(rule: &str) -> &str {
    rule.trim_end_matches(['{', '}', '[', ']', '!'])
}

/// The fields of a structure that are in a list as for [`check_fields`], together with the fields of `more`. Nulls are left out.
pub(super) fn copied(from: &Value, list: &str, more: Value) -> Value {
    let mut fields: Members =
        list.split_whitespace().map(field_name).map(|name| (name.to_owned(), from[name].clone())).collect();
    if let Value::Object(more) = more {
        fields.extend(more);
    }
    compact(fields.into())
}

/// A structure without its null fields.
pub(super) fn compact(structure: Value) -> Value {
    drydock_kit::table::rows::set(structure).into()
}

/// SAM treats false and empty values like missing ones.
pub(super) fn is_set(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(flag) => *flag,
        Value::Number(_) => *value != 0,
        Value::String(text) => !text.is_empty(),
        Value::Array(all) => !all.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
    }
}

pub(super) fn if_set(value: &Value) -> Option<&Value> {
    is_set(value).then_some(value)
}

pub(super) fn or_default(value: &Value, default: impl Into<Value>) -> Value {
    if is_set(value) { value.clone() } else { default.into() }
}

/// Whether a flag is on. A flag that comes from a parameter is a text.
pub(super) fn is_on(flag: &Value) -> bool {
    is_set(flag) && !flag.as_str().is_some_and(|text| text.eq_ignore_ascii_case("false"))
}

pub(super) fn is_off(flag: &Value) -> bool {
    !flag.is_null() && !is_on(flag)
}

/// A field that SAM must know when it runs, so that no intrinsic function can stand for it.
pub(super) fn literal<'a>(structure: &'a Value, name: &str) -> Result<&'a str, Problem> {
    structure[name].as_str().ok_or_else(|| Problem::new(Aws, format!("Property '{name}' should be a string.")))
}

/// The items of a property that takes a list or a single value.
pub(super) fn one_or_many(value: &Value) -> &[Value] {
    if value.is_array() || !is_set(value) { items(value) } else { std::slice::from_ref(value) }
}

/// The value at a path. Missing maps are created on the way.
pub(super) fn slot<'a>(mut value: &'a mut Value, path: &[&str]) -> Result<&'a mut Value, Problem> {
    for name in path {
        if !value.is_object() && !value.is_null() {
            return Err(Problem::new(Aws, format!("'{name}' can't be added to a value that isn't a map.")));
        }
        value = &mut value[*name];
    }
    Ok(value)
}

/// The list at a path, which is created if it is missing.
pub(super) fn list<'a>(value: &'a mut Value, path: &[&str]) -> Result<&'a mut Vec<Value>, Problem> {
    let place = slot(value, path)?;
    if place.is_null() {
        *place = json!([]);
    }
    place.as_array_mut().ok_or_else(|| Problem::new(Aws, format!("Property '{}' should be a list.", path.join("."))))
}

pub(super) fn push_new(list: &mut Vec<Value>, item: Value) {
    if !list.contains(&item) {
        list.push(item);
    }
}

pub(super) fn add_dependency(resource: &mut Value, id: &str) -> Result<(), Problem> {
    let mut dependencies = one_or_many(&resource["DependsOn"]).to_vec();
    push_new(&mut dependencies, id.into());
    *slot(resource, &["DependsOn"])? = dependencies.into();
    Ok(())
}

/// The items of a list, or the values of a map.
pub(super) fn children(value: &mut Value) -> Vec<&mut Value> {
    match value {
        Value::Array(all) => all.iter_mut().collect(),
        Value::Object(fields) => fields.values_mut().collect(),
        _ => Vec::new(),
    }
}

pub(super) fn is_function(value: &Value) -> bool {
    function(value).is_some()
}

pub(super) fn is_no_value(value: &Value) -> bool {
    value["Ref"] == "AWS::NoValue"
}

pub(super) fn reference(id: &str) -> Value {
    json!({ "Ref": id })
}

pub(super) fn attribute(id: &str, name: &str) -> Value {
    json!({ "Fn::GetAtt": [id, name] })
}

/// The logical id in a `Ref` or an `Fn::GetAtt`.
pub(super) fn referenced_id(value: &Value) -> Option<&str> {
    value["Ref"].as_str().or(value["Fn::GetAtt"][0].as_str())
}

/// A value that exists only under a condition, if there is one.
pub(super) fn conditional(condition: Option<&str>, value: Value) -> Value {
    match condition {
        Some(name) => json!({ "Fn::If": [name, value, reference("AWS::NoValue")] }),
        None => value,
    }
}

/// The branches of an `Fn::If` that have a value, or else the value itself.
pub(super) fn branches(value: &mut Value) -> Vec<&mut Value> {
    if value["Fn::If"].is_array() {
        children(&mut value["Fn::If"]).into_iter().skip(1).filter(|branch| !is_no_value(branch)).collect()
    } else {
        vec![value]
    }
}

/// SAM's map of tags as CloudFormation's list.
pub(super) fn tag_list(tags: &Value) -> Vec<Value> {
    let empty = Value::from("");
    entries(tags)
        .map(|(key, value)| json!({ "Key": key, "Value": if value.is_null() { &empty } else { value } }))
        .collect()
}

/// JSON with escapes for everything beyond ASCII, as AWS writes it.
pub(super) fn ascii(json: &str) -> String {
    let mut escaped = String::new();
    for unit in json.encode_utf16() {
        match u8::try_from(unit) {
            Ok(byte) if byte.is_ascii() => escaped.push(byte.into()),
            _ => escaped.push_str(&format!("\\u{unit:04x}")),
        }
    }
    escaped
}

pub(super) fn digest(value: &Value) -> String {
    let text = value.as_str().map_or_else(|| ascii(&value.to_string()), str::to_owned);
    hex::encode(sha1_smol::Sha1::from(text).digest().bytes())
}

/// A logical id that changes with a value.
pub(super) fn hashed_id(prefix: &str, value: &Value) -> String {
    if is_set(value) { format!("{prefix}{}", &digest(value)[..ID_DIGITS]) } else { prefix.to_owned() }
}

pub(super) fn is_alphanumeric(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

pub(super) fn alphanumeric(text: &str) -> String {
    text.chars().filter(char::is_ascii_alphanumeric).collect()
}
