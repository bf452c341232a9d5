// @ts-check
// A node library for `concord check --node`. It speaks version 1 of the node protocol.
//
// One process serves all nodes, so handlers must keep all state in `node.durable` and `node.volatile`.
// They must not use promises, clocks or random numbers; use timers, `node.now`, `node.choose` and `node.freshId` instead.
// A simulation does not copy the state, so it must not contain a global object that handlers change.
// Snapshots and messages keep the order of keys, so objects that differ in order are distinct.
"use strict";

const { AssertionError } = require("node:assert");
const { createHook, executionAsyncResource } = require("node:async_hooks");
const { realpathSync } = require("node:fs");
const path = require("node:path");
const { pathToFileURL } = require("node:url");
const { inspect, types } = require("node:util");

/** @typedef {Record<string, any>} Body */
/**
 * A message from a node such as "a" or "n0", or a call from a client such as "c7".
 * @typedef {{ src: string, dest: string, body: Body }} Message
 */
/**
 * A client's call. It has `reply` and `returned` once it has returned.
 * @typedef {{ id: number, node: number, body: Body, invoked: number, reply?: Body, returned?: number }} Operation
 */
/** @typedef {{ durable: Body, volatile: Body, timers: string[] | Record<string, number | null>, $shared?: string[][][] }} Snapshot */

/** @type {((text: string) => void) | undefined} */
let writeStdout;

/** Returns the function that writes answers, and sends all later prints to standard error. */
function reserveStdout() {
  writeStdout ??= process.stdout.write.bind(process.stdout);
  process.stdout.write = process.stderr.write.bind(process.stderr);
  return writeStdout;
}

// Under concord, the program may print before `run`. A test that imports it keeps its output.
if (process.env.CONCORD_NODE) reserveStdout();

/** Register handlers, then call `run`. */
class Node {
  nodeId = "";
  /** @type {string[]} */
  nodeIds = [];
  /** @type {Body} JSON data that survives a crash. It is saved before a step's messages leave. */
  durable = {};
  /** @type {Body} JSON data that a crash erases. */
  volatile = {};

  /** @type {Map<string, (msg: Message) => void>} */
  #handlers = new Map();
  /** @type {Map<string, () => void>} */
  #timerHandlers = new Map();
  /** @type {Map<string, number | null>} */
  #periodic = new Map();
  /** @type {Map<string, (views: any[]) => boolean | string>} */
  #invariants = new Map();
  /** @type {Map<string, (view: any) => boolean | string>} */
  #localInvariants = new Map();
  /** @type {Map<string, (calls: Operation[], views: any[]) => boolean | string>} */
  #historyInvariants = new Map();
  /** @type {Map<string, () => unknown>} */
  #observers = new Map();
  #start = () => {};

  /** @type {Map<string, number | null>} */
  #timers = new Map();
  /** @type {Set<string>} */
  #resets = new Set();
  /** @type {number[]} */
  #choices = [];
  /** @type {number | undefined} */
  #seed;
  /** @type {number[]} */
  #drawn = [];
  /** @type {number | undefined} The number of ids that the node has drawn, if the command counts them. */
  #freshIds;
  /** @type {number | undefined} The seed of the order of fresh ids, unless they have the first order. */
  #idSeed;
  #reversesIds = false;
  #isHandling = false;
  /** @type {number | undefined} */
  #time;
  #hasReadClock = false;
  /** @type {Body | undefined} The answer that asks for the first choice or time that the step lacks. */
  #needed;
  /** @type {[number, Body][]} */
  #sends = [];
  /** @type {[number, Body][]} */
  #replies = [];
  /** @type {Map<number, [Body, Body, Map<string, number | null>, number | undefined, number | undefined, number | undefined]>} The nodes of a simulation. */
  #instances = new Map();
  #letterIds;
  #background = new BackgroundWork(() => [this.durable, this.volatile, this.#sends, this.#replies, [...this.#timers]]);

  /** With `letterIds`, the nodes are "a", "b", ... as in reports, and not "n0", "n1", ... */
  constructor({ letterIds = false } = {}) {
    this.#letterIds = letterIds;
  }

