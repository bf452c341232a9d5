//! Formats the actions and bounds of the nodes models.

use concord_catalog::{Admission, Level, Store as _, durable};
use concord_checker::cluster::letter;
use concord_search::model::Bounds;
use stateright::Model as _;

use super::driver_bug::{DriverBug, Phase};
use super::workload::{Client, Edit};
use super::{Action, BOOTSTRAP, CLIENTS, Cluster, Nodes, SYNC, Stage};
use crate::steps::{change_name, next_step};

impl Nodes {
    pub(super) fn text(&self, action: &Action) -> String {
        match *action {
            Action::Start(node) => format!("{} starts", letter(node)),
            Action::Crash(node) => format!("{} crashes", letter(node)),
            Action::Bootstrap(node) => format!("{} begins to bootstrap", letter(node)),
            Action::Tick(node) => format!("{} begins to sync", task_name(node, SYNC)),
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
            Action::Step(node, task, stage) => {
                let does = match stage {
                    Stage::Routes => "reads the routes",
                    Stage::Commit => "submits its change",
                    Stage::Adopt => "loads its split",
                    Stage::Bootstrap | Stage::Sync => "continues",
                };
                format!("{} {does}", task_name(node, task))
            }
            Action::Write(at) => match self.writes.get(usize::from(at)) {
                Some(write) => format!("store commits {}", write.text()),
                None => "store commits a foreign write".to_owned(),
            },
            Action::Checkpoint => "store is backed up".to_owned(),
            Action::Rollback => "store is restored from its backup".to_owned(),
            Action::Register => format!("{} registers a route with its engine only", letter(0)),
        }
    }

    /// Describes an action with the versions and the timestamps of a state, if it has any.
    pub(super) fn text_in(&self, state: &Cluster, action: Action) -> Option<String> {
        let store = state.core.store();
        let now = store.last_commit_ts().ok()?;
        Some(match action {
            Action::Read(client) => {
                let version = durable::version(store).ok()?;
                let client = self.client(client);
                format!("{client} reads version {version} as of timestamp {now}")
            }
            Action::Edit(..) => format!("{} as of timestamp {now}", self.text(&action)),
            Action::Write(_) => {
                let ts = self
                    .next_state(state, action)?
                    .core
                    .store()
                    .last_commit_ts();
                format!("{} at timestamp {}", self.text(&action), ts.ok()?)
            }
            Action::Step(node, id, stage) => {
                let task = state.core.node(node)?.tasks.get(&id)?;
                let does = match self.bug {
                    Some(DriverBug::Early(phase))
                        if stage == Stage::Commit
                            && state.clients[usize::from(id - CLIENTS)].pending.is_none() =>
                    {
                        let change = change_name(task);
                        match phase {
                            Phase::Timestamp => {
                                format!("chooses timestamp {} for its {change}", now + 1)
                            }
                            _ => format!("checks its {change} for conflicts"),
                        }
                    }
                    _ => next_step(task),
                };
                format!("{} {does}", task_name(node, id))
            }
            _ => return None,
        })
    }

    fn client(&self, client: u8) -> String {
        match self.clients.get(usize::from(client)) {
            Some(Client { node, .. }) => task_name(*node, CLIENTS + client),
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

fn task_name(node: u8, task: u8) -> String {
    let node = letter(node);
    match task {
        BOOTSTRAP => format!("{node}'s bootstrap"),
        SYNC => format!("{node}'s watcher"),
        _ => format!("{node}'s client {}", task - CLIENTS),
    }
}

fn text(edit: Edit) -> String {
    match edit {
        Edit::Read => "nothing".to_owned(),
        Edit::Move(key, group) => format!("a save that moves key \"{key}\" to group {group}"),
        Edit::Fence(key) => format!("a save that write-fences key \"{key}\""),
        Edit::Split(key) => format!("a split at key \"{key}\""),
        Edit::Merge => "a save of one route for all keys".to_owned(),
        Edit::Revive => "a save of two routes with low ids".to_owned(),
        Edit::Overlap => "a save of overlapping routes".to_owned(),
    }
}
