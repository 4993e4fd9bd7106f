//! Evaluates a stack and its nested stacks with the values that are known so far, and lists what they expect of their account. Pure.

use std::collections::{BTreeMap, BTreeSet};

use drydock_cloudformation::proto::state::PlannedResource;
use drydock_cloudformation::{Keys, Outline, Unknowns, dry, placeholder};
use drydock_kit::authorization::Arn;
use drydock_kit::resources::{entries, items, text};
use drydock_kit::{MockKeyring, Origin, Premise, Query, Scope, State};
use drydock_stand_ins::Kind;
use serde_json::{Value, json};

use super::copy::{self, NESTED_STACK, ROOT, Roots, each, function};
use super::needs::{self, Input, Usage, Walker};

/// Stacks can be nested this deep, as in the cluster.
const DEPTH_MAX: usize = 5;
/// Further nested stacks aren't looked at.
const STACKS_MAX: usize = 200;
/// Properties that only mention other resources. The cluster accepts any id in them.
const MENTIONS: [&str; 14] = [
    "AlarmDescription",
    "Command",
    "Definition",
    "Description",
    "Dimensions",
    "DockerLabels",
    "Environment",
    "EventPattern",
    "Policies",
    "ServiceToken",
    "Statement",
    "Tags",
    "Value",
    "ValueFrom",
];
/// The properties that name an existing resource without an id.
const NAMING: [(&str, Kind); 9] = [
    ("CacheSubnetGroupName", Kind::CacheSubnetGroup),
    ("Cluster", Kind::Cluster),
    ("DBSubnetGroupName", Kind::DbSubnetGroup),
    ("HostedZoneId", Kind::HostedZone),
    ("HostedZoneName", Kind::HostedZone),
    ("LogGroupName", Kind::LogGroup),
    ("RoleName", Kind::Role),
    ("Roles", Kind::Role),
    ("SecretId", Kind::Secret),
];

/// The types that can have stand-ins, each with the service in its ARNs and the property with its name.
const NAMED: [(&str, &str, &str); 16] = [
    ("AWS::DynamoDB::Table", "dynamodb", "TableName"),
    ("AWS::ECR::Repository", "ecr", "RepositoryName"),
    ("AWS::ECS::Cluster", "ecs", "ClusterName"),
    ("AWS::ElastiCache::SubnetGroup", "elasticache", "CacheSubnetGroupName"),
    ("AWS::Events::EventBus", "events", "Name"),
    ("AWS::IAM::ManagedPolicy", "iam", "ManagedPolicyName"),
    ("AWS::IAM::Role", "iam", "RoleName"),
    ("AWS::KMS::Alias", "kms", "AliasName"),
    ("AWS::Logs::LogGroup", "logs", "LogGroupName"),
    ("AWS::RDS::DBSubnetGroup", "rds", "DBSubnetGroupName"),
    ("AWS::Route53::HostedZone", "route53", "Name"),
    ("AWS::S3::Bucket", "s3", "BucketName"),
    ("AWS::SNS::Topic", "sns", "TopicName"),
    ("AWS::SQS::Queue", "sqs", "QueueName"),
    ("AWS::SSM::Parameter", "ssm", "Name"),
    ("AWS::SecretsManager::Secret", "secretsmanager", "Name"),
];

/// The values from outside the stack.
#[derive(Debug, Default)]
pub(super) struct Known {
    pub(super) exports: BTreeMap<String, String>,
    /// The values in the Parameter Store.
    pub(super) stored: BTreeMap<String, String>,
}

impl Unknowns for Known {
    fn parameter(&self, name: &str) -> String {
        match self.stored.get(name) {
            _ if is_own(name) => own(),
            Some(value) => value.clone(),
            None => format!("{{{{resolve:ssm:{name}}}}}"),
        }
    }

    fn secret(&self, _: &str, _: bool) -> Option<String> {
        Some(own())
    }
}

/// Stands for every value that only the deployment will know, such as the id of one of its resources.
pub(super) fn own() -> String {
    placeholder::of("a value of the stack")
}

pub(super) fn is_own(text: &str) -> bool {
    placeholder::source(&own()).is_some_and(|digits| text.contains(digits))
}

