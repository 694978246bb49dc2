/**
 * Commits a write that is too large for one log entry, in one region or several. It is the two-phase commit of
 * two-phase-commit.ts with these differences, as in TiDB's large transactions:
 *
 * - The client prewrites, validates and resolves in batches, one after another. Each batch is a short request, so the
 *   regions serve other clients in between. Only clients of the written rows wait.
 * - The primary key is locked first. Heartbeats then keep the transaction alive, however long the other batches take.
 * - Each request has its own deadline, and each batch is routed when it is sent. A split or merge therefore repeats
 *   only one batch.
 * - The call returns when the locks are resolved, so that a client cannot pile them up.
 */

import { assert } from '../../../base/assert.js';
import { MIB } from '../../../base/limits.js';
import { rowName } from '../../../base/rows/row-name.js';
import type { RowOperation, Unchanged } from '../../../cluster/rpc/messages/kv.js';
import { STEP_ROWS, type TransactionId } from '../../../cluster/rpc/messages/txn.js';
import { CallContext } from '../routing/call-context.js';
import type { Decision } from '../routing/lock-resolver.js';
import type { Write, WritePart } from './split-write.js';
import { Commit, commitWithRetries, primaryOf, type TwoPhaseHost } from './two-phase-commit.js';

/** A batch takes no further row beyond this size. */
const BATCH_BYTES = MIB;
/** An attempt that has met a lock or has expired is repeated, unless the call has already taken this many timeouts. */
const RETRY_TIMEOUTS = 3;

export interface LargeCommitHost extends TwoPhaseHost {
  readonly timeoutMs: number;
  regionOf(key: Uint8Array): number;
  /**
   * Calls `send` for each region's part of a write, until it returns an index other than -1, which is then the result.
   * It starts again with new routes if a region has changed, so `send` must be idempotent.
   */
  forEachPart(write: Write, send: (part: WritePart) => Promise<number>): Promise<number>;
}

/** A write without conditions and cleared ranges, which names no row twice in its operations. */
export type LargeWrite = Pick<Write, 'unchanged' | 'operations' | 'startTs' | 'holder'>;

interface Batch extends Write {
  readonly operations: RowOperation[];
  readonly unchanged: Unchanged[];
  /** The index of each read in the whole write. */
  readonly indexes: number[];
}

interface Batches {
  /** The operations, with the reads of their rows. The first batch has the primary key. */
  readonly prewrites: readonly Batch[];
  /** The reads of rows that are not written. */
  readonly validations: readonly Batch[];
}

/**
 * Returns -1 if the write has committed, and otherwise the index of a read that has changed. @throws (rejects) as
 * `twoPhaseCommit`
 */
export function largeCommit(host: LargeCommitHost, given: LargeWrite): Promise<number> {
  const first = primaryOf(given.operations);
  assert(first !== undefined, 'large commit: something is written');
  const primary = { family: first.family, key: first.key };
  const write = { ...given, conditions: [] };
  const batches = batchesOf(write, first, host.env.simulation?.knob('transactionStepRows', STEP_ROWS) ?? STEP_ROWS);
  return commitWithRetries(
    host,
    CallContext.begin(host.env, 'commit', RETRY_TIMEOUTS * host.timeoutMs),
    0,
    (startTs, commitTsMs) => new LargeCommit(host, { startTs, primary }, { write, commitTsMs }, batches),
  );
}

class LargeCommit extends Commit {
  readonly #host: LargeCommitHost;
  readonly #batches: Batches;
  /** The number of batches whose prewrite has been sent. */
  #sent = 0;

  constructor(
    host: LargeCommitHost,
    id: TransactionId,
    plan: { readonly write: Write; readonly commitTsMs: number },
    batches: Batches,
  ) {
    super(host, id, { ...plan, parts: [], locking: [] }, () => CallContext.begin(host.env, 'commit', host.timeoutMs));
    this.#host = host;
    this.#batches = batches;
  }

