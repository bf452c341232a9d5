// A log on liferaft, in memory. The library leaves the transport to its user.
"use strict";

const { run } = require("concord-check/async");
const Raft = require("@markwylde/liferaft");
const Log = require("@markwylde/liferaft/log");
const adapter = require("memdown");

class App {
  committed = "";

  /** @param {import("concord-check/async").Host} host */
  async start(host) {
    this.send = host.send.bind(host);
    this.raft = new Raft(host.address, { Log, adapter });
    this.raft.on("commit", (/** @type {string} */ command) => (this.committed += command));
    for (const peer of host.peers) {
      this.raft.join(host.addresses[peer], (/** @type {any} */ packet) =>
        host.send(peer, { packet }),
      );
    }
    // An empty log wins elections, and that bug would mask the listed one.
    await this.raft.log.saveCommand("", 0);
  }

  /** @param {number} sender @param {{packet: unknown, isReply?: boolean}} body */
  receive(sender, { packet, isReply }) {
    /** @param {unknown} answer */
    const reply = async (answer) => {
      if (answer && !isReply) this.send?.(sender, { packet: await answer, isReply: true });
    };
    this.raft.emit("data", packet, reply);
  }

  /** @param {{value: string}} body */
  call({ value }) {
    return this.raft.command(value);
  }

  view() {
    return this.committed;
  }

  ops() {
    return this.raft.state === Raft.LEADER ? [{ type: "write", value: "$fresh" }] : [];
  }
}

/** @param {any[]} views */
const agreement = (views) =>
  views.every((a) => views.every((b) => a.startsWith(b) || b.startsWith(a)));

run(App, { invariants: { agreement } });
