//! `counter/deltas`: every short sequence of counts, lost and late deltas, whole and partial pulls, and restarts on
//! three `PnCounters`.

mod inspection;
mod replica;
mod setups;

use std::array;

use concord_checker::registry::Precompiled;
use concord_counter::{Direction, Generation, SavedCounters};
use concord_model_harness::lockstep::{self, Comparison, Pair, SeededBug, compare};
use concord_model_harness::shared::Shared;
use concord_model_harness::story;
use concord_model_harness::violation::braced;
use concord_search::model::{Checkable, MarkKind};
use concord_search::readable;
use replica::{Message, Replica, totals_text};
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;
use setups::{SETUPS, Setup};

/// Returns the model `counter/deltas`.
pub fn model() -> Precompiled<impl Checkable> {
    lockstep::model::<Ring>()
}

const NAMES: [&str; 3] = ["a", "b", "c"];
/// On a node, `x` and `/x` would be one path. Here, they must be different keys.
const SUMS: [(&str, Direction); 4] = [
    ("x", Direction::Incr),
    ("/x", Direction::Incr),
    ("x", Direction::Decr),
    ("z", Direction::Incr),
];
/// Each replica pulls only from its predecessor in the ring.
const LINKS: [(usize, usize); 3] = [(0, 1), (1, 2), (2, 0)];

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Count {
        node: usize,
        sum: usize,
        push: Push,
    },
    Pull {
        from: usize,
        to: usize,
    },
    /// Only this part of the reply arrives. Of the first two parts, the other one may arrive late.
    PullPart {
        from: usize,
        to: usize,
        part: usize,
    },
    Restart {
        has_backup: bool,
    },
    /// The last delta or part that seemed lost arrives, twice.
    ArriveLate,
    /// Tries all other calls on copies of the replicas.
    Inspect,
}

/// The fate of the delta that a replica can send after a count.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Push {
    Later,
    Delivered,
    /// A filter removes the increments, and the rest is delivered.
    Filtered,
    Lost,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Ring {
    /// The position in [`SETUPS`].
    setup: usize,
    steps_left: Option<u8>,
    replicas: [Shared<Replica>; NAMES.len()],
    /// The first replica after its first count, which it had not yet sent. A restart uses it up.
    backup: Option<Shared<Replica>>,
    /// The message that can still arrive late, with its sender and its receiver.
    late: Option<(usize, usize, Shared<Message>)>,
    /// The number of [`SUMS`] that the first replica has counted on.
    used_sums: usize,
    /// Whether `b` has had every delta of `a`, so that a reply must not repeat any total of `a`.
    has_exact_replies: bool,
    reuses_generation: bool,
}

impl Serialize for Ring {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.displayed().serialize(serializer)
    }
}

