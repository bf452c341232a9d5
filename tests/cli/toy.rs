//! Toy models of tanks that are filled and drained. Each gives `concord check` a different outcome.

use concord_checker::Check;
use concord_checker::registry::{
    Budget, Named, NotExpressible, Origin, Status, Subject, System, Variant, VariantOf, model_with,
};
use concord_search::model::{
    Bounds, Checkable, Claim, Fairness, Goal, Mark, MarkKind, Stated, claims,
};
use serde::{Deserialize, Serialize};
use stateright::Model;

/// Passes: its properties hold and its variants are caught.
const TANK: System = system("tank", || vec![Box::new(guarded())]);
/// Fails: a variant is not caught.
const LEAKY: System = system("leaky", || vec![Box::new(leaky())]);
/// Fails: the correct model violates a property.
const BROKEN: System = system("broken", || vec![Box::new(broken())]);
/// Fails: an action never fires, and a state is never reached.
const SILENT: System = system("silent", || vec![Box::new(silent())]);
/// Has too many states to finish.
const BIG: System = system("big", || vec![Box::new(big())]);
/// A registry that panics when its models are listed.
pub(crate) const IMPOSSIBLE: &[System] = &[system("impossible", || panic!("no models on purpose"))];
const PANICKING: System = system("panicking", || vec![Box::new(panicking())]);
/// Has two models.
const PAIR: System = system("pair", || {
    vec![Box::new(pair_of("pair/a")), Box::new(pair_of("pair/b"))]
});
/// Has descriptions with markup and control characters.
const ODD: System = system("odd", || vec![Box::new(odd())]);
/// Has no models.
const BARE: System = system("bare", Vec::new);

pub(crate) const SYSTEMS: &[System] =
    &[TANK, LEAKY, BROKEN, SILENT, BIG, PANICKING, PAIR, ODD, BARE];

/// The tank with one variant fewer and larger tanks, and the pair.
pub(crate) const CHANGED: &[System] = &[system("tank", || vec![Box::new(changed())]), PAIR];

const fn system(name: &'static str, models: fn() -> Vec<Box<dyn Subject>>) -> System {
    System {
        name,
        summary: "tanks that are filled and drained",
        models,
        replay: |_, _| Err(std::io::Error::other("tanks leave no trace")),
        not_expressible: &[NotExpressible {
            id: "T-9",
            reason: "rust is not modelled",
        }],
    }
}

/// Registers the model that `build` returns for a budget.
fn tanks(name: &'static str, build: fn(Budget) -> Tanks, variants: Vec<VariantOf<Tanks>>) -> Named {
    let check = move |budget| Check::declared(build(budget)).documented(Tanks::stated);
    model_with(name, check, variants)
}

fn sized(budget: Budget) -> Tanks {
    let tanks = match budget {
        Budget::Quick => 2,
        Budget::Full => 3,
    };
    Tanks { tanks, ..CORRECT }
}

fn no_guard() -> VariantOf<Tanks> {
    VariantOf::new(NO_GUARD, |model: &mut Tanks| model.is_guarded = false)
}

fn guarded() -> Named {
    let unfair = VariantOf::new(UNFAIR, |model: &mut Tanks| model.is_fair = false);
    tanks("tank/guarded", sized, vec![no_guard(), unfair])
}

fn changed() -> Named {
    let build = |budget| Tanks {
        capacity: 4,
        ..sized(budget)
    };
    tanks("tank/guarded", build, vec![no_guard()])
}

fn leaky() -> Named {
    let harmless = Variant {
        name: "harmless",
        origin: Origin::Mutant,
        status: None,
        ..NO_GUARD
    };
    tanks(
        "leaky/tank",
        |_| CORRECT,
        vec![VariantOf::new(harmless, |_| ())],
    )
}

fn broken() -> Named {
    let build = |_| Tanks {
        is_guarded: false,
        is_fair: false,
        ..CORRECT
    };
    tanks("broken/tank", build, Vec::new())
}

fn silent() -> Named {
    let build = |_| Tanks {
        steams: true,
        tanks: 0,
        ..CORRECT
    };
    tanks("silent/tank", build, Vec::new())
}

fn big() -> Named {
    let build = |_| Tanks {
        tanks: 12,
        capacity: 9,
        ..CORRECT
    };
    tanks("big/tanks", build, Vec::new())
}

fn panicking() -> Named {
    let build = |_| Tanks {
        panics: true,
        ..CORRECT
    };
    tanks("panicking/tank", build, Vec::new())
}

fn odd() -> Named {
    let build = |budget| Tanks {
        is_odd: true,
        ..sized(budget)
    };
    tanks("odd/tank", build, vec![no_guard()])
}

fn pair_of(name: &'static str) -> Named {
    tanks(name, |_| CORRECT, Vec::new())
}

