//! The copy of a stack's templates that is deployed, and the edits that let it run in a cluster which lacks the team's account. Pure.

use std::collections::{BTreeMap, BTreeSet};

use drydock_cloudformation::{Template, dry, placeholder};
use drydock_kit::Scope;
use drydock_kit::resources::{entries, items, text};
use drydock_model::arn::partition;
use serde_json::{Value, json};

pub(super) const NESTED_STACK: &str = "AWS::CloudFormation::Stack";
/// The key of a stack's own template among those of its nested stacks.
pub(super) const ROOT: &str = "";
/// Replaces `AWS` in the type of a resource that is left out, so that the cluster deploys a placeholder.
pub(super) const LEFT_OUT: &str = "Omitted";
pub(super) const SERVERLESS: &str = "AWS::Serverless::";
const SAM: &str = "AWS::Serverless-2016-10-31";
const IMPORTS: &str = "DrydockImports";
const CONSTRAINTS: [&str; 6] = ["AllowedPattern", "AllowedValues", "MaxLength", "MaxValue", "MinLength", "MinValue"];
/// A shorter text is replaced only where it is a whole value, because it may be an ordinary word.
const UNIQUE_BYTES_MIN: usize = 12;

/// The templates as JSON, by their keys.
pub(super) type Roots = BTreeMap<String, Value>;

/// The name and the argument of an intrinsic function.
pub(super) fn function(value: &Value) -> Option<(&str, &Value)> {
    let (name, argument) = value.as_object().filter(|fields| fields.len() == 1)?.iter().next()?;
    (name == "Ref" || name.starts_with("Fn::")).then_some((name, argument))
}

/// Visits a value and all its parts, each before its own parts.
pub(super) fn each<'a>(value: &'a Value, visit: &mut dyn FnMut(&'a Value)) {
    visit(value);
    items(value).iter().chain(entries(value).map(|(_, field)| field)).for_each(|part| each(part, visit));
}

/// Visits a value and all its parts, each after its own parts.
pub(super) fn edit_each(value: &mut Value, edit: &mut dyn FnMut(&mut Value)) {
    match value {
        Value::Array(all) => all.iter_mut().for_each(|item| edit_each(item, edit)),
        Value::Object(fields) => fields.values_mut().for_each(|field| edit_each(field, edit)),
        _ => {}
    }
    edit(value);
}

fn remove(value: &mut Value, name: &str) -> Option<Value> {
    value.as_object_mut()?.remove(name)
}

/// A template that has no text.
pub(super) fn template_of(root: Value) -> Option<Template<'static>> {
    let mut template = Template::parse("Resources: {A: {Type: A}}").ok()?;
    template.root = root;
    Some(template)
}

pub(super) fn breaks_constraints(declaration: &Value, value: &str) -> bool {
    let mut fields = declaration.as_object().cloned().unwrap_or_default();
    fields.insert("Default".to_owned(), value.into());
    let template = template_of(json!({ "Parameters": { "P": fields } }));
    template.is_some_and(|template| !dry::open_parameters(&template, &BTreeMap::new()).is_empty())
}

/// Removes the constraints that an invented value breaks. They describe the team's real values.
pub(super) fn relax(root: &mut Value, name: &str, value: &str) {
    if let Some(declaration) = root.get_mut("Parameters").and_then(|all| all.get_mut(name)) {
        if breaks_constraints(declaration, value) {
            CONSTRAINTS.iter().for_each(|constraint| drop(remove(declaration, constraint)));
        }
        remove(root, "Rules");
    }
}

/// Replaces an id or an ARN wherever it isn't a part of a longer word.
pub(super) fn replaced(text: &str, old: &str, new: &str) -> String {
    if old.len() < UNIQUE_BYTES_MIN {
        return text.split(',').map(|item| if item.trim() == old { new } else { item }).collect::<Vec<_>>().join(",");
    }
    let (mut result, mut end) = (String::new(), 0);
    for (start, _) in text.match_indices(old) {
        let neighbours = [text[..start].chars().next_back(), text[start + old.len()..].chars().next()];
        if !neighbours.into_iter().flatten().any(|letter| letter.is_alphanumeric() || letter == '-') {
            result.extend([&text[end..start], new]);
            end = start + old.len();
        }
    }
    result + &text[end..]
}

