/** Backups with chosen tables, change logs with chosen changes, and the rows of a restored database or cluster. */

import {
  BACKUP_FAMILIES,
  type BackupTable,
  encodeClusterRecord,
  tableName,
} from '../../../src/backup/cluster-backup.js';
import { recordName } from '../../../src/backup/format.js';
import type { ChangeSource, LoggedChange, LoggedTransaction } from '../../../src/backup/log/change-source.js';
import { startFollower } from '../../../src/backup/log/follower.js';
import { scanOf } from '../../../src/backup/restore/database-sink.js';
import { wholeRangeOf } from '../../../src/backup/restore/restore-parts.js';
import { claimTarget } from '../../../src/backup/target/target.js';
import { crc32Of } from '../../../src/base/bytes/crc32.js';
import type { Env } from '../../../src/base/env.js';
import type { ObjectStore } from '../../../src/base/object-store.js';
import { timestampOf } from '../../../src/base/time/timestamp.js';
import type { Db } from '../../../src/engine/db.js';
import { BackupDigest, sumOfTotals } from '../../../src/engine/digest/backup-digest.js';
import { encodeKey, FAMILY_DEFAULT, FAMILY_LOCK, FAMILY_REPLICATED_SYSTEM } from '../../../src/engine/key.js';
import type { ClusterCalls } from '../../../src/library/client/cluster-calls.js';
import { tableOfRows } from '../../../src/tools/cluster-backup/restore/table-of-rows.js';

export type Put = Extract<LoggedChange, { readonly type: 'put' }>;

export const put = (key: string, value: string, expiresAt = 0, family = FAMILY_DEFAULT): Put => {
  return { type: 'put', family, key: Buffer.from(key), value: Buffer.from(value), expiresAt };
};

/** Rows of three column families in key order, with the plain empty key and the empty Redis key. */
export function sampleRows(count: number, expiresAt: number): Put[] {
  const keys = Array.from({ length: count }, (_, i) => `k${String(i).padStart(4, '0')}`);
  return [
    put('', 'the plain empty key'),
    ...keys.map((key, i) => put(key, key.repeat(20), i % 7 === 3 ? expiresAt : 0)),
    put('k0001', 'in another family', 0, FAMILY_LOCK),
    put('redis/empty', 'the empty Redis key', 0, FAMILY_REPLICATED_SYSTEM),
  ];
}

export function lineOf({ family, key, value, expiresAt }: Omit<Put, 'type'>): string {
  const text = Buffer.from(value.subarray(0, 30)).toString();
  return `${family} ${Buffer.from(key).toString()}=${value.length}:${text} ${expiresAt}`;
}

interface BackupShape {
  readonly rowsPerTable?: number;
  /** Changes the description of a table, as a fault of the backup's writer would. */
  readonly describe?: (table: BackupTable) => BackupTable;
  readonly leadMs?: number;
}

/** Adds the backup of a cluster that has these rows now, and returns its tables. */
export async function writeBackup(
  env: Env,
  store: ObjectStore,
  rows: readonly Put[],
  { rowsPerTable = 20, describe = (table) => table, leadMs = 0 }: BackupShape = {},
): Promise<BackupTable[]> {
  const claim = await claimTarget(store);
  const tables: BackupTable[] = [];
  for (const family of BACKUP_FAMILIES) {
    const left = rows.filter((row) => row.family === family);
    while (left.length > 0) {
      const own = left.splice(0, rowsPerTable);
      const bytes = tableOfRows(env, family, own);
      const name = tableName(claim.nextId.toString(16), tables.length + 1);
      await store.put(name, bytes);
      const sizes = { bytes: bytes.length, crc32: crc32Of(bytes) };
      tables.push(describe({ name, family, ...sizes, ...factsOf(own) }));
    }
  }
  const [id, createdMs] = [claim.nextId, env.clock.nowMs() + leadMs];
  const ranges = [{ start: undefined, end: undefined }];
  const head = { id, createdMs, timestamp: timestampOf(createdMs), clusterId: 'old', identity: 7 };
  const record = { ...head, ranges, tables, ...sumOfTotals(tables) };
  await store.put(recordName(id), encodeClusterRecord(record));
  await claim.release();
  return tables;
}

function factsOf(rows: readonly Put[]) {
  const digest = new BackupDigest();
  for (const { family, key, value, expiresAt } of rows) {
    const encoded = encodeKey(family, key);
    digest.add(encoded, 0, encoded.length, expiresAt, value, 0, value.length);
  }
  const expiries = rows.map(({ expiresAt }) => expiresAt).filter((ms) => ms > 0);
  const earliestExpiry = expiries.length === 0 ? 0 : Math.min(...expiries);
  const [first, last] = [(rows[0] as Put).key, (rows.at(-1) as Put).key];
  return { ...digest.totals, first, last, earliestExpiry };
}

/**
 * Writes a full backup of `rows` and a log of `transactions`, a second apart. Returns a time after each transaction.
 */
export async function writeLog(
  env: Env,
  store: ObjectStore,
  rows: readonly Put[],
  transactions: readonly (readonly LoggedChange[])[],
): Promise<number[]> {
  const { clock } = env;
  const queue: LoggedTransaction[] = [];
  const point = () => {
    const checkpointMs = clock.nowMs();
    return { checkpointMs, sequence: timestampOf(checkpointMs), position: '' };
  };
  const source: ChangeSource = {
    identity: { kind: 'cluster', id: '7', name: 'old' },
    begin: () => Promise.resolve(point()),
    resume: () => Promise.resolve(),
    next: () => Promise.resolve({ transactions: queue.splice(0), point: point(), hasMore: false }),
    stored: () => undefined,
    fullBackup: () => writeBackup(env, store, rows),
  };
  const follower = await startFollower(env, store, source);
  const times: number[] = [];
  for (const changes of transactions) {
    await clock.sleep(1010);
    queue.push({ timeMs: clock.nowMs(), sequence: point().sequence, changes });
    times.push(clock.nowMs());
  }
  await clock.sleep(10);
  await follower.stop();
  return times;
}

export function linesOfDatabase(db: Db): string[] {
  return BACKUP_FAMILIES.flatMap((family) => {
    const lines: string[] = [];
    const row = db.iterator(scanOf(wholeRangeOf(family)));
    for (let isThere = row.first(); isThere; isThere = row.next()) {
      lines.push(lineOf({ family, key: row.key, value: row.value, expiresAt: row.expiresAt }));
    }
    row.close();
    return lines;
  });
}

export async function linesOfCluster(calls: ClusterCalls): Promise<string[]> {
  const lines: string[] = [];
  for (const family of BACKUP_FAMILIES) {
    const limits = { rowsMax: 10_000, bytesMax: 2 ** 30, isReverse: false, isKeysOnly: false };
    const call = { kind: 'scan', ...wholeRangeOf(family), ...limits, at: undefined } as const;
    const page = await calls.run('scan', call, 0);
    if (page.kind === 'scan') lines.push(...page.rows.map((row) => lineOf({ family, ...row })));
  }
  return lines;
}
