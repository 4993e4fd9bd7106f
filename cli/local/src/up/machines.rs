//! The machines of Auto Scaling groups, Managed Instances and RunInstances, an agent each. The cluster says which there should be;
//! this starts and ends them, and tells it.

use std::collections::BTreeSet;
use std::path::Path;
use std::time::Duration;

use bollard::Docker;
use drydock_client::client::{Client, Kind};
use drydock_client::failure::Failure;
use drydock_ec2::proto::machines::{ListMachinesRequest, ListMachinesResponse, Machine, ReportMachinesRequest};
use drydock_node_agent::leftovers;
use drydock_state::machines::LAUNCHED;
use serde_json::json;

use super::children::Children;
use super::console::Console;
use super::supervise::Supervised;

/// Agents of all machines. Further machines wait.
const AGENTS_MAX: usize = 64;
/// For which the controllers are waited for: the next look asks again.
const PATIENCE: Duration = Duration::from_secs(1);

/// What is remembered between two looks.
#[derive(Debug)]
pub struct Machines {
    /// Those that have a folder: started in this run, or left by an earlier one.
    known: BTreeSet<String>,
    /// The managed instances of earlier runs. Their daemons have stopped, and start only on new instances, so they are replaced.
    retired: BTreeSet<String>,
    /// The stopped instances of which the cluster doesn't know yet that their agents have ended. One that is started again waits for that.
    stopping: BTreeSet<String>,
    /// The last trouble that was told; it is told once.
    told: String,
    /// Whether a request failed during the last look.
    has_failed: bool,
}

impl Machines {
    /// With what earlier runs have left.
    #[must_use]
    pub fn of(children: &Children) -> Self {
        let entries = std::fs::read_dir(children.folder()).into_iter().flatten().flatten();
        let names =
            entries.filter(|entry| entry.path().is_dir()).filter_map(|entry| entry.file_name().into_string().ok());
        let known = names.filter(|name| is_id(name)).collect();
        Self { known, retired: BTreeSet::new(), stopping: BTreeSet::new(), told: String::new(), has_failed: false }
    }

    /// Whether a look is needed although the cluster hasn't changed: an agent may have ended, or something must be tried again.
    #[must_use]
    pub fn needs_attention(&self) -> bool {
        self.has_failed || !self.known.is_empty() || !self.told.is_empty()
    }

    /// Keeps starting and stopping machines until `work` ends, because a stack waits for the machines of its Auto Scaling groups.
    pub(super) async fn serve_during<T>(
        &mut self,
        work: impl Future<Output = T>,
        children: &mut Children,
        client: &Client,
        docker: Option<&Docker>,
        console: &Console,
    ) -> T {
        let mut work = Box::pin(work);
        loop {
            if let Ok(outcome) = tokio::time::timeout(super::LOOK, &mut work).await {
                return outcome;
            }
            self.look(children, client, docker, console).await;
        }
    }

    /// One look, at all regions. What fails is tried again by the next.
    pub async fn look(&mut self, children: &mut Children, client: &Client, docker: Option<&Docker>, console: &Console) {
        let listed = list(&client.patient(PATIENCE)).await;
        self.has_failed = listed.is_err();
        let Ok(regions) = listed else { return };
        let all = || regions.iter().flat_map(|(_, listed)| &listed.machines);
        for machine in all().filter(|machine| machine.is_managed() && !machine.is_pending) {
            let id = &machine.instance_id;
            if self.known.contains(id) && !children.machines.contains_key(id) {
                self.retired.insert(id.clone());
            }
        }
        let stopped = self.stop_agents(children, all().filter(|machine| machine.is_stopped()));
        let mut ended = Vec::new();
        for id in self.known.iter().filter(|id| !all().any(|one| one.instance_id == **id && self.should_exist(one))) {
            match children.machines.get(id) {
                Some(agent) if !agent.has_ended() => agent.ask_to_end(),
                _ => ended.push(id.clone()),
            }
        }
        let mut is_told = true;
        for (client, listed) in &regions {
            // Each region deregisters those that it has.
            let report = ReportMachinesRequest {
                started: self.start_all(children, client, listed, console),
                ended: ended.clone(),
                stopped: stopped.clone(),
            };
            if report != ReportMachinesRequest::default() {
                is_told &= client.ask(Kind::Once, report).await.is_ok();
            }
        }
        self.has_failed = !is_told;
        for id in stopped.into_iter().filter(|_| is_told) {
            children.machines.remove(&id);
            self.stopping.remove(&id);
        }
        // Its folder goes last: until then another run would report it again.
        for id in ended.into_iter().filter(|_| is_told) {
            forget(children.folder(), &id, docker).await;
            children.machines.remove(&id);
            self.known.remove(&id);
            console.line(&format!("{id} has left its cluster"));
        }
    }

