//! Runs a protocol under concord's simulator, with default walks and one scenario for all protocols.

use std::time::Duration;

use concord::Check;
use concord::Walks;
use concord::node::{Context, Model, Node, Nodes, Operation, Scenario};

use super::controls::MAX_STEPS;
use super::protocol::{Bug, NODES, Protocol, Reply, Step, Timer, is_safe};

const CALLS_PER_NODE: usize = 20;
const PROPERTY: &str = "safe";

/// Returns the number of steps of all walks up to the first violation, including the fair steps at their ends.
pub(crate) fn steps_to_find<P: Protocol>(bug: Bug, seed: u64) -> Option<u64> {
    // Walks are limited by their number, which must grow if they are shorter than usual.
    let mut count = MAX_STEPS / 240;
    loop {
        let checked = check::<P>(Some(bug)).simulate(Walks::mixed(seed, count));
        let sampled = checked.sampled().unwrap_or_else(|| panic!("{checked}"));
        if let Some(finding) = sampled.findings.first() {
            assert_eq!(
                finding.property, PROPERTY,
                "{bug:?}, seed {seed}: {checked}"
            );
            return Some(finding.steps_to_find).filter(|steps| *steps <= MAX_STEPS);
        }
        if sampled.steps >= MAX_STEPS {
            return None;
        }
        count *= 2;
    }
}

pub(crate) fn check<P: Protocol>(bug: Option<Bug>) -> Check<Model> {
    let calls = |node| (1..=CALLS_PER_NODE).map(move |call| node * CALLS_PER_NODE + call);
    let scenario = Scenario::without_faults()
        .clients((0..NODES).map(calls))
        .crashes(2)
        .losses(2)
        .duplicates(1)
        .partitions(1)
        .converges(false)
        .audit(bug.is_none());
    let nodes = Nodes::<Host<P>>::replayed(scenario).config(bug);
    let nodes = if P::HAS_VERSIONS {
        nodes.history_invariant(PROPERTY, |calls, _| has_monotonic_versions(calls))
    } else {
        nodes.invariant(PROPERTY, is_safe::<P>)
    };
    nodes.check().named(P::NAME).threads(1)
}

fn has_monotonic_versions<P: Protocol>(calls: &[Operation<Host<P>>]) -> bool {
    let versions = || (calls.iter()).filter_map(|call| Some((call, call.reply??)));
    versions()
        .all(|(first, old)| versions().all(|(second, new)| old <= new || !first.precedes(second)))
}

/// A protocol's node as a [`Node`].
#[derive(Default)]
struct Host<P> {
    state: P,
    open_call: Option<u32>,
    /// Whether each timer runs.
    is_set: [bool; Timer::ALL.len()],
}

impl<P: Protocol> Host<P> {
    fn handle(&mut self, context: &mut Context<Self>, handler: impl FnOnce(&mut P, &mut Step<P>)) {
        let now = if P::READS_CLOCK {
            context.now()
        } else {
            Duration::ZERO
        };
        let mut step = Step::new(context.node(), 1e3 * now.as_secs_f64(), *context.config());
        handler(&mut self.state, &mut step);
        for (timer, is_set) in Timer::ALL.into_iter().zip(&mut self.is_set) {
            let was_set = std::mem::replace(is_set, self.state.is_set(timer));
            if !*is_set {
                context.cancel_timer(timer);
            } else if !was_set || step.resets(timer) {
                let millis =
                    P::READS_CLOCK.then(|| timer.millis(context.choose(100) as f64 / 100.0));
                context.set_timer(
                    timer,
                    millis.map(|millis| Duration::from_millis(millis as u64)),
                );
            }
        }
        if let Some(reply) = step.reply
            && let Some(id) = self.open_call.take()
        {
            context.reply(id, reply);
        }
        for (to, message) in step.sends {
            context.send(to, message);
        }
    }
}

impl<P: Protocol> Node for Host<P> {
    type Call = u32;
    type Reply = Reply;
    type Message = P::Message;
    type Timer = Timer;
    type View = P::View;

    fn start(context: &mut Context<Self>) -> Self {
        let mut host = Host::default();
        host.handle(context, |_, _| {});
        host
    }

    fn restart(self, context: &mut Context<Self>) -> Self {
        let mut host = Host {
            state: self.state,
            ..Host::default()
        };
        host.handle(context, P::restart);
        host
    }

    fn call(&mut self, id: u32, value: u32, context: &mut Context<Self>) {
        self.open_call = Some(id);
        self.handle(context, |state, step| state.call(value, step));
    }

    fn receive(&mut self, from: usize, message: P::Message, context: &mut Context<Self>) {
        self.handle(context, |state, step| state.receive(from, message, step));
    }

    fn timer(&mut self, timer: Timer, context: &mut Context<Self>) {
        self.is_set[timer as usize] = false;
        self.handle(context, |state, step| state.fire(timer, step));
    }

    fn view(&self) -> P::View {
        self.state.view()
    }
}
