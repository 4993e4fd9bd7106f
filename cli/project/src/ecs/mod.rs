//! Converts the files of a task definition and a service, as GitHub's actions, CodeDeploy and ecspresso use them, into a template. What
//! the files leave open becomes a parameter without a value, which `drydock dev` invents and `drydock check` takes for unknown.

mod blanks;
mod document;
mod open;
mod properties;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use drydock_client::failure::Failure;
use drydock_cloudformation::COMBINED;
use drydock_kit::resources::{items, text};
use drydock_model::arn::{is_region_name, short_name};
use drydock_model::capacity::is_fargate;
use serde_json::{Value, json};

use self::document::field;
pub(crate) use self::document::{Document, Form};
pub use self::open::OpenFile;
use self::properties::{Converter, Parameters};
use crate::plan::Converted;
use crate::project::resolve;

/// The template's resources.
const LOGICAL_IDS: [&str; 3] = ["Cluster", "TaskDefinition", "Service"];

/// The `ecs` of a project file.
#[derive(Default)]
pub(crate) struct Source {
    /// A task definition, or ecspresso's configuration.
    pub file: PathBuf,
    pub service_file: Option<PathBuf>,
    pub service: Option<String>,
    pub cluster: Option<String>,
    /// The values of blanks.
    pub variables: BTreeMap<String, String>,
}

/// What a project's earlier stacks have created.
#[derive(Default)]
pub(crate) struct Clusters {
    names: BTreeSet<String>,
    /// One of those stacks is of another kind, and is expected to create the clusters that later stacks name.
    pub may_exist: bool,
}

pub(crate) struct Conversion {
    pub stack: Converted,
    /// The files that were read.
    pub files: Vec<PathBuf>,
    pub notes: Vec<String>,
    /// The region of ecspresso's configuration.
    pub region: Option<String>,
}

struct Draft<'a> {
    /// Notes name files relative to this folder.
    folder: &'a Path,
    parameters: Parameters,
    notes: Vec<String>,
    /// See [`Converted::places`].
    places: BTreeMap<String, (PathBuf, u32)>,
}

/// The file that a field of ecspresso's configuration names.
pub(crate) fn named_file(configuration: &Document, name: &str) -> Option<PathBuf> {
    Some(resolve(configuration.path.parent()?, configuration.text_of(name)?))
}

pub(crate) fn convert(source: &Source, folder: &Path, clusters: &mut Clusters) -> Result<Conversion, Failure> {
    let read = |path: &Path| Document::read(path, &source.variables);
    let first = read(&source.file)?;
    let (mut definition, configuration) = match named_file(&first, "task_definition") {
        Some(path) => (read(&path)?, Some(first)),
        None => (first, None),
    };
    if definition.form() != Some(Form::TaskDefinition) {
        return Err(definition.wrong(definition.root.at, "expected a task definition, which has containerDefinitions"));
    }
    let service_file =
        source.service_file.clone().or_else(|| named_file(configuration.as_ref()?, "service_definition"));
    let mut service_document = service_file.as_deref().map(read).transpose()?;
    let setting = |name: &str| configuration.as_ref()?.text_of(name).filter(|text| !text.contains('*'));
    let of_service = |name: &str| service_document.as_ref()?.text_of(name).filter(|text| !text.contains('*'));
    let cluster = source.cluster.clone().or(setting("cluster")).or(of_service("cluster")).or(of_service("clusterArn"));

    let mut draft = Draft { folder, parameters: Parameters::default(), notes: Vec::new(), places: BTreeMap::new() };
    let task = draft.task_definition(&mut definition)?;
    let mut service = match &mut service_document {
        Some(document) => draft.properties(document, Form::Service)?,
        None => draft.plausible_service(&definition),
    };
    if let Some(name) = source.service.clone().or(setting("service")) {
        service["ServiceName"] = name.into();
    }
    draft.complete_service(&mut service, &task, &definition);

    let mut resources = json!({ "TaskDefinition": { "Type": "AWS::ECS::TaskDefinition", "Properties": task } });
    // Every region already has the cluster `default`, but without capacity providers.
    let cluster = cluster.map(|cluster| short_name(&cluster).to_owned()).filter(|name| name != "default");
    if let Some(name) = cluster.as_ref().filter(|name| !clusters.names.insert((*name).clone()) || clusters.may_exist) {
        service["Cluster"] = name.as_str().into();
    } else {
        service["Cluster"] = json!({ "Ref": "Cluster" });
        let mut properties = json!({ "CapacityProviders": ["FARGATE", "FARGATE_SPOT"] });
        if let Some(name) = cluster {
            properties["ClusterName"] = name.into();
        }
        resources["Cluster"] = json!({ "Type": "AWS::ECS::Cluster", "Properties": properties });
    }
    resources["Service"] = json!({ "Type": "AWS::ECS::Service", "Properties": service });

    let place = |document: &Document| (document.path.clone(), document.root.at.line);
    let service_place = place(service_document.as_ref().unwrap_or(&definition));
    let places =
        [configuration.as_ref().map_or_else(|| service_place.clone(), place), place(&definition), service_place];
    let template = json!({ "Parameters": draft.parameters.declared, "Resources": resources });
    Ok(Conversion {
        stack: Converted {
            template: format!("{template:#}{COMBINED}"),
            parameters: BTreeMap::new(),
            places: LOGICAL_IDS.map(str::to_owned).into_iter().zip(places).chain(draft.places).collect(),
            invented_role: None,
        },
        notes: draft.notes,
        region: setting("region").filter(|region| is_region_name(region)),
        files: configuration
            .into_iter()
            .chain([definition])
            .chain(service_document)
            .map(|document| document.path)
            .collect(),
    })
}

