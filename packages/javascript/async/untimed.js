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
/** A periodic timer may only expire old entries, so the test ends at this time, after two days. */
const LATE_TIME = 48 * 3600 * 1000;
const SUPPORTED_INPUTS = ["call", "receive", "restart"];
const NEEDS_CLOCK =
  "an asynchronous program needs a clock, which a search does not have; use `concord simulate`\n" +
  "  a table `crdt` also works with `check`, but supports neither `merges` nor `requests`";

/** @type {Map<number, string[]>} The timed inputs that each live instance has had in the CRDT check, as JSON. */
const histories = new Map();
/** @type {Set<string>} The words of the timers that walks have tested, each with the logarithm of the number of inputs. */
const tested = new Set();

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
  if (!request.resume && histories.has(instance)) {
    histories.delete(instance);
    // The previous walk is over, so its timers can fire. Shrinking follows every violation.
    const read = { ...request, resume: true, inputs: [], skip: ["ops"] };
    const refused = instance !== REPLAY && (yield* refuseTimers(read, yield* step(read), step));
    if (refused) return refused;
  }
  if (instance === REPLAY && inputs.length === 0) {
    const answer = yield* step(request);
    // Only this timer tells the searches apart: that of a cluster fires it at once, and is refused.
    return answer.timers ? { ...answer, timer: true } : answer;
  }
  if (inputs.every((input) => typeof input.time === "number")) return yield* step(request);
  if (!inputs.every((input) => SUPPORTED_INPUTS.includes(input.type))) return { unsupported: NEEDS_CLOCK };
  const history = histories.get(instance) ?? [];
  histories.set(instance, history);
  const first = history.length + 1;
  // Each input takes a millisecond, so under causal delivery an update is later than all that it has seen.
  const timed = { ...request, instance, inputs: inputs.map((input, index) => ({ ...input, time: first + index, seed: first + index })) };
  // The program may change the bodies that it gets.
  if (instance !== REPLAY) history.push(...timed.inputs.map((/** @type {object} */ input) => JSON.stringify(input)));
  const answer = yield* step(timed);
  if (instance !== REPLAY) return (yield* refuseNewTimers(timed, answer, step)) ?? answer;
  // The timers have no effect, so concord must not advise to sync by them.
  return (yield* refuseTimers(timed, answer, step)) ?? { ...answer, instance: undefined, timers: undefined, reset: undefined };
}

/**
 * Tests a copy of a live node, if no walk has had one of its timers at a similar depth.
 * @param {any} request
 * @param {any} answer
 * @param {Step} step
 * @returns {Answering}
 */
function* refuseNewTimers(request, answer, step) {
  const history = histories.get(request.instance) ?? [];
  const depth = Math.floor(Math.log2(history.length));
  const known = tested.size;
  for (const name of Object.keys(answer.timers ?? {})) tested.add(`${name.split(":")[0]}:${depth}`);
  if (tested.size === known) return undefined;
  const replay = { ...request, instance: REPLAY, resume: false, inputs: history.map((input) => JSON.parse(input)), skip: ["ops"] };
  return yield* refuseTimers(replay, yield* step(replay), step);
}

/**
 * Fires the timers of a node that is no longer needed, and returns a refusal if one has an effect that the check would miss.
 * @param {any} request
 * @param {any} before The answer to the request.
 * @param {Step} step
 * @returns {Answering}
 */
function* refuseTimers(request, before, step) {
  /** @type {(name: string, time: number, seed: number) => Answering} */
  const fire = (name, time, seed) => step({ ...request, resume: true, inputs: [{ type: "timer", name, time, seed }] });
  let answer = before;
  for (let round = 0; round < TIMER_ROUNDS; round++) {
    const { timers = {} } = answer;
    for (const name of Object.keys(timers).sort((a, b) => timers[a] - timers[b])) {
      answer = yield* fire(name, 0, round);
      const hasOutput = ["sends", "replies", "connections"].some((field) => answer[field]?.length > 0);
      if (hasOutput || !isDeepStrictEqual(answer.view, before.view)) return refusal([name]);
    }
  }
  const names = Object.keys(answer.timers ?? {});
  if (names.length === 0) return undefined;
  // Only the view counts here, because a heartbeat after a long silence carries no update.
  answer = yield* fire(names[0], LATE_TIME, TIMER_ROUNDS);
  return "view" in answer && !isDeepStrictEqual(answer.view, before.view) ? refusal(names) : undefined;
}

/** @param {string[]} names */
function refusal(names) {
  const problem = `the CRDT check fires no timers, but \`${names.join("` or `")}\` sends, replies, fails or changes the view`;
  return { unsupported: `${problem}; use \`concord simulate\` without the table \`crdt\`` };
}

module.exports = { withTimes };
