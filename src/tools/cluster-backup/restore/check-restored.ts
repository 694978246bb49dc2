/**
 * Compares a cluster with the state that a finished restore gave it. The check only reads. It holds no snapshot, so
 * clients may write meanwhile, and each row counts as it is when the check reaches it. See docs/internals/backups.md.
 */

import { BACKUP_FAMILIES } from '../../../backup/cluster-backup.js';
import type { RestorePlan } from '../../../backup/log/restore-plan.js';
import { END_OF_ROWS, type ExpectedRow, LogOverlay } from '../../../backup/restore/log-overlay.js';
import type { RestoreMeter } from '../../../backup/restore/restore-meter.js';
import { isEqual, partsOf, type RestoreTable } from '../../../backup/restore/restore-parts.js';
import { crc32Of } from '../../../base/bytes/crc32.js';
import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import { KEY_BYTES_MAX, MIB } from '../../../base/limits.js';
import { splitCollectionKey } from '../../../base/rows/collection-key.js';
import { isMetadataKey } from '../../../base/rows/metadata-key.js';
import { rowName } from '../../../base/rows/row-name.js';
import { formatCount, formatCountOf } from '../../../base/text/units.js';
import type { FoundValue } from '../../../cluster/rpc/messages/kv.js';
import { NO_EXPIRY } from '../../../engine/entry.js';
import { PlainTable } from '../../../engine/external/plain-table.js';
import { COLLECTION_FAMILIES, FAMILY_DEFAULT, FAMILY_LOCK, userKeyOf } from '../../../engine/key.js';
import { type ClusterCalls, resultOf } from '../../../library/client/cluster-calls.js';
import { collectionPrefix } from '../../../library/encoding/collection-prefix.js';
import { ROWS_NAME } from '../../../library/indexes/format/layout.js';
import { classifyKey } from '../../../library/indexes/tools/tools.js';
import { isGatewayRow } from '../../../redis/rows/row-keys.js';
import { ClusterSink } from './cluster-sink.js';

/** The limits of one read. */
const BATCH_ROWS = 1000;
const BATCH_BYTES = MIB;

export class RestoredCheck {
  readonly #calls: ClusterCalls;
  readonly #sink: ClusterSink;
  readonly #log: RestorePlan | undefined;
  readonly #meter: RestoreMeter;
  /** The unexpired rows of the restored state, by what has become of them. */
  readonly #counts = { equal: 0, changed: 0, missing: 0 };
  /** The rows that NoKV deletes by itself in normal use. They do not count towards a failure, nor against one. */
  readonly #internal = { equal: 0, changed: 0, missing: 0 };
  #clusterRows = 0;

  constructor(env: Env, calls: ClusterCalls, log: RestorePlan | undefined, meter: RestoreMeter) {
    this.#calls = calls;
    this.#sink = new ClusterSink(env, calls, true, meter.signal);
    this.#log = log;
    this.#meter = meter;
  }

  /**
   * Returns a warning that says what differs, or undefined if nothing does. `tables` are those of the full backup.
   * @throws (rejects) NokvError NOKV_DIFFERENT if most of the unexpired rows are gone; the errors of the target and of
   * reads
   */
  async run(tables: readonly RestoreTable[]): Promise<string | undefined> {
    const sorted: RestoreTable[] = [];
    let isUnchanged = this.#log === undefined;
    for (const { table, ...range } of partsOf(tables)) {
      const found = await this.#sink.digestInUse(range);
      this.#clusterRows += found.rows;
      isUnchanged &&= table === undefined ? found.rows === 0 : isEqual(found, table);
      if (table !== undefined) sorted.push(table);
    }
    if (isUnchanged) return undefined;
    this.#meter.expect(sorted.reduce((sum, { bytes }) => sum + bytes, 0));
    let batch: ExpectedRow[] = [];
    let bytes = 0;
    for await (const row of this.#expectedRows(sorted)) {
      bytes += row.name.length;
      if (batch.push(row) < BATCH_ROWS && bytes < BATCH_BYTES) continue;
      await this.#compare(batch);
      [batch, bytes] = [[], 0];
    }
    await this.#compare(batch);
    return this.#verdict();
  }

