//! Tests of the real network, and of the restrictions and warnings of a cluster.

use std::collections::{BTreeSet, HashSet};

use concord_checker::Check;
use concord_checker::cluster::{
    Action, ActionOf, ClientProgram, Cluster, ClusterBounds, Faults, Order, Outbox, Replica,
    Replicas, State, Timers, replicas,
};
use concord_checker::registry::{Budget, Subject as _, model};
use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::limits::Limits;
use concord_search::model::{Checkable, MarkKind, Verdict};
use concord_search::omission::Omission;
use concord_search::restriction;
use serde::{Deserialize, Serialize};
use stateright::Model;

use super::toy;
use crate::fixtures::cluster::{acknowledged_survives, bounds};
use crate::fixtures::register::{Acknowledge, Register};

/// A node that does what its calls and messages say, and logs the data that it receives.
#[derive(Clone, Default, PartialEq, Eq, Hash, Debug, Serialize)]
struct Node {
    log: Vec<u8>,
    /// The messages that the timer sends to node 1, one for each firing. The last is at the front.
    queue: Vec<Message>,
    /// The message that the timer sends to node 1 forever.
    repeats: Option<Message>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
enum Call {
    Broadcast(Vec<u8>),
    Queue(Vec<Message>),
    Repeat(Message),
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
enum Message {
    Data(u8),
    /// Gets the response `Pong`.
    Ping,
    Pong,
    /// Is sent back, forever.
    Echo,
}

impl Replica for Node {
    type Call = Call;
    type Message = Message;
    const TIMER: Option<&'static str> = Some("timer");
    const SYMMETRIC: bool = true;

    fn new(_: usize) -> Self {
        Node::default()
    }

    fn call(&mut self, call: Call, outbox: &mut Outbox<Message>) {
        match call {
            Call::Broadcast(data) => {
                for item in data {
                    outbox.broadcast(Message::Data(item));
                }
            }
            Call::Queue(messages) => self.queue.extend(messages.into_iter().rev()),
            Call::Repeat(message) => self.repeats = Some(message),
        }
    }

    fn receive(&mut self, from: usize, message: Message, outbox: &mut Outbox<Message>) {
        match message {
            Message::Data(item) => self.log.push(item),
            Message::Ping => outbox.send(from, Message::Pong),
            Message::Pong => {}
            Message::Echo => outbox.send(from, Message::Echo),
        }
    }

    fn awaits_timer(&self) -> bool {
        !self.queue.is_empty() || self.repeats.is_some()
    }