impl Ring {
    fn setup(&self) -> &'static Setup {
        &SETUPS[self.setup]
    }

    fn prepare(&mut self) -> Comparison {
        self.count(0, 0, 1)?;
        self.backup = Some(self.replicas[0].clone());
        self.push(0, Push::Delivered)?;
        let prepare = self.setup().prepare;
        let [a, b, _] = &mut self.replicas;
        prepare(a, b)?;
        // States share their replicas, so no later read may be the first to fill a cache.
        self.replicas.iter().try_for_each(|it| it.check_reads())
    }

    /// The amounts differ, so that one count cannot pass for another.
    fn amount(&self, node: usize, sum: usize) -> u64 {
        self.setup().base_amount + (1 + sum + 10 * node) as u64
    }

    fn count(&mut self, node: usize, sum: usize, amount: u64) -> Comparison {
        let (key, direction) = SUMS[sum];
        self.used_sums = self.used_sums.max(sum + 1);
        story::event(MarkKind::Local, &NAMES[node]);

        // A merge would keep either this count or those of a greater copy.
        let own = self.replicas[node].own(key, direction);
        let copies = self.replicas.iter().map(|replica| replica.total(own));
        compare!(
            format!("the total of {key} from which {} counts on", NAMES[node]),
            self.replicas[node].total(own),
            copies.max().unwrap_or(0)
        );
        let next = self.replicas[node + 1].clone();
        self.replicas[node].count(key, direction, amount, &next.counters)
    }

    /// Sends the changes of `node` to the next replica.
    fn push(&mut self, node: usize, push: Push) -> Comparison {
        if push == Push::Later {
            return Ok(());
        }
        let mut message = self.replicas[node].take_changes()?;
        if push == Push::Filtered {
            message.delta.retain(|it| it.direction() == Direction::Decr);
            message.totals.retain(|(.., it), _| *it == Direction::Decr);
        }
        self.has_exact_replies &= push == Push::Delivered;
        if push == Push::Lost {
            tell(MarkKind::Lost, node, node + 1, &message);
            self.late = Some((node, node + 1, Shared::new(message)));
        } else {
            tell(MarkKind::Message, node, node + 1, &message);
            self.replicas[node + 1].merge(&message);
        }
        Ok(())
    }

    fn pull_part(&mut self, from: usize, to: usize, part: usize) {
        let sender = self.replicas[from].clone();
        let parts = self.replicas[to].parts_of(&sender, self.setup().part_sizes[0]);
        let [arrived, late] = [part, 1 - part].map(|it| sender.message(parts[it].clone()));
        tell(MarkKind::Answer, from, to, &arrived);
        self.replicas[to].merge(&arrived);
        self.late = Some((from, to, Shared::new(late)));
    }

    fn restart(&mut self, has_backup: bool) -> Comparison {
        let backup = self.backup.take().expect("a replica restarts once");
        story::event(MarkKind::Crash, &NAMES[0]);
        story::event(MarkKind::Fault, &NAMES[0]);
        story::event(MarkKind::Start, &NAMES[0]);
        self.has_exact_replies = false;
        self.replicas[0] = Shared::new(if has_backup {
            let generation = Generation([2; 16]);
            let counters = SavedCounters::from(&backup.counters).restart(generation);
            backup.restarted(counters.map_err(|error| error.to_string())?, generation)
        } else {
            Replica::new(NAMES[0], if self.reuses_generation { 1 } else { 2 })
        });
        Ok(())
    }

    fn take(&mut self, action: Action) -> Comparison {
        if let Action::Pull { from, to } | Action::PullPart { from, to, .. } = action {
            story::at_once(MarkKind::Message, &NAMES[to], &NAMES[from], &"summary");
        }
        match action {
            Action::Count { node, sum, push } => {
                self.count(node, sum, self.amount(node, sum))?;
                self.push(node, push)?;
            }
            Action::Pull { from, to } => {
                story::at_once(
                    MarkKind::Answer,
                    &NAMES[from],
                    &NAMES[to],
                    &"missing totals",
                );
                let sender = self.replicas[from].clone();
                self.replicas[to].pull(&sender);
            }
            Action::PullPart { from, to, part } => self.pull_part(from, to, part),
            Action::Restart { has_backup } => self.restart(has_backup)?,
            Action::ArriveLate => {
                let (from, to, message) = self.late.take().expect("a message is late");
                tell(MarkKind::Message, from, to, &message);
                self.replicas[to].merge(&message);
                self.replicas[to].merge(&message);
            }
            Action::Inspect => {
                let inspected = self.setup().inspected;
                for (from, to) in LINKS.into_iter().filter(|(_, to)| inspected.contains(to)) {
                    self.replicas[to].inspect(&self.replicas[from], self.setup().part_sizes)?;
                }
            }
        }
        Ok(())
    }

    fn check_exact_reply(&self) -> Comparison {
        let [a, b, _] = &self.replicas;
        let mut repeated = a.message(b.reply_of(a)).totals;
        repeated.retain(|place, total| place.0 == a.name && *total <= b.total(*place));
        compare!(
            "the totals of a that b would pull again, although it has missed no delta",
            repeated,
            Default::default(),
            totals_text
        );
        Ok(())
    }
}

fn position(name: &str) -> usize {
    let position = SETUPS.iter().position(|setup| setup.name == name);
    position.expect("the setup is declared")
}

