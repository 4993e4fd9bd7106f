//! The map of an application: tiles in columns from callers to callees, in front of one drawing of their links.

use std::collections::{BTreeMap, BTreeSet};

use drydock_explain::address::url;
use drydock_proto::control::ListenerPlace;
use maud::{Html, html};

use super::charts::figure;
use super::service::Route;
use crate::address::Address;
use crate::parts::more_with_hint;
use crate::trouble::Status;

/// The heights of a tile and of a link that passes through a column, with their margins. The style sheet has the same pixels.
const TILE_HEIGHT: usize = 124;
const LANE_HEIGHT: usize = 24;
/// The space on each side of a tile, in percent of its column. The style sheet has the same percentage.
const SIDE: usize = 10;

/// A service or a component.
#[derive(Debug, Clone, Default)]
pub struct Tile {
    /// Its own page.
    pub page: Address,
    /// Such as `Service`.
    pub kind: &'static str,
    /// Its name.
    pub name: String,
    /// Its badge.
    pub status: Status,
    /// Such as `2 of 2 tasks`.
    pub summary: String,
    /// A load balancer's first listener. Its URL replaces the summary, because only the edges know its real port.
    pub entrance: Option<Route>,
    /// Requests and errors a second.
    pub traffic: Option<[f64; 2]>,
    /// The positions of the tiles that it calls.
    pub callees: Vec<usize>,
    /// The callees that it can't reach, here or on AWS.
    pub unreachable: Vec<usize>,
}

/// The services of a cluster, with everything that they are linked to.
#[derive(Debug, Clone, Default)]
pub struct Application {
    /// The cluster's name.
    pub name: String,
    /// The cluster's region.
    pub region: String,
    /// Load balancers come first, so that a cycle is broken at its way back to them.
    pub tiles: Vec<Tile>,
    /// The number of tiles before some were left out.
    pub all_tiles: usize,
}

/// A column, and the tile that stands there or to which a link passes through there.
type Slot = (usize, usize);

/// The places of the tiles that have links.
struct Layout {
    column_of: BTreeMap<usize, usize>,
    /// The tiles of each column's slots, from the top.
    columns: Vec<Vec<usize>>,
    /// Between neighbouring columns.
    segments: BTreeSet<(Slot, Slot)>,
    /// The segments of broken links.
    broken: BTreeSet<(Slot, Slot)>,
}

/// Appends the links that don't close a cycle, each after all links that lie behind it.
fn walk(tiles: &[Tile], from: usize, is_done: &mut BTreeMap<usize, bool>, links: &mut Vec<(usize, usize)>) {
    if is_done.contains_key(&from) {
        return;
    }
    is_done.insert(from, false);
    tiles[from].callees.iter().for_each(|to| walk(tiles, *to, is_done, links));
    links.extend(tiles[from].callees.iter().filter(|to| is_done[*to]).map(|to| (from, *to)));
    is_done.insert(from, true);
}

impl Layout {
    fn of(tiles: &[Tile]) -> Self {
        let (mut links, mut is_done, mut column_of) = (Vec::new(), BTreeMap::new(), BTreeMap::<usize, usize>::new());
        (0..tiles.len()).for_each(|tile| walk(tiles, tile, &mut is_done, &mut links));
        for (from, to) in links.iter().rev() {
            let least = *column_of.entry(*from).or_default() + 1;
            column_of.entry(*to).and_modify(|column| *column = least.max(*column)).or_insert(least);
        }
        // A tile without callers, such as a worker, stands just before its nearest callee.
        for (from, _) in links.iter().filter(|(from, _)| links.iter().all(|(_, to)| to != from)) {
            let nearest = links.iter().filter(|(other, _)| other == from).map(|(_, to)| column_of[to]).min();
            column_of.insert(*from, nearest.unwrap_or(1) - 1);
        }
        let mut segments = BTreeSet::new();
        let mut broken = BTreeSet::new();
        for (from, to) in links {
            let start = |column| (column, if column == column_of[&from] { from } else { to });
            let parts = (column_of[&from]..column_of[&to]).map(|column| (start(column), (column + 1, to)));
            // Two tiles that call each other share one line.
            if tiles[from].unreachable.contains(&to) || tiles[to].unreachable.contains(&from) {
                broken.extend(parts.clone());
            }
            segments.extend(parts);
        }
        let slots: BTreeSet<Slot> = segments.iter().flat_map(|(from, to)| [*from, *to]).collect();
        let mut columns: Vec<Vec<usize>> = Vec::new();
        for column in 0..slots.last().map_or(0, |(last, _)| last + 1) {
            let mut own: Vec<usize> = slots.iter().filter(|slot| slot.0 == column).map(|slot| slot.1).collect();
            // Ordering by the mean position of the callers avoids most crossings.
            own.sort_by_cached_key(|tile| {
                let callers = segments.iter().filter(|(_, to)| *to == (column, *tile));
                let rows: Vec<_> = callers
                    .filter_map(|((before, from), _)| columns[*before].iter().position(|one| one == from))
                    .collect();
                (rows.iter().sum::<usize>() * 100).checked_div(rows.len()).unwrap_or(usize::MAX)
            });
            columns.push(own);
        }
        Self { column_of, columns, segments, broken }
    }

