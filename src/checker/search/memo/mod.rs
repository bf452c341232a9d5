//! Models of parts: each step is computed once for all states that agree in what it reads.
//!
//! A state is a row of numbers, one for each part (Spin's collapse compression stores states like
//! that). What a step does to a part is looked up by the parts that were read when it was computed. So
//! the search handles rows only, and a model is asked for nothing but what was never asked before.

mod machine;
mod tables;

use std::collections::VecDeque;

pub(crate) use machine::{Becomes, Entry, Machine, Move};
pub(crate) use tables::{Asked, Missing, Question, View};

use super::audit;
use super::defects::{Defect, has};
use super::fairness::{Instance, PLAIN};
use super::frontier::{Detail, Frontier, PIECE, Steps};
use super::identifier::Identifier;
use super::limits::Clock;
use super::pool::ThreadPool;
use super::visited::{UNKNOWN, Visited};

/// Pieces that each thread expands before their successors are numbered.
const PIECES: usize = 8;

/// A model that answers questions about its states.
pub(crate) trait Learner {
    /// Returns the number of parts of a state.
    fn width(&self) -> usize;

    /// The initial states as rows, one after the other.
    fn initial(&mut self, machine: &mut Machine) -> Vec<u32>;

    /// Computes what is missing.
    fn learn(&mut self, missing: &Missing, machine: &mut Machine);

    /// From now on only the predicates with these bits are asked for.
    fn narrow(&mut self, open: u64, machine: &mut Machine);

    /// Executes every step out of a state, and says how that differs from what was looked up. `bits`
    /// are the values of the predicates that are `open`.
    fn difference(&mut self, sample: &Sample, open: u64, machine: &mut Machine) -> Option<String>;

    /// What each label stands for.
    fn instances(&self) -> Vec<Option<Instance>>;
}

/// What was looked up for one state.
#[derive(Default)]
pub(crate) struct Sample {
    pub(crate) row: Vec<u32>,
    /// Values of its predicates.
    pub(crate) bits: u64,
    /// The rows to which its steps lead, one after the other.
    pub(crate) targets: Vec<u32>,
    pub(crate) kinds: Vec<u16>,
    pub(crate) labels: Vec<u32>,
}

/// The layers of a search, as rows.
pub(crate) struct Memoized<'a> {
    known: Known<'a>,
    identifier: &'a Identifier,
    width: usize,
    has_liveness: bool,
    pool: ThreadPool,
    layer: VecDeque<Piece>,
    next: VecDeque<Piece>,
    block: Vec<Expanded>,
    /// Bits of the predicates that mattered last.
    open: u64,
    /// The calls into the model that an unmemoized search would have made; `None` unless the search is audited.
    calls: Option<usize>,
}

/// What is known, and who knows the rest.
struct Known<'a> {
    machine: Machine,
    learner: Box<dyn Learner + 'a>,
}

/// States of one layer with the values of their predicates.
#[derive(Default)]
struct Piece {
    rows: Vec<u32>,
    bits: Vec<u64>,
}

/// A piece after its expansion.
#[derive(Default)]
struct Expanded {
    from: Piece,
    /// Unknown successors, and the index in `from` of the state that each was reached from.
    unknown: Vec<u32>,
    parents: Vec<u32>,
}

/// Steps out of some states.
#[derive(Default)]
struct Moves {
    counts: Vec<u32>,
    kinds: Vec<u16>,
    labels: Vec<u32>,
    targets: Vec<u32>,
    /// Indices of states whose steps were not all known.
    missing: Vec<usize>,
}

impl<'a> Memoized<'a> {
    pub(crate) fn new(
        learner: Box<dyn Learner + 'a>,
        machine: Machine,
        identifier: &'a Identifier,
        pool: ThreadPool,
        detail: Detail,
        is_audited: bool,
    ) -> Self {
        Memoized {
            width: learner.width(),
            known: Known { machine, learner },
            identifier,
            has_liveness: detail == Detail::Graph,
            pool,
            layer: VecDeque::new(),
            next: VecDeque::new(),
            block: Vec::new(),
            open: 0,
            calls: is_audited.then_some(0),
        }
    }

