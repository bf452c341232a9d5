// @ts-check
// The addresses, host names and ports of the nodes.
"use strict";

const { current, refuse } = require("./incarnation.js");
const { afterLatency } = require("./latency.js");
const { binding, replace, whenLoaded } = require("./patch.js");

const FIRST_EPHEMERAL_PORT = 49152;
/** @type {Map<string, string>} The loopback address that each wildcard means as a destination. */
const WILDCARDS = new Map(Object.entries({ "0.0.0.0": "127.0.0.1", "::": "::1" }));
/** The flag of `bind` that keeps IPv4 from the wildcard `::`. */
const IPV6_ONLY = 1;

/** @type {(address: string) => string} Returns an IPv4 address without its prefix for IPv6 sockets. */
const unmapped = (address) => address.toLowerCase().replace(/^::ffff:/, "");
/** @type {(address: string) => boolean} */
const isLoopback = (address) => address === "127.0.0.1" || address === "::1";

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
  const name = unmapped(host);
  if (name === "localhost" || isLoopback(name) || WILDCARDS.has(name)) return node;
  for (let index = 0; index < nodes; index++) {
    if (name === addressOf(index) || name === nameOf(index)) return index;
  }
  return refuse(`the host ${host}, which is none of the ${nodes} nodes,`);
}

/** @typedef {{ from: string, to: string }} Route The addresses in a packet. */

/**
 * Returns the address in the packets that a socket sends to this address.
 * @param {string} address
 */
function destination(address) {
  return WILDCARDS.get(unmapped(address)) ?? unmapped(address);
}

/**
 * Returns the route from a socket to an address, unless it leads from loopback to another node.
 * @param {Endpoint | undefined} local
 * @param {string} address
 * @returns {Route | undefined}
 */
function routeTo(local, address) {
  const { node } = current();
  const to = destination(address);
  const bound = unmapped(local?.address ?? "::");
  if (WILDCARDS.has(bound)) return { from: isLoopback(to) ? to : addressOf(node), to };
  return isLoopback(bound) && nodeAt(to) !== node ? undefined : { from: bound, to };
}

/** @type {(node: number) => Route} Returns the route from a node's address to that of the running node. */
const routeFrom = (node) => ({ from: addressOf(node), to: addressOf(current().node) });

/** @type {(route: Route) => boolean} */
const usesLoopback = ({ from, to }) => isLoopback(from) || isLoopback(to);

/**
 * Returns an address and a port as Node.js reports them.
 * @param {string} address
 * @param {number} port
 * @param {string} [family] The family of the socket that reports them.
 */
function endpoint(address, port, family) {
  if (address.includes(":")) return { address, family: "IPv6", port };
  return family === "IPv6" ? { address: `::ffff:${address}`, family, port } : { address, family: "IPv4", port };
}

/** @typedef {ReturnType<typeof endpoint>} Endpoint */

/**
 * Returns how well a bound socket matches a destination, or 0 if it does not take its packets.
 * @param {{ address: string, flags: number }} bound
 * @param {string} to
 */
function specificity({ address, flags }, to) {
  if (address === to) return 3;
  if (address === "0.0.0.0") return to.includes(":") ? 0 : 2;
  return address === "::" && (to.includes(":") || !(flags & IPV6_ONLY)) ? 1 : 0;
}

/**
 * The bound sockets of one protocol at one node.
 * @template T
 */
class Ports {
  /** @type {{ socket: T, address: string, port: number, flags: number }[]} The latest comes first. */
  #bound = [];
  #allocated = 0;

  /** Returns a free port, and avoids those that were in use recently. */
  ephemeral() {
    for (;;) {
      const port = FIRST_EPHEMERAL_PORT + (this.#allocated++ % (65536 - FIRST_EPHEMERAL_PORT));
      if (!this.#bound.some((bound) => bound.port === port)) return port;
    }
  }

  /**
   * Binds a socket, and returns whether its address and port were free.
   * @param {T} socket
   * @param {Endpoint} local
   * @param {number} flags The flags other than `IPV6_ONLY` are `reuseAddr` and `reusePort`, with which sockets share a port.
   */
  add(socket, { address, port }, flags) {
    const added = { socket, address: unmapped(address), port, flags };
    const rivals = this.#bound.filter((bound) => bound.port === port && !(bound.flags & flags & ~IPV6_ONLY));
    if (rivals.some((rival) => specificity(rival, added.address) > 0 || specificity(added, rival.address) > 0)) return false;
    this.#bound.unshift(added);
    return true;
  }

  /** @param {T} socket */
  delete(socket) {
    this.#bound = this.#bound.filter((bound) => bound.socket !== socket);
  }

  /**
   * Returns the sockets that can take the packets for an address and a port, the best match first.
   * @param {string} to
   * @param {number} port
   */
  matching(to, port) {
    const matches = this.#bound.filter((bound) => bound.port === port && specificity(bound, to) > 0);
    return matches.sort((a, b) => specificity(b, to) - specificity(a, to)).map(({ socket }) => socket);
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

module.exports = { Ports, addressOf, destination, endpoint, install, nameOf, nodeAt, routeFrom, routeTo, usesLoopback };
