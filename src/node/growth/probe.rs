//! Drives each part of a cluster's state as far as it goes.
//!
//! A breadth-first search that ends at a limit is too shallow to tell a counter from a large, finite field. The probe
//! takes random walks instead, and returns to the state in which a part last set a record (Ecoffet et al., "First return,
//! then explore", 2021). A part that sets [`ENOUGH`] records keeps growing; one at which many steps fail does not.

use std::cell::Cell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;
use std::time::{Duration, Instant};

use concord_checker::cluster::{ActionOf, Packet, State};
use concord_checker::stateright::Model as _;
use concord_search::readable::sorted_by_key;
use foldhash::{HashMap, HashSet};
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::parts::{self, Measures, Part, Place};
use crate::Model;
use crate::cluster::{Adapter, Message, Tick};
use crate::json::stable_hash;
use crate::scenario::stem;
use crate::table::NodeState;

/// The number of records or values at which a part is left alone. A counter in a `u8` reaches it.
pub(super) const ENOUGH: usize = 200;
/// The number of records that suffices for a part that grows together with another, or until the probe's time is up.
pub(super) const MANY: usize = 24;
/// The number of records or values from which a part gets walks of its own.
const PROMISING: usize = 3;
/// The number of steps without progress, for each record so far, after which a part counts as bounded.
const STEPS_PER_RECORD: usize = 32;
/// The maximum of those steps, and the number of steps in the walks from the initial state.
const MAX_IDLE_STEPS: usize = 640;
/// The logarithm of the maximum number of steps before a record at which a walk starts.
const MAX_BACKOFF: u32 = 4;
const WALK_LENGTH: usize = 32;
const LONG_WALK_LENGTH: usize = 320;
const MAX_STEPS: usize = 20_000;
/// The weights of timers, deliveries and other actions in each kind of walk: an even one, and ones in which the network
/// is slow, fast or faulty.
const WEIGHTS: [[u32; 3]; 4] = [[1, 1, 1], [1000, 1, 30], [1, 1000, 30], [10, 1, 100]];

thread_local! {
    static TIMEOUT: Cell<Duration> = const { Cell::new(Duration::from_secs(3)) };
}

/// Sets the maximum time of the probes on this thread. Tests raise it, so that a hint does not depend on the load.
pub fn set_probe_timeout(timeout: Duration) {
    TIMEOUT.set(timeout);
}

/// Returns the end of all probes for the hint of a check with this timeout, which has usually expired.
pub(super) fn common_deadline(timeout: Duration) -> Option<Instant> {
    // A shorter probe would find nothing.
    let min_time = TIMEOUT.get() / 3;
    Instant::now().checked_add(min_time.max(timeout / 4))
}

/// A state that a walk has reached.
struct Visit {
    state: State<Adapter>,
    parent: Option<usize>,
    /// The timer that fired in the step, or else began its chain of messages.
    cause: Option<String>,
    is_firing: bool,
    is_call: bool,
}

/// The progress of one measure of a part at one node.
#[derive(Default)]
pub(super) struct Track {
    /// The number of records or, for the measure [`VARIETY`], of distinct values.
    pub(super) count: usize,
    record: u64,
    values: HashSet<u64>,
    /// The visit with the last progress, and the number of steps from there that have made none.
    anchor: usize,
    idle_steps: usize,
    /// The number of times that each timer has caused progress.
    causes: BTreeMap<String, usize>,
}

/// A part, its node if it has one, and its measure: 0 for [`Measures::sum`], 1 for [`Measures::text_len`], or
/// [`VARIETY`].
pub(super) type TrackId = (Part, Option<u8>, usize);
pub(super) const VARIETY: usize = 2;

pub(super) struct Probe {
    pub(super) model: Model,
    pub(super) tracks: BTreeMap<TrackId, Track>,
    /// The duration of each timer, by its stem.
    pub(super) durations: BTreeMap<String, Duration>,
    /// Whether the maximum time or number of steps has ended the probe.
    pub(super) is_cut_short: bool,
    /// The number of steps that the walks have tried.
    steps: usize,
    deadline: Instant,
    visits: Vec<Visit>,
    /// The cause of the step that first sent each message.
    origins: HashMap<Packet<Message>, Option<String>>,
    /// The node states that are measured already.
    measured: HashSet<NodeState>,
    random: ChaCha8Rng,
}