  /** Yields each row of the tables and the log once, as the restore has left it. */
  async *#expectedRows(tables: readonly RestoreTable[]): AsyncGenerator<ExpectedRow, void, void> {
    const meter = this.#meter;
    let overlay = await this.#overlayFrom('');
    for (const table of tables) {
      await meter.pace(table.bytes);
      for (const row of rowsOf(table, await table.read(meter.signal))) {
        for (; row.name >= overlay.end; overlay = await this.#overlayFrom(overlay.end)) yield* overlay.takeRows();
        if (!overlay.hides(row.name)) yield row;
      }
      meter.add(table.bytes);
    }
    for (; overlay.end !== END_OF_ROWS; overlay = await this.#overlayFrom(overlay.end)) yield* overlay.takeRows();
    yield* overlay.takeRows();
  }

  #overlayFrom(start: string): Promise<LogOverlay> {
    const log = this.#log;
    this.#meter.expect(log?.logBytes ?? 0);
    return LogOverlay.read(log === undefined ? [] : this.#meter.changesOf(log), start);
  }

  async #compare(batch: readonly ExpectedRow[]): Promise<void> {
    for (const family of BACKUP_FAMILIES) {
      const rows = batch.filter(({ name }) => name.charCodeAt(0) === family);
      while (rows.length > 0) {
        this.#meter.signal?.throwIfAborted();
        const keys = rows.map(keyOf);
        const call = { kind: 'get', family, keys, bytesMax: BATCH_BYTES, at: undefined } as const;
        const bytes = keys.reduce((sum, key) => sum + key.length, 0);
        const { values, nowMs } = resultOf('get', await this.#calls.run('restore', call, bytes));
        for (const [i, row] of rows.splice(0, values.length).entries()) {
          const adopted = values[i] === undefined ? asAdopted(row) : undefined;
          if (adopted === undefined) this.#count(row, values[i], nowMs);
          else rows.push(adopted);
        }
      }
    }
  }

  #count(row: ExpectedRow, found: FoundValue | undefined, nowMs: number): void {
    const counts = isInternal(row) ? this.#internal : this.#counts;
    if (found !== undefined) {
      const isSame = found.expiresAt === row.expiresAt && crc32Of(found.value) === row.sum;
      counts[isSame ? 'equal' : 'changed']++;
    } else if (row.expiresAt === NO_EXPIRY || row.expiresAt > nowMs) {
      counts.missing++;
    }
  }

  #verdict(): string | undefined {
    const { equal, changed, missing } = this.#counts;
    const rows = equal + changed + missing;
    const internal = this.#internal;
    const added = Math.max(0, this.#clusterRows - equal - changed - internal.equal - internal.changed);
    const hasInternal = internal.missing + internal.changed > 0;
    if (changed + missing + added === 0 && !hasInternal) return undefined;
    const text =
      `${formatCount(missing)} of ${formatCountOf(rows, 'unexpired row')} missing, ` +
      `${formatCount(changed)} changed, ${formatCount(added)} added` +
      (hasInternal
        ? `; ${formatCountOf(internal.missing, 'internal row')} missing, ${formatCount(internal.changed)} changed`
        : '');
    if (2 * missing <= rows) return `the cluster differs from the restored state: ${text}`;
    throw new NokvError(
      'NOKV_DIFFERENT',
      `Cannot repeat the restore: an earlier run has finished it, but most of its rows are gone (${text}). Nothing was written`,
      {
        hint: 'Put the rows back with "nokv undo", or restore into a new cluster. If they were deleted on purpose, omit the restore',
        details: { rows, missing, changed, added },
      },
    );
  }
}

function* rowsOf({ family, name }: RestoreTable, bytes: Uint8Array): Generator<ExpectedRow, void, void> {
  const table = PlainTable.of(bytes, name);
  try {
    for (let row = table.next(); row !== undefined; row = table.next()) {
      const key = userKeyOf(row.keyBytes.subarray(row.keyStart, row.keyStart + row.keyLength));
      const sum = crc32Of(row.valueBytes.subarray(row.valueStart, row.valueStart + row.valueLength));
      yield { name: rowName(family, key), sum, expiresAt: row.expiresAt };
    }
  } finally {
    table.close();
  }
}

const keyOf = ({ name }: ExpectedRow): Uint8Array => Buffer.from(name.slice(1), 'latin1');

/**
 * Returns the row as `define` with `adopt` would have moved it, or undefined unless it belongs to a plain collection.
 */
function asAdopted(row: ExpectedRow): ExpectedRow | undefined {
  const stored = keyOf(row);
  const own = row.name.charCodeAt(0) === FAMILY_DEFAULT ? splitCollectionKey(stored)?.key : undefined;
  if (own === undefined || classifyKey(stored) !== undefined) return undefined;
  const prefix = collectionPrefix(stored.subarray(0, stored.length - own.length), ROWS_NAME);
  const key = Buffer.concat([prefix, own]);
  return key.length > KEY_BYTES_MAX ? undefined : { ...row, name: rowName(FAMILY_DEFAULT, key) };
}

/**
 * True for the entries and the metadata of indexes, which every update or rebuild replaces, for the metadata rows of
 * key spaces, and for the internal rows of Redis. The elements of a Redis collection do not carry the expiry time of
 * their key, and a gateway deletes them once that key is gone.
 */
function isInternal(row: ExpectedRow): boolean {
  const [family, key] = [row.name.charCodeAt(0), keyOf(row)];
  if (family === FAMILY_LOCK) return isMetadataKey(key);
  if (family !== FAMILY_DEFAULT) return COLLECTION_FAMILIES.includes(family);
  return isGatewayRow(key) || (classifyKey(key)?.kind ?? 'row') !== 'row';
}
