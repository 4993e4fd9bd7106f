//! The services behind the front of the shop example, each with its name in Cloud Map.

use bollard::Docker;
use drydock_client::client::{Kind, client_token};
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::load::request::{SERVICE, TASK_DEFINITION};
use drydock_client::pages;
use drydock_commands::task_definition;
use drydock_kit::proto::recorded::{ReadResourceRequest, WriteResourceRequest};
use drydock_proto::ecs::{CreateServiceRequest, ServiceRegistry};
use serde_json::{Value, json};

use super::console::Console;
use super::example::{embedded, watch};
use super::image;

const CLOUD_MAP: &str = "servicediscovery";
const NAMESPACE: &str = "shop.internal";
/// The TTL of the names, which is also how long a task drains.
const TTL_S: u32 = 5;
/// Each service with its task definition.
const BACKENDS: [(&str, &str); 2] = [
    ("store", include_str!("../../../../examples/shop/store.json")),
    ("api", include_str!("../../../../examples/shop/api.json")),
];

/// Creates what is missing of the image, the names and the services, and waits until the services run.
///
/// # Errors
/// Those of Docker and of the calls, or a service doesn't start in time.
pub(super) async fn start_backends(
    context: &Context,
    console: &Console,
    service: &str,
    docker: Option<&Docker>,
) -> Result<(), Failure> {
    if let Some(docker) = docker {
        image::make_hello(docker).await?;
    }
    for (name, definition) in BACKENDS {
        let (found, _) = pages::services(&context.client, &context.cluster, &[name.to_owned()]).await?;
        if found.iter().any(|service| service.status() == "ACTIVE") {
            continue;
        }
        let registered = task_definition::register(context, embedded(definition, TASK_DEFINITION)?).await?;
        console.line(&format!("{} (examples/shop/{name}.json)", task_definition::registered(&registered)));
        let request = CreateServiceRequest {
            cluster: context.in_cluster(),
            client_token: Some(client_token()?),
            service_name: Some(name.to_owned()),
            task_definition: Some(name.to_owned()),
            service_registries: vec![ServiceRegistry {
                registry_arn: registry(context, name).await?,
                ..Default::default()
            }],
            ..embedded(service, SERVICE)?
        };
        context.client.ask(Kind::Idempotent, request).await?;
        console.line(&format!("created service {name}, which tasks find as {name}.{NAMESPACE}"));
    }
    for (name, _) in BACKENDS {
        watch(context, console, name).await?;
    }
    Ok(())
}

/// The ARN of a service in the example's namespace.
async fn registry(context: &Context, name: &str) -> Result<Option<String>, Failure> {
    // Tasks of every VPC see a namespace whose VPC doesn't exist.
    let namespace = json!({ "Name": NAMESPACE, "Vpc": "vpc-shop" });
    let filter = json!({ "Name": "NAME", "Values": [NAMESPACE] });
    let namespace = ensure(context, ("Namespaces", filter), ("CreatePrivateDnsNamespace", namespace)).await?;
    let records = json!([{ "Type": "A", "TTL": TTL_S }]);
    let service = json!({ "Name": name, "NamespaceId": namespace["Id"], "DnsConfig": { "DnsRecords": records } });
    let filter = json!({ "Name": "NAMESPACE_ID", "Values": [namespace["Id"]] });
    let service = ensure(context, ("Services", filter), ("CreateService", service)).await?;
    Ok(service["Arn"].as_str().map(str::to_owned))
}

/// Finds the resource of a list that has the name in the request, and creates it first if it is missing.
async fn ensure(
    context: &Context,
    (list, filter): (&str, Value),
    (create, request): (&str, Value),
) -> Result<Value, Failure> {
    let find = async || -> Result<Option<Value>, Failure> {
        let (service, operation) = (CLOUD_MAP.to_owned(), format!("List{list}"));
        let listing = ReadResourceRequest { service, operation, request: json!({ "Filters": [filter] }).to_string() };
        let listed: Value =
            serde_json::from_str(&context.client.ask(Kind::Read, listing).await?.json).unwrap_or_default();
        Ok(listed[list].as_array().into_iter().flatten().find(|one| one["Name"] == request["Name"]).cloned())
    };
    if let Some(found) = find().await? {
        return Ok(found);
    }
    let creation = WriteResourceRequest {
        service: CLOUD_MAP.to_owned(),
        operation: create.to_owned(),
        request: request.to_string(),
    };
    if let Err(failure) = context.client.ask(Kind::Idempotent, creation).await {
        // The client repeats a request whose response is late, and the repetition is refused as a duplicate.
        return find().await?.ok_or(failure);
    }
    Ok(find().await?.unwrap_or_default())
}
