// @ts-check
// Seeded bugs that concord must find, and their fixes.
"use strict";

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { assertNoViolation, assertViolation, concord, simulate, temporaryFolder } = require("./drivers.js");

const scenario = { calls: [[], [1, 1, 1]], losses: 2 };

test("a reader that takes each chunk for whole messages is violated, and its saved counterexample replays", () => {
  const saved = temporaryFolder();
  assertViolation(simulate("lines.js framing", scenario, 200, `--out=${saved}`), /SyntaxError: .*JSON[^]*at .*lines\.js:\d+/);
  const replayed = concord(["rerun", saved], "lines.js framing", scenario);
  assert.equal(replayed.status, 0, replayed.report);
  const fixed = concord(["rerun", "--expect=holds", saved], "lines.js", scenario);
  assert.equal(fixed.status, 0, fixed.report);
});

test("a client that resends after a reconnect is violated without deduplication", () => {
  assertViolation(simulate("lines.js duplicates", scenario, 200), /at_most_once is violated[^]*deliver \{"?id.*\}\\n/);
});

test("the counter with framing and deduplication has no violation", () => {
  assertNoViolation(simulate("lines.js", scenario, 60));
});

test("a search is refused with the advice to simulate", () => {
  const { status, report } = concord(["check", "--threads=1"], "lines.js", scenario);
  assert.equal(status, 2, report);
  assert.match(report, /use `concord simulate`/);
});
