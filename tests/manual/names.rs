//! Checks that everything the pages refer to exists, and that they mention everything they must.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use serde_json::Value;

use crate::page::{Page, root};
use crate::session::Session;

/// Returns the pages that describe this repository. Specifications also name the files of other projects.
fn pages() -> Vec<Page> {
    let names = [
        "README.md",
        "ARCHITECTURE.md",
        "CONTRIBUTING.md",
        "docs/upgrading.md",
    ];
    let mut pages: Vec<Page> = names.map(Page::read).into();
    pages.extend(Page::of("docs/use"));
    pages.extend(Page::of("docs/internals"));
    pages.extend(Page::interfaces());
    pages
}

/// Returns the pages whose links must resolve.
fn linking_pages() -> Vec<Page> {
    let names = [
        "README.md",
        "ARCHITECTURE.md",
        "CONTRIBUTING.md",
        "CHANGELOG.md",
        "models/plain/README.md",
        "reports/README.md",
        "reports/benchmarks.md",
    ];
    let mut pages: Vec<Page> = names.map(Page::read).into();
    pages.extend(Page::of("docs"));
    pages
}

/// Returns the URL fragment of a heading.
fn fragment(heading: &str) -> String {
    let kept = |c: char| match c {
        ' ' => Some('-'),
        c if c.is_alphanumeric() || c == '-' || c == '_' => Some(c),
        _ => None,
    };
    heading.to_lowercase().chars().filter_map(kept).collect()
}

fn has_heading(page: &Page, wanted: &str) -> bool {
    let prose = page.prose();
    let mut headings = prose.lines().filter(|line| line.starts_with('#'));
    headings.any(|line| fragment(line.trim_start_matches('#').trim()) == wanted)
}

#[test]
fn manual_links_resolve() {
    let mut broken = Vec::new();
    for page in linking_pages() {
        let prose = page.prose();
        let folder = root().join(&page.name);
        let folder = folder.parent().expect("a page is in a folder");
        for link in prose.split("](").skip(1) {
            let (link, _) = link.split_once(')').expect("a link ends");
            if link.contains("://") {
                continue;
            }
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            let place = format!("{}: {link}", page.name);
            let file = match file {
                "" => root().join(&page.name),
                file => folder.join(file),
            };
            if !file.exists() {
                broken.push(format!("{place} leads nowhere"));
            } else if !heading.is_empty() {
                let text = fs::read_to_string(file).expect("a page");
                let name = place.clone();
                if !has_heading(&Page { name, text }, heading) {
                    broken.push(format!("{place}: there is no such heading"));
                }
            }
        }
    }
    assert!(broken.is_empty(), "{}", broken.join("\n"));
}

#[test]
fn files_named_in_the_manual_exist() {
    const FOLDERS: [&str; 7] = [
        ".ci/", "benches/", "docs/", "models/", "reports/", "src/", "tests/",
    ];
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "./_-".contains(c);
    let mut seen = 0;
    for page in pages() {
        let prose = page.prose();
        // Iterates over inline code spans.
        for name in prose
            .lines()
            .flat_map(|line| line.split('`').skip(1).step_by(2))
        {
            let is_file = FOLDERS.iter().any(|folder| name.starts_with(folder));
            if is_file && name.chars().all(is_plain) {
                seen += 1;
                assert!(root().join(name).exists(), "{}: {name}", page.name);
            }
        }
    }
    assert!(seen > 30, "{seen} files");
}

#[test]
fn every_flag_of_every_subcommand_has_a_help_text() {
    let mut pending = vec![Vec::<String>::new()];
    let mut seen = 0;
    while let Some(path) = pending.pop() {
        let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
        let output = command
            .args(&path)
            .arg("--help")
            .env("NO_COLOR", "1")
            .output();
        let help = String::from_utf8(output.expect("the command starts").stdout).expect("text");
        let lines = Vec::from_iter(help.lines());
        for (at, line) in lines.iter().enumerate() {
            if !line.starts_with("  -") && !line.starts_with("      --") {
                continue;
            }
            // The text follows the flag on its line or on the next one. A default or a list of values is no text.
            let beside = line.trim().split_once("  ").map(|(_, text)| text.trim());
            let below = lines
                .get(at + 1)
                .and_then(|it| it.strip_prefix("          "));
            let text = beside.or(below).unwrap_or_default();
            let is_described =
                text.starts_with(char::is_alphabetic) && !text.starts_with("Possible values");
            assert!(is_described, "{path:?}: {line}");
            seen += 1;
        }
        let listed = lines
            .iter()
            .skip_while(|line| **line != "Commands:")
            .skip(1);
        for line in listed.take_while(|line| !line.is_empty()) {
            let name = line[2..].split(' ').next().unwrap_or_default();
            if !matches!(name, "" | "help") {
                pending.push([&path[..], &[name.to_owned()]].concat());
            }
        }
    }
    assert!(seen > 200, "{seen} flags");
}

#[test]
fn every_dependency_is_documented() {
    let mut cargo = Command::new(env!("CARGO"));
    let cargo = cargo.args(["metadata", "--no-deps", "--format-version=1"]);
    let output = cargo.current_dir(root()).output().expect("Cargo starts");
    let workspace: Value = serde_json::from_slice(&output.stdout).expect("it is JSON");
    let packages = workspace["packages"].as_array().expect("a list");
    let dependencies = packages
        .iter()
        .filter_map(|it| it["dependencies"].as_array());
    let names = dependencies.flatten().filter_map(|it| it["name"].as_str());
    let used = BTreeSet::from_iter(
        names
            .filter(|it| !it.starts_with("concord"))
            .map(str::to_owned),
    );

    let prose = Page::read("docs/internals/dependencies.md").prose();
    let (_, tables) = prose.split_once("\n## What ships\n").expect("the heading");
    let names = tables.lines().filter_map(|line| line.strip_prefix("| `"));
    let names = names.filter_map(|line| Some(line.split_once('`')?.0.to_owned()));
    assert_eq!(BTreeSet::from_iter(names), used);
}

#[test]
fn readme_diagram_matches_its_counterexample() {
    let session = Session::new();
    let model = "counter/crdt@state_overwrites";
    let script =
        format!("concord check {model} --out found >log && concord graph found/*-converges.json");
    let drawn = session.run("README.md", &script, 0);
    assert_eq!(drawn, Page::read("docs/images/state_overwrites.svg").text);
    session.end();
}
