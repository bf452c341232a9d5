//! Checks by several processes, over loopback.

use std::fs;
use std::net::TcpListener;
use std::path::Path;
use std::process::{Child, Stdio};
use std::thread::{self, sleep};
use std::time::Duration;

use crate::support::{Ran, command, concord, toys};

/// Writes a hosts file of `count` free addresses, as an editor on Windows would save it.
fn write_hosts(folder: &Path, count: usize) {
    let listeners: Vec<_> = (0..count)
        .map(|_| TcpListener::bind("127.0.0.1:0").unwrap())
        .collect();
    let lines: Vec<_> = listeners
        .iter()
        .map(|listener| listener.local_addr().unwrap().to_string())
        .collect();
    fs::write(
        folder.join("hosts"),
        format!("\u{feff}# all here\r\n{}", lines.join("\r\n")),
    )
    .unwrap();
}

fn start(folder: &Path, count: usize, arguments: &str) -> Vec<Child> {
    write_hosts(folder, count);
    let started = (0..count).map(|index| {
        let arguments =
            format!("{arguments} --format json --threads 1 --hosts hosts --process {index}");
        let mut command = command(&Vec::from_iter(arguments.split(' ')));
        command
            .current_dir(folder)
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap()
    });
    started.collect()
}

fn ended(children: Vec<Child>) -> Vec<Ran> {
    let waiting: Vec<_> = children
        .into_iter()
        .map(|child| thread::spawn(|| Ran::from(child)))
        .collect();
    waiting
        .into_iter()
        .map(|thread| thread.join().unwrap())
        .collect()
}

#[test]
#[ignore = "long"]
fn every_process_prints_the_single_process_report() {
    let name = common::sized("counter/relay", "counter/publication");
    let alone = concord(&["check", name, "--format", "json"], b"");
    for count in common::sized(vec![2], vec![2, 4]) {
        let folder = tempfile::tempdir().unwrap();
        for ran in ended(start(folder.path(), count, &format!("check {name}"))) {
            assert_eq!((ran.code, ran.runs()), (0, alone.runs()));
        }
    }
}

#[test]
#[ignore = "long"]
fn killed_process_is_reported_and_the_search_resumes() {
    let (name, folder) = ("counter/replicated@correct", tempfile::tempdir().unwrap());
    let mut children = start(folder.path(), 3, &format!("check {name} --checkpoint run"));
    let mut victim = children.remove(1);
    let has_saved = |index| {
        folder
            .path()
            .join(format!(
                "run/process-{index}/counter-replicated@correct/checkpoint.json"
            ))
            .exists()
    };
    while !(0..3).all(has_saved) && victim.try_wait().unwrap().is_none() {
        sleep(Duration::from_millis(5));
    }
    victim.kill().unwrap();
    victim.wait().unwrap();
    for ran in ended(children) {
        assert!(
            ran.code == 3 && ran.errors.contains("process 1 is lost"),
            "{ran:?}"
        );
        assert!(
            ran.errors.contains("concord resume run --process") && !ran.errors.contains("panic"),
            "{ran:?}"
        );
    }
    let alone = concord(&["check", name, "--format", "json"], b"");
    for ran in ended(start(folder.path(), 3, "resume run")) {
        assert!(ran.errors.contains("resumed at depth"), "{ran:?}");
        assert_eq!(ran.runs(), alone.runs());
    }
}

#[test]
fn workers_match_a_single_process() {
    let check = "check tank panicking broken --format json";
    let (workers, alone) = (toys(&format!("{check} --workers 3")), toys(check));
    assert_eq!((workers.code, workers.runs()), (1, alone.runs()));
}

#[test]
fn workers_resume_after_a_full_disk() {
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().display();
    let cut = toys(&format!(
        "check tank --workers 2 --disk 10 --checkpoint {directory}"
    ));
    assert!(
        cut.code == 3 && cut.errors.contains("on disk cannot continue: process"),
        "{cut:?}"
    );
    let resumed = toys(&format!("resume {directory} --disk 1G --format json"));
    assert_eq!(resumed.runs(), toys("check tank --format json").runs());
}

#[test]
fn invalid_hosts_file_is_rejected() {
    let (folder, taken) = (
        tempfile::tempdir().unwrap(),
        TcpListener::bind("127.0.0.1:0").unwrap(),
    );
    let (file, taken) = (folder.path().join("hosts"), taken.local_addr().unwrap());
    for (hosts, index, why) in [
        (String::new(), 0, "it is empty"),
        (
            format!("{taken}\n127.0.0.1"),
            0,
            "line 2 is `127.0.0.1`, expected HOST:PORT",
        ),
        (format!("{taken}\n{taken}"), 0, "line 2 repeats"),
        (taken.to_string(), 1, "has the processes 0 to 0"),
        (taken.to_string(), 0, "cannot listen"),
    ] {
        fs::write(&file, hosts).unwrap();
        let ran = toys(&format!(
            "check tank --hosts {} --process {index}",
            file.display()
        ));
        assert!(ran.code == 2 && ran.errors.contains(why), "{ran:?}");
    }
}
