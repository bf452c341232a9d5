// @ts-check
// Confines the synchronous functions of `fs`, on which all others are built, to the node's directory.
"use strict";

const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");
const { fileURLToPath } = require("node:url");
const { ENTRY_EFFECTS, OpenFile, hasFlag } = require("./file_effects.js");
const { current, isRunning, refuse } = require("./incarnation.js");
const { replace, wrap } = require("./patch.js");

const { O_WRONLY, O_RDWR, O_CREAT, O_TRUNC } = fs.constants;
const WRITE_FLAGS = O_WRONLY | O_RDWR | O_CREAT | O_TRUNC;
const { cwd } = process;
const temporaryFolder = os.tmpdir();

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

/** @type {Record<string, "statSync" | "lstatSync" | undefined>} The functions that advance `ctime`, and how to find their file. */
const STATUS_CHANGES = {
  chmod: "statSync",
  chown: "statSync",
  utimes: "statSync",
  lchown: "lstatSync",
  link: "lstatSync",
  lutimes: "lstatSync",
  rename: "lstatSync",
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
  return WRITES.has(name) || (PATH_ARGUMENTS.open.includes(name) && hasFlag(name === "open" ? options : options?.flag, WRITE_FLAGS));
}

/** Whether a function of `fs` is running, whose nested calls already have real paths. */
let isNested = false;

const isProgramCall = () => !isNested && isRunning();

/**
 * Returns a path as a string, which is empty for any other value.
 * @param {unknown} file
 */
function pathOf(file) {
  if (file instanceof URL) return fileURLToPath(file);
  if (file instanceof Uint8Array) return Buffer.from(file).toString();
  return typeof file === "string" ? file : "";
}

/**
 * Returns the argument that the real function gets for a path or a file descriptor.
 * @param {unknown} file
 * @param {"read" | "write" | "create" | "mkdir"} use
 */
function toReal(file, use) {
  if (typeof file === "number") return realDescriptor(file);
  const name = pathOf(file);
  if (name === "" || name === os.devNull) return file;
  if (name === "/dev/stdout" || name === "/dev/stderr") return "/dev/stderr";
  if (/^\/dev\/(stdin|u?random)$/.test(name)) refuse(`reading ${name}`);
  const { directory, isStarting } = current();
  const absolute = path.resolve(directory.path, name);
  // Loggers make sure that their folder exists, which changes nothing if it does.
  if (use === "mkdir" && !directory.toReal(absolute) && fs.existsSync(absolute)) return absolute;
  if (isStarting && (use === "create" || use === "mkdir")) directory.prepare(absolute);
  return directory.toReal(absolute) ?? (use === "read" ? absolute : refuse(`writing to ${absolute}, outside the node's directory,`));
}

/** Returns the open files by the program's own numbers, which do not depend on other nodes. */
function createDescriptors() {
  /** @type {Map<number, { real: number }>} */
  const descriptors = new Map();
  current().cleanups.add(() => descriptors.forEach(({ real }) => fs.closeSync(real)));
  return descriptors;
}

/**
 * Returns the file of a descriptor, if it is one of the node's own.
 * @param {number} descriptor
 */
function ownFile(descriptor) {
  const file = current().local(createDescriptors).get(descriptor);
  return file instanceof OpenFile ? file : undefined;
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
    if (!isProgramCall()) return call(...args);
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
  for (const [time, date] of Object.entries(current().directory.timesOf(result))) {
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
    if (use !== "open") return toReal(arg, name === "mkdir" ? name : /** @type {"read" | "write"} */ (use));
    if (!changesFiles(name, args)) return toReal(arg, "read");
    return toReal(arg, name === "open" && hasFlag(args[1], O_CREAT) ? "create" : "write");
  });
}

/**
 * Opens a real path, and returns the program's descriptor.
 * @param {() => number} action
 * @param {any[]} args
 */
function open(action, [file, flags]) {
  const descriptors = current().local(createDescriptors);
  let descriptor = 3;
  while (descriptors.has(descriptor)) descriptor++;
  descriptors.set(descriptor, current().directory.owns(file) ? new OpenFile(file, flags, action) : { real: action() });
  return descriptor;
}

/**
 * @param {string} name
 * @param {string[]} uses
 */
function interceptPaths(name, uses) {
  intercept(fs, `${name}Sync`, (call, args) => {
    const { directory } = current();
    const actual = realArguments(name, uses, args);
    const action = () => {
      const result = call(...actual);
      const stat = STATUS_CHANGES[name];
      const target = actual[uses.length - 1];
      if (stat && directory.owns(target)) directory.noteStatusChange(fs[stat](target), name);
      return result;
    };
    const paths = changesFiles(name, args) ? actual.filter((_, index) => ["write", "open"].includes(uses[index])) : [];
    const entryEffect = paths.every((file) => directory.owns(file)) && ENTRY_EFFECTS[name];
    const result = name === "open" ? open(action, actual) : entryEffect ? entryEffect(action, ...actual) : action();
    for (const file of paths) directory.written.add(directory.conceal(file));
    const read = name === "readFile" && ownFile(args[0]);
    if (read) read.position = Math.max(read.position, read.size());
    const additions = name === "readdir" && directory.additionsTo(actual[0]);
    if (!additions) return result;
    return [...new Map([...result, ...call(additions, args[1])].map((entry) => [String(entry.name ?? entry), entry])).values()];
  });
}

