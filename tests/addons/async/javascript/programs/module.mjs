// @ts-check
// A program that is an ES module.
import { run } from "../../../../../packages/javascript/concord_async.js";
import { randomUUID } from "node:crypto";
import { access } from "node:fs/promises";
import { setTimeout } from "node:timers/promises";
import { increment } from "./counted.mjs";

const id = await Promise.resolve(randomUUID());

// No timer fires before `run`, so these operations must end without one.
for (let count = 0; count < 4; count++) await access(".");

run(
  class {
    async start() {
      await setTimeout(50);
    }

    async call() {
      const again = await import("./counted.mjs");
      return again.increment === increment && increment();
    }

    view() {
      return id;
    }
  },
);
