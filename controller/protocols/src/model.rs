//! What AWS's model says of a service's wire beyond the members of its shapes: the table that `proto/wire.py` makes.
//!
//! One line each: `service NAMESPACE`, `operation NAME REQUEST ANSWER`, `exception NAME CODE STATUS`, or a structure with its
//! members, `NAME MEMBER=TYPE …`. A member that has other names on the wire has them behind its own: `MEMBER:FORM:XML`. Types
//! are s (text), i, f, b, t (time), x (bytes), the name of a structure, `[ITEM]TYPE` (a list; a flattened one has no name for
//! its items) and `{KEY,VALUE}TYPE` (a map; `*` before the names where it is flattened). Services without generated types have
//! two more: `needs NAME MEMBER …` are the members that a structure can't be without, `words NAME MEMBER WORD …` is what a
//! member can be.
//!
//! Operations of REST protocols also have `METHOD PATH STATUS`, the path as a [`Template`]. What of their requests and answers isn't
//! in the body says where it is behind its type: `@path:NAME`, `@query:NAME`, `@header:NAME`, `@headers:PREFIX` (a map), `@status:`,
//! `@attribute:NAME` (of the XML element), and `@payload:NAME`, which is the body itself.

use std::collections::BTreeMap;

use crate::template::Template;

/// A service's table, whose text it borrows from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Model<'a> {
    /// Of XML answers; empty where the service has none.
    pub(crate) namespace: &'a str,
    operations: BTreeMap<&'a str, Operation<'a>>,
    exceptions: BTreeMap<&'a str, (&'a str, u16)>,
    structures: BTreeMap<&'a str, Vec<Member<'a>>>,
    needs: BTreeMap<&'a str, Vec<&'a str>>,
    /// Of the members of a structure.
    words: BTreeMap<&'a str, BTreeMap<&'a str, Vec<&'a str>>>,
}

/// That of a service that speaks JSON alone.
pub static NO_WIRE: Model<'static> = Model::EMPTY;

/// An operation, with the structures of its request and its answer.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Operation<'a> {
    request: Option<&'a str>,
    answer: Option<&'a str>,
    http: Option<Http<'a>>,
}

/// What an operation of a REST protocol is in HTTP.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Http<'a> {
    method: &'a str,
    pub(crate) path: Template<'a>,
    /// Of an answer.
    pub(crate) status: u16,
}

