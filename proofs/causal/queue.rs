//! The loop that delivers waiting messages (spec 6.9).

use concord_prove::{Proof, provable};

pub(super) fn proof() -> Proof {
    Proof::new::<waiting::Updates>("causal/queue")
        .with_summary("Each waiting message is delivered and logged once, as soon as its causes and its predecessors are.")
        .restriction("3 messages with fixed numbers arrive, with any causes, at a replica with any history")
        .restriction("retyped: a set stands for `History` (see `causal/order`), and vectors for the sorted collections; `Message::satisfied_past` only uses that set; `apply` only records its calls; `Message::still_waits` lists the causes in two groups; the log is not trimmed")
}

/// Adds the texts of the queue and of its cursor to a module.
macro_rules! queue_and_cursor {
    ($module:item) => {
        concord_systems::causal_waiting!(causal_cursor; $module);
    };
}

concord_systems::causal::causal_queue!(
    queue_and_cursor;
    #[variant(single_pass, "A message whose cause is delivered later in the same pass keeps waiting.",
        { has_delivered = true; } => { has_delivered = false; })]
    mod waiting {
        use concord_prove::prelude::*;

        type Settings = ();
        type Past = Set<MessageId>;

        #[derive(Clone)]
        struct History(Set<MessageId>);

        trait Queued {
            fn id(&self) -> MessageId;
            fn start_waiting(&mut self);
            fn still_waits(&mut self, history: &History) -> bool;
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
        }

        struct Cursor(Option<usize>);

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
            log: Sorted<Records>,
            log_bytes: usize,
            waiting: Waiting<Message>,
        }

        struct Waiting<M> {
            queues: Sorted<Sorted<M>>,
        }

        #[derive(Default)]
        struct Records(Vec<Vec<MessageId>>);

        /// A map as an ascending vector.
        struct Sorted<V>(Vec<(u8, V)>);

        /// The place of a key in a map.
        struct Entry<'a, V>(&'a mut Sorted<V>, u8);

        impl<V> Default for Sorted<V> {
            fn default() -> Self {
                Self(Vec::new())
            }
        }

        impl<V> Sorted<V> {
            fn len(&self) -> usize {
                self.0.len()
            }

            fn place(&self, key: u8) -> Result<usize, usize> {
                self.0.binary_search_by_key(&key, |entry| entry.0)
            }

            fn entry(&mut self, key: u8) -> Entry<'_, V> {
                Entry(self, key)
            }

            fn first_entry(&mut self) -> Option<Entry<'_, V>> {
                let key = self.0.first()?.0;
                Some(Entry(self, key))
            }

            fn or_default(&mut self, key: u8) -> &mut V
            where
                V: Default,
            {
                self.entry(key).or_insert(V::default())
            }

            fn retain(&mut self, mut keep: impl FnMut(&u8, &mut V) -> bool) {
                self.0.retain_mut(|(key, value)| keep(key, value));
            }
        }

        impl<'a, V> Entry<'a, V> {
            fn or_insert(self, value: V) -> &'a mut V {
                let place = self.0.place(self.1).unwrap_or_else(|place| {
                    self.0.0.insert(place, (self.1, value));
                    place
                });
                &mut self.0.0[place].1
            }

            fn get_mut(&mut self) -> &mut V {
                let place = self.0.place(self.1).expect("the entry is occupied");
                &mut self.0.0[place].1
            }

            fn remove(self) -> V {
                let place = self.0.place(self.1).expect("the entry is occupied");
                self.0.0.remove(place).1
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
            fn new(id: MessageId, past: &Set<MessageId>) -> Self {
                Self {
                    id,
                    past: past.clone(),
                    plain: Plain { operation: None },
                    record: vec![id],
                    cursor: Cursor(None),
                }
            }
        }

        impl Queued for Message {
            fn id(&self) -> MessageId {
                self.id
            }

            fn start_waiting(&mut self) {
                self.cursor.start();
            }

            /// The cursor moves over two items: the causes of the first member, and all others.
            fn still_waits(&mut self, history: &History) -> bool {
                self.cursor.advance(&[true, false], |is_first| {
                    self.past
                        .all(|cause| (cause.member == 0) != *is_first || history.contains(cause))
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

            fn check(&self, ids: &[MessageId], result: &UpdateResult) {
                let history = &self.snapshot.history;
                let calls = &self.snapshot.sets;
                let queues = || self.waiting.queues.0.iter().map(|(_, queue)| queue);
                let waits =
                    |id| queues().any(|queue| queue.0.iter().any(|(_, message)| message.id == id));
                ensure(
                    "no_message_is_lost",
                    ids.iter().all(|id| waits(*id) || history.contains(*id)),
                );
                let is_blocked = |(_, first): &(u8, Message)| {
                    !history.contains(first.id) && first.satisfied_past(history).is_none()
                };
                ensure(
                    "no_ready_message_waits",
                    queues().all(|queue| queue.0.first().is_some_and(is_blocked)),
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
                    reported.eq(calls.iter().copied()) && result.late.is_empty(),
                );
                let mut by_origin = calls.clone();
                by_origin.sort();
                let logged: Vec<_> = self
                    .log
                    .0
                    .iter()
                    .flat_map(|(_, records)| records.0.concat())
                    .collect();
                ensure(
                    "deliveries_are_logged",
                    logged == by_origin && self.log_bytes == calls.len(),
                );
            }
        }

        #[derive(Clone, PartialEq)]
        pub struct Update {
            history: Set<MessageId>,
            /// The messages that a snapshot adds to the history while the others wait.
            adopted: Set<MessageId>,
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
                let mut store = Store {
                    snapshot,
                    log: Sorted::default(),
                    log_bytes: 0,
                    waiting: Waiting {
                        queues: Sorted::default(),
                    },
                };
                let second = u8::from(update.steps.0);
                let ids = [
                    MessageId { member: 0, seq: 1 },
                    MessageId {
                        member: second,
                        seq: 2,
                    },
                    MessageId {
                        member: second + u8::from(update.steps.1),
                        seq: 3,
                    },
                ];
                let causes: [_; 3] = update.causes.clone().into();
                for (id, past) in ids.iter().zip(&causes).rev() {
                    let is_new = !update.history.contains(*id);
                    ensure(
                        "new_message_is_progress",
                        store.enqueue(Message::new(*id, past)) == is_new,
                    );
                    ensure(
                        "duplicate_is_no_progress",
                        !store.enqueue(Message::new(*id, past)),
                    );
                }
                store.snapshot.history.0.merge(&update.adopted);
                let result = store.settle(&());
                store.check(&ids, &result);
            }
        }
    }
);
