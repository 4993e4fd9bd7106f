//! Roles and policies. They allow everything, so that applications work where permissions are enforced.

use drydock_client::failure::Failure;
use drydock_cloudformation::placeholder::is_placeholder;
use drydock_iam::proto::iam::{
    CreatePolicyRequest, CreateRoleRequest, GetRolePolicyRequest, GetRoleRequest, ListPoliciesRequest, PolicyScopeType,
    PutRolePolicyRequest,
};
use serde_json::json;

use super::{DESCRIPTION, Visit, some};
use crate::kind::{Kind, StandIn, belongs_to_aws};

const EVERYTHING: &str = r#"{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}"#;
const PAGE_ITEMS_MAX: i32 = 1_000;
const POLICY_NAME: &str = "drydock-stand-in";
const NO_ENTITY: &[&str] = &["NoSuchEntityException"];
/// The services that stacks pass roles to.
const SERVICES: &str = "apigateway application-autoscaling cloudformation codebuild codedeploy codepipeline ec2 ecs ecs-tasks events \
    firehose lambda logs monitoring.rds scheduler sns states vpc-flow-logs";

impl Visit<'_> {
    pub(super) async fn find_role(&self, text: &str) -> Result<Option<StandIn>, Failure> {
        let Some(name) = Kind::Role.name_in(text) else { return Ok(None) };
        let role =
            self.read_unless(NO_ENTITY, GetRoleRequest { role_name: Some(name) }).await?.and_then(|found| found.role);
        Ok(role.map(|role| {
            StandIn::new(role.role_name(), role.arn(), role.role_name())
                .with("unique_id", role.role_id())
                .with("path", role.path())
                .with("description", role.description())
        }))
    }

    pub(super) async fn create_role(&self, name: &str) -> Result<(), Failure> {
        let services: Vec<String> =
            SERVICES.split_ascii_whitespace().map(|service| format!("{service}.amazonaws.com")).collect();
        let statement = json!({ "Effect": "Allow", "Action": "sts:AssumeRole", "Principal": { "Service": services } });
        let request = CreateRoleRequest {
            role_name: some(name),
            assume_role_policy_document: Some(json!({ "Version": "2012-10-17", "Statement": [statement] }).to_string()),
            description: some(DESCRIPTION),
            ..Default::default()
        };
        self.write(request).await.map(drop)
    }

    pub(super) async fn empower_role(&self, role: &StandIn) -> Result<(), Failure> {
        let (role_name, policy_name) = (some(&role.name), some(POLICY_NAME));
        let request = GetRolePolicyRequest { role_name: role_name.clone(), policy_name: policy_name.clone() };
        if self.read_unless(NO_ENTITY, request).await?.is_none() {
            self.write(PutRolePolicyRequest { role_name, policy_name, policy_document: some(EVERYTHING) }).await?;
        }
        Ok(())
    }

    /// One of the account's own policies, or else one of AWS's.
    pub(super) async fn find_policy(&self, text: &str) -> Result<Option<StandIn>, Failure> {
        let own = self.policies(PolicyScopeType::Local).await?.into_iter().find(|one| one.is_called(text));
        if own.is_some() || is_placeholder(text) || (text.starts_with("arn:") && !belongs_to_aws(text)) {
            return Ok(own);
        }
        Ok(self.policies(PolicyScopeType::Aws).await?.into_iter().find(|one| one.is_called(text)))
    }

    async fn policies(&self, scope: PolicyScopeType) -> Result<Vec<StandIn>, Failure> {
        let (mut all, mut marker) = (Vec::new(), None);
        loop {
            let (scope, max_items) = (Some(scope.into()), Some(PAGE_ITEMS_MAX));
            let page = self.read(ListPoliciesRequest { scope, marker, max_items, ..Default::default() }).await?;
            all.extend(page.policies.iter().map(|policy| {
                StandIn::new(policy.arn(), policy.arn(), policy.policy_name())
                    .with("policy_id", policy.policy_id())
                    .with("description", policy.description())
            }));
            marker = page.marker;
            if marker.is_none() {
                return Ok(all);
            }
        }
    }

    pub(super) async fn create_policy(&self, name: &str) -> Result<(), Failure> {
        let (policy_name, policy_document, description) = (some(name), some(EVERYTHING), some(DESCRIPTION));
        self.write(CreatePolicyRequest { policy_name, policy_document, description, ..Default::default() })
            .await
            .map(drop)
    }
}
