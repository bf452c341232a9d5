//! Properties of nodes on one store.

use concord_catalog::engine::EngineRoute;
use concord_catalog::machine::StateLayout as _;
use concord_catalog::{Admission, Engine, Error, Level, Route, Task, durable};
use concord_checker::cluster::letter;
use concord_model_harness::predicates::fairness_if;
use concord_model_harness::violation::{always, holds, leads_to, of_steps};
use concord_search::model::{Assumption, Fairness, Stated};

use super::history::{LINEARIZABLE, Met, PROBES, Wrong, mirrors};
use super::workload::{Edit, Write};
use super::{Action, Cluster, Nodes};
use crate::display;
use crate::oracle::{contains, is_engine_disjoint};

type Claim = concord_search::model::Claim<Nodes>;

const NO_ROLLBACK: Assumption<Nodes> =
    Assumption::<Nodes>::always_step("the store is not rolled back", |_, _, action, _| {
        !matches!(action, Action::Rollback)
    })
    .broken_by(&["rollbacks"]);

const NO_REGISTRATION: Assumption<Nodes> =
    Assumption::<Nodes>::always_step("no route is registered manually", |_, _, action, _| {
        !matches!(action, Action::Register)
    })
    .broken_by(&["registrations"]);

macro_rules! never {
    ($wrong:ident) => {
        always!(Wrong::$wrong.property(), |_, state| {
            !state.history.is_wrong(Wrong::$wrong)
        })
    };
}

macro_rules! met {
    ($name:ident, $met:ident) => {
        Claim::sometimes(stringify!($name), |_, state| {
            state.history.has_met(Met::$met)
        })
    };
}

/// Returns the properties that the model names in `claimed`, and then every other one that applies to it.
pub(super) fn properties(model: &Nodes) -> Vec<Stated<Nodes>> {
    let named = named_properties(model).into_iter();
    let mut all = Vec::from_iter(named.map(Stated::named_in_spec).chain(witnesses()));
    let claimed = model.claimed.iter().map(|name| {
        let at = all.iter().position(|stated| stated.claim.name == *name);
        all.swap_remove(at.unwrap_or_else(|| panic!("nothing is said of {name}")))
    });
    let mut checked = Vec::from_iter(claimed);
    for stated in all {
        if applies(stated.claim.name, model) {
            // The workload was not chosen for this property, and need not reach its usual witness.
            let lacks_witness = stated
                .witness
                .is_some_and(|name| !model.claimed.contains(&name));
            checked.push(if lacks_witness {
                stated.witness(EDIT_COMMITTED)
            } else {
                stated
            });
        }
    }
    checked
}

/// The witness that every workload reaches.
const EDIT_COMMITTED: &str = "edit_committed";

/// Returns whether a model's workload meets the assumptions of a safety property. `--bound` does not change the answer.
fn applies(property: &str, model: &Nodes) -> bool {
    let is_strict = model.settings.admission == Admission::Strict;
    let has_log = model.settings.level == Level::Two;
    // Only the models of rollbacks bootstrap again.
    let keeps_commits = !model.rebootstraps;
    let is_undisturbed = keeps_commits
        && model
            .writes
            .iter()
            .all(|write| matches!(write, Write::User));
    let mut edits = model.clients.iter().flat_map(|client| &client.edits);
    let has_splits = edits.any(|edit| matches!(edit, Edit::Split(_)));
    match property {
        EDIT_COMMITTED => true,
        "engine_version_monotone"
        | "version_steps_by_one"
        | "commit_ts_increases"
        | "bootstrap_agrees"
        | "counter_above_ids" => keeps_commits,
        "ids_never_reused" => keeps_commits && is_strict,
        "no_lost_save" | "snapshot_is_atomic" | "engine_mirrors_snapshot" => is_undisturbed,
        "table_disjoint_ordered" | "single_owner" | "crash_leaves_readable_catalog" => {
            is_undisturbed && is_strict
        }
        "durable_split_succeeds" => has_splits,
        "split_preserves_coverage" => has_splits && keeps_commits && is_strict,
        "clean_up_is_bounded" => has_log,
        "deltas_compose" => has_log && keeps_commits,
        "delta_log_contiguous" | "history_matches" => has_log && is_undisturbed,
        _ => false,
    }
}

