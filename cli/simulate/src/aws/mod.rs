//! `--from-aws`: one cluster of an AWS account, read through the user's AWS CLI. It can make only the calls of [`Call`].

mod decode;
pub(super) mod references;

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};

use drydock_client::aws_cli;
use drydock_client::failure::Failure;
use drydock_client::options::Options;
use drydock_client::output::Screen;
use drydock_client::output::reminder::Reminder;
use drydock_model::arn::{is_region_name, short_name};
use drydock_proto::ecs::{Cluster, DescribeClustersRequest, ListClustersRequest};
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use super::origin::{Call, PARALLEL_CALLS_MAX, Read, in_parallel};

/// EC2's limit on the values of a request's filters.
const FILTER_VALUES_MAX: usize = 200;
/// Names of other clusters in the error about a missing cluster; the rest isn't shown.
const SUGGESTIONS_MAX: usize = 20;

/// Reports its progress on stderr until it is dropped.
#[derive(Debug)]
pub(super) struct Aws {
    /// `None` leaves the region to the CLI.
    region: Option<String>,
    cluster: Cluster,
    turns: Semaphore,
    reminder: Reminder,
    finished_calls: Cell<u32>,
    /// The error of each operation that got no response. It isn't tried again, because each try could take the whole timeout.
    outages: RefCell<BTreeMap<Call, String>>,
    /// The parts that couldn't be read, each with the first reason.
    unread: RefCell<BTreeMap<String, String>>,
}

/// The region of an ARN.
pub(super) fn region_of(arn: &str) -> Option<&str> {
    arn.strip_prefix("arn:")?.split(':').nth(2)
}

impl Aws {
    /// Finds the cluster. These first calls run alone, so that the CLI asks for an MFA code only once.
    pub(super) async fn open(options: &Options, screen: &Screen) -> Result<Self, Failure> {
        if options.endpoint.is_some() || options.stale {
            let message =
                "--endpoint and --stale are for Drydock's controllers: with --from-aws, set AWS_ENDPOINT_URL instead";
            return Err(Failure::Usage(message.to_owned()));
        }
        let mut aws = Self {
            region: chosen_region(options)?,
            cluster: Cluster::default(),
            turns: Semaphore::new(PARALLEL_CALLS_MAX),
            reminder: Reminder::start("the AWS CLI"),
            finished_calls: Cell::new(0),
            outages: RefCell::default(),
            unread: RefCell::default(),
        };
        aws.cluster = aws.find_cluster(options).await?;
        screen.note(&format!("reading {} through the AWS CLI", aws.cluster.cluster_arn()));
        Ok(aws)
    }

    async fn find_cluster(&self, options: &Options) -> Result<Cluster, Failure> {
        let name = options.cluster_name();
        if let Some(cluster) = self.describe_cluster(name).await? {
            return Ok(cluster);
        }
        let others = match self.ask(&ListClustersRequest::default()).await {
            Ok(response) => response.cluster_arns,
            Err(failure) => return Err(Failure::Usage(format!("there is no cluster {name}, and {failure}"))),
        };
        if let (None, [only]) = (&options.cluster, &others[..])
            && let Some(cluster) = self.describe_cluster(only).await?
        {
            return Ok(cluster);
        }
        let names: Vec<&str> = others.iter().take(SUGGESTIONS_MAX).map(|arn| short_name(arn)).collect();
        let hint = if names.is_empty() {
            "the account has no clusters in this region: check AWS_PROFILE and --region".to_owned()
        } else {
            format!("choose a cluster with --cluster, such as {}", names.join(", "))
        };
        Err(Failure::Usage(format!("there is no cluster {name}\nhint: {hint}")))
    }

    async fn describe_cluster(&self, name: &str) -> Result<Option<Cluster>, Failure> {
        let request = DescribeClustersRequest { clusters: vec![name.to_owned()], ..Default::default() };
        Ok(self.ask(&request).await?.clusters.into_iter().find(|cluster| cluster.status() != "INACTIVE"))
    }

