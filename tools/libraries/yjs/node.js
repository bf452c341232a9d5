// @ts-check
// A yjs document that speaks the node protocol: `node node.js PACKAGE TYPE SYNC`.
'use strict';

const fs = require('node:fs');
const { StringDecoder } = require('node:string_decoder');

const { TYPES } = require('./types');

/**
 * @typedef {import('./types').Op} Op
 * @typedef {{update: string}} Update
 * @typedef {Update | {vector: string} | {type: 'batch', messages: Update[]}} Message
 * @typedef {{type: 'call', body: Op} | {type: 'receive', from: number, body: Message} | {type: 'timer' | 'restart'}} Input
 * @typedef {{node: number, nodes: number, inputs: Input[], instance?: number, resume?: boolean, skip?: string[]}} Request
 */

// The origin of received updates. An undo manager tracks only edits without an origin.
const PEER = 'peer';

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
    this.shared = TYPES[type](Y, this.doc);
    this.log = sync === 'log' ? Y.encodeStateAsUpdate(this.doc) : null;
  }

  /** @param {Uint8Array} [saved] */
  open(saved) {
    const doc = new Y.Doc();
    // The default is random. It is set after loading, because yjs draws a new one if it receives its own updates.
    if (saved) Y.applyUpdate(doc, saved);
    doc.clientID = this.id + 1;
    // A receipt can cause an update too: rich text deletes formats that have become redundant.
    doc.on('update', (update, origin) => {
      if (origin === PEER) return;
      this.record(update);
      this.broadcast({ update: encode(update) });
    });
    return doc;
  }

  /** @param {Message} message */
  broadcast(message) {
    for (const peer of this.peers) this.sends.push([peer, message]);
  }

  /** @param {Uint8Array} update */
  record(update) {
    if (this.log) this.log = Y.mergeUpdates([this.log, update]);
  }

  /** @param {Input} input */
  handle(input) {
    if (input.type === 'call') {
      this.call(input.body);
    } else if (input.type === 'receive') {
      this.receive(input.from, input.body);
    } else if (input.type === 'timer') {
      const vector = this.log ? Y.encodeStateVectorFromUpdate(this.log) : Y.encodeStateVector(this.doc);
      this.broadcast({ vector: encode(vector) });
    } else {
      this.doc = this.open(Y.encodeStateAsUpdate(this.doc));
      this.shared = TYPES[type](Y, this.doc);
    }
  }

  /** @param {Op} op */
  call(op) {
    if (op.type === 'begin') this.begin();
    else if (op.type === 'commit') this.commit();
    else this.shared.apply(op);
  }

  // `doc.transact` takes a callback, which cannot span requests. Edits join the transaction in this private field.
  begin() {
    this.doc._transaction = new Y.Transaction(this.doc, null, true);
  }

  // The open transaction takes the place of an empty one, so that yjs itself finishes it.
  commit() {
    const { doc } = this;
    const open = doc._transaction;
    if (!open) throw new Error('no transaction is open');
    doc._transaction = null;
    doc.transact(() => {
      doc._transaction = open;
      doc._transactionCleanups[0] = open;
    });
  }

  /**
   * @param {number} from
   * @param {Message} message
   */
  receive(from, message) {
    if ('vector' in message) {
      const vector = decode(message.vector);
      const update = this.log ? Y.diffUpdate(this.log, vector) : Y.encodeStateAsUpdate(this.doc, vector);
      this.sends.push([from, { update: encode(update) }]);
    } else {
      const update =
        'messages' in message ? Y.mergeUpdates(message.messages.map((part) => decode(part.update))) : decode(message.update);
      this.record(update);
      Y.applyUpdate(this.doc, update, PEER);
    }
  }

  ops() {
    const ops = this.shared.ops();
    // An undo manager recognizes its own transactions by their origin, so it cannot work inside another one.
    return this.doc._transaction ? ops.filter((op) => op.type !== 'undo' && op.type !== 'redo') : ops;
  }

  key() {
    // The encoding lacks the undo stacks. Without a key, the inputs identify the state.
    if (this.shared.undoManager) return undefined;
    // Before 13.5.11, only the second encoding contains pending updates. Neither says which updates they wait for.
    const awaited = [...(this.doc.store.pendingStructs?.missing ?? [])].sort();
    return [encode(Y.encodeStateAsUpdateV2(this.doc)), awaited, this.log && encode(this.log)];
  }

  /** @param {Request} request */
  answer({ inputs, instance, skip = [] }) {
    this.sends = [];
    for (const input of inputs) {
      this.sends = [];
      this.handle(input);
    }
    return {
      instance,
      key: skip.includes('state') ? undefined : this.key(),
      view: skip.includes('view') ? undefined : this.shared.view(),
      ops: skip.includes('ops') ? undefined : this.ops(),
      sends: this.sends,
      timer: sync !== 'none',
    };
  }
}

/** @type {Replica[]} */
const instances = [];

/** @param {Request} request */
function step(request) {
  const { node, nodes, instance, resume } = request;
  try {
    const replica = resume ? instances[Number(instance)] : new Replica(node, nodes);
    if (instance !== undefined) instances[instance] = replica;
    return replica.answer(request);
  } catch (error) {
    return { error: String(error) };
  }
}

/** Answers all requests of one read with one write. Blocking calls cost less than streams and the event loop. */
function serve() {
  // Loading yjs opens `process.stdout`, which makes a pipe non-blocking. A long answer would then fail with EAGAIN.
  Reflect.get(process.stdout, '_handle')?.setBlocking(true);
  const buffer = Buffer.alloc(1 << 16);
  const decoder = new StringDecoder();
  let partial = '';
  for (let size; (size = fs.readSync(0, buffer)) > 0; ) {
    const lines = (partial + decoder.write(buffer.subarray(0, size))).split('\n');
    partial = lines.pop() ?? '';
    const answers = lines.map((line) => `${JSON.stringify(step(JSON.parse(line)))}\n`);
    fs.writeFileSync(1, answers.join(''));
  }
}

serve();
