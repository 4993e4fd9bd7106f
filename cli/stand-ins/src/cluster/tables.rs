//! The kinds whose services take and return JSON.

use drydock_client::client::Kind as Call;
use drydock_client::failure::Failure;
use drydock_client::tables::call;
use drydock_cloudformation::placeholder::is_placeholder;
use drydock_model::arn::partition;
use serde_json::{Value, json};

use super::{DESCRIPTION, Visit};
use crate::kind::{DOMAIN, Kind, StandIn};

/// How the resources of a kind are listed.
struct Listing {
    kind: Kind,
    service: &'static str,
    operation: &'static str,
    items: &'static str,
    /// The field of a response that has the next page's token, and the field of a request that takes it.
    tokens: [&'static str; 2],
}

const fn listing(kind: Kind, [service, operation, items]: [&'static str; 3], tokens: [&'static str; 2]) -> Listing {
    Listing { kind, service, operation, items, tokens }
}

const NEXT_TOKEN: [&str; 2] = ["NextToken"; 2];
const NEXT_MARKER: [&str; 2] = ["NextMarker", "Marker"];

#[rustfmt::skip]
const LISTINGS: &[Listing] = &[
    listing(Kind::Bucket, ["s3", "ListBuckets", "Buckets"], ["ContinuationToken"; 2]),
    listing(Kind::CacheSubnetGroup, ["elasticache", "DescribeCacheSubnetGroups", "CacheSubnetGroups"], ["Marker"; 2]),
    listing(Kind::DbSubnetGroup, ["rds", "DescribeDBSubnetGroups", "DBSubnetGroups"], ["Marker"; 2]),
    listing(Kind::EventBus, ["events", "ListEventBuses", "EventBuses"], NEXT_TOKEN),
    listing(Kind::FileSystem, ["efs", "DescribeFileSystems", "FileSystems"], NEXT_MARKER),
    listing(Kind::HostedZone, ["route53", "ListHostedZones", "HostedZones"], NEXT_MARKER),
    listing(Kind::Key, ["kms", "ListKeys", "Keys"], NEXT_MARKER),
    listing(Kind::Namespace, ["servicediscovery", "ListNamespaces", "Namespaces"], NEXT_TOKEN),
    listing(Kind::OidcProvider, ["iam", "ListOpenIDConnectProviders", "OpenIDConnectProviderList"], ["Marker"; 2]),
    listing(Kind::Queue, ["sqs", "ListQueues", "QueueUrls"], NEXT_TOKEN),
    listing(Kind::Repository, ["ecr", "DescribeRepositories", "repositories"], ["nextToken"; 2]),
    listing(Kind::Table, ["dynamodb", "ListTables", "TableNames"], ["LastEvaluatedTableName", "ExclusiveStartTableName"]),
    listing(Kind::Topic, ["sns", "ListTopics", "Topics"], NEXT_TOKEN),
    listing(Kind::WebAcl, ["wafv2", "ListWebACLs", "WebACLs"], ["NextMarker"; 2]),
];

fn listing_of(kind: Kind) -> Result<&'static Listing, Failure> {
    let found = LISTINGS.iter().find(|listing| listing.kind == kind);
    found.ok_or_else(|| Failure::Other(format!("a stand-in of the kind {kind:?} has no name")))
}

fn after(text: &str, separator: char) -> &str {
    text.rsplit(separator).next().unwrap_or(text)
}

