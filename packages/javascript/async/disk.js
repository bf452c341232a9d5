// @ts-check
// Orders a node's asynchronous file operations. Each change takes a step of its own, so that a crash can come first.
"use strict";

const { current } = require("./incarnation.js");
const { Timeout } = require("./timers.js");

/** @type {() => (() => void)[][]} Each batch is a change, and the other operations that wait for it. */
const createBatches = () => [];
const batches = () => current().local(createBatches);

function startTimer() {
  new Timeout(runBatch, 0, { word: "disk", minDelay: 0 });
}

function runBatch() {
  for (const operation of batches().shift() ?? []) current().defer(operation);
  if (batches().length > 0) startTimer();
}

/**
 * Runs a file operation after all earlier ones.
 * @param {() => void} operation
 * @param {boolean} isChange
 */
function enqueue(operation, isChange) {
  const last = batches().at(-1);
  if (isChange) {
    batches().push([operation]);
    if (!last) startTimer();
  } else if (last) {
    last.push(operation);
  } else {
    current().defer(operation);
  }
}

module.exports = { enqueue };
