//! Writes an edited template as JSON whose keys and items stay on their lines, so errors and findings still point into the user's file.
//! Pure.

use std::collections::BTreeMap;

use serde_json::Value;
use serde_saphyr::granit_parser::{Event, Parser};

/// The lines of a value and of its parts, by their keys or indices.
#[derive(Default)]
struct Lines {
    line: usize,
    parts: BTreeMap<String, Lines>,
}

/// A list or a structure whose end hasn't been read yet.
struct Open {
    lines: Lines,
    is_list: bool,
    /// The key that awaits its value, with its line.
    key: Option<(String, usize)>,
}

/// `root` in the layout of `original`, which must be a template that Drydock has read. New parts follow the old ones.
#[must_use]
pub(crate) fn rewritten(original: &str, root: &Value) -> String {
    let mut writer = Writer { text: String::new(), line: 1 };
    writer.write(root, read_lines(original).as_ref());
    // The final white space tells whether snippets were inserted, and the lines therefore mean nothing.
    writer.text + &original[original.trim_end().len()..]
}

fn read_lines(text: &str) -> Option<Lines> {
    // JSON allows tabs and pairs of surrogates where YAML doesn't.
    let text = text.trim_start_matches('\u{feff}').replace('\t', " ").replace("\\ud", "\\u1").replace("\\uD", "\\u1");
    let mut open: Vec<Open> = Vec::new();
    for event in Parser::new_from_str(&text) {
        let (event, span) = event.ok()?;
        let lines = Lines { line: span.start.line(), parts: BTreeMap::new() };
        let finished = match (event, open.last_mut()) {
            (Event::Scalar { value: name, .. }, Some(Open { is_list: false, key: key @ None, .. })) => {
                *key = Some((name.into_owned(), lines.line));
                continue;
            }
            (event @ (Event::SequenceStart { .. } | Event::MappingStart { .. }), _) => {
                open.push(Open { lines, is_list: matches!(event, Event::SequenceStart { .. }), key: None });
                continue;
            }
            (Event::Scalar { .. }, _) => lines,
            (Event::SequenceEnd { .. } | Event::MappingEnd { .. }, _) => open.pop()?.lines,
            _ => continue,
        };
        let Some(parent) = open.last_mut() else { return Some(finished) };
        let (name, line) = parent.key.take().unwrap_or_else(|| (parent.lines.parts.len().to_string(), finished.line));
        parent.lines.parts.insert(name, Lines { line, ..finished });
    }
    None
}

struct Writer {
    text: String,
    line: usize,
}

impl Writer {
    fn write(&mut self, value: &Value, lines: Option<&Lines>) {
        let lines_of = |name: &str| lines?.parts.get(name);
        let (parts, brackets): (Vec<_>, _) = match value {
            Value::Array(items) => {
                let items = items.iter().enumerate();
                (items.map(|(index, item)| (None, item, lines_of(&index.to_string()))).collect(), ['[', ']'])
            }
            Value::Object(fields) => {
                let mut fields: Vec<_> =
                    fields.iter().map(|(name, field)| (Some(name.as_str()), field, lines_of(name))).collect();
                fields.sort_by_key(|(.., lines)| lines.map_or(usize::MAX, |lines| lines.line));
                (fields, ['{', '}'])
            }
            scalar => return self.text.push_str(&scalar.to_string()),
        };
        self.text.push(brackets[0]);
        for (position, (name, part, lines)) in parts.into_iter().enumerate() {
            self.text.push_str(if position == 0 { "" } else { ", " });
            while lines.is_some_and(|lines| self.line < lines.line) {
                self.text.push('\n');
                self.line += 1;
            }
            if let Some(name) = name {
                self.text.push_str(&Value::from(name).to_string());
                self.text.push_str(": ");
            }
            self.write(part, lines);
        }
        self.text.push(brackets[1]);
    }
}

#[cfg(test)]
mod tests {
    use drydock_cloudformation::Template;
    use serde_json::json;

    use super::rewritten;

    #[test]
    fn an_edit_moves_no_line() {
        let original = "# A comment\nResources:\n  Web:\n    Type: A::B::C\n    Properties:\n      Vpc: !ImportValue\n        \
                        Fn::Sub: x\n      Text: |\n        one\n        two\n      List:\n        - a\n\n        - {B: 1}\n  \
                        Api: {Type: A::B::C}\nOutputs: {}\n";
        let before = Template::parse(original).unwrap();
        let mut root = before.root.clone();
        root["Resources"]["Web"]["Properties"]["Vpc"] = "vpc-1".into();
        root["Mappings"] = json!({ "M": { "a": { "b": "c\nd" } } });
        let text = rewritten(original, &root);
        let after = Template::parse(&text).unwrap();
        assert_eq!(after.root, root);
        for path in
            ["Resources Web", "Resources Web Properties Text", "Resources Web Properties List 1", "Resources Api"]
        {
            let path: Vec<String> = path.split(' ').map(str::to_owned).collect();
            assert_eq!(after.line_of(&path), before.line_of(&path), "{path:?} in {text}");
        }
    }
}
