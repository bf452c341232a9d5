// @ts-check
// Seeded bugs that only a crash inside a step or a power loss reveals, and their fixes.
"use strict";

const { test } = require("node:test");
const { assertNoViolation, assertViolation, simulate } = require("./drivers.js");

const powerLosses = { nodes: 2, calls: 4, crashes: 3, converges: false };
const crashes = { ...powerLosses, power_loss: false };
// Each simulation launches several processes, and `crashes.test.js` covers the same faults through the protocol.
const long = { skip: !process.env.CONCORD_FULL && "long" };

test("a file that is rewritten in place is empty after a crash", long, () => {
  assertViolation(simulate("durable.js tickets in_place", crashes, 1000), /SyntaxError[^]*after (creating|truncating) ticket/);
});

test("a ticket that is sent before it is saved is issued twice", long, () => {
  assertViolation(simulate("durable.js tickets early_send", crashes, 1000), /a ticket is issued twice/);
});

test("a rename without a sync survives crashes, but no power loss", long, () => {
  assertNoViolation(simulate("durable.js tickets unsynced", crashes, 100));
  assertViolation(simulate("durable.js tickets unsynced", powerLosses, 1000), /SyntaxError/);
});

test("a ticket that is synced and renamed before it is sent survives crashes and power losses", long, () => {
  assertNoViolation(simulate("durable.js tickets", powerLosses, 300));
});

test("a crash cuts an order short, which only a reader with framing survives", long, () => {
  assertViolation(simulate("durable.js orders unframed", crashes, 1000), /a part of an order[^]*after \d of 8 bytes to/);
  assertNoViolation(simulate("durable.js orders", crashes, 300));
});
