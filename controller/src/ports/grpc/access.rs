//! The `Access` service. The guard has already checked the caller's role for each rpc.

use std::sync::Arc;

use drydock_access::tokens::ID_CHARS;
use drydock_access::{Admit, Change, NewToken, Trust, denied, members, tokens, users};
use drydock_data_folder::audit;
use drydock_kit::authorization::Permission;
use drydock_model::error::AwsError;
use drydock_model::error::Origin::Gap;
use drydock_peers::link::connect_to_api;
use drydock_proto::control::access_client::AccessClient;
use drydock_proto::control::access_server::Access;
use drydock_proto::control::{
    AccessChanged, CreateTokenRequest, CreateTokenResponse, CreateUserRequest, CreateUserResponse, DeleteTokenRequest,
    DeleteUserRequest, DescribeTrustRequest, DescribeTrustResponse, EnrolRequest, EnrolResponse, ListTokensRequest,
    ListTokensResponse, ListUsersRequest, ListUsersResponse, LookupEventsRequest, LookupEventsResponse,
    RevokeMemberRequest, UpdateTrustRequest, User,
};
use drydock_service_io::host::caller::Caller;
use drydock_service_io::host::errors::ApiError;
use drydock_tls::{Name, Role, Token, digest, random_word, root_digest};
use futures_util::future::join_all;
use sha2::{Digest as _, Sha256};
use tonic::{Request, Response, Status};

use super::edges;
use crate::access::{guard, internal};
use crate::core::Core;
use crate::limits::{API_RESPONSE_BYTES_MAX, AUDIT_EVENTS_MAX, AUDIT_LOOKUP_MAX};
use crate::membership::upgrade;
use crate::requests::context::Freshness;

/// Obstacles that a refusal lists.
const OBSTACLES_SHOWN_MAX: usize = 10;

type Reply<T> = Result<Response<T>, Status>;

/// The service.
pub(crate) struct AccessApi {
    pub(crate) core: Arc<Core>,
}

fn invalid(message: &str) -> ApiError {
    AwsError::invalid_parameter(Gap, message).into()
}

fn role(name: &str) -> Result<Role, ApiError> {
    Role::parse(name).ok_or_else(|| invalid("The role must be controller, agent or edge."))
}

impl AccessApi {
    async fn change<T>(
        &self,
        request: &Request<T>,
        action: &str,
        resource: &str,
        change: Change,
    ) -> Reply<AccessChanged> {
        self.core.standstill.check_client(&self.core.clock, request.remote_addr())?;
        let mut caller = guard::caller(request)?;
        self.core
            .authorize(&mut caller, &Permission::on(&format!("drydock:{action}"), resource))
            .map_err(ApiError::from)?;
        self.core.change_access(&caller, change).await?;
        Ok(Response::new(AccessChanged {}))
    }

    /// Whether an id is that of a present or former member of the raft group.
    fn has_joined(&self, id: &str) -> bool {
        let controllers = self.core.directory.now();
        id.parse().is_ok_and(|id| controllers.by_id.contains_key(&id) || controllers.removed.contains(&id))
    }

    async fn root_digest(&self) -> Result<String, ApiError> {
        self.core.read_strong().await?;
        root_digest(&self.core.trust()?.root).ok_or_else(|| internal("the root certificate can't be read"))
    }

    async fn obstacles(&self) -> Vec<String> {
        let (core, controllers, version) = (&self.core, self.core.directory.now(), self.core.view.now());
        let mut all = Vec::new();
        for member in controllers.by_id.values() {
            let told = if member.id == core.me { Some(core.identify()) } else { core.ask(member.id).await };
            if !told.is_some_and(|told| told.has_certificate) {
                all.push(format!("Controller {} is down or has no certificate.", member.name));
            }
        }
        let enrolled = members::admission(&version.state).unwrap_or_default().edges;
        let edges = edges::of_each(core).await.into_iter().flatten().flatten();
        let lacking = edges.filter(|edge| !enrolled.values().any(|machine| *machine == edge.machine));
        all.extend(lacking.map(|edge| format!("The edge on {} has no certificate.", edge.machine)));
        all.extend(members::obstacles(&version.state, core.clock.now_ms()));
        all
    }

    async fn check_closing(&self, force: bool) -> Result<(), Status> {
        if self.core.access.stays_open {
            return Err(Status::failed_precondition(
                "a cluster of `drydock up` can't be closed: use `drydock controller --init`",
            ));
        }
        self.core.read_strong().await?;
        let mut obstacles = if self.core.trust()?.required || force { Vec::new() } else { self.obstacles().await };
        obstacles.truncate(OBSTACLES_SHOWN_MAX);
        let refusal =
            || format!("the cluster isn't ready to be closed (--force closes it anyway):\n{}", obstacles.join("\n"));
        if obstacles.is_empty() { Ok(()) } else { Err(Status::failed_precondition(refusal())) }
    }

