//! Loads the buffers and messages that an earlier release saved.

use concord_causal::{Clock, Gap, MessageId, SavedBuffer, Stamped};

type Values = (
    [SavedBuffer<String>; 3],
    [Stamped<String>; 7],
    Vec<MessageId>,
    Vec<Gap>,
    Clock,
);

#[test]
fn values_of_0_2_0_load() {
    let (buffers, messages, heads, gaps, clock): Values = common::formats::load_saved("causal");
    let [mut receiver, sender, empty] = buffers.map(|it| it.restart(2).expect("it is new"));
    assert_eq!(clock.entries(), [5, 1, 0]);
    assert_eq!((sender.clock(), sender.heads()), (&clock, &heads[..]));
    assert_eq!(heads[0].incarnation, u64::MAX);
    assert!(empty.heads().is_empty());

    // The gaps name three messages, which release the two that wait.
    assert_eq!(receiver.gaps(&heads), gaps);
    let mut delivered = Vec::new();
    for message in messages {
        if gaps.iter().any(|gap| gap.contains(message.id())) {
            delivered.extend(receiver.receive(message).expect("it is valid"));
        }
    }
    assert_eq!(delivered, ["", "three", "grün/☃", "five", "six"]);
}
