//! Detects field paths that a log's patterns use but the model does not have. A misspelled field would otherwise match
//! as absent.

use std::hash::BuildHasher as _;

use concord_search::breadth_first::BreadthFirst;
use concord_search::limits::{Clock, Stop};
use concord_search::model::{Action, Description, State};
use foldhash::HashSet;
use foldhash::fast::FixedState;
use indexmap::IndexMap;
use rand::SeedableRng as _;
use rand::seq::IndexedRandom as _;
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

use super::model::{Label, view};
use super::pattern::{OPTIONAL, Path, View, child, elements, entries, is_record};
use super::value;
use super::variant::{self, Constructor};
use super::{LogError, Place, Specification};

/// The maximum number of known field paths that are remembered, and also of missing ones.
const MAX_PATHS: usize = 1 << 14;

/// The default maximum number of model states that are searched for a missing field path.
const MAX_STATES: usize = 20_000;
const WALKS: usize = 100;
const WALK_DEPTH: usize = 50;

/// The name in a field path for any entry of a `#map`.
const ENTRY: &str = "#entry";
/// The name in a field path for the payload of a variant.
const PAYLOAD: &str = "#payload";

/// The subject of a pattern: a state or an action's arguments.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Root {
    State,
    Args,
}

#[derive(Default)]
pub(super) struct Paths {
    /// The hashes of the field paths that were found in some state or action.
    known: HashSet<u64>,
    /// The field paths that were not found in any state or action yet, by hash.
    missing: IndexMap<u64, Missing, FixedState>,
}

struct Missing {
    root: Root,
    names: Vec<String>,
    misses: usize,
    /// The location of the first log line that uses this field path.
    place: Option<Place>,
}

impl Paths {
    /// Records each field path of a pattern as known or missing, depending on whether `view` has it. Returns whether
    /// all of the pattern's paths are now known.
    pub(super) fn record(
        &mut self,
        root: Root,
        pattern: &Value,
        view: &View,
        place: Option<&Place>,
    ) -> bool {
        let mut are_known = true;
        for_each_leaf(pattern, &Path::ROOT, root as u64, &mut |path, hash| {
            if self.known.contains(&hash) {
                return;
            }
            if self.missing.len() == MAX_PATHS && !self.missing.contains_key(&hash) {
                return;
            }
            let missing = self.missing.entry(hash).or_insert_with(|| {
                // Only the fields of records can be misspelled.
                let names = path
                    .names()
                    .skip_while(|name| [ENTRY, PAYLOAD].contains(name));
                let mut names = Vec::from_iter(names.map(str::to_owned));
                names.reverse();
                Missing {
                    root,
                    names,
                    misses: 0,
                    place: place.cloned(),
                }
            });
            missing.misses += 1;
            // Asking for maps parses the `Debug` text, which is too slow for every comparison.
            if has(
                view,
                &view.value,
                &missing.names,
                &Path::ROOT,
                missing.misses.is_power_of_two(),
            ) {
                self.missing.swap_remove(&hash);
                if self.known.len() == MAX_PATHS {
                    self.known.clear();
                }
                self.known.insert(hash);
            } else {
                are_known = false;
            }
        });
        are_known
    }

    /// Searches the model's states for the missing field paths, by random walks for deep states and breadth first for
    /// shallow ones. Returns the limit that ended the search, if one did.
    pub(super) fn verify(
        mut self,
        specification: &Specification,
    ) -> Result<Option<Stop>, LogError> {
        if self.missing.is_empty() {
            return Ok(None);
        }
        let (model, limits) = (&specification.model, &specification.limits);
        let (clock, mut random) = (Clock::start(limits), ChaCha8Rng::seed_from_u64(1));
        let initial = model.initial();
        let mut search = BreadthFirst::new(model, &|state| Some(state.clone()), usize::MAX);
        let (mut walks, mut walk) = (0, Vec::new());
        let max_states = limits.max_states.unwrap_or(0).max(MAX_STATES);
        while !self.missing.is_empty() && search.found.len() - search.initial.len() < max_states {
            if let Some(stop) = clock.stop_growing() {
                return Ok(Some(stop));
            }
            if walks < WALKS * WALK_DEPTH {
                let choices = if walks % WALK_DEPTH == 0 {
                    &initial
                } else {
                    &walk
                };
                let state = choices.choose(&mut random);
                let enabled = state.into_iter().flat_map(|state| model.enabled(state));
                let (actions, successors): (Vec<_>, _) = enabled.unzip();
                if let Some(state) = state {
                    self.visit(model, state, &actions);
                }
                walk = successors;
                walks += 1;
            } else if let Some((state, transitions)) = search.next() {
                let actions = Vec::from_iter(transitions.into_iter().map(|step| step.action));
                self.visit(model, &state, &actions);
            } else {
                break;
            }
        }
        let Some(Missing {
            root, names, place, ..
        }) = self.missing.into_values().next()
        else {
            return Ok(None);
        };
        let subject = match root {
            Root::State => "state",
            Root::Args => "action",
        };
        let path = names.join(".");
        let extent = match search.is_done() {
            true => String::new(),
            false => format!(" (searched {max_states} states; `--max-states` searches more)"),
        };
        Err(LogError::new(
            place.map_or_else(|| specification.name(), |place| place.to_string()),
            format!("no {subject} of the model has the path `{path}`{extent}"),
        ))
    }

