//! Splits a log into partitions that are validated separately, and orders lines that have vector clocks or spans.
//!
//! Such lines may be written in any order, so they are held in memory and split into *chains*: sequences in which each
//! line happens before the next. The search treats a chain like the log of one node.

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::rc::Rc;

use concord_search::limits::{Clock, Stop};
use foldhash::fast::FixedState;
use indexmap::IndexSet;
use xxhash_rust::xxh3::xxh3_128;

use super::read::{Entry, Line, LogReader, MIXED_CLOCKS, Read, Reader, Skipped};
use super::{LogError, Place};

/// The maximum number of chains (sequences of ordered lines), which roughly limits the number of concurrent lines.
const MAX_CHAINS: usize = 4_096;

/// The maximum depth of nested spans up to which a span that starts before its parent is corrected.
const MAX_NESTING: usize = 64;

/// The reason why a log was not searched to its end.
pub(super) enum Halt {
    Invalid(LogError),
    Limit(Stop),
}

impl From<LogError> for Halt {
    fn from(error: LogError) -> Self {
        Halt::Invalid(error)
    }
}

impl From<Stop> for Halt {
    fn from(stop: Stop) -> Self {
        Halt::Limit(stop)
    }
}

type Chains = Vec<Vec<Rc<Line>>>;

/// A part of a log that is validated as a separate run: the lines with one key, or all lines if there is no key.
pub(super) struct Partition<'a> {
    pub(super) reading: &'a LogReader<'a>,
    pub(super) key: Option<&'a str>,
    /// The partition's lines as ordered chains, and the locations of truncated lines. `None` if the log is streamed.
    loaded: Option<(Chains, &'a [Place])>,
}

/// A log that is ready to be partitioned.
pub(super) struct Partitions<'a> {
    reading: &'a LogReader<'a>,
    /// The whole log in memory, or `None` if the log is streamed.
    pub(super) loaded: Option<LoadedLog>,
}

#[derive(Default)]
pub(super) struct LoadedLog {
    /// The events, sorted so that each follows all that precede it in time.
    events: Vec<Event>,
    /// For each partition key, the indices of the events that constrain the model.
    keys: BTreeMap<Option<String>, Vec<usize>>,
    /// The indices of the events that order others by messages or span ids.
    links: Vec<usize>,
    torn: Vec<Place>,
    pub(super) ignored: usize,
}

struct Event {
    line: Line,
    node: usize,
    time: Time,
    /// The event's position in the log.
    position: usize,
    /// The positions in the log of the span's parent and of its linked spans.
    causes: Vec<usize>,
}

#[derive(PartialEq)]
enum Time {
    /// The event has no timestamp, and is ordered only by its position in its node's log.
    Position,
    /// A vector clock, with one entry per process name in the log.
    Clock(Box<[u64]>),
    Interval {
        start: u64,
        end: u64,
    },
}

impl Partition<'_> {
    /// Returns a reader for the lines of each chain.
    pub(super) fn readers(&self) -> Result<Vec<Reader<'_, Rc<Line>>>, LogError> {
        let Some((chains, torn)) = &self.loaded else {
            return self.reading.streams();
        };
        let chains = chains.iter().map(|chain| -> Reader<'_, _> {
            Box::new(chain.iter().map(|line| Ok(Read::Line(Rc::clone(line)))))
        });
        // A missing line could belong anywhere in the order, so it has a chain of its own.
        let torn: Reader<'_, _> = Box::new(torn.iter().map(|place| Ok(Read::Torn(place.clone()))));
        Ok(chains.chain([torn]).collect())
    }
}

impl<'a> Partitions<'a> {
    pub(super) fn of(reading: &'a LogReader<'a>, clock: &Clock<'_>) -> Result<Self, Halt> {
        let loaded = (!reading.is_streamable()?).then(|| LoadedLog::read(reading, clock));
        let loaded = loaded.transpose()?;
        Ok(Partitions { reading, loaded })
    }

