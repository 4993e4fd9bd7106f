//! The four roles of users, and the callers of each of Drydock's own rpcs. `tests/access.txt` lists the result for every operation.

use drydock_kit::authorization::Permission;
use drydock_proto::control::User;

/// Each role includes the roles before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Reads configuration, events and logs.
    Reader,
    /// Pushes images, and changes services and tasks.
    Deployer,
    /// Uses all of AWS's operations, and adds agents and edges.
    Operator,
    /// Also manages users, controllers and backups.
    Admin,
}

/// The operations that only read start with one of these.
const READS: [&str; 11] = [
    "BatchCheck",
    "BatchGet",
    "Check",
    "Describe",
    "DiscoverInstances",
    "Filter",
    "Get",
    "Head",
    "List",
    "Test",
    "Validate",
];
/// Reads of secrets and of applications' data. A template's URL can name any object in S3. A final `*` stands for any ending.
const CONFIDENTIAL: &str = "apigateway:GetApiKey* apigateway:GetUsagePlanKey* states:DescribeExecution states:GetActivityTask states:GetExecutionHistory \
    cloudformation:GetTemplateSummary cloudformation:ValidateTemplate codepipeline:ListWebhooks dynamodb:BatchGetItem dynamodb:GetItem \
    dynamodb:GetRecords dynamodb:Query dynamodb:Scan \
    kinesis:GetRecords lambda:GetLayerVersion \
    kms:GetParametersForImport \
    lambda:GetFunction lambda:GetFunctionConfiguration lambda:ListFunctions lambda:ListVersionsByFunction \
    s3:GetObject s3:GetObjectVersion secretsmanager:BatchGetSecretValue secretsmanager:GetSecretValue ses:GetMail ses:ListMail \
    ssm:GetParameter*";
/// A deployer's writes that belong to no cluster.
const PREPARES: &str = "ecr:CompleteLayerUpload ecr:InitiateLayerUpload ecr:PutImage ecr:UploadLayerPart ecs:DeregisterTaskDefinition \
    ecs:RegisterDaemonTaskDefinition ecs:RegisterTaskDefinition";
const DEPLOYS: &str = "codedeploy:ContinueDeployment codedeploy:CreateDeployment codedeploy:PutLifecycleEventHookExecutionStatus \
    codedeploy:RegisterApplicationRevision codedeploy:StopDeployment ecs:ContinueServiceDeployment ecs:CreateService ecs:CreateTaskSet \
    ecs:DeleteTaskSet ecs:RunTask ecs:StartTask ecs:StopServiceDeployment ecs:StopTask ecs:TagResource ecs:UntagResource \
    ecs:UpdateService* ecs:UpdateTaskProtection ecs:UpdateTaskSet \
    ecs:CreateDaemon ecs:UpdateDaemon ecs:CreateExpressGatewayService ecs:UpdateExpressGatewayService";
/// The permission to run a command in a container.
pub const EXEC: &str = "ecs:ExecuteCommand";

/// Whether a list of actions, separated by spaces, has an action. A final `*` stands for any ending.
#[must_use]
pub fn is_among(action: &str, list: &str) -> bool {
    list.split(' ').any(|known| known.strip_suffix('*').map_or(known == action, |start| action.starts_with(start)))
}

impl Role {
    /// The role with this name.
    #[must_use]
    pub fn parse(name: &str) -> Option<Self> {
        let all = [
            ("reader", Self::Reader),
            ("deployer", Self::Deployer),
            ("operator", Self::Operator),
            ("admin", Self::Admin),
        ];
        all.into_iter().find_map(|(known, role)| (known == name).then_some(role))
    }

