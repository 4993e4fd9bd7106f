//! The search for an instance, for one ask again and again: `count` tasks of a RunTask, the tasks that a service starts.
//!
//! A chain of strategies is a narrowing: each leaves those that it holds best among those that the one before left. What
//! is left is never listed. It is a set of classes, bounds on CPU and memory, and how many tasks of the group the
//! instance may hold ([`Narrow`]); whether anything is left is one search in a tree.
//!
//! What was seen to be unfit is never looked at again by the same placer: room only shrinks, and what an instance says of
//! itself doesn't change within a step. Only a spread by a personal attribute looks at all instances.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use drydock_model::placement::TROUBLE;
use drydock_model::rebalancing::ZONE;
use drydock_state::fleet::tree::{Room, Spot};
use drydock_state::fleet::{ClassId, Fleet as Index};
use drydock_state::row::InstanceRow;

use super::ask::{Ask, Strategy};
use super::explain::Unplaced;
use super::fleet::{ClassSubjects, Fleet};

/// A search for one ask.
pub(crate) struct Placer<'f> {
    ask: &'f Ask<'f>,
    /// Classes some of whose instances may take the task.
    classes: Vec<Candidate>,
    /// The index less what is unfit for good.
    fit: Index,
    /// The same less the instances that hold tasks of the group, as far as they were met.
    free: Index,
    /// One a strategy.
    spreads: Vec<Counts>,
    /// Instances all of whose tasks of the group leave, with how many these are: as good as free ones soon.
    vacated: BTreeSet<(u32, u128)>,
    /// How much of [`Fleet::placed`] it has seen.
    seen: usize,
    /// What the last placement found unfit in the trees of `free` (true) or of `fit`.
    passed: Vec<(bool, ClassId, u128, Room)>,
    /// The least of a resource that any instance of a class has left, as the first strategy asks, by the class's place in
    /// [`Self::classes`]: known until something is placed in the class.
    least: Vec<Option<Least>>,
    /// Once none takes the task, none will.
    failed: Option<Unplaced>,
}

/// `None` where no instance takes the task.
type Least = Option<u32>;

struct Candidate {
    id: ClassId,
    /// Every instance of it meets what is asked of its attributes; else each is asked.
    certain: bool,
    /// What the task would hold of each instance.
    size: Room,
}

/// How many tasks of the group have a value of the attribute that a strategy spreads by.
enum Counts {
    /// The strategy isn't a spread by an attribute.
    None,
    /// Of an attribute that classes have in common.
    Shared { values: BTreeMap<ClassId, Value>, tasks: BTreeMap<Value, Held> },
    /// Of a personal one.
    Personal { name: Arc<str>, tasks: BTreeMap<Value, Held> },
}

/// Tasks of the group at a value. Those that stay say more than those that leave, which still count (rule 2.4).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
struct Held {
    staying: u32,
    all: u32,
}

impl Held {
    const fn add(&mut self, tasks: u32) {
        self.staying += tasks;
        self.all += tasks;
    }
}

type Value = Option<Arc<str>>;

/// What the strategies so far have left.
#[derive(Clone)]
struct Narrow {
    /// Places in [`Placer::classes`].
    classes: Vec<usize>,
    /// Exactly so much CPU left.
    cpu: Option<u32>,
    /// Exactly so much memory left.
    memory: Option<u32>,
    /// Exactly so many tasks of the group on the instance.
    tasks: Option<u32>,
    /// These all leave.
    vacated: bool,
    /// Exactly so many tasks at the value of a personal attribute: which strategy, how many.
    personal: Vec<(usize, Held)>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Order {
    /// The least CPU first.
    Cpu,
    /// The least memory first.
    Memory,
    /// Going round from a place that the seed chose.
    Round(u128),
}

impl<'f> Placer<'f> {
    pub(crate) fn new(ask: &'f Ask<'f>, fleet: &mut Fleet<'_>) -> Self {
        let mut fit = fleet.current().clone();
        if !ask.strategies.contains(&Strategy::BinpackMemory) {
            fit.forget_memory();
        }
        let classes = fleet.index.classes().filter_map(|(id, class)| {
            let row = class.example().and_then(|example| fleet.row(example))?;
            let needs = ask.reservation_on(fleet.view, row);
            let size = Room { cpu: needs.cpu, memory_mib: needs.memory_mib };
            Some(Candidate { id, certain: suits(ask, fleet, row)?, size })
        });
        let classes: Vec<Candidate> = classes.collect();
        let mut leavers: BTreeMap<u128, u32> = BTreeMap::new();
        ask.leavers.iter().for_each(|instance| *leavers.entry(*instance).or_default() += 1);
        let in_use = classes.iter().filter(|_| !leavers.is_empty());
        let hosts = in_use.flat_map(|candidate| fit.hosts_by_count(&ask.group, candidate.id, 1));
        let vacated = hosts.filter(|(tasks, id)| leavers.get(id) == Some(tasks)).collect();
        Self {
            vacated,
            ask,
            least: vec![None; classes.len()],
            classes,
            free: fit.clone(),
            fit,
            spreads: ask.strategies.iter().map(|strategy| Counts::new(strategy, ask, fleet)).collect(),
            seen: fleet.placed.len(),
            passed: Vec::new(),
            failed: None,
        }
    }

