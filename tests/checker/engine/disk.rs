//! Tests that the search on disk agrees with the search in memory.

use std::cell::RefCell;
use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use concord_checker::Check;
use concord_checker::engine::{Job, Judgement, Run};
use concord_search::disk::Disk;
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Notice, Observer, Progress, Stop};
use concord_search::model::Checkable;
use stateright::Model;

use super::line::Line;
use super::{check_on_disk, run, run_variant, stable, threads};
use crate::fixtures::gossip;
use crate::fixtures::two_phase::of_managers;

pub(super) const JOB: Job<'_> = Job {
    model: "fixture/model",
    variant: None,
};

#[derive(Default)]
struct Notices(RefCell<Vec<Notice>>);

impl Observer for Notices {
    fn progress(&self, _: &Progress) {}

    fn notice(&self, notice: &Notice) {
        self.0.borrow_mut().push(notice.clone());
    }
}

pub(super) fn on_disk(model: &impl Checkable, limits: &Limits, disk: &Disk) -> Run {
    check_on_disk(model, JOB, limits, disk, &()).unwrap()
}

fn refusal(model: &Line, directory: &Path) -> SearchError {
    check_on_disk(model, JOB, &threads(1), &Disk::checkpoint(directory), &()).unwrap_err()
}

fn assert_same(model: &impl Checkable) {
    let expected = stable(&run(model, &threads(1)));
    for (used, table) in [(1, 7), (3, 200), (2, usize::MAX)] {
        let found = on_disk(model, &threads(used), &Disk::temporary().spill_at(table));
        assert_eq!(stable(&found), expected, "{used} threads, table of {table}");
    }
}

#[test]
fn disk_search_matches_in_memory_search_at_any_spill_size() {
    assert_same(&of_managers(4));
    assert_same(&gossip::fair());
    assert_same(&Line::to(300));
}

