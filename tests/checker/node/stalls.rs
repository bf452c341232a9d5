//! A walk can hold back one connection while later ones proceed.

use concord_checker::{Checked, Verdict};
use concord_node::{Connection, ConnectionEvent, Context, Model, Node, Nodes, Scenario, Walks};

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
