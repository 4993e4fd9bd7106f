//! ARNs and ids as ECS forms them (rule 2.1): `arn:aws:ecs:<region>:<account>:<kind>/<path>`.

use std::fmt;

use drydock_policy::Arn;

use crate::error::AwsError;
use crate::error::Origin;
use crate::error::Premise;

/// Whose resource it is: part of every key (ARCHITECTURE §2.3).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Scope {
    /// Region, e.g. `us-east-1`.
    pub region: String,
    /// Twelve digits.
    pub account: String,
}

/// The kinds of resource that have an ECS ARN, with what follows the kind in it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Resource {
    /// `cluster/NAME`
    Cluster(String),
    /// `capacity-provider/NAME`
    CapacityProvider(String),
    /// `container-instance/CLUSTER/ID`
    ContainerInstance(String, String),
    /// `task/CLUSTER/ID`
    Task(String, String),
    /// `container/CLUSTER/TASK/ID`
    Container(String, String, String),
    /// `service/CLUSTER/NAME`
    Service(String, String),
    /// `service-deployment/CLUSTER/SERVICE/ID`
    ServiceDeployment(String, String, String),
    /// `service-revision/CLUSTER/SERVICE/ID`
    ServiceRevision(String, String, String),
    /// `task-set/CLUSTER/SERVICE/ecs-svc/ID`: the last part without `ecs-svc/`
    TaskSet(String, String, String),
    /// `task-definition/FAMILY:REVISION`
    TaskDefinition(String, u32),
}

/// The resource of ECS that an [`Arn`] names.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EcsArn {
    /// Region and account.
    pub scope: Scope,
    /// What it names.
    pub resource: Resource,
}

/// Not an ECS ARN.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} isn't an ECS ARN")]
pub struct NotAnArn(String);

/// Whether a text can be the name of a region that a request is for: at most 32 lower-case letters, digits and `-`.
#[must_use]
pub fn is_region_name(text: &str) -> bool {
    let fine = |b: u8| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-';
    (1..=32).contains(&text.len()) && text.bytes().all(fine)
}

/// The part of AWS that a region belongs to, as ARNs name it: China, GovCloud and the isolated regions have their own.
#[must_use]
pub fn partition(region: &str) -> &'static str {
    let own = [
        ("cn-", "aws-cn"),
        ("us-gov-", "aws-us-gov"),
        ("us-iso-", "aws-iso"),
        ("us-isob-", "aws-iso-b"),
        ("us-isof-", "aws-iso-f"),
        ("eu-isoe-", "aws-iso-e"),
        ("eusc-", "aws-eusc"),
    ];
    own.iter().find(|(start, _)| region.starts_with(start)).map_or("aws", |(_, partition)| partition)
}

impl Scope {
    /// The region and the account of an ARN, either of which may be empty.
    #[must_use]
    pub fn of(arn: &Arn<'_>) -> Self {
        Self { region: arn.region.to_owned(), account: arn.account.to_owned() }
    }

    /// Whether the resource of an ARN can be in this scope.
    #[must_use]
    pub fn contains(&self, arn: &Arn<'_>) -> bool {
        arn.is_in(&self.region, &self.account)
    }

    /// The ARN of a resource in this scope.
    #[must_use]
    pub fn arn(&self, resource: Resource) -> EcsArn {
        EcsArn { scope: self.clone(), resource }
    }

    /// The text of that ARN. A response can have hundreds, so this neither copies the scope nor lets the text grow step by step.
    #[must_use]
    pub fn arn_text(&self, resource: &Resource) -> String {
        const USUAL_BYTES: usize = 128;
        let mut text = String::with_capacity(USUAL_BYTES);
        text.extend(["arn:", partition(&self.region), ":ecs:", &self.region, ":", &self.account, ":"]);
        resource.append_to(&mut text);
        text
    }

