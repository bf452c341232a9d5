// @ts-check
// A yjs document that speaks the node protocol: `node node.js PACKAGE TYPE SYNC`.
'use strict';

const readline = require('node:readline');

/**
 * @typedef {import('yjs').Doc} Doc
 * @typedef {{type: 'insert', index: number, value: string} | {type: 'delete', index: number}} ListOp
 * @typedef {{type: 'write', key: string, value: string} | {type: 'delete', key: string}} MapOp
 * @typedef {{update: string} | {vector: string}} Message
 * @typedef {{type: 'call', body: unknown} | {type: 'receive', from: number, body: Message} | {type: 'timer' | 'restart'}} Input
 * @typedef {{view: () => unknown, ops: () => unknown[], apply: (op: unknown) => void}} Shared
 */

/**
 * Adapts a sequence to the protocol's list operations.
 * @param {{length: number, delete: (index: number, length: number) => void}} list
 * @param {(index: number, value: string) => void} insert
 * @param {() => string} view
 * @returns {Shared}
 */
function sequence(list, insert, view) {
  return {
    view,
    ops: () => [
      ...Array.from({ length: list.length + 1 }, (_, index) => ({ type: 'insert', index, value: '$fresh' })),
      ...Array.from({ length: list.length }, (_, index) => ({ type: 'delete', index })),
    ],
    apply(body) {
      const op = /** @type {ListOp} */ (body);
      if (op.type === 'insert') insert(op.index, op.value);
      else list.delete(op.index, 1);
    },
  };
}

/** @type {Record<string, (doc: Doc) => Shared>} */
const TYPES = {
  text(doc) {
    const text = doc.getText('root');
    return sequence(text, (index, value) => text.insert(index, value), () => text.toString());
  },
  array(doc) {
    const array = doc.getArray('root');
    return sequence(array, (index, value) => array.insert(index, [value]), () => array.toArray().join(''));
  },
  map(doc) {
    const map = doc.getMap('root');
    return {
      view: () => map.toJSON(),
      ops: () => [
        ...['x', 'y'].map((key) => ({ type: 'write', key, value: '$fresh' })),
        ...[...map.keys()].sort().map((key) => ({ type: 'delete', key })),
      ],
      apply(body) {
        const op = /** @type {MapOp} */ (body);
        if (op.type === 'write') map.set(op.key, op.value);
        else map.delete(op.key);
      },
    };
  },
};

// Every edit is broadcast once. With `document` or `log`, a timer also broadcasts a state vector, and peers answer with the
// difference. Both are computed from the document, or from a log of merged updates.
const SYNCS = ['none', 'document', 'log'];

const [release, type, sync] = process.argv.slice(2);
if (!Object.hasOwn(TYPES, type) || !SYNCS.includes(sync)) {
  console.error(`usage: node node.js PACKAGE ${Object.keys(TYPES).join('|')} ${SYNCS.join('|')}`);
  process.exit(2);
}
/** @type {typeof import('yjs')} */
const Y = require(release);

/** @param {Uint8Array} bytes */
const encode = (bytes) => Buffer.from(bytes).toString('base64');
/** @param {string} text */
const decode = (text) => new Uint8Array(Buffer.from(text, 'base64'));

class Replica {
  /**
   * @param {number} id
   * @param {number} nodes
   */
  constructor(id, nodes) {
    this.id = id;
    this.peers = [...Array(nodes).keys()].filter((peer) => peer !== id);
    /** @type {[number, Message][]} */
    this.sends = [];
    this.doc = this.open();
    this.log = Y.encodeStateAsUpdate(this.doc);
  }

  /** @param {Uint8Array} [saved] */
  open(saved) {
    const doc = new Y.Doc();
    // The default is random. It is set after loading, because yjs draws a new one if it receives its own updates.
    if (saved) Y.applyUpdate(doc, saved);
    doc.clientID = this.id + 1;
    return doc;
  }

  /** @param {Message} message */
  broadcast(message) {
    this.sends = this.peers.map((peer) => [peer, message]);
  }

  /** @param {Uint8Array} update */
  record(update) {
    if (sync === 'log') this.log = Y.mergeUpdates([this.log, update]);
  }

  /** @param {Input} input */
  handle(input) {
    this.sends = [];
    if (input.type === 'call') {
      this.doc.once('update', (update) => {
        this.record(update);
        this.broadcast({ update: encode(update) });
      });
      TYPES[type](this.doc).apply(input.body);
    } else if (input.type === 'receive') {
      this.receive(input.from, input.body);
    } else if (input.type === 'timer') {
      const vector = sync === 'log' ? Y.encodeStateVectorFromUpdate(this.log) : Y.encodeStateVector(this.doc);
      this.broadcast({ vector: encode(vector) });
    } else {
      this.doc = this.open(Y.encodeStateAsUpdate(this.doc));
    }
  }

  /**
   * @param {number} from
   * @param {Message} message
   */
  receive(from, message) {
    if ('update' in message) {
      const update = decode(message.update);
      this.record(update);
      Y.applyUpdate(this.doc, update);
    } else {
      const vector = decode(message.vector);
      const update = sync === 'log' ? Y.diffUpdate(this.log, vector) : Y.encodeStateAsUpdate(this.doc, vector);
      this.sends = [[from, { update: encode(update) }]];
    }
  }

  answer() {
    const shared = TYPES[type](this.doc);
    // Before 13.5.11, only the second encoding contains pending updates. Neither says which updates they wait for.
    const awaited = [...(this.doc.store.pendingStructs?.missing ?? [])].sort();
    const key = [encode(Y.encodeStateAsUpdateV2(this.doc)), awaited, encode(this.log)];
    return { key, view: shared.view(), ops: shared.ops(), sends: this.sends, timer: sync !== 'none' };
  }
}

/** @param {{node: number, nodes: number, inputs: Input[]}} request */
function step({ node, nodes, inputs }) {
  try {
    const replica = new Replica(node, nodes);
    for (const input of inputs) replica.handle(input);
    return replica.answer();
  } catch (error) {
    return { error: String(error) };
  }
}

readline.createInterface({ input: process.stdin }).on('line', (line) => {
  process.stdout.write(`${JSON.stringify(step(JSON.parse(line)))}\n`);
});