    async fn admit(
        &self,
        request: &EnrolRequest,
        client: Option<std::net::SocketAddr>,
    ) -> Result<EnrolResponse, ApiError> {
        let core = &self.core;
        core.trust()?;
        let role = role(&request.role)?;
        let key =
            drydock_tls::verified_key(request).ok_or_else(|| invalid("The signature doesn't match the public key."))?;
        let hash = Sha256::digest(key.to_sec1_bytes());
        let raft_id = hash.first_chunk().map_or(1, |bytes| u64::from_be_bytes(*bytes));
        let id = if role == Role::Controller { raft_id.to_string() } else { format!("{:.26}", digest(&hash)) };
        let change = Change::Admit(Admit {
            role: request.role.clone(),
            id: id.clone(),
            name: request.name.clone(),
            instance_token: request.instance_token.clone(),
            token_digest: if request.token_secret.is_empty() {
                String::new()
            } else {
                digest(request.token_secret.as_bytes())
            },
        });
        let (name, version) = (Name { role, id }, core.read_strong().await?);
        let mut caller = Caller::named(core.scope.clone(), name.to_string()).at(client);
        (caller.origin.action, caller.origin.resource) =
            ("drydock:Enrol".to_owned(), format!("{}/{:.255}", request.role, request.name));
        // Strangers must not be able to write to the log.
        let refusal = upgrade::refusal(
            &version,
            &core.stamp(version.state.epoch()),
            &caller,
            &drydock_access::command(change.clone()),
            version.state.schema(),
        );
        let removal = core
            .directory
            .now()
            .removed
            .contains(&raft_id)
            .then(|| denied("This controller was removed. Empty its data folder."));
        if let Some(error) = removal.or(refusal) {
            core.record(&caller, Some(error.name.as_str()));
            return Err(error.into());
        }
        core.change_access(&caller, change).await?;
        let secret = match role {
            Role::Controller => core.vault.export(),
            Role::Agent => core.agent_secret(&request.instance_token)?,
            Role::Edge => String::new(),
        };
        Ok(EnrolResponse { secret, ..core.certify(&name, &[], &key)? })
    }
}

#[tonic::async_trait]
impl Access for AccessApi {
    async fn enrol(&self, request: Request<EnrolRequest>) -> Reply<EnrolResponse> {
        Ok(Response::new(self.admit(request.get_ref(), request.remote_addr()).await?))
    }

    async fn describe_trust(&self, request: Request<DescribeTrustRequest>) -> Reply<DescribeTrustResponse> {
        let state = &self.core.version(Freshness::of(request.metadata())?).await?.state;
        let trust = Trust::of(state);
        let mode = if trust.required {
            "required"
        } else if trust.is_enabled() {
            "enabled"
        } else {
            "open"
        };
        Ok(Response::new(DescribeTrustResponse {
            mode: mode.to_owned(),
            task_roles: trust.task_role_mode(state).to_owned(),
            certificate_lifetime_seconds: trust.lifetime_seconds(),
            includes_earlier_automation: trust.includes_earlier_automation(),
            root_certificate: trust.root,
            members: members::list(state).into_iter().filter(|member| !self.has_joined(&member.id)).collect(),
            obstacles: if mode == "enabled" { self.obstacles().await } else { Vec::new() },
        }))
    }

    async fn update_trust(&self, request: Request<UpdateTrustRequest>) -> Reply<AccessChanged> {
        let UpdateTrustRequest { mode, force, task_roles, certificate_lifetime_seconds, includes_earlier_automation } =
            request.get_ref().clone();
        let trust = match &*mode {
            "" => Trust::default(),
            "enabled" => self.core.new_authority()?,
            "required" => self.check_closing(force).await.map(|()| Trust { required: true, ..Trust::default() })?,
            _ => return Err(invalid("The mode must be enabled or required.").into()),
        };
        let mut resource = if task_roles.is_empty() { mode } else { format!("task-roles/{task_roles}") };
        if let Some(is_included) = includes_earlier_automation {
            resource += if is_included { " earlier-automation/include" } else { " earlier-automation/report" };
        }
        self.change(
            &request,
            "UpdateTrust",
            &resource,
            Change::Update(Trust { task_roles, certificate_lifetime_seconds, includes_earlier_automation, ..trust }),
        )
        .await
    }

    async fn revoke_member(&self, request: Request<RevokeMemberRequest>) -> Reply<AccessChanged> {
        let id = &request.get_ref().id;
        self.core.read_strong().await?;
        if self.has_joined(id) {
            return Err(invalid("To revoke a controller that has joined, run `drydock controller remove`.").into());
        }
        self.change(&request, "RevokeMember", &format!("member/{id}"), Change::Revoke(id.clone())).await
    }

