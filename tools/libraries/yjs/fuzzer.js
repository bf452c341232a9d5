// @ts-check
// The baseline of `bench.js`: a swarm fuzzer that runs yjs in its own process. `node fuzzer.js TYPE SEED [OPERATIONS]`
// runs that many operations, or else until replicas diverge. An exception of yjs ends only its run.
'use strict';

const Y = require('yjs');

const { TYPES } = require('./types');

/**
 * @typedef {import('./types').Op} Op
 * @typedef {{updates: Uint8Array[], clock: number[]}} Message The updates of an operation, and its author's clock before it.
 */

const REPLICAS = [0, 1, 2];
const LENGTHS = [12, 25, 50, 100];
// Each run draws one weight for each type of operation and for each author, and one probability of a delivery.
const TYPE_WEIGHTS = [0.02, 0.3, 1, 1];
const AUTHOR_WEIGHTS = [0.01, 0.2, 1];
const DELIVERY_RATES = [0.05, 0.4, 0.66, 0.9];
const PEER = 'peer';

/** Marsaglia's generator xorshift32. */
class Random {
  /** @param {number} seed */
  constructor(seed) {
    this.state = Math.imul(seed + 1, 0x9e3779b1) || 1;
  }

  fraction() {
    this.state ^= this.state << 13;
    this.state ^= this.state >>> 17;
    this.state ^= this.state << 5;
    return (this.state >>> 0) / 2 ** 32;
  }

  /**
   * @template T
   * @param {T[]} items
   */
  uniform(items) {
    return items[Math.floor(this.fraction() * items.length)];
  }

  /**
   * @template T
   * @param {T[]} items
   * @param {(item: T) => number} weight
   */
  weighted(items, weight) {
    let rest = this.fraction() * items.reduce((sum, item) => sum + weight(item), 0);
    for (const item of items) {
      rest -= weight(item);
      if (rest < 0) return item;
    }
    return items[0];
  }
}

class Replica {
  /**
   * @param {string} type
   * @param {number} id
   */
  constructor(type, id) {
    this.id = id;
    this.doc = new Y.Doc();
    this.doc.clientID = id + 1;
    this.shared = TYPES[type](Y, this.doc);
    /** The number of operations of each author that this replica has. */
    this.clock = REPLICAS.map(() => 0);
    /** @type {Message[]} */
    this.sent = [];
    this.doc.on('update', (update, origin) => origin === PEER || this.sent.at(-1)?.updates.push(update));
  }

  /** @param {Op} op */
  apply(op) {
    this.sent.push({ updates: [], clock: [...this.clock] });
    this.shared.apply(op);
    this.clock[this.id] += 1;
  }

  /** @param {Replica} author */
  canReceive(author) {
    const message = author.sent[this.clock[author.id]];
    return message !== undefined && message.clock.every((count, id) => count <= this.clock[id]);
  }

  /** @param {Replica} author */
  receive(author) {
    for (const update of author.sent[this.clock[author.id]].updates) Y.applyUpdate(this.doc, update, PEER);
    this.clock[author.id] += 1;
  }
}

/** One execution with causal delivery, and a read after every input. */
class Run {
  /**
   * @param {string} type
   * @param {Random} random
   */
  constructor(type, random) {
    this.random = random;
    this.replicas = REPLICAS.map((id) => new Replica(type, id));
    this.links = this.replicas.flatMap((to) => this.replicas.filter((from) => from !== to).map((from) => ({ to, from })));
    this.authorWeights = REPLICAS.map(() => random.uniform(AUTHOR_WEIGHTS));
    this.deliveryRate = random.uniform(DELIVERY_RATES);
    /** @type {Record<string, number>} */
    this.typeWeights = {};
    /** @type {Map<string, string>} The first view at each clock. */
    this.views = new Map();
    this.operations = 0;
    this.hasDiverged = false;
  }

  /** @param {Replica} replica */
  read(replica) {
    const clock = replica.clock.join();
    const view = JSON.stringify(replica.shared.view());
    const earlier = this.views.get(clock);
    if (earlier === undefined) this.views.set(clock, view);
    else this.hasDiverged ||= earlier !== view;
  }

  /** Delivers a message, and returns whether one was ready. */
  deliver() {
    const ready = this.links.filter(({ to, from }) => to.canReceive(from));
    if (ready.length === 0) return false;
    const { to, from } = this.random.uniform(ready);
    to.receive(from);
    this.read(to);
    return true;
  }

  apply() {
    const { random } = this;
    const author = random.weighted(this.replicas, ({ id }) => this.authorWeights[id]);
    const ops = author.shared.ops();
    const types = [...new Set(ops.map((op) => op.type))];
    const type = random.weighted(types, (name) => (this.typeWeights[name] ??= random.uniform(TYPE_WEIGHTS)));
    const op = random.uniform(ops.filter((candidate) => candidate.type === type));
    this.operations += 1;
    author.apply(op.value ? { ...op, value: String.fromCharCode(0x100 + this.operations) } : op);
    this.read(author);
  }

  /** @param {number} length */
  execute(length) {
    while (this.operations < length && !this.hasDiverged) {
      const hasDelivered = this.random.fraction() < this.deliveryRate && this.deliver();
      if (!hasDelivered) this.apply();
    }
    while (!this.hasDiverged && this.deliver());
  }
}

/**
 * @param {string} type
 * @param {number} seed
 * @param {number} [operations]
 */
function fuzz(type, seed, operations) {
  const random = new Random(seed);
  const totals = { runs: 0, operations: 0, divergences: 0, exceptions: 0 };
  while (operations === undefined ? totals.divergences === 0 : totals.operations < operations) {
    const run = new Run(type, random);
    try {
      run.execute(LENGTHS[totals.runs % LENGTHS.length]);
    } catch {
      totals.exceptions += 1;
    }
    totals.runs += 1;
    totals.operations += run.operations;
    totals.divergences += Number(run.hasDiverged);
  }
  return totals;
}

const [type, ...numbers] = process.argv.slice(2);
if (!Object.hasOwn(TYPES, type) || numbers.length === 0 || !numbers.every((text) => /^\d+$/.test(text))) {
  console.error(`usage: node fuzzer.js ${Object.keys(TYPES).join('|')} SEED [OPERATIONS]`);
  process.exit(2);
}
const [seed, operations] = numbers.map(Number);
console.log(JSON.stringify(fuzz(type, seed, operations)));
