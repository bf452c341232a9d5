//! `broadcast/inbox`: every short sequence of calls on a real `Broadcaster`, with tasks that wait on its `Inbox`.
//!
//! The other models interleave the steps of the core, and wake every parked call. This one runs the shell around them
//! on one thread: its fast paths, its order of the select cases, its signals, and its choice of the task to wake. An
//! inbox cannot be copied, so a state is a sequence of calls, and each step repeats them on a new inbox.

use std::collections::VecDeque;
use std::num::NonZeroU64;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;
use std::{array, mem};

use concord_broadcast::call::Reason;
use concord_broadcast::shell::Signal;
use concord_broadcast::{Broadcaster, Counts, Dequeued, Inbox, PubSub, Stop, TOPIC};
use concord_checker::registry::Precompiled;
use concord_model_harness::lockstep::{Comparison, Pair, SeededBug, compare};
use concord_model_harness::story;
use concord_search::model::{Checkable, MarkKind};
use concord_search::readable;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::scenarios::TWO;
use super::{QUEUE, narration};

/// Returns the model `broadcast/inbox`.
#[inline]
pub fn model() -> Precompiled<impl Checkable> {
    concord_model_harness::lockstep::model::<Calls>()
}

const CAPACITY: NonZeroU64 = TWO;
/// Three tasks give the list of waiting ones a first, a middle and a last entry.
const TASKS: usize = 3;

/// The result of taking a message, or `None` if the call has to wait.
type Answer = Option<Result<Dequeued<u8>, Stop>>;

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    Receive,
    Lose,
    TryTake,
    BlockingTake,
    /// A task polls its future, which it first creates if it has none.
    Poll(usize),
    Drop(usize),
    Signal(usize),
    Cancel,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Calls {
    past: Vec<Action>,
    reference: Reference,
    /// Whether the tasks keep the futures that they should drop.
    keeps_futures: bool,
}

/// A sequential drop-oldest queue, and what each task has done.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Reference {
    /// Each pending message, with the number of messages that were dropped or lost just before it.
    queue: VecDeque<(u8, u64)>,
    /// The number of messages that the transport has lost since the last append.
    lost: u64,
    counts: Counts,
    is_cancelled: bool,
    is_waiting: [bool; TASKS],
    reasons: [Option<Reason>; TASKS],
}

impl Reference {
    /// Applies an action, and returns the answer that it must have.
    fn apply(&mut self, action: Action) -> Answer {
        match action {
            Action::Receive => _ = self.receive(),
            Action::Lose => self.lost += 1,
            Action::TryTake | Action::BlockingTake => return self.take(None),
            Action::Poll(task) => {
                let answer = self.take(self.reasons[task]);
                self.is_waiting[task] = answer.is_none();
                return answer;
            }
            Action::Drop(task) => self.is_waiting[task] = false,
            Action::Signal(task) => self.reasons[task] = Some(reason_of(task)),
            Action::Cancel => self.is_cancelled = true,
        }
        None
    }

    /// Returns the greatest number of tasks that an action, which was just applied, may have woken.
    fn max_wake_ups(&self, action: Action) -> usize {
        match action {
            Action::Cancel => TASKS,
            // A dropped future hands its wake-up on only if a message still needs one.
            Action::Drop(_) if self.queue.is_empty() => 0,
            _ => 1,
        }
    }

    /// Queues the next message, and returns the one that it displaces.
    fn receive(&mut self) -> Option<u8> {
        self.counts.received += 1;
        if self.is_cancelled {
            self.counts.rejected += 1;
            return None;
        }
        let message = self.counts.received as u8;
        self.queue.push_back((message, mem::take(&mut self.lost)));
        let is_too_full = self.queue.len() as u64 > CAPACITY.get();
        let (displaced, missed) = self.queue.pop_front_if(|_| is_too_full)?;
        self.counts.dropped += 1;
        self.queue[0].1 += missed + 1;
        Some(displaced)
    }