    /// Removes the field paths of a state and its actions from the missing ones.
    fn visit(&mut self, model: &Description<'_>, state: &State, actions: &[Action]) {
        let wants = |paths: &Self, root| paths.missing.values().any(|missing| missing.root == root);
        if wants(self, Root::State) {
            self.drop_paths_of(Root::State, &view(model, state));
        }
        for action in actions {
            if wants(self, Root::Args) {
                self.drop_paths_of(Root::Args, &Label::new(model, action).args);
            }
        }
    }

    fn drop_paths_of(&mut self, root: Root, view: &View) {
        (self.missing).retain(|_, it| {
            it.root != root || !has(view, &view.value, &it.names, &Path::ROOT, true)
        });
    }
}

/// Visits the field path of each leaf of a pattern, with the path's hash. List elements have the name `has`.
fn for_each_leaf(
    pattern: &Value,
    path: &Path<'_>,
    hash: u64,
    visit: &mut dyn FnMut(&Path<'_>, u64),
) {
    let mut descend = |name: &str, pattern| {
        let hash = FixedState::default().hash_one((hash, name));
        for_each_leaf(pattern, &path.join(name), hash, visit);
    };
    if let Some((_, payload)) = variant::split(pattern) {
        return descend(
            PAYLOAD,
            if variant::is_unit(payload) {
                &Value::Null
            } else {
                payload
            },
        );
    }
    if let Some(pairs) = value::pairs(pattern) {
        descend(ENTRY, &Value::Null);
        return pairs.for_each(|(_, pattern)| descend(ENTRY, pattern));
    }
    match (elements(pattern), pattern) {
        (Some(elements), _) if elements.iter().any(Value::is_object) => {
            elements.iter().for_each(|element| descend("has", element));
        }
        _ if pattern.get(OPTIONAL).is_some() => {}
        (None, Value::Object(fields)) if !fields.is_empty() && is_record(pattern) => {
            fields
                .iter()
                .for_each(|(name, pattern)| descend(name, pattern));
        }
        _ => visit(path, hash),
    }
}

/// Returns whether a value has the field path `names`. Any position of a list and any key of a map count as present.
fn has(view: &View, value: &Value, names: &[String], path: &Path<'_>, knows_maps: bool) -> bool {
    let Some((name, rest)) = names.split_first() else {
        return true;
    };
    let has_rest = |value: &Value| has(view, value, rest, &path.join(name), knows_maps);
    if name == ENTRY {
        return entries(value).is_some_and(|entries| entries.into_values().any(has_rest));
    }
    if name == PAYLOAD {
        let has_payload = |constructor: Constructor| {
            constructor.fields.values().any(has_rest)
                || constructor.payload().as_ref().is_some_and(has_rest)
        };
        return has_rest(value)
            || value.get("value").is_some_and(has_rest)
            || Constructor::of(value).is_some_and(has_payload);
    }
    if child(value, name).is_some_and(has_rest) || name == "len" && rest.is_empty() {
        return true;
    }
    match (elements(value), value) {
        // An empty map has the form of an empty list.
        (Some(elements), _)
            if name == "has" || name.parse::<usize>().is_ok() || elements.is_empty() =>
        {
            rest.is_empty() || elements.iter().any(has_rest)
        }
        (None, Value::Object(entries)) => {
            (rest.is_empty() || entries.values().any(has_rest))
                && (view.is_counters(path) || knows_maps && view.is_unordered(path))
        }
        _ => false,
    }
}
