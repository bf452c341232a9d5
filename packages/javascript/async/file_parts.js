// @ts-check
// The functions of `fs` that consist of several system calls.
//
// Each one is a generator. Its asynchronous form lets other tasks run at a plain `yield`, and awaits a yielded promise.
// Arguments with which the real function changes nothing go to that function, so that the errors are the real ones.
"use strict";

const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");
const { abortError } = require("./errors.js");
const { isProgramCall, pathOf } = require("./files.js");
const { wrap } = require("./patch.js");
const { below } = require("./random.js");

/** @typedef {Generator<Promise<unknown> | undefined, any, any>} Parts */

/** @type {Record<string, (...args: any[]) => any>} The functions of `files.js`, by their names without `Sync`. */
const system = {};

/** @type {(options: any) => Record<string, any>} */
const toOptions = (options) => (typeof options === "string" ? { encoding: options } : (options ?? {}));

/**
 * Returns the status of a file, or undefined after any error.
 * @param {unknown} file
 * @param {"stat" | "lstat"} name
 * @returns {fs.Stats | undefined}
 */
function statusOf(file, name) {
  try {
    return system[name](file, { throwIfNoEntry: false });
  } catch {
    return undefined;
  }
}

/**
 * Opens a file unless it is a descriptor, uses it, and closes it.
 * @param {unknown} file
 * @param {{ flag: unknown, mode?: unknown, signal?: AbortSignal }} options
 * @param {(descriptor: number) => any} use It may return further parts.
 * @returns {Parts}
 */
function* withFile(file, { flag, mode, signal }, use) {
  const descriptor = typeof file === "number" ? file : system.open(file, flag, mode);
  try {
    if (descriptor !== file) yield;
    if (signal?.aborted) throw abortError(signal);
    const result = use(descriptor);
    return result?.next ? yield* result : result;
  } finally {
    if (descriptor !== file) system.close(descriptor);
  }
}

/** Marks a stream or another iterable as the data of `writeFile`, which only its form with promises accepts. */
class Chunks {
  /** @param {AsyncIterable<unknown> | Iterable<unknown>} source */
  constructor(source) {
    this.iterator = (async function* () {
      yield* source;
    })();
  }
}

/** @type {(file: unknown, data: unknown, options: unknown, defaultFlag: string) => Parts} */
function* writeFile(file, data, options, defaultFlag) {
  const { encoding, flag, flush, mode, signal } = toOptions(options);
  const isValid = typeof data === "string" || ArrayBuffer.isView(data) || data instanceof Chunks;
  if (!isValid || (encoding && !Buffer.isEncoding(encoding))) system.writeFile(os.devNull, data, { encoding });
  /** @type {(chunk: any) => ArrayBufferView} */
  const encode = (chunk) => (ArrayBuffer.isView(chunk) ? chunk : Buffer.from(chunk, encoding));
  /** @type {(descriptor: number) => Parts} */
  function* write(descriptor) {
    if (data instanceof Chunks) {
      for (let chunk = yield data.iterator.next(); !chunk.done; chunk = yield data.iterator.next()) {
        if (signal?.aborted) throw abortError(signal);
        system.write(descriptor, encode(chunk.value));
        yield;
      }
    } else {
      system.write(descriptor, encode(data));
    }
    if (!flush) return;
    yield;
    system.fsync(descriptor);
  }
  yield* withFile(file, { flag: flag || defaultFlag, mode, signal }, write);
}

/** @type {(file: unknown, options: unknown) => Parts} */
function readFile(file, options) {
  const { flag, signal } = toOptions(options);
  return withFile(file, { flag: flag ?? "r", signal }, (descriptor) => system.readFile(descriptor, options));
}

/** @type {(from: unknown, to: unknown, flags?: number) => Parts} */
function* copyFile(from, to, flags = 0) {
  const source = statusOf(from, "stat");
  const target = statusOf(to, "stat");
  const canWrite = target
    ? source && target.isFile() && !(flags & fs.constants.COPYFILE_EXCL) && system.realpath(from) !== system.realpath(to)
    : pathOf(to) && statusOf(path.dirname(pathOf(to)), "stat")?.isDirectory();
  if (!source || !canWrite) return system.copyFile(from, to, flags);
  const data = system.readFile(from);
  yield* withFile(to, { flag: "w" }, (descriptor) => {
    system.fchmod(descriptor, source.mode);
    system.write(descriptor, data);
  });
}