    fn take(&mut self, reason: Option<Reason>) -> Answer {
        let Some((message, missed)) = self.queue.pop_front() else {
            let end = self.is_cancelled.then_some(Stop::Ended);
            return reason.map(Stop::Caller).or(end).map(Err);
        };
        self.counts.returned += 1;
        Some(Ok(Dequeued { message, missed }))
    }
}

fn reason_of(task: usize) -> Reason {
    [Reason::Expired, Reason::Cancelled][task % 2]
}

fn answer_text(answer: &Answer) -> String {
    match answer {
        None => "nothing".to_owned(),
        Some(Ok(taken)) => narration::taken_text(taken),
        Some(Err(Stop::Ended)) => "the end".to_owned(),
        Some(Err(Stop::Caller(reason))) => format!("the error `{reason}`"),
    }
}

/// Returns the lane of the participant that takes an action.
fn actor(action: Action) -> String {
    match action {
        Action::Receive | Action::Lose => "transport".to_owned(),
        Action::TryTake | Action::BlockingTake | Action::Cancel => "caller".to_owned(),
        Action::Poll(task) | Action::Drop(task) | Action::Signal(task) => format!("task {task}"),
    }
}

type Handler<T> = Box<dyn Fn(T) + Send + Sync>;

/// A transport that passes each publication back to its subscriber.
#[derive(Default)]
struct Echo(OnceLock<(Handler<u8>, Handler<u64>)>);

impl PubSub<u8> for Echo {
    type Error = &'static str;

    fn subscribe(&self, topic: &str, handler: Handler<u8>) -> Result<(), Self::Error> {
        self.subscribe_with_losses(topic, handler, Box::new(drop))
    }

    fn subscribe_with_losses(
        &self,
        topic: &str,
        handler: Handler<u8>,
        on_loss: Handler<u64>,
    ) -> Result<(), Self::Error> {
        if topic != TOPIC {
            return Err("an unknown topic");
        }
        let subscribed = self.0.set((handler, on_loss));
        subscribed.map_err(|_| "a second subscriber")
    }

    fn publish(&self, topic: &str, message: u8) -> Result<(), Self::Error> {
        let subscriber = self.0.get().filter(|_| topic == TOPIC);
        let (handler, _) = subscriber.ok_or("no subscriber")?;
        handler(message);
        Ok(())
    }
}

/// A waker that records whether it was woken.
#[derive(Default)]
struct Flag(AtomicBool);

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

type Take = Pin<Box<dyn Future<Output = Result<Dequeued<u8>, Stop>>>>;

struct Task {
    inbox: Inbox<u8>,
    signal: Signal<u8>,
    future: Option<Take>,
    /// The waker of the latest poll.
    woken: Arc<Flag>,
}

impl Task {
    fn poll(&mut self) -> Answer {
        let future = self.future.get_or_insert_with(|| {
            let inbox = self.inbox.clone();
            Box::pin(async move { inbox.take().await })
        });
        self.woken = Arc::default();
        let waker = Waker::from(Arc::clone(&self.woken));
        let Poll::Ready(result) = future.as_mut().poll(&mut Context::from_waker(&waker)) else {
            return None;
        };
        self.future = None;
        Some(result)
    }
}

/// The code under check, with its callers.
struct Shell {
    broadcaster: Broadcaster<Echo, u8>,
    tasks: [Task; TASKS],
    messages: u8,
    kept: Vec<Take>,
}

impl Shell {
    fn new() -> Self {
        let broadcaster = Broadcaster::subscribe(Echo::default(), CAPACITY);
        let broadcaster = broadcaster.expect("it is the first subscriber");
        let tasks = [(); TASKS].map(|()| {
            let (inbox, signal) = broadcaster.inbox().with_signal();
            Task {
                inbox,
                signal,
                future: None,
                woken: Arc::default(),
            }
        });
        Self {
            broadcaster,
            tasks,
            messages: 0,
            kept: Vec::new(),
        }
    }

