//! A live node of a simulation, which is never copied or rebuilt.

use std::num::NonZeroU32;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use concord_search::invalid::abort_check;
use concord_search::panics::catch_panic;
use concord_search::simulator::Work;

use super::Machine;
use crate::context::TimerValues;
use crate::executor::{Evaluation, Runtime, conclude, handle, observe};
use crate::json::round_trip::SavedValues;
use crate::json::{Json, stable_hash};
use crate::step::{Answer, Event, Input, Status};
use crate::{Context, Node};

/// The circumstances of a simulated step.
#[derive(Clone, Copy, Default, Hash)]
pub(crate) struct Moment {
    /// The time on the node's own clock.
    pub time: Duration,
    /// The seed of the step's random choices.
    pub seed: u32,
    /// The value of [`Input::fresh_ids`].
    pub fresh_ids: u32,
    /// The seed of the order of fresh ids, which is the same throughout a walk. Without one, they have the search's order.
    pub id_seed: Option<u32>,
    /// The parameters of the node's machine. Without one, the further fields are empty.
    pub machine: Option<Machine>,
    /// The node's date, unless it equals `time`.
    pub date: Option<Duration>,
    /// The number of the point at which the step crashes, if it has that many.
    pub crash_point: Option<NonZeroU32>,
    /// Whether a restart follows a power loss.
    pub has_lost_power: bool,
    /// Whether a reset is due to silence.
    pub has_timed_out: bool,
}

impl Moment {
    /// Returns the step's random choice with this index, which is below `options`.
    #[must_use]
    pub(crate) fn choice(self, index: usize, options: u8) -> u8 {
        (stable_hash(&[u64::from(self.seed), index as u64]) % u64::from(options)) as u8
    }
}

/// The optional parts of an answer that the simulation needs.
#[derive(Clone, Copy, Default, Hash)]
pub(crate) struct Wanted {
    pub view: bool,
    pub ops: bool,
    /// The snapshot and the durable value.
    pub state: bool,
}

/// A running node. Its methods abort the check if it cannot be checked.
pub(crate) trait Instance {
    /// Handles an event, or only describes the node if there is none. A restart uses the node's last durable value.
    ///
    /// An event always has a moment. A description has one only if the view reads the clock.
    fn step(&mut self, event: Option<Event>, moment: Option<Moment>, wanted: Wanted) -> Rc<Answer>;
}

/// The place in which live nodes and their predicates run.
pub(crate) trait LiveRuntime: Send + Sync {
    /// Returns a node whose first event is a start. It replaces this thread's earlier one with that index.
    fn instance(self: Arc<Self>, node: u8, nodes: u8) -> Box<dyn Instance>;

    /// Returns such a node for an attempt of the shrinker. It may reuse the answers of earlier attempts on this thread.
    fn cached_instance(self: Arc<Self>, node: u8, nodes: u8) -> Box<dyn Instance> {
        self.instance(node, nodes)
    }

    /// Returns an explanation, which may be empty, if a predicate does not hold.
    fn violation(&self, evaluation: &Evaluation) -> Option<String>;

    /// Returns the default extent of a check of such nodes.
    fn work(&self) -> Work {
        Work::IN_PROCESS
    }

    /// Returns whether each step repeats all earlier inputs of its node.
    fn replays(&self) -> bool {
        false
    }

    /// Returns whether the nodes order their fresh ids by [`Moment::id_seed`].
    fn takes_id_seed(&self) -> bool {
        true
    }
}

/// A live node in this process.
pub(crate) struct Local<N: Node> {
    node: Option<N>,
    /// The node's timers, durable value, opened connections and number of fresh ids.
    status: Status,
    place: [u8; 2],
    runtime: Arc<dyn Runtime>,
    timers: TimerValues<N>,
    saved: SavedValues,
    /// Returns the readable form of a node, if the type has one.
    show: Option<fn(&N) -> Json>,
}

impl<N: Node> Local<N> {
    pub(crate) fn new(
        place: [u8; 2],
        runtime: Arc<dyn Runtime>,
        show: Option<fn(&N) -> Json>,
    ) -> Self {
        Local {
            node: None,
            status: Status::default(),
            place,
            runtime,
            timers: TimerValues::<N>::default(),
            saved: SavedValues::default(),
            show,
        }
    }
}

impl<N: Node> Instance for Local<N> {
    fn step(
        &mut self,
        mut event: Option<Event>,
        moment: Option<Moment>,
        wanted: Wanted,
    ) -> Rc<Answer> {
        let runtime = Arc::clone(&self.runtime);
        let mut context = Context::new(
            self.place,
            Some(&self.status),
            runtime,
            Arc::clone(&self.timers),
            self.saved.clone(),
        );
        context.moment = moment;
        if let Some(Event::Restart { durable }) = &mut event {
            durable.clone_from(&self.status.durable);
            self.node.take_if(|_| durable.is_some());
        }
        let result = catch_panic(|| {
            if let Some(event) = event {
                let input = Input {
                    fresh_ids: moment.map_or(0, |moment| moment.fresh_ids),
                    ..event.into()
                };
                context.begin(&input, false);
                let node = self.node.take();
                self.node = Some(handle(node, &input.event, &mut context));
            }
            if let Some(node) = self.node.as_ref().filter(|_| context.answer.is_done()) {
                observe(node, wanted, &mut context);
                context.answer.status.state =
                    self.show.filter(|_| wanted.state).map(|show| show(node));
            }
        });
        let answer = conclude(context.answer, context.error, result.err(), false);
        let answer = answer.unwrap_or_else(|error| abort_check(error));
        self.status.timers.clone_from(&answer.status.timers);
        self.status.durable.clone_from(&answer.status.durable);
        self.status.opened.clone_from(&answer.status.opened);
        self.status.fresh_ids = answer.status.fresh_ids;
        Rc::new(answer)
    }
}
