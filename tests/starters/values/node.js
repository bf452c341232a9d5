// @ts-check
// A node that puts a named value in a named place. `value_cases.py` has the expected answers.
"use strict";

const assert = require("node:assert");
const { setTimeout: sleep } = require("node:timers/promises");
const { Node } = require("./concord_node.js");

const node = new Node();

/** @type {Record<string, () => any>} */
const VALUES = {
  plain: () => ({ a: [1, 0.5, "é😀", null, true] }),
  true: () => true,
  false: () => false,
  reason: () => "a reason",
  exception: () => {
    throw new Error("it broke");
  },
  thrown_object: () => {
    throw Object.assign(Object.create(null), { code: 7 });
  },
  assertion: () => assert.fail("too large"),
  choice: () => node.choose(2) === 0,
  time: () => node.now() === 0,
  no_count: () => node.choose(NaN),
  numeric_timer: () => node.onTimer(VALUES.one(), () => {}),
  none: () => undefined,
  one: () => 1,
  nan: () => [NaN],
  infinity: () => Infinity,
  converted: () => ({ absent: undefined, zero: -0 }),
  proto_key: () => JSON.parse('{"a":1,"__proto__":{"b":2},"c":3}'),
  bigint: () => ({ a: 1n }),
  map: () => new Map([[1, 2]]),
  set: () => new Set([1]),
  date: () => new Date(0),
  instance: () => new (class Entry {})(),
  function: () => ({ a() {} }),
  sparse: () => new Array(1),
  array_property: () => Object.assign([1], { n0: 2 }),
  symbol_key: () => ({ [Symbol("id")]: 1 }),
  cycle: () => {
    const parent = { child: {} };
    return Object.assign(parent.child, { parent });
  },
  promise: async () => false,
  rejection: () => Promise.reject(new Error("too late")),
  *generator() {},
  async *async_generator() {},
};

const HOUR = 3_600_000;
const expire = () => (node.durable.expired = true);
const exit = () => process.exit(node.durable ? 1 : 2);
let timer = setTimeout(exit, HOUR);

/** @param {() => void} callback */
function rearm(callback) {
  clearTimeout(timer);
  timer = setTimeout(callback, HOUR);
}

/** @type {Record<string, number>} */
const prints = {};

function summarize() {
  /** @type {Record<string, any>} */
  const summary = { lines: [] };
  summary.durable = Object.keys(node.durable).sort();
  for (const [name, value] of Object.entries(node.durable)) summary.lines.push(`${name}: ${value}`);
  // This only reads: node.durable = {} would be a change.
  if (node.volatile.rounds >= 0 || node.durable.expired === true) prints[node.volatile.rounds] += 1;
  console.error(summary);
}

/** @type {Record<string, (durable: Record<string, unknown>) => unknown>} */
const BACKGROUND = {
  watchdog: () => setTimeout(() => assert.fail(`no reply from ${node.nodeId}`), HOUR).unref(),
  idle_exit: () => rearm(() => exit()),
  cancelled: () => clearTimeout(setTimeout(expire, HOUR)),
  log: () => setTimeout(() => console.error("later"), HOUR),
  log_soon: () => Promise.resolve("soon").then(console.error),
  print: () => setTimeout(() => console.log("node.durable =", node.durable), HOUR),
  print_alias: (durable) => setInterval(() => console.log(`durable.expired = ${JSON.stringify(durable)}`), HOUR),
  print_argument: (durable) => setTimeout(console.error, HOUR, durable),
  print_names: () => setTimeout(() => console.error("expire", { expire: node.durable.expire, last: node.volatile.reply }), HOUR),
  print_summary: () => setTimeout(summarize, HOUR),
  sleep: () => sleep(HOUR).then(summarize),
  expiry: () => setTimeout(expire.bind(null), HOUR).unref(),
  alias: (durable) => setInterval(() => (durable.expired = true), HOUR),
  delete: () => setTimeout(() => delete node.durable[node.nodeIds[0]], HOUR),
  increment: () => setTimeout(() => node.volatile.rounds++, HOUR),
  push: () => setTimeout(() => node.durable.log.push(1), HOUR),
  late_send: () => setTimeout(() => node.send("n0", {}), HOUR),
  election: () => rearm(() => expire()),
  then: () => Promise.resolve().then(expire),
  immediate: () => setImmediate(expire),
};

/** @param {string} place */
const observe = (place) => (place in node.volatile ? VALUES[node.volatile[place]]() : []);

node.view(() => observe("view"));
node.ops(() => observe("ops"));
node.onTimer("timer", () => observe("timer"));
node.invariant("named", (views) => VALUES[views[0]]());
node.historyInvariant("named_history", (_, views) => VALUES[views[0]]());

node.on("put", (msg) => {
  const { place, name } = msg.body;
  if (["view", "ops", "timer"].includes(place)) node.volatile[place] = name;
  else if (place === "send") node.send("n0", VALUES[name]());
  else if (place === "reply") node.reply(msg, VALUES[name]());
  else if (place === "durable") node.durable = VALUES[name]();
  else if (place === "volatile") node.volatile.value = VALUES[name]();
  else if (place === "duration") node.setTimer("timer", VALUES[name]()[0]);
  else if (place === "background") BACKGROUND[name](node.durable);
  else return VALUES[name]();
});

node.on("echo", (msg) => node.reply(msg, msg.body.value));

node.run();
// The timers would keep the process alive.
process.stdin.on("end", () => setImmediate(() => process.exit()));