    /// Places one task: takes its resources in the fleet and counts it there. `turn` chooses among equals.
    ///
    /// # Errors
    /// Why no instance takes it.
    pub(crate) fn place(&mut self, fleet: &mut Fleet<'_>, turn: u128) -> Result<u128, Unplaced> {
        if let Some(why) = &self.failed {
            return Err(why.clone());
        }
        self.try_place(fleet, turn).ok_or_else(|| self.failed.insert(fleet.explain(self.ask)).clone())
    }

    /// Like [`Self::place`], but without the explanation, which visits every instance.
    pub(crate) fn try_place(&mut self, fleet: &mut Fleet<'_>, turn: u128) -> Option<u128> {
        let chosen = loop {
            self.pass_over();
            self.catch_up(fleet);
            let chosen = self.choose(fleet, turn);
            // An instance that has less left than it seemed may not be the one to take now.
            if !chosen.is_some_and(|id| fleet.keep_for_daemons(id) && !self.still_takes(fleet, id)) {
                break chosen;
            }
        };
        // `choose` saw that it fits.
        chosen.filter(|id| fleet.take(*id, self.ask).is_ok())
    }

    /// Whether an instance that has less left than when it was chosen would be chosen all the same.
    fn still_takes(&self, fleet: &Fleet<'_>, id: u128) -> bool {
        let packs = |strategy: &Strategy| matches!(strategy, Strategy::BinpackCpu | Strategy::BinpackMemory);
        let by_room = self.ask.strategies.iter().any(packs) || !self.ask.member_of.is_empty();
        let by_room = by_room || !self.ask.file_systems.is_empty();
        !by_room && fleet.row(id).is_some_and(|row| fleet.lacking(self.ask, row).is_none())
    }

    /// Takes those out of the trees that the last placement found unfit: they never fit again. A placement that is the last
    /// one needn't.
    fn pass_over(&mut self) {
        for (free, class, id, room) in self.passed.drain(..) {
            let index = if free { &mut self.free } else { &mut self.fit };
            index.pass_over(class, id, room);
        }
    }

    /// Notes what was placed since, by this placer or by others.
    fn catch_up(&mut self, fleet: &Fleet<'_>) {
        for (instance, group) in &fleet.placed[self.seen..] {
            let room = fleet.room(*instance);
            let class = self.fit.class_of(*instance).unwrap_or_default();
            let ours = *group == self.ask.group;
            self.fit.add_task(group, *instance);
            for (index, unfit) in [(&mut self.fit, ours && self.ask.distinct), (&mut self.free, ours)] {
                match index.room(*instance).filter(|_| unfit) {
                    Some(before) => index.pass_over(class, *instance, before),
                    None => index.set_room(*instance, room),
                }
            }
            if let Some(at) = self.classes.iter().position(|candidate| candidate.id == class) {
                self.least[at] = None;
            }
            if ours {
                self.vacated.retain(|(_, id)| id != instance);
                self.spreads.iter_mut().for_each(|counts| counts.add(fleet, class, *instance));
            }
        }
        self.seen = fleet.placed.len();
    }