    fn timer(&mut self, outbox: &mut Outbox<Message>) {
        if let Some(message) = self.queue.pop().or(self.repeats) {
            outbox.send(1, message);
        }
    }
}

type Nodes = Cluster<Replicas<Node>>;

/// Returns a cluster on the simplified network, in which node 0 gets one call.
fn simplified(count: usize, order: Order, call: Call, faults: Faults) -> Nodes {
    replicas(ClusterBounds {
        replicas: count,
        started: true,
        order,
        clients: ClientProgram::of(&[(0, &[call])]),
        faults,
        ..ClusterBounds::default()
    })
}

fn faults(change: fn(&mut Faults)) -> Faults {
    let mut faults = Faults::default();
    change(&mut faults);
    faults
}

fn log(state: &State<Replicas<Node>>, node: usize) -> &[u8] {
    state.machine(node).map_or(&[], |node| &node.log)
}

/// Returns the reachable states, and asserts that the memoized search finds as many.
fn reachable(cluster: Nodes) -> HashSet<State<Replicas<Node>>> {
    let mut open = cluster.init_states();
    let mut visited = HashSet::new();
    while let Some(state) = open.pop() {
        if visited.insert(state.clone()) {
            open.extend(cluster.next_states(&state));
        }
    }
    let check = Check::cluster(cluster).allow("no_action:timer");
    let checked = check.always("true", |_, _| true).run();
    checked.assert_holds();
    assert_eq!(checked.states(), visited.len());
    visited
}

/// Returns the logs of nodes 1 and up, such as `12/1`, in each state where all messages have arrived or are gone.
fn outcomes(cluster: Nodes) -> Vec<String> {
    let states = reachable(cluster);
    let is_final = |state: &&State<_>| {
        state.network.is_empty()
            && state.clients[0].made == 1
            && state.machines().count() == state.hosts.len()
    };
    let logs = |state: &State<_>| {
        let text = |node| log(state, node).iter().map(u8::to_string).collect();
        Vec::<String>::from_iter((1..state.hosts.len()).map(text)).join("/")
    };
    let outcomes: BTreeSet<_> = states.iter().filter(is_final).map(logs).collect();
    outcomes.into_iter().collect()
}

fn broadcast(count: usize, order: Order, data: &[u8], faults: Faults) -> Vec<String> {
    let cluster = simplified(count, order, Call::Broadcast(data.to_vec()), faults);
    outcomes(cluster.with_timer_messages(1))
}

/// Asserts on every continuation of a path that each firing of the timer begins one arrow, apart from duplicates.
fn assert_arrows(
    cluster: &Nodes,
    states: &[State<Replicas<Node>>],
    actions: &[Action<Replicas<Node>>],
) {
    let steps = cluster.next_steps(states.last().unwrap());
    if steps.is_empty() {
        let ticks = (1..)
            .zip(actions)
            .filter(|(_, action)| matches!(action, ActionOf::Tick { .. }));
        let mut unused = BTreeSet::from_iter(ticks.map(|(step, _)| step));
        let marks = cluster.marks(states, actions).concat();
        for arrow in marks.iter().filter(|mark| mark.from.is_some()) {
            assert_eq!(arrow.sent, unused.first().copied(), "{actions:?}");
            if arrow.kind != MarkKind::Repeated {
                unused.pop_first();
            }
        }
        assert!(unused.is_empty(), "{actions:?}");
    }
    for (action, state) in steps {
        assert_arrows(
            cluster,
            &[states, &[state]].concat(),
            &[actions, &[action]].concat(),
        );
    }
}

#[test]
fn arrows_of_equal_messages_begin_at_the_steps_that_sent_them() {
    for order in [Order::Fifo, Order::Unordered] {
        let call = Call::Queue(vec![Message::Data(1); 3]);
        let faults = Faults {
            losses: 1,
            duplicates: 1,
            ..Faults::default()
        };
        let cluster = simplified(2, order, call, faults).with_timer_messages(3);
        assert_arrows(&cluster, &cluster.init_states(), &[]);
    }
}

#[test]
fn equal_messages_stay_apart_on_both_networks() {
    let none = Faults::default();
    assert_eq!(broadcast(2, Order::Unordered, &[1, 1], none), ["11"]);
    let call = Call::Broadcast(vec![1, 1]);
    assert_eq!(
        outcomes(simplified(2, Order::Unordered, call, none)),
        ["11"]
    );
}

#[test]
fn simplified_network_merges_retransmissions_and_says_so() {
    let call = Call::Repeat(Message::Ping);
    let cluster = simplified(2, Order::Unordered, call, Faults::default());
    let checked = Check::cluster(cluster).always("true", |_, _| true).run();
    checked.assert_holds();
    assert!(
        checked
            .to_string()
            .contains("\nrestrictions: equal messages merged\n")
    );
}

#[test]
fn fifo_link_keeps_its_order_and_loses_any_one_message() {
    assert_eq!(
        broadcast(2, Order::Unordered, &[1, 2], Faults::default()),
        ["12", "21"]
    );
    let lossy = faults(|it| it.losses = 1);
    assert_eq!(
        broadcast(2, Order::Fifo, &[1, 2, 1], lossy),
        ["11", "12", "121", "21"]
    );
}

#[test]
fn crash_and_data_loss_send_any_subset_of_a_step() {
    for faults in [faults(|it| it.crashes = 1), faults(|it| it.data_losses = 1)] {
        // A receiver's fault explains only one missing message.
        assert_eq!(
            broadcast(3, Order::Unordered, &[1], faults),
            ["/", "/1", "1/", "1/1"]
        );
    }
    let call = Call::Broadcast(vec![1]);
    let atomic = simplified(3, Order::Unordered, call, faults(|it| it.crashes = 1));
    assert_eq!(outcomes(atomic), ["1/1"]);
}

#[test]
fn crash_sends_a_prefix_of_each_fifo_link() {
    let call = Call::Broadcast(vec![1, 2]);
    let cluster = simplified(3, Order::Fifo, call, faults(|it| it.crashes = 1));
    let outcomes = outcomes(cluster.with_timer_messages(1));
    // A crashed receiver can miss the first message, but the other then gets both.
    for (outcome, is_possible) in [("1/", true), ("1/1", true), ("2/12", true), ("2/1", false)] {
        assert_eq!(
            outcomes.contains(&outcome.to_owned()),
            is_possible,
            "{outcome}"
        );
    }
}

#[test]
fn partition_drops_any_messages_at_no_cost() {
    let partition = faults(|it| it.partitions = 1);
    let outcomes = broadcast(2, Order::Fifo, &[1, 2, 3], partition);
    assert_eq!(outcomes, ["", "1", "12", "123", "13", "2", "23", "3"]);
}

#[test]
fn partitions_split_any_two_groups_in_either_direction() {
    let call = Call::Broadcast(Vec::new());
    let cluster = simplified(4, Order::Unordered, call, faults(|it| it.partitions = 1));
    let cluster = cluster.with_real_network();
    let start = cluster.init_states().remove(0);
    let mut steps = cluster.next_steps(&start);
    steps.retain(|(_, state)| !cluster.all_connected(state));
    assert_eq!(steps.len(), 7 + 14);
    let halves = "partition a, c <-/-> b, d";
    let (_, state) = steps
        .iter()
        .find(|it| cluster.format_action(&it.0) == halves)
        .unwrap();
    assert!(state.connected(0, 2) && state.connected(3, 1) && !state.connected(0, 1));
    let healed = cluster
        .next_state(state, ActionOf::Heal { node: 0 })
        .unwrap();
    assert!(healed.connected(0, 1) && healed.network == start.network);
}

#[test]
fn timer_waits_for_its_messages_and_their_responses() {
    for count in 1..=3 {
        let call = Call::Repeat(Message::Ping);
        let cluster = simplified(2, Order::Unordered, call, Faults::default());
        let states = reachable(cluster.with_timer_messages(count));
        let pings = |state: &State<_>| {
            let packets = state.network.packets().iter();
            packets.filter(|it| it.to == 1).count()
        };
        let all = states.iter().map(|state| state.network.packets().len());
        assert_eq!(states.iter().map(pings).max(), Some(count.into()));
        assert_eq!(all.max(), Some(2 * usize::from(count) - 1));
    }
}

/// Returns a check that fails once a timer's second message overtakes its first.
fn in_order(network: fn(Nodes) -> Nodes) -> Check<Nodes> {
    let call = Call::Queue(vec![Message::Data(1), Message::Data(2)]);
    let cluster = simplified(2, Order::Unordered, call, Faults::default());
    Check::cluster(network(cluster)).always("in_order", |_, state| log(state, 1).is_sorted())
}

#[test]
fn second_search_finds_what_one_timer_message_hides() {
    in_order(|it| it.with_timer_messages(1))
        .run()
        .assert_holds();
    let check = || in_order(Cluster::with_real_network);
    let checked = check().run();
    let found = checked.counterexample("in_order").unwrap();
    assert_eq!(found.bounds["timer_messages"], 2);
    assert_eq!(check().rerun(found).verdict, RerunVerdict::Confirmed);

    let named = model("in_order", check());
    for _ in 0..2 {
        let outcome = named.check(None, Budget::Quick, &Limits::default(), &());
        assert_eq!(
            crate::engine::replay(&named, &outcome.counterexamples[0]).verdict,
            RerunVerdict::Confirmed
        );
    }
}

#[test]
fn state_limit_in_the_second_search_cuts_the_check() {
    let first = in_order(|it| it.with_timer_messages(1)).run().states();
    let checked = in_order(Cluster::with_real_network).max_states(first).run();
    assert!(!checked.holds() && checked.cuts().len() == 1, "{checked}");
    let assurance = checked.assurance().unwrap();
    assert_eq!(assurance.partial_states, Some(first));
    let expected = format!(
        "at most 1 message of a timer per link; timer_messages=2 searched only up to {first} states"
    );
    assert_eq!(restriction::join(&assurance.restrictions), expected);
}

#[test]
fn cycle_in_which_the_bound_starves_a_timer_is_inconclusive() {
    let check = |count| {
        let call = Call::Queue(vec![Message::Echo, Message::Data(1)]);
        let cluster = simplified(2, Order::Unordered, call, Faults::default());
        Check::cluster(cluster.with_timer_messages(count))
            .eventually("arrives", |_, state| log(state, 1) == [1])
            .strongly_fair(|_| true)
            .run()
    };
    let starved = check(1);
    assert_eq!(starved.verdict("arrives"), Verdict::Unknown);
    assert!(
        starved.to_string().contains("keeps timer at a from firing"),
        "{starved}"
    );
    check(2).assert_holds();
}

#[test]
fn symmetry_reduction_renames_cut_links() {
    let check = || {
        let call = Call::Broadcast(vec![1]);
        let cluster = simplified(3, Order::Fifo, call, faults(|it| it.partitions = 1));
        Check::cluster(cluster.with_real_network()).always("true", |_, _| true)
    };
    let mut named = model("reduced", check());
    named
        .reduce(
            concord_checker::registry::Reduction::Symmetry,
            Budget::Quick,
        )
        .unwrap();
    let reduced = named.check(None, Budget::Quick, &Limits::default(), &());
    assert!(
        reduced.complete && reduced.states < check().run().states(),
        "{reduced:?}"
    );
}

#[test]
fn history_observes_a_data_loss_within_a_step() {
    for (acknowledge, faults, verdict) in [
        (
            Acknowledge::AfterSync,
            faults(|it| it.data_losses = 1),
            Verdict::Holds,
        ),
        (
            Acknowledge::AfterSync,
            faults(|it| it.crashes = 1),
            Verdict::Holds,
        ),
        (
            Acknowledge::BeforeSyncOfStep,
            faults(|it| it.crashes = 1),
            Verdict::Violated,
        ),
    ] {
        let protocol = Register {
            acknowledge,
            plain: true,
            ..Register::CORRECT
        };
        let cluster = toy(protocol, bounds(&[1], faults)).with_timer_messages(1);
        let check = Check::cluster(cluster).always("survives", acknowledged_survives);
        assert_eq!(
            check.only("survives").run().verdict("survives"),
            verdict,
            "{faults:?}"
        );
    }
}

#[test]
fn pass_on_the_simplified_network_lists_its_restrictions() {
    let faults = faults(|it| (it.crashes, it.partitions) = (1, 1));
    let mut cluster = simplified(2, Order::Fifo, Call::Queue(vec![Message::Ping]), faults);
    cluster.bounds.timers = Timers::AfterDelivery;
    let checked = Check::cluster(cluster)
        .restriction("one call")
        .always("true", |_, _| true)
        .run();
    let expected = [
        "timers wait for all messages",
        "atomic sends",
        "partitions isolate single nodes",
        "crashes and partitions drop no messages",
        "one call",
    ];
    let restrictions = &checked.assurance().unwrap().restrictions;
    assert_eq!(serde_json::json!(restrictions), serde_json::json!(expected));
}

#[test]
fn check_names_each_fault_that_never_fires() {
    let call = Call::Broadcast(vec![1]);
    let faults = faults(|it| (it.data_losses, it.losses) = (1, 1));
    let cluster = simplified(2, Order::Fifo, call, faults).with_restarts(1);
    let checked = Check::cluster(cluster).always("true", |_, _| true).run();
    assert!(!checked.holds());
    let names = checked.omissions().iter().map(|it| it.name.as_str());
    let idle = names.filter_map(|it| it.strip_prefix("no_fault:"));
    assert_eq!(Vec::from_iter(idle), ["restarts", "data_losses"]);
}

#[test]
fn unmet_premise_is_an_omission_only_if_its_property_is_checked() {
    let omissions = |only: &str| {
        let omission = |name| Omission::new(name, "it never happens");
        let checked = in_order(|it| it.with_timer_messages(1))
            .premise(omission("arrival"), |_, state| !log(state, 1).is_empty())
            .always("small", |_, state| log(state, 1).len() < 4)
            .premise(omission("long_log"), |_, state| log(state, 1).len() == 3)
            .requires(omission("answer"), |_, state| !log(state, 0).is_empty())
            .only(only)
            .run();
        assert!(!checked.holds() && !checked.has_violation(), "{checked}");
        Vec::from_iter(checked.omissions().iter().map(|it| it.name.clone()))
    };
    assert_eq!(omissions("in_order"), ["answer"]);
    assert_eq!(omissions("small"), ["long_log", "answer"]);
}
