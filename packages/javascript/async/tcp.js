// @ts-check
// TCP sockets. Each one is an end of a connection of concord.
"use strict";

const { isDeepStrictEqual } = require("node:util");
const { Ports, endpoint, nameOf, nodeAt, routeFrom, routeTo, usesLoopback } = require("./addresses.js");
const { effect, writeEffect } = require("./crashes.js");
const { Handle, addMethods, uv } = require("./handle.js");
const { current } = require("./incarnation.js");
const { binding, replace } = require("./patch.js");
const { below } = require("./random.js");
const { Timeout } = require("./timers.js");

/** One segment in this many is read in two parts. */
const SPLIT_ODDS = 8;
const ENCODINGS = /** @type {const} */ ({ Utf8: "utf8", Ascii: "ascii", Latin1: "latin1", Ucs2: "ucs2" });

/** `net` reads the results of reads and writes from this array. */
const { streamBaseState, kReadBytesOrError, kArrayBufferOffset, kBytesWritten, kLastWriteWasAsync } = binding("stream_wrap");

/** @typedef {{ oncomplete: (...args: any[]) => void }} Request */
/** @typedef {import("./addresses.js").Endpoint} Endpoint */
/** @typedef {import("./addresses.js").Route & { port: number }} Target */

const createTables = () => ({
  /** @type {InstanceType<typeof Ports<TCP>>} */
  listeners: new Ports(),
  /** @type {Map<number, TCP>} The ends that are not released. */
  ends: new Map(),
  /** @type {Map<number, Target>} The targets of connections within the node, by the port that concord passes on. */
  targets: new Map(),
});
const tables = () => current().local(createTables);

/**
 * Returns the port that stands for a target within the node. An `accept` has no addresses, so a second route to the
 * same port needs an alias.
 * @param {Target} target
 */
function register(target) {
  const { targets } = tables();
  let alias = target.port;
  for (let next = 65535; !isDeepStrictEqual(targets.get(alias) ?? target, target); next--) alias = next;
  targets.set(alias, target);
  return alias;
}

class TCP extends Handle {
  bytesRead = 0;
  bytesWritten = 0;
  /** @type {((error: number, client: TCP) => void) | undefined} */
  onconnection;
  /** @type {((buffer?: ArrayBufferLike) => Uint8Array | undefined) | undefined} */
  onread;

  /** @type {number | undefined} The number of the end, until it is released. */
  #end;
  /** @type {Request | undefined} */
  #connecting;
  #bindFlags = 0;
  #keepsAlive = false;
  #isReading = false;
  /** @type {Uint8Array | undefined} */
  #userBuffer;
  /** The bytes that the program can read, one in each character. */
  #unread = "";
  /** @type {number | undefined} The end of the stream or the error that follows the unread bytes. */
  #readError;
  #hasReadError = false;
  /** The result of a write once the end is released. */
  #writeError = uv.UV_EPIPE;
  /** @type {{ bytes: string, timeout: InstanceType<typeof Timeout> } | undefined} The second part of a split segment. */
  #tail;

  /**
   * @param {string} address
   * @param {number} port
   */
  bind(address, port, flags = 0) {
    if (nodeAt(address) !== current().node) return uv.UV_EADDRNOTAVAIL;
    this.#bindFlags = flags;
    this.local = endpoint(address, port || tables().listeners.ephemeral());
    return 0;
  }

