//! Times each operation of `PnCounters` beside maps of other libraries' counters. An operation on one key is timed in
//! batches of [`BATCH`].

mod inputs;
mod peers;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::hint::black_box;
use std::time::Duration;

use concord_counter::{CounterDelta, PnCounters, SavedCounters};
use inputs::{Input, Keys, Shape, generation};
use mimalloc::MiMalloc;
use peers::{Counter, Crdts, Kit, Map, Tracked};
use support::rounds::timed;
use support::survey::{self, CONCORD, Survey};

/// The allocator of the command.
#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;

const BATCH: usize = 1_000;

const SHAPES: [Shape; 6] = [
    (Keys::Short, 16, 3),
    (Keys::Uuid, 1_000, 50),
    (Keys::Url, 10_000, 3),
    (Keys::Short, 100, 1_000),
    (Keys::Short, 100_000, 3),
    (Keys::Uuid, 100_000, 3),
];

/// Measures a row. Each side is an expression that makes a closure. That of the baselines is made once for each library,
/// with its map and its type of counter.
macro_rules! row {
    ($survey:ident, $input:ident, $name:expr, $ours:expr, |$map:ident: $counter:ident| $theirs:expr) => {
        $survey.row(&format!("{}, {}", $name, $input.name), |rounds| {
            rounds.add(CONCORD, $ours);
            {
                type $counter = Kit;
                let $map = &$input.kit;
                rounds.add($counter::NAME, $theirs);
            }
            type $counter = Crdts;
            let $map = &$input.crdts;
            rounds.add($counter::NAME, $theirs);
        })
    };
}

fn main() {
    survey::run("counter_operations", |survey| {
        for shape in SHAPES {
            let input = Input::new(shape);
            single_keys(survey, &input, shape);
            exchanges(survey, &input);
            arrivals(survey, &input);
            // With more keys, these rows would take minutes.
            if input.keys.len() <= 10_000 {
                whole_maps(survey, &input);
            }
        }
    });
}

/// Returns a function that passes the next batch of requests to `request`, each as the index of its key, and its text in `texts`.
fn batches<'a, R>(
    input: &'a Input,
    texts: &'a [String],
    mut request: impl FnMut(usize, &str) -> R + 'a,
) -> impl FnMut() + 'a {
    let mut batches = input
        .requests
        .chunks(BATCH)
        .zip(texts.chunks(BATCH))
        .cycle();
    move || {
        let (indices, texts) = batches.next().expect("there are requests");
        for (&index, text) in indices.iter().zip(texts) {
            black_box(request(index, text));
        }
    }
}

fn single_keys(survey: &mut Survey, input: &Input, shape: Shape) {
    let Input {
        ours,
        keys,
        present,
        absent,
        ..
    } = input;
    let increments = || {
        let mut ours = ours.clone();
        batches(input, present, move |_, key| ours.increment(key, 1).ok())
    };
    row!(survey, input, "increment", increments(), |map: C| {
        counts(input, map, C::add)
    });
    // The baselines add up all writers to return the new value, which not every caller needs.
    row!(
        survey,
        input,
        "increment, peer returns no value",
        increments(),
        |map: C| {
            let mut map = map.clone();
            batches(input, present, move |_, key| map.update(key, C::add))
        }
    );
    if keys.len() <= 10_000 {
        let by_handle = || {
            let mut ours = ours.clone();
            let mut handles = Vec::from_iter(keys.iter().map(|key| ours.handle(key)));
            batches(input, present, move |index, _| {
                handles[index].increment(&mut ours, 1).ok()
            })
        };
        row!(
            survey,
            input,
            "increment by a handle",
            by_handle(),
            |map: C| counts(input, map, C::add)
        );
    }
    if shape.0 == Keys::Url {
        let decrements = || {
            let mut ours = ours.clone();
            batches(input, present, move |_, key| ours.decrement(key, 1).ok())
        };
        row!(survey, input, "decrement", decrements(), |map: C| {
            counts(input, map, C::subtract)
        });
        let differences = || batches(input, present, |_, key| ours.difference(key));
        row!(survey, input, "difference", differences(), |map: C| {
            batches(input, present, |_, key| map.value(key))
        });
    }
    for (name, texts) in [("read", present), ("read an absent key", absent)] {
        let reads = || batches(input, texts, |_, key| ours.value(key));
        row!(survey, input, name, reads(), |map: C| batches(
            input,
            texts,
            |_, key| map.value(key)
        ));
    }
}

