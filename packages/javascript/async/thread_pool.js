// @ts-check
// The work that Node.js gives to its thread pool. Each operation has its own latency, so operations can overtake each other.
"use strict";

const { AsyncResource } = require("node:async_hooks");
const crypto = require("node:crypto");
const { EventEmitter } = require("node:events");
const fs = /** @type {any} */ (require("node:fs"));
const { callbackify } = require("node:util");
const { abortError } = require("./errors.js");
const { Chunks, partsOf } = require("./file_parts.js");
const { changesFiles } = require("./files.js");
const { current, isRunning } = require("./incarnation.js");
const { afterLatency } = require("./latency.js");
const { binding, loadBuiltin, replace, wrap } = require("./patch.js");

/** The functions whose result is a number of bytes, to which the asynchronous forms add the buffer. */
const TRANSFERS = ["read", "readv", "write", "writev"];

/** @type {WeakMap<object, Promise<void>>} Resolves when the operations on a `FileHandle` or a `Dir` have ended. */
const idle = new WeakMap();

/**
 * Runs synchronous work, and returns the arguments of a callback in the style of Node.js.
 * @param {() => unknown[]} work
 * @returns {[any, ...any[]]}
 */
function attempt(work) {
  try {
    return [null, ...work()];
  } catch (error) {
    return [error];
  }
}

/**
 * Runs each part of a function of `fs` at the end of a latency, and passes the result to a callback.
 * @param {string} name
 * @param {any[]} args
 * @param {(error: any, result?: any) => void} callback
 */
function submit(name, args, callback) {
  const resource = new AsyncResource("FileOperation");
  const parts = runFileFunction(name, args);
  const proceed = (resume = () => parts.next()) => {
    let [error, part] = attempt(() => [resume()]);
    while (!error && !part.done && !part.value && !current().directory.interleavesParts) [error, part] = attempt(() => [parts.next()]);
    if (error || part.done) return resource.runInAsyncScope(callback, undefined, error, part?.value);
    if (!part.value) return afterLatency("disk", proceed);
    part.value.then(
      (/** @type {unknown} */ value) => proceed(() => parts.next(value)),
      (/** @type {unknown} */ reason) => proceed(() => parts.throw(reason)),
    );
  };
  afterLatency("disk", proceed, changesFiles(name, args));
}

/**
 * Returns a promise of the result of work that changes no file.
 * @param {() => unknown} work
 */
function promise(work) {
  return new Promise((resolve, reject) => {
    afterLatency("disk", () => {
      const [error, result] = attempt(() => [work()]);
      if (error) reject(error);
      else resolve(result);
    });
  });
}

/**
 * Notes an operation on a `FileHandle` or a `Dir`. The returned promise is a new one, so its rejection can be unhandled.
 * @param {object} owner
 * @param {Promise<any>} operation
 */
async function track(owner, operation) {
  const ended = Promise.allSettled([idle.get(owner), operation]).then(() => {});
  idle.set(owner, ended);
  return operation;
}

/**
 * Runs a file operation after all earlier ones of its owner, as Node.js does for a `Dir` and for closing a `FileHandle`.
 * @param {object} owner
 * @param {() => unknown} work
 */
function afterEarlier(owner, work) {
  const operation = Promise.resolve(idle.get(owner)).then(() => promise(work));
  return track(owner, operation);
}

/**
 * Runs the parts of a function of `fs` with the arguments of an asynchronous form.
 * @param {string} name
 * @param {any[]} args
 */
function* runFileFunction(name, args) {
  const signal = args.at(-1)?.signal;
  if (signal?.aborted) throw abortError(signal);
  const actual = args.map((arg) => (arg instanceof FileHandle ? arg.fd : arg));
  return yield* partsOf(name, actual);
}

/**
 * Returns a promise of the result of a function of `fs`.
 * @param {string} name
 * @param {any[]} args
 */
function filePromise(name, args) {
  const operation = new Promise((resolve, reject) => submit(name, args, (error, result) => (error ? reject(error) : resolve(result))));
  return args[0] instanceof FileHandle ? track(args[0], operation) : operation;
}

