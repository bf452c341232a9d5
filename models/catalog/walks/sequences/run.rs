//! Takes the steps of a sequence on a cluster, and audits the result.

use concord_catalog::Call;
use concord_checker::cluster::letter;
use concord_model_harness::rounds::Rounds;
use concord_model_harness::story;
use concord_model_harness::world::{Violation, Witnessed};
use concord_search::model::MarkKind;

use super::super::cluster::{CLIENT, Cluster};
use super::super::generator::Generator;
use super::super::properties::{Checked, ENGINE_FOLLOWS};
use super::super::reference::store::{FLOOR, NEXT_ID, Record, VERSION};
use super::decoding::check_decoders;
use super::op::{Key, Number, Op, Request, inner_range, route_at};
use super::watcher::{STRIPES, Watcher};
use crate::steps::STORE;

/// The lane of the [`Watcher`].
const SHARED: &str = "shared engine";

/// The group of registered routes, which no table has.
const LOCAL_GROUP: u64 = 9;

/// The number of generated timestamps and ranges of an [`Op::Read`].
const READS: usize = 24;

/// The number of syncs after which an engine must rest. It exceeds the number of versions of every scene.
const MAX_SYNCS: usize = 1100;

pub(super) struct Run {
    pub(super) cluster: Cluster,
    watcher: Option<Watcher>,
}

impl Run {
    pub(super) fn new(mut cluster: Cluster) -> Self {
        cluster.witnessed = Witnessed::default();
        cluster.defers_records = true;
        Run {
            cluster,
            watcher: None,
        }
    }

    pub(super) fn take_all<'a>(&mut self, mut ops: impl Iterator<Item = &'a Op>) -> Checked {
        ops.try_for_each(|op| self.take(*op))
    }

    pub(super) fn take(&mut self, op: Op) -> Checked {
        let Run { cluster, watcher } = self;
        let generator = |seed: u8| Generator::new(seed.into(), []);
        match op {
            Op::SetUp { .. } => unreachable!("only the first step is a set-up"),
            Op::Start {
                node,
                default_route,
                threshold,
            } => {
                cluster.crash(node)?;
                cluster.start_engine(node, default_route, threshold.into());
            }
            Op::Run(node, request) => run_request(cluster, node, request, usize::MAX)?,
            Op::Repeat(node, request, times) => cluster.tell_as_one(node, |cluster| {
                (0..times).try_for_each(|_| run_request(cluster, node, request, usize::MAX))
            })?,
            Op::Pause(node, request, steps) => run_request(cluster, node, request, steps.into())?,
            Op::Finish => self.finish()?,
            Op::Register(node, at) => {
                let (start, end) = inner_range(&cluster.table.routes, at);
                cluster.update_route(node, start, Some(end), LOCAL_GROUP)?;
                cluster.witnessed.record("route_registered", true);
            }
            Op::RegisterRange(node, start, end) => {
                let start = start.of(&cluster.table.routes);
                let end = end.map(|end| end.of(&cluster.table.routes));
                cluster.update_route(node, start, end, LOCAL_GROUP)?;
            }
            Op::Fault(fault, reads) => cluster.arm(fault, reads.into()),
            Op::Fill => cluster.fill()?,
            Op::Backup => cluster.checkpoint()?,
            Op::Restore => cluster.roll_back()?,
            Op::Compact => cluster.compact_to(cluster.core_ts())?,
            Op::CompactAhead => cluster.compact_to(cluster.core_ts() + 5)?,
            Op::Skip(by) => cluster.put_version(cluster.table.version + u64::from(by))?,
            Op::Write(seed) => cluster.write_user_keys(&mut generator(seed))?,
            Op::Read => {
                story::at_once(MarkKind::Answer, &STORE, &CLIENT, &"records");
                let random = &mut Generator::new(0, cluster.core_ts().to_le_bytes());
                (0..READS).try_for_each(|_| cluster.read(random))?;
            }
            Op::Damage(seed) => cluster.damage(&mut generator(seed))?,
            Op::Repair if cluster.original.is_some() => cluster.repair()?,
            Op::Repair => {
                story::event(MarkKind::Local, &STORE);
                story::outcome(&"but no record is changed");
            }
            Op::Expire(at) => cluster.expire(&route_at(&cluster.table.routes, at))?,
            Op::StartWatcher(threshold) => *watcher = Some(Watcher::new(cluster, threshold)),
            Op::Watch => _ = shared(watcher).sync(cluster, false)?,
            Op::WatchVersion => _ = shared(watcher).sync(cluster, true)?,
            Op::PauseWatch(steps) => shared(watcher).pause_sync(cluster, steps),
            Op::SharedAccess(key, times) => return self.take(Op::ThreadAccess(0, key, times)),
            Op::ThreadAccess(thread, key, times) => {
                shared(watcher).access(thread, &key.of(&cluster.table.routes), times)?;
            }
            Op::SharedRound => {
                let watcher = shared(watcher);
                let routes = &cluster.table.routes;
                // The routes get different loads, so that a counter of the wrong route shows.
                for at in 0..routes.len() as u8 {
                    let thread = at % (STRIPES + 1);
                    watcher.access(thread, &Key::Inside(at).of(routes), 1 + at % 5)?;
                    watcher.access(STRIPES - thread, &Key::Later(at).of(routes), 1)?;
                }
            }
            Op::SharedRegister(at) => {
                let (start, end) = inner_range(&cluster.table.routes, at);
                shared(watcher).register(start, Some(end), LOCAL_GROUP);
            }
            Op::SharedRegisterRange(start, end) => {
                let key = |key: Key| key.of(&cluster.table.routes);
                shared(watcher).register(key(start), end.map(key), LOCAL_GROUP);
            }
            Op::Walk(action, seed) => {
                cluster.seed = seed.into();
                cluster.step(action)?;
            }
            Op::Decode(at) => {
                story::event(MarkKind::Local, &CLIENT);
                let route = route_at(&cluster.table.routes, at);
                check_decoders(&route, &cluster.config.settings)?;
            }
            Op::ImitateSplit { is_backdated } => {
                let routes = &cluster.table.routes;
                let parent = route_at(routes, 0);
                let key = Key::Inside(0).of(routes);
                cluster.imitate_split(&parent, key, is_backdated)?;
            }
            Op::WriteUnknown => cluster.write_unknown()?,
            Op::Exhaust(number, left) => {
                let value = u64::MAX - u64::from(left);
                let next_ts = cluster.core_ts() + 1;
                let (key, ts) = match number {
                    Number::Version => (VERSION, next_ts),
                    Number::NextId => (NEXT_ID, next_ts),
                    Number::Floor => (FLOOR, next_ts),
                    Number::Timestamp => (&b"k"[..], value),
                };
                cluster.put(Record::number(key.into(), value), ts)?;
            }
        }
        Ok(())
    }

    fn finish(&mut self) -> Checked {
        for node in 0..self.cluster.config.nodes {
            for task in 0..self.cluster.config.tasks {
                advance(&mut self.cluster, node, task, usize::MAX)?;
            }
        }
        let mut watcher = self.watcher.iter_mut();
        watcher.try_for_each(|watcher| watcher.finish_syncs(&mut self.cluster))
    }

    /// Ends the paused calls, and probes and queries the first engine.
    pub(super) fn audit_engine(&mut self, random: &mut Generator) -> Checked {
        self.finish()?;
        self.cluster.probe_guard(0)?;
        self.cluster.probe_deliveries(0)?;
        self.cluster.query(0, random)
    }

    /// Ends the paused calls, queries the store and the engines, and syncs each engine until it rests.
    pub(super) fn audit(&mut self, random: &mut Generator) -> Checked {
        self.finish()?;
        let cluster = &mut self.cluster;
        cluster.check_records(cluster.catalog.store.last_ts)?;
        match random.below(3) {
            0 => cluster.read(random)?,
            1 => cluster.check_plans(random)?,
            _ => cluster.offer(random.pick(&[0, 1]), random)?,
        }
        for node in 0..cluster.config.nodes {
            cluster.check_recent_owners(node)?;
            // Queries take most of the time, so an engine gets them either before or after its syncs.
            let is_early = random.one_in(2);
            if is_early {
                cluster.query(node, random)?;
            }
            settle(cluster, node)?;
            if !is_early {
                cluster.query(node, random)?;
            }
        }
        if let Some(watcher) = &mut self.watcher {
            watcher.check(random)?;
            watcher.settle(cluster)?;
            watcher.check(random)?;
        }
        Ok(())
    }
}

