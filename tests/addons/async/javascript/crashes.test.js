// @ts-check
// Crashes inside a step, and power losses.
"use strict";

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { call, converse, disk, replyOf, start, step, temporaryFolder } = require("./drivers.js");
const { contents, exercise } = require("./programs/file_calls.js");

const PRELUDE = 'const fs = require("fs"); const sync = (name) => fs.fsyncSync(fs.openSync(name));';
const boot = { ...start(), machine: { max_lateness: 0, power_loss: true } };
const restart = step({ type: "restart" });
/** @type {(seed: number) => object} */
const powerLoss = (seed) => step({ type: "restart", power_loss: true, seed });
/** @type {(code: string, fields?: object) => object} */
const run = (code, fields) => step({ type: "call", id: 0, body: PRELUDE + code, ...fields });
const list = run('return fs.readdirSync(".").map((name) => name + "=" + fs.readFileSync(name)).join()');
/** @type {(count: number) => number[]} */
const upTo = (count) => Array.from({ length: count }, (_, index) => index + 1);

/** @type {object[]} All tests share one process, whose launch takes longer than their steps. */
const requests = [];
/** @type {any[] | undefined} */
let answers;

/**
 * Declares a test of several executions, each of which begins on a new machine.
 * @param {string} name
 * @param {object[][]} executions
 * @param {(answers: any[][]) => void} check
 */
function testExecutions(name, executions, check) {
  /** @type {number[][]} */
  const ranges = [];
  for (const execution of executions) {
    requests.push(boot, ...execution);
    ranges.push([requests.length - execution.length, requests.length]);
  }
  test(name, async () => {
    // The later tests must have added their requests.
    await null;
    const all = (answers ??= converse("probe.js", requests));
    check(ranges.map((range) => all.slice(...range)));
  });
}

/** @type {(executions: any[][]) => unknown[]} Returns the distinct last replies. */
const outcomes = (executions) => [...new Set(executions.map((execution) => replyOf(execution.at(-1))))].sort();

const save = 'fs.writeFileSync("a", "new"); host.send(1, 0); fs.renameSync("a", "b"); fs.appendFileSync("b", "12"); sync(".");';
testExecutions(
  "a crash keeps exactly the effects before its point",
  upTo(8).map((crash) => [run('fs.writeFileSync("a", "old")'), run(save, { crash }), { ...start(), resume: true }, restart, list]),
  (executions) =>
    assert.deepEqual(
      executions.map(([, { crashed, sends, replies }, , , files]) => [crashed, sends.length, replies.length, replyOf(files)]),
      [
        ["after truncating a", 0, 0, "a="],
        ["after writing to a", 0, 0, "a=new"],
        ["after sending to b", 1, 0, "a=new"],
        ["after renaming a to b", 1, 0, "b=new"],
        ["after 1 of 2 bytes to b", 1, 0, "b=new1"],
        ["after writing to b", 1, 0, "b=new12"],
        ["after syncing .", 1, 0, "b=new12"],
        [undefined, 1, 1, "b=new12"],
      ],
    ),
);

testExecutions(
  "no handler, retry, failure or refusal has an effect after a crash point",
  [
    'try { fs.writeFileSync("a", "x") } finally { fs.rmSync("a"); host.send(1, 0) }',
    'for (;;) try { return fs.writeFileSync("a", "x") } catch {}',
    'fs.writeFileSync("a", "x"); require("assert").fail()',
    'fs.writeFileSync("a", "x"); process.chdir(".")',
  ].map((code) => [run(code, { crash: 1 }), restart, list]),
  (executions) => {
    const expected = { instance: 0, ordered: true, crashed: "after creating a", sends: [], replies: [], connections: [] };
    for (const [answer] of executions) assert.deepEqual(answer, expected);
    assert.deepEqual(outcomes(executions), ["a="]);
  },
);

const nested = 'fs.mkdirSync("a/b", { recursive: true }); fs.writeFileSync("a/b/c", "x".repeat(5000)); fs.copyFileSync("a/b/c", "d");';
testExecutions(
  "a crash can strike between the system calls of one function, and between the pages of a write",
  upTo(11).map((crash) => [run(`${nested} fs.rmSync("a", { recursive: true })`, { crash })]),
  (executions) =>
    assert.deepEqual(
      executions.map(([{ crashed }]) => crashed.replace("after ", "")),
      [
        ...["creating a", "creating a/b", "creating a/b/c", "4096 of 5000 bytes to a/b/c", "writing to a/b/c"],
        ...["creating d", "4096 of 5000 bytes to d", "writing to d", "removing a/b/c", "removing a/b", "removing a"],
      ],
    ),
);

