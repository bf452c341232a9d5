//! Migrates the directories that the releases with storage formats 1 and 2 wrote (spec 6.10).

use std::fs;
use std::io::Cursor;
use std::path::Path;

use concord_adapters::causal::{Directory as _, DurableReplica, Folder, Options, StoreError};
use concord_adapters::integrity::OnDamage;
use concord_causal::process::{Parameters, recovery};
use concord_causal::replay::together;
use concord_causal::replica::Store;
use concord_causal::replica::journal::Format;
use concord_causal::trace::Asked;
use concord_causal::{Node, framed};
use concord_trace::Answer;
use fuzzer::Fuzzer;
use serde_json::Value;
use tempfile::TempDir;

use super::assert_conforms;
use super::group::{NAMES, create, settings};
use super::sim::{Loss, Sim, crash_images};

/// Each saved group, with the members whose directories it has.
const GROUPS: [(&str, &[&str]); 3] = [
    ("format1-stopped", &NAMES),
    ("format1-killed", &["b", "c"]),
    ("format2", &NAMES),
];

fn unpack(group: &str) -> TempDir {
    let home = tempfile::tempdir().unwrap();
    common::saved::unpack(&format!("causal/{group}"), home.path());
    home
}

/// Returns a member's saved directory, all of which is durable.
pub(super) fn saved(group: &str, name: &str) -> Sim {
    let home = unpack(group);
    let mut directory = Sim::default();
    for entry in fs::read_dir(home.path().join(name)).unwrap() {
        let entry = entry.unwrap();
        let file = entry.file_name().into_string().unwrap();
        directory
            .create(&file, &fs::read(entry.path()).unwrap())
            .unwrap();
        directory.sync(&file).unwrap();
    }
    directory.sync_names().unwrap();
    directory.after(Loss::Power)
}

/// Returns a copy of the directory of `b` in format 2 with one file changed. The node was killed with one unconfirmed
/// message.
fn changed(file: &str, change: impl FnOnce(&mut Vec<u8>)) -> Sim {
    let directory = saved("format2", "b");
    let mut content = directory.content(file).unwrap();
    change(&mut content);
    directory.put(file, &content);
    directory
}

fn open(
    directory: &Sim,
    name: &str,
    trace: Option<&Path>,
) -> Result<DurableReplica<Sim>, StoreError> {
    DurableReplica::open(directory.clone(), settings(name), trace)
}

fn store(directory: &Sim, name: &str) -> Store {
    open(directory, name, None)
        .unwrap()
        .replica()
        .store()
        .clone()
}

#[test]
fn migration_changes_no_file_and_keeps_what_the_release_read() {
    for (group, names) in GROUPS {
        let expected = fs::read(unpack(group).path().join("expected.json")).unwrap();
        let expected: Value = serde_json::from_slice(&expected).unwrap();
        for name in names {
            let mut directory = saved(group, name);
            recovery::recover(&mut directory, &settings(name), Parameters::NODE).unwrap();
            assert!(directory.operations().is_empty());
            let mut node = open(&directory, name, None).unwrap();
            for query in expected[name].as_array().unwrap() {
                let asked = Asked::read(query[0].as_str().unwrap(), query[1].as_object().unwrap());
                let Ok(Asked::Look(look)) = asked else {
                    panic!("{query} is no query");
                };
                assert_eq!(
                    node.look(&look).unwrap(),
                    Answer::Returns(query[2].clone()),
                    "{group}/{name}"
                );
            }
            let mut files = directory.files().unwrap();
            files.retain(|file| !["checkpoint", "clock", "lock"].contains(&file.as_str()));
            assert!(
                matches!(&files[..], [journal] if journal.starts_with("journal.")),
                "{files:?}"
            );
        }
    }
}

#[test]
fn migration_survives_every_crash() {
    assert_survive_every_crash([("format2", "b"), ("format2", "a")]);
}

#[test]
#[ignore = "long"]
fn migration_of_format_1_survives_every_crash() {
    assert_survive_every_crash([("format1-stopped", "a"), ("format1-killed", "b")]);
}

