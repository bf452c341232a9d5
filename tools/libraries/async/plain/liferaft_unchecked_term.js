// Lets a deposed leader rejoin with an uncommitted entry, at whose index the others have committed another command.
"use strict";

const { setTimeout: sleep } = require("node:timers/promises");
const Raft = require("@markwylde/liferaft");
const Log = require("@markwylde/liferaft/log");
const adapter = require("memdown");

async function main() {
  // Only `promote` starts an election, and no heartbeat interferes.
  const options = { Log, adapter, "election min": 1e6, "election max": 1e6, heartbeat: 1e6 };
  const nodes = ["a", "b", "c"].map((name) => new Raft(name, { ...options }));
  const [a, b] = nodes;
  /** @type {Set<unknown>} */
  const isolated = new Set();
  for (const node of nodes) {
    node.commits = [];
    node.on("commit", (/** @type {string} */ command) => node.commits.push(command));
    for (const peer of nodes) {
      node.join(peer.address, (/** @type {unknown} */ packet, /** @type {Function} */ done) => {
        if (isolated.has(node) || isolated.has(peer)) return;
        peer.emit("data", packet, (/** @type {unknown} */ reply) => done(undefined, reply));
      });
    }
  }

  /** @param {Promise<unknown>} action */
  const settle = (action) => Promise.all([action, sleep(200)]);
  await settle(a.promote());
  isolated.add(a);
  await settle(a.command("first"));
  await settle(b.promote());
  await settle(b.command("second"));
  isolated.clear();
  await settle(b.command("third"));

  const verdict = a.commits[0] === "first" && b.commits[0] === "second" ? "confirmed" : "correct";
  console.log(`${verdict}: a commits [${a.commits}], and b commits [${b.commits}]`);
  nodes.forEach((node) => node.end());
}

main();
