// @ts-check
// The first node holds a lease until its timer fires, and the second takes over when the lease has run out. The argument
// is the margin in milliseconds by which the holder gives up earlier.
"use strict";

const { run } = require("../../../../../packages/javascript/concord_async.js");

const LEASE_MS = 30;
const margin = Number(process.argv[2]);

class Holder {
  holds = false;
  /** @type {() => void} */
  announce = () => {};

  /** @param {import("../../../../../packages/javascript/concord_async.js").Host} host */
  start(host) {
    this.announce = () => host.send(1, "acquired");
  }

  call() {
    this.holds = true;
    setTimeout(() => (this.holds = false), LEASE_MS - margin);
    this.announce();
  }

  receive() {
    // One more millisecond covers the drift of both clocks, but not a late timer.
    setTimeout(() => (this.holds = true), LEASE_MS + 1);
  }

  view() {
    return this.holds;
  }
}

run(Holder, { invariants: { one_holder: (views) => !views.every(Boolean) } });
