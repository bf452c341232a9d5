//! Replicas of the group a, b, c, which exchange updates in memory.

use std::sync::Arc;

use concord_causal::replica::{Replica, Store, Update};
use concord_causal::{FramedRequest, Group, Name, Settings};

pub(super) const NAMES: [&str; 3] = ["a", "b", "c"];

/// Returns the settings of the member `me`.
pub(crate) fn settings(me: &str) -> Arc<Settings> {
    let group = Group::new(NAMES.map(Name::new)).unwrap();
    let me = group.node(me).unwrap();
    Arc::new(Settings::new(group, me))
}

pub(super) fn start(name: &str, store: Option<&Store>, incarnation: u64) -> Replica {
    let settings = settings(name);
    let store = store.map_or_else(
        || Store::new(&settings),
        |store| Store::from_bytes(&settings, &store.to_bytes(&settings).into()).unwrap(),
    );
    Replica::new(settings, store, incarnation)
}

pub(super) fn create(mailbox: &str) -> FramedRequest {
    FramedRequest::Create {
        user: "u".into(),
        mailbox: mailbox.into(),
        tag: "t".into(),
    }
}

/// Runs one exchange to its end, and returns its updates.
pub(super) fn exchange(one: &mut Replica, other: &mut Replica) -> Vec<Update> {
    let mut next = Some(one.offer(other.settings().me));
    let before = [one.store().heads(), other.store().heads()].concat();
    let mut updates = Vec::new();
    while let Some(update) = next {
        let receiver = if update.is_request() {
            &mut *other
        } else {
            &mut *one
        };
        let decoded = Update::from_bytes(&update.to_bytes()).unwrap();
        next = receiver.receive(decoded).unwrap().1;
        updates.push(update);
    }
    assert!(updates.len() <= 4, "{updates:?}");
    for store in [one.store(), other.store()] {
        assert!(before.iter().all(|id| store.contains(*id)), "{updates:?}");
    }
    updates
}
