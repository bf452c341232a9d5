// A text and the users' awareness states on y-websocket. The first node is the library's server.
"use strict";

const { run } = require("concord-check/async");
// Old providers expect a browser, and would also sync with its other tabs.
Object.assign(globalThis, { window: { addEventListener() {} }, BroadcastChannel: undefined });
const { getYDoc, setupWSConnection } = require("server/bin/utils");
const WebSocket = require("ws");
const { WebsocketProvider } = require("y-websocket");
const Y = require("yjs");

/** Like a browser's socket, it gives up a handshake, and throws no unhandled error. */
class WebSocketPolyfill extends WebSocket {
  constructor(/** @type {string} */ url) {
    super(url, { handshakeTimeout: 10_000 });
    /** @type {any} */ (this).on("error", () => {});
  }
}

class App {
  /** @param {import("concord-check/async").Host} host */
  async start(host) {
    if (host.node === 0) {
      this.shared = { doc: getYDoc("room"), awareness: getYDoc("room").awareness };
      new WebSocket.Server({ port: 80 }).on("connection", (/** @type {any[]} */ ...connection) => {
        setupWSConnection(connection[0].on("error", console.error), connection[1]);
      });
      return;
    }
    const options = { WebSocketPolyfill };
    this.shared = this.provider = new WebsocketProvider("ws://a", "room", new Y.Doc(), options);
  }

  /** @param {{type: string, index: number, value: string}} body */
  call({ type, index, value }) {
    if (type === "insert") this.shared.doc.getText().insert(index, value);
    if (type === "delete") this.shared.doc.getText().delete(index, 1);
    if (type === "announce") this.shared.awareness.setLocalStateField("name", value);
    if (type === "pause") this.provider.disconnect();
    if (type === "pause") setTimeout(() => this.provider.connect(), 1000);
  }

  view() {
    const users = [...this.shared.awareness.getStates().values()].map((user) => user.name ?? "");
    return { text: this.shared.doc.getText().toString(), users: users.sort() };
  }

  ops() {
    const indices = [...Array(this.view().text.length + 1).keys()];
    const inserts = indices.map((index) => ({ type: "insert", index, value: "$fresh" }));
    const deletes = indices.slice(0, -1).map((index) => ({ type: "delete", index }));
    const others = [{ type: "announce", value: "$fresh" }, { type: "pause" }];
    return this.provider ? [...inserts, ...deletes, ...others] : [];
  }
}

/** Every running client is present in its own view. @param {any[]} views */
const presence = (views) => views.slice(1).every((view) => !view || view.users.length > 0);

run(App, { invariants: { presence } });