    /// The least role that may use an action, such as `ecs:RunTask`. Drydock's own actions start with `drydock:`.
    #[must_use]
    pub fn needed_for(action: &str) -> Self {
        match action.split_once(':').unwrap_or_default() {
            ("logs", "StartQuery" | "StopQuery" | "StartLiveTail") => Self::Reader,
            ("drydock", name) => Self::needed_for_own(name),
            (_, name) if READS.iter().any(|verb| name.starts_with(verb)) && !is_among(action, CONFIDENTIAL) => {
                Self::Reader
            }
            _ if is_among(action, DEPLOYS) || is_among(action, PREPARES) => Self::Deployer,
            _ => Self::Operator,
        }
    }

    fn needed_for_own(name: &str) -> Self {
        match name {
            "Status"
            | "WatchEvents"
            | "GetCosts"
            | "DescribeScaling"
            | "DescribeUsage"
            | "DescribeEdges"
            | "GetLogs"
            | "ExplainService"
            | "ExplainTask"
            | "ExplainRunTask"
            | "Locate"
            | "Survey"
            | "Check"
            | "CheckDeployment"
            | "CheckPath"
            | "GetNames"
            | "DescribeTrust"
            | "Watch"
            | "ServerReflectionInfo" => Self::Reader,
            "InterruptTask" | "PutNames" | "CreateToken" | "ListTokens" | "DeleteToken" | "RevokeMember"
            | "LookupEvents" | "DismissFinding" | "RestoreFinding" | "ListLocalProjects" => Self::Operator,
            _ => Self::Admin,
        }
    }
}

/// Why a user lacks a permission, as a clause that follows "because". `None` if the user has the permission.
#[must_use]
pub fn objection(user: &User, permission: &Permission) -> Option<String> {
    let (action, needed) = (&*permission.action, Role::needed_for(&permission.action));
    if Role::parse(&user.role) < Some(needed)
        && !(user.may_exec && [EXEC, "ssm:StartSession", "ssm:TerminateSession"].contains(&action))
    {
        return Some(format!("the user's role is {}, and this action needs {needed:?}", user.role).to_lowercase());
    }
    let is_own = |resource: &String| {
        let path: Vec<&str> = resource.splitn(6, ':').nth(5).unwrap_or_default().split('/').collect();
        match path[..] {
            ["task-definition" | "daemon-task-definition", _] => true,
            // Clusters share a gateway, so the name in these ARNs isn't that of a cluster.
            ["gateway" | "gateway-route", ..] => false,
            ["cluster", name] | [_, name, _, ..] => user.clusters.iter().any(|own| own == name),
            _ => false,
        }
    };
    let is_free = user.clusters.is_empty() || needed == Role::Reader || is_among(action, PREPARES);
    let is_allowed = is_free || permission.resources.iter().chain(&permission.cluster).all(is_own);
    (!is_allowed).then(|| format!("the user may change only these clusters: {}", user.clusters.join(", ")))
}

/// The callers that may reach an rpc of the API port. Controllers may reach all of them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Audience {
    /// Even callers without credentials.
    Anybody,
    /// Agents.
    Agents,
    /// Edges.
    Edges,
    /// Users whose role allows `drydock:NAME`.
    Users,
    /// Those users, and agents.
    UsersAndAgents,
    /// Users and agents. The handler decides, because it must read the request.
    ByRequest,
}

impl Audience {
    /// The audience of a gRPC method.
    #[must_use]
    pub fn of(service: &str, method: &str) -> Self {
        match (service, method) {
            ("grpc.health.v1.Health", _) | ("drydock.control.v1.Access", "Enrol") => Self::Anybody,
            ("drydock.control.v1.Control", "Exec") | ("drydock.control.v1.Assets", _) => Self::ByRequest,
            ("drydock.control.v1.Control", "DescribeEdges") | ("drydock.resolver.v1.Directory", "Watch") => {
                Self::UsersAndAgents
            }
            (
                "drydock.agent.v1.AgentControl"
                | "drydock.agent.v1.Functions"
                | "drydock.agent.v1.Store"
                | "drydock.resolver.v1.Directory",
                _,
            ) => Self::Agents,
            ("drydock.edge.v1.EdgeControl", _) => Self::Edges,
            _ => Self::Users,
        }
    }
}
