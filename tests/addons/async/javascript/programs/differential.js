// @ts-check
// Runs one of the behaviours at each call, and compares its result with that of the real Node.js.
"use strict";

const { run } = require("../../../../../packages/javascript/concord_async.js");
const assert = require("node:assert/strict");
const behaviours = { ...require("./behaviours.js"), ...require("./exchanges.js") };

run(
  class {
    start() {}

    /** @param {{ name: string, expected: unknown }} body */
    async call({ name, expected }) {
      assert.deepEqual(await behaviours[name](process.cwd()), expected);
    }
  },
);
