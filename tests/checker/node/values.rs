//! The values that JSON carries unchanged to and from a node, and those that a check refuses.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap, HashSet};

use concord_checker::Checked;
use concord_checker::engine::Walks;
use concord_node::{Context, Key, Model, Node, Nodes, Scenario};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

#[derive(Clone, Serialize, Deserialize)]
enum Sample {
    Patch(Option<Option<u8>>),
    Flag(Option<()>),
    Float(Option<f64>),
    Untagged(Vec<Untagged>),
    Keys(BTreeMap<Untagged, u8>),
    Tables(HashMap<char, Option<u8>>, HashSet<Option<u8>>),
    Mixed((u8, char), Cow<'static, str>, Value),
    Cached {
        #[serde(skip)]
        _hidden: u8,
        #[serde(skip_deserializing)]
        shown: (Option<u8>, Vec<u8>),
    },
    KeptPatch {
        #[serde(
            default,
            deserialize_with = "present",
            skip_serializing_if = "Option::is_none"
        )]
        age: Option<Option<u8>>,
    },
    #[serde(untagged)]
    Ping(u8),
    #[serde(untagged)]
    Pong(u8),
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(untagged)]
enum Untagged {
    Small(u8),
    Large(u64),
    Text(String),
    Read { key: u8 },
    Write { key: u8, value: u8 },
}

fn present<'de, D: Deserializer<'de>>(field: D) -> Result<Option<Option<u8>>, D::Error> {
    Option::deserialize(field).map(Some)
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Place {
    Message,
    Reply,
    View,
    Call,
    Disk,
}

const PLACES: [(Place, &str); 5] = [
    (Place::Message, "message"),
    (Place::Reply, "reply"),
    (Place::View, "view"),
    (Place::Call, "call"),
    (Place::Disk, "saved value"),
];

/// Puts a sample in one place, and a plain value in the others.
#[derive(Clone)]
struct Carrier(Place, Sample);

impl Carrier {
    fn value(&self, place: Place) -> Sample {
        if place == self.0 {
            self.1.clone()
        } else {
            Sample::Patch(None)
        }
    }
}

impl Node for Carrier {
    type Call = Sample;
    type Reply = Sample;
    type Message = Sample;
    type Timer = ();
    type View = Sample;

    fn start(context: &mut Context<Self>) -> Self {
        // This has the JSON of `Patch(Some(None))`, so a search memoizes its restart before that is saved.
        if context.durable::<Sample>().is_none() {
            context.save(&Sample::Patch(None));
        }
        context.config::<Carrier>().clone()
    }

    fn call(&mut self, id: u32, _: Sample, context: &mut Context<Self>) {
        context.send(0, self.value(Place::Message));
        context.reply(id, self.value(Place::Reply));
    }

    fn receive(&mut self, _: usize, _: Sample, context: &mut Context<Self>) {
        context.save(&self.value(Place::Disk));
    }

    fn view(&self) -> Sample {
        self.value(Place::View)
    }

    fn ops(&self) -> Vec<Sample> {
        vec![self.value(Place::Call)]
    }

    fn key(&self) -> Option<Key> {
        Some(Key::new(()))
    }
}

fn one_call() -> Scenario {
    Scenario::without_faults().nodes(1).calls(1)
}

fn carrier(scenario: Scenario, place: Place, sample: &Sample) -> Nodes<Carrier> {
    Nodes::replayed(scenario).config(Carrier(place, sample.clone()))
}

/// Returns a cluster in which every value is decoded.
fn decoding(place: Place, sample: &Sample) -> Nodes<Carrier> {
    carrier(one_call().crashes(1), place, sample).history_invariant("reads", |_, _| true)
}

fn shadowed_write() -> Sample {
    Sample::Untagged(vec![Untagged::Write { key: 1, value: 2 }])
}

#[track_caller]
fn assert_refuses(checked: &Checked<Model>, subject: &str, change: &str) {
    let error = checked.error().unwrap_or_default();
    let is_named = error.contains(&format!("JSON changes the {subject} "));
    assert!(
        is_named && error.contains(change),
        "{subject}, {change}: {checked}"
    );
}

#[test]
fn harmless_conversions_are_accepted_in_every_place() {
    let options = || (0..8).map(|number| (number % 2 == 0).then_some(number));
    for sample in [
        Sample::Patch(Some(Some(0))),
        Sample::Float(Some(2.0)),
        Sample::Untagged(vec![Untagged::Large(256), Untagged::Read { key: 1 }]),
        Sample::Tables(('a'..).zip(options()).collect(), options().collect()),
        Sample::Mixed((1, 'a'), "b".into(), json!({ "c": [null, -1, 0.5] })),
        Sample::Cached {
            _hidden: 1,
            shown: (Some(1), vec![1]),
        },
        Sample::KeptPatch { age: Some(None) },
        Sample::Ping(1),
    ] {
        for (place, _) in PLACES {
            decoding(place, &sample)
                .check()
                .allow("no_change")
                .allow("vacuous:converges")
                .run()
                .assert_holds();
        }
        _ = carrier(
            one_call()
                .clients([[sample.clone()]])
                .expect(sample.clone()),
            Place::View,
            &sample,
        )
        .check();
    }
}

#[test]
fn changed_values_are_refused_by_name_in_every_place() {
    for (sample, change) in [
        (Sample::Patch(Some(None)), "Some(None) becomes None"),
        (Sample::Flag(Some(())), "Some(()) becomes None"),
        (Sample::Float(Some(f64::NAN)), "Some(NaN) becomes None"),
        (
            Sample::Float(Some(f64::INFINITY)),
            "Some(infinity) becomes None",
        ),
        (
            Sample::Untagged(vec![Untagged::Large(255)]),
            "at `[_]`, u64 becomes u8",
        ),
        (
            shadowed_write(),
            "with .key, .value becomes Untagged with .key",
        ),
        (
            Sample::Keys([(Untagged::Small(1), 1)].into()),
            "at `.keys()`, u8 becomes a string",
        ),
        (Sample::Pong(1), "its variant becomes another one"),
    ] {
        for (place, subject) in PLACES {
            assert_refuses(&decoding(place, &sample).run(), subject, change);
        }
    }
}

#[test]
fn walks_refuse_changed_values() {
    for (place, subject) in PLACES {
        let nodes = decoding(place, &Sample::Patch(Some(None)));
        let checked = nodes.simulate(Walks::new(1, 1_000, 20));
        assert_refuses(&checked, subject, "Some(None) becomes None");
    }
}

#[test]
fn changed_values_that_nothing_reads_are_accepted() {
    for place in [Place::Reply, Place::View, Place::Disk] {
        let nodes = carrier(
            one_call().converges(false),
            place,
            &Sample::Patch(Some(None)),
        );
        nodes.run().assert_holds();
    }
}

#[test]
fn compared_view_is_refused_only_if_another_view_has_its_json() {
    carrier(one_call(), Place::View, &shadowed_write())
        .check()
        .allow("no_change")
        .allow("vacuous:converges")
        .run()
        .assert_holds();
    for sample in [Sample::Pong(1), Sample::Float(Some(f64::NAN))] {
        assert_refuses(
            &carrier(one_call(), Place::View, &sample).run(),
            "view",
            "becomes",
        );
    }
}

/// Has the configured view of its node, and returns it to every call.
#[derive(Clone)]
struct Viewer<T>(T);

impl<T: Clone + Serialize + DeserializeOwned + Send + Sync + 'static> Node for Viewer<T> {
    type Call = Value;
    type Reply = T;
    type Message = ();
    type Timer = ();
    type View = T;

    fn start(context: &mut Context<Self>) -> Self {
        let node = context.node();
        Viewer(context.config::<[T; 2]>()[node].clone())
    }

    fn call(&mut self, id: u32, _: Value, context: &mut Context<Self>) {
        context.reply(id, self.0.clone());
    }

    fn receive(&mut self, _: usize, (): (), _: &mut Context<Self>) {}

    fn view(&self) -> T {
        self.0.clone()
    }

    fn key(&self) -> Option<Key> {
        Some(Key::new(()))
    }
}