const NO_GUARD: Variant = Variant {
    name: "no_guard",
    ids: &["T-1", "T-2"],
    violates: &["never_overflows"],
    origin: Origin::Upstream,
    status: Some(Status::Present),
    statement: "A full tank can be filled.",
};

const UNFAIR: Variant = Variant {
    name: "unfair",
    ids: &[],
    violates: &["gets_water"],
    origin: Origin::Mutant,
    status: None,
    statement: "Nobody has to fill a tank.",
};

const CORRECT: Tanks = Tanks {
    tanks: 1,
    capacity: 3,
    is_guarded: true,
    is_fair: true,
    steams: false,
    panics: false,
    is_odd: false,
};

#[derive(Clone, Copy, Debug)]
struct Tanks {
    tanks: usize,
    capacity: u8,
    is_guarded: bool,
    is_fair: bool,
    steams: bool,
    panics: bool,
    /// Whether action descriptions contain text that a browser or terminal could interpret.
    is_odd: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Fill(usize),
    Drain(usize),
    Idle,
}

impl Model for Tanks {
    type State = Vec<u8>;
    type Action = Action;

    fn init_states(&self) -> Vec<Vec<u8>> {
        vec![vec![0; self.tanks]]
    }

    fn actions(&self, _levels: &Vec<u8>, actions: &mut Vec<Action>) {
        actions.push(Action::Idle);
        for tank in 0..self.tanks {
            actions.extend([Action::Fill(tank), Action::Drain(tank)]);
        }
    }

    fn next_state(&self, levels: &Vec<u8>, action: Action) -> Option<Vec<u8>> {
        assert!(!self.panics, "this model panics on purpose");
        let mut next = levels.clone();
        // Without its guard a tank overflows by one at most, so that the space stays finite.
        let most = self.capacity + u8::from(!self.is_guarded);
        match action {
            Action::Fill(tank) if next[tank] < most => next[tank] += 1,
            Action::Drain(tank) if next[tank] > 0 => next[tank] -= 1,
            Action::Idle => {}
            Action::Fill(_) | Action::Drain(_) => return None,
        }
        Some(next)
    }
}

impl Checkable for Tanks {
    fn bounds(&self) -> Bounds {
        let mut bounds = Bounds::new();
        bounds.insert("capacity".into(), self.capacity.into());
        bounds.insert("tanks".into(), self.tanks.into());
        bounds
    }

    fn kinds(&self) -> Vec<&'static str> {
        match self.steams {
            true => vec!["fill", "drain", "idle", "steam"],
            false => vec!["fill", "drain", "idle"],
        }
    }

    fn kind_of(&self, action: &Action) -> &'static str {
        match action {
            Action::Fill(_) => "fill",
            Action::Drain(_) => "drain",
            Action::Idle => "idle",
        }
    }

    fn instance_of(&self, action: &Action) -> u64 {
        match action {
            Action::Fill(tank) | Action::Drain(tank) => *tank as u64,
            Action::Idle => 0,
        }
    }

    fn describe(&self, action: &Action) -> String {
        match action {
            Action::Fill(tank) if self.is_odd => {
                format!("fill <script>document.title = \"run\"</script>\u{1b}[31m {tank}")
            }
            Action::Fill(tank) => format!("fill tank {tank}"),
            Action::Drain(tank) => format!("drain tank {tank}"),
            Action::Idle => "idle".to_owned(),
        }
    }

    fn mark(&self, action: &Action) -> Option<Mark> {
        match action {
            Action::Fill(tank) | Action::Drain(tank) => {
                Some(Mark::new(MarkKind::Local, format!("tank {tank}")))
            }
            Action::Idle => None,
        }
    }

    fn claims(&self) -> Vec<Claim<Self>> {
        claims(self.stated())
    }
}

impl Tanks {
    fn stated(&self) -> Vec<Stated<Self>> {
        let fairness = match self.is_fair {
            true => Fairness {
                weak: &["fill"],
                strong: &[],
            },
            false => Fairness::default(),
        };
        let never_overflows =
            Claim::always("never_overflows", |model: &Tanks, levels: &Vec<u8>| {
                levels.iter().all(|level| *level <= model.capacity)
            });
        let is_full = Claim::sometimes("is_full", |model: &Tanks, levels: &Vec<u8>| {
            levels.contains(&model.capacity)
        });
        let gets_water = Claim {
            name: "gets_water",
            goal: Goal::Eventually(|_, levels: &Vec<u8>| levels.iter().any(|level| *level > 0)),
            fairness,
        };
        vec![
            never_overflows
                .stated("No tank holds more than its capacity.")
                .id("TNK-S1")
                .witness("is_full"),
            is_full.stated("A tank is full."),
            gets_water.stated("Some tank gets water.").id("TNK-L1"),
        ]
    }
}
