//! Generates random route tables and operations on them.

use std::collections::BTreeSet;

use bytes::Bytes;
use concord_catalog::Route;
use proptest::prelude::*;
use proptest::sample::Index;

use crate::unless_zero;

/// A recipe for a desired table, relative to the current one.
#[derive(Clone, Debug)]
pub(super) struct Table {
    cuts: BTreeSet<String>,
    cells: Vec<Option<Cell>>,
    /// An extra route, which usually overlaps the others.
    surplus: Option<(Cell, String, Option<String>)>,
    /// The rotation of the route list.
    turn: Index,
}

#[derive(Clone, Copy, Debug)]
struct Cell {
    id: Id,
    group: u64,
    state: u8,
    parent: u64,
}

#[derive(Clone, Copy, Debug)]
enum Id {
    Present(Index),
    New(u64),
    Any(u64),
}

impl Table {
    /// Builds the desired table. `next` is the next free id.
    pub(super) fn table(&self, present: &[Route], next: u64) -> Vec<Route> {
        let mut left: Vec<u64> = present.iter().map(|route| route.id).collect();
        let mut next = next;
        let mut id_of = |id: Id| match id {
            Id::Present(at) if !left.is_empty() => left.remove(at.index(left.len())),
            Id::Any(id) => id,
            Id::Present(_) | Id::New(_) => {
                let skipped = if let Id::New(skipped) = id {
                    skipped
                } else {
                    0
                };
                next += 1 + skipped;
                next - 1
            }
        };
        let cuts: Vec<&String> = self.cuts.iter().collect();
        let mut ends = cuts.iter().skip(1).map(|cut| Some((*cut).clone()));
        let mut table = Vec::new();
        for (start, cell) in cuts.iter().zip(&self.cells) {
            let end = ends.next().flatten();
            if let Some(cell) = cell {
                table.push(cell.route(id_of(cell.id), start, end));
            }
        }
        if let Some((cell, start, end)) = &self.surplus {
            table.push(cell.route(id_of(cell.id), start, end.clone()));
        }
        if !table.is_empty() {
            let turn = self.turn.index(table.len());
            table.rotate_left(turn);
        }
        table
    }
}

impl Cell {
    fn route(self, id: u64, start: &str, end: Option<String>) -> Route {
        let start = Bytes::copy_from_slice(start.as_bytes());
        Route {
            state: self.state.into(),
            parent: unless_zero(self.parent),
            ..Route::new(id, start, end.map(Bytes::from), self.group)
        }
    }
}

pub(super) fn table() -> impl Strategy<Value = Table> {
    let cells = prop::collection::vec(prop::option::weighted(0.85, cell()), 5);
    let surplus = (cell(), key(), prop::option::of(key()));
    let surplus = prop::option::weighted(0.1, surplus);
    (
        prop::collection::btree_set(key(), 0..5),
        cells,
        surplus,
        any::<Index>(),
    )
        .prop_map(|(cuts, cells, surplus, turn)| Table {
            cuts,
            cells,
            surplus,
            turn,
        })
}

/// Generates a key of up to three letters from a small alphabet.
pub(super) fn key() -> impl Strategy<Value = String> {
    "[a-c]{0,3}"
}

fn cell() -> impl Strategy<Value = Cell> {
    let id = prop_oneof![
        20 => any::<Index>().prop_map(Id::Present),
        10 => (0..2_u64).prop_map(Id::New),
        1 => (0..9_u64).prop_map(Id::Any),
    ];
    let group = prop_oneof![60 => 1..4_u64, 1 => Just(0)];
    let state = prop_oneof![60 => 0..4_u8, 1 => Just(4)];
    (id, group, state, 0..2_u64).prop_map(|(id, group, state, parent)| Cell {
        id,
        group,
        state,
        parent,
    })
}
