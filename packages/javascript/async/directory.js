// @ts-check
// A node's files, which outlast its incarnations.
//
// The program sees its directory under a fixed path such as `/node-a`. A temporary folder stands for the root of that path.
"use strict";

const fs = require("node:fs");
const os = require("node:os");
const path = require("node:path");
const { nameOf } = require("./addresses.js");
const { current } = require("./incarnation.js");
const { entryOf, equalTimes, identify, readTree, writeTree } = require("./inodes.js");
const { Journal } = require("./journal.js");
const { replace } = require("./patch.js");
const { realPid } = require("./process.js");
const { EPOCH } = require("./time.js");

const PREFIX = "concord-async-";
const HOUR = 3_600_000;
const { kill } = process;
const MEMORY_FOLDER = "/dev/shm";
/** A full file system would cause false violations, and containers have a small one. */
const MIN_FREE_BYTES = 2 ** 30;
const temporaryFolder = !process.env.TMPDIR && hasRoom(MEMORY_FOLDER) ? MEMORY_FOLDER : os.tmpdir();
/** The folder where concord was started. */
const userFolder = process.cwd();
const VIRTUAL_ROOT = path.resolve("/");

/** @type {string | undefined} The folder of all directories of this process. */
let root;

/** @type {(file: string, folder: string) => boolean} */
const isWithin = (file, folder) => (file + path.sep).startsWith(folder + path.sep);

/**
 * @typedef {object} DirectoryOptions
 * @property {import("./initial_files.js").InitialFiles} [files]
 * @property {{ power_loss?: boolean }} [machine] The field of that name in the request of the start.
 * @property {boolean} [borrowsFiles] A file that the directory lacks is copied from the user's folder.
 */

class Directory {
  /** @type {Set<string>} The paths that the node has changed. */
  written = new Set();

  #options;
  /** @type {string | undefined} */
  #realRoot;
  /** @type {string[]} The paths outside the directory of which the node has its own version. */
  #privatePaths = [];
  /** The path that the program has used last. */
  #lastUsed = "";
  /** @type {InstanceType<typeof Journal> | undefined} */
  #journal;
  /** @type {import("./inodes.js").Inode | undefined} The files at a crash point, if the program has changed them since. */
  #atCrash;
  /** The node's date at the last change. */
  #changedAt = EPOCH;
  #hasRealTimes = false;
  /** @type {import("./inodes.js").TimeTable} */
  #times = new Map();

  /**
   * @param {number} node
   * @param {DirectoryOptions} options
   */
  constructor(node, options) {
    this.path = path.resolve(`/node-${nameOf(node)}`);
    /** In counterexamples of earlier releases, an asynchronous operation takes one step, however many parts it has. */
    this.interleavesParts = options.machine !== undefined;
    this.#options = options;
  }

  /** Returns the real folder. Creating it only now keeps the starts of most programs fast. */
  #root() {
    if (this.#realRoot) return this.#realRoot;
    root ??= createRoot();
    this.#realRoot = fs.mkdtempSync(root + path.sep);
    fs.mkdirSync(this.#real(this.path), 0o700);
    const { files = new Map(), machine } = this.#options;
    for (const [name, content] of files) this.#provide(path.join(this.path, name), name.endsWith("/") ? undefined : content);
    if (files.size > 0) this.#stampAll(EPOCH);
    if (machine?.power_loss) this.#journal = new Journal(this.#realRoot, this.#times);
    return this.#realRoot;
  }

  /**
   * @param {string} file
   * @returns {string}
   */
  #real(file) {
    return path.join(this.#root(), file.slice(VIRTUAL_ROOT.length));
  }

  /**
   * Returns the path that a file of the directory has when the program runs without concord.
   * @param {string} file
   */
  #original(file) {
    return path.join(userFolder, file.slice(this.path.length));
  }