fn tell(kind: MarkKind, from: usize, to: usize, message: &Message) {
    if story::is_told() {
        story::at_once(
            kind,
            &NAMES[from],
            &NAMES[to],
            &totals_text(&message.totals),
        );
    }
}

/// Describes each of the [`SUMS`] that is not 0, such as `x: +2`.
fn sums_text(replica: &Replica) -> String {
    braced(SUMS.into_iter().filter_map(|(key, direction)| {
        let sum = replica.counters.sum(key, direction);
        (sum > 0).then(|| format!("{key}: {}{sum}", ['+', '-'][direction as usize]))
    }))
}

impl Pair for Ring {
    type Strategies = bool;
    type Action = Action;

    const NAME: &str = "counter/deltas";
    const STATEMENT: &str = "A replica reads the sum of the greatest totals that have reached it. \
        Whatever deltas were lost, one pull brings it all totals of its peer, and nothing if the two agree. \
        Pulls that are limited to one part bring them all too, and every serialized form loads unchanged.";
    const WITNESS: (&str, &str) = (
        "count_behind_a_lost_one",
        "A replica has a later count of a writer, and lacks an earlier one.",
    );
    const VARIANTS: &[SeededBug<bool>] = &[SeededBug {
        name: "generation_kept",
        statement: "A replica keeps its generation after the loss of its disk.",
        seed: |reuses_generation| *reuses_generation = true,
    }];
    const SETUPS: &[&str] = &{
        let [a, b, c, d, e] = &SETUPS;
        [a.name, b.name, c.name, d.name, e.name]
    };
    const KINDS: &[&str] = &[
        "count",
        "pull",
        "pull_part",
        "restart",
        "arrive_late",
        "inspect",
    ];
    const STEPS: u8 = 4;
    const RESTRICTIONS: &[&str] = &[
        "of the deltas and the parts that do not arrive at once, only the last one can arrive later",
        "the large setups are followed by at most three steps, and the largest by only one pull",
        "in the variant generation_kept, steps follow only the first setup",
        "of a reply in parts, all parts arrive or only one of the first two",
        "replica b only increments one key and its changes always arrive, and c never counts",
        "counts pass only from a to b, from b to c, and from c to a",
        "only replica a restarts, and only once, with an empty disk or a backup of its first count",
        "all other calls, and a few invalid messages, are only tried with fixed arguments on copies of the replicas",
    ];

    /// Starts after `a` has incremented `x`, taken its backup, and sent the change to `b`.
    fn new(name: &str, reuses_generation: bool) -> Result<Self, String> {
        let setup = position(name);
        let mut ring = Self {
            setup,
            steps_left: SETUPS[setup].steps,
            replicas: NAMES.map(|name| Shared::new(Replica::new(name, 1))),
            backup: None,
            late: None,
            used_sums: 0,
            has_exact_replies: SETUPS[setup].has_exact_replies,
            reuses_generation,
        };
        ring.prepare()?;
        Ok(ring)
    }

    fn actions(&self) -> Vec<Action> {
        if self.steps_left == Some(0) || (self.reuses_generation && self.setup > 0) {
            return Vec::new();
        }
        if let Some(actions) = self.setup().actions {
            return actions.to_vec();
        }
        let mut actions = Vec::new();
        // Unused sums hardly differ, so only the first of them is counted on.
        for (sum, (_, direction)) in SUMS.into_iter().enumerate().take(self.used_sums + 1) {
            let count = |push| Action::Count { node: 0, sum, push };
            actions.extend([Push::Later, Push::Delivered, Push::Lost].map(count));
            // Without a decrement, a filtered delta is as empty as a lost one.
            if direction == Direction::Decr {
                actions.push(count(Push::Filtered));
            }
        }
        actions.push(Action::Count {
            node: 1,
            sum: 0,
            push: Push::Delivered,
        });
        for (from, to) in LINKS {
            actions.push(Action::Pull { from, to });
            let max_bytes = self.setup().part_sizes[0];
            if self.replicas[to]
                .parts_of(&self.replicas[from], max_bytes)
                .len()
                > 1
            {
                actions.extend([0, 1].map(|part| Action::PullPart { from, to, part }));
            }
        }
        if self.backup.is_some() {
            actions.extend([false, true].map(|has_backup| Action::Restart { has_backup }));
        }
        actions.extend(self.late.is_some().then_some(Action::ArriveLate));
        actions.push(Action::Inspect);
        actions
    }

