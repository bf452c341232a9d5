//! Connections of nodes in Rust. `tests/addons/network` compares their rules with a naive explorer.

use concord_checker::Checked;
use concord_checker::engine::Walks;
use concord_checker::registry::model;
use concord_node::{Connection, ConnectionEvent, Context, Model, Node, Nodes, Scenario};
use concord_search::counterexample::explanation::Saved;
use concord_search::model::Verdict;
use concord_search::proof::Method;

/// Node 1 sends the numbers 1 to 3 to node 0, on a connection or as messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Sequence(Vec<u8>);

#[derive(Clone, Copy, PartialEq)]
enum Transport {
    Connection,
    Messages,
}

impl Node for Sequence {
    type Call = ();
    type Reply = ();
    type Message = u8;
    type Timer = ();
    type View = Vec<u8>;

    const USES_CONNECTIONS: bool = true;

    fn start(_: &mut Context<Self>) -> Self {
        Sequence::default()
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        if *context.config::<Transport>() == Transport::Connection {
            let connection = context.connect(0, 80);
            (1..=3).for_each(|number| context.write(connection, number));
            context.close(connection);
        } else {
            (1..=3).for_each(|number| context.send(0, number));
        }
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, number: u8, _: &mut Context<Self>) {
        self.0.push(number);
    }

    fn connection(&mut self, _: Connection, event: ConnectionEvent<u8>, _: &mut Context<Self>) {
        if let ConnectionEvent::Data(number) = event {
            self.0.push(number);
        }
    }

    fn view(&self) -> Vec<u8> {
        self.0.clone()
    }
}

fn sequence(transport: Transport, scenario: Scenario) -> Nodes<Sequence> {
    let calls: [&[()]; 2] = [&[], &[()]];
    Nodes::<Sequence>::cloned(scenario.clients(calls).fifo(true).converges(false))
        .config(transport)
        .invariant("no_gap", |views| {
            views.iter().flatten().all(|it| [1, 2, 3].starts_with(it))
        })
        .sometimes("complete", |views| views[0] == Some(vec![1, 2, 3]))
}

#[test]
fn ordered_stream_holds_on_a_connection_and_is_violated_on_fifo_messages() {
    let none = Scenario::without_faults;
    for scenario in [none().losses(1), none().crashes(1), none().partitions(1)] {
        let connected = || sequence(Transport::Connection, scenario.clone());
        connected().run().assert_holds();
        let walked = connected().simulate(Walks::mixed(1, fuzzer::sized(20, 200)));
        assert!(!walked.has_violation(), "{walked}");

        let messages = sequence(Transport::Messages, scenario).run();
        assert_eq!(messages.verdict("no_gap"), Verdict::Violated, "{messages}");
    }
}

#[test]
fn fault_between_two_segments_is_a_preemption() {
    for (preemptions, verdict) in [(0, Verdict::Unreached), (1, Verdict::Reached)] {
        let scenario = Scenario::without_faults().crashes(1);
        let checked = sequence(Transport::Connection, scenario.preemptions(preemptions))
            .sometimes("interrupted", |view| {
                view[..] == [Some(vec![1]), None] && view.in_flight().len() == 2
            })
            .run();
        assert_eq!(checked.verdict("interrupted"), verdict, "{checked}");
        assert!(!checked.has_violation(), "{checked}");
    }
}

#[test]
fn arrows_of_segments_begin_at_the_step_that_wrote_them() {
    let nodes = sequence(Transport::Connection, Scenario::without_faults());
    let nodes = nodes.invariant("short", |views| {
        views.iter().flatten().all(|it| it.len() < 2)
    });
    let folder = tempfile::tempdir().unwrap();
    let arguments = format!("check --out {}", folder.path().display());
    crate::command(vec![model("sequence", nodes.check())], &arguments, 1);
    let files = std::fs::read_dir(&folder)
        .unwrap()
        .map(|file| file.unwrap().path());
    let mut files = files.filter(|path| path.to_string_lossy().contains("short"));
    let saved = Saved::read(&std::fs::read(files.next().unwrap()).unwrap()).unwrap();
    let steps = saved.explanation.unwrap().steps;
    let marks = steps.iter().flat_map(|step| &step.marks);
    let arrows = marks.filter(|mark| mark.from.is_some());
    // The call opens the connection and writes both numbers.
    assert_eq!(Vec::from_iter(arrows.map(|arrow| arrow.sent)), [Some(1); 3]);
}

#[test]
fn pair_invariant_declines_connections() {
    let nodes = sequence(Transport::Connection, Scenario::without_faults());
    let checked = nodes.check().method(Method::Pairs).run();
    let text = checked.to_string();
    assert!(text.contains("it does not support connections"), "{text}");
}

/// Node 1 asks node 0 to count its call, and asks again on a new connection after a break.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Retrier {
    counted: Vec<u32>,
    open_call: Option<u32>,
}

#[derive(Clone, Copy)]
struct Care {
    deduplicates: bool,
    keeps_alive: bool,
}

