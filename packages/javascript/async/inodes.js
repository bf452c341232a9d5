// @ts-check
// Copies of real files and folders in memory, and their virtual times.
"use strict";

const fs = require("node:fs");
const path = require("node:path");
const { EPOCH } = require("./time.js");

const { S_IFDIR, S_IFLNK, S_IFMT } = fs.constants;

/** @typedef {Record<"atime" | "mtime" | "ctime" | "birthtime", number>} Times */
/** @typedef {Map<string, Times>} TimeTable Its keys come from `identify`. */

/** @type {(date: number) => Times} */
const equalTimes = (date) => ({ atime: date, mtime: date, ctime: date, birthtime: date });

/** @param {fs.Stats} status */
function identify({ dev, ino }) {
  return `${Number(dev)}:${Number(ino)}`;
}

/** @type {(table: TimeTable, status: fs.Stats) => Times} Adds an unknown file as if it had always existed. */
function entryOf(table, status) {
  const times = table.get(identify(status)) ?? equalTimes(EPOCH);
  table.set(identify(status), times);
  return times;
}

/**
 * A file, a folder or a symbolic link.
 * @typedef {object} Inode
 * @property {number} mode Its type and permissions.
 * @property {number} mtimeMs
 * @property {Times} times The entry of the table itself, which follows later changes.
 * @property {Buffer} data The content of a file, or the target of a link.
 * @property {Map<string, Inode>} entries The content of a folder.
 */

/**
 * @param {string} file
 * @param {TimeTable} table
 * @param {Map<number, Inode>} seen By number, so that hard links share an inode.
 * @returns {Inode}
 */
function readTree(file, table, seen = new Map()) {
  const status = fs.lstatSync(file);
  const times = entryOf(table, status);
  const inode = seen.get(status.ino) ?? { mode: status.mode, mtimeMs: status.mtimeMs, times, data: Buffer.alloc(0), entries: new Map() };
  seen.set(status.ino, inode);
  if (status.isDirectory()) {
    for (const name of fs.readdirSync(file)) inode.entries.set(name, readTree(path.join(file, name), table, seen));
  } else if (status.size > 0) {
    inode.data = status.isFile() ? fs.readFileSync(file) : fs.readlinkSync(file, "buffer");
  }
  return inode;
}

/**
 * @param {string} file It must not exist.
 * @param {Inode} inode
 * @param {TimeTable} table
 * @param {Map<Inode, string>} written
 */
function writeTree(file, inode, table, written = new Map()) {
  const earlier = written.get(inode);
  if (earlier) return fs.linkSync(earlier, file);
  written.set(inode, file);
  const type = inode.mode & S_IFMT;
  if (type === S_IFDIR) fs.mkdirSync(file, 0o700);
  else if (type === S_IFLNK) fs.symlinkSync(inode.data, file);
  else fs.writeFileSync(file, inode.data);
  for (const [name, entry] of inode.entries) writeTree(path.join(file, name), entry, table, written);
  if (type !== S_IFLNK) fs.chmodSync(file, inode.mode);
  fs.lutimesSync(file, inode.mtimeMs / 1000, inode.mtimeMs / 1000);
  table.set(identify(fs.lstatSync(file)), inode.times);
}

module.exports = { entryOf, equalTimes, identify, readTree, writeTree };
