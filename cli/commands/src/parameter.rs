//! `drydock parameter`: Systems Manager's parameter store, from which tasks get values as they start.

use std::path::PathBuf;

use clap::Subcommand;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::Table;
use drydock_client::output::words::{age, now, spelling, text};
use drydock_proto::json::WireEnum as _;
use drydock_proto::ssm::{
    DeleteParameterRequest, DescribeParametersRequest, DescribeParametersResult, GetParameterRequest,
    ParameterStringFilter, ParameterType, PutParameterRequest,
};

use super::secret::{OnTheLine, value};

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Creates or updates a parameter, with a value from stdin or a file.
    Put {
        /// The name, such as /prod/db/password.
        name: String,
        /// A file with the value. A final line break is removed [default: stdin].
        #[arg(long, value_name = "FILE")]
        file: Option<PathBuf>,
        /// String, StringList or SecureString [default: the current type, or SecureString].
        #[arg(long = "type", value_name = "TYPE", value_parser = parameter_type)]
        kind: Option<i32>,
        /// A description.
        #[arg(long)]
        description: Option<String>,
        /// Not here.
        #[command(flatten)]
        on_the_line: OnTheLine,
    },
    /// Prints a parameter's value.
    Get {
        /// Name or ARN. NAME:3 selects version 3.
        name: String,
    },
    /// Lists parameters, without their values.
    #[command(visible_alias = "ls")]
    List {
        /// Only parameters under this path, such as /prod.
        path: Option<String>,
    },
    /// Deletes a parameter with all its versions.
    #[command(visible_alias = "rm")]
    Delete {
        /// The name.
        name: String,
    },
}

fn parameter_type(name: &str) -> Result<i32, String> {
    ParameterType::number(name).ok_or_else(|| "it must be String, StringList or SecureString".to_owned())
}

/// Runs the verb.
///
/// # Errors
/// Those of the calls; or there is no value.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    let (client, screen) = (&context.client, &context.screen);
    match verb {
        Verb::Put { name, file, kind, description, on_the_line } => {
            on_the_line.refused()?;
            let there = if kind.is_none() { kind_of(context, &name).await? } else { kind };
            let secure = i32::from(ParameterType::SecureString);
            let value = Some(value(file.as_deref(), there.is_some_and(|there| there != secure), screen).await?);
            let kind = if there.is_none() { Some(secure) } else { kind };
            let request = PutParameterRequest {
                name: Some(name.clone()),
                value,
                r#type: kind,
                description,
                overwrite: Some(true),
                ..PutParameterRequest::default()
            };
            let answer = client.ask(Kind::Once, request).await?;
            screen.answer_line(&answer, || format!("{name} has version {}", answer.version.unwrap_or_default()))
        }
        Verb::Get { name } => {
            let request = GetParameterRequest { name: Some(name), with_decryption: Some(true) };
            let answer = client.ask(Kind::Read, request).await?;
            let value = answer.parameter.as_ref().and_then(|parameter| parameter.value.clone());
            screen.answer_line(&answer, || value.unwrap_or_default())
        }
        Verb::List { path } => list(context, path).await,
        Verb::Delete { name } => {
            let request = DeleteParameterRequest { name: Some(name.clone()) };
            let answer = client.ask(Kind::Once, request).await?;
            screen.answer_line(&answer, || format!("deleted {name}"))
        }
    }
}

/// What a parameter is; `None` where there is none of this name.
async fn kind_of(context: &Context, name: &str) -> Result<Option<i32>, Failure> {
    let request = GetParameterRequest { name: Some(name.to_owned()), with_decryption: None };
    match context.client.ask(Kind::Read, request).await {
        Ok(answer) => Ok(answer.parameter.and_then(|parameter| parameter.r#type)),
        Err(Failure::Ecs { exception, .. }) if exception == "ParameterNotFound" => Ok(None),
        Err(failure) => Err(failure),
    }
}

async fn list(context: &Context, path: Option<String>) -> Result<(), Failure> {
    let below = path.map(|path| ParameterStringFilter {
        key: Some("Path".to_owned()),
        option: Some("Recursive".to_owned()),
        values: vec![path],
    });
    let parameter_filters = below.into_iter().collect();
    let mut request = DescribeParametersRequest { parameter_filters, ..DescribeParametersRequest::default() };
    let mut parameters = Vec::new();
    loop {
        let answer = context.client.ask(Kind::Read, request.clone()).await?;
        parameters.extend(answer.parameters);
        request.next_token = answer.next_token;
        if request.next_token.is_none() {
            break;
        }
    }
    let answer = DescribeParametersResult { parameters, next_token: None };
    context.screen.answer(&answer, || {
        let mut table = Table::new(&["PARAMETER", "TYPE", "VERSION", "CHANGED", "DESCRIPTION"]);
        for one in &answer.parameters {
            table.row([
                text(one.name.as_deref()),
                spelling::<ParameterType>(one.r#type),
                one.version.unwrap_or_default().to_string(),
                age(now(), one.last_modified_date.as_ref()),
                text(one.description.as_deref()),
            ]);
        }
        table
    })
}
