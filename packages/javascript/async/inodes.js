// @ts-check
// Copies of real files and folders in memory.
"use strict";

const fs = require("node:fs");
const path = require("node:path");

const { S_IFDIR, S_IFLNK, S_IFMT } = fs.constants;

/**
 * A file, a folder or a symbolic link.
 * @typedef {object} Inode
 * @property {number} mode Its type and permissions.
 * @property {number} mtimeMs
 * @property {Buffer} data The content of a file, or the target of a link.
 * @property {Map<string, Inode>} entries The content of a folder.
 */

/**
 * @param {string} file
 * @param {Map<number, Inode>} seen By number, so that hard links share an inode.
 * @returns {Inode}
 */
function readTree(file, seen = new Map()) {
  const status = fs.lstatSync(file);
  const inode = seen.get(status.ino) ?? { mode: status.mode, mtimeMs: status.mtimeMs, data: Buffer.alloc(0), entries: new Map() };
  seen.set(status.ino, inode);
  if (status.isDirectory()) {
    for (const name of fs.readdirSync(file)) inode.entries.set(name, readTree(path.join(file, name), seen));
  } else if (status.size > 0) {
    inode.data = status.isFile() ? fs.readFileSync(file) : fs.readlinkSync(file, "buffer");
  }
  return inode;
}

/**
 * @param {string} file It must not exist.
 * @param {Inode} inode
 * @param {Map<Inode, string>} written
 */
function writeTree(file, inode, written = new Map()) {
  const earlier = written.get(inode);
  if (earlier) return fs.linkSync(earlier, file);
  written.set(inode, file);
  const type = inode.mode & S_IFMT;
  if (type === S_IFDIR) fs.mkdirSync(file, 0o700);
  else if (type === S_IFLNK) fs.symlinkSync(inode.data, file);
  else fs.writeFileSync(file, inode.data);
  for (const [name, entry] of inode.entries) writeTree(path.join(file, name), entry, written);
  if (type !== S_IFLNK) fs.chmodSync(file, inode.mode);
  fs.lutimesSync(file, inode.mtimeMs / 1000, inode.mtimeMs / 1000);
}

module.exports = { readTree, writeTree };
