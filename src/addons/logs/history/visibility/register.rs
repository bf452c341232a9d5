//! Registers and key-value stores. A read returns the result of its visible updates in arbitration order: the last
//! write, and the appends after it.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::hash::BuildHasher;

use foldhash::fast::RandomState;
use foldhash::{HashMap, HashSet};
use hashbrown::HashTable;
use serde_json::Value;
use smallvec::SmallVec;

use super::Level;
use super::anomaly::{Anomaly, Pattern};
use super::execution::{Access, Execution, INITIAL, Id};
use super::expiry::{self, Expiries};
use super::search::{Choice, DataType, Halt, Search};
use super::table::{Table, narrow};
use super::views::Views;
use crate::history::models::kv::{appended, encode, has_lists};
use crate::history::values::{Function, cas_arguments, is_mismatch, unknown_function};
use crate::history::{History, Model, Operation};

/// The *texts* of all operations: their values, encoded so that an append is a concatenation.
struct Texts {
    bytes: Vec<u8>,
    /// Operation `id` has found the bytes between the bounds `2 * id` and `2 * id + 1`, and written those up to the next.
    bounds: Vec<usize>,
}

impl Texts {
    fn push(&mut self, text: &[u8]) {
        self.bytes.extend_from_slice(text);
        self.bounds.push(self.bytes.len());
    }

    fn get(&self, index: usize) -> &[u8] {
        &self.bytes[self.bounds[index]..self.bounds[index + 1]]
    }

    /// Returns the value that a read found. It is empty for other operations.
    fn found(&self, id: Id) -> &[u8] {
        self.get(2 * id as usize)
    }

    /// Returns the value that an update wrote or appended.
    fn written(&self, id: Id) -> &[u8] {
        self.get(2 * id as usize + 1)
    }
}

/// The updates of one kind and key, by their text.
#[derive(Default)]
struct Updates {
    /// The lists of updates with equal texts, in the order of invocation.
    by_text: HashTable<SmallVec<Id, 4>>,
    hasher: RandomState,
    lengths: BTreeSet<usize>,
}

impl Updates {
    fn insert(&mut self, texts: &Texts, id: Id) {
        let text = texts.written(id);
        self.lengths.insert(text.len());
        let hash = self.hasher.hash_one(text);
        match self
            .by_text
            .find_mut(hash, |ids| texts.written(ids[0]) == text)
        {
            Some(ids) => ids.push(id),
            None => {
                let rehash = |ids: &SmallVec<Id, 4>| self.hasher.hash_one(texts.written(ids[0]));
                self.by_text
                    .insert_unique(hash, SmallVec::from([id]), rehash);
            }
        }
    }

    fn with_text(&self, texts: &Texts, text: &[u8]) -> &[Id] {
        // Hashing each prefix of a long value would take quadratic time.
        if !self.lengths.contains(&text.len()) {
            return &[];
        }
        let hash = self.hasher.hash_one(text);
        let ids = self.by_text.find(hash, |ids| texts.written(ids[0]) == text);
        ids.map_or(&[], SmallVec::as_slice)
    }
}

#[derive(Default)]
struct Key {
    writes: Updates,
    appends: Updates,
}

