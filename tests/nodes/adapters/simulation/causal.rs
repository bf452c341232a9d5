//! The causal replica. Each call creates a mailbox with a unique name, whose tag lists the mailboxes that caused it.
//! So the order of delivery is checked without the core's own clocks.

use std::collections::BTreeSet;
use std::sync::Arc;

use concord_causal as causal;
use concord_causal::replica::{Commit, Replica, Store, Update};
use concord_causal::{FramedRequest, Group, Name, Settings};
use concord_logs::history::Model as DataType;
use concord_node::{Context, Node, Nodes, Scenario};
use data_encoding::BASE64;
use serde_json::{Value, json};

use crate::fifo::Order;
use crate::{NAMES, assert_passes, assert_violates, incarnation, scenario};

pub(crate) const USER: &str = "u";

struct Member {
    replica: Replica,
    /// The store with the synced part of the journal.
    disk: Store,
    /// The later entries of the journal, which a crash may lose.
    unsynced: Vec<Update>,
    /// The mailboxes after the last commit.
    mailboxes: BTreeSet<char>,
    /// Those that no tag of this incarnation has listed.
    unlisted: String,
}

fn settings(node: usize) -> Arc<Settings> {
    Arc::new(Settings::new(
        Group::new(NAMES.map(Name::new)).unwrap(),
        causal::Node(node as u16),
    ))
}

/// Returns the name and the tag of each mailbox.
pub(crate) fn mailboxes(store: &Store) -> impl Iterator<Item = (char, &str)> {
    let pairs = store.sets().values().flat_map(|set| set.iter());
    pairs.map(|(pair, _)| (pair.value.parse().unwrap(), pair.tag.as_str()))
}

fn send(to: usize, update: &Update, context: &mut Context<Member>) {
    context.send(to, BASE64.encode(&update.to_bytes()));
}

impl Member {
    fn open(disk: Store, context: &mut Context<Self>) -> Self {
        let settings = settings(context.node());
        let store = Store::from_bytes(&settings, &disk.to_bytes(&settings).into()).unwrap();
        let replica = Replica::new(settings, store, incarnation(context));
        context.set_timer((), None);
        let mailboxes = BTreeSet::from_iter(mailboxes(replica.store()).map(|(name, _)| name));
        Member {
            unlisted: mailboxes.iter().collect(),
            mailboxes,
            replica,
            disk,
            unsynced: Vec::new(),
        }
    }

    fn sync(&mut self) {
        for update in self.unsynced.drain(..) {
            self.disk.apply(self.replica.settings(), &update).unwrap();
        }
    }

    fn write(&mut self, commit: Commit, context: &mut Context<Self>) {
        self.check_deliveries(&commit, context);
        self.unsynced.push(commit.update);
        if commit.needs_sync {
            self.sync();
        }
    }

    fn check_deliveries(&mut self, commit: &Commit, context: &mut Context<Self>) {
        let store = self.replica.store();
        let new = Vec::from_iter(mailboxes(store).filter(|(name, _)| self.mailboxes.insert(*name)));
        self.unlisted.extend(new.iter().map(|(name, _)| *name));
        let mut causes = new.iter().flat_map(|(_, tag)| tag.chars().skip(1));
        let is_causal = causes.all(|cause| self.mailboxes.contains(&cause));
        context.assert(is_causal, "a message has overtaken its cause");
        // A snapshot adopts messages without delivering them.
        let delivered = commit.delivered.len();
        let is_once =
            delivered == new.len() || delivered < new.len() && commit.update.has_snapshot();
        context.assert(is_once, "the deliveries differ from the new mailboxes");
        let counted: u64 = store.clock().entries().iter().sum();
        let counts = [counted as usize, mailboxes(store).count()];
        context.assert(
            counts == [self.mailboxes.len(); 2],
            "a message is lost or counted twice",
        );
    }

    fn offer(&self, context: &mut Context<Self>) {
        for peer in context.peers() {
            send(
                peer,
                &self.replica.offer(causal::Node(peer as u16)),
                context,
            );
        }
    }
}

impl Node for Member {
    type Call = Value;
    type Reply = Value;
    type Message = String;
    type Timer = ();
    type View = BTreeSet<char>;

    fn start(context: &mut Context<Self>) -> Self {
        Member::open(Store::new(&settings(context.node())), context)
    }

    fn restart(mut self, context: &mut Context<Self>) -> Self {
        if context.choose(2) == 1 {
            self.sync();
        }
        let member = Member::open(self.disk, context);
        context.assert(
            member.mailboxes == self.mailboxes,
            "a crash has undone a delivery",
        );
        member
    }

    fn call(&mut self, id: u32, call: Value, context: &mut Context<Self>) {
        let request = FramedRequest::Create {
            user: USER.into(),
            mailbox: call["element"].as_str().unwrap().into(),
            tag: format!("t{}", std::mem::take(&mut self.unlisted)).into(),
        };
        let (_, commit) = self.replica.submit(&request).unwrap();
        self.write(commit, context);
        self.offer(context);
        context.reply(id, json!({ "type": "add_ok" }));
    }

    fn receive(&mut self, from: usize, text: String, context: &mut Context<Self>) {
        let update = Update::from_bytes(&BASE64.decode(text.as_bytes()).unwrap().into()).unwrap();
        let update = context.config::<Order>().applied_to(update, &self.replica);
        let (commit, answer) = self.replica.receive(update).unwrap();
        if let Some(commit) = commit {
            self.write(commit, context);
        }
        if let Some(answer) = answer {
            send(from, &answer, context);
        }
    }

    fn timer(&mut self, (): (), context: &mut Context<Self>) {
        self.offer(context);
        context.set_timer((), None);
    }

    fn view(&self) -> BTreeSet<char> {
        self.mailboxes.clone()
    }

    fn ops(&self) -> Vec<Value> {
        vec![json!({ "type": "add", "element": "$fresh" })]
    }

    fn describe(text: &String) -> Option<String> {
        let update = Update::from_bytes(&BASE64.decode(text.as_bytes()).ok()?.into()).ok()?;
        let kind = if update.is_request() {
            "request"
        } else {
            "reply"
        };
        let snapshot = if update.has_snapshot() {
            " and a snapshot"
        } else {
            ""
        };
        Some(format!(
            "{kind} with {} messages{snapshot}",
            update.messages().len()
        ))
    }
}

/// The final view must have each acknowledged mailbox, unless its node lost its data.
fn members(scenario: Scenario, order: Order) -> Nodes<Member> {
    Nodes::replayed(scenario.eventual(DataType::Set)).config(order)
}

#[test]
fn messages_are_delivered_once_and_in_causal_order() {
    assert_passes(members(scenario(), Order::Causal));
}

#[test]
fn delivery_stays_causal_after_data_losses() {
    assert_passes(members(scenario().data_losses(5), Order::Causal));
}

#[test]
fn delivery_in_the_order_of_each_sender_is_found() {
    let nodes = members(scenario(), Order::Fifo);
    assert_violates(nodes, "assertions", "overtaken its cause");
}