fn no_calls() -> Scenario {
    Scenario::without_faults().calls(0)
}

/// Asserts that each of these views converges with itself and is expected as itself, and as no other.
fn assert_distinct_views<T>(views: &[T])
where
    T: Clone + Serialize + DeserializeOwned + Send + Sync + 'static,
{
    let nodes = |scenario, views: [&T; 2]| {
        Nodes::<Viewer<T>>::replayed(scenario).config(views.map(T::clone))
    };
    for (index, view) in views.iter().enumerate() {
        for (other_index, other) in views.iter().enumerate() {
            for checked in [
                nodes(no_calls(), [view, other]).run(),
                nodes(no_calls(), [view, other]).simulate(Walks::new(1, 2, 5)),
                nodes(no_calls().expect(other), [view, view]).run(),
            ] {
                assert_eq!(checked.error(), None);
                assert_eq!(checked.has_violation(), index != other_index, "{checked}");
            }
        }
    }
}

#[test]
fn infinite_views_are_compared_exactly() {
    #[derive(Clone, Serialize, Deserialize)]
    enum Prices {
        Range { low: f32, high: Option<f64> },
        Table(BTreeMap<u8, (f64, Vec<f64>)>),
    }
    let range = |low, high| Prices::Range { low, high };
    let table = |first, second| Prices::Table([(1, (first, vec![second]))].into());
    assert_distinct_views(&[f64::INFINITY, f64::NEG_INFINITY, f64::MAX]);
    assert_distinct_views(&[
        range(f32::INFINITY, None),
        range(f32::NEG_INFINITY, None),
        range(f32::INFINITY, Some(f64::INFINITY)),
        table(f64::INFINITY, f64::INFINITY),
        table(f64::NEG_INFINITY, f64::INFINITY),
        table(f64::INFINITY, f64::NEG_INFINITY),
    ]);
}