pub(super) struct Registers {
    keys: Table<Key>,
    texts: Texts,
    is_append: Table<bool>,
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

impl Registers {
    pub(super) fn new<'a>(history: &'a History, execution: &Execution<'a>, model: Model) -> Self {
        let mut texts = Texts {
            bytes: Vec::new(),
            bounds: Vec::with_capacity(2 * execution.nodes.len() + 1),
        };
        texts.bounds.push(0);
        let mut numbers = HashMap::default();
        let mut push = |texts: &mut Texts, value: Option<&'a Value>| match value {
            None => texts.push(&[]),
            Some(value) if model == Model::Kv => texts.push(&encode(value)),
            // A register has no appends, so a number can stand for each value.
            Some(value) => {
                let next = narrow(numbers.len());
                texts.push(&numbers.entry(value).or_insert(next).to_le_bytes());
            }
        };
        push(&mut texts, None);
        push(&mut texts, Some(&history.initial));
        let has_lists = model == Model::Kv && has_lists(history);
        let mut is_append = Table::filled(false, execution.nodes.len());
        for id in execution.ids() {
            let operation = execution.nodes[id].operation;
            let argument = &operation.argument;
            let [found, written] = match Function::of(operation) {
                Some(Function::Write) => [None, Some(argument)],
                Some(Function::Delete) => [None, Some(&Value::Null)],
                Some(Function::Cas) => [Some(&argument[0]), Some(&argument[1])],
                Some(Function::Append) => {
                    is_append[id] = true;
                    texts.push(&[]);
                    texts.push(&appended(argument, has_lists));
                    continue;
                }
                _ => [Some(&operation.result), None],
            };
            push(&mut texts, found);
            push(&mut texts, written);
        }
        let mut keys: Table<Key> = Table(execution.keys.iter().map(|_| Key::default()).collect());
        for key in keys.iter_mut() {
            key.writes.insert(&texts, INITIAL);
        }
        for id in execution.ids().filter(|id| execution.nodes[*id].is_update) {
            let key = &mut keys[execution.nodes[id].key];
            if is_append[id] {
                key.appends.insert(&texts, id);
            } else {
                key.writes.insert(&texts, id);
            }
        }
        Registers {
            keys,
            texts,
            is_append,
        }
    }

    /// Returns the length of an append's text, or `None` for any other operation.
    fn appended(&self, id: Id) -> Option<usize> {
        self.is_append[id].then(|| self.texts.written(id).len())
    }

    /// Returns the lists of updates that may be the last in producing a text.
    fn producers(&self, key: u32, text: &[u8]) -> Vec<&[Id]> {
        let Key { writes, appends } = &self.keys[key];
        let lengths = appends
            .lengths
            .iter()
            .take_while(|length| **length <= text.len());
        let lengths = lengths.filter(|length| **length > 0);
        let suffixes =
            lengths.map(|length| appends.with_text(&self.texts, &text[text.len() - length..]));
        let mut lists = Vec::from_iter(suffixes.chain([writes.with_text(&self.texts, text)]));
        lists.reverse();
        lists
    }

    /// Chooses the sources of a read, from its last append back to a write. Returns whether it reached the write.
    fn choose_sources(&self, search: &mut Search<'_, '_>, read: Id) -> Result<bool, Halt> {
        let execution = search.execution;
        let mut text = self.texts.found(read);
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
            match self.appended(search.views[read].sources[position]) {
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
        let is_shown = |id| distinct.contains(&id) || self.appended(id) == Some(0);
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

impl DataType for Registers {
    fn has_exact_chains(&self) -> bool {
        true
    }

    fn expiries(&self, execution: &Execution<'_>, completions: &[Id]) -> Option<Expiries> {
        let deadlines = expiry::deadlines(execution, completions);
        let mut sources = Table::filled(0, execution.nodes.len());
        for read in execution.ids().filter(|id| execution.nodes[*id].is_read) {
            let mut text = Some(self.texts.found(read));
            while let Some(rest) = text {
                let lists = self.producers(execution.nodes[read].key, rest);
                let mut candidates = lists.into_iter().flatten().copied();
                let Some(source) = candidates.next() else {
                    break;
                };
                // The pass that makes choices is likely to follow, and it needs every clock.
                if candidates.next().is_some() {
                    return None;
                }
                sources[source] = deadlines[read].max(sources[source]);
                text = self
                    .appended(source)
                    .map(|length| &rest[..rest.len() - length]);
            }
        }
        Some(Expiries::new(execution, &deadlines, sources))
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
            .find(|read| is_settled && self.texts.found(**read) != self.texts.found(other))?;
        Some(Anomaly::new(
            Pattern::DivergentFinalReads { other },
            *read,
            Vec::new(),
        ))
    }
}
