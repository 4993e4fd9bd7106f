//! How a reader follows the pages of a list, and reports what it can't read.

use drydock_kit::stored::{describe_each, last_part};
use drydock_kit::{Origin, Query, Reader, State, Unreadable, refused};
use drydock_world::scope;
use serde_json::{Value, json};

fn with_reader<T>(respond: impl Fn(&Value) -> Result<Value, Unreadable>, read: impl FnOnce(&Reader<'_>) -> T) -> T {
    let state = State::default();
    let scope = scope();
    let respond = |_: &Query<'_>, _: &str, request: &Value| respond(request).map(|page| page.to_string().into_bytes());
    read(&Reader { query: &Query::new(&state, &scope), respond: &respond })
}

fn numbers(reader: &Reader<'_>) -> Result<Vec<u32>, Unreadable> {
    reader.list("jobs:List", json!({}), "Items")
}

#[test]
fn a_list_ends_at_a_missing_empty_or_repeated_token() {
    for (output, input) in [("NextToken", "NextToken"), ("NextMarker", "Marker"), ("position", "position")] {
        for last in [Value::Null, json!(""), json!("third")] {
            let respond = |request: &Value| {
                Ok(match request[input].as_str() {
                    None => json!({ "Items": [1, 2], output: "second" }),
                    Some("second") => json!({ output: "third" }),
                    Some("third") => json!({ "Items": [3], output: last }),
                    Some(other) => panic!("the reader has asked for the page {other:?}"),
                })
            };
            assert_eq!(with_reader(respond, numbers).unwrap(), [1, 2, 3], "{output} {last}");
        }
    }
}

#[test]
fn a_failed_read_names_its_operation() {
    let malformed = with_reader(|_| Ok(json!({ "Items": ["one"] })), numbers).unwrap_err();
    assert!(malformed.to_string().starts_with("The response of jobs:List can't be read"), "{malformed}");
    assert!(!malformed.is("NoSuchJob"));

    let refusal = Unreadable::Refused("jobs:List".into(), refused(Origin::Aws, "NoSuchJob", "There is no job."));
    let error = with_reader(|_| Err(refusal.clone()), numbers).unwrap_err();
    assert!(error.is("NoSuchJob") && !error.is("NoSuchQueue"));
    assert!(error.to_string().starts_with("jobs:List was refused"), "{error}");
}

#[test]
fn each_item_of_a_list_is_described() {
    let page = json!({ "Items": ["arn:aws:sns:::alerts", "https://host/1/jobs"] });
    let describe = |reader: &Reader<'_>| describe_each(reader, "jobs:List", "Items", |id| Ok(last_part(id)));
    assert_eq!(with_reader(|_| Ok(page.clone()), describe).unwrap(), [json!("alerts"), json!("jobs")]);
}
