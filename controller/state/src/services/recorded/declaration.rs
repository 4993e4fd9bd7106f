//! How a service is declared of which Drydock only remembers resources: the words of the tables beside this file. Data alone.
//!
//! Texts in the tables are templates ([`super::template`]): `{Name}` is a member, and a few other words have a meaning there. What a
//! table says is what `apply` does: once it was released, it changes behind a schema of the log alone, or replicas would differ.
//! [`Operation::in_schema`] picks what an operation does in an entry of a given schema.

use drydock_model::error::AwsError;
use serde_json::Value;

use super::changes::Decided;
use super::records::Records;
use super::template::Members;
use crate::command::SCHEMA_STRICTER;

/// A service, with the kinds of its resources and what its operations do with them.
pub(crate) struct Service {
    /// As its folder in `proto/drydock` is called. In the state, for ever.
    pub(crate) name: &'static str,
    /// As people call it.
    pub(crate) title: &'static str,
    pub(crate) kinds: &'static [Kind],
    pub(crate) operations: &'static [Operation],
    pub(crate) tagging: Tagging,
    /// What requests and answers with pages call their size and the place where the next one begins.
    pub(crate) pages: Pages,
    /// Its exception for a request that lacks something.
    pub(crate) invalid: &'static str,
    /// Its exception for what is too much.
    pub(crate) limit: &'static str,
}

impl Service {
    /// A kind by its name; the first for a name that isn't in the table.
    pub(crate) fn kind(&self, name: &str) -> &'static Kind {
        self.kinds.iter().find(|kind| kind.name == name).unwrap_or(&self.kinds[0])
    }

    /// What the names of a kind begin with in the state.
    pub(crate) fn prefix(&self, kind: &Kind) -> String {
        format!("{}/{}/", self.name, kind.name)
    }
}

/// A kind of resources.
pub(crate) struct Kind {
    /// In people's words. In the state, for ever.
    pub(crate) name: &'static str,
    /// The members that tell one from another, each with all names that it has: in `Name|Rule` the first that is there counts.
    pub(crate) key: &'static [&'static str],
    /// What else a member of the key may be written as: an ARN, a URL, an alias.
    pub(crate) canonical: fn(&Records<'_>, &str) -> String,
    /// The member with an id that is made for it, and its template.
    pub(crate) id: Option<(&'static str, &'static str)>,
    /// What it has from its beginning on and keeps.
    pub(crate) made: &'static str,
    /// What it has where nothing else is given.
    pub(crate) defaults: &'static str,
    /// What each change sets.
    pub(crate) changed: &'static str,
    /// Members whose entries are changed one by one. An empty entry takes its default again.
    pub(crate) maps: &'static [&'static str],
    /// Sets what follows from other members, and refuses what can't be.
    pub(crate) completed: fn(&Records<'_>, &mut Members) -> Result<(), AwsError>,
    /// The member with its ARN; empty where it has none.
    pub(crate) arn: &'static str,
    /// The member in which its tags are shown; empty where they have an operation of their own.
    pub(crate) shown_tags: &'static str,
    /// What a new one must be given.
    pub(crate) needs: &'static [&'static str],
    /// Members that together are of one alone, beside the key.
    pub(crate) unique: &'static [&'static str],
    /// Exception and text where there is none.
    pub(crate) missing: Refusal,
    /// The same where there is one already.
    pub(crate) exists: Refusal,
    /// The kind that it belongs to: the one whose key is among its members must be there.
    pub(crate) of: Option<&'static str>,
    /// Why the other can't be deleted while this is there; where nothing is said, both go together.
    pub(crate) holds: Option<Refusal>,
    /// Whether something comes of it, so that it is more than remembered.
    pub(crate) acts: bool,
    /// For the documentation: what it seems to promise and doesn't do, or what it does where it acts.
    pub(crate) promises: &'static str,
}

/// An answer that is the resource itself.
pub(crate) const WHOLE: &str = r#""{*}""#;

/// AWS's exception, and its text.
pub(crate) type Refusal = (&'static str, &'static str);

impl Kind {
    /// What the others differ from.
    pub(crate) const PLAIN: Self = Self {
        name: "",
        key: &[],
        canonical: |_, name| name.to_owned(),
        id: None,
        made: "{}",
        defaults: "{}",
        changed: "{}",
        maps: &[],
        completed: |_, _| Ok(()),
        arn: "",
        shown_tags: "",
        needs: &[],
        unique: &[],
        missing: ("ResourceNotFoundException", "There is no such resource."),
        exists: ("ResourceAlreadyExistsException", "There is such a resource already."),
        of: None,
        holds: None,
        acts: false,
        promises: "",
    };

    /// Whether members name one at all.
    pub(crate) fn is_named(&self, members: &Members) -> bool {
        self.key.iter().flat_map(|names| names.split('|')).any(|name| members.contains_key(name))
    }

    /// What a member is where nothing is given.
    pub(crate) fn constant(&self, member: &str) -> Option<Value> {
        serde_json::from_str::<Members>(self.defaults).ok()?.remove(member)
    }
}

