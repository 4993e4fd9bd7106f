//! The leader's part of a client's write: it compiles the template, and replaces the template and the parameters in the request with a
//! [`StackProposal`]. The log therefore never holds a NoEcho value in the clear.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::resources::{entries, items, text};
use drydock_kit::table::Members;
use drydock_kit::table::rows::set;
use drydock_kit::{AwsError, Query, Registry, Scope, refused};
use drydock_kit::{Leader, Write};
use drydock_model::arn::partition;
use drydock_model::reasons::StackNotice;
use drydock_policy::wildcard;
use prost::Message as _;
use serde_json::{Value, json};

use crate::deferred;
use crate::files::included;
use crate::keys::Keys;
use crate::proto::state::{PlannedResource, Stack, StackPlan, StackProposal, StackSet};
use crate::store::{REVIEW, deflate, inflate, inflate_text};
use crate::template::compile::{Inputs, compile, unresolved};
use crate::template::{Template, iam_capability, parameters};
use crate::{
    SKIP_UNSUPPORTED, UnknownProperty, Unsupported, adoption, api, changes, drift, invalid, json, ordering, policy,
    refactor,
};

/// A field for gRPC clients: the templates of nested stacks, by the ends of their URLs.
pub const FILES: &str = "DrydockFiles";
/// A field for gRPC clients: `TemplateBody` may be as large as a template in S3.
pub const FROM_FILE: &str = "DrydockFromFile";
const PROPOSAL: &str = "DrydockProposal";
const BODY_BYTES_MAX: usize = 51_200;
/// A proposal that is larger after compression is refused, because it must fit into an entry of the log.
const PROPOSAL_BYTES_MAX: usize = 360 * 1_024;
/// Stacks can be nested this deep, so a template that includes itself fails.
pub(crate) const NESTING_MAX: usize = 5;

/// The leader, with the keys of the stack's reader.
pub(crate) struct Proposer<'a> {
    pub(crate) query: Query<'a>,
    pub(crate) keys: &'a Keys<'a>,
    pub(crate) home_region: &'a str,
    pub(crate) seed: u128,
}

/// The proposal of a write that the leader has prepared.
pub(crate) fn proposal(request: &Members) -> Result<StackProposal, AwsError> {
    let bytes = request.get(PROPOSAL).and_then(Value::as_str).and_then(|text| STANDARD.decode(text).ok());
    bytes
        .and_then(|bytes| StackProposal::decode(&*inflate(&bytes)).ok())
        .ok_or_else(|| invalid(Origin::Machine, "The leader hasn't prepared this request."))
}

/// Replaces the template in a write with its plan.
pub(crate) fn on_leader(leader: &Leader<'_>, write: &mut Write<'_>) -> Result<(), AwsError> {
    let Write::Table { package: crate::PACKAGE, operation, fields } = write else { return Ok(()) };
    let mut request = Value::Object(std::mem::take(fields));
    // A forwarded request has only its caller's name, so the rights are derived from that name, as they are for the stack's later calls.
    let name = request["StackName"].as_str().or(request["StackSetName"].as_str()).unwrap_or("*");
    let reader = leader
        .requester
        .map(|requester| (requester, crate::actor(leader, name, request["RoleARN"].as_str(), requester.principal)));
    let authorize = |service: &str, read: &str, asked: &Value| match &reader {
        Some((requester, actor)) => (requester.authorize)(actor.clone(), service, read, asked),
        None => Ok(()),
    };
    let keys = Keys::new(leader.query, leader.keyring).for_reader(&authorize);
    let proposer = Proposer { query: leader.query, keys: &keys, home_region: leader.home_region, seed: leader.seed };
    prepare(&proposer, operation, &mut request)?;
    if let Value::Object(prepared) = request {
        **fields = prepared;
    }
    Ok(())
}