  listen() {
    // libuv reports a port that is in use here, and not in `bind`.
    return tables().listeners.add(this, /** @type {Endpoint} */ (this.local), this.#bindFlags) ? 0 : uv.UV_EADDRINUSE;
  }

  /**
   * @param {Request} request
   * @param {string} address
   * @param {number} port
   */
  connect(request, address, port) {
    const to = nodeAt(address);
    const route = routeTo(this.local, this.#fallsBackToIpv6(address, port) ? "::1" : address);
    if (!route) return uv.UV_EINVAL;
    let end = 0;
    while (tables().ends.has(end)) end += 2;
    const { family } = endpoint(address, port);
    const local = endpoint(route.from, this.local?.port ?? tables().listeners.ephemeral(), family);
    this.#attach(end, local, endpoint(route.to, port, family));
    this.#connecting = request;
    this.#command("connect", { to, port: to === current().node ? register({ ...route, port }) : port });
    if (this.#keepsAlive) this.#command("keepalive");
    return 0;
  }

  /**
   * Returns whether a connect to `localhost` succeeds only at `::1`. Node.js tries both addresses of that name, but the
   * virtual lookup returns one, which saves a timer and a refusal.
   * @param {string} address
   * @param {number} port
   */
  #fallsBackToIpv6(address, port) {
    const listens = (/** @type {string} */ to) => tables().listeners.matching(to, port).length > 0;
    if (address !== "127.0.0.1" || listens(address) || !listens("::1")) return false;
    // A handle has its socket under a private symbol.
    return Object.getOwnPropertySymbols(this).some((key) => Object(this)[key]?._host === "localhost");
  }

  /** @param {{ connection: number, from: number, port: number }} input */
  static accept({ connection, from, port }) {
    const { listeners, targets } = tables();
    const target = (from === current().node && targets.get(port)) || { ...routeFrom(from), port };
    const [listener] = listeners.matching(target.to, target.port);
    // The addresses of nodes stay unmapped, because programs look them up in `host.addresses`.
    const family = usesLoopback(target) ? listener?.local?.family : undefined;
    const client = new TCP();
    // The protocol does not carry the port of the opening end.
    client.#attach(connection, endpoint(target.to, target.port, family), endpoint(target.from, listeners.ephemeral(), family));
    if (listener) listener.resource.runInAsyncScope(() => listener.onconnection?.(0, client));
    else client.reset();
  }

  /**
   * @param {number} end
   * @param {Endpoint} local
   * @param {Endpoint} remote
   */
  #attach(end, local, remote) {
    this.#end = end;
    this.local = local;
    this.remote = remote;
    tables().ends.set(end, this);
  }

  #release() {
    if (this.#end !== undefined) tables().ends.delete(this.#end);
    this.#end = undefined;
  }

  /**
   * @param {string} type
   * @param {object} [fields]
   */
  #command(type, fields) {
    if (this.#end === undefined) return;
    const add = () => current().outputs.connections.push({ type, connection: this.#end, ...fields });
    if (type === "keepalive" || type === "write") add();
    else effect(`${type === "connect" ? "connecting" : "closing a connection"} to ${this.#peer()}`, add);
  }

  #peer() {
    return nameOf(nodeAt(/** @type {{ address: string }} */ (this.remote).address));
  }

  /** @param {{ type: string, body?: string, refused?: boolean, timed_out?: boolean }} input */
  receive({ type, body = "", refused, timed_out }) {
    if (type === "reset") this.#release();
    if (type === "connected") return this.#finishConnect(0);
    if (this.#connecting) return this.#finishConnect(refused ? uv.UV_ECONNREFUSED : uv.UV_ETIMEDOUT);
    this.#releaseTail();
    if (type === "data") {
      const length = below(SPLIT_ODDS) === 0 ? below(body.length) : body.length;
      this.#unread += body.slice(0, length);
      if (length < body.length) {
        this.#tail = { bytes: body.slice(length), timeout: new Timeout(() => this.#releaseTail(), 1, { word: "rest_of_segment" }) };
      }
    } else if (type === "end") {
      this.#readError ??= uv.UV_EOF;
    } else {
      // Only retransmissions and keepalive probes can go unanswered, and the own machine always answers.
      const canTimeOut = (this.bytesWritten > 0 || this.#keepsAlive) && this.#peer() !== nameOf(current().node);
      const error = timed_out && canTimeOut ? uv.UV_ETIMEDOUT : uv.UV_ECONNRESET;
      // Linux turns a reset after the end of the stream into EPIPE.
      if (error === uv.UV_ETIMEDOUT || this.#readError !== uv.UV_EOF) this.#writeError = error;
      this.#readError ??= error;
    }
    this.#deferRead();
  }

  /** @param {number} status */
  #finishConnect(status) {
    const request = this.#connecting;
    this.#connecting = undefined;
    if (request) this.defer(() => request.oncomplete(status, this, request, true, true));
  }

  #releaseTail() {
    if (!this.#tail) return;
    this.#unread += this.#tail.bytes;
    this.#tail.timeout.close();
    this.#tail = undefined;
    this.#deferRead();
  }

  #deferRead() {
    const isReady = () => this.#isReading && !this.isClosed && (this.#unread || (this.#readError && !this.#hasReadError));
    if (!isReady()) return;
    this.defer(() => {
      if (isReady()) this.#read();
      this.#deferRead();
    });
  }

  #read() {
    const bytes = Buffer.from(this.#unread.slice(0, this.#userBuffer?.length), "latin1");
    this.#unread = this.#unread.slice(bytes.length);
    this.bytesRead += bytes.length;
    this.#hasReadError = bytes.length === 0;
    this.#userBuffer?.set(bytes);
    streamBaseState[kReadBytesOrError] = bytes.length || this.#readError;
    streamBaseState[kArrayBufferOffset] = 0;
    // The copy has its own memory, as a real chunk has. With the option `onread`, the result is the next buffer.
    this.#userBuffer = this.onread?.(new Uint8Array(bytes).buffer) ?? this.#userBuffer;
  }

  readStart() {
    this.#isReading = true;
    this.#deferRead();
    return 0;
  }

  readStop() {
    this.#isReading = false;
    return 0;
  }

  /** @param {Uint8Array} buffer */
  useUserBuffer(buffer) {
    this.#userBuffer = buffer;
  }

  /**
   * @param {unknown} _request
   * @param {Buffer} bytes
   */
  writeBuffer(_request, bytes) {
    streamBaseState[kBytesWritten] = bytes.length;
    streamBaseState[kLastWriteWasAsync] = 0;
    if (this.#end === undefined) return this.#writeError;
    this.bytesWritten += bytes.length;
    writeEffect(this.#peer(), bytes, (part) => this.#append(part.toString("latin1")));
    return 0;
  }

  /** @param {string} body */
  #append(body) {
    // An earlier end may have had this number in the same step.
    const latest = current().outputs.connections.filter(({ type, connection }) => connection === this.#end && type !== "keepalive");
    if (latest.at(-1)?.type === "write") latest[latest.length - 1].body += body;
    else this.#command("write", { body });
  }

  /**
   * @param {unknown} request
   * @param {any[]} chunks Buffers, or else each chunk followed by its encoding.
   * @param {boolean} areBuffers
   */
  writev(request, chunks, areBuffers) {
    const buffers = areBuffers ? chunks : chunks.flatMap((chunk, index) => (index % 2 ? [] : [Buffer.from(chunk, chunks[index + 1])]));
    return this.writeBuffer(request, Buffer.concat(buffers));
  }

  /** @param {Request} request */
  shutdown(request) {
    this.#command("shutdown");
    this.defer(() => request.oncomplete(0));
    return 0;
  }

  /** @param {boolean} isEnabled */
  setKeepAlive(isEnabled) {
    if (isEnabled && !this.#keepsAlive) this.#command("keepalive");
    this.#keepsAlive ||= isEnabled;
    return 0;
  }

  /** @param {() => void} [callback] */
  reset(callback) {
    this.#command("reset");
    this.#release();
    this.close(callback);
    return 0;
  }

  /** @param {() => void} [callback] */
  close(callback) {
    tables().listeners.delete(this);
    this.#command(this.#unread || this.#tail ? "reset" : "close");
    this.#release();
    this.#tail?.timeout.close();
    this.#finishConnect(uv.UV_ECANCELED);
    super.close(callback);
  }
}

/**
 * Applies an input of a connection.
 * @param {any} input
 */
function receive(input) {
  if (input.type === "accept") TCP.accept(input);
  else tables().ends.get(input.connection)?.receive(input);
}

/** Replaces the timeout of idle sockets, for which `net` uses internal timers. */
function installIdleTimeout() {
  const { Socket } = require("node:net");
  // `net` refreshes and clears the timeout under this key.
  const key = /** @type {symbol} */ (Object.getOwnPropertySymbols(new Socket()).find(({ description }) => description === "timeout"));
  /** @this {any} @param {number} delay @param {() => void} [listener] */
  Socket.prototype.setTimeout = function (delay, listener) {
    if (this.destroyed) return this;
    this.timeout = delay;
    this[key]?.close();
    if (delay > 0) this[key] = new Timeout(() => this._onTimeout(), Math.min(delay, 2 ** 31 - 1), { word: "idle_socket" });
    if (listener) this[delay > 0 ? "once" : "removeListener"]("timeout", listener);
    return this;
  };
}

function install() {
  addMethods(TCP.prototype, { ignored: ["setNoDelay", "setTypeOfService", "getTypeOfService"], dualStack: ["bind", "connect"] });
  for (const [name, encoding] of Object.entries(ENCODINGS)) {
    replace(TCP.prototype, {
      /** @this {TCP} @param {unknown} request @param {string} text */
      [`write${name}String`](request, text) {
        return this.writeBuffer(request, Buffer.from(text, encoding));
      },
    });
  }
  replace(binding("tcp_wrap"), { TCP });
  installIdleTimeout();
}

module.exports = { install, receive };
