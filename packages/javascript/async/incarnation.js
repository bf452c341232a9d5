// @ts-check
// An incarnation is a node from a start to the next crash. It has its own event loop, which runs only during its steps.
"use strict";

const { callers, failure, frames, isSetupError } = require("./errors.js");

const { getActiveResourcesInfo } = /** @type {any} */ (process);
const MAX_TASKS_PER_STEP = 100_000;
/** The queues of the event loop, in the order in which libuv visits them. */
const PHASES = /** @type {const} */ (["poll", "check", "close"]);
/** The real resources that may outlast a step: the pipes of the standard streams. */
const EXPECTED_RESOURCES = new Set(["PipeWrap", "TTYWrap"]);

/** @type {Incarnation | undefined} */
let running;

class Incarnation {
  /** The seed of the current step, and the numbers of draws from it by the program and for latencies. */
  entropy = { seed: 0, draws: 0, latencyDraws: 0 };
  /** Whether the main script is being evaluated. */
  isLoading = false;
  /** Whether this step is the start, continues the start's work in the thread pool, or rejects the promise of `start`. */
  isStarting = true;
  /** Whether prints are dropped. */
  isMuted = false;
  /** @type {{ points: number, lastEffect?: string } | undefined} The number of crash points up to this step's crash. */
  plannedCrash;
  clockReads = 0;
  /** @type {readonly (string | Function)[]} */
  tolerated = [];
  /** @type {Record<string, string> | undefined} The answer that ends the incarnation. */
  failure;
  /** @type {Record<"sends" | "replies" | "connections", any[]>} The outputs of the current step. */
  outputs = { sends: [], replies: [], connections: [] };
  /** @type {Set<() => void>} These release real resources after a crash, and must not run the program's code. */
  cleanups = new Set();

  /** @type {Map<() => unknown, any>} */
  #locals = new Map();
  /** @type {Record<typeof PHASES[number], (() => void)[]>} */
  #queues = { poll: [], check: [], close: [] };
  /** @type {Promise<unknown> | undefined} */
  #realWork;

  /**
   * @param {number} node
   * @param {number} nodes
   * @param {InstanceType<typeof import("./directory.js").Directory>} directory
   * @param {number} number The number of earlier incarnations with this directory.
   * @param {InstanceType<typeof import("./time.js").Clock>} clock
   */
  constructor(node, nodes, directory, number, clock) {
    this.node = node;
    this.nodes = nodes;
    this.directory = directory;
    this.number = number;
    this.clock = clock;
  }

  /**
   * Returns this incarnation's result of `create`, which runs at the first use.
   * @template T
   * @param {() => T} create
   * @returns {T}
   */
  local(create) {
    if (!this.#locals.has(create)) this.#locals.set(create, create());
    return this.#locals.get(create);
  }

  /**
   * Queues a callback. Like any callback of Node.js, it is followed by all ticks and microtasks.
   * @param {() => void} task
   * @param {typeof PHASES[number]} phase
   */
  defer(task, phase = "poll") {
    this.#queues[phase].push(task);
  }

  /**
   * Runs real asynchronous work while the event loop stands still, so that its duration has no effect.
   * @template T
   * @param {() => Promise<T>} work It must not wait for this event loop.
   * @returns {Promise<T>}
   */
  exclusively(work) {
    return new Promise((resolve, reject) => {
      this.defer(() => {
        this.#realWork = (async () => work())().then(
          (result) => this.defer(() => resolve(result)),
          (error) => this.defer(() => reject(error)),
        );
      });
    });
  }

  /**
   * Runs the event loop until every task waits, or one has failed.
   * @returns {import("./coroutine.js").Coroutine}
   */
  *settle() {
    running = this;
    const queues = this.#queues;
    let count = 0;
    while (queues.poll.length + queues.check.length + queues.close.length > 0) {
      for (const phase of PHASES) {
        for (const task of queues[phase].splice(0)) {
          if (this.failure) return;
          count++;
          yield task;
          if (this.#realWork) yield this.#realWork;
          this.#realWork = undefined;
        }
      }
      if (count > MAX_TASKS_PER_STEP) {
        return this.unsupported(`a step has run ${MAX_TASKS_PER_STEP} callbacks; a task that polls with setImmediate must use a timer`);
      }
    }
    const pending = getActiveResourcesInfo().find((/** @type {string} */ type) => !EXPECTED_RESOURCES.has(type));
    if (pending === "Immediate") {
      // Modules of Node.js that were loaded before the runtime have the real `setImmediate`.
      yield;
      yield* this.settle();
    } else if (pending) {
      this.unsupported(`a real ${pending} is still pending after the step, and cannot be simulated`);
    }
  }

  /**
   * Ends the step with an error that nothing has handled, unless it is tolerated.
   * @param {any} error
   */
  fail(error) {
    // `fetch` wraps the error that has the code.
    const codes = [error?.code, error?.cause?.code];
    const isTolerated = this.tolerated.some((kind) => (typeof kind === "string" ? codes.includes(kind) : error instanceof kind));
    if (!isTolerated || isSetupError(error)) this.failure ??= failure(error);
  }

  /**
   * Ends the check. This replaces an earlier error, which the same cause may have produced.
   * @param {string} text
   */
  unsupported(text) {
    if (!this.failure?.unsupported && !this.failure?.crashed) this.failure = { unsupported: text };
  }

  /** Stops the incarnation without running any of its code. */
  crash() {
    running = undefined;
    for (const cleanup of this.cleanups) cleanup();
  }
}

/** Returns the incarnation whose step is running. */
function current() {
  if (!running) throw new Error("no node is running");
  return running;
}

function isRunning() {
  return running !== undefined;
}

/** Ends the current step. Until the next one, the runtime itself has the real files. */
function leave() {
  running = undefined;
}

/**
 * Ends the check, even if the program catches the exception.
 * @param {string} subject
 * @returns {never}
 */
function refuse(subject) {
  const text = `${subject} cannot be simulated`;
  const stack = callers().map((site) => `  at ${site}`);
  current().unsupported([text, ...frames(stack.join("\n"))].join("\n"));
  throw new Error(text);
}

module.exports = { Incarnation, current, isRunning, leave, refuse };
