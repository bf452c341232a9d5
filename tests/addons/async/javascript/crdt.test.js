// @ts-check
// The CRDT check, whose inputs have no time.
"use strict";

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { assertViolation, concord, converse } = require("./drivers.js");

test("a counter meets its specification only with random ids", () => {
  const scenario = { nodes: 2, crdt: { specification: "counter", operations: 2 }, audit: false };
  const { status, report } = concord(["check", "--threads=1"], "tally.js", scenario);
  assert.equal(status, 0, report);
  assertViolation(concord(["check", "--threads=1"], "tally.js shared-id", scenario), /counter/);
});

const add = { type: "call", id: 0, body: 1 };
const restart = { type: "restart" };
const requests = [
  { inputs: [add], instance: 0 },
  { inputs: [restart, add], instance: 0, resume: true },
  { inputs: [add, restart, add] },
  { inputs: [{ ...add, body: -1 }] },
  { inputs: [] },
  { inputs: [{ type: "timer" }] },
  { inputs: [{ ...add, body: -1 }], instance: 0, resume: true },
  { inputs: [add, { ...add, body: 0 }], instance: 1 },
  { inputs: [], instance: 1 },
].map((request) => ({ node: 0, nodes: 2, ...request }));
const [first, resumed, replayed, delayed, started, fired, delayedInWalk, expiring, nextWalk] = converse("tally.js", requests);

test("a restart draws a new id, which is equal in a walk and in a replay", () => {
  assert.notDeepEqual(resumed.sends, first.sends);
  assert.deepEqual(resumed.sends, replayed.sends);
});

test("a timer with an effect is refused by name", () => {
  assert.match(delayed.unsupported, /fires no timers, but `add:/);
});

test("a new timer of a walk is refused at once", () => {
  assert.match(delayedInWalk.unsupported, /`add:/);
});

test("an expiry by a known timer is refused after its walk", () => {
  assert.equal(expiring.view, 1);
  assert.match(nextWalk.unsupported, /`start:/);
});

test("the search of a cluster gets a timer that ends it", () => {
  assert.equal(started.timer, true);
  assert.match(fired.unsupported, /use `concord simulate`/);
});
