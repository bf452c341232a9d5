// @ts-check
// Loads the program's modules. Each incarnation evaluates its own copies, from code that is compiled once.
"use strict";

const fs = require("node:fs");
const Module = /** @type {any} */ (require("node:module"));
const path = require("node:path");
const { fileURLToPath, pathToFileURL } = require("node:url");
const { inspect } = require("node:util");
const vm = /** @type {any} */ (require("node:vm"));
const { isAssertion, setupError } = require("./errors.js");
const { compareAll, track } = require("./globals.js");
const { current, isRunning, refuse } = require("./incarnation.js");
const { loadBuiltin, replace, wrap } = require("./patch.js");

const { createRequire, isBuiltin } = Module;
const PARAMETERS = ["exports", "require", "module", "__filename", "__dirname"];
const TRANSFORMS_TYPES = [process.env.NODE_OPTIONS, ...process.execArgv].join(" ").includes("--experimental-transform-types");
const COMPILE_FIRST = "compile the program to JavaScript, for example with tsc, and run the result";
const INSTALL = "install the module, or correct the import";

/**
 * @typedef {object} Source
 * @property {"commonjs" | "module" | "json"} format
 * @property {string} text
 * @property {Function} [wrapper] The function that evaluates a CommonJS module.
 * @property {Buffer} [cachedData] The bytecode of an ES module.
 */

let mainFile = "";
let isV8Caching = true;
/** @type {(specifier: string, parent: string) => string} */
let resolveImport;
/** @type {Map<string, object>} The exports that stand in for a file. */
const substitutes = new Map();

const createRegistry = () => ({
  /** @type {Record<string, any>} The program sees this as `require.cache`. */
  required: Object.create(null),
  /** @type {Map<string, any>} By URL. */
  imported: new Map(),
});
const registry = () => current().local(createRegistry);

/**
 * Caches the results and the exceptions of a function. Libraries look for missing optional modules at every start.
 * @template T
 * @param {(key: string) => T} compute
 * @returns {(key: string) => T}
 */
function memoize(compute) {
  /** @type {Map<string, { value: T } | { error: unknown }>} */
  const outcomes = new Map();
  return (key) => {
    let outcome = outcomes.get(key);
    if (!outcome) {
      try {
        outcome = { value: compute(key) };
      } catch (/** @type {any} */ error) {
        // The frames would be those of whichever node came first.
        outcome = { error: Object.assign(error, { stack: error.stack?.replace(/\n\s+at .*/g, "") }) };
      }
      outcomes.set(key, outcome);
    }
    if ("error" in outcome) throw outcome.error;
    return outcome.value;
  };
}

/**
 * Runs a part of the loader, whose errors are errors of the setup.
 * @template T
 * @param {string} remedy
 * @param {() => T} work
 */
function withRemedy(remedy, work) {
  try {
    return work();
  } catch (/** @type {any} */ error) {
    throw setupError(error, remedy);
  }
}

/** @type {(folder: string) => string | undefined} Returns the field `type` of the nearest package.json. */
const packageType = memoize((folder) => {
  const manifest = path.join(folder, "package.json");
  if (fs.existsSync(manifest)) return JSON.parse(fs.readFileSync(manifest, "utf8")).type;
  return folder === path.dirname(folder) ? undefined : packageType(path.dirname(folder));
});

/** @type {(file: string) => Source} */
const compile = memoize((file) => {
  let text = withRemedy(INSTALL, () => fs.readFileSync(file, "utf8")).replace(/^\uFEFF/, "");
  if (file.endsWith(".json")) return { format: "json", text };
  if (/\.[cm]?ts$/.test(file)) {
    const remedy = `Node.js cannot strip the types of ${path.basename(file)}, so ${COMPILE_FIRST}`;
    text = withRemedy(remedy, () => Module.stripTypeScriptTypes(text, { mode: TRANSFORMS_TYPES ? "transform" : "strip" }));
  }
  const declared = /\.m[jt]s$/.test(file) ? "module" : /\.c[jt]s$/.test(file) ? "commonjs" : packageType(path.dirname(file));
  if (declared === "module") return { format: "module", text };
  const importModuleDynamically = (/** @type {string} */ specifier) => importModule(specifier, pathToFileURL(file).href);
  try {
    return { format: "commonjs", text, wrapper: vm.compileFunction(text, PARAMETERS, { filename: file, importModuleDynamically }) };
  } catch (/** @type {any} */ error) {
    if (!declared && /\b(import|export|await)\b/.test(error.message)) return { format: "module", text };
    throw Object.assign(error, { message: `${error.message} in ${path.basename(error.stack.split("\n")[0])}` });
  }
});

