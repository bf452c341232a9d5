// @ts-check
// Programs that confirm findings with nothing but the library.
'use strict';

/**
 * @typedef {typeof import('yjs')} Yjs
 * @typedef {import('yjs').Doc} Doc
 * @typedef {{before: string[], after: string[]}} Reads Two replicas' values, before and after a further sync.
 * @typedef {Reads | {thrown: string | null}} Outcome
 */

/**
 * Returns a document with a fixed client ID.
 * @param {Yjs} Y
 * @param {number} id
 */
function open(Y, id) {
  const doc = new Y.Doc();
  doc.clientID = id;
  return doc;
}

/**
 * Returns the update of an edit.
 * @param {Doc} doc
 * @param {() => void} edit
 */
function updateOf(doc, edit) {
  /** @type {Uint8Array} */
  let result = new Uint8Array();
  doc.once('update', (update) => (result = update));
  edit();
  return result;
}

/** @type {(Y: Yjs, from: Doc, to: Doc) => void} */
function sendState(Y, from, to) {
  Y.applyUpdate(to, Y.encodeStateAsUpdate(from), 'peer');
}

/**
 * Reads two documents, before and after they exchange their whole states.
 * @param {Yjs} Y
 * @param {Doc[]} docs
 * @param {(doc: Doc) => string} read
 * @returns {Reads}
 */
function readAroundSync(Y, [one, other], read) {
  const before = [read(one), read(other)];
  sendState(Y, one, other);
  sendState(Y, other, one);
  return { before, after: [read(one), read(other)] };
}

/**
 * Loses the first of two updates. Both replicas then sync from their logs of merged updates.
 * @param {Yjs} Y
 * @returns {Reads}
 */
function logWithGap(Y) {
  const [a, b] = [1, 2].map((id) => {
    const doc = open(Y, id);
    /** @type {Uint8Array[]} */
    const updates = [];
    doc.on('update', (update, origin) => origin === 'peer' || updates.push(update));
    return { doc, updates, text: doc.getText('root') };
  });
  /** @type {(to: typeof a, update: Uint8Array) => void} */
  const deliver = (to, update) => {
    to.updates.push(update);
    Y.applyUpdate(to.doc, update, 'peer');
  };
  const sync = () => {
    for (const [to, from] of [[a, b], [b, a]]) {
      const vector = Y.encodeStateVectorFromUpdate(Y.mergeUpdates(to.updates));
      deliver(to, Y.diffUpdate(Y.mergeUpdates(from.updates), vector));
    }
    return [a, b].map(({ text }) => JSON.stringify(text.toString()));
  };

  a.text.insert(0, 'a');
  a.text.insert(1, 'b');
  b.text.insert(0, 'c');
  deliver(b, a.updates[1]);
  return { before: sync(), after: sync() };
}

/**
 * Restores a nested list in which an earlier undo has restored items.
 * @param {Yjs} Y
 * @returns {Reads}
 */
function undoOfNestedList(Y) {
  const [a, b] = [1, 2].map((id) => open(Y, id));
  const root = a.getArray('root');
  const undoManager = new Y.UndoManager(root, { captureTimeout: 0 });
  /** @type {import('yjs').Array<number>} */
  const list = Y.Array.from([1, 2, 3]);
  root.insert(0, [list]);
  a.transact(() => {
    list.delete(2);
    list.delete(1);
  });
  undoManager.undo();
  list.insert(2, [4]);
  root.delete(0);
  undoManager.undo();
  sendState(Y, a, b);
  return readAroundSync(Y, [a, b], (doc) => JSON.stringify(doc.getArray('root')));
}

/**
 * Undoes an edit in a restored list that a peer has deleted.
 * @param {Yjs} Y
 * @returns {Outcome}
 */
function undoInDeletedList(Y) {
  const [a, b] = [1, 2].map((id) => open(Y, id));
  /** @type {import('yjs').Array<import('yjs').Array<number>>} */
  const root = a.getArray('root');
  const undoManager = new Y.UndoManager(root, { captureTimeout: 0 });
  root.insert(0, [Y.Array.from([1, 2, 3])]);
  root.get(0).delete(2);
  root.delete(0);
  undoManager.undo();
  sendState(Y, a, b);
  root.get(0).insert(0, [4]);
  undoManager.undo();
  root.get(0).insert(0, [5]);
  b.getArray('root').delete(0);
  sendState(Y, b, a);
  try {
    undoManager.undo();
    return { thrown: null };
  } catch (error) {
    return { thrown: String(error) };
  }
}

/**
 * Delivers five inserts to a third replica, out of order.
 * @param {Yjs} Y
 * @returns {Reads}
 */
function pendingText(Y) {
  const [a, b, c] = [1, 2, 3].map((id) => open(Y, id));
  /** @type {(doc: Doc, value: string) => Uint8Array} */
  const append = (doc, value) => updateOf(doc, () => doc.getText('root').insert(doc.getText('root').length, value));
  const a1 = append(a, 'a');
  const a2 = append(a, 'b');
  sendState(Y, a, b);
  const b1 = append(b, 'c');
  sendState(Y, b, a);
  const a3 = append(a, 'd');
  const a4 = append(a, 'e');
  for (const update of [b1, a4, a1, a2, a3]) Y.applyUpdate(c, update);
  return readAroundSync(Y, [a, c], (doc) => JSON.stringify(doc.getText('root').toString()));
}

module.exports = { logWithGap, undoOfNestedList, undoInDeletedList, pendingText };
