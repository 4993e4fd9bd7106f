//! Machines for a cluster whose container instances come from outside the stack.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use drydock_client::client::Kind as Call;
use drydock_client::failure::Failure;
use drydock_client::{pages, tables};
use drydock_cloudformation::placeholder::{self, is_placeholder};
use serde::Deserialize;
use serde_json::{Value, json};

use super::Visit;
use crate::ledger::Invention;

const SERVICE: &str = "autoscaling";
/// It has room for the services of a usual cluster. A machine only claims its type's size.
const INSTANCE_TYPE: &str = "m5.8xlarge";

#[derive(Deserialize)]
struct Group {
    #[serde(rename = "AutoScalingGroupName")]
    name: String,
    #[serde(rename = "AutoScalingGroupARN")]
    arn: String,
}

impl Visit<'_> {
    async fn scaling_groups(&self) -> Result<Vec<Group>, Failure> {
        let groups =
            tables::all(&self.client, SERVICE, "DescribeAutoScalingGroups", json!({}), "AutoScalingGroups").await?;
        serde_json::from_value(Value::Array(groups)).map_err(|_| Failure::incomplete("Auto Scaling group"))
    }

    pub(crate) async fn supply_instances(&mut self, cluster: &str) -> Result<(), Failure> {
        let source = format!("instances.{cluster}");
        let name = placeholder::of(&source);
        // The machines of the stack's own groups may still be starting.
        let is_taken = |group: &Group| group.name == name || !is_placeholder(&group.name);
        if self.scaling_groups().await?.iter().any(is_taken)
            || !pages::instance_arns(&self.client, cluster, None, None).await?.is_empty()
        {
            return Ok(());
        }
        let subnets = self.all_subnets(&source).await?;
        let configuration = json!({
            "LaunchConfigurationName": name,
            "ImageId": format!("ami-{}", &name[1..]),
            "InstanceType": INSTANCE_TYPE,
            "IamInstanceProfile": name,
            "UserData": STANDARD.encode(format!("#!/bin/sh\necho ECS_CLUSTER={cluster} >> /etc/ecs/ecs.config\n")),
        });
        match tables::call(&self.client, Call::Once, SERVICE, "CreateLaunchConfiguration", &configuration).await {
            // An earlier run was interrupted after this call.
            Err(failure) if failure.is_exception("AlreadyExistsFault") => {}
            response => drop(response?),
        }
        let ids: Vec<&str> = subnets.iter().map(|subnet| subnet.id.as_str()).collect();
        let group = json!({
            "AutoScalingGroupName": name,
            "LaunchConfigurationName": name,
            "MinSize": ids.len(),
            "MaxSize": ids.len(),
            "VPCZoneIdentifier": ids.join(","),
        });
        tables::call(&self.client, Call::Once, SERVICE, "CreateAutoScalingGroup", &group).await?;
        let groups = self.scaling_groups().await?.into_iter().filter(|group| group.name == name);
        let ids = groups.map(|group| group.arn).collect();
        self.ledger.record(Invention { source, value: name.into(), ids, is_guess: false });
        Ok(())
    }
}
