//! Tests a node's files with a crash after every file system operation and in the middle of each write.

pub(crate) mod sim;

use std::fs;
use std::io::Cursor;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use common::soak;
use concord_adapters::causal::{Directory, Durable, Files, Folder, StoreError};
use concord_systems::causal::strategy::Confirmation;
use concord_systems::causal::{
    Change, Clock, CrashPoint, Disk, FramedRequest, Input, LogName, Message, Name, Node, Output,
    Request, Settings, State, Write, trace,
};
use concord_systems::machine::Machine;
use concord_systems::replay::Outcome;

use super::members::settings;
pub(crate) use sim::Sim;
use sim::{Loss, Operation};

fn submit(request: FramedRequest) -> Input {
    Input::Submit(Request::Framed(request))
}

fn create(mailbox: &str, tag: &str) -> Input {
    submit(FramedRequest::Create {
        user: Name::new("u"),
        mailbox: Name::new(mailbox),
        tag: Name::new(tag),
    })
}

fn append(mailbox: &str, tag: &str, content: &'static [u8]) -> Input {
    submit(FramedRequest::Append {
        user: Name::new("u"),
        mailbox: Name::new(mailbox),
        tag: Name::new(tag),
        content: Bytes::from_static(content),
    })
}

/// Returns a node without files.
fn volatile(me: &str) -> State {
    let settings = settings(me);
    let disk = Disk::new(&settings);
    let (state, _) = State::recover(settings, disk, &mut Vec::new()).expect("it is empty");
    state
}

fn outputs(state: &mut State, input: Input) -> Vec<Output> {
    let mut outputs = Vec::new();
    state.step(input, &mut outputs);
    outputs
}

/// Submits at an in-memory node and returns the frame.
fn frame(state: &mut State, input: Input) -> Bytes {
    match outputs(state, input).pop() {
        Some(Output::Submitted(Ok(submitted))) => submitted.wire,
        other => panic!("{other:?} is no submit"),
    }
}

/// An action at the node under test.
enum Act {
    Step(Input),
    Checkpoint,
    /// Restarts the node on the same directory.
    Reopen,
}

/// Returns a script for node a that causes every kind of write. Messages of b and c arrive out of order, twice and
/// while others wait; peers confirm in turn; logs are compacted; and the node restarts.
fn script() -> Vec<Act> {
    let settings = settings("a");
    let [b_node, c_node] = ["b", "c"].map(|name| settings.group.node(name).expect("a member"));
    let (mut b, mut c) = (volatile("b"), volatile("c"));
    let b1 = frame(&mut b, create("M", "t1"));
    let b2 = frame(&mut b, append("M", "t2", b"from b"));
    let wire = [&b1[..], &b2].concat();
    outputs(&mut c, Input::Receive { wire: wire.into() });
    outputs(&mut c, Input::Apply { limit: None });
    let c1 = frame(&mut c, append("M", "t3", b"from c"));
    let c2 = frame(&mut c, create("N", "t4"));
    let receive = |frames: &[&Bytes]| {
        let wire: Vec<u8> = frames.iter().flat_map(|frame| frame.to_vec()).collect();
        Act::Step(Input::Receive { wire: wire.into() })
    };
    let apply = |limit| {
        let limit = std::num::NonZeroU64::new(limit);
        Act::Step(Input::Apply { limit })
    };
    let ack = |peer, seq| Act::Step(Input::Ack { peer, seq });
    vec![
        Act::Step(create("A", "t5")),
        receive(&[&c1]),
        apply(0),
        Act::Step(append("A", "t6", b"kept")),
        Act::Step(create("A", "t7")),
        receive(&[&b2, &b1, &b1, &c1]),
        ack(b_node, 1),
        apply(1),
        Act::Step(Input::Flush { peer: c_node }),
        ack(c_node, 2),
        Act::Checkpoint,
        apply(0),
        receive(&[&c2, &b1]),
        Act::Step(append("N", "t8", b"too early")),
        Act::Reopen,
        apply(0),
        ack(b_node, 2),
        Act::Step(append("N", "t9", b"now")),
        Act::Checkpoint,
        receive(&[]),
        Act::Step(submit(FramedRequest::Delete {
            user: Name::new("u"),
            mailbox: Name::new("A"),
        })),
        apply(0),
    ]
}

