//! The model `pullsync/damage`: a puller whose server reads damaged records without noticing, as releases without
//! verified reads do. Each exchange is one step; the chain models interleave their messages.

use std::collections::VecDeque;
use std::sync::Arc;

use concord_systems::map::FlatMap;
use concord_systems::pullsync::error::Reason;
use concord_systems::pullsync::message::Purpose;
use concord_systems::pullsync::puller::Worker;
use concord_systems::pullsync::strategy::BadPage;
use concord_systems::pullsync::{
    Chunk, Disk, Input, Message, Mode, Neighbour, Node, Output, Settings, SmallData, Storage as _,
    Strategies, Write, limits,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use stateright::Model;

use super::chain::Ids;
use super::display::ranges;
use crate::checker::{self, Bound, Bounds, Checkable, Claim, Fairness, Stated};
use crate::documented_model;
use crate::predicates::requested;
use crate::registry::{Budget, Precompiled, VariantOf};
use crate::rounds::Rounds;
use crate::violation::{always, always_eventually, holds};

const SERVER: u8 = 0;
const PULLER: u8 = 1;
const BIN: u8 = 1;
const MAX_PAGE: usize = 2;

/// The number of chunks that the server has before the puller fetches its cursors.
const INITIAL_CHUNKS: u8 = 3;

/// The maximum number of later uploads. A bin has 16 addresses.
const MAX_UPLOADS: u64 = 12;

/// Requests are served, and failed workers retry. The environment need never repair a record.
const FAIR: Fairness = Fairness {
    weak: &["hist", "live", "retry"],
    strong: &[],
};

/// Returns the model `pullsync/damage`.
#[inline]
pub fn model() -> Precompiled<impl Checkable> {
    documented_model("pullsync/damage", correct, properties, variants())
}

#[derive(Debug)]
struct DamagedServer {
    uploads: u8,
    /// The maximum number of records that are damaged.
    damages: u8,
    strategies: Strategies,
    fairness: Fairness,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct State {
    puller: Node<Ids>,
    puller_disk: Disk<Ids>,
    /// The server's disk as it was written.
    server_disk: Disk<Ids>,
    /// The damage that the server reads instead, by bin ID.
    damaged: FlatMap<u8, Damage>,
    /// The request that each of the puller's workers is about to send.
    requests: FlatMap<Worker, Purpose>,
    uploads: u8,
    damages: u8,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Damage {
    /// The chunk's data does not match its address.
    WrongData,
    /// The index entry has no chunk.
    NoChunk,
    /// The index entry is zeroed.
    ZeroEntry,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Upload,
    /// Damages the record with this bin ID.
    Damage(u8, Damage),
    /// Restores the record with this bin ID in place, so that the puller gets no notice.
    Repair(u8),
    Exchange(Worker),
    Retry,
}

/// Returns the address of the server's chunk with this bin ID.
const fn address(id: u8) -> u8 {
    BIN << 4 | id
}

impl State {
    fn ids(&self) -> impl Iterator<Item = u8> {
        self.server_disk.entries(BIN).map(|(id, _)| id as u8)
    }

    fn upload(&mut self) {
        let chunks = vec![Chunk {
            address: address(self.ids().count() as u8 + 1),
            data: SmallData::Valid,
            stamp: true,
        }];
        let mode = Mode::Upload;
        self.server_disk.apply(&Write::Put { mode, chunks });
    }

    /// Returns a message as the server sends it when it reads the damaged records, or `None` if it sends none.
    fn as_read(&self, mut message: Message<Ids>) -> Option<Message<Ids>> {
        for (id, damage) in self.damaged.iter() {
            let address = address(*id);
            match (&mut message, damage) {
                (Message::Offer { hashes, .. }, Damage::ZeroEntry) => {
                    let entries = hashes.iter_mut().filter(|hash| **hash == address);
                    entries.for_each(|hash| *hash = 0);
                }
                (Message::Delivery(delivery), _) if delivery.address != Some(address) => {}
                (Message::Delivery(delivery), Damage::WrongData) => {
                    delivery.data = SmallData::Invalid;
                }
                (Message::Delivery(_), _) => return None,
                _ => {}
            }
        }
        Some(message)
    }

    fn has(&self, id: u8) -> bool {
        self.puller_disk.has(&address(id)) == Ok(true)
    }

    fn is_sealed(&self, id: u8) -> bool {
        let mut ranges = self.puller_disk.sets().flat_map(|(_, set)| set.ranges());
        ranges.any(|(from, to)| (from..=to).contains(&id.into()))
    }

    fn sealed(&self) -> String {
        ranges(self.puller_disk.sets().flat_map(|(_, set)| set.ranges()))
    }
}

/// The only stream that is open during a step.
const STREAM: (u8, u32) = (PULLER, 0);

fn opened(purpose: Purpose) -> Input<Ids> {
    Input::Opened {
        peer: SERVER,
        purpose,
        stream: STREAM,
        ruid: 0,
    }
}

fn topology() -> Input<Ids> {
    let peers = vec![Neighbour {
        peer: SERVER,
        order: BIN,
    }];
    Input::Change { depth: BIN, peers }
}

impl DamagedServer {
    fn node(&self, overlay: u8) -> Node<Ids> {
        let settings = Arc::new(Settings {
            overlay,
            bins: BIN + 1,
            max_page: MAX_PAGE,
            pending_cancels: limits::PENDING_CANCELS,
            verifier: (),
            strategies: self.strategies,
        });
        Node::new(settings)
    }

    /// Gives the puller an input, and runs both nodes until no message is left. The server has no state between
    /// exchanges, so cancels are dropped.
    fn run(&self, state: &mut State, input: Input<Ids>) {
        let mut server = self.node(SERVER);
        let mut inputs = VecDeque::from([(PULLER, input)]);
        let mut rounds = Rounds::of("the exchange");
        while let Some((node, input)) = inputs.pop_front() {
            rounds.count();
            let stream = STREAM;
            if let Input::Opened { purpose, .. } = input {
                let accepted = Input::Accepted {
                    peer: PULLER,
                    stream,
                    protocol: purpose.protocol(),
                };
                inputs.push_back((SERVER, accepted));
            }
            let mut outputs = Vec::new();
            let other = if node == PULLER {
                state
                    .puller
                    .step(&mut state.puller_disk, input, &mut outputs);
                SERVER
            } else {
                server.step(&mut state.server_disk, input, &mut outputs);
                PULLER
            };
            for output in outputs {
                inputs.extend(match output {
                    Output::Open { purpose, .. } => match purpose {
                        Purpose::Fetch => Some((node, opened(purpose))),
                        Purpose::Pull { worker, .. } => {
                            state.requests.insert(worker, purpose);
                            None
                        }
                        Purpose::Cancel { .. } => None,
                    },
                    Output::Send { message, .. } => {
                        let message = state.as_read(message);
                        message.map(|message| (other, Input::Message { stream, message }))
                    }
                    Output::Arm { .. } => Some((node, Input::Idle { stream })),
                    Output::Finish { .. } => {
                        let reason = Reason::Eof;
                        Some((other, Input::Ended { stream, reason }))
                    }
                    _ => None,
                });
            }
        }
    }
}

impl Model for DamagedServer {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let mut state = State {
            puller: self.node(PULLER),
            puller_disk: Disk::new(PULLER, self.strategies),
            server_disk: Disk::new(SERVER, self.strategies),
            damaged: FlatMap::new(),
            requests: FlatMap::new(),
            uploads: self.uploads,
            damages: self.damages,
        };
        (0..INITIAL_CHUNKS).for_each(|_| state.upload());
        self.run(&mut state, topology());
        vec![state]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for (worker, purpose) in state.requests.iter() {
            // A request above the server's cursor waits for an upload.
            if matches!(purpose, Purpose::Pull { range, .. } if range.from <= state.ids().count() as u64)
            {
                actions.push(Action::Exchange(*worker));
            }
        }
        actions.extend(state.puller.has_retries().then_some(Action::Retry));
        actions.extend((state.uploads > 0).then_some(Action::Upload));
        for id in state.ids() {
            if state.damaged.contains(&id) {
                actions.push(Action::Repair(id));
            } else if state.damages > 0 {
                let kinds = [Damage::WrongData, Damage::NoChunk, Damage::ZeroEntry];
                actions.extend(kinds.map(|kind| Action::Damage(id, kind)));
            }
        }
    }

    fn next_state(&self, last: &State, action: Action) -> Option<State> {
        let mut state = last.clone();
        match action {
            Action::Upload => {
                state.uploads = state.uploads.checked_sub(1)?;
                state.upload();
            }
            Action::Damage(id, damage) => {
                state.damages = state.damages.checked_sub(1)?;
                state.damaged.insert(id, damage);
            }
            Action::Repair(id) => {
                state.damaged.remove(&id)?;
            }
            Action::Exchange(worker) => {
                let purpose = state.requests.remove(&worker)?;
                self.run(&mut state, opened(purpose));
            }
            Action::Retry => self.run(&mut state, topology()),
        }
        Some(state)
    }
}

impl Checkable for DamagedServer {
    fn bounds(&self) -> Bounds {
        checker::bounds([("uploads", self.uploads), ("damages", self.damages)])
    }

    fn may_terminate(&self, state: &State) -> bool {
        has_intact_chunks(self, state)
    }

    fn kinds(&self) -> Vec<&'static str> {
        vec!["upload", "damage", "repair", "hist", "live", "retry"]
    }

    fn requested_faults(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        requested(&[("damages", self.damages, &["damage"])])
    }

    fn restrictions(&self, _: &dyn Fn(&str) -> bool) -> Vec<String> {
        vec![
            "each exchange is one step, and stamps are never damaged".to_owned(),
            super::ONE_VERSION.to_owned(),
        ]
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Upload => "upload",
            Action::Damage(..) => "damage",
            Action::Repair(_) => "repair",
            Action::Exchange(Worker::Hist) => "hist",
            Action::Exchange(Worker::Live) => "live",
            Action::Retry => "retry",
        }
    }

    fn describe(&self, action: &Action) -> String {
        match action {
            Action::Upload => "the server stores a new chunk".to_owned(),
            Action::Damage(id, Damage::WrongData) => format!("the data of chunk {id} is damaged"),
            Action::Damage(id, Damage::NoChunk) => format!("chunk {id} vanishes but stays indexed"),
            Action::Damage(id, Damage::ZeroEntry) => format!("index entry {id} is zeroed"),
            Action::Repair(id) => format!("the server repairs chunk {id}"),
            Action::Exchange(_) => format!("the {} worker runs an exchange", self.kind_of(action)),
            Action::Retry => "the puller restarts its failed workers".to_owned(),
        }
    }

    fn displayed(&self, state: &State) -> Value {
        json!({
            "server": Vec::from_iter(state.ids()),
            "damaged": Vec::from_iter(state.damaged.keys()),
            "puller": Vec::from_iter(state.ids().filter(|id| state.has(*id))),
            "sealed": state.sealed(),
        })
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        let uploads = &mut self.uploads;
        let set = move |count| {
            if count > MAX_UPLOADS {
                return Err(format!("at most {MAX_UPLOADS}"));
            }
            *uploads = count as u8;
            Ok(())
        };
        vec![
            ("uploads", Bound::by(set)),
            ("damages", Bound::number(&mut self.damages)),
        ]
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        checker::claims(properties(self))
    }
}

