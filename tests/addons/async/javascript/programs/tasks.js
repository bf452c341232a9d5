// @ts-check
// Named functions, for the names of timers and the frames of errors.
"use strict";

const timers = require("node:timers/promises");

/** @type {(ms: number) => Promise<void>} */
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

async function heartbeat() {
  for (;;) await sleep(100);
}

async function campaign() {
  await timers.setTimeout(300);
}

function retry() {}

function startTimers() {
  heartbeat();
  campaign();
  setTimeout(retry, 20);
  setInterval(retry.bind(null), Infinity);
}

async function replicate() {
  await null;
  throw new RangeError("no quorum");
}

module.exports = { replicate, startTimers };