    /// The last field of an ECS ARN of exactly this region and account.
    #[must_use]
    pub fn path_in<'a>(&self, text: &'a str) -> Option<&'a str> {
        let arn = fields_of(text).filter(|arn| arn.region == self.region && arn.account == self.account)?;
        Some(arn.resource)
    }
}

impl fmt::Display for EcsArn {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.scope.arn_text(&self.resource))
    }
}

impl Resource {
    fn append_to(&self, text: &mut String) {
        let path: &[&str] = match self {
            Self::Cluster(name) => &["cluster", name],
            Self::CapacityProvider(name) => &["capacity-provider", name],
            Self::ContainerInstance(cluster, id) => &["container-instance", cluster, id],
            Self::Task(cluster, id) => &["task", cluster, id],
            Self::Container(cluster, task, id) => &["container", cluster, task, id],
            Self::Service(cluster, name) => &["service", cluster, name],
            Self::ServiceDeployment(cluster, service, id) => &["service-deployment", cluster, service, id],
            Self::ServiceRevision(cluster, service, id) => &["service-revision", cluster, service, id],
            Self::TaskSet(cluster, service, id) => &["task-set", cluster, service, "ecs-svc", id],
            Self::TaskDefinition(family, revision) => &["task-definition", &format!("{family}:{revision}")],
        };
        for part in path {
            text.push_str(part);
            text.push('/');
        }
        text.pop();
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut text = String::new();
        self.append_to(&mut text);
        out.write_str(&text)
    }
}

impl std::str::FromStr for EcsArn {
    type Err = NotAnArn;

    fn from_str(text: &str) -> Result<Self, NotAnArn> {
        parse(text).ok_or_else(|| NotAnArn(text.to_owned()))
    }
}

fn fields_of(text: &str) -> Option<Arn<'_>> {
    Arn::parse(text).filter(|arn| arn.partition.starts_with("aws") && arn.service == "ecs")
}

fn parse(text: &str) -> Option<EcsArn> {
    let arn = fields_of(text)?;
    let scope = Scope::of(&arn);
    let path: Vec<&str> = arn.resource.split('/').collect();
    if path.iter().any(|part| part.is_empty()) {
        return None;
    }
    let own = |part: &&str| (*part).to_owned();
    let resource = match path.as_slice() {
        ["cluster", name] => Resource::Cluster(own(name)),
        ["capacity-provider", name] => Resource::CapacityProvider(own(name)),
        ["container-instance", cluster, id] => Resource::ContainerInstance(own(cluster), own(id)),
        ["task", cluster, id] => Resource::Task(own(cluster), own(id)),
        ["container", cluster, task, id] => Resource::Container(own(cluster), own(task), own(id)),
        ["service", cluster, name] => Resource::Service(own(cluster), own(name)),
        ["service-deployment", cluster, service, id] => {
            Resource::ServiceDeployment(own(cluster), own(service), own(id))
        }
        ["service-revision", cluster, service, id] => Resource::ServiceRevision(own(cluster), own(service), own(id)),
        ["task-set", cluster, service, "ecs-svc", id] => Resource::TaskSet(own(cluster), own(service), own(id)),
        ["task-definition", name] => {
            let (family, revision) = name.rsplit_once(':')?;
            Resource::TaskDefinition(family.to_owned(), revision.parse().ok()?)
        }
        _ => return None,
    };
    Some(EcsArn { scope, resource })
}

/// Refuses what is named by an ARN of another region or account: nothing there can be reached from here.
///
/// # Errors
/// `InvalidParameterException`.
pub fn check_scope(scope: &Scope, text: &str) -> Result<(), AwsError> {
    let mut parts = text.split([':']);
    if parts.next() != Some("arn") {
        return Ok(());
    }
    let foreign = |part: Option<&str>, ours: &str| part.is_some_and(|part| !part.is_empty() && part != ours);
    if foreign(parts.nth(2), &scope.region) {
        return Err(AwsError::invalid_parameter(Origin::Given(Premise::Scope), "Invalid Region in ARN"));
    }
    if foreign(parts.next(), &scope.account) {
        return Err(AwsError::invalid_parameter(Origin::Given(Premise::Scope), "AccountIDs mismatch"));
    }
    Ok(())
}

