//! Lets the tasks on this machine reach the tasks of their VPC on other machines. The kernel carries the packets, so they flow while the
//! helper is away. A cluster on one machine gets no device and no open port.
//!
//! Several agents on one machine share a VPC's device. Their helpers write the same entries, and each writes all of them again when it
//! finds another device than the one that it knows.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use drydock_model::cidr::Cidr;
use tokio::time::{Instant, timeout};

use super::copy::DirectoryCopy;
use super::vxlan::{self, Device};
use crate::attributes::address_towards;
use crate::runtime::docker::vpc::device_of;

/// The wait for the address of a machine's name.
const RESOLVE_MAX: Duration = Duration::from_secs(2);
/// How long the result is used.
const RESOLVED_FOR: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(super) struct Overlay {
    /// The VPCs in which this helper has had a task.
    vpcs: BTreeMap<Cidr, Vpc>,
    machines: BTreeMap<String, (Instant, Place)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    Here,
    At(Ipv4Addr),
    Unknown,
}

#[derive(Debug, Default)]
struct Vpc {
    /// The machine of each task that is elsewhere.
    remote: BTreeMap<Ipv4Addr, Ipv4Addr>,
    /// The tasks whose entries are still to be written.
    changed: BTreeSet<Ipv4Addr>,
    /// The device that has all other entries.
    device: Option<Device>,
    /// The machines whose packets that device gets.
    admitted: BTreeSet<Ipv4Addr>,
    /// No device has entries from an earlier helper, or from a write that failed half-way.
    is_clean: bool,
    /// The bridge may have been created again.
    is_joining: bool,
}

fn vpc_of(address: Ipv4Addr) -> Cidr {
    Cidr::around(address, 32).vpc()
}

impl Overlay {
    /// Notes a task on this machine. Returns whether its VPC is new, so that the next update needs all addresses.
    pub(super) fn join(&mut self, task: Ipv4Addr) -> bool {
        let is_new = !self.vpcs.contains_key(&vpc_of(task));
        self.vpcs.entry(vpc_of(task)).or_default().is_joining = true;
        is_new
    }

    /// Brings the devices up to the directory for these tasks, or for all. Whatever has failed before is tried again.
    pub(super) async fn update(&mut self, copy: &DirectoryCopy, own: &str, tasks: Option<BTreeSet<Ipv4Addr>>) {
        let began = Instant::now();
        let is_old = |name: &str, at: Instant| at + RESOLVED_FOR < began && name.parse::<Ipv4Addr>().is_err();
        let has_old_names = self.machines.iter().any(|(name, (at, _))| is_old(name, *at));
        let mut tasks = tasks.filter(|_| !has_old_names).unwrap_or_else(|| {
            copy.directory().addresses().chain(self.vpcs.values().flat_map(|vpc| vpc.remote.keys().copied())).collect()
        });
        tasks.retain(|task| self.vpcs.contains_key(&vpc_of(*task)));
        for task in tasks {
            let machine = copy.directory().machine_of(task).filter(|machine| *machine != own).map(str::to_owned);
            let place = match machine {
                Some(machine) => self.place_of(machine).await,
                None => Place::Here,
            };
            self.note(task, place);
        }
        // The names that are still old have no tasks.
        self.machines.retain(|name, (at, _)| !is_old(name, *at));
        for (range, vpc) in self.vpcs.iter_mut().filter(|(range, vpc)| vpc.needs_write(**range)) {
            // The kernel can take long, and DNS queries share this thread.
            let (range, mut taken) = (*range, std::mem::take(vpc));
            let Ok((written, taken)) = tokio::task::spawn_blocking(move || (taken.write(range), taken)).await else {
                continue;
            };
            *vpc = taken;
            if let Err(error) = written {
                tracing::warn!(%error, vpc = %range, "tasks can't reach other machines: the VXLAN device can't be set up");
                (vpc.is_clean, vpc.is_joining) = (false, true);
            }
        }
    }

    fn note(&mut self, task: Ipv4Addr, place: Place) {
        let vpc = self.vpcs.entry(vpc_of(task)).or_default();
        let is_changed = match place {
            Place::At(machine) => vpc.remote.insert(task, machine) != Some(machine),
            Place::Here | Place::Unknown => vpc.remote.remove(&task).is_some(),
        };
        vpc.changed.extend(is_changed.then_some(task));
    }

    async fn place_of(&mut self, machine: String) -> Place {
        let known = self.machines.get(&machine).copied();
        if let Some((_, place)) = known.filter(|(at, _)| at.elapsed() < RESOLVED_FOR) {
            return place;
        }
        let found = timeout(RESOLVE_MAX, tokio::net::lookup_host((machine.as_str(), 1))).await;
        let address = found.into_iter().flatten().flatten().find_map(|found| match found.ip() {
            IpAddr::V4(address) => Some(address),
            IpAddr::V6(_) => None,
        });
        let place = match address {
            Some(address) if address.is_loopback() || address_towards(address) == Some(address) => Place::Here,
            Some(address) => Place::At(address),
            None => {
                tracing::warn!(
                    machine,
                    "a machine's name has no IPv4 address: give its agent an address with --machine"
                );
                known.map_or(Place::Unknown, |(_, place)| place)
            }
        };
        self.machines.insert(machine, (Instant::now(), place));
        place
    }

    /// Deletes the devices that no task on this machine needs any more.
    pub(super) fn leave(&mut self) {
        for range in std::mem::take(&mut self.vpcs).into_keys() {
            let ports =
                device_of(range).and_then(|bridge| std::fs::read_dir(format!("/sys/class/net/{bridge}/brif")).ok());
            let is_used = ports.into_iter().flatten().flatten().any(|port| port.file_name() != *vxlan::name(range));
            if let Some(Err(error)) = Device::find(range).filter(|_| !is_used).map(Device::delete) {
                tracing::warn!(%error, vpc = %range, "the VXLAN device can't be deleted");
            }
        }
    }
}

impl Vpc {
    fn needs_write(&self, range: Cidr) -> bool {
        self.is_joining || !self.changed.is_empty() || (!self.remote.is_empty() && Device::find(range) != self.device)
    }

    fn write(&mut self, range: Cidr) -> io::Result<()> {
        let (changed, bridge) = (std::mem::take(&mut self.changed), device_of(range));
        if std::mem::take(&mut self.is_joining) && bridge.is_none() && !self.remote.is_empty() {
            tracing::warn!(vpc = %range, "tasks can't reach other machines: the agent isn't in the network of Docker's machine");
        }
        let known = self.device.take();
        if !std::mem::replace(&mut self.is_clean, true) || bridge.is_none() {
            Device::find(range).map(Device::delete).transpose()?;
        }
        let Some(bridge) = bridge else { return Ok(()) };
        let (found, machines) = (Device::find(range), BTreeSet::from_iter(self.remote.values().copied()));
        if found.is_none() && machines.is_empty() {
            return Ok(());
        }
        if found.is_none() || found != known || machines != self.admitted {
            vxlan::admit_only(range, &machines)?;
            self.admitted = machines;
        }
        let device = found.map_or_else(|| Device::create(range), Ok)?;
        device.attach(&bridge)?;
        self.device = Some(device);
        let is_other = known != self.device;
        let mut tasks = changed.iter().chain(self.remote.keys().take_while(|_| is_other));
        tasks.try_for_each(|task| device.lead(*task, self.remote.get(task).copied()))
    }
}
