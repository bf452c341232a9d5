// @ts-check
// Runs the program's class in an incarnation: starts it, applies inputs to it, and reads its view.
"use strict";

const { copy, random } = require("../concord_node.js").internal;
const { addressOf, nameOf } = require("./addresses.js");
const { effect } = require("./crashes.js");
const { redoChanges } = require("./globals.js");
const { current, leave } = require("./incarnation.js");
const { finishOldest } = require("./latency.js");
const { loadMain, substitutes } = require("./modules.js");
const tcp = require("./tcp.js");
const { schedule } = require("./timers.js");
const udp = require("./udp.js");

/** Maelstrom's error for a call whose outcome is unknown. */
const UNKNOWN_OUTCOME = 13;
const MAX_WRITES_BEFORE_RUN = 1000;
const PURPOSES = { start: "which starts a node", call: "which handles the calls of clients", receive: "which gets messages of host.send" };

/** @typedef {InstanceType<typeof import("./incarnation.js").Incarnation>} Incarnation */
/**
 * @template [T=void]
 * @typedef {import("./coroutine.js").Coroutine<T>} Coroutine
 */
/**
 * @typedef {object} Program
 * @property {new () => import("../concord_async.js").App} [App]
 * @property {import("../concord_async.js").RunOptions} options
 * @property {import("../concord_async.js").App} [app]
 */

/** @type {() => Program} */
const createProgram = () => ({ options: {} });
const program = () => current().local(createProgram);

/** @type {typeof import("../concord_async.js").run} */
function run(App, options = {}) {
  const unknown = Object.keys(options).find((key) => !["invariants", "historyInvariants", "describe", "tolerate", "files"].includes(key));
  if (unknown) current().unsupported(`run has no option ${unknown}`);
  if (typeof App !== "function") current().unsupported("the first argument of run must be a class");
  const { tolerate = [] } = options;
  if (Array.isArray(tolerate) && tolerate.every((kind) => typeof kind === "string" || kind?.prototype)) current().tolerated = tolerate;
  else current().unsupported("tolerate must be an array of error classes and codes");
  Object.assign(program(), { App, options });
}

/**
 * Returns the options of `run`, or undefined if the program has not called it.
 * @param {Incarnation} incarnation
 */
function optionsOf(incarnation) {
  const { App, options } = incarnation.local(createProgram);
  return App && options;
}

substitutes.set(require.resolve("../concord_async.js"), Object.freeze({ run }));

/**
 * Runs a task, and then the event loop until every task waits. Returns the task's result.
 * @template T
 * @param {Incarnation} incarnation
 * @param {() => T} task
 * @returns {Coroutine<T | undefined>}
 */
function* runTask(incarnation, task) {
  let result;
  incarnation.defer(() => {
    result = task();
  });
  redoChanges(incarnation);
  yield* incarnation.settle();
  leave();
  return result;
}

/**
 * Runs one of the program's methods. Its error fails the step even if the program listens for unhandled errors.
 * @param {() => unknown} method
 */
function supervise(method) {
  new Promise((resolve) => resolve(method())).catch((error) => current().fail(error));
}

/**
 * Evaluates the main script, which hands over the class.
 * @param {Incarnation} incarnation
 */
function* load(incarnation) {
  // Node.js frees some of the memory of earlier incarnations only in a turn of the real event loop.
  yield;
  incarnation.isLoading = true;
  yield* runTask(incarnation, () => supervise(loadMain));
  // The main script may await a change to a file, whose timer could fire only after the start.
  for (let count = 0; count < MAX_WRITES_BEFORE_RUN && !optionsOf(incarnation); count++) {
    const wasPending = yield* runTask(incarnation, finishOldest);
    if (!wasPending) break;
  }
  incarnation.isLoading = false;
  if (!incarnation.failure && !incarnation.local(createProgram).App)
    incarnation.unsupported("the main script must call run while it loads");
}