/// A model of a complete ternary tree. Each state lists `.0` actions, of which only the last three are enabled.
struct Sparse(u32, &'static AtomicUsize);

impl Model for Sparse {
    type State = Vec<u32>;
    type Action = u32;

    fn init_states(&self) -> Vec<Vec<u32>> {
        vec![Vec::new()]
    }

    fn actions(&self, _: &Vec<u32>, actions: &mut Vec<u32>) {
        actions.extend(0..self.0);
    }

    fn next_state(&self, path: &Vec<u32>, action: u32) -> Option<Vec<u32>> {
        self.1.fetch_add(1, Ordering::Relaxed);
        (action + 3 >= self.0 && path.len() < 7).then(|| [&path[..], &[action]].concat())
    }
}

#[test]
fn replay_takes_only_the_actions_that_lead_to_a_state() {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    // Of the second model's three positions, only the first fits into a byte.
    for (actions, max_percent) in [(60, 110), (257, 200)] {
        let check = || {
            let check = Check::new(Sparse(actions, &CALLS)).memory(usize::MAX >> 24);
            check.always("short", |_, path| path.len() < 7 || path[0] == path[6])
        };
        let expected = check().run();
        let in_memory = CALLS.swap(0, Ordering::Relaxed);
        let found = check()
            .run_on_disk(&Disk::temporary().spill_at(20))
            .unwrap();
        let on_disk = CALLS.swap(0, Ordering::Relaxed);
        assert_eq!(found.states(), 3280);
        assert_eq!(
            found.path("short").unwrap().steps,
            expected.path("short").unwrap().steps
        );
        assert!(
            on_disk * 100 < in_memory * max_percent,
            "{on_disk} against {in_memory}"
        );
    }
}

#[test]
fn disk_search_of_a_variant_stops_at_the_same_layer() {
    let (model, violates) = (Line::to(30), &["below_three"]);
    let job = Job {
        variant: Some(("broken", violates)),
        ..JOB
    };
    let found = check_on_disk(&model, job, &threads(1), &Disk::temporary(), &()).unwrap();
    assert_eq!(
        stable(&found),
        stable(&run_variant(&model, violates, &threads(1)))
    );
}

/// A run that is interrupted and resumed many times ends like an uninterrupted one. Data after a checkpoint is ignored.
#[test]
fn repeatedly_resumed_search_matches_an_uninterrupted_one() {
    let (model, folder) = (
        of_managers(fuzzer::sized(4, 5)),
        tempfile::tempdir().unwrap(),
    );
    let disk = Disk::checkpoint(folder.path()).spill_at(50);
    let mut pieces = (0..).map(|piece| {
        let limits = Limits {
            timeout: Some(Duration::from_millis(piece)),
            ..threads(1 + piece as usize % 2)
        };
        let outcome = on_disk(&model, &limits, &disk);
        for name in ["known.bin", "journal.bin"] {
            let file = folder.path().join("fixture-model@correct").join(name);
            File::options()
                .append(true)
                .open(file)
                .unwrap()
                .write_all(b"torn")
                .unwrap();
        }
        outcome
    });
    assert_eq!(pieces.next().unwrap().stop, Some(Stop::Time));
    let last = pieces.find(|outcome| outcome.stop.is_none()).unwrap();
    assert_eq!(stable(&last), stable(&run(&model, &threads(1))));
}

#[test]
fn full_disk_is_inconclusive_and_resumable() {
    let (model, folder) = (of_managers(4), tempfile::tempdir().unwrap());
    let (disk, notices) = (Disk::checkpoint(folder.path()), Notices::default());
    let cut = check_on_disk(
        &model,
        JOB,
        &threads(2),
        &disk.clone().limit(5_000),
        &notices,
    );
    assert_eq!(cut.unwrap().judgement(), Judgement::Inconclusive);
    let whole = check_on_disk(&model, JOB, &threads(2), &disk, &notices).unwrap();
    assert_eq!(stable(&whole), stable(&run(&model, &threads(1))));
    let notices = notices.0.into_inner();
    assert!(
        matches!(notices[..], [Notice::DiskFailed(_), Notice::Resumed { .. }]),
        "{notices:?}"
    );
}

#[test]
fn checkpoint_of_a_different_search_is_rejected() {
    let (model, folder) = (Line::to(30), tempfile::tempdir().unwrap());
    on_disk(&model, &threads(1), &Disk::checkpoint(folder.path()));
    let differs = |model: &Line| match refusal(model, folder.path()) {
        SearchError::Foreign { what, .. } => what,
        other => panic!("{other}"),
    };
    assert_eq!(differs(&Line::to(31)), "bounds");
    assert_eq!(
        differs(&Line {
            has_silent_kind: true,
            ..model
        }),
        "digest"
    );
    let file = folder.path().join("fixture-model@correct/checkpoint.json");
    let text = fs::read_to_string(&file).unwrap();
    for what in ["schema", "version", "model", "program"] {
        let field = format!("\"{what}\": \"");
        fs::write(&file, text.replace(&field, &format!("{field}x"))).unwrap();
        assert_eq!(differs(&model), what);
    }
}

#[test]
fn corrupt_or_locked_checkpoint_is_rejected_unmodified() {
    let (model, folder) = (Line::to(30), tempfile::tempdir().unwrap());
    on_disk(&model, &threads(1), &Disk::checkpoint(folder.path()));
    let directory = folder.path().join("fixture-model@correct");
    for name in ["known.bin", "journal.bin", "checkpoint.json"] {
        let file = directory.join(name);
        let whole = fs::read(&file).unwrap();
        let mut flipped = whole.clone();
        // In the manifest, this flips a digit of an action count.
        flipped[whole
            .windows(5)
            .rposition(|text| text == b"  30\n")
            .unwrap_or(0)
            + 2] ^= 1;
        for damaged in [&flipped, &whole[..whole.len() / 2]] {
            fs::write(&file, damaged).unwrap();
            let error = refusal(&model, folder.path());
            assert!(
                matches!(&error, SearchError::Damaged { path, .. } if *path == file),
                "{error}"
            );
            assert_eq!(fs::read(&file).unwrap(), damaged);
        }
        fs::write(&file, whole).unwrap();
    }
    let held = File::open(directory.join("known.bin")).unwrap();
    held.lock().unwrap();
    assert!(matches!(
        refusal(&model, folder.path()),
        SearchError::InUse { .. }
    ));
}
