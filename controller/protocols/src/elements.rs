//! XML as AWS's clients write it, as a tree of elements: names without their prefixes, texts with their references resolved. There
//! are no types of documents here, and with them no entities of their own that could grow or lead elsewhere.

use crate::Malformed;
use crate::limits::{XML_DEPTH_MAX, XML_ELEMENTS_MAX};

/// One element.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Element {
    pub(crate) name: String,
    /// With their names as they stand there.
    pub(crate) attributes: Vec<(String, String)>,
    /// All of it that isn't within a child.
    pub(crate) text: String,
    pub(crate) children: Vec<Element>,
}

pub(crate) fn malformed(message: impl Into<String>) -> Malformed {
    Malformed { exception: "MalformedXML", message: message.into() }
}

/// The one element that a document is.
///
/// # Errors
/// It isn't XML, isn't whole, or is beyond a limit.
pub(crate) fn read(document: &[u8]) -> Result<Element, Malformed> {
    let text = std::str::from_utf8(document).map_err(|_| malformed("The XML isn't UTF-8."))?;
    let mut reader = Reader { rest: text.strip_prefix('\u{feff}').unwrap_or(text) };
    // What is open, the outermost first; the document itself is around all.
    let (mut open, mut count) = (vec![Element::default()], 0);
    while !reader.rest.is_empty() {
        let Some(inner) = open.last_mut() else { return Err(malformed("An element is closed that isn't open.")) };
        match reader.next()? {
            Piece::Text(text) => inner.text.push_str(&text),
            Piece::Nothing => {}
            Piece::Start { element, is_empty: true } => inner.children.push(element),
            Piece::Start { element, is_empty: false } => open.push(element),
            Piece::End(name) => {
                let ended = open.pop().filter(|ended| ended.name == name && !open.is_empty());
                let ended = ended
                    .ok_or_else(|| malformed(format!("The element {} is closed, but isn't open.", shown(&name))))?;
                if let Some(around) = open.last_mut() {
                    around.children.push(ended);
                }
            }
        }
        count += 1;
        // A text is counted as an element is: it takes as much.
        if open.len() > XML_DEPTH_MAX + 1 || count > 2 * XML_ELEMENTS_MAX {
            return Err(malformed(format!(
                "The XML has more than {XML_ELEMENTS_MAX} elements, or more than {XML_DEPTH_MAX} levels of nesting."
            )));
        }
    }
    let (Some(document), true) = (open.pop(), open.is_empty()) else { return Err(malformed("The XML is incomplete.")) };
    let mut elements = document.children.into_iter();
    match (elements.next(), elements.next()) {
        (Some(root), None) if document.text.trim().is_empty() => Ok(root),
        _ => Err(malformed("The XML must have exactly one root element.")),
    }
}

/// No more than this of what a client sends.
fn shown(text: &str) -> String {
    text.chars().take(64).collect()
}

enum Piece {
    Text(String),
    Start {
        element: Element,
        is_empty: bool,
    },
    End(String),
    /// A comment, or an instruction.
    Nothing,
}

struct Reader<'a> {
    rest: &'a str,
}

impl<'a> Reader<'a> {
    /// What is before `end`, which is passed, too.
    fn until(&mut self, end: &str) -> Result<&'a str, Malformed> {
        let (before, after) = self.rest.split_once(end).ok_or_else(|| malformed("The XML is incomplete."))?;
        self.rest = after;
        Ok(before)
    }

    fn passes(&mut self, beginning: &str) -> bool {
        let after = self.rest.strip_prefix(beginning);
        self.rest = after.unwrap_or(self.rest);
        after.is_some()
    }

    fn next(&mut self) -> Result<Piece, Malformed> {
        if self.passes("<!--") {
            return self.until("-->").map(|_| Piece::Nothing);
        }
        if self.passes("<![CDATA[") {
            return self.until("]]>").map(|text| Piece::Text(text.to_owned()));
        }
        if self.passes("<?") {
            return self.until("?>").map(|_| Piece::Nothing);
        }
        if self.rest.starts_with("<!") {
            return Err(malformed("The XML has a document type, which AWS doesn't accept."));
        }
        if self.passes("</") {
            return self.until(">").map(|name| Piece::End(local(name.trim_end()).to_owned()));
        }
        if self.passes("<") {
            return self.start();
        }
        let end = self.rest.find('<').unwrap_or(self.rest.len());
        let (text, after) = self.rest.split_at(end);
        self.rest = after;
        resolved(text).map(Piece::Text)
    }

    /// The name and the attributes of an element.
    fn start(&mut self) -> Result<Piece, Malformed> {
        let end = self.rest.find(|letter: char| letter.is_ascii_whitespace() || matches!(letter, '/' | '>' | '<'));
        let (name, after) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        if name.is_empty() {
            return Err(malformed("An element has no name."));
        }
        self.rest = after;
        let mut element = Element { name: local(name).to_owned(), ..Element::default() };
        loop {
            self.rest = self.rest.trim_start();
            if self.passes("/>") {
                return Ok(Piece::Start { element, is_empty: true });
            }
            if self.passes(">") {
                return Ok(Piece::Start { element, is_empty: false });
            }
            let name = self.until("=")?.trim();
            self.rest = self.rest.trim_start();
            let quote = ["\"", "'"].into_iter().find(|quote| self.passes(quote));
            let value = self.until(quote.ok_or_else(|| malformed("An attribute's value isn't quoted."))?)?;
            if name.is_empty() || name.contains(['<', '>', '/']) || element.attributes.len() == XML_DEPTH_MAX {
                return Err(malformed("An element's attributes can't be read."));
            }
            element.attributes.push((name.to_owned(), resolved(value)?));
        }
    }
}