    pub(super) fn iter(
        &'a self,
        clock: &'a Clock<'_>,
    ) -> impl Iterator<Item = Result<Partition<'a>, Halt>> {
        let reading = self.reading;
        let streamed = self.loaded.is_none().then_some(Ok(Partition {
            reading,
            key: None,
            loaded: None,
        }));
        let loaded = self.loaded.iter().flat_map(move |loaded| {
            loaded.keys.iter().map(move |(key, own)| {
                Ok(Partition {
                    reading,
                    key: key.as_deref(),
                    loaded: Some((loaded.chains(own, clock)?, &loaded.torn[..])),
                })
            })
        });
        streamed.into_iter().chain(loaded)
    }
}

impl Event {
    /// Returns whether this event happens before `other`, judging only by clocks, timestamps and positions. The
    /// relation is transitive.
    fn precedes(&self, other: &Event) -> bool {
        let is_earlier_line = self.node == other.node && self.position < other.position;
        let is_within = |one: &[u64], other: &[u64]| {
            (one.iter().enumerate()).all(|(at, time)| time <= other.get(at).unwrap_or(&0))
        };
        match (&self.time, &other.time) {
            (Time::Position, Time::Position) => is_earlier_line,
            (Time::Clock(own), Time::Clock(others)) => {
                is_within(own, others) && (is_earlier_line || !is_within(others, own))
            }
            // Clocks of different hosts are not comparable, and equal times are concurrent.
            (Time::Interval { end, .. }, Time::Interval { start, .. }) => {
                self.node == other.node && end < start
            }
            _ => false,
        }
    }

    fn sort_key(&self) -> (u128, Reverse<u64>, usize) {
        let (time, end) = match &self.time {
            Time::Position => (0, 0),
            Time::Clock(clock) => (clock.iter().map(|time| u128::from(*time)).sum(), 0),
            Time::Interval { start, end } => ((*start).into(), *end),
        };
        (time, Reverse(end), self.position)
    }
}

impl LoadedLog {
    fn read(reading: &LogReader<'_>, clock: &Clock<'_>) -> Result<Self, Halt> {
        let mut loaded = LoadedLog::default();
        let mut details: Vec<(Option<String>, Vec<String>)> = Vec::new();
        let (mut nodes, mut names) = (
            IndexSet::<_, FixedState>::default(),
            IndexSet::<_, FixedState>::default(),
        );
        let (mut ids, mut has_clocks) = (HashMap::new(), None);
        for (file, reads) in reading.files().enumerate() {
            for read in reads {
                clock.stop_growing().map_or(Ok(()), Err)?;
                clock.reserve(&mut loaded.events, 1)?;
                clock.reserve(&mut details, 1)?;
                let Entry {
                    mut line,
                    node,
                    key,
                    clock,
                    span,
                } = match read? {
                    Read::Line(entry) => entry,
                    Read::Ignored => {
                        loaded.ignored += 1;
                        continue;
                    }
                    Read::Torn(place) => {
                        loaded.torn.push(place);
                        continue;
                    }
                };
                let is_silent =
                    !line.has_constraint() && line.sends.is_empty() && line.receives.is_empty();
                if !is_silent && *has_clocks.get_or_insert(clock.is_some()) != clock.is_some() {
                    return Err(LogError::new(line.place, MIXED_CLOCKS).into());
                }
                let (position, span) = (loaded.events.len(), span.map(|span| *span));
                let interval = span
                    .as_ref()
                    .map(|span| (span.start, span.end.max(span.start)));
                let (instance, id, causes) = span.map_or_else(Default::default, |span| {
                    (Some(span.instance), span.id, span.causes)
                });
                // An exporter that retries repeats spans.
                let original = match id {
                    Some(id) => *ids.entry(id).or_insert(position),
                    None => position,
                };
                if original != position {
                    let differs = line.has_constraint()
                        && (line.packed() != loaded.events[original].line.packed()
                            || key != details[original].0);
                    reading.warn(
                        &line.place,
                        "dropped, because an earlier span has its id".to_owned(),
                        differs.then_some(Skipped::Span),
                    );
                    continue;
                }
                let time = match (clock, interval) {
                    (Some(clock), _) => {
                        let mut times = vec![0; names.len()];
                        for (name, time) in clock {
                            let (at, _) = names.insert_full(name);
                            times.resize(names.len(), 0);
                            times[at] = time;
                        }
                        Time::Clock(times.into())
                    }
                    (_, Some((start, end))) => Time::Interval { start, end },
                    _ => Time::Position,
                };
                line.pack();
                loaded.ignored += usize::from(!line.has_constraint());
                details.push((key, causes));
                loaded.events.push(Event {
                    line,
                    node: nodes.insert_full(node.or(instance).ok_or(file)).0,
                    time,
                    position,
                    causes: Vec::new(),
                });
            }
        }
        let mut is_cause = vec![false; details.len()];
        for (event, (_, causes)) in loaded.events.iter_mut().zip(&mut details) {
            let causes = std::mem::take(causes).into_iter();
            event.causes.extend(
                causes
                    .filter_map(|id| ids.get(&id))
                    .filter(|cause| **cause != event.position),
            );
            event
                .causes
                .iter()
                .for_each(|cause| is_cause[*cause] = true);
        }
        loaded.start_after_causes();
        loaded.events.sort_by_cached_key(Event::sort_key);
        for (index, event) in loaded.events.iter().enumerate() {
            let line = &event.line;
            if line.has_constraint() {
                let key = details[event.position].0.take();
                loaded.keys.entry(key).or_default().push(index);
            }
            if is_cause[event.position]
                || !event.causes.is_empty()
                || !line.sends.is_empty()
                || !line.receives.is_empty()
            {
                loaded.links.push(index);
            }
        }
        if loaded.keys.is_empty() {
            loaded.keys.insert(None, Vec::new());
        }
        reading.lacks_order.set(loaded.lacks_order());
        Ok(loaded)
    }