impl Probe {
    pub(super) fn run(model: Model, common_deadline: Option<Instant>) -> Self {
        let deadline = Instant::now() + TIMEOUT.get();
        let mut probe = Probe {
            model,
            tracks: BTreeMap::new(),
            durations: BTreeMap::new(),
            is_cut_short: false,
            steps: 0,
            deadline: common_deadline.map_or(deadline, |common| common.min(deadline)),
            visits: Vec::new(),
            origins: HashMap::default(),
            measured: HashSet::default(),
            random: ChaCha8Rng::seed_from_u64(0),
        };
        probe.visit(Visit {
            state: probe.model.init_states().remove(0),
            parent: None,
            cause: None,
            is_firing: false,
            is_call: false,
        });
        for length in [WALK_LENGTH, LONG_WALK_LENGTH] {
            let end = probe.steps + MAX_IDLE_STEPS;
            while probe.steps < end && probe.is_open() {
                probe.walk(0, length);
            }
            while probe.is_open()
                && let Some(id) = probe.most_promising()
            {
                probe.pursue(&id);
            }
        }
        probe
    }

    fn is_open(&self) -> bool {
        !self.is_cut_short && self.growing().is_none()
    }

    /// Takes a walk from near a track's last progress.
    fn pursue(&mut self, id: &TrackId) {
        let track = &self.tracks[id];
        let anchor = track.anchor;
        // A counter may rise only once in many steps.
        let length = WALK_LENGTH.max(4 * self.path(anchor).count() / track.count);
        // The step with the record, or one shortly before it, may also have ended the growth.
        let backoff = self.random.random_range(0..=MAX_BACKOFF);
        let back = self.random.random_range(0..1_usize << backoff);
        let start = self.path(anchor).nth(back).unwrap_or(0);
        let before = self.steps;
        self.walk(start, length.min(LONG_WALK_LENGTH));
        if let Some(track) = self
            .tracks
            .get_mut(id)
            .filter(|track| track.anchor == anchor)
        {
            track.idle_steps += self.steps - before;
        }
    }

    /// Returns the track with the most records, if it keeps growing.
    pub(super) fn growing(&self) -> Option<&Track> {
        let sizes = self
            .tracks
            .iter()
            .filter(|((.., measure), _)| *measure != VARIETY);
        let rising = sizes
            .map(|(_, track)| track)
            .filter(|track| self.is_rising(track));
        let track = rising.max_by_key(|track| track.count)?;
        let enough = if self.is_cut_short { MANY } else { ENOUGH };
        (track.count >= enough).then_some(track)
    }

    /// Returns whether a track has made progress in the later half of the probe.
    pub(super) fn is_rising(&self, track: &Track) -> bool {
        track.anchor >= self.visits.len() / 2
    }

    /// Returns the timers that may feed a track, the most likely one first.
    pub(super) fn suspects(&self, track: &Track) -> Vec<String> {
        let mut firings = BTreeMap::<&String, usize>::new();
        for visit in self.path(track.anchor).map(|index| &self.visits[index]) {
            if let (Some(timer), true) = (&visit.cause, visit.is_firing) {
                *firings.entry(timer).or_default() += 1;
            }
        }
        let mut timers = Vec::from_iter(firings);
        // A timer that fires only a few times may begin the growth, but does not feed it.
        timers.retain(|(_, firings)| *firings >= MANY / 3);
        sorted_by_key(timers, |(timer, firings)| {
            (track.causes.get(*timer), *firings)
        })
        .into_iter()
        .rev()
        .map(|(timer, _)| timer.clone())
        .collect()
    }

    /// Returns the number of calls on the way to a track's last progress.
    pub(super) fn calls(&self, track: &Track) -> usize {
        let path = self.path(track.anchor);
        path.filter(|index| self.visits[*index].is_call).count()
    }

    /// Returns the nodes at which a part has set many records, or has many values.
    pub(super) fn owners(&self, part: &Part, is_variety: bool) -> BTreeSet<u8> {
        let tracks = self.tracks.iter().filter(|((other, _, measure), track)| {
            other == part && (*measure == VARIETY) == is_variety && track.count >= MANY / 3
        });
        tracks.filter_map(|((_, node, _), _)| *node).collect()
    }

    /// Returns the open track that has failed least often, preferring records to values and many to few.
    fn most_promising(&self) -> Option<TrackId> {
        let open = self.tracks.iter().filter(|(_, track)| {
            (PROMISING..ENOUGH).contains(&track.count)
                && track.idle_steps < (track.count * STEPS_PER_RECORD).min(MAX_IDLE_STEPS)
        });
        let (id, _) = open.min_by_key(|((.., measure), track)| {
            (
                track.idle_steps / WALK_LENGTH,
                *measure == VARIETY,
                Reverse(track.count),
            )
        })?;
        Some(id.clone())
    }

