// @ts-check
// Checks the written table that opens `reports/libraries.md` against the generated sections, including those from Rust.
'use strict';

const fs = require('node:fs');
const path = require('node:path');

const REPORT = path.join(__dirname, '../../../reports/libraries.md');

/**
 * Returns how the row of each finding must begin. The title is part of it, because a new finding can renumber the others.
 * @param {string} report
 */
function expectedRows(report) {
  const sections = report.split(/^#+ /m).filter((section) => section.startsWith('Finding '));
  return sections.map((section) => {
    const [, label, title] = section.match(/^Finding (\w+)\n\n\*\*[^:]+: (.+?)\*\*/) ?? [];
    if (!title) throw new Error(`${section.split('\n')[0]} does not begin with "**LIBRARY: TITLE**"`);
    const target = `(#finding-${label.toLowerCase()})`;
    // Only the tables of results have bold links to findings, and their first column is the release.
    const results = report.split('\n').filter((line) => line.includes(`${target}**`));
    const releases = [...new Set(results.map((line) => line.split('|')[1].trim()))];
    const arguable = /^Arguable: /m.test(section) ? 'yes' : 'no';
    return `| [${label}]${target} | ${releases.join(', ')} | ${arguable} | ${title[0].toUpperCase()}${title.slice(1)}`;
  });
}

/** Throws unless the table's rows and the findings' sections match. */
function checkSummary() {
  const report = fs.readFileSync(REPORT, 'utf8');
  const expected = expectedRows(report);
  const rows = report.match(/^\| \[\w+\]\(#finding-.*/gm) ?? [];
  const problems = [
    ...expected.filter((start) => !rows.some((row) => row.startsWith(start))).map((start) => `no row begins with: ${start}`),
    ...rows.filter((row) => !expected.some((start) => row.startsWith(start))).map((row) => `no section matches: ${row}`),
  ];
  if (problems.length) throw new Error(`the table of findings in ${REPORT} is out of date\n${problems.join('\n')}`);
}

if (require.main === module) checkSummary();

module.exports = { REPORT, checkSummary };
