//! Values that services derive from their documents and that are too slow to derive in every entry, such as parsed patterns. The cache
//! takes no part in comparisons, digests or snapshots, so a service must drop a value whenever the value's sources change.

use std::any::Any;
use std::sync::Arc;

use imbl::OrdMap;

use crate::apply::Apply;
use crate::key::ScopeId;
use crate::tables::State;

#[derive(Debug, Clone, Default)]
pub(crate) struct Cache(OrdMap<(ScopeId, String), Arc<dyn Any + Send + Sync>>);

impl PartialEq for Cache {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Apply<'_> {
    /// The region's cached value with this name, which is derived now if necessary.
    pub fn cached<T: Any + Send + Sync>(&mut self, name: &str, derive: impl FnOnce(&State) -> T) -> Arc<T> {
        let Some(scope) = self.state.scope_id(self.scope) else { return Arc::new(derive(self.state)) };
        let key = (scope, name.to_owned());
        if let Some(Ok(known)) = self.state.cache.0.get(&key).cloned().map(Arc::downcast) {
            return known;
        }
        let value = Arc::new(derive(self.state));
        self.state.cache.0.insert(key, value.clone());
        value
    }

    /// Drops a cached value.
    pub fn drop_cached(&mut self, name: &str) {
        if let Some(scope) = self.state.scope_id(self.scope) {
            self.state.cache.0.remove(&(scope, name.to_owned()));
        }
    }
}