#[test]
fn infinite_view_is_refused_if_another_part_becomes_null() {
    let view = (f64::INFINITY, Some(None::<u8>));
    let nodes = Nodes::<Viewer<(f64, Option<Option<u8>>)>>::replayed(no_calls());
    let checked = nodes.config([view; 2]).run();
    assert_refuses(&checked, "view", "Some(None) becomes null");
}

#[test]
fn consistency_level_reads_infinity_as_an_unset_register() {
    for level in ["linearizable", "eventual"] {
        let text = format!("{level} = 'register'\ncalls = [[{{ type = 'read' }}], []]");
        let scenario = || Scenario::read(text.as_bytes()).unwrap();
        let plain = Nodes::<Viewer<f64>>::replayed(scenario());
        let checked = plain.config([f64::INFINITY; 2]).run();
        assert_eq!(
            checked.verdict(level),
            concord_search::model::Verdict::Holds,
            "{checked}"
        );
        let optional = Nodes::<Viewer<Option<f64>>>::replayed(scenario());
        let checked = optional.config([Some(f64::INFINITY); 2]).run();
        assert_refuses(&checked, "reply", "Some(infinity) becomes null");
    }
}

#[test]
#[should_panic(expected = "the expected view null of type `f64`: infinity becomes null")]
fn expected_infinity_is_refused_if_a_predicate_decodes_the_views() {
    let nodes = Nodes::<Viewer<Option<f64>>>::replayed(no_calls().expect(f64::INFINITY));
    _ = nodes.history_invariant("reads", |_, _| true).check();
}

#[test]
#[should_panic(expected = "invalid scenario: JSON changes the call 1 ")]
fn changed_call_of_a_scenario_is_refused() {
    _ = Nodes::<Carrier>::replayed(one_call().clients([[Sample::Pong(1)]])).check();
}

#[test]
#[should_panic(expected = "the expected view null of type `f64`: NaN becomes null")]
fn changed_expected_view_is_refused() {
    _ = Nodes::<Carrier>::replayed(one_call().expect(f64::NAN)).check();
}

#[test]
fn scenario_file_refuses_values_that_json_changes() {
    for (text, why) in [
        ("calls = [[{ value = nan }]]", "`calls` has `nan` or `inf`"),
        ("expect = -inf", "`expect` has `nan` or `inf`"),
        ("expect = [1979-05-27]", "`expect` has a date"),
        (
            r#"{"expect":18446744073709551616}"#,
            "18446744073709551616 does not fit",
        ),
    ] {
        let error = Scenario::read(text.as_bytes()).err().unwrap().to_string();
        assert!(error.contains(why), "{error}");
    }
    let exact = r#"{"expect":[null,1e300,18446744073709551615,"18446744073709551616"]}"#;
    assert!(Scenario::read(exact.as_bytes()).is_ok());
}

#[test]
fn failed_start_gets_no_warning_about_a_missing_view() {
    // The start panics without a configuration.
    let checked = Nodes::<Carrier>::replayed(one_call()).run();
    assert!(checked.has_violation(), "{checked}");
    assert!(!checked.to_string().contains("`view`"), "{checked}");
}

/// Sends itself maps with integer keys in a `Cow`, and replies twice for each entry, with the configured offsets.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Replier;

impl Node for Replier {
    type Call = ();
    type Reply = u8;
    type Message = Cow<'static, BTreeMap<u32, u8>>;
    type Timer = ();
    type View = ();

    fn start(_: &mut Context<Self>) -> Self {
        Replier
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        static EMPTY: BTreeMap<u32, u8> = BTreeMap::new();
        context.send(0, Cow::Borrowed(&EMPTY));
        for base in [10, 20] {
            context.send(0, Cow::Owned([(id, base)].into()));
        }
    }

    fn receive(&mut self, _: usize, calls: Self::Message, context: &mut Context<Self>) {
        for (id, base) in &*calls {
            for offset in *context.config::<[u8; 2]>() {
                context.reply(*id, base + offset);
            }
        }
    }

    fn view(&self) {}
}

#[test]
fn only_different_replies_within_one_step_are_an_omission() {
    let scenario = one_call().clients([[()]]).converges(false);
    for (offsets, differ) in [([0_u8, 0], false), ([0, 1], true)] {
        let check = || {
            Nodes::<Replier>::cloned(scenario.clone())
                .config(offsets)
                .check()
        };
        assert_eq!(check().run().holds(), !differ);
        for checked in [check().run(), check().simulate(Walks::new(1, 20, 10))] {
            assert_eq!(
                checked.to_string().contains("two different replies"),
                differ,
                "{checked}"
            );
        }
    }
}
