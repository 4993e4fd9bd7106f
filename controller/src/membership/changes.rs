//! Changes of who the controllers are, and of who leads: carried out by the leader, asked for at any controller.

use std::sync::Arc;
use std::time::Duration;

use drydock_access::dismissals::{DISMISS, RESTORE};
use drydock_access::{facts, local_projects, outside};
use drydock_consensus::membership::MemberChange;
use drydock_consensus::{ConfError, RaftId, TransferError};
use drydock_peers::members::{MemberInfo, Members, encode_context};
use drydock_proto::agent::UsagesWanted;
use drydock_proto::control::control_client::ControlClient;
use drydock_proto::control::{
    AddControllerRequest, AddControllerResponse, Controller, InterruptTaskRequest, InterruptTaskResponse,
    PutNamesRequest, PutNamesResponse, RemoveControllerRequest, RemoveControllerResponse, TransferLeadershipRequest,
    TransferLeadershipResponse,
};
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use drydock_service_io::host::leadership::Where;
use futures_util::FutureExt as _;
use futures_util::future::join_all;
use prost::Message;
use tokio::sync::oneshot;
use tokio::time::Instant;
use tonic::Code;
use tonic::transport::Endpoint;

use crate::blobs::audit;
use crate::config::{check_address, check_name};
use crate::control::activity;
use crate::core::Core;
use crate::leader::Leader;
use crate::limits::{LEADER_RETRY, LEADER_WAIT_MAX, MEMBERSHIP_MAX};

/// Who changes the membership, for the record of the leader.
const CALLER: &str = "controller";

fn refused(code: Code, message: impl Into<String>) -> ApiError {
    ApiError::Refused { code, message: message.into() }
}

impl Core {
    /// Carries out an operation on the membership, wherever the leader is.
    pub(crate) async fn membership<Q: Message, A: Message + Default>(
        &self,
        method: &'static str,
        request: &Q,
    ) -> Result<A, ApiError> {
        self.on_leader(&Caller::named(self.scope.clone(), CALLER.to_owned()), method, request).await
    }

    /// Like [`Self::membership`], for a caller.
    pub(crate) async fn on_leader<Q: Message, A: Message + Default>(
        &self,
        caller: &Caller,
        method: &'static str,
        request: &Q,
    ) -> Result<A, ApiError> {
        self.send_to_leader(caller, method, request.encode_to_vec()).await
    }

    /// Like [`Self::on_leader`], for a request that is encoded.
    pub(crate) async fn send_to_leader<A: Message + Default>(
        &self,
        caller: &Caller,
        method: &'static str,
        body: Vec<u8>,
    ) -> Result<A, ApiError> {
        let until = Instant::now() + LEADER_WAIT_MAX;
        loop {
            let leader = self.leaderships.find(self.me, until.saturating_duration_since(Instant::now())).await;
            self.standstill.check(&self.clock)?;
            let answer = match leader {
                None => return Err(ApiError::Unavailable("no controller leads at present; retry".to_owned())),
                Some(Where::Here { .. }) => self.control(caller, method, &body).await.map(Into::into),
                Some(Where::There(leader)) => self.forward_control(leader, method, body.clone(), caller).await,
            };
            match answer {
                Err(ApiError::Unavailable(_)) if Instant::now() < until => tokio::time::sleep(LEADER_RETRY).await,
                Err(error) => return Err(error),
                Ok(answer) => {
                    return A::decode(answer).map_err(|error| ApiError::Unknown(error.to_string()));
                }
            }
        }
    }

    fn leading(&self) -> Result<Arc<Leader>, ApiError> {
        self.leader.load_full().ok_or_else(|| ApiError::Unavailable("the leader is starting; retry".to_owned()))
    }