/// A resource that a stack will create.
#[derive(Debug)]
pub(super) struct Resource {
    pub(super) id: String,
    /// The logical id in the template, which differs if SAM has generated the resource.
    pub(super) origin: String,
    pub(super) type_name: String,
    pub(super) properties: Value,
    pub(super) references: BTreeSet<String>,
}

/// The stack itself, or a nested stack.
#[derive(Debug, Default)]
pub(super) struct Instance {
    /// The logical ids that lead to it.
    pub(super) path: Vec<String>,
    /// The key of its template.
    pub(super) key: String,
    /// With their defaults.
    pub(super) parameters: BTreeMap<String, String>,
    pub(super) resources: Vec<Resource>,
    /// A mapping lacks the account, the region or the stack's name.
    pub(super) lacks_scope: bool,
}

#[derive(Debug, Default)]
pub(super) struct Survey {
    /// Each comes before its nested stacks.
    pub(super) instances: Vec<Instance>,
    /// The unknown values of the Parameter Store that parameters stand for.
    pub(super) typed: BTreeMap<String, Usage>,
    /// The unknown exports.
    pub(super) imports: BTreeMap<String, Usage>,
    /// The names that each import has, by its template's key and its number.
    pub(super) import_names: BTreeMap<(String, usize), BTreeSet<String>>,
    /// The dynamic references to parameters, without their service.
    pub(super) stored: BTreeMap<String, Usage>,
    /// The dynamic references to secrets: the id, and then the key, which may be empty.
    pub(super) secrets: BTreeMap<String, BTreeMap<String, Usage>>,
    /// Texts that may name an existing resource.
    pub(super) literals: BTreeMap<String, Option<Kind>>,
    /// The names of the stack's own resources, each after its service.
    own_names: BTreeSet<(&'static str, String)>,
    own_exports: BTreeSet<String>,
}

impl Survey {
    /// Whether a name or an ARN stands for a resource of the stack. `service` is the one of a name.
    pub(super) fn creates(&self, service: &str, text: &str) -> bool {
        let parts: Vec<&str> = text.splitn(6, ':').collect();
        let (service, resource) = match parts[..] {
            ["arn", _, service, _, _, resource] => (service, resource),
            _ => (service, text),
        };
        let is_named = |name: &str| {
            let name = name.trim_matches(['/', '.']);
            resource.match_indices(name).any(|(start, _)| {
                let (before, after) = (&resource[..start], resource[start + name.len()..].trim_end_matches('.'));
                let is_start = before.is_empty() || before == "/" || (resource != text && before.ends_with([':', '/']));
                is_start && (after.is_empty() || after.starts_with(':') || (service == "s3" && after.starts_with('/')))
            })
        };
        let mut names = self.own_names.iter().filter(|(own, _)| *own == service);
        is_own(text) || names.any(|(_, name)| is_named(name))
    }

    pub(super) fn resources(&self) -> impl Iterator<Item = (&Instance, &Resource)> {
        self.instances.iter().flat_map(|instance| instance.resources.iter().map(move |resource| (instance, resource)))
    }
}

/// The key of a nested stack's template, which the cluster finds in the same way.
pub(super) fn nested_key<'a>(roots: &'a Roots, properties: &Value) -> Option<&'a String> {
    let url = crate::templates::uploaded::sketch(&properties["TemplateURL"], &BTreeMap::new());
    let found = roots.get_key_value(&url).or_else(|| roots.get_key_value(url.rsplit('/').next()?));
    found.map(|(key, _)| key).filter(|key| *key != ROOT)
}

/// What each template does with its parameters.
pub(super) struct Usages<'a> {
    roots: &'a Roots,
    done: BTreeMap<String, BTreeMap<String, Usage>>,
}

impl<'a> Usages<'a> {
    pub(super) const fn new(roots: &'a Roots) -> Self {
        Self { roots, done: BTreeMap::new() }
    }

