//! What a check can't see in a deployed stack: the files of its resources, and which of them rest on guessed parameters. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use drydock_check::offline::is_modifier;
use drydock_check::respects_of_property;
use drydock_cloudformation::Outline;
use drydock_kit::resources::{entries, items, text};
use drydock_proto::control::{DeclaredResource, Doubt, DoubtfulResource, Respect};
use serde_json::Value;

use super::copy::{self, NESTED_STACK, ROOT, function};
use super::supply::Supplied;
use super::survey::Instance;
use crate::Site;
use crate::templates::source::Wanted;

/// A resource in the cluster.
#[derive(Debug)]
pub(super) struct Created {
    /// The logical ids that lead to its stack.
    pub(super) path: Vec<String>,
    pub(super) stack: String,
    pub(super) logical_id: String,
    pub(super) type_name: String,
    pub(super) id: String,
}

/// Names in a template, each with the guessed parameter of the outermost stack that it rests on.
type Guesses = BTreeMap<String, String>;

/// Guessed parameters, each with a respect that it concerns.
type Reasons = BTreeSet<(String, Respect)>;

/// The path that stands for a whole resource.
const WHOLE: &[&str] = &[];

/// The guesses of one template.
struct Resting<'a> {
    root: &'a Value,
    parameters: &'a Guesses,
    conditions: Guesses,
}

impl<'a> Resting<'a> {
    fn new(root: &'a Value, parameters: &'a Guesses) -> Self {
        let mut resting = Self { root, parameters, conditions: Guesses::new() };
        loop {
            let conditions = entries(&root["Conditions"]);
            let found: Guesses =
                conditions.filter_map(|(name, value)| Some((name.clone(), resting.mentioned(value)?))).collect();
            if found.len() == resting.conditions.len() {
                return resting;
            }
            resting.conditions = found;
        }
    }

    /// Any guess in a value.
    fn mentioned(&self, value: &Value) -> Option<String> {
        let mut found = None;
        copy::each(value, &mut |part| {
            let condition = part["Condition"].as_str().or(part["Fn::If"][0].as_str());
            let parameter = copy::references(part).iter().find_map(|name| self.parameters.get(name));
            found = found.or(parameter).or(condition.and_then(|name| self.conditions.get(name)));
        });
        found.cloned()
    }

    /// A guess that decides a value. One that only becomes a name, or a part of one, decides nothing.
    fn deciding(&self, value: &Value) -> Option<String> {
        let mut found = None;
        each_function(value, &mut Vec::new(), &mut |path, call| {
            found = found.take().or_else(|| self.deciding_call(path, call));
        });
        found
    }

    fn deciding_call(&self, path: &[&str], call: &Value) -> Option<String> {
        let is_label = |name: &&str| {
            ["Tags", "Environment", "Family", "Image", "Value"].contains(name)
                || name.ends_with("Name")
                || name.ends_with("Description")
        };
        match function(call)? {
            _ if path.iter().any(is_label) => None,
            ("Ref" | "Fn::FindInMap", _) => self.mentioned(call),
            ("Fn::If", arguments) => self.conditions.get(&text(&arguments[0])).cloned(),
            _ => {
                let mut found = None;
                copy::each(call, &mut |part| {
                    if let Some(("Fn::FindInMap" | "Fn::If", _)) = function(part) {
                        found = found.take().or_else(|| self.deciding(part));
                    }
                });
                found
            }
        }
    }

    fn existence(&self, id: &str) -> Option<String> {
        self.conditions.get(&text(&self.root["Resources"][id]["Condition"])).cloned()
    }

    /// `earlier` has the reasons of the resources that this one can refer to.
    fn resource(&self, id: &str, earlier: &BTreeMap<&str, Reasons>) -> Reasons {
        let resource = &self.root["Resources"][id];
        let type_name = text(&resource["Type"]);
        let mut all = reasons(self.existence(id), respects_of_property(&type_name, WHOLE));
        if type_name == NESTED_STACK {
            return all;
        }
        each_function(&resource["Properties"], &mut Vec::new(), &mut |path, call| {
            let respects = respects_of_property(&type_name, path);
            all.extend(reasons(self.deciding_call(path, call), respects));
            // A service needs what its task definition needs. A finding about a role is weighed by the role's own doubts.
            let named = copy::references(call).into_iter();
            let named = named.filter(|name| self.root["Resources"][name]["Type"] != "AWS::IAM::Role");
            let inherited = named.filter_map(|name| earlier.get(name.as_str())).flatten();
            all.extend(inherited.filter(|(_, one)| *one != Respect::Configuration && respects.contains(one)).cloned());
        });
        all
    }
}

fn reasons(guess: Option<String>, respects: &[Respect]) -> Reasons {
    guess.into_iter().flat_map(|name| respects.iter().map(move |respect| (name.clone(), *respect))).collect()
}

