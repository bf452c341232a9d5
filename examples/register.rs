//! Checks a stateright actor system: whether a register is linearizable with one server, and with two.
//!
//! `cargo run -p concord-examples --example register` prints the shortest history that is not linearizable.

use std::borrow::Cow;

use concord::stateright::Expectation;
use concord::stateright::actor::register::{RegisterActor, RegisterMsg};
use concord::stateright::actor::{Actor, ActorModel, Id, Network, Out};
use concord::stateright::semantics::LinearizabilityTester;
use concord::stateright::semantics::register::Register;
use concord::{Check, Checked};

/// A server that stores a value without replicating it.
#[derive(Clone, Debug)]
struct Server;

impl Actor for Server {
    type Msg = RegisterMsg<u64, char, ()>;
    type State = char;
    type Timer = ();
    type Random = ();
    type Storage = ();

    fn on_start(&self, _: Id, _: &Option<()>, _: &mut Out<Self>) -> char {
        '-'
    }

    fn on_msg(
        &self,
        _: Id,
        value: &mut Cow<'_, char>,
        client: Id,
        message: Self::Msg,
        out: &mut Out<Self>,
    ) {
        match message {
            RegisterMsg::Put(request, new) => {
                *value.to_mut() = new;
                out.send(client, RegisterMsg::PutOk(request));
            }
            RegisterMsg::Get(request) => out.send(client, RegisterMsg::GetOk(request, **value)),
            _ => {}
        }
    }
}

type History = LinearizabilityTester<Id, Register<char>>;

/// Checks a system in which two clients each write once and then read.
fn checked(servers: usize) -> Checked<ActorModel<RegisterActor<Server>, (), History>> {
    let client = RegisterActor::Client {
        put_count: 1,
        server_count: servers,
    };
    let model = ActorModel::new((), LinearizabilityTester::new(Register('-')))
        .actors(vec![RegisterActor::Server(Server); servers])
        .actors([client.clone(), client])
        .init_network(Network::new_unordered_nonduplicating([]))
        .record_msg_in(RegisterMsg::record_returns)
        .record_msg_out(RegisterMsg::record_invocations)
        .property(Expectation::Always, "linearizable", |_, state| {
            state.history.serialized_history().is_some()
        });
    Check::new(model).run()
}

fn main() {
    checked(1).assert_holds();
    let two = checked(2);
    println!("{two}");
    assert_eq!(two.steps("linearizable"), Some(4));
}

#[test]
fn one_server_is_linearizable_and_two_are_not() {
    main();
}
