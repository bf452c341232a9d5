// @ts-check
// A node that depends on what plain JSON loses: the order of keys, and objects stored twice.
"use strict";

const assert = require("node:assert");
const { Node } = require("./concord_node.js");

const node = new Node();
const CONSTANT = [0];

node.onStart(() => {
  assert.equal(Object.keys(node.durable)[0] ?? "z", "z", "a restart changed the order");
  node.volatile = { again: undefined, left: {}, right: [{}], constant: CONSTANT };
});

node.on("note", (msg) => {
  node.durable[msg.body.key] = true;
  node.reply(msg, { type: "ok" });
});

node.on("publish", (msg) => {
  node.send("n1", { type: "notes", notes: node.durable, first: msg.body.first });
  node.reply(msg, { type: "ok" });
});

node.on("notes", (msg) => {
  const [first] = Object.keys(msg.body.notes);
  assert.equal(first, msg.body.first, `the first key is ${first}`);
});

node.on("share", (msg) => {
  if (node.choose(2)) node.volatile.right[0] = node.volatile.left;
  node.reply(msg, { type: "ok" });
});

node.on("store_constant", (msg) => {
  node.volatile.again = CONSTANT;
  node.reply(msg, { type: "ok" });
});

node.on("change", (msg) => {
  node.volatile.left.changed = true;
  assert.deepEqual(node.volatile.right[0], {}, "both changed");
  node.reply(msg, { type: "ok" });
});

node.run();