/// Returns the shared engine, and reports that it takes a step.
fn shared(watcher: &mut Option<Watcher>) -> &mut Watcher {
    story::event(MarkKind::Local, &SHARED);
    watcher.as_mut().expect("the scene starts it")
}

/// Takes up to this many steps of a request.
fn run_request(cluster: &mut Cluster, node: u8, request: Request, steps: usize) -> Checked {
    let call = request.call(cluster);
    let version = cluster.table.version;
    // Single steps are slower, but only they meet faults, and have the checks of a first table and of accesses.
    let is_plain = match call {
        Call::Bootstrap => version > 0,
        Call::Access { .. } => false,
        _ => true,
    };
    if is_plain && steps == usize::MAX && cluster.fault.is_none() {
        cluster.run(node, call)?;
    } else {
        let Some(task) = cluster.free_tasks(node).next() else {
            story::event(MarkKind::Local, &letter(node));
            story::outcome(&"but it has too many paused calls");
            return Ok(());
        };
        cluster.begin(node, call, &mut Generator::new(0, []))?;
        advance(cluster, node, task, steps - 1)?;
    }

    let routes = cluster.engines(node).0.routes().len();
    let (witness, is_reached) = match request {
        Request::Bootstrap => (
            "empty_node_waits",
            steps == usize::MAX && routes == 0 && cluster.table.version == 0,
        ),
        _ => ("edit_committed", cluster.table.version > version),
    };
    cluster.witnessed.record(witness, is_reached);
    Ok(())
}

/// Takes up to this many steps of a task, if it runs.
fn advance(cluster: &mut Cluster, node: u8, task: u8, steps: usize) -> Checked {
    let mut rounds = Rounds::of("a task");
    for _ in 0..steps {
        if cluster.task(node, task).is_none() {
            break;
        }
        rounds.count();
        cluster.advance(node, task, &mut Generator::new(0, []))?;
    }
    Ok(())
}

/// Syncs an engine until that has no effect.
fn settle(cluster: &mut Cluster, node: u8) -> Checked {
    let before = cluster.engines(node).0.version();
    for _ in 0..MAX_SYNCS {
        cluster.tick(node)?;
        if cluster.nodes[usize::from(node)].is_synced {
            let engine = cluster.engines(node).0;
            let has_caught_up = engine.version() > before;
            let remembers = has_caught_up && engine.owner_at(before, b"").is_some();
            cluster.witnessed.record("engine_caught_up", has_caught_up);
            cluster
                .witnessed
                .record("older_version_remembered", remembers);
            return Ok(());
        }
    }
    let text = format!(
        "{} should come to rest, but each sync changes its table",
        letter(node)
    );
    Err(Violation::new(&ENGINE_FOLLOWS, text))
}
