//! Values by connection. Every message looks its connection up several times, and connections are numbered without gaps, so the number
//! serves as an index. A closed connection keeps eight bytes.

use crate::leader::Conn;

#[derive(Debug)]
pub(crate) struct Connections<V>(Vec<Option<Box<V>>>);

impl<V> Default for Connections<V> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<V> Connections<V> {
    pub(crate) fn get(&self, conn: &Conn) -> Option<&V> {
        self.0.get(*conn)?.as_deref()
    }

    pub(crate) fn get_mut(&mut self, conn: &Conn) -> Option<&mut V> {
        self.0.get_mut(*conn)?.as_deref_mut()
    }

    pub(crate) fn insert(&mut self, conn: Conn, value: V) {
        if self.0.len() <= conn {
            self.0.resize_with(conn + 1, || None);
        }
        self.0[conn] = Some(Box::new(value));
    }

    pub(crate) fn remove(&mut self, conn: &Conn) -> Option<V> {
        self.0.get_mut(*conn)?.take().map(|value| *value)
    }

    /// The open connections, oldest first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (Conn, &V)> {
        self.0.iter().enumerate().filter_map(|(conn, value)| Some((conn, value.as_deref()?)))
    }
}