    /// The use of the value that each parameter stands for.
    pub(super) fn of(&mut self, key: &str) -> BTreeMap<String, Usage> {
        let roots = self.roots;
        if let (false, Some(root)) = (self.done.contains_key(key), roots.get(key)) {
            // A template may nest itself.
            self.done.insert(key.to_owned(), BTreeMap::new());
            let mut all = needs::of_parameters(root, &mut |properties| self.of_nested(properties));
            for (name, usage) in &mut all {
                *usage = needs::of_declaration(name, &root["Parameters"][name], usage);
            }
            self.done.insert(key.to_owned(), all);
        }
        self.done.get(key).cloned().unwrap_or_default()
    }

    /// The use of the values that a nested stack is given.
    fn of_nested(&mut self, properties: &Value) -> BTreeMap<String, Usage> {
        let roots = self.roots;
        let given = entries(&properties["Parameters"]).map(|(name, _)| (name.clone(), Usage::default()));
        let mut all: BTreeMap<String, Usage> = given.collect();
        if let Some(key) = nested_key(roots, properties) {
            all.extend(
                self.of(key).into_iter().filter(|(name, _)| !needs::is_from_store(&roots[key]["Parameters"][name])),
            );
        }
        all
    }
}

struct Surveyor<'a> {
    roots: &'a Roots,
    usages: Usages<'a>,
    scope: &'a Scope,
    query: Query<'a>,
    keys: Keys<'a>,
    known: &'a Known,
    survey: Survey,
}

pub(super) fn survey(
    roots: &Roots,
    name: &str,
    parameters: &BTreeMap<String, String>,
    scope: &Scope,
    known: &Known,
) -> Survey {
    let state = State::default().with_services(&drydock_services::ALL);
    let query = Query::at(&state, scope, 0);
    let keys = Keys::new(query, &MockKeyring(0)).dry(known);
    let mut surveyor =
        Surveyor { roots, usages: Usages::new(roots), scope, query, keys, known, survey: Survey::default() };
    surveyor.stack(Vec::new(), ROOT, name, parameters);
    let mut survey = surveyor.survey;
    let exports = std::mem::take(&mut survey.own_exports);
    survey.imports.retain(|name, _| !exports.contains(name) && !is_own(name));
    let (mut stored, mut secrets, mut literals) =
        (survey.stored.clone(), survey.secrets.clone(), survey.literals.clone());
    stored.retain(|name, _| !survey.creates("ssm", name));
    secrets.retain(|id, _| !survey.creates("secretsmanager", id));
    literals.retain(|text, kind| !survey.creates(kind.map_or("", service_of), text));
    Survey { stored, secrets, literals, ..survey }
}

const fn service_of(kind: Kind) -> &'static str {
    match kind {
        Kind::CacheSubnetGroup => "elasticache",
        Kind::Cluster => "ecs",
        Kind::DbSubnetGroup => "rds",
        Kind::HostedZone => "route53",
        Kind::LogGroup => "logs",
        Kind::Role => "iam",
        _ => "secretsmanager",
    }
}

