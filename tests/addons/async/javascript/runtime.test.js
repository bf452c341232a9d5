// @ts-check
// Tests through the node protocol, which can choose each input.
"use strict";

const assert = require("node:assert/strict");
const { spawnSync } = require("node:child_process");
const fs = require("node:fs");
const path = require("node:path");
const { test } = require("node:test");
const { call, converse, disk, replyOf, start, step, temporaryFolder } = require("./drivers.js");

const restart = step({ type: "restart" });

test("files survive a crash, are private to a node, and vanish with a data loss", () => {
  const write = call(`
    const fs = require("fs");
    fs.writeFileSync("saved", "data");
    fs.createWriteStream("", { fd: fs.openSync(host.directory + "/buffered", "w") }).cork();
    process.on("exit", () => fs.writeFileSync("exit", ""));
    new Promise((resolve) => setTimeout(resolve, 5)).finally(() => fs.writeFileSync("finally", ""));`);
  const list = 'return [host.incarnation, ...require("fs").readdirSync(process.cwd())]';
  const timer = step({ type: "timer", name: "call:0", time: 5 });
  const answers = converse("probe.js", [start(), start(1), write, restart, timer, call(list), call(list, 1), start(), call(list)]);
  assert.deepEqual(Object.keys(answers[2].timers), ["call:0"]);
  assert.deepEqual(answers[3].timers, {});
  assert.deepEqual(
    [5, 6, 8].map((index) => replyOf(answers[index])),
    [[1, "buffered", "saved"], [0], [0]],
  );
});

test("the directories of this process and of a killed one are removed", () => {
  const folder = temporaryFolder();
  const { pid } = spawnSync("true");
  fs.mkdirSync(path.join(folder, `concord-async-${pid}-abcdef`));
  const living = `concord-async-${process.pid}-abcdef`;
  fs.mkdirSync(path.join(folder, living));
  converse("probe.js", [start(), call('require("fs").writeFileSync("file", "")')], { env: { TMPDIR: folder } });
  assert.deepEqual(fs.readdirSync(folder), [living]);
});

for (const [kind, program, body] of [
  ["CommonJS", "probe.js", 'return require("./counted.js").increment()'],
  ["an ES module", "module.mjs", null],
]) {
  test(`the globals of ${kind} are private to each start of each node`, () => {
    const requests = [start(), start(1), call(body), call(body), call(body, 1), call(body), restart, call(body), start(1), call(body, 1)];
    const answers = converse(String(program), requests).filter((answer) => answer.replies?.length !== 0);
    assert.deepEqual(
      answers.map((answer) => [...new Set(replyOf(answer))]),
      [[1], [2], [1], [3], [1], [1]],
    );
  });
}

test("a change to globalThis in a later step is private to its node", () => {
  const changes = [
    "added = 1",
    'globalThis[Symbol.for("added")] = 1',
    "Object.defineProperties(globalThis, { added: { value: 1, configurable: true } })",
    "globalThis.WeakSet = 1",
    "globalThis.TextEncoder = 1",
    "delete globalThis.escape",
  ];
  const read = call("return [Reflect.ownKeys(globalThis).length, typeof WeakSet, typeof TextEncoder].join()", 1);
  const requests = changes.flatMap((code) => [start(), call(code), read]);
  const [, before, ...answers] = converse("probe.js", [start(1), read, ...requests]);
  for (const [index, code] of changes.entries()) assert.equal(replyOf(answers[3 * index + 2]), replyOf(before), code);
});

test("a store that a call enters does not reach later calls", () => {
  const enter = call('(globalThis.storage = new (require("async_hooks").AsyncLocalStorage)()).enterWith(1)');
  assert.equal(replyOf(converse("probe.js", [start(), enter, call("return storage.getStore()")])[2]), null);
});

test("an ES module gets virtual timers and randomness, and its copies are collected", () => {
  const starts = Array.from({ length: 1000 }, (_, index) => start(0, index % 2));
  const answers = converse("module.mjs", starts, { flags: ["--max-old-space-size=24"] });
  assert.deepEqual(answers[0].timers, { "start:0": 50 });
  assert.equal(new Set(answers.map(({ view }) => view)).size, 2);
});

test("requiring an ES module gives a private copy, or is refused in releases that cannot link it", () => {
  const increment = call('return require("./counted.mjs").increment()[0]');
  const answers = converse("probe.js", [start(), increment, start(), increment]);
  assert.deepEqual([answers[1], answers[3]].map(replyOf), [1, 1]);
});

