//! `drydock account-setting`.

use clap::Subcommand;
use drydock_client::client::Kind;
use drydock_client::context::Context;
use drydock_client::failure::Failure;
use drydock_client::output::Table;
use drydock_client::output::words::{name_of, spelling, text};
use drydock_proto::ecs::{
    DeleteAccountSettingRequest, ListAccountSettingsRequest, ListAccountSettingsResponse,
    PutAccountSettingDefaultRequest, PutAccountSettingRequest, Setting, SettingName, SettingType,
};
use drydock_proto::json::WireEnum as _;

/// Verbs of the noun.
#[derive(Debug, Subcommand)]
pub enum Verb {
    /// Lists the effective settings. With --own, lists only the settings that were set explicitly.
    #[command(visible_alias = "ls")]
    List {
        /// Only the setting with this name.
        #[arg(long, value_parser = setting_name)]
        name: Option<i32>,
        /// Only settings with this value.
        #[arg(long, requires = "name")]
        value: Option<String>,
        /// The user or role [default: the caller].
        #[arg(long, value_name = "ARN")]
        principal: Option<String>,
        /// Only the settings that the principal has set itself.
        #[arg(long)]
        own: bool,
    },
    /// Changes a setting for the caller, or for a user or role.
    Put {
        /// The setting's name, such as containerInsights.
        #[arg(value_parser = setting_name)]
        name: i32,
        /// The value, such as disabled.
        value: String,
        /// The user or role [default: the caller].
        #[arg(long, value_name = "ARN")]
        principal: Option<String>,
    },
    /// Changes a setting for all principals that haven't set their own value.
    PutDefault {
        /// The name.
        #[arg(value_parser = setting_name)]
        name: i32,
        /// The value.
        value: String,
    },
    /// Deletes a setting, so that the default applies again.
    Delete {
        /// The name.
        #[arg(value_parser = setting_name)]
        name: i32,
        /// The user or role [default: the caller].
        #[arg(long, value_name = "ARN")]
        principal: Option<String>,
    },
}

fn setting_name(name: &str) -> Result<i32, String> {
    SettingName::number(name).ok_or_else(|| {
        let all: Vec<&str> = SettingName::SPELLINGS.iter().map(|(_, name)| *name).collect();
        format!("it must be one of {}", all.join(", "))
    })
}

/// Runs the verb.
///
/// # Errors
/// Those of the calls.
pub async fn run(context: &Context, verb: Verb) -> Result<(), Failure> {
    let client = &context.client;
    match verb {
        Verb::List { name, value, principal, own } => {
            let effective_settings = Some(!own);
            let request = ListAccountSettingsRequest {
                name,
                value,
                principal_arn: principal,
                effective_settings,
                ..ListAccountSettingsRequest::default()
            };
            list(context, request).await
        }
        Verb::Put { name, value, principal } => {
            let request = PutAccountSettingRequest { name: Some(name), value: Some(value), principal_arn: principal };
            let answer = client.ask(Kind::Idempotent, request).await?;
            context.screen.answer_line(&answer, || line(answer.setting.as_ref()))
        }
        Verb::PutDefault { name, value } => {
            let request = PutAccountSettingDefaultRequest { name: Some(name), value: Some(value) };
            let answer = client.ask(Kind::Idempotent, request).await?;
            context.screen.answer_line(&answer, || line(answer.setting.as_ref()))
        }
        Verb::Delete { name, principal } => {
            let request = DeleteAccountSettingRequest { name: Some(name), principal_arn: principal };
            let answer = client.ask(Kind::Idempotent, request).await?;
            context.screen.answer_line(&answer, || format!("deleted {}", line(answer.setting.as_ref())))
        }
    }
}

async fn list(context: &Context, mut request: ListAccountSettingsRequest) -> Result<(), Failure> {
    let mut settings = Vec::new();
    loop {
        let answer = context.client.ask(Kind::Read, request.clone()).await?;
        settings.extend(answer.settings);
        request.next_token = answer.next_token;
        if request.next_token.is_none() {
            break;
        }
    }
    let answer = ListAccountSettingsResponse { settings, next_token: None };
    context.screen.answer(&answer, || {
        let mut table = Table::new(&["SETTING", "VALUE", "PRINCIPAL", "TYPE"]);
        for setting in &answer.settings {
            table.row([
                spelling::<SettingName>(setting.name),
                text(setting.value.as_deref()),
                principal(setting),
                spelling::<SettingType>(setting.r#type),
            ]);
        }
        table
    })
}

fn principal(setting: &Setting) -> String {
    let arn = setting.principal_arn.as_deref().unwrap_or_default();
    if arn.ends_with(":root") { "root".to_owned() } else { name_of(arn).to_owned() }
}

fn line(setting: Option<&Setting>) -> String {
    let Some(setting) = setting else { return String::new() };
    let name = spelling::<SettingName>(setting.name);
    format!("{name} is {} for {}", text(setting.value.as_deref()), principal(setting))
}
