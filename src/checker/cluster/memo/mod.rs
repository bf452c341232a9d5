//! Memoizes a cluster: a node's step is computed once for all states that agree on the node and on the other parts that
//! the step read.
//!
//! Results come from the ordinary transition functions, run on a state that records its reads. This module does not
//! duplicate the cluster's semantics.

mod parts;

use std::borrow::Cow;
use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;

use concord_search::memo::{
    Decoder, Entry, Interner, Learner, Machine, Missing, Move, NewValue, Question, RowLookup,
    Sample, View as Seen,
};
use concord_search::model::{Condition, Wanted};
use concord_search::reads::cluster::{View, add_view, note, reads_of};
use concord_search::reads::{Reads, evaluate};
use foldhash::fast::FixedState;

use super::Cluster;
use super::actions::{Action, ActionOf};
use super::bounds::Links;
use super::change::{Change, CountsChange, NetworkChange};
use super::extension::ProtocolExtension as _;
use super::interruption::Interruption;
use super::network::{Packet, Timer};
use super::protocol::{Cause, Protocol};
use super::schedule::{Next, Ready, Role};
use super::state::Host;
use super::transition::{Observation, Step, first_pair};
use parts::{LoadedState, Parts};

/// Computes the missing entries of a cluster's memoization tables.
pub(super) struct Memoized<'a, P: Protocol> {
    cluster: &'a Cluster<P>,
    wanted: Wanted<'a, Cluster<P>>,
    /// The bit mask of the property predicates to evaluate.
    open: u64,
    /// For each property predicate, the bit mask of the state parts that it has read so far.
    footprints: Vec<u64>,
    parts: Parts<P>,
    loaded: LoadedState<P>,
    asks: HashMap<Question, Rc<ComputationOf<P>>>,
    questions: HashMap<Rc<ComputationOf<P>>, Question, FixedState>,
    /// The ids of the memoized transitions (moves) and of their events, keyed by action, node state, number of calls
    /// made, owning timer, position in the script and role. A move depends on nothing else, unless it answers a query.
    moves: HashMap<MoveKey<P>, (u32, u32), FixedState>,
    /// The values of [`View::NEXT_STEP`].
    next_steps: Interner<Next>,
    /// The values of [`View::takes`] under a bound on preemptions.
    ready_steps: Interner<Ready>,
    events: Vec<Option<Rc<Event<P>>>>,
    survey: Question,
}

/// The function of the state that a memoization table (a [`Question`]) caches.
#[derive(PartialEq, Eq, Hash)]
enum Computation<A, Q, M> {
    /// Lists a node's enabled local actions and faults.
    Node(u8),
    /// Lists the actions that end a node's outstanding query. The flag says whether the query may time out.
    Query(u8, Q, bool),
    /// Computes the transition in which a node receives a query's answer.
    Act(A),
    /// Lists the enabled client calls.
    Calls,
    /// Lists the deliveries and faults of the messages to a node.
    Arrivals(u8),
    /// Computes whether a crash or a backup may happen during a step.
    MayCrash,
    /// Lists the crashes that can interrupt the memoized transition with this id.
    Crashes(u32),
    /// Computes a node's inbox after this network change.
    Inbox(u8, NetworkChange<M>),
    /// Computes the client progress and fault counts after this change, and the schedule after an action with this role.
    Counts(CountsChange, Option<Role>),
    /// Computes the history variables after the memoized transition with this id.
    Ghost(u32),
    /// Computes the history variables after the loss of this copy of a message.
    Loss(Packet<M>, u8),
    /// Computes the history variables after [`Protocol::survey`].
    Survey,
    /// Computes which nodes have sent messages that are in flight ([`View::SENDERS`]).
    Senders,
    /// Computes the senders from which a node can receive a message now or, under a bound on preemptions, its first
    /// default step ([`View::takes`]).
    Takes(u8),
    /// Computes the next step of the default order ([`View::NEXT_STEP`]).
    NextStep,
    /// Computes the first pair of nodes with a deliverable message ([`View::NEXT_PAIR`]), or 0 if there is none.
    NextPair,
    /// Evaluates the property predicates in this bit mask.
    Holds(u64),
}

