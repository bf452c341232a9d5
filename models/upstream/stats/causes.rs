//! Explains violations of the statistics' properties. The state records only a flag, so the values are recomputed from
//! the counterexample.

use concord_checker::cluster::{
    Action, ActionOf, Effect, Event, Protocol as _, Publications, letter, token,
};
use concord_merkle_models::{changed_writer, fall_text, fallen_entries};
use concord_model_harness::predicates::{at_some_node, call_with, image, last_step, node_name};
use concord_model_harness::rounds::Rounds;
use concord_stats::replay::State;
use concord_stats::space::Small;
use concord_stats::{Op, Returns};

use super::display::counter_text;
use super::oracle;
use super::properties::{Cluster, GlobalState, stale_entry};
use super::protocol::{Stats, counter_of};

type Actions = [Action<Stats>];

/// A like or unlike call that returned a count.
struct Reply<'a> {
    token: u32,
    /// The call and its node, as text.
    call: String,
    node: usize,
    op: &'a Op<u8>,
    count: u64,
}

/// Returns the replies with a count from the last step of a path. Replays that step, because states keep no replies.
fn last_replies<'a>(
    cluster: &'a Cluster,
    states: &[GlobalState],
    actions: &Actions,
) -> Option<Vec<Reply<'a>>> {
    let (before, _) = last_step(states);
    let (protocol, programs) = (&cluster.protocol, &cluster.bounds.clients);
    let (node, event) = match actions.last()?.clone() {
        ActionOf::Call { client, call } => {
            let client = usize::from(client);
            let token = token(client, before.clients()[client].made.into());
            (programs[client].node, Event::Call { token, call })
        }
        ActionOf::Tick { node, tick } => (node.into(), Event::Tick(tick)),
        ActionOf::Publish { node, ticket } => (node.into(), Event::Published { ticket, ok: true }),
        ActionOf::FailPublish { node, ticket } => {
            (node.into(), Event::Published { ticket, ok: false })
        }
        _ => return None,
    };
    let (mut machine, mut effects) = (before.machine(node)?.clone(), Vec::new());
    protocol.step(&mut machine, event, &mut effects);
    let mut rounds = Rounds::of("the publication");
    while cluster.bounds.publications == Publications::AtOnce
        && let Some((ticket, _)) = machine.publication()
    {
        rounds.count();
        let published = Event::Published { ticket, ok: true };
        protocol.step(&mut machine, published, &mut effects);
    }
    let replies = effects.into_iter().filter_map(|effect| {
        let Effect::Reply {
            token,
            reply: Ok(Returns::Count(count)),
        } = effect
        else {
            return None;
        };
        let call = call_with(cluster, token);
        let text = format!("{} at {}", protocol.call_text(call), node_name(node));
        Some(Reply {
            token,
            call: text,
            node,
            op: call.op(),
            count,
        })
    });
    Some(replies.collect())
}

pub(super) fn wrong_count(cluster: &Cluster, states: &[GlobalState], actions: &Actions) -> String {
    let (_, after) = last_step(states);
    let mut replies = last_replies(cluster, states, actions).into_iter().flatten();
    let cause = replies.find_map(|reply| {
        let (stat, id) = oracle::counter(&[], reply.op)?;
        let sum = oracle::sum(&image(cluster, after, reply.node).store, stat, *id);
        let Reply { call, count, .. } = reply;
        (count != sum).then(|| {
            format!("{call}, and should get the sum of all entries, {sum}, but gets {count}")
        })
    });
    cause.unwrap_or_default()
}

pub(super) fn sum_not_raised(
    cluster: &Cluster,
    states: &[GlobalState],
    actions: &Actions,
) -> String {
    let (before, after) = last_step(states);
    let mut replies = last_replies(cluster, states, actions).into_iter().flatten();
    let cause = replies.find_map(|Reply { token, call, node, op, .. }| {
        let (stat, id) = oracle::counter(&[], op).filter(|_| matches!(op, Op::Like { .. }))?;
        let sum = |machine: &State<Small>| machine.aggregate(stat, id, false).unwrap_or(0);
        let (was, now) = (sum(before.machine(node)?), sum(after.machine(node)?));
        let raised = before.ghost().raised(token).wrapping_add(now.wrapping_sub(was)).cast_signed();
        (raised != 1).then(|| format!(
            "{call}, which should raise the {} by 1, but changes them by {raised}, to {now}", counter_text((stat, *id))
        ))
    });
    cause.unwrap_or_default()
}

pub(super) fn second_writer(_: &Cluster, states: &[GlobalState], _: &Actions) -> String {
    let (before, after) = last_step(states);
    let writers = changed_writer(&before.ghost().writers, &after.ghost().writers);
    let cause = writers.map(|(key, first, second)| {
        let [first, second] = [*first, *second].map(letter);
        format!("the entry {key:?} should have one writer, but {first} and {second} both write it")
    });
    cause.unwrap_or_default()
}

pub(super) fn entry_fell(cluster: &Cluster, states: &[GlobalState], _: &Actions) -> String {
    let (before, after) = last_step(states);
    let cause = at_some_node(cluster, before, |node, disk| {
        let mut fallen = fallen_entries(&disk.store, &image(cluster, after, node).store);
        let (key, was, now) = fallen.find(|(key, ..)| !after.ghost().took_back(key))?;
        let fall = fall_text(was, now);
        Some(format!(
            "the entry {key:?} {fall}, but should never fall, because no user took a like back"
        ))
    });
    cause.unwrap_or_default()
}

pub(super) fn not_healed(_: &Cluster, states: &[GlobalState], _: &Actions) -> String {
    let (before, after) = last_step(states);
    let cause = after.machines().find_map(|(node, machine)| {
        let mut keys = machine.disk().store.entries.keys().filter(|key| {
            let (stat, id) = counter_of(key);
            key.node == *machine.node() && before.ghost().failed.contains(&(node as u8, stat, id))
        });
        keys.find_map(|key| stale_entry(node, machine.disk(), key))
    });
    format!(
        "after a failed store write and a successful one, {}",
        cause.unwrap_or_default()
    )
}
