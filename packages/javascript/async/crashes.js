// @ts-check
// Crashes inside a step. A crash point lies between any two effects, and inside a write that can be cut.
//
// Only an exception could stop running code, and a loop that retries would catch it forever. So the current callback runs
// to its end as if there were no crash. The answer is fixed at the crash point, and the directory undoes later changes.
"use strict";

const { current } = require("./incarnation.js");

/** Counts a crash point, and returns whether the node crashes there. */
function reachPoint() {
  const { plannedCrash, failure } = current();
  if (!plannedCrash || failure) return false;
  plannedCrash.points--;
  return plannedCrash.points === 0;
}

/** @param {string} progress */
function crashAfter(progress) {
  const incarnation = current();
  // A later write would extend the body of its command.
  incarnation.failure = { crashed: `after ${progress}`, ...JSON.parse(JSON.stringify(incarnation.outputs)) };
}

/**
 * Performs an action that other nodes, clients or a later incarnation can observe.
 * @template T
 * @param {string} phrase It follows "after", as in "truncating state".
 * @param {() => T} action It has no effect if it throws.
 */
function effect(phrase, action) {
  const { plannedCrash } = current();
  if (!plannedCrash) return action();
  if (plannedCrash.lastEffect) {
    const isReached = reachPoint();
    if (isReached) crashAfter(plannedCrash.lastEffect);
  }
  plannedCrash.lastEffect = undefined;
  const result = action();
  plannedCrash.lastEffect = phrase;
  return result;
}

/**
 * The lengths that an interrupted write can have: `first`, `first + stride`, and so on.
 * @typedef {{ first: number, stride: number }} Cuts
 */

/** @type {Cuts} */
const ANY_BYTE = { first: 1, stride: 1 };

/**
 * Returns a cut below `length`, or `length` if there is none.
 * @param {Cuts} cuts
 * @param {number} length
 * @param {number} bits Random bits.
 */
function chooseCut({ first, stride }, length, bits) {
  return first < length ? first + stride * (bits % Math.ceil((length - first) / stride)) : length;
}

/**
 * Performs a write, of which a crash can leave a prefix.
 * @param {string} target The name of a file or a node.
 * @param {Buffer} bytes
 * @param {(part: Buffer, start: number) => void} write
 */
function writeEffect(target, bytes, write, cuts = ANY_BYTE) {
  if (bytes.length === 0) return;
  effect(`writing to ${target}`, () => {
    const isCut = cuts.first < bytes.length && reachPoint();
    if (!isCut) return write(bytes, 0);
    // Consecutive seeds give all cuts, on which `rerun` relies.
    const length = chooseCut(cuts, bytes.length, current().entropy.seed);
    write(bytes.subarray(0, length), 0);
    crashAfter(`${length} of ${bytes.length} bytes to ${target}`);
    write(bytes.subarray(length), length);
  });
}

module.exports = { ANY_BYTE, chooseCut, effect, writeEffect };
