// @ts-check
// Renders `reports/yjs.md`.
'use strict';

const { SIMULATED_FINDINGS } = require('./rows');

/**
 * @typedef {Record<string, string | number | boolean>} Bounds
 * @typedef {{steps: {text: string}[], cycle_start: number | null, explanation: {cause: string}}} Counterexample
 * @typedef {import('./rows').Finding} Finding
 * @typedef {{finding: Finding, version: string, outcome: import('./plain').Outcome}} Confirmed The result of a plain program.
 */

/**
 * @typedef {object} Checked A row with the result of its search.
 * @property {import('./rows').Row} row
 * @property {string} version
 * @property {string} model
 * @property {Bounds} bounds
 * @property {Counterexample} [counterexample]
 */

/**
 * @typedef {object} Simulated A simulation with its result.
 * @property {import('./rows').Simulation} simulation
 * @property {string} version
 * @property {string} model
 * @property {number} operations
 * @property {number} maxOperations
 * @property {{finding: Finding, walks: number, counterexample: Counterexample}[]} found
 */

const DIRECTORY = '../tools/libraries/yjs';
const FURTHER_STEPS = { losses: 'loss', crashes: 'crash', requests: 'request', reloads: 'reload', duplicates: 'duplicate' };

/** @param {Checked} checked */
function renderRow({ row, version, model, bounds, counterexample }) {
  const further = Object.entries(FURTHER_STEPS)
    .filter(([name]) => bounds[name])
    .map(([name, singular]) => `${bounds[name]} ${bounds[name] === 1 ? singular : name}`);
  const cells = [
    `yjs ${version}`,
    row.type,
    row.sync,
    `[\`${model}\`](${DIRECTORY}/scenarios/${row.scenario}.toml)`,
    bounds.delivery === 'causal' ? 'causal order' : 'any order',
    `${bounds.replicas} × ${bounds.operations ?? bounds.calls}`,
    further.join(', '),
    counterexample ? `**violated**: ${counterexample.steps.length} steps; does not heal` : 'holds',
  ];
  return `| ${cells.join(' | ')} |`;
}

/** @param {number} count */
const number = (count) => count.toLocaleString('en-US');

/** @param {Finding} finding */
const label = (finding) => `Y${SIMULATED_FINDINGS.indexOf(finding) + 1}`;

/** @param {Finding} finding */
const link = (finding) => `[finding ${label(finding)}](#finding-${label(finding).toLowerCase()})`;

/** @param {Simulated} simulated */
function renderSimulation({ simulation, version, model, operations, maxOperations, found }) {
  const { type, scenario } = simulation;
  const verdicts = found.map(({ finding, walks }) => `**${link(finding)}** in ${walks} ${walks === 1 ? 'walk' : 'walks'}; ${finding.effect}`);
  const cells = [
    `yjs ${version}`,
    type,
    `\`${model}\`, [${scenario}](${DIRECTORY}/scenarios/${scenario}.toml)`,
    ...[simulation.walks, operations, maxOperations].map(number),
    verdicts.join('. ') || 'nothing found',
  ];
  return `| ${cells.join(' | ')} |`;
}

/** @param {Confirmed} confirmed */
function renderProgram({ finding, version, outcome }) {
  const columns = 'thrown' in outcome ? [[outcome.thrown]] : [outcome.before, outcome.after];
  const cells = columns.map((values) => values.map((value) => `\`${value}\``).join(' and '));
  return `| \`${finding.program.name}\` | ${version} | ${cells.join(' | ')} |`;
}

/**
 * @param {Finding} finding
 * @param {Counterexample} counterexample
 * @param {Confirmed[]} confirmed
 */
function renderEvidence(finding, { steps, cycle_start: cycleStart, explanation }, confirmed) {
  const lines = steps.flatMap(({ text }, index) => [
    ...(index === cycleStart ? ['       cycle (repeats forever, violating converges):'] : []),
    `${String(index + 1).padStart(5)}  ${text}`,
  ]);
  if (cycleStart === null) lines.push(explanation.cause.replace(/^/gm, '  '));
  const columns = finding.effect === 'throws' ? ['throws'] : ['reads', 'after a further sync'];
  return `${finding.description}

Contract: ${finding.contract}

\`\`\`text
${lines.join('\n')}
\`\`\`

| [plain program](${DIRECTORY}/plain.js) | release | ${columns.join(' | ')} |
|---|---|${'---|'.repeat(columns.length)}
${confirmed.filter((result) => result.finding === finding).map(renderProgram).join('\n')}
`;
}

