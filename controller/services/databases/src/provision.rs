//! The part of a write that the leader adds before the write enters the log: sealed passwords and keys, and the engine's image and script.
//! Replicas therefore depend neither on their own settings nor on their release's scripts. A resource runs only if the entry that created
//! it has a provision, which no entry of an earlier release has.

use std::collections::BTreeMap;

use drydock_kit::Origin::{self, Gap};
use drydock_kit::managed::{self, Workload};
use drydock_kit::table::{Members, template::text};
use drydock_kit::{Apply, AwsError, Leader, Query, Scope, State, Write};
use drydock_model::arn::partition;
use drydock_model::managed::{Engines, SECRETS};
use drydock_proto::secretsmanager::{CreateSecretRequest, PutSecretValueRequest};
use drydock_state::Fail;
use drydock_state::command::{NewSecretValue, SecretChange};
use drydock_state::row::Sealed;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::engines::{self, Engine};
use crate::resource::conflict;
use crate::{elasticache, opensearch, rds};

const FIELD: &str = "DrydockProvision";
/// The variables in which scripts get the password, and the certificate with its key.
pub(crate) const PASSWORD: &str = "PASSWORD";
pub(crate) const TLS: &str = "TLS_PEM";

/// The provision that a write needs.
#[derive(Default)]
pub(crate) struct Order {
    pub(crate) workload: String,
    /// The engine with its major version, if a workload is to be created.
    pub(crate) engine: Option<(&'static Engine, String)>,
    pub(crate) password: Option<Password>,
    pub(crate) master_secret: Option<MasterSecret>,
    pub(crate) certificate_names: Vec<String>,
}

pub(crate) enum Password {
    Given(String),
    Random,
}

/// The secret in which users find a password that RDS manages.
pub(crate) struct MasterSecret {
    /// `db` or `cluster`.
    pub(crate) kind: &'static str,
    /// The name, if the secret exists.
    pub(crate) name: Option<String>,
    pub(crate) username: String,
}

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Provision {
    /// Empty unless a workload is to be created.
    pub(crate) image: String,
    script: String,
    /// By the names of their variables.
    secrets: BTreeMap<String, Secret>,
    master_secret: Option<Secret>,
}

#[derive(Serialize, Deserialize)]
struct Secret {
    name: String,
    version_id: String,
    sealed: Vec<u8>,
}

/// Whether new resources run. Without a host they would wait forever, so `auto` only records them.
pub(crate) fn runs_engines(state: &State) -> bool {
    match state.settings().managed_engines {
        Engines::Record => false,
        Engines::Auto => managed::hosts(state).next().is_some(),
        Engines::Run => true,
    }
}

/// The engine of a resource with its major version, or `None` if that engine can't run.
pub(crate) fn engine_of(row: &Members) -> Result<Option<(&'static Engine, String)>, AwsError> {
    let name = text(row, "Engine");
    let Some(engine) = Engine::named(name) else { return Ok(None) };
    let version = engines::version(name, text(row, "EngineVersion"));
    let major =
        engine.major(version).ok_or_else(|| conflict(Gap, format!("Cannot find version {version:.64} for {name}")))?;
    Ok(Some((engine, major)))
}

pub(crate) fn secret_name(workload: &str, variable: &str) -> String {
    format!("{SECRETS}{workload}/{variable}")
}

/// The `valueFrom` of each secret that a workload has.
pub(crate) fn secrets_of(state: &State, scope: &Scope, workload: &str) -> BTreeMap<String, String> {
    let Scope { region, account } = scope;
    let reference = |variable: &str| {
        let name = secret_name(workload, variable);
        let arn = format!("arn:{}:secretsmanager:{region}:{account}:secret:{name}", partition(region));
        state.secret(scope, &name).map(|_| (variable.to_owned(), arn))
    };
    [PASSWORD, TLS].into_iter().filter_map(reference).collect()
}

/// Whether a write of RDS or ElastiCache has something to seal. A controller then prepares its key and its certificate authority.
#[must_use]
pub fn needs_keys(leader: &Leader<'_>, package: &str, operation: &str, fields: &Members) -> bool {
    Order::of(leader, package, operation, fields).is_ok_and(|order| order.is_some_and(|order| order.needs_keys()))
}

pub(crate) fn on_leader(leader: &Leader<'_>, write: &mut Write<'_>) -> Result<(), AwsError> {
    let Write::Table { package, operation, fields } = write else { return Ok(()) };
    if let Some(order) = Order::of(leader, package, operation, fields)? {
        fields.insert(FIELD.to_owned(), json!(order.fill(leader)?));
    }
    Ok(())
}

impl Order {
    /// `None` if the write needs no provision.
    fn of(leader: &Leader<'_>, package: &str, operation: &str, fields: &Members) -> Result<Option<Self>, AwsError> {
        let Query { state, scope, .. } = leader.query;
        let order = match package {
            "rds" => rds::credentials::order,
            "elasticache" => elasticache::nodes::order,
            "opensearch" => opensearch::lifecycle::order,
            _ => return Ok(None),
        };
        if fields.contains_key(FIELD) {
            return Err(conflict(Gap, format!("Only a controller can set {FIELD}.")));
        }
        let mut given = fields.clone();
        // Some operations lower these fields only in `apply`.
        engines::ANY_CASE.iter().for_each(|field| rds::lowered(&mut given, field));
        let order = order(state, scope, operation, &given)?;
        let is_wanted = order.needs_keys() || order.engine.is_some();
        Ok(is_wanted.then_some(order))
    }