impl Surveyor<'_> {
    /// Returns the stack's outputs.
    fn stack(
        &mut self,
        path: Vec<String>,
        key: &str,
        name: &str,
        given: &BTreeMap<String, String>,
    ) -> BTreeMap<String, Value> {
        let roots = self.roots;
        let mut instance = Instance { path, key: key.to_owned(), ..Instance::default() };
        let mut root = roots[key].clone();
        let usages = self.usages.of(key);
        for (name, declaration) in root.get_mut("Parameters").and_then(Value::as_object_mut).into_iter().flatten() {
            declaration.as_object_mut().map(|fields| fields.remove("NoEcho"));
            let Some(value) = given.get(name).cloned().or_else(|| declaration.get("Default").map(text)) else {
                continue;
            };
            // The cluster answers for the CDK's bootstrap itself.
            let is_answered =
                self.known.stored.contains_key(&value) || is_own(&value) || value.starts_with("/cdk-bootstrap/");
            if needs::is_from_store(declaration) && !is_answered {
                self.survey
                    .typed
                    .entry(value.clone())
                    .or_default()
                    .merge(&usages.get(name).cloned().unwrap_or_default());
            }
            instance.parameters.insert(name.clone(), value);
        }
        // The compiler evaluates the name of each import, and the number tells afterwards where it was.
        copy::edit_imports(&mut root, &mut |number, import| {
            import["Fn::ImportValue"] = json!({ "Fn::Join": ["", [format!("{number} "), import["Fn::ImportValue"]]] });
        });
        let Some(mut template) = copy::template_of(root) else { return BTreeMap::new() };
        let id = format!("arn:aws:cloudformation:{}:{}:stack/{name}/{}", self.scope.region, self.scope.account, own());
        // The cluster reports any other mistake, in CloudFormation's words.
        let plan =
            dry::plan(&mut template, self.query, &self.keys, &id, &instance.parameters).unwrap_or_else(|mistake| {
                dry::Plan {
                    gaps: dry::Gaps { mistakes: vec![mistake], ..dry::Gaps::default() },
                    ..dry::Plan::default()
                }
            });
        instance.lacks_scope = plan.gaps.mistakes.iter().any(|mistake| mistake.origin == Origin::Given(Premise::Scope));
        let origins = Outline::new(name, &id, &template, Vec::new()).origins;
        let (position, path) = (self.survey.instances.len(), instance.path.clone());
        self.survey.instances.push(instance);

        let mut attributes = BTreeMap::new();
        for planned in &plan.resources {
            let properties = self.resource(key, planned, &attributes);
            let id = planned.logical_id.clone();
            if let Some(nested) = nested_key(roots, &properties).filter(|_| planned.r#type == NESTED_STACK)
                && path.len() < DEPTH_MAX
                && self.survey.instances.len() < STACKS_MAX
            {
                let given =
                    entries(&properties["Parameters"]).map(|(name, value)| (name.clone(), text(value))).collect();
                let outputs = self.stack([&path[..], std::slice::from_ref(&id)].concat(), nested, &own(), &given);
                attributes.extend(outputs.into_iter().map(|(name, value)| (format!("{id}.Outputs.{name}"), value)));
            }
            let (origin, references) = (origins.get(&id).unwrap_or(&id).clone(), planned.references());
            let resource = Resource { id, origin, type_name: planned.r#type.clone(), properties, references };
            self.survey.instances[position].resources.push(resource);
        }
        let outputs = Value::Object(plan.outputs);
        self.note_imports(key, |walker| walker.walk(&outputs, &Usage::default()));
        let outputs = entries(&outputs).map(|(name, output)| (name.clone(), self.evaluate(output, &attributes)));
        let outputs: Vec<(String, Value)> = outputs.collect();
        self.survey
            .own_exports
            .extend(outputs.iter().filter_map(|(_, one)| Some(one["Export"]["Name"].as_str()?.to_owned())));
        outputs.into_iter().map(|(name, output)| (name, output["Value"].clone())).collect()
    }

    /// Notes what a resource expects, and returns its properties.
    fn resource(&mut self, key: &str, planned: &PlannedResource, attributes: &BTreeMap<String, Value>) -> Value {
        let declared: Value = serde_json::from_str(&planned.properties).unwrap_or_default();
        let type_name = planned.r#type.as_str();
        let nested = (type_name == NESTED_STACK).then(|| self.usages.of_nested(&declared));
        let walk = |walker: &mut Walker<'_>, properties: &Value| match &nested {
            Some(usages) => usages.iter().for_each(|(name, usage)| walker.walk(&properties["Parameters"][name], usage)),
            None => walker.properties(type_name, properties, true),
        };
        self.note_imports(key, |walker| walk(walker, &declared));
        let properties = self.evaluate(&declared, attributes);
        let survey = &mut self.survey;
        let mut visit = |input: Input<'_>, usage: &Usage| {
            if let Input::Text(text) = input {
                survey.note_references(text, usage);
            }
        };
        walk(&mut Walker { mappings: &Value::Null, visit: &mut visit }, &properties);

        if let Some((_, service, property)) = NAMED.iter().find(|(named, ..)| *named == type_name) {
            let name = properties[property].as_str().filter(|name| !name.trim_matches(['/', '.']).is_empty());
            self.survey.own_names.extend(name.map(|name| (*service, name.to_owned())));
        }
        // A placeholder accepts anything, and a nested stack has resources of its own.
        if nested.is_none() && dry::resource_type(&drydock_services::ALL, type_name).is_some() {
            self.survey.note_literals("", &properties);
            each(&properties, &mut |part| {
                let arn = part["ValueFrom"].as_str().and_then(|from| out_of_reach(from, self.scope));
                self.survey.literals.extend(arn.map(|arn| (arn, None)));
            });
        }
        properties
    }

    fn note_imports(&mut self, key: &str, walk: impl FnOnce(&mut Walker<'_>)) {
        let (survey, known) = (&mut self.survey, self.known);
        let mut visit = |input: Input<'_>, usage: &Usage| {
            if let Input::Import(argument) = input
                && let Some((number, name)) = numbered(argument)
            {
                survey.import_names.entry((key.to_owned(), number)).or_default().insert(name.to_owned());
                if !known.exports.contains_key(name) {
                    survey.imports.entry(name.to_owned()).or_default().merge(usage);
                }
            }
        };
        walk(&mut Walker { mappings: &Value::Null, visit: &mut visit });
    }

    /// Evaluates each field of a structure.
    fn evaluate(&self, fields: &Value, attributes: &BTreeMap<String, Value>) -> Value {
        let look_up = |function: &str, argument: &Value| {
            let found = match function {
                "Fn::ImportValue" => {
                    numbered(argument).and_then(|(_, name)| Some(self.known.exports.get(name)?.as_str().into()))
                }
                _ => attributes.get(&format!("{}.{}", text(&argument[0]), text(&argument[1]))).cloned(),
            };
            found.unwrap_or_else(|| own().into())
        };
        let evaluate = |value: &Value| dry::evaluate(value, &self.keys, &look_up).unwrap_or_else(|_| own().into());
        Value::Object(entries(fields).map(|(name, value)| (name.clone(), evaluate(value))).collect())
    }
}

