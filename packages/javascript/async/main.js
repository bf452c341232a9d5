// @ts-check
// The entry of the runtime's process. Its arguments are the program's main script and that script's arguments.
"use strict";

const { readSync, writeSync, writeFileSync } = require("node:fs");
const { StringDecoder } = require("node:string_decoder");
// It keeps the real `setImmediate`, so it is loaded before the patches.
const { drive } = require("./coroutine.js");

// `process.exit` would run the hooks that libraries put into `process`, which then have the real files.
const { reallyExit } = /** @type {any} */ (process);
process.argv.splice(1, 1);

// `net` and `dgram` keep the timers and handles that exist when they are loaded, so the order matters.
if (/** @type {any} */ (process).moduleLoadList.some((/** @type {string} */ name) => /^NativeModule (net|dgram)$/.test(name))) {
  throw new Error("the sockets cannot be replaced, because a preloaded module uses them; remove --require and --import");
}
require("./process.js").install();
require("./timers.js").install();
require("./promises.js").install();
require("./clocks.js").install();
require("./random.js").install();
require("./addresses.js").install();
require("./udp.js").install();
require("./tcp.js").install();
require("./http.js").install();
require("./fetch.js").install();
// It keeps the real `process.kill`, so it is loaded before the refusals.
const { removeDirectories } = require("./directory.js");
require("./files.js").install();
require("./file_parts.js").install();
require("./thread_pool.js").install();
require("./refusals.js").install();

const { leave } = require("./incarnation.js");
const modules = require("./modules.js");
const { answer } = require("./protocol.js");

/** Yields the lines of standard input. The reads block, because nothing may run between two steps. */
function* readLines() {
  const decoder = new StringDecoder();
  const buffer = Buffer.alloc(1 << 16);
  let unfinished = "";
  for (let length = readSync(0, buffer); length > 0; length = readSync(0, buffer)) {
    const lines = decoder.write(buffer.subarray(0, length)).split("\n");
    lines[0] = unfinished + lines[0];
    unfinished = lines.pop() ?? "";
    yield* lines;
  }
  if (unfinished) yield unfinished;
}

/** @returns {import("./coroutine.js").Coroutine} */
function* serve() {
  yield modules.install(process.argv[1]);
  // This comes last, because it takes the patched objects as the originals.
  require("./globals.js").install();
  for (const line of readLines()) {
    const bytes = Buffer.from(`${JSON.stringify(yield* answer(line))}\n`);
    for (let written = 0; written < bytes.length;) written += writeSync(1, bytes, written);
  }
}

/** @param {Error} [error] */
function finish(error) {
  leave();
  if (error) writeFileSync(2, `${error.stack}\n`);
  removeDirectories();
  reallyExit(error ? 1 : 0);
}

// A request that is never answered lets the real event loop end, which must not look like success.
process.exitCode = 1;
drive(serve(), finish);
