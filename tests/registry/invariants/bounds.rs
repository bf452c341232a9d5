//! A user can set every printed bound, and gets an error for one that has no effect.

use concord::advanced::Named;
use concord::models::invariants::{self, Event};
use concord_checker::registry::{Budget, Subject as _};

use super::search;

fn all_models() -> impl Iterator<Item = Named> {
    let all = [
        invariants::counter().always("true", |_| true).models(),
        invariants::causal().always("true", |_| true).models(),
        invariants::pullsync().always("true", |_| true).models(),
        invariants::catalog().always("true", |_| true).models(),
        invariants::broadcast().always("true", |_| true).models(),
    ];
    all.into_iter().flatten()
}

#[test]
fn every_printed_bound_can_be_changed_and_changes_no_other() {
    for model in all_models() {
        let bounds = model.bounds(Budget::Quick);
        for (name, value) in &bounds {
            let value = value.as_u64().expect("a bound is a number");
            let mut changed = model.clone();
            let accepted = [value + 1, value.saturating_sub(1)]
                .into_iter()
                .find(|to| changed.set_bound(name, *to).is_ok());
            let mut expected = bounds.clone();
            expected[name] = accepted
                .unwrap_or_else(|| panic!("{} refuses {name}", model.name()))
                .into();
            assert_eq!(changed.bounds(Budget::Quick), expected, "{}", model.name());
        }
    }
}

#[test]
fn nodes_and_calls_change_the_searches_of_the_catalog_and_the_broadcaster() {
    let catalog = invariants::catalog()
        .bound("nodes", 3)
        .bound("edits", 1)
        .bound("crashes", 0);
    let [catalog, _] = catalog
        .maximize("nodes", |view| view.nodes.len())
        .maximize("calls", |view| {
            view.count(Event::Save) + view.count(Event::Split)
        })
        .models();
    let values = |model| {
        Vec::from_iter(
            search(model, 50_000)
                .maxima
                .iter()
                .map(|it| (it.value, it.is_exact)),
        )
    };
    assert_eq!(values(&catalog), [(3, true), (1, true)]);

    let broadcast = invariants::broadcast()
        .bound("messages", 3)
        .bound("consumers", 0)
        .bound("publishers", 0);
    let [broadcast, _] = broadcast
        .maximize("dropped", |view| view.nodes[0].dropped)
        .models();
    assert_eq!(values(&broadcast), [(3, true)]);
}

#[test]
fn bound_on_an_impossible_fault_is_an_error_with_its_remedy() {
    let counter = || invariants::counter().always("true", |_| true);
    for (questions, remedy) in [
        (
            counter().without(Event::Crash).bound("crashes", 1),
            "do not rule out `Event::Crash`",
        ),
        (
            counter().without_faults().bound("faults", 1),
            "do not rule out all faults",
        ),
        (counter().bound("restores", 1), "also set backups=1"),
        (counter().bound("crash", 1), "expected one of: "),
        (
            counter().only_faults([Event::StoreError]),
            "no fault StoreError, only [Shutdown, ",
        ),
    ] {
        let error = search(&questions.models()[0], 10)
            .error
            .expect("it is refused");
        assert!(error.contains(remedy), "{error}");
    }
    let [possible, _] = counter().bound("restores", 1).bound("backups", 1).models();
    assert_eq!(search(&possible, 10).error, None);
}

#[test]
fn later_choice_of_faults_replaces_the_earlier_one() {
    let counter = invariants::counter()
        .only_faults([Event::Crash])
        .only_faults([Event::DiskLoss])
        .bound("calls", 1)
        .bound("preemptions", 0);
    let [searched, _] = counter
        .maximize("crashes", |view| view.count(Event::Crash))
        .maximize("losses", |view| view.count(Event::DiskLoss))
        .models();
    let maxima = search(&searched, 50_000).maxima;
    assert_eq!(Vec::from_iter(maxima.iter().map(|it| it.value)), [0, 1]);
}

#[test]
fn budget_of_a_chosen_fault_is_its_limit() {
    let counter = invariants::counter()
        .only_faults([Event::Crash, Event::DiskLoss])
        .bound("crashes", 2)
        .bound("calls", 0)
        .bound("preemptions", 0);
    let [searched, _] = counter
        .maximize("crashes", |view| view.count(Event::Crash))
        .maximize("losses", |view| view.count(Event::DiskLoss))
        .models();
    let maxima = search(&searched, 50_000).maxima;
    assert_eq!(Vec::from_iter(maxima.iter().map(|it| it.value)), [2, 1]);

    // Some kinds of shutdowns need damage, which is ruled out here.
    let causal = invariants::causal().only_faults([Event::Crash, Event::Shutdown]);
    let [searched, _] = causal.bound("crashes", 1).always("true", |_| true).models();
    assert_eq!(search(&searched, 10).error, None);
}

#[test]
fn later_budget_of_a_chosen_fault_is_its_limit_too() {
    let counter = invariants::counter().only_faults([Event::Crash, Event::DiskLoss]);
    let [mut later, _] = counter.models();
    later.set_bound("data_losses", 0).unwrap();
    let [earlier, _] = counter.bound("data_losses", 0).models();
    let bounds = later.bounds(Budget::Quick);
    assert_eq!(bounds, earlier.bounds(Budget::Quick));
    assert_eq!([&bounds["crashes"], &bounds["faults"]], [1, 0]);
}

#[test]
fn fault_that_includes_a_call_is_named_in_the_verdict() {
    let names_it = |faults: &[Event]| {
        let causal = invariants::causal().only_faults(faults.iter().copied());
        let [searched, _] = causal.bound("calls", 0).always("true", |_| true).models();
        let restrictions = search(&searched, 50_000).assurance.unwrap().restrictions;
        let mut texts = restrictions.iter().map(ToString::to_string);
        texts.any(|text| text.contains("a call beyond the bound"))
    };
    assert_eq!([names_it(&[Event::Crash]), names_it(&[])], [true, false]);
}

#[test]
fn excluded_fault_has_no_budget() {
    let [searched, _] = invariants::pullsync().without(Event::Crash).models();
    let bounds = searched.bounds(Budget::Quick);
    assert_eq!([&bounds["crashes"], &bounds["data_losses"]], [0, 1]);
}
