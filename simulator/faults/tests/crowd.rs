//! The crowd of `benches/million.rs`, small: it does all that the benchmark asks of it.
#![allow(clippy::unwrap_used, reason = "a test")]

use drydock_fault_tests::crowd::Crowd;

#[test]
fn a_crowd_grows_and_gets_over_all_that_the_benchmark_asks_of_it() {
    let mut crowd = Crowd::new(1, 20).unwrap();
    for running in [600, 1_000] {
        crowd.grow(running - crowd.standing().running).unwrap();
        assert_eq!(crowd.standing().running, running);
    }
    crowd.crash_leader().unwrap();
    assert_eq!(crowd.replace(500).unwrap(), 600, "whole services are replaced");
    let ended = crowd.end_follower().unwrap();
    crowd.start_again(ended).unwrap();
    assert_eq!(crowd.standing().running, 1_000);
}
