//! Compares the index of undelivered messages with a linear scan of the receive log (spec 6.4).
//!
//! Each group size selects a different implementation of the clock comparison. One burst of messages overflows the
//! first 64-bit word of the index's queue.

use std::cmp::Ordering;
use std::sync::Arc;

use concord_systems::causal::{
    Clock, Deliverability, Dependencies, Found, Message, Node, Pending, Scan, Strategies,
};
use serde::{Deserialize, Serialize};

use crate::checker::Checkable;
use crate::cluster::letter;
use crate::comparisons::comparison;
use crate::lockstep::{Comparison, Pair, SeededBug, compare};
use crate::readable;
use crate::registry::Precompiled;
use crate::violation::braced;

/// Returns the model `causal/delivery`.
#[inline]
pub fn model() -> Precompiled<impl Checkable> {
    crate::lockstep::model::<Delivery>()
}

/// A vector timestamp, reduced to the three members that send messages.
type Stamp = [u64; 3];

/// Consecutive messages of one sender, which arrive in reverse order.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(in crate::causal) struct Transfer {
    sender: usize,
    first: Stamp,
    count: u64,
}

const TRANSFERS: [(usize, Stamp, u64); 7] = [
    (0, [1, 0, 0], 1),
    (0, [1, 0, 0], 3),
    (0, [2, 0, 1], 1),
    (1, [1, 1, 0], 2),
    (2, [1, 1, 1], 1),
    // Only a faulty sender gives one sequence number two different timestamps.
    (2, [0, 0, 1], 1),
    (2, [1, 1, 2], 66),
];

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(in crate::causal) struct Delivery {
    members: u16,
    scan: Scan,
    /// Whether the second delivery after each transfer fails once, so that its message returns to the index.
    retries: bool,
    /// The transfers so far. They determine the layout of the index, which `Pending` omits from its equality.
    received: Vec<Transfer>,
    #[serde(skip)]
    pending: Pending<Arc<Message>>,
    /// The reference receive log: the id, sender and timestamp of each undelivered message.
    log: Vec<(u64, usize, Stamp)>,
    delivered: Stamp,
}

impl Delivery {
    fn node(&self, sender: usize) -> Node {
        Node([0, self.members / 2, self.members - 1][sender])
    }

    fn clock(&self, stamp: Stamp) -> Clock {
        let mut entries = vec![0; self.members.into()];
        (0..3).for_each(|at| entries[self.node(at).index()] = stamp[at]);
        Clock::from_entries(entries)
    }

    /// Returns whether a message is deliverable, a duplicate or must wait (rule 4 of the specification).
    fn deliverability(&self, sender: usize, stamp: Stamp) -> Deliverability {
        let mut needed = stamp;
        needed[sender] -= 1;
        match [sender, 0, 1, 2]
            .into_iter()
            .find(|at| needed[*at] > self.delivered[*at])
        {
            _ if stamp[sender] <= self.delivered[sender] => Deliverability::Duplicate,
            Some(at) => Deliverability::Wait {
                node: self.node(at),
                seq: needed[at],
            },
            None => Deliverability::Apply,
        }
    }

    fn compare_clocks(&self, sender: usize, stamp: Stamp) -> Comparison {
        let (mine, theirs) = (self.clock(self.delivered), self.clock(stamp));
        let maximum = [0, 1, 2].map(|at| stamp[at].max(self.delivered[at]));
        let order = match (maximum == self.delivered, maximum == stamp) {
            (true, true) => Some(Ordering::Equal),
            (true, false) => Some(Ordering::Greater),
            (false, true) => Some(Ordering::Less),
            (false, false) => None,
        };
        compare!(mine.partial_cmp(&theirs), order);
        // An absent entry counts as 0 (rule 2).
        let short = mine.entries().strip_suffix(&[0]);
        let short = short.map(|entries| Clock::from_entries(entries.iter().copied()));
        compare!(
            short.as_ref().and_then(|short| short.partial_cmp(&theirs)),
            None
        );
        for mut mine in short.into_iter().chain([mine]) {
            compare!(
                mine.deliverability(self.node(sender), &theirs),
                self.deliverability(sender, stamp)
            );
            mine.merge(&theirs);
            compare!(mine, self.clock(maximum));
        }
        Ok(())
    }

    fn deliver(&mut self) -> Comparison {
        let (mut position, mut deliveries) = (0, 0);
        let mut clock = self.clock(self.delivered);
        self.pending.rewind();
        loop {
            let next = (position..self.log.len())
                .chain(0..position)
                .find_map(|at| {
                    let (id, sender, stamp) = self.log[at];
                    match self.deliverability(sender, stamp) {
                        Deliverability::Wait { .. } => None,
                        verdict => Some((at, (id, verdict))),
                    }
                });
            let found = self.pending.next(&clock);
            let verdict = found.as_ref().map(|found| match found {
                Found::Apply { id, .. } => (*id, Deliverability::Apply),
                Found::Duplicate { id, .. } => (*id, Deliverability::Duplicate),
            });
            compare!(
                format!("the next message at clock {:?}", self.delivered),
                verdict,
                next.map(|(_, verdict)| verdict),
                |next| match next {
                    Some((id, Deliverability::Apply)) => format!("#{id} to deliver"),
                    Some((id, _)) => format!("#{id} to purge"),
                    None => "none to deliver or purge".to_owned(),
                }
            );
            let Some((at, _)) = next else { return Ok(()) };
            if let Some(Found::Apply { id, item }) = found {
                deliveries += 1;
                if self.retries && deliveries == 2 {
                    self.pending.put_back(id, item);
                    self.pending.rewind();
                    position = 0;
                    continue;
                }
                self.delivered[self.log[at].1] += 1;
                clock.set(item.sender, item.seq());
                self.pending.delivered(item.sender, item.seq(), &clock);
            }
            self.log.remove(at);
            position = if self.scan == Scan::Sweep { at } else { 0 };
        }
    }
}

