"""The Go module and its copies, with `go test`."""

import os
import sys
from pathlib import Path

from project import ROOT, Project, assert_test_lifecycle

OUTCOMES = """package main

import (
	"os"
	"testing"

	"concord-check/concordtest"
)

var limited = concordtest.CheckOptions{Scenario: "scenario.toml", Args: []string{"--max-states=5"}}

func TestInconclusive(t *testing.T) { concordtest.Check(t, "go run .", limited) }

func TestAllowed(t *testing.T) {
	allowed := limited
	allowed.AllowInconclusive = true
	concordtest.Check(t, "go run .", allowed)
}

func TestOmission(t *testing.T) {
	options := concordtest.CheckOptions{Scenario: "idle.toml", AllowInconclusive: true}
	options.AllowWarnings = true
	concordtest.Check(t, "go run ./viewless", options)
}

func TestNamedOmission(t *testing.T) {
	options := concordtest.CheckOptions{Scenario: "idle.toml"}
	options.Allow = []string{"no_view", "no_action:deliver"}
	concordtest.Check(t, "go run ./viewless", options)
}

func TestMissingNode(t *testing.T) {
	concordtest.Check(t, "missing", concordtest.CheckOptions{AllowInconclusive: true})
}

func TestStreams(t *testing.T) {
	if os.Stdout == os.Stderr {
		t.Fatal("the import has redirected standard output")
	}
}
"""

VIEWLESS = """package main

import concord "concord-check"

func main() { _ = concord.NewNode[struct{}, struct{}]().Run() }
"""


def start_module(project: Project, wheel: Path, *arguments: str) -> None:
    project.environment["PATH"] += f"{os.pathsep}{wheel}"
    project.environment |= {"CGO_ENABLED": "0", "GOPROXY": "off"}
    project.write("go.mod", "module example.com/app\n\ngo 1.19\n")
    project.run("concord", "init", "--language=go", *arguments)


def test_go_test_finds_the_seeded_bug_in_an_existing_module(project: Project, wheel: Path) -> None:
    start_module(project, wheel, "--bug", "--test", "check")

    def run_test(code: int) -> str:
        return project.run("go", "test", "-v", "./...", code=code)

    fix = ('theirs["removed"] <', 'theirs["removed"] >')
    assert_test_lifecycle(project, run_test, "node.go", fix)

    # Only concord reads the scenario, but a cached pass must not outlast its change.
    assert "(cached)" in run_test(0)
    project.edit("check/scenario.toml", "expect = 1", "expect = 5")
    run_test(1)


def test_imported_helper_tells_the_outcomes_apart(project: Project, wheel: Path) -> None:
    start_module(project, wheel, ".")
    replacement = f"-replace=concord-check={ROOT / 'packages/go'}"
    project.run("go", "mod", "edit", "-require=concord-check@v0.0.0", replacement)
    (project.folder / "concord_node.go").unlink()
    project.edit("node.go", '"log"', '"log"\n\n\t. "concord-check"')
    project.write("node_test.go", OUTCOMES)
    project.write("viewless/main.go", VIEWLESS)
    project.write("idle.toml", "calls = [[], []]")
    report = project.run("go", "test", "-v", code=1)
    for text in [
        "FAIL: TestInconclusive",
        "is inconclusive; raise the limit",
        "PASS: TestAllowed",
        "FAIL: TestOmission",
        "name it in Allow",
        "PASS: TestNamedOmission",
        "FAIL: TestMissingNode",
        "could not run",
        "PASS: TestStreams",
    ]:
        assert text in report


def test_cached_pass_ends_with_a_change_of_the_node(project: Project, wheel: Path) -> None:
    start_module(project, wheel, "--test", "node")
    # The test moves to the module's root, so it does not depend on the node's package.
    for name in ["concord_check_test.go", "node_test.go", "scenario.toml"]:
        (project.folder / "node" / name).rename(project.folder / name)
    project.edit("node_test.go", "go run .", "go run ./node")
    project.edit("scenario.toml", "nodes = 3", "nodes = 2")
    project.edit("scenario.toml", ", [], []]", ", []]")
    if sys.platform != "win32":
        link = project.folder.with_name("link")
        link.symlink_to(project.folder)
        project.environment["PWD"] = str(link)
    project.run("go", "test", ".")
    project.edit("node/node.go", 'theirs["removed"] >', 'theirs["removed"] <')
    assert "violates converges" in project.run("go", "test", ".", code=1)
