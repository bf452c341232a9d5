//! A depth-first search for one model behavior that explains a log. It visits each *configuration* once: a pair of a
//! cut (a consistent prefix of the log) and a model state.
//!
//! It tries lines in log order, and hidden steps only where no line matches without them. Two reductions skip
//! equivalent orders:
//!
//! - A line that changes no state and fits now is taken at once. Taking it later could enable nothing more.
//! - Of enabled lines with equal constraints and equal successors, only one is tried.
//!
//! One early wrong choice can hide an explanation behind exponentially many dead ends. So the search restarts at
//! doubling intervals with another order of successors. It remembers the dead ends, and therefore stays complete.

use concord_search::fingerprint::{Fingerprint, Hashing};
use concord_search::limits::Stop;
use concord_search::model::State;
use foldhash::{HashSet, HashSetExt as _};
use xxhash_rust::xxh3::xxh3_128;

use super::LogError;
use super::order::Cut;
use super::read::Line;
use super::search::Search;
use super::stepper::{PathSummary, States};

/// The number of dead ends after which the depth-first search first restarts.
const FIRST_RESTART: usize = 256;

/// Identifies a search configuration: the fingerprint of a log prefix, and a model state or its representative.
type Key = (Fingerprint, State);

/// An entry of the depth-first search stack: a state on the current path, and the progress of its expansion.
struct Frame {
    step: Successor,
    /// The number of next log lines that were tried from this state without hidden steps.
    tried: usize,
    /// The number of hidden steps that were tried from this state, and the number of states that they reached.
    hidden: (u16, usize),
    /// Whether all successors of this state were generated.
    is_expanded: bool,
    /// The successors that remain to be visited, with the most promising one last.
    pending: Vec<Successor>,
}

#[derive(Clone)]
struct Successor {
    /// The index of the chain (a sequence of log lines) whose line led to this state, or `None` for an initial state.
    chain: Option<usize>,
    state: State,
    ways: PathSummary,
}

/// The configurations (pairs of a log prefix and a model state) that the depth-first search has visited.
struct Visited {
    /// The configurations from which the rest of the log cannot be explained. Those on the current path need no entry:
    /// they cannot recur, because each step consumes a line.
    dead_ends: HashSet<Key>,
    /// The number of visited configurations at each depth.
    widths: Vec<usize>,
    /// The visited configurations that explain the most lines.
    deepest: Vec<(Cut, Successor)>,
}