/** @param {string} file */
function sourceOf(file) {
  if (file.endsWith(".node")) refuse(`the native addon ${path.basename(file)}`);
  return withRemedy("correct the syntax", () => compile(file));
}

/** Returns the real `require` of a file, and its cached resolver. */
const requireResolver = memoize((file) => {
  const real = createRequire(file);
  const resolve = memoize((name) => withRemedy(INSTALL, () => real.resolve(name)));
  return { real, resolve, folder: path.dirname(file), paths: Module._nodeModulePaths(path.dirname(file)) };
});
const importResolver = memoize((parent) => memoize((specifier) => withRemedy(INSTALL, () => resolveImport(specifier, parent))));

/** @param {string} name */
function builtin(name) {
  // `domain` changes all event emitters when it is loaded.
  if (/^(node:)?domain$/.test(name)) refuse("the module domain");
  const exports = loadBuiltin(name.replace(/^node:/, ""));
  track(exports);
  return exports;
}

/**
 * Requires a file of the node's directory, which the real resolver cannot see.
 * @param {string} file
 */
function requireOwnFile(file) {
  const { required } = registry();
  if (required[file]) return required[file].exports;
  const found = ["", ".js", ".json"].map((extension) => file + extension).find((name) => fs.existsSync(name));
  if (!found) throw Object.assign(new Error(`Cannot find module '${file}'`), { code: "MODULE_NOT_FOUND" });
  if (!found.endsWith(".json")) refuse(`requiring the code ${path.basename(found)} from the node's directory`);
  required[file] = { exports: JSON.parse(fs.readFileSync(found, "utf8")) };
  return required[file].exports;
}

/**
 * @param {string} file
 * @param {object} [parent]
 */
function requireFor(file, parent) {
  const { real, resolve } = requireResolver(file);
  const { required } = registry();
  /** @param {string} name */
  const require = (name) => {
    if (isBuiltin(name)) return builtin(name);
    return current().directory.contains(name) ? requireOwnFile(name) : requireFile(resolve(name), parent);
  };
  require.resolve = real.resolve;
  require.cache = required;
  require.main = required[mainFile];
  require.extensions = Module._extensions;
  return require;
}

/**
 * @param {string} file
 * @param {object | null} [parent]
 * @returns {any}
 */
function requireFile(file, parent) {
  const { required } = registry();
  if (required[file]) return required[file].exports;
  if (substitutes.has(file)) return substitutes.get(file);
  const { format, text, wrapper } = sourceOf(file);
  if (format === "module") return requireEsModule(file);
  const { folder, paths } = requireResolver(file);
  /** @type {any} */
  const module = {
    id: file === mainFile ? "." : file,
    filename: file,
    path: folder,
    paths: [...paths],
    exports: {},
    parent,
    children: [],
    loaded: false,
  };
  required[file] = module;
  module.require = requireFor(file, module);
  compareAll();
  try {
    if (wrapper) wrapper.call(module.exports, module.exports, module.require, module, file, folder);
    else Object.assign(module, { exports: JSON.parse(text) });
  } catch (error) {
    delete required[file];
    throw error;
  }
  module.loaded = true;
  return module.exports;
}

/**
 * Returns an ES module with the exports of another kind of module.
 * @param {any} exports
 */
function synthesize(exports) {
  const names = Object(exports) === exports ? Object.keys(exports).filter((name) => name !== "default") : [];
  const module = new vm.SyntheticModule(["default", ...names], () => {
    module.setExport("default", exports);
    for (const name of names) module.setExport(name, exports[name]);
  });
  return module;
}

/** @param {string} url */
function createEsModule(url) {
  if (url.startsWith("node:")) return synthesize(builtin(url));
  if (!url.startsWith("file:")) refuse(`importing a ${new URL(url).protocol} URL`);
  const file = fileURLToPath(url);
  // Only its evaluation shows the names that a CommonJS module exports, so it runs before the ES modules of its graph.
  if (substitutes.has(file) || sourceOf(file).format !== "module") return synthesize(requireFile(file));
  const source = sourceOf(file);
  if (isV8Caching) {
    // V8 would keep every copy in its cache. As a flag of the process, this would also slow down the built-in modules.
    loadBuiltin("v8").setFlagsFromString("--no-compilation-cache");
    isV8Caching = false;
  }
  const options = {
    identifier: url,
    cachedData: source.cachedData,
    importModuleDynamically: (/** @type {string} */ specifier) => importModule(specifier, url),
    initializeImportMeta(/** @type {object} */ meta) {
      Object.assign(meta, { url, filename: file, dirname: path.dirname(file), main: file === mainFile, resolve: importResolver(url) });
    },
  };
  const module = withRemedy(`correct the syntax of ${path.basename(file)}`, () => new vm.SourceTextModule(source.text, options));
  source.cachedData ??= module.createCachedData();
  return module;
}

