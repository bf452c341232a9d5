// @ts-check
// Programs that confirm findings with nothing but the library.
'use strict';

/** @typedef {{before: string[], after: string[]}} Reads Two replicas' values, before and after a further sync. */

/**
 * Loses the first of two updates. Both replicas then sync from their logs of merged updates.
 * @param {typeof import('yjs')} Y
 * @returns {Reads}
 */
function logWithGap(Y) {
  const [a, b] = [1, 2].map((id) => {
    const doc = new Y.Doc();
    doc.clientID = id;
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
    return [a.text.toString(), b.text.toString()];
  };

  a.text.insert(0, 'a');
  a.text.insert(1, 'b');
  b.text.insert(0, 'c');
  deliver(b, a.updates[1]);
  return { before: sync(), after: sync() };
}

module.exports = { logWithGap };