    async fn create_token(&self, request: Request<CreateTokenRequest>) -> Reply<CreateTokenResponse> {
        let token = Token {
            role: role(&request.get_ref().role)?,
            root_digest: self.root_digest().await?,
            secret: random_word()?,
        };
        let action = if token.role == Role::Controller { "CreateControllerToken" } else { "CreateToken" };
        let new = NewToken { digest: digest(token.secret.as_bytes()), request: Some(request.get_ref().clone()) };
        self.change(&request, action, &format!("token/{:.ID_CHARS$}", new.digest), Change::CreateToken(new)).await?;
        let members = self.core.directory.now();
        let mut controllers = members.api_addresses();
        // A controller joins through the first address, and this controller is known to be up.
        controllers.sort_by_key(|address| members.by_id.get(&self.core.me).is_none_or(|me| me.api_address != *address));
        let (region, account_id) = (self.core.scope.region.clone(), self.core.scope.account.clone());
        Ok(Response::new(CreateTokenResponse { token: token.reveal(), controllers, region, account_id }))
    }

    async fn list_tokens(&self, request: Request<ListTokensRequest>) -> Reply<ListTokensResponse> {
        let version = self.core.version(Freshness::of(request.metadata())?).await?;
        Ok(Response::new(ListTokensResponse { tokens: tokens::list(&version.state, self.core.clock.now_ms()) }))
    }

    async fn delete_token(&self, request: Request<DeleteTokenRequest>) -> Reply<AccessChanged> {
        // A whole token must reach neither the log nor the audit trail.
        let id = Token::parse(&request.get_ref().id)
            .map_or_else(|| request.get_ref().id.clone(), |token| digest(token.secret.as_bytes()));
        let id = format!("{id:.ID_CHARS$}");
        self.change(&request, "DeleteToken", &format!("token/{id}"), Change::DeleteToken(id)).await
    }

    async fn create_user(&self, request: Request<CreateUserRequest>) -> Reply<CreateUserResponse> {
        let (root_digest, access_key_id) =
            (self.root_digest().await?, format!("AKIA{:.16}", random_word()?.to_uppercase()));
        let secret_access_key = self.core.user_secret(&access_key_id)?;
        let user = User { access_key_id: access_key_id.clone(), ..request.get_ref().user.clone().unwrap_or_default() };
        self.change(&request, "CreateUser", &format!("user/{}", user.name), Change::CreateUser(user)).await?;
        let controllers = self.core.directory.now().api_addresses();
        Ok(Response::new(CreateUserResponse { access_key_id, secret_access_key, root_digest, controllers }))
    }

    async fn list_users(&self, request: Request<ListUsersRequest>) -> Reply<ListUsersResponse> {
        let version = self.core.version(Freshness::of(request.metadata())?).await?;
        Ok(Response::new(ListUsersResponse { users: users::list(&version.state) }))
    }

    async fn delete_user(&self, request: Request<DeleteUserRequest>) -> Reply<AccessChanged> {
        let name = &request.get_ref().name;
        self.change(&request, "DeleteUser", &format!("user/{name}"), Change::DeleteUser(name.clone())).await
    }

    async fn lookup_events(&self, request: Request<LookupEventsRequest>) -> Reply<LookupEventsResponse> {
        let (wanted, members) = (request.into_inner(), self.core.directory.now());
        if !(1..=AUDIT_EVENTS_MAX).contains(&wanted.limit) {
            return Err(invalid("The limit must be between 1 and 10,000.").into());
        }
        let (core, own) = (Arc::clone(&self.core), wanted.clone());
        let searching = tokio::task::spawn_blocking(move || {
            core.audit.flush();
            audit::search(&core.access.folder, &own, core.clock.now_ms())
        });
        let others: Vec<_> = members.by_id.values().filter(|member| !wanted.own && member.id != self.core.me).collect();
        let told = join_all(
            others.iter().map(|member| tokio::time::timeout(AUDIT_LOOKUP_MAX, events_of(&member.api_address, &wanted))),
        )
        .await;
        let (mut events, mut unreachable) = (searching.await.map_err(internal)?, Vec::new());
        for (member, told) in others.into_iter().zip(told) {
            match told {
                Ok(Ok(more)) => events.extend(more),
                _ => unreachable.push(member.name.clone()),
            }
        }
        Ok(Response::new(LookupEventsResponse { events: audit::merge(events, wanted.limit), unreachable }))
    }
}

async fn events_of(address: &str, wanted: &LookupEventsRequest) -> Result<Vec<String>, Status> {
    let mut client =
        AccessClient::new(connect_to_api(address).await?).max_decoding_message_size(API_RESPONSE_BYTES_MAX);
    Ok(client.lookup_events(LookupEventsRequest { own: true, ..wanted.clone() }).await?.into_inner().events)
}
