//! Tests the writes of the reference core, which a trace does not show.

use std::sync::Arc;

use concord_base::machine::Machine as _;
use concord_causal::replay::{
    Disk, Input, Output, Profile, Request, Settings, State, Strategies, TextRequest, Write,
};
use concord_causal::{Clock, Group, Node};

/// Returns a new node a of the group of a and b, in the text profile.
pub(crate) fn node(strategies: Strategies) -> State {
    let settings = Settings {
        profile: Profile::Text,
        group: Group::new(["a".into(), "b".into()]).expect("the names are legal"),
        me: Node(0),
        initial: Clock::zero(2),
        strategies,
    };
    let disk = Disk::new(&settings);
    let recovered = State::recover(Arc::new(settings), disk, &mut Vec::new());
    recovered.expect("the disk is new").0
}

fn submit(node: &mut State) -> Vec<Output> {
    let payload = "x".into();
    let mut outputs = Vec::new();
    node.step(
        Input::Submit(Request::Text(TextRequest::Send { payload })),
        &mut outputs,
    );
    outputs
}

#[test]
fn submit_is_logged_before_it_takes_effect_and_answered_last() {
    let outputs = submit(&mut node(Strategies::CORRECT));
    std::assert_matches!(
        outputs[..],
        [
            Output::Write(Write::Append { .. }),
            Output::Sync,
            Output::Write(Write::Change(_)),
            Output::Sync,
            Output::Submitted(Ok(_)),
        ]
    );
}

#[test]
fn writes_reproduce_the_disk_also_with_the_defects_of_upstream() {
    for strategies in [Strategies::CORRECT, Strategies::UPSTREAM] {
        let mut node = node(strategies);
        let mut disk = node.disk().clone();
        let mut outputs = submit(&mut node);
        let wire = "b|a:1;b:1|create|u|TQ==|TQ==;t\r\n".into();
        let ack = Input::Ack {
            peer: Node(1),
            seq: 1,
        };
        for input in [ack, Input::Receive { wire }, Input::Apply { limit: None }] {
            node.step(input, &mut outputs);
        }
        for write in outputs.iter().filter_map(Output::as_write) {
            disk.apply(write, node.settings());
        }
        assert_eq!(disk.record.clock.entries(), [1, 1]);
        assert_eq!(&disk, node.disk());
    }
}
