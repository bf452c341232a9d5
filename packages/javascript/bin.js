#!/usr/bin/env node
// @ts-check
// The command `concord` of the npm package. It starts the executable in the package for this platform.
"use strict";

const { spawn } = require("node:child_process");
const { isatty } = require("node:tty");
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
const child = spawn(command, process.argv.slice(2), { stdio: "inherit" });
child.on("error", (error) => fail(`cannot start ${command}: ${error.message}`));

/** @type {NodeJS.Signals[]} */
const signals = ["SIGHUP", "SIGINT", "SIGTERM"];
for (const signal of signals) {
  process.on(signal, () => {
    // A terminal sends Ctrl-C to both processes, and a second interrupt would end concord without its report.
    const isFromTerminal = signal === "SIGINT" && [0, 1, 2].some((descriptor) => isatty(descriptor));
    if (!isFromTerminal) child.kill(signal);
  });
}

child.on("exit", (code, signal) => {
  process.exitCode = code ?? 2;
  if (signal === null) return;
  process.removeAllListeners(signal);
  process.kill(process.pid, signal);
});
