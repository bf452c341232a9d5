// Calls `connect` while the socket of an earlier `disconnect` is still closing.
"use strict";

const { setTimeout: sleep } = require("node:timers/promises");
const { HocuspocusProvider, HocuspocusProviderWebsocket } = require("@hocuspocus/provider");
const { Server } = require("@hocuspocus/server");
const WebSocketPolyfill = require("ws");

async function main() {
  const options = { address: "127.0.0.1", port: 0, quiet: true };
  const server = Server.configure?.(options) ?? new Server(options);
  await server.listen();
  const url = `ws://127.0.0.1:${server.address.port}`;
  const socket = new HocuspocusProviderWebsocket({ url, WebSocketPolyfill });
  const provider = new HocuspocusProvider({ websocketProvider: socket, name: "room" });
  provider.attach?.();
  while (!provider.synced) await sleep(50);

  socket.disconnect();
  socket.connect();
  // The provider would retry after one second.
  await sleep(5000);
  console.log(`${socket.status === "connected" ? "correct" : "confirmed"}: it is ${socket.status}`);
  process.exit();
}

main();
