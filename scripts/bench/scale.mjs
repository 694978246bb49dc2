/**
 * Measures what limits the size of a cluster or of a database. It needs Linux, because it reads the costs of processes
 * from /proc.
 *
 *   npm run bench:scale
 *   npm run bench:scale -- --only repair --mib 1600 --against ../other-checkout
 *
 *   repair   Kills one of four stores, and times the re-replication from the time at which PD declares the store dead.
 *            One run has empty regions, and one has data. The lost store holds three quarters of the regions.
 *   pd       Sends the reports of synthetic stores to a real PD, polls its cluster page, and requests one timestamp
 *            after the other. The stores are unbalanced, and one falls silent, so that all schedulers have work. The
 *            `cold_` figures are from the first 20 seconds, in which the empty PD learns the regions.
 *   store    Compares the memory and CPU time of stores with many hibernating regions to those of stores with one
 *            region.
 *   rows     Compares the CPU time of a uniform get in an embedded database of small rows to that in one of a tenth of
 *            its size. It runs with the default options, and with an index cache of 64 MiB. 70 million rows need 4 GB
 *            of disk.
 *
 *   --only LIST         of those above, default all but `rows`
 *   --against DIR       also runs `repair` and `rows` with another built checkout
 *   --empty N           regions of the empty run, 200; 0 skips the run
 *   --mib N             data of the other run, 256, in regions of 32 MiB; 0 skips the run
 *   --regions N         regions of `pd`, 100000
 *   --stores N          stores of `pd`, 100
 *   --seconds N         duration of the measurement of `pd`, 15
 *   --idle N            regions of `store`, 1000
 *   --millions N        millions of rows in the large database of `rows`, 70
 *   --keep DIR          keeps the databases of `rows` in this directory, and reuses them
 *   --json              one line a measurement
 */

import { resolve } from 'node:path';
import { register } from 'tsx/esm/api';
import { flagsOf, integerOf, orUsage } from '../lib/usage.mjs';

const PARTS = ['repair', 'pd', 'store', 'rows'];

const flags = flagsOf(import.meta.url, {
  only: { type: 'string', default: 'repair,pd,store' },
  against: { type: 'string' },
  empty: { type: 'string', default: '200' },
  mib: { type: 'string', default: '256' },
  regions: { type: 'string', default: '100000' },
  stores: { type: 'string', default: '100' },
  seconds: { type: 'string', default: '15' },
  idle: { type: 'string', default: '1000' },
  millions: { type: 'string', default: '70' },
  keep: { type: 'string' },
  json: { type: 'boolean', default: false },
});
const options = orUsage(import.meta.url, () => {
  const parts = flags.only.split(',');
  if (!parts.every((part) => PARTS.includes(part))) throw new RangeError(`--only takes ${PARTS.join(', ')}`);
  return {
    parts,
    empty: integerOf(flags, 'empty', 0, 10_000),
    mib: integerOf(flags, 'mib', 0, 100_000),
    regions: integerOf(flags, 'regions', 10, 1_000_000),
    stores: integerOf(flags, 'stores', 5, 1_000),
    seconds: integerOf(flags, 'seconds', 1, 3_600),
    idle: integerOf(flags, 'idle', 2, 10_000),
    millions: integerOf(flags, 'millions', 1, 1_000),
  };
});

register();
const { measureRepair } = await import('./scale/repair.mjs');
const { measurePd } = await import('./scale/pd.mjs');
const { measureStore } = await import('./scale/store.mjs');
const { measureRows } = await import('./scale/rows.mjs');

const print = (result) => console.log(flags.json ? JSON.stringify(result) : result);

if (options.parts.includes('repair')) {
  const regions = 4 * Math.ceil(options.mib / 128);
  for (const run of [
    { regions: options.empty, mib: 0 },
    { regions, mib: options.mib },
  ]) {
    if (run.regions === 0) continue;
    const own = await measureRepair(run);
    print({ measure: 'repair', ...own });
    if (flags.against === undefined) continue;
    const other = await measureRepair({ ...run, build: resolve(flags.against) });
    const ratio = Number((other.seconds / own.seconds).toFixed(1));
    print({ measure: 'repair', build: flags.against, ...other, times_as_long: ratio });
  }
}
if (options.parts.includes('pd')) print({ measure: 'pd', ...(await measurePd(options)) });
if (options.parts.includes('store')) print({ measure: 'store', ...(await measureStore(options.idle)) });
if (options.parts.includes('rows')) {
  const { keep, against } = flags;
  for await (const result of measureRows({ millions: options.millions, keep, against })) {
    print({ measure: 'rows', ...result });
  }
}
