// @ts-check
// The system calls that change files, with their crash points and their entries in the journal. All paths here are real.
"use strict";

const fs = require("node:fs");
const path = require("node:path");
const { effect, writeEffect } = require("./crashes.js");
const { current } = require("./incarnation.js");
const { fileCuts } = require("./journal.js");

const { O_APPEND, O_CREAT, O_DSYNC, O_EXCL, O_RDWR, O_SYNC, O_TRUNC, O_WRONLY } = fs.constants;
/** Linux checks for a kill between the pages of a write. */
const PAGE_BYTES = 4096;
/** @type {Record<string, number>} */
const FLAG_LETTERS = { w: O_WRONLY | O_CREAT | O_TRUNC, a: O_WRONLY | O_CREAT | O_APPEND, "+": O_RDWR, s: O_SYNC, x: O_EXCL };

/**
 * Returns whether the flags of `open`, as a number or as letters, have one of the bits.
 * @param {unknown} flags
 * @param {number} bits
 */
function hasFlag(flags, bits) {
  return typeof flags === "number" ? (flags & bits) !== 0 : [...String(flags ?? "")].some((letter) => FLAG_LETTERS[letter] & bits);
}

/** @type {(file: string) => string} */
const nameOf = (file) => current().directory.nameOf(file);

/** @type {(file: string) => string} Resolves the symbolic links among a file's folders. */
const locate = (file) => path.join(fs.realpathSync.native(path.dirname(file)), path.basename(file));

/**
 * @template T
 * @param {string} phrase
 * @param {() => T} action
 * @param {(journal: InstanceType<typeof import("./journal.js").Journal>) => void} record
 */
function change(phrase, action, record) {
  return effect(phrase, () => current().directory.change(action, record));
}

/**
 * Wraps an action that creates a file, and may return its descriptor.
 * @type {<T>(action: () => T, file: string) => () => T}
 */
const creating = (action, file) => () => {
  const result = action();
  current().directory.noteCreation(typeof result === "number" ? fs.fstatSync(result) : fs.lstatSync(file));
  return result;
};

/** @typedef {(action: () => unknown, ...files: string[]) => unknown} EntryEffect */

/** @type {EntryEffect} */
const create = (action, file) => change(`creating ${nameOf(file)}`, creating(action, file), (journal) => journal.create(locate(file)));
/** @type {EntryEffect} */
const remove = (action, file) => change(`removing ${nameOf(file)}`, action, (journal) => journal.remove(locate(file)));

/** @type {Record<string, EntryEffect | undefined>} The functions that change the entries of folders. */
const ENTRY_EFFECTS = {
  // The real `cp` copies only symbolic links, since `file_parts.js` does the rest.
  cp: (action, _, to) => create(action, to),
  link: (action, from, to) => change(`creating ${nameOf(to)}`, action, (journal) => journal.create(locate(to), journal.find(locate(from)))),
  mkdir: (action, folder) => (fs.existsSync(folder) ? action() : create(action, folder)),
  rename: (action, from, to) =>
    change(`renaming ${nameOf(from)} to ${nameOf(to)}`, action, (journal) => journal.rename(locate(from), locate(to))),
  rmdir: remove,
  symlink: (action, _, link) => create(action, link),
  unlink: remove,
};

/** An open file or folder of the node. */
class OpenFile {
  /** The descriptor's offset, which Node.js cannot query. */
  position = 0;
  #name;
  #flags;
  /** @type {any} Its inode in the journal, if there is a journal. */
  #inode;

  /**
   * @param {string} file
   * @param {unknown} flags
   * @param {() => number} open
   */
  constructor(file, flags, open) {
    const { directory } = current();
    const target = () => fs.realpathSync.native(file);
    this.#name = nameOf(file);
    this.#flags = flags;
    if (!fs.existsSync(file)) {
      this.real = hasFlag(flags, O_CREAT)
        ? change(`creating ${this.#name}`, creating(open, file), (journal) => journal.create(target()))
        : open();
    } else if (!hasFlag(flags, O_TRUNC) || hasFlag(flags, O_EXCL) || fs.statSync(file).size === 0) {
      this.real = open();
    } else {
      this.real = change(`truncating ${this.#name}`, open, (journal) => {
        journal.changeData(journal.find(target()), { type: "truncate", length: 0 });
      });
    }
    this.#inode = directory.journal()?.find(target());
  }

  size() {
    return fs.fstatSync(this.real).size;
  }

  /**
   * @param {Buffer} bytes
   * @param {number | undefined} position
   */
  write(bytes, position) {
    const size = this.size();
    const offset = hasFlag(this.#flags, O_APPEND) ? size : (position ?? this.position);
    /** @type {(part: Buffer, start: number) => void} */
    const writePart = (part, start) =>
      void current().directory.change(
        () => fs.writeSync(this.real, part, 0, part.length, position === undefined ? null : position + start),
        (journal) => journal.changeData(this.#inode, { type: "write", offset: offset + start, bytes: Buffer.from(part) }),
      );
    writeEffect(this.#name, bytes, writePart, fileCuts(offset, size, PAGE_BYTES));
    if (position === undefined) this.position = offset + bytes.length;
    if (hasFlag(this.#flags, O_SYNC | O_DSYNC)) current().directory.journal()?.sync(this.#inode);
    return bytes.length;
  }

  truncate(length = 0) {
    const action = () => fs.ftruncateSync(this.real, length);
    if (length === this.size()) return action();
    change(`truncating ${this.#name}`, action, (journal) => journal.changeData(this.#inode, { type: "truncate", length: this.size() }));
  }

  sync() {
    effect(`syncing ${this.#name}`, () => current().directory.journal()?.sync(this.#inode));
  }
}

module.exports = { ENTRY_EFFECTS, OpenFile, hasFlag };
