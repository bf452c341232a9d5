// @ts-check
// Runs the programs in `programs`, through concord or directly through the node protocol.
"use strict";

const assert = require("node:assert/strict");
const { spawnSync } = require("node:child_process");
const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");

const PROGRAMS = path.join(__dirname, "programs");
/** No verdict may depend on the machine's speed, so real time only ends a hang. */
const HANG_SECONDS = 900;

const scratch = fs.mkdtempSync(path.join(os.tmpdir(), "concord-test-"));
process.on("exit", () => fs.rmSync(scratch, { recursive: true }));

/** Returns a new folder, which is removed after the tests. */
const temporaryFolder = () => fs.mkdtempSync(scratch + path.sep);

/**
 * Sends requests to a new process of a program, and returns its answers.
 * @param {string} program
 * @param {object[]} requests
 * @param {{ cwd?: string, env?: object, flags?: string[] }} options
 * @returns {any[]}
 */
function converse(program, requests, { cwd, env, flags = [] } = {}) {
  const result = spawnSync(process.execPath, [...flags, path.resolve(PROGRAMS, program)], {
    cwd,
    input: requests.map((request) => `${JSON.stringify({ protocol: 1, ...request })}\n`).join(""),
    env: { ...process.env, CONCORD_NODE: "1", ...env },
    encoding: "utf8",
    maxBuffer: Infinity,
  });
  assert.equal(result.status, 0, result.stderr);
  return result.stdout
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line));
}

/** Returns the request that starts one of two nodes, with an empty directory. */
const start = (node = 0, seed = 1) => ({ node, nodes: 2, instance: node, seed, inputs: [] });

/** @type {(input: object, node?: number) => object} Returns the request that applies an input to a started node. */
const step = (input, node = 0) => ({ node, nodes: 2, instance: node, resume: true, inputs: [{ time: 0, seed: 1, ...input }] });

/** @type {(body: unknown, node?: number) => object} */
const call = (body, node = 0) => step({ type: "call", id: 0, body }, node);

/** The request that completes a file operation of the first node. */
const disk = step({ type: "timer", name: "disk:0" });

/**
 * Returns the only reply of an answer.
 * @param {any} answer
 */
function replyOf(answer) {
  assert.equal(answer.replies?.length, 1, JSON.stringify(answer));
  return answer.replies[0][1];
}

/**
 * Runs a command of concord on a program, and returns its exit code and all that it printed.
 * @param {string[]} args
 * @param {string} program The program's file, and its arguments.
 * @param {object} scenario
 */
function concord(args, program, scenario) {
  assert.ok(process.env.CONCORD_BIN, "set CONCORD_BIN to the path of concord");
  const file = path.join(temporaryFolder(), "scenario.json");
  fs.writeFileSync(file, JSON.stringify(scenario));
  const env = { ...process.env, GITHUB_ACTIONS: undefined };
  const all = [...args, `--node='${process.execPath}' ${program}`, `--node-timeout=${HANG_SECONDS}`, `--scenario=${file}`];
  const result = spawnSync(path.resolve(process.env.CONCORD_BIN), all, { cwd: PROGRAMS, env, encoding: "utf8" });
  return { status: result.status, report: result.stderr + result.stdout };
}

/** @type {(program: string, scenario: object, walks: number, ...args: string[]) => ReturnType<typeof concord>} */
const simulate = (program, scenario, walks, ...args) =>
  concord(["simulate", "--threads=1", `--walks=${walks}`, ...args], program, scenario);

/** @param {ReturnType<typeof concord>} result */
function assertNoViolation({ status, report }) {
  // Walks prove nothing, so their best verdict is inconclusive.
  assert.equal(status, 3, report);
}

/**
 * @param {ReturnType<typeof concord>} result
 * @param {RegExp} expected
 */
function assertViolation({ status, report }, expected) {
  assert.equal(status, 1, report);
  assert.match(report, expected);
}

module.exports = { assertNoViolation, assertViolation, call, concord, converse, disk, replyOf, simulate, start, step, temporaryFolder };