/// Replaces a text in all templates and parameters. An ARN that a function puts together is recognized by its last part.
pub(super) fn replace(roots: &mut Roots, parameters: &mut BTreeMap<String, String>, old: &str, new: &str) {
    let last = |arn: &str| arn.rsplit(['/', ':']).next().unwrap_or_default().to_owned();
    let mut pairs = vec![(old.to_owned(), new.to_owned())];
    let has_id = last(old).len() >= UNIQUE_BYTES_MIN && last(old).contains(|letter: char| letter.is_ascii_digit());
    pairs.extend((old.starts_with("arn:") && has_id && !new.contains(&last(old))).then(|| (last(old), last(new))));
    // A template often writes only the account in full.
    let account = |arn: &str| arn.split(':').nth(4).filter(|id| id.len() == 12).map(|id| format!(":{id}:"));
    let resource = |arn: &str| Some(account(arn)? + arn.splitn(6, ':').nth(5)?);
    let ends = resource(old).zip(resource(new));
    let edit = |text: &mut String| {
        *text = replaced(text, old, new);
        if let Some((old, new)) = &ends
            && let Some(start) = text.strip_suffix(old.as_str()).filter(|start| start.contains("${"))
        {
            *text = format!("{start}{new}");
        }
        pairs.iter().skip(1).for_each(|(old, new)| *text = replaced(text, old, new));
    };
    parameters.values_mut().for_each(edit);
    edit_texts(roots, &edit);
}

/// Gives the ARNs that functions put together the region and the account of `new`, if they have the service, the region and the account
/// of `old`.
pub(super) fn relocate(roots: &mut Roots, scope: &Scope, old: &str, new: &str) {
    let start = |arn: &str| arn.split(':').take(5).collect::<Vec<_>>().join(":");
    let (old, new) = (start(old), start(new));
    let pseudo = [
        ("Partition", partition(&scope.region)),
        ("Region", scope.region.as_str()),
        ("AccountId", scope.account.as_str()),
    ];
    edit_texts(roots, &|text| {
        let plain =
            pseudo.iter().fold(text.clone(), |text, (name, value)| text.replace(&format!("${{AWS::{name}}}"), value));
        if plain.contains(&old) {
            *text = replaced(&plain, &old, &new);
        }
    });
}

pub(super) fn edit_texts(roots: &mut Roots, edit: &dyn Fn(&mut String)) {
    for root in roots.values_mut() {
        edit_each(root, &mut |value| {
            if let Value::String(text) = value {
                edit(text);
            }
        });
    }
}

/// Calls `edit` for each `Fn::ImportValue`, with a number that stays the same as long as the template does.
pub(super) fn edit_imports(root: &mut Value, edit: &mut dyn FnMut(usize, &mut Value)) {
    let mut count = 0;
    edit_each(root, &mut |value| {
        if function(value).is_some_and(|(name, _)| name == "Fn::ImportValue") {
            edit(count, value);
            count += 1;
        }
    });
}

/// Puts values in the place of imports. A stack of exports would do too, but an export that is in use can never change.
/// `names` are those that each import has, of which there are several in a loop or in a template that is nested twice.
pub(super) fn fill_imports(root: &mut Value, names: &BTreeMap<usize, BTreeMap<String, String>>) {
    let mut mapping = serde_json::Map::new();
    edit_imports(root, &mut |number, import| match names.get(&number) {
        Some(values) if values.len() == 1 => *import = values.values().map(String::as_str).collect::<String>().into(),
        Some(values) => {
            mapping.extend(values.iter().map(|(name, value)| (name.clone(), json!({ "Value": value }))));
            *import = json!({ "Fn::FindInMap": [IMPORTS, import["Fn::ImportValue"], "Value"] });
        }
        None => {}
    });
    if !mapping.is_empty() {
        root["Mappings"][IMPORTS] = mapping.into();
    }
}

/// Gives each list of subnets in a resource these subnets.
pub(super) fn set_subnets(resource: &mut Value, property: &str, subnets: &[String]) {
    edit_each(resource, &mut |value| {
        if let Some(list) = value.get_mut(property) {
            *list = json!(subnets);
        }
    });
}