type MoveKey<P> = (Action<P>, u32, u8, Option<Timer>, u16, Option<Role>);

type ComputationOf<P> = Computation<Action<P>, <P as Protocol>::Query, <P as Protocol>::Message>;

/// A transition of one node, kept to compute the history variables and the crashes during the step.
struct Event<P: Protocol> {
    action: Action<P>,
    node: usize,
    before: Arc<Host<P>>,
    after: Arc<Host<P>>,
    /// The node's step, or `None` if the node took none.
    step: Option<Rc<Step<P>>>,
    interruption: Option<Interruption>,
    delivered: Option<Packet<P::Message>>,
    /// The node between its crash and the loss of its disk, if the transition does both.
    crashed: Option<Arc<Host<P>>>,
    tally: CountsChange,
}

impl<P: Protocol> Event<P> {
    /// Passes the transition to `read` as the history variables observe it, if they do.
    fn observed<R>(
        &self,
        cluster: &Cluster<P>,
        abandoned: &[u32],
        read: impl FnOnce(&Observation<'_, P>) -> R,
    ) -> Option<R> {
        let at_rest = cluster.at_rest_cause(&self.action);
        let (cause, effects): (&Cause<P>, _) = match (&self.step, &self.interruption) {
            (Some(step), Some(point)) => (&step.cause, cluster.executed(step, point)),
            (Some(step), None) => (&step.cause, Cow::from(&step.effects)),
            (None, _) => (at_rest.as_ref()?, Cow::default()),
        };
        Some(read(&Observation {
            cause,
            crashed: self.tally.strikes.is_crash(),
            effects: &effects,
            delivered: self.delivered.as_ref(),
            abandoned,
            before_data_loss: self.crashed.as_ref(),
        }))
    }
}

impl<'a, P: Protocol> Memoized<'a, P> {
    /// Creates the memoizer, and registers with `machine` the computations that apply to every state.
    pub(super) fn new(
        cluster: &'a Cluster<P>,
        wanted: Wanted<'a, Cluster<P>>,
        machine: &mut Machine,
    ) -> Self {
        let nodes = cluster.bounds.replicas;
        let state = cluster.initial();
        let mut memo = Memoized {
            cluster,
            open: 0,
            footprints: vec![0; wanted.conditions.len()],
            wanted,
            parts: Parts::new(cluster, state.clone(), machine),
            loaded: LoadedState::new(state),
            asks: HashMap::new(),
            questions: HashMap::default(),
            moves: HashMap::default(),
            next_steps: Interner::default(),
            ready_steps: Interner::default(),
            events: Vec::new(),
            survey: 0,
        };
        memo.survey = memo.ask(Computation::Survey, machine);
        let each = || 0..nodes as u8;
        for node in each() {
            let takes = memo.ask(Computation::Takes(node), machine);
            memo.show(View::takes(usize::from(node)), takes, machine);
        }
        let senders = memo.ask(Computation::Senders, machine);
        memo.show(View::SENDERS, senders, machine);
        let pair = memo.ask(Computation::NextPair, machine);
        memo.show(View::NEXT_PAIR, pair, machine);
        let next_step = memo.ask(Computation::NextStep, machine);
        memo.show(View::NEXT_STEP, next_step, machine);
        let first = each().map(Computation::Node);
        let first = first
            .chain([Computation::Calls])
            .chain(each().map(Computation::Arrivals));
        machine.first = first.map(|asks| memo.ask(asks, machine)).collect();
        if memo.has_interruptions() {
            machine.has_later = Some(memo.ask(Computation::MayCrash, machine));
        }
        memo
    }

    fn has_interruptions(&self) -> bool {
        let faults = self.cluster.bounds.faults;
        faults.crashes > 0
            || self.cluster.is_real() && faults.data_losses > 0
            || self.cluster.outages.backups > 0
    }

    /// Returns the memoization table of a computation, creating it if necessary.
    fn ask(&mut self, asks: ComputationOf<P>, machine: &mut Machine) -> Question {
        if let Some(question) = self.questions.get(&asks) {
            return *question;
        }
        let asks = Rc::new(asks);
        let question = machine.tables.question();
        self.asks.insert(question, Rc::clone(&asks));
        self.questions.insert(asks, question);
        question
    }

