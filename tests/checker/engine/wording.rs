//! A report uses the model's words for its steps, and the user's for its properties.

use concord_checker::Check;
use concord_search::counterexample::rerun::RerunKind;
use stateright::Model;

/// Adds 1 twice. The fields say which of its two texts the model overrides.
#[derive(Clone, Copy)]
struct Adder {
    step: Option<&'static str>,
    action: Option<&'static str>,
}

/// The same model with stateright's default texts.
struct Silent;

impl Model for Silent {
    type State = u8;
    type Action = char;

    fn init_states(&self) -> Vec<u8> {
        vec![0]
    }

    fn actions(&self, total: &u8, actions: &mut Vec<char>) {
        actions.extend((*total < 2).then_some('+'));
    }

    fn next_state(&self, total: &u8, _: char) -> Option<u8> {
        Some(total + 1)
    }
}

impl Model for Adder {
    type State = u8;
    type Action = char;

    fn init_states(&self) -> Vec<u8> {
        Silent.init_states()
    }

    fn actions(&self, total: &u8, actions: &mut Vec<char>) {
        Silent.actions(total, actions);
    }

    fn next_state(&self, total: &u8, action: char) -> Option<u8> {
        Silent.next_state(total, action)
    }

    fn format_action(&self, action: &char) -> String {
        self.action
            .map_or_else(|| Silent.format_action(action), str::to_owned)
    }

    fn format_step(&self, total: &u8, _: char) -> Option<String> {
        Some(format!("{} {total}", self.step?))
    }
}

const WORDY: Adder = Adder {
    step: Some("adds 1 to"),
    action: None,
};

fn below_two<M: Model<State = u8> + 'static>(model: M) -> Check<M> {
    Check::new(model).always("below_two", |_, total| *total < 2)
}

fn texts<M: Model<State = u8, Action = char> + Send + Sync + 'static>(model: M) -> Vec<String> {
    let checked = below_two(model).run();
    let found = checked.counterexample("below_two").expect("it is violated");
    found.steps.iter().map(|step| step.text.clone()).collect()
}

#[test]
fn step_has_the_one_line_that_format_step_gives_it() {
    assert_eq!(texts(WORDY), ["adds 1 to 0", "adds 1 to 1"]);
    assert_eq!(
        texts(Adder {
            action: Some("a"),
            ..WORDY
        }),
        ["a: adds 1 to 0", "a: adds 1 to 1"]
    );
    assert_eq!(texts(Silent), ["'+'"; 2]);
    for step in [None, Some("two\nlines")] {
        assert_eq!(texts(Adder { step, ..WORDY }), ["'+'"; 2]);
    }
}

#[test]
fn counterexample_replays_with_or_without_the_texts_of_format_step() {
    for checked in [
        below_two(WORDY).run(),
        below_two(Adder {
            step: None,
            ..WORDY
        })
        .run(),
    ] {
        let found = checked.counterexample("below_two").expect("it is violated");
        assert_eq!(below_two(WORDY).rerun(found).kind, RerunKind::Confirmed);
    }
}

#[test]
fn liveness_property_keeps_the_name_of_its_operator() {
    let is_zero = |_: &Silent, total: &u8| *total == 0;
    let checked = Check::new(Silent)
        .eventually("eventually", |_, total| *total == 3)
        .eventually_always("eventually_always", is_zero)
        .always_eventually("always_eventually", is_zero)
        .leads_to("leads_to", |_, total| *total == 1, is_zero)
        .run();
    for name in [
        "eventually",
        "eventually_always",
        "always_eventually",
        "leads_to",
    ] {
        let kind = checked.counterexample(name).expect("it is violated").kind;
        assert_eq!(kind.name(), name);
        assert_eq!(
            serde_json::to_value(kind).expect("it has a JSON form"),
            name
        );
    }
}