    /// Returns the indices of a visit and of those before it.
    fn path(&self, last: usize) -> impl Iterator<Item = usize> {
        successors(Some(last), |index| self.visits[*index].parent)
    }

    fn walk(&mut self, mut current: usize, length: usize) {
        let weights = *WEIGHTS.choose(&mut self.random).expect("it is not empty");
        for _ in 0..length {
            self.steps += 1;
            self.is_cut_short = self.steps > MAX_STEPS || Instant::now() >= self.deadline;
            let next = (!self.is_cut_short).then(|| self.step(current, weights));
            let Some(next) = next.flatten() else {
                return;
            };
            current = self.visit(next);
        }
    }

    /// Takes a random action, if there is one.
    fn step(&mut self, parent: usize, weights: [u32; 3]) -> Option<Visit> {
        let before = &self.visits[parent];
        let mut actions = Vec::new();
        self.model.actions(&before.state, &mut actions);
        let mut classes = weights.map(|weight| (weight, Vec::new()));
        for action in actions {
            let class = match action {
                ActionOf::Tick { .. } => 0,
                ActionOf::Deliver { .. } => 1,
                _ => 2,
            };
            classes[class].1.push(action);
        }
        let weight =
            |(weight, actions): &(u32, Vec<_>)| if actions.is_empty() { 0 } else { *weight };
        let (_, actions) = classes.choose_weighted(&mut self.random, weight).ok()?;
        let action = actions.choose(&mut self.random)?;
        let (cause, is_firing) = match action.clone() {
            ActionOf::Tick {
                tick: Tick::Timer(name) | Tick::Timeout(name),
                ..
            } => (Some(stem(&name).to_owned()), true),
            ActionOf::Tick { .. } => (before.cause.clone(), false),
            ActionOf::Deliver { to, from, message } => {
                let origin = self.origins.get(&Packet { to, from, message });
                (origin.cloned().flatten(), false)
            }
            _ => (None, false),
        };
        Some(Visit {
            state: self.model.next_state(&before.state, action.clone())?,
            parent: Some(parent),
            cause,
            is_firing,
            is_call: matches!(action, ActionOf::Call { .. }),
        })
    }

    /// Records a visit with the measures of its new parts, and returns its index.
    fn visit(&mut self, visit: Visit) -> usize {
        let state = &visit.state;
        let packets = state.network.packets();
        let mut shared = vec![(
            Part::whole(Place::InFlight),
            Measures::of_count(packets.len() + self.model.protocol.segment_count(state)),
        )];
        let clocks = Measures {
            sum: 0,
            text_len: 0,
            hash: stable_hash(&state.ghost().clocks),
        };
        shared.push((Part::whole(Place::Clocks), clocks));
        for packet in packets {
            if !self.origins.contains_key(packet) {
                self.origins.insert(packet.clone(), visit.cause.clone());
                parts::split(
                    Place::Messages,
                    String::new(),
                    &packet.message.body,
                    &mut shared,
                );
            }
        }
        let mut measured = vec![(None, shared)];
        for (node, machine) in state.machines() {
            if let Some(state) = &machine.state
                && self.measured.insert(state.clone())
            {
                measured.push((Some(node as u8), parts::of_node(state)));
                let durations = state
                    .timers
                    .iter()
                    .filter_map(|timer| Some((stem(&timer.name).to_owned(), timer.duration?)));
                self.durations.extend(durations);
            }
        }
        let index = self.visits.len();
        for (node, parts) in measured {
            for (part, measures) in parts {
                let sizes = [measures.sum, measures.text_len];
                for measure in 0..=VARIETY {
                    let track = self
                        .tracks
                        .entry((part.clone(), node, measure))
                        .or_default();
                    let is_progress = match sizes.get(measure) {
                        Some(size) => {
                            let is_record = *size > track.record;
                            track.record = track.record.max(*size);
                            is_record
                        }
                        None => track.values.insert(measures.hash),
                    };
                    if is_progress {
                        track.advance(index, visit.cause.as_ref());
                    }
                }
            }
        }
        self.visits.push(visit);
        index
    }
}

impl Track {
    fn advance(&mut self, visit: usize, cause: Option<&String>) {
        self.count += 1;
        self.anchor = visit;
        self.idle_steps = 0;
        if let Some(timer) = cause {
            *self.causes.entry(timer.clone()).or_default() += 1;
        }
    }
}