/// The last part of an ARN or the whole of a bare name or id: what most ECS requests take in either form.
#[must_use]
pub fn short_name(arn_or_name: &str) -> &str {
    if arn_or_name.starts_with("arn:") { arn_or_name.rsplit('/').next().unwrap_or(arn_or_name) } else { arn_or_name }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::{EcsArn, Scope, check_scope, short_name};

    // rule: 2.1/task-arn, 2.1/container-arn
    #[test]
    fn arns_lead_back() {
        for text in [
            "arn:aws:ecs:us-east-1:000000000000:cluster/default",
            "arn:aws:ecs:us-east-1:000000000000:task/default/0123456789abcdef0123456789abcdef",
            "arn:aws:ecs:eu-west-1:123456789012:service/prod/web",
            "arn:aws:ecs:eu-west-1:123456789012:capacity-provider/FARGATE_SPOT",
            "arn:aws:ecs:eu-west-1:123456789012:service-deployment/prod/web/abc",
            "arn:aws:ecs:eu-west-1:123456789012:task-set/prod/web/ecs-svc/9223370479726415095",
            "arn:aws:ecs:eu-west-1:123456789012:task-definition/web:17",
            "arn:aws:ecs:eu-west-1:123456789012:container/prod/t/c",
            "arn:aws-cn:ecs:cn-north-1:123456789012:cluster/default",
            "arn:aws-us-gov:ecs:us-gov-west-1:123456789012:cluster/default",
        ] {
            assert_eq!(text.parse::<EcsArn>().unwrap().to_string(), text);
        }
    }

    #[test]
    fn what_is_no_arn_is_refused() {
        for text in [
            "",
            "web",
            "arn:aws:s3:::bucket",
            "arn:aws:ecs:r:a:cluster/",
            "arn:aws:ecs:r:a:cluster",
            "arn:aws:ecs:r:a:task-definition/web",
            "arn:aws:ecs:r:a:task-definition/web:x",
            "arn:aws:ecs:r:a:task-set/c/s/9223370479726415095",
            "arn:aws:ecs:r:a:planet/earth",
        ] {
            assert!(text.parse::<EcsArn>().is_err(), "{text}");
        }
    }

    #[test]
    fn what_is_elsewhere_is_told_from_what_is_here() {
        let scope = Scope { region: "us-east-1".to_owned(), account: "000000000000".to_owned() };
        for (text, expected) in [
            ("web", ""),
            ("arn:aws:ecs:us-east-1:000000000000:cluster/a", ""),
            ("arn:aws:s3:::bucket", ""),
            ("arn:aws:ecs:eu-west-1:111122223333:cluster/a", "Invalid Region in ARN"),
            ("arn:aws:ecs:us-east-1:111122223333:what/ever", "AccountIDs mismatch"),
            ("arn", ""),
        ] {
            let found = check_scope(&scope, text).err().map(|error| error.message).unwrap_or_default();
            assert_eq!(found, expected, "{text}");
        }
    }

    #[test]
    fn only_an_ecs_arn_of_the_same_scope_has_a_path_in_it() {
        let scope = Scope { region: "r".to_owned(), account: "a".to_owned() };
        assert_eq!(scope.path_in("arn:aws-cn:ecs:r:a:task/c/1"), Some("task/c/1"));
        for other in ["arn:aws:ecs::a:task/c/1", "arn:aws:ecs:r:b:task/c/1", "arn:aws:s3:r:a:task/c/1", "task/c/1"] {
            assert_eq!(scope.path_in(other), None, "{other}");
        }
    }

    #[test]
    fn short_names() {
        assert_eq!(short_name("web"), "web");
        assert_eq!(short_name("arn:aws:ecs:r:a:service/c/web"), "web");
        assert_eq!(short_name("arn:aws:ecs:r:a:task-definition/web:3"), "web:3");
    }
}
