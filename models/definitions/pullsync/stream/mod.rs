//! A model of one exchange between a puller and a server over two byte pipes. Each side has its own frame reader. The
//! network splits the bytes into pieces, and may cut either direction.

mod display;
mod pipe;
mod properties;
mod side;

use std::sync::Arc;

use bytes::Bytes;
use concord_systems::pullsync::limits::{HASH_SIZE, MAX_MESSAGE, STAMP_SIZE};
use concord_systems::pullsync::server::Server;
use concord_systems::pullsync::{
    Address, Batches, Chunk, Disk, Real, Storage as _, Strategies, chunk, wire,
};
use serde::{Deserialize, Serialize};
use stateright::Model;

use crate::checker::{self, Bound, Bounds, Checkable, Claim, Mark, MarkKind};
use crate::documented_model;
use crate::predicates::requested;
use crate::registry::Precompiled;

use pipe::Pipe;
use properties::{correct, properties, variants};
use side::{Client, Serving, Side as _, Stage};

/// The server's overlay address. All chunks are in bin 0 of both the server and the puller.
const SERVER: Address = Address([0x80; HASH_SIZE]);
const PULLER: Address = Address([0xc0; HASH_SIZE]);

/// Returns the model `pullsync/stream`.
pub fn model() -> Precompiled<impl Checkable> {
    documented_model("pullsync/stream", correct, properties, variants())
}

/// A model of one exchange between a puller and a server.
#[derive(Debug)]
pub(super) struct Stream {
    /// The strategies, correct or defective, that the puller and the server use.
    how: Strategies,
    frames: wire::Strategies,
    /// The number of chunks put on the server, before or after the request. It equals the page size.
    uploads: u8,
    /// The maximum number of pipes that the network cuts.
    cuts: u8,
    /// The chunks that can be uploaded: a page of small ones, and one that exceeds the frame limit.
    chunks: Vec<Chunk<Real>>,
    batches: Batches,
}

/// The model's state: both sides and the bytes in flight.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct State {
    client: Client,
    serving: Serving,
    /// The pipe to the server.
    up: Pipe,
    /// The pipe to the puller.
    down: Pipe,
    uploads: u8,
    cuts: u8,
    seen: Seen,
}

/// Flags for the violations and witnesses that the steps so far have produced.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Seen {
    /// A written frame was refused, or decoded as a different message.
    misread: bool,
    /// A pipe ended in the middle of a frame.
    cut: bool,
    /// A reader reported a clean end of stream in the middle of a frame.
    clean_cut: bool,
    /// One read completed two frames.
    together: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    /// Uploads the chunk with this index to the server.
    Upload(u8),
    /// The puller requests all chunks.
    Request,
    /// The puller requests all chunks and sends its want without waiting for the offer.
    RequestAndWant,
    /// Delivers this number of bytes to the puller or the server.
    Deliver(To, u32),
    /// The puller or the server reads the end of its input.
    End(To),
    /// The network cuts a pipe, and its bytes in flight are lost.
    Cut(To),
}

/// A direction of the stream, named after the side that reads it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum To {
    Server,
    Puller,
}

impl To {
    /// Returns the pipe that this side reads, and the one that it writes.
    fn pipes<'a>(self, up: &'a mut Pipe, down: &'a mut Pipe) -> (&'a mut Pipe, &'a mut Pipe) {
        match self {
            To::Server => (up, down),
            To::Puller => (down, up),
        }
    }
}

const DIRECTIONS: [To; 2] = [To::Server, To::Puller];

impl Stream {
    /// Returns the model without seeded bugs. `uploads` is at most 3.
    fn new(uploads: u8, cuts: u8) -> Self {
        let batch = [7; HASH_SIZE];
        let mut stamp = vec![9; STAMP_SIZE];
        stamp[..HASH_SIZE].copy_from_slice(&batch);
        let stamp = Bytes::from(stamp);
        let small = |payload: &[u8]| {
            let (address, data) = chunk::new(payload).expect("a payload of a few bytes");
            let stamp = stamp.clone();
            Chunk {
                address,
                data,
                stamp,
            }
        };
        // A store does not validate the chunks that it is given.
        let large = Chunk {
            address: Address([1; HASH_SIZE]),
            data: vec![0; MAX_MESSAGE + 1].into(),
            stamp: stamp.clone(),
        };
        let payloads: [&[u8]; 3] = [b"foo", b"greaterthanspan", b"penguin"];
        let payloads = payloads.into_iter().take(uploads.into());
        Self {
            how: Strategies::CORRECT,
            frames: wire::Strategies::CORRECT,
            uploads,
            cuts,
            chunks: payloads.map(small).chain([large]).collect(),
            batches: Batches(Arc::new([batch].into())),
        }
    }