    fn choose(&mut self, fleet: &Fleet<'_>, turn: u128) -> Option<u128> {
        let mut narrow = Narrow {
            classes: (0..self.classes.len()).collect(),
            cpu: None,
            memory: None,
            tasks: self.ask.distinct.then_some(0),
            vacated: false,
            personal: Vec::new(),
        };
        let ask = self.ask;
        for (at, strategy) in ask.strategies.iter().enumerate() {
            match strategy {
                Strategy::Random => break,
                Strategy::SpreadInstance => self.narrow_by_instance(fleet, &mut narrow, turn)?,
                Strategy::SpreadAttribute(_) => self.narrow_by_attribute(fleet, at, &mut narrow, turn)?,
                Strategy::BinpackCpu => self.narrow_by_least(fleet, at, Order::Cpu, &mut narrow)?,
                Strategy::BinpackMemory => self.narrow_by_least(fleet, at, Order::Memory, &mut narrow)?,
            }
        }
        self.pick(fleet, &narrow, turn)
    }

    /// Any of what is left: a place among all instances of its classes is drawn, and the first fit one from there on taken.
    fn pick(&mut self, fleet: &Fleet<'_>, narrow: &Narrow, turn: u128) -> Option<u128> {
        let sizes: Vec<usize> = narrow.classes.iter().map(|at| self.size(*at)).collect();
        let mut drawn = remainder(turn, sizes.iter().sum());
        let mut start = 0;
        for (at, size) in sizes.iter().enumerate() {
            start = at;
            if drawn < *size {
                break;
            }
            drawn -= size;
        }
        let (before, from) = narrow.classes.split_at(start);
        let mut order = from.iter().chain(before);
        order.find_map(|at| self.find(fleet, *at, narrow, Order::Round(turn >> 32)))
    }

    fn size(&self, at: usize) -> usize {
        self.fit.class(self.classes[at].id).map_or(0, |class| class.by_cpu().len())
    }

    /// The values with the fewest tasks of the group at which any instance is left.
    fn narrow_by_attribute(
        &mut self,
        fleet: &Fleet<'_>,
        strategy: usize,
        narrow: &mut Narrow,
        turn: u128,
    ) -> Option<()> {
        let Some(counts) = self.spreads.get(strategy) else { return Some(()) };
        if matches!(counts, Counts::Personal { .. }) {
            return self.narrow_by_personal(fleet, strategy, narrow);
        }
        let mut levels: BTreeMap<Held, Vec<usize>> = BTreeMap::new();
        for at in &narrow.classes {
            levels.entry(counts.in_class(self.classes[*at].id)).or_default().push(*at);
        }
        for classes in levels.into_values() {
            if classes.iter().any(|at| self.find(fleet, *at, narrow, Order::Round(turn)).is_some()) {
                narrow.classes = classes;
                return Some(());
            }
        }
        None
    }

    /// Looks at every instance that is left.
    fn narrow_by_personal(&mut self, fleet: &Fleet<'_>, strategy: usize, narrow: &mut Narrow) -> Option<()> {
        let mut least: Option<Held> = None;
        for at in narrow.classes.clone() {
            let mut spots = Vec::new();
            self.fit.class(self.classes[at].id)?.by_cpu().for_each(&mut |spot, _| spots.push(spot));
            for spot in spots {
                let count = self.spreads[strategy].at_instance(fleet, spot.id);
                let room = Room { cpu: spot.first, memory_mib: spot.second };
                if least.is_none_or(|least| count < least) && self.is_left(fleet, at, narrow, spot.id, room) {
                    least = Some(count);
                }
            }
        }
        narrow.personal.push((strategy, least?));
        Some(())
    }

    /// The instances with the fewest tasks of the group.
    fn narrow_by_instance(&mut self, fleet: &Fleet<'_>, narrow: &mut Narrow, turn: u128) -> Option<()> {
        if narrow.tasks.is_some() {
            return Some(());
        }
        let free = Narrow { tasks: Some(0), ..narrow.clone() };
        if narrow.classes.iter().any(|at| self.find(fleet, *at, &free, Order::Round(turn)).is_some()) {
            narrow.tasks = Some(0);
            return Some(());
        }
        if let Some(count) = self.fewest_leaving(fleet, narrow) {
            (narrow.tasks, narrow.vacated) = (Some(count), true);
            return Some(());
        }
        let mut fewest: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
        for at in narrow.classes.clone() {
            if let Some(count) = self.fewest(fleet, at, narrow) {
                fewest.entry(count).or_default().push(at);
            }
        }
        let (count, classes) = fewest.pop_first()?;
        (narrow.tasks, narrow.classes) = (Some(count), classes);
        Some(())
    }