impl Retrier {
    fn ask(&self, context: &mut Context<Self>) {
        let Some(call) = self.open_call else {
            return;
        };
        let connection = context.connect(0, 80);
        if context.config::<Care>().keeps_alive {
            context.keepalive(connection);
        }
        context.write(connection, call);
    }
}

impl Node for Retrier {
    type Call = ();
    type Reply = ();
    type Message = u32;
    type Timer = ();
    type View = Vec<u32>;

    const USES_CONNECTIONS: bool = true;

    fn start(_: &mut Context<Self>) -> Self {
        Retrier::default()
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        self.open_call = Some(id);
        self.ask(context);
    }

    fn receive(&mut self, _: usize, _: u32, _: &mut Context<Self>) {}

    fn connection(
        &mut self,
        connection: Connection,
        event: ConnectionEvent<u32>,
        context: &mut Context<Self>,
    ) {
        match event {
            ConnectionEvent::Data(call) if context.node() == 0 => {
                if !(context.config::<Care>().deduplicates && self.counted.contains(&call)) {
                    self.counted.push(call);
                }
                context.write(connection, call);
                context.close(connection);
            }
            ConnectionEvent::Data(call) => {
                self.open_call = None;
                context.reply(call, ());
                context.close(connection);
            }
            ConnectionEvent::Reset => self.ask(context),
            _ => {}
        }
    }

    fn view(&self) -> Vec<u32> {
        self.counted.clone()
    }
}

/// Returns the results of the search of cloned and of replayed nodes, and of walks.
fn retriers(care: Care) -> [Checked<Model>; 3] {
    let calls: [&[()]; 2] = [&[], &[(), ()]];
    let scenario = Scenario::without_faults().clients(calls).losses(1);
    let nodes = |new: fn(Scenario) -> Nodes<Retrier>| {
        new(scenario.clone().converges(false))
            .config(care)
            .invariant("counted_once", |views| {
                let mut counted = views.iter().flatten();
                counted.all(|calls| calls.is_sorted_by(|one, other| one < other))
            })
    };
    [
        nodes(Nodes::cloned).run(),
        nodes(Nodes::replayed).run(),
        nodes(Nodes::cloned).simulate(Walks::mixed(1, 500)),
    ]
}

#[test]
fn resending_after_a_reconnect_without_deduplication_is_violated() {
    let care = Care {
        deduplicates: false,
        keeps_alive: true,
    };
    for checked in retriers(care) {
        let text = checked.to_string();
        assert_eq!(checked.verdict("counted_once"), Verdict::Violated, "{text}");
        assert!(text.contains("break connection b0 at b"), "{text}");
    }
}

#[test]
fn waiting_end_without_keepalive_may_never_learn_of_a_break() {
    let care = Care {
        deduplicates: true,
        keeps_alive: false,
    };
    for checked in retriers(care) {
        let verdict = checked.verdict("calls_return");
        assert_eq!(verdict, Verdict::Violated, "{checked}");
    }
}

#[test]
fn resending_with_deduplication_and_keepalive_holds() {
    let [cloned, replayed, walked] = retriers(Care {
        deduplicates: true,
        keeps_alive: true,
    });
    cloned.assert_holds();
    replayed.assert_holds();
    assert!(!walked.has_violation(), "{walked}");
    for checked in [cloned, walked] {
        let text = checked.to_string();
        assert!(
            text.contains("unlimited buffers, and are accepted"),
            "{text}"
        );
    }
}

/// Makes a mistake with a new connection in its start.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Careless<const DECLARES: bool>;

type Mistake<const DECLARES: bool> = fn(&mut Context<Careless<DECLARES>>, Connection);

impl<const DECLARES: bool> Node for Careless<DECLARES> {
    type Call = ();
    type Reply = ();
    type Message = ();
    type Timer = ();
    type View = ();

    const USES_CONNECTIONS: bool = DECLARES;

    fn start(context: &mut Context<Self>) -> Self {
        let connection = context.connect(0, 0);
        context.config::<Mistake<DECLARES>>()(context, connection);
        Careless
    }

    fn receive(&mut self, _: usize, (): (), _: &mut Context<Self>) {}

    fn view(&self) {}
}

#[track_caller]
fn assert_refused<const DECLARES: bool>(mistake: Mistake<DECLARES>, why: &str) {
    let nodes = || Nodes::<Careless<DECLARES>>::cloned(Scenario::standard()).config(mistake);
    for checked in [nodes().run(), nodes().simulate(Walks::mixed(1, 1))] {
        let error = checked.error().unwrap_or_default();
        assert!(error.contains(why), "{checked}");
    }
}

#[test]
fn misused_connection_is_an_error_in_searches_and_walks() {
    assert_refused::<false>(|_, _| {}, "USES_CONNECTIONS");
    assert_refused::<true>(|context, _| _ = context.connect(9, 0), "recipient 9");
    let write_after_close: Mistake<true> = |context, connection| {
        context.close(connection);
        context.write(connection, ());
    };
    assert_refused(write_after_close, "it has no such end");
    let write_after_shutdown: Mistake<true> = |context, connection| {
        context.shutdown(connection);
        context.write(connection, ());
    };
    assert_refused(write_after_shutdown, "that end is shut down");
}
