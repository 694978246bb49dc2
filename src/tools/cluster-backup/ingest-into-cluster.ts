/**
 * Ingests an external table into a cluster through Raft (docs/internals/replication-safety.md).
 *
 * A table that lies within one region and fits one Raft entry is sent as it is. Any other table is cut into parts, at
 * the borders of the regions and by size, and a value that is too large for a part is sent in pieces. Each part and
 * each large value is written atomically.
 */

import { compareBytes } from '../../base/bytes/bytes.js';
import type { Env } from '../../base/env.js';
import { BusyError, TimeoutError } from '../../base/errors.js';
import { KIB, MIB } from '../../base/limits.js';
import { Poller } from '../../base/time/poll.js';
import type { RateLimiter } from '../../base/time/rate-limiter.js';
import type { Result } from '../../cluster/rpc/messages/calls.js';
import {
  type BulkCall,
  INGEST_BYTES_MAX,
  INGEST_ROW_BYTES_MAX,
  INGEST_ROWS_MAX,
} from '../../cluster/rpc/messages/ingest.js';
import { PlainTable, PlainTableBuilder } from '../../engine/external/plain-table.js';
import { MemoryFile } from '../../engine/files/memory-file.js';
import { newIdentity } from '../../engine/files/unique-identity.js';
import type { EntryCursor } from '../../engine/iterators/entry-cursor.js';
import { encodeKey, userKeyOf } from '../../engine/key.js';
import { type ClusterCalls, resultOf } from '../../library/client/cluster-calls.js';

export interface ClusterIngestOptions {
  readonly signal?: AbortSignal | undefined;
  /** Limits the bytes that are sent. Concurrent ingests may share one limiter. */
  readonly limiter?: RateLimiter | undefined;
  /** Called after each part with its share of the table's bytes. The shares add up to the size of the table. */
  readonly onProgress?: ((bytes: number) => void) | undefined;
}

export interface ClusterIngestResult {
  /** The puts and deletes of the table. */
  readonly rows: number;
}

type IngestEnv = Pick<Env, 'fs' | 'clock' | 'random'>;

/**
 * The size at which a part ends. The replicas would rewrite much smaller tables to merge them
 * (engine/compaction/small-tables.ts).
 */
const PART_BYTES = 8 * MIB;
/** A longer value is sent in pieces of this size. A part with one more row therefore always fits a call. */
const PIECE_BYTES = 4 * MIB;
/** The parts of one table that are in flight while the next one is built. */
const PARTS_IN_FLIGHT = 2;
/** A call is repeated for this long, so that an ingest outlasts restarts and overload. */
const PATIENCE_MS = 60_000;
const RETRY_MS = 200;

/**
 * Ingests a plain table (engine/external/plain-table.ts), given as bytes or as a path. Its expiry times are wall times.
 * Several ingests may run at once. After a failure some parts may be written, and the same call writes all of them
 * again.
 * @throws (rejects) NokvError NOKV_INVALID for a table that is not plain, NOKV_REFUSED if the cluster is not upgraded,
 * and NOKV_NO_SPACE; CorruptionError, IoError, TimeoutError, ClosedError; the reason of `signal`
 */
export async function ingestIntoCluster(
  env: IngestEnv,
  calls: ClusterCalls,
  table: Uint8Array | string,
  options: ClusterIngestOptions = {},
): Promise<ClusterIngestResult> {
  const isPath = typeof table === 'string';
  const source = isPath ? new PlainTable(env.fs, table) : PlainTable.of(table, 'a table in memory');
  try {
    const { entries: rows, bytes } = source.meta;
    let [rowsDone, bytesDone] = [0, 0];
    const onRows = (count: number): void => {
      rowsDone += count;
      const share = Math.round((bytes * rowsDone) / rows) - bytesDone;
      bytesDone += share;
      options.onProgress?.(share);
    };
    const loader = new TableLoader(env, calls, options, onRows);
    // A file is always cut, because only reading it here can attribute corruption to the file.
    await (isPath ? loader.sendInParts(source) : loader.send(source, table));
    return { rows };
  } finally {
    source.close();
  }
}

class TableLoader {
  readonly #env: IngestEnv;
  readonly #calls: ClusterCalls;
  readonly #options: ClusterIngestOptions;
  readonly #onRows: (count: number) => void;

  constructor(env: IngestEnv, calls: ClusterCalls, options: ClusterIngestOptions, onRows: (count: number) => void) {
    this.#env = env;
    this.#calls = calls;
    this.#options = options;
    this.#onRows = onRows;
  }

