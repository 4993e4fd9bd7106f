//! Writes an edited template as JSON whose keys and items stay on their lines, so errors and findings still point into the user's file.
//! Pure.

use drydock_client::load::tree::Node;
use drydock_cloudformation::to_tree;
use serde_json::Value;

/// `root` in the layout of `original`, which must be a template that Drydock has read. New parts follow the old ones.
#[must_use]
pub(crate) fn rewritten(original: &str, root: &Value) -> String {
    let mut writer = Writer { text: String::new(), line: 1 };
    writer.write(root, to_tree(original).as_ref());
    // The final white space tells whether snippets were inserted, and the lines therefore mean nothing.
    writer.text + &original[original.trim_end().len()..]
}

struct Writer {
    text: String,
    line: u32,
}

impl Writer {
    fn write(&mut self, value: &Value, original: Option<&Node>) {
        let place_of = |name: &str| original?.part(name);
        let (parts, brackets): (Vec<_>, _) = match value {
            Value::Array(items) => {
                let items = items.iter().enumerate();
                (items.map(|(index, item)| (None, item, place_of(&index.to_string()))).collect(), ['[', ']'])
            }
            Value::Object(fields) => {
                let mut fields: Vec<_> =
                    fields.iter().map(|(name, field)| (Some(name.as_str()), field, place_of(name))).collect();
                fields.sort_by_key(|(.., place)| place.map_or(u32::MAX, |(at, _)| at.line));
                (fields, ['{', '}'])
            }
            scalar => return self.text.push_str(&scalar.to_string()),
        };
        self.text.push(brackets[0]);
        for (position, (name, part, place)) in parts.into_iter().enumerate() {
            self.text.push_str(if position == 0 { "" } else { ", " });
            while place.is_some_and(|(at, _)| self.line < at.line) {
                self.text.push('\n');
                self.line += 1;
            }
            if let Some(name) = name {
                self.text.push_str(&Value::from(name).to_string());
                self.text.push_str(": ");
            }
            self.write(part, place.map(|(_, node)| node));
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
