// @ts-check
// Runs an unmodified asynchronous program as a node of `concord simulate --node`.
//
// Import this module first. Under concord, the import does not return: it starts the runtime in the folder `async`,
// which evaluates the main script again at each start of a node, on virtual timers, clocks, sockets and randomness.
"use strict";

const { spawnSync } = require("node:child_process");
const { writeSync } = require("node:fs");
const path = require("node:path");

/** The types of real resources through which an earlier import could affect others. Its timers never fire. */
const ESCAPED_RESOURCE = /^(TCP|UDP|Process|Get(Addr|Name)Info)/;

/**
 * A node's place in the cluster.
 * @typedef {object} Host
 * @property {number} node The node's index.
 * @property {number} nodes The number of nodes.
 * @property {number[]} peers The indices of the other nodes.
 * @property {string} address The node's IP address.
 * @property {string[]} addresses The IP addresses of all nodes.
 * @property {string} directory The working directory. It survives a crash, and has only the initial `files` after a data loss.
 * @property {number} incarnation The number of restarts since the first start or the last data loss.
 * @property {(to: number, body: unknown) => void} send Sends JSON data as a message to the `receive` of a node.
 */

/**
 * A program. Each start of a node creates a new one.
 * @typedef {object} App
 * @property {(host: Host) => unknown} start It may wait forever.
 * @property {(body: any) => unknown} [call] Handles a client's call. Its awaited result is the reply.
 * @property {() => unknown} [view] Returns the JSON data on which nodes must agree. It may run while `start` waits.
 * @property {() => unknown[]} [ops] Returns the calls that a client could make now.
 * @property {(sender: number, body: any) => unknown} [receive] Handles a message from `host.send`.
 */

/**
 * A client's call. It has `reply` and `returned` once it has returned.
 * @typedef {{ id: number, node: number, body: any, invoked: number, reply?: any, returned?: number }} Operation
 */

/**
 * An invariant returns true, or else false or a reason. The view of a crashed node is null.
 * @typedef {object} RunOptions
 * @property {Record<string, (views: any[]) => boolean | string>} [invariants]
 * @property {Record<string, (calls: Operation[], views: any[]) => boolean | string>} [historyInvariants]
 * @property {(bytes: any) => string} [describe] Returns the text that reports show for the `Buffer` of a segment or datagram.
 * @property {readonly (string | Function)[]} [tolerate] The `code`s and classes of unhandled errors that are no violation. A code also
 *   matches an error's `cause`.
 * @property {string | Record<string, string | Uint8Array>} [files] The files in each node's directory at its first start: the path
 *   of a folder, or contents by relative name. The program may read them before it calls `run`.
 */

/**
 * Answers concord's requests until standard input ends. The main script must call it while it loads.
 * @type {(app: new () => App, options?: RunOptions) => void}
 */
const run = startRuntime;

/** Runs the runtime in a new process, because ES modules need flags, and `net` must not have been loaded. */
function startRuntime() {
  const escaped = /** @type {any} */ (process).getActiveResourcesInfo().find((/** @type {string} */ type) => ESCAPED_RESOURCE.test(type));
  if (escaped) {
    writeSync(2, `a real socket or subprocess (${escaped}) was opened before the import of concord-check/async; import it first\n`);
    exit(1);
  }
  const flags = ["--experimental-vm-modules", "--experimental-import-meta-resolve", "--no-warnings"];
  if (process.argv.length < 2 || process.execArgv.some((flag) => /^(-e|-p|--eval|--print)\b/.test(flag))) {
    throw new Error("an asynchronous program must be a file, because each start of a node evaluates it again");
  }
  const args = [...process.execArgv, ...flags, path.join(__dirname, "async", "main.js"), ...process.argv.slice(1)];
  // TLS is refused, and parsing certificates can take longer than the rest of a launch.
  const env = { ...process.env, TZ: "UTC", NODE_EXTRA_CA_CERTS: undefined };
  const result = spawnSync(process.execPath, args, { stdio: "inherit", env });
  if (result.error) throw result.error;
  exit(result.status ?? 1);
}

/**
 * Ends this process without running the callbacks of modules that were loaded earlier.
 * @param {number} status
 */
function exit(status) {
  process.removeAllListeners("exit");
  process.exit(status);
}

if (process.env.CONCORD_NODE) startRuntime();

module.exports = { run };
