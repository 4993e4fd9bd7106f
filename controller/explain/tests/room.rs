//! Text that has to fit.

use drydock_explain::fit::{all_wrapped, apart, end, event, middle, wrapped};

#[test]
fn names_keep_both_ends_and_sentences_their_beginning() {
    assert_eq!(middle("bookshop-production-frontend:12", 16), "bookshop…tend:12");
    assert_eq!(middle("web:3", 16), "web:3");
    assert_eq!(middle("äöüäöü", 4), "äö…ü");
    assert_eq!(end("CannotPullContainerError: no such image", 12), "CannotPullC…");
    assert_eq!(end("short", 12), "short");
}

#[test]
fn names_of_a_column_stay_different() {
    let names = ["bookshop-frontend-eu-central-1", "bookshop-payments-eu-central-1", "short"];
    assert_eq!(apart(&names, 20), ["…ontend-eu-central-1", "…yments-eu-central-1", "short"]);
    assert_eq!(apart(&["one-name-for-all", "one-name-for-all"], 9), ["one-…-all", "one-…-all"]);
}

#[test]
fn lines_break_between_words() {
    let broken = |line: &str, room| wrapped(line, room).join("|");
    assert_eq!(broken("one two three four", 9), "one two|  three|  four");
    assert_eq!(broken("  - one two", 9), "  - one|    two");
    assert_eq!(broken("abcdefghijkl", 6), "abcdef|  ghij|  kl");
    assert_eq!(broken("fits", 4), "fits");
    assert_eq!(all_wrapped("created arn:aws:ecs now", 9), "created\n  arn:aws:ecs\n  now\n", "it is to be copied");
    assert_eq!(all_wrapped("Try this:\n  drydock logs web --tail 5", 9), "Try this:\n  drydock logs web --tail 5\n");
}

#[test]
fn events_count_what_they_name_too_often() {
    let id = |n: u32| format!("(task {n:032x})");
    let many = (0..20).map(id).collect::<Vec<_>>().join(" ");
    let told = event(&format!("(service web) has started 20 tasks: {many} and 20 more."));
    let one = "(task 000000000000)";
    assert_eq!(told, format!("(service web) has started 20 tasks: {one} and 39 more."));
    assert_eq!(
        event(&format!("has started 2 tasks: {} {}.", id(1), id(2))),
        format!("has started 2 tasks: {one} {one}.")
    );
    assert_eq!(event("(deployment ecs-svc/1) deployment completed."), "deployment completed.");
    assert_eq!(event(&format!("has started 1 tasks: {}.", id(1))), format!("has started 1 tasks: {one}."));
    assert_eq!(event("has reached a steady state."), "has reached a steady state.");
    let arn = "arn:aws:elasticloadbalancing:us-east-1:000000000000:targetgroup/web/0123456789abcdef";
    assert_eq!(
        event(&format!("registered 1 targets in (target-group {arn}) and (target-group {arn}).")),
        "registered 1 targets in (target-group web) and (target-group web)."
    );
}
