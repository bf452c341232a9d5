//! The loop that delivers waiting messages (spec 6.9).

use concord_prove::{Proof, provable};

pub(super) fn proof() -> Proof {
    Proof::new::<waiting::Updates>("causal/queue")
        .with_summary("Each waiting message is delivered and logged once, as soon as its causes and its predecessors are.")
        .restriction("3 messages with fixed numbers arrive together or in two steps, with any causes, at a replica with any history")
        .restriction("retyped: a set stands for `History` (see `causal/order`), and vectors for the sorted collections; `Message::satisfied_past` only uses that set; `apply` only records its calls; `Message::awaited` names only the other two messages; the log is not trimmed")
}

/// Adds the texts of the queue and of its cursor to a module.
macro_rules! queue_and_cursor {
    ($module:item) => {
        concord_causal::causal_waiting!(concord_causal::causal_cursor; $module);
    };
}

concord_causal::causal_queue!(
    queue_and_cursor;
    #[variant(single_pass, "A message whose cause is delivered later in the same pass keeps waiting.",
        { needs_pass |= place > 0; } => { needs_pass = false; })]
    #[variant(oversleeps, "A sleeping queue is not woken if the pass has left it behind.",
        { self.due.push(Reverse((pass, woken))); } => { if woken > origin { self.due.push(Reverse((pass, woken))); } })]
    mod waiting {
        use std::cmp::Reverse;
        use std::mem;

        use concord_prove::prelude::*;

        type Settings = ();
        type Origin = u8;
        type Past = Set<MessageId>;

        #[derive(Clone)]
        struct History(Set<MessageId>);

        trait Queued {
            fn id(&self) -> MessageId;
            fn awaited(&mut self, history: &History) -> Option<MessageId>;
            fn satisfied_past(&self, history: &History) -> Option<Past>;
        }

        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub struct MessageId {
            member: u8,
            seq: u8,
        }

        struct Message {
            id: MessageId,
            past: Set<MessageId>,
            plain: Plain,
            /// One item, which stands for the encoded message.
            record: Vec<MessageId>,
            cursor: Cursor,
            /// The other messages that arrive.
            others: Vec<MessageId>,
        }

        struct Cursor(usize);

        struct Plain {
            operation: Option<()>,
        }

        struct Delivery {
            sender: u8,
            seq: u8,
            opaque: bool,
        }

        struct UpdateResult {
            delivered: Vec<Delivery>,
            late: Vec<u8>,
        }

        struct Snapshot {
            history: History,
            /// The calls of `apply`.
            sets: Vec<MessageId>,
        }

        struct Store {
            snapshot: Snapshot,
            log: Log,
            log_bytes: usize,
            waiting: Waiting<Message>,
        }

        struct Waiting<M> {
            few: Vec<M>,
            capacity: usize,
            queues: Queues<M>,
            due: Bag<Reverse<(usize, Origin)>>,
            sleeping: Sleeping,
            removals: usize,
        }

        #[derive(Default)]
        struct Sleeping {
            by_cause: Bag<(MessageId, Origin)>,
            others: Bag<Origin>,
        }

        /// The messages in ascending order.
        struct Queues<M>(Vec<(MessageId, M)>);

        /// The place of a message.
        struct First<'a, M>(&'a mut Queues<M>, usize);

        /// A set or a heap, as an ascending vector.
        struct Bag<T>(Vec<T>);

        /// The records of each origin.
        struct Log([Records; 3]);

        #[derive(Default)]
        struct Records(Vec<Vec<MessageId>>);

        impl<M> Queues<M> {
            fn len(&self) -> usize {
                self.0.len()
            }

            fn insert(&mut self, id: MessageId, message: M) -> bool {
                let Err(place) = self.0.binary_search_by_key(&id, |entry| entry.0) else {
                    return false;
                };
                self.0.insert(place, (id, message));
                true
            }

            fn first(&mut self, origin: Origin) -> Option<First<'_, M>> {
                let place = self.0.iter().position(|entry| entry.0.origin() == origin)?;
                Some(First(self, place))
            }

            fn origins(&self) -> Vec<Origin> {
                let mut origins: Vec<_> = self.0.iter().map(|entry| entry.0.origin()).collect();
                origins.dedup();
                origins
            }
        }

        impl<M> First<'_, M> {
            fn get_mut(&mut self) -> &mut M {
                &mut self.0.0[self.1].1
            }

            fn remove(self) -> M {
                self.0.0.remove(self.1).1
            }
        }

        impl<T> Default for Bag<T> {
            fn default() -> Self {
                Self(Vec::new())
            }
        }

        impl<T: Ord> Bag<T> {
            fn insert(&mut self, item: T) -> bool {
                let Err(place) = self.0.binary_search(&item) else {
                    return false;
                };
                self.0.insert(place, item);
                true
            }

            fn push(&mut self, item: T) {
                self.insert(item);
            }

            fn pop(&mut self) -> Option<T> {
                self.0.pop()
            }

            fn clear(&mut self) {
                self.0.clear();
            }
        }

        impl Sleeping {
            fn release(&mut self, delivered: MessageId, mut wake: impl FnMut(Origin)) {
                self.by_cause.0.retain(|(cause, origin)| {
                    if *cause == delivered {
                        wake(*origin);
                    }
                    *cause != delivered
                });
                self.others.0.drain(..).for_each(wake);
            }
        }

        impl Log {
            fn or_default(&mut self, origin: Origin) -> &mut Records {
                let [first, second, third] = &mut self.0;
                if origin == 0 { first } else if origin == 1 { second } else { third }
            }
        }

        impl Records {
            fn push_back(&mut self, record: Vec<MessageId>) {
                self.0.push(record);
            }
        }

        impl MessageId {
            fn origin(self) -> u8 {
                self.member
            }
        }

        impl Message {
            fn new(id: MessageId, past: &Set<MessageId>, ids: &[MessageId]) -> Self {
                Self {
                    id,
                    past: past.clone(),
                    plain: Plain { operation: None },
                    record: vec![id],
                    cursor: Cursor(0),
                    others: ids.iter().copied().filter(|other| *other != id).collect(),
                }
            }
        }

        impl Queued for Message {
            fn id(&self) -> MessageId {
                self.id
            }

            fn awaited(&mut self, history: &History) -> Option<MessageId> {
                self.cursor.advance(&self.others, |other| {
                    joined(|| !self.past.contains(other) || history.contains(other))
                })
            }

            fn satisfied_past(&self, history: &History) -> Option<Past> {
                self.past
                    .all(|cause| history.contains(cause))
                    .then(|| self.past.clone())
            }
        }

        impl History {
            fn contains(&self, id: MessageId) -> bool {
                self.0.contains(id)
            }

            fn append(&mut self, id: MessageId, _past: &Past) {
                self.0.insert(id);
            }
        }

        fn apply(calls: &mut Vec<MessageId>, message: &Message, _past: &Past, history: &History) {
            ensure("exactly_once", !history.contains(message.id));
            ensure("causal_order", message.satisfied_past(history).is_some());
            calls.push(message.id);
        }

        impl Store {
            fn trim(&self, (): &Settings) -> Vec<u8> {
                Vec::new()
            }

            /// Delivers the ready messages, and checks the outcome.
            fn settle_and_check(&mut self, arrived: &[MessageId]) {
                let earlier = self.snapshot.sets.len();
                let result = self.settle(&());
                let history = &self.snapshot.history;
                let calls = &self.snapshot.sets;
                let queued = self.waiting.queues.0.iter().map(|entry| &entry.1);
                let waiting: Vec<_> = self.waiting.few.iter().chain(queued).collect();
                let waits = |id| waiting.iter().any(|message| message.id == id);
                ensure(
                    "no_message_is_lost",
                    joined(|| arrived.iter().all(|id| waits(*id) || history.contains(*id))),
                );
                let is_blocked = |first: &Message| {
                    !history.contains(first.id) && first.satisfied_past(history).is_none()
                };
                let mut queues = waiting.chunk_by(|a, b| a.id.origin() == b.id.origin());
                ensure(
                    "no_ready_message_waits",
                    queues.all(|queue| joined(|| is_blocked(queue[0]))),
                );
                let reported = result
                    .delivered
                    .iter()
                    .filter(|it| it.opaque)
                    .map(|it| MessageId {
                        member: it.sender,
                        seq: it.seq,
                    });
                ensure(
                    "deliveries_are_reported",
                    reported.eq(calls[earlier..].iter().copied()) && result.late.is_empty(),
                );
                let mut by_origin = calls.clone();
                by_origin.sort_by_key(|id| id.origin());
                let logs = self.log.0.iter();
                let logged: Vec<_> = logs.flat_map(|records| records.0.concat()).collect();
                ensure(
                    "deliveries_are_logged",
                    logged == by_origin && self.log_bytes == calls.len(),
                );
            }
        }

        /// How the second message arrives, which comes last. Except in the first case, the list has room for only one.
        #[derive(Clone, PartialEq)]
        pub enum Arrival {
            /// It joins the others in the list, and a snapshot then adds these messages to the history.
            Listed(Set<MessageId>),
            Together,
            Later,
            /// A snapshot has added these messages to the history while the other two waited.
            AfterSnapshot(Set<MessageId>),
            /// It is delivered without a queue, as `CausalBuffer` delivers a ready message.
            Directly,
        }

        #[derive(Clone, PartialEq)]
        pub struct Update {
            history: Set<MessageId>,
            arrival: Arrival,
            /// Whether the second and the third message have a later origin than the one before.
            steps: (bool, bool),
            causes: (Set<MessageId>, Set<MessageId>, Set<MessageId>),
        }

        /// Each operation is about any store, so there is no state.
        #[derive(Clone, Default, PartialEq)]
        pub struct Updates;

        impl StateMachine for Updates {
            type Op = Update;

            fn update(&mut self, update: &Update) {
                let snapshot = Snapshot {
                    history: History(update.history.clone()),
                    sets: Vec::new(),
                };
                let is_listed = matches!(update.arrival, Arrival::Listed(_));
                let mut store = Store {
                    snapshot,
                    log: Log(Default::default()),
                    log_bytes: 0,
                    waiting: Waiting {
                        few: Vec::new(),
                        capacity: if is_listed { 3 } else { 1 },
                        queues: Queues(Vec::new()),
                        due: Bag::default(),
                        sleeping: Sleeping::default(),
                        removals: 0,
                    },
                };
                let (second, third) = match update.steps {
                    (false, false) => (0, 0),
                    (false, true) => (0, 1),
                    (true, false) => (1, 1),
                    (true, true) => (1, 2),
                };
                let ids = [(0, 1), (second, 2), (third, 3)].map(|(member, seq)| MessageId { member, seq });
                let causes: [_; 3] = update.causes.clone().into();
                let enqueue = |store: &mut Store, at: usize| {
                    let message = || Message::new(ids[at], &causes[at], &ids);
                    let is_new = !store.snapshot.history.contains(ids[at]);
                    ensure("new_message_is_progress", store.enqueue(message()) == is_new);
                    ensure("duplicate_is_no_progress", !store.enqueue(message()));
                };
                enqueue(&mut store, 2);
                enqueue(&mut store, 0);
                if !is_listed && !matches!(update.arrival, Arrival::Together) {
                    store.settle_and_check(&[ids[0], ids[2]]);
                }
                match &update.arrival {
                    Arrival::Listed(_) | Arrival::Together | Arrival::Later => {}
                    Arrival::AfterSnapshot(adopted) => {
                        store.snapshot.history.0.merge(adopted);
                        store.waiting.wake_all();
                    }
                    Arrival::Directly => {
                        store.snapshot.history.0.insert(ids[1]);
                        store.waiting.wake(ids[1]);
                    }
                }
                enqueue(&mut store, 1);
                if let Arrival::Listed(adopted) = &update.arrival {
                    store.snapshot.history.0.merge(adopted);
                }
                store.settle_and_check(&ids);
            }
        }
    }
);