impl Visit<'_> {
    async fn list(&self, kind: Kind) -> Result<Vec<Value>, Failure> {
        let Listing { service, operation, items, tokens: [next, token], .. } = listing_of(kind)?;
        let mut request = if kind == Kind::WebAcl { json!({ "Scope": "REGIONAL" }) } else { json!({}) };
        let mut all = Vec::new();
        loop {
            let page = call(&self.client, Call::Read, service, operation, &request).await?;
            all.extend(page[items].as_array().into_iter().flatten().cloned());
            match page[next].as_str().filter(|next| !next.is_empty() && request[token] != **next) {
                Some(next) => request[token] = next.into(),
                None => return Ok(all),
            }
        }
    }

    pub(super) async fn find_in_table(&self, kind: Kind, text: &str) -> Result<Option<StandIn>, Failure> {
        if kind == Kind::Key {
            return self.find_key(text).await;
        }
        // A zone without a name of its own is known by its caller's reference.
        let is_meant = |item: &Value, one: &StandIn| {
            one.is_called(text.trim_start_matches("/hostedzone/")) || item["CallerReference"] == text
        };
        let all = self.list(kind).await?;
        Ok(all.iter().find_map(|item| Some(self.listed(kind, item)).filter(|one| is_meant(item, one))))
    }

    fn listed(&self, kind: Kind, item: &Value) -> StandIn {
        let field = |pointer: &str| item.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
        let by_name = |name: &str, arn: &str| StandIn::new(field(name), field(arn), field(name));
        let global = |rest: String| format!("arn:{}:{rest}", partition(&self.scope.region));
        match kind {
            Kind::Bucket => {
                let name = field("/Name");
                StandIn::new(name, &global(format!("s3:::{name}")), name)
                    .with("bucket", name)
                    .with("bucket_domain_name", format!("{name}.s3.amazonaws.com"))
                    .with("bucket_regional_domain_name", format!("{name}.s3.{}.amazonaws.com", self.scope.region))
            }
            Kind::CacheSubnetGroup => {
                by_name("/CacheSubnetGroupName", "/ARN").with("description", field("/CacheSubnetGroupDescription"))
            }
            Kind::DbSubnetGroup => by_name("/DBSubnetGroupName", "/DBSubnetGroupArn")
                .with("description", field("/DBSubnetGroupDescription")),
            Kind::EventBus => by_name("/Name", "/Arn").with("description", field("/Description")),
            Kind::FileSystem => {
                let id = field("/FileSystemId");
                StandIn::new(id, field("/FileSystemArn"), field("/CreationToken"))
                    .with("file_system_id", id)
                    .with("dns_name", format!("{id}.efs.{}.amazonaws.com", self.scope.region))
            }
            Kind::HostedZone => {
                let id = after(field("/Id"), '/');
                StandIn::new(id, &global(format!("route53:::hostedzone/{id}")), field("/Name").trim_end_matches('.'))
                    .with("zone_id", id)
                    .with("description", field("/Config/Comment"))
            }
            Kind::Namespace => StandIn::new(field("/Id"), field("/Arn"), field("/Name"))
                .with("hosted_zone", field("/Properties/DnsProperties/HostedZoneId"))
                .with("http_name", field("/Name"))
                .with("description", field("/Description")),
            Kind::OidcProvider => {
                let (arn, url) = (field("/Arn"), field("/Arn").split_once('/').unwrap_or_default().1);
                StandIn::new(arn, arn, url).with("url", url)
            }
            Kind::Queue => {
                let (url, name) = (field(""), after(field(""), '/'));
                StandIn::new(url, &self.arn("sqs", name), name).with("url", url)
            }
            Kind::Repository => by_name("/repositoryName", "/repositoryArn")
                .with("repository_url", field("/repositoryUri"))
                .with("registry_id", field("/registryId")),
            Kind::Table => StandIn::new(field(""), &self.arn("dynamodb", &format!("table/{}", field(""))), field("")),
            Kind::Topic => StandIn::new(field("/TopicArn"), field("/TopicArn"), after(field("/TopicArn"), ':')),
            // Arguments that are called `web_acl_id` take the ARN.
            _ => StandIn::new(field("/ARN"), field("/ARN"), field("/Name")).with("description", field("/Description")),
        }
    }

    pub(super) async fn create_in_table(&mut self, kind: Kind, name: &str) -> Result<(), Failure> {
        let fifo = |attribute: &str| if after(name, '.') == "fifo" { json!({ attribute: "true" }) } else { json!({}) };
        let (operation, request) = match kind {
            Kind::Key => return self.create_key(name).await,
            Kind::Bucket if self.scope.region == "us-east-1" => ("CreateBucket", json!({ "Bucket": name })),
            Kind::Bucket => (
                "CreateBucket",
                json!({ "Bucket": name, "CreateBucketConfiguration": { "LocationConstraint": self.scope.region } }),
            ),
            Kind::CacheSubnetGroup => (
                "CreateCacheSubnetGroup",
                json!({ "CacheSubnetGroupName": name, "CacheSubnetGroupDescription": DESCRIPTION, "SubnetIds": self.subnet_ids().await? }),
            ),
            Kind::DbSubnetGroup => (
                "CreateDBSubnetGroup",
                json!({ "DBSubnetGroupName": name, "DBSubnetGroupDescription": DESCRIPTION, "SubnetIds": self.subnet_ids().await? }),
            ),
            Kind::EventBus => ("CreateEventBus", json!({ "Name": name, "Description": DESCRIPTION })),
            Kind::FileSystem => ("CreateFileSystem", json!({ "CreationToken": name, "Encrypted": true })),
            Kind::HostedZone => {
                let is_nameless = is_placeholder(name) && !name.contains('.');
                let reference = if is_nameless { name.to_owned() } else { kind.invented_name(name) };
                let domain = if is_nameless { DOMAIN } else { name };
                (
                    "CreateHostedZone",
                    json!({ "Name": domain, "CallerReference": reference, "HostedZoneConfig": { "Comment": DESCRIPTION } }),
                )
            }
            Kind::Namespace => {
                let vpc = self.network().await?.vpc.id;
                ("CreatePrivateDnsNamespace", json!({ "Name": name, "Vpc": vpc, "Description": DESCRIPTION }))
            }
            Kind::OidcProvider => (
                "CreateOpenIDConnectProvider",
                json!({ "Url": format!("https://{name}"), "ClientIDList": ["sts.amazonaws.com"] }),
            ),
            Kind::Queue => ("CreateQueue", json!({ "QueueName": name, "Attributes": fifo("FifoQueue") })),
            Kind::Repository => ("CreateRepository", json!({ "repositoryName": name })),
            Kind::Table => (
                "CreateTable",
                json!({
                    "TableName": name, "BillingMode": "PAY_PER_REQUEST", "KeySchema": [{ "AttributeName": "id", "KeyType": "HASH" }],
                    "AttributeDefinitions": [{ "AttributeName": "id", "AttributeType": "S" }],
                }),
            ),
            Kind::Topic => ("CreateTopic", json!({ "Name": name, "Attributes": fifo("FifoTopic") })),
            _ => (
                "CreateWebACL",
                json!({
                    "Name": name, "Scope": "REGIONAL", "Description": DESCRIPTION, "DefaultAction": { "Allow": {} },
                    "VisibilityConfig": { "SampledRequestsEnabled": false, "CloudWatchMetricsEnabled": false, "MetricName": name },
                }),
            ),
        };
        call(&self.client, Call::Once, listing_of(kind)?.service, operation, &request).await.map(drop)
    }

    async fn describe_key(&self, id: &str) -> Result<Option<Value>, Failure> {
        match call(&self.client, Call::Read, "kms", "DescribeKey", &json!({ "KeyId": id })).await {
            Ok(mut found) => Ok(Some(found["KeyMetadata"].take())),
            Err(Failure::Ecs { exception, .. })
                if matches!(&*exception, "NotFoundException" | "InvalidArnException" | "ValidationException") =>
            {
                Ok(None)
            }
            Err(failure) => Err(failure),
        }
    }

    async fn find_key(&self, text: &str) -> Result<Option<StandIn>, Failure> {
        let Some(key) = self.describe_key(text).await? else { return Ok(None) };
        let field = |name: &str| key[name].as_str().unwrap_or_default();
        let own_alias = field("Description").strip_prefix(DESCRIPTION).map(str::trim);
        let alias = Kind::Key.name_in(text).or_else(|| own_alias.map(str::to_owned)).unwrap_or_default();
        let found = StandIn::new(field("KeyId"), field("Arn"), &alias)
            .with("key_id", field("KeyId"))
            .with("target_key_id", field("KeyId"))
            .with("target_key_arn", field("Arn"))
            .with("description", own_alias.map_or(field("Description"), |_| DESCRIPTION));
        Ok(Some(found))
    }

    /// The key's description has its alias, so a key that hasn't got its alias yet is found again.
    async fn create_key(&self, alias: &str) -> Result<(), Failure> {
        let description = format!("{DESCRIPTION} {alias}");
        let mut key = None;
        for listed in self.list(Kind::Key).await? {
            let described = self.describe_key(listed["KeyId"].as_str().unwrap_or_default()).await?;
            key = key.or(described.filter(|key| key["Description"] == description));
        }
        let key =
            match key {
                Some(key) => key,
                None => call(&self.client, Call::Once, "kms", "CreateKey", &json!({ "Description": description }))
                    .await?["KeyMetadata"]
                    .take(),
            };
        call(
            &self.client,
            Call::Once,
            "kms",
            "CreateAlias",
            &json!({ "AliasName": alias, "TargetKeyId": key["KeyId"] }),
        )
        .await
        .map(drop)
    }
}