    fn show(&self, view: View, question: Question, machine: &mut Machine) {
        machine.tables.views[usize::from(view.number())] = Seen::Answer(question);
    }

    /// Groups the property predicates by the state parts that they read, with one memoization table per group.
    fn group(&mut self, machine: &mut Machine) {
        for (bits, question) in machine.group(&self.footprints, self.open) {
            self.asks
                .insert(question, Rc::new(Computation::Holds(bits)));
        }
    }

    /// Returns a computation's result for the state `row`, computing it if it is not memoized.
    fn answer(&mut self, question: Question, row: &[u32], machine: &mut Machine) -> u32 {
        loop {
            match machine.tables.answer(question, &mut RowLookup::about(row)) {
                Ok(answer) => return answer,
                Err(missing) => self.learn(&missing, machine),
            }
        }
    }

    /// Returns the value of a derived view, such as [`View::NEXT_PAIR`], in the state `row`.
    fn view(&mut self, view: View, row: &[u32], machine: &mut Machine) -> u32 {
        match machine.tables.views[usize::from(view.number())] {
            Seen::Answer(question) => self.answer(question, row, machine),
            _ => unreachable!("parts are read from the row"),
        }
    }

    /// Returns the pair of nodes whose turn it is to deliver.
    fn next_pair(&mut self, row: &[u32], machine: &mut Machine) -> Option<(u8, u8)> {
        let pair = self.view(View::NEXT_PAIR, row, machine).checked_sub(1)?;
        Some(((pair >> 8) as u8, pair as u8))
    }

    /// Returns the next step of the default order in the loaded state, and adds that to `reads`.
    fn next_step(&mut self, reads: &mut Vec<u8>, machine: &mut Machine) -> Next {
        add_read(reads, View::NEXT_STEP);
        let number = self.view(View::NEXT_STEP, &self.loaded.row.clone(), machine);
        self.next_steps[number]
    }

    /// Returns whether the schedule of the loaded state allows an action, and adds the views that decide this to `reads`.
    fn allows(&mut self, action: &Action<P>, reads: &mut Vec<u8>, machine: &mut Machine) -> bool {
        add_read(reads, View::FREEDOM);
        let cluster = self.cluster;
        let state = &self.loaded.state;
        match cluster.role(state, action) {
            Some(Role::Scripted) => action == cluster.scripted_action(state),
            Some(role) if state.schedule.preemptions == 0 => {
                !role.preempts(self.next_step(reads, machine))
            }
            _ => true,
        }
    }

    /// Returns the id of the list of the `nested` lists, followed by the actions of the loaded state that its schedule
    /// allows. Also returns `reads`, with the views that the schedule has needed.
    fn list(
        &mut self,
        nested: Vec<ComputationOf<P>>,
        actions: Vec<Action<P>>,
        mut reads: Vec<u8>,
        machine: &mut Machine,
    ) -> (u32, Vec<u8>) {
        let cluster = self.cluster;
        let mut entries = Vec::new();
        for asks in nested {
            entries.push(Entry::List(self.ask(asks, machine)));
        }
        for action in actions {
            if self.allows(&action, &mut reads, machine) {
                entries.push(Entry::Move(self.move_of(action, machine).0));
            } else if let state = &self.loaded.state
                && state.schedule.scripted > 0
                && action == *cluster.scripted_action(state).step()
            {
                // The script cuts this step short, and such transitions are listed only through the whole step.
                let (_, event) = self.move_of(action, machine);
                entries.push(Entry::List(self.ask(Computation::Crashes(event), machine)));
            }
        }
        (machine.add_list(&entries), reads)
    }

