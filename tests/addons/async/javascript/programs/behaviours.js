// @ts-check
// Small programs whose results do not depend on the schedule. They run on the real Node.js and on the runtime.
"use strict";

const { AsyncLocalStorage } = require("node:async_hooks");
const crypto = require("node:crypto");
const dgram = require("node:dgram");
const dns = require("node:dns");
const { once } = require("node:events");
const fs = require("node:fs");
const http = require("node:http");
const net = require("node:net");
const path = require("node:path");
const { text } = require("node:stream/consumers");
const { pipeline } = require("node:stream/promises");
const timers = require("node:timers/promises");
const { promisify } = require("node:util");
const zlib = require("node:zlib");

const LOOPBACK = "127.0.0.1";

/** @param {net.Server} server */
async function listen(server) {
  await once(server.listen(0, LOOPBACK), "listening");
  return /** @type {net.AddressInfo} */ (server.address()).port;
}

/** Returns both ends of a new connection. */
async function connectedPair(allowHalfOpen = false) {
  const server = net.createServer({ allowHalfOpen });
  const client = net.connect({ port: await listen(server), host: LOOPBACK, allowHalfOpen });
  const [[accepted]] = await Promise.all([once(server, "connection"), once(client, "connect")]);
  server.close();
  return [client, /** @type {net.Socket} */ (accepted)];
}

/**
 * Returns the events of a socket up to its `close`. Consecutive chunks count as one.
 * @param {net.Socket} socket
 * @returns {Promise<string[]>}
 */
function eventsOf(socket) {
  /** @type {string[]} */
  const events = [];
  socket.on("data", (chunk) => events.push(`${events.at(-1)?.startsWith("data ") ? events.pop() : "data "}${chunk}`));
  socket.on("end", () => events.push("end"));
  socket.on("error", (/** @type {NodeJS.ErrnoException} */ error) => events.push(`${error.syscall} ${error.code}`));
  return new Promise((resolve) => socket.on("close", (hadError) => resolve([...events, `close ${hadError}`])));
}

/** @type {(promise: Promise<unknown>) => Promise<unknown>} */
const outcome = (promise) => promise.catch((error) => `${error.name} ${error.code}`);

