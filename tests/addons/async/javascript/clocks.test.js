// @ts-check
"use strict";

const assert = require("node:assert/strict");
const { test } = require("node:test");
const { assertNoViolation, assertViolation, call, replyOf, simulate, start, step } = require("./drivers.js");
const { ask } = require("./shared_probe.js");

const boot = (node = 0, max_lateness = 4) => ({ ...start(node), machine: { max_lateness, power_loss: true } });
/** @type {(time: number, body: string, date?: number) => object} */
const callAt = (time, body, date) => step({ type: "call", id: 0, body, time, date });

test("some timers are late by at most max_lateness, and then run in one round with a later timer", async () => {
  const set = call(`
    const log = (text) => this.received.push(text);
    for (let i = 0; i < 64; i++) setTimeout(function first() { if (i === 0) setImmediate(log, "immediate"); }, 10);
    setTimeout(log, 11, "second");
    return Math.random();`);
  const rounds = Array.from({ length: 12 }, (_, serial) => [boot(), set, step({ type: "timer", name: `first:${serial}` })]);
  const [, punctual, ...answers] = await ask([boot(0, 0), set, ...rounds.flat()]);
  const late = answers[1];
  /** @type {(answer: any) => Set<unknown>} */
  const durations = ({ timers }) => new Set(Object.values(timers).slice(0, -1));
  assert.deepEqual([punctual, late].map(durations), [new Set([10]), new Set([10, 11, 12, 13, 14])]);
  assert.equal(replyOf(late), replyOf(punctual));
  const orders = rounds.map((_, serial) => `${late.timers[`first:${serial}`] > 10}: ${answers[3 * serial + 2].view}`);
  assert.deepEqual(new Set(orders), new Set(["false: immediate", "true: second,immediate"]));
});

test("time advances between reads, but not in a view, and gains no lead", async () => {
  const count = call("return new Set(Array.from({ length: 5000 }, () => performance.now())).size");
  const view = call("this.view = () => performance.now() - performance.now()");
  const sleep = callAt(
    1000,
    `Date.now(); Date.now();
    const began = performance.now();
    await new Promise((resolve) => setTimeout(function wake() { resolve(); }, 10));
    return [performance.now() - began >= 10, new Date().toISOString()];`,
  );
  const answers = await ask([start(), count, boot(0, 0), count, view, sleep, step({ type: "timer", name: "wake:0", time: 1010 })]);
  assert.deepEqual([answers[1], answers[3], answers[6]].map(replyOf), [1, 5000, [true, "2025-01-01T00:00:01.010Z"]]);
  assert.equal(answers[4].view, 0);
});

test("the clocks of the boot differ between machines, outlast a crash but no power loss, and ignore the date", async () => {
  const read = `return {
    machine: process.hrtime()[0], process: Math.round(performance.now()),
    date: Date.now(), sum: Math.floor(performance.timeOrigin + performance.now()) }`;
  const answers = await ask([
    ...[boot(), call(read), boot(1), call(read, 1), callAt(1000, read, -500)],
    ...[step({ type: "restart", time: 2000, date: 500, seed: 2 }), callAt(2000, read, 500)],
    ...[step({ type: "restart", time: 2000, seed: 2, power_loss: true }), callAt(2000, read)],
  ]);
  const [first, other, skewed, crashed, rebooted] = answers.filter(({ replies }) => replies?.length !== 0).map(replyOf);
  assert.notEqual(first.machine, other.machine);
  assert.deepEqual([other.date, skewed.date, crashed.sum], [first.date, first.date - 500, first.date + 500]);
  assert.deepEqual([skewed.process, crashed.machine], [first.process + 1000, first.machine + 2]);
  assert.notEqual(rebooted.machine, crashed.machine);
});

test("the clocks of a process begin at zero at each start", async () => {
  const read = `return [
    process.uptime() * 1000, performance.now(), Date.now() - performance.timeOrigin, new Event("tick").timeStamp,
    performance.mark("now").startTime, performance.nodeTiming.duration,
  ].map(Math.round).concat(process.cpuUsage().user, process.resourceUsage().userCPUTime)`;
  const answers = await ask([
    ...[boot(), callAt(0, read), callAt(1000, read)],
    ...[step({ type: "restart", time: 2000, seed: 2 }), callAt(2000, read), callAt(2500, read)],
    ...[step({ type: "restart", time: 3000, seed: 3, power_loss: true }), callAt(3000, read)],
  ]);
  const readings = answers.filter(({ replies }) => replies?.length > 0).map(replyOf);
  assert.deepEqual(readings, [0, 1000, 0, 500, 0].map((age) => [...Array(6).fill(age), 0, 0]));
});

test("comparing the ages of two processes is violated, because they start at different times", () => {
  assertViolation(simulate("stamps.js", { calls: 0, converges: false }, 100, "--depth=40"), /comes from the future/);
});

test("a lease that ends by a timer is violated without a margin, and holds with one", () => {
  const scenario = { calls: [[1], []], converges: false, max_delay: 1 };
  assertViolation(simulate("lease.js 0", scenario, 1000), /one_holder is violated/);
  assertNoViolation(simulate("lease.js 20", scenario, 20));
});
