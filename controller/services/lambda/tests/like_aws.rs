//! What AWS does differently from the releases: passing states, retired runtimes and the words of errors.

use drydock_kit::Origin::Aws;
use drydock_kit::{Query, refused};
use drydock_lambda::proto::lambda::{LastUpdateStatus, State};
use drydock_lambda::{Target, transitions, wording};
use drydock_state::Command;
use serde_json::json;

use crate::Site;

fn query(site: &Site) -> Query<'_> {
    Query::at(&site.0.state, &site.0.scope, site.0.now)
}

fn strict_site() -> Site {
    let mut site = Site::new();
    let mut settings = *site.0.state.settings();
    settings.like_aws = true;
    site.0.apply(Command::PutSettings(settings));
    site
}

#[test]
fn a_function_is_pending_for_a_moment_only_like_aws() {
    assert_eq!(Site::new().create(json!({ "FunctionName": "g" })).unwrap().state(), State::Active);
    let mut site = strict_site();
    assert_eq!(site.create(json!({ "FunctionName": "g" })).unwrap().state(), State::Pending);
    assert!(transitions::check(&query(&site), "Invoke", "g").is_err());
    site.0.now += transitions::duration_ms(true);
    assert_eq!(site.ask("GetFunctionConfiguration", json!({ "FunctionName": "g" })).unwrap()["State"], "Active");
    assert!(transitions::check(&query(&site), "Invoke", "g").is_ok());
}

#[test]
fn an_update_blocks_updates_but_not_invocations() {
    let mut site = strict_site();
    assert_eq!(site.update(json!({ "Timeout": 5 })).unwrap().last_update_status(), LastUpdateStatus::InProgress);
    assert!(transitions::check(&query(&site), "UpdateFunctionCode", "f").is_err());
    assert!(transitions::check(&query(&site), "Invoke", "f").is_ok());
}

#[test]
fn a_permission_changes_the_revision_without_outdating_environments() {
    let mut site = strict_site();
    let target = Target::find(&site.0.state, &site.0.scope, "f", None, 0.0).unwrap();
    site.ask("AddPermission", json!({ "StatementId": "a", "Action": "lambda:InvokeFunction", "Principal": "*" }))
        .unwrap();
    assert!(target.is_current(&site.0.state, &site.0.scope));
    assert!(site.update(json!({ "RevisionId": target.configuration.revision_id })).is_err());
    let policy = site.ask("GetPolicy", json!({})).unwrap();
    site.update(json!({ "RevisionId": policy["RevisionId"] })).unwrap();
}

#[test]
fn a_retired_runtime_is_refused() {
    let mut site = Site::new();
    assert!(site.update(json!({ "Runtime": "python3.7" })).unwrap_err().contains("no longer supported"));
    site.update(json!({ "Runtime": "python3.13" })).unwrap();
}

#[test]
fn a_cluster_that_skips_delays_has_a_function_ready_at_once() {
    let mut site = strict_site();
    let settings = drydock_state::Settings { skips_delays: true, ..*site.0.state.settings() };
    site.0.apply(Command::PutSettings(settings));
    assert_eq!(site.create(json!({ "FunctionName": "g" })).unwrap().state(), State::Active);
}

#[test]
fn a_name_is_malformed_only_if_it_breaks_the_pattern_of_aws() {
    let site = Site::new();
    for (name, exception) in
        [("a.b", "ResourceNotFoundException"), ("a b", "ValidationException"), ("é", "ValidationException")]
    {
        let error = wording::reworded(
            &query(&site),
            "GetFunction",
            &json!({ "FunctionName": name }),
            refused(Aws, "ValidationException", ""),
        );
        assert_eq!(error.name.as_str(), exception);
        assert!(error.message.contains(name), "{error}");
    }
}