  /**
   * Creates a missing file as if it had always existed.
   * @param {string} file
   * @param {Buffer} [content] Without it, the file is a folder.
   */
  #provide(file, content) {
    const real = this.#real(file);
    if (fs.existsSync(real)) return;
    this.#provide(path.dirname(file));
    if (content) fs.writeFileSync(real, content);
    else fs.mkdirSync(real);
    this.noteCreation(fs.lstatSync(real), EPOCH);
    this.journal()?.addSynced(fs.realpathSync.native(real));
  }

  /** @param {string} file An absolute path, as in all methods. */
  contains(file) {
    return isWithin(file, this.path);
  }

  /**
   * Returns the real path of one of the node's own files, or undefined for any other.
   * @param {string} file
   */
  toReal(file) {
    if (!this.contains(file)) return this.#privatePaths.some((folder) => isWithin(file, folder)) ? this.#real(file) : undefined;
    this.#lastUsed = file;
    if (this.#options.borrowsFiles && file !== this.path) this.#borrow(file);
    return this.#real(file);
  }

  /**
   * Returns the real folder with the files that the node has added to a folder outside its directory, if there are any.
   * @param {string} folder
   */
  additionsTo(folder) {
    return this.#privatePaths.some((file) => path.dirname(file) === folder) ? this.#real(folder) : undefined;
  }

  /** @param {unknown} real */
  owns(real) {
    return typeof real === "string" && this.#realRoot !== undefined && isWithin(real, this.#realRoot);
  }

  /**
   * Returns the name that reports show for a real path. The user's folder would make them differ between machines.
   * @param {string} real
   */
  nameOf(real) {
    const file = this.conceal(real);
    return this.contains(file) ? path.relative(this.path, file) || "." : path.basename(file);
  }

  /**
   * Copies a file from the user's folder, or a folder with its direct entries.
   * @param {string} file
   */
  #borrow(file, withEntries = true) {
    const original = this.#original(file);
    const status = fs.statSync(original, { throwIfNoEntry: false });
    if (status?.isFile()) this.#provide(file, fs.readFileSync(original));
    if (!status?.isDirectory()) return;
    this.#provide(file);
    for (const name of withEntries ? fs.readdirSync(original) : []) this.#borrow(path.join(file, name), false);
  }

  /** Returns the path that the program has used last, if only the user's folder has that file. */
  lastMissedFile() {
    const file = this.#lastUsed;
    return file && !fs.existsSync(this.#real(file)) && fs.existsSync(this.#original(file)) ? file : undefined;
  }

  /**
   * Makes room for a file or folder that the program creates while it starts, such as its log.
   * @param {string} file
   */
  prepare(file) {
    const folder = path.dirname(file);
    if (this.contains(file)) {
      // If the node has managed the folder itself, its absence may be the program's bug.
      const isManaged = () => [...this.written].some((changed) => isWithin(folder, changed));
      if (this.contains(folder) && fs.existsSync(this.#original(folder) + path.sep) && !isManaged()) this.#provide(folder);
    } else if (!current().failure && !this.toReal(file) && (!fs.existsSync(file) || fs.statSync(file).isFile())) {
      this.#privatePaths.push(file);
      this.#provide(folder);
    }
  }

  /** Returns the journal, if power can fail and the node has not crashed. */
  journal() {
    return current().failure ? undefined : this.#journal;
  }

  /** Notes that a file is about to change. */
  noteChange() {
    this.#saveIfCrashed();
    const date = current().clock.date();
    if (date !== this.#changedAt) this.#stamp();
    this.#changedAt = date;
    this.#hasRealTimes = true;
  }

  /**
   * Gives a new file its times, since its inode may have belonged to another.
   * @param {fs.Stats} status
   */
  noteCreation(status, date = this.#changedAt) {
    this.#times.set(identify(status), equalTimes(date));
  }

  /**
   * Notes a change of a file's names, permissions or times.
   * @param {fs.Stats} status
   * @param {string} name The function of `fs` that has made the change.
   */
  noteStatusChange(status, name) {
    const times = entryOf(this.#times, status);
    times.ctime = this.#changedAt;
    if (name.endsWith("utimes")) times.atime = Math.round(status.atimeMs);
  }

  /**
   * Changes the real files, and then the journal.
   * @template T
   * @param {() => T} action
   * @param {(journal: InstanceType<typeof Journal>) => void} record
   */
  change(action, record) {
    this.#saveIfCrashed();
    const result = action();
    const journal = this.journal();
    if (journal) record(journal);
    return result;
  }

  #saveIfCrashed() {
    if (this.#atCrash || !current().failure?.crashed) return;
    this.#stamp();
    this.#atCrash = readTree(this.#root(), this.#times);
    // Changes after the crash must not reach the saved times.
    for (const [key, times] of this.#times) this.#times.set(key, { ...times });
  }

  /**
   * Leaves the files that a restart finds.
   * @param {{ power_loss?: boolean, seed?: number }} restart
   */
  recover({ power_loss, seed = 0 }) {
    if (this.#atCrash) this.#replaceFiles(this.#atCrash);
    this.#atCrash = undefined;
    if (!power_loss || !this.#journal) return;
    this.#replaceFiles(this.#journal.losePower(seed));
    this.#journal = new Journal(this.#root(), this.#times);
  }

  /** @param {import("./inodes.js").Inode} tree */
  #replaceFiles(tree) {
    this.remove();
    writeTree(this.#root(), tree, this.#times);
    this.#hasRealTimes = true;
  }

  /**
   * Returns the virtual times of a file. They are constant for a file outside the directory.
   * @param {fs.Stats} status
   */
  timesOf(status) {
    this.#stamp();
    const times = this.#times.get(identify(status)) ?? equalTimes(EPOCH);
    return this.#options.machine ? times : equalTimes(times.mtime);
  }

  #stamp() {
    if (this.#hasRealTimes && this.#realRoot) this.#stampAll(this.#changedAt);
    this.#hasRealTimes = false;
  }

  /**
   * Gives the changed files a virtual time. The real file system knows best which files a call has changed.
   * @param {number} date
   */
  #stampAll(date) {
    const earlier = new Map(this.#times);
    this.#times.clear();
    const files = [this.#root()];
    for (const file of files) {
      const status = fs.lstatSync(file);
      // `ctime` is always real, so an `mtime` near it comes from neither an earlier stamp nor the program's `utimes`.
      const isReal = Math.abs(status.ctimeMs - status.mtimeMs) < HOUR;
      const time = isReal ? date : Math.round(status.mtimeMs);
      if (isReal) fs.lutimesSync(file, time / 1000, time / 1000);
      const times = entryOf(earlier, status);
      times.mtime = time;
      if (isReal) times.ctime = time;
      this.#times.set(identify(status), times);
      if (status.isDirectory()) files.push(...fs.readdirSync(file).map((name) => path.join(file, name)));
    }
  }

  /**
   * Replaces the real path in a string, in an error, or in the entries of a folder.
   * @param {any} value
   * @returns {any}
   */
  conceal(value) {
    if (typeof value === "string") return this.#realRoot ? value.replaceAll(this.#realRoot + path.sep, VIRTUAL_ROOT) : value;
    if (Array.isArray(value)) return value.map((item) => this.conceal(item));
    if (value instanceof Error || value instanceof fs.Dirent) {
      for (const key of ["message", "path", "parentPath", "dest"]) {
        if (Object.hasOwn(value, key)) Reflect.set(value, key, this.conceal(Reflect.get(value, key)));
      }
    }
    if (value instanceof fs.Dir) replace(value, { path: this.conceal(value.path) });
    return value;
  }

  remove() {
    if (this.#realRoot) removeFolder(this.#realRoot);
  }
}

/** @param {string} folder */
function removeFolder(folder) {
  fs.rmSync(folder, { recursive: true, force: true });
}

/** @param {string} folder */
function hasRoom(folder) {
  try {
    fs.accessSync(folder, fs.constants.W_OK);
    const { bavail, bsize } = fs.statfsSync(folder);
    return bavail * bsize >= MIN_FREE_BYTES;
  } catch {
    return false;
  }
}

/** Creates the folder of this process, and removes those of processes that were killed. */
function createRoot() {
  for (const name of fs.readdirSync(temporaryFolder)) {
    const owner = name.match(`^${PREFIX}(\\d+)-\\w{6}$`)?.[1];
    try {
      if (owner && !isAlive(Number(owner))) removeFolder(path.join(temporaryFolder, name));
    } catch {
      // The folder belongs to another user, or another process is removing it.
    }
  }
  return fs.realpathSync(fs.mkdtempSync(path.join(temporaryFolder, `${PREFIX}${realPid}-`)));
}

/** @param {number} id */
function isAlive(id) {
  try {
    return kill.call(process, id, 0);
  } catch (error) {
    return /** @type {NodeJS.ErrnoException} */ (error).code !== "ESRCH";
  }
}

function removeDirectories() {
  if (root) removeFolder(root);
}

module.exports = { Directory, removeDirectories };
