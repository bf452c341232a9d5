// @ts-check
// More behaviours for the differential test: the addresses of sockets, and the clients that are built into Node.js.
"use strict";

const crypto = require("node:crypto");
const dgram = require("node:dgram");
const { once } = require("node:events");
const http = require("node:http");
const net = require("node:net");
const { buffer, text } = require("node:stream/consumers");
const zlib = require("node:zlib");

/** The second is the first node's address, which on Linux belongs to loopback too. */
const ADDRESSES = ["127.0.0.1", "127.1.0.1"];

/** @param {net.Server} server */
async function listen(server, port = 0, address = ADDRESSES[0]) {
  await once(server.listen(port, address), "listening");
  return /** @type {net.AddressInfo} */ (server.address()).port;
}

/** @type {Record<string, () => Promise<unknown>>} */
module.exports = {
  async tcpPortOnTwoAddresses() {
    const servers = ADDRESSES.map((name) => net.createServer((peer) => peer.end(`${name} ${peer.localAddress} ${peer.remoteAddress}`)));
    const port = await listen(servers[0]);
    const [refused] = await once(net.connect(port, ADDRESSES[1]), "error");
    await listen(servers[1], port, ADDRESSES[1]);
    const taken = await listen(net.createServer(), port, "0.0.0.0").catch(({ code }) => code);
    const clients = [net.connect(port, ADDRESSES[0]), net.connect({ port, host: ADDRESSES[1], localAddress: ADDRESSES[1] })];
    const greetings = await Promise.all(clients.map(text));
    for (const server of servers) server.close();
    return [refused.code, taken, greetings];
  },

  async udpPortOnTwoAddresses() {
    const sockets = ADDRESSES.map(() => dgram.createSocket("udp4"));
    await once(sockets[0].bind(0, ADDRESSES[0]), "listening");
    const { port } = sockets[0].address();
    await once(sockets[1].bind(port, ADDRESSES[1]), "listening");
    const rival = dgram.createSocket("udp4");
    const [taken] = await once(rival.bind(port), "error");
    for (const [index, socket] of sockets.entries()) socket.send(`from ${index}`, port, ADDRESSES[1 - index]);
    const messages = await Promise.all(sockets.map((socket) => once(socket, "message")));
    for (const socket of [rival, ...sockets]) socket.close();
    return [taken.code, messages.map(([data, { address }]) => `${data} ${address}`)];
  },

  async fetchExchange() {
    const server = http.createServer(async (request, response) => {
      if (request.url === "/silent") return;
      const body = zlib.gzipSync(await buffer(request));
      if (request.url === "/moved") response.writeHead(307, { location: "/" }).end();
      else response.writeHead(200, { "content-encoding": "gzip", "content-type": request.headers["content-type"] }).end(body);
    });
    const url = `http://${ADDRESSES[0]}:${await listen(server)}`;
    const response = await fetch(`${url}/moved`, { method: "PUT", body: "[1]" });
    const result = [response instanceof Response, response.redirected, await response.clone().text(), await response.json()];
    const form = new FormData();
    form.set("file", new Blob(["content"]));
    const echoed = await (await fetch(new Request(url, { method: "POST", body: form }))).formData();
    result.push(await /** @type {Blob} */ (echoed.get("file")).text());
    result.push(await fetch(`${url}/silent`, { signal: AbortSignal.timeout(10) }).catch(({ name }) => name));
    server.close();
    server.closeAllConnections();
    return result;
  },

  async webSocketExchange() {
    const { WebSocket } = /** @type {any} */ (globalThis);
    if (!WebSocket) return null;
    const server = http.createServer().on("upgrade", ({ headers }, socket) => {
      const key = crypto.createHash("sha1").update(`${headers["sec-websocket-key"]}258EAFA5-E914-47DA-95CA-C5AB0DC85B11`).digest("base64");
      socket.write(`HTTP/1.1 101 OK\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: ${key}\r\n\r\n`);
      socket.once("data", () => socket.end("\x81\x04pong", "latin1"));
    });
    const client = new WebSocket(`ws://${ADDRESSES[0]}:${await listen(server)}`);
    client.onopen = () => client.send("ping");
    const [[{ data }], [{ code }]] = await Promise.all([once(client, "message"), once(client, "close")]);
    server.close();
    return [data, code, client.readyState === WebSocket.CLOSED];
  },
};