/// Crashes the migration of each member of a saved group at every operation, and after every byte that it writes.
fn assert_survive_every_crash(members: [(&str, &str); 2]) {
    for (group, name) in members {
        let old = saved(group, name);
        let migrated = old.after(Loss::Process);
        let expected = store(&migrated, name);
        for image in crash_images(&old, &migrated) {
            assert_eq!(store(&image, name), expected);
            assert_eq!(store(&image.after(Loss::Power), name), expected);
        }
    }
}

#[test]
fn trace_continues_through_an_interrupted_migration() {
    for (group, name) in [("format1-killed", "b"), ("format2", "a"), ("format2", "b")] {
        for syncs in 0.. {
            let home = unpack(group);
            let trace = home.path().join(format!("{name}.jsonl"));
            let before = fs::read(&trace).unwrap();
            let directory = saved(group, name);
            directory.fail_after(syncs);
            let has_failed = open(&directory, name, Some(&trace)).is_err();
            let mut node = open(&directory.after(Loss::Process), name, Some(&trace)).unwrap();
            node.submit(&create("later")).unwrap().unwrap();
            node.close().unwrap();
            assert!(fs::read(&trace).unwrap().starts_with(&before));
            assert_conforms(&trace, &format!("{group}/{name}, {syncs} syncs"));
            if !has_failed {
                break;
            }
        }
    }
}

/// The members lack some of each other's messages, and some messages wait without dependencies.
#[test]
fn migrated_members_converge_and_their_traces_agree() {
    for (group, names) in GROUPS {
        let home = unpack(group);
        let trace = |name| home.path().join(format!("{name}.jsonl"));
        let mut nodes = Vec::from_iter(names.iter().map(|name| {
            let folder = Folder::open(home.path().join(name)).unwrap();
            DurableReplica::open(folder, settings(name), Some(&trace(name))).unwrap()
        }));
        let clocks = Vec::from_iter(
            nodes
                .iter()
                .map(|node| node.replica().store().clock().clone()),
        );
        for index in (0..nodes.len()).cycle().take(2 * nodes.len()) {
            let pair = [index, (index + 1) % nodes.len()];
            let [one, other] = nodes.get_disjoint_mut(pair).unwrap();
            let mut next = Some(one.replica().offer(other.replica().settings().me));
            while let Some(request) = next {
                let reply = other
                    .step(|it| it.receive(request))
                    .unwrap()
                    .unwrap()
                    .unwrap();
                next = one.step(|it| it.receive(reply)).unwrap().unwrap();
            }
        }
        let first = nodes[0].replica().store().clone();
        assert!(clocks.iter().all(|clock| clock <= first.clock()));
        for node in nodes {
            let store = node.replica().store();
            assert_eq!(
                (store.heads(), store.sets()),
                (first.heads(), first.sets()),
                "{group}"
            );
            node.close().unwrap();
        }
        let histories = names.iter().map(|name| {
            assert_conforms(&trace(name), group);
            let log = Cursor::new(fs::read(trace(name)).unwrap());
            together::replay(name, log).unwrap().1.unwrap()
        });
        let judged = together::judge(&Vec::from_iter(histories));
        assert!(judged.is_ok(), "{group}: {judged:?}");
    }
}

/// The logs still have every message since the checkpoint, so even a journal that was cut short loses none.
#[test]
fn messages_that_the_journal_lacks_are_delivered_from_the_logs() {
    let whole = saved("format2", "b");
    let len = whole.content("journal.1").unwrap().len();
    let expected = store(&whole, "b");
    for len in (0..len).step_by(23) {
        let found = store(&changed("journal.1", |file| file.truncate(len)), "b");
        assert_eq!(
            (found.heads(), found.sets()),
            (expected.heads(), expected.sets()),
            "{len} bytes"
        );
    }
}

#[test]
fn torn_tail_of_a_log_is_kept_and_loses_no_message() {
    let expected = store(&saved("format2", "b"), "b");
    for file in ["send.1.log", "receive.1.log"] {
        for tail in [&b"4"[..], b"40;\x0a\x01", b"\0\0\0", b"4;\x0a\x01\0\0"] {
            let directory = changed(file, |content| content.extend(tail));
            assert_eq!(store(&directory, "b"), expected);
            assert_eq!(directory.content("discarded.1").unwrap(), tail);
        }
    }
}

