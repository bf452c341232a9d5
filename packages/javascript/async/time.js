// @ts-check
// The time of one machine, which outlasts its crashes. All values are in milliseconds.
"use strict";

const { random } = require("../concord_node.js").internal;

/** The date to which concord's dates are added. */
const EPOCH = Date.UTC(2025, 0, 1);
/** A real monotonic clock is never zero, and programs use zero for "never". */
const MIN_UPTIME = 3_600_000;
/** The time that a read takes. Beyond `MAX_LEAD`, it takes only enough to change the result. */
const READ_TIME = { usual: 1e-3, minimal: 2e-6 };
const MAX_LEAD = 0.2;
/** One timer in this many is late. */
const LATE_ODDS = 3;
/** The indices of the clock's random numbers. They are negative, because the program draws the others. */
const DRAWS = { uptime: -2, lateness: -4 };

class Clock {
  /** The time of the event loop. It follows concord's, and stands still during a step. */
  now = 0;
  /** Whether reads take no time, so that observing a node does not change it. */
  isPaused = false;
  /** The date at which the process has started. */
  timeOrigin = EPOCH;
  /** The times at which the machine and the process have started. */
  bootedAt = -MIN_UPTIME;
  startedAt = 0;

  #lastReading = 0;
  #dateOffset = 0;
  #maxLateness;
  /** Zero gives the ideal clock on which the counterexamples of earlier releases depend. */
  #realism;

  /** @param {{ max_lateness: number }} [machine] */
  constructor(machine) {
    this.#maxLateness = machine?.max_lateness ?? 0;
    this.#realism = machine ? 1 : 0;
  }

  /**
   * Sets the origins of the monotonic clocks of a new process.
   * @param {number} seed
   * @param {boolean} hasBooted Whether the machine has started too.
   */
  startProcess(seed, hasBooted) {
    if (hasBooted) this.bootedAt = -MIN_UPTIME + this.#realism * (this.now - random(seed, DRAWS.uptime));
    // A restart may follow its crash at once, so any age would make the process older than the end of its predecessor.
    this.startedAt = this.now + this.lead;
    this.timeOrigin = EPOCH + this.startedAt + this.#dateOffset;
  }

  /** @param {{ time?: number, date?: number }} moment The fields of an input or a request. */
  follow({ time, date }) {
    if (time === undefined) return;
    this.advance(time);
    this.#dateOffset = (date ?? time) - time;
  }

  /** @param {number} time It is in the past if a timer has fired early. */
  advance(time) {
    this.now = Math.max(this.now, time);
  }

  /** The time that the program has spent since `now`. It vanishes as concord's time catches up. */
  get lead() {
    return Math.max(this.#lastReading - this.now, 0);
  }

  /** Returns the time that the program sees. */
  read() {
    const reading = Math.max(this.#lastReading, this.now);
    if (this.isPaused) return reading;
    this.#lastReading = reading + this.#realism * (this.lead < MAX_LEAD ? READ_TIME.usual : READ_TIME.minimal);
    return this.#lastReading;
  }

  /**
   * Lets the program measure the whole delay of a timer. The maximum keeps a chain of timers from running ahead of
   * concord, and beyond it a timer seems early by a fraction of a millisecond, as it can in Node.js.
   * @param {number} deadline
   * @param {number} lead The lead when the timer was set.
   */
  wake(deadline, lead) {
    this.#lastReading = Math.max(this.#lastReading, deadline + Math.min(lead, MAX_LEAD));
  }

  /** Returns the whole milliseconds since 1970 at a time, by default without a read. */
  date(time = this.now + this.lead) {
    return EPOCH + Math.floor(time + this.#dateOffset);
  }

  /**
   * Returns how long after its deadline a timer wakes the event loop.
   * @param {number} seed The seed of the step that sets the timer.
   * @param {number} index The number of timers that the step has set before.
   */
  lateness(seed, index) {
    const bits = random(random(seed, DRAWS.lateness), index);
    if (bits % LATE_ODDS !== 0) return 0;
    return Math.min(Math.ceil((bits / 2 ** 32) * this.#maxLateness), this.#maxLateness);
  }
}

module.exports = { Clock, EPOCH };
