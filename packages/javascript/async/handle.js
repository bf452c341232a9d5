// @ts-check
// The common part of the objects that replace libuv's sockets. The modules `net` and `dgram` above them are the real ones.
"use strict";

const { AsyncResource } = require("node:async_hooks");
const { current } = require("./incarnation.js");
const { binding } = require("./patch.js");

/** @type {Record<string, number>} The error numbers of libuv, which a handle's methods return. */
const uv = binding("uv");

class Handle {
  fd = -1;
  isClosed = false;
  /** @type {import("./addresses.js").Endpoint | undefined} */
  local;
  /** @type {import("./addresses.js").Endpoint | undefined} */
  remote;
  /** The asynchronous context of the callbacks. */
  resource = new AsyncResource(this.constructor.name);
  #hasRef = true;

  /**
   * Queues a callback in this handle's asynchronous context.
   * @param {() => void} task
   * @param {"poll" | "close"} [phase]
   */
  defer(task, phase) {
    current().defer(() => this.resource.runInAsyncScope(task), phase);
  }

  /** @param {() => void} [callback] */
  close(callback) {
    this.isClosed = true;
    if (callback) this.defer(callback, "close");
  }

  /** @param {object} result */
  getsockname(result) {
    Object.assign(result, this.local);
    return this.local ? 0 : uv.UV_EBADF;
  }

  /** @param {object} result */
  getpeername(result) {
    Object.assign(result, this.remote);
    return this.remote ? 0 : uv.UV_ENOTCONN;
  }

  getAsyncId() {
    return this.resource.asyncId();
  }

  ref() {
    this.#hasRef = true;
  }

  unref() {
    this.#hasRef = false;
  }

  hasRef() {
    return this.#hasRef;
  }
}

/**
 * Adds methods that succeed without an effect, and the IPv6 twins of other methods.
 * @param {any} prototype
 * @param {{ ignored: string[], dualStack: string[] }} names
 */
function addMethods(prototype, { ignored, dualStack }) {
  for (const name of ignored) prototype[name] = () => 0;
  for (const name of dualStack) prototype[`${name}6`] = prototype[name];
}

module.exports = { Handle, addMethods, uv };