fn correct(budget: Budget) -> DamagedServer {
    DamagedServer {
        uploads: 2,
        damages: if budget == Budget::Full { 2 } else { 1 },
        strategies: Strategies::CORRECT,
        fairness: FAIR,
    }
}

fn properties(model: &DamagedServer) -> Vec<Stated<DamagedServer>> {
    vec![
        always!("only_valid_stored", only_valid_stored)
            .stated("The puller never stores a chunk with damaged data.")
            .witness("passed_over")
            .named_in_spec(),
        always!("sealed_implies_present", sealed_implies_present)
            .stated("The puller seals (records as synced) a bin ID only if it has that chunk.")
            .witness("passed_over")
            .named_in_spec(),
        always_eventually!("bad_record_isolated", has_intact_chunks, model.fairness)
            .stated(
                "The puller eventually has every chunk that is intact at the server, including \
                 repaired ones, even if other records stay damaged forever.",
            )
            .witness("passed_over")
            .named_in_spec(),
        Claim::sometimes("passed_over", |_, state: &State| {
            let mut damaged = state.damaged.keys();
            damaged.any(|id| !state.has(*id) && state.is_sealed(id - 1) && state.is_sealed(id + 1))
        })
        .stated("The puller lacks a damaged chunk, and has sealed both its neighbours."),
    ]
}