    /// Carries one out as the leader: method and bodies as on the wire.
    pub(crate) async fn control(&self, caller: &Caller, method: &str, body: &[u8]) -> Result<Vec<u8>, ApiError> {
        match method {
            "AddController" => {
                self.add(AddControllerRequest::decode(body)?).await?;
                Ok(AddControllerResponse { controllers: self.controllers() }.encode_to_vec())
            }
            "RemoveController" => {
                self.remove(&RemoveControllerRequest::decode(body)?.controller).await?;
                Ok(RemoveControllerResponse { controllers: self.controllers() }.encode_to_vec())
            }
            "ChangeAccess" => Ok(self.change_access_here(caller, Message::decode(body)?).await?.encode_to_vec()),
            local_projects::DELETE => Ok(self.delete_project_here(caller, body).boxed().await?.encode_to_vec()),
            "DescribeOutside" => Ok(self.describe_outside_here(Message::decode(body)?).boxed().await?.encode_to_vec()),
            activity::REPORT => {
                self.activities.report(Message::decode(body)?, &self.view.now().state);
                Ok(Vec::new())
            }
            activity::LIST => Ok(self.local_activities_here().encode_to_vec()),
            DISMISS
            | RESTORE
            | local_projects::PUT
            | local_projects::PUT_WITH_LIMITS
            | local_projects::SCALE
            | facts::PUT
            | facts::PUT_WITH_SECRETS
            | outside::PUT => Ok(self.write_document_here(caller, method, body).await?.encode_to_vec()),
            "InterruptTask" => {
                let task = self.interrupt_task(InterruptTaskRequest::decode(body)?).await?;
                Ok(InterruptTaskResponse { task: Some(task) }.encode_to_vec())
            }
            "PutNames" => {
                let names = self.put_names(PutNamesRequest::decode(body)?).await?;
                Ok(PutNamesResponse { names: Some(names) }.encode_to_vec())
            }
            "Usages" => {
                let (wanted, leader) = (UsagesWanted::decode(body)?, self.leader.load_full());
                Ok(leader
                    .map(|leader| leader.usages.read(&leader.sessions, wanted))
                    .unwrap_or_default()
                    .encode_to_vec())
            }
            "Evidence" => Ok(self.leading()?.evidence(self).boxed().await.encode_to_vec()),
            "NoteObservations" => {
                self.leading()?.note_edge_observations(Message::decode(body)?);
                Ok(Vec::new())
            }
            "FinishUpgrade" => Ok(self.finish_upgrade_here(super::upgrade::Cause::Command).await?.encode_to_vec()),
            "Reset" => {
                self.reset_here().await?;
                let reset = drydock_proto::raft::Measurements { reset: true, ..Default::default() };
                self.services.traces.take(&reset);
                self.services.cloudwatch.share(self, reset).await;
                Ok(Vec::new())
            }
            "TransferLeadership" => {
                let leader_id = self.transfer(&TransferLeadershipRequest::decode(body)?.controller).await?;
                Ok(TransferLeadershipResponse { leader_id }.encode_to_vec())
            }
            _ => {
                for hooks in self.services.all() {
                    if let Some(result) = hooks.control(self, caller, method, body).await {
                        return result.map(|()| Vec::new());
                    }
                }
                Err(refused(Code::Unimplemented, format!("there is no method {method}")))
            }
        }
    }

    /// All members, with names and addresses.
    fn controllers(&self) -> Vec<Controller> {
        let members = self.directory.now();
        let controller = |member: &drydock_peers::members::MemberInfo| Controller {
            id: member.id,
            name: member.name.clone(),
            api_address: member.api_address.clone(),
            peer_address: member.peer_address.clone(),
            ..Controller::default()
        };
        members.by_id.values().map(controller).collect()
    }

    async fn add(&self, new: AddControllerRequest) -> Result<(), ApiError> {
        let checks = [
            check_name(&new.name),
            check_address("api_address", &new.api_address),
            check_address("peer_address", &new.peer_address),
        ];
        for check in checks {
            check.map_err(|error| refused(Code::InvalidArgument, error.to_string()))?;
        }
        let members = self.directory.now();
        let context = encode_context(&new.name, &new.api_address, &new.peer_address);
        let (tell, told) = oneshot::channel();
        if let Some(there) = members.by_id.get(&new.id) {
            // One that goes on from a backup gets its name at its first start.
            if there.name != new.name && !there.name.is_empty() {
                return Err(refused(Code::AlreadyExists, format!("controller {} is {:?} already", new.id, there.name)));
            }
            if there.is_recorded_as(&new) {
                return Ok(()); // It asked before.
            }
            // It moved.
            let moved = MemberChange::UpdateContext { id: new.id, context };
            self.handle.change(moved, move |done| drop(tell.send(done)));
            return self.changed(told).await;
        }
        if let Some(other) =
            members.by_id.values().find(|other| other.name == new.name || other.peer_address == new.peer_address)
        {
            return Err(refused(
                Code::AlreadyExists,
                format!(
                    "controller {:?} at {} is a member already (id {}); give another name and address, or remove that one first",
                    other.name, other.peer_address, other.id
                ),
            ));
        }
        // A learner fetches its snapshot from the address that the snapshot names, so that address must be in the log first.
        if members.by_id.values().any(|member| !member.is_recorded) {
            return Err(ApiError::Unavailable("the leader hasn't recorded its own address yet; retry".to_owned()));
        }
        self.handle.add_learner(new.id, context, move |done| drop(tell.send(done)));
        self.changed(told).await
    }

