// @ts-check
// Answers the requests of the node protocol.
"use strict";

const { refuseRoundedInteger, verdict } = require("../concord_node.js").internal;
const { Directory } = require("./directory.js");
const { failure } = require("./errors.js");
const { undoChanges } = require("./globals.js");
const { Incarnation, current } = require("./incarnation.js");
const { explainMissingFile, findInitialFiles } = require("./initial_files.js");
const { apply, load, observe, optionsOf, program, runTask, start } = require("./program.js");
const { Clock } = require("./time.js");
const { schedule } = require("./timers.js");
const { withTimes } = require("./untimed.js");

/**
 * @template [T=void]
 * @typedef {import("./coroutine.js").Coroutine<T>} Coroutine
 */

const MAX_NODES = 8;
const RESTRICTIONS = [
  "ready callbacks run in the runtime's order",
  "no input arrives between setImmediate and its callback",
  "an asynchronous system call on a file takes effect when it completes",
  "a power loss keeps the order of directory changes, and a sync covers its whole file",
  "reading a file does not advance its atime",
  "nodes share state inside built-in objects",
  "accepted sockets see an invented remote port, and a node's address without ::ffff:",
];

/** @type {Map<number, InstanceType<typeof Incarnation>>} */
const instances = new Map();
/** @type {InstanceType<typeof Incarnation> | undefined} A copy of the program that is loaded but not started, for its invariants and `describe`. */
let observer;
/** @type {{ files?: import("./initial_files.js").InitialFiles, unsupported?: string } | undefined} */
let setup;

/**
 * @param {string} line
 * @returns {Coroutine<object>}
 */
function* answer(line) {
  const request = JSON.parse(line);
  if (request.protocol !== 1) throw new Error(`unsupported protocol version ${request.protocol}`);
  setup ??= yield* findInitialFiles(loadTrial);
  if (setup.unsupported) return setup;
  if ("describe" in request) return yield* describe(request.describe);
  const refusal = refuseRoundedInteger(line);
  if (refusal) return refusal;
  return yield* typeof request.invariant === "string" ? check(request) : withTimes(request, step);
}

/** @param {InstanceType<typeof Incarnation> | undefined} incarnation */
function discard(incarnation) {
  incarnation?.crash();
  incarnation?.directory.remove();
}

/**
 * Loads a copy of the program only for the options that it passes to `run`.
 * @param {import("./directory.js").DirectoryOptions} directoryOptions
 */
function* loadTrial(directoryOptions) {
  const incarnation = new Incarnation(0, MAX_NODES, new Directory(0, directoryOptions), 0, new Clock());
  incarnation.isMuted = true;
  yield* load(incarnation);
  undoChanges();
  discard(incarnation);
  return { incarnation, options: optionsOf(incarnation) };
}

/** @param {any} request */
function* step({ node, nodes, inputs, instance, resume, seed, skip, time, date, crash, machine }) {
  let incarnation = instances.get(instance);
  // An instance returns only after a step that succeeds, so requests after a failure fail too.
  instances.delete(instance);
  if (!resume) {
    discard(incarnation);
    incarnation = new Incarnation(node, nodes, new Directory(node, { files: setup?.files, machine }), 0, new Clock(machine));
    yield* start(incarnation, { time: 0, date, seed, crash });
  }
  if (!incarnation) return { error: "an earlier step of this instance has failed" };
  for (const input of inputs) {
    if (incarnation.failure && !incarnation.failure.crashed) break;
    if (input.type === "restart") {
      incarnation.crash();
      incarnation.directory.recover(input);
      incarnation = new Incarnation(node, nodes, incarnation.directory, incarnation.number + 1, incarnation.clock);
      yield* start(incarnation, input);
    } else {
      yield* apply(incarnation, input);
    }
  }
  incarnation.plannedCrash = undefined;
  // concord advances the clock of an idle node whose view reads it.
  incarnation.clock.follow({ time, date });
  /** @type {Record<string, unknown>} */
  const fields = { instance, ordered: true };
  const hasStep = !resume || inputs.length > 0;
  yield* runTask(incarnation, () => report(fields, skip ?? [], { isStart: !resume, hasStep }));
  undoChanges();
  explainMissingFile(incarnation, { hasCalledRun: optionsOf(incarnation) !== undefined, isFirstStep: !resume && inputs.length === 0 });
  const hasFailed = incarnation.failure && !incarnation.failure.crashed;
  if (hasFailed || typeof instance !== "number") discard(incarnation);
  else instances.set(instance, incarnation);
  if (incarnation.failure?.crashed) return hasStep ? { ...fields, ...incarnation.failure } : fields;
  return incarnation.failure ?? fields;
}

