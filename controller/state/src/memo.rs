//! Values that the leader's timers would otherwise derive again in each turn, such as a workflow's parsed input.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The total size of the values' sources. Beyond that, the memo starts afresh.
const SOURCE_BYTES_MAX: usize = 2 << 20;

/// Nothing invalidates a value, so its key must determine it, as a digest does.
#[derive(Debug, Default)]
pub struct Memo {
    values: RefCell<BTreeMap<String, Arc<dyn Any + Send + Sync>>>,
    source_bytes: Cell<usize>,
}

impl Memo {
    /// The value of a key. If it isn't known, `derive` returns it with the size of its source.
    ///
    /// # Errors
    /// Those of `derive`, which aren't remembered.
    pub fn get<T: Any + Send + Sync, E>(
        &self,
        key: &str,
        derive: impl FnOnce() -> Result<(T, usize), E>,
    ) -> Result<Arc<T>, E> {
        let known = self.values.borrow().get(key).cloned();
        if let Some(Ok(value)) = known.map(Arc::downcast) {
            return Ok(value);
        }
        let (value, source_bytes) = derive()?;
        let added_bytes = source_bytes + key.len();
        if self.source_bytes.get() + added_bytes > SOURCE_BYTES_MAX {
            self.values.take();
            self.source_bytes.take();
        }
        self.source_bytes.set(self.source_bytes.get() + added_bytes);
        let value = Arc::new(value);
        self.values.borrow_mut().insert(key.to_owned(), value.clone());
        Ok(value)
    }
}
