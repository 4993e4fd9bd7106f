//! Answers in XML, in the order of the model's members: those of AWS query, of EC2's dialect and of REST XML.

use aws_smithy_types::date_time::{DateTime, Format};
use serde_json::Value;

use crate::Unwritable;
use crate::model::{MemberLocation, Model, Type};

/// S3 writes a character that XML 1.0 can't hold as a reference, because a key with a blank in its place would name another object.
const S3_NAMESPACE: &str = "http://s3.amazonaws.com/doc/2006-03-01/";

/// An answer to an operation.
pub(crate) fn answer(
    model: &Model<'_>,
    operation: &str,
    document: &Value,
    id: &str,
    is_ec2: bool,
) -> Result<Vec<u8>, Unwritable> {
    let mut out = Writer { model, out: String::new() };
    let root = format!("{operation}Response");
    out.out.push_str(&format!("<{root} xmlns=\"{}\">", escaped(model.namespace)));
    let structure = model.answer(operation);
    if is_ec2 {
        out.text("requestId", id);
        out.members(structure.unwrap_or_default(), document)?;
    } else {
        if let Some(structure) = structure {
            out.element(&format!("{operation}Result"), |out| out.members(structure, document))?;
        }
        out.element("ResponseMetadata", |out| {
            out.text("RequestId", id);
            Ok(())
        })?;
    }
    out.out.push_str(&format!("</{root}>"));
    Ok(out.out.into_bytes())
}

/// The body of an answer of REST XML.
pub(crate) fn document(model: &Model<'_>, name: &str, of: &Type<'_>, value: &Value) -> Result<Vec<u8>, Unwritable> {
    let Type::Structure(structure) = of else { return Err(unlike(name)) };
    let mut out = Writer { model, out: "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n".to_owned() };
    let namespace =
        if model.namespace.is_empty() { String::new() } else { format!(" xmlns=\"{}\"", escaped(model.namespace)) };
    out.out.push_str(&format!("<{name}{namespace}{}>", out.attributes(structure, value)));
    out.members(structure, value)?;
    out.out.push_str(&format!("</{name}>"));
    Ok(out.out.into_bytes())
}

/// What a request is refused with.
pub(crate) fn refusal(model: &Model<'_>, code: &str, message: &str, status: u16, id: &str, is_ec2: bool) -> Vec<u8> {
    let (code, message, id) = (escaped(code), escaped(message), escaped(id));
    let text = if is_ec2 {
        format!(
            "<Response><Errors><Error><Code>{code}</Code><Message>{message}</Message></Error></Errors>\
             <RequestID>{id}</RequestID></Response>"
        )
    } else {
        let namespace = escaped(model.namespace);
        let to_blame = if status < 500 { "Sender" } else { "Receiver" };
        format!(
            "<ErrorResponse xmlns=\"{namespace}\"><Error><Type>{to_blame}</Type><Code>{code}</Code>\
             <Message>{message}</Message></Error><RequestId>{id}</RequestId></ErrorResponse>"
        )
    };
    text.into_bytes()
}

/// What S3 refuses a request with.
pub(crate) fn s3_refusal(code: &str, message: &str, elements: &[(String, String)], id: &str) -> Vec<u8> {
    let elements: Vec<String> =
        elements.iter().map(|(name, text)| format!("<{name}>{}</{name}>", escaped(text))).collect();
    let elements = elements.concat();
    let (code, message, id) = (escaped(code), escaped(message), escaped(id));
    let error =
        format!("<Error><Code>{code}</Code><Message>{message}</Message>{elements}<RequestId>{id}</RequestId></Error>");
    format!("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n{error}").into_bytes()
}

struct Writer<'a> {
    model: &'a Model<'a>,
    out: String,
}