    /// The fewest tasks of the group that an instance has that is left, of those all of whose tasks leave.
    fn fewest_leaving(&self, fleet: &Fleet<'_>, narrow: &Narrow) -> Option<u32> {
        let is_left = |id: u128| {
            let class = self.fit.class_of(id)?;
            let at = narrow.classes.iter().find(|at| self.classes[**at].id == class)?;
            Some(self.is_left(fleet, *at, narrow, id, self.fit.room(id)?))
        };
        self.vacated.iter().find(|(_, id)| is_left(*id) == Some(true)).map(|(count, _)| *count)
    }

    /// The fewest tasks of the group, at least one, that any instance of a class has that is left.
    fn fewest(&mut self, fleet: &Fleet<'_>, at: usize, narrow: &Narrow) -> Option<u32> {
        let class = self.classes[at].id;
        let mut unfit = Vec::new();
        let mut hosts = self.fit.hosts_by_count(&self.ask.group, class, 1);
        let found = hosts.find_map(|(count, id)| {
            let room = self.fit.room(id).unwrap_or_default();
            if !self.is_fit(fleet, at, id, room) {
                unfit.push((count, id));
            } else if self.is_within(fleet, narrow, id, room) {
                return Some(count);
            }
            None
        });
        drop(hosts);
        for (count, id) in unfit {
            self.fit.pass_over_host(&self.ask.group, class, count, id);
        }
        found
    }

    /// The least CPU, or the least memory, that any instance has left.
    fn narrow_by_least(&mut self, fleet: &Fleet<'_>, strategy: usize, order: Order, narrow: &mut Narrow) -> Option<()> {
        let (mut least, mut classes) = (u32::MAX, Vec::new());
        for at in &narrow.classes {
            // What the first strategy asks is the same each time, unless a task has settled where a file system is.
            let known = self.least[*at].filter(|_| strategy == 0 && self.ask.file_systems.is_empty());
            let amount = known.unwrap_or_else(|| {
                let room = self.find(fleet, *at, narrow, order).and_then(|id| self.fit.room(id));
                room.map(|room| if order == Order::Cpu { room.cpu } else { room.memory_mib })
            });
            if strategy == 0 {
                self.least[*at] = Some(amount);
            }
            let Some(amount) = amount.filter(|amount| *amount <= least) else { continue };
            if amount < least {
                classes.clear();
            }
            least = amount;
            classes.push(*at);
        }
        if classes.is_empty() {
            return None;
        }
        if order == Order::Cpu {
            narrow.cpu = Some(least);
        } else {
            narrow.memory = Some(least);
        }
        narrow.classes = classes;
        Some(())
    }

    /// An instance of a class that is left.
    fn find(&mut self, fleet: &Fleet<'_>, at: usize, narrow: &Narrow, order: Order) -> Option<u128> {
        let class = self.classes[at].id;
        match narrow.tasks {
            Some(0) if self.is_taken_up(fleet, class) => None,
            Some(0) => self.find_in_tree(fleet, at, narrow, order, true),
            Some(count) => self.find_among_hosts(fleet, at, narrow, order, count),
            None => self.find_in_tree(fleet, at, narrow, order, false),
        }
    }

    /// Whether each instance of a class that takes tasks holds one of the group.
    fn is_taken_up(&self, fleet: &Fleet<'_>, class: ClassId) -> bool {
        let open = fleet.index.class(class).map_or(0, |class| class.by_cpu().len());
        usize::try_from(self.fit.open_hosts(&self.ask.group, class)).is_ok_and(|held| held >= open)
    }