    /// Completes the steps of those states of which some were missing.
    fn complete(&mut self, rows: &[u32], moves: Moves) -> Moves {
        if moves.missing.is_empty() {
            return moves;
        }
        let mut all = Moves::default();
        let mut state = Begun::default();
        let mut missing = moves.missing.iter().peekable();
        let mut begun = 0;
        for (at, count) in moves.counts.iter().enumerate() {
            if missing.next_if_eq(&&at).is_some() {
                let row = &rows[at * self.width..][..self.width];
                let state = state.next();
                self.known.learn(|machine| all.push(machine, row, state));
            } else {
                let row = begun..begun + *count as usize;
                all.append(&moves, row, self.width);
            }
            begun += *count as usize;
        }
        all
    }

    /// Puts states at the end of the next layer, in pieces of one size: threads share them.
    fn append(&mut self, piece: &Piece) {
        let mut begun = 0;
        while begun < piece.bits.len() {
            if self.next.back().is_none_or(|last| last.bits.len() >= PIECE) {
                self.next.push_back(Piece::default());
            }
            let Some(last) = self.next.back_mut() else {
                return;
            };
            let end = piece.bits.len().min(begun + PIECE - last.bits.len());
            last.bits.extend_from_slice(&piece.bits[begun..end]);
            let rows = &piece.rows[begun * self.width..end * self.width];
            last.rows.extend_from_slice(rows);
            begun = end;
        }
    }

    /// Executes states of a piece again: the first ones of an audited search, and always at least one.
    fn audit(&mut self, piece: &Piece, moves: &Moves) {
        // The choice varies from piece to piece.
        let sample = piece.rows.iter().sum::<u32>() as usize % moves.counts.len();
        for (at, count) in moves.counts.iter().enumerate() {
            let repeats = self.calls.map_or(0, audit::initial_repeats);
            for _ in 0..repeats.max((at == sample).into()) {
                self.verify(piece, moves, at);
            }
            self.calls = self.calls.map(|calls| calls + 1 + *count as usize);
        }
    }

    /// Panics if the memoized transitions of a state differ from the model's.
    fn verify(&mut self, piece: &Piece, moves: &Moves, at: usize) {
        let stutters = usize::from(self.known.machine.stutter.is_some());
        let begun = moves.counts[..at].iter().sum::<u32>() as usize;
        let steps = begun..begun + moves.counts[at] as usize - stutters;
        let sample = Sample {
            row: piece.rows[at * self.width..][..self.width].to_vec(),
            bits: piece.bits[at],
            targets: moves.targets[steps.start * self.width..steps.end * self.width].to_vec(),
            kinds: moves.kinds[steps.clone()].to_vec(),
            labels: moves.labels[steps].to_vec(),
        };
        let Known { machine, learner } = &mut self.known;
        if let Some(difference) = learner.difference(&sample, self.open, machine) {
            panic!("the model is nondeterministic, or a memoized result is stale: {difference}");
        }
    }
}

impl Known<'_> {
    /// Asks until everything that is asked for is known.
    fn learn<R>(&mut self, mut ask: impl FnMut(&Machine) -> Result<R, Missing>) -> R {
        loop {
            match ask(&self.machine) {
                Ok(answer) => return answer,
                Err(missing) => self.learner.learn(&missing, &mut self.machine),
            }
        }
    }
}

/// A state whose steps are being looked up.
#[derive(Default)]
struct Begun {
    list: machine::Begun,
    moves: Vec<u32>,
    is_listed: bool,
    /// Moves whose targets are known.
    done: usize,
}

impl Begun {
    /// Goes on to another state.
    fn next(&mut self) -> &mut Self {
        self.list = machine::Begun::default();
        self.moves.clear();
        self.is_listed = false;
        self.done = 0;
        self
    }
}

