// @ts-check
"use strict";

const assert = require("node:assert/strict");
const { spawnSync } = require("node:child_process");
const fs = require("node:fs");
const path = require("node:path");
const { test } = require("node:test");
const { call, converse, disk, start, step, temporaryFolder } = require("./drivers.js");

// If a refusal failed, each attempt would still reach only loopback or this folder.
const outside = temporaryFolder();
const file = JSON.stringify(path.join(outside, "file"));
const addon = path.join(temporaryFolder(), "addon.node");
fs.writeFileSync(addon, "");

/** Each subject, and an attempt that is refused with it. */
const ATTEMPTS = [
  ["child_process.spawn", 'require("child_process").spawn("true")'],
  ["child_process.execSync", 'require("node:child_process").execSync("true")'],
  ["a child process", 'new (require("child_process").ChildProcess)().spawn({ file: "true", stdio: "ignore" })'],
  ["cluster.fork", 'require("cluster").fork()'],
  ["worker_threads.Worker", 'new (require("worker_threads").Worker)("", { eval: true })'],
  ["MessageChannel", "new MessageChannel()"],
  ["Atomics.wait", "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1)"],
  ["tls.connect", 'await fetch("https://127.0.0.1:2")'],
  ["the host 127.1.0.3", 'await fetch("http://127.1.0.3:2")'],
  ["tls.connect", 'require("tls").connect(0, "127.0.0.1")'],
  ["https.get", 'require("https").get("https://127.0.0.1:0")'],
  ["TLS", 'new (require("tls").TLSSocket)(new (require("net").Socket)())'],
  ["http2.createServer", 'require("http2").createServer()'],
  ["a Unix socket", `require("net").connect(${file})`],
  ["the host 127.1.0.3", 'require("net").connect(80, "127.1.0.3")'],
  ["the host 127.0.0.2", 'require("dgram").createSocket("udp4").send("", 80, "127.0.0.2")'],
  ["the host c.localhost", 'await require("dns/promises").lookup("c.localhost")'],
  ["a query to a DNS server", 'const dns = new (require("dns").Resolver)(); dns.setServers(["127.0.0.1"]); dns.resolve4("a", () => {})'],
  ["multicast", 'require("dgram").createSocket("udp4").addMembership("127.0.0.1")'],
  ["process.kill", "process.kill(process.pid, 0)"],
  ["process.setUncaughtExceptionCaptureCallback", "process.setUncaughtExceptionCaptureCallback(() => {})"],
  ["process.chdir", 'process.chdir(".")'],
  ["reading standard input", 'process.stdin.on("data", () => {})'],
  ["reading standard input", 'require("fs").readFileSync(0)'],
  ["reading /dev/urandom", 'require("fs").openSync("/dev/urandom")'],
  ["writing to", `require("fs").writeFileSync(${file}, "")`],
  ["writing to", `await require("fs/promises").open(${file}, "w")`],
  ["writing to", `require("fs").createWriteStream(${file})`],
  ["writing to", `require("fs").writeFileSync("x", ""); require("fs").rename("x", ${file}, () => {})`],
  ["writing to", `require("fs").readFileSync(${file}, { flag: "w+" })`],
  ["fs.fchmod of a file outside", `const fs = require("fs"); fs.fchmodSync(fs.openSync(${JSON.stringify(addon)}), 0o600)`],
  ["fs.futimes of a file outside", `const fs = require("fs"); fs.futimes(fs.openSync(${JSON.stringify(addon)}), 0, 0, () => {})`],
  ["fs.symlink", `require("fs").symlinkSync(${file}, "link")`],
  ["sqlite.Database", `new (require("node:sqlite").Database)(${file})`],
  ["v8.writeHeapSnapshot", `require("v8").writeHeapSnapshot(${file})`],
  ["process.report.writeReport", `process.report.writeReport(${file})`],
  ["fs.watch", 'require("fs").watch(".").close()'],
  ["crypto.generateKeyPairSync", 'require("crypto").generateKeyPairSync("ed25519")'],
  ["ECDH.generateKeys", 'require("crypto").createECDH("prime256v1").generateKeys()'],
  ["crypto.subtle.generateKey", 'await require("crypto").subtle.generateKey({ name: "AES-GCM", length: 128 }, true, ["encrypt"])'],
  ["vm.runInNewContext", 'require("vm").runInNewContext("Date.now()")'],
  ["async_hooks.createHook", 'require("async_hooks").createHook({})'],
  ["the module domain", 'require("domain")'],
  ["Module._load", 'require("module")._load(require.resolve("./counted.js"))'],
  ["a hook in require.extensions", 'require.extensions[".txt"] = () => {}'],
  ["the native addon addon.node", `require(${JSON.stringify(addon)})`],
  ["a loop that waits for the clock", "for (const end = Date.now() + 1; Date.now() < end; );"],
  ["a step has run 100000 callbacks", "for (;;) await new Promise(setImmediate);"],
  // It comes last, because the property stays in the process.
  ["the permanent property shared", 'Reflect.defineProperty(globalThis, "shared", { value: 1 })'],
];

const answers = converse(
  "probe.js",
  ATTEMPTS.flatMap(([, code]) => [start(), call(`try { ${code} } catch {}`), disk]),
);

for (const [index, [subject, code]] of ATTEMPTS.entries()) {
  test(`the attempt \`${code}\` is refused by name, although it catches the exception`, () => {
    // An asynchronous write is refused in the step of the disk.
    const [called, written] = answers.slice(3 * index + 1);
    const answer = called.timers?.["disk:0"] !== undefined ? written : called;
    assert.ok(answer.unsupported?.startsWith(subject), JSON.stringify(answer));
  });
}

test("an input for a method that the class lacks is refused, and is no violation", () => {
  const remove = call("for (const name of ['call', 'receive']) delete require.main.exports.Probe.prototype[name]");
  const message = step({ type: "receive", from: 1, body: { json: 1 } });
  const results = converse("probe.js", [start(), remove, call(""), start(), remove, message]);
  assert.match(results[2].unsupported, /needs the method call/);
  assert.match(results[5].unsupported, /needs the method receive/);
});

test("a view that is undefined is refused", () => {
  assert.match(converse("probe.js", [start(), call("delete this.received")])[1].unsupported, /view has returned undefined/);
});

test("a refusal shows the program's frames", () => {
  assert.match(answers[1].unsupported, /\n {2}at Probe\.call \(probe\.js:\d+:\d+\)$/);
});

test("a real subprocess that is started before the runtime's import is refused", () => {
  const probe = JSON.stringify(require.resolve("./programs/probe.js"));
  const program = `require("child_process").spawn("true"); require(${probe})`;
  const { status, stderr } = spawnSync(process.execPath, ["--eval", program], { env: { CONCORD_NODE: "1" }, encoding: "utf8" });
  assert.equal(status, 1);
  assert.match(stderr, /^a real socket .* import it first/);
});

test("hooks for the exit and a compile cache leave the user's folder unchanged", () => {
  const cwd = temporaryFolder();
  const hooks = `
    const write = () => require("fs").writeFileSync("state", "");
    process.on("exit", write);
    process.reallyExit = write;
    require("module").enableCompileCache("cache");`;
  converse("probe.js", [start(), call(hooks)], { cwd });
  assert.deepEqual(fs.readdirSync(cwd), []);
});

test("a refused write creates no file", () => {
  assert.deepEqual(fs.readdirSync(outside), []);
});
