// @ts-check
// Which errors are violations, and which are errors of the setup.
"use strict";

const assert = require("node:assert/strict");
const fs = require("node:fs");
const path = require("node:path");
const { test } = require("node:test");
const { call, converse, replyOf, start, step, temporaryFolder } = require("./drivers.js");

const folder = temporaryFolder();
const LOGGER = 'for (const event of ["uncaughtException", "unhandledRejection"]) process.on(event, () => {});';

/** @type {(name: string, text: string) => string} Writes a module, and returns its path. */
function write(name, text) {
  fs.writeFileSync(path.join(folder, name), text);
  return path.join(folder, name);
}

/** @type {(attempts: string[], flags?: string[]) => any[]} */
function answersTo(attempts, flags) {
  const requests = attempts.flatMap((code) => [start(), call(code)]);
  return converse("probe.js", requests, { flags }).filter((_, index) => index % 2 === 1);
}

test("a module that cannot be loaded is an error of the setup with a remedy, unless the program catches it", () => {
  const importer = JSON.stringify(write("importer.js", "module.exports = (name) => import(name)"));
  const modules = [
    { name: "enum.ts", text: "enum Role { Leader }", remedy: /compile the program to JavaScript/ },
    { name: "syntax.js", text: "let let", remedy: /correct the syntax\n.* in syntax\.js:1/ },
    { name: "syntax.mjs", text: "let let", remedy: /correct the syntax of syntax\.mjs/ },
    { name: "package.js", text: 'require("absent")', remedy: /install the module.*\n.*absent/ },
    { name: "package.mjs", text: 'import "absent"', remedy: /install the module.*\n.*absent/ },
    { name: "file.mjs", text: 'import "./absent.mjs"', remedy: /correct the import\n.*absent/ },
    { name: "export.mjs", text: 'import { absent } from "node:path"', remedy: /correct the import\n.*absent/ },
  ];
  for (const { name, text } of modules) write(name, text);
  const imports = modules.map(({ name }) => `${LOGGER} require(${importer})("./${name}")`);
  const [caught, ...answers] = answersTo(['try { require("absent") } catch ({ code }) { return code }', ...imports]);
  assert.equal(replyOf(caught), "MODULE_NOT_FOUND");
  for (const [index, { remedy }] of modules.entries()) assert.match(answers[index].unsupported, remedy);
});

test("an exception of the main script is an error of the setup at the first start, and a violation after a crash", () => {
  const main = write(
    "main.js",
    `require(${JSON.stringify(require.resolve("./programs/probe.js"))});
    if (require("os").hostname() === "b" || require("fs").existsSync("state")) JSON.parse("");`,
  );
  const requests = [start(1), start(), call('require("fs").writeFileSync("state", "")'), step({ type: "restart" })];
  const answers = converse(path.relative(path.join(__dirname, "programs"), main), requests);
  assert.match(answers[0].unsupported, /^the program cannot be loaded; .*\nSyntaxError[^]*main\.js:2/);
  assert.match(answers[3].error, /^SyntaxError/);
});

test("listeners and --unhandled-rejections handle exceptions, but hide no assertion", () => {
  const fail = '() => require("assert").fail("two leaders")';
  const hidden = [`${LOGGER} setImmediate(${fail})`, `${LOGGER} setImmediate(async ${fail})`, `setImmediate(async ${fail})`];
  const handled = [`${LOGGER} setImmediate(JSON.parse, "")`, "Promise.reject(new Error())"];
  const answers = answersTo([...hidden, ...handled], ["--unhandled-rejections=warn"]);
  for (const { assertion } of answers.slice(0, hidden.length)) assert.match(assertion, /two leaders/);
  assert.deepEqual(answers.slice(hidden.length).map(replyOf), [null, null]);
});
