//! `AWS::Serverless::Function`: the function, its role, its version and alias, and its URL.

use drydock_kit::Origin::{Aws, Gap};
use drydock_kit::resources::{entries, items, text};
use serde_json::{Value, json};

use super::events::{self, Target};
use super::expansion::{Expansion, Source};
use super::roles::{POLICY_VERSION, Receiver, Role, allow};
use super::values::{
    ID_DIGITS, attribute, copied, hashed_id, if_set, is_alphanumeric, is_function, is_no_value, is_on, is_set, lacks,
    or_default, reference, referenced_id, require,
};
use super::{destinations, globals, preferences};
use crate::template::Problem;

/// The tag with which SAM marks functions and nested stacks.
pub(super) const MARK: &str = "lambda:createdBy";
/// The properties that `AWS::Lambda::Function` has as well.
const PASSED: &str = "Architectures CodeSigningConfigArn Description DurableConfig{} Environment{} EphemeralStorage \
    FileSystemConfigs FunctionName Handler ImageConfig KmsKeyArn Layers[] LoggingConfig MemorySize PackageType \
    PublishToLatestPublished RecursiveLoop ReservedConcurrentExecutions Role Runtime RuntimeManagementConfig SnapStart{} \
    TenancyConfig Timeout VpcConfig";
const OWN: &str = "AssumeRolePolicyDocument{} AutoPublishAlias AutoPublishAliasAllProperties AutoPublishCodeSha256 CodeUri \
    DeadLetterQueue{} DeploymentPreference{} EventInvokeConfig{} Events{} FunctionUrlConfig{} ImageUri InlineCode \
    PermissionsBoundary Policies PropagateTags ProvisionedConcurrencyConfig RolePath SourceKMSKeyArn Tags{} Tracing \
    VersionDeletionPolicy VersionDescription";

pub(super) fn expand(expansion: &mut Expansion<'_>, source: &Source) -> Result<(), Problem> {
    let given = &source.properties;
    for name in ["CapacityProviderConfig", "FunctionScalingConfig"] {
        lacks(
            !given[name].is_null(),
            &format!("Drydock doesn't support {name}, which needs Lambda Managed Instances."),
        )?;
    }
    source.check(&[PASSED, OWN])?;
    check_tenancy(given)?;
    let tracing = expansion.resolved(&given["Tracing"])?;
    let is_traced = is_set(&given["Tracing"]) && tracing != "Disabled";
    let own = json!({
        "Code": code(expansion, given)?,
        "DeadLetterConfig": if_set(&given["DeadLetterQueue"]).map(|queue| json!({ "TargetArn": queue["TargetArn"] })),
        "Tags": source.tags(MARK)?,
        "TracingConfig": is_traced.then(|| json!({ "Mode": given["Tracing"] })),
    });
    let mut function = copied(given, PASSED, own);
    let mut role = base_role(expansion, given, is_traced)?;

    let alias = add_alias(expansion, source, &mut function)?;
    let target = match &alias {
        Some(Alias { id, .. }) => Target { kind: Receiver::Function, name: reference(id), arn: reference(id) },
        None => Target { kind: Receiver::Function, name: reference(&source.id), arn: attribute(&source.id, "Arn") },
    };
    add_url(expansion, source, &target.name)?;
    preferences::add_group(expansion, source, alias.as_ref())?;
    destinations::add_config(expansion, source, alias.as_ref(), &mut role)?;
    role.add_policies(expansion, source)?;
    events::expand(expansion, source, &target, &mut role)?;
    function["Role"] = add_role(expansion, source, &role)?;
    expansion.replace(source, &source.id, "Lambda::Function", function)?;
    Ok(())
}

/// Only the callers that can name a tenant can invoke a function that isolates its tenants.
fn check_tenancy(given: &Value) -> Result<(), Problem> {
    if !is_set(&given["TenancyConfig"]) {
        return Ok(());
    }
    let properties = ["FunctionUrlConfig", "ProvisionedConcurrencyConfig", "SnapStart"];
    let events = entries(&given["Events"]).filter_map(|(_, event)| event["Type"].as_str());
    let mut features = events.chain(properties.into_iter().filter(|name| is_set(&given[name])));
    match features.find(|name| !matches!(*name, "Api" | "HttpApi")) {
        Some(name) => {
            Err(Problem::new(Aws, format!("{name} is not supported for functions enabled with tenancy configuration.")))
        }
        None => Ok(()),
    }
}

