//! The choice among the tasks of a Service Connect endpoint.

use drydock_routing::rotation::Rotation;

fn turns(rotation: &mut Rotation<u8>, now: u64) -> [u8; 4] {
    [(); 4].map(|()| rotation.choose(&[1, 2, 3], &[], now).unwrap())
}

#[test]
fn targets_take_turns_and_a_retry_goes_to_another_one() {
    let mut rotation = Rotation::default();
    assert_eq!(turns(&mut rotation, 0), [1, 2, 3, 1]);
    assert_eq!(rotation.choose(&[1, 2, 3], &[2, 3], 0), Some(1));
    assert_eq!(rotation.choose(&[1], &[1], 0), Some(1), "there is no other");
    assert_eq!(rotation.choose(&[], &[], 0), None);
}

#[test]
fn five_failures_within_half_a_minute_eject_a_target_for_longer_each_time() {
    let mut rotation = Rotation::default();
    (0..5).for_each(|step| rotation.note(2, false, step * 10_000));
    assert!(turns(&mut rotation, 40_000).contains(&2), "the failures were too far apart");
    for (at, lasts) in [(100_000, 30_000), (200_000, 60_000)] {
        (0..5).for_each(|_| rotation.note(2, false, at));
        assert!(!turns(&mut rotation, at + lasts - 1).contains(&2));
        assert_eq!(rotation.choose(&[2], &[], at), Some(2), "an ejected target is better than none");
        assert!(turns(&mut rotation, at + lasts).contains(&2));
    }
}
