//! Synthesizes a CDK app. The `cdk` command runs in a folder of ours, where it keeps the assembly and the results of its lookups. Only
//! the app itself runs in the project's folder, or in a check's copy of it.

mod copy;
mod lookups;

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Once;

use crate::templates::assembly;
use crate::templates::source::{Wanted, read, wrong};
use drydock_client::failure::Failure;
use drydock_client::programs::{self, Purpose};
use drydock_project::plan::Cdk;
use drydock_proto::control::{Doubt, DoubtfulResource};
use drydock_stand_ins::is_placeholder;
use serde::Deserialize;
use serde_json::{Value, json};

use self::lookups::{Answers, Lookup};
use super::environment::find_untrusted_program;
use super::progress::Progress;
use super::tool::{Runner, Tool};
use super::{Site, files, package_logins};
use crate::docker_settings;
use crate::site::plain;

const VARIABLES: [(&str, &str); 5] = [
    ("CDK_DISABLE_CLI_TELEMETRY", "true"),
    ("CDK_DISABLE_VERSION_CHECK", "1"),
    ("NODE_USE_ENV_PROXY", "1"),
    ("NO_COLOR", "1"),
    ("PYTHONDONTWRITEBYTECODE", "1"),
];
/// Syntheses of one deployment. The answer to one lookup can be the name in the next.
const SYNTHESES_MAX: usize = 6;
const SOURCE_ENDINGS: [&str; 13] =
    [".ts", ".mts", ".js", ".mjs", ".cjs", ".py", ".java", ".kt", ".go", ".cs", ".json", ".yaml", ".yml"];
/// Folders that package managers and compilers fill, possibly during a synthesis.
const GENERATED_FOLDERS: [&str; 9] =
    ["node_modules", "cdk.out", "venv", "target", "build", "dist", "obj", "Debug", "Release"];

/// The part of `cdk.json` that is used. Profiles, roles, proxies and credential plugins are among the rest.
#[derive(Debug, Default, Deserialize)]
struct Settings {
    app: Option<String>,
    build: Option<String>,
    #[serde(default)]
    context: BTreeMap<String, Value>,
}

#[derive(Debug, Default, Deserialize)]
struct Manifest {
    #[serde(default)]
    missing: Vec<Lookup>,
}

/// Our `app.sh`, which runs the app in `folder`, and our `cdk.json`.
fn settings(app: &Cdk, folder: &Path) -> Result<(String, Value), Failure> {
    let file = app.folder.join("cdk.json");
    let original: Settings = files::read_json(&file)?;
    let command = original.app.ok_or_else(|| wrong(&file, "the file is missing, or has no `app`"))?;
    let mut context: BTreeMap<String, Value> = files::read_json(&app.folder.join("cdk.context.json"))?;
    context.extend(original.context);
    // The results of lookups name a real account's resources.
    context.retain(|key, _| !key.contains(":account="));
    context.extend(app.context.iter().map(|(key, value)| (key.clone(), value.as_str().into())));
    let script = script(folder, original.build.as_deref(), &command)?;
    Ok((script, json!({ "app": "sh app.sh", "context": context })))
}

/// The script that runs the app as `cdk` would in the app's folder.
fn script(folder: &Path, build: Option<&str>, command: &str) -> Result<String, Failure> {
    let folder_text = folder.to_string_lossy();
    let quoted_folder = shlex::try_quote(&folder_text).map_err(|error| wrong(folder, error))?;
    let is_javascript = command.split_whitespace().next().is_some_and(|word| word.ends_with(".js"));
    let interpreter = if is_javascript { "node " } else { "" };
    // These folders save the user from `npx` and from activating Python's environment.
    let search_path = r#"PATH="${VIRTUAL_ENV:-$PWD/.venv}/bin:$PWD/node_modules/.bin:$PATH""#;
    let build = build.map_or_else(String::new, |build| format!("(\n{build}\n) || exit\n"));
    Ok(format!("cd {quoted_folder} || exit\n{search_path}\n{build}{interpreter}{command}\n"))
}

fn program(app: &Cdk) -> Result<PathBuf, Failure> {
    let mut installed = app.folder.ancestors().map(|folder| folder.join("node_modules/.bin/cdk"));
    installed.find(|path| path.is_file()).or_else(|| find_untrusted_program("cdk")).ok_or_else(|| {
        let advice = "Run `npm install` in the app's folder, or `npm install --global aws-cdk`";
        Failure::Other(format!("the stack needs the command `cdk`, which isn't installed. {advice}"))
    })
}

