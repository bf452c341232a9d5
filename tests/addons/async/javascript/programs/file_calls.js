// @ts-check
// Calls of `fs` whose results must be equal on the real Node.js and on the runtime.
"use strict";

const fs = require("node:fs");
const path = require("node:path");

/**
 * Returns the contents and permissions of all files under a path.
 * @param {string} file
 * @returns {unknown}
 */
function contents(file, isSynced = false) {
  const status = fs.lstatSync(file);
  if (status.isSymbolicLink()) return fs.readlinkSync(file);
  if (isSynced) fs.fsyncSync(fs.openSync(file, "r"));
  if (status.isFile()) return [fs.readFileSync(file, "latin1"), status.mode, status.nlink];
  return Object.fromEntries(fs.readdirSync(file).map((name) => [name, contents(path.join(file, name), isSynced)]));
}

/** @param {string} folder */
function exercise(folder) {
  /** @type {(name: string) => string} */
  const at = (name) => path.join(folder, name);
  const file = fs.openSync(at("data"), "w+", 0o640);
  const calls = [
    () => fs.writeSync(file, "0123456789", 0),
    () => fs.readSync(file, Buffer.alloc(2)),
    () => fs.readSync(file, Buffer.alloc(2), { position: 5 }),
    () => fs.writeSync(file, Buffer.from("abcd"), 1, 2),
    () => fs.writeSync(file, Buffer.from("abcd"), 3, 2),
    () => fs.writevSync(file, [Buffer.from("x"), new Uint16Array([0x7979])], 12),
    () => fs.readFileSync(file, "hex"),
    () => fs.writeFileSync(file, "2122", "hex"),
    () => fs.writeSync(fs.openSync(at("data"), "a"), "end", 0),
    () => fs.writeSync(fs.openSync(at("data"), "r"), "never"),
    () => fs.writeFileSync(at("data"), /** @type {any} */ (5)),
    () => fs.writeFileSync(at("data"), "", { flag: "wx" }),
    () => fs.mkdirSync(at("a/b/c"), { recursive: true }),
    () => fs.mkdirSync(at("a/b"), { recursive: true }),
    () => fs.mkdirSync(at("data/b"), { recursive: true }),
    () => fs.symlinkSync("b", at("a/link")),
    () => fs.copyFileSync(at("data"), at("a/link/copy")),
    () => fs.copyFileSync(at("data"), at("data")),
    () => fs.copyFileSync(at("data"), at("missing/copy")),
    () => fs.copyFileSync(at("data"), at("a/b/copy"), fs.constants.COPYFILE_EXCL),
    () => fs.truncateSync(at("a/b/copy"), 3),
    () => fs.linkSync(at("data"), at("twin")),
    () => fs.renameSync(at("data"), at("twin")),
    () => fs.cpSync(at("a"), at("d/e"), { recursive: true, verbatimSymlinks: true, filter: (name) => !name.endsWith("/c") }),
    () => fs.cpSync(at("a"), at("a/b/f"), { recursive: true }),
    () => fs.cpSync(at("a"), at("f")),
    () => fs.cpSync(at("data"), at("d/e/b/copy"), { force: false }),
    () => fs.renameSync(at("d"), at("g")),
    () => fs.appendFileSync(at("g/e/b/copy"), "é"),
    () => fs.rmSync(at("a")),
    () => fs.rmSync(at("a"), { recursive: true }),
    () => fs.rmSync(at("a")),
    () => fs.rmSync(at("a"), { force: true }),
  ];
  return calls.map((call) => {
    try {
      return String(call()).replace(folder, "");
    } catch (/** @type {any} */ error) {
      return `${error.code} ${error.syscall}`;
    }
  });
}

module.exports = { contents, exercise };
