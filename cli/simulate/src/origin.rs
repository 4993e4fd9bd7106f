//! Where a rehearsal reads its live cluster: from Drydock's controllers, or from AWS through the user's AWS CLI. Changes nothing.

use std::collections::{BTreeMap, BTreeSet};

pub(super) use drydock_client::aws_cli::{Call, PARALLEL_CALLS_MAX, Read};
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::pages::{PAGE, SERVICES_A_CALL};
use drydock_client::{control, pages, tables};
use drydock_proto::ecs::{self, ContainerInstance, ContainerInstanceStatus, DesiredStatus, Service, Task};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::Value;

use super::aws::Aws;

#[derive(Debug, Clone, Copy)]
pub(super) enum Origin<'a> {
    Drydock(&'a Context),
    Aws(&'a Aws),
}

/// Returns the results in the order of the calls. The first failure cancels the other calls.
pub(super) async fn in_parallel<T>(
    calls: impl IntoIterator<Item = impl Future<Output = Result<T, Failure>>>,
) -> Result<Vec<T>, Failure> {
    stream::iter(calls).buffered(PARALLEL_CALLS_MAX).try_collect().await
}

impl Origin<'_> {
    pub(super) async fn ask<Q: Read>(self, request: Q) -> Result<Q::Answer, Failure> {
        match self {
            Self::Drydock(context) => context.client.ask(Kind::Read, request).await,
            Self::Aws(aws) => aws.ask(&request).await,
        }
    }

    /// The items in `field` of all pages, for an operation without generated types.
    pub(super) async fn list(self, call: Call, request: Value, field: &str) -> Result<Vec<Value>, Failure> {
        match self {
            Self::Drydock(context) => {
                tables::all(&context.client, call.service(), call.operation(), request, field).await
            }
            Self::Aws(aws) => aws.list(call, None, &request, field).await,
        }
    }

    /// Lets a rehearsal go on without a part that AWS doesn't show to this user. The report then names `part` as not checked.
    pub(super) fn optional<T>(self, part: &str, result: Result<T, Failure>) -> Result<Option<T>, Failure> {
        match self {
            Self::Drydock(_) => result.map(Some),
            Self::Aws(aws) => Ok(aws.optional(part, result)),
        }
    }

    fn cluster_name(self) -> Option<String> {
        match self {
            Self::Drydock(context) => context.in_cluster(),
            Self::Aws(aws) => aws.cluster().cluster_name.clone(),
        }
    }

    /// Without a page size, one run of the AWS CLI fetches all pages.
    fn page_size(self) -> Option<i32> {
        pages::page_size().filter(|_| matches!(self, Self::Drydock(_)))
    }

    pub(super) async fn cluster(self) -> Result<Option<ecs::Cluster>, Failure> {
        match self {
            Self::Drydock(context) => {
                let (mut clusters, _) =
                    pages::clusters(&context.client, std::slice::from_ref(&context.cluster)).await?;
                Ok(clusters.pop())
            }
            Self::Aws(aws) => Ok(Some(aws.cluster().clone())),
        }
    }

    pub(super) async fn active_instances(self) -> Result<Vec<ContainerInstance>, Failure> {
        let arns = pages::all(async |next_token| {
            let request = ecs::ListContainerInstancesRequest {
                cluster: self.cluster_name(),
                status: Some(ContainerInstanceStatus::Active.into()),
                max_results: self.page_size(),
                next_token,
                ..Default::default()
            };
            let page = self.ask(request).await?;
            Ok((page.container_instance_arns, page.next_token))
        })
        .await?;
        let calls = arns.chunks(PAGE).map(|arns| {
            self.ask(ecs::DescribeContainerInstancesRequest {
                cluster: self.cluster_name(),
                container_instances: arns.to_vec(),
                ..Default::default()
            })
        });
        Ok(in_parallel(calls).await?.into_iter().flat_map(|response| response.container_instances).collect())
    }

    pub(super) async fn services(self) -> Result<Vec<Service>, Failure> {
        let arns = pages::all(async |next_token| {
            let request = ecs::ListServicesRequest {
                cluster: self.cluster_name(),
                max_results: self.page_size(),
                next_token,
                ..Default::default()
            };
            let page = self.ask(request).await?;
            Ok((page.service_arns, page.next_token))
        })
        .await?;
        let calls = arns.chunks(SERVICES_A_CALL).map(|arns| {
            self.ask(ecs::DescribeServicesRequest {
                cluster: self.cluster_name(),
                services: arns.to_vec(),
                ..Default::default()
            })
        });
        Ok(in_parallel(calls).await?.into_iter().flat_map(|response| response.services).collect())
    }

    /// At most `limit` running tasks, and as many stopped tasks.
    pub(super) async fn tasks(self, limit: usize) -> Result<Vec<Task>, Failure> {
        let lists = [DesiredStatus::Running, DesiredStatus::Stopped].map(|status| self.task_arns(status));
        let lists = in_parallel(lists).await?;
        // A task that stops meanwhile is in both lists.
        let arns: BTreeSet<String> = lists.into_iter().flat_map(|arns| arns.into_iter().take(limit)).collect();
        let arns = Vec::from_iter(arns);
        let calls = arns.chunks(PAGE).map(|arns| {
            self.ask(ecs::DescribeTasksRequest {
                cluster: self.cluster_name(),
                tasks: arns.to_vec(),
                ..Default::default()
            })
        });
        Ok(in_parallel(calls).await?.into_iter().flat_map(|response| response.tasks).collect())
    }

    async fn task_arns(self, status: DesiredStatus) -> Result<Vec<String>, Failure> {
        pages::all(async |next_token| {
            let request = ecs::ListTasksRequest {
                cluster: self.cluster_name(),
                desired_status: Some(status.into()),
                max_results: self.page_size(),
                next_token,
                ..Default::default()
            };
            let page = self.ask(request).await?;
            Ok((page.task_arns, page.next_token))
        })
        .await
    }

    /// The zone of each of these subnets, as far as it is known.
    pub(super) async fn zones(self, subnets: &BTreeSet<&String>) -> Result<BTreeMap<String, String>, Failure> {
        if subnets.is_empty() {
            return Ok(BTreeMap::new());
        }
        let mut zones: BTreeMap<String, String> = match self {
            // Unlike DescribeSubnets, this also has the subnets that were only declared or named.
            Self::Drydock(context) => {
                let response = control::names(&context.client).await?;
                let declared = response.names.into_iter().flat_map(|names| names.subnets);
                let known = response.assigned_subnets.into_iter().chain(declared);
                known.map(|subnet| (subnet.id, subnet.availability_zone)).collect()
            }
            Self::Aws(aws) => aws.zones(subnets).await,
        };
        zones.retain(|id, _| subnets.contains(id));
        Ok(zones)
    }
}
