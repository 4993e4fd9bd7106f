//! What every command works with: a client, a screen and a cluster.

use std::path::Path;

use drydock_explain::typed::{in_cluster, in_region};
use drydock_proto::control::Location;
use drydock_proto::ecs::Failure as EcsFailure;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::client::Client;
use crate::failure::Failure;
use crate::load::{Loaded, Shape, load};
use crate::options::Options;
use crate::output::words::name_of;
use crate::output::{Format, Screen, Table};

/// What every command has.
#[derive(Debug, Clone)]
pub struct Context {
    /// The controllers.
    pub client: Client,
    /// Where it prints.
    pub screen: Screen,
    /// The cluster of the command: name or ARN.
    pub cluster: String,
    /// Whether somebody named it, by flag or environment: then it wins over that of a file.
    pub cluster_is_named: bool,
}

impl Context {
    /// The cluster, as requests have it.
    #[must_use]
    pub fn in_cluster(&self) -> Option<String> {
        Some(self.cluster.clone())
    }

    /// A text whose commands are to be typed: they name the cluster and the region, unless they would mean them anyway.
    #[must_use]
    pub fn typed(&self, text: &str) -> String {
        let said = Options::of_environment();
        let text = match name_of(&self.cluster) {
            cluster if cluster == name_of(said.cluster_name()) => text.to_owned(),
            cluster => in_cluster(text, cluster),
        };
        match self.client.region() {
            Some(region) if said.region.as_deref() != Some(region) => in_region(&text, region),
            _ => text,
        }
    }

    /// The same for the cluster and the region of a place. `home` is the region of the controllers.
    ///
    /// # Errors
    /// The place's region can't be one.
    pub fn at(&self, place: &Location, home: &str) -> Result<Self, Failure> {
        let client = self.client.in_region(Some(place.region.as_str()).filter(|region| *region != home))?;
        Ok(Self { client, screen: self.screen, cluster: place.cluster.clone(), cluster_is_named: true })
    }

    /// The cluster for a request out of a file, which may name one itself.
    #[must_use]
    pub fn cluster_over(&self, of_file: Option<String>) -> Option<String> {
        of_file.filter(|_| !self.cluster_is_named).or_else(|| self.in_cluster())
    }

    /// The request in a file, or an empty request if there is no file.
    pub fn request_from<T: DeserializeOwned + Default>(&self, file: Option<&Path>, shape: Shape) -> Result<T, Failure> {
        let Some(file) = file else { return Ok(T::default()) };
        let Loaded { request, notes, .. } = load(file, shape)?;
        notes.iter().for_each(|note| self.screen.note(&format!("note: {note}")));
        Ok(request)
    }

    /// An answer that lists failures beside what went well: the table of the latter, if there is any, and then as
    /// [`Context::none_failed`].
    ///
    /// # Errors
    /// There is a failure, or the output is closed.
    pub fn answer_beside<T: Serialize>(
        &self,
        answer: &T,
        failures: &[EcsFailure],
        table: impl FnOnce() -> Table,
    ) -> Result<(), Failure> {
        match self.screen.format {
            Format::Table if !failures.is_empty() => self.screen.rows(&table())?,
            _ => self.screen.answer(answer, table)?,
        }
        self.none_failed(failures)
    }

    /// Ends a command whose answer lists failures: they go to stderr, and the command fails.
    ///
    /// # Errors
    /// There is a failure.
    pub fn none_failed(&self, failures: &[EcsFailure]) -> Result<(), Failure> {
        let line = |failure: &EcsFailure| {
            let mut line = failure.arn.clone().unwrap_or_default();
            for part in [&failure.reason, &failure.detail].into_iter().flatten().filter(|part| !part.is_empty()) {
                line.push_str(if line.is_empty() { "" } else { ": " });
                line.push_str(part);
            }
            line
        };
        match failures {
            [] => Ok(()),
            [one] if one.reason() == "MISSING" => Err(missing(one).unwrap_or_else(|| Failure::Elsewhere {
                failure: Box::new(Failure::Partly(line(one))),
                hint: "the resource isn't in this cluster: `list` shows the existing ones; --cluster names another"
                    .to_owned(),
            })),
            [one] => Err(Failure::Partly(line(one))),
            many => {
                many.iter().for_each(|failure| self.screen.note(&format!("failure: {}", line(failure))));
                Err(Failure::Partly(format!("{} of the things asked for failed", many.len())))
            }
        }
    }
}

/// What the ARN of a thing says that isn't there, where ECS says no more: its kind, its name, and the cluster's.
pub fn missing(failure: &EcsFailure) -> Option<Failure> {
    let arn = failure.arn.as_deref().filter(|_| failure.reason.as_deref() == Some("MISSING"))?;
    let (noun, path) = arn.splitn(6, ':').nth(5)?.split_once('/')?;
    let name = match path.split_once('/') {
        Some((cluster, name)) => format!("{name} in cluster {cluster}"),
        None => path.to_owned(),
    };
    Some(Failure::Missing { noun: noun.to_owned(), name })
}

#[cfg(test)]
mod tests {
    use super::{EcsFailure, missing};

    #[test]
    fn what_is_missing_is_named_as_people_do() {
        let told = |arn: &str, reason: &str| {
            let failure = EcsFailure { arn: Some(arn.into()), reason: Some(reason.into()), detail: None };
            missing(&failure).map(|failure| failure.to_string())
        };
        let arn = |rest: &str| format!("arn:aws:ecs:us-east-1:000000000000:{rest}");
        for (rest, expected) in [
            ("service/default/nope", "there is no service nope in cluster default"),
            ("container-instance/prod/0a", "there is no container instance 0a in cluster prod"),
            ("cluster/nope", "there is no cluster nope"),
        ] {
            assert_eq!(told(&arn(rest), "MISSING").as_deref(), Some(expected));
        }
        assert_eq!((told("nope", "MISSING"), told(&arn("service/default/web"), "INACTIVE")), (None, None));
    }
}