/// Returns the properties that the specification names.
fn named_properties(model: &Nodes) -> Vec<Stated<Nodes>> {
    let fairness = fairness_if(model.fair, FAIR);
    vec![
        never!(VersionStep)
            .stated(
                "Every save, split and bootstrap that commits raises the durable version by \
                 exactly one. Assumes that the store is not rolled back.",
            )
            .assumes(NO_ROLLBACK)
            .witness("lost_against_another"),
        never!(LostSave)
            .stated(
                "Every committed table is based on the directly preceding version, and a save is \
                 refused only if another commit came first. Assumes that the store is not rolled \
                 back.",
            )
            .assumes(NO_ROLLBACK)
            .witness("lost_against_another"),
        never!(CommitTs)
            .stated(
                "Every save and split commits at a timestamp above all earlier commit timestamps. \
                 Assumes that the store is not rolled back.",
            )
            .assumes(NO_ROLLBACK)
            .witness("write_within_a_save"),
        never!(TornSnapshot)
            .stated(
                "A snapshot's version and routes come from the same commit. Assumes that the \
                 store is not rolled back.",
            )
            .assumes(NO_ROLLBACK)
            .witness("reading_while_another_commits"),
        never!(ReusedId)
            .stated(
                "A route id that was removed from the catalog is never reused. Assumes that the \
                 store is not rolled back.",
            )
            .assumes(NO_ROLLBACK)
            .witness("retired_id_refused"),
        never!(Counter)
            .stated(
                "The next route id never decreases, and exceeds every id ever stored. Assumes no \
                 rollback and no foreign write to reserved keys.",
            )
            .assumes(NO_ROLLBACK)
            .witness("routes_left"),
        always!("table_disjoint_ordered", is_disjoint)
            .stated(
                "The routes of the durable table and of every engine are sorted and disjoint. \
                 Assumes strict admission and no rollback.",
            )
            .assumes(NO_ROLLBACK)
            .witness("two_routes"),
        always!("single_owner", has_single_owners)
            .stated(
                "No key belongs to two routes, either in the durable table or in an engine. \
                 Assumes strict admission and no rollback.",
            )
            .assumes(NO_ROLLBACK)
            .witness("two_routes"),
        never!(EngineVersion)
            .stated(
                "An engine's version never decreases while its node is running. Assumes that the \
                 store is not rolled back.",
            )
            .assumes(NO_ROLLBACK)
            .witness("stale_lookup"),
        always!("engine_mirrors_snapshot", engines_mirror)
            .stated(
                "An engine gives every key the same group and state as the durable table of the \
                 engine's version. Assumes no rollback, no foreign write to reserved keys and no \
                 manually registered route.",
            )
            .assumes(NO_ROLLBACK)
            .assumes(NO_REGISTRATION)
            .witness("stale_lookup"),
        leads_to!("watcher_converges", has_settled, has_converged, fairness)
            .stated(
                "Once saves stop, every engine eventually reaches the durable version. Assumes \
                 that nodes restart, bootstrap and keep syncing, strict admission, no rollback \
                 and no foreign write to reserved keys.",
            )
            .assumes(NO_ROLLBACK)
            .witness("stale_lookup"),
        never!(Unreadable)
            .stated(
                "After a crash between any two steps, snapshots and bootstraps succeed and return \
                 the last committed table. Assumes no rollback and no foreign write to reserved \
                 keys.",
            )
            .assumes(NO_ROLLBACK)
            .witness("crash_within_a_save"),
        never!(Coverage)
            .stated(
                "A split leaves the group and state of every key unchanged. Assumes that the store \
                 is not rolled back.",
            )
            .assumes(NO_ROLLBACK)
            .witness("fenced_route_split"),
        never!(Bootstrap)
            .stated(
                "A bootstrap never fails because another node bootstrapped first, and both nodes \
                 end with the same table. Assumes that the store is not rolled back.",
            )
            .assumes(NO_ROLLBACK)
            .witness("slower_bootstrap_adopts"),
        never!(DurableSplit)
            .stated(
                "A committed split is never reported as failed because the engine already has a \
                 newer version.",
            )
            .witness("engine_ahead_of_its_split"),
        never!(Delta)
            .stated("Applying a version's delta to the previous table yields that version's table.")
            .witness("two_routes"),
        never!(DeltaGap)
            .stated(
                "The delta log has a delta for every version from its oldest (the floor) to the \
                 current one. Assumes no rollback, and that every writer maintains the delta log.",
            )
            .assumes(NO_ROLLBACK)
            .witness("two_routes"),
        always!("history_matches", history_matches)
            .stated(
                "Each table in an engine's history ring equals the durable table of that version. \
                 Assumes no rollback and no foreign write to reserved keys.",
            )
            .assumes(NO_ROLLBACK)
            .witness("older_version_remembered"),
        Claim::always(LINEARIZABLE, |_, state| state.history.is_linearizable())
            .stated("Saves and snapshots are linearizable. Assumes no rollback.")
            .assumes(NO_ROLLBACK)
            .witness("lost_against_another")
            .explains_path(|model, states, actions| {
                let calls = of_steps(LINEARIZABLE, model, states, actions);
                format!(
                    "no order of atomic calls gives these results: {}",
                    calls.join("; ")
                )
            }),
        always!("engine_follows_store", engines_follow)
            .stated(
                "Syncs bring an engine to the version and the owners of a written catalog, also \
                 after a rollback, a manually registered route or a version without a delta.",
            )
            .witness("same_version_other_table"),
        never!(EmptySeed)
            .stated("A bootstrap never saves an empty table.")
            .witness("empty_node_waits"),
        always!("clean_up_is_bounded", is_bounded)
            .stated("A save deletes at most a fixed number of old entries from the delta log.")
            .witness("log_behind_its_window"),
    ]
}