impl Draft<'_> {
    fn shown(&self, document: &Document) -> String {
        document.path.strip_prefix(self.folder).unwrap_or(&document.path).display().to_string()
    }

    fn properties(&mut self, document: &mut Document, form: Form) -> Result<Value, Failure> {
        let name = self.shown(document);
        let read_only = document.remove_read_only(form);
        if !read_only.is_empty() {
            self.notes.push(format!("{name}: these read-only fields are ignored: {}.", read_only.join(", ")));
        }
        let mut converter = Converter::new(document, &mut self.parameters, form);
        let properties = converter.value(&document.root, &[]).unwrap_or_else(|| json!({}));
        self.notes.extend(converter.omissions.iter().map(|(line, text)| format!("{name}:{line}: {text}.")));
        self.places.extend(converter.lines.into_iter().map(|(pointer, line)| (pointer, (document.path.clone(), line))));
        if !properties.is_object() {
            return Err(document.wrong(document.root.at, "expected an object"));
        }
        Ok(properties)
    }

    fn task_definition(&mut self, document: &mut Document) -> Result<Value, Failure> {
        let mut task = self.properties(document, Form::TaskDefinition)?;
        let Some(containers) =
            task["ContainerDefinitions"].as_array_mut().filter(|all| all.iter().all(Value::is_object))
        else {
            let at = field(&document.root, "containerDefinitions").map_or(document.root.at, |node| node.at);
            return Err(document.wrong(at, "expected a list with at least one container"));
        };
        // GitHub's action that renders a task definition adds the image.
        for container in containers.iter_mut().filter(|container| container.get("Image").is_none()) {
            let image = self.parameters.invent(container["Name"].as_str().unwrap_or("container"), "Image");
            container["Image"] = image;
        }
        Ok(task)
    }

    fn plausible_service(&mut self, definition: &Document) -> Value {
        self.notes
            .push(format!("{} has no service file, so a service with one task is assumed.", self.shown(definition)));
        json!({ "DesiredCount": 1 })
    }

    /// Adds what the deployment's command or the cluster would supply.
    fn complete_service(&mut self, service: &mut Value, task: &Value, definition: &Document) {
        let Some(fields) = service.as_object_mut() else { return };
        fields.insert("TaskDefinition".to_owned(), json!({ "Ref": "TaskDefinition" }));
        self.places.remove("Service/TaskDefinition");
        let balancers = fields.get_mut("LoadBalancers").and_then(Value::as_array_mut).into_iter().flatten();
        for entry in balancers.filter_map(Value::as_object_mut).filter(|entry| !entry.contains_key("LoadBalancerName"))
        {
            let port = entry.get("ContainerPort").map(text).unwrap_or_default();
            let name = format!("{} {port}", entry.get("ContainerName").and_then(Value::as_str).unwrap_or("container"));
            entry.entry("TargetGroupArn").or_insert_with(|| self.parameters.invent(&name, "TargetGroupArn"));
        }
        // It only makes a repeated request harmless.
        fields.remove("ClientToken");
        if let Some(family) = task.get("Family") {
            fields.entry("ServiceName").or_insert_with(|| family.clone());
        }
        if fields.get("SchedulingStrategy").is_some_and(|strategy| strategy == "DAEMON") {
            // A description has the count that follows from the instances.
            fields.remove("DesiredCount");
        }
        let is_awsvpc = task["NetworkMode"] == "awsvpc";
        let compatibilities = items(&task["RequiresCompatibilities"]);
        let fits_fargate = compatibilities.contains(&"FARGATE".into())
            || (compatibilities.is_empty() && is_awsvpc && task.get("Cpu").is_some() && task.get("Memory").is_some());
        let launch_type = if fits_fargate { "FARGATE" } else { "EC2" };
        let is_own = |item: &Value| !item["CapacityProvider"].as_str().is_some_and(is_fargate);
        if fields.get("CapacityProviderStrategy").is_some_and(|strategy| items(strategy).iter().any(is_own)) {
            fields.remove("CapacityProviderStrategy");
            let name = self.shown(definition);
            self.notes.push(format!(
                "The service of {name} has the launch type {launch_type} in place of the account's capacity providers."
            ));
        }
        if fields.remove("ServiceRegistries").is_some() {
            let name = self.shown(definition);
            self.notes.push(format!(
                "The service of {name} has no serviceRegistries, because Cloud Map's services aren't in the files."
            ));
        }
        if !fields.contains_key("CapacityProviderStrategy") {
            fields.entry("LaunchType").or_insert_with(|| launch_type.into());
        }
        if is_awsvpc && !fields.contains_key("NetworkConfiguration") {
            let subnets = self.parameters.invent("subnet ids", "Subnets");
            let groups = self.parameters.invent("security group ids", "SecurityGroups");
            let network = json!({ "AwsvpcConfiguration": { "Subnets": subnets, "SecurityGroups": groups } });
            fields.insert("NetworkConfiguration".to_owned(), network);
        }
    }
}
