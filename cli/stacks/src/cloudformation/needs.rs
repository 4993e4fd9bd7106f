//! Infers the meaning and the form of a template's inputs from the properties that receive them. Pure.

use std::collections::BTreeMap;

use drydock_explain::defaults::{DEFAULT_ACCOUNT, DEFAULT_REGION};
use drydock_kit::resources::{entries, items, text};
use drydock_stand_ins::{Need, Shape, plain_value};
use serde_json::Value;

use super::copy::{NESTED_STACK, breaks_constraints, function};

const FROM_STORE: &str = "AWS::SSM::Parameter::Value<";
/// The values with which templates let their users turn an optional part off.
const OFF: [&str; 2] = ["", "none"];
/// Functions that select a later item of a list get no longer list.
const LENGTH_MAX: usize = 32;
/// Properties whose own words would mislead, by the ends of their places.
const MEANINGS: [(&str, &str); 3] = [
    ("Integration.ConnectionId", "vpc_link_id"),
    ("Integration.IntegrationUri", "integration"),
    ("ScalableTarget.ResourceId", "name"),
];
/// What the text before a value says about it.
const PREFIXES: [(&str, &str); 5] = [
    ("{{resolve:secretsmanager:", "secret_arn"),
    (":s3:::", "bucket_name"),
    ("arn:aws:iam::", "account_id"),
    (":role/", "role_name"),
    ("https://", "domain_name"),
];

/// What a template does with a value.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Usage {
    pub(super) need: Need,
    /// Some use has no condition.
    is_unconditional: bool,
    /// The type and the path of the property, such as `AWS::EC2::Subnet.VpcId`. Empty outside of resources.
    place: String,
    /// The texts that conditions compare it with.
    compared: Vec<String>,
}

/// Where a value comes from.
#[derive(Debug, Clone, Copy)]
pub(super) enum Input<'a> {
    Reference(&'a str),
    /// The argument of `Fn::ImportValue`.
    Import(&'a Value),
    Text(&'a str),
}

impl Usage {
    fn named(&self, name: Option<&str>) -> Self {
        let need = Need { names: name.into_iter().map(str::to_owned).collect(), shape: Shape::Any };
        Self { need, is_unconditional: self.is_unconditional, ..Self::default() }
    }

    fn field(&self, name: &str) -> Self {
        if self.place.is_empty() {
            return self.named(Some(name));
        }
        let place = format!("{}.{name}", self.place);
        let meaning = MEANINGS.iter().find(|(ending, _)| place.ends_with(ending)).map(|(_, meaning)| *meaning);
        Self { place: place.clone(), ..self.named(Some(meaning.unwrap_or(&place))) }
    }

    fn shaped(&self, shape: Shape) -> Self {
        Self { need: Need { names: self.need.names.clone(), shape }, ..self.clone() }
    }

    fn item(&self) -> Self {
        Self { need: item_of(&self.need).0, ..self.clone() }
    }

    pub(super) fn merge(&mut self, other: &Self) {
        self.need.merge(&other.need);
        self.is_unconditional |= other.is_unconditional;
        self.compared.extend(other.compared.iter().cloned());
    }

    /// The need for a text that its author has given this name.
    pub(super) fn text_need(&self, name: &str) -> Need {
        let lower = name.to_lowercase();
        let has_own_form = ["arn", "url", "uri", "domain"].iter().any(|word| lower.contains(word));
        let mut need = self.need.clone();
        need.shape = match need.shape {
            Shape::Joined(separator, _) if separator != "," && has_own_form => Shape::Text,
            Shape::Joined(separator, list) => {
                let (mut item, length_min) = item_of(&list);
                item.names.push(name.to_owned());
                joined(&separator, item, length_min)
            }
            Shape::Any | Shape::List { .. } => Shape::Text,
            shape => shape,
        };
        need.names.push(name.to_owned());
        need
    }
}

/// The item of a list with the number of items that are read. Any other need describes each item.
fn item_of(need: &Need) -> (Need, usize) {
    match &need.shape {
        Shape::List { item, length_min } => ((**item).clone(), *length_min),
        Shape::Joined(_, list) => item_of(list),
        _ => (need.clone(), 0),
    }
}

fn joined(separator: &str, item: Need, length_min: usize) -> Shape {
    let list = Need { names: item.names.clone(), shape: Shape::List { item: Box::new(item), length_min } };
    Shape::Joined(separator.to_owned(), Box::new(list))
}

/// Follows the expressions of one template from their properties to their inputs.
pub(super) struct Walker<'a> {
    pub(super) mappings: &'a Value,
    pub(super) visit: &'a mut dyn FnMut(Input<'_>, &Usage),
}