/// Where a member is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum MemberLocation<'a> {
    Body,
    /// It is the body, and this the name of its XML.
    Payload(&'a str),
    Path(&'a str),
    Query(&'a str),
    Header(&'a str),
    /// In all headers that begin so.
    Headers(&'a str),
    Status,
    /// Of the XML element that its structure is.
    Attribute(&'a str),
}

/// A member of a structure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Member<'a> {
    /// In the document.
    pub(crate) name: &'a str,
    /// In forms, and in requests of REST XML.
    pub(crate) form: &'a str,
    /// In answers, and in bodies of REST JSON.
    pub(crate) xml: &'a str,
    pub(crate) place: MemberLocation<'a>,
    pub(crate) of: Type<'a>,
}

/// What a value is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Type<'a> {
    Text,
    Integer,
    Float,
    Boolean,
    Time,
    Bytes,
    Structure(&'a str),
    /// `item`: what its items are called; `None` where it is flattened.
    List {
        item: Option<&'a str>,
        of: Box<Type<'a>>,
    },
    Map {
        is_flat: bool,
        key: &'a str,
        value: &'a str,
        of: Box<Type<'a>>,
    },
}

/// A line that isn't one of a table.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} isn't a line of a service's wire")]
pub struct BadTable(String);

impl<'a> Model<'a> {
    const EMPTY: Self = Self {
        namespace: "",
        operations: BTreeMap::new(),
        exceptions: BTreeMap::new(),
        structures: BTreeMap::new(),
        needs: BTreeMap::new(),
        words: BTreeMap::new(),
    };

    /// Reads a table.
    ///
    /// # Errors
    /// A line that isn't one, or a structure that has none.
    pub fn read(table: &'a str) -> Result<Self, BadTable> {
        let mut model = Self::EMPTY;
        for line in table.lines().filter(|line| !line.starts_with('#')) {
            model.add(line).ok_or_else(|| BadTable(line.to_owned()))?;
        }
        let ends = model.operations.values().flat_map(|operation| [operation.request, operation.answer]).flatten();
        let named = model.structures.values().flatten().filter_map(|member| member.of.structure());
        match ends.chain(named).find(|name| !model.structures.contains_key(name)) {
            Some(name) => Err(BadTable(name.to_owned())),
            None => Ok(model),
        }
    }

    fn add(&mut self, line: &'a str) -> Option<()> {
        let (first, rest) = line.split_once(' ').unwrap_or((line, ""));
        let words: Vec<&str> = rest.split_ascii_whitespace().collect();
        let given = |word: &'a str| Some(word).filter(|word| *word != "-");
        match (first, words.as_slice()) {
            ("service", [namespace]) => self.namespace = given(namespace).unwrap_or_default(),
            ("operation", [name, request, answer, http @ ..]) => {
                let http = match http {
                    [] => None,
                    [method, path, status] => {
                        Some(Http { method, path: Template::read(path)?, status: status.parse().ok()? })
                    }
                    _ => return None,
                };
                self.operations.insert(name, Operation { request: given(request), answer: given(answer), http });
            }
            ("exception", [name, code, status]) => {
                self.exceptions.insert(name, (code, status.parse().ok()?));
            }
            ("needs", [name, members @ ..]) => {
                self.needs.insert(name, members.to_vec());
            }
            ("words", [name, member, words @ ..]) => {
                self.words.entry(name).or_default().insert(member, words.to_vec());
            }
            (name, members) => {
                let members = members.iter().map(|member| Member::read(member)).collect::<Option<_>>()?;
                self.structures.insert(name, members);
            }
        }
        Some(())
    }

    /// The structure of an operation's request; `None` where it has no members.
    pub(crate) fn request(&self, operation: &str) -> Option<&'a str> {
        self.operations.get(operation)?.request
    }

    /// The same of its answer.
    pub(crate) fn answer(&self, operation: &str) -> Option<&'a str> {
        self.operations.get(operation)?.answer
    }

    /// What an operation is in HTTP; `None` where only its name says what is asked.
    pub(crate) fn http(&self, operation: &str) -> Option<&Http<'a>> {
        self.operations.get(operation)?.http.as_ref()
    }

    /// The HTTP method of an operation of a REST protocol.
    #[must_use]
    pub fn method_of(&self, operation: &str) -> Option<&'a str> {
        Some(self.http(operation)?.method)
    }

    /// The path of a request of a REST protocol. `segment` gives the text for a field, and the result is `None` if it gives none.
    #[must_use]
    pub fn path_of(&self, operation: &str, segment: &dyn Fn(&str) -> Option<String>) -> Option<String> {
        self.http(operation)?.path.with_labels(&|label| {
            let mut members = self.members(self.request(operation)?).iter();
            segment(members.find(|member| member.place == MemberLocation::Path(label))?.name)
        })
    }

    /// The operation that a method and a path ask for, in REST protocols. `path` and `query` are as they came. Where several do,
    /// the one that says most of the path by name.
    #[must_use]
    pub fn operation_at(&self, method: &str, path: &str, query: &str) -> Option<&'a str> {
        let of_rest = self.operations.iter().filter_map(|(name, operation)| Some((*name, operation.http.as_ref()?)));
        let asked = of_rest.filter(|(_, http)| http.method == method && http.path.is_of(path, query));
        asked.min_by_key(|(_, http)| http.path.rank()).map(|(name, _)| name)
    }

    pub(crate) fn members(&self, structure: &str) -> &[Member<'a>] {
        self.structures.get(structure).map_or(&[], Vec::as_slice)
    }

    /// The members that a structure can't be without.
    pub(crate) fn needs(&self, structure: &str) -> &[&'a str] {
        self.needs.get(structure).map_or(&[], Vec::as_slice)
    }

    /// What a member can be; empty where it can be anything.
    pub(crate) fn words(&self, structure: &str, member: &str) -> &[&'a str] {
        self.words.get(structure).and_then(|members| members.get(member)).map_or(&[], Vec::as_slice)
    }

    /// What query protocols call an exception, and its HTTP status.
    #[must_use]
    pub fn code(&self, exception: &str) -> Option<(&'a str, u16)> {
        self.exceptions.get(exception).copied()
    }
}