    fn apply(&mut self, action: Action, keeps_futures: bool) -> Answer {
        let inbox = self.broadcaster.inbox();
        match action {
            Action::Receive => {
                self.messages += 1;
                let published = self.broadcaster.broadcast(self.messages);
                published.expect("it has subscribed");
            }
            Action::Lose => {
                let subscriber = self.broadcaster.publisher().0.get();
                let (_, on_loss) = subscriber.expect("it has subscribed");
                on_loss(1);
            }
            Action::TryTake => return inbox.try_take().transpose(),
            Action::BlockingTake => return Some(inbox.blocking_take()),
            Action::Poll(task) => return self.tasks[task].poll(),
            Action::Drop(task) if keeps_futures => self.kept.extend(self.tasks[task].future.take()),
            Action::Drop(task) => self.tasks[task].future = None,
            Action::Signal(task) => self.tasks[task].signal.set(reason_of(task)),
            Action::Cancel => inbox.cancel(),
        }
        None
    }

    fn is_woken(&self, task: usize) -> bool {
        self.tasks[task].woken.0.load(Ordering::Relaxed)
    }

    /// Like [`Shell::apply`], but reports the events of the action.
    fn apply_told(&mut self, action: Action, keeps_futures: bool) -> Answer {
        let asleep = Vec::from_iter((0..TASKS).filter(|task| !self.is_woken(*task)));
        let before = self.broadcaster.inbox().counts();
        let answer = self.apply(action, keeps_futures);
        let after = self.broadcaster.inbox().counts();
        let actor = actor(action);
        match action {
            Action::Receive => {
                let mut kind = MarkKind::Message;
                if after.rejected > before.rejected {
                    story::outcome(&"but the cancelled queue rejects it");
                    kind = MarkKind::Lost;
                } else if after.dropped > before.dropped {
                    story::outcome(&"and the full queue drops its oldest message");
                }
                story::at_once(
                    kind,
                    &actor,
                    &QUEUE,
                    &format_args!("message {}", self.messages),
                );
            }
            Action::Lose => story::at_once(MarkKind::Lost, &actor, &QUEUE, &"a message"),
            Action::Cancel => story::at_once(MarkKind::Message, &actor, &QUEUE, &"cancel"),
            Action::Drop(_) | Action::Signal(_) => story::event(MarkKind::Local, &actor),
            Action::TryTake | Action::BlockingTake | Action::Poll(_) => {
                story::outcome(&format_args!("and gets {}", answer_text(&answer)));
                story::at_once(MarkKind::Answer, &QUEUE, &actor, &answer_text(&answer));
            }
        }
        for task in asleep.into_iter().filter(|task| self.is_woken(*task)) {
            story::outcome(&format_args!("which wakes task {task}"));
            story::at_once(
                MarkKind::Message,
                &QUEUE,
                &format_args!("task {task}"),
                &"wake up",
            );
        }
        answer
    }

    fn compare_queue(&self, reference: &Reference) -> Comparison {
        let inbox = self.broadcaster.inbox();
        let queue = Vec::from_iter(reference.queue.iter().map(|(message, _)| *message));
        compare!("the length of the queue", inbox.len(), queue.len());
        compare!(
            "the counts",
            inbox.counts(),
            reference.counts,
            narration::counts_text
        );
        inbox.inspect(|channel| {
            compare!(
                "the queue",
                Vec::from_iter(channel.pending().copied()),
                queue
            );
            compare!(
                "the flags locked and cancelled",
                [channel.is_locked(), channel.is_cancelled()],
                [false, reference.is_cancelled]
            );
            Ok(())
        })
    }

    /// Checks that no wake-up is lost.
    fn check_wake_ups(&self, reference: &Reference) -> Comparison {
        let waiting = (0..TASKS).filter(|task| reference.is_waiting[*task]);
        let (woken, asleep): (Vec<_>, Vec<_>) = waiting.partition(|task| self.is_woken(*task));
        for task in asleep {
            let cause = if reference.is_cancelled {
                "the queue is cancelled"
            } else if reference.reasons[task].is_some() {
                "its signal is set"
            } else if woken.len() < reference.queue.len() {
                "the queue holds a message that no woken task will take"
            } else {
                continue;
            };
            return Err(format!(
                "task {task} still waits, but must be woken because {cause}"
            ));
        }
        Ok(())
    }
}

