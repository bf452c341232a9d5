// @ts-check
// Keeps each incarnation's changes to `globalThis` and to built-in objects from all others.
//
// All nodes share one realm, because a realm for each start would be slow, and would break `instanceof` for the values
// of built-in modules. Instead, an incarnation's changes are undone when another one runs, and redone when it returns.
"use strict";

const { AsyncLocalStorage } = require("node:async_hooks");
const { EventEmitter } = require("node:events");
const { current, isRunning } = require("./incarnation.js");
const { wrap } = require("./patch.js");

const { defineProperty, deleteProperty, getOwnPropertyDescriptor, ownKeys } = Reflect;

/** @typedef {import("./incarnation.js").Incarnation} Incarnation */
/** @typedef {Map<string | symbol, PropertyDescriptor | undefined>} Properties A deleted property has no descriptor. */

/** @type {Map<object, Properties>} The original properties of the tracked objects. */
const originals = new Map();
/** @type {() => Map<object, Properties>} */
const createChanges = () => new Map();
/** @type {Incarnation | undefined} The incarnation whose changes are in effect. */
let owner;
let hasLoadedModule = false;

/**
 * Makes later changes to an object private.
 * @param {object} target
 */
function track(target) {
  if (!originals.has(target)) originals.set(target, new Map(ownKeys(target).map((key) => [key, getOwnPropertyDescriptor(target, key)])));
}

/** Notes that a module has been evaluated. Only then are all objects compared, since that takes longer than most steps. */
function noteModule() {
  hasLoadedModule = true;
}

/**
 * Returns the properties that differ from the original ones.
 * @param {object} target
 * @param {Properties} original
 */
function findChanges(target, original) {
  /** @type {Properties} */
  const changes = new Map();
  let kept = 0;
  for (const key of ownKeys(target)) {
    const before = original.get(key);
    const after = getOwnPropertyDescriptor(target, key);
    if (before) kept++;
    if (!before || !Object.is(before.value, after?.value) || before.get !== after?.get) changes.set(key, after);
  }
  if (kept < original.size) {
    for (const key of original.keys()) {
      if (!Object.hasOwn(target, key)) changes.set(key, undefined);
    }
  }
  return changes;
}

/**
 * Sets or deletes a property, and returns whether that was possible.
 * @param {object} target
 * @param {string | symbol} key
 * @param {PropertyDescriptor | undefined} descriptor
 */
function put(target, key, descriptor) {
  return descriptor ? defineProperty(target, key, descriptor) : deleteProperty(target, key);
}

/** Records and undoes the changes of the incarnation that ran last. */
function undoChanges() {
  if (!owner) return;
  const changed = owner.local(createChanges);
  for (const target of hasLoadedModule ? originals.keys() : new Set([globalThis, ...changed.keys()])) {
    const original = /** @type {Properties} */ (originals.get(target));
    const changes = findChanges(target, original);
    if (changes.size > 0) changed.set(target, changes);
    else changed.delete(target);
    for (const key of changes.keys()) {
      // Node.js itself defines permanent globals when it loads `undici`.
      if (put(target, key, original.get(key)) || String(key).startsWith("Symbol(undici.")) continue;
      owner.unsupported(`the permanent property ${String(key)} of a built-in object cannot be private to a node`);
    }
  }
  owner = undefined;
  hasLoadedModule = false;
}

/**
 * Puts an incarnation's changes into effect.
 * @param {Incarnation} incarnation
 */
function redoChanges(incarnation) {
  if (owner === incarnation) return;
  undoChanges();
  owner = incarnation;
  for (const [target, changes] of incarnation.local(createChanges)) {
    for (const [key, descriptor] of changes) put(target, key, descriptor);
  }
}

/**
 * Disables a process-wide hook when its node crashes.
 * @param {object} prototype
 * @param {string[]} names The methods that enable the hook.
 */
function disableAtCrash(prototype, names) {
  const createSet = () => {
    /** @type {Set<{ disable: () => void }>} */
    const hooks = new Set();
    current().cleanups.add(() => hooks.forEach((hook) => hook.disable()));
    return hooks;
  };
  for (const name of names) {
    wrap(prototype, name, (call, args, hook) => {
      if (isRunning()) current().local(createSet).add(hook);
      return call(...args);
    });
  }
}

function install() {
  disableAtCrash(AsyncLocalStorage.prototype, ["run", "enterWith"]);
  // A new property is permanent by default, and could not be undone.
  const define = Object.defineProperty;
  Object.defineProperty = (target, key, descriptor) => {
    const isTracked =
      originals.has(/** @type {object} */ (target)) && getOwnPropertyDescriptor(Object(target), key)?.configurable !== false;
    return define(target, key, isTracked ? { ...descriptor, configurable: true } : descriptor);
  };
  const classes = [Array, Buffer, Date, Error, EventEmitter, Function, Map, Number, Object, Promise, Set, String, Symbol];
  for (const target of [globalThis, console, JSON, Math, process, Reflect, ...classes, ...classes.map((type) => type.prototype)])
    track(target);
}

module.exports = { install, noteModule, redoChanges, track, undoChanges };
