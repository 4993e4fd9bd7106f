//! Makes up values for required variables and parameters, where any well-formed value will do in a local cluster. No IO.

use drydock_words::defaults::{DEFAULT_ACCOUNT, DEFAULT_REGION};
use serde_json::Value;

use super::{has_word, words};

/// Words that say that a name is an image's, but not whose.
pub(super) const IMAGE_WORDS: [&str; 10] =
    ["image", "docker", "container", "ecr", "repo", "repository", "url", "uri", "name", "latest"];

/// A variable or a parameter without a default.
pub(super) struct Input {
    pub name: String,
    /// `None` if the user must choose.
    pub value: Option<Value>,
    /// Where the value is from, or else the input's description.
    pub comment: String,
}

impl Input {
    pub(super) fn guessed(name: &str, value: Option<String>, description: Option<&str>) -> Self {
        let comment = match (&value, description) {
            (Some(_), _) => "made up".to_owned(),
            (None, Some(description)) => format!("required: {description}"),
            (None, None) => "required".to_owned(),
        };
        Self { name: name.to_owned(), value: value.map(Value::String), comment }
    }
}

/// A value for a string with this name. Ids, ports and sizes must fit something else, so they get none.
pub(super) fn make_up(name: &str) -> Option<String> {
    let words = words(name);
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let has = |wanted: &[&str]| has_word(name, wanted);
    let is_about_image = has(&["image", "ecr", "docker"]);
    let value = match words[..] {
        _ if has(&["arn", "ami", "ssh", "public", "kms", "enable", "create", "use"]) => return None,
        [.., "tag" | "sha"] => "dev",
        [.., "version"] if is_about_image || has(&["app"]) => "dev",
        [.., "region"] | [.., "region", "name"] => DEFAULT_REGION,
        [.., "account"] | [.., "account", "id" | "number"] => DEFAULT_ACCOUNT,
        [.., "password" | "pass" | "secret" | "token"]
        | [.., "secret" | "access" | "api", "key"]
        | [.., "access", "key", "id"]
        | [.., "key", "base"] => "LocalOnlyNotASecret1",
        [.., "username" | "user"] | [.., "user" | "db" | "database", "name"] => "app",
        [.., "id" | "port" | "cpu" | "memory" | "count" | "path" | "mutability"] => return None,
        _ if is_about_image && has(&["image", "repo", "repository", "url", "uri"]) => {
            // Each image gets its own name, which can then be matched with a folder.
            let subject: Vec<&str> = words.iter().copied().filter(|word| !IMAGE_WORDS.contains(word)).collect();
            return Some(if subject.is_empty() {
                "local-app".to_owned()
            } else {
                format!("local-{}", subject.join("-"))
            });
        }
        [.., "env" | "environment" | "stage"] | [.., "env" | "environment" | "stage", "name"] => "dev",
        ["name" | "app" | "application" | "project" | "prefix" | "namespace"]
        | ["app" | "application" | "project" | "service" | "container", "name"]
        | ["name", "prefix"] => "app",
        [.., "profile"] if !has(&["instance"]) => "default",
        [.., "bucket"] | [.., "bucket", "name"] => return Some(words.join("-")),
        [.., "email"] => "dev@example.com",
        _ => return None,
    };
    Some(value.to_owned())
}
