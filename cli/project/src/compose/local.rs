//! What `drydock dev` does for a Compose project besides deploying it: builds, watching, mounts and ports.

use std::collections::BTreeMap;
use std::fs::{DirBuilder, Permissions};
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_proto::control::{LocalMount, LocalOverride, LocalRule};

use super::convert::notes::Notes;
use super::convert::tasks::{self, Member, ecs_name};
use super::convert::volumes::{Storage, mounts_of, storage};
use super::convert::{Target, convert, placeholder_image};
use super::model::{Build, FileSource, Project, Watch};
use super::units::Text;
use crate::build::{Secret, Settings};
use crate::plan::{Account, Action, Converted, Dockerfile, Image, Plan, Port, Stack, WatchRule};

/// A plan without its sources.
pub(super) fn plan(project: &Project, folder: &Path) -> Result<Plan, Failure> {
    let conversion = convert(project, Target::Local)?;
    let mut notes = conversion.notes;
    let mut images = Vec::new();
    let mut rules = Vec::new();
    let mut ports = Vec::new();
    for task in tasks::group(project)? {
        let service = ecs_name(task.main.name);
        for member in &task.members {
            let mounts = mounts(project, member)?;
            match project.build_of(member.service) {
                Some((_, build)) => add_image(&mut images, image(project, member, build, &mounts, &mut notes)?),
                None if member.service.develop.watch.is_empty() => {}
                None => notes.add(member.name, "`develop.watch` is ignored, because the service has no `build`."),
            }
            let extra_hosts = hosts(&member.service.extra_hosts);
            if !mounts.is_empty() || !extra_hosts.is_empty() {
                let change = Some(LocalOverride { mounts, extra_hosts, ..LocalOverride::default() });
                rules.push(LocalRule {
                    service: service.clone(),
                    container: ecs_name(member.name),
                    change,
                    ..LocalRule::default()
                });
            }
            for port in member.service.ports.iter().filter(|_| member.service.replicas() > 0) {
                let forwarded =
                    Port { service: service.clone(), local: port.host_port().unwrap_or(0), remote: port.target };
                if port.protocol() != "tcp" {
                    notes.add(member.name, "Only TCP ports are opened on this machine.");
                } else if !ports.contains(&forwarded) {
                    ports.push(forwarded);
                }
            }
        }
    }
    Ok(Plan {
        name: project.name.clone(),
        folder: folder.to_owned(),
        sources: Vec::new(),
        parts: vec![
            Stack::Converted(Converted {
                template: conversion.template.yaml(),
                invented_role: Some("TaskRole".to_owned()),
                ..Converted::default()
            })
            .into(),
        ],
        account: Account::default(),
        images,
        rules,
        ports,
        setup: Vec::new(),
        outside: Default::default(),
        like_aws: None,
        notes: notes.lines(),
    })
}

fn mounts(project: &Project, member: &Member<'_>) -> Result<Vec<LocalMount>, Failure> {
    let mut mounts = Vec::new();
    for mount in mounts_of(project, member.service) {
        let source = match storage(member.service, &mount) {
            Storage::Bind(path) => path.to_owned(),
            Storage::Anonymous => String::new(),
            Storage::Named(_) | Storage::Memory | Storage::Unsupported => continue,
        };
        // `Z` would reserve the files for one container, but a service's tasks overlap. So both labels are the shared one.
        let is_relabelled = mount.bind.selinux.is_some();
        mounts.push(LocalMount { source, target: mount.target, read_only: mount.read_only, is_relabelled });
    }
    for file in project.files_of(member.service) {
        let source = file_of(project, file.kind, file.name, file.source)?.display().to_string();
        mounts.push(LocalMount { source, target: file.path, read_only: true, is_relabelled: false });
    }
    Ok(mounts)
}

/// The file with a secret or a config. It is written if the project has only the text.
fn file_of(project: &Project, kind: &str, name: &str, source: &FileSource) -> Result<PathBuf, Failure> {
    let problem = match source {
        FileSource { file: Some(file), .. } if file.exists() => return Ok(file.clone()),
        // Docker would create a folder in its place.
        FileSource { file: Some(file), .. } => format!("needs the file {}, which doesn't exist", file.display()),
        FileSource { content: Some(text), .. } => {
            // Two worktrees have the same name, and may have different secrets.
            let digest = drydock_cloudformation::Artifact::key_for(project.folder.as_os_str().as_encoded_bytes());
            let folder = drydock_client::local_cluster::default_path()?.with_file_name("compose").join(&project.name);
            let file = folder.join(format!("{digest:.8}-{kind}-{name}"));
            write_private(&folder, &file, text).map_err(Failure::system(format!("can't write {}", file.display())))?;
            return Ok(file);
        }
        FileSource { environment: Some(variable), .. } => format!("needs the variable {variable}, which isn't set"),
        FileSource { .. } => "is external or empty: give it a file in an override file".to_owned(),
    };
    Err(Failure::Usage(format!("the {kind} {name} {problem}")))
}

