// @ts-check
// The shared types of the survey, with every operation that is valid in their current value.
'use strict';

/**
 * @typedef {typeof import('yjs')} Yjs
 * @typedef {import('yjs').Doc} Doc
 * @typedef {import('yjs').Array<any>} List
 * @typedef {import('yjs').Map<any>} Dictionary
 */

/**
 * @typedef {object} Op
 * @property {string} type
 * @property {number} [index]
 * @property {string} [key]
 * @property {string} [value]
 * @property {true | null} [bold]
 * @property {number | string} [at] The index or key of the nested type that the operation edits.
 * @property {boolean} [join] Whether the operation joins the previous undo step.
 */

/**
 * @typedef {object} Shared
 * @property {import('yjs').AbstractType<any>} root
 * @property {() => unknown} view
 * @property {() => Op[]} ops
 * @property {(op: Op) => void} apply
 * @property {import('yjs').UndoManager} [undoManager]
 */

/** @typedef {(Y: Yjs, doc: Doc) => Shared} Type */

const FRESH = '$fresh';
const KEYS = ['x', 'y'];

/** @param {number} length */
const indices = (length) => [...Array(length).keys()];

/**
 * @param {number} length
 * @param {number} [at]
 * @returns {Op[]}
 */
function listOps(length, at) {
  return [
    ...indices(length + 1).map((index) => ({ type: 'insert', index, value: FRESH, at })),
    ...indices(length).map((index) => ({ type: 'delete', index, at })),
  ];
}

/**
 * @param {Dictionary} map
 * @param {string} [at]
 * @returns {Op[]}
 */
function mapOps(map, at) {
  return [
    ...KEYS.map((key) => ({ type: 'write', key, value: FRESH, at })),
    ...KEYS.filter((key) => map.has(key)).map((key) => ({ type: 'delete', key, at })),
  ];
}

/** @type {(list: List, op: Op) => void} */
function editList(list, { type, index = 0, value }) {
  if (type === 'insert') list.insert(index, [value]);
  else list.delete(index, 1);
}

/** @type {(map: Dictionary, op: Op) => void} */
function editMap(map, { type, key = '', value }) {
  if (type === 'write') map.set(key, value);
  else map.delete(key);
}

/** @type {(text: import('yjs').Text, op: Op) => void} */
function editText(text, { type, index = 0, value = '', bold }) {
  if (type === 'insert') text.insert(index, value);
  else if (type === 'format') text.format(index, 1, { bold });
  else text.delete(index, 1);
}

/** @type {Type} */
function text(_, doc) {
  const root = doc.getText('root');
  return { root, view: () => root.toString(), ops: () => listOps(root.length), apply: (op) => editText(root, op) };
}

/**
 * A text whose view has each bold character in brackets.
 * @type {Type}
 */
function richText(_, doc) {
  const root = doc.getText('root');
  /** @param {{insert: string, attributes?: {bold?: true}}} run */
  const show = ({ insert, attributes }) => (attributes?.bold ? insert.replace(/./gu, '[$&]') : insert);
  /** @type {(index: number) => Op[]} */
  const formats = (index) => [
    { type: 'format', index, bold: true },
    { type: 'format', index, bold: null },
  ];
  return {
    root,
    view: () => root.toDelta().map(show).join(''),
    ops: () => [...listOps(root.length), ...indices(root.length).flatMap(formats)],
    apply: (op) => editText(root, op),
  };
}

/** @type {Type} */
function array(_, doc) {
  const root = doc.getArray('root');
  return { root, view: () => root.toArray().join(''), ops: () => listOps(root.length), apply: (op) => editList(root, op) };
}

/** @type {Type} */
function map(_, doc) {
  const root = doc.getMap('root');
  return { root, view: () => root.toJSON(), ops: () => mapOps(root), apply: (op) => editMap(root, op) };
}

/**
 * Returns the type of a list of lists.
 * @param {number} maxLists A replica adds a list only while it has fewer. Concurrent additions and undo can exceed this.
 * @param {number[]} items The content of a new list.
 * @returns {Type}
 */
function nestedLists(maxLists, items) {
  return (Y, doc) => {
    /** @type {List} */
    const root = doc.getArray('root');
    return {
      root,
      view: () => root.toJSON(),
      ops: () => [
        ...indices(root.length < maxLists ? root.length + 1 : 0).map((index) => ({ type: 'add', index })),
        ...indices(root.length).map((index) => ({ type: 'drop', index })),
        ...root.toArray().flatMap((list, at) => listOps(list.length, at)),
      ],
      apply(op) {
        if (op.type === 'add') root.insert(Number(op.index), [Y.Array.from([...items])]);
        else if (op.type === 'drop') root.delete(Number(op.index), 1);
        else editList(root.get(Number(op.at)), op);
      },
    };
  };
}

/** @type {Type} */
function nestedMaps(Y, doc) {
  /** @type {Dictionary} */
  const root = doc.getMap('root');
  /** @type {(key: string) => Op[]} */
  const opsAt = (key) => (root.has(key) ? [{ type: 'drop', key }, ...mapOps(root.get(key), key)] : []);
  return {
    root,
    view: () => root.toJSON(),
    ops: () => KEYS.flatMap((key) => [{ type: 'add', key }, ...opsAt(key)]),
    apply(op) {
      if (op.type === 'add') root.set(String(op.key), new Y.Map());
      else if (op.type === 'drop') root.delete(String(op.key));
      else editMap(root.get(String(op.at)), op);
    },
  };
}

/**
 * Adds an undo manager on the root. In an editor, the time between two edits decides whether they form one undo step.
 * Here the operation decides, so that runs are deterministic.
 * @param {Type} type
 * @returns {Type}
 */
function withUndo(type) {
  return (Y, doc) => {
    const shared = type(Y, doc);
    const undoManager = new Y.UndoManager(shared.root, { captureTimeout: Infinity });
    return {
      ...shared,
      undoManager,
      ops() {
        const ops = shared.ops();
        if (undoManager.canUndo()) ops.push(...ops.map((op) => ({ ...op, join: true })), { type: 'undo' });
        if (undoManager.canRedo()) ops.push({ type: 'redo' });
        return ops;
      },
      apply(op) {
        if (!op.join) undoManager.stopCapturing();
        if (op.type === 'undo') undoManager.undo();
        else if (op.type === 'redo') undoManager.redo();
        else shared.apply(op);
      },
    };
  };
}

/** @type {Record<string, Type>} */
const TYPES = {
  text,
  array,
  map,
  'rich-text': richText,
  'nested-list': nestedLists(1, [1, 2, 3]),
  'nested-lists': nestedLists(Infinity, []),
  'nested-maps': nestedMaps,
};
for (const [name, type] of Object.entries(TYPES)) TYPES[`${name}-undo`] = withUndo(type);

module.exports = { TYPES };