    fn find_in_tree(
        &mut self,
        fleet: &Fleet<'_>,
        at: usize,
        narrow: &Narrow,
        order: Order,
        free: bool,
    ) -> Option<u128> {
        let (ask, class) = (self.ask, self.classes[at].id);
        let index = if free { &self.free } else { &self.fit };
        let by_memory = narrow.memory.is_some() || order == Order::Memory;
        let tree = if by_memory { index.class(class)?.by_memory()? } else { index.class(class)?.by_cpu() };
        let needs = self.classes[at].size;
        let (exact, least) = if by_memory { (narrow.memory, needs.memory_mib) } else { (narrow.cpu, needs.cpu) };
        let low = Spot { first: exact.unwrap_or(least), second: 0, id: 0 };
        let high = Spot { first: exact.unwrap_or(u32::MAX), second: u32::MAX, id: u128::MAX };
        let mut unfit = Vec::new();
        let mut accepts = |spot: Spot| {
            let (cpu, memory_mib) = if by_memory { (spot.second, spot.first) } else { (spot.first, spot.second) };
            let room = Room { cpu, memory_mib };
            if (free && self.fit.on_instance(&ask.group, spot.id) > 0) || !self.is_fit(fleet, at, spot.id, room) {
                unfit.push((spot.id, room));
                return false;
            }
            self.is_within(fleet, narrow, spot.id, room)
        };
        let found = match order {
            Order::Round(turn) => {
                let (from, to) = (tree.rank(low), tree.rank(high));
                let start = tree.nth(from + remainder(turn, to - from)).filter(|start| (low..=high).contains(start));
                start.and_then(|start| {
                    tree.first((start, high), needs, &mut accepts)
                        .or_else(|| tree.first((low, start), needs, &mut accepts))
                })
            }
            Order::Cpu | Order::Memory => tree.first((low, high), needs, &mut accepts),
        };
        self.passed.extend(unfit.into_iter().map(|(id, room)| (free, class, id, room)));
        found.map(|spot| spot.id)
    }

    /// Among the instances that hold so many tasks of the group.
    fn find_among_hosts(
        &self,
        fleet: &Fleet<'_>,
        at: usize,
        narrow: &Narrow,
        order: Order,
        count: u32,
    ) -> Option<u128> {
        let hosts = self.fit.hosts_by_count(&self.ask.group, self.classes[at].id, count);
        let mut left = hosts.take_while(|(of, _)| *of == count).filter_map(|(_, id)| {
            let room = self.fit.room(id).unwrap_or_default();
            self.is_left(fleet, at, narrow, id, room).then_some((room, id))
        });
        match order {
            Order::Round(_) => left.next().map(|(_, id)| id),
            Order::Cpu => left.min_by_key(|(room, _)| room.cpu).map(|(_, id)| id),
            Order::Memory => left.min_by_key(|(room, _)| room.memory_mib).map(|(_, id)| id),
        }
    }

    fn is_left(&self, fleet: &Fleet<'_>, at: usize, narrow: &Narrow, id: u128, room: Room) -> bool {
        let tasks = narrow.tasks.is_none_or(|count| {
            let is_vacated = !narrow.vacated || self.vacated.contains(&(count, id));
            is_vacated && self.fit.on_instance(&self.ask.group, id) == count
        });
        tasks && self.is_within(fleet, narrow, id, room) && self.is_fit(fleet, at, id, room)
    }

    /// Whether the strategies so far have left an instance, but for its tasks.
    fn is_within(&self, fleet: &Fleet<'_>, narrow: &Narrow, id: u128, room: Room) -> bool {
        narrow.cpu.is_none_or(|cpu| cpu == room.cpu)
            && narrow.memory.is_none_or(|memory| memory == room.memory_mib)
            && narrow.personal.iter().all(|(at, count)| self.spreads[*at].at_instance(fleet, id) == *count)
    }