    pub(super) const fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Without a `region`, the call goes to the cluster's region.
    async fn call(&self, call: Call, region: Option<&str>, request: &Value) -> Result<Value, Failure> {
        let _turn = self.turns.acquire().await.map_err(|error| Failure::Other(error.to_string()))?;
        let outage = self.outages.borrow().get(&call).cloned();
        if let Some(message) = outage {
            return Err(Failure::AwsUnavailable { message, hint: None });
        }
        self.reminder.update(format!("{call}, after {} finished calls", self.finished_calls.get()));
        let result = Box::pin(aws_cli::call(call, region.or(self.region.as_deref()), request)).await;
        self.finished_calls.set(self.finished_calls.get() + 1);
        if let Err(Failure::AwsUnavailable { message, .. }) = &result {
            self.outages.borrow_mut().insert(call, message.clone());
        }
        result
    }

    pub(super) async fn ask<Q: Read>(&self, request: &Q) -> Result<Q::Answer, Failure> {
        let request = serde_json::to_value(request).map_err(|error| Failure::Other(error.to_string()))?;
        let mut response = self.call(Q::CALL, None, &request).await?;
        for value in decode::remove_unknown::<Q::Answer>(&mut response) {
            self.skip(&format!("{value} from {}", Q::CALL), "Drydock doesn't know this value");
        }
        // Serde's message could quote the value of a variable.
        serde_json::from_value(response).map_err(|_| Failure::Other(format!("the output of {} can't be read", Q::CALL)))
    }

    /// The items in `field`. The CLI fetches all pages.
    pub(super) async fn list(
        &self,
        call: Call,
        region: Option<&str>,
        request: &Value,
        field: &str,
    ) -> Result<Vec<Value>, Failure> {
        match self.call(call, region, request).await?[field].take() {
            Value::Array(items) => Ok(items),
            Value::Null => Ok(Vec::new()),
            _ => Err(Failure::Other(format!("{field} in the output of {call} isn't a list"))),
        }
    }

    pub(super) async fn zones(&self, subnets: &BTreeSet<&String>) -> BTreeMap<String, String> {
        let ids = Vec::from_iter(subnets);
        let calls = ids.chunks(FILTER_VALUES_MAX).map(|ids| async move {
            // With `SubnetIds`, one deleted subnet would fail the whole call.
            let request = json!({ "Filters": [{ "Name": "subnet-id", "Values": ids }] });
            self.list(Call::SUBNETS, None, &request, "Subnets").await
        });
        let pages = self.optional("the zones of subnets", in_parallel(calls).await);
        let entry = |subnet: &Value| {
            Some((subnet["SubnetId"].as_str()?.to_owned(), subnet["AvailabilityZone"].as_str()?.to_owned()))
        };
        pages.iter().flatten().flatten().filter_map(entry).collect()
    }

    /// Records a failure as the reason why `part` wasn't checked.
    pub(super) fn optional<T>(&self, part: &str, result: Result<T, Failure>) -> Option<T> {
        result.inspect_err(|failure| self.skip(part, &failure.to_string())).ok()
    }

    /// Records that the rehearsal doesn't cover `part`.
    pub(super) fn skip(&self, part: &str, reason: &str) {
        self.unread.borrow_mut().entry(part.to_owned()).or_insert_with(|| reason.to_owned());
    }

    /// Everything that the rehearsal doesn't cover, with the reasons.
    pub(super) fn unchecked(&self) -> Vec<String> {
        self.unread.borrow().iter().map(|(part, reason)| format!("{part}: {reason}")).collect()
    }
}

/// The CLI doesn't follow the region of an ARN by itself.
fn chosen_region(options: &Options) -> Result<Option<String>, Failure> {
    let of_cluster = options.cluster.as_deref().and_then(region_of);
    let Some(region) = options.region.as_deref().or(of_cluster) else { return Ok(None) };
    if !is_region_name(region) {
        return Err(Failure::Usage(format!("{region:?} isn't the name of a region")));
    }
    if let Some(other) = of_cluster.filter(|other| *other != region) {
        return Err(Failure::Usage(format!("--region is {region}, but the cluster's ARN is in {other}")));
    }
    Ok(Some(region.to_owned()))
}