fn prepare(leader: &Proposer<'_>, operation: &str, request: &mut Value) -> Result<(), AwsError> {
    let Query { state, scope, .. } = leader.query;
    for field in ["StackPolicyBody", "StackPolicyDuringUpdateBody"] {
        request[field].as_str().map_or(Ok(()), policy::check)?;
    }
    let name = text(&request["StackName"]);
    let proposal = match operation {
        "CreateStack" | "UpdateStack" | "CreateChangeSet" => {
            leader.propose(operation, request).map_err(|error| worded(request.get(FILES).is_some(), error))?
        }
        "CreateStackRefactor" => {
            StackProposal { refactor: Some(refactor::propose(leader, request)?), ..StackProposal::default() }
        }
        "DetectStackDrift" | "DetectStackResourceDrift" => {
            let (stack, one) =
                (Stack::named(state, scope, &name)?, request.get("LogicalResourceId").map(std::slice::from_ref));
            let drifts = drift::detect(
                &leader.query,
                &stack,
                leader.home_region,
                one.unwrap_or_else(|| items(&request["LogicalResourceIds"])),
            );
            StackProposal { drifts, pass: stack.pass, ..StackProposal::default() }
        }
        "CreateStackSet" | "UpdateStackSet" | "CreateStackInstances" | "UpdateStackInstances" => {
            return leader.seal_set(request);
        }
        _ => return Ok(()),
    };
    let packed = deflate(&proposal.encode_to_vec());
    if packed.len() > PROPOSAL_BYTES_MAX {
        return Err(invalid(
            Gap,
            "The template and its changes take more than 360 KiB when they are compressed. Split it into nested stacks.",
        ));
    }
    for field in ["TemplateBody", "Parameters", "StackDefinitions", FILES] {
        request[field].take();
    }
    request[PROPOSAL] = STANDARD.encode(packed).into();
    *request = set(request.take()).into();
    Ok(())
}

/// AWS's clients get AWS's own message about a template, without the line or the parser's explanation.
/// Drydock's command line always sends [`FILES`].
pub(crate) fn worded(has_files: bool, mut error: AwsError) -> AwsError {
    if has_files {
        return error;
    }
    if let Some((text, rest)) = error.message.rsplit_once(" (line ")
        && let Some((position, _)) = rest.split_once(')')
    {
        // AWS gives a position only for a mistake in the syntax.
        error.message = if position.contains("column") { format!("{text} (line {position})") } else { text.to_owned() };
    }
    // For a type that AWS has, the explanation stays, because the refusal is Drydock's own.
    if let Some((start, _)) = error.message.split_once("]. ")
        && let Some((_, names)) = start.split_once("Unrecognized resource types: [")
        && !names.split(", ").any(crate::catalog::has)
    {
        error.message = format!("{start}]");
    }
    error
}

/// Whether UpdateStack has something to do although the plan is the same. AWS decides that before it runs a transform.
fn updates_anyway(stack: &Stack, plan: &StackPlan, request: &Value) -> bool {
    let present = set(json(&stack.options)["RollbackConfiguration"].clone());
    let has_new_triggers = request["RollbackConfiguration"].as_object().is_some_and(|wanted| {
        *wanted != present && wanted.values().chain(present.values()).any(|value| *value != json!([]))
    });
    has_new_triggers || (!plan.processed.is_empty() && request["ParentId"].is_null())
}

/// The text of a request's template.
pub(crate) fn body(request: &Value) -> Result<&str, AwsError> {
    let body = request["TemplateBody"]
        .as_str()
        .ok_or_else(|| invalid(Aws, "Either Template URL or Template Body must be specified."))?;
    if body.len() > BODY_BYTES_MAX && request[FROM_FILE] != true {
        return Err(invalid(
            Aws,
            format!(
                "1 validation error detected: Value at 'templateBody' failed to satisfy constraint: Member must have length less than or equal to {BODY_BYTES_MAX}"
            ),
        ));
    }
    Ok(body)
}

/// No resource changes when such a property is added or removed, but the stack's findings do.
fn unknown_properties(plan: &StackPlan) -> Vec<UnknownProperty> {
    plan.resources.iter().flat_map(PlannedResource::unknown_properties).collect()
}

/// Checks the mappings, and runs SAM.
fn expand(template: &mut Template<'_>, inputs: &Inputs<'_>) -> Result<(), AwsError> {
    if let Some(problem) = template.misshapen_mapping() {
        return Err(template.refusal(&problem));
    }
    template.expand(inputs).map_err(|problem| template.refusal(&problem))
}

