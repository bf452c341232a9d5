//! Properties of the commit guard and the history ring.

use concord_systems::catalog::{Level, Settings};

use crate::catalog::display;
use crate::checker::{self, Bound, Bounds, Checkable, Mark, MarkKind, Stated};
use crate::predicates::{flagged, requested};
use crate::readable;
use crate::registry::Budget;
use crate::violation::{always, braced};

use super::{Action, Commits, KEYS, KINDS, NODES, Process, table};

type Claim = crate::checker::Claim<Commits>;

pub(super) fn properties(_: &Commits) -> Vec<Stated<Commits>> {
    vec![
        always!("composed_1", |_, process| !process.note.foreign_at_observed)
            .stated(
                "If a transaction with a pinned catalog version commits, each of its keys \
                 belonged to its group at that version.",
            )
            .witness("refused_at_observed"),
        always!("composed_1a", |_, process| !process.note.foreign_at_current)
            .stated(
                "If a transaction with a pinned catalog version commits, each of its keys belongs \
                 to its group at the committing node's current version.",
            )
            .witness("refused_at_current"),
        always!("refusals_justified", |_, process| {
            !process.note.refused_wrongly
        })
        .stated(
            "A commit is refused only if a key belongs to another group, or if the committing \
             node never had the transaction's version. Assumes that the history ring holds all \
             versions.",
        )
        .witness("refused_forgotten"),
        always!("history_matches", |_, process| !process.note.history_wrong)
            .stated(
                "A node's history ring has exactly the versions that the node has had since it \
                 started, each with that version's durable table. Assumes that the ring holds all \
                 versions.",
            )
            .witness("recalled"),
        always!("deltas_accepted", |_, process| !process.note.delta_refused)
            .stated("A node accepts the delta that follows its version, also after a registration.")
            .witness("caught_up"),
        always!("judged_as_routed", |_, process| {
            !process.note.routed_elsewhere
        })
        .stated(
            "If a transaction with a pinned catalog version commits, the committing node routes \
             each of its keys to its group, also after a registration.",
        )
        .witness("refused_as_registered"),
        flagged!(note.refused_at_observed).stated(
            "A commit was refused because a key belonged to another group at the transaction's \
             version.",
        ),
        flagged!(note.refused_at_current).stated(
            "A commit was refused because a key moved to another group after the transaction \
             began.",
        ),
        flagged!(note.refused_forgotten).stated(
            "A commit was refused because the transaction's version is not in the node's history \
             ring.",
        ),
        flagged!(note.committed_later)
            .stated("A transaction committed although another key had moved since it began."),
        flagged!(note.unpinned_committed)
            .stated("A transaction that pinned no version was committed."),
        flagged!(note.ungrouped_committed)
            .stated("A transaction without a group (group 0) was committed."),
        flagged!(note.caught_up)
            .stated("A node that was more than one version behind applied the next delta."),
        flagged!(note.recalled)
            .stated("A node's history ring shows that a key used to belong to another group."),
        flagged!(note.refused_as_registered)
            .stated("A commit was refused because a registration gave a key to another group."),
    ]
}

impl Checkable for Commits {
    fn bounds(&self) -> Bounds {
        checker::bounds([
            ("groups", 2),
            ("keys", KEYS.len()),
            ("moves", self.moves),
            ("nodes", NODES.len()),
            ("registrations", self.registrations.into()),
            ("restarts", self.restarts.into()),
            ("transactions", self.transactions),
        ])
    }