  /** Sends a table in one call if that is possible, and otherwise in parts. `bytes` is its content. */
  async send(table: PlainTable, bytes: Uint8Array): Promise<void> {
    const { entries, rawBytes } = table.meta;
    const isSmall = bytes.length <= INGEST_BYTES_MAX && rawBytes <= INGEST_ROW_BYTES_MAX && entries <= INGEST_ROWS_MAX;
    const call = { kind: 'ingest', ...table.span, table: bytes } as const;
    if (isSmall && (await this.#run(call, bytes.length)) !== undefined) this.#onRows(entries);
    else await this.sendInParts(table);
  }

  async sendInParts(table: PlainTable): Promise<void> {
    const { family } = table.span;
    const sending: Promise<void>[] = [];
    try {
      let row = table.next();
      while (row !== undefined) {
        if (row.valueLength > PIECE_BYTES) {
          await this.#sendLargeValue(family, row);
          row = table.next();
          continue;
        }
        const end = await this.#persist(() => this.#calls.regionEndOf(keyOf(row as EntryCursor)));
        const part = this.#buildPart(table, row, end && encodeKey(family, end));
        row = part.next;
        if (sending.length >= PARTS_IN_FLIGHT) await sending.shift();
        const sent = this.#sendPart(part.bytes);
        // The error is thrown when the part's turn comes.
        sent.catch(() => undefined);
        sending.push(sent);
      }
      await Promise.all(sending);
    } finally {
      await Promise.allSettled(sending);
    }
  }

  /**
   * Builds a part from the rows that begin at `first` and lie below the encoded key `end`. Also returns the next row.
   */
  #buildPart(
    table: PlainTable,
    first: EntryCursor,
    end: Uint8Array | undefined,
  ): { readonly bytes: Uint8Array; readonly next: EntryCursor | undefined } {
    const { clock, random } = this.#env;
    const capacity = Math.min(table.meta.bytes, PART_BYTES) + 64 * KIB;
    const file = new MemoryFile('a part of a table', new Uint8Array(capacity), 0);
    // The replicas build filters of their own.
    const options = {
      identity: newIdentity(random),
      createdMs: clock.nowMs(),
      filterBitsPerKey: 0,
    };
    const builder = new PlainTableBuilder(file, options);
    let row: EntryCursor | undefined = first;
    // Prefix compression can make a table much smaller than its rows.
    let rowBytes = 0;
    do {
      builder.add(row, row.expiresAt);
      rowBytes += row.keyLength + row.valueLength;
      row = table.next();
    } while (
      row !== undefined &&
      Math.max(rowBytes, builder.bytes) < PART_BYTES &&
      builder.rows < INGEST_ROWS_MAX &&
      belongsToPart(row, end)
    );
    builder.finish();
    return { bytes: file.bytes, next: row };
  }

  async #sendPart(bytes: Uint8Array): Promise<void> {
    const part = PlainTable.of(bytes, 'a part of a table');
    try {
      await this.send(part, bytes);
    } finally {
      part.close();
    }
  }

  async #sendLargeValue(family: number, row: EntryCursor): Promise<void> {
    const { valueBytes, valueStart, valueLength, expiresAt } = row;
    const key = keyOf(row);
    const value = valueBytes.subarray(valueStart, valueStart + valueLength);
    const pieces: number[] = [];
    for (let at = 0; at < value.length; at += PIECE_BYTES) {
      const bytes = value.subarray(at, at + PIECE_BYTES);
      // A call for a single key always fits a region.
      const result = (await this.#run({ kind: 'piece', key, bytes }, bytes.length)) as Result;
      pieces.push(resultOf('piece', result).version);
    }
    await this.#run({ kind: 'assemble', family, key, pieces, expiresAt }, key.length);
    this.#onRows(1);
  }

  /** Resolves to undefined if the keys of the call lie in several regions. */
  async #run(call: BulkCall, bytes: number): Promise<Result | undefined> {
    const { limiter, signal } = this.#options;
    let context = this.#calls.begin('ingest');
    const attempt = async (): Promise<Result | undefined> => {
      try {
        return await this.#calls.writeBulk(context, call, bytes);
      } catch (error) {
        // A timeout that is not the client's own says that the store has forgotten the request id. The rows are then
        // written again.
        if (error instanceof TimeoutError && error.cause === undefined && error.details['call'] === undefined) {
          context = this.#calls.begin('ingest');
        }
        throw error;
      }
    };
    const result = await this.#persist(attempt);
    if (result !== undefined) await limiter?.take(bytes, signal);
    return result;
  }

  /** Repeats a call while it times out or meets overload. */
  #persist<T>(attempt: () => Promise<T>): Promise<T> {
    const options = { timeoutMs: PATIENCE_MS, delayMs: RETRY_MS, signal: this.#options.signal };
    return new Poller(this.#env.clock, options).retry(
      attempt,
      (error) => error instanceof TimeoutError || error instanceof BusyError,
    );
  }
}

function keyOf({ keyBytes, keyStart, keyLength }: EntryCursor): Uint8Array {
  return userKeyOf(keyBytes.subarray(keyStart, keyStart + keyLength));
}

function belongsToPart(row: EntryCursor, end: Uint8Array | undefined): boolean {
  if (row.valueLength > PIECE_BYTES) return false;
  return end === undefined || compareBytes(row.keyBytes, row.keyStart, row.keyLength, end, 0, end.length) < 0;
}