/** @param {string} url */
function esModule(url) {
  const { imported } = registry();
  if (!imported.has(url)) imported.set(url, createEsModule(url));
  return imported.get(url);
}

/** @type {(specifier: string, importer: { identifier: string }) => any} */
const dependency = (specifier, { identifier }) => esModule(importResolver(identifier)(specifier));

/**
 * Evaluates an ES module, and returns it.
 * @param {string} specifier
 * @param {string} parent The URL of the importing module.
 */
async function importModule(specifier, parent) {
  // Two graphs that share a module cannot be linked at once.
  const module = await current().exclusively(async () => {
    const root = dependency(specifier, { identifier: parent });
    try {
      if (root.status === "unlinked") await root.link(dependency);
    } catch (error) {
      // Linking also evaluates CommonJS modules, whose exceptions are the program's.
      throw error instanceof SyntaxError && /requested module/.test(error.message) ? setupError(error, "correct the import") : error;
    }
    return root;
  });
  compareAll();
  await module.evaluate();
  return module;
}

/** @param {string} file */
function requireEsModule(file) {
  if (!vm.SourceTextModule.prototype.instantiate) refuse(`in this version of Node.js, requiring the ES module ${path.basename(file)}`);
  const root = esModule(pathToFileURL(file).href);
  const graph = new Set([root]);
  for (const module of graph) {
    if (module.status !== "unlinked" || !module.moduleRequests) continue;
    const dependencies = module.moduleRequests.map((/** @type {any} */ { specifier }) => dependency(specifier, module));
    module.linkRequests(dependencies);
    for (const next of dependencies) graph.add(next);
  }
  if (root.status === "unlinked") withRemedy("correct the import", () => root.instantiate());
  if (root.hasAsyncGraph?.())
    throw Object.assign(new Error(`${path.basename(file)} has a top-level await`), { code: "ERR_REQUIRE_ASYNC_MODULE" });
  compareAll();
  // Without a top-level await, the evaluation ends before the call returns.
  root.evaluate().catch(() => {});
  if (root.status === "errored") throw root.error;
  const { namespace } = root;
  if ("module.exports" in namespace) return namespace["module.exports"];
  return "default" in namespace ? { ...namespace, __esModule: true } : namespace;
}

/** Evaluates the main script for the current incarnation. */
async function loadMain() {
  const url = pathToFileURL(mainFile).href;
  try {
    if (sourceOf(mainFile).format === "module") await importModule(url, url);
    else requireFile(mainFile, null);
  } catch (error) {
    // A script that fails only after a crash has a bug in its recovery.
    if (current().number > 0 || isAssertion(error)) throw error;
    const cause = error instanceof Error ? error : new Error(inspect(error));
    throw setupError(cause, "correct the top level of its modules, which has thrown an exception");
  }
}

/** @param {string} script The absolute path of the main script, which may lack its extension. */
async function install(script) {
  mainFile = require.resolve(script);
  resolveImport = (await import("./resolve.mjs")).resolve;
  replace(Module, {
    createRequire: (/** @type {string | URL} */ file) => requireFor(/^file:/.test(`${file}`) ? fileURLToPath(file) : `${file}`),
    // The cache would be written to a real folder, and the runtime compiles each module once anyway.
    enableCompileCache: () => ({ status: Module.constants.compileCacheStatus.DISABLED }),
    _extensions: new Proxy(Module._extensions, { set: () => refuse("a hook in require.extensions") }),
  });
  // The real loader shares its modules among all nodes, so only the runtime may use it.
  wrap(Module, "_load", (load, args) => (isRunning() && args[1]?.path !== __dirname ? refuse("Module._load") : load(...args)));
  wrap(process, "getBuiltinModule", (_, [name]) => (isBuiltin(name) ? builtin(name) : undefined));
}

module.exports = { install, loadMain, substitutes };