    fn kind(action: &Action) -> &'static str {
        match action {
            Action::Count { .. } => "count",
            Action::Pull { .. } => "pull",
            Action::PullPart { .. } => "pull_part",
            Action::Restart { .. } => "restart",
            Action::ArriveLate => "arrive_late",
            Action::Inspect => "inspect",
        }
    }

    fn step(&mut self, action: Action) -> Comparison {
        let before = self.replicas.clone();
        self.take(action)?;
        if action == Action::Inspect {
            return Ok(());
        }
        self.steps_left = self.steps_left.map(|left| left - 1);

        // Equal replicas can differ in their caches, so any replica that the step has borrowed counts as changed.
        let is_changed = |node: usize| !std::ptr::eq(&*self.replicas[node], &*before[node]);
        for (from, to) in LINKS {
            let [sender, receiver] = [from, to].map(|node| &self.replicas[node]);
            if is_changed(to) {
                receiver.check_reads()?;
            }
            if is_changed(from) || is_changed(to) {
                receiver.check_reply(sender)?;
                receiver.check_limited_replies(sender, self.setup().part_sizes[0], true)?;
            }
        }
        if self.has_exact_replies {
            self.check_exact_reply()?;
        }
        Ok(())
    }

    fn is_witness(&self) -> bool {
        let [a, b, _] = &self.replicas;
        let total = |replica: &Replica, (key, direction)| replica.total(a.own(key, direction));
        total(b, SUMS[1]) < total(a, SUMS[1]) && total(b, SUMS[2]) > 0
    }

    fn describe(action: &Action) -> String {
        match *action {
            Action::Count { node, sum, push } => {
                let (key, direction) = SUMS[sum];
                let verb = match direction {
                    Direction::Incr => "increments",
                    Direction::Decr => "decrements",
                };
                let changes = match push {
                    Push::Later => String::new(),
                    Push::Delivered => format!(", and {} merges its changes", NAMES[node + 1]),
                    Push::Filtered => {
                        format!(", and {} merges only its decrements", NAMES[node + 1])
                    }
                    Push::Lost => ", and its changes are lost".to_owned(),
                };
                format!("{} {verb} {key}{changes}", NAMES[node])
            }
            Action::Pull { from, to } => format!("{} pulls from {}", NAMES[to], NAMES[from]),
            Action::PullPart { from, to, part } => {
                let part = ["first", "second"][part];
                format!(
                    "{} pulls from {}, and merges only the {part} part",
                    NAMES[to], NAMES[from]
                )
            }
            Action::Restart { has_backup: true } => "a restarts from its backup".to_owned(),
            Action::Restart { has_backup: false } => "a loses its disk and restarts".to_owned(),
            Action::ArriveLate => "the last missing message arrives late, and twice".to_owned(),
            Action::Inspect => "all other calls are tried on copies of the replicas".to_owned(),
        }
    }

    fn describe_step(&self, action: &Action) -> String {
        let text = Self::describe(action);
        let Action::Count { node, sum, .. } = *action else {
            return text;
        };
        let (count, changes) = text.split_at(text.find(',').unwrap_or(text.len()));
        format!("{count} by {}{changes}", self.amount(node, sum))
    }

    fn describe_setup(name: &str) -> String {
        let story = SETUPS[position(name)].story;
        format!("the replicas start, and a has incremented x by 1, which b has merged{story}")
    }

    fn views(&self) -> Vec<(String, String)> {
        let replicas = self.replicas.iter();
        Vec::from_iter(replicas.map(|replica| (replica.name.to_owned(), sums_text(replica))))
    }

    fn displayed(&self) -> Value {
        readable::parts(array::from_fn::<_, 3, _>(|node| {
            (NAMES[node], sums_text(&self.replicas[node]).into())
        }))
    }
}