/**
 * Returns the arguments of `readSync` for those of `read`, whose buffer is optional.
 * @param {any[]} args
 */
function withBuffer([descriptor, ...rest]) {
  if (ArrayBuffer.isView(rest[0])) return [descriptor, ...rest];
  return [descriptor, rest[0]?.buffer ?? Buffer.alloc(16384), rest[0] ?? {}];
}

/**
 * @param {"writeFile" | "appendFile"} name
 * @param {any[]} args The data may be a stream or another iterable.
 */
async function writeFile(name, [file, data, options]) {
  const isIterable = typeof data === "object" && !ArrayBuffer.isView(data) && (data?.[Symbol.asyncIterator] || data?.[Symbol.iterator]);
  if (!isIterable) return filePromise(name, [file, data, options]);
  if (current().directory.interleavesParts) return filePromise(name, [file, new Chunks(data), options]);
  const chunks = [];
  for await (const chunk of data) chunks.push(Buffer.from(chunk, options?.encoding ?? options));
  return filePromise(name, [file, Buffer.concat(chunks), options]);
}

/** The result of `fs.promises.open`. */
class FileHandle extends EventEmitter {
  /** @param {number} fd */
  constructor(fd) {
    super();
    this.fd = fd;
  }

  /** @param {unknown[]} args */
  async read(...args) {
    const actual = withBuffer([this, ...args]);
    return { bytesRead: await filePromise("read", actual), buffer: actual[1] };
  }

  /** @param {unknown[]} args */
  async readv(...args) {
    return { bytesRead: await filePromise("readv", [this, ...args]), buffers: args[0] };
  }

  /** @param {unknown[]} args */
  async write(...args) {
    return { bytesWritten: await filePromise("write", [this, ...args]), buffer: args[0] };
  }

  /** @param {unknown[]} args */
  async writev(...args) {
    return { bytesWritten: await filePromise("writev", [this, ...args]), buffers: args[0] };
  }

