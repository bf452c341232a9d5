// @ts-check
// Checks the node under its scenario. Run it with `node --test`.
"use strict";

const { test } = require("node:test");
const { check } = require("./concord_check.js");

test("the node converges", () => {
  // Commit the folder `counterexamples`, and the bugs in it stay regression tests.
  check([process.execPath, "node.js"], {
    scenario: "scenario.toml",
    counterexamples: "counterexamples",
    cwd: __dirname,
    timeout: 300,
  });
});
