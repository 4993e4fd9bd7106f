//! Clusters.

use drydock_proto::ecs::{
    ClusterConfiguration, ClusterSetting, ClusterSettingName, CreateClusterRequest, DeleteClusterRequest,
    DescribeClustersRequest, ExecuteCommandLogging, ListClustersRequest, UpdateClusterRequest,
    UpdateClusterSettingsRequest,
};

use super::capacity_providers::check_cluster as check_providers;
use super::{listed, page, required, well_formed};
use crate::arn::{EcsArn, Resource};
use crate::error::AwsError;
use crate::error::Origin::Aws;
use crate::pagination::Page;
use crate::{names, tags};

/// The cluster of a request that names none.
pub const DEFAULT_CLUSTER: &str = "default";
/// Clusters that DescribeClusters takes.
pub const DESCRIBE_MAX: usize = 100;
/// Page of ListClusters where none is asked for.
pub const LIST_DEFAULT: usize = 100;

/// What the names of clusters are like.
const NAME_PATTERN: &str = r"^[a-zA-Z0-9\-_]{1,255}$";

fn is_name(text: &str) -> bool {
    let fits = |letter: u8| letter.is_ascii_alphanumeric() || matches!(letter, b'_' | b'-');
    (1..=names::NAME_CHARS_MAX).contains(&text.len()) && text.bytes().all(fits)
}

/// Checks how a request names the cluster that it is about: no cluster has another name. An empty text names none.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check_reference(text: &str) -> Result<(), AwsError> {
    if text.starts_with("arn:") {
        return match text.parse::<EcsArn>() {
            Ok(EcsArn { resource: Resource::Cluster(_), .. }) => Ok(()),
            _ => Err(AwsError::invalid_parameter(Aws, "Invalid identifier: Unexpected ARN format")),
        };
    }
    if text.is_empty() || is_name(text) {
        return Ok(());
    }
    Err(AwsError::invalid_parameter(Aws, format!("Cluster must match {NAME_PATTERN}, but was {text}")))
}

/// CreateCluster. Returns the name.
///
/// # Errors
/// `InvalidParameterException`.
pub fn create_cluster(request: &CreateClusterRequest) -> Result<&str, AwsError> {
    well_formed(request)?;
    let name = request.cluster_name.as_deref().unwrap_or(DEFAULT_CLUSTER);
    if !is_name(name) {
        return Err(AwsError::invalid_parameter(
            Aws,
            format!("Cluster name must match {NAME_PATTERN}, but was {name}"),
        ));
    }
    tags::check(&request.tags)?;
    check_settings(&request.settings)?;
    check_exec(request.configuration.as_ref())?;
    check_providers(&request.capacity_providers, &request.default_capacity_provider_strategy)?;
    Ok(name)
}

/// UpdateCluster.
///
/// # Errors
/// `InvalidParameterException`.
pub fn update_cluster(request: &UpdateClusterRequest) -> Result<(), AwsError> {
    well_formed(request)?;
    required("cluster", &request.cluster)?;
    check_settings(&request.settings)?;
    check_exec(request.configuration.as_ref())
}

/// UpdateClusterSettings.
///
/// # Errors
/// `InvalidParameterException`.
pub fn update_cluster_settings(request: &UpdateClusterSettingsRequest) -> Result<(), AwsError> {
    let UpdateClusterSettingsRequest { cluster, settings } = request.clone();
    if settings.is_empty() {
        return Err(AwsError::invalid_parameter(Aws, "settings cannot be empty."));
    }
    update_cluster(&UpdateClusterRequest { cluster, settings, ..UpdateClusterRequest::default() })
}

/// DeleteCluster.
///
/// # Errors
/// `InvalidParameterException`.
pub fn delete_cluster(request: &DeleteClusterRequest) -> Result<(), AwsError> {
    required("cluster", &request.cluster).map(|_| ())
}

/// DescribeClusters. An empty list stands for the default cluster.
///
/// # Errors
/// `InvalidParameterException`.
pub fn describe_clusters(request: &DescribeClustersRequest) -> Result<(), AwsError> {
    well_formed(request)?;
    listed("Clusters", &request.clusters, 0, DESCRIBE_MAX)?;
    if request.clusters.iter().any(|text| !text.starts_with("arn:") && !is_name(text)) {
        // Both backslashes are ECS's.
        return Err(AwsError::invalid_parameter(Aws, r"ClusterName must match ^[a-zA-Z0-9\\-_]{1,255}$"));
    }
    Ok(())
}

/// ListClusters.
///
/// # Errors
/// `InvalidParameterException`.
pub fn list_clusters(request: &ListClustersRequest) -> Result<Page, AwsError> {
    let mut filters = request.clone();
    let asked = (filters.next_token.take(), filters.max_results.take());
    page("ListClusters", &filters, asked, LIST_DEFAULT)
}

/// `logConfiguration` says where the output goes with `logging: OVERRIDE`, and belongs to nothing else.
fn check_exec(configuration: Option<&ClusterConfiguration>) -> Result<(), AwsError> {
    let Some(exec) = configuration.and_then(|all| all.execute_command_configuration.as_ref()) else { return Ok(()) };
    let overrides = exec.logging() == ExecuteCommandLogging::Override;
    match exec.log_configuration.is_some() {
        given if given == overrides => Ok(()),
        true => Err(AwsError::invalid_parameter(
            Aws,
            "You must set logging to 'OVERRIDE' when you supply a log configuration.",
        )),
        false => Err(AwsError::invalid_parameter(
            Aws,
            "A CloudWatch log group name or S3 bucket name must be specified when overriding the default log configuration.",
        )),
    }
}

fn check_settings(settings: &[ClusterSetting]) -> Result<(), AwsError> {
    let is_known = |setting: &ClusterSetting| {
        setting.name() == ClusterSettingName::ContainerInsights
            && matches!(setting.value.as_deref(), Some("enabled" | "disabled" | "enhanced"))
    };
    if settings.iter().all(is_known) && settings.len() <= 1 {
        return Ok(());
    }
    Err(super::account_settings::invalid_value())
}
