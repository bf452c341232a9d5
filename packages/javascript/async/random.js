// @ts-check
// All random numbers, derived from the seed of the step.
"use strict";

const crypto = require("node:crypto");
const { random } = require("../concord_node.js").internal;
const { current } = require("./incarnation.js");
const { afterLatency } = require("./latency.js");
const { replace, wrap } = require("./patch.js");

/** Returns 32 random bits. */
function bits() {
  const { entropy } = current();
  return random(entropy.seed, entropy.draws++);
}

/** Returns a number from 0 up to but excluding 1, with 53 random bits. */
function fraction() {
  return ((bits() >>> 5) * 2 ** 26 + (bits() >>> 6)) / 2 ** 53;
}

/** @param {number} count */
function below(count) {
  return Math.floor(fraction() * count);
}

/**
 * @template {ArrayBufferView | ArrayBuffer} T
 * @param {T} target
 * @param {number} offset In elements of `target`, as is `size`.
 * @param {number} [size]
 */
function fill(target, offset = 0, size) {
  const width = /** @type {any} */ (target).BYTES_PER_ELEMENT ?? 1;
  const all = ArrayBuffer.isView(target) ? new Uint8Array(target.buffer, target.byteOffset, target.byteLength) : new Uint8Array(target);
  const bytes = all.subarray(offset * width, size === undefined ? undefined : (offset + size) * width);
  for (let index = 0; index < bytes.length; index++) bytes[index] = bits();
  return target;
}

/**
 * @param {Buffer} bytes
 * @param {number} version
 */
function formatUuid(bytes, version) {
  bytes[6] = (bytes[6] & 0x0f) | (version << 4);
  bytes[8] = (bytes[8] & 0x3f) | 0x80;
  return bytes.toString("hex").replace(/(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
}

/**
 * Replaces a function of `crypto` that takes an optional callback.
 * @param {string} name
 * @param {(...args: any[]) => unknown} draw
 */
function replaceGenerator(name, draw) {
  wrap(crypto, name, (_, args) => {
    if (typeof args.at(-1) !== "function") return draw(...args);
    const result = draw(...args.slice(0, -1));
    afterLatency("crypto", () => args.at(-1)(null, result));
  });
}

function install() {
  Math.random = fraction;
  for (const name of ["randomBytes", "pseudoRandomBytes", "prng", "rng"]) replaceGenerator(name, (size) => fill(Buffer.alloc(size)));
  for (const name of ["randomFill", "randomFillSync"]) replaceGenerator(name, fill);
  replaceGenerator("randomInt", (first, second) => {
    const [min, max] = second === undefined ? [0, first] : [first, second];
    if (!(min < max)) throw Object.assign(new RangeError('The value of "max" is out of range'), { code: "ERR_OUT_OF_RANGE" });
    return min + below(max - min);
  });
  const randomUUID = () => formatUuid(fill(Buffer.alloc(16)), 4);
  replace(crypto, { randomUUID });
  replaceGenerator("randomUUIDv7", () => {
    const bytes = fill(Buffer.alloc(16));
    bytes.writeUIntBE(Date.now(), 0, 6);
    return formatUuid(bytes, 7);
  });
  // `crypto.getRandomValues` calls this object.
  replace(crypto.webcrypto, { randomUUID, getRandomValues: (/** @type {Uint8Array} */ array) => fill(array) });
}

module.exports = { below, install };