impl Walker<'_> {
    pub(super) fn properties(&mut self, type_name: &str, properties: &Value, is_unconditional: bool) {
        let usage = Usage { is_unconditional, place: type_name.to_owned(), ..Usage::default() };
        entries(properties).for_each(|(name, value)| self.walk(value, &usage.field(name)));
    }

    pub(super) fn walk(&mut self, value: &Value, usage: &Usage) {
        match (function(value), value) {
            (Some((name, argument)), _) => self.call(name, argument, usage),
            (_, Value::String(text)) => (self.visit)(Input::Text(text), usage),
            (_, Value::Array(all)) => all.iter().for_each(|item| self.walk(item, &usage.item())),
            _ => {
                for (name, field) in entries(value) {
                    // A variable or an attribute is described by the name beside it.
                    let label = value["Name"].as_str().or(value["Key"].as_str()).filter(|_| name == "Value");
                    match label.filter(|_| !usage.place.ends_with("Tags")) {
                        Some(label) => self.walk(field, &usage.named(Some(label))),
                        None => self.walk(field, &usage.field(name)),
                    }
                }
            }
        }
    }

    fn call(&mut self, name: &str, argument: &Value, usage: &Usage) {
        match (name, items(argument)) {
            ("Ref", _) => (self.visit)(Input::Reference(argument.as_str().unwrap_or_default()), usage),
            ("Fn::ImportValue", _) => {
                (self.visit)(Input::Import(argument), usage);
                self.walk(argument, &usage.named(Some("name")));
            }
            ("Fn::If", [_, branches @ ..]) => {
                let usage = Usage { is_unconditional: false, ..usage.clone() };
                branches.iter().for_each(|branch| self.walk(branch, &usage));
            }
            ("Fn::Equals", [one, other]) => {
                for (value, literal) in [(one, other), (other, one)] {
                    let compared = (!literal.is_object()).then(|| text(literal)).into_iter().collect();
                    self.walk(value, &Usage { compared, ..Usage::default() });
                }
            }
            ("Fn::Split", [Value::String(separator), whole]) => {
                let (item, length_min) = item_of(&usage.need);
                self.walk(whole, &usage.shaped(joined(separator, item, length_min)));
            }
            ("Fn::Select", [index, list]) => {
                let length_min = text(index).parse::<usize>().map_or(1, |index| index.min(LENGTH_MAX) + 1);
                self.walk(index, &Usage::default().shaped(Shape::OneOf(vec!["0".into()])));
                self.walk(list, &usage.shaped(Shape::List { item: Box::new(usage.need.clone()), length_min }));
            }
            ("Fn::Join", [separator, Value::Array(parts)]) if separator != "," => {
                let parts: Vec<Value> =
                    parts.iter().flat_map(|part| [separator.clone(), part.clone()]).skip(1).collect();
                self.parts(&parts, usage);
            }
            ("Fn::Join", [_, list]) => {
                let (item, length_min) = item_of(&usage.need);
                self.walk(list, &usage.shaped(Shape::List { item: Box::new(item), length_min }));
            }
            ("Fn::Sub", _) => self.parts(&substitution_parts(argument), usage),
            ("Fn::FindInMap", [map, first, second, rest @ ..]) => self.keys(map, [first, second], rest, usage),
            _ => self.walk(argument, &usage.named(None)),
        }
    }

    /// The parts of one text.
    fn parts(&mut self, parts: &[Value], usage: &Usage) {
        let parts: Vec<&Value> = parts.iter().filter(|part| *part != "").collect();
        if let [only] = parts[..] {
            return self.walk(only, usage);
        }
        for (at, part) in parts.iter().enumerate() {
            let literal = |at: Option<usize>| at.and_then(|at| parts.get(at)?.as_str()).unwrap_or_default();
            let prefix = PREFIXES.iter().find(|(prefix, _)| literal(at.checked_sub(1)).ends_with(prefix));
            // Only the ARN of a secret can be followed by a key.
            let has_key = at == 0 && usage.place.ends_with(".ValueFrom") && literal(Some(1)).starts_with(':');
            self.walk(part, &usage.named(prefix.map(|(_, name)| *name).or(has_key.then_some("secret_arn"))));
        }
    }

    fn keys(&mut self, map: &Value, [first, second]: [&Value; 2], default: &[Value], usage: &Usage) {
        let choice = |keys: Vec<&String>| match keys.is_empty() || !default.is_empty() {
            true => usage.named(None),
            false => usage.named(None).shaped(Shape::OneOf(keys.into_iter().map(|key| key.as_str().into()).collect())),
        };
        let mappings = self.mappings;
        self.walk(map, &choice(entries(mappings).map(|(name, _)| name).collect()));
        let rows = || entries(&mappings[text(map)]).filter(|(key, _)| first.is_object() || text(first) == **key);
        let complete = rows().filter(|(_, row)| second.is_object() || row.get(text(second)).is_some());
        self.walk(first, &choice(complete.map(|(key, _)| key).collect()));
        let columns = rows().take(1).flat_map(|(_, row)| entries(row)).map(|(key, _)| key);
        self.walk(second, &choice(columns.filter(|key| rows().all(|(_, row)| row.get(key).is_some())).collect()));
        default.iter().for_each(|default| self.walk(&default["DefaultValue"], usage));
    }
}

