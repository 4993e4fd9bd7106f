//! The parameter store and the secrets store as state: versions, staging labels, what goes and what is refused. Short fixtures:
//! a command a line, and what the stores hold afterwards. The values are sealed elsewhere; here they are just bytes.
#![allow(clippy::unwrap_used, clippy::panic, clippy::needless_pass_by_value, reason = "tests read better so")]

use drydock_model::error::{AwsError, ExceptionName, Origin};
use drydock_proto::{secretsmanager as sm, ssm};
use drydock_state::command::{NewSecretValue, ParameterChange, PutParameter, SCHEMA, SecretChange};
use drydock_state::query::Query;
use drydock_state::row::Sealed;
use drydock_state::{Command, Key, Outcome, PARAMETER_VERSIONS_MAX, SECRET_VERSIONS_MAX, State};
use drydock_world::{World, scope};
use expect_test::{Expect, expect};
use proptest::prelude::*;

const DAY: u64 = 24 * 60 * 60 * 1_000;

fn text(text: &str) -> Option<String> {
    Some(text.to_owned())
}

fn sealed(value: &str) -> Sealed {
    Sealed::new([vec![b'#'; Sealed::OVERHEAD], value.as_bytes().to_vec()].concat())
}

fn opened(value: &Sealed) -> String {
    String::from_utf8_lossy(&value.as_bytes()[Sealed::OVERHEAD..]).into_owned()
}

fn new(id: &str, value: &str) -> NewSecretValue {
    NewSecretValue { version_id: id.to_owned(), binary: false, value: sealed(value) }
}

/// `create db v1=one`, `put db v2=two blue`, `move db AWSCURRENT v1 v2`, `delete db 7`, `force db`, `restore db`.
fn secret(line: &str) -> Command {
    let words: Vec<&str> = line.split(' ').collect();
    let value = |word: &str| word.split_once('=').map(|(id, value)| new(id, value));
    Command::Secret(match words.as_slice() {
        ["create", name, rest @ ..] => {
            let request = sm::CreateSecretRequest { name: text(name), ..Default::default() };
            SecretChange::Create(Box::new(request), rest.first().and_then(|word| value(word)))
        }
        ["put", name, word, stages @ ..] => {
            let version_stages = stages.iter().map(ToString::to_string).collect();
            let request = sm::PutSecretValueRequest { secret_id: text(name), version_stages, ..Default::default() };
            SecretChange::Put(request, value(word).unwrap())
        }
        ["move", name, stage, from, to] => SecretChange::Stage(sm::UpdateSecretVersionStageRequest {
            secret_id: text(name),
            version_stage: text(stage),
            remove_from_version_id: text(from).filter(|from| from != "-"),
            move_to_version_id: text(to).filter(|to| to != "-"),
        }),
        ["delete", name, days] => SecretChange::Delete(sm::DeleteSecretRequest {
            secret_id: text(name),
            recovery_window_in_days: days.parse().ok(),
            force_delete_without_recovery: None,
        }),
        ["force", name] => SecretChange::Delete(sm::DeleteSecretRequest {
            secret_id: text(name),
            recovery_window_in_days: None,
            force_delete_without_recovery: Some(true),
        }),
        ["restore", name] => SecretChange::Restore(sm::RestoreSecretRequest { secret_id: text(name) }),
        _ => panic!("{line}"),
    })
}

/// The versions of a secret: `v1=one AWSCURRENT`.
fn versions(state: &State, name: &str) -> String {
    let Some(row) = state.secret(&scope(), name) else { return "gone\n".to_owned() };
    let line = |version: &std::sync::Arc<drydock_state::row::SecretVersionRow>| {
        format!("{}={} {}\n", version.key.1, opened(&version.value), version.stages.join(" "))
    };
    state.secret_versions(&row.key).map(line).collect()
}