/**
 * Adds the fields that describe the running node and its last step.
 * @param {Record<string, unknown>} fields
 * @param {string[]} skip
 * @param {{ isStart: boolean, hasStep: boolean }} request
 */
function report(fields, skip, { isStart, hasStep }) {
  const incarnation = current();
  try {
    Object.assign(fields, observe(skip));
  } catch (error) {
    // Neither `tolerate` nor a listener applies, because there is no answer without a view.
    incarnation.failure ??= failure(error);
  }
  fields.timers = schedule().durations();
  if (hasStep) Object.assign(fields, incarnation.outputs).reset = schedule().restarted();
  if (isStart) Object.assign(fields, features());
}

/** Returns the fields that only the answer to a start has. */
function features() {
  const { invariants = {}, historyInvariants = {}, tolerate = [] } = program().options;
  const tolerated = tolerate.map((kind) => (typeof kind === "string" ? kind : kind.name));
  return {
    describes: true,
    machine: true,
    invariants: Object.keys(invariants).sort(),
    history_invariants: Object.keys(historyInvariants).sort(),
    restrictions: tolerated.length > 0 ? [...RESTRICTIONS, `unhandled ${tolerated.join(", ")} tolerated`] : RESTRICTIONS,
  };
}

/**
 * Runs a function on the options of `run`, and returns its answer.
 * @param {(options: import("../concord_async.js").RunOptions) => object} evaluate
 * @returns {Coroutine<object>}
 */
function* withOptions(evaluate) {
  if (!observer) {
    observer = new Incarnation(0, MAX_NODES, new Directory(0, { files: setup?.files }), 0, new Clock());
    yield* load(observer);
  }
  const incarnation = observer;
  // An answer must not depend on earlier requests.
  Object.assign(incarnation, { entropy: { seed: 0, draws: 0, latencyDraws: 0 }, clockReads: 0 });
  const result = yield* runTask(incarnation, () => {
    try {
      return evaluate(program().options);
    } catch (error) {
      return failure(error);
    }
  });
  if (!incarnation.failure) return result ?? {};
  discard(incarnation);
  observer = undefined;
  return incarnation.failure;
}

/** @param {any} request */
function check({ invariant, calls, views }) {
  return withOptions(({ invariants, historyInvariants }) => {
    return verdict(calls ? historyInvariants?.[invariant]?.(calls, views) : invariants?.[invariant]?.(views));
  });
}

/** @param {any} body A segment, a datagram, or a message of `host.send`. */
function* describe(body) {
  if (typeof body === "object" && body !== null && "json" in body) return { text: JSON.stringify(body.json) };
  if (body?.unreachable) return { text: `udp port ${body.source} unreachable` };
  const data = typeof body === "string" ? body : body?.data;
  if (typeof data !== "string") return {};
  const custom = yield* withOptions((options) => ({ text: options.describe?.(Buffer.from(data, "latin1")) }));
  if ("text" in custom && typeof custom.text === "string") return custom;
  return { text: typeof body === "string" ? quote(data) : `udp ${body.source} -> ${body.port} ${quote(data)}` };
}

/**
 * Shows valid UTF-8 as text, and escapes control characters and other bytes.
 * @param {string} data Each character is a byte.
 */
function quote(data) {
  const text = Buffer.from(data, "latin1").toString();
  /** @type {Record<string, string>} */
  const escapes = { "\n": "\\n", "\r": "\\r", "\t": "\\t", "\\": "\\\\" };
  /** @type {(character: string) => string} */
  const escape = (character) => escapes[character] ?? `\\x${character.charCodeAt(0).toString(16).padStart(2, "0")}`;
  return text.includes("\uFFFD") ? data.replace(/[^ -~]|\\/g, escape) : text.replace(/\p{Cc}|\\/gu, escape);
}

module.exports = { answer };
