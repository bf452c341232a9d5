//! Every model can be checked with any one of its bounds raised.

use concord::models::SYSTEMS;
use concord::models::checker::Limits;
use concord::models::registry::Budget;

/// A fault that a property assumes absent may violate that property, but the model must not fail or panic, and the
/// violation must have a cause.
#[test]
fn raised_bounds_give_a_verdict() {
    let limits = Limits {
        max_states: Some(1500),
        ..super::limits(1)
    };
    let mut violations = 0;
    for system in SYSTEMS {
        for (index, model) in (system.models)().iter().enumerate() {
            for (bound, value) in model.bounds(Budget::Quick) {
                let mut model = (system.models)().swap_remove(index);
                let raise = |value| model.set_bound(&bound, value + 1).ok();
                if value.as_u64().and_then(raise).is_none() {
                    continue;
                }
                let outcome = model.check(None, Budget::Quick, &limits, &());
                for found in &outcome.counterexamples {
                    let cause = model.explain(found).expect("it replays").cause;
                    let run = format!("{} with more {bound}: {}", model.name(), found.property);
                    assert!(!cause.contains("panics"), "{run}: {cause}");
                    assert!(!cause.is_empty() && !cause.ends_with(' '), "{run}: {cause}");
                    violations += 1;
                }
            }
        }
    }
    assert!(violations > 0);
}

#[test]
fn causal_delivery_survives_a_partition() {
    let mut model = super::repeated_calls::model("causal/text_three_writers", 2);
    model.set_bound("partitions", 1).expect("it is a cluster");
    let outcome = model.check(None, Budget::Quick, &super::limits(2), &());
    assert!(outcome.run.complete);
    assert_eq!(outcome.counterexamples, []);
}
