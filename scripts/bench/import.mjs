/**
 * Compares `nokv import` into a cluster with the same import into a workdir, in alternating rounds. It needs Linux.
 *
 *   npm run bench:import -- --mib 256
 *
 *   --mib N        the size of the values, which have 1,000 bytes each, default 128
 *   --regions N    the regions of the cluster, which has three stores and PD, default 4
 *   --order ORDER  `sorted` as in an export, or `shuffled` so that each batch has rows of all regions; default both
 *   --rounds N     default 3
 *   --compare DIR  also measures the cluster and the command of another built checkout
 *   --port N       the first port that a node may take, default any free one
 *   --json         prints each table as one line of JSON
 *
 * It prints the medians of the time that the command reports, and of the CPU time of the command and the nodes
 * together.
 */

import { randomBytes } from 'node:crypto';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { register } from 'tsx/esm/api';
import { connect } from '../../dist/client/index.js';
import { cpuOf } from '../lib/cpu.mjs';
import { ROOT } from '../lib/nokv.mjs';
import { alternate, inTemporaryDirectory, mapValues, outputOf, printTable } from '../lib/rounds.mjs';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';

const ROW_BYTES = 1000;
const CHUNK_ROWS = 1000;
const ORDERS = ['sorted', 'shuffled'];
/** This prime is greater than any number of chunks, so its multiples modulo the number of rows are a permutation. */
const STRIDE = 2_654_435_761n;

const flags = flagsOf(import.meta.url, {
  mib: { type: 'string', default: '128' },
  regions: { type: 'string', default: '4' },
  order: { type: 'string' },
  rounds: { type: 'string', default: '3' },
  compare: { type: 'string' },
  port: { type: 'string' },
  json: { type: 'boolean', default: false },
});
const { mib, regions, rounds, port } = orUsage(import.meta.url, () => {
  if (flags.order !== undefined && !ORDERS.includes(flags.order)) {
    throw new RangeError('--order must be sorted or shuffled');
  }
  return {
    mib: integerOf(flags, 'mib', 1, 1_000_000),
    regions: integerOf(flags, 'regions', 1, 1000),
    rounds: integerOf(flags, 'rounds', 1, 100),
    port: flags.port === undefined ? undefined : integerOf(flags, 'port', 1024, 65_000),
  };
});

register();
const { withCluster } = await import('../lib/cluster.ts');

const rows = Math.ceil((mib * 2 ** 20) / ROW_BYTES / CHUNK_ROWS) * CHUNK_ROWS;
const keyOf = (row) => `row/${String(row).padStart(12, '0')}`;
const splitKeys = Array.from({ length: regions - 1 }, (_, i) => keyOf(Math.floor(((i + 1) * rows) / regions)));

await inTemporaryDirectory(async (base) => {
  const file = join(base, 'rows.jsonl');
  for (const order of flags.order === undefined ? ORDERS : [flags.order]) {
    writeRows(file, order);
    const title = `${rows} ${order} rows, ${regions} regions, durability os in the workdir and disk in the cluster`;
    const contenders = {
      workdir: (directory) => measure(ROOT, [file, '--workdir', directory, '--durability', 'os'], []),
      cluster: () => intoCluster(ROOT, file),
    };
    if (flags.compare !== undefined) {
      contenders['cluster, other build'] = () => intoCluster(resolve(flags.compare), file);
    }
    const medians = await alternate({ title, rounds, base }, contenders);
    const withRatio = (figures) => ({
      ...figures,
      'time / workdir': figures.seconds / medians.workdir.seconds,
    });
    printTable(title, mapValues(medians, withRatio), flags.json);
  }
});

function writeRows(file, order) {
  const rowAt = (line) => (order === 'sorted' ? line : Number((BigInt(line) * STRIDE) % BigInt(rows)));
  writeFileSync(file, '');
  for (let first = 0; first < rows; first += CHUNK_ROWS) {
    const text = randomBytes((CHUNK_ROWS * ROW_BYTES * 3) / 4).toString('base64url');
    const lines = Array.from({ length: CHUNK_ROWS }, (_, i) => {
      const value = text.slice(i * ROW_BYTES, (i + 1) * ROW_BYTES);
      return `{"key":"${keyOf(rowAt(first + i))}","value":"${value}"}\n`;
    });
    appendFileSync(file, lines.join(''));
  }
}

function intoCluster(build, file) {
  return withCluster({ build, splitKeys, port }, async (cluster) => {
    const figures = await measure(build, [file, '--cluster', cluster.addresses.join(',')], cluster.nodes);
    const client = await connect(cluster.addresses);
    const count = await client.count().finally(() => client.close());
    if (count !== rows) throw new Error(`The cluster has ${count} rows instead of ${rows}`);
    return figures;
  });
}

async function measure(build, args, nodes) {
  const cpu = () => nodes.reduce((sum, node) => sum + cpuOf(node.process.pid).own, cpuOf(process.pid).children);
  const before = cpu();
  const output = await outputOf(process.execPath, [join(build, 'bin/run.js'), 'import', ...args, '--json']);
  return {
    seconds: Math.max(1, JSON.parse(output).data.elapsed_ms) / 1000,
    'CPU ms per MiB': ((cpu() - before) * 1000) / mib,
  };
}