fn witnesses() -> Vec<Stated<Nodes>> {
    vec![
        Claim::sometimes(EDIT_COMMITTED, |_, state| state.history.tables.len() > 1)
            .stated("A save or split has replaced a table."),
        met!(lost_against_another, Refused)
            .stated("A save or split was refused because another one committed first."),
        met!(write_within_a_save, WriteWithin)
            .stated("A foreign write occurred between preparing a save or split and applying it."),
        Claim::sometimes("reading_while_another_commits", reads_while_newer)
            .stated("A version was committed between the two reads of a snapshot."),
        met!(retired_id_refused, RetiredRefused)
            .stated("A save that reuses a retired route id was refused."),
        met!(overlap_refused, OverlapRefused).stated("A save with overlapping routes was refused."),
        Claim::sometimes("routes_left", |_, state| {
            let highest = state.history.last.routes.iter().map(|route| route.id).max();
            state.history.last.next_id > highest.map(|id| id + 1)
        })
        .stated("The next route id exceeds the table's highest id by more than one."),
        Claim::sometimes("two_routes", |_, state| state.history.last.routes.len() > 1)
            .stated("The durable table has two routes."),
        Claim::sometimes("stale_lookup", looks_up_stale).stated(
            "A lookup returns an outdated owner that differs from the durable table's, which \
             shows that lookups are not linearizable.",
        ),
        met!(crash_within_a_save, CrashWithin)
            .stated("A node crashed between preparing a save or split and applying it."),
        Claim::sometimes("slower_bootstrap_adopts", |_, state| {
            let mut nodes = (0..3).filter_map(|node| state.core.node(node));
            nodes.any(|node| {
                node.tasks.values().any(|task| match task {
                    Task::Bootstrapping(bootstrapping) => bootstrapping.is_late(),
                    _ => false,
                })
            })
        })
        .stated("A bootstrap lost the race and adopts the table that the other node saved."),
        met!(engine_ahead_of_its_split, NewerEngine)
            .stated("A committed split found that its node's engine already had a newer version."),
        met!(stale_sync, StaleSync).stated(
            "A watcher read a version that its engine passed before the watcher could apply it.",
        ),
        Claim::sometimes("older_version_remembered", |_, state| {
            engines(state).any(|engine| engine.version() > 1 && engine.history_at(1).is_some())
        })
        .stated("An engine's history ring holds the table of an earlier version."),
        Claim::sometimes("reset_to_a_snapshot", |_, state| {
            engines(state).any(|engine| {
                let before = engine.version().saturating_sub(1);
                before > 1 && engine.history_at(before).is_none()
            })
        })
        .stated("An engine skipped a version by loading a full snapshot."),
        Claim::sometimes("version_three", |_, state| state.history.last.version >= 3)
            .stated("The durable version reached 3."),
        Claim::sometimes("log_behind_its_window", |model, state| {
            most_mutations(model, state) > 1000
        })
        .stated("A save deletes expired entries of the delta log, up to the limit per save."),
        met!(empty_node_waits, LeftUnwritten)
            .stated("A node without routes bootstrapped first, and left the catalog unwritten."),
        met!(engine_went_back, WentBack)
            .stated("An engine followed a rolled-back store to a lower version."),
        Claim::sometimes("same_version_other_table", |_, state| {
            let last = &state.history.last;
            engines(state).any(|engine| {
                engine.version() == last.version
                    && last.version > 0
                    && !mirrors(engine, &last.routes)
            })
        })
        .stated("An engine and the store have different tables with the same version."),
        met!(fenced_route_split, FencedSplit).stated("H13: a write-fenced route was split."),
        Claim::sometimes("id_changes_hands", |_, state| {
            let mut pairs = state.history.tables.windows(2);
            pairs.any(|pair| {
                pair[0].iter().any(|old| {
                    pair[1]
                        .iter()
                        .any(|new| old.id == new.id && old.group != new.group)
                })
            })
        })
        .stated("H14: a route changed its group under the same id."),
        met!(durable_split_fails, SplitFailed).stated(
            "H15: a committed split was reported as failed because the engine rejects the table.",
        ),
        met!(sync_fails_again, SyncFails)
            .stated("H16: two consecutive syncs of a node failed, and later ones will fail too."),
        Claim::sometimes("catalog_lost", |_, state| {
            *state.failing != 0 && state.history.last.version == 0
        })
        .stated("A rollback left the catalog unwritten, so a sync fails."),
        Claim::sometimes("hole_in_the_log", |_, state| {
            let read = durable::changes_since(state.core.store(), 1, 8, state.core.settings());
            matches!(read, Err(Error::DeltaVersionGap { .. }))
        })
        .stated(
            "A version has no delta, so reading the delta log from any earlier version \
             fails.",
        ),
    ]
}