    async fn remove(&self, name_or_id: &str) -> Result<(), ApiError> {
        let members = self.directory.now();
        let member = members.find(name_or_id);
        let member = member.ok_or_else(|| refused(Code::NotFound, format!("there is no controller {name_or_id:?}")))?;
        self.others_can_do_without(&members, member).await?;
        audit::check_removal(self, member).await?;
        let (id, (tell, told)) = (member.id, oneshot::channel());
        self.handle.remove(id, move |done| drop(tell.send(done)));
        self.changed(told).await
    }

    /// Whether the voters that are left answer, now, in a majority. The guard of consensus counts those that it heard of
    /// within an election timeout: one that has just stopped still counts there.
    async fn others_can_do_without(&self, members: &Members, leaving: &MemberInfo) -> Result<(), ApiError> {
        let left: Vec<&MemberInfo> = members.by_id.values().filter(|m| m.votes && m.id != leaving.id).collect();
        let answers = join_all(left.iter().map(|member| self.works(member.id))).await;
        let silent: Vec<&str> = left
            .iter()
            .zip(&answers)
            .filter(|(_, answers)| !**answers)
            .map(|(member, _)| member.name.as_str())
            .collect();
        let live = left.len() - silent.len();
        if live > left.len() / 2 || left.is_empty() {
            return Ok(());
        }
        Err(refused(
            Code::FailedPrecondition,
            format!(
                "without {} the controllers would have no majority: {live} of the {} that would remain respond (not {}). \
                 Start or remove the unreachable controllers first",
                leaving.name,
                left.len(),
                silent.join(", ")
            ),
        ))
    }

    /// Waits for a change of the membership, and until it is visible here.
    pub(crate) async fn changed(&self, told: oneshot::Receiver<Result<u64, ConfError>>) -> Result<(), ApiError> {
        let done = tokio::time::timeout(MEMBERSHIP_MAX, told).await;
        let unknown =
            || ApiError::Unknown("it isn't known whether the membership changed: look at the status".to_owned());
        let index = done.map_err(|_| unknown())?.map_err(|_| unknown())??;
        self.read_at_least(index, MEMBERSHIP_MAX).await.map(drop)
    }

    async fn transfer(&self, name_or_id: &str) -> Result<RaftId, ApiError> {
        let to = match name_or_id {
            "" => None,
            name => {
                let members = self.directory.now();
                let member = members.find(name);
                Some(member.ok_or_else(|| refused(Code::NotFound, format!("there is no controller {name:?}")))?.id)
            }
        };
        if to == Some(self.me) {
            return Ok(self.me);
        }
        if let Some(to) = to
            && let Some(trouble) = self.against_leading(to).await
        {
            let message = format!("{name_or_id} can't lead: it {trouble}");
            return Err(refused(Code::FailedPrecondition, message));
        }
        let (tell, told) = oneshot::channel();
        self.handle.transfer(to, move |done| drop(tell.send(done)));
        let done = tokio::time::timeout(MEMBERSHIP_MAX, told).await;
        Ok(done.ok().and_then(Result::ok).unwrap_or(Err(TransferError::Stopped))?)
    }
}

/// Asks the controller at an address to let this one in.
pub(crate) async fn ask_to_join(address: &str, new: AddControllerRequest) -> Result<(), tonic::Status> {
    connect(address).await?.add_controller(new).await.map(drop)
}

/// Fingerprint, region and account of the cluster behind an API address.
pub(crate) async fn look_up(address: &str) -> Result<drydock_proto::control::StatusResponse, tonic::Status> {
    connect(address).await?.status(drydock_proto::control::StatusRequest {}).await.map(tonic::Response::into_inner)
}

async fn connect(address: &str) -> Result<ControlClient<tonic::transport::Channel>, tonic::Status> {
    let unavailable =
        |error: tonic::transport::Error| tonic::Status::unavailable(drydock_peers::link::with_causes(&error));
    let endpoint = Endpoint::from_shared(format!("http://{address}")).map_err(unavailable)?;
    let endpoint = endpoint.connect_timeout(Duration::from_secs(2)).timeout(MEMBERSHIP_MAX);
    Ok(ControlClient::new(drydock_tls::PROCESS.connect(&endpoint).await.map_err(unavailable)?))
}
