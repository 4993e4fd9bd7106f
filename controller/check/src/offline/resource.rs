//! Creates as much of one resource as possible, and notes what is missing.

use drydock_cloudformation::dry::{self, Expected, Misfit};
use drydock_cloudformation::ordering::Race;
use drydock_cloudformation::proto::state::{PlannedResource, StackResource};
use drydock_cloudformation::{Likeness, hidden_values, resolve};
use drydock_explain::findings::SERVICE;
use drydock_kit::Origin;
use drydock_kit::Outcome;
use drydock_kit::resources::{Failure, ResourceType, entries, text};
use drydock_model::arn::{Resource, short_name};
use drydock_proto::control::Respect;
use drydock_proto::ecs::CreateClusterRequest;
use drydock_requests::Request;
use drydock_services::ALL;
use serde_json::Value;

use super::doubts::is_modifier;
use super::fitting::{Repairs, texts};
use super::guesses::{WHOLE, of_absence};
use super::parts::{Part, Remainder};
use super::refusals::{self, Blame};
use super::stack::{self, NESTED_STACK, Nesting, StackRun};
use super::{Stack, gaps};
use crate::managed::{EXPRESS_TYPE, PROVIDER_TYPE};
use crate::report::doubt;
use crate::respects::{self, Reasons, reasons};

/// Stacks can be nested this deep, as on a cluster. Deeper ones aren't checked.
const DEPTH_MAX: usize = 4;
/// Further nested stacks aren't checked once a deployment has this many stacks.
const STACKS_MAX: usize = 200;
/// The types that are worth examining in an unknown VPC, each with the property that names the VPC.
const IN_ANY_VPC: [(&str, &str); 3] = [
    ("AWS::EC2::SecurityGroup", "VpcId"),
    ("AWS::ElasticLoadBalancingV2::TargetGroup", "VpcId"),
    ("AWS::ServiceDiscovery::PrivateDnsNamespace", "Vpc"),
];

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Progress {
    Done,
    Postponed,
}

/// The first turn of a resource that has lacked another one.
pub(super) struct Premature {
    message: String,
    /// How many resources were done by then.
    done: usize,
}