    /// Returns whether all lines have one time, and that leaves lines concurrent that distinct times would order.
    fn lacks_order(&self) -> bool {
        let mut time = None;
        let mut has_concurrent_lines = false;
        for indices in self.keys.values() {
            let mut siblings = HashSet::new();
            for event in indices.iter().map(|index| &self.events[*index]) {
                if **time.get_or_insert(&event.time) != event.time {
                    return false;
                }
                has_concurrent_lines |= match event.time {
                    Time::Position => return false,
                    // Messages order a log without the help of times.
                    _ if !event.line.receives.is_empty() => return false,
                    Time::Clock(_) => event.node != self.events[indices[0]].node,
                    Time::Interval { .. } => !siblings.insert((event.node, &event.causes)),
                };
            }
        }
        has_concurrent_lines
    }

    /// Delays each span's start to that of its parent and links on the same host. A clock that was set back would
    /// otherwise put a span both before and after its parent.
    fn start_after_causes(&mut self) {
        for _ in 0..MAX_NESTING {
            let mut has_moved = false;
            for at in 0..self.events.len() {
                let event = &self.events[at];
                let causes = event.causes.iter().map(|cause| &self.events[*cause]);
                let starts = causes.filter_map(|cause| match cause.time {
                    Time::Interval { start, .. } if cause.node == event.node => Some(start),
                    _ => None,
                });
                if let Some(earliest) = starts.max()
                    && let Time::Interval { start, end } = &mut self.events[at].time
                    && *start < earliest
                {
                    (*start, *end, has_moved) = (earliest, earliest.max(*end), true);
                }
            }
            if !has_moved {
                break;
            }
        }
    }