/// A name without its prefix.
fn local(name: &str) -> &str {
    name.rsplit_once(':').map_or(name, |(_, local)| local)
}

/// A text with what its references stand for. Ends of lines are one character, as XML has it.
fn resolved(text: &str) -> Result<String, Malformed> {
    let mut out = String::with_capacity(text.len());
    let mut parts = text.split('&');
    let plain =
        |text: &str| if text.contains('\r') { text.replace("\r\n", "\n").replace('\r', "\n") } else { text.to_owned() };
    out.push_str(&plain(parts.next().unwrap_or_default()));
    for part in parts {
        let (reference, after) =
            part.split_once(';').ok_or_else(|| malformed("An & in the XML isn't a valid entity."))?;
        let number = |digits: &str, radix| u32::from_str_radix(digits, radix).ok().and_then(char::from_u32);
        let letter = match reference {
            "amp" => Some('&'),
            "lt" => Some('<'),
            "gt" => Some('>'),
            "quot" => Some('"'),
            "apos" => Some('\''),
            _ => match reference.strip_prefix('#') {
                Some(digits) => {
                    digits.strip_prefix('x').map_or_else(|| number(digits, 10), |digits| number(digits, 16))
                }
                None => None,
            },
        };
        out.push(letter.ok_or_else(|| malformed(format!("&{}; in the XML isn't a valid entity.", shown(reference))))?);
        out.push_str(&plain(after));
    }
    Ok(out)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use super::read;

    #[test]
    fn elements_are_read() {
        let document = "\u{feff}<?xml version='1.0'?>\n<!-- > --><n:a xmlns:n=\"x\" n:b = 'c&quot;d'>\r\n<b/>t&#228;&#xe4;&amp;<![CDATA[<&>]]>\
                        <c >1</c ></n:a>\n";
        let root = read(document.as_bytes()).unwrap();
        assert_eq!((root.name.as_str(), root.text.as_str()), ("a", "\nt\u{e4}\u{e4}&<&>"));
        assert_eq!(root.attributes[1], ("n:b".to_owned(), "c\"d".to_owned()));
        let children: Vec<(&str, &str)> =
            root.children.iter().map(|child| (child.name.as_str(), child.text.as_str())).collect();
        assert_eq!(children, [("b", ""), ("c", "1")]);
    }

    #[test]
    fn what_is_no_xml_is_refused() {
        let deep = "<a>".repeat(40);
        let many = format!("<a>{}</a>", "<b/>".repeat(200_001));
        for (document, part) in [
            ("", "one root element"),
            ("<a/><b/>", "one root element"),
            ("a<b/>", "one root element"),
            ("<a>", "is incomplete"),
            ("<a", "is incomplete"),
            ("<a b=c/>", "isn't quoted"),
            ("<a b='c/>", "is incomplete"),
            ("</a>", "isn't open"),
            ("<a></b>", "b is closed"),
            ("<a></a></a>", "isn't open"),
            ("< a/>", "no name"),
            ("<a>&b;</a>", "&b;"),
            ("<a>&</a>", "isn't a valid entity"),
            ("<a>&#1114112;</a>", "isn't a valid entity"),
            ("<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>", "document type"),
            (&deep, "more than"),
            (&many, "more than"),
        ] {
            let refused = read(document.as_bytes()).unwrap_err();
            let shown: String = document.chars().take(60).collect();
            assert!(refused.exception == "MalformedXML" && refused.message.contains(part), "{shown}: {refused}");
        }
        assert!(read(&[b'<', 0xff]).is_err());
    }
}