/// Returns a setup's group size, its scan order, and whether deliveries fail once.
fn parameters(setup: &str) -> (u16, Scan, bool) {
    match setup {
        "3_restart" => (3, Scan::Restart, false),
        "3_sweep" => (3, Scan::Sweep, false),
        "6_sweep_retries" => (6, Scan::Sweep, true),
        _ => (36, Scan::Restart, true),
    }
}

impl Pair for Delivery {
    type Strategies = Strategies;
    type Action = Transfer;

    const NAME: &str = "causal/delivery";
    const STATEMENT: &str = comparison!(
        "The index of undelivered messages delivers and purges them in the \
        same order as a linear scan of the receive log. Vector clocks of every size compare and \
        merge entry by entry."
    );
    const WITNESS: (&str, &str) = (
        "burst_delivered",
        "More than 64 messages of one sender were delivered.",
    );
    const VARIANTS: &[SeededBug<Self::Strategies>] = &[SeededBug {
        name: "fifo_only",
        statement: "A message waits only for earlier messages of its own sender.",
        seed: |strategies| strategies.dependencies = Dependencies::OwnOnly,
    }];
    const SETUPS: &[&str] = &[
        "3_restart",
        "3_sweep",
        "6_sweep_retries",
        "36_restart_retries",
    ];
    const KINDS: &[&str] = &["receive"];
    const STEPS: u8 = 4;

    fn new(setup: &str, strategies: Strategies) -> Self {
        let (members, scan, retries) = parameters(setup);
        let pending = Pending::new(scan, strategies.duplicates, strategies.dependencies);
        Self {
            members,
            scan,
            retries,
            received: Vec::new(),
            pending,
            log: Vec::new(),
            delivered: [0; 3],
        }
    }

    fn actions(&self) -> Vec<Transfer> {
        let transfers = TRANSFERS.map(|(sender, first, count)| Transfer {
            sender,
            first,
            count,
        });
        transfers
            .into_iter()
            .filter(|transfer| !self.received.contains(transfer))
            .collect()
    }

    fn kind(_: &Transfer) -> &'static str {
        "receive"
    }

    fn step(&mut self, transfer: Transfer) -> Comparison {
        let Transfer {
            sender,
            first,
            count,
        } = transfer;
        self.compare_clocks(sender, first)?;
        let ids = self.received.iter().map(|transfer| transfer.count).sum()..;
        self.received.push(transfer);
        for (id, offset) in ids.zip((0..count).rev()) {
            let mut stamp = first;
            stamp[sender] += offset;
            self.log.push((id, sender, stamp));
            let message = Message {
                sender: self.node(sender),
                stamp: self.clock(stamp),
                operation: None,
            };
            self.pending.push(id, Arc::new(message));
        }
        compare!(self.pending.len(), self.log.len());
        self.deliver()?;
        let ids = Vec::from_iter(self.log.iter().map(|(id, ..)| *id));
        compare!(Vec::from_iter(self.pending.iter().map(|(id, _)| id)), ids);
        compare!(self.pending.is_empty(), ids.is_empty());
        Ok(())
    }

    fn describe_setup(setup: &str) -> String {
        let (members, scan, retries) = parameters(setup);
        let scan = if scan == Scan::Sweep {
            "continues"
        } else {
            "restarts"
        };
        let retries = if retries { "; deliveries may fail" } else { "" };
        format!("start with {members} members; the scan {scan} after a delivery{retries}")
    }

    fn describe(transfer: &Transfer) -> String {
        let Transfer {
            sender,
            first,
            count,
        } = *transfer;
        let messages = readable::counted(count as usize, "message");
        let sender = letter(sender as u8);
        format!("receive {messages} from {sender}, the oldest with timestamp {first:?}")
    }

    fn displayed(&self) -> serde_json::Value {
        let waiting = self
            .log
            .iter()
            .map(|(id, sender, stamp)| format!("#{id} from {} {stamp:?}", letter(*sender as u8)));
        serde_json::json!({
            "clock": format!("{:?}", self.delivered),
            "waiting in the reference": braced(waiting),
            "waiting in the index": braced(self.pending.iter().map(|(id, _)| format!("#{id}"))),
        })
    }

    fn is_witness(&self) -> bool {
        self.delivered[2] > 64
    }
}
