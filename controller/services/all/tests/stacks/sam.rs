//! The SAM transform: its stacks, its mistakes, and the packaging of local paths. `sam_translator.rs` compares it with AWS's.

use drydock_cloudformation::Template;
use drydock_kit::resources::entries;
use drydock_world::done;
use serde_json::{Value, json};

use super::{Cloud, list, output};

const FUNCTIONS: &str = include_str!("../../../../../tests/templates/sam/functions.yaml");
const APIS: &str = include_str!("../../../../../tests/templates/sam/apis.yaml");
const OUTSIDE: &str = include_str!("../../../../../tests/templates/sam/outside.yaml");
const SITE: &str = include_str!("../../../../../tests/templates/sam/app/site.yaml");

pub(super) fn preview(body: &str) -> Result<Value, String> {
    Template::parse(body).and_then(Template::preview).map(|template| template.root).map_err(|error| error.message)
}

/// These tests have no store for code, so their functions are images. They have no log groups either.
fn with_images(body: &str) -> String {
    let mut root = Template::parse(body).unwrap().root;
    root["Globals"]["Function"].as_object_mut().unwrap().retain(|name, _| name != "Runtime" && name != "Handler");
    root["Resources"].as_object_mut().unwrap().remove("Logs");
    if let Some(events) = root.pointer_mut("/Resources/Listener/Properties/Events") {
        events.as_object_mut().unwrap().remove("Errors");
    }
    for resource in root["Resources"].as_object_mut().unwrap().values_mut() {
        if resource["Type"] == "AWS::Serverless::Function" {
            resource["Properties"]["PackageType"] = "Image".into();
            resource["Properties"]["ImageUri"] = "shop".into();
        }
    }
    root.to_string()
}

#[track_caller]
fn succeed(cloud: &mut Cloud, operation: &str, request: Value) -> Value {
    let stack = cloud.run(operation, request);
    let status = format!("{}_COMPLETE", operation.trim_end_matches("Stack").to_uppercase());
    let failures: Vec<String> =
        cloud.events(&stack["StackId"]).into_iter().filter(|event| event.contains("_FAILED")).collect();
    assert_eq!((&stack["StackStatus"], failures), (&json!(status), Vec::new()));
    stack
}

#[test]
fn generated_resources_have_the_logical_ids_of_aws() {
    for (body, count, ids) in [
        (
            FUNCTIONS,
            42,
            "WorkerVersiona093f971bf WorkerAliasblueD1 ListenerBufferedEventSourceMapping ListenerToQueuePolicy",
        ),
        (APIS, 28, "RestStage065afdce56 WebAnyPermissionProd ServerlessHttpApiApiGatewayDefaultStage"),
        (OUTSIDE, 29, "Tools63bd2d6310 ApiGatewayDomainName86b13a8511 RecordSetGroupf7e1bc35af ServerlessUsagePlanKey"),
    ] {
        let root = preview(body).unwrap();
        let found: Vec<&str> = entries(&root["Resources"]).map(|(id, _)| id.as_str()).collect();
        assert!(found.len() == count && ids.split(' ').all(|id| found.contains(&id)), "{found:?}");
    }
}

#[test]
fn a_changed_function_gets_a_new_version_behind_its_alias() {
    let cloud = &mut Cloud::new();
    let request = |body: &str| Cloud::request("shop", &with_images(body), &[("Stage", "live")]);
    let created = succeed(cloud, "CreateStack", request(FUNCTIONS));
    assert!(output(&created, "Alias").ends_with(":live"));
    assert_eq!(output(&created, "Version"), "1");
    assert_eq!(succeed(cloud, "UpdateStack", request(FUNCTIONS))["Outputs"], created["Outputs"]);

    let updated = succeed(cloud, "UpdateStack", request(&FUNCTIONS.replace("LEVEL: debug", "LEVEL: trace")));
    assert_eq!((output(&updated, "Version"), output(&updated, "Alias")), ("2", output(&created, "Alias")));
    succeed(cloud, "DeleteStack", json!({ "StackName": "shop" }));
    assert_eq!(cloud.queues(), [""; 0]);
}