fn check_permissions(template: &Template<'_>, request: &Value, is_direct: bool) -> Result<(), AwsError> {
    let has = |capability: &str| items(&request["Capabilities"]).iter().any(|given| given == capability);
    let iam = iam_capability(&template.root)
        .map(|(needed, _)| needed)
        .filter(|needed| !has(needed) && !has("CAPABILITY_NAMED_IAM"));
    let expansion =
        Some("CAPABILITY_AUTO_EXPAND").filter(|needed| is_direct && !template.transforms().is_empty() && !has(needed));
    if let Some(needed) = iam.or(expansion) {
        return Err(refused(Aws, "InsufficientCapabilitiesException", format!("Requires capabilities : [{needed}]")));
    }
    let allowed = items(&request["ResourceTypes"]);
    let mut kinds = entries(&template.root["Resources"]).map(|(_, resource)| text(&resource["Type"]));
    match kinds
        .find(|kind| !allowed.is_empty() && !allowed.iter().any(|pattern| wildcard::matches(&text(pattern), kind)))
    {
        Some(kind) => {
            let patterns: Vec<String> = allowed.iter().map(text).collect();
            Err(invalid(
                Aws,
                format!("Resource type {kind} is not allowed by parameter ResourceTypes [{}]", patterns.join(", ")),
            ))
        }
        None => Ok(()),
    }
}

