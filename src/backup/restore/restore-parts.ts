/**
 * Loads the tables of a backup into a database or a cluster, and compares digests. Each table stands for a key range,
 * and the ranges cover all keys of all column families. So the comparison finds a missing row, a wrong row and a
 * surplus row alike.
 *
 * Rows may expire during a restore, and compaction may then drop them at any time. Each range is therefore compared as
 * of the present:
 * the destination cannot have dropped a row that is still live, and the table gives the digest of exactly those rows.
 */

import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { RowRange } from '../../base/key-range.js';
import { MIB } from '../../base/limits.js';
import type { ObjectStore } from '../../base/object-store.js';
import { BackupDigest, type BackupTotals, sumOfTotals } from '../../engine/digest/backup-digest.js';
import { NO_EXPIRY } from '../../engine/entry.js';
import { PlainTable } from '../../engine/external/plain-table.js';
import { keyAfter } from '../../engine/key-range.js';
import { FAMILY_REPLICATED_SYSTEM } from '../../engine/key.js';
import { REDIS_EMPTY_KEY } from '../../engine/read/empty-key.js';
import { BACKUP_FAMILIES, type ClusterBackupRecord, readTable } from '../cluster-backup.js';
import { locationOf } from '../target/target.js';
import type { RestoreMeter } from './restore-meter.js';

export interface RestoreTable extends BackupTotals {
  /** The table as errors name it. */
  readonly name: string;
  readonly family: number;
  /** A key at or before the first row, and after all rows of the previous table. */
  readonly first: Uint8Array;
  readonly bytes: number;
  /** The earliest expiry time of any row in wall milliseconds, or NO_EXPIRY. */
  readonly earliestExpiry: number;
  /** Returns an external table without versions. @throws (rejects) CorruptionError, IoError */
  read(signal: AbortSignal | undefined): Promise<Uint8Array>;
}

export interface TimedTotals extends BackupTotals {
  /** The wall time at which expiry was evaluated. */
  readonly atMs: number;
}

/** The database or the cluster that a restore fills. */
export interface TableSink {
  /** True if an earlier run may have loaded some of the tables. */
  readonly isResumed: boolean;
  /** Repeating the call is harmless. */
  ingest(table: RestoreTable, bytes: Uint8Array): Promise<void>;
  /** Returns the backup digest of the rows that are live now. */
  digest(range: RowRange): Promise<TimedTotals>;
}

interface Part extends RowRange {
  /** Undefined for a column family without rows. */
  readonly table: RestoreTable | undefined;
}

const TABLES_IN_FLIGHT = 4;
/** No further table is read while those in flight have this size. A table with one huge value therefore goes alone. */
const BYTES_IN_FLIGHT = 64 * MIB;
/** The event loop gets a turn after this many rows of a digest. */
const TURN_ROWS = 10_000;
const NO_TOTALS = sumOfTotals([]);

/** Returns the keys of a column family that a backup covers. Of the notes, that is only the empty Redis key. */
export function wholeRangeOf(family: number): RowRange {
  const start = family === FAMILY_REPLICATED_SYSTEM ? REDIS_EMPTY_KEY : undefined;
  return { family, start, end: start && keyAfter(start) };
}

export function tablesOf(store: ObjectStore, { tables }: ClusterBackupRecord): RestoreTable[] {
  return tables.map((table) => ({
    ...table,
    name: locationOf(store, table.name),
    read: (signal) => readTable(store, table, signal),
  }));
}

/**
 * Loads `tables`, which are sorted by family and key. Returns the totals of the rows that were compared.
 * @throws (rejects) NokvError NOKV_DIFFERENT; the errors of the tables and the sink. No call of the sink is running
 * then.
 */
