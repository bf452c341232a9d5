// @ts-check
// The files that a program reads and writes while it starts.
"use strict";

const assert = require("node:assert/strict");
const fs = require("node:fs");
const path = require("node:path");
const { test } = require("node:test");
const { readInitialFiles } = require("../../../../packages/javascript/async/initial_files.js");
const { call, converse, disk, start, step, temporaryFolder } = require("./drivers.js");

const RUNTIME = JSON.stringify(require.resolve("../../../../packages/javascript/concord_async.js"));
const boot = { ...start(), machine: { max_lateness: 0, power_loss: true } };

/**
 * Runs an ES module in a new folder, which also has a configuration, a folder of initial files, and one for logs.
 * @param {string} code
 * @param {object[]} requests
 */
function runInProject(code, requests) {
  const cwd = temporaryFolder();
  for (const name of ["initial", "logs"]) fs.mkdirSync(path.join(cwd, name));
  fs.writeFileSync(path.join(cwd, "config.json"), '"real"');
  fs.writeFileSync(path.join(cwd, "initial/config.json"), '"initial"');
  fs.writeFileSync(path.join(cwd, "initial/peers.json"), '[{ "port": 80 }]');
  fs.writeFileSync(path.join(cwd, "app.mjs"), `import { run } from ${RUNTIME}; import fs from "node:fs"; ${code}`);
  const listing = () => [cwd, path.join(cwd, "logs")].map((folder) => fs.readdirSync(folder));
  const before = listing();
  const answers = converse(path.join(cwd, "app.mjs"), requests, { cwd });
  assert.deepEqual(listing(), before);
  return answers;
}

test("initial files exist before run is called, are synced, and return only after a data loss", () => {
  const code = `
    import { createRequire } from "node:module";
    const config = JSON.parse(fs.readFileSync("./config.json"));
    const [{ port }] = createRequire(import.meta.url)(process.cwd() + "/peers.json");
    run(class { start() {} call() { fs.rmSync("config.json") } view() { return config } }, { files: "initial" });`;
  const answers = runInProject(code, [boot, step({ type: "restart", power_loss: true }), call(0), step({ type: "restart" }), boot]);
  for (const index of [0, 1, 4]) assert.equal(answers[index].view, "initial");
  assert.match(answers[3].error, /^Error: ENOENT/);
});

test("a file that is missing at the import or in the first start is an error of the setup, unless the node has written it", () => {
  const code = `
    import os from "node:os";
    if (os.hostname() === "b") fs.readFileSync("./config.json");
    run(class {
      async start({ node }) {
        if (node === 2 && !fs.existsSync("config.json")) process.exit(1);
        if (node === 3) { fs.writeFileSync("own", ""); fs.rmSync("own"); fs.readFileSync("own"); }
        await fs.promises.mkdir("data");
        fs.readFileSync("peers.txt");
      }
    });`;
  const [atImport, exited, removed, , later] = runInProject(code, [...[1, 2, 3, 0].map((node) => ({ ...start(node), nodes: 4 })), disk]);
  assert.match(atImport.unsupported, /^the file 'config.json' is missing.*option `files`.*\n.*before it calls `run`/);
  assert.match(exited.unsupported, /^the file 'config.json' is missing/);
  assert.match(removed.error, /^Error: ENOENT/);
  assert.match(later.unsupported, /^the file 'peers.txt' is missing/);
});

test("logs that are opened at the import belong to the node, wherever their paths point", () => {
  const code = `
    const { mark = "" } = JSON.parse(fs.readFileSync("log.json"));
    const beside = (name) => new URL(name, import.meta.url);
    for (const name of ["logs", "new/logs"]) await fs.promises.mkdir(beside(name), { recursive: true });
    const names = ["logs/app.log", beside("logs/app.log"), beside("new/logs/app.log")];
    for (const name of names) await new Promise((resolve) => fs.createWriteStream(name, { flags: "a" }).write(mark, resolve));
    const view = () => [...names.map((name) => fs.readFileSync(name)), fs.readdirSync(beside("logs"))].join();
    run(class { start() {} view = view }, { files: { "log.json": '{ "mark": "x" }' } });`;
  assert.deepEqual(
    runInProject(code, [boot, step({ type: "restart" }), start(1)]).map((answer) => answer.view ?? answer),
    ["x,x,x,app.log", "xx,xx,xx,app.log", "x,x,x,app.log"],
  );
});

test("the option files takes text and bytes under relative names, and nothing else", () => {
  assert.equal([...readInitialFiles({ "./a/b": "text", c: new Uint8Array([65]) })].join(), "a/b,text,c,A");
  for (const name of ["/a", "a/../../b", ""]) assert.throws(() => readInitialFiles({ [name]: "" }), /must be relative/);
  assert.throws(() => readInitialFiles({ a: {} }), /must be text or bytes/);
  assert.throws(() => readInitialFiles({ a: "", "a/b": "" }), /both a file and a folder/);
  assert.throws(() => readInitialFiles(["a"]), /expected the path of a folder/);
  assert.throws(() => readInitialFiles(path.join(temporaryFolder(), "missing")), /there is no folder/);
});
