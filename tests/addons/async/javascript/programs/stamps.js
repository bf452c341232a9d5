// @ts-check
// A node stamps its message with `performance.now()`, and the recipient wrongly compares that with its own clock.
"use strict";

const assert = require("node:assert");
const { run } = require("../../../../../packages/javascript/concord_async.js");

/** It covers the drift of both clocks in a short walk. */
const MARGIN = 0.05;

class Stamper {
  /** @param {import("../../../../../packages/javascript/concord_async.js").Host} host */
  start(host) {
    setInterval(() => host.send(1 - host.node, performance.now()), 100);
  }

  /**
   * @param {number} _sender
   * @param {number} stamp
   */
  receive(_sender, stamp) {
    assert(stamp * (1 - MARGIN) <= performance.now() + 10, "a message comes from the future");
  }
}

run(Stamper);