    /// Returns the ids of an action's move in the loaded state, and of its event.
    fn move_of(&mut self, action: Action<P>, machine: &mut Machine) -> (u32, u32) {
        let cluster = self.cluster;
        let host = cluster
            .actor(&action)
            .map(|node| (node, self.loaded.row[node]));
        // A call's token contains the number of earlier calls.
        let made = match &action {
            ActionOf::Call { client, .. } => self.loaded.state.clients[usize::from(*client)].made,
            _ => 0,
        };
        let owner = cluster.owner(&self.loaded.state, &action);
        let scripted = self.loaded.state.schedule.scripted;
        let role = cluster.role(&self.loaded.state, &action);
        let key = (
            action,
            host.map_or(0, |(_, host)| host),
            made,
            owner,
            scripted,
            role,
        );
        if let Some(known) = self.moves.get(&key) {
            return *known;
        }
        let action = &key.0;
        let step = match host {
            None => None,
            Some(_) => cluster.step(&self.loaded.state, action).map(Rc::new),
        };
        let change = match (host, &step) {
            (None, _) => cluster.outside(action),
            (Some((node, _)), None) => {
                let change = cluster.at_rest(&self.loaded.state.hosts[node], action);
                change.expect("only enabled actions are memoized")
            }
            (Some((node, _)), Some(step)) => {
                cluster.whole(&self.loaded.state.hosts[node], action, step)
            }
        };
        let event = self.events.len() as u32;
        let added = self.add(action, action.clone(), change, step, None, machine);
        self.moves.insert(key, (added, event));
        (added, event)
    }

    /// Memoizes the transition in which `action` makes `change` to the loaded state. `cause` is that action or the step
    /// that it interrupts.
    fn add(
        &mut self,
        action: &Action<P>,
        cause: Action<P>,
        change: Change<P>,
        step: Option<Rc<Step<P>>>,
        interruption: Option<Interruption>,
        machine: &mut Machine,
    ) -> u32 {
        let mut changes = Vec::new();
        for node in 0..self.cluster.bounds.replicas {
            if let Some(traffic) = change.traffic.to(node as u8) {
                let question = self.ask(Computation::Inbox(node as u8, traffic), machine);
                changes.push((self.parts.inbox(node), NewValue::Answer(question)));
            }
        }
        let role = self.cluster.role(&self.loaded.state, action);
        if !change.tally.is_none() || role.is_some() {
            let question = self.ask(Computation::Counts(change.tally.clone(), role), machine);
            changes.push((self.parts.count(), NewValue::Answer(question)));
        }
        let number = self.events.len() as u32;
        let mut later = None;
        let mut event = None;
        let removed = self.cluster.observed_removal(&change.traffic).cloned();
        if let Some((node, after)) = change.host {
            let protocol = &self.cluster.protocol;
            // The history variables observe the incarnation, which a reduced search does not intern.
            let unreduced = (machine.is_reduced).then(|| Arc::new(after.clone().watched(node)));
            let after = self.parts.number_host(protocol, node, after, machine);
            changes.push((self.parts.host(node), NewValue::Value(after)));
            if step.is_some() && interruption.is_none() && self.has_interruptions() {
                later = Some(self.ask(Computation::Crashes(number), machine));
            }
            let added = Event {
                action: cause,
                node,
                before: Arc::clone(&self.loaded.state.hosts[node]),
                after: unreduced.unwrap_or_else(|| Arc::clone(&self.parts.hosts[node][after])),
                step,
                interruption,
                delivered: removed,
                crashed: change.crashed,
                tally: change.tally,
            };
            let cluster = self.cluster;
            if let Some(surveys) = added.observed(cluster, &[], |told| cluster.surveys(told)) {
                let ghost = self.ask(Computation::Ghost(number), machine);
                changes.push((self.parts.ghost(), NewValue::Answer(ghost)));
                if surveys {
                    changes.push((self.parts.ghost(), NewValue::Then(self.survey)));
                }
            }
            event = Some(Rc::new(added));
        } else if let Some(packet) = removed {
            let question = self.ask(Computation::Loss(packet, change.traffic.copy), machine);
            changes.push((self.parts.ghost(), NewValue::Answer(question)));
        }
        self.events.push(event);
        let (kind, label) = self
            .wanted
            .kind_and_label(Some(&self.loaded.state), action, machine);
        machine.add_move(&Move {
            kind,
            label,
            changes: &changes,
            later,
        })
    }