impl Moves {
    /// Adds the steps out of one state. Where something is missing, those before it stay; who asks on with
    /// the same `begun` adds the others.
    fn push(&mut self, machine: &Machine, row: &[u32], begun: &mut Begun) -> Result<(), Missing> {
        let mut asked = Asked::about(row);
        if !begun.is_listed {
            machine.moves(&mut asked, &mut begun.moves, &mut begun.list)?;
            begun.is_listed = true;
            if begun.moves.len() > 2 && has(Defect::SkippedSuccessor) {
                begun.moves.pop();
            }
        }
        while let Some(step) = begun.moves.get(begun.done) {
            let step = machine.get(*step);
            let end = self.targets.len();
            if let Err(missing) = machine.target(step, &mut asked, &mut self.targets) {
                self.targets.truncate(end);
                return Err(missing);
            }
            self.kinds.push(step.kind);
            self.labels.push(step.label);
            begun.done += 1;
        }
        if let Some(kind) = machine.stutter {
            self.targets.extend_from_slice(row);
            self.kinds.push(kind);
            self.labels.push(PLAIN);
        }
        let stutters = u32::from(machine.stutter.is_some());
        self.counts.push(begun.moves.len() as u32 + stutters);
        Ok(())
    }

    fn append(&mut self, other: &Moves, steps: std::ops::Range<usize>, width: usize) {
        self.counts.push(steps.len() as u32);
        self.kinds.extend_from_slice(&other.kinds[steps.clone()]);
        self.labels.extend_from_slice(&other.labels[steps.clone()]);
        let targets = &other.targets[steps.start * width..steps.end * width];
        self.targets.extend_from_slice(targets);
    }
}

impl Frontier for Memoized<'_> {
    fn begin(&mut self) -> Steps {
        let unknown = self.known.learner.initial(&mut self.known.machine);
        let fingerprints = unknown
            .chunks_exact(self.width)
            .map(|row| self.identifier.identify(row));
        let steps = Steps::beginning(fingerprints.collect());
        self.block = vec![Expanded {
            from: Piece::default(),
            parents: vec![NOBODY; steps.unknown.len()],
            unknown,
        }];
        steps
    }

    fn next_layer(&mut self) {
        self.layer = std::mem::take(&mut self.next);
    }

    fn expand(&mut self, visited: &Visited, clock: &Clock<'_>) -> Vec<Steps> {
        if let Some(stop) = clock.stop() {
            self.block.clear();
            return vec![Steps {
                stop: Some(stop),
                ..Steps::default()
            }];
        }
        let width = self.width;
        let mut complete = Vec::new();
        if self.pool.threads() == 1 {
            let piece = self.layer.pop_front().unwrap_or_default();
            let mut moves = Moves::default();
            let mut state = Begun::default();
            for row in piece.rows.chunks_exact(width) {
                let state = state.next();
                self.known.learn(|machine| moves.push(machine, row, state));
            }
            complete.push((piece, moves));
        } else {
            let pieces = self.pool.threads() * PIECES;
            let pieces: Vec<Piece> = self.layer.drain(..pieces.min(self.layer.len())).collect();
            let machine = &self.known.machine;
            let moves = self.pool.share(pieces.iter().collect(), |piece: &Piece| {
                expand(machine, &piece.rows, width)
            });
            for (piece, moves) in pieces.into_iter().zip(moves) {
                let moves = self.complete(&piece.rows, moves);
                complete.push((piece, moves));
            }
        }
        for (piece, moves) in &complete {
            self.audit(piece, moves);
        }
        let (identifier, has_liveness) = (self.identifier, self.has_liveness);
        let looked_up = self.pool.share(complete, |(piece, moves)| {
            look_up(visited, identifier, piece, moves, width, has_liveness)
        });
        let (steps, block) = looked_up.into_iter().unzip();
        self.block = block;
        steps
    }

    fn keep(&mut self, fresh: &[Vec<bool>], open: u64) -> Vec<Vec<u64>> {
        if open != self.open {
            self.open = open;
            let Known { machine, learner } = &mut self.known;
            learner.narrow(open, machine);
        }
        let width = self.width;
        let block: Vec<_> = self.block.drain(..).zip(fresh).collect();
        let mut kept = Vec::with_capacity(block.len());
        if self.pool.threads() == 1 {
            for (expanded, fresh) in block {
                let known = &mut self.known;
                kept.push(expanded.keep(fresh, width, |row, from| {
                    known.learn(|machine| machine.judge(row, from))
                }));
            }
        } else {
            let machine = &self.known.machine;
            let tried = self
                .pool
                .share(block, |(expanded, fresh): (Expanded, &Vec<bool>)| {
                    let mut missing = Vec::new();
                    let mut at = 0;
                    let piece = expanded.keep(fresh, width, |row, from| {
                        at += 1;
                        machine.judge(row, from).unwrap_or_else(|_| {
                            missing.push(at - 1);
                            0
                        })
                    });
                    (piece, missing)
                });
            for (mut piece, missing) in tried {
                for at in missing {
                    let row = &piece.rows[at * width..][..width];
                    piece.bits[at] = self.known.learn(|machine| machine.judge(row, None));
                }
                kept.push(piece);
            }
        }
        let bits = kept.iter().map(|piece| piece.bits.clone()).collect();
        for piece in kept {
            self.append(&piece);
        }
        bits
    }

    fn instances(&mut self) -> Vec<Option<Instance>> {
        self.known.learner.instances()
    }
}