/** @type {Record<string, (folder: string) => Promise<unknown>>} */
module.exports = {
  async orderOfCallbacks() {
    /** @type {string[]} */
    const order = [];
    /** @type {(name: string) => void} */
    const fanOut = (name) => {
      order.push(name);
      Promise.resolve().then(() => order.push(`${name} promise`));
      queueMicrotask(() => order.push(`${name} microtask`));
      process.nextTick(() => order.push(`${name} tick`));
    };
    await new Promise((resolve) => {
      setTimeout(() => {
        setTimeout(fanOut, 0, "first timeout");
        setTimeout(fanOut, 0, "second timeout");
        setTimeout(resolve, 30);
        setImmediate(fanOut, "first immediate");
        clearImmediate(setImmediate(fanOut, "cleared immediate"));
        setImmediate(fanOut, "second immediate");
        fanOut("outer");
      });
    });
    return order;
  },

  async timeouts() {
    /** @type {unknown[]} */
    const log = [];
    const cleared = setTimeout(() => log.push("cleared"), 5);
    clearTimeout(Number(cleared));
    await new Promise((resolve) => {
      const timeout = setTimeout(() => (log.push("refreshed") < 2 ? timeout.refresh() : resolve(null)), 2);
    });
    await new Promise((resolve) => {
      const interval = setInterval(() => log.push("interval") === 5 && resolve(clearInterval(interval)), 2);
    });
    for (const delay of [0, undefined, 0.5]) log.push(await new Promise((resolve) => setTimeout(resolve, delay, String(delay))));
    log.push(await promisify(setTimeout)(2, "promisified"), cleared.unref().hasRef());
    // A busy machine may pause between the starts of the two timers.
    const loser = new AbortController();
    log.push(await Promise.race([timers.setTimeout(60_000, "slow", { signal: loser.signal }), timers.setTimeout(5, "fast")]));
    loser.abort();
    return log;
  },

  async cancellation() {
    const controller = new AbortController();
    const { signal } = controller;
    const sleeping = outcome(timers.setTimeout(60_000, null, { signal }));
    let ticks = 0;
    const ticking = async () => {
      for await (const step of timers.setInterval(20, 1, { signal })) {
        ticks += step;
        controller.abort();
      }
    };
    const deadline = AbortSignal.timeout(5);
    const limited = await outcome(timers.setTimeout(60_000, null, { signal: deadline }));
    const connecting = net.connect(9, LOOPBACK);
    const destroyed = eventsOf(connecting.destroy());
    return [limited, deadline.reason.name, await outcome(ticking()), ticks > 0, await sleeping, await destroyed];
  },

  async halfClose() {
    const [client, server] = await connectedPair(true);
    server.on("end", () => server.end("reply after the end"));
    client.write("one ");
    client.end("two");
    return Promise.all([eventsOf(client), eventsOf(server)]);
  },

  async reset() {
    const [client, server] = await connectedPair();
    const events = Promise.all([eventsOf(client), eventsOf(server)]);
    server.resetAndDestroy();
    return events;
  },

  async refusedAndTakenPorts() {
    const server = net.createServer();
    const port = await listen(server);
    const taken = await outcome(once(net.createServer().listen(port, LOOPBACK), "listening"));
    await once(server.close(), "close");
    return [taken, await eventsOf(net.connect(port, LOOPBACK))];
  },

  async idleSocket() {
    const [client, server] = await connectedPair();
    client.setTimeout(10, () => client.end("idle"));
    return Promise.all([eventsOf(client), eventsOf(server)]);
  },

  async datagrams() {
    const [server, client] = [dgram.createSocket("udp4"), dgram.createSocket("udp4")];
    server.on("message", (data, sender) => server.send([data, Buffer.from([0, 255])], sender.port, sender.address));
    await once(server.bind(0, LOOPBACK), "listening");
    const { port } = server.address();
    const sent = new Promise((resolve) => client.send("é", port, "localhost", (_, length) => resolve(length)));
    const [data, sender] = await once(client, "message");
    const oversized = await new Promise((resolve) => client.send(Buffer.alloc(70_000), port, LOOPBACK, resolve));
    await Promise.all([once(client.close(), "close"), once(server.close(), "close")]);
    return [await sent, data.toString("hex"), sender.size, sender.port === port, oversized.code, await dns.promises.lookup("localhost", 4)];
  },

  async unreachableUdpPort() {
    const [closed, client] = [dgram.createSocket("udp4"), dgram.createSocket("udp4")];
    await once(closed.bind(0, LOOPBACK), "listening");
    const { port } = closed.address();
    // The client binds first, so that it cannot get the closed port.
    await once(client.bind(0, LOOPBACK), "listening");
    await once(closed.close(), "close");
    client.connect(port, LOOPBACK, () => client.send("ping"));
    const [error] = await once(client, "error");
    client.close();
    return [error.syscall, error.code];
  },

  async httpExchange() {
    const server = http.createServer(async (request, response) => {
      response.writeHead(201, { connection: "close" }).end(`${request.method} ${request.url} ${await text(request)}`);
    });
    const request = http.request({ host: LOOPBACK, port: await listen(server), method: "PUT", path: "/key" });
    const [response] = await once(request.end("value"), "response");
    const result = [response.statusCode, Object.keys(response.headers).sort(), await text(response)];
    server.close();
    return result;
  },

  async files(folder) {
    const file = path.join(folder, "log");
    await pipeline(["first ", "second"], fs.createWriteStream(file));
    const handle = await fs.promises.open(file, "r+");
    const { bytesWritten } = await handle.write("FIRST", 0);
    const { bytesRead, buffer } = await handle.read(Buffer.alloc(3), 0, 3, 6);
    await handle.sync();
    const { size } = await handle.stat();
    await handle.close();
    await promisify(fs.rename)(file, `${file}.old`);
    const names = [];
    for await (const entry of await fs.promises.opendir(folder)) names.push(entry.name);
    const content = await text(fs.createReadStream(`${file}.old`));
    await fs.promises.rm(`${file}.old`);
    return [bytesWritten, bytesRead, String(buffer), size, names, content, await outcome(fs.promises.readFile(file))];
  },

  async orderedFileOperations(folder) {
    const file = path.join(folder, "ordered");
    const handle = await fs.promises.open(file, "w");
    const [{ bytesWritten }] = await Promise.all([handle.write("data"), handle.chmod(0o600), handle.close()]);
    const entries = await fs.promises.opendir(folder);
    const [first, second] = await Promise.all([entries.read(), entries.read(), entries.close()]);
    await fs.promises.rm(file);
    return [bytesWritten, first?.name, second];
  },

  async threadPool() {
    const restored = await promisify(zlib.gunzip)(await promisify(zlib.gzip)("abc".repeat(20_000)));
    const password = Buffer.from("password");
    const key = promisify(crypto.pbkdf2)(password, "salt", 2, 8, "sha256");
    password.fill(0);
    const digest = await crypto.webcrypto.subtle.digest("SHA-1", await key);
    return [restored.length, await outcome(promisify(zlib.gunzip)("no gzip")), Buffer.from(digest).toString("hex")];
  },

  async asyncContext() {
    const storage = new AsyncLocalStorage();
    /** @type {(name: string) => Promise<unknown>} */
    const readLater = (name) => storage.run(name, () => new Promise((resolve) => setTimeout(() => resolve(storage.getStore()), 1)));
    return Promise.all([readLater("first"), readLater("second")]);
  },
};