impl Calls {
    /// Returns a new inbox after the calls so far.
    fn shell(&self) -> Shell {
        let mut shell = Shell::new();
        for action in &self.past {
            shell.apply(*action, self.keeps_futures);
        }
        shell
    }

    /// Compares the other methods that can make the call of `action`, on an inbox of their own.
    fn compare_alternatives(&self, action: Action) -> Comparison {
        if !matches!(
            action,
            Action::Receive | Action::TryTake | Action::BlockingTake
        ) {
            return Ok(());
        }
        let shell = self.shell();
        let inbox = shell.broadcaster.inbox();
        let mut reference = self.reference.clone();
        if action == Action::Receive {
            let next = shell.messages + 1;
            let mut displaced = Vec::from_iter(inbox.receive_batch(&mut vec![next, next + 1]).1);
            let mut expected = Vec::from_iter((0..2).filter_map(|_| reference.receive()));
            shell.check_wake_ups(&reference)?;
            displaced.extend(inbox.receive_displacing(next + 2).1);
            expected.extend(reference.receive());
            compare!("the displaced messages", displaced, expected);
        } else {
            let mut batch = Vec::new();
            // The two actions cover a limit below the capacity, and the capacity itself.
            let limit = if action == Action::TryTake { 1 } else { 2 };
            inbox.try_take_batch(&mut batch, limit);
            let expected = (0..limit).map_while(|_| reference.take(None)?.ok());
            compare!("the taken batch", batch, Vec::from_iter(expected));
            let expired = Err(Stop::Caller(Reason::Expired));
            compare!(
                "the result of a take whose time has run out",
                inbox.blocking_take_timeout(Duration::ZERO),
                reference.take(None).unwrap_or(expired)
            );
        }
        shell.compare_queue(&reference)
    }
}

impl Pair for Calls {
    type Strategies = bool;
    type Action = Action;

    const NAME: &str = "broadcast/inbox";
    const STATEMENT: &str = "An inbox returns the messages, losses and ends of a sequential drop-oldest queue. \
        A waiting task is woken by its signal, by the cancellation, and by a message that no woken task will take. \
        Only the cancellation wakes several tasks at once.";
    const WITNESS: (&str, &str) = (
        "dropped_beside_a_waiting_task",
        "A future was dropped while a message was pending and another task waited.",
    );
    const VARIANTS: &[SeededBug<bool>] = &[SeededBug {
        name: "future_kept",
        statement: "A task keeps a future that it no longer polls.",
        seed: |keeps_futures| *keeps_futures = true,
    }];
    const SETUPS: &[&str] = &["empty", "waiting", "lossy"];
    const KINDS: &[&str] = &[
        "receive", "lose", "take", "poll", "drop", "signal", "cancel",
    ];
    const STEPS: u8 = 5;
    const RESTRICTIONS: &[&str] =
        &["a single thread makes all calls, so async tasks wait but no thread blocks"];

    fn new(setup: &str, keeps_futures: bool) -> Self {
        let past = match setup {
            "waiting" => Vec::from_iter((0..TASKS).map(Action::Poll)),
            "lossy" => [Action::Lose, Action::Receive].repeat(2),
            _ => Vec::new(),
        };
        let mut reference = Reference::default();
        for action in &past {
            reference.apply(*action);
        }
        Self {
            past,
            reference,
            keeps_futures,
        }
    }

    fn actions(&self) -> Vec<Action> {
        let reference = &self.reference;
        let mut actions = vec![Action::Receive, Action::Lose, Action::TryTake];
        if reference.is_cancelled || !reference.queue.is_empty() {
            actions.push(Action::BlockingTake);
        }
        if !reference.is_cancelled {
            actions.push(Action::Cancel);
        }
        // Idle tasks hardly differ, so only the first of them acts.
        let idle = reference.is_waiting.iter().position(|waits| !waits);
        for task in (0..TASKS).filter(|task| reference.is_waiting[*task] || Some(*task) == idle) {
            actions.push(Action::Poll(task));
            if reference.is_waiting[task] {
                actions.push(Action::Drop(task));
            }
            if reference.reasons[task].is_none() {
                actions.push(Action::Signal(task));
            }
        }
        actions
    }

