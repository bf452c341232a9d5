// @ts-check
// The surveyed configurations and their expected findings.
'use strict';

const plain = require('./plain');

/**
 * @typedef {object} Finding Replicas that still differ after a further sync.
 * @property {string} title
 * @property {string} description
 * @property {string} contract
 * @property {(Y: typeof import('yjs')) => import('./plain').Reads} program
 */

/**
 * @typedef {object} Row
 * @property {string} release A dependency in `package.json`.
 * @property {'text' | 'array' | 'map'} type
 * @property {'none' | 'document' | 'log'} sync
 * @property {string} scenario A file in `scenarios`, without its extension.
 * @property {Finding} [finding] The violation that this row must have.
 * @property {Finding} [fixes] A finding whose plain program must converge with this release.
 */

/** @type {Finding} */
const LOG_WITH_GAP = {
  title: 'yjs 13.5.10: the state vector of a log covers a missing update',
  description:
    "A replica's log has an edit of its own and the second update of a peer, whose first update was lost.\n" +
    'The state vector of that log claims both updates, so no sync repairs the loss. Release 13.5.11 fixed this.',
  contract:
    'The README syncs clients without loading a document, by `mergeUpdates`, `encodeStateVectorFromUpdate` and `diffUpdate`.',
  program: plain.logWithGap,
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

module.exports = { ROWS };
