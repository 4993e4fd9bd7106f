//! A report as JUnit XML, as GitLab, Jenkins and others read it. Pure.

use std::time::Duration;

use drydock_explain::findings::is_unprintable;

/// One `testcase`.
#[derive(Debug, Default)]
pub struct Case {
    /// The group under which viewers list the case.
    pub class: String,
    /// Its name within that group.
    pub name: String,
    /// Its elapsed time.
    pub took: Duration,
    /// A file and a line.
    pub place: Option<(String, u32)>,
    /// `failure`, `error`, `skipped` or `system-out`. Empty if the case has passed without a text.
    pub element: &'static str,
    /// The element's content. A failure's first line is also its message.
    pub text: String,
}

/// A document with one suite.
pub fn suite(name: &str, cases: &[Case], took: Duration) -> String {
    let count = |element: &str| cases.iter().filter(|case| case.element == element).count();
    let counts = format!(
        "tests=\"{}\" failures=\"{}\" errors=\"{}\" skipped=\"{}\" time=\"{:.3}\"",
        cases.len(),
        count("failure"),
        count("error"),
        count("skipped"),
        took.as_secs_f64()
    );
    let cases: String = cases.iter().map(render).collect();
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites {counts}>\n  <testsuite name=\"{name}\" {counts}>\n{cases}  \
         </testsuite>\n</testsuites>\n"
    )
}

fn render(case: &Case) -> String {
    let text = escaped(&case.text);
    let inside = match (case.element, text.lines().next()) {
        ("", _) => String::new(),
        (element, None) => format!("<{element}/>"),
        ("system-out", _) => format!("<system-out>{text}</system-out>"),
        (element, Some(first)) => format!("<{element} message=\"{first}\">{text}</{element}>"),
    };
    let place: String =
        case.place.iter().map(|(file, line)| format!(" file=\"{}\" line=\"{line}\"", escaped(file))).collect();
    let (class, name, took) = (escaped(&case.class), escaped(&case.name), case.took.as_secs_f64());
    format!("    <testcase classname=\"{class}\" name=\"{name}\"{place} time=\"{took:.3}\">{inside}</testcase>\n")
}

/// A text for an element or an attribute. Characters that XML can't have, not even escaped, come in output of containers.
fn escaped(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\'' => out.push_str("&apos;"),
            '\n' | '\t' => out.push(letter),
            '\u{fffe}' | '\u{ffff}' => out.push(char::REPLACEMENT_CHARACTER),
            letter if is_unprintable(letter) => out.push(char::REPLACEMENT_CHARACTER),
            letter => out.push(letter),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::escaped;

    #[test]
    fn nothing_that_users_write_ends_an_element() {
        assert_eq!(escaped("a<b> & \"c\" 'd'\n"), "a&lt;b&gt; &amp; &quot;c&quot; &apos;d&apos;\n");
        assert_eq!(escaped("a\u{202e}b"), "a\u{fffd}b");
        assert_eq!(escaped("\u{1b}[31mred\0 ]]>"), "\u{fffd}[31mred\u{fffd} ]]&gt;");
    }
}
