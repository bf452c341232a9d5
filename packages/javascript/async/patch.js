// @ts-check
// Replaces parts of Node.js.
"use strict";

/** @type {Map<string, ((exports: any) => void)[]>} */
const pendingPatches = new Map();

/**
 * Sets properties, even those that have only a getter.
 * @param {any} target
 * @param {Record<string, unknown>} values Its getters and setters are copied as such.
 */
function replace(target, values) {
  for (const [key, descriptor] of Object.entries(Object.getOwnPropertyDescriptors(values))) {
    const enumerable = Object.getOwnPropertyDescriptor(target, key)?.enumerable ?? false;
    Object.defineProperty(target, key, { ...descriptor, enumerable });
  }
}

/**
 * Wraps a method, if this version of Node.js has it. The wrapper keeps its properties, such as those for `promisify`.
 * @param {any} target
 * @param {string} name
 * @param {(call: (...args: any[]) => any, args: any[], self: any) => unknown} wrapper `call` runs the original method.
 */
function wrap(target, name, wrapper) {
  const original = target?.[name];
  if (typeof original !== "function") return;
  /** @this {unknown} @param {unknown[]} args */
  function wrapped(...args) {
    return wrapper((...actual) => original.apply(this, actual), args, this);
  }
  for (const key of Reflect.ownKeys(original)) {
    Reflect.defineProperty(wrapped, key, { ...Object.getOwnPropertyDescriptor(original, key) });
  }
  replace(target, { [name]: wrapped });
}

/**
 * Patches a built-in module before the program first gets it. Loading all modules would slow down every process.
 * @param {string} name
 * @param {(exports: any) => void} patch
 */
function whenLoaded(name, patch) {
  pendingPatches.set(name, [...(pendingPatches.get(name) ?? []), patch]);
}

/**
 * Returns a built-in module with its patches.
 * @param {string} name Its name without `node:`.
 */
function loadBuiltin(name) {
  const exports = require(`node:${name}`);
  for (const patch of pendingPatches.get(name) ?? []) patch(exports);
  pendingPatches.delete(name);
  return exports;
}

/**
 * Returns the native half of a built-in module.
 * @param {string} name
 * @returns {any}
 */
function binding(name) {
  return /** @type {any} */ (process).binding(name);
}

module.exports = { binding, loadBuiltin, replace, whenLoaded, wrap };