/** @type {(position: any) => number | undefined} Returns undefined if a transfer uses the descriptor's offset. */
const toPosition = (position) => (["number", "bigint"].includes(typeof position) && position >= 0 ? Number(position) : undefined);

/** @type {(view: ArrayBufferView) => Buffer} */
const toBuffer = ({ buffer, byteOffset, byteLength }) => Buffer.from(buffer, byteOffset, byteLength);

/**
 * Returns the offset, length and position that follow the buffer of a read or a write, either directly or in an object.
 * @param {any[]} args
 */
function rangeOf([offset, length, position]) {
  return offset !== null && typeof offset === "object" ? offset : { offset, length, position };
}

/**
 * Returns the bytes and the position of a write, or undefined if the real function rejects its arguments.
 * @param {string} name
 * @param {any[]} args Those after the descriptor.
 */
function parseWrite(name, [data, ...rest]) {
  if (name === "writev") {
    const areViews = Array.isArray(data) && data.every(ArrayBuffer.isView);
    return areViews ? { bytes: Buffer.concat(data.map(toBuffer)), position: rest[0] } : undefined;
  }
  if (typeof data === "string") return { bytes: Buffer.from(data, Buffer.isEncoding(rest[1]) ? rest[1] : "utf8"), position: rest[0] };
  if (!ArrayBuffer.isView(data)) return undefined;
  const { offset, length, position } = rangeOf(rest);
  const start = offset ?? 0;
  const end = typeof length === "number" ? start + length : data.byteLength;
  const isValid = Number.isInteger(start) && start >= 0 && start <= end && end <= data.byteLength;
  return isValid ? { bytes: toBuffer(data).subarray(start, end), position } : undefined;
}

function interceptDescriptors() {
  for (const name of ["write", "writev"]) {
    intercept(fs, `${name}Sync`, (call, [descriptor, ...rest]) => {
      const file = ownFile(descriptor);
      const write = parseWrite(name, rest);
      if (file && write?.bytes.length) return file.write(write.bytes, toPosition(write.position));
      const { failure, isMuted } = current();
      return write && (failure?.crashed || isMuted) ? write.bytes.length : call(realDescriptor(descriptor), ...rest);
    });
  }
  for (const name of ["read", "readv"]) {
    intercept(fs, `${name}Sync`, (call, [descriptor, buffer, ...rest]) => {
      const length = call(realDescriptor(descriptor), buffer, ...rest);
      const file = ownFile(descriptor);
      if (file && toPosition(name === "read" ? rangeOf(rest).position : rest[0]) === undefined) file.position += length;
      return length;
    });
  }
  for (const name of METADATA_WRITES) {
    intercept(fs, `${name}Sync`, (call, [descriptor, ...rest]) => {
      const real = realDescriptor(descriptor);
      const isOpen = real === 2 || current().local(createDescriptors).has(descriptor);
      if (isOpen && !ownFile(descriptor)) refuse(`fs.${name} of a file outside the node's directory`);
      call(real, ...rest);
      current().directory.noteStatusChange(fs.fstatSync(real), name);
    });
  }
  intercept(fs, "fstatSync", (call, [descriptor, options]) => call(realDescriptor(descriptor), options));
  intercept(fs, "ftruncateSync", (call, [descriptor, length]) => {
    const file = ownFile(descriptor);
    return file ? file.truncate(length) : call(realDescriptor(descriptor), length);
  });
  for (const name of ["fsyncSync", "fdatasyncSync"]) {
    intercept(fs, name, (_, [descriptor]) => {
      const file = ownFile(descriptor);
      // A real sync would be slow, so any other descriptor is only checked.
      if (file) file.sync();
      else fs.fstatSync(realDescriptor(descriptor));
    });
  }
  intercept(fs, "closeSync", (close, [descriptor]) => {
    if (descriptor > 2) close(realDescriptor(descriptor));
    current().local(createDescriptors).delete(descriptor);
  });
}

function install() {
  const originals = { ...fs };
  for (const [uses, names] of Object.entries(PATH_ARGUMENTS)) {
    for (const name of names) interceptPaths(name, uses.split(" "));
  }
  intercept(fs.realpathSync, "native", (call, [file, options]) => call(toReal(file, "read"), options));
  interceptDescriptors();
  intercept(fs.Dir.prototype, "readSync", (call, args) => call(...args));
  // Any other function, such as one of a later release, could reach the real files.
  for (const [name, original] of Object.entries(originals)) {
    if (name.endsWith("Sync") && Reflect.get(fs, name) === original) intercept(fs, name, () => refuse(`fs.${name.slice(0, -4)}`));
  }
  replace(os, { tmpdir: () => (isRunning() ? current().directory.path : temporaryFolder) });
  replace(process, { cwd: () => (isRunning() ? current().directory.path : cwd()) });
}

module.exports = { changesFiles, install, isProgramCall, pathOf };