/** @returns {import("../concord_async.js").Host} */
function createHost() {
  const incarnation = current();
  const { node, nodes, directory, number } = incarnation;
  const indices = Array.from({ length: nodes }, (_, index) => index);
  return {
    node,
    nodes,
    peers: indices.filter((index) => index !== node),
    address: addressOf(node),
    addresses: indices.map(addressOf),
    directory: directory.path,
    incarnation: number,
    send(to, body) {
      if (!indices.includes(to)) throw new RangeError(`the recipient must be a node's index below ${nodes}, not ${JSON.stringify(to)}`);
      const json = copy(body, ["body"]);
      effect(`sending to ${nameOf(to)}`, () => incarnation.outputs.sends.push([to, { json }]));
    },
  };
}

/**
 * Prepares an incarnation for the step of an input.
 * @param {Incarnation} incarnation
 * @param {{ time: number, date?: number, seed?: number, crash?: number }} input
 */
function beginStep(incarnation, { time, date, seed, crash }) {
  incarnation.clock.follow({ time, date });
  incarnation.clock.isPaused = false;
  // Nodes differ even if their seeds are equal or missing.
  if (typeof seed === "number" || incarnation.entropy.seed === 0)
    incarnation.entropy = { seed: random(seed ?? 0, incarnation.node), draws: 0, latencyDraws: 0 };
  incarnation.clockReads = 0;
  incarnation.plannedCrash = crash ? { points: crash } : undefined;
  incarnation.outputs = { sends: [], replies: [], connections: [] };
}

/**
 * @param {Incarnation} incarnation
 * @param {{ time: number, date?: number, seed?: number, crash?: number, power_loss?: boolean }} input
 */
function* start(incarnation, input) {
  beginStep(incarnation, input);
  incarnation.clock.startProcess(incarnation.entropy.seed, incarnation.number === 0 || input.power_loss === true);
  yield* load(incarnation);
  yield* runTask(incarnation, () =>
    supervise(() => {
      const state = program();
      state.app = state.App && new state.App();
      return Promise.resolve(invoke("start", createHost())).catch((error) => {
        incarnation.isStarting = true;
        throw error;
      });
    }),
  );
}

/**
 * @param {"start" | "call" | "receive"} name
 * @param {unknown[]} args
 */
function invoke(name, ...args) {
  const app = /** @type {any} */ (program().app);
  if (typeof app[name] === "function") return app[name](...args);
  current().unsupported(`the program's class needs the method ${name}, ${PURPOSES[name]}`);
}

/** @param {{ id: number, body: unknown }} input */
async function call({ id, body }) {
  let reply;
  try {
    reply = copy((await invoke("call", body)) ?? null, ["reply"]);
  } catch (error) {
    current().fail(error);
    // The client gets this reply only if the error is tolerated.
    reply = { type: "error", code: UNKNOWN_OUTCOME, text: String(error) };
  }
  effect("replying", () => current().outputs.replies.push([id, reply]));
}

/**
 * Applies any input but a restart.
 * @param {Incarnation} incarnation
 * @param {any} input
 */
function* apply(incarnation, input) {
  incarnation.isStarting = false;
  beginStep(incarnation, input);
  yield* runTask(incarnation, () => {
    schedule().started.clear();
    if (input.type === "call") call(input);
    else if (input.type === "timer") schedule().fire(input.name);
    else if (input.type !== "receive") tcp.receive(input);
    else if ("json" in input.body) supervise(() => invoke("receive", input.from, input.body.json));
    else udp.receive(input.from, input.body);
  });
}

/** Returns the field `view` of an answer, and `view_reads_clock` if the view can change while the node is idle. */
function readView() {
  const incarnation = current();
  incarnation.clockReads = 0;
  const view = program().app?.view?.();
  if (view === undefined) incarnation.unsupported("the method view has returned undefined; it must return JSON data, which may be null");
  const fields = { view: copy(view, ["view"]) };
  return incarnation.clockReads > 0 ? { ...fields, view_reads_clock: true } : fields;
}

/**
 * Returns the fields of an answer for the view and the `ops`, unless they are skipped.
 * @param {string[]} skip
 */
function observe(skip) {
  const { app } = program();
  current().clock.isPaused = true;
  /** @type {Record<string, unknown>} */
  const fields = app?.view && !skip.includes("view") ? readView() : {};
  if (skip.includes("ops")) return fields;
  if (app?.ops) fields.ops = copy(app.ops(), ["ops"]);
  else if (!app?.call) fields.ops = [];
  return fields;
}

module.exports = { apply, load, observe, optionsOf, program, runTask, start };