/// Counts in a baseline, and returns the new values as concord does.
fn counts<'a, C: Counter>(
    input: &'a Input,
    map: &Map<C>,
    count: impl Fn(&mut C, u64) + 'a,
) -> impl FnMut() + 'a {
    let mut map = map.clone();
    batches(input, &input.present, move |_, key| {
        map.update(key, |counter, writer| {
            count(counter, writer);
            counter.get()
        })
    })
}

fn exchanges(survey: &mut Survey, input: &Input) {
    let Input { ours, keys, .. } = input;
    let peer = || {
        let mut peer = PnCounters::new("peer", generation(0));
        peer.merge(&ours.snapshot());
        _ = peer.take_changes();
        peer
    };
    for size in [1, BATCH] {
        let requests = || input.present.chunks(size).cycle();
        let relay = || {
            let mut a = ours.clone();
            let mut b = peer();
            let mut requests = requests();
            // A replica whose keys keep growing has no cached order.
            a.increment("new", 1).expect("it is small");
            b.merge(&a.take_changes());
            move || {
                for key in requests.next().expect("there are requests") {
                    a.increment(key, 1).expect("it is small");
                }
                b.merge(&a.take_changes());
                b.take_changes()
            }
        };
        row!(
            survey,
            input,
            format!("{size} increments, take, merge and take"),
            relay(),
            |map: C| {
                let (mut a, mut b, mut requests) =
                    (Tracked::new(map), Tracked::new(map), requests());
                move || {
                    for key in requests.next().expect("there are requests") {
                        a.update(key, |counter| counter.add(0));
                    }
                    for (key, change) in &a.take(0) {
                        b.update(key, |counter| counter.receive(change));
                    }
                    b.take(0)
                }
            }
        );
    }
    // The baselines compare with the other's map in place, which a real peer would have to send.
    let catch_up = || {
        let mut a = ours.clone();
        let b = peer();
        keys[..10].iter().for_each(|key| _ = a.increment(key, 1));
        assert_eq!(a.changes_since(&b.summary()).len(), 10);
        move || a.changes_since(&b.summary())
    };
    row!(
        survey,
        input,
        "find 10 lacking counts",
        catch_up(),
        |map: C| {
            let mut a = map.clone();
            keys[..10].iter().for_each(|key| a.update(key, C::add));
            move || {
                let lacking = a
                    .counters
                    .iter()
                    .filter(|(key, counter)| map.counters[*key] != **counter);
                Vec::from_iter(lacking.map(|(key, counter)| (key.clone(), counter.change(0))))
            }
        }
    );
}

/// Times the receiver of a delta in bincode. The baselines borrow their keys from the message, and track no changes.
fn arrivals(survey: &mut Survey, input: &Input) {
    let name = format!("decode and merge {BATCH} increments, {}", input.name);
    survey.row(&name, |rounds| {
        let mut sender = PnCounters::new("sender", generation(u64::MAX));
        let mut receiver = input.ours.clone();
        let send = move |keys: &[String]| {
            keys.iter().for_each(|key| _ = sender.increment(key, 1));
            bincode::serialize(&sender.take_changes()).expect("it serializes")
        };
        let receive = move |bytes: &[u8]| {
            receiver.merge(&bincode::deserialize(bytes).expect("it is valid"));
        };
        rounds.add_timed(CONCORD, messages(input, send, receive));
        rounds.add_timed(Kit::NAME, baseline_messages(input, &input.kit));
        rounds.add_timed(Crdts::NAME, baseline_messages(input, &input.crdts));
    });
}

fn baseline_messages<C: Counter>(input: &Input, map: &Map<C>) -> impl FnMut(u64) -> Duration {
    let mut sender = Map::<C>::new(u64::MAX);
    let mut receiver = map.clone();
    let send = move |keys: &[String]| {
        keys.iter().for_each(|key| sender.update(key, C::add));
        let changed = BTreeSet::from_iter(keys).into_iter();
        let changes = changed.map(|key| (key, sender.counters[key].change(sender.writer)));
        bincode::serialize(&Vec::from_iter(changes)).expect("it serializes")
    };
    let receive = move |bytes: &[u8]| {
        let changes: Vec<(&str, C::Change)> = bincode::deserialize(bytes).expect("it is valid");
        for (key, change) in &changes {
            receiver.update(key, |counter, _| counter.receive(change));
        }
    };
    messages(input, send, receive)
}

