// @ts-check
// UDP sockets. A datagram is a message of concord.
"use strict";

const { Ports, destination, endpoint, nameOf, nodeAt, routeFrom, routeTo, usesLoopback } = require("./addresses.js");
const { effect } = require("./crashes.js");
const { Handle, addMethods, uv } = require("./handle.js");
const { current, refuse } = require("./incarnation.js");
const { binding, replace } = require("./patch.js");

const MAX_DATAGRAM_BYTES = 65507;

/**
 * @typedef {object} Datagram
 * @property {number} source
 * @property {number} port
 * @property {string} data Each character is a byte.
 * @property {import("./addresses.js").Route} [route] It is present only if it uses loopback.
 * @property {true} [connected] The sending socket is connected. Only such a socket learns that a port is unreachable.
 * @property {true} [unreachable] This is the ICMP error for a datagram to the port `source`.
 */

/** @type {() => InstanceType<typeof Ports<UDP>>} */
const createPorts = () => new Ports();
const ports = () => current().local(createPorts);

class UDP extends Handle {
  /** @type {((length: number, handle: UDP, data?: Buffer, sender?: object) => void) | undefined} */
  onmessage;
  #bufferBytes = 212992;

  /**
   * @param {string} address
   * @param {number} port
   */
  bind(address, port, flags = 0) {
    if (nodeAt(address) !== current().node) return uv.UV_EADDRNOTAVAIL;
    const local = endpoint(address, port || ports().ephemeral());
    if (!ports().add(this, local, flags)) return uv.UV_EADDRINUSE;
    this.local = local;
    return 0;
  }

  /**
   * @param {string} address
   * @param {number} port
   */
  connect(address, port) {
    nodeAt(address);
    this.remote = endpoint(address, port);
    return 0;
  }

  disconnect() {
    this.remote = undefined;
    return 0;
  }

  /**
   * @param {unknown} _request
   * @param {Buffer[]} chunks
   * @param {number} _count
   * @param {number} port A connected socket gets no port and no address.
   * @param {string} address
   */
  send(_request, chunks, _count, port, address) {
    const target = this.remote ?? { address, port };
    const data = Buffer.concat(chunks).toString("latin1");
    if (data.length > MAX_DATAGRAM_BYTES) return uv.UV_EMSGSIZE;
    const to = nodeAt(target.address);
    const route = routeTo(this.local, target.address);
    if (!route) return uv.UV_EINVAL;
    const optional = { ...(usesLoopback(route) && { route }), ...(this.remote && { connected: true }) };
    const datagram = { source: this.local?.port, port: target.port, data, ...optional };
    effect(`sending to ${nameOf(to)}`, () => current().outputs.sends.push([to, datagram]));
    // This tells `dgram` that the send has finished.
    return data.length + 1;
  }

  /** @param {number} bytes The new size, or 0. */
  bufferSize(bytes) {
    this.#bufferBytes = bytes || this.#bufferBytes;
    return this.#bufferBytes;
  }

  /** @param {() => void} [callback] */
  close(callback) {
    ports().delete(this);
    super.close(callback);
  }
}

/**
 * Delivers a datagram, unless no socket takes it.
 * @param {number} sender
 * @param {Datagram} datagram
 */
function receive(sender, { source, port, data, route = routeFrom(sender), connected, unreachable }) {
  const sockets = ports().matching(route.to, port);
  const isPeer = (/** @type {UDP} */ { remote }) => remote?.port === source && destination(remote.address) === route.from;
  const socket = sockets.find(isPeer) ?? sockets.find(({ remote }) => !remote);
  if (!socket) {
    const back = usesLoopback(route) && { route: { from: route.to, to: route.from } };
    if (connected) current().outputs.sends.push([sender, { source: port, port: source, data: "", unreachable: true, ...back }]);
  } else if (unreachable) {
    if (socket.remote) socket.defer(() => socket.onmessage?.(uv.UV_ECONNREFUSED, socket));
  } else {
    const remote = endpoint(route.from, source, socket.local?.family);
    socket.defer(() => socket.onmessage?.(data.length, socket, Buffer.from(data, "latin1"), remote));
  }
}

function install() {
  const options = ["setBroadcast", "setTTL", "setMulticastTTL", "setMulticastLoopback", "setMulticastInterface"];
  const ignored = [...options, "recvStart", "recvStop", "getSendQueueSize", "getSendQueueCount"];
  addMethods(UDP.prototype, { ignored, dualStack: ["bind", "connect", "send"] });
  for (const name of ["addMembership", "addSourceSpecificMembership"]) replace(UDP.prototype, { [name]: () => refuse("multicast") });
  replace(binding("udp_wrap"), { UDP });
}

module.exports = { install, receive };