    fn is_tile(&self, (column, tile): Slot) -> bool {
        self.column_of[&tile] == column
    }

    fn height(&self, column: usize, tiles: &[usize]) -> usize {
        tiles.iter().map(|tile| if self.is_tile((column, *tile)) { TILE_HEIGHT } else { LANE_HEIGHT }).sum()
    }

    fn links(&self) -> Html {
        let whole =
            self.columns.iter().enumerate().map(|(column, tiles)| self.height(column, tiles)).max().unwrap_or_default();
        let middle = |(column, tile): Slot| {
            let (all, height) = (&self.columns[column], |tiles: &[usize]| self.height(column, tiles));
            (whole - height(all) + height(&[tile])) / 2 + all.split(|one| *one == tile).next().map_or(0, height)
        };
        let path = |(from, to): &(Slot, Slot)| {
            let (x, start, end) = (to.0 * 100, middle(*from), middle(*to));
            let rest =
                if self.is_tile(*to) { "m-2.5 -4l2.5 4l-2.5 4".to_owned() } else { format!("h{}", 100 - 2 * SIDE) };
            format!("M{} {start}C{x} {start} {} {end} {} {end}h4{rest}", x - SIDE, x - 4, x + SIDE - 4)
        };
        html! {
            svg viewBox={ "0 0 " (self.columns.len() * 100) " " (whole) } preserveAspectRatio="none" aria-hidden="true" {
                path d=(self.segments.difference(&self.broken).map(path).collect::<String>()) {}
                @if !self.broken.is_empty() { path .broken d=(self.broken.iter().map(path).collect::<String>()) {} }
            }
        }
    }
}

impl Application {
    fn tile(&self, tile: &Tile, places: &[ListenerPlace]) -> Html {
        let address = tile.entrance.as_ref().map(|route| url(&route.balancer, &route.listener, &route.rule, places));
        let summary = address.as_ref().unwrap_or(&tile.summary);
        let describe = |at: &usize| {
            let mark = if tile.unreachable.contains(at) { " (broken)" } else { "" };
            format!("{} {}{mark}", self.tiles[*at].kind.to_lowercase(), self.tiles[*at].name)
        };
        let callees: Vec<_> = tile.callees.iter().map(describe).collect();
        html! {
            li data-at=(tile.name) { a class={ "tile " (tile.status.class()) } href=(tile.page.href()) {
                span .kind { (tile.kind) } " " b title=(tile.name) { (tile.name) } " "
                span .summary title=(summary) { (summary) } " "
                span .foot {
                    (tile.status) " "
                    @match tile.traffic {
                        Some([_, errors]) if errors > 0.0 => { span .bad { (figure(errors, " 5xx/s")) } },
                        Some([requests, _]) => { span { (figure(requests, " req/s")) } },
                        None => {},
                    }
                }
                @if !callees.is_empty() { " " span .callees { "Connects to " (callees.join(", ")) } }
            } }
        }
    }

    pub(crate) fn render(&self, places: &[ListenerPlace]) -> Html {
        let layout = Layout::of(&self.tiles);
        let loose = self.tiles.iter().enumerate().filter(|(at, _)| !layout.column_of.contains_key(at));
        html! {
            section .application id={ "map-" (self.region) "/" (self.name) } {
                h2 { (self.name) " " span .soft { (self.region) } }
                div .canvas {
                    @if !layout.columns.is_empty() {
                        div .map {
                            (layout.links())
                            @for (column, tiles) in layout.columns.iter().enumerate() {
                                ul { @for tile in tiles {
                                    @if layout.is_tile((column, *tile)) { (self.tile(&self.tiles[*tile], places)) } @else { li .lane aria-hidden="true" {} }
                                } }
                            }
                        }
                    }
                    @if layout.column_of.len() < self.tiles.len() { ul .loose { @for (_, tile) in loose { (self.tile(tile, places)) } } }
                }
                (more_with_hint(self.all_tiles, self.tiles.len(), "resource", ". Use the filter to find them"))
            }
        }
    }
}
