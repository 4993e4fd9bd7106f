//! Clusters, and whatever tasks need in order to start.

use drydock_client::client::{Kind as Call, refused};
use drydock_client::failure::Failure;
use drydock_cloudformation::placeholder;
use drydock_kit::authorization::Arn;
use drydock_model::arn::is_region_name;
use drydock_proto::control::assets_client::AssetsClient;
use drydock_proto::control::{AssetLocation, UploadAssetRequest};
use drydock_proto::ecs::{CreateClusterRequest, DescribeClustersRequest, TaskDefinition};
use drydock_proto::logs::{CreateLogGroupRequest, DescribeLogGroupsRequest};
use drydock_proto::ssm::ParameterType;
use serde_json::Value;
use tonic::transport::Channel;
use tonic::{Extensions, Request, Status};

use super::{DESCRIPTION, Visit, some};
use crate::kind::{Kind, Literal, StandIn};
use crate::ledger::Invention;
use crate::need::{Need, Shape};
use crate::task_needs::{Needs, content, parameter_and_selector};
use crate::values::{Slot, text_of};

/// The versions that a parameter keeps. A task that reads a later one fails.
const VERSIONS_MAX: i64 = 100;

impl Visit<'_> {
    pub(crate) async fn supply_tasks(&mut self, definition: &TaskDefinition) -> Result<bool, Failure> {
        let needs = Needs::of(&definition.container_definitions);
        let home = self.scope.region.clone();
        for (arn, keys) in needs.secrets {
            let Some(name) = Kind::Secret.name_in(arn) else { continue };
            let literal = Literal::of(arn);
            self.enter(literal.as_ref().map_or("", |literal| literal.arn.region), &home)?;
            // In this account, a task finds a secret only by its own ARN. A stand-in's name has the six characters too, so it matches.
            let found = match literal.is_none_or(|literal| self.scope.contains(&literal.arn)) {
                true => self.find_secret(arn).await?,
                false => self.find_stored(Kind::Secret, arn).await?,
            };
            // The ARN that has replaced another account's ends with random characters, which no user could name in `values`.
            let stand_in = found.as_ref().filter(|found| found.text("description") == DESCRIPTION && found.arn == arn);
            let name = stand_in.map_or(name, |stand_in| stand_in.name.clone());
            self.fill(&format!("secret.{name}"), Kind::Secret, found, &name, Some(&content(keys))).await?;
        }
        // A task reads all parameters in its own region.
        self.enter("", &home)?;
        for (from, variables) in needs.parameters {
            self.supply_parameter(from, variables).await?;
        }
        for arn in needs.files {
            self.supply_file(arn).await?;
        }
        for (name, region) in needs.log_groups.into_iter().filter(|(name, _)| Kind::LogGroup.name_in(name).is_some()) {
            self.enter(region, &home)?;
            let group = self.provide(Kind::LogGroup, &Slot::of(name), Some(name)).await?;
            if !self.is_listed(&group.stand_in) {
                self.record(&group.stand_in.arn, &group, None);
            }
        }
        Ok(self.creations > 0)
    }

    /// Goes on in a region, or at home if the text names none.
    fn enter(&mut self, region: &str, home: &str) -> Result<(), Failure> {
        let region = if is_region_name(region) { region } else { home };
        if region != self.scope.region {
            self.client = self.client.in_region(Some(region))?;
            region.clone_into(&mut self.scope.region);
            self.network = None;
        }
        Ok(())
    }

    async fn supply_parameter(&mut self, from: &str, names: Vec<String>) -> Result<(), Failure> {
        let Some((name, selector)) = parameter_and_selector(from) else { return Ok(()) };
        let need = Need { names, shape: Shape::Text };
        let parameter = self.fill(&format!("ssm.{name}"), Kind::Parameter, None, &name, Some(&need)).await?;
        if let Ok(version) = selector.trim_start_matches(':').parse::<i64>()
            && parameter.text("description") == DESCRIPTION
            && let Some(current) = self.parameter(&parameter.name).await?
        {
            for _ in current.version()..version.min(VERSIONS_MAX) {
                self.put_parameter(current.name(), current.value(), current.r#type() == ParameterType::StringList)
                    .await?;
                self.creations += 1;
            }
        }
        Ok(())
    }

    /// Creates a missing object with the user's text or variables, or else with only a comment.
    async fn supply_file(&mut self, arn: &str) -> Result<(), Failure> {
        let path = Arn::parse(arn).filter(|arn| arn.service == "s3").and_then(|arn| arn.resource.split_once('/'));
        let Some((bucket, key)) =
            path.filter(|(bucket, key)| Kind::Bucket.name_in(bucket).is_some() && !key.is_empty())
        else {
            return Ok(());
        };
        let given = self.given.get(arn).map(|value| match value {
            Value::Object(variables) => {
                variables.iter().map(|(name, value)| [name, "=", &text_of(value), "\n"].concat()).collect()
            }
            text => text_of(text),
        });
        let text = given.clone().unwrap_or_else(|| format!("# A stand-in for {arn}\n"));
        let location = AssetLocation { bucket: bucket.to_owned(), key: key.to_owned() };
        // This call also creates the bucket.
        let prepare = async |channel: Channel, request: Request<AssetLocation>| {
            let (mut api, metadata) = (AssetsClient::new(channel), request.metadata().clone());
            Ok::<_, Status>(api.prepare_asset(request).await?.map(|prepared| (prepared.exists, api, metadata)))
        };
        let (exists, mut api, metadata) = self.client.call(Call::Idempotent, location.clone(), prepare).await?;
        let (own, current) = (format!("File {arn} "), format!("File {arn} {}", placeholder::of(&text)));
        let is_outdated =
            given.is_some() && self.ledger.claims.iter().any(|claim| claim.starts_with(&own) && *claim != current);
        if exists && !is_outdated {
            return Ok(());
        }
        let header = UploadAssetRequest { location: Some(location), size: text.len() as u64, data: Vec::new() };
        let messages =
            tokio_stream::iter([header, UploadAssetRequest { data: text.into_bytes(), ..Default::default() }]);
        self.ledger.record(Invention {
            source: arn.to_owned(),
            value: "".into(),
            ids: vec![arn.to_owned()],
            is_guess: false,
        });
        self.save()?;
        Box::pin(api.upload_asset(Request::from_parts(metadata, Extensions::new(), messages)))
            .await
            .map_err(|status| refused(&status))?;
        self.ledger.claims.retain(|claim| !claim.starts_with(&own));
        self.ledger.claims.insert(current);
        self.creations += 1;
        Ok(())
    }

    pub(super) async fn find_cluster(&self, text: &str) -> Result<Option<StandIn>, Failure> {
        let Some(name) = Kind::Cluster.name_in(text) else { return Ok(None) };
        let found = self.read(DescribeClustersRequest { clusters: vec![name], ..Default::default() }).await?.clusters;
        let active = found.iter().find(|cluster| cluster.status() == "ACTIVE");
        Ok(active.map(|one| {
            StandIn::new(one.cluster_arn(), one.cluster_arn(), one.cluster_name())
                .with("cluster_name", one.cluster_name())
        }))
    }

    pub(super) async fn create_cluster(&self, name: &str) -> Result<(), Failure> {
        let capacity_providers = vec!["FARGATE".to_owned(), "FARGATE_SPOT".to_owned()];
        self.write(CreateClusterRequest { cluster_name: some(name), capacity_providers, ..Default::default() })
            .await
            .map(drop)
    }

    /// The groups whose names begin like this one. A group precedes those with longer names, so one page is enough.
    pub(super) async fn log_groups(&self, text: &str) -> Result<Vec<StandIn>, Failure> {
        let Some(name) = Kind::LogGroup.name_in(text) else { return Ok(Vec::new()) };
        let found =
            self.read(DescribeLogGroupsRequest { log_group_name_prefix: Some(name), ..Default::default() }).await?;
        let all = found.log_groups.iter();
        Ok(all
            .map(|one| StandIn::new(one.log_group_name(), one.arn().trim_end_matches(":*"), one.log_group_name()))
            .collect())
    }

    pub(super) async fn create_log_group(&self, name: &str) -> Result<(), Failure> {
        self.write(CreateLogGroupRequest { log_group_name: some(name), ..Default::default() }).await.map(drop)
    }
}
