//! The causal replica. Each call creates a mailbox, whose tag lists the mailboxes that its node has delivered. So the
//! order of delivery is checked without the core's own clocks.
//!
//! The core needs no connections: a timer repeats the offers, and each update travels in its wire format.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use common::sized;
use concord_causal as causal;
use concord_causal::replica::{Replica, Store, Update};
use concord_causal::{FramedRequest, Group, Name, Settings};
use concord_node::{Context, Node, Nodes};
use data_encoding::BASE64;

use super::Topology::{self, Line, Mesh, Ring};
use super::{Case, assert_proved, assert_refuted};
use crate::NAMES;
use crate::causal::{USER, mailboxes};
use crate::fifo::Order;

/// What the glue leaves out.
const RESTRICTIONS: &[&str] = &[
    "no journal: each commit is durable, even one that needs no sync, and a restart reads a checkpoint",
    "no probe to open a connection, and no fragments of large updates",
    "no operation other than `Create`, no overflow of the backlog, and no peer of an earlier release",
];

/// Each delivered mailbox, with the mailboxes that its creator had delivered before.
type Causes = BTreeMap<char, String>;

#[derive(Clone, PartialEq, Eq, Hash)]
struct Member(Replica);

// The checker renders every local state, so this omits the store.
impl fmt::Debug for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "incarnation {}", self.0.incarnation())
    }
}

fn settings(context: &Context<Member>) -> Arc<Settings> {
    let names = NAMES[..context.nodes()].iter().copied();
    Arc::new(Settings::new(
        Group::new(names.map(Name::new)).unwrap(),
        causal::Node(context.node() as u16),
    ))
}

fn send(to: usize, update: &Update, context: &mut Context<Member>) {
    context.send(to, BASE64.encode(&update.to_bytes()));
}

impl Member {
    fn open(store: Store, incarnation: u64, context: &mut Context<Self>) -> Self {
        context.set_timer((), None);
        Member(Replica::new(settings(context), store, incarnation))
    }
}

impl Node for Member {
    type Call = u8;
    type Reply = ();
    type Message = String;
    type Timer = ();
    type View = Causes;

    fn start(context: &mut Context<Self>) -> Self {
        Member::open(Store::new(&settings(context)), 1, context)
    }

    fn restart(self, context: &mut Context<Self>) -> Self {
        let settings = self.0.settings();
        let checkpoint = self.0.store().to_bytes(settings);
        let store = Store::from_bytes(settings, &checkpoint.into()).unwrap();
        Member::open(store, self.0.incarnation() + 1, context)
    }

    fn call(&mut self, id: u32, number: u8, context: &mut Context<Self>) {
        let causes = String::from_iter(self.view().into_keys());
        let request = FramedRequest::Create {
            user: USER.into(),
            mailbox: number.to_string().into(),
            tag: format!("t{causes}").into(),
        };
        self.0.submit(&request).unwrap();
        context.reply(id, ());
    }

    fn receive(&mut self, from: usize, text: String, context: &mut Context<Self>) {
        let update = Update::from_bytes(&BASE64.decode(text.as_bytes()).unwrap().into()).unwrap();
        let (_, order): (Topology, Order) = *context.config();
        let update = order.applied_to(update, &self.0);
        if let (_, Some(answer)) = self.0.receive(update).unwrap() {
            send(from, &answer, context);
        }
    }

    fn timer(&mut self, (): (), context: &mut Context<Self>) {
        let (topology, _): (Topology, Order) = *context.config();
        for peer in topology.neighbors(context.node(), context.nodes()) {
            send(peer, &self.0.offer(causal::Node(peer as u16)), context);
        }
        context.set_timer((), None);
    }

    fn view(&self) -> Causes {
        let mailboxes = mailboxes(self.0.store());
        Causes::from_iter(mailboxes.map(|(name, tag)| (name, tag[1..].to_owned())))
    }
}

fn has_all_causes(view: &Causes) -> bool {
    let mut causes = view.values().flat_map(|causes| causes.chars());
    causes.all(|cause| view.contains_key(&cause))
}

fn members(case: Case, order: Order) -> Nodes<Member> {
    let total = usize::from(case.write_count());
    Nodes::<Member>::cloned(case.scenario())
        .config((case.topology, order))
        .invariant("causal_order", |views| {
            views.iter().flatten().all(has_all_causes)
        })
        .eventually_always("all_delivered", move |views| {
            views.iter().flatten().all(|view| view.len() == total)
        })
}

#[test]
#[ignore = "long"]
fn all_messages_are_delivered_in_causal_order() {
    let short = vec![Case::new(Line, &[1, 1, 0], 0), Case::new(Line, &[1, 0], 1)];
    let long = vec![
        Case::new(Mesh, &[1, 1, 0, 0, 0], 0),
        Case::new(Mesh, &[1, 0, 0, 0, 0], 1),
        Case::new(Ring, &[1, 1, 0, 0, 0], 1),
    ];
    for case in sized(short, long) {
        assert_proved(case, members(case, Order::Causal), RESTRICTIONS);
    }
}

#[test]
fn delivery_in_the_order_of_each_sender_is_not_proved() {
    let case = Case::new(Line, &[1, 1, 0], 0);
    let nodes = || members(case, Order::Fifo);
    assert_refuted(nodes, "does not imply `causal_order`", "causal_order");
}
