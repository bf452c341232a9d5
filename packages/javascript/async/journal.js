// @ts-check
// Keeps the synced state of a node's files and their unsynced changes, and decides which changes survive a power loss.
//
// As in a journaling file system, changes of folders reach the disk in order. The data of each file does so independently.
"use strict";

const fs = require("node:fs");
const path = require("node:path");
const { random } = require("../concord_node.js").internal;
const { ANY_BYTE, chooseCut } = require("./crashes.js");
const { readTree } = require("./inodes.js");

const SECTOR_BYTES = 512;

/** @typedef {import("./inodes.js").Inode} Inode */
/** @typedef {{ folder: Inode, name: string, inode: Inode, isRemoved: boolean }} EntryChange */
/** @typedef {{ type: "write", offset: number, bytes: Buffer } | { type: "truncate", length: number }} DataChange */
/** @typedef {(count: number) => number} Chooser Returns a random number below `count`. */

/**
 * Returns where a write to a file can be cut: between two blocks, which in a longer log could fall anywhere in a record.
 * @param {number} offset
 * @param {number} size The file's length before the write.
 * @param {number} blockBytes
 */
function fileCuts(offset, size, blockBytes) {
  return size > 0 && offset >= size ? ANY_BYTE : { first: blockBytes - (offset % blockBytes), stride: blockBytes };
}

/**
 * @param {Buffer} data It may be overwritten.
 * @param {DataChange} change
 * @returns {Buffer}
 */
function applyToData(data, change) {
  const length = change.type === "write" ? Math.max(data.length, change.offset + change.bytes.length) : change.length;
  const result = length === data.length ? data : Buffer.concat([data], length);
  if (change.type === "write") result.set(change.bytes, change.offset);
  return result;
}

/**
 * @param {Map<string, Inode>} entries
 * @param {EntryChange} change
 */
function applyToEntries(entries, { name, inode, isRemoved }) {
  if (isRemoved) entries.delete(name);
  else entries.set(name, inode);
}

/** @typedef {(data: Buffer, changes: DataChange[], choose: Chooser) => Buffer} Outcome Returns a file's content after a power loss. */

/** @type {Outcome} The changes up to a random one survive, and that one may be cut. */
function keepPrefix(data, changes, choose) {
  const count = choose(changes.length);
  const before = changes.slice(0, count).reduce(applyToData, data);
  const last = changes[count];
  if (last.type === "truncate" || choose(2) === 0) return applyToData(before, last);
  const length = chooseCut(fileCuts(last.offset, before.length, SECTOR_BYTES), last.bytes.length, choose(2 ** 32));
  return applyToData(before, { ...last, bytes: last.bytes.subarray(0, length) });
}

/** @type {Outcome} All lengths survive, but each sector gets only a prefix of its writes. */
function keepSectors(data, changes, choose) {
  /** @type {Set<number>} */
  const stale = new Set();
  let result = data;
  for (const change of changes) {
    if (change.type === "truncate") {
      result = applyToData(result, change);
      continue;
    }
    const { offset, bytes } = change;
    const end = offset + bytes.length;
    result = applyToData(result, { type: "truncate", length: Math.max(result.length, end) });
    for (let sector = offset - (offset % SECTOR_BYTES); sector < end; sector += SECTOR_BYTES) {
      if (choose(2) === 0) stale.add(sector);
      const start = Math.max(sector, offset);
      if (!stale.has(sector)) result.set(bytes.subarray(start - offset, sector + SECTOR_BYTES - offset), start);
    }
  }
  return result;
}

/** @type {Outcome[]} */
const OUTCOMES = [(data) => data, (data, changes) => changes.reduce(applyToData, data), keepPrefix, keepSectors];

/** Its inodes hold the synced state. Its methods take real paths, whose folders contain no symbolic link. */
class Journal {
  #path;
  #root;
  #times;
  /** @type {Map<Inode, Map<string, Inode>>} The entries that the program sees. */
  #visible = new Map();
  /** @type {EntryChange[][]} Each transaction is atomic. */
  #transactions = [];
  /** @type {Map<Inode, DataChange[]>} */
  #unsynced = new Map();

