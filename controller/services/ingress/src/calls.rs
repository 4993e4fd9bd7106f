//! Runs the writes of other services within the current entry. Their types are in their own crates, so requests are AWS's JSON.

use std::collections::BTreeMap;

use drydock_kit::Origin;
use drydock_kit::table::write_by_name;
use drydock_kit::{Apply, AwsError, ExceptionName, Handler, Outcome, Registry};
use drydock_proto::ecs;
use drydock_state::Fail;
use serde::de::DeserializeSeed as _;
use serde_json::{Value, json};

/// The tag by which AWS's policies and Terraform recognize a resource that ECS has created.
const MANAGED_TAG: &str = "AmazonECSManaged";

/// The exceptions by which the writes of [`Callee::remove`] say that their resource is gone. A write may not depend on an origin.
const GONE: [&str; 11] = [
    "CertificateNotFoundException",
    "InvalidGroup.NotFound",
    "InvalidPermission.NotFound",
    "InvalidSecurityGroupRuleId.NotFound",
    "ListenerNotFoundException",
    "LoadBalancerNotFoundException",
    "ObjectNotFoundException",
    "ResourceNotFound",
    "ResourceNotFoundException",
    "RuleNotFoundException",
    "TargetGroupNotFoundException",
];

/// Another service.
#[derive(Clone, Copy)]
pub(crate) struct Callee {
    package: &'static str,
    iam_prefix: &'static str,
}

pub(crate) const ACM: Callee = Callee::new("acm");
pub(crate) const CLOUDWATCH: Callee = Callee::new("cloudwatch");
pub(crate) const EC2: Callee = Callee::new("ec2");
pub(crate) const ELB: Callee = Callee { package: "elasticloadbalancingv2", iam_prefix: "elasticloadbalancing" };
pub(crate) const SCALING: Callee = Callee::new("application-autoscaling");
pub(crate) const WAF: Callee = Callee::new("wafv2");

/// A write that has failed.
pub(crate) struct CallError {
    /// The write's action in IAM.
    pub(crate) action: Box<str>,
    pub(crate) cause: Fail,
}

/// ECS's clients don't know the exceptions of other services.
impl From<CallError> for Fail {
    fn from(error: CallError) -> Self {
        let Self::Refused(refusal) = error.cause else { return error.cause };
        let message = format!("{} failed: {} (ErrorCode: {})", error.action, refusal.message, refusal.name.as_str());
        AwsError::invalid_parameter(refusal.origin, message).into()
    }
}

impl Callee {
    const fn new(package: &'static str) -> Self {
        Self { package, iam_prefix: package }
    }

    /// Makes a write whose response doesn't matter.
    pub(crate) fn change(self, apply: &mut Apply<'_>, operation: &str, request: &Value) -> Result<(), CallError> {
        self.write(apply, operation, request).map(drop).map_err(|cause| self.error(operation, cause))
    }

    /// Makes a write, and returns the identifier that its response has at a JSON pointer.
    pub(crate) fn create(
        self,
        apply: &mut Apply<'_>,
        operation: &str,
        request: &Value,
        pointer: &str,
    ) -> Result<String, CallError> {
        let response = self.write(apply, operation, request).map_err(|cause| self.error(operation, cause))?;
        let identifier = response.pointer(pointer).and_then(Value::as_str).map(str::to_owned);
        identifier.ok_or_else(|| self.error(operation, fault("The response names no resource.").into()))
    }

    /// Makes a write that isn't needed if a user has already deleted its resource.
    pub(crate) fn remove(self, apply: &mut Apply<'_>, operation: &str, request: &Value) -> Result<(), CallError> {
        match self.change(apply, operation, request) {
            Err(CallError { cause: Fail::Refused(refusal), .. }) if GONE.contains(&refusal.name.as_str()) => Ok(()),
            result => result,
        }
    }

    fn error(self, operation: &str, cause: Fail) -> CallError {
        CallError { action: format!("{}:{operation}", self.iam_prefix).into(), cause }
    }

    /// Serde's messages are left out, because they can differ between releases and must not become the result of an entry.
    fn write(self, apply: &mut Apply<'_>, operation: &str, fields: &Value) -> Result<Value, Fail> {
        let mut rpcs = Registry::of(apply.state).rpcs();
        let Some(rpc) = rpcs.find(|rpc| rpc.package == self.package && rpc.name == operation) else {
            return Ok(write_by_name(apply, self.package, operation, &fields.to_string())?.into());
        };
        let Handler::Write(handler) = rpc.handler else { return Err(fault("The operation isn't a write.").into()) };
        drydock_kit::resources::audit::check(apply.state, self.package, operation, fields, &[]);
        let mut request = (rpc.request)();
        request.as_blank().deserialize(fields).map_err(|_| fault("The request doesn't fit the operation."))?;
        let unreadable = || fault("The response can't be read.");
        let Outcome::Answered(bytes) = handler(apply, &request.as_any().encode_to_vec())? else {
            return Err(unreadable().into());
        };
        let mut response = (rpc.response)();
        response.as_blank().merge(&bytes).map_err(|_| unreadable())?;
        Ok(serde_json::to_value(response.as_any()).map_err(|_| unreadable())?)
    }
}

/// The refusal for something that only a mistake in Drydock can cause.
pub(crate) fn fault(message: &str) -> AwsError {
    AwsError::new(Origin::Machine, ExceptionName::Server, message)
}

/// The tags of the resources that are created for a service or a gateway.
pub(crate) struct ManagedTags(pub(crate) BTreeMap<String, String>);

impl ManagedTags {
    /// The owner's tags, and [`MANAGED_TAG`] if there is room for it.
    pub(crate) fn new(inherited: &[ecs::Tag]) -> Self {
        let mut tags = Self(inherited.iter().map(|tag| (tag.key().to_owned(), tag.value().to_owned())).collect());
        if tags.0.len() < drydock_kit::tags::TAGS_MAX {
            tags.0.insert(MANAGED_TAG.to_owned(), "true".to_owned());
        }
        tags
    }

    /// The form that most services take.
    pub(crate) fn list(&self) -> Value {
        self.0.iter().map(|(key, value)| json!({ "Key": key, "Value": value })).collect()
    }
}