impl StackRun<'_> {
    pub(super) fn create(&mut self, planned: &PlannedResource, is_last_chance: bool) -> Progress {
        let named = self.named(&planned.logical_id, &planned.r#type);
        let guesses = self.guesses(planned, &Value::Null);
        // Findings use this id if the resource can't be created.
        self.deployment.doubts.mark_guessed(&named.id, &guesses);
        let absence = of_absence(&planned.logical_id, &planned.r#type);
        let properties = match self.resolve(planned) {
            Ok(properties) => properties,
            Err(_) if !is_last_chance => return Progress::Postponed,
            Err(message) => {
                self.refuse(named, Blame::Drydock, &message);
                self.doubt_targets(planned, &Value::Null, &absence);
                return Progress::Done;
            }
        };
        let Some(kind) = dry::resource_type(&ALL, &planned.r#type) else {
            // A macro may rewrite the type.
            let mut draft = gaps::unsupported_type(named);
            if !self.nesting.guesses.is_empty() {
                doubt(&mut draft.0);
            }
            self.deployment.report.add(draft);
            self.doubt_targets(planned, &properties, &absence);
            return Progress::Done;
        };
        if kind.name == NESTED_STACK {
            if let Err(message) = self.create_nested(planned, &properties) {
                self.refuse(named, Blame::Drydock, &message);
                self.doubt_targets(planned, &properties, &absence);
            }
            return Progress::Done;
        }
        self.create_known(planned, kind, &properties, is_last_chance)
    }

    fn create_known(
        &mut self,
        planned: &PlannedResource,
        kind: &ResourceType,
        properties: &Value,
        is_last_chance: bool,
    ) -> Progress {
        let named = self.named(&planned.logical_id, &planned.r#type);
        let mut repairs = Repairs::default();
        let fitted = repairs.fit(&self.deployment.scope, kind.name, properties.clone());
        let guesses = &self.guesses(planned, properties) | &self.guesses_of_repairs(planned, &repairs);
        let is_guessed = !guesses.is_empty();
        let mut lacks = self.unknown_parts(planned, &repairs);
        let mut resource = None;
        if let Some(mut fitted) = fitted {
            if self.use_stand_ins(planned, &mut fitted, is_last_chance) {
                self.premature.remove(&planned.logical_id);
            }
            let is_waiting_service = kind.name == SERVICE && is_last_chance;
            let balancers = if is_waiting_service { self.deployment.lend_balancers(&fitted) } else { Vec::new() };
            if !balancers.is_empty() {
                self.premature.remove(&planned.logical_id);
            }
            let before = self.deployment.state.clone();
            let mut creation = self.run_handler(planned, kind, &fitted);
            if let Some(refusal) = creation.refusal.take() {
                if !is_last_chance {
                    self.deployment.state = before;
                    if matches!(refusal.origin, Some(Origin::Missing(_))) && !is_guessed {
                        let message = self.deployment.mask.hide(&refusal.message);
                        self.premature
                            .insert(planned.logical_id.clone(), Premature { message, done: self.history.len() });
                    }
                    return Progress::Postponed;
                }
                let mut refused = Vec::new();
                if creation.resource.physical_id.is_empty()
                    && let Some(remainder) = self.create_in_part(planned, kind, &fitted)
                {
                    Remainder { creation, refused } = remainder;
                }
                lacks.extend(self.report_refusals(planned, properties, &fitted, &repairs, &refusal, &refused));
            } else if let Some(first_turn) = self.premature.remove(&planned.logical_id) {
                self.note_race(planned, kind, &fitted, first_turn);
            }
            self.deployment.remove_balancers(&balancers);
            resource = Some(creation.resource).filter(|resource| !resource.physical_id.is_empty());
        } else if repairs.misfits.is_empty() {
            self.refuse(named, Blame::Unknown, "A required property isn't known");
        }
        repairs.misfits.iter().for_each(|misfit| self.report_misfit(planned, misfit));
        if resource.is_none() {
            lacks.extend(of_absence(&planned.logical_id, &planned.r#type));
        }
        self.doubt_targets(planned, properties, &(&guesses | &lacks));
        if let Some(resource) = resource {
            let doubts = &mut self.deployment.doubts;
            let has_certain_definition =
                properties["TaskDefinition"].as_str().is_some_and(|arn| !doubts.is_guessed(arn, Respect::Permissions));
            if has_certain_definition && text(&properties["EnableExecuteCommand"]) != "true" {
                doubts.mark_roles_certain(&resource.physical_id);
            }
            self.keep(resource, &lacks, &guesses);
        }
        Progress::Done
    }

    /// Reports a resource's first refusal, and those that it has hidden. Returns what the resource lacks.
    fn report_refusals(
        &mut self,
        planned: &PlannedResource,
        properties: &Value,
        fitted: &Value,
        repairs: &Repairs,
        first: &Failure,
        refused: &[(Part, Failure)],
    ) -> Reasons {
        let culprit = refused.iter().find(|(_, refusal)| refusal == first).map(|(part, _)| *part);
        // A property of the resource itself may only be refused because an earlier one was left out.
        let hidden = refused.iter().filter(|(part, refusal)| matches!(part, Part::Settings(_)) && refusal != first);
        let has_unknown_parts = !self.unknown_parts(planned, repairs).is_empty();
        for (part, refusal) in hidden.map(|(part, refusal)| (Some(*part), refusal)).chain([(culprit, first)]) {
            let is_guessed = has_unknown_parts
                || self.deployment.collides_with_saved(fitted, refusal)
                || self.may_be_refused_for_guess(planned, properties, repairs, part);
            let blame = match refusals::blame(&self.deployment.doubts, &planned.r#type, fitted, refusal, part) {
                Blame::Template if is_guessed => Blame::Unknown,
                blame => blame,
            };
            let named = self.named(&planned.logical_id, &planned.r#type);
            let fix = gaps::fix_for(&planned.r#type, refusal.origin.as_ref());
            let message = self.deployment.mask.hide(&refusal.message);
            self.refuse_with_fix(named, refusal.field.path(), blame, &message, fix);
        }
        if refused.is_empty() {
            return self.lacks(planned, None, &first.message);
        }
        refused.iter().flat_map(|(part, _)| self.lacks(planned, Some(*part), &first.message)).collect()
    }

    /// The properties that AWS may know although Drydock doesn't, and the ports and names that aren't known.
    fn unknown_parts(&self, planned: &PlannedResource, repairs: &Repairs) -> Reasons {
        let sources = repairs.unknown_targets.iter().map(|text| self.deployment.source_or_unknown(text));
        let mut parts: Reasons = sources.flat_map(|source| reasons(respects::OF_NETWORK, &source)).collect();
        if planned.unknown_properties().iter().any(|property| !matches!(property.likeness, Likeness::OtherCase(_))) {
            let source = format!("the meaning of an unknown property of {}", planned.logical_id);
            parts.extend(reasons(respects::of_property(&planned.r#type, WHOLE), &source));
        }
        parts
    }

    /// Finds the resource after which a premature one succeeds, unless the template alone has shown the race.
    fn note_race(&mut self, planned: &PlannedResource, kind: &ResourceType, properties: &Value, first_turn: Premature) {
        if self.outline.races.iter().any(|race| race.resource == planned.logical_id && !race.is_by_name()) {
            return;
        }
        let later = &self.history[first_turn.done..];
        let mut trial = self.deployment.clone();
        let position = later.partition_point(|(_, state)| {
            trial.state = state.clone();
            dry::create(&mut trial, &self.outline.id, &planned.logical_id, kind, properties).refusal.is_some()
        });
        if let Some((awaited, _)) = later.get(position) {
            self.outline.races.retain(|race| race.resource != planned.logical_id || race.awaited != *awaited);
            self.outline.races.push(Race::observed(planned.logical_id.clone(), awaited.clone(), first_turn.message));
        }
    }

    /// The properties without functions and dynamic references. The secrets among them are masked from now on.
    fn resolve(&mut self, planned: &PlannedResource) -> Result<Value, String> {
        let declared = serde_json::from_str(&planned.properties).map_err(|error| error.to_string())?;
        let mut properties = self.evaluate(&declared).map_err(|mistake| mistake.message)?;
        let secrets: Vec<String> =
            texts(&properties).into_iter().flat_map(|text| hidden_values(&self.deployment.keys(), text)).collect();
        self.deployment.mask.extend(secrets.iter().filter(|secret| !crate::is_placeholder(secret)));
        // A nested stack must still see which of its parameters are secret.
        if planned.r#type != NESTED_STACK {
            resolve(&self.deployment.keys(), &mut properties).map_err(|error| error.message)?;
        }
        if let Some(saved) = self.deployment.saved.as_ref().filter(|_| planned.r#type != NESTED_STACK) {
            saved.progress.localize(&mut properties);
        }
        Ok(properties)
    }

    /// Replaces a zone, a VPC, a target group or a cluster from outside the templates. The services accept unknown subnets, groups and roles as they are.
    /// Returns whether the resource has a stand-in for one of the last three.
    fn use_stand_ins(&mut self, planned: &PlannedResource, properties: &mut Value, is_last_chance: bool) -> bool {
        if let Some(Value::String(zone)) = properties.get_mut("AvailabilityZone")
            && crate::is_placeholder(zone)
        {
            let letter = self.deployment.doubts.invent_zone(zone);
            *zone = format!("{}{letter}", self.deployment.scope.region);
        }
        let mut outside = Vec::new();
        for (_, name) in IN_ANY_VPC.iter().filter(|(type_name, _)| *type_name == planned.r#type) {
            if let Some(Value::String(vpc)) = properties.get_mut(name)
                && !self.deployment.doubts.is_registered(vpc)
                && !self.deployment.is_rebuilt(vpc)
            {
                outside.push(format!("The VPC {vpc} isn't part of the template."));
                let source = self.deployment.source_of_text(vpc).unwrap_or_else(|| format!("the VPC {vpc}"));
                // The services take unknown subnets to be in the default VPC.
                *vpc = self.deployment.state.vpc_id();
                self.deployment.doubts.mark_stand_in(vpc, &source);
            }
        }
        if planned.r#type == SERVICE && is_last_chance {
            let groups = self.deployment.replace_target_groups(properties);
            outside.extend(groups.iter().map(|arn| format!("The target group {arn} isn't part of the template.")));
        }
        // Until its last chance, a service may only be ahead of a cluster that it names by a plain text.
        let is_managed_provider = planned.r#type == PROVIDER_TYPE && properties["ManagedInstancesProvider"].is_object();
        let cluster_property = if is_managed_provider { "ClusterName" } else { "Cluster" };
        let cluster = properties[cluster_property].as_str().unwrap_or("default");
        let is_in_cluster = is_managed_provider || matches!(planned.r#type.as_str(), SERVICE | EXPRESS_TYPE);
        if is_in_cluster && is_last_chance && self.deployment.query().cluster(Some(cluster)).is_err() {
            let name = short_name(cluster).to_owned();
            let request = CreateClusterRequest {
                cluster_name: Some(name.clone()),
                capacity_providers: vec!["FARGATE".to_owned(), "FARGATE_SPOT".to_owned()],
                ..CreateClusterRequest::default()
            };
            if let Ok(Outcome::Cluster(row)) = self.deployment.carry_out(Request::CreateCluster(Box::new(request))) {
                outside.push(format!("The cluster {name} isn't part of the template."));
                let source = self.deployment.source_of_text(&name).unwrap_or_else(|| format!("the cluster {name}"));
                let arn = self.cluster_arn(&row.name);
                self.deployment.doubts.mark_stand_in(&arn, &source);
                properties[cluster_property] = name.into();
            }
        }
        for sentence in &outside {
            let draft = gaps::outside(&self.itself(), &self.named(&planned.logical_id, &planned.r#type), sentence);
            self.deployment.report.add(draft);
        }
        // The stand-in for a cluster may have been made for an earlier service.
        let cluster = self
            .deployment
            .query()
            .cluster(properties[cluster_property].as_str())
            .ok()
            .map(|row| self.cluster_arn(&row.name));
        !outside.is_empty()
            || (is_in_cluster && cluster.is_some_and(|arn| self.deployment.doubts.is_incomplete_at_all(&arn)))
    }

    fn cluster_arn(&self, name: &str) -> String {
        self.deployment.scope.arn(Resource::Cluster(name.to_owned())).to_string()
    }

    fn create_nested(&mut self, planned: &PlannedResource, properties: &Value) -> Result<(), String> {
        if self.nesting.depth == DEPTH_MAX || self.deployment.stacks.len() >= STACKS_MAX {
            return Err(format!("A check covers {DEPTH_MAX} levels of nested stacks, and {STACKS_MAX} stacks in all"));
        }
        let url = text(&properties["TemplateURL"]);
        let files = &self.stack.files;
        let template = files.get(&url).or_else(|| files.get(url.rsplit('/').next()?));
        let nested = Stack {
            name: format!("{}-{}", self.stack.name, planned.logical_id),
            template: template.ok_or("Its template isn't a local file")?.clone(),
            parameters: entries(&properties["Parameters"]).map(|(name, value)| (name.clone(), text(value))).collect(),
            files: files.clone(),
        };
        // The nested template can use a parameter anywhere, whatever its name is.
        let guesses = self.guesses(planned, &Value::Null);
        let guesses: Reasons = guesses.iter().flat_map(|guess| reasons(respects::ALL, &guess.source)).collect();
        let nesting = Nesting { depth: self.nesting.depth + 1, guesses: guesses.clone() };
        let outputs = stack::deploy(self.deployment, &nested, nesting).map_err(|error| error.message)?;
        let values: Value = outputs.into_iter().map(|(name, value)| (format!("Outputs.{name}"), value)).collect();
        let resource = StackResource {
            logical_id: planned.logical_id.clone(),
            r#type: planned.r#type.clone(),
            physical_id: self.deployment.stacks.last().map(|stack| stack.id.clone()).unwrap_or_default(),
            values: values.to_string(),
            ..StackResource::default()
        };
        self.keep(resource, &Reasons::new(), &guesses);
        Ok(())
    }

    fn report_misfit(&mut self, planned: &PlannedResource, misfit: &Misfit) {
        let path = misfit.path.join(".");
        let mismatch = format!("The property {path} has the wrong type: {}", misfit.expected.complaint());
        let (blame, message) = match misfit.expected {
            Expected::Something => (Blame::Template, format!("The required property {path} is missing")),
            Expected::List | Expected::Structure | Expected::Text if planned.r#type.starts_with("AWS::ECS::") => {
                (Blame::Template, mismatch)
            }
            // AWS converts more texts to numbers and booleans than Drydock does, and older types take a single item for a list.
            _ => (Blame::Drydock, mismatch),
        };
        self.refuse_at(self.named(&planned.logical_id, &planned.r#type), &misfit.path.join("/"), blame, &message);
    }

    /// Marks the resources that this one would have changed.
    fn doubt_targets(&mut self, planned: &PlannedResource, properties: &Value, reasons: &Reasons) {
        if reasons.is_empty() || !is_modifier(&planned.r#type) {
            return;
        }
        let references = planned.references();
        let targets = references.iter().filter_map(|name| self.outline.resources.get(name));
        for id in targets.map(|target| target.physical_id.as_str()).chain(texts(properties)) {
            self.deployment.doubts.mark_incomplete(id, reasons);
        }
    }

    fn keep(&mut self, resource: StackResource, lacks: &Reasons, guesses: &Reasons) {
        let doubts = &mut self.deployment.doubts;
        doubts.register(&resource.ids());
        doubts.mark_guessed(&resource.physical_id, guesses);
        for reasons in [lacks].into_iter().chain(self.suspects.get(&resource.logical_id)) {
            doubts.mark_incomplete(&resource.physical_id, reasons);
        }
        self.outline.resources.insert(resource.logical_id.clone(), resource);
    }
}
