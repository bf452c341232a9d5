// A text on ShareDB, over `ws`. The first node is the server, whose database is in memory.
"use strict";

const { run } = require("concord-check/async");
const net = require("node:net");
const JsonStream = require("@teamwork/websocket-json-stream");
const ShareDB = require("sharedb");
const { Connection } = require("sharedb/lib/client");
const WebSocket = require("ws");

/** Opens a socket, and passes its successors to `rebind`. @param {(socket: any) => void} rebind */
function dial(rebind) {
  const createConnection = () => net.connect({ host: "a", port: 80 }).setKeepAlive(true);
  const socket = new WebSocket("ws://a", { createConnection });
  return socket.on("close", () => setTimeout(() => rebind(dial(rebind)), 1000));
}

class App {
  /** @param {import("concord-check/async").Host} host */
  async start(host) {
    const backend = host.node === 0 ? new ShareDB() : null;
    /** @type {any} */
    const client = backend?.connect() ?? new Connection(dial((next) => client.bindToSocket(next)));
    this.doc = client.get("texts", "one");
    if (backend) await new Promise((resolve) => this.doc.create({ text: "" }, resolve));
    this.doc.subscribe();
    if (!backend) return;
    new WebSocket.Server({ port: 80 }).on("connection", (/** @type {any} */ socket) => {
      backend.listen(new JsonStream(socket).on("error", () => socket.terminate()));
    });
  }

  /** @param {{index: number, value?: string}} body */
  call({ index, value }) {
    const edit = value ? { si: value } : { sd: this.doc.data.text[index] };
    this.doc.submitOp([{ p: ["text", index], ...edit }]);
  }

  view() {
    return this.doc.data?.text ?? null;
  }

  ops() {
    if (!this.doc.data) return [];
    const indices = [...Array(this.view().length + 1).keys()];
    const inserts = indices.map((index) => ({ type: "insert", index, value: "$fresh" }));
    return [...inserts, ...indices.slice(0, -1).map((index) => ({ type: "delete", index }))];
  }
}

run(App);
