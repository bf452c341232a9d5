//! Members of the group a, b, c, which greet each other and exchange messages in memory.

use std::sync::Arc;

use concord_systems::causal::incarnation::{Incarnations, Member, Save, TakeOverError};
use concord_systems::causal::{
    Clock, Disk, FramedRequest, Group, Input, Name, Node, Output, Profile, Request, Settings,
    State, Strategies,
};
use concord_systems::machine::Machine as _;

pub(crate) const A: Node = Node(0);
pub(crate) const B: Node = Node(1);
pub(crate) const C: Node = Node(2);

/// Settings of the member `me` of the group a, b, c.
pub(crate) fn settings(me: &str) -> Arc<Settings> {
    let group = Group::new(["a", "b", "c"].map(Name::new)).expect("a group");
    Arc::new(Settings {
        profile: Profile::Framed,
        me: group.node(me).expect("a member"),
        initial: Clock::zero(group.size()),
        group,
        strategies: Strategies::CORRECT,
    })
}

/// Returns a member with a new directory.
pub(crate) fn fresh(name: &str, incarnation: u64) -> Member {
    let settings = settings(name);
    let disk = Disk::new(&settings);
    let (state, _) = State::recover(settings, disk, &mut Vec::new()).expect("it is new");
    Member::new(state, Incarnations::new(3), incarnation)
}

pub(crate) fn create(mailbox: &str) -> Input {
    Input::Submit(Request::Framed(FramedRequest::Create {
        user: "u".into(),
        mailbox: mailbox.into(),
        tag: "t".into(),
    }))
}

pub(crate) fn ask(member: &mut Member, input: Input) -> Output {
    let mut outputs = Vec::new();
    member.step(input, &mut outputs);
    outputs.pop().expect("a node answers every input")
}

fn node_of(member: &Member) -> Node {
    member.state().settings().me
}

/// Lets `from` greet `to` and process the reply.
pub(crate) fn greet(from: &mut Member, to: &mut Member) -> Result<Vec<Save>, TakeOverError> {
    let peer = node_of(to);
    let (welcome, _) = to.greeted(&from.greeting(peer))?;
    from.welcomed(peer, Some(&welcome))
}

/// Transfers all pending messages from `from` to `to`, and applies them.
pub(crate) fn catch_up(from: &mut Member, to: &mut Member) {
    let peer = node_of(to);
    if from.must_greet(peer) {
        greet(from, to).expect("nobody lost anything for good");
    }
    let Output::Flushed(Ok(flushed)) = ask(from, Input::Flush { peer }) else {
        panic!("{peer:?} is a peer");
    };
    for wire in flushed.wire {
        let received = ask(to, Input::Receive { wire });
        assert!(matches!(received, Output::Received(Ok(_))), "{received:?}");
    }
    ask(to, Input::Apply { limit: None });
    let acked = ask(
        from,
        Input::Ack {
            peer,
            seq: flushed.upto,
        },
    );
    assert!(matches!(acked, Output::Acked(Ok(_))), "{acked:?}");
}

pub(crate) fn mailboxes(member: &Member) -> Vec<String> {
    let sets = member.state().record().payload.user(&"u".into());
    let names = sets.into_iter().flat_map(|sets| sets.structure.values());
    names.map(ToString::to_string).collect()
}
