// @ts-check
// Errors and stacks, which must read equally on all machines.
"use strict";

const path = require("node:path");
const { pathToFileURL } = require("node:url");
const { inspect } = require("node:util");

const MAX_FRAMES = 5;
const RUNTIME = [__dirname + path.sep, `${pathToFileURL(__dirname)}/`, path.join(__dirname, "..", "concord_node.js")];

/** @type {WeakMap<object, string>} The errors of the setup, each with its remedy. */
const remedies = new WeakMap();

/**
 * Returns whether a file name or a line of a stack belongs to the program, and not to Node.js or to this runtime.
 * @param {string} location
 */
function isProgram(location) {
  return !/(^|[ (])node:/.test(location) && !RUNTIME.some((prefix) => location.includes(prefix));
}

/**
 * Returns the innermost frames of the program, with the base names of their files.
 * @param {unknown} stack
 */
function frames(stack) {
  return String(stack)
    .split("\n")
    .filter((line) => /^\s+at .*:\d+\)?$/.test(line) && isProgram(line))
    .slice(0, MAX_FRAMES)
    .map((line) => `  ${line.trim().replace(/(file:|\b[A-Z]:)?[/\\].*[/\\]/, "")}`);
}

/**
 * @param {unknown} error
 * @returns {error is Error}
 */
function isAssertion(error) {
  return error instanceof Error && error.name === "AssertionError";
}

/**
 * Marks and returns an error that keeps the program from loading. Unless the program catches it, it ends the check, and
 * is no violation.
 * @param {Error} error
 * @param {string} remedy An earlier one stays, because it is more specific.
 */
function setupError(error, remedy) {
  if (!remedies.has(error)) remedies.set(error, remedy);
  return error;
}

/** @type {(error: any) => boolean} */
const isSetupError = (error) => remedies.has(error);

/**
 * Returns the answer that reports an error.
 * @param {unknown} error
 * @returns {Record<string, string>}
 */
function failure(error) {
  if (!(error instanceof Error)) return { error: typeof error === "string" ? error : inspect(error) };
  // The errors of `fetch` have their reason only there.
  const causes = error.cause instanceof Error ? [`caused by ${error.cause.name}: ${error.cause.message}`] : [];
  const text = [`${error.name}: ${error.message}`, ...frames(error.stack), ...causes].join("\n");
  if (isSetupError(error)) return { unsupported: `the program cannot be loaded; ${remedies.get(error)}\n${text}` };
  return { [isAssertion(error) ? "assertion" : "error"]: text };
}

/**
 * Returns the program's frames on the current stack, innermost first.
 * @returns {NodeJS.CallSite[]}
 */
function callers() {
  const { prepareStackTrace, stackTraceLimit } = Error;
  Error.prepareStackTrace = (_, sites) => sites;
  Error.stackTraceLimit = 20;
  const sites = /** @type {any} */ (new Error().stack);
  Object.assign(Error, { prepareStackTrace, stackTraceLimit });
  return sites.filter((/** @type {NodeJS.CallSite} */ site) => isProgram(site.getFileName() ?? "node:"));
}

/**
 * Returns the error with which Node.js rejects an aborted operation.
 * @param {AbortSignal} signal
 */
function abortError(signal) {
  return Object.assign(new Error("The operation was aborted", { cause: signal.reason }), { name: "AbortError", code: "ABORT_ERR" });
}

module.exports = { abortError, callers, failure, frames, isAssertion, isSetupError, setupError };
