//! Secrets and configs on AWS. ECS passes values only as variables and mounts only folders, so a container writes the files into volumes
//! of the task before the service's own container starts.

use std::path::Path;

use serde_json::{Value, json};

use super::container::log_configuration;
use super::service::Parts;
use super::tasks::{Member, ecs_name};
use super::template::{Section, reference};
use super::volumes::{Storage, mount_point, mounts_of, storage};
use super::{Conversion, HELPER_IMAGE};
use crate::compose::model::{MountedFile, SECRETS_FOLDER};

/// Where the writer mounts the volumes, so that it still sees the image's own folders.
const STAGING_FOLDER: &str = "/compose-files";

/// The container that writes a service's files.
#[derive(Default)]
struct Writer {
    commands: Vec<String>,
    variables: Vec<Value>,
    secrets: Vec<Value>,
    mount_points: Vec<Value>,
    copies_from_image: bool,
}

impl Conversion<'_> {
    /// Adds the writer to the task, and the files' folders to the service's mount points. Returns the writer's name, if one is needed.
    pub(super) fn mount_files(
        &mut self,
        member: &Member<'_>,
        parts: &mut Parts<'_>,
        points: &mut Vec<Value>,
    ) -> Option<String> {
        let project = self.project;
        let mut writer = Writer::default();
        for (index, file) in project.files_of(member.service).iter().enumerate() {
            let Some((folder, file_name)) = file.path.rsplit_once('/') else { continue };
            if let Some(reason) = self.obstacle(member, file, folder) {
                let sentence =
                    format!("The {} {} works only with `drydock dev`, because {reason}.", file.kind, file.name);
                self.notes.add(member.name, &sentence);
                continue;
            }
            let volume = self.template.id(&format!("{} {folder}", member.name), "Files");
            let staging = format!("{STAGING_FOLDER}/{volume}");
            if parts.volumes.insert(volume.clone(), Value::Null).is_none() {
                points.push(mount_point(&volume, folder, false));
                writer.mount_points.push(mount_point(&volume, &staging, false));
                if !Path::new(folder).starts_with(SECRETS_FOLDER) {
                    // The volume would hide the file's neighbours.
                    writer.commands.push(format!("if [ -d {0} ]; then cp -a {0}/. {staging}; fi", quote(folder)));
                    writer.copies_from_image = true;
                }
            }
            let variable = format!("FILE_{}", index + 1);
            let destination = quote(&format!("{staging}/{file_name}"));
            if writer.copies_from_image {
                // The image's file may be a link to a place outside the volume.
                writer.commands.push(format!("rm -f {destination}"));
            }
            writer.commands.push(format!("printf %s \"${variable}\" > {destination}"));
            match &file.source.content {
                Some(text) if file.kind == "config" => {
                    writer.variables.push(json!({ "Name": variable, "Value": text }))
                }
                _ => writer.secrets.push(json!({ "Name": variable, "ValueFrom": self.secret(file) })),
            }
        }
        if writer.commands.is_empty() {
            return None;
        }
        if writer.copies_from_image {
            self.notes.add(member.name, "The image needs `sh`, which writes its secrets and configs on AWS.");
        }
        let name = format!("{}-files", ecs_name(member.name));
        parts.helpers.push(json!({
            "Name": name,
            "Image": if writer.copies_from_image { self.image(member) } else { HELPER_IMAGE.into() },
            "Essential": false,
            "User": "0",
            "EntryPoint": ["sh", "-ec"],
            "Command": [writer.commands.join("; ")],
            "Environment": writer.variables,
            "Secrets": writer.secrets,
            "MountPoints": writer.mount_points,
            "LogConfiguration": log_configuration(),
        }));
        Some(name)
    }

    fn obstacle(&self, member: &Member<'_>, file: &MountedFile<'_>, folder: &str) -> Option<&'static str> {
        let is_in_volume = mounts_of(self.project, member.service).iter().any(|mount| {
            matches!(storage(member.service, mount), Storage::Named(_)) && Path::new(folder).starts_with(&mount.target)
        });
        if matches!(folder, "" | "/etc") {
            Some("Fargate can't mount a file directly in / or /etc: give it a target in another folder")
        } else if is_in_volume {
            Some("its target is inside a named volume")
        } else if file.kind == "config" && file.source.file.is_some() && file.source.content.is_none() {
            Some("it isn't a small text file")
        } else {
            None
        }
    }

    /// The ARN of a value that the template must not contain.
    fn secret(&mut self, file: &MountedFile<'_>) -> Value {
        let subject = format!("{} {}", file.kind, file.name);
        let stem = format!("{} {}", file.name, file.kind);
        let is_external = file.source.file.is_none() && file.source.environment.is_none();
        let parameter = self.template.id(&stem, if is_external { "Arn" } else { "Value" });
        let id = if is_external {
            let description = format!("The ARN of the {subject} in Secrets Manager.");
            self.template.parameters.insert(parameter.clone(), json!({ "Type": "String", "Description": description }));
            parameter
        } else {
            let declaration =
                json!({ "Type": "String", "NoEcho": true, "Description": format!("The value of the {subject}.") });
            let id = self.template.id(&stem, "");
            self.template.add(
                Section::Secrets,
                &id,
                "SecretsManager::Secret",
                json!({ "SecretString": reference(&parameter) }),
            );
            self.template.parameters.insert(parameter, declaration);
            id
        };
        let arn = reference(&id);
        self.secrets.insert(id);
        arn
    }
}

fn quote(word: &str) -> String {
    format!("'{}'", word.replace('\'', r"'\''"))
}