impl Proposer<'_> {
    /// A stack that isn't stored yet.
    pub(crate) fn new_stack(&self, name: String) -> Stack {
        let Scope { region, account } = self.query.scope;
        let uuid = drydock_model::ids::uuid(self.seed, u32::MAX);
        let id = format!("arn:{}:cloudformation:{region}:{account}:stack/{name}/{uuid}", partition(region));
        Stack { id, name, status: REVIEW.to_owned(), ..Stack::default() }
    }

    fn propose(&self, operation: &str, request: &Value) -> Result<StackProposal, AwsError> {
        let Query { state, scope, .. } = self.query;
        let name = text(&request["StackName"]);
        let known = Stack::find(state, scope, &name);
        if known.as_ref().is_some_and(|stack| api::is_repeated(state, scope, stack, operation, request)) {
            return Ok(StackProposal::default());
        }
        api::check_start(state.schema(), operation, request, known.as_ref())?;
        let stack = known.unwrap_or_else(|| self.new_stack(name));
        let earlier = stack.current_plan(state, scope);
        let mut plan =
            self.plan(&stack, &earlier, request, operation != "CreateChangeSet" && request["ParentId"].is_null())?;
        if operation == "CreateChangeSet" {
            adoption::choose(self, &stack, &mut plan, request)?;
        }
        let mut proposal = StackProposal { pass: stack.pass, ..StackProposal::default() };
        if operation != "CreateStack" {
            let changes = changes::between(&self.query, &stack, &plan);
            if request["ChangeSetType"] == "IMPORT" {
                adoption::check_changes(&changes)?;
            }
            let is_equal = changes.is_empty()
                && unknown_properties(&plan) == unknown_properties(&earlier)
                && !stack.status.ends_with("_FAILED")
                && (&plan.outputs, &plan.summary) == (&earlier.outputs, &earlier.summary);
            match operation {
                "UpdateStack" if is_equal && !updates_anyway(&stack, &plan, request) => {
                    return Err(invalid(Aws, StackNotice::NoUpdates.text()));
                }
                "UpdateStack" => {}
                _ if is_equal => StackNotice::NoChanges.text().clone_into(&mut proposal.failure),
                _ => proposal.changes = Value::from(changes).to_string(),
            }
        }
        Ok(StackProposal { plan: Some(plan), ..proposal })
    }

    pub(crate) fn plan(
        &self,
        stack: &Stack,
        earlier: &StackPlan,
        request: &Value,
        is_direct: bool,
    ) -> Result<StackPlan, AwsError> {
        let Query { state, scope, .. } = self.query;
        let parent = Stack::find(state, scope, &text(&request["ParentId"]));
        if std::iter::successors(parent.clone(), |one| Stack::find(state, scope, &one.parent_id))
            .nth(NESTING_MAX - 1)
            .is_some()
        {
            return Err(invalid(Gap, format!("Stacks can be nested at most {NESTING_MAX} levels deep.")));
        }
        let parent_plan = parent.map(|parent| parent.current_plan(state, scope));
        let skips_unsupported = request[SKIP_UNSUPPORTED] == true
            || state.settings().skip_unsupported
            || parent_plan.as_ref().is_some_and(|plan| plan.skips_unsupported);
        let reverts_drift =
            request["DeploymentMode"] == "REVERT_DRIFT" || parent_plan.as_ref().is_some_and(|plan| plan.reverts_drift);
        let (body, files) = match parent_plan {
            _ if request["UsePreviousTemplate"] == true => (inflate_text(&earlier.body), earlier.files.clone()),
            Some(parent_plan) => (
                included(&self.query, request).map_or_else(|| body(request).map(str::to_owned), Ok)?,
                parent_plan.files,
            ),
            None => (
                body(request)?.to_owned(),
                entries(&request[FILES]).map(|(url, body)| (url.clone(), deflate(text(body).as_bytes()))).collect(),
            ),
        };
        let (mut template, before) = (Template::parse(&body)?, json(&earlier.summary));
        // An update keeps the tags and the topics unless it gives others.
        let [tags, topics] =
            ["Tags", "NotificationARNs"].map(|field| items(request.get(field).unwrap_or(&before[field])));
        if tags.len() > drydock_kit::tags::TAGS_MAX {
            return Err(invalid(Aws, "Tags must have length less than or equal to 50"));
        }
        let (parameters, previous_parameters) = (items(&request["Parameters"]), items(&before["Parameters"]));
        let inputs =
            Inputs { query: self.query, keys: self.keys, stack_id: &stack.id, topics, parameters, previous_parameters };
        template.check_no_macros()?;
        expand(&mut template, &inputs)?;
        check_permissions(&template, request, is_direct)?;
        let compiled = compile(&template, Some(&inputs)).map_err(|problem| template.refusal(&problem))?;
        let nested_body = |url: &str| files.get(url).map(|body| inflate_text(body));
        Unsupported::among(&compiled.resources, Registry::of(state), &nested_body)
            .check(&template, skips_unsupported)?;
        if let Some(absent) = ordering::absent_dependencies(&template.root, &compiled.resources).first() {
            let problem = unresolved(&absent.dependency).within("DependsOn").within(&absent.resource);
            return Err(template.refusal(&problem.within("Resources")));
        }
        let summary = set(json!({
            "Description": template.root.get("Description").map(text), "Parameters": compiled.parameters, "Tags": tags, "NotificationARNs": topics,
        }));
        Ok(StackPlan {
            stack_id: stack.id.clone(),
            body: deflate(body.as_bytes()),
            resources: compiled.resources,
            outputs: Value::Object(compiled.outputs).to_string(),
            summary: Value::Object(summary).to_string(),
            imports: compiled.imports.into_iter().collect(),
            home_region: self.home_region.to_owned(),
            files,
            processed: template.processed(&inputs).map(|json| deflate(json.as_bytes())).unwrap_or_default(),
            origins: template.origins,
            skips_unsupported,
            reverts_drift,
            ..StackPlan::default()
        })
    }

    /// Checks a stack set's template, and seals its NoEcho parameters. Each instance compiles the template in its own region.
    fn seal_set(&self, request: &mut Value) -> Result<(), AwsError> {
        let known = StackSet::find(self.query.state, self.query.scope, &text(&request["StackSetName"]))
            .map(|set| json(&set.fields));
        let body = match (&known, request.get("TemplateBody")) {
            (Some(fields), None) => text(&fields["TemplateBody"]),
            _ => body(request)?.to_owned(),
        };
        let template = Template::parse(&body)?.preview()?;
        template.validate()?;
        let state = self.query.state;
        Unsupported::in_any_case(&template, Registry::of(state)).check(&template, state.settings().skip_unsupported)?;
        if request.get("TemplateBody").is_some() {
            check_permissions(&template, request, true)?;
        }
        for field in ["Parameters", "ParameterOverrides"] {
            for parameter in request.get_mut(field).and_then(Value::as_array_mut).into_iter().flatten() {
                let is_hidden = parameters::is_hidden(&template.root["Parameters"][text(&parameter["ParameterKey"])]);
                if let Some(value) = parameter.get_mut("ParameterValue").filter(|_| is_hidden) {
                    *value = deferred::seal(self.keys, &text(value))?.into();
                }
            }
        }
        Ok(())
    }
}
