//! Ids of tasks: in the order in which they were made, which their digits hide.

use drydock_model::ids::hash;
use drydock_state::key::TaskId;

#[test]
fn later_ids_are_greater_and_their_digits_tell_nothing() {
    let ids: Vec<TaskId> = (1..=10_000).map(|index| TaskId::new(index, hash(7, 1))).collect();
    assert!(ids.is_sorted() && TaskId::MIN < ids[0] && ids[9_999] < TaskId::MAX);
    let ids: Vec<TaskId> = (1..=10_000).map(|index| TaskId::new(index, hash(index.into(), 1))).collect();
    assert!(ids.is_sorted() && TaskId::MIN < ids[0] && ids[9_999] < TaskId::MAX);
    let ones: u32 = ids.iter().map(|id| id.digits().count_ones()).sum();
    assert!((630_000..650_000).contains(&ones), "{ones} of 1,280,000 bits are set");
    let digits = ids.iter().map(|id| format!("{:032x}", id.digits())).collect::<Vec<_>>();
    assert!(!digits.is_sorted(), "who reads the digits would see the order");
}

#[test]
fn any_digits_come_back_unchanged() {
    for digits in (0..1_000).map(|ordinal| hash(7, ordinal)).chain([0, u128::MAX]) {
        assert_eq!(TaskId::from_digits(digits).digits(), digits);
    }
}
