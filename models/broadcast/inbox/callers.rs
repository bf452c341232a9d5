//! A real broadcaster with its callers: a transport, a thread and some tasks.

use std::mem;
use std::num::NonZeroU64;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use concord_broadcast::shell::Signal;
use concord_broadcast::{Broadcaster, Dequeued, Inbox, Stop};
use concord_model_harness::story;
use concord_search::model::MarkKind;

use super::action::{Action, Answer, EARLIER, reason_of};
use super::setups::Setup;
use super::transport::Echo;
use crate::QUEUE;

/// A waker that records whether it was woken.
struct Flag {
    is_woken: AtomicBool,
    panics: bool,
}

/// The payload of a waker's panic.
struct Broken;

impl Wake for Flag {
    fn wake(self: Arc<Self>) {
        self.is_woken.store(true, Ordering::Relaxed);
        if self.panics {
            // Unlike `panic!`, this prints nothing.
            resume_unwind(Box::new(Broken));
        }
    }
}

type Take = Pin<Box<dyn Future<Output = Result<Dequeued<u32>, Stop>>>>;

pub(super) struct Task {
    pub(super) inbox: Inbox<u32>,
    pub(super) signal: Option<Signal<u32>>,
    future: Option<Take>,
    /// The waker of the latest poll.
    waker: Option<(Arc<Flag>, Waker)>,
}

impl Task {
    fn poll(&mut self, panics: bool) -> Answer {
        let future = self.future.get_or_insert_with(|| {
            let inbox = self.inbox.clone();
            Box::pin(async move { inbox.take().await })
        });
        let (flag, waker) = self.waker.get_or_insert_with(|| {
            let is_woken = AtomicBool::new(false);
            let flag = Arc::new(Flag { is_woken, panics });
            (Arc::clone(&flag), flag.into())
        });
        flag.is_woken.store(false, Ordering::Relaxed);
        let Poll::Ready(result) = future.as_mut().poll(&mut Context::from_waker(waker)) else {
            return Answer::Nothing;
        };
        self.future = None;
        Answer::Taken(result)
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        // A future is left only in a counterexample. Its destructor could panic and hide the first failure.
        mem::forget(self.future.take());
    }
}

pub(super) struct Callers {
    pub(super) setup: &'static Setup,
    pub(super) broadcaster: Broadcaster<Echo, u32>,
    /// The thread's clone of the inbox.
    pub(super) inbox: Inbox<u32>,
    pub(super) tasks: Vec<Task>,
    /// The vector of every batch of incoming messages.
    pub(super) batch: Vec<u32>,
    messages: u32,
    keeps_futures: bool,
}

impl Callers {
    pub(super) fn new(setup: &'static Setup, keeps_futures: bool) -> Self {
        let capacity = NonZeroU64::new(setup.capacity).expect("no setup has the capacity 0");
        let broadcaster = Broadcaster::subscribe(Echo::default(), capacity);
        let broadcaster = broadcaster.expect("it is the first subscriber");
        let plain = broadcaster.inbox();
        let shared = setup.shares_signal.then(|| plain.with_signal());
        let mut tasks: Vec<Task> = Vec::new();
        for task in 0..setup.tasks {
            let signalled = setup.signal_of(task).map(|_| {
                // A new signal must replace the one of the previous task.
                let previous = tasks.last().map_or(plain, |task| &task.inbox);
                shared.clone().unwrap_or_else(|| previous.with_signal())
            });
            let (inbox, signal) = signalled.unzip();
            tasks.push(Task {
                inbox: inbox.unwrap_or_else(|| plain.clone()),
                signal,
                future: None,
                waker: None,
            });
        }
        Self {
            setup,
            inbox: shared.map_or_else(|| plain.clone(), |(inbox, _)| inbox),
            broadcaster,
            tasks,
            batch: Vec::new(),
            messages: 0,
            keeps_futures,
        }
    }

    pub(super) fn is_woken(&self, task: usize) -> bool {
        let waker = self.tasks[task].waker.as_ref();
        waker.is_some_and(|(flag, _)| flag.is_woken.load(Ordering::Relaxed))
    }

