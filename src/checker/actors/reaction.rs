//! The effect of an action on the actor that takes it, as `ActorModel::next_state` defines it.

use std::borrow::Cow;
use std::hash::Hash;
use std::sync::Arc;

use stateright::actor::{
    Actor, ActorModelAction, ActorModelState, Command, Envelope, Id, Out, RandomChoices, Timers,
    is_no_op, is_no_op_with_timer,
};

use super::Action;

/// An actor's timers, crash flag, pending random choices and storage.
#[derive(Clone, Debug, PartialEq, Hash)]
pub(super) struct Runtime<T: Hash + Eq, R, D> {
    pub(super) timers: Timers<T>,
    pub(super) is_crashed: bool,
    pub(super) choices: RandomChoices<R>,
    pub(super) storage: Option<D>,
}

pub(super) type RuntimeOf<A> =
    Runtime<<A as Actor>::Timer, <A as Actor>::Random, <A as Actor>::Storage>;

pub(super) fn runtime_of<A: Actor, H>(state: &ActorModelState<A, H>, actor: usize) -> RuntimeOf<A> {
    Runtime {
        timers: state.timers_set[actor].clone(),
        is_crashed: state.crashed[actor],
        choices: state.random_choices[actor].clone(),
        storage: state.actor_storages[actor].clone(),
    }
}

/// The result of an actor's handler: the actor's new state and runtime data, and the messages that it sent, in order.
pub(super) struct Reaction<A: Actor> {
    pub(super) state: Arc<A::State>,
    pub(super) runtime: RuntimeOf<A>,
    pub(super) sent: Vec<Envelope<A::Msg>>,
}

/// Returns the actor that takes an action, or to which a dropped message was addressed.
pub(super) fn subject<M, T, R>(action: &ActorModelAction<M, T, R>) -> Id {
    match action {
        ActorModelAction::Deliver { dst: id, .. }
        | ActorModelAction::Drop(Envelope { dst: id, .. })
        | ActorModelAction::Timeout(id, _)
        | ActorModelAction::Crash(id)
        | ActorModelAction::Recover(id)
        | ActorModelAction::SelectRandom { actor: id, .. } => *id,
    }
}

/// Runs the handler of an action. Returns `None` if the action is disabled.
pub(super) fn react<A: Actor>(
    actor: &A,
    state: &Arc<A::State>,
    mut runtime: RuntimeOf<A>,
    action: &Action<A>,
    is_ordered: bool,
) -> Option<Reaction<A>> {
    let (id, mut next, mut out) = (subject(action), Cow::Borrowed(&**state), Out::new());
    match action {
        ActorModelAction::Drop(_) => {}
        ActorModelAction::Deliver { .. } if runtime.is_crashed => return None,
        ActorModelAction::Deliver { src, msg, .. } => {
            actor.on_msg(id, &mut next, *src, msg.clone(), &mut out);
            if is_no_op(&next, &out) && !is_ordered {
                return None;
            }
        }
        ActorModelAction::Timeout(_, timer) => {
            actor.on_timeout(id, &mut next, timer, &mut out);
            if is_no_op_with_timer(&next, &out, timer) {
                return None;
            }
            runtime.timers.cancel(timer);
        }
        ActorModelAction::Crash(_) => {
            (runtime.timers, runtime.choices) = Default::default();
            runtime.is_crashed = true;
        }
        ActorModelAction::Recover(_) => {
            next = Cow::Owned(actor.on_start(id, &runtime.storage, &mut out));
            runtime.is_crashed = false;
        }
        ActorModelAction::SelectRandom { key, random, .. } => {
            actor.on_random(id, &mut next, random, &mut out);
            runtime.choices.remove(key);
        }
    }
    let mut sent = Vec::new();
    for command in out {
        match command {
            Command::Send(dst, msg) => sent.push(Envelope { src: id, dst, msg }),
            Command::SetTimer(timer, _) => _ = runtime.timers.set(timer),
            Command::CancelTimer(timer) => _ = runtime.timers.cancel(&timer),
            Command::ChooseRandom(key, among) if among.is_empty() => {
                _ = runtime.choices.remove(&key)
            }
            Command::ChooseRandom(key, among) => runtime.choices.insert(key, among),
            Command::Save(storage) => runtime.storage = Some(storage),
        }
    }
    let state = match next {
        Cow::Borrowed(_) => Arc::clone(state),
        Cow::Owned(next) => Arc::new(next),
    };
    Some(Reaction {
        state,
        runtime,
        sent,
    })
}

/// Returns the timeouts and random choices of an actor, each in the order of `ActorModel::actions`.
pub(super) fn spontaneous_actions<A: Actor<Timer: Ord, Msg: Ord>>(
    actor: Id,
    runtime: &RuntimeOf<A>,
) -> Vec<Action<A>> {
    let timeout = |timer: &A::Timer| ActorModelAction::Timeout(actor, timer.clone());
    let mut actions = Vec::from_iter(runtime.timers.iter().map(timeout));
    for (key, among) in runtime.choices.map.iter() {
        actions.extend(among.iter().map(|random| ActorModelAction::SelectRandom {
            actor,
            key: key.clone(),
            random: random.clone(),
        }));
    }
    actions.sort();
    actions
}
