// @ts-check
// Each call is the body of an async function, which gets `require`, `host` and the probe as `this`.
"use strict";

const { run } = require("../../../../../packages/javascript/concord_async.js");

const AsyncFunction = (async () => {}).constructor;

class Probe {
  /** @type {unknown[]} */
  received = [];
  /** @type {unknown} */
  host;

  /** @param {unknown} host */
  start(host) {
    console.log("a print is no answer");
    this.host = host;
  }

  /** @param {string} code */
  call(code) {
    return AsyncFunction("require", "host", code).call(this, require, this.host);
  }

  /** @type {(sender: number, body: unknown) => void} */
  receive(sender, body) {
    this.received.push([sender, body]);
  }

  view() {
    return this.received;
  }
}

module.exports = { Probe };

run(Probe, {
  invariants: { silent: (views) => views.every((view) => view.length === 0) || "a message has arrived" },
  historyInvariants: { uncalled: (calls) => calls.length === 0 },
  describe: (bytes) => `command ${JSON.parse(bytes).command}`,
  tolerate: [URIError, "EXPECTED"],
});
