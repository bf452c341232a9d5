//! Pullsync's intervals as a node of their own: `b` pulls the chunks of `a`. Copy this file to try another design.
//!
//! `cargo run -p concord-examples --example pullsync_node -- check` checks it, and a variant with a bug. A copy needs
//! `concord` with the feature `cli`, `concord-pullsync` and `serde`.

use std::process::ExitCode;

use concord::Check;
use concord::node::{Context, Model, Node, Nodes, Scenario};
use concord_pullsync::IntervalSet;
use serde::{Deserialize, Serialize};

const SERVER: usize = 0;
const PULLER: usize = 1;

#[derive(PartialEq)]
enum NewEpoch {
    ClearsIntervals,
    /// The bug: the puller takes the IDs of a new store for those that it has synced.
    KeepsIntervals,
}

/// A node's store, which is also its view.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Store {
    /// Identifies this store. One that replaces a lost disk uses the same IDs for other chunks.
    epoch: u64,
    /// The chunk with the ID `n` is at position `n - 1`.
    chunks: Vec<char>,
    /// The server's epoch, and those of its IDs that this node has synced.
    synced: (u64, IntervalSet),
}

#[derive(Serialize, Deserialize)]
enum Message {
    Get(u64),
    /// The store's epoch, the requested ID, and its chunk if the store has one.
    Delivery(u64, u64, Option<char>),
}

impl Node for Store {
    /// The chunk to upload.
    type Call = char;
    type Reply = ();
    type Message = Message;
    type Timer = &'static str;
    type View = Store;

    fn start(context: &mut Context<Self>) -> Self {
        if context.node() == PULLER {
            context.set_timer("pull", None);
        }
        let store = context.durable().unwrap_or_else(|| Store {
            epoch: context.fresh_id(),
            ..Store::default()
        });
        context.save(&store);
        store
    }

    fn call(&mut self, id: u32, chunk: char, context: &mut Context<Self>) {
        self.chunks.push(chunk);
        context.save(self);
        context.reply(id, ());
    }

    fn timer(&mut self, timer: &'static str, context: &mut Context<Self>) {
        for gap in self.synced.1.gaps(1..=u64::MAX) {
            context.send(SERVER, Message::Get(*gap.start()));
        }
        context.set_timer(timer, None);
    }

    fn receive(&mut self, from: usize, message: Message, context: &mut Context<Self>) {
        match message {
            Message::Get(id) => {
                let chunk = self.chunks.get(id as usize - 1).copied();
                context.send(from, Message::Delivery(self.epoch, id, chunk));
            }
            Message::Delivery(epoch, id, chunk) => {
                if epoch != self.synced.0 && NewEpoch::ClearsIntervals == *context.config() {
                    self.synced.1 = IntervalSet::default();
                }
                self.synced.0 = epoch;
                if let Some(chunk) = chunk {
                    if !self.chunks.contains(&chunk) {
                        self.chunks.push(chunk);
                    }
                    self.synced.1.extend([id..=id]);
                }
                context.save(self);
            }
        }
    }

    fn view(&self) -> Store {
        self.clone()
    }
}

/// Returns whether the puller has each of the server's chunks for whose ID `is_due` is true.
fn has_chunks(views: &[Option<Store>], is_due: fn(&Store, &Store, u64) -> bool) -> bool {
    let [Some(server), Some(puller)] = views else {
        return true;
    };
    (1..)
        .zip(&server.chunks)
        .all(|(id, chunk)| !is_due(server, puller, id) || puller.chunks.contains(chunk))
}

fn check(new_epoch: NewEpoch) -> Check<Model> {
    let scenario = Scenario::without_faults()
        .clients([vec!['x', 'y'], vec![]])
        .converges(false)
        .crashes(1)
        .data_losses(1)
        .losses(1);
    Nodes::<Store>::cloned(scenario)
        .config(new_epoch)
        .invariant("synced_is_stored", |views| {
            has_chunks(views, |server, puller, id| {
                puller.synced.0 == server.epoch && puller.synced.1.contains(id)
            })
        })
        .eventually_always("replicated", |views| has_chunks(views, |_, _, _| true))
        .check()
}

fn main() -> ExitCode {
    let model = concord::model("pullsync", check(NewEpoch::ClearsIntervals));
    let stale = check(NewEpoch::KeepsIntervals);
    concord::command([model.variant("stale_intervals", &["synced_is_stored"], stale)])
}

#[test]
fn intervals_are_valid_only_within_their_epoch() {
    check(NewEpoch::ClearsIntervals).run().assert_holds();
    let stale = check(NewEpoch::KeepsIntervals).fail_fast().run();
    assert_eq!(
        stale.verdict("synced_is_stored"),
        concord::Verdict::Violated
    );
}
