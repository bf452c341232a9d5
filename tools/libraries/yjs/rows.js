// @ts-check
// The surveyed configurations and their expected findings.
'use strict';

const plain = require('./plain');

/**
 * @typedef {object} Finding
 * @property {string} title
 * @property {string} description
 * @property {string} contract
 * @property {'does not heal' | 'heals' | 'throws'} effect Whether a further sync heals a divergence, or else an exception.
 * @property {string} [cause] The start of the exception's text.
 * @property {(Y: typeof import('yjs')) => import('./plain').Outcome} program
 */

/**
 * @typedef {object} Row An exhaustive search.
 * @property {string} release A dependency in `package.json`.
 * @property {string} type A name in `types.js`.
 * @property {'none' | 'document' | 'log'} sync
 * @property {string} scenario A file in `scenarios`, without its extension.
 * @property {Finding} [finding] The violation that this row must have.
 * @property {Finding} [fixes] A finding whose plain program must converge with this release.
 */

/**
 * @typedef {object} Simulation Random walks through the current release, without sync.
 * @property {string} type
 * @property {string} scenario
 * @property {number} walks
 * @property {number} [depth] The number of steps of each walk, instead of the default mix.
 * @property {Finding[]} [allowed] The violations that the walks may find. A change of the scheduler can hide a rare one.
 * @property {boolean} [isQuick] Whether `--quick` runs it, up to its first finding.
 */

/** @type {Finding} */
const LOG_WITH_GAP = {
  title: 'yjs 13.5.10: the state vector of a log covers a missing update',
  description:
    "A replica's log has an edit of its own and the second update of a peer, whose first update was lost.\n" +
    'The state vector of that log claims both updates, so no sync repairs the loss. Release 13.5.11 fixed this.',
  contract:
    'The README syncs clients without loading a document, by `mergeUpdates`, `encodeStateVectorFromUpdate` and `diffUpdate`.',
  effect: 'does not heal',
  program: plain.logWithGap,
};

const ANY_ORDER = 'The README calls updates commutative and idempotent: they "can be applied in any order and multiple times".';

/** @type {Finding} */
const UNDO_OF_NESTED_LIST = {
  title: 'undo of a nested list makes replicas diverge forever',
  description:
    'An undo restores a deleted list, in which an earlier undo has restored items. The author and its peers then order the\n' +
    'items differently. One author is enough, and no sync repairs it.',
  contract: 'Replicas with the same updates have the same content.',
  effect: 'does not heal',
  program: plain.undoOfNestedList,
};

/** @type {Finding} */
const UNDO_IN_DELETED_LIST = {
  title: 'undo throws in a nested list that a peer has deleted',
  description: 'An undo restores a deleted list, and a peer deletes the list again. A later undo throws a `TypeError` in `redoItem`.',
  contract: '`UndoManager.undo` documents no exception, and `canUndo` is true.',
  effect: 'throws',
  cause: 'TypeError: Cannot read properties of undefined',
  program: plain.undoInDeletedList,
};

/** @type {Finding} */
const PENDING_UPDATE = {
  title: 'updates stay pending after their predecessors have arrived',
  description:
    'A replica that receives all updates out of order does not show all of them. The last update to arrive depends on a pending\n' +
    'one, which yjs does not retry. `yrs` has the same symptom in [finding 1](libraries.md#findings).',
  contract: ANY_ORDER,
  effect: 'heals',
  program: plain.pendingText,
};

/** @type {Row[]} */
const ROWS = [
  { release: 'yjs-13.5.10', type: 'text', sync: 'log', scenario: 'loss', finding: LOG_WITH_GAP },
  { release: 'yjs-13.5.11', type: 'text', sync: 'log', scenario: 'loss', fixes: LOG_WITH_GAP },
  { release: 'yjs', type: 'text', sync: 'log', scenario: 'loss', fixes: LOG_WITH_GAP },
  { release: 'yjs', type: 'text', sync: 'log', scenario: 'faults' },
  { release: 'yjs', type: 'text', sync: 'document', scenario: 'faults' },
  { release: 'yjs', type: 'text', sync: 'none', scenario: 'list-causal' },
  { release: 'yjs', type: 'text', sync: 'none', scenario: 'list-any' },
  { release: 'yjs', type: 'text', sync: 'document', scenario: 'list-sync' },
  { release: 'yjs', type: 'array', sync: 'none', scenario: 'list-causal' },
  { release: 'yjs', type: 'map', sync: 'document', scenario: 'faults' },
  { release: 'yjs', type: 'map', sync: 'none', scenario: 'map-any' },
];

const UNDO = [UNDO_OF_NESTED_LIST, UNDO_IN_DELETED_LIST];

// All divergences of a simulation form one group, so each simulation allows at most one kind.
/** @type {Simulation[]} */
const SIMULATIONS = [
  { type: 'nested-list-undo', scenario: 'default', walks: 600, allowed: UNDO },
  { type: 'nested-list-undo', scenario: 'editor', walks: 300, allowed: UNDO },
  { type: 'nested-lists-undo', scenario: 'editor', walks: 150, allowed: UNDO },
  { type: 'nested-maps-undo', scenario: 'editor', walks: 150 },
  { type: 'text-undo', scenario: 'editor-list', walks: 100 },
  { type: 'text', scenario: 'editor-list', walks: 50 },
  { type: 'text', scenario: 'editor', walks: 3, depth: 10000 },
  { type: 'text', scenario: 'cluster-any', walks: 200, allowed: [PENDING_UPDATE], isQuick: true },
  { type: 'nested-lists', scenario: 'editor-any', walks: 100, allowed: [PENDING_UPDATE] },
  // Rich text sends updates on receipt, so `node/crdt` refuses it.
  { type: 'rich-text-undo', scenario: 'cluster-fifo', walks: 100 },
];

const SIMULATED_FINDINGS = [...UNDO, PENDING_UPDATE];

module.exports = { ROWS, SIMULATIONS, SIMULATED_FINDINGS };