  /**
   * Registers the handler of calls and messages whose body has this `type`.
   * @param {string} type
   * @param {(msg: Message) => void} handler
   */
  on(type, handler) {
    this.#handlers.set(type, synchronous(handler));
  }

  /**
   * Registers a function that runs at the first start and after each crash. It may send.
   * @param {() => void} hook
   */
  onStart(hook) {
    this.#start = synchronous(hook);
  }

  /**
   * Registers a one-shot timer, which fires once after `setTimer`.
   * @param {string} name
   * @param {() => void} hook
   */
  onTimer(name, hook) {
    if (typeof name !== "string") throw new TypeError(`the name of a timer must be a string, not ${show(name)}`);
    this.#timerHandlers.set(name, synchronous(hook));
  }

  /**
   * Registers a periodic timer, which is set at each start and fires until `cancelTimer`.
   * @param {string} name
   * @param {() => void} hook
   * @param {number} [ms] The period in milliseconds.
   */
  every(name, hook, ms) {
    this.#periodic.set(name, ms ?? null);
    this.onTimer(name, hook);
  }

  /**
   * Registers a function that returns the value on which all nodes must agree.
   * @param {() => unknown} view
   */
  view(view) {
    this.#observers.set("view", requireFunction(view));
  }

  /**
   * Registers a function that returns the calls that a client could make now.
   * @param {() => Body[]} ops
   */
  ops(ops) {
    this.#observers.set("ops", requireFunction(ops));
  }

  /**
   * Registers a predicate on the views of all nodes; the view of a crashed node is null.
   * @param {string} name
   * @param {(views: any[]) => boolean | string} predicate Returns true, or else false or a reason.
   */
  invariant(name, predicate) {
    this.#invariants.set(name, predicate);
  }

  /**
   * Registers an invariant on each view except null, which keeps a CRDT's search small.
   * @param {string} name
   * @param {(view: any) => boolean | string} predicate
   */
  localInvariant(name, predicate) {
    this.#localInvariants.set(name, predicate);
  }

  /**
   * Registers an invariant on the calls so far, in the order of invocation, and the views.
   * @param {string} name
   * @param {(calls: Operation[], views: any[]) => boolean | string} predicate
   */
  historyInvariant(name, predicate) {
    this.#historyInvariants.set(name, predicate);
  }

  /**
   * Sends a copy of `body` to a node, or to a client as the reply to its call.
   * @param {string} dest
   * @param {Body} body
   */
  send(dest, body) {
    if (this.nodeIds.includes(dest)) this.#sends.push([this.nodeIds.indexOf(dest), copy(body, ["body"])]);
    else if (/^c\d+$/.test(dest)) this.#replies.push([Number(dest.slice(1)), copy(body, ["body"])]);
    else throw new Error(`unknown recipient ${show(dest)}; the nodes are ${inspect(this.nodeIds)}`);
  }

  /**
   * Replies to `msg`. To reply in a later step, store `msg.src` and `send` to it.
   * @param {Message} msg
   * @param {Body} body
   */
  reply(msg, body) {
    if ("msg_id" in msg.body) {
      // Spreading would turn any other value, such as a Map, into an object.
      if (!isPlainObject(body)) throw new TypeError(`the reply to a msg_id must be a plain object, not ${show(body)}`);
      body = { ...body, in_reply_to: msg.body.msg_id };
    }
    this.send(msg.src, body);
  }

