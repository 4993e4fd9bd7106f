//! The kinds of resources that can be stood in for, and the forms of their ids, ARNs and names.

use std::collections::BTreeMap;

use drydock_cloudformation::placeholder;
use drydock_kit::authorization::Arn;
use serde_json::Value;

/// The domain of all invented hosts, so that they fit into every hosted zone that has no name of its own. No public name server
/// answers for `.test`.
pub const DOMAIN: &str = "stand-in.test";

/// A kind of resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// The default VPC.
    Vpc,
    /// A subnet of the default VPC.
    Subnet,
    /// A security group that admits all traffic.
    SecurityGroup,
    /// A route table that no subnet uses.
    RouteTable,
    /// The internet gateway of the default VPC.
    InternetGateway,
    /// An issued certificate, named by its domain.
    Certificate,
    /// A public hosted zone.
    HostedZone,
    /// A load balancer. It has no listeners until they are asked for, so a stack can add its own on any port.
    LoadBalancer,
    /// A listener of a load balancer. Its name may be its ARN, `LOAD-BALANCER`, `LOAD-BALANCER:PORT` or `PORT`.
    Listener,
    /// A target group for addresses, to which a listener forwards.
    TargetGroup,
    /// An ECS cluster with Fargate's capacity providers.
    Cluster,
    /// A private DNS namespace of Cloud Map.
    Namespace,
    /// A secret of Secrets Manager.
    Secret,
    /// A parameter of Systems Manager.
    Parameter,
    /// A role that allows everything, and that AWS's services can assume.
    Role,
    /// A managed policy that allows everything.
    Policy,
    /// An OpenID Connect provider of IAM, named by its URL.
    OidcProvider,
    /// A key of KMS, named by its alias.
    Key,
    /// A bucket.
    Bucket,
    /// A topic of SNS.
    Topic,
    /// A queue of SQS.
    Queue,
    /// A repository of ECR, without images.
    Repository,
    /// A log group.
    LogGroup,
    /// A file system of EFS, named by its creation token.
    FileSystem,
    /// A subnet group of RDS.
    DbSubnetGroup,
    /// A subnet group of ElastiCache.
    CacheSubnetGroup,
    /// An event bus.
    EventBus,
    /// A table of DynamoDB, whose key is the string `id`.
    Table,
    /// A regional web ACL that allows everything.
    WebAcl,
}

/// A resource in the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StandIn {
    /// The `id` of Terraform's AWS provider, which is the ARN, the name or the URL for some kinds.
    pub id: String,
    /// The ARN.
    pub arn: String,
    /// Empty if the kind has no names.
    pub name: String,
    /// Further attributes, by their names in Terraform's AWS provider.
    pub attributes: BTreeMap<String, Value>,
}

impl StandIn {
    pub(crate) fn new(id: &str, arn: &str, name: &str) -> Self {
        Self { id: id.to_owned(), arn: arn.to_owned(), name: name.to_owned(), attributes: BTreeMap::new() }
    }

    pub(crate) fn with(mut self, attribute: &str, value: impl Into<Value>) -> Self {
        self.attributes.insert(attribute.to_owned(), value.into());
        self
    }

    /// Empty if the resource lacks the attribute.
    pub(crate) fn text(&self, attribute: &str) -> &str {
        self.attributes.get(attribute).and_then(Value::as_str).unwrap_or_default()
    }

    pub(crate) fn identifiers(&self) -> impl Iterator<Item = &String> {
        [&self.id, &self.arn, &self.name].into_iter().filter(|text| !text.is_empty())
    }

    pub(crate) fn is_called(&self, text: &str) -> bool {
        self.identifiers().any(|own| own == text)
    }
}

/// The prefixes of ids that end with 8 or 17 hexadecimal digits.
const ID_PREFIXES: &[(&str, Kind)] = &[
    ("fs-", Kind::FileSystem),
    ("igw-", Kind::InternetGateway),
    ("rtb-", Kind::RouteTable),
    ("sg-", Kind::SecurityGroup),
    ("subnet-", Kind::Subnet),
    ("vpc-", Kind::Vpc),
];

