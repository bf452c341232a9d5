//! Converts between model states and *rows*, the arrays of their interned parts' ids.

use std::any::Any;

use concord_search::invalid::refuse;
use concord_search::memo::{Contents, Decoder};
use concord_search::reads::processes::Recording;

use super::Processes;
use super::part::{AnyPart, Values, visit};

/// The interners of a model's parts, and a working state into which a row of ids is decoded to run the model.
pub(super) struct Rows<M: Processes> {
    values: Vec<Box<dyn Values>>,
    loaded: Loaded<M>,
}

/// A decoded state, with the ids of its parts' values. Its other fields are equal in all states.
struct Loaded<M: Processes> {
    state: M::State,
    row: Vec<u32>,
}

fn each<M: Processes>(
    state: &mut M::State,
    mut each: impl FnMut(usize, &mut dyn AnyPart),
) -> usize {
    visit(|parts| M::parts(state, parts), &mut each)
}

impl<M: Processes> Loaded<M> {
    fn load(&mut self, values: &[Box<dyn Values>], row: &[u32]) {
        each::<M>(&mut self.state, |at, part| {
            if self.row[at] != row[at] {
                part.load(&*values[at], row[at]);
            }
        });
        self.row.copy_from_slice(row);
    }
}

impl<M: Processes> Rows<M> {
    pub(super) fn new(mut state: M::State) -> Self {
        let (mut values, mut row) = (Vec::new(), Vec::new());
        each::<M>(&mut state, |at, part| {
            values.push(part.new_values());
            row.push(part.intern(&mut *values[at]));
        });
        let loaded = Loaded { state, row };
        Rows { values, loaded }
    }

    pub(super) fn width(&self) -> usize {
        self.values.len()
    }

    pub(super) fn state(&self) -> &M::State {
        &self.loaded.state
    }

    pub(super) fn load(&mut self, row: &[u32]) {
        self.loaded.load(&self.values, row);
    }

    /// Tags the parts of the working state, and starts recording which of them are read.
    pub(super) fn record(&mut self) -> Recording {
        let recording = Recording::start();
        each::<M>(&mut self.loaded.state, |at, part| {
            *part.tag() = recording.tag(at)
        });
        recording
    }

    /// Interns an initial state, and returns the ids of its parts' values.
    pub(super) fn row(&mut self, state: M::State) -> Vec<u32> {
        let (recording, mut row) = (self.record(), self.loaded.row.clone());
        each::<M>(&mut self.loaded.state, |at, part| {
            if *part.tag() != recording.tag(at) {
                refuse("`Processes::parts` adds a part twice, or a part within another part");
            }
        });
        self.changes(state, &recording, |part, value| {
            row[usize::from(part)] = value
        });
        row
    }

    /// Calls `changed` with the index and the new value id of each part that the successor `next` has replaced.
    pub(super) fn changes(
        &mut self,
        mut next: M::State,
        recording: &Recording,
        mut changed: impl FnMut(u8, u32),
    ) {
        let Loaded { state, row } = &self.loaded;
        let width = each::<M>(&mut next, |at, part| {
            let Some(values) = self.values.get_mut(at) else {
                return;
            };
            if *part.tag() == recording.tag(at) {
                return part.tag().account();
            }
            // A part that was not read may differ in the other states that share this result.
            if !(recording.has_read(at) && part.is(&**values, row[at])) {
                changed(at as u8, part.intern(&mut **values));
                part.load(&**values, row[at]);
            }
        });
        recording.read_copies();
        // With its parts restored, the successor can differ only in other fields.
        if width != row.len() || next != *state {
            refuse(format_args!(
                "two states differ outside the parts that `Processes::parts` adds:\n  {state:?}\n  {next:?}\n\
                 Wrap every field that changes in a `Part`, and add the same parts in every state"
            ));
        }
    }
}

impl<M: Processes> Decoder for Rows<M> {
    fn scratch(&self) -> Box<dyn Any + Send> {
        let (state, row) = (self.loaded.state.clone(), self.loaded.row.clone());
        Box::new(Loaded::<M> { state, row })
    }

    fn decode<'s>(&self, row: &[u32], scratch: &'s mut dyn Any) -> &'s dyn Any {
        let loaded: &mut Loaded<M> = scratch
            .downcast_mut()
            .expect("the scratch is this decoder's");
        loaded.load(&self.values, row);
        &loaded.state
    }

    fn visit(&self, part: usize, value: u32, visit: &mut dyn FnMut(&dyn Contents)) {
        if let Some(contents) = self.values[part].contents(value) {
            visit(contents);
        }
    }
}