/// The parent of an initial state.
const NOBODY: u32 = u32::MAX;

/// The steps out of some states, as far as they are known.
fn expand(machine: &Machine, rows: &[u32], width: usize) -> Moves {
    let mut moves = Moves::default();
    let mut state = Begun::default();
    for (at, row) in rows.chunks_exact(width).enumerate() {
        let (steps, targets) = (moves.kinds.len(), moves.targets.len());
        if moves.push(machine, row, state.next()).is_err() {
            moves.kinds.truncate(steps);
            moves.labels.truncate(steps);
            moves.targets.truncate(targets);
            moves.missing.push(at);
            moves.counts.push(0);
        }
    }
    moves
}

fn look_up(
    visited: &Visited,
    identifier: &Identifier,
    from: Piece,
    moves: Moves,
    width: usize,
    has_liveness: bool,
) -> (Steps, Expanded) {
    let rows = moves.targets.chunks_exact(width);
    let fingerprints: Vec<_> = rows.map(|row| identifier.identify(row)).collect();
    let mut steps = Steps {
        counts: moves.counts,
        kinds: moves.kinds,
        labels: if has_liveness {
            moves.labels
        } else {
            Vec::new()
        },
        targets: Vec::with_capacity(fingerprints.len()),
        ..Steps::default()
    };
    visited.find_all(&fingerprints, &mut steps.targets);
    let mut unknown = Vec::new();
    let mut parents = Vec::new();
    let (mut parent, mut end) = (0, steps.counts.first().copied().unwrap_or(0));
    for (place, (target, fingerprint)) in steps.targets.iter().zip(&fingerprints).enumerate() {
        if *target == UNKNOWN {
            while place as u32 >= end {
                parent += 1;
                end += steps.counts[parent];
            }
            steps.unknown.push(*fingerprint);
            steps.places.push(place as u32);
            unknown.extend_from_slice(&moves.targets[place * width..][..width]);
            parents.push(parent as u32);
        }
    }
    let expanded = Expanded {
        from,
        unknown,
        parents,
    };
    (steps.tally(), expanded)
}

impl Expanded {
    /// The new ones of the unknown states. `judge` gives the values of the predicates of a state; it is
    /// told those of the state that it was reached from, if there is one.
    fn keep(
        self,
        fresh: &[bool],
        width: usize,
        mut judge: impl FnMut(&[u32], Option<(&[u32], u64)>) -> u64,
    ) -> Piece {
        let mut piece = Piece::default();
        let unknown = self.unknown.chunks_exact(width).zip(&self.parents);
        for ((row, parent), _) in unknown.zip(fresh).filter(|(_, is_new)| **is_new) {
            let parent = *parent as usize;
            let bits = self.from.bits.get(parent);
            let from = bits.map(|bits| (&self.from.rows[parent * width..][..width], *bits));
            piece.bits.push(judge(row, from));
            piece.rows.extend_from_slice(row);
        }
        piece
    }
}
