// @ts-check
// Timeouts, intervals and immediates. Each pending timeout is a timer of concord.
"use strict";

const { AsyncResource } = require("node:async_hooks");
const path = require("node:path");
const timers = require("node:timers");
const timerPromises = require("node:timers/promises");
const { promisify } = require("node:util");
const { abortError, callers } = require("./errors.js");
const { current } = require("./incarnation.js");
const { replace } = require("./patch.js");

const MAX_DELAY = 2 ** 31 - 1;
/** Names of functions that say nothing about the purpose of a timer. */
const HELPER = /^_*(sleep|delay|wait|pause|(set|with)?(timeout|interval)|resolve|reject|callback|cb|done|fn|next|anonymous|)$/i;

/** The pending timeouts of an incarnation. */
class Schedule {
  /** @type {Map<string, Timeout>} By name, in the order in which they were set. */
  pending = new Map();
  /** @type {Set<string>} The names that the current step has set. */
  started = new Set();
  lastId = 0;

  /** Returns the field `timers` of an answer. */
  durations() {
    /** @type {Record<string, number>} Without a prototype, V8 creates no hidden class for each order of names. */
    const durations = Object.create(null);
    for (const [name, timeout] of this.pending) durations[name] = timeout.delay + timeout.lateness;
    return durations;
  }

  /** Returns the field `reset` of an answer. */
  restarted() {
    return [...this.started].filter((name) => this.pending.has(name));
  }

  /**
   * Advances the clock to a timer's deadline, and queues all timeouts that are due. After a late one, those can be several.
   * @param {string} name
   */
  fire(name) {
    const incarnation = current();
    const fired = this.pending.get(name);
    if (fired) incarnation.clock.advance(fired.deadline + fired.lateness);
    const due = [...this.pending.values()].filter((timeout) => timeout.deadline <= incarnation.clock.now);
    for (const timeout of due.sort((a, b) => a.deadline - b.deadline)) incarnation.defer(() => timeout.expire());
  }
}

const createSchedule = () => new Schedule();
const schedule = () => current().local(createSchedule);

/** A callback that keeps its `AsyncLocalStorage`. References change nothing, because a node never exits. */
class Scheduled {
  #hasRef = true;
  #resource = new AsyncResource("Timeout");
  #callback;
  #args;

  /**
   * @param {(...args: any[]) => void} callback
   * @param {unknown[]} args
   */
  constructor(callback, args) {
    if (typeof callback !== "function") {
      throw Object.assign(new TypeError('The "callback" argument must be of type function'), { code: "ERR_INVALID_ARG_TYPE" });
    }
    this.#callback = callback;
    this.#args = args;
  }

  invoke() {
    this.#resource.runInAsyncScope(this.#callback, this, ...this.#args);
  }

  ref() {
    this.#hasRef = true;
    return this;
  }

  unref() {
    this.#hasRef = false;
    return this;
  }

  hasRef() {
    return this.#hasRef;
  }

  close() {}

  [Symbol.dispose ?? Symbol.for("nodejs.dispose")]() {
    this.close();
  }
}

class Immediate extends Scheduled {
  isCleared = false;

  close() {
    this.isCleared = true;
  }
}

class Timeout extends Scheduled {
  id = ++schedule().lastId;
  deadline = Infinity;
  /** concord waits this much longer, so other inputs can come after the deadline and before the callback. */
  lateness = 0;
  #lead = 0;
  /** @type {string | undefined} */
  #name;
  #isCleared = false;
  #word;
  #repeats;

  /**
   * @param {(...args: any[]) => void} callback
   * @param {unknown} delay
   * @param {{ args?: unknown[], repeats?: boolean, word?: string, minDelay?: number }} options `word` begins the timer's name.
   */
  constructor(callback, delay, { args = [], repeats = false, word, minDelay = 1 } = {}) {
    super(callback, args);
    const ms = Number(delay);
    // Node.js also turns an infinite or excessive delay into one millisecond.
    this.delay = ms >= 1 && ms <= MAX_DELAY ? Math.trunc(ms) : minDelay;
    this.#word = word ?? purpose(callback);
    this.#repeats = repeats;
    this.refresh();
  }

