// @ts-check
// A counter with one entry for each random replica id. A negative delta is a seeded misfit: it is added only by a timer.
// A delta of zero is another: it makes all entries expire after an hour.
"use strict";

const { run } = require("../../../../../packages/javascript/concord_async.js");

class App {
  id = process.argv[2] === "shared-id" ? 0 : Math.random();
  /** @type {Map<number, number>} */
  counts = new Map();
  expiry = Infinity;

  /** @param {import("../../../../../packages/javascript/concord_async.js").Host} host */
  start(host) {
    this.host = host;
    // A timer without an effect is no reason to refuse the program.
    setInterval(() => Date.now() > this.expiry && this.counts.clear(), 1000);
  }

  /** @param {number} delta */
  call(delta) {
    const add = () => {
      const count = (this.counts.get(this.id) ?? 0) + delta;
      this.counts.set(this.id, count);
      for (const peer of this.host?.peers ?? []) this.host?.send(peer, [this.id, count]);
    };
    if (delta === 0) this.expiry = Date.now() + 3_600_000;
    if (delta < 0) setTimeout(add, 5);
    else add();
  }

  /** @type {(sender: number, entry: any) => void} */
  receive(_, [id, count]) {
    this.counts.set(id, Math.max(count, this.counts.get(id) ?? 0));
  }

  ops() {
    return [1];
  }

  view() {
    return [...this.counts.values()].reduce((sum, count) => sum + count, 0);
  }
}

run(App);