/** @type {(checked: Checked, confirmed: Confirmed[]) => string} */
function renderSearchFinding({ row: { finding }, counterexample }, confirmed) {
  return finding && counterexample ? `\n**${finding.title}.**\n${renderEvidence(finding, counterexample, confirmed)}` : '';
}

/**
 * Renders a finding with the shortest counterexample of all simulations.
 * @type {(finding: Finding, simulated: Simulated[], confirmed: Confirmed[]) => string}
 */
function renderSimulatedFinding(finding, simulated, confirmed) {
  const groups = simulated.flatMap(({ found }) => found).filter((group) => group.finding === finding);
  const [shortest] = groups.map(({ counterexample }) => counterexample).sort((a, b) => a.steps.length - b.steps.length);
  return `\n## Finding ${label(finding)}\n\n**yjs: ${finding.title}.**\n${renderEvidence(finding, shortest, confirmed)}`;
}

/** @type {(checked: Checked[], simulated: Simulated[], confirmed: Confirmed[]) => string} */
function render(checked, simulated, confirmed) {
  return `# yjs

[\`concord check --node\`](../docs/use/code/any-language.md) and \`concord simulate --node\` checked yjs through a
[node in JavaScript](${DIRECTORY}/node.js). Release ${simulated[0].version} passes the small exhaustive searches, but simulations find:

${SIMULATED_FINDINGS.map((finding) => `- ${link(finding)}: ${finding.title}`).join('\n')}

Each finding is confirmed by a program that uses only yjs. This page is generated:

    npm ci --ignore-scripts --prefix tools/libraries/yjs
    node tools/libraries/yjs/survey.js target/release/concord

## Exhaustive searches of yjs

The two old releases show that the check finds a known bug and accepts its fix.

The node broadcasts each edit once. With sync, a timer also broadcasts a state vector, and peers answer with the difference. Both
come from the document, or from a log of merged updates. A crash or reload saves and loads the document.

\`node/cluster\` checks that replicas eventually agree. Its timers fire only while no message is in flight, and the rows with only a
loss make three fixed inserts. Other rows try every valid edit, on two keys for maps. \`node/crdt\` checks that replicas with the same
updates agree, and that they meet the specification \`list\` or \`map\`. "Holds" covers every execution within the bounds, without
random walks. The bounds are smaller than those of \`yrs\`, whose [finding 1](libraries.md#findings) needs 4 operations.

| library | type | sync | model and scenario | network | replicas × operations | further steps | verdict |
|---|---|---|---|---|---|---|---|
${checked.map(renderRow).join('\n')}
${checked.map((result) => renderSearchFinding(result, confirmed)).join('')}
## Simulations of yjs

Each row runs \`concord simulate --keep-going\` with the default seed. Walks prove nothing, and a row can miss a rare finding of another
row. All divergences of a row count as the finding that is known for its type and network.

The [types](${DIRECTORY}/types.js) offer every valid edit. \`nested-list\` adds a list of three items to an empty list, and
\`nested-lists\` adds any number of empty lists. \`rich-text\` also sets and clears a format. With \`-undo\`, the root has an undo manager, and an
edit either starts an undo step or joins the previous one.

\`node/crdt\` runs 2 to 4 replicas with causal delivery. The \`editor\` scenarios add transactions of several edits, and batches from
\`mergeUpdates\`. \`editor-list\` also checks the specification \`list\`, and \`editor-any\` has any order, duplicates and reloads. \`node/cluster\`
runs 3 replicas, whose links keep their order only in \`cluster-fifo\`.

| library | type | model and scenario | walks | operations | operations of the longest walk | result |
|---|---|---|---|---|---|---|
${simulated.map(renderSimulation).join('\n')}
${SIMULATED_FINDINGS.map((finding) => renderSimulatedFinding(finding, simulated, confirmed)).join('')}`;
}

module.exports = { render };
