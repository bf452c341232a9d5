//! The laws of verdicts, on random models and nodes, in the library and in the command.

use concord_checker::registry::model;
use concord_node::{Context, Node, Nodes, Scenario};
use concord_search::counterexample::rerun::RerunKind;
use concord_search::model::{
    Bound, Bounds, Checkable, Claim, Deepening, ModelExtension, Verdict, bounds,
};
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use super::*;

fn generators(count: u64) -> impl Iterator<Item = ChaCha8Rng> {
    (0..count).map(move |case| ChaCha8Rng::seed_from_u64(fuzzer::seed() * count + case))
}

/// Steps forward, and may have a bug that only a late message shows. Each fault multiplies its states.
#[derive(Clone, Copy, Debug)]
struct Track {
    length: u8,
    /// The position at which a late message does harm, which may be beyond the end.
    bug: u8,
    kinds_of_faults: u8,
    faults: u8,
    /// Whether messages can be late. A second search allows that.
    late: u8,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize)]
struct Place {
    position: u8,
    faults: Vec<u8>,
    late_at: Option<u8>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Move {
    Forward,
    Late,
    Fault(u8),
}

impl Model for Track {
    type State = Place;
    type Action = Move;

    fn init_states(&self) -> Vec<Place> {
        vec![Place::default()]
    }

    fn actions(&self, place: &Place, moves: &mut Vec<Move>) {
        moves.extend((place.position < self.length).then_some(Move::Forward));
        moves.extend((self.late > 0).then_some(Move::Late));
        if place.faults.len() < self.faults.into() {
            moves.extend((0..self.kinds_of_faults).map(Move::Fault));
        }
    }

    fn next_state(&self, place: &Place, step: Move) -> Option<Place> {
        let mut next = place.clone();
        match step {
            Move::Forward => next.position += 1,
            Move::Late => next.late_at = Some(place.position),
            Move::Fault(kind) => next.faults.push(kind),
        }
        Some(next)
    }
}

impl Checkable for Track {
    fn bounds(&self) -> Bounds {
        bounds([("faults", self.faults), ("late", self.late)])
    }

    fn changeable(&mut self) -> Vec<(&'static str, Bound<'_>)> {
        vec![
            ("faults", Bound::number(&mut self.faults)),
            ("late", Bound::number(&mut self.late)),
        ]
    }

    fn kinds(&self) -> Vec<&'static str> {
        vec!["move"]
    }

    fn kind_of(&self, _: &Move) -> &'static str {
        "move"
    }

    fn describe(&self, step: &Move) -> String {
        format!("{step:?}")
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        Vec::new()
    }

    fn extension(&self) -> &impl ModelExtension<Self> {
        self
    }
}

impl ModelExtension<Self> for Track {
    fn deepening(&self) -> Vec<Deepening> {
        vec![Deepening {
            bound: "late",
            to: 1,
            max_states: 300,
            kinds: vec!["move"],
            is_refinement: false,
        }]
    }
}

impl Track {
    fn random(random: &mut ChaCha8Rng) -> Self {
        Track {
            length: random.random_range(10..20),
            bug: random.random_range(5..25),
            kinds_of_faults: random.random_range(1..8),
            faults: 0,
            late: 0,
        }
    }

    fn check(self) -> Check<Track> {
        Check::declared(self).always("safe", |track, place| place.late_at != Some(track.bug))
    }
}

#[test]
fn further_fault_never_turns_a_violation_of_a_model_into_holds() {
    let mut found_by_walks = 0;
    for mut random in generators(20) {
        let track = Track::random(&mut random);
        let has_bug = track.check().run().has_violation();
        assert_eq!(has_bug, track.bug <= track.length, "{track:?}");

        let faults = random.random_range(2..=3);
        let harsher = || Track { faults, ..track }.check();
        let checked = harsher().run();
        let says_holds = checked.to_string().contains("safe: holds");
        assert!(!(has_bug && says_holds), "{track:?}: {checked}");
        assert!(has_bug || checked.holds(), "{track:?}: {checked}");
        if let Some(found) = checked.counterexample("safe") {
            assert_eq!(harsher().rerun(found).kind, RerunKind::Confirmed);
            found_by_walks += usize::from(checked.checked_by("safe") == ["simulation"]);
        }

        let arguments = format!("check --bound faults={faults}");
        let models = [model("track", track.check())];
        let text = command(&models, &arguments, checked.has_violation().into());
        assert!(!(has_bug && text.contains("1 holds")), "{track:?}: {text}");
    }
    assert!(found_by_walks > 0);
}

/// Counts its calls, and tells its peers. Its configuration is a [`Habits`].
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Tally(u8);

#[derive(Clone, Copy, Debug)]
struct Habits {
    /// The count that a node ignores when it receives it.
    ignored: u8,
    /// The count whose receipt fails an assertion.
    refused: Option<u8>,
}

impl Node for Tally {
    type Call = ();
    type Reply = ();
    type Message = u8;
    type Timer = ();
    type View = u8;

    fn start(_: &mut Context<Self>) -> Self {
        Tally(0)
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        self.0 += 1;
        context.broadcast(self.0);
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, count: u8, context: &mut Context<Self>) {
        let habits: Habits = *context.config();
        context.assert(habits.refused != Some(count), "the count is refused");
        if count != habits.ignored {
            self.0 = self.0.max(count);
        }
    }

    fn view(&self) -> u8 {
        self.0
    }

    fn ops(&self) -> Vec<()> {
        vec![()]
    }
}

#[test]
fn further_fault_never_turns_a_violation_of_nodes_into_holds() {
    const HONEST: Habits = Habits {
        ignored: 0,
        refused: None,
    };
    for mut random in generators(4) {
        // Only a search beyond the default number of calls gets this far.
        let limit = random.random_range(4..=5);
        let scenario = Scenario::without_faults().nodes(2).converges(false);
        let nodes = Nodes::<Tally>::cloned(scenario).config(HONEST);
        let nodes = nodes.invariant("small", move |views| views[0] < Some(limit));
        let models = [model("tally", nodes.check())];
        command(&models, "check", 1);
        let fault = ["crashes", "duplicates", "losses"].choose(&mut random);
        command(&models, &format!("check --bound {}=1", fault.unwrap()), 1);
    }
}

#[test]
fn no_property_holds_on_executions_that_a_failure_has_ended() {
    for mut random in generators(12) {
        let calls = random.random_range(1..=3);
        let check = |refused| {
            let clients = [vec![(); calls.into()], Vec::new()];
            let scenario = Scenario::without_faults().clients(clients);
            let ignored = calls;
            let nodes = Nodes::<Tally>::cloned(scenario).config(Habits { ignored, refused });
            nodes
                .invariant("behind", |views| views[1] < Some(1))
                .check()
        };
        let plain = check(None).run();
        assert_eq!(plain.verdict("converges"), Verdict::Violated, "{plain}");

        let refused = Some(random.random_range(1..=calls));
        let asserting = check(refused).run();
        let models = [model("tally", check(refused))];
        let report = command(&models, "check --format json", 1);
        let mut values = serde_json::Deserializer::from_str(&report).into_iter();
        let report: serde_json::Value = values.next().unwrap().unwrap();
        for property in report["runs"][0]["properties"].as_array().unwrap() {
            let name = property["name"].as_str().unwrap();
            if plain.verdict(name) == Verdict::Violated {
                assert_ne!(asserting.verdict(name), Verdict::Holds, "{asserting}");
                assert_ne!(property["verdict"], "holds", "{report}");
            }
        }
    }
}