/// Returns a function that passes a number of batches from `send` to `receive`, and times only the latter.
fn messages(
    input: &Input,
    mut send: impl FnMut(&[String]) -> Vec<u8>,
    mut receive: impl FnMut(&[u8]),
) -> impl FnMut(u64) -> Duration {
    // The receiver meets the sender before the timing starts.
    receive(&send(&input.keys));
    let mut batches = input.present.chunks(BATCH).cycle();
    move |count| {
        let messages = Vec::from_iter(batches.by_ref().take(count as usize).map(&mut send));
        timed(|| messages.iter().for_each(|bytes| receive(bytes)))
    }
}

fn whole_maps(survey: &mut Survey, input: &Input) {
    let Input { ours, keys, .. } = input;
    let snapshot = &ours.snapshot();
    let build = || {
        let generation = generation(0);
        move || {
            let mut ours = PnCounters::new("a", black_box(generation));
            keys.iter().for_each(|key| _ = ours.increment(key, 1));
            ours
        }
    };
    row!(
        survey,
        input,
        "create and count each key",
        build(),
        |_map: C| || {
            let mut map = Map::new(0);
            keys.iter().for_each(|key| map.update(key, C::add));
            map
        }
    );
    let new = &PnCounters::new("new", generation(0));
    let join = || {
        let mut new = new.clone();
        new.merge(snapshot);
        new
    };
    row!(
        survey,
        input,
        "merge a snapshot into a new replica",
        join,
        |map: C| || {
            let mut new = Map::new(0);
            new.merge(map);
            new
        }
    );
    let repeat = || {
        let mut ours = ours.clone();
        move || ours.merge(snapshot)
    };
    row!(
        survey,
        input,
        "merge a known snapshot",
        repeat(),
        |map: C| {
            let mut copy = map.clone();
            move || copy.merge(map)
        }
    );
    row!(survey, input, "snapshot", || ours.snapshot(), |map: C| {
        || map.clone()
    });
    row!(survey, input, "clone", || ours.clone(), |map: C| {
        || map.clone()
    });
    let copy = &ours.clone();
    row!(survey, input, "==", || assert!(ours == copy), |map: C| {
        let copy = map.clone();
        move || assert!(*map == copy)
    });
    let sum = || ours.iter().map(|(_, value)| value).sum::<u64>();
    row!(survey, input, "iterate", sum, |map: C| || map
        .counters
        .values()
        .map(C::get)
        .sum::<i64>());
    let sum = || snapshot.iter().map(|entry| entry.total()).sum::<u64>();
    row!(survey, input, "list a delta", sum, |map: C| || map
        .counters
        .values()
        .map(C::get)
        .sum::<i64>());
    let is_kept = |key: &str| key.as_bytes()[key.len() - 1].is_multiple_of(2);
    let filter = || CounterDelta::from_iter(snapshot.iter().filter(|entry| is_kept(entry.key())));
    row!(
        survey,
        input,
        "filter and collect a delta",
        filter,
        |map: C| || {
            let kept = map.counters.iter().filter(|(key, _)| is_kept(key));
            Vec::from_iter(kept.map(|(key, counter)| (key.clone(), counter.clone())))
        }
    );
    // Neither a hash map nor a counter of `crdt-kit` can be hashed.
    survey.row(&format!("hash, {}", input.name), |rounds| {
        let hasher = BuildHasherDefault::<DefaultHasher>::new;
        let sorted = BTreeMap::from_iter(input.crdts.counters.clone());
        rounds.add(CONCORD, move || hasher().hash_one(ours));
        rounds.add(Crdts::NAME, move || hasher().hash_one(&sorted));
    });

    macro_rules! stored {
        ($format:literal, $write:path, $read:path) => {
            row!(
                survey,
                input,
                concat!("write ", $format),
                || $write(ours),
                |map: C| || $write(map)
            );
            let load = || {
                let (bytes, generation) =
                    ($write(ours).expect("it serializes"), generation(u64::MAX));
                move || {
                    let saved: SavedCounters = $read(&bytes).expect("it is valid");
                    saved.restart(generation).expect("the generation is new")
                }
            };
            row!(
                survey,
                input,
                concat!("load ", $format),
                load(),
                |map: C| {
                    let bytes = $write(map).expect("it serializes");
                    move || -> Map<C> { $read(&bytes).expect("it is valid") }
                }
            );
        };
    }
    stored!("JSON", serde_json::to_vec, serde_json::from_slice);
    stored!("bincode", bincode::serialize, bincode::deserialize);
}
