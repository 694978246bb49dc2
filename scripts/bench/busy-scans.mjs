/**
 * Measures workload E (short scans) on an idle database, and while writes and compactions go on. Needs a build.
 *
 *   npm run bench:busy-scans
 *
 *   idle            starts when the compactions of the load have finished
 *   after a load    starts as soon as the load is acknowledged
 *   with updates    starts as soon as the load is acknowledged, and updates rows between the scans
 *
 * All rows count only the scans and inserts of E, but the time includes the updates. The figures are medians of
 * alternating rounds.
 *
 *   --records N      default 1000000
 *   --operations N   of E, default 300000
 *   --updates N      per 100 operations of E, default 50
 *   --rounds N       default 3
 *   --json           prints the table as one line of JSON
 */

import { ROOT } from '../lib/nokv.mjs';
import { alternate, inTemporaryDirectory, mapValues, printTable } from '../lib/rounds.mjs';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';
import { mustBeBuilt, runNokv } from '../lib/ycsb.mjs';

const RATE = 'thousand operations/s';

const flags = flagsOf(import.meta.url, {
  records: { type: 'string', default: '1000000' },
  operations: { type: 'string', default: '300000' },
  updates: { type: 'string', default: '50' },
  rounds: { type: 'string', default: '3' },
  json: { type: 'boolean', default: false },
});
const { records, operations, updates, rounds, checkout } = orUsage(import.meta.url, () => ({
  records: integerOf(flags, 'records', 100, 50_000_000),
  operations: integerOf(flags, 'operations', 100, 50_000_000),
  updates: integerOf(flags, 'updates', 1, 1000),
  rounds: integerOf(flags, 'rounds', 1, 100),
  checkout: mustBeBuilt(ROOT),
}));

async function measure(directory, ...args) {
  const row = (await runNokv(checkout, directory, ['--records', records, ...args])).at(-1);
  const thousands = (count) => Math.round((count * 1e9) / row.duration_ns) / 1000;
  return {
    [RATE]: thousands(row.scans + row.inserts),
    'thousand updates/s': thousands(row.updates),
    'p99, µs': row.p99_ns / 1000,
  };
}

await inTemporaryDirectory(async (base) => {
  const plain = ['--workloads', 'E', '--operations', operations];
  const mix = `scan=95,insert=5,update=${updates}`;
  const mixed = ['--mix', mix, '--operations', Math.round(operations * (1 + updates / 100))];
  const medians = await alternate(
    { title: 'E', rounds, base },
    {
      idle: (directory) => measure(directory, ...plain),
      'after a load': (directory) => measure(directory, ...plain, '--no-settle'),
      'with updates': (directory) => measure(directory, ...mixed, '--no-settle'),
    },
  );
  const withRatio = (row) => ({ ...row, 'idle / this': medians.idle[RATE] / row[RATE] });
  printTable('Workload E, durability os', mapValues(medians, withRatio), flags.json);
});
