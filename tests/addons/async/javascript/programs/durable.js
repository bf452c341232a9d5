// @ts-check
// Programs that must survive crashes. The first argument names one, and a second one seeds its bug.
"use strict";

const { run } = require("../../../../../packages/javascript/concord_async.js");
const assert = require("node:assert/strict");
const fs = require("node:fs");
const net = require("node:net");

const [name, bug] = process.argv.slice(2);

/** @typedef {import("../../../../../packages/javascript/concord_async.js").Host} Host */

/** Issues tickets, each of which it must save before another node sees it. */
class Tickets {
  last = fs.existsSync("ticket") ? JSON.parse(fs.readFileSync("ticket", "utf8")) : 0;
  seen = new Set();
  announce = () => {};

  /** @param {Host} host */
  start(host) {
    this.announce = () => host.send(host.peers[0], this.last);
  }

  call() {
    this.last++;
    if (bug === "early_send") this.announce();
    this.save();
    if (bug !== "early_send") this.announce();
  }

  save() {
    const file = fs.openSync(bug === "in_place" ? "ticket" : "ticket.new", "w");
    fs.writeSync(file, JSON.stringify(this.last));
    if (bug !== "unsynced") fs.fsyncSync(file);
    fs.closeSync(file);
    if (bug !== "in_place") fs.renameSync("ticket.new", "ticket");
    const folder = fs.openSync(".", "r");
    fs.fsyncSync(folder);
    fs.closeSync(folder);
  }

  /** @type {(sender: number, ticket: number) => void} */
  receive(_, ticket) {
    assert.ok(!this.seen.has(ticket), "a ticket is issued twice");
    this.seen.add(ticket);
  }
}

/** Sends each order over a connection of its own. The end of a stream does not prove that its order is complete. */
class Orders {
  peer = "";

  /** @param {Host} host */
  start(host) {
    this.peer = host.addresses[host.peers[0]];
    const server = net.createServer((socket) => {
      let order = "";
      socket.on("error", () => {}).on("data", (chunk) => (order += chunk));
      socket.on("end", () => {
        if (bug === "unframed" ? order : order.endsWith(";")) assert.ok(order === "buy 250;", "a part of an order is executed");
      });
    });
    server.listen(80);
  }

  call() {
    const socket = net.connect(80, this.peer).on("error", () => {});
    socket.end("buy 250;");
  }
}

run(name === "tickets" ? Tickets : Orders);