  refresh() {
    if (this.#isCleared) return this;
    this.#unset();
    const { pending, started } = schedule();
    // The lowest free serial keeps a name valid when shrinking removes earlier steps.
    let serial = 0;
    while (pending.has(`${this.#word}:${serial}`)) serial++;
    this.#name = `${this.#word}:${serial}`;
    const { clock, entropy } = current();
    this.deadline = clock.now + this.delay;
    this.lateness = clock.lateness(entropy.seed, started.size);
    this.#lead = clock.lead;
    pending.set(this.#name, this);
    started.add(this.#name);
    return this;
  }

  expire() {
    const { clock } = current();
    // An earlier callback of this step may have cleared or refreshed it.
    if (this.#isCleared || this.deadline > clock.now) return;
    clock.wake(this.deadline, this.#lead);
    this.#unset();
    try {
      this.invoke();
    } finally {
      if (this.#repeats) this.refresh();
    }
  }

  close() {
    this.#isCleared = true;
    this.#unset();
    return this;
  }

  #unset() {
    if (this.#name) schedule().pending.delete(this.#name);
    this.#name = undefined;
  }

  [Symbol.toPrimitive]() {
    return this.id;
  }
}

/**
 * Returns the name of the callback, or else of the innermost function or file of the program that sets the timer.
 * @param {Function} callback
 */
function purpose(callback) {
  /** @type {(name: string | null) => string} */
  const toWord = (name) => (name ?? "").replace(/^(bound )+|^.*[.#]/, "").replace(/\W/g, "_");
  if (!HELPER.test(toWord(callback.name))) return toWord(callback.name);
  const sites = callers();
  const files = sites.map((site) => path.parse(site.getFileName() ?? "").name);
  const names = [...sites.map((site) => site.getFunctionName()), ...files];
  return names.map(toWord).find((word) => !HELPER.test(word)) ?? "timeout";
}

/** @param {unknown} timeout A timeout or its number. */
function clearTimeout(timeout) {
  if (timeout instanceof Timeout) {
    timeout.close();
  } else if (typeof timeout === "number" || typeof timeout === "string") {
    [...schedule().pending.values()].find(({ id }) => id === Number(timeout))?.close();
  }
}

/** @type {(callback: (...args: any[]) => void, ...args: unknown[]) => Immediate} */
function setImmediate(callback, ...args) {
  const immediate = new Immediate(callback, args);
  current().defer(() => {
    if (!immediate.isCleared) immediate.invoke();
  }, "check");
  return immediate;
}

/**
 * Returns a promise of `value`, which the signal can reject.
 * @param {(callback: () => void) => Scheduled} start
 * @param {unknown} value
 * @param {{ signal?: AbortSignal }} options
 */
function wait(start, value, { signal } = {}) {
  return new Promise((resolve, reject) => {
    if (signal?.aborted) throw abortError(signal);
    const abort = () => {
      scheduled.close();
      reject(abortError(/** @type {AbortSignal} */ (signal)));
    };
    const scheduled = start(() => {
      signal?.removeEventListener("abort", abort);
      resolve(value);
    });
    signal?.addEventListener("abort", abort, { once: true });
  });
}

/** @type {Record<string, (...args: any[]) => unknown>} */
const promises = {
  setTimeout: (delay, value, options) => wait((callback) => new Timeout(callback, delay), value, options),
  setImmediate: (value, options) => wait(setImmediate, value, options),
  async *setInterval(delay, value, { signal } = {}) {
    let ticks = 0;
    let wake = () => {};
    const callback = () => {
      ticks++;
      wake();
    };
    const interval = new Timeout(callback, delay, { repeats: true });
    const abort = () => {
      interval.close();
      wake();
    };
    signal?.addEventListener("abort", abort, { once: true });
    try {
      while (!signal?.aborted) {
        if (ticks === 0) await new Promise((resolve) => (wake = () => resolve(undefined)));
        for (; ticks > 0; ticks--) yield value;
      }
      throw abortError(signal);
    } finally {
      interval.close();
      signal?.removeEventListener("abort", abort);
    }
  },
};

function install() {
  /** @type {Record<string, (...args: any[]) => unknown>} */
  const functions = {
    setTimeout: (callback, delay, ...args) => new Timeout(callback, delay, { args }),
    setInterval: (callback, delay, ...args) => new Timeout(callback, delay, { args, repeats: true }),
    setImmediate,
    clearTimeout,
    clearInterval: clearTimeout,
    clearImmediate(immediate) {
      if (immediate instanceof Immediate) immediate.close();
    },
  };
  for (const name of ["setTimeout", "setImmediate"]) Object.assign(functions[name], { [promisify.custom]: promises[name] });
  replace(globalThis, functions);
  replace(timers, functions);
  replace(timerPromises, promises);
  replace(timerPromises.scheduler, {
    wait: (/** @type {number} */ delay, /** @type {object} */ options) => promises.setTimeout(delay, undefined, options),
    yield: () => promises.setImmediate(),
  });
  replace(AbortSignal, {
    timeout(/** @type {number} */ delay) {
      const controller = new AbortController();
      new Timeout(() => controller.abort(new DOMException("The operation was aborted due to timeout", "TimeoutError")), delay);
      return controller.signal;
    },
  });
}

module.exports = { Timeout, install, schedule };
