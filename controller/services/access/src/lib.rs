//! Who belongs to the cluster, and who may do what. Keys and signatures are the controller's business: the documents here hold only
//! digests and one sealed seed. A reset keeps all kinds of documents whose names start with `access:`.

pub mod agents;
pub mod denials;
pub mod dismissals;
pub mod facts;
pub mod local_projects;
pub mod masks;
pub mod members;
pub mod outside;
pub mod roles;
pub mod sensitive;
pub mod tokens;
pub mod users;

/// The types that are generated from this crate's .proto files.
pub mod proto {
    include!(concat!(env!("OUT_DIR"), "/proto.rs"));
}

use drydock_kit::Origin::{self, Gap};
use drydock_kit::{
    Actor, Apply, AwsError, Call, Document, DocumentKind, ExceptionName, Integration, SCHEMA_FAIR_STORES,
    SCHEMA_KEPT_DATA, SCHEMA_SEALED, SCHEMA_STRICTER, Service, State, apply_message,
};
use drydock_proto::state::LocalProjectRow;
use drydock_state::Command;
use drydock_state::local_projects::GLOBAL;
use drydock_state::row::Sealed;
use prost::Message as _;
pub use proto::state::access_change::Change;
pub use proto::state::{AccessChange, Admit, Denial, MemberRow, NewToken, Trust};
use proto::state::{Dismissals, ProjectFactsRow, TokenGrant, UserRow};

/// The name of the write that changes access.
pub const CHANGE: &str = "access:Change";
const DAY_SECONDS: u64 = 86_400;
/// The lifetimes that members' certificates can be given.
const LIFETIME_SECONDS: std::ops::RangeInclusive<u64> = 10..=365 * DAY_SECONDS;

/// The service.
pub static SERVICE: Service = Service {
    internal: &[
        (CHANGE, |apply, request| apply_message(apply, request, change)),
        (dismissals::DISMISS, |apply, request| apply_message(apply, request, dismissals::dismiss)),
        (dismissals::RESTORE, |apply, request| apply_message(apply, request, dismissals::restore)),
        (local_projects::PUT, |apply, request| apply_message(apply, request, local_projects::put)),
        (local_projects::PUT_WITH_LIMITS, |apply, request| apply_message(apply, request, local_projects::put)),
        (local_projects::SCALE, |apply, request| apply_message(apply, request, local_projects::scale)),
        (local_projects::DELETE, |apply, request| apply_message(apply, request, local_projects::delete)),
        (facts::PUT, |apply, request| apply_message(apply, request, facts::put)),
        (facts::PUT_WITH_SECRETS, |apply, request| apply_message(apply, request, facts::put)),
        (outside::PUT, |apply, request| apply_message(apply, request, outside::put)),
    ],
    kinds: &[
        DocumentKind::of::<Trust>(),
        DocumentKind::of::<MemberRow>(),
        DocumentKind::of::<TokenGrant>(),
        DocumentKind::of::<UserRow>(),
        DocumentKind::of::<Denial>(),
        DocumentKind::of::<Dismissals>(),
        DocumentKind::of::<LocalProjectRow>(),
        DocumentKind::of::<ProjectFactsRow>(),
    ],
    integration: Some(&Access),
    ..Service::new(proto::DESCRIPTORS, proto::WIRES, |write| match write {
        CHANGE => SCHEMA_STRICTER,
        facts::PUT_WITH_SECRETS => SCHEMA_SEALED,
        facts::PUT | outside::PUT | local_projects::PUT_WITH_LIMITS | local_projects::SCALE => SCHEMA_FAIR_STORES,
        _ => SCHEMA_KEPT_DATA,
    })
};

struct Access;

impl Integration for Access {
    fn enforces(&self, state: &State, actor: &Actor, action: &str) -> Option<bool> {
        Some(denials::is_enforced(state, action) && !denials::Automation::of(actor)?.is_exempt(state))
    }

    fn sealed(&self, state: &State) -> Vec<Sealed> {
        let seed = Some(Trust::of(state)).filter(Trust::is_enabled).map(|trust| Sealed::new(trust.seed));
        seed.into_iter().chain(sensitive::sealed(state)).collect()
    }
}

