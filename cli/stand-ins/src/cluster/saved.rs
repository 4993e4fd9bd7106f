//! Rebuilds the resources of a saved account in the cluster.

use drydock_account::Catalog;
use drydock_client::client::Kind as Call;
use drydock_client::failure::Failure;
use drydock_client::tables;
use drydock_ec2::proto::ec2;
use drydock_elb::proto::acm;
use drydock_iam::proto::iam;
use drydock_proto::{Operation, elasticloadbalancingv2 as elb};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::Visit;

impl Visit<'_> {
    /// A step that the cluster refuses leaves a gap in the ledger, which makes the resource unknown to a check.
    pub(crate) async fn rebuild(&mut self, catalog: &Catalog, id: &str) -> Result<(), Failure> {
        for step in catalog.plan(&mut self.ledger.rebuilt, id) {
            let result = match Box::pin(self.call(step.operation, self.ledger.rebuilt.request(&step))).await {
                Err(Failure::Ecs { message, .. }) => Err(message),
                result => Ok(result?),
            };
            self.ledger.rebuilt.note(&step, result);
        }
        Ok(())
    }

    /// See [`Catalog::doubt_peers`].
    pub(crate) async fn doubt_peers(&mut self, catalog: &Catalog) -> Result<(), Failure> {
        let groups = self.call("ec2:DescribeSecurityGroups", json!({})).await?;
        catalog.doubt_peers(&mut self.ledger.rebuilt, &groups);
        Ok(())
    }

    async fn typed<Q>(&self, kind: Call, request: Value) -> Result<Value, Failure>
    where
        Q: Operation<Answer: Serialize> + DeserializeOwned,
    {
        let request: Q = serde_json::from_value(request).map_err(|error| Failure::Ecs {
            exception: "SerializationException".to_owned(),
            message: error.to_string(),
        })?;
        serde_json::to_value(self.client.ask(kind, request).await?).map_err(|error| Failure::Other(error.to_string()))
    }

    async fn call(&self, operation: &str, request: Value) -> Result<Value, Failure> {
        let (service, name) = operation.split_once(':').unwrap_or(("", operation));
        let kind = if name.starts_with("Describe") { Call::Read } else { Call::Once };
        // The operations that have an rpc of their own take typed requests, and tables declare the others.
        macro_rules! dispatch {
            ($($request:ty),* $(,)?) => {
                $(if <$request>::PATH.rsplit('/').next() == Some(name) {
                    return Box::pin(self.typed::<$request>(kind, request)).await;
                })*
            };
        }
        dispatch!(
            acm::RequestCertificateRequest,
            ec2::AllocateAddressRequest,
            ec2::AssociateRouteTableRequest,
            ec2::AssociateVpcCidrBlockRequest,
            ec2::AttachInternetGatewayRequest,
            ec2::AuthorizeSecurityGroupEgressRequest,
            ec2::AuthorizeSecurityGroupIngressRequest,
            ec2::CreateInternetGatewayRequest,
            ec2::CreateNatGatewayRequest,
            ec2::CreateNetworkAclEntryRequest,
            ec2::CreateNetworkAclRequest,
            ec2::CreateRouteRequest,
            ec2::CreateRouteTableRequest,
            ec2::CreateSecurityGroupRequest,
            ec2::CreateSubnetRequest,
            ec2::CreateTagsRequest,
            ec2::CreateVpcEndpointRequest,
            ec2::CreateVpcRequest,
            ec2::DeleteNetworkAclEntryRequest,
            ec2::DescribeNetworkAclsRequest,
            ec2::DescribeRouteTablesRequest,
            ec2::DescribeSecurityGroupsRequest,
            ec2::ModifySubnetAttributeRequest,
            ec2::ModifyVpcAttributeRequest,
            ec2::ReplaceNetworkAclAssociationRequest,
            ec2::RevokeSecurityGroupEgressRequest,
            ec2::RevokeSecurityGroupIngressRequest,
            elb::CreateListenerInput,
            elb::CreateLoadBalancerInput,
            iam::AddRoleToInstanceProfileRequest,
            iam::AttachRolePolicyRequest,
            iam::CreateInstanceProfileRequest,
            iam::CreatePolicyRequest,
            iam::CreateRoleRequest,
            iam::PutRolePolicyRequest,
        );
        tables::call(&self.client, kind, service, name, &request).await
    }
}