/// The ARN in a `ValueFrom`, if tasks can't read it here. They find the secrets of the cluster's account, and the parameters of their region.
fn out_of_reach(value_from: &str, scope: &Scope) -> Option<String> {
    let arn = Arn::parse(value_from).filter(|_| !value_from.contains("{{"))?;
    let fields = match arn.service {
        "secretsmanager" if arn.account != scope.account => 7,
        "ssm" if !scope.contains(&arn) => 6,
        _ => return None,
    };
    Some(value_from.split(':').take(fields).collect::<Vec<_>>().join(":"))
}

fn numbered(argument: &Value) -> Option<(usize, &str)> {
    let (number, name) = argument.as_str()?.split_once(' ')?;
    Some((number.parse().ok()?, name))
}

impl Survey {
    fn note_references(&mut self, text: &str, usage: &Usage) {
        for (reference, rest) in text.split("{{resolve:").skip(1).filter_map(|piece| piece.split_once("}}")) {
            let is_whole = rest.is_empty() && text.rfind("{{resolve:") == Some(0);
            let known = match reference.split_once(':') {
                Some(("ssm" | "ssm-secure", name)) => self.stored.entry(name.to_owned()).or_default(),
                Some(("secretsmanager", rest)) => {
                    let parts: Vec<&str> = rest.split(':').collect();
                    let (id, rest) = parts.split_at(if parts[0] == "arn" { parts.len().min(7) } else { 1 });
                    let key = rest.get(1).copied().unwrap_or_default();
                    self.secrets.entry(id.join(":")).or_default().entry(key.to_owned()).or_default()
                }
                _ => continue,
            };
            if is_whole {
                known.merge(usage);
            }
        }
    }

    fn note_literals(&mut self, property: &str, value: &Value) {
        // An alias names the zone of its target, which is AWS's own.
        if MENTIONS.contains(&property) || property == "AliasTarget" {
            return;
        }
        if let Some(text) = value.as_str().filter(|text| !text.is_empty() && !text.contains("{{")) {
            let kind = NAMING.iter().find(|(name, _)| *name == property).map(|(_, kind)| *kind);
            if kind.is_some() || Kind::of_literal(text).is_some() {
                let known = self.literals.entry(text.to_owned()).or_default();
                *known = known.or(kind);
            }
        }
        items(value).iter().for_each(|item| self.note_literals(property, item));
        entries(value).for_each(|(name, field)| self.note_literals(name, field));
    }
}