impl Document for Trust {
    const KIND: &'static str = "access:trust";
}

impl Trust {
    /// The cluster's settings, which are empty until they are first changed.
    #[must_use]
    pub fn of(state: &State) -> Self {
        state.document(&GLOBAL, "").unwrap_or_default()
    }

    /// Whether the cluster has a certificate authority for its members.
    #[must_use]
    pub fn is_enabled(&self) -> bool {
        !self.seed.is_empty()
    }

    /// The lifetime of new certificates.
    #[must_use]
    pub const fn lifetime_seconds(&self) -> u64 {
        if self.certificate_lifetime_seconds == 0 { 90 * DAY_SECONDS } else { self.certificate_lifetime_seconds }
    }

    /// `off`, `report` or `enforce`. The default is `report` in clusters that give tasks the AWS endpoint, as new clusters do.
    #[must_use]
    pub fn task_role_mode(&self, state: &State) -> &str {
        match &*self.task_roles {
            "" if state.settings().like_aws => "enforce",
            "" if state.settings().aws_endpoint_in_tasks => "report",
            "" => "off",
            chosen => chosen,
        }
    }
}

/// The command that makes a change.
#[must_use]
pub fn command(change: Change) -> Command {
    Command::Call(Call { operation: CHANGE.to_owned(), request: AccessChange { change: Some(change) }.encode_to_vec() })
}

/// An `AccessDeniedException`.
pub fn denied(message: impl Into<String>) -> AwsError {
    AwsError::new(Origin::Machine, ExceptionName::AccessDenied, message)
}

fn ensure(is_valid: bool, message: &str) -> Result<(), AwsError> {
    if is_valid { Ok(()) } else { Err(AwsError::invalid_parameter(Gap, message)) }
}

fn not_found(origin: Origin, message: &str) -> AwsError {
    AwsError::new(origin, ExceptionName::ResourceNotFound, message)
}

fn change(apply: &mut Apply<'_>, request: &AccessChange) -> Result<(), AwsError> {
    match request.change.as_ref().ok_or_else(|| AwsError::client(Gap, "The change is empty."))? {
        Change::Update(given) => update(apply, given),
        Change::Admit(admit) => members::admit(apply, admit),
        Change::Bind(id) => members::bind(apply, id),
        Change::Revoke(id) => members::revoke(apply, id),
        Change::CreateToken(token) => tokens::create(apply, token),
        Change::DeleteToken(id) => tokens::delete(apply, id),
        Change::CreateUser(user) => users::create(apply, user),
        Change::DeleteUser(name) => users::delete(apply, name),
        Change::Deny(denial) => {
            denials::record(apply, denial);
            Ok(())
        }
    }
}

fn update(apply: &mut Apply<'_>, given: &Trust) -> Result<(), AwsError> {
    let mut trust = Trust::of(apply.state);
    if !trust.is_enabled() {
        (trust.seed, trust.root) = (given.seed.clone(), given.root.clone());
    }
    trust.required |= given.required;
    ensure(
        trust.is_enabled() || !trust.required,
        "Run `drydock trust enable` first, so that members can get certificates.",
    )?;
    if !given.task_roles.is_empty() {
        ensure(
            matches!(&*given.task_roles, "off" | "report" | "enforce"),
            "The mode of task roles must be off, report or enforce.",
        )?;
        trust.task_roles.clone_from(&given.task_roles);
    }
    if apply.schema >= SCHEMA_KEPT_DATA && given.includes_earlier_automation.is_some() {
        trust.includes_earlier_automation = given.includes_earlier_automation;
    }
    if given.certificate_lifetime_seconds != 0 {
        ensure(
            LIFETIME_SECONDS.contains(&given.certificate_lifetime_seconds),
            "Certificates must last between 10 seconds and 365 days.",
        )?;
        trust.certificate_lifetime_seconds = given.certificate_lifetime_seconds;
    }
    apply.put_document(&GLOBAL, "", &trust);
    Ok(())
}
