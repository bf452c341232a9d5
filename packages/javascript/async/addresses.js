// @ts-check
// The addresses, host names and ports of the nodes.
"use strict";

const { current, refuse } = require("./incarnation.js");
const { afterLatency } = require("./latency.js");
const { binding, replace, whenLoaded } = require("./patch.js");

const FIRST_EPHEMERAL_PORT = 49152;
const LOOPBACK = /^((::ffff:)?127\.0\.0\.1|::1)$/i;
const OWN_ADDRESS = /^(127\.0\.0\.1|0\.0\.0\.0|::1?)$/;

/** @param {number} node */
const addressOf = (node) => `127.1.0.${node + 1}`;
/** @param {number} node */
const nameOf = (node) => String.fromCharCode(97 + node);

/**
 * Returns the index of the node with this IP address or host name.
 * @param {string} host
 */
function nodeAt(host) {
  const { node, nodes } = current();
  const name = host.toLowerCase().replace(/^::ffff:/, "");
  if (name === "localhost" || OWN_ADDRESS.test(name)) return node;
  for (let index = 0; index < nodes; index++) {
    if (name === addressOf(index) || name === nameOf(index)) return index;
  }
  return refuse(`the host ${host}, which is none of the ${nodes} nodes,`);
}

/**
 * Returns whether a socket with this local address can exchange packets with a node.
 * @param {Endpoint | undefined} local
 * @param {number} node
 */
function reaches(local, node) {
  return node === current().node || !LOOPBACK.test(local?.address ?? "");
}

/**
 * Returns an address and a port as Node.js reports them.
 * @param {string} address
 * @param {number} port
 */
function endpoint(address, port) {
  return { address, family: address.includes(":") ? "IPv6" : "IPv4", port };
}

/** @typedef {ReturnType<typeof endpoint>} Endpoint */

/**
 * The bound ports of one protocol at one node.
 * @template T
 * @extends {Map<number, T>}
 */
class Ports extends Map {
  #allocated = 0;

  /** Returns a free port, and avoids those that were in use recently. */
  ephemeral() {
    for (;;) {
      const port = FIRST_EPHEMERAL_PORT + (this.#allocated++ % (65536 - FIRST_EPHEMERAL_PORT));
      if (!this.has(port)) return port;
    }
  }

  /**
   * Returns the error of binding to an address and a port, or 0.
   * @param {string} address
   * @param {number} port
   * @returns {number}
   */
  bindError(address, port) {
    if (nodeAt(address) !== current().node) return binding("uv").UV_EADDRNOTAVAIL;
    return this.has(port) ? binding("uv").UV_EADDRINUSE : 0;
  }
}

/**
 * Serves `dns.lookup`, and through it `net` and `dgram`.
 * @param {{ oncomplete: (error: number, addresses: string[]) => void }} request
 * @param {string} host
 * @param {number} family
 */
function getaddrinfo(request, host, family) {
  const addresses = host === "localhost" ? ["127.0.0.1", "::1"] : [addressOf(nodeAt(host)), `::ffff:${addressOf(nodeAt(host))}`];
  afterLatency("lookup", () => request.oncomplete(0, [addresses[family === 6 ? 1 : 0]]));
  return 0;
}

function install() {
  replace(binding("cares_wrap"), { getaddrinfo, getnameinfo: () => refuse("dns.lookupService") });
  whenLoaded("os", (os) => {
    /** @type {(address: string, internal: boolean) => object[]} */
    const device = (address, internal) => [
      { address, netmask: "255.255.255.0", family: "IPv4", mac: "00:00:00:00:00:00", internal, cidr: `${address}/24` },
    ];
    replace(os, {
      hostname: () => nameOf(current().node),
      networkInterfaces: () => ({ lo: device("127.0.0.1", true), eth0: device(addressOf(current().node), false) }),
    });
  });
}

module.exports = { Ports, addressOf, endpoint, install, nameOf, nodeAt, reaches };
