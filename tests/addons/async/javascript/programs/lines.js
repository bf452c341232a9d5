// @ts-check
// A counter whose client, node b, sends each increment as a line of JSON to node a. The argument selects a seeded bug.
"use strict";

const { run } = require("../../../../../packages/javascript/concord_async.js");
const net = require("node:net");

const bug = process.argv[2];

/** @typedef {import("../../../../../packages/javascript/concord_async.js").Host} Host */

/**
 * @param {net.Socket} socket
 * @param {(message: { id: number }) => void} handle
 */
function readMessages(socket, handle) {
  let unfinished = "";
  socket.on("error", () => {});
  socket.on("data", (chunk) => {
    const lines = (unfinished + chunk).split("\n");
    if (bug !== "framing") unfinished = lines.pop() ?? "";
    for (const line of lines.filter(Boolean)) handle(JSON.parse(line));
  });
}

class Counter {
  count = 0;
  isClient = false;
  /** @type {Set<number>} The server's applied increments, or the client's unacknowledged ones. */
  ids = new Set();
  /** @type {net.Socket | undefined} */
  socket;

  /** @param {Host} host */
  start(host) {
    this.isClient = host.node === 1;
    if (this.isClient) this.connect();
    else net.createServer((socket) => readMessages(socket, ({ id }) => this.apply(id, socket))).listen(7000);
  }

  /** @type {(id: number, socket: net.Socket) => void} */
  apply(id, socket) {
    if (bug === "duplicates" || !this.ids.has(id)) this.count++;
    this.ids.add(id);
    socket.write(`${JSON.stringify({ id })}\n`);
  }

  connect() {
    this.socket = net.connect({ host: "a", port: 7000, keepAlive: true });
    this.socket.on("close", () => setTimeout(() => this.connect(), 100));
    readMessages(this.socket, ({ id }) => this.ids.delete(id));
    for (const id of this.ids) this.send(id);
  }

  /** @param {number} id */
  send(id) {
    this.socket?.write(`${JSON.stringify({ id })}\n`);
  }

  call() {
    this.ids.add(++this.count);
    this.send(this.count);
  }

  view() {
    return this.count;
  }
}

run(Counter, { invariants: { at_most_once: ([server, client]) => server <= client } });
