// @ts-check
// Runs the runtime's own control flow. Async functions would continue in microtasks, which cannot run other microtasks.
"use strict";

const { AsyncResource } = require("node:async_hooks");

const realSetImmediate = setImmediate;
const runTicksAndMicrotasks = /** @type {any} */ (process)._tickCallback;

/**
 * A coroutine yields a callback to have it run, followed by all ticks and microtasks. It yields a promise or nothing to
 * wait for a turn of the real event loop.
 * @template [T=void]
 * @typedef {Generator<(() => void) | Promise<unknown> | undefined, T, void>} Coroutine
 */

/**
 * Runs a callback of the event loop, and reports its exception as Node.js does.
 * @param {Function} callback
 * @param {unknown[]} args
 */
function runCallback(callback, ...args) {
  try {
    callback(...args);
  } catch (error) {
    process.emit("uncaughtException", /** @type {Error} */ (error));
  }
}

/**
 * Runs a coroutine to its end. Callbacks run here, because the coroutine's frames would push the program's asynchronous
 * frames out of stack traces.
 * @param {Coroutine} coroutine
 * @param {(error?: any) => void} finish
 */
function drive(coroutine, finish) {
  const resumeLater = () => realSetImmediate(drive, coroutine, finish);
  try {
    for (;;) {
      const { done, value } = coroutine.next();
      if (done) return finish();
      if (value === undefined) return void resumeLater();
      if (typeof value !== "function") return void value.then(resumeLater, finish);
      // A scope of its own keeps the callback's `AsyncLocalStorage` from later callbacks.
      new AsyncResource("Task").runInAsyncScope(runCallback, undefined, value);
      runTicksAndMicrotasks();
    }
  } catch (error) {
    finish(error);
  }
}

module.exports = { drive, runCallback };
