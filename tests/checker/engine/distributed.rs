//! Tests that the distributed search agrees with the single-process search.

use std::fs;
use std::path::Path;
use std::time::Duration;

use concord_checker::Check;
use concord_checker::engine::Run;
use concord_distributed::Process;
use concord_search::disk::Disk;
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Stop};
use concord_search::model::Checkable;

use super::disk::JOB;
use super::line::Line;
use super::{check_distributed, run, stable, threads};
use crate::fixtures::two_phase::of_managers;
use crate::fixtures::{gossip, together};

pub(super) fn outcomes(
    model: &impl Checkable,
    limits: &Limits,
    processes: &[Process],
) -> Vec<Result<Run, SearchError>> {
    together(processes, |_, process| {
        check_distributed(model, JOB, limits, process, &())
    })
}

fn assert_same(model: &impl Checkable, limits: &Limits, processes: &[Process]) {
    let expected = stable(&run(model, &threads(1)));
    for outcome in outcomes(model, limits, processes) {
        assert_eq!(stable(&outcome.unwrap()), expected);
    }
}

fn resuming(count: usize, directory: &Path) -> Vec<Process> {
    Process::workers(count)
        .into_iter()
        .map(|process| process.checkpoint(directory))
        .collect()
}

pub(super) fn spilling(count: usize, disk: &Disk) -> Vec<Process> {
    let workers = Process::workers(count).into_iter();
    workers.map(|process| process.disk(disk)).collect()
}

/// Resumes a two-process search for exactly one round, by giving the last process a timeout of zero.
fn advance(model: &impl Checkable, directory: &Path) -> usize {
    let outcomes = together(&resuming(2, directory), |index, process| {
        let limits = Limits {
            timeout: (index == 1).then_some(Duration::ZERO),
            ..threads(1)
        };
        check_distributed(model, JOB, &limits, process, &()).unwrap()
    });
    assert_eq!(outcomes[0].stop, Some(Stop::Time));
    outcomes[0].depth
}

#[test]
fn distributed_search_matches_single_process_search() {
    for &(count, used) in &[(2, 1), (1, 2), (5, 1)][..fuzzer::sized(2, 3)] {
        let processes = Process::workers(count);
        assert_same(
            &of_managers(fuzzer::sized(4, 5)),
            &threads(used),
            &processes,
        );
        assert_same(&gossip::fair(), &threads(used), &processes);
        assert_same(&Line::to(100), &threads(used), &processes);
    }
}

#[test]
#[ignore = "long"]
fn spilling_does_not_change_distributed_results() {
    for (count, used, table) in [(1, 2, 100), (2, 1, 60), (3, 1, 400)] {
        let processes = spilling(count, &Disk::temporary().spill_at(table));
        assert_same(&of_managers(4), &threads(used), &processes);
        assert_same(&gossip::fair(), &threads(used), &processes);
    }
    let processes = spilling(2, &Disk::temporary().spill_at(0));
    assert_same(&Line::to(30), &threads(1), &processes);
}

#[test]
fn spilling_and_in_memory_processes_can_be_mixed() {
    let mut processes = Process::workers(2);
    processes[1] = processes[1].clone().disk(&Disk::temporary().spill_at(50));
    assert_same(&gossip::fair(), &threads(1), &processes);
}

#[test]
fn spilled_wide_fingerprints_are_found() {
    let check = || Check::new(of_managers(4)).wide_fingerprints();
    let processes = spilling(2, &Disk::temporary().spill_at(60));
    let reports = together(&processes, |_, process| {
        check().run_distributed(process).unwrap().to_string()
    });
    assert_eq!(reports, vec![check().run().to_string(); 2]);
}

#[test]
fn a_spilling_search_resumes_after_every_round() {
    let (model, folder) = (of_managers(3), tempfile::tempdir().unwrap());
    let processes = spilling(2, &Disk::checkpoint(folder.path()).spill_at(10));
    let limits = Limits {
        timeout: Some(Duration::ZERO),
        ..threads(1)
    };
    let mut states = Vec::new();
    for _ in 0..8 {
        let outcome = outcomes(&model, &limits, &processes).remove(0).unwrap();
        states.push(outcome.states);
    }
    assert!(states.is_sorted() && states[0] < states[7], "{states:?}");
    assert_same(&model, &threads(1), &processes);
}

#[test]
fn full_disk_on_one_process_stops_all_and_is_resumable() {
    let (model, folder) = (of_managers(4), tempfile::tempdir().unwrap());
    for disk in [Disk::temporary(), Disk::checkpoint(folder.path())] {
        let disk = disk.spill_at(60);
        let mut processes = spilling(2, &disk);
        processes[1] = processes[1].clone().disk(&disk.clone().limit(3000));
        for outcome in outcomes(&model, &threads(1), &processes) {
            let outcome = outcome.unwrap();
            assert_eq!(outcome.stop, Some(Stop::Memory));
            assert!(!outcome.complete);
        }
        assert_same(&model, &threads(1), &spilling(2, &disk));
    }
}

#[test]
fn processes_roll_back_to_the_last_common_checkpoint() {
    let (model, folder) = (gossip::fair(), tempfile::tempdir().unwrap());
    let file = folder
        .path()
        .join("process-1/fixture-model@correct/checkpoint.json");
    assert_eq!(advance(&model, folder.path()), 0);
    fs::remove_file(&file).unwrap();
    assert_eq!(advance(&model, folder.path()), 0);
    assert_eq!(advance(&model, folder.path()), 1);
    let earlier = fs::read(&file).unwrap();
    assert_eq!(advance(&model, folder.path()), 2);
    fs::write(&file, earlier).unwrap();
    assert_eq!(advance(&model, folder.path()), 2);
    assert_same(&model, &threads(1), &resuming(2, folder.path()));
}

#[test]
fn resume_requires_all_parts_and_the_same_process_count() {
    let (model, folder) = (Line::to(30), tempfile::tempdir().unwrap());
    advance(&model, folder.path());
    advance(&model, folder.path());
    let errors = |count| {
        outcomes(&model, &threads(1), &resuming(count, folder.path()))
            .into_iter()
            .map(Result::unwrap_err)
            .collect::<Vec<_>>()
    };
    let more = errors(3);
    assert!(
        matches!(
            more[..],
            [
                SearchError::Foreign { .. },
                _,
                SearchError::Lost { process: 0, .. }
            ]
        ),
        "{more:?}"
    );
    fs::remove_dir_all(folder.path().join("process-1")).unwrap();
    let partial = errors(2);
    assert!(
        matches!(partial[0], SearchError::Absent { process: 1, .. }),
        "{partial:?}"
    );
}

#[test]
fn processes_with_different_bounds_reject_each_other() {
    let models = [Line::to(30), Line::to(31)];
    for error in together(&Process::workers(2), |index, process| {
        check_distributed(&models[index], JOB, &threads(1), process, &()).unwrap_err()
    }) {
        assert!(
            matches!(&error, SearchError::Unlike { what, .. } if what == "bounds"),
            "{error}"
        );
    }
}