testExecutions(
  "a crash leaves a prefix of a stream, and a whole datagram",
  upTo(5).map((crash) => [
    call(`
      require("net").createServer((socket) => (this.socket = socket)).listen(80);
      this.udp = require("dgram").createSocket("udp4");
      this.udp.connect(80, host.addresses[1]);`),
    step({ type: "accept", connection: 1, from: 1, port: 80 }),
    run('this.socket.write("ab"); this.socket.write("c"); this.udp.send("de"); this.socket.destroy()', { crash }),
  ]),
  (executions) =>
    assert.deepEqual(
      executions.map(([, , { crashed, connections, sends }]) => [crashed, connections[0].body, sends[0]?.[1].data, connections[1]?.type]),
      [
        ["after 1 of 2 bytes to b", "a", undefined, undefined],
        ["after writing to b", "ab", undefined, undefined],
        ["after writing to b", "abc", undefined, undefined],
        ["after sending to b", "abc", "de", undefined],
        ["after closing a connection to b", "abc", "de", "close"],
      ],
    ),
);

for (const code of ['fs.writeFile("a", "x", () => {})', 'fs.promises.appendFile("a", ["x"])', 'fs.promises.cp("b", "a")']) {
  testExecutions(
    `another task can see the empty file of \`${code}\``,
    [[run(`fs.writeFileSync("b", "x"); ${code}`), disk, list, disk, list]],
    ([[, , between, , after]]) => assert.deepEqual([between, after].map(replyOf), ["a=,b=x", "a=x,b=x"]),
  );
}

const old = run('fs.writeFileSync("a", "old", { flush: true })');
for (const [code, expected] of Object.entries({
  'fs.writeFileSync("b", "x"); fs.renameSync("b", "a"); sync(".")': ["a=", "a=\0", "a=x"],
  'fs.writeFileSync("b", "x"); sync("b"); fs.renameSync("b", "a")': ["a=old,b=x", "a=x"],
  'fs.appendFileSync("a", "12")': ["a=old", "a=old\0\0", "a=old1", "a=old12"],
  'fs.unlinkSync("a")': ["", "a=old"],
})) {
  testExecutions(
    `a power loss can undo or damage \`${code}\`, even after an ordinary crash`,
    upTo(20).map((seed) => [old, run(code), restart, powerLoss(seed), list]),
    (executions) => assert.deepEqual(outcomes(executions), expected),
  );
}

testExecutions(
  "a power loss keeps data that any kind of sync has covered",
  [
    'fs.writeFileSync("a", "x", { flag: "as" })',
    'fs.writeFileSync("a", "x", { flag: fs.constants.O_CREAT | fs.constants.O_WRONLY | fs.constants.O_DSYNC })',
    'fs.writeFile("a", "x", { flush: true }, () => {})',
    'const file = await fs.promises.open("a", "w"); await file.write("x"); await file.datasync()',
    'const stream = fs.createWriteStream("a"); stream.write("x", () => fs.fsync(stream.fd, () => {}))',
  ].flatMap((code) => upTo(4).map((seed) => [run(code), disk, disk, disk, powerLoss(seed), list])),
  (executions) => assert.deepEqual(outcomes(executions), ["a=x"]),
);

testExecutions(
  "a sync after the crash point protects nothing",
  upTo(20).map((seed) => [run('fs.writeFileSync("a", "x"); sync("a")', { crash: 2 }), powerLoss(seed), list]),
  (executions) => assert.ok(outcomes(executions).includes("")),
);

/** @type {(code: string) => object} */
const fileCalls = (code) => call(`return require("./file_calls.js").${code}`);
testExecutions(
  "calls of fs have their real results, which survive a crash and, once synced, a power loss",
  [
    [
      fileCalls("exercise(host.directory)"),
      run('host.send(1, 0); fs.rmSync("g", { recursive: true }); fs.chmodSync("data", 0o600)', { crash: 1 }),
      restart,
      fileCalls('contents(".", true)'),
      powerLoss(1),
      fileCalls('contents(".")'),
    ],
  ],
  ([[results, , , afterCrash, , afterPowerLoss]]) => {
    const folder = temporaryFolder();
    assert.deepEqual(replyOf(results), exercise(folder));
    assert.deepEqual(replyOf(afterCrash), contents(folder));
    assert.deepEqual(replyOf(afterPowerLoss), contents(folder));
  },
);
