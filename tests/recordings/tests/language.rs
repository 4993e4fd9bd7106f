//! A case fails whenever its account does something else than the case says. Otherwise the other tests would prove nothing.

use std::path::Path;

use drydock_recordings::{Library, judge, play};

use crate::simulated::Simulated;

fn library(steps: &str) -> anyhow::Result<Library> {
    let mut library = Library::default();
    let fixture = "== fixture main\nmade = CreateCluster {\"clusterName\":\"main\"}\n";
    library.add_text(Path::new("case.txt"), &format!("{fixture}== A case\nfrom ecs/any\n{steps}"))?;
    Ok(library)
}

fn passes(steps: &str) -> bool {
    let library = library(steps).unwrap();
    play(&library, &library.cases[0], &mut Simulated::new()).is_ok()
}

#[test]
fn a_refusal_must_be_the_expected_one() {
    for (expectation, is_met) in [
        ("", false),
        ("  ?", true),
        ("  ! ClusterNotFoundException", true),
        ("  ! ClientException", false),
        ("  ! ClientException|ClusterNotFoundException", true),
        ("  ! ClusterNotFoundException: Cluster not found.", true),
        ("  ! ClusterNotFoundException: Cluster not", false),
        ("  ! ClusterNotFoundException ~ not found", true),
        ("  ! ClusterNotFoundException ~ inactive", false),
        ("  ! ClusterNotFoundException\n  message == 'other'", false),
    ] {
        assert_eq!(passes(&format!("ListTasks {{\"cluster\":\"missing\"}}\n{expectation}")), is_met, "{expectation}");
    }
    assert!(!passes("ListClusters {}\n  ! ClientException"));
}

#[test]
fn an_expectation_must_be_exactly_true() {
    for (expectation, is_met) in [
        ("cluster.status == 'ACTIVE'", true),
        ("cluster.status == 'INACTIVE'", false),
        ("cluster.status", false),
        ("cluster.clusterArn == '@{arn}:cluster/default'", true),
        ("cluster.nothing == @{nothing}", false),
        ("matches(cluster.nothing, '')", false),
    ] {
        assert_eq!(passes(&format!("CreateCluster {{}}\n  {expectation}")), is_met, "{expectation}");
    }
}

#[test]
fn values_are_inserted_as_text_or_json_and_objects_are_merged() {
    assert!(passes(
        r#"let odd = 'a"b\'c}'
let request = {"clusterName":"one","tags":[{"key":"k","value":"v"}],"text":"<@{odd}>",
    "whole":@{odd}}
assert request.whole == odd && request.text == '<@{odd}>' && odd == @{odd}
CreateCluster @{request} {"clusterName":"two","tags":null}
  cluster.clusterName == 'two' && !(cluster.tags)
assert series(`2`, 'a#') == ['a1', 'a2'] && distinct(split('a,b,a', ',')) == ['a', 'b'] && minus(`3`, `1`) == `2`
assert unbase64(base64(repeat(lower('A'), `2`))) == 'aa' && parse('[1]') == `[1]` && starts_with(sha256('a'), 'ca978112')"#
    ));
}

#[test]
fn repetitions_end_as_they_say() {
    let count = |number: u32| format!("ListClusters {{}}\n  length(clusterArns) == `{number}`");
    assert!(passes(&format!("times 3 CreateCluster {{\"clusterName\":\"c@{{i}}\"}}\n{}", count(4))));
    assert!(passes(&format!("use main\nuse main\nuntil {}", count(2))));
    assert!(!passes(&format!("until {}", count(2))));
    let elapsed = "assert minus(now, start) >= `30` && minus(now, start) < `33`";
    assert!(passes(&format!("let start = now\nthroughout 30s {}\n{elapsed}", count(1))));
    assert!(passes(&format!("let start = now\nwait 30s\n{elapsed}")));
    assert!(!passes("throughout 30s ListClusters {}\n  @{i} < `5`"));
}

#[test]
fn a_known_difference_must_still_exist() {
    for (assertion, has_problem) in [("`true`", true), ("`false`", false)] {
        let library = library(&format!("differs: It does.\nassert {assertion}")).unwrap();
        assert_eq!(judge(&library, &library.cases[0], &mut Simulated::new()).is_some(), has_problem);
    }
}

#[test]
fn a_malformed_case_is_refused() {
    for steps in
        ["", "  a == b", "ListClusters {", "wait long", "needs more\nListClusters {}", "listClusters {}", "let a"]
    {
        assert!(library(steps).is_err(), "{steps}");
    }
}
