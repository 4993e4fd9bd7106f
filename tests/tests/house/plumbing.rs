//! Plumbing is a library's job. The hand-written places that remain keep a text as it was sent, or must read an old log as before.

use drydock_tests::workspace;

/// What to use, the signs of a hand-written version, and how many source files may have one.
const RULES: [(&str, &[&str], usize); 3] = [
    ("`url::Url` or `http::Uri`", &["split_once(\"://\")", "split(\"://\")"], 17),
    ("the crate `hex`", &["{byte:02x}", "u8::from_str_radix("], 8),
    ("`drydock_model::text_file`", &["matches('\\u{feff}')", "prefix('\\u{feff}')"], 5),
];

#[test]
fn no_further_file_has_its_own_plumbing() {
    let mut files = workspace::files(&[".rs"]).unwrap();
    files.retain(|file| {
        !file.path.starts_with("tests/") && file.path.contains("/src/") && !file.path.ends_with("tests.rs")
    });
    for (library, signs, files_max) in RULES {
        let has_sign = |text: &str| signs.iter().any(|sign| text.split("\nmod tests {").next().unwrap().contains(sign));
        let paths: Vec<&str> =
            files.iter().filter(|file| has_sign(&file.text)).map(|file| file.path.as_str()).collect();
        assert!(paths.len() <= files_max, "use {library}; at most {files_max} files may do without: {paths:#?}");
    }
}