  /** @param {object} [options] */
  createReadStream(options) {
    return fs.createReadStream(null, { ...options, ...this.#streamOptions() });
  }

  /** @param {object} [options] */
  createWriteStream(options) {
    return fs.createWriteStream(null, { ...options, ...this.#streamOptions() });
  }

  #streamOptions() {
    /** @type {(fd: number, done: (error?: unknown) => void) => void} */
    const close = (_, done) => void this.close().then(done, done);
    return { fd: this.fd, fs: { read: fs.read, write: fs.write, writev: fs.writev, fsync: fs.fsync, close } };
  }

  /** @param {object} [options] */
  readLines(options) {
    return loadBuiltin("readline").createInterface({ input: this.createReadStream(options), crlfDelay: Infinity });
  }

  close() {
    return afterEarlier(this, () => {
      if (this.fd === -1) return;
      fs.closeSync(this.fd);
      this.fd = -1;
      this.emit("close");
    });
  }

  [Symbol.asyncDispose ?? Symbol.for("nodejs.asyncDispose")]() {
    return this.close();
  }
}

function installFileCallbacks() {
  const names = Object.keys(fs).filter((name) => `${name}Sync` in fs && name !== "exists");
  for (const name of names) {
    wrap(fs, name, (call, args) => {
      if (!isRunning()) return call(...args);
      // Only `close` may lack a callback.
      const callback = typeof args.at(-1) === "function" ? args.pop() : () => {};
      const actual = name === "read" ? withBuffer(args) : args;
      submit(name, actual, (error, result) => {
        if (error || result === undefined) callback(error);
        else if (TRANSFERS.includes(name)) callback(null, result, actual[1]);
        else callback(null, result);
      });
    });
  }
  // Its form for `promisify` calls this function again.
  wrap(fs, "exists", (_, [file, callback]) => afterLatency("disk", () => callback(fs.existsSync(file))));
  replace(fs.realpath, { native: fs.realpath });
}

function installFilePromises() {
  for (const name of Object.keys(fs.promises).filter((name) => `${name}Sync` in fs)) {
    wrap(fs.promises, name, (call, args) => (isRunning() ? filePromise(name, args) : call(...args)));
  }
  wrap(fs.promises, "open", async (_, [file, flags = "r", mode]) => new FileHandle(await filePromise("open", [file, flags, mode])));
  for (const name of /** @type {const} */ (["writeFile", "appendFile"])) wrap(fs.promises, name, (_, args) => writeFile(name, args));

  const onDescriptor = {
    chmod: "fchmod",
    chown: "fchown",
    datasync: "fdatasync",
    stat: "fstat",
    sync: "fsync",
    truncate: "ftruncate",
    utimes: "futimes",
  };
  for (const [method, name] of Object.entries({
    ...onDescriptor,
    readFile: "readFile",
    writeFile: "writeFile",
    appendFile: "appendFile",
  })) {
    replace(FileHandle.prototype, {
      /** @param {unknown[]} args */
      [method](...args) {
        return fs.promises[name]?.(this, ...args) ?? filePromise(name, [this, ...args]);
      },
    });
  }

  for (const name of ["read", "close"]) {
    wrap(fs.Dir.prototype, name, (_, [callback], folder) => {
      const run = () => afterEarlier(folder, () => folder[`${name}Sync`]());
      return callback ? callbackify(run)(callback) : run();
    });
  }
  /** @this {import("node:fs").Dir} */
  async function* entries() {
    try {
      for (let entry = await this.read(); entry; entry = await this.read()) yield entry;
    } finally {
      await this.close();
    }
  }
  Object.assign(fs.Dir.prototype, { entries, [Symbol.asyncIterator]: entries });
}

function installCompression() {
  for (const type of ["Zlib", "BrotliEncoder", "BrotliDecoder", "ZstdCompress", "ZstdDecompress"]) {
    const prototype = binding("zlib")[type]?.prototype;
    wrap(prototype, "init", (init, args, handle) => {
      handle.afterWrite = args.find((arg) => typeof arg === "function");
      return init(...args);
    });
    wrap(prototype, "write", (_, args, handle) => {
      handle.writeSync(...args);
      afterLatency("zlib", () => handle.afterWrite());
    });
  }
}

/**
 * Calls a synchronous function at once, because the caller may overwrite its buffers afterwards. Only the callback waits.
 * @param {(...args: any[]) => unknown} compute
 * @param {any[]} args The last one is the callback.
 */
function submitCryptography(compute, args) {
  const complete = AsyncResource.bind(args.pop());
  const results = attempt(() => [compute(...args)]);
  afterLatency("crypto", () => complete(...results));
}

function installCryptography() {
  for (const name of ["argon2", "checkPrime", "hkdf", "pbkdf2", "scrypt"]) {
    wrap(crypto, name, (_, args) => submitCryptography(Reflect.get(crypto, `${name}Sync`), args));
  }
  for (const name of ["decapsulate", "diffieHellman", "sign", "verify"]) {
    wrap(crypto, name, (call, args) => (typeof args.at(-1) === "function" ? submitCryptography(call, args) : call(...args)));
  }
}

/** Lets the functions that have no synchronous form use the real threads. */
function installExclusiveWork() {
  const subtle = Object.getPrototypeOf(crypto.webcrypto.subtle);
  /** @type {[unknown, string[]][]} */
  const methods = [
    [subtle, Object.keys(subtle)],
    [Blob.prototype, ["arrayBuffer"]],
    [/** @type {any} */ (globalThis).WebAssembly, ["compile", "instantiate"]],
  ];
  // Some of these functions call each other, and must not wait for the event loop that they have stopped.
  let isBusy = false;
  for (const [target, names] of methods) {
    for (const name of names) {
      // Node.js converts keys without its thread pool.
      const usesPool = target === subtle && !["importKey", "exportKey"].includes(name);
      wrap(target, name, (call, args) => {
        if (isBusy || !isRunning()) return call(...args);
        const result = current().exclusively(async () => {
          isBusy = true;
          try {
            return await call(...args);
          } finally {
            isBusy = false;
          }
        });
        return usesPool ? result.finally(() => new Promise((resolve) => afterLatency("crypto", () => resolve(null)))) : result;
      });
    }
  }
}

function install() {
  installFileCallbacks();
  installFilePromises();
  installCompression();
  installCryptography();
  installExclusiveWork();
}

module.exports = { install };