/// An operation.
#[derive(Clone, Copy)]
pub(crate) struct Operation {
    /// AWS's.
    pub(crate) name: &'static str,
    pub(crate) does: Does,
    /// With which kind; empty where the resource is found by its ARN.
    pub(crate) kind: &'static str,
    /// Its answer. In one that lists, the item of a list stands for every resource.
    pub(crate) answer: &'static str,
    /// Members that it sets.
    pub(crate) sets: &'static str,
    /// Members of its request that aren't kept: passwords never enter the log.
    pub(crate) forgets: &'static [&'static str],
    /// The member of its request that holds what is changed, where that isn't the request itself.
    pub(crate) within: &'static str,
    /// The member of its request that lists several, and what its items are where they are no structures.
    pub(crate) each: Option<(&'static str, &'static str)>,
    /// What narrows a list.
    pub(crate) by: &'static [By],
    /// The member of its request that names entries, and the member of the answer that has no others then.
    pub(crate) only: Option<(&'static str, &'static str)>,
    /// Refuses or normalizes the request before anything else sees it. Entries before [`SCHEMA_STRICTER`] skip this step.
    pub(crate) prepare: Prepare,
    /// What it does in entries before [`SCHEMA_STRICTER`]; `None` if the operation didn't exist then.
    formerly: Option<Does>,
}

/// Checks the members of a request, and may change them.
pub(crate) type Prepare = fn(&Records<'_>, &mut Members) -> Result<(), AwsError>;

const AS_GIVEN: Prepare = |_, _| Ok(());

/// What an operation does.
#[derive(Clone, Copy)]
pub(crate) enum Does {
    /// Makes one, which must not be there.
    Create,
    /// Makes one, or finds it as it is asked for.
    Ensure,
    /// Makes one, or puts it in the place of the one that is there.
    Put,
    /// Makes one, or changes what is given of the one that is there.
    Merge,
    /// Changes what is given.
    Change,
    /// Puts another in the place of the one that is there.
    Replace,
    /// Removes one, which must be there.
    Delete,
    /// Removes one, if it is there.
    Forget,
    /// Shows one.
    Get,
    /// Shows all, or some.
    List,
    Tag,
    Untag,
    ListTags,
    /// Answers by itself.
    Answer(fn(&Records<'_>, &Members) -> Answered),
    /// Says by itself what changes.
    Decide(fn(&Records<'_>, &Members) -> Result<Decided, AwsError>),
}

/// An answer, or AWS's exception.
pub(crate) type Answered = Result<Members, AwsError>;

impl Does {
    /// Whether it changes something.
    pub(crate) const fn is_write(self) -> bool {
        !matches!(self, Self::Get | Self::List | Self::ListTags | Self::Answer(_))
    }
}

/// What narrows a list: a member of the request, and one of the resources.
#[derive(Clone, Copy)]
pub(crate) enum By {
    /// It is that, or among these.
    Is(&'static str, &'static str),
    /// It begins so.
    Begins(&'static str, &'static str),
    /// The request names some, which must be there.
    Named(&'static str, &'static str),
    /// The request has a list `Filters` in which this name stands for the member.
    Filter(&'static str, &'static str),
    /// The request names what they belong to, which must be there.
    Owner,
}

impl Operation {
    /// One that does this with resources of a kind.
    pub(crate) const fn new(name: &'static str, does: Does, kind: &'static str, answer: &'static str) -> Self {
        Self {
            name,
            does,
            kind,
            answer,
            sets: "{}",
            forgets: &[],
            within: "",
            each: None,
            by: &[],
            only: None,
            prepare: AS_GIVEN,
            formerly: Some(does),
        }
    }

    /// Like [`Self::new`], for a write that entries before [`SCHEMA_STRICTER`] don't have.
    pub(crate) const fn added(name: &'static str, does: Does, kind: &'static str, answer: &'static str) -> Self {
        Self::new(name, does, kind, answer).formerly(None)
    }

    /// The operation as a log entry of this schema has it; `None` if that schema doesn't have the operation.
    pub(crate) fn in_schema(&self, schema: u32) -> Option<Self> {
        if schema >= SCHEMA_STRICTER {
            return Some(*self);
        }
        self.formerly.map(|does| Self { does, prepare: AS_GIVEN, ..*self })
    }

    pub(crate) const fn prepared(self, prepare: Prepare) -> Self {
        Self { prepare, ..self }
    }

    pub(crate) const fn formerly(self, formerly: Option<Does>) -> Self {
        Self { formerly, ..self }
    }

    pub(crate) const fn sets(self, sets: &'static str) -> Self {
        Self { sets, ..self }
    }

    pub(crate) const fn forgets(self, forgets: &'static [&'static str]) -> Self {
        Self { forgets, ..self }
    }

    pub(crate) const fn within(self, within: &'static str) -> Self {
        Self { within, ..self }
    }

    pub(crate) const fn each(self, member: &'static str, item: &'static str) -> Self {
        Self { each: Some((member, item)), ..self }
    }

    pub(crate) const fn by(self, by: &'static [By]) -> Self {
        Self { by, ..self }
    }

    pub(crate) const fn only(self, names: &'static str, member: &'static str) -> Self {
        Self { only: Some((names, member)), ..self }
    }
}

/// How a service has tags.
pub(crate) struct Tagging {
    /// The member that names a resource where tags are asked for.
    pub(crate) arn: &'static str,
    /// The members of a tag; `None` where tags are a map.
    pub(crate) pair: Option<(&'static str, &'static str)>,
    /// The member with the keys of those that go.
    pub(crate) keys: &'static str,
    /// Exception and text for an ARN that nothing has.
    pub(crate) missing: Refusal,
}

/// What a service calls the parts of its pages.
pub(crate) struct Pages {
    /// The member of a request with the most items that a page may have; empty where all pages are of one size.
    pub(crate) size: &'static str,
    /// The member of a request that says where a page begins.
    pub(crate) from: &'static str,
    /// The member of an answer that says where the next one begins.
    pub(crate) next: &'static str,
}