/// The app's stacks, in the order of their deployment.
pub(super) async fn synthesize(app: &Cdk, site: &Site) -> Result<Vec<Wanted>, Failure> {
    let screen = site.context.screen;
    let runner = Runner::open(site).await?;
    let folder = runner.folder.join("cdk");
    let output = folder.join("cdk.out");
    let copy = runner.sandbox().map(|sandbox| copy::of(&app.folder, &folder.join("copy"), sandbox)).transpose()?;
    let (script, mut settings) = settings(app, copy.as_ref().unwrap_or(&app.folder))?;
    let program = program(app)?;
    files::write(&folder.join("app.sh"), &script)?;

    screen.note("Synthesizing the CDK app.");
    let mut command = runner.command(&program, &folder, Purpose::App);
    let docker_variables = if runner.sandbox().is_some() {
        // `cdk` can't ask the cluster for it.
        command.env("CDK_DEFAULT_ACCOUNT", &runner.endpoint.account);
        Vec::new()
    } else {
        lend_logins(&mut command, &runner, site)?
    };
    command.envs(VARIABLES).args(["synth", "--quiet", "--no-notices", "--output"]).arg(&output);
    // A check has no account that could answer, and builds no asset.
    if site.is_check {
        command.arg("--no-lookups");
        settings["context"]["aws:cdk:bundling-stacks"] = json!([]);
    }
    Box::pin(run_until_answered(&runner, &mut command, settings, &folder, site)).await?;

    let stacks = assembly::read_templates(&site.context, &output, app.stack.as_deref())?;
    if site.is_check {
        return Ok(stacks);
    }
    let accounts: BTreeSet<&String> = stacks.iter().filter_map(|stack| stack.account.as_ref()).collect();
    let own_account = &runner.endpoint.account;
    for account in accounts.into_iter().filter(|account| *account != own_account) {
        if account.len() != own_account.len() {
            return Err(wrong(&app.folder, format!("the app's account `{account}` doesn't have 12 digits")));
        }
        screen.note(&format!("note: the app's account {account} is replaced by the cluster's, {own_account}."));
        replace_account(&output, account, own_account)?;
    }
    let mut stacks = assembly::read(&site.context, &output, app.stack.as_deref()).await?;
    if super::simulates_containers(&site.context).await? {
        stacks.iter_mut().for_each(Wanted::skip_images);
    }
    for stack in &mut stacks {
        stack.docker_variables.clone_from(&docker_variables);
    }
    Ok(stacks)
}

/// Gives the app the logins that the project doesn't withhold. Returns the variables for Docker's command.
fn lend_logins(command: &mut Tool, runner: &Runner, site: &Site) -> Result<Vec<(&'static str, OsString)>, Failure> {
    if site.outside.withholds_package_logins {
        command.envs(package_logins::withhold(&runner.home)?);
    } else if package_logins::may_exist(&runner.home) {
        static ANNOUNCEMENT: Once = Once::new();
        ANNOUNCEMENT.call_once(|| site.context.screen.note(package_logins::NOTE));
    }
    // The app may run Docker to bundle its assets.
    let docker_variables = docker_settings::variables(&site.outside, &runner.folder)?;
    command.envs(programs::engine_variables()).envs(docker_variables.iter().cloned());
    Ok(docker_variables)
}

/// Synthesizes until the app misses no context. The cluster answers first, and whatever it lacks gets a stand-in.
async fn run_until_answered(
    runner: &Runner,
    command: &mut Tool,
    mut settings: Value,
    folder: &Path,
    site: &Site,
) -> Result<(), Failure> {
    // The lookups of the last deployment save a synthesis.
    let (memory, output) = (folder.join("lookups.json"), folder.join("cdk.out"));
    let mut lookups: Vec<Lookup> = files::read_json(&memory)?;
    let mut progress = Progress::new(site.context.screen, "synthesizing");
    let mut last_lines = String::new();
    for _ in 0..SYNTHESES_MAX {
        answer(&lookups, &mut settings["context"], site).await?;
        files::write_json(&folder.join("cdk.json"), &settings)?;
        // Each version of each asset would otherwise stay there.
        files::remove(&output)?;
        let ending = runner.run(command, |_| progress.report_if_due()).await?;
        let Manifest { mut missing } = files::read_json(&output.join("manifest.json"))?;
        missing.retain(|lookup| lookups.iter().all(|known| known.key != lookup.key));
        if missing.is_empty() && ending.status.success() {
            return files::write_json(&memory, &lookups);
        }
        last_lines = ending.last_lines;
        if missing.is_empty() {
            break;
        }
        lookups.extend(missing);
    }
    Err(Failure::Other(format!(
        "`cdk synth` failed:\n{last_lines}\nThe app can't reach the network, so its packages must be installed. Of your own \
         variables, it gets those that {} names.",
        programs::PASSED_VARIABLES
    )))
}