test("equal requests get equal answers in two processes, whatever ran before", () => {
  const read = `
    const [crypto, fs, os] = ["crypto", "fs", "os"].map(require);
    const folder = fs.mkdtempSync(host.directory + "/");
    return {
      random: [Math.random(), crypto.randomUUID(), crypto.randomInt(1e9), crypto.randomBytes(8).toString("hex"), folder,
        ...crypto.getRandomValues(new Uint32Array(1)), crypto.webcrypto.randomUUID()],
      clocks: [Date.now(), new Date().toISOString(), Date(), new Intl.DateTimeFormat("en", { timeStyle: "long" }).format(),
        performance.now(), process.uptime(), process.hrtime(), String(process.hrtime.bigint()), os.uptime()],
      others: [process.pid, os.hostname(), fs.realpathSync("."), fs.opendirSync(".").path,
        JSON.stringify([fs.readdirSync(".", { withFileTypes: true }), fs.opendirSync(".").readSync()]), fs.openSync(folder), JSON.stringify(fs.statSync(folder)),
        await (async () => fs.readFileSync(host.directory + "/missing"))().catch(String)],
    }`;
  const requests = [start(), step({ type: "call", id: 0, body: read, time: 1500.5, seed: 7 })];
  const alone = converse("probe.js", requests);
  const later = converse("probe.js", [start(1), call(read, 1), start(), call(read), ...requests]);
  assert.equal(JSON.stringify(later.slice(-2)), JSON.stringify(alone));
  const [first, other] = [replyOf(alone[1]), replyOf(later[3])];
  assert.equal(first.clocks[1], "2025-01-01T00:00:01.500Z");
  for (const kind of ["random", "clocks"]) {
    for (const [index, value] of first[kind].entries()) assert.notDeepEqual(value, other[kind][index]);
  }
});

test("an unhandled error fails its step, unless it is tolerated or has a listener", () => {
  const attempts = [
    '(async function commit() { await require("./tasks.js").replicate(); })()',
    'process.nextTick(() => require("assert").equal(1, 2))',
    'setImmediate(() => queueMicrotask(() => { throw new Error("late"); }))',
    'process.on("uncaughtException", () => {}); throw new Error("in the call")',
    "return new Set()",
    'process.on("unhandledRejection", () => {}); require("./tasks.js").replicate()',
    'process.nextTick(decodeURI, "%"); Promise.reject({ code: "EXPECTED" }); await new Promise(process.nextTick); return "done"',
    'decodeURI("%")',
    'throw new TypeError("wrapped", { cause: { code: "EXPECTED" } })',
  ];
  const all = converse(
    "probe.js",
    attempts.flatMap((code) => [start(), call(code)]),
  );
  const answers = all.filter((_, index) => index % 2 === 1);
  assert.match(answers[0].error, /^RangeError: no quorum\n {2}at (Object\.)?replicate \(tasks\.js:\d+:\d+\)\n {2}at async commit .*$/);
  assert.match(answers[1].assertion, /^AssertionError: 1 == 2/);
  assert.match(answers[2].error, /^Error: late/);
  assert.match(answers[3].error, /^Error: in the call/);
  assert.match(answers[4].error, /not JSON data: reply is a value of type Set/);
  const unknownOutcomes = ["URIError: URI malformed", "TypeError: wrapped"].map((text) => ({ type: "error", code: 13, text }));
  assert.deepEqual(answers.slice(5).map(replyOf), [null, "done", ...unknownOutcomes]);
  assert.ok(all[0].restrictions.includes("unhandled URIError, EXPECTED tolerated"));
});

test("an assertion that a combinator of promises drops fails its step", () => {
  const tasks = `
    const soon = (result) => new Promise((resolve) => setImmediate(resolve)).then(result);
    const failing = () => soon(() => require("assert").ok(false));
    const rejected = () => Promise.reject(new Error("no assertion"));
    const shared = failing();`;
  const dropped = [
    "Promise.allSettled([shared])",
    "Promise.all(new Set([rejected(), shared]))",
    "Promise.race([Promise.resolve(), shared])",
    "Promise.any([shared, soon()])",
    "Promise.allSettled([Promise.all([shared])])",
  ];
  const caught = [
    "Promise.all([Promise.resolve(), shared, shared.then()])",
    "Promise.race([Promise.resolve(), shared]).then(() => Promise.race([shared]))",
    "Promise.any([shared, failing()])",
    "Promise.allSettled([rejected(), shared.catch(() => {})])",
  ];
  const attempts = [...dropped, ...caught].map((code) => `${tasks} await ${code}.catch(() => {}); return "done"`);
  const all = converse(
    "probe.js",
    attempts.flatMap((code) => [start(), call(code)]),
  );
  const outcomes = all.filter((_, index) => index % 2 === 1).map((answer) => (answer.assertion ? "failed" : replyOf(answer)));
  assert.deepEqual(outcomes, [...dropped.map(() => "failed"), ...caught.map(() => "done")]);
});

