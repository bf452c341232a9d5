// @ts-check
// A watchdog that two heartbeats keep quiet, a counter that a crash resets, and fresh ids.
"use strict";

const { Node } = require("./concord_node.js");

const node = new Node();

node.onStart(() => {
  node.volatile = { beats: 0, barks: 0, ids: 0 };
  node.setTimer("watchdog", 150.5);
  node.setTimer("idle");
});

function beat() {
  node.setTimer("watchdog", 150.5);
  if (++node.volatile.beats === 2) node.cancelTimer("beat");
}
node.every("beat", beat, 100);

node.onTimer("watchdog", () => node.volatile.barks++);

node.onTimer("idle", () => {});

node.on("postpone", (msg) => {
  if (node.volatile.beats < 2) node.setTimer("beat");
  node.reply(msg, { type: "postpone_ok" });
});

node.on("disarm", (msg) => {
  node.setTimer("watchdog", 0);
  node.cancelTimer("watchdog");
  node.reply(msg, { type: "disarm_ok" });
});

node.on("generate", (msg) => node.reply(msg, { type: "generate_ok", id: ++node.volatile.ids }));

node.on("draw", (msg) => {
  node.durable.id = node.freshId();
  node.reply(msg, { type: "draw_ok", id: node.durable.id, next: node.freshId() });
});

node.view(() => node.volatile.barks > 0 && node.volatile.beats < 2);

node.invariant("quiet", (views) => !views.includes(true));

node.historyInvariant("unique_ids", (calls) => {
  const ids = calls.flatMap((call) => call.reply?.id ?? []);
  return ids.length === new Set(ids).size || "an id is returned twice";
});

node.run();
