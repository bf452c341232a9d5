// @ts-check
// Renders the final section of `reports/libraries.md`.
'use strict';

/**
 * @typedef {{steps: {text: string}[], cycle_start: number | null}} Counterexample
 * @typedef {object} Checked A row with the results of the checker and of its plain program.
 * @property {import('./rows').Row} row
 * @property {string} version
 * @property {number} states
 * @property {Counterexample} [counterexample]
 * @property {import('./plain').Reads} [reads]
 */

// `../src/markdown.rs` keeps everything from this heading on.
const HEADING = '\n## yjs\n';

/**
 * @param {string} report
 * @param {string} section
 */
function replaceSection(report, section) {
  return report.split(HEADING)[0] + HEADING + section;
}

/** @param {Checked[]} checked */
function render(checked) {
  return JSON.stringify(checked);
}

module.exports = { render, replaceSection };
