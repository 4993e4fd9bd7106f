//! StartSession, DescribeSessions and TerminateSession, for the containers that have ECS Exec.

use drydock_access::agents;
use drydock_kit::Origin::{self, Aws, Gap};
use drydock_kit::authorization::Permission;
use drydock_kit::{AwsError, Scope, State, refused};
use drydock_model::arn::{partition, short_name};
use drydock_proto::control::{ExecCommand, ExecConnection};
use drydock_proto::ecs::DescribeTasksRequest;
use drydock_proto::ssm::{
    DescribeSessionsRequest, DescribeSessionsResponse, StartSessionRequest, StartSessionResponse,
    TerminateSessionRequest, TerminateSessionResponse,
};
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use drydock_services::SessionTarget;
use drydock_state::query::{ExecPlace, Query};
use drydock_wire::session::channel::SessionType;

use super::listing::{self, Listing};
use crate::core::Core;

const SHELL: &str = "SSM-SessionManagerRunShell";
pub(super) const EXECUTE_COMMAND: &str = "AmazonECS-ExecuteInteractiveCommand";
/// AWS's session documents, with their parameters.
const DOCUMENTS: [(&str, &[&str]); 5] = [
    (SHELL, &[]),
    ("AWS-StartInteractiveCommand", &["command"]),
    (EXECUTE_COMMAND, &["command"]),
    ("AWS-StartPortForwardingSession", &["portNumber", "localPortNumber"]),
    ("AWS-StartPortForwardingSessionToRemoteHost", &["host", "portNumber", "localPortNumber"]),
];
/// Bytes of a parameter. A longer value is refused.
const PARAMETER_BYTES_MAX: usize = 65_535;
/// Characters of a session's reason, as on AWS. A longer one is cut.
const REASON_CHARS_MAX: usize = 256;

impl Core {
    pub(crate) fn start_session(
        &self,
        state: &State,
        caller: &Caller,
        request: &StartSessionRequest,
    ) -> Result<StartSessionResponse, ApiError> {
        let target = request.target.as_deref().ok_or_else(|| AwsError::validation(Aws, "Target is required."))?;
        let (command, session_type) = read_document(request)?;
        // A policy can allow port forwarding without allowing commands. Users have no policies.
        if let Some(document) = &request.document_name
            && caller.has_policies()
        {
            let Scope { region, account } = &caller.scope;
            let name = short_name(document);
            let owner = if name == SHELL { account.as_str() } else { "" };
            let arn = format!("arn:{}:ssm:{region}:{owner}:document/{name}", partition(region));
            self.authorize(&mut caller.clone(), &Permission::on("ssm:StartSession", &arn))?;
        }
        let place = locate(state, &caller.scope, target).map_err(|cause| {
            refused(Origin::Machine, "TargetNotConnected", format!("{target:.400} is not connected. {}", cause.message))
        })?;
        let document = request.document_name.as_deref().map_or(SHELL, short_name);
        let reason = request.reason.as_ref().map(|reason| format!("{reason:.REASON_CHARS_MAX$}"));
        let listing = Listing { reason, ..self.listing(caller, &place, document) };
        let session = self.issue_session(caller, &place, command, session_type, listing)?;
        Ok(StartSessionResponse {
            session_id: session.session_id,
            token_value: session.token_value,
            stream_url: session.stream_url,
        })
    }

    /// A session ends with its task, even if its client has never come.
    pub(crate) fn describe_sessions(
        &self,
        state: &State,
        scope: &Scope,
        request: &DescribeSessionsRequest,
    ) -> Result<DescribeSessionsResponse, AwsError> {
        let mut sessions = self.tickets.active(self.clock.wall_ms());
        sessions.retain(|session| {
            agents::task_of(state, &session.listing.task_arn)
                .is_some_and(|task| !task.is_stopped() && state.region_of(task.key.cluster) == scope.region)
        });
        listing::describe(sessions, request)
    }

    /// AWS's model has no exception for a session that has already ended.
    pub(crate) fn terminate_session(
        &self,
        request: &TerminateSessionRequest,
    ) -> Result<TerminateSessionResponse, AwsError> {
        let id = request.session_id.as_deref().ok_or_else(|| AwsError::validation(Aws, "SessionId is required."))?;
        self.tickets.terminate(id);
        Ok(TerminateSessionResponse { session_id: request.session_id.clone() })
    }
}

fn locate(state: &State, scope: &Scope, target: &str) -> Result<ExecPlace, AwsError> {
    let target = SessionTarget::parse(target)
        .ok_or_else(|| AwsError::validation(Gap, "Drydock's targets have the form ecs:CLUSTER_TASK_RUNTIMEID."))?;
    let query = Query::new(state, scope);
    let request = DescribeTasksRequest {
        cluster: Some(target.cluster.to_owned()),
        tasks: vec![target.task.to_owned()],
        ..DescribeTasksRequest::default()
    };
    let mut containers = query.describe_tasks(&request)?.tasks.into_iter().flat_map(|task| task.containers);
    let container = containers.find(|container| container.runtime_id() == target.runtime_id);
    let container = container.ok_or_else(|| {
        AwsError::validation(Origin::missing(&target.runtime_id), "The cluster has no such task or container.")
    })?;
    let place = query.exec_place(Some(target.cluster), target.task, Some(container.name()))?;
    drydock_service_io::like_aws::check_exec(state, scope, &place)?;
    Ok(place)
}

fn read_document(request: &StartSessionRequest) -> Result<(ExecCommand, SessionType), AwsError> {
    let name = request.document_name.as_deref().map_or(SHELL, short_name);
    let Some((_, parameters)) = DOCUMENTS.iter().find(|(known, _)| *known == name) else {
        let names = DOCUMENTS.map(|(name, _)| name).join(", ");
        return Err(refused(Gap, "InvalidDocument", format!("Drydock has these session documents: {names}.")));
    };
    let invalid =
        |key: &str| AwsError::validation(Aws, format!("The parameter {key:.255} of {name} is missing or invalid."));
    for (key, values) in &request.parameters {
        let has_one_value = matches!(&values.items[..], [value] if (1..=PARAMETER_BYTES_MAX).contains(&value.len()));
        if !has_one_value || !parameters.contains(&key.as_str()) {
            return Err(invalid(key));
        }
    }
    let value = |key: &str| request.parameters.get(key).and_then(|values| values.items.first()).map(String::as_str);
    if !parameters.contains(&"portNumber") {
        let line = if name == SHELL { Some("/bin/sh") } else { value("command") };
        return Ok((line.and_then(super::command).ok_or_else(|| invalid("command"))?, SessionType::Terminal));
    }
    let port = value("portNumber")
        .unwrap_or("80")
        .parse::<u16>()
        .ok()
        .filter(|port| *port > 0)
        .ok_or_else(|| invalid("portNumber"))?;
    let local_port = value("localPortNumber").unwrap_or("0").parse().map_err(|_| invalid("localPortNumber"))?;
    let connection = ExecConnection { host: value("host").unwrap_or("localhost").to_owned(), port: port.into() };
    Ok((ExecCommand { connection: Some(connection), ..ExecCommand::default() }, SessionType::Port { port, local_port }))
}
