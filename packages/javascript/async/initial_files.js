// @ts-check
// The files that a node finds at its first start, and the error for one that it lacks.
"use strict";

const fs = require("node:fs");
const path = require("node:path");
const { types } = require("node:util");

/** Each first start writes all of them. */
const MAX_FILES = 1000;
const ADVICE = "a node starts in an empty directory, so pass its files in the option `files` of `run`";
const MAX_STAND_INS = 10;
/** Its odd spacing tells it apart from the content of a real file. */
const EMPTY_JSON = Buffer.from("{ \t }");
const MISSING_FILE = /(?:ENOENT: no such file or directory, \w+|Cannot find module(?= '\/node-)) '(.*?)'/;
const SKIPPED_FOLDERS = new Set([".git", "node_modules"]);

/** @typedef {InstanceType<typeof import("./incarnation.js").Incarnation>} Incarnation */
/** @typedef {{ incarnation: Incarnation, options?: import("../concord_async.js").RunOptions }} Trial */
/** @typedef {Map<string, Buffer>} InitialFiles The contents by relative name. The name of a folder ends with a slash. */

/** @param {string} folder */
function readFolder(folder) {
  if (!fs.statSync(folder, { throwIfNoEntry: false })?.isDirectory()) throw new Error(`there is no folder '${folder}'`);
  /** @type {InitialFiles} */
  const files = new Map();
  const prefixes = [""];
  for (const prefix of prefixes) {
    for (const name of fs.readdirSync(path.join(folder, prefix))) {
      const file = path.join(folder, prefix, name);
      const status = fs.statSync(file);
      if (status.isFile()) files.set(prefix + name, fs.readFileSync(file));
      if (status.isDirectory() && !SKIPPED_FOLDERS.has(name)) {
        prefixes.push(`${prefix}${name}/`);
        files.set(`${prefix}${name}/`, Buffer.alloc(0));
      }
      if (files.size > MAX_FILES) throw new Error(`the folder '${folder}' has more than the maximum of ${MAX_FILES} files`);
    }
  }
  return files;
}

/**
 * Returns the files that the option `files` describes, or throws an error that says why it is invalid.
 * @param {any} option
 * @returns {InitialFiles}
 */
function readInitialFiles(option = {}) {
  if (typeof option === "string") return readFolder(option);
  const isObject = option !== null && [Object.prototype, null].includes(Object.getPrototypeOf(option));
  if (!isObject && !types.isMap(option)) throw new Error("expected the path of a folder, or an object from names to contents");
  const files = new Map();
  for (const [name, content] of isObject ? Object.entries(option) : option) {
    const isInside = !path.isAbsolute(name) && !name.split(/[/\\]/).includes("..") && path.normalize(name) !== ".";
    if (!isInside) throw new Error(`the name '${name}' must be relative and have no '..'`);
    if (typeof content !== "string" && !types.isUint8Array(content)) throw new Error(`the content of '${name}' must be text or bytes`);
    files.set(path.posix.normalize(name), Buffer.from(content));
  }
  const names = [...files.keys()];
  const conflict = names.find((name) => names.some((other) => other.startsWith(`${name}/`)));
  if (conflict) throw new Error(`'${conflict}' is both a file and a folder`);
  return files;
}

/** @type {(incarnation: Incarnation) => string} */
const failureText = ({ failure }) => failure?.error ?? failure?.unsupported ?? "";

/** @type {(incarnation: Incarnation) => string | undefined} */
const missingFile = (incarnation) => failureText(incarnation).match(MISSING_FILE)?.[1];

/**
 * Returns a content with which the program may get as far as `run`. The option `files` usually names a subfolder.
 * @param {string} name
 */
function standIn(name) {
  const candidates = fs.readdirSync(".").map((folder) => path.join(folder, name));
  const found = candidates.find((file) => fs.existsSync(file) && fs.statSync(file).isFile());
  return found ? fs.readFileSync(found) : EMPTY_JSON;
}

/**
 * Finds the initial files by trial loads, because the program may read them before it passes them to `run`.
 * @param {(options: import("./directory.js").DirectoryOptions) => import("./coroutine.js").Coroutine<Trial>} loadTrial
 * @returns {import("./coroutine.js").Coroutine<{ files?: InitialFiles, unsupported?: string }>}
 */
function* findInitialFiles(loadTrial) {
  // The user's folder may hold the state of a real run, so it serves only a program that cannot load without it.
  let trial = yield* loadTrial({});
  /** @type {InitialFiles} */
  const standIns = new Map();
  for (let count = 0; !trial.options && count <= MAX_STAND_INS; count++) {
    trial = yield* loadTrial({ files: standIns, borrowsFiles: true });
    const { directory } = trial.incarnation;
    const file = missingFile(trial.incarnation);
    if (!file || !directory.contains(file)) break;
    const name = path.relative(directory.path, file);
    standIns.set(name, standIn(name));
  }
  try {
    // The program may have passed on what it has read.
    return { files: new Map([...readInitialFiles(trial.options?.files)].filter(([, content]) => !content.equals(EMPTY_JSON))) };
  } catch (/** @type {any} */ error) {
    return { unsupported: `invalid option \`files\` of \`run\`: ${error.message}` };
  }
}

/**
 * Turns the failure of a first start into an error of the setup, if a file that the node never wrote is missing.
 * @param {Incarnation} incarnation It must not be running.
 * @param {{ hasCalledRun: boolean, isFirstStep: boolean }} progress
 */
function explainMissingFile(incarnation, { hasCalledRun, isFirstStep }) {
  const { directory, isStarting, number } = incarnation;
  const text = failureText(incarnation);
  if (!text || text.includes(" cannot be simulated") || !isStarting || number > 0) return;
  // A program may also replace the error by its own, or exit.
  const file = missingFile(incarnation) ?? (isFirstStep && directory.lastMissedFile());
  if (!file || directory.written.has(file)) return;
  const name = directory.contains(file) ? path.relative(directory.path, file) : file;
  const lines = [`the file '${name}' is missing; ${ADVICE}`];
  if (name === file) lines.push("this path is outside that directory, so create the file there, or use a relative path");
  else if (!hasCalledRun) lines.push("the program needs it before it calls `run`, so also keep a copy in the folder where concord starts");
  incarnation.failure = { unsupported: [...lines, text].join("\n") };
}

module.exports = { explainMissingFile, findInitialFiles, readInitialFiles };
