//! `drydock up` for a project's own cluster: adds the options that the user has left out.

use std::ffi::OsString;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use drydock_client::failure::Failure;
use drydock_client::local_cluster;
use drydock_client::options::{Options, named};
use drydock_project::project;

use super::Arguments;
use super::container::images;
use crate::projects::registry::{OwnCluster, Registry};
use crate::projects::{self, Place};

/// The command line, as far as it can lead to `drydock up`.
#[derive(Parser)]
#[command(name = "drydock")]
struct Line {
    #[command(flatten)]
    options: Options,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    Up(Arguments),
}

/// `words` are the command line after the program's name.
pub(super) fn parse(words: &[OsString]) -> Result<Arguments, Failure> {
    let line = std::iter::once("drydock".into()).chain(words.iter().cloned());
    let matches = named(Line::command()).try_get_matches_from(line);
    let parsed = matches.and_then(|matches| Line::from_arg_matches(&matches));
    let Command::Up(arguments) = parsed.map_err(|error| Failure::Usage(error.to_string()))?.command;
    Ok(arguments)
}

/// The options are added to `words` too, because a background process or a container gets those.
pub(super) async fn complete(arguments: Arguments, words: &mut Vec<OsString>) -> Result<Arguments, Failure> {
    let Some(cluster) = find(&arguments).await? else { return Ok(arguments) };
    if arguments.data_dir.is_none() {
        words.extend(["--data-dir".into(), cluster.data_dir()?.into()]);
        if arguments.like_aws.is_none()
            && let Place::Started { root, .. } = Place::here(&Registry::read()?)?
        {
            words.extend(project::like_aws(&root)?.map(|chosen| format!("--like-aws={chosen}").into()));
        }
    }
    let is_new = cluster.is_new()?;
    // The three instances stay, because EC2 services need them for their zones and their fixed host ports.
    let defaults = [
        (is_new && arguments.controllers.is_none(), "--controllers=1".to_owned()),
        (is_new && !arguments.fast, "--fast".to_owned()),
        (is_new && arguments.api_port.is_none(), format!("--api-port={}", cluster.ports.api)),
        // A container doesn't remember its published port.
        (
            (is_new || cluster.is_in_container()) && arguments.aws_port.is_none(),
            format!("--aws-port={}", cluster.ports.aws),
        ),
        (
            cluster.is_in_container() && arguments.image.is_none(),
            format!("--image={}", cluster.image.as_deref().unwrap_or(images::LOCAL)),
        ),
    ];
    words.extend(defaults.into_iter().filter(|(applies, _)| *applies).map(|(_, word)| word.into()));
    parse(words)
}

async fn find(arguments: &Arguments) -> Result<Option<OwnCluster>, Failure> {
    if let Some(folder) = &arguments.data_dir {
        return Ok(projects::cluster_in(folder));
    }
    // The parent of a background process has already looked.
    if arguments.in_background || (arguments.image.is_some() && projects::image_is_separate()) {
        return Ok(None);
    }
    let registry = Registry::read()?;
    if let Some(cluster) = projects::cluster_here(&registry)? {
        return Ok(Some(cluster.clone()));
    }
    // Scripts run `up -d` to make sure that a cluster is at the usual address.
    let takes_any = arguments.detach
        && arguments.api_port.or(arguments.aws_port).is_none()
        && local_cluster::default_path().is_ok_and(|folder| projects::stored_layout(&folder).is_none());
    Ok(if takes_any { projects::cluster_by_default(&registry).await?.cloned() } else { None })
}
