//! A container's volumes. Named volumes are access points of one EFS file system.

use std::path::Path;

use serde_json::{Value, json};

use super::container::log_configuration;
use super::foundation::ZONES;
use super::ports::tcp_rule;
use super::service::Parts;
use super::tasks::{Member, ecs_name};
use super::template::Section::Volumes;
use super::template::reference;
use super::{Conversion, HELPER_IMAGE, Target};
use crate::compose::model::{Mount, Project, Service};

const NFS_PORT: u16 = 2049;
/// The users of images that may have no `chown`.
const DISTROLESS_USERS: [&str; 2] = ["nobody", "nonroot"];
/// A named volume at such a folder relies on Docker to fill it with the image's packages.
const PACKAGE_FOLDERS: [&str; 7] = ["node_modules", "vendor", ".venv", "venv", "site-packages", "bundle", "deps"];

/// Where the files of a mount are.
pub(in crate::compose) enum Storage<'a> {
    /// In the volume of this name.
    Named(&'a str),
    /// At this path of the host.
    Bind(&'a str),
    /// In the container, which starts with the image's files.
    Anonymous,
    Memory,
    Unsupported,
}

pub(in crate::compose) fn storage<'a>(service: &Service, mount: &'a Mount) -> Storage<'a> {
    let has_packages =
        service.build.is_some() && PACKAGE_FOLDERS.iter().any(|folder| Path::new(&mount.target).ends_with(folder));
    match (mount.kind.as_str(), &mount.source) {
        ("volume", Some(name)) if !has_packages => Storage::Named(name),
        ("volume", _) => Storage::Anonymous,
        ("bind", Some(path)) => Storage::Bind(path),
        ("tmpfs", _) => Storage::Memory,
        _ => Storage::Unsupported,
    }
}

/// A service's own mounts, and those that `volumes_from` gives it.
pub(in crate::compose) fn mounts_of(project: &Project, service: &Service) -> Vec<Mount> {
    let mut mounts = service.volumes.clone();
    for entry in &service.volumes_from {
        let lender = entry.trim_start_matches("service:").split(':').next().and_then(|name| project.services.get(name));
        for mount in lender.iter().flat_map(|lender| &lender.volumes).filter(|mount| mount.source.is_some()) {
            if mounts.iter().all(|earlier| earlier.target != mount.target) {
                mounts.push(Mount { read_only: mount.read_only || entry.ends_with(":ro"), ..mount.clone() });
            }
        }
    }
    mounts
}

pub(super) fn mount_point(volume: &str, path: &str, is_read_only: bool) -> Value {
    json!({ "SourceVolume": volume, "ContainerPath": path, "ReadOnly": is_read_only.then_some(true) })
}