export async function loadTables(
  env: Env,
  tables: readonly RestoreTable[],
  sink: TableSink,
  meter: RestoreMeter,
): Promise<BackupTotals> {
  const running = new Set<Promise<void>>();
  const failures: unknown[] = [];
  let [totals, bytesInFlight] = [NO_TOTALS, 0];
  for (const part of interleaved(partsOf(tables))) {
    const bytes = part.table?.bytes ?? 0;
    while (running.size >= TABLES_IN_FLIGHT || (running.size > 0 && bytesInFlight + bytes > BYTES_IN_FLIGHT)) {
      await Promise.race(running);
    }
    if (failures.length > 0) break;
    bytesInFlight += bytes;
    const loading: Promise<void> = loadPart(env, part, sink, meter)
      .then(
        (found) => void (totals = sumOfTotals([totals, found])),
        (error: unknown) => void failures.push(error),
      )
      .finally(() => {
        bytesInFlight -= bytes;
        running.delete(loading);
      });
    running.add(loading);
  }
  await Promise.all(running);
  if (failures.length > 0) throw failures[0];
  return totals;
}

/** Divides all keys of all column families among the tables. */
export function partsOf(tables: readonly RestoreTable[]): Part[] {
  return BACKUP_FAMILIES.flatMap((family): Part[] => {
    const own = tables.filter((table) => table.family === family);
    if (own.length <= 1) return [{ ...wholeRangeOf(family), table: own[0] }];
    return own.map((table, i) => {
      return { family, start: i === 0 ? undefined : table.first, end: own[i + 1]?.first, table };
    });
  });
}

/**
 * Neighbouring tables mostly lie in one region, which ingests one at a time. So the tables in flight come from distant
 * ranges.
 */
function interleaved(parts: readonly Part[]): Part[] {
  const stride = Math.ceil(parts.length / TABLES_IN_FLIGHT);
  return parts
    .map((part, i) => ({ part, pass: i % stride }))
    .sort((a, b) => a.pass - b.pass)
    .map(({ part }) => part);
}

async function loadPart(env: Env, part: Part, sink: TableSink, meter: RestoreMeter): Promise<BackupTotals> {
  const { table } = part;
  meter.signal?.throwIfAborted();
  if (table === undefined) return mustBeEqual(await sink.digest(part), NO_TOTALS, 'no table');
  let reading: Promise<Uint8Array> | undefined;
  const read = (): Promise<Uint8Array> => (reading ??= meter.pace(table.bytes).then(() => table.read(meter.signal)));
  const expectedAt = async (atMs: number): Promise<BackupTotals> =>
    table.earliestExpiry === NO_EXPIRY || table.earliestExpiry > atMs
      ? table
      : liveTotals(env, PlainTable.of(await read(), table.name), atMs);
  let found = sink.isResumed ? await sink.digest(part) : undefined;
  if (found === undefined || !isEqual(found, await expectedAt(found.atMs))) {
    await sink.ingest(table, await read());
    found = await sink.digest(part);
    mustBeEqual(found, await expectedAt(found.atMs), table.name);
  }
  meter.add(table.bytes);
  return found;
}

async function liveTotals({ clock }: Env, table: PlainTable, atMs: number): Promise<BackupTotals> {
  const digest = new BackupDigest();
  try {
    for (let row = table.next(), rows = 1; row !== undefined; row = table.next(), rows++) {
      const { keyBytes, keyStart, keyLength, expiresAt, valueBytes, valueStart, valueLength } = row;
      if (expiresAt === NO_EXPIRY || expiresAt > atMs) {
        digest.add(keyBytes, keyStart, keyLength, expiresAt, valueBytes, valueStart, valueLength);
      }
      if (rows % TURN_ROWS === 0) await clock.nextTurn();
    }
    return digest.totals;
  } finally {
    table.close();
  }
}

export const isEqual = (a: BackupTotals, b: BackupTotals): boolean => a.rows === b.rows && a.digest === b.digest;

function mustBeEqual(found: BackupTotals, expected: BackupTotals, table: string): BackupTotals {
  if (isEqual(found, expected)) return found;
  const textOf = ({ rows, digest }: BackupTotals): string => `${rows} rows with digest ${digest}`;
  throw new NokvError(
    'NOKV_DIFFERENT',
    `Cannot restore: a range has ${textOf(found)}, but the backup has ${textOf(expected)} (${table})`,
    {
      hint: 'Check the backup with "nokv backup verify", and run the restore again',
      details: { table, found: found.digest, expected: expected.digest },
    },
  );
}
