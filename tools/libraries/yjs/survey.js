// @ts-check
// Checks yjs, and writes `reports/yjs.md`.
'use strict';

const { spawnSync } = require('node:child_process');
const fs = require('node:fs');
const os = require('node:os');
const path = require('node:path');

const { render } = require('./markdown');
const { ROWS, SIMULATIONS, SIMULATED_FINDINGS } = require('./rows');

/**
 * @typedef {import('./rows').Row} Row
 * @typedef {import('./rows').Simulation} Simulation
 * @typedef {import('./rows').Finding} Finding
 * @typedef {import('./markdown').Checked} Checked
 * @typedef {import('./markdown').Simulated} Simulated
 * @typedef {{property: string, cause: string, walks: number, steps: string[], file: string}} Group
 * @typedef {{name: string, verdict: string, counterexample: {file: string} | null}} Property
 * @typedef {{model: string, bounds: import('./markdown').Bounds, properties: Property[]}} Run
 */

const REPORT = path.join(__dirname, '../../../reports/yjs.md');

const USAGE = `usage: node survey.js PATH_OF_CONCORD [--check] [--quick]
  --check  compare the report instead of writing it
  --quick  run only the old releases, the plain programs and one short simulation, and leave the report alone`;

/** @param {string} release */
const versionOf = (release) => require(`${release}/package.json`).version;

/**
 * Runs concord, and throws unless it has an expected exit code. Returns its result, and its counterexamples by file.
 * @param {string} concord
 * @param {string[]} command
 * @param {Pick<Row, 'release' | 'type' | 'sync' | 'scenario'>} row
 * @param {number[]} codes
 */
