//! A member records its own former identity as down. With `periodic_announce_to_down_members`, it then announces itself
//! to its own address, and gets an error.

use foca::{Error, Identity, Member, Timer};
use foca_findings::{Id, Node};

fn main() {
    let former = Id::first(0);
    let peer = Id::first(1);
    let members = [Member::alive(peer), Member::down(former)];
    let mut node = Node::new(former.renew().unwrap(), members);
    for timer in node.take_timers() {
        if matches!(timer, Timer::PeriodicAnnounceDown(_)) {
            node.fire(timer);
        }
    }

    let (to, packet) = node.runtime.to_send().unwrap();
    assert_eq!(to, former);
    let result = node.foca.handle_data(&packet, &mut node.runtime);
    assert!(matches!(result, Err(Error::DataFromOurselves)));
    println!("reproduced: a member gets `DataFromOurselves` for its own announcement");
}