    /// Splits the events in `own`, and those that order them, into chains: sequences in which each event happens before
    /// the next.
    fn chains(&self, own: &[usize], clock: &Clock<'_>) -> Result<Chains, Halt> {
        let mut indices = [own, &self.links].concat();
        indices.sort_unstable();
        indices.dedup();
        let (mut chains, mut places) = (Vec::<Chain<'_>>::new(), HashMap::new());
        let mut latest = Vec::new();
        for (rank, index) in (0..).zip(indices) {
            clock.stop_growing().map_or(Ok(()), Err)?;
            let event = &self.events[index];
            let counts = Vec::from_iter(
                chains
                    .iter()
                    .map(|chain| chain.events.partition_point(|it| it.precedes(event))),
            );
            let owner = (event.node, ticked(event, &mut latest));
            let fits = (0..chains.len()).filter(|at| counts[*at] == chains[*at].events.len());
            // Any chain that fits is correct, but the fewest chains result if each has one owner.
            let at = match fits.max_by_key(|at| {
                (
                    chains[*at].owner == owner,
                    chains[*at].lines.last().map(|line| line.rank),
                )
            }) {
                Some(at) if chains[at].owner == owner || owner.1.is_none() => at,
                _ if chains.len() == MAX_CHAINS => {
                    let why = format!("more than the maximum of {MAX_CHAINS} lines are concurrent");
                    return Err(LogError::new(&event.line.place, why).into());
                }
                _ => {
                    chains.push(Chain {
                        owner,
                        ..Chain::default()
                    });
                    chains.len() - 1
                }
            };
            let mut line = match own.binary_search(&index) {
                Ok(_) => event.line.clone(),
                Err(_) => event.line.silenced(),
            };
            (line.rank, line.successors) = (rank, Some(0));
            chains[at].required.resize(counts.len(), 0);
            for (other, count) in counts
                .into_iter()
                .enumerate()
                .filter(|(_, count)| *count > 0)
            {
                chains[other].lines[count - 1].add_successor(event.position, false);
                if other != at && std::mem::replace(&mut chains[at].required[other], count) < count
                {
                    line.after.push((other as u32, count as u32));
                }
            }
            places.insert(event.position, (at, chains[at].lines.len()));
            chains[at].events.push(event);
            chains[at].lines.push(line);
        }
        for chain in &mut chains {
            // A successor of one line succeeds all earlier lines of the chain too.
            let mut later = 0_u128;
            for line in chain.lines.iter_mut().rev() {
                later = later.wrapping_add(line.successors.unwrap_or(0));
                line.successors = Some(later);
            }
        }
        for event in self.links.iter().map(|index| &self.events[*index]) {
            let (chain, number) = places[&event.position];
            for (other, before) in event.causes.iter().map(|cause| places[cause]) {
                chains[other].lines[before].add_successor(event.position, true);
                chains[chain].lines[number]
                    .after
                    .push((other as u32, before as u32 + 1));
            }
        }
        let lines = chains
            .into_iter()
            .map(|chain| chain.lines.into_iter().map(Rc::new).collect());
        Ok(lines.collect())
    }
}

#[derive(Default)]
struct Chain<'a> {
    /// The node that wrote the chain's lines, and the vector clock entry that these lines increment.
    owner: (usize, Option<usize>),
    events: Vec<&'a Event>,
    lines: Vec<Line>,
    /// For each other chain, the number of its lines that must come before the last line of this chain.
    required: Vec<usize>,
}

impl Line {
    fn add_successor(&mut self, position: usize, is_caused: bool) {
        let hash = xxh3_128(&(2 * position as u64 + u64::from(is_caused)).to_le_bytes());
        self.successors = self.successors.map(|sum| sum.wrapping_add(hash));
    }
}

/// Returns an entry of the event's clock that is greater than in all earlier events, which identifies its process.
fn ticked(event: &Event, latest: &mut Vec<u64>) -> Option<usize> {
    let Time::Clock(clock) = &event.time else {
        return None;
    };
    latest.resize(latest.len().max(clock.len()), 0);
    let ticked = clock
        .iter()
        .zip(&*latest)
        .position(|(time, latest)| time > latest);
    for (latest, time) in latest.iter_mut().zip(clock) {
        *latest = (*latest).max(*time);
    }
    ticked
}
