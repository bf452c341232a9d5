// @ts-check
// Runs `concord check` or `concord simulate` as a test, under `node:test` or any other runner.
"use strict";

const { AssertionError } = require("node:assert");
const { spawnSync } = require("node:child_process");
const fs = require("node:fs");
const { createRequire } = require("node:module");
const path = require("node:path");
const { fileURLToPath } = require("node:url");

const [PASS, FAIL, INCONCLUSIVE] = [0, 1, 3];
// The lines of a report for an omission that is not allowed, and for a cut.
const OMISSION = /^\s*not checked:/m;
const CUT = /^\s*cut short:/m;

/**
 * @typedef {object} CheckOptions
 * @property {string} [scenario] The scenario's file.
 * @property {string} [counterexamples] A folder for this test alone. New counterexamples are saved in it, and the saved
 *   ones are replayed before the search, as regression tests.
 * @property {string | { href: string }} [cwd] The path or URL of the folder in which the node runs. The other paths are relative to it.
 * @property {number} [timeout] The maximum time of the replay and of the search, in seconds. A runner cannot interrupt them.
 * @property {readonly string[]} [allow] The names of intended omissions, such as `["no_view"]`. Any other fails the test.
 * @property {boolean} [allowInconclusive] Whether a search that reaches a limit passes, with a warning.
 * @property {boolean} [allowWarnings] Whether a search passes despite harmless warnings and waived requirements.
 * @property {readonly string[]} [args] Further arguments of the search, such as `["--bound", "crashes=2"]`.
 */

/**
 * Checks a node, and prints the report of a pass. It is synchronous, so a missing `await` cannot hide a failure.
 * @param {string | readonly string[]} node The command that runs the node, as one string or as a list of words.
 * @param {CheckOptions} [options]
 * @returns {void}
 * @throws {AssertionError} If a property is violated, or the check is inconclusive.
 * @throws {Error} If the check could not run, for example because the node did not start.
 */
function check(node, options = {}) {
  const { cwd, args } = replay(node, options, check);
  run("the check", ["check", ...args], { cwd, caller: check, allowInconclusive: options.allowInconclusive });
}

/**
 * Runs random walks, and passes if none violates a property. This proves nothing. The walks end after `timeout`, or as
 * `args` such as `["--walks", "500"]` say. The test fails if `timeout` cuts them short, because `allowInconclusive`
 * concerns only the replay.
 * @param {string | readonly string[]} node
 * @param {CheckOptions} [options]
 * @returns {void}
 * @throws {AssertionError} If a property is violated, the walks are cut short, or they have an omission that is not allowed.
 * @throws {Error} If the simulation could not run.
 */
function simulate(node, options = {}) {
  const { cwd, args } = replay(node, options, simulate);
  // Walks that find nothing are always inconclusive.
  run("the simulation", ["simulate", ...args], { cwd, caller: simulate, success: INCONCLUSIVE });
}

/**
 * Replays the saved counterexamples. Returns the settings of the search for new ones.
 * @param {string | readonly string[]} node
 * @param {CheckOptions} options
 * @param {Function} caller
 */
function replay(node, options, caller) {
  if (typeof options !== "object") throw new TypeError('the options must be an object, such as { scenario: "scenario.toml" }');
  const { scenario, counterexamples, cwd: folder = ".", timeout, allow = [], allowInconclusive, allowWarnings, args = [], ...unknown } = options;
  // A misspelled `scenario` would check something else.
  if (Object.keys(unknown).length > 0) throw new TypeError(`unknown option ${Object.keys(unknown).join(", ")}`);
  if (!Array.isArray(args)) throw new TypeError("args must be an array of words");
  if (!Array.isArray(allow)) throw new TypeError("allow must be an array of names");
  const cwd = typeof folder === "string" ? folder : fileURLToPath(folder.href);
  if (!fs.statSync(cwd).isDirectory()) throw new Error(`${cwd} is not a folder`);
  const common = [`--node=${typeof node === "string" ? node : node.map(quote).join(" ")}`];
  if (scenario !== undefined) common.push(`--scenario=${scenario}`);
  if (timeout !== undefined) common.push(`--timeout=${timeout}`);
  // A runner may hide the output of a test that passes, so nobody would see a warning.
  const strict = allowWarnings ? [] : ["--strict"];
  const search = [...common, ...strict, ...allow.map((name) => `--allow=${name}`)];
  if (counterexamples === undefined) return { cwd, args: [...search, ...args] };
  const saved = savedFolders(path.resolve(cwd, counterexamples));
  const rerun = ["rerun", ...common, "--expect=holds", "--states=changes", "--", ...saved];
  if (saved.length > 0) run("the replay of saved counterexamples", rerun, { cwd, caller, allowInconclusive });
  return { cwd, args: [...search, `--out=${counterexamples}`, ...args] };
}

