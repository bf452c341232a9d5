// @ts-check
// Compares `concord simulate --node` with the in-process fuzzer of `fuzzer.js`, on yjs with undo of a nested list.
// All times are CPU times, of a process and its children, on one thread. They come from `/proc`, so this needs Linux.
'use strict';

const { execFileSync, spawn } = require('node:child_process');
const { once } = require('node:events');
const fs = require('node:fs');
const path = require('node:path');

/**
 * @typedef {{property: string, first_walk: number, steps: string[]}} Finding
 * @typedef {{operations: number, findings: Finding[]}} Sampled
 * @typedef {Record<string, number>} Figures
 */

const USAGE = 'usage: node bench.js PATH_OF_CONCORD [SEED...]   (the default seeds are 1 to 9)';
const SEEDS = ['1', '2', '3', '4', '5', '6', '7', '8', '9'];
const TYPE = 'nested-list-undo';
const THROUGHPUT_WALKS = 400;
const MAX_SECONDS = 60;
const MAX_OPERATIONS = 15;
const MIN_THROUGHPUT_RATIO = 0.5;
const POLL_MILLISECONDS = 50;
const TICKS_PER_SECOND = Number(execFileSync('getconf', ['CLK_TCK'], { encoding: 'utf8' }));

/**
 * Returns a process's parent, its own time and that of its ended children, or nothing if it is gone.
 * @param {number | string | undefined} pid
 */
function usage(pid) {
  try {
    const text = fs.readFileSync(`/proc/${pid}/stat`, 'utf8');
    const fields = text.slice(text.lastIndexOf(')') + 2).split(' ').map(Number);
    const own = (fields[11] + fields[12]) / TICKS_PER_SECOND;
    const children = (fields[13] + fields[14]) / TICKS_PER_SECOND;
    return { parent: fields[1], own, children };
  } catch {
    return undefined;
  }
}

/**
 * Returns the time of concord so far, if its walks are over. They have a node process of their own, which ends before
 * any other one: the audit and the shrinking start new ones.
 * @param {number | undefined} pid
 */
function walkSeconds(pid) {
  const concord = usage(pid);
  if (!concord?.children) return undefined;
  const processes = fs.readdirSync('/proc').filter((name) => /^\d+$/.test(name)).map(usage);
  const running = processes.map((child) => (child && child.parent === pid ? child.own + child.children : 0));
  return running.reduce((sum, seconds) => sum + seconds, concord.own + concord.children);
}

/**
 * Runs a program that prints JSON.
 * @param {string} program
 * @param {string[]} args
 * @param {number[]} codes The expected exit codes.
 */
async function measure(program, args, codes) {
  const spent = () => usage('self')?.children ?? NaN;
  const start = spent();
  const child = spawn(program, args, { cwd: __dirname, stdio: ['ignore', 'pipe', 'pipe'] });
  let stdout = '';
  let stderr = '';
  child.stdout.setEncoding('utf8').on('data', (text) => (stdout += text));
  child.stderr.setEncoding('utf8').on('data', (text) => (stderr += text));
  /** @type {number | undefined} */
  let walking;
  const poll = setInterval(() => (walking ??= walkSeconds(child.pid)), POLL_MILLISECONDS);
  const [code] = await once(child, 'close').finally(() => clearInterval(poll));
  if (!codes.includes(code)) throw new Error(`the exit code of ${program} is ${code}\n${stderr}${stdout}`);
  const seconds = spent() - start;
  return { output: JSON.parse(stdout), seconds, walking: walking ?? seconds };
}

/**
 * @param {string} concord
 * @param {string} seed
 * @param {string[]} options
 */
async function simulate(concord, seed, options) {
  const node = `node node.js yjs ${TYPE} none`;
  const args = ['simulate', '--node', node, '--seed', seed, '--threads', '1', '--format', 'json', ...options];
  const { output, seconds, walking } = await measure(concord, args, [1, 3]);
  /** @type {Sampled} */
  const sampled = output.simulation.sampled;
  return { sampled, seconds, walking };
}

/** @param {string[]} args */
const fuzz = (...args) => measure(process.execPath, ['fuzzer.js', TYPE, ...args], [0]);

/**
 * Measures the way to the divergence. A simulation that misses it counts as infinitely slow.
 * @param {string} concord
 * @param {string} seed
 * @returns {Promise<Figures>}
 */
