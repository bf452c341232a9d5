//! `init`: the files that it writes. `tests/addons/starters` and `tests/addons/packages` run them.

use std::fs;

use super::{Project, assert_ran};

impl Project {
    fn write(&self, name: &str, text: &str) {
        let path = self.0.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    fn has(&self, name: &str) -> bool {
        self.0.path().join(name).exists()
    }

    #[track_caller]
    fn init(&self, arguments: &str, code: i32, parts: &[&str]) {
        assert_ran(
            &self.run(&format!("init --language {arguments}"), None),
            code,
            parts,
        );
    }
}

#[cfg(unix)]
#[test]
fn init_follows_only_the_link_that_the_user_names() {
    for name in ["a/src", ".github", ".github/workflows"] {
        let project = Project::new("");
        project.write(".git/HEAD", "");
        let outside = tempfile::tempdir().unwrap();
        let link = project.0.path().join(name);
        fs::create_dir_all(link.parent().unwrap()).unwrap();
        std::os::unix::fs::symlink(&outside, link).unwrap();
        project.init("rust --ci a", 2, &["is a symbolic link"]);
        assert!(!project.has("a/Cargo.toml"), "{name}");
        assert_eq!(fs::read_dir(&outside).unwrap().count(), 0, "{name}");
        project.init(&format!("python {name}"), 0, &["wrote"]);
    }
}

#[test]
fn init_overwrites_nothing() {
    let project = Project::new("");
    let path = |name| project.0.path().join(name);
    assert_ran(
        &project.run("init --language python a", None),
        0,
        &["--node \"python3 node.py\""],
    );
    assert_ran(
        &project.run("init --language go a", None),
        2,
        &["scenario.toml exists, so nothing was written"],
    );
    assert!(path("a/node.py").exists() && !path("a/node.go").exists());
    assert_ran(
        &project.run("init --language rust b", None),
        0,
        &["cargo run"],
    );
    let manifest = fs::read_to_string(path("b/Cargo.toml")).unwrap();
    assert!(
        manifest.contains(env!("CARGO_MANIFEST_DIR")) && !manifest.contains('@'),
        "{manifest}"
    );
    assert_ran(
        &project.run("init --language rust c --sources a", None),
        2,
        &["sources are not in"],
    );
}

#[test]
fn init_names_the_rust_package_after_its_folder() {
    let project = Project::new("");
    for (folder, name) in [
        ("register", "register"),
        ("nested/my_set.v2/", "my_set-v2"),
        ("2pc", "check-2pc"),
        ("build", "check-build"),
        ("concord", "check-concord"),
        ("λ", "check"),
    ] {
        let init = format!("init --language rust {folder}");
        assert_ran(&project.run(&init, None), 0, &[]);
        let manifest = project.0.path().join(folder).join("Cargo.toml");
        let manifest = fs::read_to_string(manifest).unwrap();
        assert!(
            manifest.contains(&format!("name = \"{name}\"\n")),
            "{manifest}"
        );
    }
}

#[test]
fn init_on_an_unpacked_package_uses_its_sibling_packages() {
    let project = Project::new("");
    let path = |name: &str| project.0.path().join(name);
    let manifest = |folder: &str| {
        let init = format!("init --language rust {folder} --sources unpacked");
        assert_ran(&project.run(&init, None), 0, &[]);
        fs::read_to_string(path(folder).join("Cargo.toml")).unwrap()
    };
    fs::create_dir(path("unpacked")).unwrap();
    fs::write(path("unpacked/Cargo.toml"), "").unwrap();
    assert!(!manifest("of_checkout").contains("patch"));

    fs::write(path("unpacked/Cargo.toml.orig"), "").unwrap();
    let patched = manifest("of_package");
    let (_, table) = patched.split_once("[patch.crates-io]\n").unwrap();
    let needed = "checker logs node search trace";
    for (line, name) in table.lines().zip(needed.split(' ')) {
        let folder = format!("concord-{name}-{}\" }}", env!("CARGO_PKG_VERSION"));
        assert!(!line.starts_with('#') && line.ends_with(&folder), "{table}");
    }
    let packages = include_str!("../../../Cargo.toml").lines();
    let packages =
        packages.filter(|line| line.contains(" path = ") && line.contains(" version = "));
    for name in packages.filter_map(|line| line.split(' ').next()) {
        assert!(table.contains(&format!("{name} = ")), "{name}: {table}");
    }
}

#[test]
fn init_names_the_package_of_a_renamed_crate() {
    let project = Project::new("");
    project.write(
        "unpacked/Cargo.toml",
        "[package]\nname = \"concord-check\"\n",
    );
    project.init("rust new --sources unpacked", 0, &[]);
    assert!(
        project
            .read("new/Cargo.toml")
            .contains("unpacked\", package = \"concord-check\"")
    );
}

#[test]
fn seeded_bug_changes_only_the_marked_line_and_its_comment() {
    let project = Project::new("");
    for (language, file, bug) in [
        ("python", "node.py", "= min("),
        ("javascript", "node.js", "Math.min("),
        ("go", "node.go", "\"] < ours"),
        ("rust", "src/main.rs", "*known = *count;"),
    ] {
        project.init(&format!("{language} {language}"), 0, &[]);
        project.init(&format!("{language} {language}-bug --bug"), 0, &[]);
        let correct = project.read(&format!("{language}/{file}"));
        let wrong = project.read(&format!("{language}-bug/{file}"));
        let pairs = correct.lines().zip(wrong.lines());
        let changed: Vec<_> = pairs
            .filter(|(a, b)| a != b)
            .map(|(_, line)| line)
            .collect();
        assert_eq!(changed.len(), 2, "{changed:?}");
        assert!(
            changed[0].contains("To fix") && changed[1].contains(bug),
            "{changed:?}"
        );
    }
}

#[test]
fn javascript_starter_follows_the_nearest_package() {
    let project = Project::new("");
    project.write("package.json", "\u{feff}{ \"type\": \"module\" }\r\n");
    project.write("old/package.json", r#"{ "exports": { "type": "module" } }"#);
    project.init("javascript a/b", 0, &["node node.cjs"]);
    assert!(
        project
            .read("a/b/node.cjs")
            .contains("\"./concord_node.cjs\"")
    );
    project.init("javascript old/a", 0, &["node node.js"]);
    project.init("javascript old/../c", 0, &["node node.cjs"]);
}

#[test]
fn go_starter_joins_a_module_that_has_generics() {
    let project = Project::new("");
    project.write(
        "new/go.mod",
        "module app\r\n\r\ngodebug panicnil=1\r\ngo 1.24.2\r\n",
    );
    project.write("new/app.go", "package app\n");
    project.write("old/go.mod", "module app\n\ngo 1.16\n");
    project.init(
        "go new",
        2,
        &["app.go exists", "a new folder in the module"],
    );
    project.init("go new/check", 0, &[]);
    project.init("go old/check", 0, &[]);
    assert!(!project.has("new/node.go") && !project.has("new/check/go.mod"));
    assert!(project.has("old/check/go.mod"));
}

#[test]
fn rust_starter_joins_only_a_workspace_that_lists_it() {
    let project = Project::new("");
    project.write(
        "Cargo.toml",
        "[workspace]\nmembers = ['./crates/*', 'one']\nexclude = ['crates/apart']\n",
    );
    for member in ["crates/new", "one"] {
        project.init(
            &format!("rust {member}"),
            0,
            &["joins a workspace", "[profile.dev]"],
        );
        let manifest = project.read(&format!("{member}/Cargo.toml"));
        assert!(
            !manifest.contains("[workspace]") && !manifest.contains("[profile"),
            "{manifest}"
        );
    }
    for other in ["crates/apart", "crates/new/nested", "two"] {
        project.init(&format!("rust {other}"), 0, &[]);
        let manifest = project.read(&format!("{other}/Cargo.toml"));
        assert!(
            manifest.contains("[workspace]") && manifest.contains("[profile.dev]"),
            "{manifest}"
        );
    }
}

#[test]
fn test_and_workflow_are_added_to_an_existing_starter() {
    let project = Project::new("");
    project.init("python a", 0, &[]);
    project.write("a/node.py", "import concord_node\n");
    project.init("python a --test --ci --bug", 2, &["node.py exists"]);
    project.init(
        "python a --test --ci",
        0,
        &["pytest", "no download address"],
    );
    assert_eq!(project.read("a/node.py"), "import concord_node\n");
    assert!(project.has("a/test_concord_a.py"));
    project.init("python a --ci", 2, &[".yml exists"]);
}

#[test]
fn unrelated_file_is_not_taken_for_a_starter() {
    for (language, file) in [
        ("python", "node.py"),
        ("javascript", "node.js"),
        ("go", "node.go"),
        ("rust", "src/main.rs"),
    ] {
        let project = Project::new("");
        project.write(file, "");
        project.init(
            &format!("{language} . --test --ci"),
            2,
            &["exists, so nothing was written"],
        );
        assert!(!project.has(".github"));
    }
}

#[test]
fn workflow_is_at_the_root_and_quotes_its_folder() {
    let project = Project::new("");
    // A worktree has a file in place of the folder.
    project.write(".git", "gitdir: elsewhere\n");
    project.init(
        "go a/${{x}}:#b --ci --sources https://me:token@host/concord",
        0,
        &[],
    );
    let workflow = project.read(".github/workflows/concord-a-___x____b.yml");
    for part in [
        r#"working-directory: "./a/${{ '${{' }}x}}:#b""#,
        "--git https://host/concord concord",
        "actions/setup-go@",
        "--node \"go run .\"",
        "--scenario scenario.toml\n",
    ] {
        assert!(workflow.contains(part), "{workflow}");
    }
}