/// The texts and the expressions that `Fn::Sub` joins.
pub(super) fn substitution_parts(argument: &Value) -> Vec<Value> {
    let mut pieces = argument.as_str().or(argument[0].as_str()).unwrap_or_default().split("${");
    let mut parts = vec![Value::from(pieces.next().unwrap_or_default())];
    for (name, rest) in pieces.filter_map(|piece| piece.split_once('}')) {
        let name = name.trim();
        parts.extend([
            argument[1].get(name).cloned().unwrap_or_else(|| serde_json::json!({ "Ref": name })),
            rest.into(),
        ]);
    }
    parts
}

/// The use of each parameter of a template. `nested` gives the same for the template of a nested stack, by its properties.
pub(super) fn of_parameters(
    root: &Value,
    nested: &mut dyn FnMut(&Value) -> BTreeMap<String, Usage>,
) -> BTreeMap<String, Usage> {
    let mut all: BTreeMap<String, Usage> =
        entries(&root["Parameters"]).map(|(name, _)| (name.clone(), Usage::default())).collect();
    let mut visit = |input: Input<'_>, usage: &Usage| {
        if let Input::Reference(name) = input
            && let Some(known) = all.get_mut(name)
        {
            known.merge(usage);
        }
    };
    let mut walker = Walker { mappings: &root["Mappings"], visit: &mut visit };
    for (_, resource) in entries(&root["Resources"]) {
        let (properties, is_unconditional) = (&resource["Properties"], resource["Condition"].is_null());
        if resource["Type"] == NESTED_STACK {
            for (name, mut usage) in nested(properties) {
                usage.is_unconditional &= is_unconditional;
                walker.walk(&properties["Parameters"][name], &usage);
            }
        } else if resource.is_array() {
            walker.walk(resource, &Usage { is_unconditional, ..Usage::default() });
        } else {
            walker.properties(&text(&resource["Type"]), properties, is_unconditional);
        }
    }
    for section in ["Globals", "Conditions", "Outputs"] {
        walker.walk(&root[section], &Usage::default());
    }
    all
}

/// Whether a parameter's value is the name of a value in the Parameter Store.
pub(super) fn is_from_store(declaration: &Value) -> bool {
    text(&declaration["Type"]).starts_with(FROM_STORE)
}

/// The use of the text that a parameter stands for, with everything that its declaration adds.
pub(super) fn of_declaration(name: &str, declaration: &Value, usage: &Usage) -> Usage {
    let kind = text(&declaration["Type"]);
    let is_list = kind.contains("List");
    let (item, length_min) = if is_list { item_of(&usage.need) } else { (usage.need.clone(), 0) };
    let mut need = Usage { need: item, ..usage.clone() }.text_need(name);
    if kind.contains("AWS::EC2::") || kind.contains("AWS::Route53::") {
        need.names.insert(0, kind.clone());
    }
    // The constraints of such a parameter apply to the name in the store.
    let constraints = if is_from_store(declaration) { &Value::Null } else { declaration };
    let allowed: Vec<Value> = items(&constraints["AllowedValues"]).iter().map(|value| text(value).into()).collect();
    let is_flag = |value: &String| ["true", "false"].contains(&value.as_str());
    // A service that waits for its first image would be turned off too.
    let may_be_off = !usage.is_unconditional && !["image", "tag"].iter().any(|word| name.to_lowercase().contains(word));
    let off = usage
        .compared
        .iter()
        .find(|value| may_be_off && OFF.contains(&&*value.to_lowercase()) && !breaks_constraints(declaration, value));
    if !allowed.is_empty() {
        need.merge(&Need { names: Vec::new(), shape: Shape::OneOf(allowed) });
    } else if let Some(off) = off.filter(|_| !is_from_store(declaration)) {
        return Usage { need: Need { shape: Shape::OneOf(vec![off.as_str().into()]), ..need }, ..Usage::default() };
    } else if need.shape == Shape::Text && usage.compared.iter().any(is_flag) {
        need.shape = Shape::OneOf(vec!["false".into(), "true".into()]);
    } else if need.shape == Shape::Text {
        need.shape = if kind.contains("Number") { Shape::Number } else { Shape::Text };
        need.shape = within_constraints(name, constraints, &need);
    }
    if is_list {
        need = Need { names: need.names.clone(), shape: joined(",", need, length_min) };
    }
    Usage { need, is_unconditional: usage.is_unconditional, ..Usage::default() }
}

