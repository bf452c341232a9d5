// @ts-check
// Renders the final section of `reports/libraries.md`.
'use strict';

/**
 * @typedef {Record<string, string | number | boolean>} Bounds
 * @typedef {{steps: {text: string}[], cycle_start: number | null}} Counterexample
 * @typedef {object} Checked A row with the results of the checker and of its plain program.
 * @property {import('./rows').Row} row
 * @property {string} version
 * @property {string} model
 * @property {Bounds} bounds
 * @property {Counterexample} [counterexample]
 * @property {import('./plain').Reads} [reads]
 */

// `../src/markdown.rs` keeps everything from this heading on.
const HEADING = '\n## yjs\n';
const DIRECTORY = '../tools/libraries/yjs';
const FURTHER_STEPS = { losses: 'loss', crashes: 'crash', requests: 'request', reloads: 'reload', duplicates: 'duplicate' };

/**
 * @param {string} report
 * @param {string} section
 */
function replaceSection(report, section) {
  return report.split(HEADING)[0] + HEADING + section;
}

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

/**
 * @param {Checked} violated
 * @param {Checked[]} checked
 */
function renderFinding({ row: { finding }, counterexample }, checked) {
  if (!finding || !counterexample) return '';
  const steps = counterexample.steps.flatMap(({ text }, index) => [
    ...(index === counterexample.cycle_start ? ['       cycle (repeats forever, violating converges):'] : []),
    `${String(index + 1).padStart(5)}  ${text}`,
  ]);
  const programs = checked.flatMap(({ row, version, reads }) => {
    if (!reads || (row.finding ?? row.fixes) !== finding) return [];
    const [before, after] = [reads.before, reads.after].map((pair) => pair.map((value) => `\`"${value}"\``).join(' and '));
    return [`| \`${finding.program.name}\` | ${version} | ${before} | ${after} |`];
  });
  return `
**${finding.title}.**
${finding.description}

Contract: ${finding.contract}

\`\`\`text
${steps.join('\n')}
\`\`\`

| [plain program](${DIRECTORY}/plain.js) | release | reads | after a further sync |
|---|---|---|---|
${programs.join('\n')}
`;
}

/** @param {Checked[]} checked */
function render(checked) {
  return `
[\`concord check --node\`](../docs/use/any-language.md) checked yjs through a [node in JavaScript](${DIRECTORY}/node.js).
The two old releases show that the check finds a known bug and accepts its fix. This section is generated:

    npm ci --ignore-scripts --prefix tools/libraries/yjs
    node tools/libraries/yjs/survey.js target/debug/concord

The node broadcasts each edit once. With sync, a timer also broadcasts a state vector, and peers answer with the difference. Both
come from the document, or from a log of merged updates. A crash or reload saves and loads the document.

\`node/cluster\` checks that replicas eventually agree. Its timers fire only while no message is in flight, and the rows with only a
loss make three fixed inserts. Other rows try every valid edit, on two keys for maps. \`node/crdt\` checks that replicas with the same
updates agree, and that they meet the specification \`list\` or \`map\`. "Holds" covers every execution within the bounds, without
random walks. The bounds are smaller than those of \`yrs\`, whose [finding 1](#finding-1) needs 4 operations.

| library | type | sync | model and scenario | network | replicas × operations | further steps | verdict |
|---|---|---|---|---|---|---|---|
${checked.map(renderRow).join('\n')}
${checked.map((it) => renderFinding(it, checked)).join('')}`;
}

module.exports = { render, replaceSection };
