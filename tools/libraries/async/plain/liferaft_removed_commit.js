// Sends a follower the heartbeat of a leader whose commits have been overwritten, as after liferaft_empty_log.js.
"use strict";

const { setTimeout: sleep } = require("node:timers/promises");
const Raft = require("@markwylde/liferaft");
const Log = require("@markwylde/liferaft/log");
const adapter = require("memdown");

async function main() {
  /** @type {unknown} */
  let failure;
  process.on("unhandledRejection", (error) => (failure ??= error));
  const follower = new Raft("b", { Log, adapter, "election min": 1e6, "election max": 1e6 });
  await sleep(100);
  for (let index = 1; index <= 6; index++) await follower.log.saveCommand("command", 1, index);

  const last = { index: 1, term: 2, committedIndex: 5 };
  const heartbeat = { state: Raft.LEADER, term: 3, address: "c", type: "append", leader: "c", last };
  follower.emit("data", heartbeat, () => {});
  await sleep(200);

  console.log(/NotFoundError/.test(`${failure}`) ? `confirmed: ${failure}` : "correct");
  follower.end();
}

main();
