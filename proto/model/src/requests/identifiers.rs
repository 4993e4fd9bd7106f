//! What names a thing in a request: its id, or its ARN (rule 2.1). What can't be one is refused, in ECS's words;
//! whether there is such a thing the state knows.

use crate::arn::{EcsArn, Resource, short_name};
use crate::error::AwsError;
use crate::error::Origin::Aws;

/// Characters of an id: hexadecimal digits, as ECS gives them today, or a UUID.
const ID_CHARS: [usize; 2] = [32, 36];

/// What is named.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Task,
    /// A task that a request changes: ECS has another text for one of another cluster.
    ChangedTask,
    ContainerInstance,
    Service,
}

impl Kind {
    /// As ECS calls it, and its id.
    const fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Task | Self::ChangedTask => ("Task", "taskId"),
            Self::ContainerInstance => ("Container Instance", "instanceId"),
            Self::Service => ("Service", "serviceName"),
        }
    }

    /// Whether it is an ARN as ECS once gave them, without a cluster. ECS still reads them; nothing here ever had one.
    fn is_short(self, text: &str) -> bool {
        let kind = match self {
            Self::Task | Self::ChangedTask => "task",
            Self::ContainerInstance => "container-instance",
            Self::Service => return false,
        };
        let mut parts = text.splitn(6, ':').skip(2);
        let path = parts.next().filter(|service| *service == "ecs").and_then(|_| parts.nth(2));
        let id = path.and_then(|path| path.strip_prefix(kind)).and_then(|rest| rest.strip_prefix('/'));
        id.is_some_and(|id| ID_CHARS.contains(&id.chars().count()))
    }

    /// The cluster that an ARN of this kind names.
    fn cluster(self, of: &Resource) -> Option<&str> {
        match (self, of) {
            (Self::Task | Self::ChangedTask, Resource::Task(cluster, _))
            | (Self::ContainerInstance, Resource::ContainerInstance(cluster, _))
            | (Self::Service, Resource::Service(cluster, _)) => Some(cluster),
            _ => None,
        }
    }
}

/// Checks a thing of the cluster that a request names; `cluster`: name or ARN, `default` where there is none.
///
/// # Errors
/// `InvalidParameterException`: it is no id, an ARN of something else, or one of another cluster.
pub(super) fn check(kind: Kind, cluster: Option<&str>, text: &str) -> Result<(), AwsError> {
    let refuse = |text: String| Err(AwsError::invalid_parameter(Aws, text));
    let (name, id) = kind.names();
    if !text.starts_with("arn:") {
        let fits = kind == Kind::Service || ID_CHARS.contains(&text.chars().count());
        return if fits { Ok(()) } else { refuse(format!("{id} length should be one of [32,36]")) };
    }
    let Ok(arn) = text.parse::<EcsArn>() else {
        return if kind.is_short(text) { Ok(()) } else { refuse(format!("{name} Identifier is invalid")) };
    };
    let Some(of) = kind.cluster(&arn.resource) else {
        let path = arn.resource.to_string();
        return refuse(format!("Unsupported resource type: {}", path.split('/').next().unwrap_or_default()));
    };
    let asked = cluster.filter(|text| !text.is_empty()).map_or("default", short_name);
    if of == asked {
        return Ok(());
    }
    match kind {
        Kind::ChangedTask => refuse("Invalid identifier: cluster identifiers mismatch".to_owned()),
        Kind::Service => refuse("Service is not within the provided Cluster.".to_owned()),
        _ => refuse(format!("Invalid identifier: Identifier is for cluster {of}. Your cluster is {asked}")),
    }
}

/// [`check`] for each.
pub(super) fn check_all(kind: Kind, cluster: Option<&str>, all: &[String]) -> Result<(), AwsError> {
    all.iter().try_for_each(|text| check(kind, cluster, text))
}

#[cfg(test)]
mod tests {
    use super::{Kind, check};

    // rule: 2.2/text-identifiers
    #[test]
    fn what_can_t_name_a_thing_is_refused_in_ecs_words() {
        let id = "0123456789abcdef0123456789abcdef";
        let arn = |kind: &str| format!("arn:aws:ecs:us-east-1:000000000000:{kind}/default/{id}");
        let table = [
            (Kind::Task, None, id.to_owned(), ""),
            (Kind::Task, None, "0123".to_owned(), "taskId length should be one of [32,36]"),
            (Kind::ContainerInstance, None, "a".to_owned(), "instanceId length should be one of [32,36]"),
            (Kind::Service, None, "web".to_owned(), ""),
            (Kind::Task, None, arn("task"), ""),
            (Kind::Task, Some("arn:aws:ecs:us-east-1:000000000000:cluster/default"), arn("task"), ""),
            (
                Kind::Task,
                Some("prod"),
                arn("task"),
                "Invalid identifier: Identifier is for cluster default. Your cluster is prod",
            ),
            (Kind::ChangedTask, Some("prod"), arn("task"), "Invalid identifier: cluster identifiers mismatch"),
            (Kind::Service, Some("prod"), arn("service"), "Service is not within the provided Cluster."),
            (Kind::Task, None, format!("arn:aws:ecs:us-east-1:000000000000:task/{id}"), ""),
            (Kind::Task, None, format!("arn:aws:ecs:us-east-1:000000000000:tasks/{id}"), "Task Identifier is invalid"),
            (Kind::ContainerInstance, None, format!("arn:aws:ecs:us-east-1:000000000000:container-instance/{id}"), ""),
            (Kind::Task, None, arn("service"), "Unsupported resource type: service"),
            (Kind::ContainerInstance, None, "arn:aws:s3:::a".to_owned(), "Container Instance Identifier is invalid"),
        ];
        for (kind, cluster, text, expected) in table {
            let found = check(kind, cluster, &text).err().map(|error| error.message).unwrap_or_default();
            assert_eq!(found, expected, "{text}");
        }
    }
}