/// Returns the disk images that spec 6.5 allows after a crash in a step that starts from `disk` and has these outputs.
fn allowed(disk: &Disk, outputs: &[Output]) -> Vec<Disk> {
    let settings = settings("a");
    let nth = |nth| std::num::NonZeroU64::new(nth).expect("from 1");
    let mut points = vec![
        CrashPoint::SendAfterLog,
        CrashPoint::SendAfterState,
        CrashPoint::ReceiveAfterLog,
        CrashPoint::AckBeforeTruncate,
    ];
    points.extend((1..=9).map(|at| CrashPoint::ApplyAfterState { nth: nth(at) }));
    for output in outputs {
        if let Output::Write(Write::Append { log, bytes }) = output {
            points.extend((0..bytes.len() as u64).map(|bytes| match log {
                LogName::Send => CrashPoint::SendTorn { bytes },
                LogName::Receive => CrashPoint::ReceiveTorn { bytes },
            }));
        }
    }
    let mut images = vec![disk.clone()];
    for point in points {
        let mut image = disk.clone();
        for write in point.survivors(outputs) {
            image.apply(&write, &settings);
        }
        if !images.contains(&image) {
            images.push(image);
        }
    }
    images
}

/// A span of file operations, with the disk images that a crash in it may leave.
struct Span {
    /// The index of the first operation after the span.
    end: usize,
    images: Vec<Disk>,
}

/// Runs the script, and returns the directory with its history and the spans.
fn run() -> (Sim, Vec<Span>) {
    let settings = settings("a");
    let sim = Sim::default();
    let open = || Durable::open(sim.clone(), Arc::clone(&settings), None).expect("it opens");
    let mut node = open();
    let mut spans = Vec::new();
    let mut span = |images| {
        let end = sim.operations().len();
        spans.push(Span { end, images });
    };
    span(vec![Disk::new(&settings)]);
    for act in script() {
        let before = node.state().disk().clone();
        match act {
            Act::Step(input) => {
                let outputs = outputs(&mut node.state().clone(), input.clone());
                node.step(input).expect("no write fails");
                span(allowed(&before, &outputs));
            }
            Act::Checkpoint => {
                node.checkpoint().expect("no write fails");
                span(vec![before]);
            }
            Act::Reopen => {
                drop(node);
                node = open();
                assert_eq!(node.state().disk(), &before);
                span(vec![before]);
            }
        }
    }
    (sim, spans)
}

#[test]
#[ignore = "long"]
fn every_crash_image_recovers_to_a_specified_state() {
    let settings = settings("a");
    let (sim, spans) = run();
    let operations = sim.operations();
    let mut spans = spans.iter().peekable();
    let mut seen = 0;
    for at in 0..=operations.len() {
        // A torn write belongs to the span in progress.
        while at < operations.len() && spans.next_if(|span| span.end <= at).is_some() {}
        let span = spans.peek().expect("the last span ends at the end");
        for image in sim::images(&operations, at) {
            let (_, opened) = Files::open(image.clone(), Arc::clone(&settings), None)
                .unwrap_or_else(|error| panic!("operation {at}: {error}"));
            assert!(
                span.images.contains(&opened.disk),
                "operation {at}, {:?}: {:?}",
                operations.get(at),
                opened.disk
            );
            let node = Durable::open(image, Arc::clone(&settings), None);
            let node = node.unwrap_or_else(|error| panic!("operation {at}: {error}"));
            assert!(node.state().disk().log(LogName::Send).tail().is_empty());
            seen += 1;
        }
    }
    assert!(seen > 1000, "{seen} images");
}

/// Asserts that the state a node reports after recovery also survives the next power loss.
#[track_caller]
fn assert_told_is_durable(sim: &Sim, what: &str) {
    let open = |sim: &Sim| {
        let opened = Durable::open(sim.clone(), settings("a"), None);
        opened.unwrap_or_else(|error| panic!("{what}: {error}"))
    };
    let node = open(sim);
    let told = node.state().disk().clone();
    for loss in [Loss::Power, Loss::PowerOfGrownFiles] {
        assert_eq!(
            open(&sim.after(loss)).state().disk(),
            &told,
            "{what}, {loss:?}"
        );
    }
}

