/**
 * The rows that write-golden.ts lets a release write, and that the golden tests expect. The committed files hold these
 * rows, so a change must apply only to later releases.
 */

import type { Database } from '../../../src/index.js';
import { isAtLeast, type Release } from '../../lib/releases.mjs';
import { check, checkEqual, padded, range } from '../chaos/run.js';
import { IndexedRows } from './indexed-rows.js';
import { RedisData } from './redis-data.js';

type TextDb = Database<string, string>;
type Put = { type: 'put'; key: string; value: string; expiresAt?: number; ttlMs?: number };
type Operation = Put | { type: 'del'; key: string };

const GOLDEN_EXPIRY_MS = Date.UTC(2100, 0, 1);
/** Each release writes this many stages. A full backup has the first one, and a change log has the second. */
export const GOLDEN_STAGES = 2;
const PREFIX = 'row/';
const keyAt = (i: number): string => `${PREFIX}${padded(i)}`;
/** The rows of each stage lie on both sides of this key. */
export const GOLDEN_CUT = keyAt(9);

/** Half of the puts replace rows of the previous stage, and the larger values go to the value log. */
const operationsOf = (stage: number): Operation[] => [
  ...range(12).map((i): Operation => ({
    type: 'put',
    key: keyAt(6 * stage + i),
    value: `${stage}.${i} `.repeat(10 * i * i),
  })),
  { type: 'del', key: keyAt(stage + 1) },
  { type: 'put', key: `${PREFIX}expired/${stage}`, value: 'gone', ttlMs: 1 },
  { type: 'put', key: `${PREFIX}lasting/${stage}`, value: 'kept', expiresAt: GOLDEN_EXPIRY_MS },
];

/** The plain rows come last, so a restore that has them must have the whole stage. */
export async function writeGoldenStage(db: TextDb, release: Release, stage: number): Promise<void> {
  await IndexedRows.of(release, 'indexed')?.write(db, stage);
  if (isAtLeast(release, '0.5.0')) await db.collection('nested').put(keyAt(stage), 'nested');
  await db.batch(operationsOf(stage));
}

/** A database that has this key has the whole stage. */
export const lastKeyOf = (stage: number): string => operationsOf(stage).at(-1)!.key;

/** The database must hold exactly the first `stages` stages. */
export async function checkGoldenRows(db: TextDb, release: Release, stages: number): Promise<void> {
  const expected = new Map<string, Put>();
  for (const operation of range(stages).flatMap(operationsOf)) {
    if (operation.type === 'del' || operation.ttlMs !== undefined) expected.delete(operation.key);
    else expected.set(operation.key, operation);
  }
  const rows = await db.scan({ prefix: PREFIX }).take(1000);
  checkEqual(
    rows.map(({ key }) => key),
    [...expected.keys()].sort(),
    'the keys',
  );
  for (const { key, value } of rows) {
    const { value: written, expiresAt: wanted = 0 } = expected.get(key)!;
    checkEqual(value, written, `the value of ${key}`);
    const { expiresAt } = (await db.getEntry(key))!;
    // A leader converts wall time to cluster time, so the stored expiry may differ a little from the requested one.
    check(Math.abs(expiresAt - wanted) < 1000, () => `${key} expires at ${expiresAt}`);
  }
  if (isAtLeast(release, '0.5.0')) {
    const nested = await db.collection('nested').scan().take(1000);
    checkEqual(
      nested.map(({ key, value }) => [key, value]),
      range(stages).map((stage) => [keyAt(stage), 'nested']),
      'the rows of the collection',
    );
  }
  await IndexedRows.of(release, 'indexed', stages)?.verify(db);
}

/** With the usual 600 elements in a large key, a cluster of version 1 would write over 50 MB. */
export const goldenRedisData = ({ clusterVersion }: Release): RedisData =>
  new RedisData('old', GOLDEN_EXPIRY_MS, clusterVersion === 1 ? 150 : 600);
