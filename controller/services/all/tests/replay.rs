//! A log that release 0.2.0 (`1292517`) wrote, with every write of every service, replays with the digests of its own checkpoints.
//! `replay/record.py` recorded it.

use std::io::Read as _;

use drydock_state::{Outcome, State};

#[test]
fn a_log_of_the_second_release_replays_with_the_same_digests() {
    let mut log = Vec::new();
    flate2::read::GzDecoder::new(&include_bytes!("replay/1292517.log.gz")[..]).read_to_end(&mut log).unwrap();
    let (mut state, mut checked, mut rest) = (State::default().with_services(&drydock_services::ALL), 0, &log[..]);
    // Each entry is its index, its term, the length of its payload, and the payload.
    while let Some((head, tail)) = rest.split_first_chunk::<20>() {
        let number = |bytes: &[u8]| bytes.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte));
        let (index, term, length) = (number(&head[..8]), number(&head[8..16]), number(&head[16..]));
        let payload;
        (payload, rest) = tail.split_at(usize::try_from(length).unwrap());
        if payload.is_empty() {
            state.skip(index, term).unwrap();
        } else if state.apply_bytes(index, term, payload).unwrap().outcome == Outcome::Checked(true) {
            checked += 1;
            // The indices that were updated entry by entry equal those that are derived from a snapshot.
            assert!(State::import(state.export()).unwrap().with_services(&drydock_services::ALL) == state, "{index}");
        }
    }
    assert_eq!(checked, 6);
}