/// A sentence for each mapping that is read with the account or the region, and has no such key.
pub(super) fn missing_keys(root: &Value, scope: &Scope) -> BTreeSet<String> {
    let pseudo = [("AWS::AccountId", "account", &scope.account), ("AWS::Region", "region", &scope.region)];
    let mut sentences = BTreeSet::new();
    each(root, &mut |value| {
        let Some(("Fn::FindInMap", Value::Array(arguments))) = function(value) else { return };
        let [Value::String(map), first, second] = &arguments[..] else { return };
        let rows = &root["Mappings"][map];
        let columns = rows.get(text(first)).or_else(|| Some(entries(rows).next()?.1)).unwrap_or(&Value::Null);
        for (key, level) in [(first, rows), (second, columns)] {
            for (_, field, own) in
                pseudo.iter().filter(|(name, _, own)| copy::references(key) == [*name] && level.get(own).is_none())
            {
                let keys: Vec<&str> = entries(level).map(|(key, _)| key.as_str()).collect();
                sentences.insert(format!(
                    "The mapping {map} lacks the {field} {own}. Set `{field}:` in drydock.yaml to one of its keys: {}.",
                    keys.join(", ")
                ));
            }
        }
    });
    sentences
}

#[cfg(test)]
pub(super) mod tests {
    use drydock_check::offline::{Deployment, Names, Stack};
    use drydock_cloudformation::to_json;

    use super::*;

    pub(in super::super) fn surveyed(templates: &[(&str, &str)], known: &Known) -> (Roots, Survey) {
        let roots: Roots = templates.iter().map(|(key, body)| ((*key).to_owned(), to_json(body).unwrap())).collect();
        let survey = survey(&roots, "shop", &BTreeMap::new(), &scope(), known);
        (roots, survey)
    }

    fn scope() -> Scope {
        Scope { region: "us-east-1".into(), account: "000000000000".into() }
    }

    const PARENT: &str = "
Parameters:
  Env: {Type: String, Default: dev}
  Zone: {Type: 'AWS::SSM::Parameter::Value<String>', Default: /zone}
Conditions: {Prod: !Equals [!Ref Env, prod]}
Resources:
  Own: {Type: AWS::SecretsManager::Secret, Properties: {Name: own}}
  Role: {Type: AWS::IAM::Role, Properties: {RoleName: worker}}
  Unused: {Type: AWS::SQS::Queue, Condition: Prod, Properties: {QueueName: !ImportValue unused}}
  Child:
    Type: AWS::CloudFormation::Stack
    Properties: {TemplateURL: 'https://s3/b/child.yaml', Parameters: {Network: {'Fn::ImportValue': !Sub '${Env}-net'}}}
Outputs: {A: {Value: a, Export: {Name: !Sub '${AWS::StackName}-own'}}}";
    const CHILD: &str = "
Parameters: {Network: {Type: String}}
Resources:
  Group: {Type: AWS::EC2::SecurityGroup, Properties: {VpcId: !Ref Network, GroupDescription: !ImportValue shop-own}}
  Database:
    Type: AWS::RDS::DBInstance
    Properties:
      MasterUsername: '{{resolve:secretsmanager:own}}'
      MasterUserPassword: '{{resolve:secretsmanager:team/db:SecretString:password}}'
      DBName: '{{resolve:ssm:/db/name}}'
      DBSubnetGroupName: shared
      MonitoringRoleArn: !Sub 'arn:aws:iam::${AWS::AccountId}:role/worker'
      KmsKeyId: arn:aws:kms:us-east-1:111122223333:key/1";

