// @ts-check
// A node that puts a named value in a named place. `value_cases.py` has the expected answers.
"use strict";

const assert = require("node:assert");
const { spawnSync } = require("node:child_process");
const { setTimeout: sleep } = require("node:timers/promises");
const { Worker } = require("node:worker_threads");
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
const clear = (/** @type {Record<string, unknown>} */ state) => delete state.expired;

/** @type {Record<string, () => unknown>} */
const BACKGROUND = {
  cancelled: () => clearTimeout(setTimeout(expire, HOUR)),
  joined: () => spawnSync(process.execPath, ["--version"]),
  log: () => Promise.resolve("a record").then(console.error),
  interrupted() {
    const timer = setTimeout(expire, HOUR);
    node.choose(2);
    clearTimeout(timer);
  },
  timer: () => setTimeout(clear, HOUR, node.durable).unref(),
  short_timer: () => Promise.resolve().then(() => sleep(0)),
  thread: () => new Worker("", { eval: true }),
  then: () => Promise.resolve().then(expire),
  immediate: () => setImmediate(expire),
  process: () => require("node:child_process").exec("exit", expire),
  wait: () => Atomics.waitAsync(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10),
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
  else if (place === "background") BACKGROUND[name]();
  else return VALUES[name]();
});

node.on("echo", (msg) => node.reply(msg, msg.body.value));

for (const early of process.argv.slice(2)) BACKGROUND[early]();
node.run();
// The timers would keep the process alive.
process.stdin.on("end", () => setImmediate(() => process.exit()));
