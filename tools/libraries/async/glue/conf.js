// The settings of an application, which conf keeps in one file.
"use strict";

const { run } = require("concord-check/async");
const Conf = require("conf");

class App {
  /** @param {import("concord-check/async").Host} host */
  start(host) {
    this.settings = new Conf({ cwd: host.directory });
  }

  /** @param {{type: string, key: string, value?: string}} body */
  call({ type, key, value }) {
    if (type === "read") return { type: "read_ok", value: this.settings.get(key, null) };
    this.settings.set(key, value);
    return { type: "write_ok" };
  }

  ops() {
    return ["font", "theme"].flatMap((key) => [
      { type: "write", key, value: "$fresh" },
      { type: "read", key },
    ]);
  }
}

run(App);
