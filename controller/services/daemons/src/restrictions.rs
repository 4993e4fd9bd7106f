//! The reads of daemons that succeed here, but that AWS refuses.

use drydock_kit::Origin::Aws;
use drydock_kit::{Advisory, AwsError, ExceptionName, Query, Restriction};
use drydock_model::arn::short_name;
use drydock_model::names;
use serde_json::Value;

use crate::arns;

pub(crate) const ALL: &[&Restriction] = &[&CLUSTER_NAME, &ALL_STATUSES, &DESCRIBED_ARNS];

/// The lengths of the parts of a revision's id.
const UUID_PARTS: [usize; 5] = [8, 4, 4, 4, 12];
const DESCRIBING: &[&str] = &["ecs:DescribeDaemonDeployments", "ecs:DescribeDaemonRevisions"];

static CLUSTER_NAME: Restriction = Restriction::new(&["ecs:ListDaemons"], |_, request| {
    let Some(cluster) = request["clusterArn"].as_str() else { return Ok(()) };
    names::check(ExceptionName::Server, "clusterArn", short_name(cluster))
        .map_err(|_| AwsError::new(Aws, ExceptionName::Server, "Service Unavailable. Please try again later."))
})
.only_if(|_, request| request["clusterArn"] != "");

static ALL_STATUSES: Restriction = Restriction::new(&["ecs:ListDaemonTaskDefinitions"], |_, request| {
    if request["revision"] == "LAST_REGISTERED" {
        return Ok(());
    }
    Err(AwsError::invalid_parameter(Aws, "ALL status can only be used with LAST_REGISTERED revision."))
})
.only_if(|_, request| request["status"] == "ALL");

static DESCRIBED_ARNS: Restriction = Restriction::new(DESCRIBING, |query, request| {
    first_mistake(query, request).map_or(Ok(()), |(_, error)| Err(error))
});

pub(crate) static NO_ARNS: Advisory = Advisory {
    name: "ecs-daemon-no-arns",
    operations: DESCRIBING,
    resource_type: "AWS::API::Operation",
    resource: |_, request| described(request).next().is_none().then(|| "DescribeDaemon*".to_owned()),
    judge: |_, _| Err(AwsError::invalid_parameter(Aws, "The list of ARNs is empty.")),
    ..Advisory::INFERRED
};

/// The ARNs of a request, each with its kind.
fn described(request: &Value) -> impl Iterator<Item = (&'static str, &str)> {
    let lists =
        [(arns::DEPLOYMENT, &request["daemonDeploymentArns"]), (arns::REVISION, &request["daemonRevisionArns"])];
    lists.into_iter().flat_map(|(kind, list)| {
        list.as_array().into_iter().flatten().filter_map(Value::as_str).map(move |arn| (kind, arn))
    })
}

fn first_mistake<'a>(query: &Query<'_>, request: &'a Value) -> Option<(&'a str, AwsError)> {
    described(request).find_map(|(kind, arn)| Some((arn, check_arn(query, kind, arn).err()?)))
}

fn check_arn(query: &Query<'_>, kind: &str, arn: &str) -> Result<(), AwsError> {
    arns::path(query.scope, kind, arn)?;
    if kind == arns::REVISION && !short_name(arn).split('-').map(str::len).eq(UUID_PARTS) {
        return Err(AwsError::invalid_parameter(Aws, format!("'{arn:.300}' is not a valid {kind} ARN.")));
    }
    Ok(())
}