async function divergence(concord, seed) {
  const options = ['--scenario', 'scenarios/default.toml', '--property', 'converges'];
  const { sampled, seconds, walking } = await simulate(concord, seed, options);
  const finding = sampled.findings.find(({ property }) => property === 'converges');
  const fuzzer = await fuzz(seed);
  return {
    secondsToFind: finding ? walking : Infinity,
    secondsWithShrinking: finding ? seconds : Infinity,
    operationsToFind: finding ? sampled.operations : Infinity,
    shrunkOperations: finding?.steps.filter((step) => /^\w applies /.test(step)).length ?? Infinity,
    fuzzerSeconds: fuzzer.seconds,
    fuzzerOperations: fuzzer.output.operations,
  };
}

/**
 * Measures operations per second, without shrinking. The fuzzer runs as many operations, so both warm up equally.
 * @param {string} concord
 * @param {string} seed
 * @returns {Promise<Figures>}
 */
async function throughput(concord, seed) {
  const options = ['--scenario', 'scenarios/three-nodes.toml', '--walks', String(THROUGHPUT_WALKS), '--keep-going'];
  const { sampled, walking } = await simulate(concord, seed, options);
  const fuzzer = await fuzz(seed, String(sampled.operations));
  const rate = sampled.operations / walking;
  const fuzzerRate = fuzzer.output.operations / fuzzer.seconds;
  return { rate, fuzzerRate, ratio: rate / fuzzerRate };
}

/** @param {number[]} values */
function median(values) {
  const sorted = [...values].sort((a, b) => a - b);
  return (sorted[(sorted.length - 1) >> 1] + sorted[sorted.length >> 1]) / 2;
}

/** @param {number} value */
const format = (value) => String(value >= 100 ? Math.round(value) : Number(value.toPrecision(3)));

/**
 * Prints the goals, and returns whether all are met.
 * @param {Figures[]} seeds
 */
function report(seeds) {
  /** @param {string} name */
  const column = (name) => seeds.map((figures) => figures[name]);
  const fuzzerSeconds = median(column('fuzzerSeconds'));
  const rates = ['rate', 'fuzzerRate'].map((name) => format(median(column(name))));
  /** @type {[string, number, '≤' | '≥', number][]} */
  const goals = [
    ['median seconds to the divergence, against the fuzzer', median(column('secondsToFind')), '≤', fuzzerSeconds],
    ['median seconds with shrinking, against the fuzzer', median(column('secondsWithShrinking')), '≤', fuzzerSeconds],
    ['median seconds with shrinking', median(column('secondsWithShrinking')), '≤', MAX_SECONDS],
    ['maximum operations after shrinking', Math.max(...column('shrunkOperations')), '≤', MAX_OPERATIONS],
    [`median ratio of operations per second (${rates.join(' against ')})`, median(column('ratio')), '≥', MIN_THROUGHPUT_RATIO],
  ];
  console.log('\n| | measured | goal | |\n|---|---|---|---|');
  const verdicts = goals.map(([name, value, relation, goal]) => {
    const isMet = relation === '≤' ? value <= goal : value >= goal;
    console.log(`| ${name} | ${format(value)} | ${relation} ${format(goal)} | ${isMet ? 'met' : 'missed'} |`);
    return isMet;
  });
  return verdicts.every(Boolean);
}

/** @param {string[]} args */
async function main([binary, ...chosen]) {
  if (!binary || binary.startsWith('-') || !chosen.every((seed) => /^\d+$/.test(seed))) throw new Error(USAGE);
  if (!usage('self')) throw new Error('the bench needs /proc');
  const concord = path.resolve(binary);
  const seeds = [];
  for (const seed of chosen.length > 0 ? chosen : SEEDS) {
    const figures = { ...(await divergence(concord, seed)), ...(await throughput(concord, seed)) };
    const cells = Object.entries(figures).map(([name, value]) => `${name} ${format(value)}`);
    console.log(`seed ${seed}: ${cells.join(', ')}`);
    seeds.push(figures);
  }
  if (!report(seeds)) process.exitCode = 1;
}

main(process.argv.slice(2)).catch((error) => {
  console.error(`error: ${error.message}`);
  process.exitCode = 2;
});
