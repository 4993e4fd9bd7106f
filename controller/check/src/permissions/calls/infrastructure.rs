//! The calls that ECS makes with infrastructure roles: for EBS volumes, TLS, Managed Instances, Express services and gateways.
//!
//! AWS doesn't list these calls. They are inferred from its managed policies, and are only those that a feature can't do without.

use drydock_model::arn::partition;
use drydock_model::ebs::{CREATED_TAG, MANAGED_TAG};
use drydock_proto::ecs::{Gateway, ResourceManagementType};
use drydock_state::service_connect;

use super::instances::role_in_profile;
use crate::Consequence::{BrokenFeature, NeverSteady};
use crate::managed::{self, GATEWAY_TYPE, Provider};
use crate::permissions::call::{Actor, Call, Caller, Purpose, key_arn, regional_arn};
use crate::{Account, FindingResource, Starter, Unreadable, Workload};

const VOLUME_POLICY: &str = "service-role/AmazonECSInfrastructureRolePolicyForVolumes";
const NO_VOLUME: &str = "Tasks stop because their EBS volume can't be attached.";

const VOLUME_TRUST: Purpose = Purpose::new(NeverSteady, "create a volume", NO_VOLUME)
    .stopping_with("ECS was unable to assume the configured ECS Infrastructure Role '{resource}'.");
const VOLUME: Purpose = Purpose::new(NeverSteady, "create a volume", NO_VOLUME)
    .granted_by(VOLUME_POLICY)
    .stopping_with("UnauthorizedOperation: {denial}");
const ENCRYPTION: Purpose =
    Purpose::new(NeverSteady, "encrypt a volume", NO_VOLUME).stopping_with("AccessDeniedException: {denial}");
const RELEASE: Purpose =
    Purpose::new(BrokenFeature, "release a volume", "The volumes of stopped tasks remain, and are still billed.")
        .granted_by(VOLUME_POLICY);
const TLS: Purpose = Purpose::new(
    NeverSteady,
    "get certificates for Service Connect",
    "The proxies get no certificate, so the deployment never finishes.",
)
.granted_by("service-role/AmazonECSInfrastructureRolePolicyForServiceConnectTransportLayerSecurity");
const LAUNCH: Purpose =
    Purpose::new(NeverSteady, "launch instances", "The capacity provider launches no instance, so no task starts.")
        .granted_by("AmazonECSInfrastructureRolePolicyForManagedInstances");
const PASS: Purpose = Purpose::new(
    NeverSteady,
    "give its instances their role",
    "The capacity provider launches no instance. AWS's managed policy passes only roles whose names start with `ecsInstanceRole`.",
);
const EXPRESS: Purpose = Purpose::new(
    NeverSteady,
    "create its resources",
    "ECS can't provision the service's resources, and its deployment never finishes.",
)
.granted_by("service-role/AmazonECSInfrastructureRoleforExpressGatewayServices");
const GATEWAY: Purpose = Purpose::new(NeverSteady, "create its resources", "The gateway's routes never become active.")
    .granted_by("AmazonECSInfrastructureRoleForGatewayHostSharedALB");

/// The actions that lead traffic to a service, each with the end of its resource's ARN.
const INGRESS: [(&str, &str); 5] = [
    ("ec2:CreateSecurityGroup ec2:AuthorizeSecurityGroupIngress", "security-group/*"),
    ("elasticloadbalancing:CreateLoadBalancer elasticloadbalancing:CreateListener", "loadbalancer/app/*/*"),
    ("elasticloadbalancing:CreateTargetGroup", "targetgroup/*/*"),
    ("elasticloadbalancing:CreateRule", "listener/app/*/*/*"),
    ("elasticloadbalancing:ModifyRule", "listener-rule/app/*/*/*/*"),
];

/// ECS, acting with an infrastructure role.
struct Builder<'b, 'a> {
    account: &'b Account<'a>,
    role: &'b str,
    actor: Actor,
}

impl<'b, 'a> Builder<'b, 'a> {
    fn new(account: &'b Account<'a>, owner: &FindingResource, role: &'b str) -> Self {
        Self { account, role, actor: Actor::role(account, owner, role) }
    }

    fn assumption(&self, purpose: &'static Purpose) -> Call {
        Actor::service(self.account, &self.actor.owner, "ecs.amazonaws.com").assumes(purpose, self.role)
    }