/**
 * Runs concord, and throws unless it passes. `success` is the exit code of a pass.
 * @param {string} subject
 * @param {string[]} args
 * @param {{ cwd: string, caller: Function, allowInconclusive?: boolean, success?: number }} options
 */
function run(subject, args, { cwd, caller, allowInconclusive, success = PASS }) {
  /** @type {NodeJS.ProcessEnv} */
  const env = { ...process.env, CONCORD_EXIT_WITH_PARENT: "1" };
  // The test runner reports a failure, which may also be an expected one.
  delete env.GITHUB_ACTIONS;
  const command = process.env.CONCORD_BIN ? path.resolve(process.env.CONCORD_BIN) : (packagedCommand() ?? "concord");
  const result = spawnSync(command, args, { cwd, env, stdio: ["ignore", "pipe", "pipe"], encoding: "utf8", maxBuffer: Infinity });
  if (result.error) throw new Error(`cannot start ${command}; install it, or set CONCORD_BIN to its path`, { cause: result.error });
  const report = (result.stderr + result.stdout).trimEnd();
  if (result.status === INCONCLUSIVE && OMISSION.test(report)) {
    const advice = "exercise what was not checked, or name it in `allow`";
    throw new AssertionError({ message: `${subject} is inconclusive; ${advice}\n${report}`, stackStartFn: caller });
  } else if (result.status === INCONCLUSIVE && success === INCONCLUSIVE && CUT.test(report)) {
    throw new AssertionError({ message: `${subject} is cut short; raise the limit\n${report}`, stackStartFn: caller });
  } else if (result.status === success) {
    console.log(report);
  } else if (result.status === FAIL) {
    throw new AssertionError({ message: `${subject} failed\n${report}`, stackStartFn: caller });
  } else if (result.status === INCONCLUSIVE && allowInconclusive) {
    console.warn(`${subject} is inconclusive\n${report}`);
  } else if (result.status === INCONCLUSIVE) {
    const advice = "raise the limit, or pass allowInconclusive: true";
    throw new AssertionError({ message: `${subject} is inconclusive; ${advice}\n${report}`, stackStartFn: caller });
  } else {
    throw new Error(`${subject} could not run (${result.signal ?? `exit code ${result.status}`})\n${report}`);
  }
}

/**
 * Returns the path of the command in the installed package for this platform, if there is one.
 * @returns {string | undefined}
 */
function packagedCommand() {
  const file = `concord-check-${process.platform}-${process.arch}/concord${process.platform === "win32" ? ".exe" : ""}`;
  try {
    // This file may be a copy in a project, from which pnpm hides the platform's package.
    return createRequire(require.resolve("concord-check")).resolve(file);
  } catch {
    return undefined;
  }
}

/**
 * Returns the folders in a tree that have counterexamples. A new counterexample moves an earlier one of its name to the
 * subfolder `.replaced`.
 * @param {string} folder
 * @returns {string[]}
 */
function savedFolders(folder) {
  if (!fs.statSync(folder, { throwIfNoEntry: false })?.isDirectory()) return [];
  const names = fs.readdirSync(folder);
  const below = names.flatMap((name) => savedFolders(path.join(folder, name)));
  return names.some((name) => name.endsWith(".json")) ? [folder, ...below] : below;
}

/**
 * Quotes a word for `--node`. It uses no backslash, because that escapes nothing on Windows.
 * @param {string} word
 */
function quote(word) {
  return /^[\w./-]+$/.test(word) ? word : `'${word.replaceAll("'", `'"'"'`)}'`;
}

module.exports = { check, packagedCommand, simulate };