test("a timer is named after its callback or task, and firing one runs all that are due", () => {
  const fire = step({ type: "timer", name: "heartbeat:0", time: 99 });
  const [, set, fired, read] = converse("probe.js", [
    start(),
    call('require("./tasks.js").startTimers()'),
    fire,
    call("return performance.now()"),
  ]);
  assert.deepEqual(set.timers, { "heartbeat:0": 100, "campaign:0": 300, "retry:0": 20, "retry:1": 1 });
  assert.deepEqual(fired.timers, { "heartbeat:0": 100, "campaign:0": 300, "retry:1": 1 });
  assert.deepEqual(fired.reset, ["retry:1", "heartbeat:0"]);
  assert.equal(replyOf(read), 100);
});

test("describe uses the program's function, and else shows text and escaped bytes", () => {
  const bodies = ['{"command":"set"}', "caf\u00c3\u00a9\r\n", "\u0000a\u00ff", { source: 1, port: 2, data: "ping" }, { json: { id: 1 } }];
  const answers = converse(
    "probe.js",
    bodies.map((describe) => ({ describe })),
  );
  assert.deepEqual(
    answers.map(({ text }) => text),
    ["command set", "café\\r\\n", "\\x00a\\xff", "udp 1 -> 2 ping", '{"id":1}'],
  );
});

test("a message of host.send reaches receive, and invariants see views and calls", () => {
  const [started, sent, received, ...verdicts] = converse("probe.js", [
    start(),
    call("host.send(host.peers[0], { id: 1 })"),
    step({ type: "receive", from: 1, body: { json: { id: 1 } } }),
    { nodes: 2, invariant: "silent", views: [[], [1]] },
    { nodes: 2, invariant: "uncalled", views: [[], []], calls: [] },
  ]);
  assert.deepEqual([started.invariants, started.history_invariants], [["silent"], ["uncalled"]]);
  assert.deepEqual(sent.sends, [[1, { json: { id: 1 } }]]);
  assert.deepEqual(received.view, [[1, { id: 1 }]]);
  assert.deepEqual(verdicts, [{ holds: false, why: "a message has arrived" }, { holds: true }]);
});

test("a step's writes form one segment, a close with unread data resets, and a released end gets no command", () => {
  const answers = converse("probe.js", [
    start(),
    call(
      'require("net").createServer({ pauseOnConnect: true }, (socket) => (globalThis.socket = socket.on("error", () => {}))).listen(80)',
    ),
    step({ type: "accept", connection: 1, from: 1, port: 81 }),
    step({ type: "accept", connection: 1, from: 1, port: 80 }),
    call('socket.write("a"); socket.setKeepAlive(true); await new Promise(setImmediate); socket.write("ff", "hex")'),
    step({ type: "data", connection: 1, body: "unread" }),
    call("socket.destroy()"),
    step({ type: "accept", connection: 1, from: 1, port: 80 }),
    step({ type: "reset", connection: 1 }),
    call('return new Promise((resolve) => socket.end("late").on("error", (error) => resolve(error.code)))'),
  ]);
  const commands = answers.flatMap(({ connections }) => connections.map((/** @type {any} */ { type, body }) => body ?? type));
  assert.deepEqual(commands, ["reset", "a\u00ff", "keepalive", "reset"]);
  assert.equal(replyOf(answers[9]), "ECONNRESET");
});

test("a socket that is bound to loopback exchanges packets only with its own node", () => {
  for (const [address, peer] of Object.entries({ "127.0.0.1": "127.1.0.2", "::1": "::ffff:127.1.0.2" })) {
    const answers = converse("probe.js", [
      start(),
      call(`
        globalThis.heard = [];
        require("net").createServer((socket) => heard.push(socket.remoteAddress)).listen(80, "${address}");
        globalThis.udp = require("dgram").createSocket("${address === "::1" ? "udp6" : "udp4"}").bind(80, "${address}");
        udp.on("message", (data) => heard.push(String(data)));
        require("net").connect(80, "${address}");`),
      ...[1, 0].map((from) => step({ type: "accept", connection: 1, from, port: 80 })),
      step({ type: "receive", from: 1, body: { source: 1, port: 80, data: "from 1" } }),
      step({ type: "receive", from: 0, body: { source: 1, port: 80, data: "from 0", route: { from: address, to: address } } }),
      call(`return [...heard, await new Promise((resolve) => udp.send("x", 80, "${peer}", (error) => resolve(error?.code)))]`),
    ]);
    assert.deepEqual(answers[2].connections, [{ type: "reset", connection: 1 }]);
    assert.deepEqual(replyOf(answers[6]), [address, "from 0", "EINVAL"]);
  }
});