#[test]
fn a_changed_route_deploys_the_api_again() {
    let cloud = &mut Cloud::new();
    let paths = |cloud: &mut Cloud, stack: &Value| {
        let found = done(&mut cloud.world, "apigateway:GetResources", json!({ "restApiId": output(stack, "Api") }));
        let mut paths: Vec<&str> = list(&found["items"]).iter().map(|item| item["path"].as_str().unwrap()).collect();
        paths.sort_unstable();
        paths.join(" ")
    };
    let created = succeed(cloud, "CreateStack", Cloud::request("shop", &with_images(APIS), &[]));
    assert_eq!(output(&created, "Stage"), "v-1");
    assert_eq!(paths(cloud, &created), "/ /{proxy+}");

    let body = with_images(&APIS.replace("/preview", "/next"));
    let updated = succeed(cloud, "UpdateStack", Cloud::request("shop", &body, &[("Stage", "green")]));
    assert_eq!(paths(cloud, &updated), "/ /next /{proxy+}");
    assert_ne!(output(&updated, "Deployment"), output(&created, "Deployment"));
    succeed(cloud, "DeleteStack", json!({ "StackName": "shop" }));
}

#[test]
fn the_language_extensions_run_first_and_both_stages_can_be_read() {
    let body = r#"
Transform: [AWS::LanguageExtensions, AWS::Serverless-2016-10-31]
Parameters:
  Names: { Type: CommaDelimitedList }
  Key: { Type: String, NoEcho: true }
Resources:
  Fn::ForEach::Functions:
    - Name
    - !Ref Names
    - Job${Name}:
        Type: AWS::Serverless::Function
        Properties:
          PackageType: Image
          ImageUri: job
          AutoPublishAlias: !Sub "${AWS::StackName}${Name}"
          Environment: { Variables: { KEY: !Ref Key } }
Outputs:
  Alias: { Value: !Ref JobB.Alias }
"#;
    let cloud = &mut Cloud::new();
    cloud.done("ValidateTemplate", json!({ "TemplateBody": body }));
    let request = Cloud::request("jobs", body, &[("Names", "A,B"), ("Key", "hunter2")]);
    for (given, missing) in [("CAPABILITY_IAM", "CAPABILITY_AUTO_EXPAND"), ("CAPABILITY_AUTO_EXPAND", "CAPABILITY_IAM")]
    {
        let mut request = request.clone();
        request["Capabilities"] = json!([given]);
        assert!(cloud.ask("CreateStack", request).unwrap_err().contains(missing));
    }
    assert!(output(&succeed(cloud, "CreateStack", request), "Alias").ends_with(":jobsB"));

    let original = cloud.done("GetTemplate", json!({ "StackName": "jobs", "TemplateStage": "Original" }));
    assert_eq!(original["TemplateBody"], body);
    let processed: Value =
        cloud.done("GetTemplate", json!({ "StackName": "jobs" }))["TemplateBody"].as_str().unwrap().parse().unwrap();
    assert_eq!(processed.get("Transform"), None);
    assert_eq!(processed["Resources"]["JobARole"]["Type"], "AWS::IAM::Role");
    assert_eq!(processed["Resources"]["JobA"]["Properties"]["Environment"]["Variables"]["KEY"], "****");
}

#[test]
fn a_mistake_names_its_line() {
    // The last column is the start of the line.
    for (body, right, wrong, words, place) in [
        (FUNCTIONS, "Timeout: 5", "Role: x", "'Role' is not a supported property", "Role: x"),
        (FUNCTIONS, "Tracing:", "Tracking:", "property Tracking not defined", "Worker:"),
        (FUNCTIONS, "{ TableName:", "{ Table:", "don't have values", "- DynamoDBCrudPolicy"),
        (FUNCTIONS, "Type: CloudWatchLogs", "Type: MSK", "Drydock doesn't support events of the type MSK", "Errors:"),
        (FUNCTIONS, "  Logs:", "  WorkerRole:", "already exists", "Worker:"),
        (FUNCTIONS, "Queue.Arn, Batch", "Quay.Arn, Batch", "undefined resource Quay", "Properties:\n      InlineCode"),
        (APIS, "Authorizer: Staff", "Authorizer: Stuff", "[Stuff]", "Stock:"),
        (APIS, "Path: /health", "Path: \"/orders/{id}\"", "defined multiple times", "Orders:"),
        (SITE, "", "", "not a valid S3 Uri", "Greeter:"),
    ] {
        let body = body.replacen(right, wrong, 1);
        let error = Cloud::new().explained_refusal(&body);
        let line = body[..body.find(place).unwrap()].lines().count();
        assert!(error.contains(words) && error.contains(&format!("(line {line})")), "{line}: {error}");
    }
}

