//! A message as a table of members, each of which can be looked at and filled without knowing its type. One reader and one writer
//! of each format serve all messages that way: derived ones, for each of 1,100 messages, would be much of the program and of its build.

use std::collections::BTreeMap;

use prost::DecodeError;
use prost::encoding::WireType;
use prost_types::Timestamp;

/// Number and spelling of an enum's values.
pub type Spellings = &'static [(i32, &'static str)];

/// The members of a message, in the order in which they are written.
pub struct Table {
    pub name: &'static str,
    /// As JSON has them. At most 128, which the build sees to.
    pub names: &'static [&'static str],
    pub rules: &'static [Rule],
    /// As protobuf has them, in the order of their numbers.
    pub fields: &'static [Field],
}

/// A member in protobuf.
#[derive(Clone, Copy)]
pub struct Field {
    pub number: u16,
    /// Which member it is. Past the table's names stands the one that JSON doesn't have: [`Shape::given_empty`].
    pub at: u8,
    /// Whether zero, false and the empty text are values of their own, and so are written.
    pub has_presence: bool,
}

/// What a member's type doesn't tell.
#[derive(Clone, Copy)]
pub struct Rule {
    pub form: Form,
    /// Written even where it is absent or empty.
    pub always: bool,
}

/// How a member's values are spelt.
#[derive(Clone, Copy)]
pub enum Form {
    Plain,
    /// Numbers that stand for words. Where the member is always written, 0 is `null`; elsewhere it is an error.
    Enum(&'static Spellings),
    /// An empty text is absent: tools send one for what they don't use.
    UnlessEmpty,
    /// A list of structures, whose length is bounded.
    Structures,
    /// The text of any JSON object.
    Document,
}

/// A message with members.
pub trait Shape {
    fn table(&self) -> &'static Table;
    fn member(&self, at: usize) -> &dyn Value;
    fn member_mut(&mut self, at: usize) -> &mut dyn Value;

    /// The lists and maps within it that were given, and empty, if it keeps that: `containerDefinitions/0/links[]`,
    /// `containerDefinitions/0/dockerLabels{}`. Protobuf can't tell them from absent ones, and ECS gives a task definition back as it
    /// was registered: a client that compares both takes a `[]` that is missing for a change.
    fn given_empty(&self) -> &[String] {
        &[]
    }

    fn given_empty_mut(&mut self) -> Option<&mut Vec<String>> {
        None
    }
}

/// How the note about an empty list ends.
pub const LIST: &str = "[]";
/// The same of a map.
pub const MAP: &str = "{}";

/// Whatever a member, an item or an entry holds. A message's methods are never inlined: whoever made a `dyn` of it in another crate
/// would compile its members' code there once more.
pub trait Value {
    fn view(&self) -> View<'_>;
    fn slot(&mut self) -> Slot<'_>;