  protected override async prewriteAll(): Promise<number[] | { readonly unmet: number }> {
    const versions: number[] = [];
    for (const batch of this.#batches.prewrites) {
      this.#sent++;
      const unmet = await this.#host.forEachPart(batch, async (part) => {
        const { unmet: index, version } = await this.prewrite(part);
        versions.push(version);
        return index < 0 ? -1 : (part.indexes[index] as number);
      });
      if (unmet >= 0) return { unmet: batch.indexes[unmet] as number };
    }
    return versions;
  }

  protected override async validateAll(commitTs: number): Promise<number> {
    for (const batch of this.#batches.validations) {
      const unmet = await this.#host.forEachPart(batch, async (part) => {
        const changed = await this.changed(part, part.unchanged, commitTs);
        return changed === undefined ? -1 : (part.indexes[part.unchanged.indexOf(changed)] as number);
      });
      if (unmet >= 0) return batch.indexes[unmet] as number;
    }
    return -1;
  }

  protected override async resolveLocks(decision: Decision): Promise<void> {
    const resolved = new Set<number>();
    for (const { operations } of this.#batches.prewrites.slice(0, this.#sent)) {
      for (const { key } of operations) {
        const regionId = this.#host.regionOf(key);
        if (resolved.has(regionId)) continue;
        resolved.add(regionId);
        await this.resolveRegion(key, decision);
      }
    }
  }
}

/**
 * Divides a write. The rows that were also read are locked before the others, so that a conflict shows early. Each of
 * the two kinds is in key order, which the lock tables of the stores rely on for fast searches.
 */
function batchesOf({ operations, unchanged = [] }: Write, primary: RowOperation, rowsMax: number): Batches {
  const rows = new Map(
    operations.map((operation) => [rowName(operation.family, operation.key), { operation, reads: [] as number[] }]),
  );
  assert(rows.size === operations.length, 'large commit: no row is written twice');
  const validations = new BatchList(rowsMax);
  unchanged.forEach((read, i) => {
    const key = 'key' in read.rows ? read.rows.key : undefined;
    const written = key && rows.get(rowName(read.family, key));
    if (written === undefined) addRead(validations.roomFor(key?.length ?? 0), read, i);
    else written.reads.push(i);
  });
  const prewrites = new BatchList(rowsMax);
  const sorted = [...rows.keys()].sort();
  const isRead = (name: string): boolean => rows.get(name)?.reads.length !== 0;
  // The primary key has a batch of its own, because the parts of a batch may be sent in any order.
  const add = (name: string): void => {
    const row = rows.get(name);
    if (row === undefined) return;
    rows.delete(name);
    const { operation, reads } = row;
    const bytes = operation.key.length + (operation.type === 'put' ? operation.value.length : 0);
    const batch = prewrites.roomFor(operation === primary ? Infinity : bytes);
    batch.operations.push(operation);
    for (const i of reads) addRead(batch, unchanged[i] as Unchanged, i);
  };
  for (const names of [[rowName(primary.family, primary.key)], sorted.filter(isRead), sorted]) names.forEach(add);
  return { prewrites: prewrites.list, validations: validations.list };
}

function addRead(batch: Batch, read: Unchanged, index: number): void {
  batch.unchanged.push(read);
  batch.indexes.push(index);
}

class BatchList {
  readonly list: Batch[] = [];
  readonly #rowsMax: number;
  #rows = 0;
  #bytes = 0;

  constructor(rowsMax: number) {
    this.#rowsMax = rowsMax;
  }

  /** Returns the batch that takes the next row. A row above BATCH_BYTES gets a batch of its own. */
  roomFor(bytes: number): Batch {
    let last = this.list.at(-1);
    if (last === undefined || this.#rows >= this.#rowsMax || this.#bytes + bytes > BATCH_BYTES) {
      last = { conditions: [], unchanged: [], operations: [], indexes: [] };
      this.list.push(last);
      [this.#rows, this.#bytes] = [0, 0];
    }
    this.#rows++;
    this.#bytes += bytes;
    return last;
  }
}