/// Replaces the values that macros would give. [`Template::parse_without_macros`] has removed their other uses.
pub(super) fn fill_macros(root: &mut Value) {
    edit_each(root, &mut |value| {
        if function(value).is_some_and(|(name, _)| name == "Fn::Transform") {
            *value = placeholder::of(&value.to_string()).into();
        }
    });
    if root["Transform"] == json!([]) {
        remove(root, "Transform");
    }
    // The resources that a macro would add become placeholders.
    let mut named = BTreeSet::new();
    for section in ["Resources", "Outputs"] {
        each(&root[section], &mut |value| named.extend(references(value)));
    }
    named.retain(|name| root["Resources"].get(name).is_none() && root["Parameters"].get(name).is_none());
    let has_sam = root["Transform"].to_string().contains(SAM);
    let is_generated = |name: &str| {
        let mut sources = entries(&root["Resources"]).filter(|(_, one)| text(&one["Type"]).starts_with(SERVERLESS));
        has_sam && (name.starts_with("Serverless") || sources.any(|(id, _)| name.starts_with(id.as_str())))
    };
    named.retain(|name| {
        !name.is_empty() && name.chars().all(|letter| letter.is_ascii_alphanumeric()) && !is_generated(name)
    });
    if !entries(&root["Resources"]).any(|(id, _)| id.starts_with("Fn::ForEach::")) {
        for name in named {
            root["Resources"][name] = json!({ "Type": format!("{LEFT_OUT}::Macro::Resource") });
        }
    }
}

/// The parameters and resources that one function names, without those of the functions inside it.
pub(super) fn references(value: &Value) -> Vec<String> {
    let start = |name: &str| name.split('.').next().unwrap_or_default().trim().to_owned();
    match function(value) {
        Some(("Ref" | "Fn::GetAtt", argument)) => {
            argument.as_str().or(argument[0].as_str()).map(start).into_iter().collect()
        }
        Some(("Fn::Sub", argument)) => {
            let pattern = argument.as_str().or(argument[0].as_str()).unwrap_or_default();
            let names = pattern.split("${").skip(1).filter_map(|piece| Some(piece.split_once('}')?.0));
            names.filter(|name| argument[1].get(name).is_none()).map(start).collect()
        }
        _ => Vec::new(),
    }
}

/// Turns a resource into a placeholder. SAM's resources are first replaced with those that SAM generates.
pub(super) fn leave_out(root: &mut Value, id: &str, parameters: &BTreeMap<String, String>) {
    let type_name = text(&root["Resources"][id]["Type"]);
    if (type_name.is_empty() || type_name.starts_with(SERVERLESS))
        && let Some(expanded) = without_sam(root, parameters)
    {
        *root = expanded;
    }
    if let Some(Value::String(type_name)) = root.pointer_mut(&format!("/Resources/{id}/Type"))
        && !type_name.starts_with(LEFT_OUT)
    {
        *type_name = format!("{LEFT_OUT}::{}", type_name.trim_start_matches("AWS::"));
    }
}

fn without_sam(root: &Value, parameters: &BTreeMap<String, String>) -> Option<Value> {
    let mut draft = Some(root).filter(|root| root["Transform"].to_string().contains(SAM))?.clone();
    for (name, declaration) in draft.get_mut("Parameters").and_then(Value::as_object_mut).into_iter().flatten() {
        // SAM writes the values of parameters into the template, where a secret doesn't belong.
        match parameters.get(name).filter(|_| declaration.get("NoEcho").is_none()) {
            Some(value) => declaration["Default"] = value.as_str().into(),
            None => drop(remove(declaration, "Default")),
        }
    }
    let mut expanded = template_of(draft)?.preview().ok()?.root;
    let sources = entries(&root["Resources"]).filter(|(_, resource)| resource["Type"] == "AWS::Serverless::Function");
    if sources.into_iter().any(|(id, _)| expanded["Resources"].get(id).is_none()) {
        return None;
    }
    let fields = expanded.as_object_mut()?;
    fields.extend(root.get("Parameters").map(|declared| ("Parameters".to_owned(), declared.clone())));
    fields.remove("Globals");
    fields.remove("Transform");
    let others: Vec<Value> = items(&root["Transform"]).iter().filter(|name| *name != SAM).cloned().collect();
    fields.extend((!others.is_empty()).then(|| ("Transform".to_owned(), others.into())));
    Some(expanded)
}