    /// Asks the agents of stopped instances to end, and returns those that have. Their folders stay, so that they come back as the same
    /// container instances.
    fn stop_agents<'a>(&mut self, children: &Children, stopped: impl Iterator<Item = &'a Machine>) -> Vec<String> {
        for machine in stopped {
            if let Some(agent) = children.machines.get(&machine.instance_id) {
                agent.ask_to_end();
                self.stopping.insert(machine.instance_id.clone());
            }
        }
        self.stopping
            .iter()
            .filter(|id| children.machines.get(*id).is_none_or(Supervised::has_ended))
            .cloned()
            .collect()
    }

    /// Starts the agents of a region's machines; gives those of which nobody has said yet that they run.
    fn start_all(
        &mut self,
        children: &mut Children,
        client: &Client,
        listed: &ListMachinesResponse,
        console: &Console,
    ) -> Vec<String> {
        let mut started = Vec::new();
        for machine in &listed.machines {
            match self.start(children, client.region(), machine, console) {
                Ok(()) if machine.is_pending => started.push(machine.instance_id.clone()),
                Err(failure) if failure.to_string() != self.told => {
                    self.told = failure.to_string();
                    console.line(&format!("{} isn't started: {failure}", title(machine)));
                }
                _ => {}
            }
        }
        started
    }

    fn should_exist(&self, machine: &Machine) -> bool {
        !machine.cluster.is_empty() && !self.retired.contains(&machine.instance_id)
    }

    /// Starts a machine's agent, unless it runs or shouldn't run.
    fn start(
        &mut self,
        children: &mut Children,
        region: Option<&str>,
        machine: &Machine,
        console: &Console,
    ) -> Result<(), Failure> {
        let id = &machine.instance_id;
        if !self.should_exist(machine) || machine.is_stopped() || children.machines.contains_key(id) {
            return Ok(());
        }
        if children.machines.len() >= AGENTS_MAX {
            return Err(Failure::Other(format!("at most {AGENTS_MAX} machines can run at once")));
        }
        let mut config = children.agent_config(id, &machine.availability_zone);
        for (name, value) in [
            ("cluster", json!(machine.cluster)),
            ("region", json!(region)),
            ("serves", json!("ec2")),
            ("ec2_instance_id", json!(id)),
            ("instance_type", json!(machine.instance_type)),
            ("cpu", json!(machine.cpu)),
            ("memory_mib", json!(machine.memory_mib)),
        ] {
            config[name] = value;
        }
        // Docker also knows GPUs by their indices.
        config["gpu_ids"] = (0..machine.gpus()).map(|index| index.to_string()).collect();
        for (name, value) in &machine.attributes {
            config["attributes"][name] = json!(value);
        }
        config["attributes"][LAUNCHED] = json!("true");
        let agent = children.start_agent_with(id, &config)?;
        children.machines.insert(id.clone(), agent);
        self.known.insert(id.clone());
        console.line(&format!("{} joins the cluster {}", title(machine), machine.cluster));
        Ok(())
    }
}

fn title(machine: &Machine) -> String {
    if machine.group.is_empty() {
        return format!("the EC2 instance {}", machine.instance_id);
    }
    let owner = if machine.is_managed() { "capacity provider" } else { "Auto Scaling group" };
    format!("{} of the {owner} {}", machine.instance_id, machine.group)
}

/// The machines of each region, with a client for it.
async fn list(own: &Client) -> Result<Vec<(Client, ListMachinesResponse)>, Failure> {
    let listed = own.ask(Kind::Read, ListMachinesRequest {}).await?;
    let mut all = Vec::new();
    for region in &listed.other_regions {
        let client = own.in_region(Some(region))?;
        all.push((client.clone(), client.ask(Kind::Read, ListMachinesRequest {}).await?));
    }
    all.push((own.clone(), listed));
    Ok(all)
}

/// Whether a name is that of an EC2 instance.
pub(super) fn is_id(name: &str) -> bool {
    name.strip_prefix("i-")
        .is_some_and(|digits| digits.len() == 17 && digits.bytes().all(|digit| digit.is_ascii_hexdigit()))
}

/// Removes all that a machine had. What can't be removed is in nobody's way.
async fn forget(data: &Path, id: &str, docker: Option<&Docker>) {
    let folder = data.join(id);
    if let Some(docker) = docker {
        // An agent that was killed has left them.
        let _ = leftovers::remove_containers(docker, std::slice::from_ref(&folder)).await;
        let _ = leftovers::remove_task_volumes(docker, std::slice::from_ref(&folder)).await;
    }
    let _ = std::fs::remove_dir_all(folder);
    for file in [data.join(format!("{id}.json")), data.join("logs").join(format!("{id}.log"))] {
        let _ = std::fs::remove_file(file);
    }
}
