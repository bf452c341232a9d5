// @ts-check
// A replicated counter. Each node counts its own updates, and gossips all counts that it knows.
"use strict";

const { Node } = require("./concord_node.js");

const node = new Node({ letterIds: true });

node.onStart(() => {
  for (const name of node.nodeIds) node.durable[name] ??= { added: 0, removed: 0 };
});

/** @returns {number} */
function value() {
  return Object.values(node.durable).reduce((sum, counts) => sum + counts.added - counts.removed, 0);
}

node.view(value);

node.ops(() => [
  { type: "add", delta: 1 },
  { type: "add", delta: -1 },
]);

node.on("add", (msg) => {
  const { delta } = msg.body;
  node.durable[node.nodeId][delta > 0 ? "added" : "removed"] += Math.abs(delta);
  node.reply(msg, { type: "add_ok" });
});

node.on("read", (msg) => node.reply(msg, { type: "read_ok", value: value() }));

node.every("gossip", () => {
  for (const peer of node.nodeIds) {
    if (peer !== node.nodeId) node.send(peer, { type: "merge", counts: node.durable });
  }
});

node.on("merge", (msg) => {
  for (const name of node.nodeIds) {
    const [ours, theirs] = [node.durable[name], msg.body.counts[name]];
    ours.added = Math.max(ours.added, theirs.added);
    // For a first counterexample, change max to min in the next line.
    ours.removed = Math.max(ours.removed, theirs.removed);
  }
});

if (require.main === module) {
  node.run();
}
