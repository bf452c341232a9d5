//! A walk can hold back one connection while later ones proceed.

use std::time::Duration;

use concord_checker::Checked;
use concord_checker::engine::Walks;
use concord_node::{Connection, ConnectionEvent, Context, Model, Node, Nodes, Scenario};
use concord_search::model::Verdict;

/// Node 1 stores each version at node 0 on a new connection, and tries again after a break.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Store<const IS_FENCED: bool> {
    version: u8,
    call: u32,
}

impl<const IS_FENCED: bool> Node for Store<IS_FENCED> {
    type Call = u8;
    type Reply = ();
    type Message = u8;
    type Timer = ();
    type View = u8;

    const USES_CONNECTIONS: bool = true;

    fn start(_: &mut Context<Self>) -> Self {
        Self::default()
    }

    fn call(&mut self, call: u32, version: u8, context: &mut Context<Self>) {
        *self = Store { version, call };
        let connection = context.connect(0, 80);
        context.keepalive(connection);
        context.write(connection, version);
    }

    fn receive(&mut self, _: usize, _: u8, _: &mut Context<Self>) {}

    fn connection(
        &mut self,
        connection: Connection,
        event: ConnectionEvent<u8>,
        context: &mut Context<Self>,
    ) {
        match (context.node(), event) {
            (0, ConnectionEvent::Data(version)) => {
                if !IS_FENCED || version > self.version {
                    self.version = version;
                }
                context.write(connection, version);
                context.close(connection);
            }
            (1, ConnectionEvent::Data(_)) => {
                context.reply(self.call, ());
                context.close(connection);
            }
            (1, ConnectionEvent::Reset) => self.call(self.call, self.version, context),
            _ => {}
        }
    }

    fn view(&self) -> u8 {
        self.version
    }
}

fn simulate<const IS_FENCED: bool>() -> Checked<Model> {
    let calls: [&[u8]; 2] = [&[], &[1, 2, 3]];
    let scenario = Scenario::without_faults().clients(calls).losses(1);
    Nodes::<Store<IS_FENCED>>::cloned(scenario).simulate(Walks::mixed(1, 200))
}

#[test]
fn request_on_an_old_connection_undoes_a_later_write_unless_it_is_fenced() {
    let unfenced = simulate::<false>();
    assert_eq!(
        unfenced.verdict("converges"),
        Verdict::Violated,
        "{unfenced}"
    );
    let fenced = simulate::<true>();
    assert!(!fenced.has_violation(), "{fenced}");
}

const TICK: Duration = Duration::from_millis(100);
/// The number of ticks by which a new connection must have overtaken an old one.
const LEAD: u32 = 5;

/// Node 1 writes the number of each tick to node 0, and reconnects after a break.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Feed {
    ticks: u32,
    connection: Option<Connection>,
    newest: u32,
    overtaken_connections: u8,
}

impl Node for Feed {
    type Call = ();
    type Reply = ();
    type Message = u32;
    type Timer = ();
    type View = (u32, u8);

    const USES_CONNECTIONS: bool = true;

    fn start(context: &mut Context<Self>) -> Self {
        context.set_timer((), TICK);
        Self::default()
    }

    fn receive(&mut self, _: usize, _: u32, _: &mut Context<Self>) {}

    fn timer(&mut self, (): (), context: &mut Context<Self>) {
        context.set_timer((), TICK);
        self.ticks += 1;
        if context.node() == 1 {
            let connection = self.connection.unwrap_or_else(|| context.connect(0, 80));
            self.connection = Some(connection);
            context.write(connection, self.ticks);
        }
    }

    fn connection(
        &mut self,
        connection: Connection,
        event: ConnectionEvent<u32>,
        context: &mut Context<Self>,
    ) {
        match event {
            ConnectionEvent::Data(tick) if tick + LEAD <= self.newest => {
                self.overtaken_connections += 1;
                context.reset(connection);
            }
            ConnectionEvent::Data(tick) => self.newest = self.newest.max(tick),
            ConnectionEvent::Reset => self.connection = None,
            _ => {}
        }
    }

    fn view(&self) -> (u32, u8) {
        (self.newest, self.overtaken_connections)
    }
}

#[test]
fn one_walk_of_ticking_nodes_overtakes_several_connections() {
    let scenario = Scenario::without_faults().losses(8).converges(false);
    let checked = Nodes::<Feed>::cloned(scenario)
        .sometimes("overtaken", |views| matches!(views[0], Some((_, 3..))))
        .simulate(Walks::mixed(1, 40));
    assert_eq!(checked.verdict("overtaken"), Verdict::Reached, "{checked}");
}
