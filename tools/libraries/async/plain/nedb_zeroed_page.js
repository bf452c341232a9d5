// Loads a collection whose first page of unsynced inserts was lost in a power loss. That should succeed.
//
// NeDB does not sync its appends. A file system may store the file's length and its last page before the first page,
// which then reads as zeros. This program cannot cut the power, so it writes the zeros itself.
"use strict";

const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");
const { promisify } = require("node:util");
const Datastore = require("nedb");

const PAGE_BYTES = 4096;

/** @param {string} filename */
async function load(filename) {
  const db = new Datastore({ filename });
  await promisify(db.loadDatabase).call(db);
  return db;
}

async function main() {
  const folder = fs.mkdtempSync(path.join(os.tmpdir(), "nedb-"));
  const filename = path.join(folder, "documents");
  const db = await load(filename);
  while (fs.statSync(filename).size <= PAGE_BYTES) await promisify(db.insert).call(db, {});
  fs.writeFileSync(filename, Buffer.alloc(PAGE_BYTES), { flag: "r+" });
  try {
    console.log("the collection has", (await load(filename)).getAllData().length, "documents");
  } catch (error) {
    console.log("confirmed: loading fails with", String(error));
  }
  fs.rmSync(folder, { recursive: true });
}

main();
