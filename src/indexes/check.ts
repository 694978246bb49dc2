/** Compares the rows of a defined collection with its index entries, at one snapshot. Memory holds only one step at a time. */
import { compareArrays } from '../base/bytes/bytes.js';
import type { RowEntry } from '../engine/requests.js';
import type { CollectionKeys, LiveIndex } from './collection-keys.js';
import { isBackfilling } from './definition.js';
import { entryOf, indexedValue } from './entries.js';
import { type StepRow, stepsOf } from './steps.js';
import type { CollectionCheck, IndexCheck, StepOptions } from './types.js';

export async function check(keys: CollectionKeys, options: StepOptions): Promise<CollectionCheck> {
  const { host } = keys;
  const snapshot = await host.store.snapshot();
  try {
    const at = { snapshot };
    const bytes = (await host.store.getEntry(keys.definitionKey, at))?.value;
    // During a rebuild, the previous entries may be the ones that serve reads.
    const readable = keys.maintainedOf(bytes).filter(({ isReadable }) => isReadable);
    const stored = keys
      .indexesOf(bytes)
      .map((index) => readable.find(({ name }) => name === index.name) ?? index);
    const matches = new Map(
      stored.filter((one) => one.isReadable || !isBackfilling(one)).map((one) => [one, 0]),
    );
    let rows = 0;
    for await (const step of stepsOf(host, { prefix: keys.format.prefix }, options, at)) {
      const values = step.map(({ value }) => indexedValue(keys, value));
      for (const [index, count] of matches)
        matches.set(index, count + (await countMatches(keys, index, step, values, at)));
      rows += step.length;
      options.onProgress?.({ rows });
    }
    const count = (prefix: Uint8Array): Promise<number> =>
      host.store.count({ prefix, ...at }, options.signal && { signal: options.signal });
    const indexes: IndexCheck[] = [];
    for (const index of stored) {
      const { name, state } = index;
      const matched = matches.get(index);
      if (matched === undefined) {
        indexes.push({ name, state, entries: 0, missing: 0, extra: 0 });
        continue;
      }
      // An entry names one row, so it matches at most one. All other entries are extra.
      const entries = await count(index.prefix);
      indexes.push({ name, state, entries, missing: rows - matched, extra: entries - matched });
    }
    const strayRows = await count(keys.plainPrefix);
    return { isConsistent: strayRows === 0 && indexes.every(isSound), rows, strayRows, indexes };
  } finally {
    snapshot.close();
  }
}

const isSound = ({ state, missing, extra }: IndexCheck): boolean =>
  state !== 'stale' && missing === 0 && extra === 0;

/** Counts the rows whose entry exists, names the row, and expires with it. `values` are the decoded values of the rows. */
async function countMatches(
  keys: CollectionKeys,
  index: LiveIndex,
  rows: readonly StepRow[],
  values: readonly unknown[],
  at: object,
): Promise<number> {
  const matches = await Promise.all(
    rows.map(async (row, i) => {
      const own = row.key.subarray(keys.format.prefix.length);
      const entry = entryOf(index, row.key, values[i]);
      const found = entry && (await keys.host.store.getEntry(entry.key, at));
      return (
        found !== undefined &&
        compareArrays(found.value, own) === 0 &&
        expiresWith(keys, found, row)
      );
    }),
  );
  return matches.filter(Boolean).length;
}

/** Each store of a cluster converts expiry times to its own wall clock, so the times that two regions report may differ. */
function expiresWith({ host }: CollectionKeys, entry: RowEntry, row: StepRow): boolean {
  return host.isEmbedded
    ? entry.expiresAt === row.expiresAt
    : (entry.expiresAt === 0) === (row.expiresAt === 0);
}
