// @ts-check
// A library with state in its module, in `globalThis`, in built-in objects and in `process`.
"use strict";

const fs = require("node:fs");

let count = 0;
/** @type {any[]} */
const holders = [globalThis, process.env, Array.prototype, fs];
for (const holder of holders) Object.defineProperty(holder, "count", { value: Number(holder.count ?? 0), writable: true });

/** Increments each count, and returns them. */
exports.increment = () => [++count, process.on("SIGTERM", () => {}).listenerCount("SIGTERM"), ...holders.map((holder) => ++holder.count)];
