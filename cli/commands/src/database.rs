//! `drydock database`: lists databases and caches, and runs their engines' own clients inside their tasks.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::Table;
use drydock_client::tables;
use drydock_kit::managed;
use drydock_model::managed::CLUSTER;
use drydock_proto::secretsmanager::GetSecretValueRequest;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::shared::databases::{Database, fetch, parse, servers};
use crate::{exec, secret};

const RESERVED_IN_URLS: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// The verbs of the command.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Lists the databases, caches and search domains of all regions, with the reason for any problem.
    List,
    /// Opens psql, the MySQL or MariaDB client, or the Redis or Valkey client. No password is needed.
    Connect {
        /// The identifier. If a database and a cache share it, write ENGINE/IDENTIFIER.
        name: String,
        /// Arguments for the client.
        #[arg(last = true)]
        arguments: Vec<String>,
    },
    /// Writes the initial database (DBName) to stdout as SQL.
    Dump {
        /// The identifier.
        name: String,
        /// Writes all databases of the server, and its users.
        #[arg(long)]
        all: bool,
        /// Arguments for pg_dump or mysqldump.
        #[arg(last = true)]
        arguments: Vec<String>,
    },
    /// Runs a database that is stopped or only recorded. Asks for the master user's password if none was stored.
    Start {
        /// The identifier.
        name: String,
        /// A file with the password [default: stdin].
        #[arg(long, value_name = "FILE")]
        file: Option<PathBuf>,
    },
    /// Runs a lost or stopped database from files in an agent's `volumes` folder, or recovers a snapshot from such files.
    Adopt {
        /// The identifier of a database, or snapshot/IDENTIFIER.
        name: String,
        /// The container instance that now has the files: its id, a prefix of its id, or its machine's name.
        #[arg(long)]
        instance: String,
        /// The name of the folder in `volumes` [default: the folder that the database had].
        #[arg(long, value_name = "NAME")]
        folder: Option<String>,
    },
}

/// The response of AdoptVolume.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Adoption {
    folder: String,
    previous_folder: String,
}

/// Runs the command.
///
/// # Errors
/// Those of the calls, or the client's own exit code.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    let (response, mut all) = fetch(context).await?;
    if matches!(verb, Verb::Dump { .. } | Verb::Start { .. } | Verb::Adopt { .. }) {
        all.retain(|one| one.kind.starts_with("DB"));
    }
    if !matches!(verb, Verb::List | Verb::Adopt { .. }) {
        all.retain(|database| !database.is_snapshot());
    }
    match verb {
        Verb::List => list(context, &response, &all),
        Verb::Connect { name, arguments } => find(context, all, &name)?.execute(context, "connect", arguments).await,
        Verb::Dump { name, all: whole, arguments } => {
            find(context, all, &name)?.execute(context, if whole { "dump_all" } else { "dump" }, arguments).await
        }
        Verb::Start { name, file } => find(context, all, &name)?.start(context, file).await,
        Verb::Adopt { name, instance, folder } => find(context, all, &name)?.adopt(context, &instance, folder).await,
    }
}

/// Names the data that only this container instance has, if any. A failed lookup prints a warning, but doesn't stop the command,
/// because controllers of earlier releases can't answer it.
pub async fn data_only_on(context: &Context, instance: &str) -> Option<String> {
    let request = json!({ "instance": instance });
    let response = tables::call(&context.client, Kind::Read, "rds", "ListLocalData", &request).await;
    let names: Vec<String> = match response.and_then(|response| parse(&response["data"])) {
        Ok(names) => names,
        Err(failure) => {
            context.screen.note(&format!(
                "warning: couldn't check whether the instance has the only copy of any data: {failure}"
            ));
            return None;
        }
    };
    (!names.is_empty()).then(|| names.join(", "))
}

/// A warning for whoever would remove an agent's `volumes` folder, unless that folder surely has no files of a database.
#[must_use]
pub fn describe_files_in(volumes: &Path) -> Option<String> {
    let entries = match std::fs::read_dir(volumes) {
        Ok(entries) => entries,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return None,
        Err(error) => return Some(format!("{} may have the files of databases: {error}", volumes.display())),
    };
    let names = entries.flatten().filter_map(|entry| entry.file_name().into_string().ok());
    let (databases, others): (Vec<String>, Vec<String>) = names.partition(|name| name.starts_with("rds-"));
    if databases.is_empty() {
        let domain = others.iter().find(|name| name.starts_with("opensearch-"))?;
        return Some(format!("{} has {domain}, with the indexes of a search domain", volumes.display()));
    }
    Some(format!("{} has {}, which `drydock database adopt` can use", volumes.display(), databases.join(", ")))
}