function run(concord, command, { release, type, sync, scenario }, codes) {
  const out = fs.mkdtempSync(path.join(os.tmpdir(), 'yjs-survey-'));
  const node = `node node.js ${release} ${type} ${sync}`;
  const args = [...command, '--node', node, '--scenario', `scenarios/${scenario}.toml`, '--format', 'json', '--out', out];
  try {
    const { error, status, stdout } = spawnSync(concord, args, {
      cwd: __dirname,
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    if (error) throw error;
    if (!codes.includes(status ?? NaN)) throw new Error(`the exit code is ${status}, expected ${codes.join(' or ')}\n${stdout}`);
    const files = fs.readdirSync(out).filter((file) => file.endsWith('.json'));
    /** @type {Record<string, import('./markdown').Counterexample>} */
    const saved = Object.fromEntries(files.map((file) => [file, JSON.parse(fs.readFileSync(path.join(out, file), 'utf8'))]));
    return { result: JSON.parse(stdout), saved };
  } finally {
    fs.rmSync(out, { recursive: true });
  }
}

/**
 * Runs the plain program of a finding, and throws unless it has the expected effect.
 * @param {Finding} finding
 * @param {string} release
 * @param {Finding['effect'] | 'converges'} expected
 */
function confirm(finding, release, expected) {
  const outcome = finding.program(require(release));
  if (effectOf(finding, outcome) !== expected) {
    throw new Error(`${finding.program.name} returns ${JSON.stringify(outcome)} with ${release}, expected: ${expected}`);
  }
  return { finding, version: versionOf(release), outcome };
}

/** @type {(finding: Finding, outcome: import('./plain').Outcome) => string} */
function effectOf({ cause }, outcome) {
  if ('thrown' in outcome) return cause && outcome.thrown?.startsWith(cause) ? 'throws' : 'no such exception';
  if (outcome.after[0] !== outcome.after[1]) return 'does not heal';
  return outcome.before[0] === outcome.before[1] ? 'converges' : 'heals';
}

/** @param {Row} row */
function confirmRow({ release, finding, fixes }) {
  if (finding) return [confirm(finding, release, finding.effect)];
  return fixes ? [confirm(fixes, release, 'converges')] : [];
}

/**
 * Searches a row, and throws unless it has the expected verdict.
 * @param {string} concord
 * @param {Row} row
 * @returns {Checked}
 */
function check(concord, row) {
  const version = versionOf(row.release);
  console.log(`yjs ${version} ${row.type}, ${row.scenario}, sync ${row.sync}: expecting ${row.finding ? 'a violation' : 'a pass'}`);
  const { result, saved } = run(concord, ['check'], row, [row.finding ? 1 : 0]);
  /** @type {Run} */
  const { model, bounds, properties } = result.runs[0];
  if (!row.finding) return { row, version, model, bounds };
  const violated = properties.find(({ name, verdict }) => name === 'converges' && verdict === 'violated');
  if (!violated?.counterexample) throw new Error(`converges is not violated\n${JSON.stringify(result)}`);
  return { row, version, model, bounds, counterexample: saved[violated.counterexample.file] };
}

/**
 * Returns the finding that explains a group of violations, and throws if the simulation allows none.
 * @param {Simulation} simulation
 * @param {Group} group
 */
function explain({ allowed = [] }, { property, cause, steps }) {
  const finding = allowed.find((known) => (known.cause ? cause.startsWith(known.cause) : property === 'converges'));
  if (!finding) throw new Error(`a new violation of ${property} needs a plain program: ${cause}\n${steps.join('\n')}`);
  return finding;
}

/**
 * @param {string} concord
 * @param {Simulation} simulation
 * @param {boolean} keepsGoing
 * @returns {Simulated}
 */
function simulate(concord, simulation, keepsGoing) {
  const { type, scenario, walks, depth } = simulation;
  const version = versionOf('yjs');
  console.log(`yjs ${version} ${type}, ${scenario}: simulating up to ${walks} walks`);
  const command = ['simulate', ...(keepsGoing ? ['--keep-going'] : []), '--walks', String(walks)];
  if (depth) command.push('--depth', String(depth));
  const { result, saved } = run(concord, command, { release: 'yjs', type, sync: 'none', scenario }, [1, 3]);
  /** @type {{operations: number, max_operations: number, findings: Group[]}} */
  const { operations, max_operations: maxOperations, findings } = result.simulation.sampled;
  const found = findings.map((group) => ({ finding: explain(simulation, group), walks: group.walks, counterexample: saved[group.file] }));
  return { simulation, version, model: result.runs[0].model, operations, maxOperations, found };
}

/**
 * Throws unless some simulation has found each finding that one of them allows.
 * @param {Simulated[]} simulated
 */
function requireFindings(simulated) {
  const found = simulated.flatMap((result) => result.found.map(({ finding }) => finding));
  const missed = simulated.flatMap(({ simulation }) => simulation.allowed ?? []).find((finding) => !found.includes(finding));
  if (missed) throw new Error(`no simulation has found that ${missed.title}; add walks in rows.js`);
}

/** @param {string[]} args */
function main([binary, ...flags]) {
  if (!binary || binary.startsWith('-') || flags.some((flag) => !['--check', '--quick'].includes(flag))) throw new Error(USAGE);
  const concord = path.resolve(binary);
  const quick = flags.includes('--quick');
  const confirmed = [...ROWS.flatMap(confirmRow), ...SIMULATED_FINDINGS.map((finding) => confirm(finding, 'yjs', finding.effect))];
  const checked = ROWS.filter((row) => !quick || row.release !== 'yjs').map((row) => check(concord, row));
  const simulated = SIMULATIONS.filter(({ isQuick }) => !quick || isQuick).map((simulation) => simulate(concord, simulation, !quick));
  requireFindings(simulated);
  if (quick) return;
  const report = render(checked, simulated, confirmed);
  if (!flags.includes('--check')) fs.writeFileSync(REPORT, report);
  else if (report !== fs.readFileSync(REPORT, 'utf8')) throw new Error(`${REPORT} is out of date; run the survey without --check`);
}

try {
  main(process.argv.slice(2));
} catch (error) {
  console.error(`error: ${error instanceof Error ? error.message : error}`);
  process.exitCode = 1;
}