    /// Returns the crashes and backups during a memoized transition, and the views of the state that were read.
    fn crashes(&mut self, number: u32, machine: &mut Machine) -> (u32, Vec<u8>) {
        let event = self.event(number);
        let step = event.step.as_ref().expect("only steps are cut short");
        let cluster = self.cluster;
        let state = &self.loaded.state;
        // The move determines its own node, so a copy that records no reads replaces it.
        let before = Host::clone(&event.before).unwatched();
        let (interruptions, mut reads) =
            reads_of(|| cluster.open_interruptions(state, &before, step));
        let mut list = Vec::new();
        for interruption in interruptions {
            let action = interruption.of(event.action.clone());
            if self.allows(&action, &mut reads, machine) {
                let change = cluster.cut_short(&event.before, &event.action, step, &interruption);
                let cause = event.action.clone();
                let step = Some(Rc::clone(step));
                list.push(Entry::Move(self.add(
                    &action,
                    cause,
                    change,
                    step,
                    Some(interruption),
                    machine,
                )));
            }
        }
        (machine.add_list(&list), reads)
    }

    fn event(&self, number: u32) -> Rc<Event<P>> {
        let event = self.events[number as usize].as_ref();
        Rc::clone(event.expect("the move is a node's transition"))
    }

    /// Returns the id of the history variables after a memoized transition, and the views of the state that were read.
    fn ghost(&mut self, number: u32) -> (u32, Vec<u8>) {
        let event = self.event(number);
        let (cluster, node) = (self.cluster, event.node);
        self.loaded.state.hosts[node] = Arc::clone(&event.after);
        let state = &self.loaded.state;
        let (ghost, mut reads) = reads_of(|| {
            let abandoned = match event.tally.stopped {
                Some(_) => {
                    note(View::CLIENTS);
                    let mut counts = state.counts();
                    let abandoned = event.tally.apply(&cluster.bounds.clients, &mut counts);
                    abandoned.expect("an enabled action is within the budgets")
                }
                None => Vec::new(),
            };
            let ghost = event.observed(cluster, &abandoned, |told| {
                cluster.remember(state.ghost(), node, &event.before, &state.hosts, told)
            });
            ghost.expect("only observed moves ask for the history")
        });
        // The move determines its own node's state before and after.
        let own = [View::host(node), View::disk(node), View::runs(node)];
        reads.retain(|read| own.iter().all(|view| view.number() != *read));
        self.loaded.state.hosts[node] = Arc::clone(&event.before);
        (self.number_ghost(ghost), reads)
    }

    /// Interns the updated history variables and returns their id. They usually equal those of the loaded state.
    fn number_ghost(&mut self, ghost: P::Ghost) -> u32 {
        let number = self.loaded.row[usize::from(self.parts.ghost())];
        if ghost == *self.parts.ghosts[number] {
            return number;
        }
        self.parts.ghosts.intern(Arc::new(ghost))
    }

    /// Evaluates the property predicates in `bits`, and returns their values and the views that they read. If a
    /// predicate reads a state part for the first time, regroups the predicates and returns `None`.
    fn holds(&mut self, bits: u64, machine: &mut Machine) -> Option<(u64, Vec<u8>)> {
        let cluster = self.cluster;
        let state = &self.loaded.state;
        let notes_reads = cluster.protocol.claims_note_reads();
        let mut all = Reads::NONE;
        let values = evaluate(bits, &mut self.footprints, &mut |bit| {
            let predicate = &self.wanted.conditions[bit];
            let (value, views) = reads_of(|| {
                // `claims_note_reads` covers only the protocol's own predicates.
                if !notes_reads || matches!(predicate, Condition::Added(_)) {
                    note(View::GHOST);
                    note(View::COUNTS);
                }
                predicate.holds(cluster, state)
            });
            let mut parts = 0;
            for view in views {
                add_view(&mut all, view);
                parts |= self.parts.of(machine, view);
            }
            (value, parts)
        });
        if values.is_none() {
            self.group(machine);
        }
        Some((values?, all.order().to_vec()))
    }
}

fn add_read(reads: &mut Vec<u8>, view: View) {
    if !reads.contains(&view.number()) {
        reads.push(view.number());
    }
}

impl<P: Protocol> Learner for Memoized<'_, P> {
    fn width(&self) -> usize {
        self.parts.width()
    }

