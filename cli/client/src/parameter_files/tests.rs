//! Each form is read as its own tool reads it, or refused with its line and its cause.

use super::*;

/// Reads the first of the files. An error is without the folder.
fn read_files(files: &[(&str, &str)]) -> Result<Vec<(String, String)>, String> {
    let folder = tempfile::tempdir().unwrap();
    let project = folder.path().join("project");
    std::fs::create_dir_all(project.join("more")).unwrap();
    files.iter().for_each(|(name, text)| std::fs::write(project.join(name), text).unwrap());
    let read = read(&project.join(files[0].0)).map(Vec::from_iter);
    read.map_err(|error| error.to_string().replace(&format!("{}/", project.display()), ""))
}

fn pairs(all: &[(&str, &str)]) -> Result<Vec<(String, String)>, String> {
    Ok(all.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect())
}

fn sam(overrides: &str) -> String {
    format!(
        "version = 0.1\n# A comment\n[default.deploy.parameters]\nconfirm = true\nparameter_overrides = {overrides}\n"
    )
}

#[test]
fn every_form_gives_the_same_parameters_with_any_line_ends() {
    let list = r#"[{"ParameterKey": "A", "ParameterValue": "x y"}, {"ParameterKey": "B", "ParameterValue": "01,2"},
        {"ParameterKey": "C", "UsePreviousValue": true}]"#;
    let forms = [
        ("a.json", list),
        ("a.json", r#"["A=x y", "ParameterKey=B,ParameterValue=01,2"]"#),
        ("a.json", r#"{"A": "x y", "B": ["01", 2]}"#),
        ("a.json", r#"{"Parameters": {"A": "x y", "B": "01,2"}, "Tags": {"C": "d"}}"#),
        ("a.yaml", "# One\n- { ParameterKey: A, ParameterValue: x y }\n- { ParameterKey: B, ParameterValue: [01, 2] }"),
        ("a.yaml", "- A=\"x y\" # one\n- B=01,2"),
        ("a.env", "# A comment\nA=\"x y\" # one\n\nexport B=01,2\t# two\n"),
        ("a.properties", "A = x y\nParameterKey=B,ParameterValue=01,2"),
        ("a.toml", "A = 'x y'\nB = ['01', 2]"),
        ("samconfig.toml", &sam(r#""A=\"x\u0020y\" B=01,2""#)),
        ("samconfig.toml", &sam("\"\"\"\nA=x\\\\ y \\\n  B=01,2\n\"\"\"")),
        ("samconfig.toml", &sam("{ A = 'x y', B = ['01', 2] }")),
        (
            "samconfig.toml",
            &sam("[\n 'A=\"x y\"', # one\n \"B=01,2\",\n]\n[prod.deploy.parameters]\nparameter_overrides = 1"),
        ),
        ("samconfig.yaml", "default: { global: { parameters: { parameter_overrides: [A: x y, 'B=01,2'] } } }"),
    ];
    for (name, text) in forms {
        for end in ["\n", "\r\n", "\r"] {
            let found = read_files(&[(name, &text.replace('\n', end))]);
            assert_eq!(found, pairs(&[("A", "x y"), ("B", "01,2")]), "{text} with {end:?}");
        }
    }
}

#[test]
fn the_error_of_malformed_json_is_shown_without_the_value() {
    let error = secrets::shown(&read_files(&[("p.json", r#"{"Pw": Zq7unquoted}"#)]).unwrap_err());
    assert!(error.contains("p.json:1:8: malformed JSON") && !error.contains("Zq7"), "{error}");
}

#[test]
fn a_value_is_what_its_own_tool_makes_of_it() {
    for (name, text, value) in [
        ("a.env", "A=Basic YQ==", "Basic YQ=="),
        ("a.yaml", "A:\nTags:", ""),
        ("a.env", "A=#fff", "#fff"),
        ("a.env", "A= # nothing", ""),
        ("a.env", "A='b # $c\\n'", "b # $c\\n"),
        ("a.env", "A=\"{\\\"b\\\":\n1}\"", "{\"b\":\n1}"),
        ("a.env", "A=1\nA=https://b/?c=d#e", "https://b/?c=d#e"),
        ("a.json", r#"["A= \"b\" # c"]"#, " \"b\" # c"),
        ("samconfig.toml", &sam(r"'A=\d+'"), r"\d+"),
        ("samconfig.toml", &sam("['A=b c']"), "b"),
        ("samconfig.toml", &sam("{ A = true }"), "True"),
    ] {
        assert_eq!(read_files(&[(name, text)]), pairs(&[("A", value)]), "{text}");
    }
    assert_eq!(read_files(&[("a.json", "[]")]), pairs(&[]));
}

#[test]
fn sam_includes_files_of_the_repository() {
    let config = sam("['A=1', 'file://more/a.yaml', 'C=3']");
    let files =
        [("samconfig.toml", &*config), ("more/a.yaml", "$include: file://b.toml\nC: 0"), ("more/b.toml", "B = 2")];
    assert_eq!(read_files(&files), pairs(&[("A", "1"), ("B", "2"), ("C", "3")]));
    let cycle = read_files(&[files[0], ("more/a.yaml", "- file://a.yaml")]).unwrap_err();
    assert!(cycle.ends_with("or a file includes itself"), "{cycle}");
    let outside = read_files(&[("samconfig.toml", &sam("'file://../a.yaml'")), ("../a.yaml", "A: 1")]).unwrap_err();
    assert_eq!(outside, "samconfig.toml:5:1: file://../a.yaml: this is no file of the repository");
}

#[test]
fn a_mistake_is_named_without_the_values_around_it() {
    for (name, text, start) in [
        ("a.txt", "A=1\rhunter2", "a.txt:2:1: expected Key=Value"),
        ("a.txt", "hunter2", "a.txt:1:1: expected Key=Value"),
        ("a.txt", "A=1\n\u{200b}B=hunter2", "a.txt:2:1: there is a zero-width space"),
        ("a.toml", "A =\u{a0}'hunter2'", "a.toml:1:4: there is a no-break space"),
        ("a.txt", "A=\"hunter2\nB=1", "a.txt:1:1: A: the quote isn't closed"),
        ("a.txt", "A=hunter2 B=1", "a.txt:1:1: A: the line may have a second parameter"),
        ("a.txt", "A=hunter2 \\\nB=1", "a.txt:1:1: A: a line can't be continued"),
        ("a.json", "", "a.json: the file is empty"),
        ("a.env", " \n# A=hunter2\n", "a.env: the file is empty"),
        ("a.yaml", "---\n", "a.yaml: the file is empty"),
        ("samconfig.toml", "", "samconfig.toml: the file is empty"),
        ("a.json", "[\n{\"ParameterKey\": \"A\", \"Value\": \"hunter2\"}]", "a.json:2:1: ParameterValue is missing"),
        ("a.json", r#"[{"ParameterKey": "A", "UsePreviousValue": false}]"#, "a.json:1:2: ParameterValue is missing"),
        ("a.json", r#"[{"Key": "A", "Value": "hunter2"}]"#, "a.json:1:2: ParameterKey is missing"),
        ("a.yaml", "A: 1\nB: { C: hunter2 }", "a.yaml:2:4: expected a parameter's value, found an object"),
        ("samconfig.toml", "[default.deploy.parameters]\nregion = \"hunter2", "samconfig.toml:2:1: malformed TOML"),
        ("samconfig.toml", &sam("'''A=hunter2\nB=1'''"), "samconfig.toml:5:1: A: SAM takes the line's end"),
        ("samconfig.toml", "[prod.deploy.parameters]\na = 1", "samconfig.toml: only the environment default is read"),
    ] {
        let error = read_files(&[(name, text)]).unwrap_err();
        assert!(error.starts_with(start) && !error.contains("hunter2"), "{text}: {error}");
    }
}
