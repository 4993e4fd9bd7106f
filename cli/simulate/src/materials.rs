//! The files that a scenario names: task definitions and CreateServices, relative to the scenario's own folder. What is wrong
//! with one is told with its place in the file and in the scenario.

use std::collections::BTreeSet;
use std::path::Path;

use drydock_client::load::request::{DAEMON_TASK_DEFINITION, SERVICE, TASK_DEFINITION};
use drydock_client::load::{LoadError, Loaded, Source, load};
use drydock_proto::ecs::RegisterTaskDefinitionRequest;
use drydock_rehearsal::Materials;
use drydock_rehearsal::check::labels;
use drydock_rehearsal::scenario::Scenario;
use drydock_stand_ins::adapt;

/// Reads all of them, those of later deployments, too.
///
/// # Errors
/// Some can't be read or are wrong: all of these at once.
pub(super) fn read(scenario: &Scenario, file: &Path, source: &Source) -> Result<Materials, LoadError> {
    let folder = file.parent().unwrap_or_else(|| Path::new(""));
    let (mut materials, mut bad) = (Materials::default(), Bad::default());
    for (path, name) in definitions(scenario) {
        if bad.is_new(name)
            && let Some(request) = bad.unless(path, name, definition(&folder.join(name)))
        {
            materials.definitions.insert(name.clone(), request);
        }
    }
    for (at, service) in scenario.services.iter().enumerate() {
        let Some(name) = &service.file else { continue };
        let loaded = load(&folder.join(name), SERVICE).map(|loaded| loaded.request);
        if let Some(request) = bad.unless(format!("services[{at}].file"), name, loaded) {
            materials.services.insert(name.clone(), request);
        }
    }
    for (path, name) in scenario.daemon_files() {
        let loaded = load(&folder.join(name), DAEMON_TASK_DEFINITION).map(|loaded| loaded.request);
        if let Some(request) = bad.unless(path, name, loaded) {
            materials.daemon_definitions.insert(name.clone(), request);
        }
    }
    bad.into_result(source).map(|()| materials)
}

/// The files of task definitions, with the places that name them.
fn definitions(scenario: &Scenario) -> impl Iterator<Item = (String, &String)> {
    let of_services = scenario.services.iter().enumerate();
    let of_services = of_services.map(|(at, one)| (format!("services[{at}].task_definition"), &one.task_definition));
    let deployed = scenario.events.iter().enumerate().filter_map(|(at, event)| {
        let name = event.deploy.as_ref()?.task_definition.as_ref()?;
        Some((format!("events[{at}].deploy.task_definition"), name))
    });
    of_services.chain(deployed)
}

/// A task definition that RegisterTaskDefinition takes, and whose `drydock.sim/…` labels can be read.
pub(super) fn definition(file: &Path) -> Result<RegisterTaskDefinitionRequest, LoadError> {
    let Loaded { request, source, .. } = load::<RegisterTaskDefinitionRequest>(file, TASK_DEFINITION)?;
    check_definition(&request, &source).map(|()| request)
}

/// Whether a rehearsal can take a task definition that was read.
///
/// # Errors
/// What is wrong, with its place.
pub fn check_definition(request: &RegisterTaskDefinitionRequest, source: &Source) -> Result<(), LoadError> {
    adapt::check_definition(request, source)?;
    for (at, container) in request.container_definitions.iter().enumerate() {
        if let Err(wrong) = labels(container) {
            return Err(source.wrong([(format!("containerDefinitions[{at}].dockerLabels").as_str(), wrong.as_str())]));
        }
    }
    Ok(())
}

/// What is wrong with files.
#[derive(Default)]
struct Bad {
    read: BTreeSet<String>,
    /// What stands in the files themselves, ready for people.
    inside: Vec<String>,
    /// Places in the scenario, and what is wrong there.
    named: Vec<(String, String)>,
}

impl Bad {
    /// Whether a file wasn't read yet: it is wrong once, wherever it is named again.
    fn is_new(&mut self, name: &str) -> bool {
        self.read.insert(name.to_owned())
    }

    fn unless<T>(&mut self, path: String, name: &str, read: Result<T, LoadError>) -> Option<T> {
        let message = match read {
            Ok(request) => return Some(request),
            Err(LoadError::Wrong(inside)) => {
                self.inside.push(inside);
                format!("{name} is wrong")
            }
            Err(error) => error.to_string(),
        };
        self.named.push((path, message));
        None
    }

    fn into_result(self, source: &Source) -> Result<(), LoadError> {
        if self.named.is_empty() {
            return Ok(());
        }
        let named = source.wrong(self.named.iter().map(|(path, message)| (path.as_str(), message.as_str())));
        let all: Vec<String> = self.inside.into_iter().chain([named.to_string()]).collect();
        Err(LoadError::Wrong(all.join("\n")))
    }
}