#[test]
#[ignore = "long"]
fn recovery_syncs_unsynced_writes_before_exposing_them() {
    let operations = run().0.operations();
    for at in 0..=operations.len() {
        for image in sim::killed(&operations, at) {
            assert_told_is_durable(&image, &format!("killed at operation {at}"));
        }
    }
}

#[test]
fn writes_of_a_failed_sync_are_rewritten_on_recovery() {
    let mut failures = 0;
    loop {
        let sim = Sim::default();
        let open = || Durable::open(sim.clone(), settings("a"), None);
        let mut node = open().expect("it opens");
        sim.fail_after(failures);
        let failed = script().into_iter().any(|act| match act {
            Act::Step(input) => node.step(input).is_err(),
            Act::Checkpoint => node.checkpoint().is_err(),
            Act::Reopen => false,
        });
        if !failed {
            break;
        }
        drop(node);
        assert_told_is_durable(&sim, &format!("sync {failures} failed"));
        failures += 1;
    }
    assert!(failures > 20, "{failures} syncs");
}

fn own_messages(state: &State) -> usize {
    state.unconfirmed().count()
}

#[test]
fn reference_node_keeps_acknowledged_messages_after_failed_syncs() {
    sim::check_failed_syncs(|directory, counts| {
        let mut node = Durable::open(directory.clone(), settings("a"), None).ok()?;
        counts.push(own_messages(node.state()));
        let mailbox = own_messages(node.state()).to_string();
        node.step(create(&mailbox, "t")).ok()?;
        counts.push(own_messages(node.state()));
        node.close().ok()
    });
}

#[test]
fn files_keep_synced_writes_after_failed_syncs() {
    sim::check_failed_syncs(|directory, counts| {
        let (mut files, opened) = Files::open(directory.clone(), settings("a"), None).ok()?;
        let mut effects = Vec::new();
        let recovered = State::recover(settings("a"), opened.disk, &mut effects);
        let (mut state, _) = recovered.expect("a crash point");
        let mut perform = |effects: Vec<Output>, state: &State| {
            for effect in effects {
                match effect {
                    Output::Write(write) => files.write(&write).ok()?,
                    Output::Sync => files.sync().ok()?,
                    _ => {}
                }
            }
            files.sync().ok()?;
            counts.push(own_messages(state));
            Some(())
        };
        perform(effects, &state)?;
        let mailbox = own_messages(&state).to_string();
        perform(outputs(&mut state, create(&mailbox, "t")), &state)
    });
}

/// Returns the offset of a trace's last line.
fn last_line(trace: &[u8]) -> usize {
    let before = &trace[..trace.len() - 1];
    before
        .iter()
        .rposition(|byte| *byte == b'\n')
        .map_or(0, |at| at + 1)
}

pub(crate) fn assert_conforms(path: &Path, what: &str) {
    let trace = fs::read(path).expect("it was recorded");
    let replayed = trace::replay(&mut Cursor::new(&trace)).expect("memory does not fail");
    let text = String::from_utf8_lossy(&trace);
    assert_eq!(replayed.outcome, Outcome::Conforms, "{what}:\n{text}");
}

