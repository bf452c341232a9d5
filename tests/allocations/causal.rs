//! Checks that causal delivery to a closure does not allocate.

use concord::systems::causal::{CausalBuffer, Node};

use crate::allocates_nothing;

#[test]
fn receive_with_does_not_allocate_for_swapped_messages() {
    let [mut sender, mut receiver] = [0, 1].map(|me| CausalBuffer::new(Node(me), 2, 1));
    let pairs = (0..=1_000).map(|_| [sender.send(()), sender.send(())]);
    let mut pairs = Vec::from_iter(pairs).into_iter();
    allocates_nothing("CausalBuffer::receive_with", || {
        let mut delivered = 0;
        for message in pairs.next().into_iter().flatten().rev() {
            let result = receiver.receive_with(message, |_, ()| delivered += 1);
            result.expect("there is no limit");
        }
        assert_eq!(delivered, 2);
    });
}