    fn kinds(&self) -> Vec<&'static str> {
        let mut kinds = vec![
            "begin", "write", "commit", "move", "deliver", "restart", "ask",
        ];
        if self.registrations > 0 {
            kinds.push("register");
        }
        kinds
    }

    fn requested_faults(&self) -> Vec<(&'static str, Vec<&'static str>)> {
        requested(&[
            ("registrations", self.registrations, &["register"]),
            ("restarts", self.restarts, &["restart"]),
        ])
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Begin(..) => "begin",
            Action::Write(..) => "write",
            Action::Commit(..) => "commit",
            Action::Move(..) => "move",
            Action::Deliver(..) => "deliver",
            Action::Restart(_) => "restart",
            Action::Register(_) => "register",
            Action::Ask(_) => "ask",
        }
    }

    fn describe(&self, action: &Action) -> String {
        let node = |node: &u8| NODES[usize::from(*node)];
        let key = |key: &u8| String::from_utf8_lossy(KEYS[usize::from(*key)]).into_owned();
        match action {
            Action::Begin(at, kind) => {
                let (group, is_pinned) = KINDS[usize::from(*kind)];
                let how = if is_pinned { "pinned" } else { "not pinned" };
                format!("begin on group {group}, {how}, at {}", node(at))
            }
            Action::Write(transaction, of) => {
                format!("transaction {transaction} writes {}", key(of))
            }
            Action::Commit(transaction, at) => {
                format!("commit transaction {transaction} at {}", node(at))
            }
            Action::Move(at, of) => format!("{} moves {} to the other group", node(at), key(of)),
            Action::Deliver(at, version) => format!("deliver delta {version} to {}", node(at)),
            Action::Restart(at) => format!("restart {} from a snapshot", node(at)),
            Action::Register(at) => format!("register [{},∞) on {}", key(&1), node(at)),
            Action::Ask(at) => format!("query the history ring of {}", node(at)),
        }
    }

    fn displayed(&self, process: &Process) -> serde_json::Value {
        let nodes = process
            .nodes
            .iter()
            .map(|node| display::engine(&node.engine));
        let transactions = process.transactions.iter().map(|it| {
            let keys = (0..KEYS.len()).filter(|key| it.keys >> key & 1 == 1);
            let keys = braced(keys.map(|key| display::key(KEYS[key])));
            let pin = it.observed.map_or("not pinned".to_owned(), |it| {
                format!("observed version {it}")
            });
            format!("group {}, {pin}, writes {keys}", it.group)
        });
        let version = process.moves.version();
        let durable = format!(
            "version {version} {}",
            display::table(&table(&process.moves, version))
        );
        let is_wrong = process.note.history_wrong
            || process.note.routed_elsewhere
            || process.note.delta_refused;
        let others = [
            ("last result", is_wrong.then_some("wrong").into()),
            ("catalog", durable.into()),
            ("transactions", transactions.collect()),
        ];
        readable::parts(NODES.into_iter().zip(nodes).chain(others))
    }

    fn views(&self, process: &Process) -> Vec<(String, String)> {
        let views = process.nodes.iter().map(|node| display::view(&node.engine));
        NODES.map(str::to_owned).into_iter().zip(views).collect()
    }

    fn mark(&self, action: &Action) -> Option<Mark> {
        let node = |node: &u8| NODES[usize::from(*node)].to_string();
        let transaction = |at: &u8| format!("transaction {at}");
        let local = |lane| Mark::new(MarkKind::Local, lane);
        Some(match action {
            Action::Begin(at, _) | Action::Move(at, _) | Action::Register(at) | Action::Ask(at) => {
                local(node(at))
            }
            Action::Deliver(at, _) => local(node(at)),
            Action::Write(at, _) => local(transaction(at)),
            Action::Commit(at, to) => {
                let message = Mark::new(MarkKind::Answer, node(to));
                message.from(transaction(at)).saying("commit")
            }
            Action::Restart(at) => Mark::new(MarkKind::Start, node(at)),
        })
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        vec![
            ("moves", Bound::number(&mut self.moves)),
            ("registrations", Bound::number(&mut self.registrations)),
            ("restarts", Bound::number(&mut self.restarts)),
            ("transactions", Bound::number(&mut self.transactions)),
        ]
    }

    fn claims(&self) -> Vec<Claim> {
        checker::claims(properties(self))
    }
}

/// Returns the model without seeded bugs.
pub(super) fn correct(budget: Budget) -> Commits {
    let (moves, transactions) = match budget {
        Budget::Quick => (2, 1),
        Budget::Full => (3, 1),
    };
    Commits {
        settings: Settings::strict(Level::Two),
        moves,
        transactions,
        restarts: 1,
        registrations: 1,
    }
}