/// Restarts a node from each directory, trace and intent file that a kill can leave.
#[test]
#[ignore = "long"]
fn trace_conforms_after_a_kill_at_any_point() {
    let settings = settings("a");
    let folder = tempfile::tempdir().expect("a directory");
    let path = folder.path().join("a.jsonl");
    let intent_path = folder.path().join("a.jsonl.intent");
    let sim = Sim::default();
    let open = |sim: &Sim| Durable::open(sim.clone(), Arc::clone(&settings), Some(&path));
    let restart = |sim: Sim, what: &str| {
        let mut node = open(&sim).unwrap_or_else(|error| panic!("{what}: {error}"));
        assert_conforms(&path, what);
        for input in [create("Z", "t0"), Input::Apply { limit: None }] {
            node.step(input).expect("no write fails");
        }
        node.close().expect("no write fails");
        assert_conforms(&path, what);
    };
    let mut node = open(&sim).expect("it opens");
    let stride = usize::try_from(soak(5, 1)).expect("it is small");
    let mut killed = 0;
    for (number, act) in script().into_iter().enumerate() {
        let Act::Step(input) = act else {
            match act {
                Act::Checkpoint => node.checkpoint().expect("no write fails"),
                _ => {
                    drop(node);
                    node = open(&sim).expect("it opens");
                }
            }
            continue;
        };
        let first = sim.operations().len();
        node.step(input).expect("no write fails");
        let operations = sim.operations();
        let trace = fs::read(&path).expect("it was recorded");
        let intent = fs::read(&intent_path).expect("it was recorded");
        let step = last_line(&trace);
        let mut kill = |image: Sim, trace: &[u8], intent: &[u8], what: String| {
            fs::write(&path, trace).expect("it can be written");
            fs::write(&intent_path, intent).expect("it can be written");
            restart(image, &what);
            killed += 1;
        };
        for at in first..=operations.len() {
            let images = sim::killed(&operations, at).into_iter().enumerate();
            for (torn, image) in images.step_by(stride) {
                let what = format!("step {number}, operation {at}, image {torn}");
                kill(image, &trace[..step], &intent, what);
            }
        }
        let whole = || sim::killed(&operations, operations.len()).remove(0);
        // The step is durable, and its line is torn or just written, or the next step's intent is torn.
        let middle = step + (trace.len() - step) / 2;
        for len in [step + 1, middle, trace.len() - 1, trace.len()] {
            kill(
                whole(),
                &trace[..len],
                &intent,
                format!("step {number}, trace of {len}"),
            );
        }
        for len in [0, 5, intent.len() / 2] {
            let what = format!("step {number}, intent of {len}");
            kill(whole(), &trace, &intent[..len], what);
        }
        fs::write(&path, &trace).expect("it can be written");
        fs::write(&intent_path, &intent).expect("it can be written");
    }
    assert!(killed > 300, "{killed}");
}

#[test]
fn a_recovery_that_is_killed_is_recorded_once() {
    let settings = settings("a");
    let folder = tempfile::tempdir().expect("a directory");
    let path = folder.path().join("a.jsonl");
    let sim = Sim::default();
    let open = |sim: &Sim| Durable::open(sim.clone(), Arc::clone(&settings), Some(&path));
    let mut node = open(&sim).expect("it opens");
    let steps = [create("M", "t1"), append("M", "t2", b"contents")];
    for input in steps {
        node.step(input).expect("no write fails");
    }
    drop(node);
    let operations = sim.operations();
    // The send log's last record is torn, and the process died before it recorded the step.
    let torn = operations
        .iter()
        .rposition(
            |operation| matches!(operation, Operation::Append(name, _) if name == "send.1.log"),
        )
        .expect("a message was logged");
    let image = || sim::killed(&operations, torn).remove(21);
    let trace = fs::read(&path).expect("it was recorded");
    fs::write(&path, &trace[..last_line(&trace)]).expect("it can be written");
    let once = image();
    drop(open(&once).expect("it opens"));
    let recovered = fs::read(&path).expect("it was recorded");
    assert!(String::from_utf8_lossy(&recovered).contains("\"discarded\":20"));
    assert_conforms(&path, "recovered");
    let recovery = once.operations();
    assert!(!recovery.is_empty());
    // Kills the node after each write of the recovery, before the recovery is traced.
    for at in 0..=recovery.len() {
        fs::write(&path, &recovered[..last_line(&recovered)]).expect("it can be written");
        let again = image();
        again.perform(&recovery[..at]).expect("as before");
        drop(open(&again).expect("it opens"));
        assert_eq!(fs::read(&path).expect("it was recorded"), recovered);
    }
}

/// Returns node a's directory with one unconfirmed message of its own and one received message.
fn used() -> Sim {
    let sim = Sim::default();
    let mut node = Durable::open(sim.clone(), settings("a"), None).expect("it opens");
    let wire = frame(&mut volatile("b"), create("M", "t1"));
    for input in [create("A", "t2"), Input::Receive { wire }] {
        node.step(input).expect("no write fails");
    }
    node.close().expect("no write fails");
    sim
}

/// Returns the error with which a directory is refused, and asserts that its files are unchanged.
fn refusal(sim: &Sim, me: &str) -> String {
    let before = sim.operations().len();
    let refused = Durable::open(sim.clone(), settings(me), None);
    assert_eq!(sim.operations().len(), before);
    refused.expect_err("it is refused").to_string()
}

