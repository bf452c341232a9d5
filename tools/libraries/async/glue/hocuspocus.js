// A text on Hocuspocus. The first node is the server, which keeps the document loaded.
"use strict";

const { run } = require("concord-check/async");
const { HocuspocusProvider } = require("@hocuspocus/provider");
const { Server } = require("@hocuspocus/server");
const WebSocket = require("ws");

/** Like a browser's socket, it gives up a handshake, and throws no unhandled error. */
class BrowserSocket extends WebSocket {
  constructor(/** @type {string} */ url) {
    super(url, { handshakeTimeout: 10_000 });
    /** @type {any} */ (this).on("error", () => {});
  }
}
Object.assign(globalThis, { WebSocket: BrowserSocket });

class App {
  /** @param {import("concord-check/async").Host} host */
  async start(host) {
    if (host.node === 0) {
      const server = Server.configure?.({ port: 80 }) ?? new Server({ port: 80 });
      const { document } = await (server.hocuspocus ?? server).openDirectConnection("room");
      this.text = document.getText();
      return server.listen();
    }
    this.provider = new HocuspocusProvider({ url: "ws://a", name: "room", broadcast: false });
    this.text = this.provider.document.getText();
  }

  /** @param {{type: string, index: number, value: string}} body */
  async call({ type, index, value }) {
    if (type === "insert") this.text.insert(index, value);
    if (type === "delete") this.text.delete(index, 1);
    if (type === "pause") this.provider.disconnect();
    if (type === "pause") setTimeout(() => this.provider.connect(), 1000);
    while (type === "flush" && this.provider.hasUnsyncedChanges) {
      await new Promise((resolve) => setTimeout(resolve, 1000));
    }
  }

  view() {
    return this.text.toString();
  }

  ops() {
    const indices = [...Array(this.text.length + 1).keys()];
    const inserts = indices.map((index) => ({ type: "insert", index, value: "$fresh" }));
    const deletes = indices.slice(0, -1).map((index) => ({ type: "delete", index }));
    return this.provider ? [...inserts, ...deletes, { type: "pause" }, { type: "flush" }] : [];
  }
}

run(App);