    /// Whether an instance takes the task. One that doesn't never will.
    fn is_fit(&self, fleet: &Fleet<'_>, at: usize, id: u128, room: Room) -> bool {
        let needs = self.ask.needs;
        let holds = room.holds(self.classes[at].size);
        let distinct = self.ask.distinct && self.fit.on_instance(&self.ask.group, id) > 0;
        if !holds || distinct {
            return false;
        }
        let by_room_alone = needs.gpus + needs.interfaces == 0 && needs.tcp.is_empty() && needs.udp.is_empty();
        if by_room_alone && self.classes[at].certain {
            return true;
        }
        let Some(row) = fleet.row(id) else { return false };
        let fits = by_room_alone || fleet.lacking(self.ask, row).is_none();
        fits && (self.classes[at].certain || meets(self.ask, fleet, row))
    }
}

/// Whether every instance of a class meets what is asked of its attributes: all (`true`), some perhaps (`false`), or none.
pub(super) fn suits(ask: &Ask<'_>, fleet: &Fleet<'_>, example: &InstanceRow) -> Option<bool> {
    if !ask.pool.has(example) || example.attribute(TROUBLE).is_some() {
        return None;
    }
    let mut certain = ask.is_anywhere() || !fleet.index.is_personal(ZONE);
    if certain && !(ask.is_in_zone(example) && ask.is_in_reach(fleet.view, example)) {
        return None;
    }
    if let Some(definition) = ask.requires {
        let required = &definition.document.requires_attributes;
        let personal = |name: &str| fleet.index.is_personal(name);
        if example.missing_attributes(required).any(|lack| !personal(lack.name.as_deref().unwrap_or_default())) {
            return None;
        }
        certain &= !required.iter().any(|one| personal(one.name.as_deref().unwrap_or_default()));
    }
    let of = ClassSubjects { index: &fleet.index, row: example };
    for member in &ask.member_of {
        match member.expression.as_ref()?.holds(&of) {
            Some(true) => {}
            Some(false) => return None,
            None => certain = false,
        }
    }
    Some(certain && ask.file_systems.is_empty())
}

/// Whether one instance does.
pub(super) fn meets(ask: &Ask<'_>, fleet: &Fleet<'_>, row: &InstanceRow) -> bool {
    let required = ask.requires.map_or(&[][..], |definition| &definition.document.requires_attributes);
    let is_near =
        ask.is_in_zone(row) && ask.is_in_reach(fleet.view, row) && fleet.file_system_out_of_reach(ask, row).is_none();
    is_near && row.has_attributes(required) && fleet.constraint(ask, row).is_none()
}

fn value_of(row: Option<&InstanceRow>, name: &str) -> Value {
    row.and_then(|row| row.attribute(name)).cloned()
}

impl Counts {
    fn new(strategy: &Strategy, ask: &Ask<'_>, fleet: &Fleet<'_>) -> Self {
        let Strategy::SpreadAttribute(name) = strategy else { return Self::None };
        let mut tasks: BTreeMap<Value, Held> = BTreeMap::new();
        if fleet.index.is_personal(name) {
            for (instance, count) in fleet.index.hosts(&ask.group) {
                tasks.entry(value_of(fleet.row(instance), name)).or_default().add(count);
            }
            for held in ask.leavers.iter().map(|instance| value_of(fleet.row(*instance), name)) {
                tasks.entry(held).and_modify(|held| held.staying = held.staying.saturating_sub(1));
            }
            return Self::Personal { name: Arc::clone(name), tasks };
        }
        let mut values = BTreeMap::new();
        for (id, class) in fleet.index.classes() {
            let value = value_of(class.example().and_then(|example| fleet.row(example)), name);
            tasks.entry(value.clone()).or_default().add(fleet.index.in_class(&ask.group, id));
            values.insert(id, value);
        }
        for value in ask.leavers.iter().filter_map(|instance| values.get(&fleet.index.class_of(*instance)?)) {
            tasks.entry(value.clone()).and_modify(|held| held.staying = held.staying.saturating_sub(1));
        }
        Self::Shared { values, tasks }
    }

    fn in_class(&self, class: ClassId) -> Held {
        match self {
            Self::Shared { values, tasks } => {
                values.get(&class).and_then(|value| tasks.get(value)).copied().unwrap_or_default()
            }
            Self::None | Self::Personal { .. } => Held::default(),
        }
    }

    fn at_instance(&self, fleet: &Fleet<'_>, instance: u128) -> Held {
        match self {
            Self::Personal { name, tasks } => {
                tasks.get(&value_of(fleet.row(instance), name)).copied().unwrap_or_default()
            }
            Self::None | Self::Shared { .. } => Held::default(),
        }
    }

    fn add(&mut self, fleet: &Fleet<'_>, class: ClassId, instance: u128) {
        match self {
            Self::None => {}
            Self::Shared { values, tasks } => {
                let value = values.get(&class).cloned().unwrap_or_default();
                tasks.entry(value).or_default().add(1);
            }
            Self::Personal { name, tasks } => {
                tasks.entry(value_of(fleet.row(instance), name)).or_default().add(1);
            }
        }
    }
}

/// A place of `0..len` chosen by `turn`; 0 where there is none.
fn remainder(turn: u128, len: usize) -> usize {
    let len = u128::try_from(len.max(1)).unwrap_or(1);
    usize::try_from(turn % len).unwrap_or(0)
}