  /**
   * Sets or restarts a registered timer, to fire after `ms` milliseconds.
   * @param {string} name
   * @param {number} [ms] Without it, the timer has the period that `every` gave it, or else may fire at any later time.
   */
  setTimer(name, ms) {
    if (!this.#timerHandlers.has(name)) throw new Error(`unknown timer ${show(name)}; register it with onTimer or every`);
    this.#timers.set(name, ms ?? this.#periodic.get(name) ?? null);
    this.#resets.add(name);
  }

  /**
   * Cancels a timer, if it is set.
   * @param {string} name
   */
  cancelTimer(name) {
    this.#timers.delete(name);
  }

  /**
   * Returns a number below `count`, which is at most 100. A search tries each one.
   * @param {number} count
   * @returns {number}
   */
  choose(count) {
    if (!Number.isInteger(count)) throw new TypeError(`the number of choices must be an integer, not ${show(count)}`);
    const choice = this.#choices.shift();
    if (choice !== undefined) return choice;
    if (this.#seed === undefined || count < 1 || count > 100) this.#need({ choose: count });
    const drawn = random(this.#seed, this.#drawn.length) % count;
    this.#drawn.push(drawn);
    return drawn;
  }

  /**
   * Returns an id that no node draws twice, even after a data loss. It replaces `randomUUID`.
   * A check covers two orders of the ids, so a later one may be smaller. Each walk has a random order.
   * @returns {string}
   */
  freshId() {
    if (!this.#isHandling) throw new Error("only a handler that concord runs can draw a fresh id");
    const drawn = this.#freshIds ?? this.#need({ unsupported: "`freshId` needs a newer release of `concord`" });
    this.#freshIds = drawn + 1;
    const index = this.nodeIds.indexOf(this.nodeId);
    // The ids go down and up in turn, so that no node can rely on their order.
    const rank = (drawn ^ 1) + 1;
    if (this.#reversesIds) return `id${String(rank ^ 511).padStart(3, "0")}-${index ^ 7}`;
    // The last dash keeps one id from being a prefix of another.
    if (this.#idSeed !== undefined) {
      return `id${String(random(this.#idSeed, 8 * drawn + index) % 1000).padStart(3, "0")}-${drawn}-${index}`;
    }
    return `id${String(rank).padStart(3, "0")}-${index}`;
  }

  /**
   * Returns the virtual milliseconds since the first start. A search has no later time.
   * @returns {number}
   */
  now() {
    this.#hasReadClock = true;
    return this.#time ?? this.#need({ needs_time: true });
  }

  /**
   * @param {Body} answer
   * @returns {never}
   */
  #need(answer) {
    // A field, because the handler may catch the exception.
    this.#needed ??= answer;
    throw new Error("the step needs a choice or the time");
  }

  /** Answers requests until standard input ends. */
  run() {
    const writeAnswer = this.#background.watch(reserveStdout());
    readLines((line) => {
      this.#background.beginRequest();
      const request = JSON.parse(line);
      if (request.protocol !== 1) throw new Error(`unsupported protocol version ${request.protocol}`);
      this.nodeIds = Array.from({ length: request.nodes }, (_, index) => (this.#letterIds ? String.fromCharCode(97 + index) : `n${index}`));
      this.#needed = this.#seed = this.#time = undefined;
      [this.#choices, this.#drawn] = [[], []];
      const answer = refuseRoundedInteger(line) ?? (typeof request.invariant === "string" ? this.#check(request) : this.#answer(request));
      const choices = this.#drawn.length > 0 ? this.#drawn : undefined;
      writeAnswer(this.#needed ?? { ...answer, choices });
    });
  }

  /** @param {Body} request */
  #check({ invariant, calls, views }) {
    try {
      const local = this.#localInvariants.get(invariant);
      if (local) {
        for (const view of views) {
          const result = view === null || local(view);
          if (result !== true) return verdict(result);
        }
        return verdict(true);
      }
      const result = calls ? this.#historyInvariants.get(invariant)?.(calls, views) : this.#invariants.get(invariant)?.(views);
      return verdict(result);
    } catch (error) {
      if (!this.#needed) return failure(error);
      this.#needed = undefined;
      return { error: "an invariant cannot use a choice or the time" };
    }
  }

  /** @param {Body} request */
  #answer(request) {
    this.nodeId = this.nodeIds[request.node];
    const instance = request.instance ?? undefined;
    const isLive = instance !== undefined;
    const skip = (isLive && request.skip) || [];
    [this.#sends, this.#replies, this.#resets] = [[], [], new Set()];
    try {
      // The audit relies on these steps running on live objects, with no copy between them.
      for (const input of [...this.#load(request), ...request.inputs]) {
        this.#seed = isLive ? (input.seed ?? undefined) : undefined;
        this.#isHandling = true;
        try {
          this.#background.step(() => this.#apply(input));
        } finally {
          this.#isHandling = false;
        }
      }
      const state = skip.includes("state") ? undefined : this.#snapshot();
      const timers = copy(this.#listedTimers(), ["timers"]);
      const reset = [...this.#resets].filter((name) => typeof this.#timers.get(name) === "number").sort();
      [this.#time, this.#hasReadClock] = [request.time ?? this.#time, false];
      const observers = [...this.#observers].filter(([field]) => !skip.includes(field));
      const observed = Object.fromEntries(observers.map(([field, observe]) => [field, copy(observe() ?? null, [field])]));
      if (isLive) this.#instances.set(instance, [this.durable, this.volatile, this.#timers, this.#time, this.#freshIds, this.#idSeed]);
      return {
        ...observed,
        instance,
        ordered: true,
        state,
        durable: state?.durable,
        timers,
        sends: this.#sends,
        replies: this.#replies,
        invariants: [...this.#invariants.keys()].sort(),
        ...(this.#localInvariants.size > 0 && { local_invariants: [...this.#localInvariants.keys()].sort() }),
        ...(reset.length > 0 && { reset }),
        fresh_ids: this.#freshIds || undefined,
        id_seed: request.id_seed ?? undefined,
        view_reads_clock: (isLive && this.#hasReadClock) || undefined,
        ...(this.#historyInvariants.size > 0 && { history_invariants: [...this.#historyInvariants.keys()].sort() }),
      };
    } catch (error) {
      return failure(error);
    }
  }

  /**
   * Resumes or restores the node of a request. Returns its start if it is new.
   * @param {Body} request
   */
  #load({ instance, resume, state, inputs, choices, seed, fresh_ids: freshIds, id_seed: idSeed, reversed_ids: reversesIds }) {
    const kept = this.#instances.get(instance);
    // An instance returns only after a step that succeeds, so requests after a failure fail too.
    this.#instances.delete(instance);
    this.#freshIds = freshIds;
    this.#idSeed = idSeed ?? undefined;
    this.#reversesIds = reversesIds ?? false;
    if (resume) {
      if (!kept) throw new Error("an earlier step of this instance has failed");
      [this.durable, this.volatile, this.#timers, this.#time, this.#freshIds, this.#idSeed] = kept;
    } else if (state) {
      this.#restore(state);
    } else if (inputs[0]?.durable === undefined) {
      return [{ type: "restart", durable: {}, time: 0, choices, seed }];
    }
    return [];
  }

  /** @param {Body} input */
  #apply(input) {
    [this.#sends, this.#replies, this.#choices] = [[], [], input.choices ?? []];
    this.#resets.clear();
    this.#drawn = [];
    this.#time = input.time;
    if (input.type === "restart") {
      // Null is a value of `durable`. Without it, the state of the previous request's node would remain.
      if (input.durable !== undefined) this.durable = input.durable;
      this.volatile = {};
      this.#freshIds = input.fresh_ids ?? this.#freshIds;
      this.#timers = new Map(this.#periodic);
      requireFinished(this.#start());
    } else if (input.type === "timer") {
      if (!this.#periodic.has(input.name)) this.cancelTimer(input.name);
      requireFinished(this.#timerHandlers.get(input.name)?.());
    } else {
      const handler = this.#handlers.get(input.body?.type);
      if (!handler) {
        const known = JSON.stringify([...this.#handlers.keys()].sort());
        throw new Error(`no handler for ${JSON.stringify(input.body)}; a body must be an object whose type is one of ${known}`);
      }
      const src = input.type === "call" ? `c${input.id}` : this.nodeIds[input.from];
      requireFinished(handler({ src, dest: this.nodeId, body: input.body }));
    }
  }

  #listedTimers() {
    const names = [...this.#timers.keys()].sort();
    const hasDurations = [...this.#timers.values()].some((ms) => ms !== null);
    return hasDurations ? Object.fromEntries(names.map((name) => [name, this.#timers.get(name)])) : names;
  }

  /** @returns {Snapshot} */
  #snapshot() {
    const state = { durable: this.durable, volatile: this.volatile, timers: this.#listedTimers() };
    const shared = findShared(state, [], new Map());
    return copy(shared.length > 0 ? { ...state, $shared: shared } : state, ["state"]);
  }

  /** @param {Snapshot} state */
  #restore(state) {
    /** @type {(keys: string[]) => Body} */
    const follow = (keys) => keys.reduce((value, key) => value[key], /** @type {Body} */ (state));
    for (const [first, later] of state.$shared ?? []) follow(later.slice(0, -1))[later[later.length - 1]] = follow(first);
    [this.durable, this.volatile] = [state.durable, state.volatile];
    this.#timers = new Map(Array.isArray(state.timers) ? state.timers.map((name) => [name, null]) : Object.entries(state.timers));
    this.#time = undefined;
  }
}

const LEFT_TIMER = "a real timer is still set after its step";

/** Ends the check if the program has a real timer or a worker, or if a callback changes the node outside any step. */
class BackgroundWork {
  /** @type {any[]} The real timers that have started since the last check. */
  #timers = [];
  #isInStep = false;
  /** Whether a step has left a promise or a callback. Loggers do, so these are refused only for their effect. */
  #hasCallbacks = false;
  /** @type {string | undefined} The node's data at the last answer, once there are such callbacks. */
  #answered;
  /** @type {string | undefined} */
  #problem;
  #data;
  #hook = createHook({ init: (_id, type, _trigger, resource) => this.#note(type, resource) });

  /** @param {() => unknown[]} data Returns everything that a step can change. */
  constructor(data) {
    this.#data = data;
    // A test that imports the node keeps its timers to itself.
    if (process.env.CONCORD_NODE) this.#hook.enable();
  }

  /** @type {(type: string, resource: any) => void} */
  #note(type, resource) {
    if (type === "Timeout") this.#timers.push(resource);
    else if (type === "WORKER") this.#problem ??= "the program has started a worker thread";
    else if (type === "PROCESSWRAP" && this.#isInStep) this.#problem ??= "a child process is still running after its step";
    // Every print schedules this callback.
    else if (this.#isInStep && resource.callback?.name !== "afterWriteTick") this.#hasCallbacks = true;
  }

  /**
   * Returns the function that writes answers.
   * @param {(text: string) => void} write
   * @returns {(answer: Body) => void}
   */
  watch(write) {
    this.#hook.enable();
    // The hook does not see this timer.
    const { waitAsync } = Atomics;
    Atomics.waitAsync = (...parameters) => {
      const wait = Reflect.apply(waitAsync, Atomics, parameters);
      if (wait.async) this.#problem ??= LEFT_TIMER;
      return wait;
    };
    // A timer may have fired before `run`, or may be calling it.
    this.#timers = this.#timers.filter((timer) => !timer._destroyed && timer !== executionAsyncResource());
    /** @param {Body} answer */
    const finish = (answer) => {
      this.#checkTimers(LEFT_TIMER);
      this.#checkUnchanged();
      const unsupported = this.#problem && `${this.#problem}, so no check can explore it; use \`node.setTimer\` instead`;
      write(`${JSON.stringify(unsupported ? { unsupported } : answer)}\n`);
    };
    return (answer) => {
      this.#checkTimers(LEFT_TIMER);
      if (!this.#hasCallbacks) return finish(answer);
      this.#answered = this.#text();
      // The step's promises and immediate callbacks run first.
      setImmediate(finish, answer);
    };
  }

  /** Checks the work that has started or run since the last answer. */
  beginRequest() {
    const problem = "a real timer was started outside every handler";
    this.#checkTimers(problem);
    // The hook has not seen a timer that is older than the node.
    if (process.getActiveResourcesInfo().includes("Timeout")) this.#problem ??= problem;
    this.#checkUnchanged();
  }

  /** @param {() => void} handle */
  step(handle) {
    this.#isInStep = true;
    try {
      handle();
    } catch (error) {
      // A step that fails, or that lacks a choice, has had no chance to clear its timers.
      for (const timer of this.#timers) clearTimeout(timer);
      throw error;
    } finally {
      this.#isInStep = false;
    }
    this.#checkTimers(LEFT_TIMER);
  }

  /** @param {string} problem */
  #checkTimers(problem) {
    // Only clearing a timer removes its callback, so this also finds one that has fired since.
    if (this.#timers.splice(0).some((timer) => timer._onTimeout)) this.#problem ??= problem;
  }

  #checkUnchanged() {
    if (this.#answered === undefined || this.#answered === this.#text()) return;
    this.#problem ??= "a promise or callback has changed the node after its step";
  }

  #text() {
    try {
      return JSON.stringify(this.#data());
    } catch {
      // The snapshot reports a state that is not JSON data.
      return "";
    }
  }
}

/**
 * Converts the result of an invariant to its answer.
 * @param {unknown} result
 */
function verdict(result) {
  if (typeof result === "string") return { holds: false, why: result };
  if (typeof result === "boolean") return { holds: result };
  ignoreRejection(result);
  return { error: `the invariant returned ${show(result)}, not true, false or a reason` };
}

/**
 * Calls `handle` for each line of standard input. `readline` would also end a line at U+2028, which JSON allows in strings.
 * @param {(line: string) => void} handle
 */
function readLines(handle) {
  let unfinished = "";
  process.stdin.setEncoding("utf8");
  process.stdin.on("data", (/** @type {string} */ chunk) => {
    const lines = chunk.split("\n");
    lines[0] = unfinished + lines[0];
    unfinished = lines.pop() ?? "";
    for (const line of lines) handle(line);
  });
  process.stdin.on("end", () => {
    if (unfinished) handle(unfinished);
  });
}

/**
 * Returns the 32 random bits with this index. Close seeds give unrelated bits.
 * @param {number} seed
 * @param {number} index
 */
function random(seed, index) {
  let bits = seed + Math.imul(0x9e3779b9, index + 1);
  for (let round = 0; round < 2; round++) bits = Math.imul(bits ^ (bits >>> 16), 0x45d9f3b);
  return (bits ^ (bits >>> 16)) >>> 0;
}

/**
 * Returns the first and the later path of each array or object that is stored more than once.
 * @param {unknown} value
 * @param {string[]} keys The path of `value`.
 * @param {Map<object, string[]>} seen
 * @returns {string[][][]}
 */
function findShared(value, keys, seen) {
  if (value === null || typeof value !== "object") return [];
  const first = seen.get(value);
  if (first) return [[first, keys]];
  seen.set(value, keys);
  return Object.entries(value).flatMap(([key, item]) => findShared(item, [...keys, key], seen));
}

/**
 * @template {Function} F
 * @param {F} handler
 * @returns {F}
 */
function requireFunction(handler) {
  if (typeof handler === "function") return handler;
  throw new TypeError(`expected a function, not ${show(handler)}`);
}

/**
 * @template {Function} F
 * @param {F} handler
 * @returns {F}
 */
function synchronous(handler) {
  if (requireFunction(handler).constructor.name !== "AsyncFunction") return handler;
  throw new TypeError("a handler cannot be async: continue in the handler of a reply or timer");
}

/**
 * Rejects the result of a handler whose work is still to be done, since the step would end without it.
 * @param {any} result
 */
function requireFinished(result) {
  if (typeof result?.then !== "function" && !types.isGeneratorObject(result)) return;
  ignoreRejection(result);
  throw new TypeError(`a handler cannot be async or a generator: it returned ${show(result)}`);
}

/**
 * Keeps a promise that has been refused from ending the process if it is rejected later.
 * @param {unknown} value
 */
function ignoreRejection(value) {
  if (types.isPromise(value)) value.catch(() => {});
}

/**
 * Returns the answer that ends the check if a request has an integer that `JSON.parse` rounds.
 * @param {string} text
 */
function refuseRoundedInteger(text) {
  // Integers with fewer digits are below 2^53.
  if (!/\d{16}/.test(text)) return undefined;
  // Strings are matched too, so that the digits in them are skipped.
  for (const [token] of text.matchAll(/"[^"\\]*(?:\\.[^"\\]*)*"|[\d.eE+-]+/g)) {
    if (/^-?\d{16,}$/.test(token) && String(Number(token)) !== token) {
      return { unsupported: `JavaScript would round the integer ${token}; send it as a string` };
    }
  }
  return undefined;
}

/**
 * Returns a deep copy. Rejects values such as a Set or NaN, which JSON would lose silently.
 * @param {any} value
 * @param {(string | number)[]} keys The path of `value`. It is a stack, which saves an array for each item.
 * @returns {any}
 */
function copy(value, keys) {
  if (value === null || typeof value === "string" || typeof value === "boolean" || Number.isFinite(value)) return value;
  // concord accepts far fewer levels, so this refuses no valid value.
  if (keys.length > 500) throw new TypeError(`${keys.slice(0, 5).join(".")} has a cycle, or far more than the maximum of about 120 levels`);
  /** @type {(problem: string) => TypeError} */
  const invalid = (problem) => new TypeError(`not JSON data: ${keys.join(".")} ${problem}`);
  /** @type {(item: unknown, key: string | number) => any} */
  const copyItem = (item, key) => {
    keys.push(key);
    const copied = copy(item, keys);
    keys.pop();
    return copied;
  };
  if (Array.isArray(value)) {
    // `Array.from` visits the holes of a sparse array, and `map` does not.
    const items = Array.from(value, copyItem);
    if (Object.values(value).length > items.length) throw invalid(`is an array with the property ${Object.keys(value).at(-1)}`);
    return items;
  }
  if (!isPlainObject(value)) {
    ignoreRejection(value);
    const isLive = keys[0] === "state" && typeof value === "object";
    throw invalid(`is ${show(value)}${isLive ? "; check live objects, such as those of a CRDT library, with concord-check/async" : ""}`);
  }
  const symbol = Object.getOwnPropertySymbols(value).find((key) => Object.prototype.propertyIsEnumerable.call(value, key));
  if (symbol) throw invalid(`has the key ${String(symbol)}`);
  /** @type {Body} */
  let copied = {};
  for (const key of Object.keys(value)) {
    if (value[key] === undefined) continue;
    // Assignment is faster, but for this key it would set the prototype.
    if (key === "__proto__") copied = { ...copied, [key]: copyItem(value[key], key) };
    else copied[key] = copyItem(value[key], key);
  }
  return copied;
}

/** @param {unknown} value */
function isPlainObject(value) {
  return typeof value === "object" && value !== null && [Object.prototype, null].includes(Object.getPrototypeOf(value));
}

/**
 * Names a primitive value, or the type of any other.
 * @param {any} value
 */
function show(value) {
  if (Object(value) !== value) return inspect(value);
  return `a value of type ${value.constructor?.name || value[Symbol.toStringTag] || "Object"}`;
}

/** @param {unknown} error */
function failure(error) {
  return { [error instanceof AssertionError ? "assertion" : "error"]: describe(error) };
}

/**
 * Returns the error and the innermost frames of the node's own code.
 * @param {unknown} error
 */
function describe(error) {
  if (!(error instanceof Error)) return typeof error === "string" ? error : inspect(error);
  const folder = scriptFolder();
  // The frames of an ES module have URLs.
  const folderUrl = pathToFileURL(folder).href;
  const frames = (error.stack ?? "")
    .split("\n")
    .filter((line) => /^\s+at .*:\d+\)?$/.test(line) && !line.includes(__filename) && !/[ (]node:/.test(line))
    .map((line) => `  ${line.trim().replace(folderUrl, "").replace(folder, "")}`);
  return [`${error.name}: ${error.message}`, ...frames.slice(0, 5)].join("\n");
}

/** Returns the folder of the main script with a final separator. Frames omit it, so that reports are equal on all machines. */
function scriptFolder() {
  try {
    return path.dirname(realpathSync(process.argv[1])) + path.sep;
  } catch {
    // The command may name the script without its extension, or have no script.
    return process.cwd() + path.sep;
  }
}

// `internal` is for the runtime of asynchronous programs, and may change in any release.
module.exports = { Node, internal: { copy, random, refuseRoundedInteger, verdict } };