    #[test]
    fn only_what_the_stacks_use_and_do_not_create_is_expected() {
        let (_, survey) = surveyed(&[(ROOT, PARENT), ("child.yaml", CHILD)], &Known::default());
        assert_eq!(Vec::from_iter(survey.typed.keys()), ["/zone"]);
        assert_eq!(Vec::from_iter(survey.imports.keys()), ["dev-net"]);
        assert_eq!(survey.imports["dev-net"].need.names[0], "AWS::EC2::SecurityGroup.VpcId");
        assert_eq!(Vec::from_iter(survey.stored.keys()), ["/db/name"]);
        assert_eq!(Vec::from_iter(survey.secrets.keys()), ["team/db"]);
        assert!(survey.secrets["team/db"].contains_key("password"));
        assert_eq!(Vec::from_iter(survey.literals.keys()), ["arn:aws:kms:us-east-1:111122223333:key/1", "shared"]);
        assert_eq!(survey.literals["shared"], Some(Kind::DbSubnetGroup));
    }

    #[test]
    fn the_secrets_that_tasks_can_not_reach_are_literals() {
        let template = "
Resources:
  Definition:
    Type: AWS::ECS::TaskDefinition
    Properties:
      ContainerDefinitions:
        - Secrets:
            - ValueFrom: 'arn:aws:secretsmanager:us-east-1:111122223333:secret:a:key::'
            - ValueFrom: arn:aws:secretsmanager:eu-west-1:000000000000:secret:b
            - ValueFrom: arn:aws:ssm:eu-west-1:000000000000:parameter/c:3
            - ValueFrom: arn:aws:ssm:us-east-1:000000000000:parameter/d";
        let (_, survey) = surveyed(&[(ROOT, template)], &Known::default());
        let expected = [
            "arn:aws:secretsmanager:us-east-1:111122223333:secret:a",
            "arn:aws:ssm:eu-west-1:000000000000:parameter/c",
        ];
        assert_eq!(Vec::from_iter(survey.literals.keys()), expected);
    }

    #[test]
    fn a_check_misses_the_same_values_and_marks_them_alike() {
        let parent = PARENT.replace("Type: String, Default: dev", "Type: String");
        let parameters = BTreeMap::from([("Env".to_owned(), placeholder::of("parameter.Env"))]);
        let roots = [(ROOT, &*parent), ("child.yaml", CHILD)].map(|(key, body)| (key.into(), to_json(body).unwrap()));
        let survey = survey(&roots.into(), "shop", &parameters, &scope(), &Known::default());
        let of_store = survey.typed.keys().chain(survey.stored.keys()).map(|name| ("ssm", name));
        let imports = survey.imports.keys().map(|name| ("import", name));
        let secrets = survey.secrets.keys().map(|name| ("secret", name));
        let all = parameters.keys().map(|name| ("parameter", name)).chain(of_store).chain(imports).chain(secrets);

        let mut deployment = Deployment::new(scope(), 0).unwrap();
        let files = [("child.yaml".to_owned(), CHILD.to_owned())].into();
        deployment.deploy(&Stack { name: "shop".into(), template: parent, files, ..Stack::default() }).unwrap();
        let names = Names::of(&deployment);
        let known = all.map(|(kind, name)| names.readable(&placeholder::of(&format!("{kind}.{name}"))));
        assert_eq!(Vec::from_iter(known), ["${Env}", "${/zone}", "${/db/name}", "${${Env}-net}", "${team/db}"]);
    }

    #[test]
    fn a_known_export_reaches_the_nested_stack() {
        let known = Known { exports: [("dev-net".into(), "vpc-1".into())].into(), ..Known::default() };
        let (_, survey) = surveyed(&[(ROOT, PARENT), ("child.yaml", CHILD)], &known);
        assert!(survey.imports.is_empty());
        assert_eq!(survey.instances[1].parameters["Network"], "vpc-1");
    }

    #[test]
    fn a_mapping_without_the_account_names_its_keys() {
        let template = "Mappings: {M: {'111122223333': {a: b}}}\n\
                        Resources: {Q: {Type: AWS::SQS::Queue, Properties: {QueueName: !FindInMap [M, !Ref 'AWS::AccountId', a]}}}";
        let (roots, survey) = surveyed(&[(ROOT, template)], &Known::default());
        assert!(survey.instances[0].lacks_scope);
        let expected = "The mapping M lacks the account 000000000000. Set `account:` in drydock.yaml to one of its keys: 111122223333.";
        assert_eq!(Vec::from_iter(missing_keys(&roots[ROOT], &scope())), [expected]);
    }
}