impl Conversion<'_> {
    /// Returns a container's `MountPoints`, and adds their volumes to the task.
    pub(super) fn mount_volumes(&mut self, member: &Member<'_>, parts: &mut Parts<'_>) -> Vec<Value> {
        let Member { name, service, .. } = *member;
        if !service.volumes_from.is_empty() {
            self.notes.add(
                name,
                "`volumes_from` shares only the named volumes and bind mounts that the other service declares.",
            );
        }
        let mut points = Vec::new();
        for mount in mounts_of(self.project, service) {
            match storage(service, &mount) {
                Storage::Named(volume) => {
                    let id = self.access_point(volume, mount.volume.subpath.as_deref());
                    let configuration = json!({
                        "FilesystemId": reference("FileSystem"),
                        "TransitEncryption": "ENABLED",
                        "AuthorizationConfig": { "AccessPointId": reference(&id) },
                    });
                    points.push(mount_point(&id, &mount.target, mount.read_only));
                    parts.volumes.insert(id, configuration);
                    parts.writes_shared_files |= !mount.read_only;
                    self.connect_file_system(parts);
                    if service.build.is_some() {
                        self.notes.add(
                            &format!("volume {volume}"),
                            "A named volume starts empty, and hides the image's files at its path.",
                        );
                    }
                }
                Storage::Anonymous => {
                    if let Some(volume) = &mount.source {
                        self.notes.add(
                            &format!("volume {volume}"),
                            "Each task uses its image's packages instead of this volume.",
                        );
                    }
                    // The container's own file system serves as well if it is writable, and a task's volume would hide the image's files.
                    if service.read_only && self.target == Target::Aws {
                        let id = self.template.id(&format!("{name} {}", mount.target), "Scratch");
                        points.push(mount_point(&id, &mount.target, false));
                        parts.volumes.insert(id, Value::Null);
                    }
                }
                Storage::Bind(_) if self.target == Target::Aws => self.notes.add(
                    &format!("{name}:{}", mount.target),
                    "Bind mounts work only with `drydock dev`. For AWS, use the image, a config or a named volume.",
                ),
                Storage::Bind(_) | Storage::Memory => {}
                Storage::Unsupported => self.notes.ignore(name, &format!("volumes.type: {}", mount.kind)),
            }
        }
        points
    }

    /// Adds a container that gives a service's named volumes to its `user`, and returns that container's name. PostgreSQL, for one,
    /// refuses a folder that it doesn't own, and only the image knows the id of a user's name.
    pub(super) fn own_volumes(
        &mut self,
        member: &Member<'_>,
        parts: &mut Parts<'_>,
        points: &[Value],
    ) -> Option<String> {
        let user = member.service.user.as_ref()?;
        let user_name = user.split(':').next()?;
        let writable: Vec<&Value> = points.iter().filter(|point| point["ReadOnly"].is_null()).collect();
        if writable.is_empty() || matches!(user_name, "" | "0" | "root") || DISTROLESS_USERS.contains(&user_name) {
            return None;
        }
        let name = format!("{}-volumes", ecs_name(member.name));
        parts.helpers.push(json!({
            "Name": name,
            "Image": if user_name.parse::<u32>().is_ok() { HELPER_IMAGE.into() } else { self.image(member) },
            "Essential": false,
            "User": "0",
            "EntryPoint": ["chown", user],
            "Command": writable.iter().map(|point| &point["ContainerPath"]).collect::<Vec<_>>(),
            "MountPoints": writable,
            "LogConfiguration": log_configuration(),
        }));
        Some(name)
    }

    fn access_point(&mut self, volume: &str, subpath: Option<&str>) -> String {
        let file_system = json!({ "Encrypted": true, "ThroughputMode": "elastic" });
        let resource = self.template.add(Volumes, "FileSystem", "EFS::FileSystem", file_system);
        if self.target == Target::Aws {
            resource["DeletionPolicy"] = "RetainExceptOnCreate".into();
            resource["UpdateReplacePolicy"] = "Retain".into();
        }
        let path = subpath.map_or_else(|| format!("/{volume}"), |subpath| format!("/{volume}/{subpath}"));
        let id = self.template.id(&path, "Volume");
        // The image's user is unknown, so everybody may write. Without a PosixUser, a database's entry point can change the owner.
        let creation = json!({ "OwnerUid": "0", "OwnerGid": "0", "Permissions": "0777" });
        let point = json!({ "FileSystemId": reference("FileSystem"), "RootDirectory": { "Path": path, "CreationInfo": creation } });
        self.template.add(Volumes, &id, "EFS::AccessPoint", point);
        id
    }

    fn connect_file_system(&mut self, parts: &mut Parts<'_>) {
        let group = json!({ "GroupDescription": "The file system", "VpcId": reference("Vpc") });
        self.template.add(Volumes, "FileSystemGroup", "EC2::SecurityGroup", group);
        for zone in ZONES {
            let id = format!("MountTarget{zone}");
            let target = json!({
                "FileSystemId": reference("FileSystem"),
                "SubnetId": reference(&format!("Subnet{zone}")),
                "SecurityGroups": [reference("FileSystemGroup")],
            });
            self.template.add(Volumes, &id, "EFS::MountTarget", target);
            parts.prerequisites.insert(id);
        }
        let id = self.template.id(parts.network, "FileAccess");
        let mut rule = tcp_rule(&reference("FileSystemGroup"), NFS_PORT);
        rule["SourceSecurityGroupId"] = self.network_group(parts.network);
        self.template.add(Volumes, &id, "EC2::SecurityGroupIngress", rule);
        parts.prerequisites.insert(id);
    }
}