  /**
   * @param {string} folder Its present content counts as synced.
   * @param {import("./inodes.js").TimeTable} times
   */
  constructor(folder, times) {
    this.#times = times;
    this.#path = folder;
    this.#root = readTree(folder, times);
  }

  /** @param {Inode} folder */
  #entries(folder) {
    const entries = this.#visible.get(folder) ?? new Map(folder.entries);
    this.#visible.set(folder, entries);
    return entries;
  }

  /**
   * @param {string} file It must exist.
   * @returns {Inode}
   */
  find(file) {
    if (file === this.#path) return this.#root;
    return /** @type {Inode} */ (this.#entries(this.find(path.dirname(file))).get(path.basename(file)));
  }

  /**
   * Changes an entry that the program sees, and returns the change.
   * @param {string} file
   * @param {Inode} inode
   * @returns {EntryChange}
   */
  #changeEntry(file, inode, isRemoved = false) {
    const change = { folder: this.find(path.dirname(file)), name: path.basename(file), inode, isRemoved };
    applyToEntries(this.#entries(change.folder), change);
    return change;
  }

  /**
   * Adds a real file or folder as if it had always existed.
   * @param {string} file
   */
  addSynced(file) {
    const change = this.#changeEntry(file, readTree(file, this.#times));
    applyToEntries(change.folder.entries, change);
  }

  /** @param {string} file */
  create(file, inode = readTree(file, this.#times)) {
    this.#transactions.push([this.#changeEntry(file, inode)]);
  }

  /** @param {string} file */
  remove(file) {
    this.#transactions.push([this.#changeEntry(file, this.find(file), true)]);
  }

  /**
   * @param {string} from
   * @param {string} to
   */
  rename(from, to) {
    const inode = this.find(from);
    // A rename between two names of one file does nothing.
    if (inode !== this.find(to)) this.#transactions.push([this.#changeEntry(from, inode, true), this.#changeEntry(to, inode)]);
  }

  /**
   * @param {Inode} inode
   * @param {DataChange} change
   */
  changeData(inode, change) {
    if (!this.#unsynced.has(inode)) this.#unsynced.set(inode, []);
    this.#unsynced.get(inode)?.push(change);
  }

  /**
   * Makes the content and the names of a file or a folder durable.
   * @param {Inode} inode
   */
  sync(inode) {
    inode.data = (this.#unsynced.get(inode) ?? []).reduce(applyToData, inode.data);
    this.#unsynced.delete(inode);
    const involved = this.#transactions.map((changes) => changes.some((change) => change.inode === inode || change.folder === inode));
    this.#commit(involved.lastIndexOf(true) + 1);
  }

  /** @param {number} count */
  #commit(count) {
    for (const change of this.#transactions.splice(0, count).flat()) applyToEntries(change.folder.entries, change);
  }

  /**
   * Takes permissions and times from the real files, because a power loss keeps them.
   * @param {string} file
   * @param {Inode} inode
   */
  #readMetadata(file, inode) {
    const { mode, mtimeMs } = fs.lstatSync(file);
    Object.assign(inode, { mode, mtimeMs });
    for (const [name, entry] of this.#entries(inode)) this.#readMetadata(path.join(file, name), entry);
  }

  /**
   * Returns the folder as it is after a power loss. The journal must not be used afterwards.
   * @param {number} seed
   */
  losePower(seed) {
    let draws = 0;
    /** @type {Chooser} */
    const choose = (count) => random(~seed, draws++) % count;
    this.#readMetadata(this.#path, this.#root);
    const all = this.#transactions.length;
    this.#commit([0, all, choose(all + 1)][choose(3)]);
    for (const [inode, changes] of this.#unsynced) inode.data = OUTCOMES[choose(OUTCOMES.length)](inode.data, changes, choose);
    return this.#root;
  }
}

module.exports = { Journal, fileCuts };
