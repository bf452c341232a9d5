// @ts-check
// Serves the CRDT check, whose inputs have neither a time nor a seed, and refuses the search of a cluster.
"use strict";

const { isDeepStrictEqual } = require("node:util");

/** @typedef {import("./coroutine.js").Coroutine<any>} Answering */
/** @typedef {(request: any) => Answering} Step Answers a request whose inputs have times. */

/** The instance that replays the inputs of a search. concord's own numbers are smaller. */
const REPLAY = 256;
/** A timer may only set the next one, so the test of timers follows chains of this length. */
const TIMER_ROUNDS = 4;
const SUPPORTED_INPUTS = ["call", "receive", "restart"];
const NEEDS_CLOCK =
  "an asynchronous program needs a clock, which a search does not have; use `concord simulate`\n" +
  "  a table `crdt` also works with `check`, but supports neither `merges` nor `requests`";

/** @type {Map<number, number>} The number of inputs that each instance has had. */
const counts = new Map();

/**
 * Answers any request for a step.
 * @param {any} request
 * @param {Step} step
 * @returns {Answering}
 */
function* withTimes(request, step) {
  /** @type {any[]} */
  const inputs = request.inputs;
  const instance = request.instance ?? REPLAY;
  if (!request.resume) counts.delete(instance);
  if (instance === REPLAY && inputs.length === 0) {
    const answer = yield* step(request);
    // Only this timer tells the searches apart: that of a cluster fires it at once, and is refused.
    return answer.timers ? { ...answer, timer: true } : answer;
  }
  if (inputs.every((input) => typeof input.time === "number")) return yield* step(request);
  if (!inputs.every((input) => SUPPORTED_INPUTS.includes(input.type))) return { unsupported: NEEDS_CLOCK };
  const first = (counts.get(instance) ?? 0) + 1;
  counts.set(instance, first + inputs.length - 1);
  // Each input takes a millisecond, so under causal delivery an update is later than all that it has seen.
  const timed = { ...request, instance, inputs: inputs.map((input, index) => ({ ...input, time: first + index, seed: first + index })) };
  const answer = yield* step(timed);
  if (instance !== REPLAY) return answer;
  // The timers have no effect, so concord must not advise to sync by them.
  return (yield* refuseTimers(timed, answer, step)) ?? { ...answer, instance: undefined, timers: undefined, reset: undefined };
}

/**
 * Fires the timers of a replayed node, and returns a refusal if one has an effect that the check would miss.
 * @param {any} request
 * @param {any} before The answer to the request.
 * @param {Step} step
 * @returns {Answering}
 */
function* refuseTimers(request, before, step) {
  let answer = before;
  for (let round = 0; round < TIMER_ROUNDS; round++) {
    const { timers = {} } = answer;
    for (const name of Object.keys(timers).sort((a, b) => timers[a] - timers[b])) {
      answer = yield* step({ ...request, resume: true, inputs: [{ type: "timer", name, time: 0, seed: round }] });
      const hasOutput = ["sends", "replies", "connections"].some((field) => answer[field]?.length > 0);
      if (hasOutput || !isDeepStrictEqual(answer.view, before.view)) {
        const problem = `the CRDT check fires no timers, but \`${name}\` sends, replies, fails or changes the view`;
        return { unsupported: `${problem}; use \`concord simulate\` without the table \`crdt\`` };
      }
    }
  }
}

module.exports = { withTimes };