    fn step(&self, state: &mut State, action: Action) -> Option<()> {
        let State {
            client,
            serving,
            up,
            down,
            seen,
            ..
        } = state;
        match action {
            Action::Upload(which) => {
                state.uploads = state.uploads.checked_sub(1)?;
                let chunk = self.chunks.get(usize::from(which))?;
                if serving.disk.has(&chunk.address).ok()? {
                    return None;
                }
                serving.upload(chunk.clone(), (up, down), self);
            }
            Action::Request => client.request(false, up, self)?,
            Action::RequestAndWant => client.request(true, up, self)?,
            Action::Deliver(to, bytes) => {
                let (input, output) = to.pipes(up, down);
                let (piece, whole) = input.take(bytes)?;
                seen.together |= whole > 1;
                match to {
                    To::Server => serving.receive(&piece, (input, output), self, seen),
                    To::Puller => client.receive(&piece, (input, output), self, seen),
                }
            }
            Action::End(To::Server) if !serving.line.has_ended() => {
                serving.end(up.seen_end()?, (up, down), self, seen);
            }
            Action::End(To::Puller) if !client.line.has_ended() => {
                client.end(down.seen_end()?, (down, up), self, seen);
            }
            Action::End(_) => return None,
            Action::Cut(to) => {
                state.cuts = state.cuts.checked_sub(1)?;
                let (input, _) = to.pipes(up, down);
                input.cut()?;
            }
        }
        Some(())
    }
}

impl Model for Stream {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let page = self.uploads.into();
        vec![State {
            client: Client::new(Disk::new(PULLER, self.how)),
            serving: Serving::new(Server::new(page, 0, self.how), Disk::new(SERVER, self.how)),
            up: Pipe::default(),
            down: Pipe::default(),
            uploads: self.uploads,
            cuts: self.cuts,
            seen: Seen::default(),
        }]
    }

    /// Lists the candidate actions. `next_state` rejects those that are not enabled.
    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        actions.extend((0..self.chunks.len() as u8).map(Action::Upload));
        actions.extend([Action::Request, Action::RequestAndWant]);
        for (to, pipe) in DIRECTIONS.into_iter().zip([&state.up, &state.down]) {
            let pieces = pipe.pieces().into_iter();
            actions.extend(pieces.map(|bytes| Action::Deliver(to, bytes)));
            actions.extend([Action::End(to), Action::Cut(to)]);
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        self.step(&mut state, action)?;
        Some(state)
    }
}

impl Checkable for Stream {
    fn bounds(&self) -> Bounds {
        checker::bounds([("uploads", self.uploads), ("cuts", self.cuts)])
    }

    fn may_terminate(&self, state: &State) -> bool {
        properties::has_ended(self, state)
    }

    fn kinds(&self) -> Vec<&'static str> {
        vec!["upload", "request", "early_want", "deliver", "end", "cut"]
    }

    fn requested_faults(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        requested(&[("cuts", self.cuts, &["cut"])])
    }

    fn restrictions(&self, _: &dyn Fn(&str) -> bool) -> Vec<String> {
        vec![
            "reads end only next to the boundaries of a frame's length and body".to_owned(),
            super::ONE_VERSION.to_owned(),
        ]
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Upload(_) => "upload",
            Action::Request => "request",
            Action::RequestAndWant => "early_want",
            Action::Deliver(..) => "deliver",
            Action::End(_) => "end",
            Action::Cut(_) => "cut",
        }
    }

    fn describe(&self, action: &Action) -> String {
        let reader = |to: &To| match to {
            To::Server => "server",
            To::Puller => "puller",
        };
        match action {
            Action::Upload(which) => match &self.chunks.get(usize::from(*which)) {
                Some(chunk) => format!("chunk {which} of {} bytes is put", chunk.data.len()),
                None => format!("chunk {which} is put"),
            },
            Action::Request => "the puller sends ruid and range".to_owned(),
            Action::RequestAndWant => "the puller sends ruid, range and want".to_owned(),
            Action::Deliver(to, 1) => format!("1 byte reaches the {}", reader(to)),
            Action::Deliver(to, bytes) => format!("{bytes} bytes reach the {}", reader(to)),
            Action::End(to) => format!("the {} sees the end", reader(to)),
            Action::Cut(to) => format!("the way to the {} is cut", reader(to)),
        }
    }

    fn displayed(&self, state: &State) -> serde_json::Value {
        display::state(self, state)
    }

    fn views(&self, state: &State) -> Vec<(String, String)> {
        let disks = [
            ("puller", &state.client.disk),
            ("server", &state.serving.disk),
        ];
        disks
            .map(|(name, disk)| (name.to_owned(), display::chunks(self, disk)))
            .into()
    }

    fn mark(&self, action: &Action) -> Option<Mark> {
        let (puller, server) = ("puller", "server");
        let ends = |to: &To| match to {
            To::Server => (server, puller),
            To::Puller => (puller, server),
        };
        let travels = |kind, to| {
            let (to, from) = ends(to);
            Mark::new(kind, to).from(from)
        };
        Some(match action {
            Action::Upload(_) => Mark::new(MarkKind::Write, server),
            Action::Request | Action::RequestAndWant => Mark::new(MarkKind::Local, puller),
            Action::Deliver(to, bytes) => {
                travels(MarkKind::Answer, to).saying(format!("{bytes} bytes"))
            }
            Action::End(to) => travels(MarkKind::Answer, to).saying("end"),
            Action::Cut(to) => travels(MarkKind::Damaged, to).saying("cut"),
        })
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        let most = self.chunks.len() as u64;
        let uploads = &mut self.uploads;
        let set = move |to| match to <= most {
            true => {
                *uploads = to as u8;
                Ok(())
            }
            false => Err(format!("at most {most}")),
        };
        vec![
            ("uploads", Bound::by(set)),
            ("cuts", Bound::number(&mut self.cuts)),
        ]
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        checker::claims(properties(self))
    }
}