    /// A call on a resource that ECS creates and tags. `*` stands for the generated parts of its ARN.
    fn on_created(&self, purpose: &'static Purpose, actions: &str, resource: &str) -> Call {
        let service = actions.split_once(':').map_or(actions, |(service, _)| service);
        let arn = regional_arn(self.account, service, resource);
        // The final `?` marks the ARN as partly known, so a policy for certain names is undecided instead of wrong.
        let call = self.actor.calls(purpose, actions, &arn).or_on(format!("{arn}?"));
        with_tag(call, MANAGED_TAG, "true")
    }

    fn ingress(&self, purpose: &'static Purpose) -> Vec<Call> {
        let mut calls = vec![self.assumption(purpose)];
        calls.extend(INGRESS.map(|(actions, resource)| self.on_created(purpose, actions, resource)));
        calls.push(self.on_created(purpose, "acm:RequestCertificate", "certificate/*"));
        calls
    }
}

fn with_tag(call: Call, key: &str, value: &str) -> Call {
    let prefixes = ["aws:RequestTag", "aws:ResourceTag", "ec2:ResourceTag"];
    prefixes.iter().fold(call, |call, prefix| call.with_key(&format!("{prefix}/{key}"), value))
}

pub(super) fn of_volume(account: &Account<'_>, workload: &Workload<'_>) -> Vec<Call> {
    let Some(volume) = &workload.ebs_volume else { return Vec::new() };
    let builder = Builder::new(account, &workload.resource, volume.role_arn());
    let task = regional_arn(account, "ecs", &format!("task/{}/*", workload.cluster.name));
    let on_volume = |purpose: &'static Purpose, actions: &str| {
        with_tag(builder.on_created(purpose, actions, "volume/*"), CREATED_TAG, &task)
    };
    let mut calls = vec![
        builder.assumption(&VOLUME_TRUST),
        on_volume(&VOLUME, "ec2:CreateVolume ec2:AttachVolume"),
        on_volume(&VOLUME, "ec2:CreateTags").with_key("ec2:CreateAction", "CreateVolume"),
        builder.actor.calls(&VOLUME, "ec2:DescribeVolumes", "*"),
        builder.actor.calls(&VOLUME, "ec2:AttachVolume", &regional_arn(account, "ec2", "instance/*")),
    ];
    if !volume.snapshot_id().is_empty() {
        let region = &account.query.scope.region;
        let snapshot = format!("arn:{}:ec2:{region}::snapshot/{}", partition(region), volume.snapshot_id());
        calls.push(builder.actor.calls(&VOLUME, "ec2:CreateVolume", &snapshot));
    }
    calls.extend(encryption(&builder, volume.kms_key_id()));
    calls.iter_mut().for_each(|call| call.stops_task = true);

    // The cluster's key is stored only, so it stops no task here.
    let storage = workload.cluster.document.configuration.iter().flat_map(|all| &all.managed_storage_configuration);
    if volume.kms_key_id().is_empty() && volume.encrypted != Some(false) {
        calls.extend(storage.filter_map(|storage| encryption(&builder, storage.kms_key_id())));
    }
    calls.push(on_volume(&RELEASE, "ec2:DetachVolume"));
    if volume.termination_policy.as_ref().is_none_or(|policy| policy.delete_on_termination != Some(false)) {
        calls.push(on_volume(&RELEASE, "ec2:DeleteVolume"));
    }
    calls
}

/// `None` for the key that AWS manages, which every role of the account may use.
fn encryption(builder: &Builder<'_, '_>, key: &str) -> Option<Call> {
    if key.is_empty() || key.contains("alias/aws/") {
        return None;
    }
    let account = builder.account;
    let guard = account.policies.guard(account, &key_arn(account, key));
    let call = builder
        .actor
        .calls(&ENCRYPTION, "kms:GenerateDataKeyWithoutPlaintext kms:CreateGrant", &guard.arn)
        .with_key("kms:ViaService", &format!("ec2.{}.amazonaws.com", account.query.scope.region))
        .with_key("kms:EncryptionContextKeys", "aws:ebs:id")
        .with_key("kms:GrantIsForAWSResource", "true");
    (!guard.is_managed_key).then_some(call)
}

