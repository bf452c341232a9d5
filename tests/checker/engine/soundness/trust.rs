//! Tests that a search beyond its budget relies on `Hash` only on evidence or by declaration.

use concord_search::assurance::{Comparison, HashTrust};

use super::*;

/// The budget is spent after about 1,000 states.
const LEN: u32 = 1_500;

/// A line of states, whose last also leads to an unequal twin of a state far behind it.
struct Line<T> {
    mark: fn(u32, bool) -> T,
    has_twin: bool,
}

#[derive(Clone, Debug, Hash, PartialEq)]
struct Place<T> {
    index: u32,
    mark: T,
    ballast: String,
}

impl<T: Clone + Debug + Hash + PartialEq> Line<T> {
    fn place(&self, index: u32, is_twin: bool) -> Place<T> {
        Place {
            index,
            mark: (self.mark)(index, is_twin),
            ballast: "x".repeat(32 << 10),
        }
    }
}

impl<T: Clone + Debug + Hash + PartialEq> Model for Line<T> {
    type State = Place<T>;
    type Action = ();

    fn init_states(&self) -> Vec<Place<T>> {
        vec![self.place(0, false)]
    }

    fn actions(&self, place: &Place<T>, actions: &mut Vec<()>) {
        actions.extend((place.mark == (self.mark)(place.index, false)).then_some(()));
    }

    fn next_state(&self, place: &Place<T>, (): ()) -> Option<Place<T>> {
        if place.index < LEN {
            return Some(self.place(place.index + 1, false));
        }
        self.has_twin.then(|| self.place(LEN - 99, true))
    }
}

fn check<T>(mark: fn(u32, bool) -> T, has_twin: bool) -> Check<Line<T>>
where
    T: Clone + Debug + Hash + PartialEq + Send + Sync + 'static,
{
    Check::new(Line { mark, has_twin }).always("no twin", |line, place| {
        place.mark == (line.mark)(place.index, false)
    })
}

#[derive(Clone, Debug, PartialEq)]
struct Coarse {
    is_twin: bool,
}

impl Hash for Coarse {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// Returns a mark whose coarse `Hash` shows in every state.
fn early(_: u32, is_twin: bool) -> Coarse {
    Coarse { is_twin }
}

/// Returns a mark whose coarse `Hash` shows in one state beyond the budget.
fn late(index: u32, is_twin: bool) -> Option<Coarse> {
    (index == LEN - 99).then_some(Coarse { is_twin })
}

fn identity<M: Searchable>(checked: &Checked<M>) -> (Comparison, Option<HashTrust>) {
    let assurance = checked.assurance().unwrap();
    (assurance.comparison, assurance.hash)
}

#[test]
#[ignore = "long"]
fn derived_hash_is_trusted_beyond_the_budget() {
    let check = || check(|index, _| (index % 3 == 0).then_some(index), false);
    let shared = shared(&check).into_iter().map(Result::unwrap);
    for checked in shared.chain(locally(&check)) {
        checked.assert_holds();
        assert_eq!(
            identity(&checked),
            (Comparison::Sampled, Some(HashTrust::Tested))
        );
    }
}

#[test]
fn omitted_field_hides_no_violation_beyond_the_budget() {
    let steps = Some(LEN as usize + 1);
    for checked in locally(&|| check(early, true)) {
        assert_eq!(checked.steps("no twin"), steps);
    }
    for checked in locally(&|| check(late, true)) {
        assert_eq!(checked.steps("no twin"), steps);
    }
}

#[test]
#[ignore = "long"]
fn search_that_shares_its_fingerprints_refuses_a_collision_beyond_the_budget() {
    for result in shared(&|| check(early, true)) {
        assert_says(
            result.err().unwrap(),
            "two unequal values have one fingerprint",
        );
    }
    for result in shared(&|| check(late, true)) {
        assert_says(
            result.err().unwrap(),
            "two unequal values have one fingerprint",
        );
    }
}

#[test]
#[ignore = "long"]
fn doubted_hash_without_a_collision_gives_an_exact_pass_that_says_why() {
    let check = || check(late, false);
    let shared = shared(&check).into_iter().map(Result::unwrap);
    for checked in shared.chain(locally(&check)) {
        checked.assert_holds();
        assert_eq!(
            identity(&checked),
            (Comparison::Exact, Some(HashTrust::Doubted))
        );
        assert_says(checked, "`Hash` is not trusted, because it");
    }
}

#[test]
#[ignore = "long"]
fn resumed_search_distrusts_a_hash_whichever_run_meets_its_flaw() {
    // At the first depth, neither run spends its budget. At the second, only the first run meets the coarse mark.
    for depth in [LEN / 2, LEN - 50] {
        let folder = tempfile::tempdir().unwrap();
        let disk = Disk::checkpoint(folder.path());
        let begun = check(late, true).max_depth(depth as usize);
        assert!(!begun.run_on_disk(&disk).unwrap().holds());
        assert_says(
            check(late, true).run_on_disk(&disk).err().unwrap(),
            "two unequal values have one fingerprint",
        );
        let folder = tempfile::tempdir().unwrap();
        let disk = Disk::checkpoint(folder.path());
        let begun = check(late, false).max_depth(depth as usize);
        assert!(!begun.run_on_disk(&disk).unwrap().holds());
        let resumed = check(late, false).run_on_disk(&disk).unwrap();
        assert_eq!(
            identity(&resumed),
            (Comparison::Exact, Some(HashTrust::Doubted))
        );
    }
}

#[test]
fn declared_hash_ends_a_model_whose_omitted_field_grows() {
    let check = || {
        let model = plane(|Point(x, _, steps)| vec![go(0, "go", Point((x + 1) % 5, 0, steps + 1))]);
        Check::new(model).always("small", |_, point| point.0 < 5)
    };
    for checked in everywhere(&|| check().trust_hash()) {
        checked.assert_holds();
        assert_eq!(checked.states(), 5);
        assert_says(checked, "Hash is declared to be their identity");
    }
    let exact = check().trust_hash().exact().max_states(50).run();
    assert_eq!((exact.states(), exact.holds()), (50, false));
    assert_says(exact, "`Check::trust_hash`");
}
