// @ts-check
// The functions that would escape the simulation. Importing them is harmless, and calling them ends the check.
"use strict";

const crypto = require("node:crypto");
const { isRunning, refuse } = require("./incarnation.js");
const { binding, replace, whenLoaded, wrap } = require("./patch.js");

const MESSAGING = ["BroadcastChannel", "MessageChannel"];

/** The refused exports of each built-in module. */
const EXPORTS = {
  // A hook would see the other nodes.
  async_hooks: ["createHook"],
  child_process: ["exec", "execFile", "execFileSync", "execSync", "fork", "spawn", "spawnSync"],
  cluster: ["fork"],
  // These draw from the generator of OpenSSL.
  crypto: [
    "encapsulate",
    "generateKey",
    "generateKeySync",
    "generateKeyPair",
    "generateKeyPairSync",
    "generatePrime",
    "generatePrimeSync",
    "publicEncrypt",
  ],
  ffi: ["DynamicLibrary", "dlopen"],
  fs: ["openAsBlob", "watch", "watchFile"],
  "fs/promises": ["glob", "watch"],
  http: ["setGlobalProxyFromEnv"],
  http2: ["connect", "createSecureServer", "createServer"],
  https: ["createServer", "get", "request"],
  inspector: ["open"],
  module: ["register", "registerHooks"],
  perf_hooks: ["monitorEventLoopDelay"],
  // A capture callback would swallow the exceptions of other nodes.
  process: ["abort", "chdir", "dlopen", "execve", "kill", "setUncaughtExceptionCaptureCallback"],
  sqlite: ["Database", "DatabaseSync"],
  tls: ["connect", "createServer"],
  // These write real files without `fs`.
  trace_events: ["createTracing"],
  v8: ["setHeapSnapshotNearHeapLimit", "writeHeapSnapshot"],
  // A new context has the real clock and the real random numbers.
  vm: ["createContext", "runInNewContext"],
  wasi: ["WASI"],
  worker_threads: ["Worker", ...MESSAGING],
};

/**
 * @param {unknown} target
 * @param {string[]} names
 * @param {(name: string) => string} subject
 */
function refuseCalls(target, names, subject) {
  for (const name of names) wrap(target, name, (call, args) => (isRunning() ? refuse(subject(name)) : call(...args)));
}

function install() {
  for (const [module, names] of Object.entries(EXPORTS)) {
    /** @type {(exports: unknown) => void} */
    const patch = (exports) => refuseCalls(exports, names, (name) => `${module}.${name}`);
    // The program can reach these without importing them.
    if (["fs/promises", "process"].includes(module)) patch(require(`node:${module}`));
    else whenLoaded(module, patch);
  }
  // Reading the real ones would load their modules.
  for (const name of MESSAGING) {
    replace(globalThis, {
      [name]: function () {
        refuse(name);
      },
    });
  }
  // These would load the real undici, which all nodes would share.
  refuseCalls(Reflect.get(globalThis, "WebAssembly"), ["compileStreaming", "instantiateStreaming"], (name) => `WebAssembly.${name}`);
  refuseCalls(process.report, ["writeReport"], () => "process.report.writeReport");
  refuseCalls(Atomics, ["wait", "waitAsync"], (name) => `Atomics.${name}`);
  refuseCalls(crypto.webcrypto.subtle, ["generateKey"], () => "crypto.subtle.generateKey");
  for (const type of [crypto.DiffieHellman, crypto.DiffieHellmanGroup, crypto.ECDH]) {
    refuseCalls(type.prototype, ["generateKeys"], () => `${type.name}.generateKeys`);
  }

  // Classes and other modules reach the native layer without the exports above.
  const resolver = binding("cares_wrap").ChannelWrap.prototype;
  const queries = Object.getOwnPropertyNames(resolver).filter((name) => /^query|^getHostByAddr$/.test(name));
  refuseCalls(resolver, queries, () => "a query to a DNS server");
  refuseCalls(binding("pipe_wrap").Pipe.prototype, ["bind", "connect", "open"], () => "a Unix socket or a pipe");
  refuseCalls(binding("process_wrap").Process.prototype, ["spawn"], () => "a child process");
  refuseCalls(binding("tls_wrap"), ["wrap"], () => "TLS");
}

module.exports = { install };
