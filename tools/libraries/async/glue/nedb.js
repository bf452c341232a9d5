// A collection of NeDB. Loading compacts its file, and only a compaction promises durability.
"use strict";

const { run } = require("concord-check/async");
const { promisify } = require("node:util");
const Datastore = require("nedb");

class App {
  db = new Datastore({ filename: "documents" });
  /** @type {string[] | null} */
  ids = null;

  async start() {
    await this.call({ type: "load" });
  }

  /** @param {{type: string, id?: string}} body */
  async call({ type, id }) {
    if (type === "load") await promisify(this.db.loadDatabase).call(this.db);
    else await promisify(this.db.insert).call(this.db, { _id: id });
    this.ids = this.db.getAllData().map((/** @type {any} */ document) => document._id);
    return type === "load" ? this.ids : [];
  }

  view() {
    return this.ids;
  }

  ops() {
    return this.ids ? [{ type: "insert", id: "$fresh" }, { type: "load" }] : [];
  }
}

/** @param {any[]} calls @param {any[]} views */
function compactionsAreDurable(calls, [ids]) {
  return !ids || calls.flatMap((call) => call.reply ?? []).every((id) => ids.includes(id));
}

run(App, { historyInvariants: { compactions_are_durable: compactionsAreDurable } });