    /// Makes a call, and catches the panic of a waker.
    pub(super) fn apply(&mut self, action: Action) -> Answer {
        let broken = self.setup.broken;
        let panics = |callers: &Self| broken.iter().filter(|it| callers.is_woken(**it)).count();
        let before = panics(self);
        match catch_unwind(AssertUnwindSafe(|| self.call(action))) {
            Ok(_) if panics(self) > before => Answer::SwallowedPanic,
            Ok(answer) => answer,
            Err(panic) if panic.is::<Broken>() => Answer::Panic,
            Err(panic) => resume_unwind(panic),
        }
    }

    fn call(&mut self, action: Action) -> Answer {
        let inbox = &self.inbox;
        let mut message = || {
            self.messages += 1;
            self.messages
        };
        match action {
            Action::Receive => {
                let published = self.broadcaster.broadcast(message());
                published.expect("it has subscribed");
            }
            Action::ReceiveDirectly => {
                return Answer::Received(Some(inbox.receive(message())), Vec::new());
            }
            Action::ReceiveDisplacing => {
                let (receipt, displaced) = inbox.receive_displacing(message());
                return Answer::Received(Some(receipt), Vec::from_iter(displaced));
            }
            Action::ReceiveBatch(count) => {
                self.batch.extend((0..count).map(|_| message()));
                let (receipt, displaced) = inbox.receive_batch(&mut self.batch);
                return Answer::Received((count > 0).then_some(receipt), displaced.collect());
            }
            Action::Lose => self.broadcaster.publisher().lose(1),
            Action::LoseMany(count) => self.broadcaster.publisher().lose(count),
            Action::TryTake => {
                let result = inbox.try_take().transpose();
                return result.map_or(Answer::Nothing, Answer::Taken);
            }
            Action::BlockingTake => return Answer::Taken(inbox.blocking_take()),
            Action::TimedTake => return Answer::Taken(inbox.blocking_take_timeout(Duration::ZERO)),
            Action::TakeBatch(limit) => {
                let mut batch = vec![EARLIER];
                return Answer::Batch(inbox.try_take_batch(&mut batch, limit), batch);
            }
            Action::Poll(task) => {
                // Every other task brings a new waker to each poll, as a future that moves between tasks does.
                self.tasks[task].waker.take_if(|_| task % 2 == 1);
                return self.tasks[task].poll(self.setup.broken.contains(&task));
            }
            Action::Drop(task) if self.keeps_futures => mem::forget(self.tasks[task].future.take()),
            Action::Drop(task) => drop(self.tasks[task].future.take()),
            Action::Signal(task) => {
                let signal = self.tasks[task].signal.as_ref();
                signal.expect("the task has one").set(reason_of(task));
            }
            Action::Cancel => inbox.cancel(),
            Action::Inspect => {}
        }
        Answer::Nothing
    }

    /// Like [`Callers::apply`], but reports the events of the action.
    pub(super) fn apply_told(&mut self, action: Action) -> Answer {
        let asleep = Vec::from_iter((0..self.tasks.len()).filter(|task| !self.is_woken(*task)));
        let before = self.inbox.counts();
        let answer = self.apply(action);
        let after = self.inbox.counts();
        let actor = action.actor();
        let newest = format!("message {}", self.messages);
        match action.kind() {
            "receive" if after.rejected > before.rejected => {
                story::outcome(&"but the cancelled queue rejects it");
                story::at_once(MarkKind::Lost, &actor, &QUEUE, &newest);
            }
            "receive" => {
                if after.dropped > before.dropped {
                    story::outcome(&"and the full queue drops its oldest message");
                }
                story::at_once(MarkKind::Message, &actor, &QUEUE, &newest);
            }
            "lose" => story::at_once(MarkKind::Lost, &actor, &QUEUE, &"a message"),
            "cancel" => story::at_once(MarkKind::Message, &actor, &QUEUE, &"cancel"),
            "take" | "poll" => {
                story::outcome(&format_args!("and gets {answer}"));
                story::at_once(MarkKind::Answer, &QUEUE, &actor, &answer);
            }
            _ => story::event(MarkKind::Local, &actor),
        }
        let woken = Vec::from_iter(asleep.into_iter().filter(|task| self.is_woken(*task)));
        if woken.len() > 4 {
            story::outcome(&format_args!("which wakes {} tasks", woken.len()));
            return answer;
        }
        for task in woken.into_iter().map(|task| format!("task {task}")) {
            story::outcome(&format_args!("which wakes {task}"));
            story::at_once(MarkKind::Message, &QUEUE, &task, &"wake up");
        }
        answer
    }
}
