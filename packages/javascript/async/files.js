// @ts-check
// The node's directory, and the synchronous functions of `fs`, on which the asynchronous ones are built.
//
// The program sees its directory under a fixed path such as `/node-a`. The real one is a temporary folder.
"use strict";

const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");
const { fileURLToPath } = require("node:url");
const { nameOf } = require("./addresses.js");
const { current, isRunning, refuse } = require("./incarnation.js");
const { replace, wrap } = require("./patch.js");
const { realPid } = require("./process.js");
const { below } = require("./random.js");
const { EPOCH } = require("./time.js");

const PREFIX = "concord-async-";
const HOUR = 3_600_000;
const { O_WRONLY, O_RDWR, O_CREAT, O_TRUNC } = fs.constants;
const WRITE_FLAGS = O_WRONLY | O_RDWR | O_CREAT | O_TRUNC;
const { cwd, kill } = process;
const temporaryFolder = os.tmpdir();

/** @type {(flags: unknown) => boolean} */
const opensForWriting = (flags) => (typeof flags === "number" ? (flags & WRITE_FLAGS) !== 0 : /[wa+]/.test(String(flags ?? "")));

/** The functions that take paths. Each leading argument is read, written, opened with flags, or no path. */
const PATH_ARGUMENTS = {
  read: ["access", "exists", "lstat", "opendir", "readdir", "readlink", "realpath", "stat", "statfs"],
  write: [
    "appendFile",
    "chmod",
    "chown",
    "lchmod",
    "lchown",
    "lutimes",
    "mkdir",
    "rm",
    "rmdir",
    "truncate",
    "unlink",
    "utimes",
    "writeFile",
  ],
  open: ["open", "readFile"],
  "read write": ["copyFile", "cp"],
  "write write": ["link", "rename"],
  // A link to the outside would let later writes escape.
  "target write": ["symlink"],
};

/** The functions that change a file even through a read-only descriptor. */
const METADATA_WRITES = ["fchmod", "fchown", "futimes"];
/** The functions that change a file through its descriptor. */
const DESCRIPTOR_WRITES = [...METADATA_WRITES, "ftruncate", "write", "writev"];
const WRITES = new Set([
  ...DESCRIPTOR_WRITES,
  ...Object.entries(PATH_ARGUMENTS).flatMap(([uses, names]) => (uses.includes("write") ? names : [])),
  "mkdtemp",
]);

/**
 * Returns whether a call of a function of `fs` may change a file. The standard streams are no files.
 * @param {string} name Its name without `Sync`.
 * @param {any[]} args
 */
function changesFiles(name, [file, options]) {
  if (file === 1 || file === 2) return false;
  return WRITES.has(name) || (PATH_ARGUMENTS.open.includes(name) && opensForWriting(name === "open" ? options : options?.flag));
}

/** @type {string | undefined} The folder of all directories of this process. */
let root;
/** Whether a function of `fs` is running, whose nested calls already have real paths. */
let isNested = false;

class Directory {
  /** @type {string | undefined} */
  #realPath;
  /** @type {number | undefined} The node's date at the changes that still have real times. */
  #changedAt;
  /** @type {Map<string, number>} The times of modification, by `identify`. */
  #times = new Map();

  /** @param {number} node */
  constructor(node) {
    this.path = path.resolve(`/node-${nameOf(node)}`);
  }

  /** Returns the path of the real folder. Creating it only now keeps the starts of most programs fast. */
  realPath() {
    root ??= createRoot();
    this.#realPath ??= fs.mkdtempSync(root + path.sep);
    return this.#realPath;
  }