impl Writer<'_> {
    fn element(
        &mut self,
        name: &str,
        within: impl FnOnce(&mut Self) -> Result<(), Unwritable>,
    ) -> Result<(), Unwritable> {
        self.out.push_str(&format!("<{name}>"));
        within(self)?;
        self.out.push_str(&format!("</{name}>"));
        Ok(())
    }

    fn text(&mut self, name: &str, text: &str) {
        let text = escaped_with(text, self.model.namespace == S3_NAMESPACE);
        self.out.push_str(&format!("<{name}>{text}</{name}>"));
    }

    /// Those of an element, with a blank before each.
    fn attributes(&self, structure: &str, document: &Value) -> String {
        let mut out = String::new();
        for member in self.model.members(structure) {
            if let (MemberLocation::Attribute(name), Some(Value::String(text))) =
                (member.place, document.get(member.name))
            {
                if name.starts_with("xsi:") {
                    out.push_str(" xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\"");
                }
                out.push_str(&format!(" {name}=\"{}\"", escaped(text)));
            }
        }
        out
    }

    fn members(&mut self, structure: &str, document: &Value) -> Result<(), Unwritable> {
        let model = self.model;
        // S3 describes a page before its entries, because streaming parsers need the bucket's name and the encoding first.
        let is_page = model.namespace == S3_NAMESPACE && structure.starts_with("List");
        let comes_last = |of: &Type<'_>| is_page && matches!(of, Type::List { .. });
        let in_body = model.members(structure).iter().filter(|member| member.place == MemberLocation::Body);
        let first = in_body.clone().filter(|member| !comes_last(&member.of));
        for member in first.chain(in_body.filter(|member| comes_last(&member.of))) {
            match document.get(member.name) {
                None | Some(Value::Null) => {}
                Some(value) => self.value(member.xml, &member.of, value)?,
            }
        }
        Ok(())
    }

    fn value(&mut self, name: &str, of: &Type<'_>, value: &Value) -> Result<(), Unwritable> {
        match (of, value) {
            (Type::Structure(structure), Value::Object(_)) => {
                self.out.push_str(&format!("<{name}{}>", self.attributes(structure, value)));
                self.members(structure, value)?;
                self.out.push_str(&format!("</{name}>"));
            }
            (Type::List { item: Some(item), of }, Value::Array(items)) => {
                self.element(name, |out| items.iter().try_for_each(|value| out.value(item, of, value)))?;
            }
            (Type::List { item: None, of }, Value::Array(items)) => {
                items.iter().try_for_each(|value| self.value(name, of, value))?;
            }
            (Type::Map { is_flat, key, value: under, of }, Value::Object(entries)) => {
                let entry = if *is_flat { name } else { "entry" };
                let write = |out: &mut Self| {
                    entries.iter().try_for_each(|(name, value)| {
                        out.element(entry, |out| {
                            out.text(key, name);
                            out.value(under, of, value)
                        })
                    })
                };
                if *is_flat { write(self)? } else { self.element(name, write)? }
            }
            (Type::Time, Value::Number(seconds)) => {
                let mut time = seconds.as_f64().and_then(iso).ok_or_else(|| unlike(name))?;
                // S3 always writes three decimals, and some of its clients parse nothing else.
                if self.model.namespace == S3_NAMESPACE {
                    let digits = time.trim_end_matches('Z');
                    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
                    time = format!("{whole}.{fraction:0<3}Z");
                }
                self.text(name, &time);
            }
            (of, Value::String(text)) if !of.has_parts() => self.text(name, text),
            (Type::Integer | Type::Float | Type::Boolean, Value::Number(_) | Value::Bool(_)) => {
                self.text(name, &value.to_string());
            }
            _ => return Err(unlike(name)),
        }
        Ok(())
    }
}

fn unlike(name: &str) -> Unwritable {
    Unwritable(format!("the response's {name} doesn't match AWS's model"))
}

/// To the millisecond, as documents have times.
fn iso(seconds: f64) -> Option<String> {
    #[allow(clippy::cast_possible_truncation, reason = "saturates, and isn't a time then")]
    let millis = (seconds * 1_000.0).round() as i64;
    DateTime::from_millis(millis).fmt(Format::DateTime).ok()
}

/// As XML's text. What XML 1.0 can't hold becomes a blank.
fn escaped(text: &str) -> String {
    escaped_with(text, false)
}

/// With `references`, such a character becomes a reference instead.
fn escaped_with(text: &str, references: bool) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '&' => out.push_str("&amp;"),
            '"' => out.push_str("&quot;"),
            // A reader would take it for the end of a line.
            '\r' => out.push_str("&#13;"),
            '\n' | '\t' => out.push(c),
            '\0'..='\u{1f}' | '\u{fffe}' | '\u{ffff}' if references => out.push_str(&format!("&#x{:x};", u32::from(c))),
            '\0'..='\u{1f}' | '\u{fffe}' | '\u{ffff}' => out.push(' '),
            c => out.push(c),
        }
    }
    out
}
