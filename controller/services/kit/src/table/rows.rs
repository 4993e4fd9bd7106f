//! What tables have too many of to read them all for each request, such as objects and images: rows with a type of their own, found
//! by the beginnings of their names. Changes nothing by itself.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::{Change, Members, Records};
use crate::proto::state::RecordedResource;

/// A kind of rows.
pub trait Row: Serialize + DeserializeOwned + 'static {
    /// What their names begin with in the state, for ever: the service and the kind, as [`Records::prefix`] has them.
    const PREFIX: &'static str;

    /// One by its name.
    fn get(records: &Records<'_>, name: &str) -> Option<Self> {
        let row: RecordedResource = records.state.document(records.scope, &format!("{}{name}", Self::PREFIX))?;
        serde_json::from_str(&row.json).ok()
    }

    /// Those whose names begin so, from a name on, each with the rest of its name.
    fn onward(records: &Records<'_>, prefix: &str, first: &str) -> impl Iterator<Item = (String, Self)> {
        let prefix = format!("{}{prefix}", Self::PREFIX);
        let rows = records.state.documents_from::<RecordedResource>(records.scope, &prefix, first);
        let length = prefix.len();
        rows.filter_map(move |(name, row)| {
            Some((name.get(length..)?.to_owned(), serde_json::from_str(&row.json).ok()?))
        })
    }

    /// All whose names begin so.
    fn under(records: &Records<'_>, prefix: &str) -> impl Iterator<Item = (String, Self)> {
        Self::onward(records, prefix, "")
    }

    /// How many have names that begin so.
    fn count(records: &Records<'_>, prefix: &str) -> usize {
        records.state.count_documents::<RecordedResource>(records.scope, &format!("{}{prefix}", Self::PREFIX))
    }

    /// Keeps it under a name.
    fn put(&self, name: &str) -> Change {
        let mut value = serde_json::to_value(self).unwrap_or_default();
        // Or the order would be that of a library's settings.
        value.sort_all_objects();
        let row = RecordedResource { json: value.to_string(), ..RecordedResource::default() };
        Change::Put(format!("{}{name}", Self::PREFIX), row)
    }

    /// Removes one, if it is there.
    fn remove(name: &str) -> Change {
        Change::Remove(format!("{}{name}", Self::PREFIX))
    }

    /// Removes all whose names begin so.
    fn remove_under(records: &Records<'_>, prefix: &str) -> Vec<Change> {
        Self::under(records, prefix).map(|(rest, _)| Self::remove(&format!("{prefix}{rest}"))).collect()
    }
}

/// A member that is text; empty where there is none.
pub fn text<'a>(members: &'a Members, name: &str) -> &'a str {
    members.get(name).and_then(Value::as_str).unwrap_or_default()
}

/// The items of a member that is a list; none where there is none.
pub fn items<'a>(members: &'a Members, name: &str) -> &'a [Value] {
    members.get(name).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// A member as a type; `None` where there is none, or it is something else.
pub fn typed<T: DeserializeOwned>(members: &Members, name: &str) -> Option<T> {
    T::deserialize(members.get(name)?).ok()
}

/// The members of a structure, without those that are unset.
pub fn set(structure: Value) -> Members {
    let Value::Object(mut members) = structure else { return Members::new() };
    members.retain(|_, value| !value.is_null());
    members
}

/// Those of some members that are there.
pub fn some(members: &Members, names: &[&str]) -> Members {
    names.iter().filter_map(|name| Some(((*name).to_owned(), members.get(*name)?.clone()))).collect()
}
