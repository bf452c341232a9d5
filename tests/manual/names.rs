//! Checks that everything the pages refer to exists, and that they mention everything they must.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

use crate::page::{Page, root};
use crate::session::Session;

/// Returns all pages except specifications and reports.
fn pages() -> Vec<Page> {
    let names = ["README.md", "ARCHITECTURE.md", "CONTRIBUTING.md"];
    let mut pages: Vec<Page> = names.map(Page::read).into();
    pages.extend(Page::of("docs/use"));
    pages.extend(Page::of("docs/internals"));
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
    for page in pages() {
        let prose = page.prose();
        let folder = root().join(&page.name);
        let folder = folder.parent().expect("a page is in a folder");
        for link in prose.split("](").skip(1) {
            let (link, _) = link.split_once(')').expect("a link ends");
            let (file, heading) = link.split_once('#').unwrap_or((link, ""));
            let place = format!("{}: {link}", page.name);
            let file = match file {
                "" => root().join(&page.name),
                file => folder.join(file),
            };
            assert!(file.exists(), "{place} leads nowhere");
            if !heading.is_empty() {
                let text = fs::read_to_string(file).expect("a page");
                let name = place.clone();
                let is_there = has_heading(&Page { name, text }, heading);
                assert!(is_there, "{place}: there is no such heading");
            }
        }
    }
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
fn every_flag_is_documented() {
    for (subcommand, pages) in [
        ("list", "reference/command"),
        ("init", "reference/command"),
        ("check", "reference/command"),
        ("prove", "reference/command"),
        ("resume", "reference/command"),
        ("simulate", "reference/command systems/benchmark"),
        ("validate", "running/logs"),
        ("history", "running/histories"),
        ("cases", "running/logs"),
        ("rerun", "reference/command"),
        ("explore", "reference/command"),
        ("graph", "reference/command"),
        ("report", "reference/command"),
        ("replay", "running/traces"),
        (
            "counter node",
            "systems/counter systems/redis systems/nodes",
        ),
        ("causal node", "systems/causal systems/nodes"),
        ("causal certificates", "systems/causal systems/nodes"),
        ("pullsync node", "systems/pullsync systems/nodes"),
    ] {
        let read = |page| Page::read(&format!("docs/use/{page}.md")).text;
        let text: String = pages.split(' ').map(read).collect();
        let mut command = Command::new(env!("CARGO_BIN_EXE_concord"));
        command.args(subcommand.split(' ')).arg("--help");
        let output = command.output().expect("the command starts");
        let help = String::from_utf8(output.stdout).expect("text");
        let flags = help.lines().map(str::trim_start);
        let flags = flags.filter(|line| line.starts_with("--"));
        for flag in flags.filter_map(|line| line.split_whitespace().next()) {
            assert!(text.contains(flag), "{pages}: {subcommand} {flag}");
        }
    }
}

#[test]
fn every_dependency_is_documented() {
    let mut used = BTreeSet::new();
    let workspace: toml::Table = Page::read("Cargo.toml").text.parse().expect("it is TOML");
    let members = workspace["workspace"]["members"]
        .as_array()
        .expect("a list");
    for package in members.iter().filter_map(toml::Value::as_str).chain(["."]) {
        let manifest = Page::read(&format!("{package}/Cargo.toml")).text;
        let mut is_listed = false;
        for line in manifest.lines() {
            if line.starts_with('[') {
                is_listed = line.ends_with("dependencies]");
            } else if is_listed && let Some((name, _)) = line.split_once(['.', ' ']) {
                used.insert(name.to_owned());
            }
        }
    }
    used.retain(|name| !name.starts_with("concord") && name != "#");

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
