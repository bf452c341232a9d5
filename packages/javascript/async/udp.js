// @ts-check
// UDP sockets. A datagram is a message of concord.
"use strict";

const { Ports, addressOf, endpoint, nodeAt, reaches } = require("./addresses.js");
const { Handle, addMethods, uv } = require("./handle.js");
const { current, refuse } = require("./incarnation.js");
const { binding, replace } = require("./patch.js");

const MAX_DATAGRAM_BYTES = 65507;

/**
 * @typedef {object} Datagram
 * @property {number} source
 * @property {number} port
 * @property {string} data Each character is a byte.
 * @property {true} [connected] The sending socket is connected. Only such a socket learns that a port is unreachable.
 * @property {true} [unreachable] This is the ICMP error for a datagram to the port `source`.
 */

/** @type {() => Ports<UDP>} */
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
  bind(address, port) {
    const error = ports().bindError(address, port);
    if (error) return error;
    this.local = endpoint(address, port || ports().ephemeral());
    ports().set(this.local.port, this);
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
    if (!reaches(this.local, to)) return uv.UV_EINVAL;
    current().outputs.sends.push([to, { source: this.local?.port, port: target.port, data, ...(this.remote && { connected: true }) }]);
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
    if (this.local) ports().delete(this.local.port);
    super.close(callback);
  }
}

/**
 * Delivers a datagram, unless no socket takes it.
 * @param {number} sender
 * @param {Datagram} datagram
 */
function receive(sender, { source, port, data, connected, unreachable }) {
  const socket = ports().get(port);
  if (!socket || !accepts(socket, sender, source)) {
    if (connected) current().outputs.sends.push([sender, { source: port, port: source, data: "", unreachable: true }]);
  } else if (unreachable) {
    if (socket.remote) socket.defer(() => socket.onmessage?.(uv.UV_ECONNREFUSED, socket));
  } else {
    const address = (socket.local?.family === "IPv6" ? "::ffff:" : "") + addressOf(sender);
    socket.defer(() => socket.onmessage?.(data.length, socket, Buffer.from(data, "latin1"), endpoint(address, source)));
  }
}

/**
 * Returns whether a socket takes datagrams from a port of a node.
 * @param {UDP} socket
 * @param {number} sender
 * @param {number} source
 */
function accepts({ local, remote }, sender, source) {
  return reaches(local, sender) && (!remote || (nodeAt(remote.address) === sender && remote.port === source));
}

function install() {
  const options = ["setBroadcast", "setTTL", "setMulticastTTL", "setMulticastLoopback", "setMulticastInterface"];
  const ignored = [...options, "recvStart", "recvStop", "getSendQueueSize", "getSendQueueCount"];
  addMethods(UDP.prototype, { ignored, dualStack: ["bind", "connect", "send"] });
  for (const name of ["addMembership", "addSourceSpecificMembership"]) replace(UDP.prototype, { [name]: () => refuse("multicast") });
  replace(binding("udp_wrap"), { UDP });
}

module.exports = { install, receive };