async fn answer(lookups: &[Lookup], context: &mut Value, site: &Site) -> Result<(), Failure> {
    let surroundings = if site.is_check || lookups.is_empty() { None } else { Some(site.surroundings().await?) };
    let answers =
        surroundings.as_ref().map_or(Answers::Placeholders, |all| Answers::StandIns(all, &site.context.client));
    for lookup in lookups {
        let source = lookup.source();
        if let Some(value) = site.account.values.get(&source).filter(|_| site.is_check && source.starts_with("ssm.")) {
            context[&lookup.key] = plain(value).into();
        } else if let Some(answer) = lookup.answer(&answers).await? {
            if site.is_check {
                site.facts.borrow_mut().doubts.push(placeholders_of(&answer, source));
            }
            context[&lookup.key] = answer;
        }
    }
    Ok(())
}

/// Lets a check name the lookup that a placeholder comes from.
fn placeholders_of(answer: &Value, source: String) -> DoubtfulResource {
    let ids = answer.to_string().split('"').filter(|text| is_placeholder(text)).map(str::to_owned).collect();
    DoubtfulResource { ids, doubt: Doubt::StandIn.into(), source, respects: Vec::new() }
}

/// Rewrites the manifests and templates of an assembly and its stages.
fn replace_account(folder: &Path, old: &str, new: &str) -> Result<(), Failure> {
    for path in files::list(folder).map_err(files::cannot("read", folder))? {
        if files::has_ending(&path, &["manifest.json", ".template.json", ".assets.json"]) {
            files::write(&path, &read(&path)?.replace(old, new))?;
        } else if files::name(&path).starts_with("assembly-") && path.is_dir() && !path.is_symlink() {
            replace_account(&path, old, new)?;
        }
    }
    Ok(())
}

pub(super) fn is_input(app: &Cdk, changed: &Path) -> bool {
    let Ok(relative) = changed.strip_prefix(&app.folder) else { return false };
    let mut names = relative.iter().map(|name| name.to_string_lossy());
    let is_generated = names.any(|name| name.starts_with('.') || GENERATED_FOLDERS.contains(&&*name));
    let is_compiled = files::has_ending(changed, &[".d.ts"])
        || (files::has_ending(changed, &[".js"]) && changed.with_extension("ts").exists());
    // A change in an image's folder updates the image, which is much quicker.
    let mut folders = changed.ancestors().take_while(|folder| *folder != app.folder);
    let is_in_image = folders.any(|folder| folder.join("Dockerfile").exists());
    files::has_ending(changed, &SOURCE_ENDINGS) && !is_generated && !is_compiled && !is_in_image
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn profiles_plugins_and_the_lookups_of_real_accounts_are_left_out() {
        let original = r#"{"app": "app.js", "profile": "prod", "plugin": ["sso"], "context": {"a": 1, "b": 1}}"#;
        let cache = r#"{"vpc-provider:account=111122223333:region=eu-west-1": {}, "a": 0, "c": 3}"#;
        let (_guard, folder) = files::tree(&[("cdk.json", original), ("cdk.context.json", cache)]);
        let app = Cdk { folder, context: [("b".into(), "2".into())].into(), stack: None };
        let (script, settings) = settings(&app, &app.folder).unwrap();
        assert_eq!(settings, json!({ "app": "sh app.sh", "context": { "a": 1, "b": "2", "c": 3 } }));
        assert!(script.ends_with("\nnode app.js\n"), "{script}");
    }

    #[test]
    fn the_output_of_a_synthesis_starts_no_other() {
        let (_guard, folder) = files::tree(&[("lib/stack.ts", ""), ("web/Dockerfile", "")]);
        let app = Cdk { folder: folder.clone(), ..Cdk::default() };
        for name in ["lib/stack.ts", "cdk.json", "handler/index.js"] {
            assert!(is_input(&app, &folder.join(name)), "{name}");
        }
        for name in ["lib/stack.js", "lib/stack.d.ts", "web/server.py", "cdk.out/tree.json", ".venv/a.py", "README.md"]
        {
            assert!(!is_input(&app, &folder.join(name)), "{name}");
        }
    }
}