/// The shape stays open if the natural value fits, because only then can it name a stand-in.
fn within_constraints(name: &str, declaration: &Value, need: &Need) -> Shape {
    let natural = text(&plain_value(DEFAULT_REGION, DEFAULT_ACCOUNT, name, need));
    if declaration.is_null() || !breaks_constraints(declaration, &natural) {
        return need.shape.clone();
    }
    let bound = |name: &str| text(&declaration[name]).parse::<usize>().ok();
    match declaration["AllowedPattern"].as_str() {
        _ if need.shape == Shape::Number => {
            let limit = declaration.get("MinValue").unwrap_or(&declaration["MaxValue"]);
            if limit.is_null() { Shape::Number } else { Shape::OneOf(vec![text(limit).into()]) }
        }
        Some(pattern) => Shape::Matching(pattern.to_owned()),
        None => {
            let length =
                natural.len().min(bound("MaxLength").unwrap_or(usize::MAX)).max(bound("MinLength").unwrap_or(0));
            Shape::Matching(format!("[a-z]{{{length}}}"))
        }
    }
}

#[cfg(test)]
mod tests {
    use drydock_cloudformation::to_json;

    use super::*;

    fn need(declaration: &str, property: &str) -> Need {
        let template = format!(
            "Parameters: {{P: {declaration}}}\nMappings: {{M: {{dev: {{a: 1}}, test: {{b: 1}}, prod: {{a: 1}}}}}}\n\
             Conditions: {{C: !Equals [!Ref P, '']}}\nResources: {{R: {{Type: 'AWS::S3::Bucket', Properties: {{{property}}}}}}}"
        );
        let root = to_json(&template).unwrap();
        of_declaration("P", &root["Parameters"]["P"], &of_parameters(&root, &mut |_| BTreeMap::new())["P"]).need
    }

    #[test]
    fn the_receiving_property_and_the_type_give_the_meaning() {
        let cases = [
            ("{Type: String}", "A: [{CertificateArn: !Ref P}]", "AWS::S3::Bucket.A.CertificateArn"),
            ("{Type: String}", "RoleARN: !Sub '${P}'", "AWS::S3::Bucket.RoleARN"),
            ("{Type: String}", "A: {Name: DB_HOST, Value: !Ref P}", "DB_HOST"),
            ("{Type: String}", "ValueFrom: !Sub '${P}:key::'", "secret_arn"),
            ("{Type: String}", "A: !Join ['', ['{{resolve:secretsmanager:', !Ref P, '}}']]", "secret_arn"),
            ("{Type: 'AWS::EC2::VPC::Id'}", "A: !Ref P", "AWS::EC2::VPC::Id"),
        ];
        for (declaration, property, expected) in cases {
            assert_eq!(need(declaration, property).names[0], expected, "{property}");
        }
    }

    #[test]
    fn mappings_conditions_and_constraints_give_the_form() {
        let one_of = |values: &[&str]| Shape::OneOf(values.iter().map(|value| (*value).into()).collect());
        let cases = [
            ("{Type: String}", "A: !FindInMap [M, !Ref P, a]", one_of(&["dev", "prod"])),
            ("{Type: String, AllowedValues: [prod, test]}", "A: !FindInMap [M, !Ref P, a]", one_of(&["prod"])),
            ("{Type: String}", "A: !If [C, x, !Ref P]", one_of(&[""])),
            ("{Type: String}", "A: !Ref P", Shape::Text),
            ("{Type: Number, MinValue: 70000}", "A: !Ref P", one_of(&["70000"])),
            ("{Type: String, AllowedPattern: '[A-Z]{3}'}", "A: !Ref P", Shape::Matching("[A-Z]{3}".into())),
            ("{Type: String, MinLength: 90}", "A: !Ref P", Shape::Matching("[a-z]{90}".into())),
        ];
        for (declaration, property, expected) in cases {
            assert_eq!(need(declaration, property).shape, expected, "{declaration} {property}");
        }
    }

    #[test]
    fn a_list_has_the_items_that_are_selected() {
        let cases = [
            ("{Type: String}", "SubnetId: !Select [2, !Split [',', !Ref P]]"),
            ("{Type: CommaDelimitedList}", "SubnetId: !Select [2, !Ref P]"),
        ];
        for (declaration, property) in cases {
            let need = need(declaration, property);
            assert!(matches!(&need.shape, Shape::Joined(separator, _) if separator == ","), "{need:?}");
            let (item, length) = item_of(&need);
            assert_eq!((item.names[0].as_str(), length), ("AWS::S3::Bucket.SubnetId", 3));
        }
    }
}
