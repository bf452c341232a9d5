//! Formats the actions and bounds of the nodes models.

use concord_catalog::{Admission, Level};
use concord_checker::cluster::letter;
use concord_search::model::{Bounds, Mark, MarkKind};

use super::workload::{Client, Edit};
use super::{Action, CLIENTS, Nodes, Stage};

impl Nodes {
    pub(super) fn text(&self, action: &Action) -> String {
        match *action {
            Action::Start(at) => format!("node {} starts", letter(at)),
            Action::Crash(at) => format!("node {} crashes", letter(at)),
            Action::Bootstrap(at) => format!(
                "node {} begins to bootstrap: it reads the version",
                letter(at)
            ),
            Action::Tick(at) => format!("the watcher of {} begins to sync", letter(at)),
            Action::Read(client) => format!("{} reads the version", self.client(client)),
            Action::Edit(client, at) => {
                let edit = self.clients.get(usize::from(client));
                let edit = edit.and_then(|client| client.edits.get(usize::from(at)));
                format!(
                    "{} prepares {}",
                    self.client(client),
                    edit.map_or_else(String::new, |edit| text(*edit))
                )
            }
            Action::Step(at, _, Stage::Bootstrap) => {
                format!("the bootstrap of {} continues", letter(at))
            }
            Action::Step(at, _, Stage::Sync) => format!("the sync of {} continues", letter(at)),
            Action::Step(_, task, stage) => {
                let does = match stage {
                    Stage::Commit => "writes",
                    Stage::Adopt => "applies the split to its engine",
                    _ => "reads the routes",
                };
                format!("{} {does}", self.client(task.saturating_sub(CLIENTS)))
            }
            Action::Write(at) => match self.writes.get(usize::from(at)) {
                Some(write) => write.text().to_owned(),
                None => "a foreign writer writes".to_owned(),
            },
            Action::Checkpoint => "a checkpoint of the store is taken".to_owned(),
            Action::Rollback => "the store is rolled back to the checkpoint".to_owned(),
            Action::Register => format!("a route is registered on {}", letter(0)),
        }
    }

    /// Returns an action's mark in the sequence diagram. Nodes and the store have lanes, and clients use their node's.
    pub(super) fn shown(&self, action: &Action) -> Mark {
        let node = |at: u8| letter(at).to_string();
        let of = |client: u8| {
            let client = self.clients.get(usize::from(client));
            client.map_or_else(|| "store".to_owned(), |client| node(client.node))
        };
        let (kind, lane) = match *action {
            Action::Start(at) => (MarkKind::Start, node(at)),
            Action::Crash(at) => (MarkKind::Crash, node(at)),
            Action::Bootstrap(at)
            | Action::Tick(at)
            | Action::Step(at, _, Stage::Bootstrap | Stage::Sync) => (MarkKind::Local, node(at)),
            Action::Read(client) | Action::Edit(client, _) => (MarkKind::Local, of(client)),
            Action::Step(_, task, Stage::Commit) => {
                (MarkKind::Write, of(task.saturating_sub(CLIENTS)))
            }
            Action::Step(_, task, _) => (MarkKind::Local, of(task.saturating_sub(CLIENTS))),
            Action::Write(_) => (MarkKind::Write, "store".to_owned()),
            Action::Checkpoint => (MarkKind::Local, "store".to_owned()),
            Action::Rollback => (MarkKind::Fault, "store".to_owned()),
            Action::Register => (MarkKind::Local, node(0)),
        };
        Mark::new(kind, lane)
    }

    fn client(&self, client: u8) -> String {
        match self.clients.get(usize::from(client)) {
            Some(Client { node, .. }) => format!("client {client} of {}", letter(*node)),
            None => format!("client {client}"),
        }
    }

    pub(super) fn printed_bounds(&self) -> Bounds {
        let edits: usize = self.clients.iter().map(|client| client.edits.len()).sum();
        let watchers = self.watchers.iter().filter(|has| **has).count();
        let level = match self.settings.level {
            Level::One => 1,
            Level::Two => 2,
        };
        let admission = match self.settings.admission {
            Admission::Strict => "strict",
            Admission::Permissive => "permissive",
        };
        let mut bounds = concord_search::model::bounds([
            ("level", level),
            ("nodes", self.defaults.len()),
            ("clients", self.clients.len()),
            ("edits", edits),
            ("watchers", watchers),
            ("writes", self.writes.len()),
            ("crashes", self.crashes.into()),
            ("rollbacks", self.rollbacks.into()),
            ("registrations", self.registrations.into()),
        ]);
        bounds.insert("admission".to_owned(), admission.into());
        bounds
    }
}

fn text(edit: Edit) -> String {
    match edit {
        Edit::Read => "nothing".to_owned(),
        Edit::Move(key, group) => format!("a save: \"{key}\" to group {group}"),
        Edit::Fence(key) => format!("a save: \"{key}\" write-fenced"),
        Edit::Split(key) => format!("a split at \"{key}\""),
        Edit::Merge => "a save: one route for all keys".to_owned(),
        Edit::Revive => "a save: a route with a low id".to_owned(),
        Edit::Overlap => "a save: overlapping routes".to_owned(),
    }
}