/// The service of an ARN, and the start of its resource.
const ARN_PREFIXES: &[(&str, &str, Kind)] = &[
    ("acm", "certificate/", Kind::Certificate),
    ("dynamodb", "table/", Kind::Table),
    ("ec2", "security-group/", Kind::SecurityGroup),
    ("ec2", "subnet/", Kind::Subnet),
    ("ec2", "vpc/", Kind::Vpc),
    ("ecr", "repository/", Kind::Repository),
    ("ecs", "cluster/", Kind::Cluster),
    ("elasticache", "subnetgroup:", Kind::CacheSubnetGroup),
    ("elasticfilesystem", "file-system/", Kind::FileSystem),
    ("elasticloadbalancing", "listener/", Kind::Listener),
    ("elasticloadbalancing", "loadbalancer/", Kind::LoadBalancer),
    ("elasticloadbalancing", "targetgroup/", Kind::TargetGroup),
    ("events", "event-bus/", Kind::EventBus),
    ("iam", "oidc-provider/", Kind::OidcProvider),
    ("iam", "policy/", Kind::Policy),
    ("iam", "role/", Kind::Role),
    ("kms", "alias/", Kind::Key),
    ("kms", "key/", Kind::Key),
    ("logs", "log-group:", Kind::LogGroup),
    ("rds", "subgrp:", Kind::DbSubnetGroup),
    ("route53", "hostedzone/", Kind::HostedZone),
    ("s3", "", Kind::Bucket),
    ("secretsmanager", "secret:", Kind::Secret),
    ("servicediscovery", "namespace/", Kind::Namespace),
    ("sns", "", Kind::Topic),
    ("sqs", "", Kind::Queue),
    ("ssm", "parameter/", Kind::Parameter),
    ("wafv2", "regional/webacl/", Kind::WebAcl),
];

impl Kind {
    /// Every kind.
    pub const ALL: [Self; 29] = [
        Self::Vpc,
        Self::Subnet,
        Self::SecurityGroup,
        Self::RouteTable,
        Self::InternetGateway,
        Self::Certificate,
        Self::HostedZone,
        Self::LoadBalancer,
        Self::Listener,
        Self::TargetGroup,
        Self::Cluster,
        Self::Namespace,
        Self::Secret,
        Self::Parameter,
        Self::Role,
        Self::Policy,
        Self::OidcProvider,
        Self::Key,
        Self::Bucket,
        Self::Topic,
        Self::Queue,
        Self::Repository,
        Self::LogGroup,
        Self::FileSystem,
        Self::DbSubnetGroup,
        Self::CacheSubnetGroup,
        Self::EventBus,
        Self::Table,
        Self::WebAcl,
    ];

    /// The kind of the one resource that a whole text names by its id or ARN.
    #[must_use]
    pub fn of_literal(text: &str) -> Option<Self> {
        if text.starts_with("arn:") {
            return Literal::of(text).map(|literal| literal.kind);
        }
        let is_hex = |rest: &str| matches!(rest.len(), 8 | 17) && rest.bytes().all(|byte| byte.is_ascii_hexdigit());
        let is_namespace = |rest: &str| rest.len() == 16 && rest.bytes().all(|byte| byte.is_ascii_alphanumeric());
        let found = ID_PREFIXES.iter().find(|(prefix, _)| text.strip_prefix(prefix).is_some_and(is_hex));
        found
            .map(|(_, kind)| *kind)
            .or_else(|| text.strip_prefix("ns-").is_some_and(is_namespace).then_some(Self::Namespace))
    }

    /// The name of a stand-in for which the stack has no name. `seed` tells it from others.
    pub(crate) fn invented_name(self, seed: &str) -> String {
        let mark = placeholder::of(seed);
        match self {
            Self::Certificate | Self::Namespace | Self::OidcProvider => format!("{mark}.{DOMAIN}"),
            Self::Key => format!("alias/{mark}"),
            Self::Parameter => format!("/{mark}"),
            Self::Queue | Self::Topic if seed.contains("fifo") => format!("{mark}.fifo"),
            _ => mark,
        }
    }

    /// The name under which the resource that a stack calls `asked` is created. `None` if the text is only an id, or no valid name.
    pub(crate) fn name_in(self, asked: &str) -> Option<String> {
        let name = match Literal::of(asked) {
            Some(literal) if literal.kind == self => literal.name()?,
            Some(_) => return None,
            None if Self::of_literal(asked).is_some() => return None,
            None => match self {
                Self::Certificate | Self::HostedZone => asked.trim_end_matches('.').to_lowercase(),
                Self::DbSubnetGroup | Self::CacheSubnetGroup => asked.to_lowercase(),
                Self::Key => asked.starts_with("alias/").then(|| asked.to_owned())?,
                Self::OidcProvider => asked.trim_start_matches("https://").to_owned(),
                Self::Parameter if asked.contains('/') => format!("/{}", asked.trim_start_matches('/')),
                Self::Queue => asked.rsplit('/').next()?.to_owned(),
                _ => asked.to_owned(),
            },
        };
        self.accepts(&name).then_some(name)
    }