#[cfg(test)]
mod tests {
    use drydock_cloudformation::to_json;

    use super::*;

    #[test]
    fn an_id_is_replaced_wherever_it_is_a_whole_word() {
        let certificate = |account: &str, id: &str| format!("arn:aws:acm:eu-west-1:{account}:certificate/{id}");
        let (old, new) = (certificate("111122223333", "0a1b2c3d-1111"), certificate("000000000000", "ffffffff-2222"));
        let cases = [
            ("vpc-11112222", "vpc-1", "a,vpc-11112222", "a,vpc-1".to_owned()),
            ("vpc-11112222", "vpc-1", "vpc-111122223", "vpc-111122223".to_owned()),
            ("main", "other", "main, maintenance", "other, maintenance".to_owned()),
            (&old, &new, &old, new.clone()),
            (&old, &new, "0a1b2c3d-1111", "ffffffff-2222".to_owned()),
            (&old, &new, &old.replace("eu-west-1", "${AWS::Region}"), new.replace("eu-west-1", "${AWS::Region}")),
        ];
        for (old, new, text, expected) in cases {
            let mut roots = Roots::from([(ROOT.to_owned(), json!([text]))]);
            let mut parameters = BTreeMap::from([("P".to_owned(), text.to_owned())]);
            replace(&mut roots, &mut parameters, old, new);
            assert_eq!((&roots[ROOT], &parameters["P"]), (&json!([expected]), &expected));
        }
    }

    #[test]
    fn a_composed_arn_moves_to_the_cluster() {
        let scope = Scope { region: "us-east-1".into(), account: "000000000000".into() };
        let other = "arn:aws:sqs:eu-west-1:${AWS::AccountId}:jobs";
        let texts = json!(["arn:${AWS::Partition}:ssm:eu-west-1:${AWS::AccountId}:parameter/${Env}", other]);
        let mut roots = Roots::from([(ROOT.to_owned(), texts)]);
        let arn = |region: &str| format!("arn:aws:ssm:{region}:000000000000:parameter/dev");
        relocate(&mut roots, &scope, &arn("eu-west-1"), &arn("us-east-1"));
        assert_eq!(roots[ROOT], json!(["arn:aws:ssm:us-east-1:000000000000:parameter/${Env}", other]));
    }

    #[test]
    fn an_import_with_several_names_reads_a_mapping() {
        let mut root = to_json("Outputs: [!ImportValue a, {'Fn::ImportValue': !Ref P}, !ImportValue real]").unwrap();
        let values = |names: &[&str]| names.iter().map(|name| ((*name).to_owned(), name.to_uppercase())).collect();
        fill_imports(&mut root, &BTreeMap::from([(0, values(&["a"])), (1, values(&["b", "c"]))]));
        let expected = "{Outputs: [A, !FindInMap [DrydockImports, !Ref P, Value], !ImportValue real], \
                        Mappings: {DrydockImports: {b: {Value: B}, c: {Value: C}}}}";
        assert_eq!(root, to_json(&format!("---\n{expected}")).unwrap());
    }

    #[test]
    fn a_resource_that_sam_generates_can_be_left_out() {
        let template = "Transform: AWS::Serverless-2016-10-31\nResources:\n  F:\n    Type: AWS::Serverless::Function\n    \
                        Properties: {InlineCode: x, Runtime: python3.12, Handler: a.b}";
        let mut root = to_json(template).unwrap();
        leave_out(&mut root, "F", &BTreeMap::new());
        let types = ["F", "FRole"].map(|id| text(&root["Resources"][id]["Type"]));
        assert_eq!(types, ["Omitted::Lambda::Function", "AWS::IAM::Role"]);
        assert!(root.get("Transform").is_none());
    }

    #[test]
    fn a_template_deploys_without_its_macros() {
        let template = "Transform: Team\nResources:\n  Q:\n    Type: AWS::SQS::Queue\n    Properties:\n      \
                        QueueName: {'Fn::Transform': {Name: Upper}}\n      KmsMasterKeyId: !Ref Added";
        let mut root = Template::parse_without_macros(template).unwrap().root;
        fill_macros(&mut root);
        assert_eq!(Template::parse(&root.to_string()).unwrap().validate().unwrap(), [""; 0]);
    }
}