/// Weak fairness for the steps that nodes take without a client.
pub(super) const FAIR: Fairness = Fairness {
    weak: &["start", "bootstrap", "tick", "step"],
    strong: &[],
};

/// Returns whether all clients and the foreign writer are done.
fn has_settled(model: &Nodes, state: &Cluster) -> bool {
    let mut clients = model.clients.iter().zip(&state.clients);
    let done = clients.all(|(client, progress)| usize::from(progress.at) == client.edits.len());
    done && usize::from(*state.written) == model.writes.len()
}

fn has_converged(model: &Nodes, state: &Cluster) -> bool {
    (0..model.defaults.len() as u8).all(|node| {
        let version = state.core.node(node).map(|node| node.engine.version());
        holds!(
            version.is_some_and(|version| version == state.history.last.version),
            "{} should reach the store's version {}, but {}",
            letter(node),
            state.history.last.version,
            version.map_or("stays down".to_owned(), |it| format!(
                "stays at version {it}"
            ))
        )
    })
}

fn tasks(state: &Cluster) -> impl Iterator<Item = &Task> {
    let nodes = (0..state.booting.len() as u8).filter_map(|node| state.core.node(node));
    nodes.flat_map(|node| node.tasks.values())
}

fn engines(state: &Cluster) -> impl Iterator<Item = &Engine> {
    named_engines(state).map(|(_, engine)| engine)
}

fn named_engines(state: &Cluster) -> impl Iterator<Item = (char, &Engine)> {
    (0..state.booting.len() as u8)
        .filter_map(|node| Some((letter(node), &*state.core.node(node)?.engine)))
}

/// Formats the table that was committed as `version`.
fn committed(state: &Cluster, version: u64) -> String {
    let table = state.history.table(version);
    table.map_or("none".to_owned(), display::table)
}

fn is_disjoint(_: &Nodes, state: &Cluster) -> bool {
    let in_engine = |(name, engine): (char, &Engine)| {
        holds!(
            is_engine_disjoint(engine.routes()),
            "the routes of {name} should be disjoint, but it has {}",
            display::view(engine)
        )
    };
    !state.history.is_wrong(Wrong::Overlap) && named_engines(state).all(in_engine)
}

