// Downloads by axios, with a timeout. The first node is the server, which streams a file.
"use strict";

const { run } = require("concord-check/async");
const fs = require("node:fs");
const http = require("node:http");
const axios = require("axios");

// The default agent had no keepalive before Node.js 19.
const OPTIONS = { timeout: 5000, proxy: false, httpAgent: new http.Agent() };

class App {
  /** @param {import("concord-check/async").Host} host */
  start(host) {
    this.isClient = host.node > 0;
    if (this.isClient) return;
    fs.writeFileSync("page", "hello");
    http.createServer((_, response) => fs.createReadStream("page").pipe(response)).listen(80);
  }

  async call() {
    try {
      return (await axios.get("http://a/page", OPTIONS)).data;
    } catch {
      return { type: "error", code: 0 };
    }
  }

  ops() {
    return this.isClient ? [{ type: "get" }] : [];
  }
}

run(App);