fn code(expansion: &Expansion<'_>, given: &Value) -> Result<Value, Problem> {
    let has = |name: &str| is_set(&given[name]);
    let is_draft = expansion.surroundings.is_draft;
    if given["PackageType"] == "Image" {
        let has_runtime = has("Runtime") || has("Handler") || has("Layers");
        require(!has_runtime, Aws, "Runtime, Handler, Layers cannot be present when PackageType is of type `Image`")?;
        // `sam build` adds the image.
        require(
            has("ImageUri") || is_draft,
            Gap,
            "'ImageUri' must be set. To build and push the image, use `sam build` and then `sam package` or `sam deploy`.",
        )?;
        return Ok(json!({ "ImageUri": or_default(&given["ImageUri"], crate::placeholder::of("ImageUri")) }));
    }
    require(!has("PackageType") || given["PackageType"] == "Zip", Aws, "PackageType needs to be `Zip` or `Image`")?;
    require(
        has("Runtime") && has("Handler"),
        Aws,
        "Runtime and Handler needs to be present when PackageType is of type `Zip`",
    )?;
    require(!has("ImageConfig"), Aws, "ImageUri or ImageConfig cannot be present when PackageType is of type `Zip`")?;
    // Without either property, packaging takes the template's folder.
    require(has("InlineCode") || has("CodeUri") || is_draft, Aws, "Only one of 'InlineCode' or 'CodeUri' can be set.")?;
    let code = if has("InlineCode") {
        json!({ "ZipFile": given["InlineCode"] })
    } else {
        expansion.archive(given, "CodeUri")?
    };
    Ok(copied(given, "SourceKMSKeyArn", code))
}

fn base_role(expansion: &Expansion<'_>, given: &Value, is_traced: bool) -> Result<Role, Problem> {
    let mut role = Role::default();
    if is_set(&given["DurableConfig"]) {
        role.attach(expansion, "service-role/AWSLambdaBasicDurableExecutionRolePolicy");
    } else {
        role.attach(expansion, "AWSLambdaBasicExecutionRole");
    }
    if is_traced {
        role.attach_tracing(expansion);
    }
    if is_set(&given["VpcConfig"]) {
        role.attach(expansion, "AWSLambdaVPCAccessExecutionRole");
    }
    if let Some(queue) = if_set(&given["DeadLetterQueue"]) {
        require(
            is_set(&queue["TargetArn"]),
            Aws,
            "'DeadLetterQueue' requires Type and TargetArn properties to be specified.",
        )?;
        let action = match queue["Type"].as_str() {
            Some("SQS") => "sqs:SendMessage",
            Some("SNS") => "sns:Publish",
            _ => return Err(Problem::new(Aws, "'DeadLetterQueue' requires Type of ['SQS', 'SNS']")),
        };
        let document = json!({ "Version": POLICY_VERSION, "Statement": [allow(action, &queue["TargetArn"])] });
        role.inline.push(json!({ "PolicyName": "DeadLetterQueuePolicy", "PolicyDocument": document }));
    }
    Ok(role)
}

/// Adds the role for the cases in which the user gives none, and returns the function's property `Role`.
fn add_role(expansion: &mut Expansion<'_>, source: &Source, role: &Role) -> Result<Value, Problem> {
    let given = &source.properties["Role"];
    let id = format!("{}Role", source.id);
    let arn = attribute(&id, "Arn");
    let (property, condition) = match items(&given["Fn::If"]) {
        [] if given.is_null() => (arn, None),
        [_, yes, no] if is_no_value(yes) && is_no_value(no) => (arn, None),
        [Value::String(name), yes, no] if is_no_value(yes) => {
            (json!({ "Fn::If": [name, arn, no] }), Some(name.clone()))
        }
        [Value::String(name), yes, no] if is_no_value(no) => {
            (json!({ "Fn::If": [name, yes, arn] }), Some(expansion.negate(name, format!("NOT{name}"))))
        }
        _ => return Ok(given.clone()),
    };
    let entry = expansion.add(source, &id, "IAM::Role", role.properties(source, "lambda", &source.tags(MARK)?))?;
    if let Some(condition) = condition {
        entry["Condition"] = condition.into();
    }
    Ok(property)
}

/// The alias of `AutoPublishAlias`.
pub(super) struct Alias {
    pub(super) id: String,
    pub(super) name: String,
}