    fn accepts(self, name: &str) -> bool {
        let (lengths, signs) = match self {
            Self::Bucket => (3..=63, ".-"),
            Self::Certificate => (3..=64, "*.-"),
            Self::HostedZone | Self::Namespace => (1..=253, "._-"),
            Self::LoadBalancer | Self::TargetGroup => (1..=32, "-"),
            Self::Role | Self::Policy => (1..=64, "_+=,.@-"),
            Self::SecurityGroup => (1..=255, " ._-:/()#,@[]+=&;{}!$"),
            Self::Secret => (1..=512, "/_+=.@-"),
            Self::LogGroup => (1..=512, "/_.#-"),
            Self::Key | Self::Parameter | Self::Repository | Self::OidcProvider => (1..=255, "/_.-"),
            Self::FileSystem => (1..=64, "_.-"),
            Self::Queue => (1..=80, "_.-"),
            Self::Cluster => (1..=255, "_-"),
            Self::Table => (3..=255, "_.-"),
            _ => (1..=128, "_.-"),
        };
        let has_form = match self {
            // This also tells a zone's name from its id.
            Self::Certificate | Self::HostedZone => name.contains('.'),
            Self::Bucket | Self::Repository => !name.contains(|letter: char| letter.is_ascii_uppercase()),
            Self::LoadBalancer => !name.starts_with("internal-"),
            Self::SecurityGroup => !name.starts_with("sg-"),
            Self::Parameter => {
                let start = name.trim_start_matches('/').to_lowercase();
                let is_reserved = start.starts_with("aws") || start.starts_with("ssm");
                !is_reserved && !name.contains("//") && !name.ends_with('/')
            }
            _ => true,
        };
        has_form
            && lengths.contains(&name.len())
            && name.chars().all(|letter| letter.is_ascii_alphanumeric() || signs.contains(letter))
    }
}

/// The ARN of one resource of a known kind.
pub(crate) struct Literal<'a> {
    pub(crate) kind: Kind,
    pub(crate) arn: Arn<'a>,
    /// The resource without the prefix of its kind.
    path: &'a str,
    /// The text after the ARN, such as a secret's `:KEY::` or a log group's `:*`.
    pub(crate) tail: &'a str,
}

impl<'a> Literal<'a> {
    pub(crate) fn of(text: &'a str) -> Option<Self> {
        let arn = Arn::parse(text)?;
        let mut rows = ARN_PREFIXES.iter().filter(|(service, ..)| *service == arn.service);
        let (kind, rest) = rows.find_map(|(_, prefix, kind)| Some((*kind, arn.resource.strip_prefix(prefix)?)))?;
        let (path, tail) = rest.split_at(rest.find(':').unwrap_or(rest.len()));
        let is_part = match kind {
            Kind::Secret | Kind::Parameter => false,
            Kind::LogGroup => !matches!(tail, "" | ":*"),
            Kind::Bucket | Kind::Table | Kind::Cluster => path.contains('/') || !tail.is_empty(),
            _ => !tail.is_empty(),
        };
        let is_pattern = [arn.region, arn.account, path].iter().any(|part| part.contains(['*', '?', '$', ' ', ',']));
        (!path.is_empty() && !is_part && !is_pattern).then_some(Self { kind, arn, path, tail })
    }

    /// `None` if the ARN has only an id.
    fn name(&self) -> Option<String> {
        let path = self.path;
        match self.kind {
            Kind::Key => self.arn.resource.starts_with("alias/").then(|| format!("alias/{path}")),
            Kind::LoadBalancer => path.split('/').nth(1).map(str::to_owned),
            Kind::TargetGroup | Kind::WebAcl => path.split('/').next().map(str::to_owned),
            Kind::Role | Kind::Policy => path.rsplit('/').next().map(str::to_owned),
            Kind::Parameter if path.contains('/') => Some(format!("/{}", path.trim_start_matches('/'))),
            Kind::Certificate | Kind::HostedZone | Kind::Listener | Kind::Namespace | Kind::FileSystem => None,
            Kind::Vpc | Kind::Subnet | Kind::SecurityGroup => None,
            _ => Some(path.to_owned()),
        }
    }
}

