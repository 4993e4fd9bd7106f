//! The counts that follow the entries equal a fresh count of each state.

use std::collections::BTreeSet;
use std::sync::Arc;

use drydock_fault_tests::calm_states;

use super::{Counts, Dark, Tasks};

#[test]
fn incremental_counts_equal_fresh_counts() {
    let mut nonzero_counts = BTreeSet::new();
    for seed in 0..3 {
        let states: Vec<_> = calm_states(seed, 1_200, 100).unwrap().into_iter().map(Arc::new).collect();
        let mut counts = Counts::default();
        // The second half goes back in time, as a state does when its clock is set.
        for (step, state) in states.iter().chain(states.iter().rev()).enumerate() {
            let dark: Dark = (0..step / 400 % 3).map(|machine| format!("a{machine}")).collect();
            counts.update(state, &dark);
            let mut fresh = Counts::default();
            fresh.update(state, &dark);
            assert_eq!(counts.deployments, fresh.deployments, "seed {seed}, step {step}");
            for service in state.all_services() {
                let sample = counts.sample(service);
                let expected = state.service_counts(service.key);
                assert_eq!(sample.running + sample.lost, expected.running);
                assert_eq!(sample.pending, expected.pending);
                assert_eq!(sample.stopping, expected.stopping);
                assert!(sample.lost == 0 || !counts.is_steady(service));
            }
            for Tasks { pending, running, healthy, lost, stopping, .. } in counts.deployments.values().copied() {
                let kinds = [pending, running - healthy, healthy, lost, stopping];
                nonzero_counts.extend((0..kinds.len()).filter(|kind| kinds[*kind] > 0));
            }
        }
    }
    assert_eq!(nonzero_counts.len(), 5, "the runs must have tasks of each kind");
}