/** @type {(source: unknown, destination: unknown, options?: Record<string, any>) => Parts} */
function* cp(source, destination, options = {}) {
  const { filter, ...rest } = options;
  const [from, to] = [source, destination].map(pathOf);
  if (!from || !to) return system.cp(source, destination, rest);
  const isIncluded = filter ? filter(from, to) : true;
  if (!(isIncluded instanceof Promise ? yield isIncluded : isIncluded)) return;
  const [original, replaced] = [from, to].map((file) => statusOf(file, options.dereference ? "stat" : "lstat"));
  const isInside = (path.resolve(to) + path.sep).startsWith(path.resolve(from) + path.sep);
  if (!original || isInside || (replaced && replaced.isDirectory() !== original.isDirectory())) return system.cp(from, to, rest);
  yield* mkdir(path.dirname(to), { recursive: true });
  if (original.isDirectory() && options.recursive) {
    if (!replaced) system.mkdir(to);
    for (const name of system.readdir(from)) {
      yield;
      yield* cp(path.join(from, name), path.join(to, name), options);
    }
    if (!replaced) system.chmod(to, original.mode);
  } else if (!original.isFile()) {
    system.cp(from, to, rest);
  } else if (replaced && options.force === false) {
    if (options.errorOnExist) system.cp(from, to, rest);
  } else {
    if (replaced) {
      system.unlink(to);
      yield;
    }
    yield* copyFile(from, to, options.mode);
    if (options.preserveTimestamps) system.utimes(to, original.atime, original.mtime);
  }
}

/** @type {(folder: unknown, options: any) => Parts} */
function* mkdir(folder, options) {
  if (options?.recursive !== true || !pathOf(folder)) return system.mkdir(folder, options);
  const whole = path.resolve(pathOf(folder));
  let first;
  for (;;) {
    // Another task may have created or removed a folder since the last round.
    let next = whole;
    while (!system.exists(path.dirname(next))) next = path.dirname(next);
    const created = system.mkdir(next, options);
    first ??= created;
    if (next === whole) return first;
    yield;
  }
}

/** @type {(file: string, isFolder: boolean, retries: number) => Parts} */
function* removeTree(file, isFolder, retries) {
  try {
    if (!isFolder) return system.unlink(file);
    for (const entry of system.readdir(file, { withFileTypes: true })) {
      yield* removeTree(path.join(file, entry.name), entry.isDirectory(), retries);
      yield;
    }
    system.rmdir(file);
  } catch (/** @type {any} */ error) {
    if (error.code === "ENOTEMPTY" && retries > 0) yield* removeTree(file, isFolder, retries - 1);
    else if (error.code !== "ENOENT") throw error;
  }
}

/** @type {(file: unknown, options: any) => Parts} */
function* rm(file, options) {
  const status = statusOf(file, "lstat");
  if (!status || (status.isDirectory() && !options?.recursive)) return system.rm(file, options);
  yield* removeTree(pathOf(file), status.isDirectory(), options?.maxRetries ?? 0);
}

/** @type {Record<string, (...args: any[]) => Parts>} */
const COMPOSITES = {
  appendFile: (file, data, options) => writeFile(file, data, options, "a"),
  copyFile,
  cp,
  mkdir,
  *mkdtemp(prefix) {
    const suffix = below(36 ** 6).toString(36);
    const folder = prefix + suffix.padStart(6, "0");
    yield* mkdir(folder, {});
    return folder;
  },
  readFile,
  rm,
  *rmdir(folder, options) {
    return options?.recursive && statusOf(folder, "lstat")?.isDirectory() ? yield* rm(folder, options) : system.rmdir(folder, options);
  },
  truncate: (file, length) => withFile(file, { flag: "r+" }, (descriptor) => system.ftruncate(descriptor, length)),
  writeFile: (file, data, options) => writeFile(file, data, options, "w"),
};

/**
 * Runs any function of `fs`.
 * @param {string} name Its name without `Sync`.
 * @param {unknown[]} args
 * @returns {Parts}
 */
function* partsOf(name, args) {
  return name in COMPOSITES ? yield* COMPOSITES[name](...args) : system[name](...args);
}

function install() {
  for (const name of Object.keys(fs).filter((name) => name.endsWith("Sync"))) system[name.slice(0, -4)] = Reflect.get(fs, name);
  for (const [name, composite] of Object.entries(COMPOSITES)) {
    wrap(fs, `${name}Sync`, (call, args) => {
      if (!isProgramCall()) return call(...args);
      const parts = composite(...args);
      for (;;) {
        const { done, value } = parts.next();
        if (done) return value;
        if (value) throw new TypeError(`the filter of fs.${name}Sync must not return a promise`);
      }
    });
  }
}

module.exports = { Chunks, install, partsOf };