    fn needs_keys(&self) -> bool {
        self.password.is_some() || !self.certificate_names.is_empty()
    }

    fn fill(self, leader: &Leader<'_>) -> Result<Provision, AwsError> {
        let keys = leader.keyring;
        let seal = |name: String, value: &str| -> Result<Secret, AwsError> {
            let NewSecretValue { version_id, value, .. } = leader.seal_secret(&name, value)?;
            Ok(Secret { name, version_id, sealed: value.as_bytes().to_vec() })
        };
        let mut provision = Provision::default();
        if let Some((engine, major)) = self.engine {
            (provision.image, provision.script) = (engine.image(&major, leader.images), engine.script.to_owned());
        }
        let password = match self.password {
            Some(Password::Given(password)) => Some(password),
            Some(Password::Random) => Some(format!("{:032x}", keys.random()?)),
            None => None,
        };
        if let Some(MasterSecret { kind, name, username }) = self.master_secret {
            let name = name.unwrap_or(format!("rds!{kind}-{}", drydock_model::ids::uuid(keys.random()?, 0)));
            let value = json!({ "username": username, "password": password });
            provision.master_secret = Some(seal(name, &value.to_string())?);
        }
        let certificate = (!self.certificate_names.is_empty())
            .then(|| keys.certificate(leader.state, &leader.entry_id(), &self.certificate_names));
        for (variable, value) in [(PASSWORD, password), (TLS, certificate.transpose()?)] {
            if let Some(value) = value {
                provision.secrets.insert(variable.to_owned(), seal(secret_name(&self.workload, variable), &value)?);
            }
        }
        Ok(provision)
    }
}

impl Provision {
    /// Separates a request's provision from its other fields.
    pub(crate) fn split(given: &Members) -> (Self, Members) {
        let mut rest = given.clone();
        (rest.remove(FIELD).and_then(|found| serde_json::from_value(found).ok()).unwrap_or_default(), rest)
    }

    pub(crate) fn has_password(&self) -> bool {
        self.secrets.contains_key(PASSWORD)
    }

    /// Gives a new workload its image and its script.
    pub(crate) fn equip(&self, state: &State, workload: Workload) -> Workload {
        let is_optional = state.settings().managed_engines == Engines::Auto;
        Workload { image: self.image.clone(), script: self.script.clone(), is_optional, ..workload }
    }

    /// Stores the workload's own secrets. Their earlier versions are of no use, and would count against the quota.
    pub(crate) fn store_secrets(&self, apply: &mut Apply<'_>) -> Result<(), AwsError> {
        for secret in self.secrets.values() {
            managed::remove_secret(apply, &secret.name);
            secret.store(apply)?;
        }
        Ok(())
    }

    /// Stores the master user's secret if there is a new value, and returns the secret's ARN.
    pub(crate) fn store_master_secret(&self, apply: &mut Apply<'_>) -> Result<Option<String>, AwsError> {
        let Some(secret) = &self.master_secret else { return Ok(None) };
        secret.store(apply)?;
        Ok(apply.state.secret(apply.scope, &secret.name).and_then(|row| row.document.arn.clone()))
    }
}

impl Secret {
    fn store(&self, apply: &mut Apply<'_>) -> Result<(), AwsError> {
        let (name, version_id) = (Some(self.name.clone()), self.version_id.clone());
        let value = NewSecretValue { version_id, binary: false, value: Sealed::new(self.sealed.clone()) };
        let change = match apply.state.secret(apply.scope, &self.name) {
            Some(_) => SecretChange::Put(PutSecretValueRequest { secret_id: name, ..Default::default() }, value),
            None => SecretChange::Create(Box::new(CreateSecretRequest { name, ..Default::default() }), Some(value)),
        };
        apply.change_secret(&change).map(drop).map_err(|fail| match fail {
            Fail::Refused(error) => error,
            Fail::Halt(halt) => AwsError::client(Origin::Machine, halt.to_string()),
        })
    }
}
