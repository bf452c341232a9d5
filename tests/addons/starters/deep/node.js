// @ts-check
// A counter whose ids overflow in a cluster that is larger than a search's, and a stopwatch.
"use strict";

const assert = require("node:assert");
const { Node } = require("./concord_node.js");

const node = new Node();

node.onStart(() => {
  assert(Object.keys(node.volatile).length === 0, "volatile state survived");
  if (node.durable.count === undefined) {
    assert(node.now() === 0, "the clock starts late");
    node.durable = { count: 0 };
  }
});

node.view(() => (node.volatile.since > 0 ? Math.floor(node.now()) : node.durable.count));

node.ops(() => (node.durable.count < 2 ? [{ type: "add" }] : []));

node.on("add", (msg) => {
  assert(++node.durable.count * node.nodeIds.length < 8, "an id overflows");
  node.reply(msg, { type: "add_ok" });
});

node.on("measure", (msg) => {
  node.volatile.since = node.now();
  node.setTimer("lap", 250);
  node.reply(msg, { type: "measure_ok" });
});

node.onTimer("lap", () => assert.fail(`waited ${Math.round(node.now() - node.volatile.since)} ms`));

node.on("roll", (msg) => node.reply(msg, { type: "roll_ok", dice: [100, 100, 100].map((count) => node.choose(count)) }));

node.on("corrupt", () => (node.volatile.since = NaN));

node.run();
