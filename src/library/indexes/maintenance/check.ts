/**
 * Compares the rows of a defined collection with its index entries, at one snapshot. Memory holds only one step at a
 * time.
 */

import type { RowEntry } from '../../../base/arguments/types.js';
import { compareArrays } from '../../../base/bytes/bytes.js';
import type { CollectionKeys, LiveIndex } from '../collection-keys.js';
import { isBackfilling } from '../format/definition.js';
import { addEntries, type Entry, indexedValue } from '../format/entries.js';
import type { CollectionCheck, IndexCheck, StepOptions } from '../types.js';
import { entryBytesIn } from '../write/array-load.js';
import { STEP_ROWS, type StepRow, stepsOf } from './steps.js';

/**
 * The entries that the rows should have in one index, and how many of them are stored. A row that cannot be indexed
 * lacks one entry.
 */
interface Tally {
  expected: number;
  matched: number;
}

export async function check(keys: CollectionKeys, options: StepOptions): Promise<CollectionCheck> {
  const { host } = keys;
  const snapshot = await host.store.snapshot();
  try {
    const at = { snapshot };
    const bytes = (await host.store.getEntry(keys.definitionKey, at))?.value;
    // During a rebuild, the previous entries may be the ones that serve reads.
    const readable = keys.maintainedOf(bytes).filter(({ isReadable }) => isReadable);
    const stored = keys.indexesOf(bytes).map((index) => readable.find(({ name }) => name === index.name) ?? index);
    const tallies = new Map<LiveIndex, Tally>(
      stored.filter((one) => one.isReadable || !isBackfilling(one)).map((one) => [one, { expected: 0, matched: 0 }]),
    );
    const plan = { at, extraBytes: entryBytesIn(keys, [...tallies.keys()]) };
    const { key } = keys.maintainedOf(bytes);
    let rows = 0;
    let misplacedRows = 0;
    for await (const step of stepsOf(host, { prefix: keys.format.prefix }, options, plan)) {
      const values = step.map(({ value }) => indexedValue(keys, value));
      for (const [index, tally] of tallies) await addToTally(tally, keys, index, step, values, at);
      if (key !== undefined) misplacedRows += step.filter((row, i) => key.refusalOf(row.key, values[i])).length;
      rows += step.length;
      options.onProgress?.({ rows });
    }
    const count = (prefix: Uint8Array): Promise<number> =>
      host.store.count({ prefix, ...at }, options.signal && { signal: options.signal });
    const indexes: IndexCheck[] = [];
    for (const index of stored) {
      const { name, state } = index;
      const tally = tallies.get(index);
      if (tally === undefined) {
        indexes.push({ name, state, entries: 0, missing: 0, extra: 0 });
        continue;
      }
      // An entry names one row, so it matches at most one. All other entries are extra.
      const entries = await count(index.prefix);
      const { expected, matched } = tally;
      indexes.push({ name, state, entries, missing: expected - matched, extra: entries - matched });
    }
    const strayRows = await count(keys.plainPrefix);
    const isConsistent = strayRows + misplacedRows === 0 && indexes.every(isSound);
    return { isConsistent, rows, strayRows, ...(key && { misplacedRows }), indexes };
  } finally {
    snapshot.close();
  }
}

const isSound = ({ state, missing, extra }: IndexCheck): boolean => state !== 'stale' && missing === 0 && extra === 0;

/** An entry matches if it exists, names its row, and expires with it. `values` are the decoded values of the rows. */
async function addToTally(
  tally: Tally,
  keys: CollectionKeys,
  index: LiveIndex,
  rows: readonly StepRow[],
  values: readonly unknown[],
  at: object,
): Promise<void> {
  const lookUp = async ({ key }: Entry, row: StepRow): Promise<void> => {
    const own = row.key.subarray(keys.format.prefix.length);
    const found = await keys.host.store.getEntry(key, at);
    if (found !== undefined && compareArrays(found.value, own) === 0 && expiresWith(keys, found, row)) tally.matched++;
  };
  const lookups: Promise<void>[] = [];
  for (const [i, row] of rows.entries()) {
    const entries: Entry[] = [];
    const fault = addEntries(entries, index, row.key, values[i]);
    tally.expected += fault === undefined ? entries.length : 1;
    for (const entry of entries) lookups.push(lookUp(entry, row));
    if (lookups.length >= STEP_ROWS) await Promise.all(lookups.splice(0));
  }
  await Promise.all(lookups);
}

/**
 * Each store of a cluster converts expiry times to its own wall clock, so the times that two regions report may differ.
 */
function expiresWith({ host }: CollectionKeys, entry: RowEntry, row: StepRow): boolean {
  return host.isEmbedded ? entry.expiresAt === row.expiresAt : (entry.expiresAt === 0) === (row.expiresAt === 0);
}
