//! Registers and key-value stores. A read returns the result of its visible updates in arbitration order: the last
//! write, and the appends after it.

use std::borrow::Cow;
use std::cell::RefCell;
use std::cmp::Reverse;
use std::collections::BTreeSet;

use foldhash::{HashMap, HashSet};
use serde_json::Value;

use super::Level;
use super::anomaly::{Anomaly, Pattern};
use super::execution::{Access, Execution, INITIAL, Id};
use super::search::{Choice, DataType, Halt, Search};
use super::views::Views;
use crate::models::kv::{appended, encode, has_lists};
use crate::values::{Function, cas_arguments, is_mismatch, unknown_function};
use crate::{History, Model, Operation};

/// A value, encoded so that an append is a concatenation.
type Text<'a> = Cow<'a, [u8]>;

/// The updates of one kind and key, by their text.
#[derive(Default)]
struct Updates<'a> {
    by_text: HashMap<Text<'a>, Vec<Id>>,
    lengths: BTreeSet<usize>,
}

impl<'a> Updates<'a> {
    fn insert(&mut self, text: Text<'a>, id: Id) {
        self.lengths.insert(text.len());
        self.by_text.entry(text).or_default().push(id);
    }

    fn with_text(&self, text: &[u8]) -> &[Id] {
        // Hashing each prefix of a long value would take quadratic time.
        let ids = self
            .lengths
            .contains(&text.len())
            .then(|| self.by_text.get(text));
        ids.flatten().map_or(&[], Vec::as_slice)
    }
}

#[derive(Default)]
struct Key<'a> {
    writes: Updates<'a>,
    appends: Updates<'a>,
}

pub(super) struct Registers<'a> {
    keys: Vec<Key<'a>>,
    /// The value that each read found. Empty for other operations.
    found: Vec<Text<'a>>,
    /// The length of each append's text, and `None` for other operations.
    appended: Vec<Option<usize>>,
}

pub(super) fn access(operation: &Operation, model: Model) -> Result<Access, String> {
    let (is_read, is_update) = match Function::of(operation) {
        Some(Function::Read) => (true, false),
        Some(Function::Write | Function::Delete) => (false, true),
        Some(Function::Append) if model == Model::Kv => (false, true),
        Some(Function::Cas) => {
            cas_arguments(operation)?;
            // A mismatch does not say which value was found, so it has no source.
            (!is_mismatch(operation), !is_mismatch(operation))
        }
        _ if model == Model::Kv => {
            return Err(unknown_function(
                operation,
                "get, put, append, cas or delete",
            ));
        }
        _ => return Err(unknown_function(operation, "read, write, cas or delete")),
    };
    Ok(Access {
        is_read,
        is_update,
        is_optional: false,
    })
}

impl<'a> Registers<'a> {
    pub(super) fn new(history: &'a History, execution: &Execution<'a>, model: Model) -> Self {
        let numbers = RefCell::new(HashMap::default());
        let text = |value: &'a Value| -> Text<'a> {
            if model == Model::Kv {
                return encode(value);
            }
            let mut numbers = numbers.borrow_mut();
            let next = numbers.len();
            numbers
                .entry(value)
                .or_insert(next)
                .to_le_bytes()
                .to_vec()
                .into()
        };
        let has_lists = has_lists(history);
        let mut registers = Registers {
            keys: Vec::from_iter(execution.keys.iter().map(|_| Key::default())),
            found: vec![Text::default(); execution.nodes.len()],
            appended: vec![None; execution.nodes.len()],
        };
        for key in &mut registers.keys {
            key.writes.insert(text(&history.initial), INITIAL);
        }
        for id in execution.ids() {
            let node = &execution.nodes[id];
            let key = &mut registers.keys[node.key];
            let argument = &node.operation.argument;
            match Function::of(node.operation) {
                Some(Function::Write) => key.writes.insert(text(argument), id),
                Some(Function::Delete) => key.writes.insert(text(&Value::Null), id),
                Some(Function::Cas) => {
                    registers.found[id] = text(&argument[0]);
                    key.writes.insert(text(&argument[1]), id);
                }
                Some(Function::Append) => {
                    let suffix = appended(argument, has_lists);
                    registers.appended[id] = Some(suffix.len());
                    key.appends.insert(suffix.into(), id);
                }
                _ => registers.found[id] = text(&node.operation.result),
            }
        }
        registers
    }

