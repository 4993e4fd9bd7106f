//! Whose key for secrets may be used, from what the controllers tell of theirs. One with another key than most, or none, would write
//! values that nobody else can read. Pure.

use std::collections::BTreeMap;

/// The ids of each voter's keys as it tells them, the one that encrypts first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Keys(BTreeMap<u64, Vec<String>>);

impl Keys {
    /// A voter tells of its keys.
    pub fn tell(&mut self, id: u64, keys: Vec<String>) {
        self.0.insert(id, keys);
    }

    fn of(&self, id: u64) -> &[String] {
        self.0.get(&id).map_or_default(Vec::as_slice)
    }

    /// How many can open what that controller encrypts.
    fn readers(&self, of: u64) -> usize {
        let first = self.of(of).first();
        first.map_or(0, |id| self.0.values().filter(|ids| ids.contains(id)).count())
    }

    /// Whether a controller lacks a key that most of those with keys have: it can't open what that one has encrypted.
    fn lacks(&self, id: u64) -> bool {
        let all: Vec<&Vec<String>> = self.0.values().filter(|ids| !ids.is_empty()).collect();
        let most_have = |key: &String| all.iter().filter(|ids| ids.contains(key)).count() * 2 > all.len();
        !self.of(id).is_empty() && all.iter().copied().flatten().any(|key| most_have(key) && !self.of(id).contains(key))
    }

    /// Whether a controller may encrypt, of so many voters; `None` where too few have told for anybody to know. Those that haven't yet
    /// only matter where keys differ: then it takes more than half of all that may have one.
    #[must_use]
    pub fn may_encrypt(&self, id: u64, voters: usize) -> Option<bool> {
        let unknown = voters.saturating_sub(self.0.len());
        if unknown * 2 >= voters.max(1) {
            return None;
        }
        let (readers, with_key) = (self.readers(id), self.0.values().filter(|ids| !ids.is_empty()).count());
        Some(with_key == 0 || (readers > 0 && (readers == with_key || readers * 2 > with_key + unknown)))
    }

    /// Who should lead in its place: the one of `others` whose values most can read, and that can read theirs, if it is better.
    #[must_use]
    pub fn better(&self, than: u64, others: impl Iterator<Item = u64>) -> Option<u64> {
        let rank = |id: u64| (self.readers(id), !self.lacks(id));
        let best = others.max_by_key(|id| rank(*id))?;
        (rank(best) > rank(than)).then_some(best)
    }

    /// What is wrong with a controller's key, in words; `None` where nothing is, or too little is known.
    #[must_use]
    pub fn trouble(&self, id: u64, voters: usize) -> Option<&'static str> {
        if self.may_encrypt(id, voters)? || !self.0.contains_key(&id) {
            return self.lacks(id).then_some("lacks a key for secrets that most have");
        }
        Some(match (self.of(id).is_empty(), self.better(id, self.0.keys().copied())) {
            (true, _) => "has no key for secrets, and others have",
            (false, Some(_)) => "has another key for secrets than most",
            (false, None) => "has another key for secrets than others, and too few answer to tell which is right",
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Keys;

    #[test]
    fn who_lacks_an_old_key_says_so_and_lets_another_lead() {
        let mut known = Keys::default();
        for (id, told) in (1..).zip(["b", "b a", "b a"]) {
            known.tell(id, told.split(' ').map(str::to_owned).collect());
        }
        assert_eq!((known.trouble(1, 3), known.trouble(2, 3)), (Some("lacks a key for secrets that most have"), None));
        assert_eq!((known.better(1, 1..=3), known.better(2, 1..=3)), (Some(3), None));
    }

    #[test]
    fn who_has_another_key_than_most_encrypts_nothing() {
        // What the voters 1, 2 … tell ("?": nothing yet); whether 1 may encrypt, and who is to lead in its place.
        for (keys, may, better) in [
            (&["a", "a", "a"][..], Some(true), None),
            (&["b", "a", "a"], Some(false), Some(3)),
            (&["", "a", "a"], Some(false), Some(3)),
            (&["", "a", ""], Some(false), Some(2)),
            (&["a", "", ""], Some(true), None),
            (&["", "", ""], Some(true), None),
            // Nobody knows which of two is right, also where a third one can't be asked.
            (&["b", "a"], Some(false), None),
            (&["b", "a", "?"], Some(false), None),
            (&["a", "a", "?"], Some(true), None),
            (&["a", "a", "b", "?", "?"], Some(false), None),
            (&["a", "a", "a", "b", "?"], Some(true), None),
            (&["a", "?", "?"], None, None),
            (&["a"], Some(true), None),
            // A new key comes below the old one on each, then above it.
            (&["a b", "a", "a"], Some(true), None),
            (&["a b", "a b", "a b"], Some(true), None),
            (&["b a", "a b", "a b"], Some(true), None),
            // Above it too early: the others can't read it yet.
            (&["b a", "a", "a"], Some(false), Some(3)),
        ] {
            let mut known = Keys::default();
            for (id, told) in (1..).zip(keys).filter(|(_, told)| **told != "?") {
                known.tell(id, told.split_whitespace().map(str::to_owned).collect());
            }
            assert_eq!(known.may_encrypt(1, keys.len()), may, "{keys:?}");
            assert_eq!(known.trouble(1, keys.len()).is_some(), may == Some(false), "{keys:?}");
            let silent = (1..).zip(keys).filter(|(_, told)| **told == "?");
            silent.for_each(|(id, _)| assert_eq!(known.trouble(id, keys.len()), None, "{id} of {keys:?}"));
            assert_eq!(known.better(1, known.0.keys().copied()), better, "{keys:?}");
        }
    }
}
