//! Follows a counterexample on code that can no longer take its steps exactly.
//!
//! A follower replaces a step with a similar one, inserts steps that may enable it, or skips it. It only guesses, but
//! each result is a real execution, so a wrong guess cannot cause a false alarm.

pub mod actions;
pub mod crashes;
pub mod events;

/// The maximum number of steps that are inserted to enable a saved one, apart from those that let time pass.
const MAX_INSERTED: usize = 8;

/// The choices of one attempt to follow a counterexample.
pub struct Guesses<'a> {
    /// The number of the attempt. Attempt 0 always takes the most plausible option.
    pub attempt: u64,
    /// A source of random numbers.
    pub random: &'a mut dyn FnMut() -> u32,
}

impl Guesses<'_> {
    /// Returns whether to depart from the most plausible option, which happens once in `odds` times.
    fn departs(&mut self, odds: u32) -> bool {
        self.attempt > 0 && (self.random)().is_multiple_of(odds)
    }

    /// Removes and returns a random option.
    fn any<T>(&mut self, options: &mut Vec<T>) -> Option<T> {
        let index = ((self.random)() as usize).checked_rem(options.len())?;
        Some(options.remove(index))
    }

    /// Removes and returns an option with the highest score.
    fn best<T>(&mut self, options: &mut Vec<T>, score: &dyn Fn(&T) -> u64) -> Option<T> {
        let scores = Vec::from_iter(options.iter().map(score));
        let max = *scores.iter().max()?;
        let mut tied = Vec::from_iter((0..scores.len()).filter(|index| scores[*index] == max));
        let index = if self.attempt == 0 {
            tied[0]
        } else {
            self.any(&mut tied)?
        };
        Some(options.remove(index))
    }
}
