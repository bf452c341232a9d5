// @ts-check
// Sockets and `fetch`, where the differential test cannot compare them with the real ones.
"use strict";

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { call, replyOf, start, step } = require("./drivers.js");
const { ask } = require("./shared_probe.js");

const connected = step({ type: "connected", connection: 0 });

test("an open connection times out only by silence, after a write or with keepalive", async () => {
  const cases = [
    { use: 'write("a")', timed_out: true, code: "ETIMEDOUT" },
    { use: "setKeepAlive(true)", timed_out: true, code: "ETIMEDOUT" },
    { use: "resume()", timed_out: true, code: "ECONNRESET" },
    { use: 'write("a")', code: "ECONNRESET" },
    { use: 'write("a")', address: "127.0.0.1", timed_out: true, code: "ECONNRESET" },
  ];
  const requests = cases.flatMap(({ use, address = "127.1.0.2", timed_out }) => [
    start(),
    call(`return new Promise((resolve) => require("net").connect(80, "${address}").on("error", ({ code }) => resolve(code)).${use})`),
    connected,
    step({ type: "reset", connection: 0, timed_out }),
  ]);
  const answers = await ask(requests);
  for (const [index, { code }] of cases.entries()) assert.equal(replyOf(answers[4 * index + 3]), code);
});

test("an unhandled error is reported with its cause", async () => {
  const answers = await ask([start(), call('throw new TypeError("fetch failed", { cause: new Error("timed out") })')]);
  assert.match(answers[1].error, /^TypeError: fetch failed\n[^]*caused by Error: timed out/);
});

test("the wildcard :: takes IPv4 unless it is ipv6Only, and localhost reaches ::1", async () => {
  const answers = await ask([
    start(),
    call(`
      const net = require("net");
      for (const options of [{ port: 1 }, { port: 2, host: "::", ipv6Only: true }, { port: 3, host: "::1" }]) {
        net.createServer((socket) => this.received.push(socket.remoteAddress)).listen(options);
      }
      await new Promise(setImmediate);
      net.connect(1, "127.0.0.1"); net.connect(2, "127.0.0.1"); net.connect(3, "localhost");`),
    step({ type: "timer", name: "lookup:0" }),
    ...[1, 2, 3].map((port) => step({ type: "accept", connection: 2 * port - 1, from: 0, port })),
  ]);
  assert.deepEqual(answers.at(-1).view, ["::ffff:127.0.0.1", "::1"]);
});

test("an HTTP server closes its connections in the order of their age", async () => {
  const ends = Array.from({ length: 16 }, (_, index) => 2 * index + 1);
  const answers = await ask([
    start(),
    call('this.server = require("http").createServer((_, response) => response.end()).listen(80)'),
    ...ends.map((connection) => step({ type: "accept", connection, from: 1, port: 80 })),
    ...ends.slice(1).map((connection) => step({ type: "data", connection, body: "GET / HTTP/1.1\r\nHost: a\r\n\r\n" })),
    call("this.server.closeAllConnections()"),
  ]);
  const closed = answers.at(-1).connections.map((/** @type {any} */ { connection }) => connection);
  assert.deepEqual(closed, ends);
});

test("fetch is loaded at its first use, and no start sees the connections or classes of another", async () => {
  const isLoaded = call('require("http"); typeof WebSocket; typeof Headers; return Symbol.for("undici.globalDispatcher.1") in globalThis');
  const request = call(`
    Response.uses = (Response.uses ?? 0) + 1;
    return [(await fetch("http://127.1.0.2")).status, Response.uses, performance.getEntries().length];`);
  const response = step({ type: "data", connection: 0, body: "HTTP/1.1 204 No Content\r\n\r\n" });
  const walk = [start(), isLoaded, request, connected, response, request, response, isLoaded];
  const answers = await ask([...walk, ...walk]);
  const first = answers.slice(0, walk.length);
  assert.deepEqual(answers.slice(walk.length), first);
  assert.deepEqual(first.filter(({ replies }) => replies?.length !== 0).map(replyOf), [false, [204, 1, 0], [204, 2, 0], true]);
  assert.equal(first.flatMap(({ connections }) => connections).filter(({ type }) => type === "connect").length, 1);
});