#[test]
fn types_that_are_not_expanded_are_refused_by_name() {
    let body = "Transform: AWS::Serverless-2016-10-31
Resources:
  Graph: { Type: AWS::Serverless::GraphQLApi }
  Public: { Type: AWS::Serverless::Application, Properties: { Location: { ApplicationId: a, SemanticVersion: 1.0.0 } } }";
    let error = Cloud::new().explained_refusal(body);
    assert!(error.contains("GraphQLApi (Graph)") && error.contains("Application Repository (Public)"), "{error}");
}

#[test]
fn a_definition_that_only_a_deployment_can_include_is_no_mistake() {
    let snippet = "{ Fn::Transform: { Name: AWS::Include, Parameters: { Location: 's3://code/api.yaml' } } }";
    let body = APIS.replace("OpenApiVersion: 3.0.1", &format!("DefinitionBody: {snippet}"));
    assert_eq!(preview(&body).unwrap()["Resources"]["Rest"]["Type"], "AWS::ApiGateway::RestApi");
}

#[test]
fn globals_cannot_multiply_without_a_bound() {
    let table = json!({ "Type": "AWS::Serverless::SimpleTable" });
    let template = json!({
        "Transform": "AWS::Serverless-2016-10-31",
        "Globals": { "SimpleTable": { "SSESpecification": { "KMSMasterKeyId": "k".repeat(50_000) } } },
        "Resources": (0..500).map(|number| (format!("Table{number}"), table.clone())).collect::<Value>(),
    });
    assert!(preview(&template.to_string()).unwrap_err().contains("16 MiB"));
}

fn pointers(value: &Value, pointer: &str, all: &mut Vec<String>) {
    let fields = entries(value).map(|(name, field)| (name.replace('~', "~0").replace('/', "~1"), field));
    for (step, inner) in fields.chain(list(value).iter().enumerate().map(|(index, item)| (index.to_string(), item))) {
        let pointer = format!("{pointer}/{step}");
        pointers(inner, &pointer, all);
        all.push(pointer);
    }
}

#[test]
fn values_of_wrong_shapes_are_expanded_or_refused() {
    damage_values(11);
}

#[test]
#[ignore = "full"]
fn each_value_of_a_wrong_shape_is_expanded_or_refused() {
    damage_values(1);
}

/// Damages every `step`th value of the templates, one at a time.
fn damage_values(step: usize) {
    let shapes = json!([null, "é{", [[]], { "é": 1 }, { "Fn::If": ["IsGreen", 1, { "Ref": "AWS::NoValue" }] }]);
    for body in [FUNCTIONS, APIS, OUTSIDE] {
        let root = Template::parse(body).unwrap().root;
        let mut places = Vec::new();
        pointers(&root, "", &mut places);
        let mut refusals = 0;
        for (index, place) in places.iter().enumerate().step_by(step) {
            // Structures are taken apart, so they get every shape. Scalars are mostly copied.
            let is_structure = root.pointer(place).is_some_and(Value::is_object);
            for shape in
                list(&shapes).iter().cycle().skip(index).take(if is_structure { list(&shapes).len() } else { 1 })
            {
                let mut damaged = root.clone();
                damaged.pointer_mut(place).unwrap().clone_from(shape);
                refusals += usize::from(preview(&damaged.to_string()).is_err());
            }
        }
        assert!(refusals * step > places.len() / 4, "{refusals}");
    }
}

fn packaged(body: &str) -> String {
    let template = Template::parse(body).unwrap();
    let uploads: Vec<_> =
        template.artifacts().iter().map(|artifact| (artifact.clone(), artifact.path.clone())).collect();
    template.packaged("code", &uploads)
}

#[test]
fn packaging_replaces_local_paths_and_keeps_the_lines() {
    let expected = SITE.replace("Uri: layer", "Uri: \"s3://code/layer\"").replace("src/", "\"s3://code/src/\"");
    assert_eq!(packaged(SITE), expected);
    assert_eq!(packaged(&SITE.replace("src/", "'src/'")), expected);
    assert_eq!(packaged(OUTSIDE), OUTSIDE);
    let plain = "# Café\nResources:\n  Job: { Type: AWS::Lambda::Function, Properties: { Code: job.zip } }";
    assert_eq!(packaged(plain), plain.replace("job.zip", r#"{"S3Bucket":"code","S3Key":"job.zip"}"#));

    let without_path = preview(&packaged(&SITE.replace("CodeUri: src/", ""))).unwrap();
    assert_eq!(without_path["Resources"]["Greeter"]["Properties"]["Code"], json!({ "S3Bucket": "code", "S3Key": "." }));
}