fn has_single_owners(_: &Nodes, state: &Cluster) -> bool {
    let durable = &state.history.last.routes;
    PROBES.iter().all(|key| {
        let after = [key, &b"\0"[..]].concat();
        let owns = |route: &&Route| contains(&route.start, route.end.as_deref(), key);
        holds!(
            durable.iter().filter(owns).count() <= 1,
            "key {} should have one route, but has several in the store: {}",
            display::key(key),
            display::table(durable)
        ) && named_engines(state).all(|(name, engine)| {
            holds!(
                engine.intersecting(key, Some(&after)).count() <= 1,
                "key {} should have one route, but has several at {name}: {}",
                display::key(key),
                display::view(engine)
            )
        })
    })
}

fn engines_mirror(_: &Nodes, state: &Cluster) -> bool {
    named_engines(state).all(|(name, engine)| match engine.version() {
        0 => true,
        version => holds!(
            state
                .history
                .table(version)
                .is_some_and(|table| mirrors(engine, table)),
            "{name} has {}, but that version was committed with {}",
            display::view(engine),
            committed(state, version)
        ),
    })
}

/// Syncs a copy of each engine, and compares it with the durable table.
fn engines_follow(_: &Nodes, state: &Cluster) -> bool {
    /// A sync may stop short of the newest version, but the workloads have fewer versions than this.
    const SYNCS: usize = 8;
    let version = state.history.last.version;
    let table = &state.history.last.routes;
    let follows = |(name, engine): (char, &Engine)| {
        let mut copy = engine.clone();
        let has_arrived = (0..SYNCS).any(|_| {
            let sync = durable::Syncing::begin(0);
            let synced = sync.finish(state.core.store(), &mut copy, state.core.settings());
            synced.is_ok() && copy.version() == version && mirrors(&copy, table)
        });
        holds!(
            has_arrived,
            "syncs leave {name} at {}, but the store has version {version} {}",
            display::view(&copy),
            display::table(table)
        )
    };
    version == 0 || named_engines(state).all(follows)
}

fn looks_up_stale(_: &Nodes, state: &Cluster) -> bool {
    let last = &state.history.last;
    engines(state).any(|engine| {
        let is_older = engine.version() < last.version && engine.version() > 0;
        is_older && !mirrors(engine, &last.routes)
    })
}

fn reads_while_newer(_: &Nodes, state: &Cluster) -> bool {
    tasks(state).any(|task| matches!(task, Task::Reading(reading) if reading.version < state.history.last.version))
}

fn history_matches(_: &Nodes, state: &Cluster) -> bool {
    named_engines(state).all(|(name, engine)| {
        (1..=engine.version()).all(|version| {
            let Some(table) = engine.history_at(version) else {
                return true;
            };
            let durable = state.history.table(version);
            let matches = durable.is_some_and(|durable| {
                let same = |(ours, theirs): (&EngineRoute, &Route)| {
                    ours.id == theirs.id
                        && ours.start == theirs.start
                        && ours.end == theirs.end
                        && ours.group == theirs.group
                        && ours.state == theirs.state
                };
                durable.len() == table.routes.len() && table.routes.iter().zip(durable).all(same)
            });
            holds!(
                matches,
                "{name} remembers version {version} as {}, but that version was committed with {}",
                display::engine_table(table.routes.iter()),
                committed(state, version)
            )
        })
    })
}

fn most_mutations(_: &Nodes, state: &Cluster) -> usize {
    let mutations = tasks(state).map(|task| match task {
        Task::Saving(plan) => plan.mutations().len(),
        _ => 0,
    });
    mutations.max().unwrap_or(0)
}

/// Returns whether each save stays within the clean-up limit (spec 13.3) plus the writes for two routes.
fn is_bounded(model: &Nodes, state: &Cluster) -> bool {
    const MAX_MUTATIONS: usize = 1024 + 8;
    let count = most_mutations(model, state);
    holds!(
        count <= MAX_MUTATIONS,
        "the save should change at most {MAX_MUTATIONS} records, but changes {count}"
    )
}