impl Search<'_> {
    /// Searches depth first for one explanation of the log. Afterwards, `layer` has the states that explain the most
    /// lines.
    pub(super) fn depth_first(&mut self) -> Result<Result<(), Stop>, LogError> {
        (self.is_exhaustive, self.order.packs) = (false, true);
        let mut visited = Visited {
            dead_ends: HashSet::new(),
            widths: Vec::new(),
            deepest: Vec::new(),
        };
        let mut result = Ok(false);
        for round in 0.. {
            result = self.explore(&mut visited, round)?;
            if !matches!(result, Ok(false)) {
                break;
            }
        }
        // The ids of the initial layer are stale, unless it is empty.
        self.layer.retain(|_, states| states.is_empty());
        for (cut, Successor { state, ways, .. }) in visited.deepest {
            let state = self.stepper.space.add(state);
            self.layer.entry(cut).or_default().insert(state, ways);
        }
        Ok(result.map(drop))
    }

    /// Searches until a restart is due. Returns `true` if the search has ended instead.
    fn explore(
        &mut self,
        visited: &mut Visited,
        round: u32,
    ) -> Result<Result<bool, Stop>, LogError> {
        let (mut cut, mut dead_ends) = (vec![0; self.furthest.len()], 0);
        // The line after the next shows whether the next is the last of its chain.
        (0..cut.len()).try_for_each(|chain| self.order.read(chain, 2))?;
        let (mut initial, mut stack) = (self.initial(), Vec::<Frame>::new());
        initial.reverse();
        loop {
            let Some(step) = stack
                .last_mut()
                .map_or(&mut initial, |frame| &mut frame.pending)
                .pop()
            else {
                match stack.last_mut() {
                    None => return Ok(Ok(true)),
                    Some(frame) if frame.is_expanded => {
                        visited.dead_ends.insert(self.key(&cut, &frame.step.state));
                        frame
                            .step
                            .chain
                            .into_iter()
                            .for_each(|chain| cut[chain] -= 1);
                        stack.pop();
                        dead_ends += 1;
                    }
                    Some(frame) => {
                        if let Err(interruption) = self.expand(frame, &cut, round) {
                            return Ok(Err(interruption));
                        }
                    }
                }
                continue;
            };
            // A restart repeats the current path, which must not cost more than the dead ends did.
            if dead_ends >> round.min(usize::BITS - 1) > FIRST_RESTART && dead_ends > stack.len() {
                let path = &mut visited.widths[..stack.len()];
                path.iter_mut().for_each(|width| *width -= 1);
                return Ok(Ok(false));
            }
            step.chain.into_iter().for_each(|chain| cut[chain] += 1);
            let is_new_depth = visited
                .widths
                .get(stack.len())
                .is_none_or(|width| *width == 0);
            if !is_new_depth && visited.dead_ends.contains(&self.key(&cut, &step.state)) {
                step.chain.into_iter().for_each(|chain| cut[chain] -= 1);
                continue;
            }
            if let Some(chain) = step.chain {
                self.order.read(chain, cut[chain] + 2)?;
                self.furthest[chain] = self.furthest[chain].max(cut[chain]);
            }
            let depth = stack.len();
            if depth == visited.widths.len() {
                self.depth = depth;
                visited.widths.push(0);
                visited.deepest.clear();
            }
            if depth == self.depth {
                visited.deepest.push((cut.clone(), step.clone()));
            }
            visited.widths[depth] += 1;
            let measured = self.stepper.measure(visited.widths[depth]);
            if measured.is_err() || self.is_beyond() || self.order.next(&cut).next().is_none() {
                return Ok(measured.map(|()| true));
            }
            stack.push(Frame {
                step,
                tried: 0,
                hidden: (0, 1),
                is_expanded: false,
                pending: Vec::new(),
            });
        }
    }

    fn key(&self, cut: &Cut, state: &State) -> Key {
        let hashing = Hashing {
            seed: 0,
            is_wide: true,
        };
        let model = self.stepper.space.model;
        let representative = self.is_symmetric.then(|| model.representative(state));
        let state = representative.flatten().unwrap_or_else(|| state.clone());
        (hashing.fingerprint(cut), state)
    }

    /// Generates further successors of a stack frame, by trying one more log line, or all lines after more hidden
    /// steps.
    fn expand(&mut self, frame: &mut Frame, cut: &Cut, round: u32) -> Result<(), Stop> {
        if self.stepper.space.is_crowded(0) {
            self.stepper.space.keep(&[]);
        }
        let Successor { state, ways, .. } = frame.step.clone();
        let (states, hidden) = (self.stepper.states([(state, ways)]), self.stepper.hidden);
        let most = if hidden.kinds.is_empty() {
            0
        } else {
            hidden.most
        };
        let chains = self.choices(cut);
        if frame.tried == 0 {
            for &chain in &chains {
                // An observation also allows hidden steps before it, which taking it now would forfeit.
                let is_inert =
                    |line: &Line| !line.has_constraint() || line.is_observation && most == 0;
                if self.order.line(chain, cut[chain]).is_some_and(is_inert) {
                    frame.pending = self.take(chain, cut, &states)?;
                    frame.is_expanded = !frame.pending.is_empty();
                    if frame.is_expanded {
                        return Ok(());
                    }
                }
            }
        }
        while frame.pending.is_empty()
            && let Some(&chain) = chains.get(frame.tried)
        {
            frame.pending = self.take(chain, cut, &states)?;
            frame.tried += 1;
        }
        if frame.pending.is_empty() {
            let (steps, size) = frame.hidden;
            let steps = steps.saturating_add(1 + steps / 4).min(most);
            let states = self.stepper.with_hidden(&states, steps)?;
            (frame.hidden, frame.is_expanded) =
                ((steps, states.len()), steps == most || states.len() == size);
            for &chain in chains.iter().filter(|_| states.len() > size) {
                frame.pending.extend(self.take(chain, cut, &states)?);
            }
        }
        // Some logs mostly have steps that make progress, and others many that change nothing.
        let is_late =
            |next: &Successor| (next.state == frame.step.state) == round.is_multiple_of(2);
        frame
            .pending
            .sort_by_key(|next| (next.ways.hidden, is_late(next)));
        frame.pending.reverse();
        frame.pending.shrink_to_fit();
        Ok(())
    }

    fn initial(&self) -> Vec<Successor> {
        let states = (0..).zip(self.stepper.space.model.initial());
        let successor = |(index, state)| Successor {
            chain: None,
            state,
            ways: PathSummary::initial(index),
        };
        states.map(successor).collect()
    }

    /// Returns the chains whose next lines should be tried, in log order. Of equivalent lines, only one is included.
    fn choices(&self, cut: &Cut) -> Vec<usize> {
        let mut lines = Vec::from_iter(self.order.enabled(cut));
        lines.sort_by_key(|(_, line)| line.rank);
        let mut distinct = HashSet::new();
        lines.retain(|&(chain, line)| {
            let is_last = || self.order.line(chain, cut[chain] + 1).is_none();
            let successors = line.successors.or_else(|| is_last().then_some(0));
            (successors.filter(|_| line.sends.is_empty())).is_none_or(|successors| {
                distinct.insert((successors, xxh3_128(line.packed().as_bytes())))
            })
        });
        lines.into_iter().map(|(chain, _)| chain).collect()
    }

    /// Returns the successors of `states` that match the next log line of a chain.
    fn take(&mut self, chain: usize, cut: &Cut, states: &States) -> Result<Vec<Successor>, Stop> {
        let mut next = States::default();
        if let Some(line) = self.order.line(chain, cut[chain]) {
            (self.stepper).step(
                states,
                line.constraint().as_deref(),
                Some(&line.place),
                &mut next,
            )?;
        }
        let successor = |(state, ways)| Successor {
            chain: Some(chain),
            state: self.stepper.space.state(state).clone(),
            ways,
        };
        Ok(next.into_iter().map(successor).collect())
    }
}