/// Whether a text names one of AWS's own resources, which every account has.
pub(crate) fn belongs_to_aws(text: &str) -> bool {
    let resource = match Arn::parse(text) {
        Some(arn) if arn.account == "aws" => return true,
        Some(arn) => arn.resource,
        None => text,
    };
    ["alias/aws/", "role/aws-service-role/", "parameter/aws/service/", "/aws/service/", "/aws/reference/"]
        .iter()
        .any(|prefix| resource.starts_with(prefix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_literal_is_the_whole_id_or_arn_of_one_resource() {
        let table = [
            ("vpc-0a1b2c3d", Some(Kind::Vpc)),
            ("subnet-0123456789abcdef0", Some(Kind::Subnet)),
            ("ns-abcdefgh23456789", Some(Kind::Namespace)),
            ("arn:aws:s3:::assets", Some(Kind::Bucket)),
            ("arn:aws:logs:eu-west-1:111122223333:log-group:/ecs/web:*", Some(Kind::LogGroup)),
            ("arn:aws:secretsmanager:eu-west-1:111122223333:secret:db-AbCdEf:user::", Some(Kind::Secret)),
            ("arn:aws:elasticloadbalancing:eu-west-1:111122223333:listener/app/web/1/2", Some(Kind::Listener)),
            ("sg-web", None),
            ("vpc-flow-logs", None),
            ("Z0123456789ABC", None),
            ("arn:aws:s3:::assets/*", None),
            ("arn:aws:s3:::assets/app.env", None),
            ("arn:aws:sqs:*:111122223333:jobs", None),
            ("arn:aws:sns:eu-west-1:111122223333:alerts:1234", None),
            ("arn:aws:dynamodb:eu-west-1:111122223333:table/users/index/mail", None),
            ("arn:aws:iam::111122223333:root", None),
            ("arn:", None),
        ];
        for (text, kind) in table {
            assert_eq!(Kind::of_literal(text), kind, "{text}");
        }
    }

    #[test]
    fn a_stand_in_keeps_the_name_that_the_stack_uses_if_it_is_valid() {
        let table = [
            (Kind::Role, "arn:aws:iam::111122223333:role/team/deploy", Some("deploy")),
            (Kind::LoadBalancer, "arn:aws:elasticloadbalancing:r:1:loadbalancer/app/web/50dc6c495c0c9188", Some("web")),
            (Kind::Secret, "arn:aws:secretsmanager:r:1:secret:prod/db-AbCdEf:user::", Some("prod/db-AbCdEf")),
            (Kind::Parameter, "arn:aws:ssm:r:1:parameter/prod/db", Some("/prod/db")),
            (Kind::Parameter, "arn:aws:ssm:r:1:parameter/token", Some("token")),
            (Kind::Key, "arn:aws:kms:r:1:alias/data", Some("alias/data")),
            (Kind::Queue, "https://sqs.r.amazonaws.com/1/jobs.fifo", Some("jobs.fifo")),
            (Kind::HostedZone, "Example.com.", Some("example.com")),
            (Kind::HostedZone, "Z0123456789ABC", None),
            (Kind::Key, "1234abcd-12ab-34cd-56ef-1234567890ab", None),
            (Kind::SecurityGroup, "sg-0a1b2c3d", None),
            (Kind::SecurityGroup, "web-*", None),
            (Kind::Bucket, "Assets", None),
            (Kind::Topic, "arn:aws:sqs:r:1:jobs", None),
        ];
        for (kind, asked, name) in table {
            assert_eq!(kind.name_in(asked).as_deref(), name, "{asked}");
        }
        for kind in Kind::ALL.into_iter().filter(|kind| *kind != Kind::HostedZone) {
            assert!(kind.accepts(&kind.invented_name("var.fifo")), "{kind:?}");
        }
    }

    #[test]
    fn the_resources_of_aws_are_recognized() {
        for text in ["arn:aws:iam::aws:policy/ReadOnlyAccess", "alias/aws/ssm", "arn:aws:kms:r:1:alias/aws/s3"] {
            assert!(belongs_to_aws(text), "{text}");
        }
        assert!(!belongs_to_aws("arn:aws:iam::111122223333:policy/aws") && !belongs_to_aws("/aws/ecs/web"));
    }
}
