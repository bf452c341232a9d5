#!/usr/bin/env node
// @ts-check
// The command `concord` of the npm package. It starts the executable in the package for this platform.
"use strict";

const { spawn } = require("node:child_process");
const { packagedCommand } = require("./concord_check.js");

/**
 * @param {string} message
 * @returns {never}
 */
function fail(message) {
  console.error(`error: ${message}`);
  // The exit code 1 would report a violation.
  process.exit(2);
}

const command = packagedCommand() ?? fail(`install the package concord-check-${process.platform}-${process.arch} beside concord-check`);
// A second interrupt ends concord without its report. In a session of its own, concord gets Ctrl-C only from here.
const detached = process.platform !== "win32";
const env = { ...process.env, CONCORD_EXIT_WITH_PARENT: "1" };
const child = spawn(command, process.argv.slice(2), { stdio: "inherit", detached, env });
child.on("error", (error) => fail(`cannot start ${command}: ${error.message}`));

let lastSignalTime = -Infinity;
for (const signal of /** @type {const} */ (["SIGHUP", "SIGINT", "SIGTERM"])) {
  process.on(signal, () => {
    // npx and `timeout` repeat a signal that the whole process group has received.
    if (detached && performance.now() - lastSignalTime > 200) child.kill(signal);
    lastSignalTime = performance.now();
  });
}

// npx starts this program through a shell, which does not pass on the signal that ends it.
if (process.env.npm_command === "exec" || process.env.CONCORD_EXIT_WITH_PARENT) {
  const parent = process.ppid;
  setInterval(() => {
    if (process.ppid !== parent) process.exit(130);
  }, 100).unref();
}

child.on("exit", (code, signal) => {
  process.exitCode = code ?? 2;
  if (signal === null) return;
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
});
