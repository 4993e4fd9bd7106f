//! Paths of REST protocols: `/schedules/{Name}`, `/{Bucket}/{Key+}?acl`. A label is one part of a path, and a greedy one, with `+`, all
//! that is left for it. Behind a `?` are parameters that a request must have.

use std::cmp::Reverse;

use percent_encoding::percent_decode_str;

use crate::Malformed;

/// One path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Template<'a> {
    parts: Vec<Part<'a>>,
    query: Vec<&'a str>,
}

/// What is between two slashes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part<'a> {
    Text(&'a str),
    Label(&'a str),
    Greedy(&'a str),
}

impl<'a> Part<'a> {
    fn read(text: &'a str) -> Option<Self> {
        match text.strip_prefix('{').and_then(|text| text.strip_suffix('}')) {
            Some(label) => Some(label.strip_suffix('+').map_or(Self::Label(label), Self::Greedy)),
            None => (!text.contains(['{', '}'])).then_some(Self::Text(text)),
        }
    }

    const fn rank(self) -> u8 {
        match self {
            Self::Text(_) => 0,
            Self::Label(_) => 1,
            Self::Greedy(_) => 2,
        }
    }
}

impl<'a> Template<'a> {
    /// `None` where it isn't one.
    pub(crate) fn read(text: &'a str) -> Option<Self> {
        let (path, query) = text.split_once('?').unwrap_or((text, ""));
        let parts = split(path.strip_prefix('/')?).into_iter().map(Part::read).collect::<Option<Vec<_>>>()?;
        let greedy = parts.iter().filter(|part| matches!(part, Part::Greedy(_))).count();
        let query = query.split('&').filter(|parameter| !parameter.is_empty()).collect();
        (greedy <= 1).then_some(Self { parts, query })
    }

    /// The path with a text in place of each label.
    pub(crate) fn with_labels(&self, text_of: &dyn Fn(&str) -> Option<String>) -> Option<String> {
        let segment = |part: &Part<'_>| match *part {
            Part::Text(text) => Some(format!("/{text}")),
            Part::Label(label) | Part::Greedy(label) => Some(format!("/{}", text_of(label)?)),
        };
        self.parts.iter().map(segment).collect()
    }

    /// Lower for one that says more: where another one has ended, this one goes on.
    pub(crate) fn rank(&self) -> (Vec<u8>, Reverse<usize>) {
        let end = u8::MAX;
        (self.parts.iter().map(|part| part.rank()).chain([end]).collect(), Reverse(self.query.len()))
    }

    /// Whether it is that of a request.
    pub(crate) fn is_of(&self, path: &str, query: &str) -> bool {
        let has =
            |wanted: &&str| query.split('&').any(|given| given == *wanted || given.strip_suffix('=') == Some(wanted));
        self.fitted(path).is_some() && self.query.iter().all(has)
    }

    /// Whether it has a parameter of this name itself.
    pub(crate) fn names(&self, parameter: &str) -> bool {
        self.query.iter().any(|own| own.split('=').next() == Some(parameter))
    }

    /// Each part with what it is in a path.
    fn fitted<'p>(&self, path: &'p str) -> Option<Vec<(Part<'a>, &'p str)>> {
        let path = path.strip_prefix('/')?;
        let greedy = self.parts.iter().position(|part| matches!(part, Part::Greedy(_)));
        let Some(greedy) = greedy else {
            let given = split(path);
            let fits =
                given.len() == self.parts.len() && self.parts.iter().zip(&given).all(|(part, given)| part.takes(given));
            return fits.then(|| self.parts.iter().copied().zip(given).collect());
        };
        // What is before it and what is behind it, by one part each: the rest is the label's, with its slashes.
        let (mut rest, mut found) = (path, Vec::new());
        for part in self.parts.get(..greedy)? {
            let (first, after) = rest.split_once('/')?;
            found.push((*part, first));
            rest = after;
        }
        for part in self.parts.get(greedy + 1..)?.iter().rev() {
            let (before, last) = rest.rsplit_once('/')?;
            found.push((*part, last));
            rest = before;
        }
        found.push((*self.parts.get(greedy)?, rest));
        found.iter().all(|(part, given)| part.takes(given)).then_some(found)
    }

    /// What the labels are in a path, decoded.
    ///
    /// # Errors
    /// One isn't UTF-8.
    pub(crate) fn labels(&self, path: &str) -> Result<Vec<(&'a str, String)>, Malformed> {
        let labels = self.fitted(path).unwrap_or_default().into_iter().filter_map(|(part, given)| match part {
            Part::Text(_) => None,
            Part::Label(name) | Part::Greedy(name) => Some((name, given)),
        });
        let decoded = labels.map(|(name, given)| {
            let text = percent_decode_str(given).decode_utf8().map_err(|_| Malformed {
                exception: "SerializationException",
                message: format!("The {name} in the path isn't UTF-8."),
            })?;
            Ok((name, text.into_owned()))
        });
        decoded.collect()
    }
}

impl Part<'_> {
    fn takes(self, given: &str) -> bool {
        if let Self::Text(text) = self { text == given } else { !given.is_empty() }
    }
}

/// The parts of a path. A slash at its end says nothing.
fn split(path: &str) -> Vec<&str> {
    let path = path.strip_suffix('/').unwrap_or(path);
    if path.is_empty() { Vec::new() } else { path.split('/').collect() }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]

    use crate::Model;

    const TABLE: &str = "\
operation Root - - GET / 200
operation One - - GET /files/{Id} 200
operation All - - GET /files/all 200
operation Tags - - GET /files/{Id}/tags/ 200
operation Object - - GET /{Bucket}/{Key+} 200
operation Acl - - GET /{Bucket}/{Key+}?acl 200
operation Version - - GET /{Bucket}/{Key+}/version/{Id} 200";

    #[test]
    fn a_path_says_which_operation_is_asked_for() {
        let model = Model::read(TABLE).unwrap();
        for (path, query, operation) in [
            ("/", "", Some("Root")),
            ("/files/all", "", Some("All")),
            ("/files/some", "", Some("One")),
            ("/files/some/", "x=1", Some("One")),
            ("/files/some/tags", "", Some("Tags")),
            ("/files", "", None),
            ("/b/a/b/c/", "", Some("Object")),
            ("/b/a", "x&acl", Some("Acl")),
            ("/b/a", "acl=", Some("Acl")),
            ("/b/a/b/version/5", "", Some("Version")),
            ("/b//a", "", Some("Object")),
            ("", "", None),
            ("*", "", None),
        ] {
            assert_eq!(model.operation_at("GET", path, query), operation, "{path}?{query}");
        }
        assert_eq!(model.operation_at("PUT", "/files/all", ""), None);
    }

    #[test]
    fn labels_are_decoded_after_the_path_was_taken_apart() {
        let model = Model::read(TABLE).unwrap();
        let labels = |operation: &str, path: &str| model.http(operation).unwrap().path.labels(path);
        assert_eq!(labels("Tags", "/files/a%2Fb%20c/tags").unwrap(), [("Id", "a/b c".to_owned())]);
        let mut found = labels("Version", "/b/a%20/x/version/5").unwrap();
        found.sort();
        assert_eq!(found, [("Bucket", "b".to_owned()), ("Id", "5".to_owned()), ("Key", "a /x".to_owned())]);
        assert!(labels("One", "/files/%ff").unwrap_err().message.contains("The Id in the path"));
    }
}