    fn kind(action: &Action) -> &'static str {
        match action {
            Action::Receive => "receive",
            Action::Lose => "lose",
            Action::TryTake | Action::BlockingTake => "take",
            Action::Poll(_) => "poll",
            Action::Drop(_) => "drop",
            Action::Signal(_) => "signal",
            Action::Cancel => "cancel",
        }
    }

    fn step(&mut self, action: Action) -> Comparison {
        let mut shell = self.shell();
        // With another queue than the reference's, `blocking_take` might never return.
        shell.compare_queue(&self.reference)?;
        // A failure of the action itself is easier to read, so it is reported first.
        let alternatives = self.compare_alternatives(action);
        self.past.push(action);
        let was_woken: [bool; TASKS] = array::from_fn(|task| shell.is_woken(task));
        let answer = if story::is_told() {
            shell.apply_told(action, self.keeps_futures)
        } else {
            shell.apply(action, self.keeps_futures)
        };
        compare!(
            "the result of the call",
            answer,
            self.reference.apply(action),
            answer_text
        );
        shell.compare_queue(&self.reference)?;
        let wake_ups = (0..TASKS).filter(|task| shell.is_woken(*task) && !was_woken[*task]);
        compare!(
            "whether the call wakes more tasks than it needs",
            wake_ups.count() > self.reference.max_wake_ups(action),
            false
        );
        shell.check_wake_ups(&self.reference)?;
        alternatives
    }

    fn is_witness(&self) -> bool {
        matches!(self.past.last(), Some(Action::Drop(_)))
            && !self.reference.queue.is_empty()
            && self.reference.is_waiting.contains(&true)
    }

    fn describe_setup(setup: &str) -> String {
        match setup {
            "waiting" => "queue starts empty, and three tasks wait for a message",
            "lossy" => "queue starts full, and one message was lost before each queued one",
            _ => "queue starts empty",
        }
        .to_owned()
    }

    fn describe(action: &Action) -> String {
        let text = match action {
            Action::Receive => "brings a message",
            Action::Lose => "reports a lost message",
            Action::TryTake => "calls try_take",
            Action::BlockingTake => "calls blocking_take",
            Action::Poll(_) => "polls",
            Action::Drop(_) => "stops waiting",
            Action::Signal(_) => "gets the signal to give up",
            Action::Cancel => "cancels the queue",
        };
        format!("{} {text}", actor(*action))
    }

    fn describe_step(&self, action: &Action) -> String {
        let text = Self::describe(action);
        match action {
            Action::Drop(_) if self.keeps_futures => text + " but keeps its future",
            Action::Drop(_) => text + " and drops its future",
            _ => text,
        }
    }

    fn views(&self) -> Vec<(String, String)> {
        let shell = self.shell();
        let mut views = vec![shell.broadcaster.inbox().inspect(narration::queue_view)];
        for (task, is_waiting) in self.reference.is_waiting.into_iter().enumerate() {
            let state = if is_waiting { "waiting" } else { "idle" };
            views.push((format!("task {task}"), state.to_owned()));
        }
        views
    }

    fn displayed(&self) -> Value {
        let reference = &self.reference;
        let queue = Vec::from_iter(reference.queue.iter().map(|(message, _)| message));
        let waiting = (0..TASKS).filter(|task| reference.is_waiting[*task]);
        let signalled = (0..TASKS).filter(|task| reference.reasons[*task].is_some());
        readable::flagged(readable::parts([
            ("queue", format!("{queue:?}").into()),
            ("lost since the last message", reference.lost.into()),
            ("waiting", waiting.collect()),
            ("signalled", signalled.collect()),
            ("cancelled", reference.is_cancelled.into()),
        ]))
    }
}