    /// How each item of a list of these is written, if protobuf packs them all under one key.
    fn packed_as() -> Option<WireType>
    where
        Self: Sized,
    {
        None
    }
}

/// A value, to be looked at.
#[derive(Clone, Copy)]
pub enum View<'a> {
    Absent,
    Bool(bool),
    Int32(i32),
    Int64(i64),
    Uint32(u32),
    Uint64(u64),
    Double(f64),
    Text(&'a str),
    Bytes(&'a [u8]),
    Time(&'a Timestamp),
    Structure(&'a dyn Shape),
    List(&'a dyn List),
    Map(&'a dyn Map),
    /// A message that stands for its only member.
    Bare(&'a dyn Value, Form),
}

/// A value, to be filled.
pub enum Slot<'a> {
    Bool(&'a mut bool),
    Int32(&'a mut i32),
    Int64(&'a mut i64),
    Uint32(&'a mut u32),
    Uint64(&'a mut u64),
    Double(&'a mut f64),
    Text(&'a mut String),
    Bytes(&'a mut Vec<u8>),
    Time(&'a mut Timestamp),
    Optional(&'a mut dyn Optional),
    Structure(&'a mut dyn Shape),
    List(&'a mut dyn List),
    Map(&'a mut dyn Map),
    Bare(&'a mut dyn Value, Form),
    /// One of several, and JSON doesn't say which.
    Choice,
}

impl Slot<'_> {
    /// The same message, to be filled once more. Of anything else, a slot that takes nothing.
    pub fn reborrow(&mut self) -> Slot<'_> {
        match self {
            Self::Structure(shape) => Slot::Structure(*shape),
            Self::Bare(value, form) => Slot::Bare(*value, *form),
            _ => Slot::Choice,
        }
    }
}

pub trait Optional {
    /// Makes it present, if it isn't.
    fn fill(&mut self) -> &mut dyn Value;
}

#[allow(clippy::len_without_is_empty, reason = "only generated code sees this trait")]
pub trait List {
    fn len(&self) -> usize;
    fn item(&self, at: usize) -> &dyn Value;
    /// Appends an item.
    fn add(&mut self) -> &mut dyn Value;
    /// [`Value::packed_as`] of its items.
    fn packed_as(&self) -> Option<WireType>;
}

pub trait Map {
    fn entries(&self) -> Vec<(&str, &dyn Value)>;
    /// Adds an entry, in place of one with the same key.
    fn add(&mut self, key: String) -> &mut dyn Value;
    /// The same where the key may be read after the value.
    fn add_read(&mut self, read: &mut EntryReader<'_>) -> Result<(), DecodeError>;
}

/// Fills an entry's key and value.
pub type EntryReader<'a> = dyn FnMut(&mut String, &mut dyn Value) -> Result<(), DecodeError> + 'a;

macro_rules! leaves {
    ($($type:ty: $variant:ident($view:expr) $(packed as $packed:ident)?,)*) => {$(
        impl Value for $type {
            fn view(&self) -> View<'_> {
                View::$variant($view(self))
            }

            fn slot(&mut self) -> Slot<'_> {
                Slot::$variant(self)
            }

            $(fn packed_as() -> Option<WireType> {
                Some(WireType::$packed)
            })?
        }
    )*};
}

leaves! {
    bool: Bool(bool::clone) packed as Varint,
    i32: Int32(i32::clone) packed as Varint,
    i64: Int64(i64::clone) packed as Varint,
    u32: Uint32(u32::clone) packed as Varint,
    u64: Uint64(u64::clone) packed as Varint,
    f64: Double(f64::clone) packed as SixtyFourBit,
    String: Text(String::as_str),
    Vec<u8>: Bytes(Vec::as_slice),
    Timestamp: Time(std::convert::identity),
}

impl<T: Value + Default> Value for Option<T> {
    fn view(&self) -> View<'_> {
        match self {
            Some(value) => value.view(),
            None => View::Absent,
        }
    }

    fn slot(&mut self) -> Slot<'_> {
        Slot::Optional(self)
    }
}

impl<T: Value + Default> Optional for Option<T> {
    fn fill(&mut self) -> &mut dyn Value {
        self.get_or_insert_default()
    }
}

impl<T: Value + Default> Value for Vec<T> {
    fn view(&self) -> View<'_> {
        View::List(self)
    }

    fn slot(&mut self) -> Slot<'_> {
        Slot::List(self)
    }
}

impl<T: Value + Default> List for Vec<T> {
    fn len(&self) -> usize {
        Vec::len(self)
    }

    fn item(&self, at: usize) -> &dyn Value {
        &self[at]
    }

    fn add(&mut self) -> &mut dyn Value {
        self.push_mut(T::default())
    }

    fn packed_as(&self) -> Option<WireType> {
        T::packed_as()
    }
}

impl<T: Value + Default> Value for BTreeMap<String, T> {
    fn view(&self) -> View<'_> {
        View::Map(self)
    }

    fn slot(&mut self) -> Slot<'_> {
        Slot::Map(self)
    }
}

impl<T: Value + Default> Map for BTreeMap<String, T> {
    fn entries(&self) -> Vec<(&str, &dyn Value)> {
        self.iter().map(|(key, value)| (key.as_str(), value as &dyn Value)).collect()
    }

    fn add(&mut self, key: String) -> &mut dyn Value {
        let value = self.entry(key).or_default();
        *value = T::default();
        value
    }

    fn add_read(&mut self, read: &mut EntryReader<'_>) -> Result<(), DecodeError> {
        let (mut key, mut value) = (String::new(), T::default());
        read(&mut key, &mut value)?;
        self.insert(key, value);
        Ok(())
    }
}