#[test]
fn annotation_restores_the_incarnation_of_delivered_messages() {
    // An upgraded `a` has announced that its incarnation 77 begins with its third message.
    let annotation = framed::Msg {
        replica: "a".into(),
        vclock: [("a", u32::MAX - 2), ("b", u32::MAX), ("c", u32::MAX)]
            .map(|(name, seq)| (name.into(), seq))
            .into(),
        operation: "concord:incarnation 77".into(),
        ..framed::Msg::default()
    };
    let directory = changed("receive.1.log", |file| {
        file.extend(framed::frame(&annotation.encode()))
    });
    let store = store(&directory, "b");
    assert_eq!(store.waiting().count(), 0);
    let adds = store
        .set(&"u".into())
        .iter()
        .flat_map(|(_, adds)| adds.keys());
    let of_a = adds.filter(|id| id.member == Node(0));
    let mut of_a = Vec::from_iter(of_a.map(|id| (id.seq, id.incarnation)));
    of_a.sort_unstable();
    assert_eq!(of_a, [(1, 0), (2, 0), (3, 77), (4, 77)]);
}

#[test]
fn damaged_files_are_refused_unchanged() {
    type Change = fn(&mut Vec<u8>);
    let cases: [(&str, Change, &str); 7] = [
        ("checkpoint", |file| file[60] ^= 1, "checkpoint: damaged"),
        ("journal.1", |file| file[20] ^= 1, "an invalid entry"),
        ("send.1.log", Vec::clear, "no complete record"),
        (
            "send.1.log",
            |file| file.truncate(50),
            "all own messages from 2 to 2",
        ),
        (
            "send.1.log",
            |file| file.extend(file.clone()),
            "3 messages from 2 to 2",
        ),
        (
            "receive.1.log",
            |file| file[0] = b'x',
            "receive.1.log: damaged at byte 0",
        ),
        (
            "clock",
            |file| *file = b"a:9;b:0;c:0".to_vec(),
            "older than clock",
        ),
    ];
    for (file, change, expected) in cases {
        let directory = changed(file, change);
        let error = open(&directory, "b", None).unwrap_err().to_string();
        assert!(
            error.contains(expected) && error.ends_with("nothing was changed"),
            "{error}"
        );
        assert!(directory.operations().is_empty());
    }
    let other = open(&saved("format2", "b"), "a", None);
    assert!(matches!(other, Err(StoreError::OtherNode { .. })));
}

#[test]
fn state_older_than_the_clock_file_is_kept_during_its_repair() {
    let directory = changed("clock", |file| *file = b"a:9;b:0;c:0".to_vec());
    let mut options = Options::default();
    options.on_damage = OnDamage::Repair;
    let mut node =
        DurableReplica::open_with(directory, settings("b"), None, &options, |_| {}).unwrap();
    assert_eq!(node.replica().store(), &store(&saved("format2", "b"), "b"));
    assert_eq!(node.finish_repair().unwrap(), 5);
}

/// Checksums are recomputed, so that mutations reach the parsers.
#[test]
fn fuzz_files_of_storage_format_2() {
    let fuzz = |name, file, sample: &[u8], seal: fn(&[u8]) -> Vec<u8>| {
        let directory = saved("format2", name);
        Fuzzer::new([sample]).run(|bytes| {
            let mut copy = directory.after(Loss::Process);
            copy.put(file, &seal(bytes));
            let found = recovery::recover(&mut copy, &settings(name), Parameters::NODE);
            found.is_ok_and(|found| found.damages.is_empty())
        });
    };
    let checkpoint = saved("format2", "a").content("checkpoint").unwrap();
    fuzz(
        "a",
        "checkpoint",
        &checkpoint[..checkpoint.len() - 4],
        |body| [body, &crc32fast::hash(body).to_be_bytes()].concat(),
    );
    let b = saved("format2", "b");
    let journal = b.content("journal.1").unwrap();
    let bodies = Format::Plain.scan(&journal).bodies.into_iter();
    let items = Vec::from_iter(bodies.flat_map(|body| journal[body].to_vec()));
    fuzz("b", "journal.1", &items, |body| {
        let len = (body.len() as u64).to_be_bytes();
        [&len[..], &crc32fast::hash(body).to_be_bytes(), body].concat()
    });
    for file in ["send.1.log", "receive.1.log"] {
        fuzz("b", file, &b.content(file).unwrap(), <[u8]>::to_vec);
    }
}
