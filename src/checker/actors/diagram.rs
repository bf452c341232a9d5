//! Sequence diagrams of actor systems.

use concord_search::model::declared::Diagram;
use concord_search::model::{Lane, Mark, MarkKind};
use concord_search::readable;
use stateright::actor::{ActorModel, ActorModelAction, ActorModelState, Envelope, Id, Network};

use super::catalog::envelopes;
use super::reaction::{react, runtime_of, subject};
use super::{Action, SearchableActor, SearchableHistory};

fn lane(id: Id) -> String {
    usize::from(id).to_string()
}

/// Returns the sequence diagram of an actor system's path, which has one more state than actions.
pub(super) fn diagram<A: SearchableActor, C, H: SearchableHistory>(
    model: &ActorModel<A, C, H>,
    states: &[ActorModelState<A, H>],
    actions: &[Action<A>],
) -> Diagram {
    let is_ordered = matches!(model.init_network, Network::Ordered(_));
    let duplicates = matches!(model.init_network, Network::UnorderedDuplicating(..));
    // The messages that are yet to arrive, oldest first, each with the number of steps that preceded its departure.
    let mut in_flight = Vec::from_iter(envelopes(&states[0].network).into_iter().map(|it| (it, 0)));
    let mut marks = Vec::<Vec<Mark>>::new();
    for (step, (action, before)) in actions.iter().zip(states).enumerate() {
        let (id, actor) = (subject(action), usize::from(subject(action)));
        let mut own = vec![match (action, envelope_of::<A>(action)) {
            (_, Some(envelope)) => {
                let is_lost = matches!(action, ActorModelAction::Drop(_));
                let kind = if is_lost {
                    MarkKind::Lost
                } else {
                    MarkKind::Message
                };
                let mut mark = Mark::new(kind, lane(id)).from(lane(envelope.src));
                let is_equal = |earlier| envelope_of::<A>(earlier).as_ref() == Some(&envelope);
                if let Some(oldest) = in_flight.iter().position(|(it, _)| *it == envelope) {
                    mark = mark.sent(in_flight.remove(oldest).1);
                } else if let Some(previous) = actions[..step].iter().rposition(is_equal) {
                    // Every copy that was sent has arrived, so the network has duplicated the last one.
                    let original = &mut marks[previous][0];
                    original.kind = MarkKind::Repeated;
                    mark.sent = original.sent;
                }
                // A duplicating network is a set, which loses all copies at once.
                if duplicates && is_lost {
                    in_flight.retain(|(it, _)| *it != envelope);
                }
                mark.saying(readable::compact(&readable::of(&envelope.msg)))
            }
            (ActorModelAction::Crash(_), _) => Mark::new(MarkKind::Crash, lane(id)),
            (ActorModelAction::Recover(_), _) => Mark::new(MarkKind::Start, lane(id)),
            _ => Mark::new(MarkKind::Local, lane(id)),
        }];
        if let Some(state) = before.actor_states.get(actor) {
            let runtime = runtime_of(before, actor);
            let reaction = react(&model.actors[actor], state, runtime, action, is_ordered);
            let sent = reaction.into_iter().flat_map(|reaction| reaction.sent);
            in_flight.extend(sent.map(|envelope| (envelope, step + 1)));
            if states[step + 1].actor_storages[actor] != before.actor_storages[actor] {
                own.push(Mark::new(MarkKind::Write, lane(id)));
            }
        }
        marks.push(own);
    }
    let lanes = (0..model.actors.len()).map(|actor| Lane {
        name: lane(actor.into()),
        runs: true,
    });
    (lanes.collect(), marks)
}

/// Returns the envelope that an action delivers or drops.
fn envelope_of<A: SearchableActor>(action: &Action<A>) -> Option<Envelope<A::Msg>> {
    match action.clone() {
        ActorModelAction::Deliver { src, dst, msg } => Some(Envelope { src, dst, msg }),
        ActorModelAction::Drop(envelope) => Some(envelope),
        _ => None,
    }
}
