// Lets a node with an empty log campaign after the two others have committed a command.
"use strict";

const { setTimeout: sleep } = require("node:timers/promises");
const Raft = require("@markwylde/liferaft");
const Log = require("@markwylde/liferaft/log");
const adapter = require("memdown");

async function main() {
  // Only `promote` starts an election, and no heartbeat interferes.
  const options = { Log, adapter, "election min": 1e6, "election max": 1e6, heartbeat: 1e6 };
  const nodes = ["a", "b", "c"].map((name) => new Raft(name, { ...options }));
  const [a, , c] = nodes;
  let isolated = c;
  for (const node of nodes) {
    node.commits = [];
    node.on("commit", (/** @type {string} */ command) => node.commits.push(command));
    for (const peer of nodes) {
      node.join(peer.address, (/** @type {unknown} */ packet, /** @type {Function} */ done) => {
        if (node === isolated || peer === isolated) return;
        peer.emit("data", packet, (/** @type {unknown} */ reply) => done(undefined, reply));
      });
    }
  }

  /** @param {any} node @param {string} command */
  async function lead(node, command) {
    await node.promote();
    await sleep(200);
    if (node.state === Raft.LEADER) await node.command(command);
    await sleep(200);
  }
  await lead(a, "first");
  isolated = a;
  // The voter has already voted in the first term.
  await c.promote();
  await lead(c, "second");

  const verdict = a.commits[0] === "first" && c.commits[0] === "second" ? "confirmed" : "correct";
  console.log(`${verdict}: a commits [${a.commits}], and c commits [${c.commits}]`);
  nodes.forEach((node) => node.end());
}

main();