test("an asynchronous change to a file takes a later step, and is lost in a crash", () => {
  const append = call('require("fs").promises.appendFile("log", "a")');
  const read = call('return [require("fs").existsSync("log"), process.pid]');
  const answers = converse("probe.js", [start(), append, read, restart, read, append, disk, restart, read]);
  assert.deepEqual(Object.keys(answers[1].timers), ["disk:0"]);
  const [exists, pids] = [0, 1].map((field) => [2, 4, 8].map((index) => replyOf(answers[index])[field]));
  assert.deepEqual(exists, [false, false, true]);
  assert.equal(new Set(pids).size, 3);
});

test("operations of the thread pool have various latencies, which use none of the program's random numbers", () => {
  const operations = [
    ["disk", 'require("fs").promises.writeFile("file", "")'],
    ["disk", 'require("fs").promises.stat(".")'],
    ["zlib", 'require("zlib").gzip("", () => {})'],
    ["crypto", 'require("crypto").pbkdf2("", "", 1, 1, "sha1", () => {})'],
    ["crypto", 'require("crypto").webcrypto.subtle.digest("SHA-1", Buffer.alloc(1))'],
    ["lookup", 'require("dns").lookup("localhost", () => {})'],
  ];
  const requests = operations.flatMap(([, code]) => [start(), call(`for (let i = 0; i < 64; i++) ${code}; return Math.random()`)]);
  const [, plain, ...answers] = converse("probe.js", [start(), call("return Math.random()"), ...requests]);
  for (const [index, [word, code]] of operations.entries()) {
    const answer = answers[2 * index + 1];
    const latencies = Object.values(answer.timers);
    assert.ok(`${word}:0` in answer.timers && latencies.includes(0) && Math.max(...latencies) > 2, code);
    assert.equal(latencies.length === 64, code.includes("writeFile"), code);
    assert.equal(replyOf(answer), replyOf(plain), code);
  }
});

test("a view that reads the clock says so, and follows the time of a request without inputs", () => {
  /** @type {(time: number) => object} */
  const idle = (time) => ({ ...start(), resume: true, time });
  const lease = call("setTimeout(function expire() {}, 100); this.view = () => performance.now()");
  const [, plain, ...answers] = converse("probe.js", [start(), call("Date.now()"), lease, idle(100), idle(50)]);
  assert.ok(!("view_reads_clock" in plain));
  assert.deepEqual(
    answers.map(({ view, view_reads_clock, timers, reset = [] }) => [view, view_reads_clock, timers, reset]),
    [
      [0, true, { "expire:0": 100 }, ["expire:0"]],
      [100, true, { "expire:0": 100 }, []],
      [100, true, { "expire:0": 100 }, []],
    ],
  );
});

test("a file's time of modification follows the node's clock and utimes, and survives a crash", () => {
  /** @type {(time: number, code: string) => object} */
  const at = (time, code) => step({ type: "call", id: 0, time, body: `const fs = require("fs"); ${code}` });
  const answers = converse("probe.js", [
    start(),
    at(1001, 'for (const name of ["old", "appended", "touched"]) fs.writeFileSync(name, ""); globalThis.fd = fs.openSync("appended", "a")'),
    at(2002, 'fs.renameSync("old", "renamed"); fs.utimesSync("touched", new Date(), new Date(Date.now() - 2000))'),
    at(3003, 'fs.writeSync(fd, "x")'),
    step({ type: "restart", time: 4004 }),
    at(5005, 'return ["renamed", ".", "appended", "touched", require.resolve("./tasks.js")].map((name) => fs.statSync(name).mtimeMs)'),
  ]);
  assert.deepEqual(
    replyOf(answers[5]),
    [1001, 2002, 3003, 2, 0].map((time) => Date.UTC(2025, 0, 1) + time),
  );
});