#[test]
fn corrupt_files_are_rejected_unmodified() {
    let content = |file| used().content(file).expect("it is there");
    let flipped = |file, at: usize| {
        let mut bytes = content(file);
        bytes[at] ^= 1;
        bytes
    };
    let cases: [(&str, Vec<u8>, &str); 9] = [
        (
            "checkpoint",
            flipped("checkpoint", 60),
            "memory/checkpoint: damaged at byte",
        ),
        (
            "checkpoint",
            b"something else".to_vec(),
            "damaged at byte 0: another format",
        ),
        (
            "checkpoint",
            content("checkpoint")[..40].to_vec(),
            "the checksum",
        ),
        (
            "clock",
            b"a:1;b:".to_vec(),
            "memory/clock: damaged at byte 0",
        ),
        ("clock", b"a:1;x:0".to_vec(), "members of the group only"),
        (
            "clock",
            b"a:1;b:1;c:0".to_vec(),
            "the clock of \"b\" had reached 1",
        ),
        (
            "send.2.log",
            Vec::new(),
            "damaged at byte 0: no message, expected all own messages from 1 to 1",
        ),
        (
            "send.2.log",
            flipped("send.2.log", 2),
            "send.2.log: damaged at byte 0",
        ),
        (
            "receive.2.log",
            b"x".to_vec(),
            "receive.2.log: damaged at byte 0",
        ),
    ];
    for (file, bytes, expected) in cases {
        let sim = used();
        sim.put(file, &bytes);
        let refused = refusal(&sim, "a");
        assert!(refused.contains(expected), "{file}: {refused}");
        assert!(refused.ends_with("nothing was changed"), "{refused}");
    }
    assert!(refusal(&used(), "b").contains("belongs to member 0 of the group a, b, c"));
}

#[test]
fn send_log_with_descending_numbers_is_rejected() {
    let mut node = volatile("a");
    let first = frame(&mut node, create("A", "t2"));
    let second = frame(&mut node, create("B", "t3"));
    let sim = used();
    sim.put("send.2.log", &[second, first].concat());
    let refused = refusal(&sim, "a");
    assert!(refused.contains("2 messages from 2 to 1"), "{refused}");
}

#[test]
fn invalid_initial_clock_is_rejected_before_creating_files() {
    for entries in [vec![u64::MAX, 0, 0], vec![1 << 32, 0, 0], vec![0, 0]] {
        let settings = Settings {
            initial: Clock::from_entries(entries),
            ..(*settings("a")).clone()
        };
        let mut sim = Sim::default();
        let opened = Files::open(sim.clone(), Arc::new(settings), None);
        assert!(matches!(opened, Err(StoreError::Unrecoverable { .. })));
        assert_eq!(
            sim.files().expect("memory does not fail"),
            Vec::<String>::new()
        );
    }
}

#[test]
fn a_stamp_beyond_32_bits_is_refused() {
    let (mut files, _) = Files::open(Sim::default(), settings("a"), None).expect("it is new");
    let message = Message {
        sender: Node(1),
        stamp: Clock::from_entries([0, 1 << 32, 0]),
        operation: None,
    };
    let written = files.write(&Write::Change(Change::Delivered(message.into())));
    assert!(matches!(written, Err(StoreError::Unsupported { .. })));
}

#[test]
fn rolled_back_state_is_rejected() {
    // Combines the files of an older checkpoint with the clock file of a newer one.
    let older = used();
    let newer = used();
    let mut node = Durable::open(newer.clone(), settings("a"), None).expect("it opens");
    node.step(Input::Apply { limit: None })
        .expect("no write fails");
    node.close().expect("no write fails");
    older.put("clock", &newer.content("clock").expect("it is there"));
    let refused = refusal(&older, "a");
    assert!(
        refused.contains("had reached 1, but the saved state only has 0"),
        "{refused}"
    );
}

#[test]
fn missing_checkpoint_is_reported_as_corruption() {
    let sim = used();
    sim.clone().remove("checkpoint").expect("it is there");
    assert!(refusal(&sim, "a").contains("checkpoint: damaged at byte 0: no such file"));
}

