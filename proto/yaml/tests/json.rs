//! JSON as a tree with positions.

use drydock_yaml::json::{parse, parse_with_repeats};
use drydock_yaml::tree::{Node, Value};

#[test]
fn it_reads_what_serde_json_reads() {
    let texts = [
        r#"{"a": [1, -2, 3.5, 1e3, true, false, null, "x"], "b": {}, "c": []}"#,
        r#" "\" \\ \/ \b \f \n \r \t é 😀" "#,
        "\u{feff}{\"a\":\t1}\r\n",
        "123456789012345678901234567890",
    ];
    for text in texts {
        let expected: serde_json::Value = serde_json::from_str(text.trim_start_matches('\u{feff}')).unwrap();
        assert_eq!(parse(text).unwrap().value.to_json(), expected, "{text}");
    }
}

/// The other way round: what serde_json refuses is refused here.
#[test]
fn it_refuses_what_serde_json_refuses() {
    let texts = [
        "",
        " ",
        "{",
        "[1,]",
        "{\"a\":1,}",
        "{a:1}",
        "{'a':1}",
        "01",
        "1.",
        ".5",
        "+1",
        "-",
        "1e",
        "nul",
        "True",
        "\"a",
        "\"\t\"",
        "\"\\x\"",
        "\"\\u12\"",
        "\"\\ud800\"",
        "\"\\ud800\\u0041\"",
        "\"\\udc00\"",
        "1 2",
        "[1 2]",
        "{\"a\" 1}",
        "// c\n1",
        "1e999",
        "\"a\nb\"",
    ];
    for text in texts {
        assert!(serde_json::from_str::<serde_json::Value>(text).is_err(), "{text}");
        assert!(parse(text).is_err(), "{text}");
    }
}

#[test]
fn deep_nesting_ends_in_an_error_and_not_in_an_overflow() {
    assert!(parse(&"[".repeat(100_000)).unwrap_err().message.contains("nested more than 64 deep"));
    assert!(parse(&format!("{}{}", "[".repeat(60), "]".repeat(60))).is_ok());
}

#[test]
fn each_value_knows_its_place() {
    fn places<'a>(text: &'a str, node: &Node) -> Vec<(String, &'a str)> {
        let inner: Vec<&Node> = match &node.value {
            Value::List(items) => items.iter().collect(),
            Value::Object(members) => members.iter().map(|member| &member.node).collect(),
            _ => return vec![(node.at.to_string(), &text[node.at.bytes()])],
        };
        let own = (node.at.to_string(), &text[node.at.end - 1..node.at.end]);
        [own].into_iter().chain(inner.into_iter().flat_map(|node| places(text, node))).collect()
    }
    let expected = [("1:1", "}"), ("2:8", "]"), ("2:9", "1"), ("3:5", "\"é\""), ("3:10", "}"), ("3:16", "null")];
    for end in ["\n", "\r\n", "\r"] {
        let text = "\u{feff}{\n  \"a\": [1,\n    \"é\", {\"b\": null}]\n}".replace('\n', end);
        assert_eq!(places(&text, &parse(&text).unwrap()), expected.map(|(at, last)| (at.to_owned(), last)));
    }
}

#[test]
fn a_wrong_string_is_explained() {
    for (text, at, message) in [
        ("[\"é\n\"]", "1:2", "this string doesn't end on its line"),
        ("[\"é", "1:2", "this string doesn't end on its line"),
        ("[\"é\t\"]", "1:4", "expected an escape such as \\t for a control character, found '\\t'"),
        ("[\"C:\\é\"]", "1:6", "expected one of \" \\ / b f n r t u after a backslash, found 'é'"),
        ("[\"\\u12éé\"]", "1:2", "this string has a \\u without four hex digits, or an unpaired UTF-16 surrogate"),
        ("[\"\\udc00\"]", "1:2", "this string has a \\u without four hex digits, or an unpaired UTF-16 surrogate"),
    ] {
        let complaint = parse(text).unwrap_err();
        assert_eq!(complaint.at.unwrap().to_string(), at, "{text}");
        assert_eq!(complaint.message, format!("malformed JSON: {message}"));
    }
}

#[test]
fn a_path_leads_to_the_last_of_repeated_names_or_to_its_nearest_ancestor() {
    let text = "{\"\\ud83d\\ude00\": 1,\n\t\"😀\":\n[1,\n2]}";
    assert_eq!(parse(text).unwrap_err().message, "\"😀\" is given twice, first at line 1");
    let root = parse_with_repeats(text).unwrap();
    let lines = |path: &[&str]| Vec::from_iter(root.along(path).map(|(at, _)| at.line));
    assert_eq!([lines(&["😀", "1", "a"]), lines(&["😀", "2"]), lines(&["b"])], [vec![2, 4], vec![2], vec![]]);
}