fn secrets(lines: &[&str], expected: Expect) {
    let mut world = World::default();
    let mut out = String::new();
    for line in lines {
        world.now += 1;
        if let Outcome::Refused(error) = world.apply(secret(line)) {
            out += &format!("{line}: {error}\n");
        }
    }
    // Its last six characters are drawn.
    let arn = world.state.secret(&scope(), "db").and_then(|row| row.document.arn.clone()).unwrap_or_default();
    let out = if arn.is_empty() { out } else { out.replace(&arn, "ARN") };
    expected.assert_eq(&(out + &versions(&world.state, "db")));
}

#[test]
fn labels_move_from_version_to_version() {
    secrets(&["create db"], expect![[""]]);
    secrets(
        &["create db v1=one", "put db v2=two", "put db v3=three blue"],
        expect![[r#"
        v1=one AWSPREVIOUS
        v2=two AWSCURRENT
        v3=three blue
    "#]],
    );
    secrets(
        &["create db v1=one", "put db v2=two", "put db v3=three"],
        expect![[r#"
        v1=one 
        v2=two AWSPREVIOUS
        v3=three AWSCURRENT
    "#]],
    );
    secrets(
        &["create db v1=one", "put db v2=two", "move db AWSCURRENT v2 v1"],
        expect![[r#"
        v1=one AWSCURRENT
        v2=two AWSPREVIOUS
    "#]],
    );
    secrets(
        &["create db v1=one", "put db v2=two blue", "move db blue v2 -"],
        expect![[r#"
        v1=one AWSCURRENT
        v2=two 
    "#]],
    );
}

#[test]
fn what_can_t_be_is_refused_and_changes_nothing() {
    secrets(
        &[
            "put db v1=one",
            "create db v1=one",
            "create db v1=one",
            "create db v1=other",
            "put db v1=one",
            "put db v1=other",
            "move db AWSCURRENT - v9",
            "move db AWSCURRENT v1 -",
            "move db blue v1 -",
            "delete db 7",
            "put db v2=two",
            "create db v2=two",
            "delete db 7",
        ],
        expect![[r#"
            put db v1=one: ResourceNotFoundException: Secrets Manager can't find the specified secret.
            create db v1=other: ResourceExistsException: The operation failed because the secret db already exists.
            put db v1=other: ResourceExistsException: You can't use ClientRequestToken v1 because that value is already in use for a version of secret ARN.
            move db AWSCURRENT - v9: InvalidParameterException: The parameter RemoveFromVersionId can't be empty. Staging label AWSCURRENT is currently attached to version v1, so you must explicitly reference that version in RemoveFromVersionId.
            move db AWSCURRENT v1 -: InvalidParameterException: You can't remove the staging label AWSCURRENT: move it to another version.
            move db blue v1 -: InvalidParameterException: The staging label blue isn't attached to version v1.
            put db v2=two: InvalidRequestException: You can't perform this operation on the secret because it was marked for deletion.
            create db v2=two: InvalidRequestException: You can't create this secret because a secret with this name is already scheduled for deletion.
            delete db 7: InvalidRequestException: You can't perform this operation on the secret because it was already scheduled for deletion.
            v1=one AWSCURRENT
        "#]],
    );
}

#[test]
fn a_deleted_secret_can_be_restored_until_its_time_is_over() {
    secrets(
        &["create db v1=one", "delete db 7", "restore db"],
        expect![[r#"
        v1=one AWSCURRENT
    "#]],
    );
    secrets(
        &["force db", "create db v1=one", "force db"],
        expect![[r#"
        gone
    "#]],
    );
    let mut world = World::default();
    world.apply(secret("create db v1=one"));
    world.apply(secret("delete db 7"));
    let key = Key::Secret(world.state.secret(&scope(), "db").unwrap().key.clone());
    assert_eq!(
        world.state.due(world.now + 7 * DAY).map(|(_, key)| key.clone()).collect::<Vec<_>>(),
        std::slice::from_ref(&key)
    );
    assert_eq!(world.apply(Command::Reap(vec![key.clone()])), Outcome::Reaped(0), "its time hasn't come");
    world.now += 7 * DAY;
    assert_eq!(world.apply(Command::Reap(vec![key])), Outcome::Reaped(1));
    assert_eq!(versions(&world.state, "db"), "gone\n");
}

#[test]
fn the_oldest_version_without_a_label_goes_once_it_is_a_day_old() {
    let fill = |schema: u32| {
        let mut world = World::default().at_schema(schema);
        world.apply(secret("create db v000=0"));
        for number in 1..SECRET_VERSIONS_MAX {
            world.now += 1;
            world.apply(secret(&format!("put db v{number:03}={number}")));
        }
        world
    };
    let mut world = fill(SCHEMA);
    let more = secret("put db v100=100");
    world.now += DAY - u64::try_from(SECRET_VERSIONS_MAX).unwrap();
    let refused = world.apply(more.clone()).refused().map(ToString::to_string).unwrap_or_default();
    assert!(refused.starts_with("LimitExceededException: A secret can have at most 100 versions"), "{refused}");
    world.now += 1;
    world.apply(more.clone());
    // The first release dropped it at once, and its entries do so still.
    let mut before = fill(3);
    before.apply(more);
    for world in [world, before] {
        let kept = versions(&world.state, "db");
        assert_eq!(kept.lines().count(), SECRET_VERSIONS_MAX);
        assert!(kept.starts_with("v001=1 \n"), "{kept}");
    }
}

fn put(name: &str, value: &str) -> Command {
    let request = ssm::PutParameterRequest {
        name: text(name),
        r#type: Some(ssm::ParameterType::SecureString.into()),
        overwrite: Some(true),
        ..Default::default()
    };
    Command::Parameter(ParameterChange::Put(Box::new(PutParameter { request, value: sealed(value) })))
}

fn history(state: &State, name: &str) -> Vec<(i64, String)> {
    let scope = scope();
    let request = ssm::GetParameterHistoryRequest { name: text(name), ..Default::default() };
    let open = |row: &drydock_state::row::ParameterRow, _| Ok(opened(&row.value));
    let answer = Query::new(state, &scope).get_parameter_history(&request, &open).unwrap();
    answer.parameters.into_iter().map(|one| (one.version(), one.value().to_owned())).collect()
}

#[test]
fn a_parameter_keeps_its_latest_versions() {
    let mut world = World::default();
    for number in 1..=PARAMETER_VERSIONS_MAX + 5 {
        world.apply(put("/a", &number.to_string()));
    }
    assert_eq!(history(&world.state, "/a").first().unwrap(), &(6, "6".to_owned()));
    let scope = scope();
    let query = Query::new(&world.state, &scope);
    let latest = i64::try_from(PARAMETER_VERSIONS_MAX + 5).unwrap();
    assert_eq!(i64::try_from(query.parameter_version("/a").unwrap().0.version).unwrap(), latest);
    query.parameter_version("/a:6").unwrap();
    assert!(query.parameter_version("/a:5").unwrap_err().to_string().starts_with("ParameterVersionNotFound"));
}

#[test]
fn data_types_are_kept_and_some_need_the_advanced_tier() {
    let typed = |data_type: &str, tier: Option<ssm::ParameterTier>| {
        let Command::Parameter(ParameterChange::Put(mut put)) = put("/a", "1") else { panic!() };
        (put.request.data_type, put.request.tier) = (text(data_type), tier.map(Into::into));
        Command::Parameter(ParameterChange::Put(put))
    };
    let (standard, advanced) = (Some(ssm::ParameterTier::Standard), ssm::ParameterTier::Advanced);
    for (schema, data_type, tier, expected) in [
        (SCHEMA, "", None, Ok("text")),
        (SCHEMA, "integer", None, Ok("integer")),
        (SCHEMA, "json", None, Err("The json data type is only supported for advanced parameters.")),
        (SCHEMA, "json", standard, Err("The json data type is only supported for advanced parameters.")),
        (SCHEMA, "json", Some(advanced), Ok("json")),
        (SCHEMA, "url", Some(ssm::ParameterTier::IntelligentTiering), Ok("url")),
        // The first release knows none of them.
        (3, "integer", None, Err("The following data type is not supported: integer")),
        (3, "text", None, Ok("text")),
    ] {
        let mut world = World::default().at_schema(schema);
        let outcome = world.apply(typed(data_type, tier));
        let document = world.state.parameter(&scope(), "/a").map(|row| row.document.clone());
        match expected {
            Ok(kept) => {
                let document = document.unwrap();
                assert_eq!(document.data_type(), kept);
                assert_eq!(document.tier() == advanced, ["json", "url"].contains(&kept), "{data_type}");
            }
            Err(part) => assert!(outcome.refused().unwrap().to_string().contains(part), "{data_type}: {outcome:?}"),
        }
    }
}

#[test]
fn tiers_have_bounds() {
    let mut world = World::default();
    let tiered = |tier: Option<ssm::ParameterTier>, bytes: usize| {
        let Command::Parameter(ParameterChange::Put(mut put)) = put("/a", &"x".repeat(bytes)) else { panic!() };
        put.request.tier = tier.map(Into::into);
        Command::Parameter(ParameterChange::Put(put))
    };
    use ssm::ParameterTier::{Advanced, IntelligentTiering, Standard};
    for (tier, bytes, expected) in [
        (None, 4_097, Err("Standard tier")),
        (Some(IntelligentTiering), 4_096, Ok(Standard)),
        (Some(IntelligentTiering), 4_097, Ok(Advanced)),
        (Some(Standard), 1, Err("can't downgrade")),
        (None, 8_192, Ok(Advanced)),
        (None, 8_193, Err("Advanced tier")),
    ] {
        match (world.apply(tiered(tier, bytes)), expected) {
            (Outcome::ParameterPut(result), Ok(tier)) => assert_eq!(result.tier(), tier),
            (Outcome::Refused(error), Err(part)) => assert!(error.message.contains(part), "{error}"),
            (outcome, expected) => panic!("{bytes}: {outcome:?}, not {expected:?}"),
        }
    }
}

proptest! {
    /// Whatever is asked for: each staging label is on one version at most, a secret with versions has a current one, the log
    /// replayed gives the same state, and so does a snapshot.
    #[test]
    fn labels_are_on_one_version_each(steps in proptest::collection::vec((0..4_u8, 0..6_u8, 0..6_u8, 0..3_usize), 1..40)) {
        let mut world = World::default();
        world.apply(secret("create db v0=0"));
        for (kind, one, other, stage) in steps {
            let stage = ["AWSCURRENT", "AWSPREVIOUS", "blue"][stage];
            world.now += 1;
            world.apply(match kind {
                0 => secret(&format!("put db v{one}={one}")),
                1 => secret(&format!("put db v{one}={one} {stage}")),
                2 => secret(&format!("move db {stage} v{one} v{other}")),
                _ => put(&format!("/p{one}"), "x"),
            });
            let row = world.state.secret(&scope(), "db").unwrap();
            for stage in ["AWSCURRENT", "AWSPREVIOUS", "blue"] {
                let holders = world.state.secret_versions(&row.key).filter(|version| version.has(stage)).count();
                prop_assert!(holders <= 1 && (stage != "AWSCURRENT" || holders == 1), "{stage}: {}", versions(&world.state, "db"));
            }
        }
        let chunks: Vec<Vec<u8>> = world.state.export().collect();
        prop_assert_eq!(State::import(&chunks).unwrap(), world.state);
    }
}

#[test]
fn a_new_value_drops_the_pending_label_only_of_a_finished_rotation() {
    for (between, is_pending) in [("restore db", true), ("move db AWSCURRENT v1 v2", false)] {
        let mut world = World::default();
        for line in ["create db v1=one", "put db v2=two AWSPENDING", between, "put db v3=three"] {
            assert!(world.apply(secret(line)).refused().is_none(), "{line}");
        }
        assert_eq!(versions(&world.state, "db").contains("AWSPENDING"), is_pending);
    }
}

#[test]
fn a_search_of_all_fields_matches_words_in_any_case() {
    let mut world = World::default();
    world.apply(secret("create prod/Orders-db"));
    for (key, value, count) in [
        (sm::FilterNameStringType::All, "db order", 1),
        (sm::FilterNameStringType::All, "!orders", 0),
        (sm::FilterNameStringType::All, "rders", 0),
        (sm::FilterNameStringType::Name, "Orders", 0),
    ] {
        let filters = vec![sm::Filter { key: Some(key.into()), values: vec![value.to_owned()] }];
        let found =
            Query::new(&world.state, &scope()).list_secrets(&sm::ListSecretsRequest { filters, ..Default::default() });
        assert_eq!(found.unwrap().secret_list.len(), count, "{value}");
    }
}

/// Reads a batch as a caller who may not read `app/closed`. Returns a line for each value and each error, and the next token.
fn batch(state: &State, request: &sm::BatchGetSecretValueRequest) -> Result<(Vec<String>, Option<String>), AwsError> {
    let authorize = |id: &str| match id.contains("app/closed") {
        true => Err(AwsError::new(Origin::Aws, ExceptionName::Own("AccessDeniedException"), "No.")),
        false => Ok(()),
    };
    let response = Query::new(state, &scope())
        .batch_get_secret_value(request, &authorize, &|_, row| Ok(opened(&row.value).into_bytes()))?;
    let values = response.secret_values.iter().map(|one| format!("{}={}", one.name(), one.secret_string()));
    let errors = response.errors.iter().map(|one| one.error_code().to_owned());
    Ok((values.chain(errors).collect(), response.next_token.clone()))
}

#[test]
fn a_batch_has_a_value_or_an_error_for_each_secret() {
    let mut world = World::default();
    let lines = [
        "create app/a v1=one",
        "create app/closed v1=x",
        "create app/b v1=two",
        "create app/old v1=x",
        "create db v1=x",
    ];
    for line in lines.into_iter().chain(["delete app/old 7"]) {
        world.now += 1;
        world.apply(secret(line));
    }
    let secret_id_list = ["app/a", "app/closed", "app/old", "missing"].map(str::to_owned).to_vec();
    let by_ids = sm::BatchGetSecretValueRequest { secret_id_list, ..Default::default() };
    let expected = ["app/a=one", "AccessDeniedException", "InvalidRequestException", "ResourceNotFoundException"];
    assert_eq!(batch(&world.state, &by_ids).unwrap().0, expected);

    let filters =
        vec![sm::Filter { key: Some(sm::FilterNameStringType::Name.into()), values: vec!["app/".to_owned()] }];
    let filtered = sm::BatchGetSecretValueRequest { filters, max_results: Some(2), ..Default::default() };
    let (first, next_token) = batch(&world.state, &filtered).unwrap();
    assert_eq!(first, ["app/b=two", "AccessDeniedException"]);
    let second = batch(&world.state, &sm::BatchGetSecretValueRequest { next_token, ..filtered.clone() });
    assert_eq!(second.unwrap(), (vec!["app/a=one".to_owned()], None));

    for wrong in [
        sm::BatchGetSecretValueRequest::default(),
        sm::BatchGetSecretValueRequest { filters: filtered.filters.clone(), ..by_ids.clone() },
        sm::BatchGetSecretValueRequest { max_results: Some(2), ..by_ids },
        sm::BatchGetSecretValueRequest { max_results: Some(21), ..filtered },
    ] {
        batch(&world.state, &wrong).unwrap_err();
    }
}
