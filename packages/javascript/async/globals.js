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

/** @typedef {InstanceType<typeof import("./incarnation.js").Incarnation>} Incarnation */
/** @typedef {Map<string | symbol, PropertyDescriptor | undefined>} Properties A deleted property has no descriptor. */

/** @type {Map<object, Properties>} The original properties of the tracked objects. */
const originals = new Map();
/** @type {() => Map<object, Properties>} */
const createChanges = () => new Map();
/** @type {Incarnation | undefined} The incarnation whose changes are in effect. */
let owner;
let mustCompareAll = false;
/** Returns whether `globalThis` may differ from its original. */
let hasGlobalChanged = () => true;

/**
 * Makes later changes to an object private.
 * @param {object} target
 */
function track(target) {
  if (!originals.has(target)) originals.set(target, new Map(ownKeys(target).map((key) => [key, getOwnPropertyDescriptor(target, key)])));
}

/** Compares all tracked objects after this step. That takes longer than most steps, so it follows only likely changes. */
function compareAll() {
  mustCompareAll = true;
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
 * Returns a function that detects assignments to `globalThis` and deletions from it. It runs after every step, so it is
 * generated: V8 reads a property with a literal name many times faster than a descriptor.
 */
function watchGlobal() {
  const comparisons = [];
  const values = [];
  for (const name of Object.getOwnPropertyNames(globalThis)) {
    const { get, value } = /** @type {PropertyDescriptor} */ (getOwnPropertyDescriptor(globalThis, name));
    const key = JSON.stringify(name);
    comparisons.push(`is(${get ? `target.__lookupGetter__(${key})` : `target[${key}]`}, values[${values.length}])`);
    values.push(get ?? value);
  }
  const hasValues = new Function("target", "values", "is", `return () => ${comparisons.join(" && ")}`)(globalThis, values, Object.is);
  const countKeys = () => Object.keys(globalThis).length + Object.getOwnPropertySymbols(globalThis).length;
  const count = countKeys();
  return () => countKeys() !== count || !hasValues();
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
  if (!changed.has(globalThis) && hasGlobalChanged()) changed.set(globalThis, new Map());
  for (const target of mustCompareAll ? originals.keys() : changed.keys()) {
    const original = /** @type {Properties} */ (originals.get(target));
    const changes = findChanges(target, original);
    if (changes.size > 0) changed.set(target, changes);
    else changed.delete(target);
    for (const key of changes.keys()) {
      if (put(target, key, original.get(key))) continue;
      owner.unsupported(`the permanent property ${String(key)} of a built-in object cannot be private to a node`);
    }
  }
  owner = undefined;
  mustCompareAll = false;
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
    if (!originals.has(/** @type {object} */ (target))) return define(target, key, descriptor);
    compareAll();
    const isPermanent = getOwnPropertyDescriptor(Object(target), key)?.configurable === false;
    return define(target, key, isPermanent ? descriptor : { ...descriptor, configurable: true });
  };
  // `watchGlobal` does not see a new property that is not enumerable.
  for (const [holder, name] of /** @type {const} */ ([
    [Object, "defineProperties"],
    [Reflect, "defineProperty"],
  ])) {
    wrap(holder, name, (call, args) => {
      if (originals.has(args[0])) compareAll();
      return call(...args);
    });
  }
  const classes = [Array, Buffer, Date, Error, EventEmitter, Function, Map, Number, Object, Promise, Set, String, Symbol];
  for (const target of [globalThis, console, JSON, Math, process, Reflect, ...classes, ...classes.map((type) => type.prototype)])
    track(target);
  hasGlobalChanged = watchGlobal();
}

module.exports = { compareAll, install, redoChanges, track, undoChanges };
