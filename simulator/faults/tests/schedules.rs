//! A schedule fires exactly once for each due time.

use drydock_fault_tests::fire_through_failovers;

/// In Berlin, the clocks change at 01:00 UTC. In March, there is no 02:00 to 02:59. In October, these times occur twice.
#[test]
fn through_100_failovers_wrong_clocks_and_daylight_saving_changes() {
    for (seed, midnight, hours) in [
        (1, 1_806_192_000_000, ["2027-03-27T23", "2027-03-28T00", "2027-03-28T01"]),
        (2, 1_824_940_800_000_u64, ["2027-10-30T23", "2027-10-31T00", "2027-10-31T02"]),
    ] {
        let expression = if seed == 1 { "cron(* 0-3 * * ? *)" } else { "cron(* 1-3 * * ? *)" };
        let firings =
            fire_through_failovers(seed, expression, "Europe/Berlin", midnight - 3_720_000, 125).expect("a sound run");
        let expected: Vec<_> =
            hours.iter().flat_map(|hour| (0..60).map(move |minute| format!("{hour}:{minute:02}:00Z"))).collect();
        assert_eq!(firings.times, expected);
        assert!(
            firings.failovers >= 100 && firings.setbacks > 0,
            "{} failovers, {} setbacks",
            firings.failovers,
            firings.setbacks
        );
    }
}