/// The calls that give Service Connect's proxies their certificates.
pub(super) fn of_tls(account: &Account<'_>, workload: &Workload<'_>) -> Vec<Call> {
    let Starter::Service(_, revision) = workload.starter else { return Vec::new() };
    let offers = service_connect::configuration(revision).into_iter().flat_map(|connect| &connect.services);
    let mut calls = Vec::new();
    for tls in offers.filter_map(|offer| offer.tls.as_ref()).filter(|tls| !tls.role_arn().is_empty()) {
        let builder = Builder::new(account, &workload.resource, tls.role_arn());
        calls.push(builder.assumption(&TLS));
        let creation = builder.on_created(&TLS, "secretsmanager:CreateSecret", "secret:ecs-sc!*");
        calls.push(with_tag(creation, CREATED_TAG, &workload.resource.id));
        for authority in tls.issuer_certificate_authority.iter().flat_map(|issuer| &issuer.aws_pca_authority_arn) {
            let template =
                format!("arn:{}:acm-pca:::template/EndEntityCertificate/V1", partition(&account.query.scope.region));
            let issuing = builder.actor.calls(&TLS, "acm-pca:IssueCertificate", authority);
            // Drydock has no private authorities, so it assumes that this one has the tag that AWS's policy demands.
            calls.push(with_tag(issuing, MANAGED_TAG, "true").with_key("acm-pca:TemplateArn", &template));
        }
    }
    calls
}

/// The calls for all capacity providers, gateways and Express services.
pub(super) fn of_owners(account: &Account<'_>, calls: &mut Vec<Call>) -> Result<(), Unreadable> {
    calls.extend(managed::providers(account).iter().flat_map(|provider| of_provider(account, provider)));
    calls.extend(managed::gateways(account)?.iter().flat_map(|gateway| of_gateway(account, gateway)));
    for workload in account.workloads()? {
        if let Starter::Service(service, _) = workload.starter
            && service.document.resource_management_type() == ResourceManagementType::Ecs
            && let Some(express) = managed::express_service(account, &workload.resource.id)?
        {
            calls.extend(of_express(&Builder::new(account, &workload.resource, express.infrastructure_role_arn())));
        }
    }
    Ok(())
}

fn of_provider(account: &Account<'_>, provider: &Provider<'_>) -> Vec<Call> {
    const ACTIONS: &str = "ec2:CreateFleet ec2:RunInstances";
    let builder = Builder::new(account, &provider.resource, provider.settings.infrastructure_role_arn());
    let mut calls = vec![
        builder.assumption(&LAUNCH),
        builder.on_created(&LAUNCH, "ec2:CreateLaunchTemplate", "launch-template/*"),
        builder.on_created(&LAUNCH, "ec2:CreateFleet", "fleet/*"),
        builder.on_created(&LAUNCH, ACTIONS, "instance/*"),
        builder
            .on_created(&LAUNCH, "ec2:CreateTags", "launch-template/*")
            .with_key("ec2:CreateAction", "CreateLaunchTemplate"),
    ];
    for subnet in provider.template.network_configuration.iter().flat_map(|network| &network.subnets) {
        let mut call =
            builder.actor.calls(&LAUNCH, ACTIONS, &regional_arn(account, "ec2", &format!("subnet/{subnet}")));
        // A request has tags only for the resources that it creates.
        call.actor.context.complete("aws:RequestTag/");
        calls.push(call);
    }
    // The calls of the instances report a profile that is unknown or empty.
    if let Some(Caller::Role(role)) = role_in_profile(account, provider.template.ec2_instance_profile_arn()) {
        calls.push(
            builder.actor.calls(&PASS, "iam:PassRole", &role).with_key("iam:PassedToService", "ec2.amazonaws.com"),
        );
    }
    calls
}

fn of_gateway(account: &Account<'_>, gateway: &Gateway) -> Vec<Call> {
    let owner = account.resource(GATEWAY_TYPE, gateway.gateway_arn(), gateway.name());
    Builder::new(account, &owner, gateway.infrastructure_role_arn()).ingress(&GATEWAY)
}

fn of_express(builder: &Builder<'_, '_>) -> Vec<Call> {
    const SCALING: &str = "application-autoscaling:RegisterScalableTarget application-autoscaling:PutScalingPolicy";
    let mut calls = builder.ingress(&EXPRESS);
    let scaling = builder.on_created(&EXPRESS, SCALING, "scalable-target/*");
    calls.push(scaling.with_key("application-autoscaling:service-namespace", "ecs"));
    calls.push(builder.on_created(&EXPRESS, "cloudwatch:PutMetricAlarm", "alarm:*"));
    calls
}
