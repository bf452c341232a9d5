// Stalls a client's first connection after the handshake, for longer than the server's timeout.
"use strict";

const { setTimeout: sleep } = require("node:timers/promises");
const { HocuspocusProvider } = require("@hocuspocus/provider");
const { Server } = require("@hocuspocus/server");
const WebSocket = require("ws");

async function main() {
  // The server has no authentication. Its default timeout is 30 seconds.
  const options = { address: "127.0.0.1", port: 0, quiet: true, timeout: 500 };
  const server = Server.configure?.(options) ?? new Server(options);
  await server.listen();

  let sockets = 0;
  class StallingSocket extends WebSocket {
    isStalled = sockets++ === 0;

    /** @param {Uint8Array} data */
    send(data) {
      if (!this.isStalled) super.send(data);
    }
  }
  Object.assign(globalThis, { WebSocket: StallingSocket });
  const url = `ws://127.0.0.1:${server.address.port}`;
  const provider = new HocuspocusProvider({ url, name: "room", broadcast: false });

  await sleep(5000);
  const isStuck = !provider.synced && !provider.configuration.websocketProvider.shouldConnect;
  console.log(isStuck ? "confirmed: the client has given up" : "correct: the client tries again");
  process.exit();
}

main();