impl<'a> Member<'a> {
    fn read(text: &'a str) -> Option<Self> {
        let (names, of) = text.split_once('=')?;
        let mut names = names.split(':');
        let name = names.next()?;
        let mut other = || names.next().filter(|other| !other.is_empty()).unwrap_or(name);
        let (of, place) = of.split_once('@').map_or((of, None), |(of, place)| (of, Some(place)));
        let place = place.map_or(Some(MemberLocation::Body), MemberLocation::read)?;
        Some(Self { name, form: other(), xml: other(), place, of: Type::read(of)? })
    }
}

impl<'a> MemberLocation<'a> {
    fn read(text: &'a str) -> Option<Self> {
        let (place, name) = text.split_once(':')?;
        Some(match place {
            "payload" => Self::Payload(name),
            "path" => Self::Path(name),
            "query" => Self::Query(name),
            "header" => Self::Header(name),
            "headers" => Self::Headers(name),
            "status" => Self::Status,
            "attribute" => Self::Attribute(name),
            _ => return None,
        })
    }
}

impl<'a> Type<'a> {
    fn read(text: &'a str) -> Option<Self> {
        if let Some(list) = text.strip_prefix('[') {
            let (item, of) = list.split_once(']')?;
            let item = Some(item).filter(|item| !item.is_empty());
            return Some(Self::List { item, of: Box::new(Self::read(of)?) });
        }
        if let Some(map) = text.strip_prefix('{') {
            let (names, of) = map.split_once('}')?;
            let (key, value) = names.split_once(',')?;
            let is_flat = key.starts_with('*');
            let key = key.trim_start_matches('*');
            return Some(Self::Map { is_flat, key, value, of: Box::new(Self::read(of)?) });
        }
        Some(match text {
            "s" => Self::Text,
            "i" => Self::Integer,
            "f" => Self::Float,
            "b" => Self::Boolean,
            "t" => Self::Time,
            "x" => Self::Bytes,
            "" => return None,
            name => Self::Structure(name),
        })
    }

    /// Whether it is a structure, a list or a map.
    pub(crate) const fn has_parts(&self) -> bool {
        matches!(self, Self::Structure(_) | Self::List { .. } | Self::Map { .. })
    }

    /// The structure that it is made of.
    fn structure(&self) -> Option<&'a str> {
        match self {
            Self::Structure(name) => Some(name),
            Self::List { of, .. } | Self::Map { of, .. } => of.structure(),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Model;

    #[test]
    fn a_table_that_isn_t_whole_is_refused() {
        for (table, line) in [
            ("operation A B -", "B"),
            ("A B=[item]C", "C"),
            ("A B", "A B"),
            ("A B={key}s", "A B={key}s"),
            ("exception A B x", "exception A B x"),
            ("operation A - - GET", "operation A - - GET"),
            ("operation A - - GET /a{B} 200", "operation A - - GET /a{B} 200"),
            ("A B=s@nowhere:B", "A B=s@nowhere:B"),
        ] {
            assert_eq!(Model::read(table).unwrap_err().0, line);
        }
        assert!(Model::read("# A\nservice -\noperation A B -\nB C:D:E={*k,v}[item]B").is_ok());
    }
}