/// Visits the outermost functions, and those in the branches of `Fn::If`, each with the names of the properties that lead to it.
fn each_function<'a>(value: &'a Value, path: &mut Vec<&'a str>, visit: &mut dyn FnMut(&[&str], &Value)) {
    if let Some((name, arguments)) = function(value) {
        visit(path, value);
        if name == "Fn::If" {
            each_function(arguments, path, visit);
        }
        return;
    }
    items(value).iter().for_each(|item| each_function(item, path, visit));
    for (name, field) in entries(value) {
        path.push(name);
        each_function(field, path, visit);
        path.pop();
    }
}

/// The reasons for which resources may differ on AWS, by the logical ids that lead to each resource, and by the kind of doubt.
fn doubts(copy: &Supplied) -> BTreeMap<(Vec<String>, Doubt), Reasons> {
    let mut given: BTreeMap<Vec<String>, Guesses> =
        BTreeMap::from([(Vec::new(), copy.guessed.iter().map(|name| (name.clone(), name.clone())).collect())]);
    let mut all = BTreeMap::<(Vec<String>, Doubt), Reasons>::new();
    for instance in &copy.survey.instances {
        let parameters: Guesses = given.remove(&instance.path).unwrap_or_default();
        let resting = Resting::new(&copy.roots[&instance.key], &parameters);
        let of_stack = all.get(&(instance.path.clone(), Doubt::Guessed)).cloned().unwrap_or_default();
        let path_of = |id: &str| [&instance.path[..], &[id.to_owned()]].concat();
        let mut guessed = BTreeMap::new();
        for resource in &instance.resources {
            if resource.type_name == NESTED_STACK {
                let passed = entries(&resting.root["Resources"][&resource.origin]["Properties"]["Parameters"]);
                let passed = passed.filter_map(|(name, value)| Some((name.clone(), resting.deciding(value)?)));
                given.insert(path_of(&resource.id), passed.collect());
            }
            let own = &resting.resource(&resource.origin, &guessed) | &resting.resource(&resource.id, &guessed);
            all.insert((path_of(&resource.id), Doubt::Guessed), &own | &of_stack);
            guessed.insert(resource.id.as_str(), own);
        }
        // A rule or a policy changes the resources that it names, and matters even if a guess has left it out.
        for (id, declared) in entries(&resting.root["Resources"]).filter(|(_, one)| is_modifier(&text(&one["Type"]))) {
            let reasons = resting.resource(id, &BTreeMap::new());
            copy::each(&declared["Properties"], &mut |part| {
                for target in copy::references(part).iter().filter(|name| guessed.contains_key(name.as_str())) {
                    all.entry((path_of(target), Doubt::Incomplete)).or_default().extend(reasons.iter().cloned());
                }
            });
        }
    }
    all.retain(|_, reasons| !reasons.is_empty());
    all
}

/// Adds the facts of one stack.
pub(super) fn add(created: &[Created], wanted: &Wanted, copy: &Supplied, site: &Site) {
    let mut facts = site.facts.borrow_mut();
    let doubts = doubts(copy);
    for instance in &copy.survey.instances {
        let file = TemplateFile::new(wanted, instance, site);
        for one in created.iter().filter(|one| one.path == instance.path) {
            for doubt in [Doubt::Guessed, Doubt::Incomplete] {
                let path = [&one.path[..], std::slice::from_ref(&one.logical_id)].concat();
                facts.doubts.extend(doubts.get(&(path, doubt)).into_iter().flatten().map(|(name, respect)| {
                    DoubtfulResource {
                        ids: vec![one.id.clone()],
                        doubt: doubt.into(),
                        source: format!("the parameter {name}"),
                        respects: vec![(*respect).into()],
                    }
                }));
            }
            if wanted.invented_role.as_ref() == Some(&one.logical_id) {
                facts.doubts.push(DoubtfulResource {
                    ids: vec![one.id.clone()],
                    doubt: Doubt::Incomplete.into(),
                    source: "the permissions of the application, which Compose files don't have".to_owned(),
                    respects: vec![Respect::Permissions.into()],
                });
            }
            facts.declarations.extend(file.declaration(&one.logical_id).map(|declaration| DeclaredResource {
                ids: vec![one.id.clone()],
                stack: one.stack.clone(),
                ..declaration
            }));
        }
    }
}

/// The template of one of the survey's instances.
pub(super) struct TemplateFile<'a> {
    wanted: &'a Wanted,
    instance: &'a Instance,
    site: &'a Site,
    lines: BTreeMap<String, usize>,
}

impl<'a> TemplateFile<'a> {
    pub(super) fn new(wanted: &'a Wanted, instance: &'a Instance, site: &'a Site) -> Self {
        let body = if instance.key == ROOT { &wanted.body } else { &wanted.files[&instance.key] };
        Self { wanted, instance, site, lines: Outline { body: body.clone(), ..Outline::default() }.lines() }
    }