/// The message of a refused agent, which the controllers may have told to empty its data folder.
#[must_use]
pub fn with_files_to_keep(refusal: &impl std::fmt::Display, volumes: &Path) -> String {
    match describe_files_in(volumes) {
        Some(warning) => format!("{refusal} (keep `volumes` if you empty the data folder: {warning})"),
        None => refusal.to_string(),
    }
}

/// The task that serves a database or a cache.
pub(super) struct Server {
    /// Has the task's region and cluster.
    pub(super) context: Context,
    pub(super) task: String,
    pub(super) port: u16,
}

/// `None` if no database or cache has the name, or if the user may not list them.
pub(super) async fn server(context: &Context, name: &str) -> Result<Option<Server>, Failure> {
    let mut all = match fetch(context).await {
        Err(failure) if failure.is_denial() => return Ok(None),
        listing => listing?.1,
    };
    all.retain(|database| !database.is_snapshot() && !database.is_search_domain() && database.is_meant(context, name));
    if all.is_empty() {
        return Ok(None);
    }
    let Database { region, task, endpoint, status, problem, .. } = find(context, all, name)?;
    let port = endpoint
        .rsplit(':')
        .next()
        .and_then(|port| port.parse().ok())
        .filter(|_| !task.is_empty() && status != "creating");
    let port =
        port.ok_or_else(|| Failure::Other(format!("{name} takes no connections: its status is {status}. {problem}")))?;
    let context =
        Context { client: context.client.in_region(Some(&region))?, cluster: CLUSTER.to_owned(), ..context.clone() };
    Ok(Some(Server { context, task, port }))
}

/// The connection string for a local address that leads to a database or a cache. It lacks the password if the user may not read that.
pub(super) async fn url(context: &Context, name: &str, address: SocketAddr) -> Result<Option<String>, Failure> {
    let database = find(context, servers(context).await?, name)?;
    let mut password = String::new();
    if !database.password_secret.is_empty() {
        let request = GetSecretValueRequest { secret_id: Some(database.password_secret.clone()), ..Default::default() };
        match context.client.in_region(Some(&database.region))?.ask(Kind::Read, request).await {
            Ok(secret) => secret.secret_string().clone_into(&mut password),
            Err(failure) => context.screen.note(&format!("note: the password of {name} isn't shown: {failure}")),
        }
    }
    Ok(database.url(&password, address))
}

fn list(context: &Context, response: &Value, all: &[Database]) -> Result<(), Failure> {
    context.screen.answer(response, || {
        let mut table = Table::new(&["NAME", "ENGINE", "STATUS", "HOST", "ENDPOINT"]);
        for one in all.iter().filter(|database| !database.is_snapshot()) {
            table.row([&one.name, &one.engine, &one.status, &one.host, &one.endpoint].map(String::clone));
        }
        table
    })?;
    for database in all {
        for note in [&database.problem].into_iter().chain(&database.warnings).filter(|note| !note.is_empty()) {
            context.screen.note(&format!("{}/{}: {note}", database.engine, database.name));
        }
    }
    Ok(())
}

fn find(context: &Context, mut all: Vec<Database>, name: &str) -> Result<Database, Failure> {
    all.retain(|database| database.is_meant(context, name));
    if all.len() > 1 {
        let choices: Vec<_> =
            all.iter().map(|one| format!("{}/{} --region {}", one.engine, one.name, one.region)).collect();
        return Err(Failure::Usage(format!("the name {name} is ambiguous; write one of: {}", choices.join(", "))));
    }
    if let Some(snapshot) = name.strip_prefix("snapshot/").filter(|_| all.is_empty()) {
        return Err(Failure::Other(format!("the snapshot {snapshot} is already replicated, or doesn't exist")));
    }
    all.pop().ok_or_else(|| {
        Failure::Other(format!(
            "there is no database {name}; `drydock database list` shows the names (for Aurora, the cluster's)"
        ))
    })
}

impl Database {
    fn is_meant(&self, context: &Context, name: &str) -> bool {
        let has_name = self.name == name || format!("{}/{}", self.engine, self.name) == name;
        has_name && context.client.region().is_none_or(|region| region == self.region)
    }