test("a file's times of birth, access and change are distinct on a machine, and survive a power loss inside a step", () => {
  /** @type {(time: number, code: string, crash?: number) => object} */
  const at = (time, code, crash) => step({ type: "call", id: 0, time, crash, body: `const fs = require("fs"); ${code}` });
  const changes = [
    at(1, 'for (const name of "abcdex") fs.writeFileSync(name, "")'),
    at(2, 'fs.utimesSync("a", new Date(), new Date(0))'),
    at(3, 'fs.appendFileSync("a", "x"); fs.readFileSync("a"); fs.unlinkSync("b"); fs.writeFileSync("b", ""); fs.chmodSync("c", 0o600)'),
    at(4, 'fs.linkSync("d", "y"); fs.renameSync("x", "f"); fs.fsyncSync(fs.openSync("."))'),
  ];
  const crash = [
    at(5, 'fs.mkdirSync("p"); fs.mkdirSync("q"); fs.chmodSync("e", 0o600)', 1),
    step({ type: "restart", time: 6, power_loss: true }),
  ];
  const times = '["birth", "a", "m", "c"].map((kind) => fs.statSync(name)[kind + "timeMs"] - Date.UTC(2025, 0, 1))';
  const read = at(7, `return [..."abcdef"].map((name) => ${times}.join(""))`);
  const onMachine = [{ ...start(), machine: { power_loss: true } }, ...changes, ...crash, read];
  const answers = converse("probe.js", [...onMachine, start(), ...changes, read]);
  assert.deepEqual(replyOf(answers[onMachine.length - 1]), ["1233", "3333", "1113", "1114", "1111", "1114"]);
  assert.deepEqual(replyOf(answers.at(-1)), ["3333", "3333", "1111", "1111", "1111", "1111"]);
});

test("the timeouts of an HTTP server for headers and requests follow the node's clock", () => {
  const options = { headersTimeout: 60_000, requestTimeout: 120_000, connectionsCheckingInterval: 50_000 };
  const [, listening, ...answers] = converse("probe.js", [
    start(),
    call(`require("http").createServer(${JSON.stringify(options)}, () => {}).listen(80)`),
    ...[1, 3].map((connection) => step({ type: "accept", connection, from: 1, port: 80 })),
    step({ type: "data", connection: 1, body: "PUT / HTTP/1.1\r\n" }),
    step({ type: "data", connection: 3, body: "PUT / HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\n\r\n" }),
    ...[1, 2, 3].map(() => step({ type: "timer", name: "checkConnections:0" })),
  ]);
  assert.deepEqual(listening.timers, { "checkConnections:0": 50_000 });
  /** @type {(command: any) => number[]} */
  const timedOut = ({ body, connection }) => (body?.includes(" 408 ") ? [connection] : []);
  assert.deepEqual(
    answers.slice(-3).map(({ connections }) => connections.flatMap(timedOut)),
    [[], [1], [3]],
  );
});

test("a failed connect is ECONNREFUSED only if the other node has refused it", () => {
  const connect = call('return new Promise((resolve) => require("net").connect(80, "127.1.0.2").on("error", ({ code }) => resolve(code)))');
  const reset = { type: "reset", connection: 0 };
  const answers = converse("probe.js", [start(), connect, step({ ...reset, refused: true }), connect, step(reset)]);
  assert.deepEqual([answers[2], answers[4]].map(replyOf), ["ECONNREFUSED", "ETIMEDOUT"]);
});

test("arguments and the subscribers of diagnostic channels are private to each start of each node", () => {
  const code = `
    const channels = require("diagnostics_channel");
    const seen = [process.argv.push("added"), channels.hasSubscribers("event")];
    channels.subscribe("event", (list) => list.push("heard"));
    channels.channel("event").publish(seen);
    return seen;`;
  const answers = converse("probe.js", [start(), start(1), call(code), call(code, 1), call(code), restart, call(code)]);
  const fresh = [3, false, "heard"];
  assert.deepEqual([answers[2], answers[3], answers[4], answers[6]].map(replyOf), [fresh, fresh, [4, true, "heard", "heard"], fresh]);
});

test("process.exit fails its step, although the program catches the exception", () => {
  const [, { error }] = converse("probe.js", [start(), call("try { process.exit(1) } catch {}")]);
  assert.match(error, /^Error: the program has called process\.exit\(1\)\n.*probe\.js/s);
});

test("temporary files lie in the node's directory, and performance marks are not recorded", () => {
  const code = `
    performance.measure("work", performance.mark("begin").name);
    return [require("os").tmpdir() === host.directory, performance.getEntries()];`;
  assert.deepEqual(replyOf(converse("probe.js", [start(), call(code)])[1]), [true, []]);
});

test("importing the module outside concord changes nothing", () => {
  const program = `
    const snapshot = () => [setTimeout, Date, Math.random, process.stdout.write, process.emit, require("fs").readFileSync];
    const before = snapshot();
    require(${JSON.stringify(require.resolve("../../../../packages/javascript/concord_async.js"))});
    console.log(snapshot().every((value, index) => value === before[index]));`;
  assert.equal(spawnSync(process.execPath, ["--eval", program], { encoding: "utf8" }).stdout, "true\n");
});