fn add_alias(expansion: &mut Expansion<'_>, source: &Source, function: &mut Value) -> Result<Option<Alias>, Problem> {
    let given = &source.properties;
    if !is_set(&given["AutoPublishAlias"]) {
        for name in ["ProvisionedConcurrencyConfig", "VersionDeletionPolicy"] {
            require(!is_set(&given[name]), Aws, &format!("'{name}' requires 'AutoPublishAlias'."))?;
        }
        return Ok(None);
    }
    let name = expansion.resolved_text(given, "AutoPublishAlias")?;
    let suffix = name.replace('-', "D").replace('_', "U");
    let is_valid = is_alphanumeric(&suffix) && !name.bytes().all(|byte| byte.is_ascii_digit());
    require(is_valid, Aws, &format!("AutoPublishAlias name ('{name}') must match (?!^[0-9]+$)([a-zA-Z0-9-_]+)."))?;

    let version_id = version_id(expansion, source, function)?;
    let version = json!({ "FunctionName": reference(&source.id), "Description": given["VersionDescription"] });
    let policy =
        or_default(&source.attributes["DeletionPolicy"], or_default(&given["VersionDeletionPolicy"], "Retain"));
    expansion.add(source, &version_id, "Lambda::Version", version)?["DeletionPolicy"] = policy;
    expansion.publish(source, "Version", &version_id);

    let id = format!("{}Alias{suffix}", source.id);
    let alias = json!({ "Name": name, "FunctionName": reference(&source.id), "FunctionVersion": attribute(&version_id, "Version") });
    expansion.add(source, &id, "Lambda::Alias", copied(given, "ProvisionedConcurrencyConfig", alias))?;
    expansion.publish(source, "Alias", &id);
    Ok(Some(Alias { id, name }))
}

/// The logical id of the version, which changes whenever a new version must be published.
fn version_id(expansion: &Expansion<'_>, source: &Source, function: &mut Value) -> Result<String, Problem> {
    let given = &source.properties;
    let prefix = format!("{}Version", source.id);
    function["Code"] = expansion.resolved(&function["Code"])?;
    if is_set(&given["AutoPublishCodeSha256"]) {
        let digest = expansion.resolved_text(given, "AutoPublishCodeSha256")?;
        // Lambda publishes a version only if the function has changed.
        function["Description"] = match expansion.resolved(&given["Description"])? {
            description if !is_set(&description) => digest.as_str().into(),
            Value::String(description) => format!("{description} {digest}").into(),
            description => json!({ "Fn::Join": [" ", [description, digest]] }),
        };
        if !digest.is_empty() {
            return Ok(prefix.chars().chain(digest.chars().take(ID_DIGITS)).collect());
        }
    }
    if is_on(&given["AutoPublishAliasAllProperties"]) {
        let mut watched = function.clone();
        for id in items(&given["Layers"]).iter().filter_map(referenced_id) {
            let mut layer = Source::new(id, id, &expansion.original["Resources"][id]);
            if layer.attributes["Type"] == "AWS::Serverless::LayerVersion" {
                globals::merge_into(&mut layer, &expansion.original["Globals"]["LayerVersion"])?;
            }
            expansion.spend(&expansion.original["Resources"][id])?;
            if is_on(&layer.properties["PublishLambdaVersion"]) {
                watched[id] = layer.properties;
            }
        }
        return Ok(hashed_id(&prefix, &watched));
    }
    let has_snapshot = !matches!(text(&given["SnapStart"]["ApplyOn"]).as_str(), "" | "None");
    let mut watched =
        copied(given, if has_snapshot { "MemorySize SnapStart" } else { "MemorySize" }, function["Code"].clone());
    for (name, value) in entries(&given["Environment"]) {
        watched[name] = value.clone();
    }
    Ok(hashed_id(&prefix, &watched))
}

fn add_url(expansion: &mut Expansion<'_>, source: &Source, function: &Value) -> Result<(), Problem> {
    let Some(config) = if_set(&source.properties["FunctionUrlConfig"]) else { return Ok(()) };
    let auth = &config["AuthType"];
    require(
        auth == "NONE" || auth == "AWS_IAM" || is_function(auth) || is_function(config),
        Aws,
        "AuthType is required to configure function property `FunctionUrlConfig`. Please provide either AWS_IAM or NONE.",
    )?;
    let url = copied(config, "AuthType Cors InvokeMode", json!({ "TargetFunctionArn": function }));
    expansion.add(source, &format!("{}Url", source.id), "Lambda::Url", url)?;
    if auth != "NONE" {
        return Ok(());
    }
    let permissions = [
        ("UrlPublicPermissions", json!({ "Action": "lambda:InvokeFunctionUrl", "FunctionUrlAuthType": "NONE" })),
        ("URLInvokeAllowPublicAccess", json!({ "Action": "lambda:InvokeFunction", "InvokedViaFunctionUrl": true })),
    ];
    for (suffix, mut permission) in permissions {
        permission["FunctionName"] = function.clone();
        permission["Principal"] = "*".into();
        expansion.add(source, &format!("{}{suffix}", source.id), "Lambda::Permission", permission)?;
    }
    Ok(())
}
