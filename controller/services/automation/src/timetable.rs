//! The timer of schedules, scheduled rules and scheduled actions. The entry that fires carries the due time and moves the timetable past
//! it, so each due time fires once, whoever leads.

use drydock_kit::{Apply, AwsError, ClockShift, Document, Millis, Next, Query, Timed};
use drydock_model::ids;

use crate::calendar::Expression;
use crate::proto::state::{Timetable, TimetableFiring, TimetableFirings};
use crate::{events, scaling, scheduler};

pub(crate) const FIRE: &str = "/drydock.state.v1.Automation/Fire";
/// If the clock is set back by less, due times that have fired don't fire again. Otherwise the timetable starts over.
const MEMORY_MS: Millis = 24 * 3_600_000;

impl Document for Timetable {
    const KIND: &'static str = "automation:timetable";

    fn shift_times(&mut self, shift: &ClockShift) {
        let mut present = self.next_from;
        shift.past(&mut present);
        if self.next_from > present + MEMORY_MS {
            (self.next_from, self.origin) = (present, self.starts_at.unwrap_or(self.origin.min(present)));
        }
    }
}

impl Timetable {
    fn first_from(&self, expression: &Expression, from: Millis) -> Option<Millis> {
        let due = expression.first_from(from.max(self.starts_at.unwrap_or(0)), self.origin)?;
        self.ends_at.is_none_or(|end| due <= end).then_some(due)
    }

    pub(crate) fn next_due(&self) -> Option<Millis> {
        self.first_from(&Expression::parse(&self.expression, &self.time_zone)?, self.next_from)
    }

    /// Stores the timetable, whose first due time is `next_from` or later. If the times are unchanged, the stored timetable continues.
    pub(crate) fn keep(self, apply: &mut Apply<'_>, name: &str) {
        let known = apply.state.document::<Self>(apply.scope, name);
        if known.is_none_or(|known| self != Self { origin: self.origin, next_from: self.next_from, ..known }) {
            apply.put_document(apply.scope, name, &self);
        }
    }

    /// The firing that is due, or else the time of the next firing, if there is any.
    fn firing(&self, name: &str, query: &Query<'_>) -> Result<TimetableFiring, Option<Millis>> {
        let expression = Expression::parse(&self.expression, &self.time_zone).ok_or(None)?;
        let mut due = self.first_from(&expression, self.next_from).ok_or(None)?;
        let seed = name.bytes().fold(0, |seed, byte| ids::hash(seed, byte.into()));
        let window = query.state.settings().shortened(self.window_ms).max(1);
        let delay = Millis::try_from(seed % u128::from(window)).unwrap_or_default();
        if query.now < due + delay {
            return Err(Some(due + delay));
        }
        // After an outage, only the newest missed time fires. A binary search finds that time.
        let mut limit = query.now - delay;
        while due < limit {
            let middle = due + (limit - due).div_ceil(2);
            match self.first_from(&expression, middle).filter(|later| *later <= limit) {
                Some(later) => due = later,
                None => limit = middle - 1,
            }
        }
        let is_last = self.first_from(&expression, due + 1).is_none();
        Ok(TimetableFiring { name: name.to_owned(), due, is_last })
    }
}

impl Timed for Timetable {
    fn next(&self, name: &str, query: &Query<'_>) -> Next {
        let mut firings = match self.firing(name, query) {
            Ok(firing) => vec![firing],
            Err(later) => return later.map_or(Next::Idle, Next::At),
        };
        // After an outage, several actions of one target can be due, and their order matters.
        if let Some((target, _)) = name.rsplit_once('\0').filter(|_| name.starts_with(scaling::ACTIONS)) {
            let actions = query.state.documents_from::<Self>(query.scope, target, "");
            firings = actions.filter_map(|(name, action)| action.firing(name, query).ok()).collect();
            firings.sort_by_key(|firing| firing.due);
        }
        crate::write(FIRE, &TimetableFirings { firings })
    }
}

pub(crate) fn fire(apply: &mut Apply<'_>, due: &TimetableFirings) -> Result<(), AwsError> {
    for firing in &due.firings {
        let known = apply.state.document::<Timetable>(apply.scope, &firing.name);
        let Some(timetable) = known.filter(|timetable| timetable.next_from <= firing.due) else { continue };
        apply.put_document(apply.scope, &firing.name, &Timetable { next_from: firing.due + 1, ..timetable });
        match firing.name.split('/').next() {
            Some("events") => events::fire_rule(apply, firing),
            Some("scheduler") => scheduler::fire(apply, firing),
            _ => scaling::fire_action(apply, firing),
        }
    }
    Ok(())
}