/// The folder keeps the machine's other users out, while any user of the container can read the mounted file.
fn write_private(folder: &Path, file: &Path, text: &str) -> std::io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
    // Running containers keep the file that they have mounted.
    let draft = tempfile::NamedTempFile::new_in(folder)?;
    std::fs::write(&draft, text)?;
    std::fs::set_permissions(&draft, Permissions::from_mode(0o444))?;
    draft.persist(file)?;
    Ok(())
}

/// Services share an image if it is built and watched in the same way.
fn add_image(images: &mut Vec<Image>, image: Image) {
    let twin = images.iter_mut().find(|known| {
        known.context == image.context
            && known.dockerfile == image.dockerfile
            && known.settings == image.settings
            && known.watch == image.watch
    });
    match twin {
        Some(twin) => twin.users.extend(image.users),
        None => images.push(image),
    }
}

fn image(
    project: &Project,
    member: &Member<'_>,
    build: &Build,
    mounts: &[LocalMount],
    notes: &mut Notes,
) -> Result<Image, Failure> {
    if !build.context.is_absolute() {
        let context = build.context.display();
        return Err(Failure::Usage(format!(
            "the service {} is built from {context}: clone it, and give its folder",
            member.name
        )));
    }
    let mut watch: Vec<WatchRule> =
        member.service.develop.watch.iter().map(|rule| watch_rule(member.name, rule, notes)).collect();
    let mut add_default = |path: &Path, action| {
        if watch.iter().all(|rule| rule.path != path) {
            watch.push(WatchRule { path: path.to_owned(), ignore: Vec::new(), action });
        }
    };
    for source in mounts.iter().filter(|mount| !mount.source.is_empty()).map(|mount| Path::new(&mount.source)) {
        if source.starts_with(&build.context) {
            add_default(source, Action::Ignore);
        } else if build.context.starts_with(source) {
            add_default(&build.context, Action::Ignore);
        }
    }
    let dockerfile = match (&build.dockerfile_inline, &build.dockerfile) {
        (Some(text), _) => Dockerfile::Inline(text.clone()),
        (None, Some(file)) => Dockerfile::File(build.context.join(file)),
        (None, None) => Dockerfile::Usual,
    };
    Ok(Image {
        name: ecs_name(member.name).to_ascii_lowercase(),
        users: vec![LocalRule { image: placeholder_image(project, member.name), ..LocalRule::default() }],
        context: build.context.clone(),
        dockerfile,
        settings: build_settings(project, member, build)?,
        watch,
    })
}

fn watch_rule(service: &str, watch: &Watch, notes: &mut Notes) -> WatchRule {
    let action = match (watch.action.as_str(), watch.target.clone().filter(|target| target.starts_with('/'))) {
        ("rebuild", _) => Action::Rebuild,
        ("restart", _) => Action::Restart,
        ("sync", Some(target)) => Action::Sync(target),
        ("sync+restart", Some(target)) => Action::SyncAndRestart(target),
        (action, _) => {
            notes.add(
                service,
                &format!("A change of {} rebuilds the image instead of `{action}`.", watch.path.display()),
            );
            Action::Rebuild
        }
    };
    let mut ignore = Vec::new();
    if !watch.include.is_empty() {
        ignore.push("**".to_owned());
        ignore.extend(watch.include.iter().map(|pattern| format!("!{pattern}")));
    }
    ignore.extend(watch.ignore.iter().cloned());
    WatchRule { path: watch.path.clone(), ignore, action }
}

fn build_settings(project: &Project, member: &Member<'_>, build: &Build) -> Result<Settings, Failure> {
    if let Some(context) = build.additional_contexts.values().find(|context| context.starts_with("service:")) {
        let service = member.name;
        return Err(Failure::Usage(format!(
            "the build of {service} can't use {context} as a context: use a stage of its Dockerfile"
        )));
    }
    let mut secrets = BTreeMap::new();
    for secret in &build.secrets {
        let Some(source) = project.secrets.get(&secret.source) else { continue };
        let id = secret.target.as_ref().unwrap_or(&secret.source);
        secrets.insert(id.clone(), Secret::File(file_of(project, "secret", &secret.source, source)?));
    }
    // Of several platforms, only this machine's is needed here.
    let only_platform = if let [platform] = &build.platforms[..] { Some(platform.clone()) } else { None };
    Ok(Settings {
        target: build.target.clone(),
        network: build.network.clone(),
        platform: member.service.platform.clone().or(only_platform),
        args: build.args.iter().filter_map(|(name, value)| Some((name.clone(), value.as_ref()?.0.clone()))).collect(),
        labels: build.labels.iter().map(|(name, Text(value))| (name.clone(), value.clone())).collect(),
        cache_from: build.cache_from.clone(),
        extra_hosts: hosts(&build.extra_hosts),
        ssh: build.ssh.iter().map(|key| key.replacen(": ", "=", 1)).collect(),
        no_cache: build.no_cache,
        pull: build.pull,
        additional_contexts: build.additional_contexts.clone(),
        secrets,
    })
}

/// Compose also takes `NAME=ADDRESS`, and brackets around an IPv6 address.
fn hosts(entries: &[String]) -> Vec<String> {
    entries.iter().map(|entry| entry.replacen('=', ":", 1).replace(['[', ']'], "")).collect()
}