fn only_valid_stored(_: &DamagedServer, state: &State) -> bool {
    state.ids().all(|id| {
        let chunk = state.puller_disk.chunk(&address(id)).ok().flatten();
        let is_valid = chunk.is_none_or(|chunk| chunk.data == SmallData::Valid);
        holds!(
            is_valid,
            "the puller has stored chunk {id} with damaged data"
        )
    })
}

fn sealed_implies_present(_: &DamagedServer, state: &State) -> bool {
    state.ids().all(|id| {
        holds!(
            state.has(id) || !state.is_sealed(id),
            "the puller has sealed {}, but lacks chunk {id}",
            state.sealed()
        )
    })
}

fn has_intact_chunks(_: &DamagedServer, state: &State) -> bool {
    state.ids().all(|id| {
        holds!(
            state.has(id) || state.damaged.contains(&id),
            "chunk {id} is intact at the server, but the puller lacks it and has sealed only {}",
            state.sealed()
        )
    })
}

fn variants() -> Vec<VariantOf<DamagedServer>> {
    use concord_systems::pullsync::strategy::{Content, Partial};
    vec![
        VariantOf::mutant(
            "bad_page_retried",
            &["bad_record_isolated"],
            "A worker retries a page with a bad record as a whole, and never gets past it.",
            |model: &mut DamagedServer| model.strategies.bad_page = BadPage::Retried,
        ),
        VariantOf::mutant(
            "content_unchecked",
            &["only_valid_stored"],
            "The puller stores delivered chunks without validating their content.",
            |model: &mut DamagedServer| model.strategies.content = Content::Unchecked,
        ),
        VariantOf::mutant(
            "partial_sealed",
            &["sealed_implies_present"],
            "The puller seals a page's whole range although only some of its chunks arrived.",
            |model: &mut DamagedServer| model.strategies.partial = Partial::Sealed,
        ),
        VariantOf::mutant(
            "unfair",
            &["bad_record_isolated"],
            "The correct code without fairness: one worker may retry forever while the other waits.",
            |model: &mut DamagedServer| model.fairness = Fairness::default(),
        ),
    ]
}
