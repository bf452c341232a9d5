//! The options, diagnostics and metrics that concern the store of any kind of node.

use std::fmt::Display;
use std::fs;
use std::path::{Path, PathBuf};
use std::process;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
use std::sync::{Arc, OnceLock};

use anyhow::anyhow;
use clap::Args;
use concord_cli::exit;

use super::metrics::Metric;
use crate::adapters::integrity::{Event, OnDamage};
use crate::adapters::{ClusterName, Error};

/// The options that protect a node's store.
#[derive(Args, Clone)]
pub(super) struct StoreOptions {
    /// Replicate only with peers of this cluster. The name is stored, and stays in effect without the flag. Keep
    /// passing it, because damage can destroy the stored name. NAME has 1 to 64 ASCII letters, digits, `.`, `_` or `-`,
    /// and does not authenticate peers. A named node refuses peers with another name or none, and the store of another
    /// cluster.
    #[arg(long, value_name = "NAME", hide_short_help = true)]
    pub(super) cluster: Option<ClusterName>,

    /// Start from the intact records of a damaged store and serve them, even if no peer can supply the rest. Their
    /// values may be wrong. Pass this flag for one start only.
    #[arg(long, help_heading = "Storage", hide_short_help = true)]
    accept_loss: bool,
}

impl StoreOptions {
    /// Returns the reaction to a damaged store. Only a node with peers can repair one.
    pub(super) fn on_damage(&self, has_peers: bool) -> OnDamage {
        if self.accept_loss {
            OnDamage::AcceptLoss
        } else if has_peers {
            OnDamage::Repair
        } else {
            OnDamage::Refuse
        }
    }
}

/// Says what to do about a store that a node without peers has refused as damaged.
pub(super) fn with_repair_hint(error: Error) -> anyhow::Error {
    match error {
        Error::Damaged { .. } => anyhow!(
            "{error}. A node that only connects to this one cannot repair it. To repair the store, start this node \
             again with a --peer for the listening address of each node that has its data. To keep only its intact \
             records, start it once with --accept-loss"
        ),
        other => other.into(),
    }
}

/// The state of a node's store over the life of the process, which may start the node several times.
pub(super) struct Health {
    store: PathBuf,
    owns_process: bool,
    damages: AtomicU64,
    repairs: AtomicU64,
    failed_commits: AtomicU64,
    /// Whether the running node has found damage, and must be started again.
    is_stopped: AtomicBool,
    on_stop: OnceLock<Box<dyn Fn() + Send + Sync>>,
}

impl Health {
    pub(super) fn new(store: &Path, owns_process: bool) -> Arc<Self> {
        Arc::new(Self {
            store: store.to_owned(),
            owns_process,
            damages: AtomicU64::new(0),
            repairs: AtomicU64::new(0),
            failed_commits: AtomicU64::new(0),
            is_stopped: AtomicBool::new(false),
            on_stop: OnceLock::new(),
        })
    }

    /// Logs and counts an event.
    pub(super) fn note(&self, event: &Event<'_>) {
        if matches!(event, Event::Repaired) {
            self.repairs.fetch_add(1, SeqCst);
            diagnose!("note: {event}");
        } else {
            diagnose!("warning: {event}");
        }
        if matches!(event, Event::Found(_) | Event::Stopped(_)) {
            self.damages.fetch_add(1, SeqCst);
        }
        if matches!(event, Event::Stopped(_)) {
            self.is_stopped.store(true, SeqCst);
            self.on_stop.get().inspect(|on_stop| on_stop());
        }
    }

    /// Reports that the node cannot use its store, and exits if it owns the process. Does nothing if the cause is
    /// damage, since the node is then started again.
    pub(super) fn fail(&self, error: &dyn Display) {
        if !self.is_stopped() {
            self.count_failed_commit();
            self.abort(error);
        }
    }

    /// Reports a fatal error, and exits if the node owns the process.
    pub(super) fn abort(&self, error: &dyn Display) {
        diagnose!("error: {error}");
        if self.owns_process {
            process::exit(exit::INTERNAL.into());
        }
    }

    pub(super) fn count_failed_commit(&self) {
        self.failed_commits.fetch_add(1, SeqCst);
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.is_stopped.load(SeqCst)
    }

    pub(super) fn clear_stopped(&self) {
        self.is_stopped.store(false, SeqCst);
    }

    /// Sets the function that is called whenever the node stops because of damage.
    pub(super) fn on_stop(&self, on_stop: impl Fn() + Send + Sync + 'static) {
        self.on_stop.get_or_init(|| Box::new(on_stop));
    }

    pub(super) fn metrics(&self) -> [Metric; 4] {
        [
            Metric::one(
                "concord_store_damages_total",
                "Damaged parts of the store that were found.",
                self.damages.load(SeqCst),
            ),
            Metric::one(
                "concord_store_repairs_total",
                "Repairs of the store that were completed.",
                self.repairs.load(SeqCst),
            ),
            Metric::one(
                "concord_store_failed_commits_total",
                "Commits that failed.",
                self.failed_commits.load(SeqCst),
            ),
            Metric::one(
                "concord_store_bytes",
                "Size of the store's files.",
                size(&self.store),
            ),
        ]
    }
}

/// Returns the size of a file, or of the files in a directory.
fn size(path: &Path) -> u64 {
    let Ok(entries) = fs::read_dir(path) else {
        return fs::metadata(path).map_or(0, |file| file.len());
    };
    let files = entries.filter_map(|entry| entry.ok()?.metadata().ok());
    files
        .filter(fs::Metadata::is_file)
        .map(|file| file.len())
        .sum()
}
