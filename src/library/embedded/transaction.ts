/**
 * The transactions of an embedded database. Programs get a `DbTransactionView`. It holds a `ByteTransaction`, which is
 * the engine's transaction with the further calls that defined collections and recorded encodings need.
 */

import type { Key, RowEntry } from '../../base/arguments/types.js';
import { ClosedError } from '../../base/errors.js';
import { settleLayout } from '../../base/object-layout.js';
import { isLayered } from '../../base/rows/transaction-layer.js';
import type { BatchOperation } from '../../engine/batch.js';
import type { DbParts } from '../../engine/parts.js';
import type { Snapshot } from '../../engine/read-state/snapshot.js';
import { visitRows } from '../../engine/read/visit-rows.js';
import { checkOperations } from '../../engine/requests.js';
import {
  Transaction as EngineTransaction,
  type TransactionHost,
  type TransactionParts,
  type TransactionSettings,
  type TxnScanOptions,
} from '../../engine/txn/transaction.js';
import { type CallOptions, rangeOptions } from '../encoding/call-options.js';
import type { RunningCheck } from '../encoding/encoding-record.js';
import type { RowFormat } from '../encoding/row-format.js';
import type { MembersOf } from '../handles/backend.js';
import { RootTransaction } from '../handles/root/root-rows.js';
import { UnwrittenKeys } from '../handles/root/root-writes.js';
import { TransactionView } from '../handles/transaction-view.js';
import { notACollection } from '../indexes/format/layout.js';
import type { Transaction } from '../types/embedded.js';
import { EMBEDDED_BACKEND } from './embedded-backend.js';
import { conditionsOf } from './record-store.js';
import { DecodedIterator } from './row-cursors.js';

/** A key space of a database: a collection, or the database itself. */
export interface Place {
  readonly format: RowFormat;
  /** Checks that this key space belongs to the database of `parts`. @throws RangeError otherwise */
  mustBeOf(parts: TransactionParts): void;
}

export class ByteTransaction extends EngineTransaction {
  readonly #parts: TransactionParts;
  #lateTtls: ReadonlyMap<string, number> | undefined = undefined;
  #checks: Set<RunningCheck> | undefined = undefined;

  constructor(parts: TransactionParts, host: TransactionHost, snapshot: Snapshot, settings: TransactionSettings) {
    super(parts, host, snapshot, settings);
    this.#parts = parts;
    settleLayout(ByteTransaction, parts, host, snapshot, settings);
  }

  /** @internal */
  get unwrittenKeys(): UnwrittenKeys {
    return UnwrittenKeys.of(this.#parts.reader);
  }

  in(place: Place): DbTransactionView {
    if (typeof (place as Partial<Place> | undefined)?.mustBeOf !== 'function') {
      if (!isLayered(place)) throw notACollection(place);
      return place.joinTransaction(this, (this.#parts as DbParts).core) as DbTransactionView;
    }
    place.mustBeOf(this.#parts);
    return new DbTransactionView(this, place.format);
  }

  /** True if the time of the snapshot has reached `expiresAt`. @internal */
  hasReached(expiresAt: number): boolean {
    return expiresAt <= this.snapshot.createdMs;
  }

  /** Like `getMany`, but with the version and the expiry time of each row. @internal */
  getEntries(keys: readonly Key[]): (RowEntry | undefined)[] {
    return keys.map((key) => this.getEntry(key));
  }

  /** Visits the rows of the snapshot that have a prefix, without adding them to the read set. @internal */
  visitRows(prefix: Uint8Array, visit: (key: Uint8Array, value: Uint8Array) => void): void {
    const { state = this.#parts.state(), seq, createdMs: nowMs } = this.snapshot;
    if (state === undefined) throw new ClosedError('scan');
    visitRows(this.#parts, { state, seq, nowMs }, { prefix }, visit);
  }

  /** Visits the rows that a scan of the range returns. @internal */
  visitRange(range: TxnScanOptions, visit: (key: Uint8Array, value: Uint8Array) => void): void {
    for (const { key, value } of this.scan(range)) visit(key, value);
  }

  /**
   * Like `del`, but also deletes a row whose custom version is above the sequence numbers, which would hide a plain
   * delete. @internal
   */
  delAnyVersion(key: Key): void {
    const version = this.getEntry(key)?.version ?? 0;
    this.del(key, version > this.snapshot.seq ? { version } : undefined);
  }

  /**
   * Makes the TTLs of some puts start together when the commit is evaluated, as those of a batch do. `ttls` maps their
   * keys, as Latin-1 strings, to their `ttlMs`. The caller may change the map until the commit. @internal
   */
  startTtlsAtCommit(ttls: ReadonlyMap<string, number>): void {
    this.#lateTtls = ttls;
  }

  /** @internal */
  dependOn(check: RunningCheck): void {
    (this.#checks ??= new Set()).add(check);
  }

  /** @internal */
  override operations(version: number): BatchOperation[] {
    const [operations, ttls] = [super.operations(version), this.#lateTtls];
    if (this.#checks !== undefined) operations.push(...checkOperations(conditionsOf([...this.#checks]), 0));
    if (ttls === undefined) return operations;
    return operations.map((operation) => {
      const ttlMs = ttls.get(Buffer.from(operation.key).toString('latin1'));
      return ttlMs === undefined ? operation : { ttlMs, ...operation };
    });
  }
}

export class DbTransactionView extends TransactionView<ByteTransaction> implements MembersOf<Transaction> {
  constructor(rows: ByteTransaction, format: RowFormat) {
    super(rows, format, EMBEDDED_BACKEND);
  }

  get commitSeq(): number {
    return this.rows.commitSeq;
  }

  get openScans(): number {
    return this.rows.openScans;
  }

  get snapshot(): Snapshot {
    return this.rows.snapshot;
  }

  in(place: Place): DbTransactionView {
    return this.rows.in(place);
  }

  protected dependOn(check: RunningCheck): void {
    this.rows.dependOn(check);
  }

  iterator(options?: CallOptions): unknown {
    const format = this.formatOf(options);
    const isPlain = this.isPlainCall(options);
    const range = isPlain ? options : rangeOptions(format, options);
    const iterator = this.ownRowsOf(this.rows.iterator(range), range, format.isRoot);
    return isPlain ? iterator : new DecodedIterator(iterator, format);
  }

  /** @internal */
  get root(): RootTransaction {
    return new RootTransaction(this.rows, this.rows.unwrittenKeys);
  }
}
