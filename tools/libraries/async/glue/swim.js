// Members of a SWIM cluster, with the timings of the library's README. The first node is the seed.
"use strict";

const { run } = require("concord-check/async");
const Swim = require("swim");

const OPTIONS = { codec: "json", interval: 100, pingTimeout: 20, pingReqTimeout: 60 };

class App {
  /** @param {import("concord-check/async").Host} host */
  async start(host) {
    const seeds = host.node === 0 ? [] : [`${host.addresses[0]}:11000`];
    this.swim = new Swim({ ...OPTIONS, local: { host: `${host.address}:11000` } });
    this.swim.bootstrap(seeds, () => {});
    // SWIM never contacts a faulty member, so only another join heals a split.
    setInterval(() => this.swim.join(seeds, () => {}), 1000);
  }

  view() {
    const members = this.swim.members(true);
    return members.map((/** @type {{host: string}} */ member) => member.host).sort();
  }

  ops() {
    return [];
  }
}

run(App);
