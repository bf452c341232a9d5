//! Soundness tests, on models designed to provoke a wrong verdict.

mod depth;
mod fairness;
mod identity;
mod mistakes;
mod properties;
mod rerun;
mod set_order;
mod trust;

use std::fmt::{self, Debug};
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use concord_checker::{Check, Checked};
use concord_distributed::Process;
use concord_search::disk::Disk;
use concord_search::error::SearchError;
use concord_search::model::Searchable;
use stateright::Model;

use crate::fixtures::together;

/// A state of three numbers whose `Hash` omits the last, so that unequal states can collide.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Point(pub(super) i64, pub(super) i64, pub(super) i64);

impl Hash for Point {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.0, self.1).hash(hasher);
    }
}

pub(super) fn at(x: i64) -> Point {
    Point(x, 0, 0)
}

/// An action whose `Debug` text is independent of `==`: unequal actions can share a text, and equal ones can differ.
#[derive(Clone)]
pub(super) struct Move {
    pub(super) id: i64,
    text: String,
    target: Point,
}

pub(super) fn go(id: i64, text: impl ToString, target: Point) -> Move {
    let text = text.to_string();
    Move { id, text, target }
}

impl PartialEq for Move {
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id
    }
}

impl Debug for Move {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// A model given by a closure. Points with a first number of [`OUTSIDE`] are beyond its boundary.
#[derive(Clone)]
pub(super) struct Plane {
    pub(super) initial: Vec<Point>,
    moves: Arc<dyn Fn(Point) -> Vec<Move> + Send + Sync>,
}

pub(super) const OUTSIDE: i64 = i64::MAX;

pub(super) fn plane(moves: impl Fn(Point) -> Vec<Move> + Send + Sync + 'static) -> Plane {
    Plane {
        initial: vec![at(0)],
        moves: Arc::new(moves),
    }
}

/// Returns a model with these transitions: source, action and target.
fn arrows(all: &[(i64, i64, i64)]) -> Plane {
    let all = all.to_vec();
    plane(move |point| {
        let own = all.iter().filter(|(from, ..)| *from == point.0);
        own.map(|&(_, id, to)| go(id, id, at(to))).collect()
    })
}

/// Returns a model in which two numbers count up to `max` independently.
fn grid(max: i64) -> Plane {
    plane(move |Point(x, y, _)| {
        let mut moves = vec![
            go(0, "x", Point(x + 1, y, 0)),
            go(1, "y", Point(x, y + 1, 0)),
        ];
        moves.retain(|it| it.target.0.max(it.target.1) <= max);
        moves
    })
}

impl Model for Plane {
    type State = Point;
    type Action = Move;

    fn init_states(&self) -> Vec<Point> {
        self.initial.clone()
    }

    fn actions(&self, point: &Point, moves: &mut Vec<Move>) {
        moves.extend((self.moves)(*point));
    }

    fn next_state(&self, _: &Point, action: Move) -> Option<Point> {
        Some(action.target)
    }

    fn within_boundary(&self, point: &Point) -> bool {
        point.0 != OUTSIDE
    }
}

/// Runs a check on the backends that resolve fingerprint collisions: in memory on one and two threads, and on disk.
pub(super) fn locally<M: Searchable>(check: &dyn Fn() -> Check<M>) -> Vec<Checked<M>> {
    let on_disk = check().run_on_disk(&Disk::temporary().spill_at(50));
    vec![check().run(), check().threads(2).run(), on_disk.unwrap()]
}

/// Runs a check on two workers, and with a checkpoint from which it resumes.
pub(super) fn shared<M: Searchable<Action: Send>>(
    check: &(dyn Fn() -> Check<M> + Sync),
) -> Vec<Result<Checked<M>, SearchError>> {
    let mut all = together(&Process::workers(2), |_, process| {
        check().run_distributed(process)
    });
    let folder = tempfile::tempdir().unwrap();
    let disk = Disk::checkpoint(folder.path());
    let begun = check().max_depth(1).run_on_disk(&disk);
    all.push(begun.and_then(|_| check().run_on_disk(&disk)));
    all
}

fn everywhere(check: &(dyn Fn() -> Check<Plane> + Sync)) -> Vec<Checked<Plane>> {
    let shared = shared(check).into_iter().map(Result::unwrap);
    shared.chain(locally(check)).collect()
}

#[track_caller]
fn assert_says(text: impl ToString, part: &str) {
    let text = text.to_string();
    assert!(text.contains(part), "no {part:?} in:\n{text}");
}