    fn initial(&mut self, machine: &mut Machine) -> Vec<u32> {
        let mut rows = Vec::new();
        for state in self.cluster.initial_states() {
            rows.extend(self.parts.row(&self.cluster.protocol, &state, machine));
        }
        rows
    }

    fn narrow(&mut self, open: u64, machine: &mut Machine) {
        self.open = open;
        self.group(machine);
    }

    fn learn(&mut self, missing: &Missing, machine: &mut Machine) {
        let (question, row) = (missing.question, &*missing.row);
        self.loaded.load(&self.parts, row);
        let cluster = self.cluster;
        let nodes = cluster.bounds.replicas;
        let asks = Rc::clone(&self.asks[&question]);
        if cluster.is_real()
            || matches!(
                *asks,
                Computation::Node(_)
                    | Computation::Arrivals(_)
                    | Computation::Takes(_)
                    | Computation::Holds(_)
            )
        {
            self.loaded.load_network(&self.parts, row);
        }
        let state = &self.loaded.state;
        let mut actions = Vec::new();
        let (answer, reads) = match &*asks {
            Computation::Node(node) => {
                let (queries, reads) = reads_of(|| {
                    cluster.own_actions(state, *node, &mut actions);
                    cluster.outstanding(state, *node)
                });
                let queries = queries.into_iter();
                let queries =
                    queries.map(|(query, gives_up)| Computation::Query(*node, query, gives_up));
                self.list(queries.collect(), actions, reads, machine)
            }
            Computation::Query(node, query, gives_up) => {
                let query = query.clone();
                let ((), reads) = reads_of(|| {
                    cluster.query_actions(state, *node, query, *gives_up, &mut actions);
                });
                let acts = actions.into_iter().map(Computation::Act);
                self.list(acts.collect(), Vec::new(), reads, machine)
            }
            Computation::Act(action) => {
                let (step, reads) = reads_of(|| cluster.step(state, action));
                let step = step.expect("only enabled actions are memoized");
                let change = cluster.whole(&state.hosts[step.node], action, &step);
                let step = Some(Rc::new(step));
                let added = self.add(action, action.clone(), change, step, None, machine);
                (machine.add_list(&[Entry::Move(added)]), reads)
            }
            Computation::Calls => {
                let ((), reads) = reads_of(|| cluster.call_actions(state, &mut actions));
                self.list(Vec::new(), actions, reads, machine)
            }
            Computation::Arrivals(to) => {
                let pair = match cluster.bounds.links {
                    Links::Concurrent => None,
                    Links::InTurn => self.next_pair(row, machine),
                };
                let state = &self.loaded.state;
                let ((), mut reads) = reads_of(|| cluster.arrivals(state, pair, *to, &mut actions));
                // An empty inbox is the only view read, and then the turn does not matter.
                if cluster.bounds.links == Links::InTurn && reads.len() > 1 {
                    reads.insert(1, View::NEXT_PAIR.number());
                }
                self.list(Vec::new(), actions, reads, machine)
            }
            Computation::MayCrash => {
                let (is_open, reads) = reads_of(|| cluster.may_interrupt(state));
                (is_open.into(), reads)
            }
            Computation::Crashes(number) => self.crashes(*number, machine),
            Computation::Inbox(node, traffic) => {
                let node = usize::from(*node);
                let number = row[usize::from(self.parts.inbox(node))];
                let mut inbox = Arc::clone(&self.parts.inboxes[node][number]);
                let ((), reads) = reads_of(|| {
                    note(View::inbox(node));
                    cluster.carry(state, traffic, &mut inbox);
                });
                (
                    self.parts
                        .number_inbox(&cluster.protocol, node, inbox, machine),
                    reads,
                )
            }
            Computation::Counts(tally, role) => {
                let number = row[usize::from(self.parts.count())];
                let mut counts = self.parts.counts[number].clone();
                let given_up = tally.apply(&cluster.bounds.clients, &mut counts);
                given_up.expect("an enabled action is within the budgets");
                let mut reads = vec![View::SCHEDULED_COUNTS.number()];
                if let Some(role) = *role {
                    let next = if role.is_ordered() {
                        self.next_step(&mut reads, machine)
                    } else {
                        Next::Any
                    };
                    let schedule = counts.schedule.after(role, next);
                    counts.schedule = schedule.expect("the schedule allows a listed action");
                }
                (self.parts.number_counts(counts, machine), reads)
            }
            Computation::Ghost(number) => self.ghost(*number),
            Computation::Loss(packet, copy) => {
                let (mut ghost, reads) = reads_of(|| state.ghost().clone());
                cluster
                    .protocol
                    .extension()
                    .observe_removal(&mut ghost, packet, *copy, false);
                (self.number_ghost(ghost), reads)
            }
            Computation::Survey => {
                let (ghost, reads) = reads_of(|| {
                    let mut ghost = state.ghost().clone();
                    cluster.protocol.survey(&mut ghost, &state.hosts);
                    ghost
                });
                (self.number_ghost(ghost), reads)
            }
            Computation::Senders => {
                let inbox = |node| (node, row[usize::from(self.parts.inbox(node))]);
                let inboxes = Vec::from_iter((0..nodes).map(inbox));
                let senders = self.parts.number_senders(&cluster.protocol, &inboxes);
                let reads = (0..nodes).map(|node| View::senders(node).number());
                (senders, reads.collect())
            }
            Computation::Takes(to) if cluster.preemptions.is_some() => {
                let (ready, reads) = reads_of(|| cluster.ready(state, *to));
                (self.ready_steps.intern(ready), reads)
            }
            Computation::Takes(to) => {
                let (takes, reads) = reads_of(|| cluster.takes(state, *to));
                (takes.into(), reads)
            }
            Computation::NextStep => {
                let mut reads = vec![View::TURN.number()];
                let next = { state.schedule }.next(nodes as u8, |node| {
                    let view = View::takes(node.into());
                    reads.push(view.number());
                    let number = self.view(view, row, machine);
                    self.ready_steps[number]
                });
                (self.next_steps.intern(next), reads)
            }
            Computation::NextPair => {
                let takes = (0..nodes).map(|node| self.view(View::takes(node), row, machine) as u8);
                let takes: Vec<u8> = takes.collect();
                let state = &self.loaded.state;
                let (pair, mut reads) = reads_of(|| {
                    first_pair(takes.iter().copied(), |to, from| {
                        cluster.is_real() || state.connected(to, from)
                    })
                });
                let answer = pair.map_or(0, |(one, other)| {
                    1 + (u32::from(one) << 8 | u32::from(other))
                });
                let takes = (0..nodes).map(|node| View::takes(node).number());
                reads.splice(0..0, takes);
                (answer, reads)
            }
            Computation::Holds(bits) => match self.holds(*bits, machine) {
                Some((values, reads)) => (machine.add_values(values), reads),
                None => return,
            },
        };
        // A view that is computed by a question must be answered before it is used as a key.
        for read in &reads {
            if let Seen::Answer(question) = machine.tables.views[usize::from(*read)] {
                self.answer(question, row, machine);
            }
        }
        machine.tables.learn(question, row, &reads, answer);
    }

    fn difference(
        &mut self,
        sample: &Sample<'_>,
        open: u64,
        machine: &mut Machine,
    ) -> Option<String> {
        self.loaded.load(&self.parts, sample.row);
        self.loaded.load_network(&self.parts, sample.row);
        let (cluster, state) = (self.cluster, self.loaded.state.clone());
        let wanted = &self.wanted;
        let difference =
            sample.predicate_difference(wanted.conditions, open, |it| it.holds(cluster, &state));
        let mut actions = Vec::new();
        cluster.enabled(&state, &mut actions);
        let steps = actions
            .iter()
            .filter_map(|it| Some((it, cluster.execute(&state, it)?)));
        difference.or_else(|| {
            sample.step_difference(steps, |action, next, row| {
                (self.parts.row(&cluster.protocol, &next, machine) == row)
                    .then(|| wanted.kind_and_label(Some(&state), action, machine))
            })
        })
    }

    fn decoder(&self) -> &dyn Decoder {
        &self.parts
    }
}
