//! What the instances of `up` offer to tasks.

use drydock_model::fargate::{ANY_ARCHITECTURE, ANY_SIZE, ZONE_LETTERS};

/// CPU units that an instance offers at least, whatever the machine has: CPU units are shares, not limits.
const CPU_MIN: u32 = 2_048;
/// MiB that an instance offers at least. Small machines promise more than they have, so that the examples fit.
const MEMORY_MIB_MIN: u32 = 4_096;

/// CPU units and MiB that a pretended instance offers: an m5.4xlarge's.
const SIMULATED_CPU: u32 = 16 * 1_024;
const SIMULATED_MEMORY_MIB: u32 = 64 * 1_024;

/// What each instance offers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Capacity {
    /// CPU units, 1,024 a vCPU.
    pub cpu: u32,
    /// MiB.
    pub memory_mib: u32,
    /// Fargate tasks count against it too, because the user has chosen it.
    pub limits_fargate: bool,
}

impl Capacity {
    /// What was asked for, or each instance's share of the machine, at least 2 vCPU and 4 GiB.
    #[must_use]
    pub fn of(cpu: Option<u32>, memory_mib: Option<u32>, instances: u16) -> Self {
        let among = u32::from(instances.max(1));
        let cores =
            std::thread::available_parallelism().map_or(1, |cores| u32::try_from(cores.get()).unwrap_or(u32::MAX));
        let machine_mib = std::fs::read_to_string("/proc/meminfo").ok().and_then(|text| total_mib(&text)).unwrap_or(0);
        Self {
            cpu: cpu.unwrap_or_else(|| (cores.saturating_mul(1_024) / among).max(CPU_MIN)),
            memory_mib: memory_mib.unwrap_or_else(|| (machine_mib / among).max(MEMORY_MIB_MIN)),
            limits_fargate: cpu.is_some() || memory_mib.is_some(),
        }
    }

    /// What was asked for, or what a middling machine has: pretended ones take nothing of this one.
    #[must_use]
    pub fn pretended(cpu: Option<u32>, memory_mib: Option<u32>) -> Self {
        Self {
            cpu: cpu.unwrap_or(SIMULATED_CPU),
            memory_mib: memory_mib.unwrap_or(SIMULATED_MEMORY_MIB),
            limits_fargate: cpu.is_some() || memory_mib.is_some(),
        }
    }

    /// The attributes that hide an instance from Fargate's users: it takes any platform, these zones, and by default any size.
    pub(super) fn fargate_attributes(self, zone_letters: &str) -> Vec<(&'static str, &str)> {
        let mut attributes = vec![(ANY_ARCHITECTURE, "true"), (ZONE_LETTERS, zone_letters)];
        if !self.limits_fargate {
            attributes.push((ANY_SIZE, "true"));
        }
        attributes
    }
}

/// `MemTotal:       24689764 kB` in MiB.
fn total_mib(meminfo: &str) -> Option<u32> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kib: u64 = line.trim().strip_suffix(" kB")?.trim().parse().ok()?;
    u32::try_from(kib / 1_024).ok()
}

/// The letters of the zones that the instances of `zone` serve. The first `occupied` zones have instances, and share the rest in turn.
pub(super) fn zone_letters(zone: &str, occupied: usize) -> String {
    ('a'..='z').skip_while(|letter| !zone.ends_with(*letter)).step_by(occupied.max(1)).collect()
}

#[cfg(test)]
mod tests {
    use super::{Capacity, total_mib, zone_letters};

    #[test]
    fn instances_offer_enough_for_the_examples() {
        assert_eq!(total_mib("MemFree: 1 kB\nMemTotal:       24689764 kB\n"), Some(24_111));
        let least = Capacity::of(None, None, 64);
        assert_eq!((least.cpu, least.memory_mib), (2_048, 4_096));
        assert_eq!(Capacity::of(Some(256), Some(512), 3), Capacity { cpu: 256, memory_mib: 512, limits_fargate: true });
        assert!(!least.limits_fargate);
    }

    #[test]
    fn every_zone_is_served_by_exactly_one_occupied_zone() {
        let zones = ["us-east-1a", "us-east-1b", "us-east-1c"];
        for occupied in 1..=zones.len() {
            let served: String = zones[..occupied].iter().map(|zone| zone_letters(zone, occupied)).collect();
            assert!(('a'..='z').all(|letter| served.matches(letter).count() == 1), "{served}");
        }
    }
}
