"""The npm packages, with `node:test`."""

import json
import shutil
import sys
from pathlib import Path

import pytest
from project import Project, assert_test_lifecycle

OUTCOMES = """
const assert = require("node:assert");
const { test } = require("node:test");
const { check, simulate } = require("concord-check");

const limited = { scenario: "scenario.toml", args: ["--max-states", "5"] };

test("an inconclusive check fails", () => {
  const expected = { name: "AssertionError", message: /is inconclusive/ };
  assert.throws(() => check("node node.js", limited), expected);
});
test("an allowed inconclusive check passes", () => {
  check("node node.js", { ...limited, allowInconclusive: true });
});
test("an omission fails unless it is named", () => {
  const viewless = ["node", "--eval", "new (require('concord-check/node').Node)().run()"];
  require("node:fs").writeFileSync("idle.toml", "calls = [[], []]");
  const others = ["no_action:deliver", "no_call"];
  for (const [run, args] of [[check, []], [simulate, ["--walks=5"]]]) {
    const options = { scenario: "idle.toml", args };
    assert.throws(() => run(viewless, options), /no_view/);
    const lenient = { ...options, allow: others, allowWarnings: true, allowInconclusive: true };
    assert.throws(() => run(viewless, lenient), /name it in `allow`/);
    assert.throws(() => run(viewless, { ...options, allow: "no_view" }), /array of names/);
    run(viewless, { ...options, allow: ["no_view", ...others] });
  }
});
test("a cut simulation fails", () => {
  const options = { scenario: "scenario.toml", timeout: 1, args: ["--walks=100000000"] };
  for (const allowWarnings of [false, true]) {
    assert.throws(() => simulate("node node.js", { ...options, allowWarnings }), /cut short/);
  }
});
test("a missing node is no violation", () => {
  const expected = { name: "Error", message: /cannot start `missing`/ };
  assert.throws(() => check("missing", { allowInconclusive: true }), expected);
});
test("a misspelled option is refused", () => {
  assert.throws(() => check("node node.js", { senario: "a" }), /unknown option senario/);
});
"""

# Its exception shows how much of a call has arrived.
ECHO = """
import { Node } from "concord-check/node";

console.log("starting");
const node = new Node();
node.on("echo", (msg) => {
  throw new Error(`received ${msg.body.text.length} characters`);
});
node.run();
"""

# A receiver reads the count, waits, and writes it, so it overwrites a concurrent increment.
ASYNC_APP = """
import { run } from "concord-check/async";
import { setTimeout } from "node:timers/promises";

run(class {
  count = 0;
  start(host) { this.host = host; }
  async call() {
    for (const node of [this.host.node, ...this.host.peers]) this.host.send(node, "increment");
  }
  async receive() {
    const count = this.count;
    await setTimeout(10);
    this.count = count + 1;
  }
  view() { return this.count; }
});
"""

SIMULATION = """
import { test } from "node:test";
import { simulate } from "concord-check";

test("the counts converge", () => {
  const args = ["--walks=30", "--threads=1"];
  simulate("node app.js", { scenario: "scenario.toml", counterexamples: "saved", args });
});
"""

TYPED = """
import { check, simulate } from "concord-check";
import { type Host, run } from "concord-check/async";
import { type Message, Node } from "concord-check/node";

new Node().on("add", (msg: Message) => msg.src.length);
check(["node", "node.js"], { allow: ["no_view"], allowInconclusive: true });
simulate("node app.js", { args: ["--walks", "5"] });
run(class { start(host: Host) { host.send(host.peers[0], 1); } }, { tolerate: [RangeError] });
// @ts-expect-error
run(class {});
// @ts-expect-error
check("node node.js", { timeout: "long" });
// @ts-expect-error
new Node().on(1, () => {});
"""


def install(project: Project, npm_project: Path, module_type: str) -> None:
    modules = "node_modules"
    shutil.copytree(npm_project / modules, project.folder / modules, symlinks=True)
    manifest = json.loads((npm_project / "package.json").read_bytes())
    project.write("package.json", json.dumps(manifest | {"type": module_type}))


