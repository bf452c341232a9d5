// @ts-check
// Decides how long an operation of the thread pool takes. Meanwhile, other inputs, other operations and a crash can come first.
"use strict";

const { random } = require("../concord_node.js").internal;
const { current } = require("./incarnation.js");
const { Timeout } = require("./timers.js");

const MAX_USUAL_MS = 2;
const MAX_SLOW_MS = 100;
const SLOW_ODDS = 8;
/** One in this many operations that change no file ends in its own step, which keeps walks short. */
const INSTANT_ODDS = 2;

/** @type {() => Set<InstanceType<typeof Timeout>>} */
const createPending = () => new Set();

/**
 * Returns a number below `count` from a sequence of its own, so that the program's random numbers stay as they are.
 * @param {number} count
 */
function draw(count) {
  const { entropy } = current();
  return random(~entropy.seed, entropy.latencyDraws++) % count;
}

/**
 * Runs the end of an operation after a random latency.
 * @param {string} word It begins the timer's name.
 * @param {() => void} finish
 * @param {boolean} changesFiles A change always takes a later step, so that a crash can lose it.
 */
function afterLatency(word, finish, changesFiles = false) {
  // The main script may await an operation before it calls `run`, and no timer fires until then.
  if (!changesFiles && (current().isLoading || draw(INSTANT_ODDS) === 0)) return current().defer(finish);
  const max = draw(SLOW_ODDS) === 0 ? MAX_SLOW_MS : MAX_USUAL_MS;
  const { isStarting } = current();
  const pending = current().local(createPending);
  const end = () => {
    pending.delete(timeout);
    current().isStarting ||= isStarting;
    finish();
  };
  const timeout = new Timeout(end, draw(max + 1), { word, minDelay: 0 });
  pending.add(timeout);
}

/** Ends the oldest pending operation at once, and returns whether there was one. */
function finishOldest() {
  const [timeout] = current().local(createPending);
  timeout?.close().invoke();
  return timeout !== undefined;
}

module.exports = { afterLatency, finishOldest };