#[test]
fn storage_size_is_bounded_under_load() {
    let sim = Sim::default();
    let settings = settings("a");
    let peers = ["b", "c"].map(|name| settings.group.node(name).expect("a member"));
    let mut node = Durable::open(sim.clone(), settings, None).expect("it opens");
    let content: &[u8] = &[7; 2000];
    let content: &'static [u8] = Box::leak(content.into());
    node.step(create("M", "t")).expect("no write fails");
    let mut longest = 0;
    for seq in 1..=3000 {
        for peer in peers {
            node.step(Input::Ack { peer, seq }).expect("no write fails");
        }
        let store = FramedRequest::Expunge {
            user: Name::new("u"),
            mailbox: Name::new("M"),
            rmv_tag: Name::new(if seq % 2 == 1 { "t" } else { "m" }),
            add_tag: Name::new("unused"),
        };
        let input = match seq % 2 {
            1 => append("M", "m", content),
            _ => submit(store),
        };
        node.step(input).expect("no write fails");
        node.tidy().expect("no write fails");
        let names = sim.clone().files().expect("memory does not fail");
        let sizes = names.iter().filter_map(|name| sim.content(name));
        longest = longest.max(sizes.map(|bytes| bytes.len()).sum());
    }
    assert!(longest < 4 << 20, "{longest} bytes");
    assert!(node.files().mark().generation > 2);
}

#[test]
fn directory_is_locked_and_persists_across_reopening() {
    let folder = tempfile::tempdir().expect("a directory");
    let path = folder.path().join("node");
    let open = || Folder::open(path.clone());
    let mut node =
        Durable::open(open().expect("it is made"), settings("a"), None).expect("it opens");
    assert!(matches!(open(), Err(StoreError::InUse { .. })));
    node.step(create("M", "t1")).expect("no write fails");
    node.checkpoint().expect("no write fails");
    node.step(create("N", "t2")).expect("no write fails");
    let before = node.state().disk().clone();
    drop(node);
    let node = Durable::open(open().expect("it is free"), settings("a"), None).expect("it opens");
    assert_eq!(node.state().disk(), &before);
}

#[test]
fn a_step_returns_its_answer_even_if_writes_follow_it() {
    let mut settings = Arc::unwrap_or_clone(settings("a"));
    settings.strategies.confirmation = Confirmation::OnWrite;
    let peer = settings.group.node("b").expect("a member");
    let mut node = Durable::open(Sim::default(), Arc::new(settings), None).expect("it opens");
    node.step(create("m", "t")).expect("no write fails");
    let flush = Input::Flush { peer };
    let outputs = outputs(&mut node.state().clone(), flush.clone());
    assert!(matches!(outputs.last(), Some(Output::Sync)), "{outputs:?}");
    let answer = node.step(flush).expect("no write fails");
    assert!(matches!(answer, Output::Flushed(Ok(_))), "{answer:?}");
}

#[cfg(unix)]
#[test]
fn new_files_are_not_written_through_links() -> Result<(), Box<dyn std::error::Error>> {
    use std::os::unix::fs::symlink;

    let home = tempfile::tempdir()?;
    let path = |name: &str| home.path().join(name);
    fs::create_dir(path("node"))?;
    // A lock in a temporary file system is missing after each boot.
    symlink(path("missing"), path("node/lock"))?;
    fs::write(path("notes"), "keep")?;
    symlink(path("notes"), path("node/new"))?;
    Folder::open(path("node"))?.create("new", b"text")?;
    symlink(path("notes"), path("trace.intent"))?;
    Durable::open(Sim::default(), settings("a"), Some(&path("trace")))?.step(create("M", "t1"))?;
    assert_eq!(fs::read_to_string(path("notes"))?, "keep");
    Ok(())
}

#[cfg(unix)]
#[test]
fn log_that_was_moved_behind_a_link_still_grows() -> Result<(), Box<dyn std::error::Error>> {
    let home = tempfile::tempdir()?;
    let moved = home.path().join("moved");
    let mut folder = Folder::open(home.path().join("node"))?;
    fs::write(&moved, "a")?;
    std::os::unix::fs::symlink(&moved, folder.path().join("log"))?;
    folder.append("log", b"b")?;
    assert_eq!(fs::read_to_string(moved)?, "ab");
    Ok(())
}
