// @ts-check
// The clocks, and the other measurements that would differ between two runs.
"use strict";

const { current, refuse } = require("./incarnation.js");
const { replace, whenLoaded, wrap } = require("./patch.js");

const MAX_READS_PER_STEP = 1_000_000;

/** Returns the node's clock in milliseconds. */
function now() {
  const incarnation = current();
  if (++incarnation.clockReads > MAX_READS_PER_STEP) refuse("a loop that waits for the clock");
  return incarnation.clock.read();
}

const dateNow = () => current().clock.date(now());
const uptime = () => now() - current().clock.startedAt;
const nanoseconds = () => BigInt(Math.round((now() - current().clock.bootedAt) * 1e6));

/** @param {[number, number]} since */
function hrtime([seconds, nanos] = [0, 0]) {
  const elapsed = nanoseconds() - BigInt(seconds) * 1_000_000_000n - BigInt(nanos);
  return [Number(elapsed / 1_000_000_000n), Number(elapsed % 1_000_000_000n)];
}

/**
 * Returns a copy of the real process's measurements in which all numbers are zero.
 * @param {object} measurements
 */
function zeroed(measurements) {
  return Object.fromEntries(Object.entries(measurements).map(([name, value]) => [name, typeof value === "number" ? 0 : value]));
}

function installDate() {
  Date.now = dateNow;
  const VirtualDate = new Proxy(Date, {
    apply: (RealDate) => new RealDate(dateNow()).toString(),
    construct: (RealDate, args, target) => Reflect.construct(RealDate, args.length > 0 ? args : [dateNow()], target),
  });
  replace(Date.prototype, { constructor: VirtualDate });
  replace(globalThis, { Date: VirtualDate });

  const formats = Intl.DateTimeFormat.prototype;
  const boundFormat = /** @type {() => (date: unknown) => string} */ (Object.getOwnPropertyDescriptor(formats, "format")?.get);
  replace(formats, {
    get format() {
      return (date = dateNow()) => boundFormat.call(this)(date);
    },
  });
  wrap(formats, "formatToParts", (call, [date = dateNow()]) => call(date));

  const { Temporal } = /** @type {any} */ (globalThis);
  if (!Temporal) return;
  const instant = () => Temporal.Instant.fromEpochMilliseconds(dateNow());
  const zoned = (zone = "UTC") => instant().toZonedDateTimeISO(zone);
  replace(Temporal.Now, { instant, zonedDateTimeISO: zoned });
  for (const type of ["DateTime", "Date", "Time"]) wrap(Temporal.Now, `plain${type}ISO`, (_, [zone]) => zoned(zone)[`toPlain${type}`]());
}

function installPerformance() {
  const timing = zeroed(performance.nodeTiming.toJSON());
  replace(performance, {
    now: uptime,
    get timeOrigin() {
      return current().clock.timeOrigin;
    },
    eventLoopUtilization: () => ({ idle: 0, active: 0, utilization: 0 }),
    get nodeTiming() {
      return { ...timing, duration: uptime() };
    },
  });
  replace(Event.prototype, {
    get timeStamp() {
      return uptime();
    },
  });
  // The timeline of marks and measures belongs to the process, so nothing is recorded.
  for (const entryType of ["mark", "measure"]) {
    wrap(performance, entryType, (_, [name]) => ({ name, entryType, startTime: uptime(), duration: 0, detail: null }));
  }
  wrap(performance, "markResourceTiming", () => {});
  wrap(performance, "timerify", (_, [timed]) => timed);
}

function install() {
  installDate();
  installPerformance();
  replace(process, {
    hrtime: Object.assign(hrtime, { bigint: nanoseconds }),
    uptime: () => uptime() / 1000,
    memoryUsage: Object.assign(() => ({ rss: 0, heapTotal: 0, heapUsed: 0, external: 0, arrayBuffers: 0 }), { rss: () => 0 }),
  });
  for (const name of ["cpuUsage", "threadCpuUsage", "resourceUsage"]) wrap(process, name, (measure) => zeroed(measure()));
  whenLoaded("os", (os) => replace(os, { uptime: () => Number(nanoseconds()) / 1e9, loadavg: () => [0, 0, 0], freemem: os.totalmem }));
  // The garbage collector is a clock too, so nothing may observe it.
  wrap(FinalizationRegistry.prototype, "register", () => {});
  const targets = new WeakMap();
  globalThis.WeakRef = new Proxy(WeakRef, {
    construct(RealWeakRef, args, target) {
      const reference = Reflect.construct(RealWeakRef, args, target);
      targets.set(reference, args[0]);
      return reference;
    },
  });
}

module.exports = { install };
