// @ts-check
// One process of `probe.js` for all tests of a file, because a launch takes longer than most tests.
"use strict";

const { spawn } = require("node:child_process");
const { createInterface } = require("node:readline");

const child = spawn(process.execPath, [require.resolve("./programs/probe.js")], {
  env: { ...process.env, CONCORD_NODE: "1" },
  stdio: ["pipe", "pipe", "ignore"],
});
const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
// The probe ends with its input, and so with this process, which it keeps alive only while an answer is due.
const output = /** @type {import("node:net").Socket} */ (child.stdout).unref();
child.unref();

/**
 * Sends requests to the probe, and returns its answers.
 * @param {object[]} requests
 * @returns {Promise<any[]>}
 */
async function ask(requests) {
  output.ref();
  for (const request of requests) child.stdin.write(`${JSON.stringify({ protocol: 1, ...request })}\n`);
  const answers = [];
  while (answers.length < requests.length) answers.push(JSON.parse(String((await lines.next()).value)));
  output.unref();
  return answers;
}

module.exports = { ask };
