// @ts-check
// Gives each incarnation its own listeners, arguments, environment and standard streams, and reports its unhandled errors.
"use strict";

const { writeFileSync } = require("node:fs");
const { Readable, Writable } = require("node:stream");
const { runCallback } = require("./coroutine.js");
const { failure, isAssertion, isSetupError } = require("./errors.js");
const { current, isRunning, refuse } = require("./incarnation.js");
const { replace, whenLoaded, wrap } = require("./patch.js");

const realPid = process.pid;
/** Whether a flag lets Node.js go on after an unhandled rejection. */
const SURVIVES_REJECTIONS = /--unhandled-rejections[= ](warn|none)(?!.*--unhandled-rejections)/.test(
  [process.env.NODE_OPTIONS, ...process.execArgv].join(" "),
);

/** Returns a stream to standard error, since standard output carries the answers. */
function createOutput() {
  const stream = new Writable({
    write(chunk, _, done) {
      writeFileSync(2, chunk);
      done();
    },
  });
  return Object.assign(stream, { fd: 2 });
}

function createInput() {
  return Object.assign(new Readable({ read: () => refuse("reading standard input") }), { fd: 0 });
}

/**
 * Makes a property of `process` private to each incarnation.
 * @param {string} key
 * @param {() => unknown} create
 */
function makePrivate(key, create) {
  const createCell = () => ({ value: create() });
  const ownCell = createCell();
  const cell = () => (isRunning() ? current().local(createCell) : ownCell);
  Object.defineProperty(process, key, {
    get: () => cell().value,
    set(value) {
      cell().value = value;
    },
  });
}

/**
 * Makes the subscribers of `diagnostics_channel` private. Built-in modules hold on to the shared channels, so each one
 * forwards to a copy that belongs to the running incarnation.
 * @param {{ Channel: Function }} exports
 */
function makeChannelsPrivate({ Channel: { prototype } }) {
  const isCopy = Symbol("isCopy");
  /** @type {() => Map<object, any>} */
  const createCopies = () => new Map();
  /** @type {(channel: any) => any} */
  const copyOf = (channel) => {
    if (channel[isCopy] || !isRunning()) return undefined;
    const copies = current().local(createCopies);
    if (!copies.has(channel)) copies.set(channel, { __proto__: prototype, name: channel.name, [isCopy]: true });
    return copies.get(channel);
  };
  for (const name of Object.getOwnPropertyNames(prototype).filter((name) => name !== "constructor")) {
    wrap(prototype, name, (call, args, channel) => {
      const copy = copyOf(channel);
      return copy ? copy[name](...args) : call(...args);
    });
  }
  // A channel with subscribers has another prototype.
  replace(prototype, {
    get hasSubscribers() {
      return copyOf(this)?.hasSubscribers ?? false;
    },
  });
}

/**
 * Passes an unhandled error to the program's listeners as Node.js does. Without one, the step fails.
 * @param {(...args: unknown[]) => boolean} emit
 * @param {unknown[]} args
 */
function emitUnhandled(emit, [event, error, origin]) {
  // Many programs only log these events, which must not hide such errors.
  if (isAssertion(error) || isSetupError(error)) current().fail(error);
  try {
    if (event === "unhandledRejection" && (emit(event, error, origin) || SURVIVES_REJECTIONS)) return true;
    if (!emit("uncaughtException", error, event)) current().fail(error);
  } catch (listenerError) {
    current().fail(listenerError);
  }
  return true;
}

function install() {
  const env = { ...process.env };
  const { argv, execArgv, nextTick } = process;
  makePrivate("env", () => ({ ...env }));
  makePrivate("argv", () => [...argv]);
  makePrivate("execArgv", () => [...execArgv]);
  // Node.js watches a signal through a listener of `newListener`. Without it, signal handlers have no effect.
  makePrivate("_events", () => Object.create(null));
  makePrivate("_eventsCount", () => 0);
  makePrivate("stdin", createInput);
  makePrivate("stdout", createOutput);
  makePrivate("stderr", createOutput);
  Object.assign(console, { _stdout: process.stdout, _stderr: process.stderr });
  whenLoaded("diagnostics_channel", makeChannelsPrivate);
  replace(process, {
    get pid() {
      return 2 + (isRunning() ? current().number : 0);
    },
    ppid: 1,
  });
  // An exception in a tick would otherwise unwind the runtime, which runs the ticks.
  process.nextTick = (callback, ...args) => {
    if (typeof callback === "function") nextTick(runCallback, callback, ...args);
    else nextTick(callback);
  };
  wrap(process, "exit", (exit, [code]) => {
    if (!isRunning()) return exit(code);
    // The step fails even if the program catches or tolerates the exception, which only unwinds the stack.
    const error = new Error(`the program has called process.exit(${code ?? ""})`);
    current().failure ??= failure(error);
    throw error;
  });
  wrap(process, "emit", (emit, args) => {
    const isUnhandled = args[0] === "uncaughtException" || args[0] === "unhandledRejection";
    return isUnhandled && isRunning() ? emitUnhandled(emit, args) : emit(...args);
  });
}

module.exports = { install, realPid };