    /// A resource's place in the project's folder. Generated files, such as the CDK's output, aren't named.
    pub(super) fn declaration(&self, logical_id: &str) -> Option<DeclaredResource> {
        let planned = self.instance.resources.iter().find(|resource| resource.id == logical_id);
        let origin = planned.map_or(logical_id, |resource| &resource.origin);
        let declaration = self.wanted.converted_from(origin).or_else(|| {
            let file = self.wanted.path_of(&self.instance.key).to_owned();
            let line = self.lines.get(origin).and_then(|line| u32::try_from(*line).ok()).unwrap_or(0);
            let is_users = !Path::new(&file).starts_with(&self.site.state_folder);
            is_users.then(|| DeclaredResource { file, line, ..DeclaredResource::default() })
        })?;
        let file = Path::new(&declaration.file);
        let file = file.strip_prefix(&self.site.project_folder).unwrap_or(file).display().to_string();
        Some(DeclaredResource { address: logical_id.to_owned(), file, ..declaration })
    }
}

#[cfg(test)]
mod tests {
    use drydock_kit::Scope;

    use super::super::survey::Known;
    use super::super::survey::tests::surveyed;
    use super::*;

    #[test]
    fn conditions_mappings_and_settings_rest_on_a_guess_but_names_do_not() {
        let parent = "
Parameters: {Env: {Type: String, Default: dev}, Delay: {Type: Number, Default: 1}}
Mappings: {M: {dev: {a: 1}}}
Conditions: {Dev: !Equals [!Ref Env, dev], Both: !And [!Condition Dev, !Condition Dev]}
Resources:
  Named: {Type: AWS::SQS::Queue, Properties: {QueueName: !Ref Env, KmsMasterKeyId: !Sub 'alias/${Env}'}}
  Conditional: {Type: AWS::SQS::Queue, Condition: Both}
  Mapped: {Type: AWS::SQS::Queue, Properties: {DelaySeconds: !FindInMap [M, !Ref Env, a]}}
  Direct: {Type: AWS::SQS::Queue, Properties: {DelaySeconds: !Ref Delay}}
  Child: {Type: AWS::CloudFormation::Stack, Properties: {TemplateURL: child.yaml, Parameters: {Stage: !Ref Env}}}";
        let child = "
Parameters: {Stage: {Type: String}}
Conditions: {Big: !Equals [!Ref Stage, prod]}
Resources:
  Plain: {Type: AWS::SQS::Queue}
  Chosen: {Type: AWS::SQS::Queue, Properties: {DelaySeconds: !If [Big, 1, 2]}}";
        let found = described(&[(ROOT, parent), ("child.yaml", child)]);
        let names: Vec<&str> = found.iter().filter_map(|line| line.split(" Guessed").next()).collect();
        assert_eq!(names, ["Child/Chosen", "Conditional", "Direct", "Mapped"]);
    }

    #[test]
    fn a_guess_casts_doubt_only_on_the_respects_of_its_property() {
        let template = "
Parameters: {Env: {Type: String, Default: dev}, Delay: {Type: Number, Default: 1}}
Conditions: {Prod: !Equals [!Ref Env, prod]}
Resources:
  Sized: {Type: AWS::ECS::TaskDefinition, Properties: {Memory: !If [Prod, 1024, 512]}}
  Ported: {Type: AWS::ECS::TaskDefinition, Properties: {ContainerDefinitions: [{PortMappings: [{ContainerPort: !Ref Delay}]}]}}
  Web: {Type: AWS::ECS::Service, Properties: {TaskDefinition: !Ref Ported}}
  Worker: {Type: AWS::ECS::Service, Properties: {TaskDefinition: !Ref Sized}}
  Group: {Type: AWS::EC2::SecurityGroup}
  Rule: {Type: AWS::EC2::SecurityGroupIngress, Condition: Prod, Properties: {GroupId: !Ref Group}}";
        let expected = [
            "Group Incomplete: Env Configuration, Env Network",
            "Ported Guessed: Delay Configuration, Delay Network",
            "Sized Guessed: Env Configuration",
            "Web Guessed: Delay Network",
        ];
        assert_eq!(described(&[(ROOT, template)]), expected);
    }

    /// The doubts if `Env` and `Delay` are guessed.
    fn described(templates: &[(&str, &str)]) -> Vec<String> {
        let (roots, survey) = surveyed(templates, &Known::default());
        let scope = Scope { region: "us-east-1".into(), account: "000000000000".into() };
        let copy =
            Supplied { roots, scope, survey, invented: [].into(), guessed: ["Env".into(), "Delay".into()].into() };
        let line = |((path, doubt), reasons): ((Vec<String>, Doubt), Reasons)| {
            let reasons: Vec<String> = reasons.iter().map(|(name, respect)| format!("{name} {respect:?}")).collect();
            format!("{} {doubt:?}: {}", path.join("/"), reasons.join(", "))
        };
        doubts(&copy).into_iter().map(line).collect()
    }
}
