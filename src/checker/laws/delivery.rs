//! Laws of operation-based replication.

use std::fmt::Debug;

use super::broken::{
    ALL_IN_ORDER, ALL_INCLUDED, Broken, NO_EFFECT, NO_REPLICA, NO_SCHEDULE, NO_UPDATE, ensure,
};
use super::{Replicas, schedule};

impl<T, V: Debug> Replicas<'_, T, V> {
    /// Checks that every replica, under every schedule, ends with the value that replica 0 has after in-order
    /// delivery. See [`delivered`](super::delivered).
    ///
    /// # Errors
    /// Returns the first violation, or [refuses the input](super#refused-input).
    pub fn delivered<U: Debug>(
        &self,
        updates: &[U],
        schedules: impl IntoIterator<Item = Vec<usize>>,
        mut deliver: impl FnMut(&mut T, &U),
    ) -> Result<(), Broken>
    where
        V: PartialEq,
    {
        ensure(self.count > 0, NO_REPLICA, &[])?;
        let starts = self.initial_values()?;
        let (mut has_effect, mut is_reordered) = (false, false);
        let mut run = |index: usize, schedule: &[usize]| {
            self.value_after(index, schedule, |replica, at| {
                deliver(replica, &updates[at]);
                // The final value is not enough, because updates may cancel out.
                has_effect = has_effect || (self.value)(replica) != starts[index];
            })
        };
        let in_order = Vec::from_iter(0..updates.len());
        let expected = run(0, &in_order)?;
        self.for_each_run(updates.len(), schedules, |index, schedule| {
            is_reordered |= schedule != in_order;
            let state = run(index, schedule)?;
            let values: [(_, &dyn Debug); 5] = [
                ("start", &starts[index]),
                ("updates", &updates),
                ("schedule", &schedule),
                ("in order", &expected),
                ("by the schedule", &state),
            ];
            let law = "delivery in any order, with any delay and duplication, gives equal states";
            ensure(state == expected, law, &values)
                .map_err(|broken| self.name_replica(index, broken))
        })?;
        ensure(is_reordered, ALL_IN_ORDER, &[("schedule", &in_order)])?;
        ensure(
            has_effect,
            NO_EFFECT,
            &[("start", &starts[0]), ("updates", &updates)],
        )
    }

    /// Checks that no replica loses an update under any schedule, as [`delivery_keeps`](super::delivery_keeps)
    /// does. `includes` receives the projected value.
    ///
    /// # Errors
    /// Returns the first violation, or [refuses the input](super#refused-input).
    pub fn delivery_keeps<U: Debug>(
        &self,
        updates: &[U],
        schedules: impl IntoIterator<Item = Vec<usize>>,
        mut deliver: impl FnMut(&mut T, &U),
        includes: impl Fn(&V, &U) -> bool,
    ) -> Result<(), Broken> {
        ensure(self.count > 0, NO_REPLICA, &[])?;
        let starts = self.initial_values()?;
        self.for_each_run(updates.len(), schedules, |index, schedule| {
            let state = self.value_after(index, schedule, |replica, at| {
                deliver(replica, &updates[at])
            })?;
            updates.iter().try_for_each(|update| {
                let values: [(_, &dyn Debug); 4] = [
                    ("start", &starts[index]),
                    ("update", update),
                    ("schedule", &schedule),
                    ("state", &state),
                ];
                let law = "what was delivered is there in the end";
                ensure(includes(&state, update), law, &values)
                    .map_err(|broken| self.name_replica(index, broken))
            })
        })?;
        // Checked last, so that it also refuses initial values that received the updates through shared state.
        let lacks_update = |start| updates.iter().any(|update| !includes(start, update));
        ensure(
            starts.iter().any(lacks_update),
            ALL_INCLUDED,
            &[("start", &starts[0]), ("updates", &updates)],
        )
    }

    /// Validates each schedule and passes it to `check` with each replica index.
    fn for_each_run(
        &self,
        updates: usize,
        schedules: impl IntoIterator<Item = Vec<usize>>,
        mut check: impl FnMut(usize, &[usize]) -> Result<(), Broken>,
    ) -> Result<(), Broken> {
        ensure(updates > 0, NO_UPDATE, &[])?;
        let mut schedules = schedules.into_iter().peekable();
        ensure(schedules.peek().is_some(), NO_SCHEDULE, &[])?;
        schedules.try_for_each(|mut schedule| {
            schedule::validate(&mut schedule, updates)?;
            (0..self.count).try_for_each(|index| check(index, &schedule))
        })
    }

    fn value_after(
        &self,
        index: usize,
        schedule: &[usize],
        mut deliver: impl FnMut(&mut T, usize),
    ) -> Result<V, Broken> {
        let mut replica = (self.create)(index)?;
        for (step, at) in (1_usize..).zip(schedule) {
            deliver(&mut replica, *at);
            // A later update may restore shared state, but a check reads the whole replica: sample the steps.
            if step.is_power_of_two() || step == schedule.len() {
                (self.check_isolation)(index)?;
            }
        }
        Ok((self.value)(&replica))
    }

    fn name_replica(&self, index: usize, mut broken: Broken) -> Broken {
        if self.count > 1 {
            broken.values.push(("replica", index.to_string()));
        }
        broken
    }
}
