//! Carries out one event of a scenario.

use super::Director;
use crate::scenario::Crash;

impl Director<'_> {
    pub(super) fn event(&mut self, number: usize) {
        let scenario = self.scenario;
        let Some(event) = scenario.events.get(number) else { return };
        self.place = format!("events[{number}]");
        self.machines(event);
        event.deploy.iter().for_each(|deploy| self.deploy(deploy));
        event.deploy_daemon.iter().for_each(|deploy| self.deploy_daemon(deploy));
        event.scale.iter().for_each(|scale| self.scale(scale));
        event.reclaim_spot.iter().for_each(|reclaim| self.reclaim(reclaim));
        event.interrupt_tasks.iter().for_each(|interrupt| self.interrupt(interrupt));
        event.continue_deployment.iter().for_each(|go_on| self.continue_deployment(go_on));
        event.crash_leader.iter().for_each(|crash| self.crash_leader(crash));
        if let Some(group) = &event.add {
            let count = group.count.unwrap_or(1);
            let more =
                if count == 1 { "1 more instance joins".to_owned() } else { format!("{count} more instances join") };
            self.tell(None, format!("{more} in {}", group.zone));
            (0..count).for_each(|_| self.join(group));
        }
    }

    /// So many of them at most, by chance, in their order.
    pub(super) fn drawn<T: Ord>(&mut self, mut from: Vec<T>, count: Option<u32>) -> Vec<T> {
        let count = count.map_or(from.len(), |count| usize::try_from(count).unwrap_or(usize::MAX));
        while from.len() > count {
            let all = u64::try_from(from.len()).unwrap_or(1);
            let at = usize::try_from(self.world.random.below(all)).unwrap_or_default();
            from.remove(at);
        }
        from
    }

    fn crash_leader(&mut self, crash: &Crash) {
        let Some(id) = self.leads() else {
            return self.tell(None, "nothing crashes: no controller leads now");
        };
        self.tell(None, format!("controller {id}, which leads, crashes"));
        self.leader = None;
        self.world.crash(id, 0);
        self.world.start_after(crash.back_after.0, id);
    }
}
