// @ts-check
// The real `http` runs on the virtual sockets. These patches remove its process-wide state and its real clock.
"use strict";

const { current } = require("./incarnation.js");
const { loadBuiltin, replace, whenLoaded, wrap } = require("./patch.js");

/** @param {any} http */
function makeAgentPrivate(http) {
  const { options } = http.globalAgent;
  const createCell = () => ({ agent: new http.Agent(options) });
  // Both `http.globalAgent` and `http.request` read this property.
  replace(loadBuiltin("_http_agent"), {
    get globalAgent() {
      return current().local(createCell).agent;
    },
    set globalAgent(agent) {
      current().local(createCell).agent = agent;
    },
  });
}

/** @param {any} http */
function useVirtualDate(http) {
  wrap(http.OutgoingMessage.prototype, "_storeHeader", (storeHeader, args, message) => {
    const { sendDate } = message;
    message.sendDate = false;
    storeHeader(...args);
    message.sendDate = sendDate;
    if (!sendDate || /\r\ndate:/i.test(message._header)) return;
    message._header = message._header.replace(/\r\n$/, `Date: ${new Date().toUTCString()}\r\n\r\n`);
  });
}

/** A native parser keeps its socket, and so the whole node, in memory until it is closed. */
function closeParsersAtCrash() {
  const { parsers } = loadBuiltin("_http_common");
  const createSet = () => {
    /** @type {Set<any>} */
    const used = new Set();
    current().cleanups.add(() => {
      for (const parser of used) {
        parser.remove?.();
        parser.close();
      }
    });
    return used;
  };
  // No parser is reused, so none carries state from one node to another.
  parsers.max = 0;
  wrap(parsers, "alloc", (alloc) => {
    const parser = alloc();
    current().local(createSet).add(parser);
    return parser;
  });
  // `http` closes a parser that the pool rejects.
  wrap(parsers, "free", (free, [parser]) => {
    const used = current().local(createSet);
    wrap(parser, "close", (close) => used.delete(parser) && close());
    return free(parser);
  });
}

/** Replaces the native check of `headersTimeout` and `requestTimeout`, which reads the real clock. */
function useVirtualRequestTimeouts() {
  const { HTTPParser } = loadBuiltin("_http_common");
  /** @type {WeakMap<object, number>} The time at which each parser's current request began. */
  const starts = new WeakMap();

  /** @this {{ active: () => any[] }} @param {number} headersTimeout @param {number} requestTimeout */
  function expired(headersTimeout, requestTimeout) {
    const late = this.active().filter((parser) => {
      const age = current().clock.now - (starts.get(parser) ?? Infinity);
      const hasHeaders = parser.incoming && !parser.incoming.complete;
      return (requestTimeout > 0 && age > requestTimeout) || (headersTimeout > 0 && age > headersTimeout && !hasHeaders);
    });
    for (const parser of late) starts.delete(parser);
    return late;
  }

  wrap(HTTPParser.prototype, "initialize", (initialize, args, parser) => {
    // Only a server passes its list of connections.
    const connections = args.find((arg) => arg?.expired);
    if (connections) {
      const begin = () => void starts.set(parser, current().clock.now);
      begin();
      parser[HTTPParser.kOnMessageBegin] = begin;
      replace(connections, { expired });
    }
    return initialize(...args);
  });
}

/** A server lists its idle connections by their addresses in memory, and would close them in that order. */
function listConnectionsByAge() {
  const { HTTPParser } = loadBuiltin("_http_common");
  const serial = Symbol("serial");
  let count = 0;
  wrap(HTTPParser.prototype, "initialize", (initialize, args, parser) => {
    parser[serial] = count++;
    const connections = args.find((arg) => arg?.expired);
    if (connections && !Object.hasOwn(connections, "all")) {
      /** @type {(list: () => any[]) => unknown} */
      const sorted = (list) => list().sort((a, b) => a[serial] - b[serial]);
      for (const name of ["all", "idle"]) wrap(connections, name, sorted);
    }
    return initialize(...args);
  });
}

function install() {
  whenLoaded("http", (http) => {
    makeAgentPrivate(http);
    useVirtualDate(http);
    useVirtualRequestTimeouts();
    listConnectionsByAge();
    closeParsersAtCrash();
  });
}

module.exports = { install };
