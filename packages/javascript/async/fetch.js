// @ts-check
// `fetch` and its classes, which come from the library undici inside Node.js. It has connections, timers and a parser in
// its globals, so each incarnation evaluates a copy at its first use, on the virtual sockets.
"use strict";

const vm = require("node:vm");
const { current, refuse } = require("./incarnation.js");
const { binding, loadBuiltin, replace, whenLoaded } = require("./patch.js");

const MODULE = "internal/deps/undici/undici";
const CLASSES = ["CloseEvent", "ErrorEvent", "EventSource", "FormData", "Headers", "MessageEvent", "Request", "Response", "WebSocket"];

const { Instance, Module } = /** @type {any} */ (globalThis).WebAssembly ?? {};

/** @type {Function | undefined} */
let evaluate;
/** @type {object | undefined} */
let parser;

/**
 * Compiles the HTTP parser, which is undici's only WebAssembly module, once for all copies.
 * @param {Uint8Array} bytes
 */
function compileParser(bytes) {
  parser ??= new Module(bytes);
  return parser;
}

const cachingWebAssembly = {
  Instance,
  Module: compileParser,
  compile: async (/** @type {Uint8Array} */ bytes) => compileParser(bytes),
  instantiate: async (/** @type {object} */ module, /** @type {object} */ imports) => new Instance(module, imports),
};

function compile() {
  const source = binding("natives")[MODULE] ?? refuse("in this build of Node.js, fetch");
  return vm.compileFunction(source, ["exports", "require", "module", "WebAssembly"], { filename: `node:${MODULE}` });
}

function createCopy() {
  evaluate ??= compile();
  /** @type {{ exports: Record<string, any> }} */
  const module = { exports: {} };
  evaluate(module.exports, (/** @type {string} */ name) => loadBuiltin(name.replace(/^node:/, "")), module, cachingWebAssembly);
  for (const [name, constructor] of proxies) {
    if (module.exports[name]) replace(module.exports[name].prototype, { constructor });
  }
  return module.exports;
}

const undici = () => current().local(createCopy);

/**
 * Returns a proxy for a class of the running incarnation's copy. Many libraries only test whether the class exists,
 * which must not evaluate a copy.
 * @param {string} name
 */
function createProxy(name) {
  // A bound function can be constructed, but has no permanent `prototype` that the proxy would have to report.
  return new Proxy(class {}.bind(null), {
    construct: (_, args, target) => Reflect.construct(undici()[name], args, target),
    defineProperty: (_, key, descriptor) => Reflect.defineProperty(undici()[name], key, descriptor),
    deleteProperty: (_, key) => Reflect.deleteProperty(undici()[name], key),
    get: (_, key) => undici()[name][key],
    getOwnPropertyDescriptor(_, key) {
      const descriptor = Reflect.getOwnPropertyDescriptor(undici()[name], key);
      return descriptor && { ...descriptor, configurable: true };
    },
    has: (_, key) => key in undici()[name],
    ownKeys: () => Reflect.ownKeys(undici()[name]),
  });
}

const proxies = new Map(CLASSES.map((name) => [name, createProxy(name)]));

/** @param {object} holder */
function replaceClasses(holder) {
  for (const [name, proxy] of proxies) {
    // Even reading the descriptor of the original can load the real undici.
    if (name in holder && Reflect.deleteProperty(holder, name)) {
      Object.defineProperty(holder, name, { value: proxy, configurable: true, writable: true, enumerable: holder !== globalThis });
    }
  }
}

function install() {
  if ("fetch" in globalThis) replace(globalThis, { fetch: (/** @type {unknown[]} */ ...args) => undici().fetch(...args) });
  replaceClasses(globalThis);
  whenLoaded("http", replaceClasses);
}

module.exports = { install };