def concord(project: Project, *arguments: str, code: int = 0) -> str:
    return project.run("npx", "--no", "--", "concord", *arguments, code=code)


@pytest.mark.parametrize(("module_type", "node"), [("commonjs", "node.js"), ("module", "node.cjs")])
def test_node_test_finds_the_seeded_bug(
    project: Project, npm_project: Path, module_type: str, node: str
) -> None:
    install(project, npm_project, module_type)
    printed = concord(project, "init", "--language=javascript", "--bug", "--test", "check")
    assert f'npx concord check --node "node {node}"' in printed
    assert_test_lifecycle(
        project,
        lambda code: project.run("node", "--test", code=code),
        node,
        fix=("Math.min(", "Math.max("),
    )


def test_installed_helper_tells_the_outcomes_apart(project: Project, npm_project: Path) -> None:
    install(project, npm_project, "commonjs")
    concord(project, "init", "--language=javascript", ".")
    project.write("node.test.js", OUTCOMES)
    assert "# pass 6" in project.run("node", "--test", "--test-reporter=tap")


def test_simulate_finds_and_replays_the_bug_of_an_asynchronous_program(
    project: Project, npm_project: Path
) -> None:
    install(project, npm_project, "module")
    project.write("app.js", ASYNC_APP)
    project.write("app.test.js", SIMULATION)
    project.write("scenario.toml", "calls = [[1], [1]]\nexpect = 2")
    assert "the simulation failed" in project.run("node", "--test", code=1)
    assert "the replay of saved counterexamples failed" in project.run("node", "--test", code=1)

    project.edit("app.js", "this.count = count + 1", "this.count += 1")
    assert "30 walks" in project.run("node", "--test")

    # Node.js stands in for concord, and so runs the script that has the subcommand's name.
    for subcommand, code in (
        ("rerun", "0"),
        ("simulate", "process.argv.includes('--strict') ? 1 : 3"),
    ):
        script = f"console.log('warning: unchecked'); process.exitCode = {code};"
        project.write(f"{subcommand}.js", script)
    node = project.run("node", "--print", "process.execPath").strip()
    if sys.platform == "win32":
        shutil.copy(node, project.folder / "warns.exe")
    else:
        (project.folder / "warns").symlink_to(node)
    project.environment["CONCORD_BIN"] = "warns"
    assert "the simulation failed" in project.run("node", "--test", code=1)


def test_importing_a_node_leaves_the_streams_alone(project: Project, npm_project: Path) -> None:
    install(project, npm_project, "commonjs")
    concord(project, "init", "--language=javascript", ".")
    program = (
        "const { write } = process.stdout; require('./node.js'); require('concord-check');"
        "require('concord-check/node'); console.log(write === process.stdout.write);"
    )
    assert project.run("node", "--eval", program) == "true\n"


def test_es_module_receives_line_separators_in_long_requests(
    project: Project, npm_project: Path
) -> None:
    install(project, npm_project, "module")
    project.write("echo.js", ECHO)
    # The request takes several reads, and some of them end within a character.
    call = {"type": "echo", "text": "a\u2028\u2029" * 30_000}
    project.write("scenario.json", json.dumps({"calls": [[call]], "converges": False}))
    report = concord(project, "check", "--node=node echo.js", "--scenario=scenario.json", code=1)
    assert "received 90000 characters" in report
    assert "at echo.js:7" in report


def test_modules_are_typed(project: Project, npm_project: Path) -> None:
    install(project, npm_project, "commonjs")
    files = ["import.mts", "require.cts"]
    for file in files:
        project.write(file, TYPED)
    tsc = ["tsc", "--noEmit", "--strict", "--module", "node16", "--lib", "es2022", *files]
    assert project.run("npx", "--yes", "--package=typescript@7.1.2", "--", *tsc) == ""


def test_missing_platform_package_is_named(project: Project, release: Path) -> None:
    project.write("package.json", "{}")
    project.run("npm", "install", "--offline", *release.glob("concord-check-[0-9]*.tgz"))
    assert f"install the package concord-check-{sys.platform}-" in concord(project, "-V", code=2)
