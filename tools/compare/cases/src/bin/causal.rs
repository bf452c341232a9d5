//! The replica that a causal node runs.

use std::sync::Arc;

use concord_cases::{sample, scattered};
use concord_causal::replica::{Replica, Store, Update};
use concord_causal::{FramedRequest, Group, Name, Node, Settings};

fn main() {
    concord_cases::main(&[("causal/delivery", deliver)]);
}

/// Delivers messages of four members, shuffled within windows of ten, at a fifth that sends nothing.
fn deliver() {
    const MESSAGES: usize = 100;
    const RECEIVERS: usize = 10;
    const ARRIVAL_ORDER: [usize; 10] = [3, 7, 0, 9, 4, 1, 8, 2, 6, 5];
    /// The maximum number of other members' messages that a sender has not delivered yet.
    const IN_FLIGHT: usize = 5;
    let group = Group::new(["a", "b", "c", "d", "e"].map(Name::new)).expect("the names are valid");
    let start = |me| {
        let settings = Settings::new(group.clone(), me);
        let store = Store::new(&settings);
        Replica::new(Arc::new(settings), store, 1)
    };
    let mut senders: Vec<Replica> = group.peers(Node(0)).map(start).collect();
    let mut sent: Vec<Update> = Vec::new();
    for number in 0..MESSAGES {
        let sender = &mut senders[scattered(number as u64) as usize % (group.size() - 1)];
        for update in &sent[..number.saturating_sub(IN_FLIGHT)] {
            sender.apply(update.clone()).expect("a member sent it");
        }
        let submitted = sender.submit(&FramedRequest::Send(Box::default()));
        sent.push(submitted.expect("it has no precondition").1.update);
    }
    let receive_all = |mut receiver: Replica| {
        for window in sent.chunks(ARRIVAL_ORDER.len()) {
            for index in ARRIVAL_ORDER {
                let applied = receiver.apply(window[index].clone());
                applied.expect("a member sent it");
            }
        }
        assert_eq!(receiver.store().waiting().count(), 0);
    };
    sample(
        RECEIVERS * MESSAGES,
        || [Node(0); RECEIVERS].map(start),
        |receivers| receivers.into_iter().for_each(receive_all),
    );
}
