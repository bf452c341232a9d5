// @ts-check
// Checks yjs and writes the final section of `reports/libraries.md`.
'use strict';

const { spawnSync } = require('node:child_process');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');

const { render, replaceSection } = require('./markdown');
const { ROWS } = require('./rows');

/**
 * @typedef {import('./rows').Row} Row
 * @typedef {import('./markdown').Checked} Checked
 * @typedef {{name: string, verdict: string, counterexample: {file: string} | null}} Property
 * @typedef {{model: string, bounds: import('./markdown').Bounds, properties: Property[]}} Run
 */

const REPORT = path.join(__dirname, '../../../reports/libraries.md');
const USAGE = `usage: node survey.js PATH_OF_CONCORD [--check] [--quick]
  --check  compare the report instead of writing it
  --quick  check only the old releases, and leave the report alone`;

/**
 * Runs the checker on a row, and throws unless it has the expected verdict.
 * @param {string} concord
 * @param {Row} row
 * @param {string} out A directory for counterexamples.
 * @returns {Pick<Checked, 'model' | 'bounds' | 'counterexample'>}
 */
function check(concord, row, out) {
  const node = `node node.js ${row.release} ${row.type} ${row.sync}`;
  const args = ['check', '--node', node, '--scenario', `scenarios/${row.scenario}.toml`, '--format', 'json', '--out', out];
  const { error, status, stdout } = spawnSync(concord, args, {
    cwd: __dirname,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  if (error) throw error;
  const expected = row.finding ? 1 : 0;
  if (status !== expected) throw new Error(`the exit code is ${status}, expected ${expected}\n${stdout}`);
  /** @type {Run} */
  const { model, bounds, properties } = JSON.parse(stdout).runs[0];
  if (!row.finding) return { model, bounds };
  const violated = properties.find(({ name, verdict }) => name === 'converges' && verdict === 'violated');
  if (!violated?.counterexample) throw new Error(`converges is not violated\n${stdout}`);
  const saved = fs.readFileSync(path.join(out, violated.counterexample.file), 'utf8');
  return { model, bounds, counterexample: JSON.parse(saved) };
}

/**
 * Runs the plain program of a row, and throws unless it agrees with the checker.
 * @param {Row} row
 */
function confirm({ release, finding, fixes }) {
  const reads = (finding ?? fixes)?.program(require(release));
  for (const [one, other] of reads ? [reads.before, reads.after] : []) {
    if ((one === other) === Boolean(finding)) throw new Error(`the plain program reads "${one}" and "${other}"`);
  }
  return reads;
}

/**
 * @param {string} concord
 * @param {Row} row
 * @returns {Checked}
 */
function survey(concord, row) {
  const { version } = require(`${row.release}/package.json`);
  console.log(`yjs ${version} ${row.type}, ${row.scenario}, sync ${row.sync}: expecting ${row.finding ? 'a violation' : 'a pass'}`);
  const out = fs.mkdtempSync(path.join(os.tmpdir(), 'yjs-survey-'));
  try {
    return { row, version, ...check(concord, row, out), reads: confirm(row) };
  } finally {
    fs.rmSync(out, { recursive: true });
  }
}

/** @param {string[]} args */
function main([concord, ...flags]) {
  if (!concord || concord.startsWith('-') || flags.some((flag) => !['--check', '--quick'].includes(flag))) throw new Error(USAGE);
  const quick = flags.includes('--quick');
  const rows = ROWS.filter((row) => !quick || row.release !== 'yjs');
  const checked = rows.map((row) => survey(path.resolve(concord), row));
  if (quick) return;
  const old = fs.readFileSync(REPORT, 'utf8');
  const report = replaceSection(old, render(checked));
  if (!flags.includes('--check')) fs.writeFileSync(REPORT, report);
  else if (report !== old) throw new Error(`${REPORT} is out of date; run the survey without --check`);
}

try {
  main(process.argv.slice(2));
} catch (error) {
  console.error(`error: ${error instanceof Error ? error.message : error}`);
  process.exitCode = 1;
}
