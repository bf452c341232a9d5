//! Formats the states of the `pullsync/stream` model for counterexamples.

use concord_systems::pullsync::limits::HASH_SIZE;
use concord_systems::pullsync::wire::Message;
use concord_systems::pullsync::{Disk, Real, Storage as _};
use serde_json::Value;

use super::pipe::Pipe;
use super::side::Line;
use super::{State, Stream};
use crate::readable::{self, counted};
use crate::violation::braced;

/// Returns a chunk's name, such as `chunk 0`, as in the label of its upload step.
pub(super) fn chunk(model: &Stream, address: &[u8]) -> String {
    match model.chunks.iter().position(|it| it.address.0 == address) {
        Some(index) => format!("chunk {index}"),
        None => "an unknown chunk".to_owned(),
    }
}

/// Describes how stored or received bytes differ from the original.
pub(super) fn difference(actual: &[u8], expected: &[u8]) -> Option<String> {
    match actual
        .iter()
        .zip(expected)
        .position(|(one, other)| one != other)
    {
        Some(at) => Some(format!(
            "byte {at} is {}, expected {}",
            actual[at], expected[at]
        )),
        None if actual.len() == expected.len() => None,
        None => Some(format!(
            "{} bytes, expected {}",
            actual.len(),
            expected.len()
        )),
    }
}

/// Formats a disk's chunks, and marks those that differ from the uploaded ones.
pub(super) fn chunks(model: &Stream, disk: &Disk<Real>) -> String {
    braced(disk.held().map(|address| {
        let name = chunk(model, &address.0);
        let original = model.chunks.iter().find(|it| it.address == *address);
        let stored = disk.chunk(address).ok().flatten();
        let damage = stored.zip(original).and_then(|(stored, original)| {
            let data = difference(&stored.data, &original.data).map(|it| format!("data: {it}"));
            let stamp = difference(&stored.stamp, &original.stamp).map(|it| format!("stamp: {it}"));
            data.or(stamp)
        });
        damage.map_or_else(|| name.clone(), |damage| format!("{name} ({damage})"))
    }))
}

pub(super) fn message(model: &Stream, message: &Message) -> String {
    match message {
        Message::Ruid { ruid } => format!("ruid {ruid}"),
        Message::GetRange { bin, from, to } => format!("get {bin}:{from}..={to}"),
        Message::Offer {
            topmost, hashes, ..
        } => {
            let names = hashes.chunks(HASH_SIZE).map(|hash| chunk(model, hash));
            format!("offer {} up to {topmost}", braced(names))
        }
        Message::Want { bit_vector } => format!("want {:b}", bit_vector.first().unwrap_or(&0)),
        Message::Delivery { address, data, .. } => {
            format!(
                "{} of {}",
                chunk(model, address),
                counted(data.len(), "byte")
            )
        }
        other => format!("{other:?}"),
    }
}

pub(super) fn unread(model: &Stream, pipe: &Pipe) -> Vec<String> {
    pipe.unread.iter().map(|it| message(model, it)).collect()
}

pub(super) fn stage(line: &Line) -> String {
    format!("{:?}", line.stage).to_lowercase()
}

pub(super) fn state(model: &Stream, state: &State) -> Value {
    let side = |line: &Line, disk, input: &Pipe| {
        let ending = input.ending.map(|it| format!("{it:?}").to_lowercase());
        readable::parts([
            ("stage", stage(line).into()),
            ("chunks", chunks(model, disk).into()),
            ("unread", unread(model, input).into()),
            ("bytes buffered", line.reader.rest().len().into()),
            ("input", ending.unwrap_or_else(|| "open".to_owned()).into()),
        ])
    };
    let client = &state.client;
    let serving = &state.serving;
    readable::parts([
        ("puller", side(&client.line, &client.disk, &state.down)),
        ("server", side(&serving.line, &serving.disk, &state.up)),
    ])
}