    /// `None` for Memcached, whose clients take a plain address.
    fn url(&self, password: &str, address: SocketAddr) -> Option<String> {
        let scheme = match self.engine.as_str() {
            "postgres" | "aurora-postgresql" => "postgresql",
            "mysql" | "aurora-mysql" | "aurora" | "mariadb" => "mysql",
            "redis" | "valkey" if self.uses_tls => "rediss",
            "redis" | "valkey" => "redis",
            _ => return None,
        };
        let escaped = |text| utf8_percent_encode(text, RESERVED_IN_URLS);
        let login = match (self.user.as_str(), password) {
            ("", "") => String::new(),
            (user, "") => format!("{}@", escaped(user)),
            (user, password) => format!("{}:{}@", escaped(user), escaped(password)),
        };
        let path = match self.initial_database.as_str() {
            "" if scheme == "postgresql" => "/postgres".to_owned(),
            "" => String::new(),
            name => format!("/{}", escaped(name)),
        };
        Some(format!("{scheme}://{login}{address}{path}"))
    }

    pub(super) fn is_search_domain(&self) -> bool {
        self.kind == "DomainStatus"
    }

    async fn adopt(self, context: &Context, instance: &str, folder: Option<String>) -> Result<(), Failure> {
        let request = json!({ "kind": self.kind, "name": self.name, "host": instance, "folder": folder });
        let client = context.client.in_region(Some(&self.region))?;
        let response = tables::call(&client, Kind::Once, "rds", "AdoptVolume", &request).await?;
        let Adoption { folder, previous_folder } = parse(&response)?;
        if folder != previous_folder {
            context.screen.note(&format!("The previous folder volumes/{previous_folder} stays until you remove it."));
        }
        context.screen.answer_line(&response, || {
            format!("{} now uses volumes/{folder} on {instance}; `drydock database list` shows any problem", self.name)
        })
    }

    async fn execute(self, context: &Context, command: &str, arguments: Vec<String>) -> Result<(), Failure> {
        if self.is_search_domain() {
            return Err(Failure::Other(format!(
                "{} speaks HTTP, so it needs no client; `drydock ps` shows its URL",
                self.name
            )));
        }
        let Self { name, status, problem, task, .. } = self;
        if self.engine == "memcached" {
            return Err(Failure::Other("the image of Memcached has no client; connect from a task instead".to_owned()));
        }
        if task.is_empty() || status == "creating" {
            return Err(Failure::Other(format!("{name} takes no connections: its status is {status}. {problem}")));
        }
        if !problem.is_empty() {
            context.screen.note(&format!("{name}: {problem}"));
        }
        let client = context.client.in_region(Some(&self.region))?;
        let context = Context { client, cluster: CLUSTER.to_owned(), ..context.clone() };
        let words = [managed::command(command), arguments].concat();
        exec::run(&context, exec::Arguments::new(task, words, command == "connect")).await
    }

    async fn start(self, context: &Context, file: Option<PathBuf>) -> Result<(), Failure> {
        let Self { name, kind, .. } = self;
        if self.status == "available" {
            return Err(Failure::Other(format!("{name} is already running")));
        }
        let mut request = json!({ format!("{kind}Identifier"): name });
        if self.needs_password {
            context.screen.note(&format!("{name} starts empty, and needs a password for its master user."));
            request["MasterUserPassword"] = json!(secret::value(file.as_deref(), false, &context.screen).await?);
        }
        let client = context.client.in_region(Some(&self.region))?;
        let response = tables::call(&client, Kind::Once, "rds", &format!("Run{kind}"), &request).await?;
        context
            .screen
            .answer_line(&response, || format!("{name} is starting; `drydock database list` shows its status"))
    }
}

#[cfg(test)]
mod tests {
    use super::{Database, json};

    #[test]
    fn a_connection_string_escapes_the_login() {
        for (listed, password, expected) in [
            (
                json!({ "engine": "postgres", "user": "app_1" }),
                "a@b/c:",
                Some("postgresql://app_1:a%40b%2Fc%3A@127.0.0.1:1/postgres"),
            ),
            (
                json!({ "engine": "aurora-mysql", "user": "admin", "database": "shop" }),
                "",
                Some("mysql://admin@127.0.0.1:1/shop"),
            ),
            (json!({ "engine": "valkey", "usesTls": true }), "token", Some("rediss://:token@127.0.0.1:1")),
            (json!({ "engine": "redis" }), "", Some("redis://127.0.0.1:1")),
            (json!({ "engine": "memcached" }), "", None),
        ] {
            let database: Database = serde_json::from_value(listed).unwrap();
            assert_eq!(database.url(password, "127.0.0.1:1".parse().unwrap()).as_deref(), expected);
        }
    }
}
