//! AWS's own words for a request that Lambda has refused. The refusals of `apply` are frozen, because stacks and workflows store them, so
//! a controller rewords them for its client. This step never refuses a request that would succeed, and costs such a request nothing.

use std::sync::OnceLock;

use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::resources::{entries, items, text};
use drydock_kit::{AwsError, Query, Violations, refused};
use regex::bytes::{Regex, RegexBuilder};
use serde_json::Value;

use crate::names::{LATEST, Name, is_version, is_word};
use crate::proto::state::LambdaPolicy;
use crate::{INVALID, invalid, mappings, not_found};

const VALIDATION: &str = "ValidationException";
const NOT_FOUND: &str = "ResourceNotFoundException";
const NO_RESOURCE: &str = "The resource you requested does not exist.";
/// Stands for `REGION` in patterns.
const REGION: &str = r"(eusc-)?[a-z]{2}((-gov)|(-iso([a-z]?)))?-[a-z]+-\d{1}";

/// A pattern of AWS's model, which is compiled when it is first needed.
struct Shape(&'static str, OnceLock<Option<Regex>>);

static NEW_FUNCTION: Shape = Shape::new(
    r"(arn:(aws[a-zA-Z-]*)?:lambda:)?(REGION:)?(\d{12}:)?(function:)?([a-zA-Z0-9-_]+)(:(\$LATEST|[a-zA-Z0-9-_]+))?",
);
static FUNCTION: Shape = Shape::new(
    r"(arn:(aws[a-zA-Z-]*)?:lambda:)?(REGION:)?(\d{12}:)?(function:)?([a-zA-Z0-9-_\.]+)(:(\$LATEST(\.PUBLISHED)?|[a-zA-Z0-9-_]+))?",
);
static QUALIFIER: Shape = Shape::new(r"\$(LATEST(\.PUBLISHED)?)|[a-zA-Z0-9-_$]+");
static ROLE: Shape = Shape::new(r"arn:(aws[a-zA-Z-]*)?:iam::\d{12}:role/?[a-zA-Z_0-9+=,.@\-_/]+");
static DESTINATION: Shape = Shape::new(
    r"$|kafka://([^.]([a-zA-Z0-9\-_.]{0,248}))|arn:(aws[a-zA-Z0-9-]*):([a-zA-Z0-9\-])+:(REGION)?:(\d{12})?:(.*)",
);
static TAGGABLE: Shape = Shape::new(concat!(
    r"arn:(aws[a-zA-Z-]*):lambda:REGION:\d{12}:(function:[a-zA-Z0-9-_]+(:(\$LATEST|[a-zA-Z0-9-_]+))?|layer:([a-zA-Z0-9-_]+)|",
    "code-signing-config:csc-[a-z0-9]{17}|",
    "event-source-mapping:[0-9a-fA-F]{8}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{4}-[0-9a-fA-F]{12}|",
    "capacity-provider:[a-zA-Z0-9-_]+)",
));
static LAYER: Shape = Shape::new(concat!(
    r"(arn:(aws[a-zA-Z-]*)?:lambda:REGION:\d{12}:layer:[a-zA-Z0-9-_]+:[0-9]+)|",
    "(arn:[a-zA-Z0-9-]+:lambda:::awslayer:[a-zA-Z0-9-_]+)",
));
static SUBNET: Shape = Shape::new("subnet-[0-9a-z]*");
static SECURITY_GROUP: Shape = Shape::new("sg-[0-9a-zA-Z]*");

impl Shape {
    const fn new(pattern: &'static str) -> Self {
        Self(pattern, OnceLock::new())
    }

    fn pattern(&self) -> String {
        self.0.replace("REGION", REGION)
    }

    /// A cluster's own region needn't have the form of AWS's regions.
    fn matches(&self, query: &Query<'_>, value: &str) -> bool {
        let regex =
            self.1.get_or_init(|| RegexBuilder::new(&format!("^(?:{})$", self.pattern())).unicode(false).build().ok());
        let value = value.replace(&format!(":{}:", query.scope.region), ":us-east-1:");
        regex.as_ref().is_none_or(|regex| regex.is_match(value.as_bytes()))
    }
}

/// Marks a refusal that AWS sends without any field, not even `Type`.
pub(crate) fn without_fields(error: AwsError) -> AwsError {
    AwsError { fields: Some(Box::default()), ..error }
}

/// The error that AWS gives a request which has failed with `error`.
#[must_use]
pub fn reworded(query: &Query<'_>, operation: &str, request: &Value, error: AwsError) -> AwsError {
    let better = match error.name.as_str() {
        VALIDATION | NOT_FOUND | INVALID => {
            check_constraints(query, operation, request).err().or_else(|| explain(query, operation, request, &error))
        }
        "PreconditionFailedException" if operation.ends_with("Permission") => {
            let read = if operation.contains("Layer") { "GetLayerPolicy" } else { "GetPolicy" };
            Some(AwsError::new(error.origin.clone(), error.name, error.message.replace("GetFunction/GetAlias", read)))
        }
        _ => None,
    };
    let error = better.unwrap_or(error);
    if error.fields.as_ref().is_some_and(|fields| fields.is_empty()) { error } else { error.with("Type", "User") }
}

fn check_constraints(query: &Query<'_>, operation: &str, request: &Value) -> Result<(), AwsError> {
    let mut violations = Violations::default();
    let is_creation = operation == "CreateFunction";
    let texts = [
        (
            "functionName",
            "/FunctionName",
            if is_creation { &NEW_FUNCTION } else { &FUNCTION },
            if is_creation { 140 } else { 256 },
        ),
        ("qualifier", "/Qualifier", &QUALIFIER, 128),
        ("role", "/Role", &ROLE, 10_000),
        ("arn", "/Arn", &LAYER, 2_048),
        ("destinationConfig.onFailure.destination", "/DestinationConfig/OnFailure/Destination", &DESTINATION, 350),
        ("destinationConfig.onSuccess.destination", "/DestinationConfig/OnSuccess/Destination", &DESTINATION, 350),
    ];
    for (field, pointer, shape, length_max) in texts {
        if let Some(value) = request.pointer(pointer).and_then(Value::as_str) {
            violations.pattern(field, value, &shape.pattern(), shape.matches(query, value));
            violations.length(field, value, 0..=length_max);
        }
    }
    if let Some(qualifier) = request["Qualifier"].as_str().filter(|_| operation.ends_with("UrlConfig")) {
        violations.pattern("qualifier", qualifier, r"((?!^\d+$)^[0-9a-zA-Z-_]+$)", !is_version(qualifier));
    }
    check_collections(query, request, &mut violations);
    violations.finish(VALIDATION)?;
    request["Resource"].as_str().map_or(Ok(()), |arn| check_taggable(query, arn))
}

fn item_constraints(min: usize, max: usize, pattern: &str) -> String {
    format!(
        "Member must have length less than or equal to {max}, Member must have length greater than or equal to {min}, Member must \
         satisfy regular expression pattern: {pattern}"
    )
}

fn check_collections(query: &Query<'_>, request: &Value, violations: &mut Violations) {
    let shown = |list: &Value| format!("[{}]", items(list).iter().map(text).collect::<Vec<_>>().join(", "));
    let architectures = &request["Architectures"];
    violations.items("architectures", &shown(architectures), items(architectures).len(), 0..=1);
    let lists = [
        ("layers", &request["Layers"], &LAYER, 1, 2_048, ", Member must not be null"),
        ("vpcConfig.subnetIds", &request["VpcConfig"]["SubnetIds"], &SUBNET, 0, 1_024, ""),
        ("vpcConfig.securityGroupIds", &request["VpcConfig"]["SecurityGroupIds"], &SECURITY_GROUP, 0, 1_024, ""),
    ];
    for (field, list, shape, min, max, rest) in lists {
        if !items(list).iter().all(|item| shape.matches(query, &text(item))) {
            let constraints = item_constraints(min, max, &shape.pattern());
            violations.add(field, &shown(list), &format!("Member must satisfy constraint: [{constraints}{rest}]"));
        }
    }
    let field = "routingConfig.additionalVersionWeights";
    for (version, weight) in entries(&request["RoutingConfig"]["AdditionalVersionWeights"]) {
        let Some(weight) = weight.as_f64() else { continue };
        let entry = format!("{{{version}={weight:?}}}");
        if version.parse::<u64>().is_err() {
            violations.add(
                field,
                &entry,
                &format!("Map keys must satisfy constraint: [{}]", item_constraints(1, 1_024, "[0-9]+")),
            );
        }
        if !(0.0..=1.0).contains(&weight) {
            let constraint = "Map value must satisfy constraint: [Member must have value less than or equal to 1.0, Member must have \
                              value greater than or equal to 0.0, Member must not be null]";
            violations.add(field, &entry, constraint);
        }
    }
}

pub(crate) fn check_taggable(query: &Query<'_>, arn: &str) -> Result<(), AwsError> {
    let mut violations = Violations::default();
    violations.pattern("resource", arn, &TAGGABLE.pattern(), TAGGABLE.matches(query, arn));
    violations.finish(VALIDATION)?;
    if Name::parse(query.scope, arn, None).is_ok_and(|name| name.qualifier.is_some()) {
        return Err(invalid(
            Aws,
            "Tags on function aliases and versions are not supported. Please specify a function ARN.",
        ));
    }
    Ok(())
}

/// A better error for a request that meets the constraints.
fn explain(query: &Query<'_>, operation: &str, request: &Value, error: &AwsError) -> Option<AwsError> {
    let is_missing = error.name.as_str() == NOT_FOUND;
    let resource = text(&request["Resource"]);
    let destinations = &request["DestinationConfig"];
    Some(match operation {
        "UntagResource" if request.get("TagKeys").is_none() => {
            let mut violations = Violations::default();
            violations.missing("tagKeys");
            refused(Aws, VALIDATION, violations.message()?)
        }
        _ if is_missing && mappings::uuid_in(&resource).is_some() => {
            not_found(Origin::missing(&resource), format!("Event source mapping not found: {resource}"))
        }
        _ if resource.contains(":capacity-provider:") => {
            not_found(Origin::missing(&resource), format!("Capacity provider not found: {resource:.256}"))
        }
        "CreateEventSourceMapping"
            if request["EventSourceArn"].is_null() && request["SelfManagedEventSource"].is_null() =>
        {
            invalid(Gap, "Unrecognized event source.")
        }
        "CreateEventSourceMapping" if text(&request["EventSourceArn"]).contains(":sqs:") && !destinations.is_null() => {
            invalid(Aws, "Unsupported DestinationConfig parameter for given event source mapping type.")
        }
        _ => return explain_name(query, operation, request, error),
    })
}

fn explain_name(query: &Query<'_>, operation: &str, request: &Value, error: &AwsError) -> Option<AwsError> {
    let function = request["FunctionName"].as_str()?;
    let qualifier = request["Qualifier"].as_str();
    let name = match Name::parse(query.scope, function, qualifier) {
        Ok(name) if operation == "DeleteFunction" && name.qualifier == Some(LATEST) => {
            return Some(invalid(Aws, "$LATEST version cannot be deleted without deleting the function."));
        }
        Ok(name) if error.name.as_str() == NOT_FOUND => name,
        // AWS looks up the names that fit its pattern, although no function can have them.
        Err(malformed) if malformed.name.as_str() == VALIDATION => {
            let name =
                Name::parse(query.scope, function, None).map_or(function.rsplit(':').next()?, |name| name.function);
            if operation == "CreateFunction" {
                let mut violations = Violations::default();
                violations.length("functionName", name, 1..=64);
                return violations.message().map(|error| invalid(Aws, error));
            }
            Name { scope: query.scope, function: name, qualifier }
        }
        _ => return None,
    };
    let lacks_function = name.function(query.state).is_err();
    let lacks_version = name.version(query.state).is_err();
    let is_alias = name.qualifier.is_some_and(|qualifier| is_word(qualifier, 128) && !is_version(qualifier));
    Some(match operation {
        "UpdateAlias" if !lacks_function => {
            not_found(error.origin.clone(), error.message.replace("Cannot find alias arn", "Alias not found"))
        }
        "RemovePermission" if lacks_function => {
            not_found(Origin::missing(&name.arn()), format!("No policy found for: {}", name.arn()))
        }
        "RemovePermission"
            if !lacks_version && query.state.document::<LambdaPolicy>(name.scope, &name.key()).is_none() =>
        {
            not_found(Origin::missing(&name.arn()), "No policy is associated with the given resource.")
        }
        _ if !lacks_version => return None,
        "DeleteFunction" => Name { qualifier: None, ..name }.missing(),
        "Invoke" | "PutFunctionConcurrency" => name.with(name.qualifier.unwrap_or(LATEST)).missing(),
        "CreateAlias" => name.with(request["FunctionVersion"].as_str()?).missing(),
        "GetPolicy" => not_found(Origin::missing(&name.arn()), NO_RESOURCE),
        "PutFunctionEventInvokeConfig" | "UpdateFunctionEventInvokeConfig" | "ListFunctionEventInvokeConfigs" => {
            not_found(Origin::missing(&name.arn()), "The function doesn't exist.")
        }
        "CreateFunctionUrlConfig" | "UpdateFunctionUrlConfig" | "ListFunctionUrlConfigs" => {
            not_found(Origin::missing(&name.arn()), "Function does not exist")
        }
        _ if is_alias && (operation.ends_with("Permission") || operation.ends_with("ConcurrencyConfig")) => {
            not_found(Origin::missing(&name.arn()), format!("Cannot find alias arn: {}", name.arn()))
        }
        _ if error.name.as_str() == VALIDATION => name.missing(),
        _ => return None,
    })
}