    /// Returns the lists of updates that may be the last in producing a text.
    fn producers(&self, key: usize, text: &[u8]) -> Vec<&[Id]> {
        let Key { writes, appends } = &self.keys[key];
        let lengths = appends
            .lengths
            .iter()
            .take_while(|length| **length <= text.len());
        let lengths = lengths.filter(|length| **length > 0);
        let suffixes = lengths.map(|length| appends.with_text(&text[text.len() - length..]));
        let mut lists = Vec::from_iter(suffixes.chain([writes.with_text(text)]));
        lists.reverse();
        lists
    }

    /// Chooses the sources of a read, from its last append back to a write. Returns whether it reached the write.
    fn choose_sources(&self, search: &mut Search<'_, '_>, read: Id) -> Result<bool, Halt> {
        let execution = search.execution;
        let mut text = &*self.found[read];
        for position in 0.. {
            if position == search.views[read].sources.len() {
                let lists = self.producers(execution.nodes[read].key, text);
                match search.choose(read, &lists, |views, id| rank(views, read, id)) {
                    Choice::Source(source) => search.observe(source, read)?,
                    Choice::Skipped => return Ok(false),
                    Choice::Impossible => {
                        let later = lists.into_iter().flatten().find(|id| **id != read);
                        return Err(Anomaly::unexplained(read, later.copied()).into());
                    }
                }
            }
            match self.appended[search.views[read].sources[position]] {
                Some(length) => text = &text[..text.len() - length],
                None => break,
            }
        }
        Ok(true)
    }

    fn check_order(&self, search: &mut Search<'_, '_>, read: Id) -> Result<(), Halt> {
        let views = &mut search.views;
        let sources = views[read].sources.clone();
        let base = *sources.last().expect("the last source is a write");
        let distinct = HashSet::from_iter(sources.iter().copied());
        if distinct.len() < sources.len() {
            return Err(Anomaly::new(Pattern::DuplicateRead, read, Vec::new()).into());
        }
        let is_shown = |id| distinct.contains(&id) || self.appended[id] == Some(0);
        let others = views.others(read, base, is_shown);
        let is_causal = search.execution.level == Level::Causal;
        let is_later = |update: &&Id| base == INITIAL || is_causal && views.sees(**update, base);
        if let Some(&update) = others.iter().find(is_later) {
            return Err(Anomaly::overwritten(views, base, update, read).into());
        }
        let appends = sources.windows(2).map(|pair| (pair[1], pair[0]));
        let appends = appends.filter(|(earlier, later)| !views.sees(*later, *earlier));
        let pairs = Vec::from_iter(others.into_iter().map(|other| (other, base)).chain(appends));
        // The clock of a compare-and-set includes its own update, which follows its source.
        if sources[0] != INITIAL && !search.execution.nodes[read].is_update {
            views.set_precedent(sources[0], read);
        }
        search.arbitrate(pairs.into_iter(), read)
    }
}

/// Ranks the sources of a read: a visible one that is not overwritten, then recent ones.
fn rank(views: &Views<'_>, read: Id, source: Id) -> impl Ord + use<> {
    let is_visible = views.sees(read, source);
    let is_overwritten = is_visible && views.is_overwritten(source, read);
    (is_overwritten, !is_visible, Reverse(source))
}

impl DataType for Registers<'_> {
    fn has_exact_chains(&self) -> bool {
        true
    }

    fn explain(&self, search: &mut Search<'_, '_>, read: Id) -> Result<(), Halt> {
        if self.choose_sources(search, read)? {
            self.check_order(search, read)?;
        }
        Ok(())
    }

    fn divergence(&self, execution: &Execution<'_>, round: &[Id]) -> Option<Anomaly> {
        let other = round[0];
        let key = &execution.keys[execution.nodes[other].key];
        let is_settled = execution.are_finals_marked || !key.has_uncertain_update;
        let read = round
            .iter()
            .find(|read| is_settled && self.found[**read] != self.found[other])?;
        Some(Anomaly::new(
            Pattern::DivergentFinalReads { other },
            *read,
            Vec::new(),
        ))
    }
}