  /** Notes that a file is about to change. */
  noteChange() {
    const date = current().clock.date();
    if (date !== this.#changedAt) this.#stamp();
    this.#changedAt = date;
  }

  /**
   * Returns the virtual time of a file's last modification. It is constant for a file outside the directory.
   * @param {fs.Stats} status
   */
  modifiedAt(status) {
    this.#stamp();
    return this.#times.get(identify(status)) ?? EPOCH;
  }

  /** Gives the changed files their virtual time. The real file system knows best which files a call has changed. */
  #stamp() {
    if (this.#changedAt === undefined || !this.#realPath) return;
    this.#times.clear();
    const files = [this.#realPath];
    for (const file of files) {
      const status = fs.lstatSync(file);
      // `ctime` is always real, so an `mtime` near it comes from neither an earlier stamp nor the program's `utimes`.
      const isReal = Math.abs(status.ctimeMs - status.mtimeMs) < HOUR;
      const time = isReal ? this.#changedAt : Math.round(status.mtimeMs);
      if (isReal) fs.lutimesSync(file, time / 1000, time / 1000);
      this.#times.set(identify(status), time);
      if (status.isDirectory()) files.push(...fs.readdirSync(file).map((name) => path.join(file, name)));
    }
    this.#changedAt = undefined;
  }

  /**
   * Replaces the real path in a string, in an error, or in the entries of a folder.
   * @param {any} value
   * @returns {any}
   */
  conceal(value) {
    if (typeof value === "string") return this.#realPath ? value.replaceAll(this.#realPath, this.path) : value;
    if (Array.isArray(value)) return value.map((item) => this.conceal(item));
    if (value instanceof Error || value instanceof fs.Dirent) {
      for (const key of ["message", "path", "parentPath", "dest"]) {
        if (Object.hasOwn(value, key)) Reflect.set(value, key, this.conceal(Reflect.get(value, key)));
      }
    }
    if (value instanceof fs.Dir) replace(value, { path: this.conceal(value.path) });
    return value;
  }

  remove() {
    if (this.#realPath) removeFolder(this.#realPath);
  }
}

/** @param {fs.Stats} status */
function identify({ dev, ino }) {
  return `${Number(dev)}:${Number(ino)}`;
}

/** @param {string} folder */
function removeFolder(folder) {
  fs.rmSync(folder, { recursive: true, force: true });
}

/** Creates the folder of this process, and removes those of processes that were killed. */
function createRoot() {
  for (const name of fs.readdirSync(temporaryFolder)) {
    const owner = name.match(`^${PREFIX}(\\d+)-\\w{6}$`)?.[1];
    try {
      if (owner && !isAlive(Number(owner))) removeFolder(path.join(temporaryFolder, name));
    } catch {
      // The folder belongs to another user, or another process is removing it.
    }
  }
  return fs.realpathSync(fs.mkdtempSync(path.join(temporaryFolder, `${PREFIX}${realPid}-`)));
}

/** @param {number} id */
function isAlive(id) {
  try {
    return kill.call(process, id, 0);
  } catch (error) {
    return /** @type {NodeJS.ErrnoException} */ (error).code !== "ESRCH";
  }
}

function removeDirectories() {
  if (root) removeFolder(root);
}

/**
 * Returns the argument that the real function gets for a path or a file descriptor.
 * @param {unknown} file
 * @param {boolean} isWritten
 */
function toReal(file, isWritten) {
  if (typeof file === "number") return realDescriptor(file);
  const name = file instanceof URL ? fileURLToPath(file) : Buffer.isBuffer(file) ? file.toString() : file;
  if (typeof name !== "string" || name === "" || name === os.devNull) return file;
  if (name === "/dev/stdout" || name === "/dev/stderr") return "/dev/stderr";
  if (/^\/dev\/(stdin|u?random)$/.test(name)) refuse(`reading ${name}`);
  const { directory } = current();
  const absolute = path.resolve(directory.path, name);
  if (!(absolute + path.sep).startsWith(directory.path + path.sep)) {
    return isWritten ? refuse(`writing to ${absolute}, outside the node's directory,`) : absolute;
  }
  return directory.realPath() + absolute.slice(directory.path.length);
}

/** Returns the real descriptors by the program's own numbers, which do not depend on other nodes. */
function createDescriptors() {
  /** @type {Map<number, { real: number, isOutside: boolean }>} */
  const descriptors = new Map();
  current().cleanups.add(() => descriptors.forEach(({ real }) => fs.closeSync(real)));
  return descriptors;
}

/** @param {number} descriptor */
function realDescriptor(descriptor) {
  if (descriptor === 0) refuse("reading standard input");
  if (descriptor === 1 || descriptor === 2) return 2;
  // No process has the highest descriptor, so the real function reports EBADF.
  return current().local(createDescriptors).get(descriptor)?.real ?? 2 ** 31 - 1;
}

/**
 * Wraps a function for the program. The runtime's own calls and nested calls reach the real one.
 * @param {any} target
 * @param {string} name
 * @param {(call: (...args: any[]) => any, args: any[]) => unknown} wrapper
 */
function intercept(target, name, wrapper) {
  wrap(target, name, (call, args) => {
    if (isNested || !isRunning()) return call(...args);
    const { directory } = current();
    isNested = true;
    try {
      if (changesFiles(name.replace(/Sync$/, ""), args)) directory.noteChange();
      return normalize(directory.conceal(wrapper(call, args)));
    } catch (error) {
      throw directory.conceal(error);
    } finally {
      isNested = false;
    }
  });
}

/**
 * Replaces the real times and inode number in the status of a file.
 * @param {any} result
 */
function normalize(result) {
  if (result?.mtimeMs === undefined) return result;
  const number = typeof result.ino === "bigint" ? BigInt : Number;
  const date = current().directory.modifiedAt(result);
  for (const time of ["atime", "mtime", "ctime", "birthtime"]) {
    Object.assign(result, { [time]: new Date(date), [`${time}Ms`]: number(date) });
    if (number === BigInt) result[`${time}Ns`] = BigInt(date) * 1_000_000n;
  }
  return Object.assign(result, { dev: number(0), ino: number(0) });
}

/**
 * @param {string} name
 * @param {string[]} uses
 * @param {any[]} args
 */
function realArguments(name, uses, args) {
  return args.map((arg, index) => {
    const use = uses[index];
    if (use === "target" && /^[/\\]|\.\./.test(String(arg))) refuse(`fs.${name} with an absolute target or ".."`);
    if (!use || use === "target") return arg;
    return toReal(arg, use === "write" || (use === "open" && changesFiles(name, args)));
  });
}

function install() {
  const originals = { ...fs };
  for (const [uses, names] of Object.entries(PATH_ARGUMENTS)) {
    for (const name of names) {
      intercept(fs, `${name}Sync`, (call, args) => {
        const actual = realArguments(name, uses.split(" "), args);
        const result = call(...actual);
        if (name !== "open") return result;
        const descriptors = current().local(createDescriptors);
        let descriptor = 3;
        while (descriptors.has(descriptor)) descriptor++;
        descriptors.set(descriptor, { real: result, isOutside: !root || !actual[0].startsWith(root + path.sep) });
        return descriptor;
      });
    }
  }
  intercept(fs.realpathSync, "native", (call, [file, options]) => call(toReal(file, false), options));
  for (const name of [...DESCRIPTOR_WRITES, "fstat", "read", "readv"]) {
    intercept(fs, `${name}Sync`, (call, [descriptor, ...rest]) => {
      const real = realDescriptor(descriptor);
      const isOutside = real === 2 || current().local(createDescriptors).get(descriptor)?.isOutside;
      if (isOutside && METADATA_WRITES.includes(name)) refuse(`fs.${name} of a file outside the node's directory`);
      return call(real, ...rest);
    });
  }
  // A sync only checks its descriptor.
  for (const name of ["fsyncSync", "fdatasyncSync"])
    intercept(fs, name, (_, [descriptor]) => void fs.fstatSync(realDescriptor(descriptor)));
  intercept(fs, "closeSync", (close, [descriptor]) => {
    if (descriptor > 2) close(realDescriptor(descriptor));
    current().local(createDescriptors).delete(descriptor);
  });
  intercept(fs, "mkdtempSync", (_, [prefix]) => {
    const folder =
      prefix +
      below(36 ** 6)
        .toString(36)
        .padStart(6, "0");
    fs.mkdirSync(/** @type {string} */ (toReal(folder, true)));
    return folder;
  });
  intercept(fs.Dir.prototype, "readSync", (call, args) => call(...args));
  // Any other function, such as one of a later release, could reach the real files.
  for (const [name, original] of Object.entries(originals)) {
    if (name.endsWith("Sync") && Reflect.get(fs, name) === original) intercept(fs, name, () => refuse(`fs.${name.slice(0, -4)}`));
  }
  replace(os, { tmpdir: () => (isRunning() ? current().directory.path : temporaryFolder) });
  replace(process, { cwd: () => (isRunning() ? current().directory.path : cwd()) });
}

module.exports = { Directory, changesFiles, install, removeDirectories };
