// @ts-check
"use strict";

const { test } = require("node:test");
const { assertNoViolation, simulate, temporaryFolder } = require("./drivers.js");

/**
 * @param {Record<string, (folder: string) => Promise<unknown>>} behaviours
 * @param {number} walks
 */
async function compare(behaviours, walks) {
  const calls = [];
  for (const [name, behaviour] of Object.entries(behaviours)) calls.push({ name, expected: await behaviour(temporaryFolder()) });
  // Loopback is faster than the timeouts of the behaviours.
  assertNoViolation(simulate("differential.js", { calls: [calls], converges: false, max_delay: 1, clock_drift: 0 }, walks));
}

test("each behaviour has the same result on the runtime as on the real Node.js", () => compare(require("./programs/behaviours.js"), 20));

test("addresses, fetch and WebSocket behave as on the real Node.js", () => compare(require("./programs/exchanges.js"), 1));
