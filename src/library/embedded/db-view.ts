/**
 * The view of an embedded database or of one of its collections. It adds to `HandleView` what a cluster lacks or does
 * differently.
 */

import { asBatch } from '../../base/arguments/checks.js';
import type { BatchInput, Key } from '../../base/arguments/types.js';
import { assert } from '../../base/assert.js';
import { ClosedError, rangeError } from '../../base/errors.js';
import { writeAtomic } from '../../engine/atomic-writes.js';
import type { LoneAttempt } from '../../engine/concurrency/modify.js';
import { begun } from '../../engine/read-state/read-view.js';
import { checkOperations } from '../../engine/requests.js';
import type { Transaction, TransactionParts } from '../../engine/txn/transaction.js';
import type { KeyVersion } from '../../engine/txn/versions.js';
import { watch } from '../../engine/watch/watch.js';
import { untilVisible } from '../../engine/write/earlier-writes.js';
import { type CallOptions, plainOptions, rangeOptions } from '../encoding/call-options.js';
import type { RunningCheck } from '../encoding/encoding-record.js';
import type { RowFormat } from '../encoding/row-format.js';
import type { MembersOf } from '../handles/backend.js';
import type { EncodingGuards } from '../handles/encoding-guards.js';
import { afterCheck, HandleView } from '../handles/handle-view.js';
import type { RootHost } from '../handles/root/root-rows.js';
import { mayBeShared } from '../handles/root/root-writes.js';
import { allDone, type StoredWrite } from '../handles/row-view.js';
import { mustBePlain, notACollection } from '../indexes/format/layout.js';
import type { IndexHost } from '../indexes/host.js';
import type { LockHost } from '../locks/host.js';
import type { LiveHost } from '../queries/feeds.js';
import type { Collection } from '../types/embedded.js';
import { EMBEDDED_BACKEND } from './embedded-backend.js';
import { indexHostOf } from './index-host.js';
import { lockHostOf } from './lock-host.js';
import { LoneTransaction } from './lone-transaction.js';
import { conditionsOf, namingLostRace } from './record-store.js';
import { rootHostOf } from './root-host.js';
import { DecodedIterator } from './row-cursors.js';
import { ByteTransaction, type Place, DbTransactionView } from './transaction.js';
import type { ViewedDb } from './viewed-db.js';

type Version = Omit<KeyVersion, 'value'> & { readonly value: unknown };

export class DbView extends HandleView<ViewedDb, Transaction> implements Place {
  constructor(rows: ViewedDb, format: RowFormat) {
    super(rows, format, EMBEDDED_BACKEND);
  }

  mustBeOf(parts: TransactionParts): void {
    if (this.rows.parts === parts) return;
    // A closed handle of a shared database has its own copy of the parts.
    if (this.rows.parts.reader === parts.reader) throw new ClosedError('use collection');
    throw rangeError('Cannot use collection: it belongs to another database');
  }

  protected formatIn(place: unknown): RowFormat {
    if (!(place instanceof DbView)) throw notACollection(place);
    place.mustBeOf(this.rows.parts);
    return place.format;
  }

  protected untilWritten(key: Key): Promise<unknown> | undefined {
    const { parts } = this.rows;
    const writer = parts.writer('modify');
    return writer.isRemote ? writer.untilWritten() : untilVisible(writer, key, parts.key);
  }

  protected get guards(): EncodingGuards {
    return this.rows.encodingGuards;
  }

  /** Only a member has running checks, because it stores a record through the owner. */
  protected writeAfter(check: RunningCheck, write: StoredWrite): Promise<unknown> {
    const { format, type, key, value, options } = write;
    const isShared = format.isRoot && mayBeShared(key, options);
    const conditions = conditionsOf([check]);
    if (type !== 'put') {
      // The update of such a key may need a claim, which is a write of its own.
      const own = isShared && { ...write, key: Buffer.from(key) };
      if (own !== false) return check.done.then(() => this.write(own));
      const written = writeAtomic(this.rows.parts, type, key, value, options, checkOperations(conditions, 0));
      return afterCheck(check.done, namingLostRace([check], written));
    }
    const [put, rest] = asBatch({ type, key, value }, options ?? {});
    const all = [...put, ...conditions];
    const written = isShared ? this.root.mixedBatch(all, new Set(put), rest) : this.rows.batch(all, rest);
    return afterCheck(check.done, namingLostRace([check], written));
  }

  protected batchAfter(
    checks: readonly RunningCheck[],
    write: (conditions: readonly BatchInput[]) => Promise<void>,
  ): Promise<void> {
    return afterCheck(allDone(checks), namingLostRace(checks, write(conditionsOf(checks))));
  }

  protected override loneAttempt(): LoneAttempt {
    return new LoneTransaction(this.rows.parts);
  }

  protected rootHost(): RootHost {
    return rootHostOf(this.rows);
  }

  iterator(options?: CallOptions): unknown {
    const format = this.formatOf(options);
    const isPlain = this.isPlainCall(options);
    const range = isPlain ? options : rangeOptions(format, options);
    const iterator = this.ownRowsOf(this.rows.iterator(range), range, format.isRoot);
    return isPlain ? iterator : new DecodedIterator(iterator, format);
  }

  versions(key: unknown, options?: CallOptions): Generator<Version, void, void> {
    if (this.isPlainCall(options)) return this.rows.versions(key as Key, options as object | undefined);
    const format = this.formatOf(options);
    const versions = this.rows.versions(format.keyOf(key), plainOptions(options));
    return begun(decodedVersions(versions, format, key));
  }

  protected viewOf(transaction: Transaction): DbTransactionView {
    assert(transaction instanceof ByteTransaction, 'db-view: a BackendDb begins ByteTransactions');
    return new DbTransactionView(transaction, this.format);
  }

  protected lockHost(): LockHost<DbTransactionView> {
    return lockHostOf(this.rows, this.format.prefix, (transaction) => this.viewOf(transaction));
  }

  /** @internal */
  get liveHost(): LiveHost {
    const { rows } = this;
    const { env, events } = this.lockHost();
    return {
      env,
      events,
      nowMs: () => env.clock.nowMs(),
      // A list never resumes, so its watch is transient. Any other watch would make the database keep its history for
      // an hour.
      watch: (options) => watch(rows.parts, options, true),
      untilSynced: () => rows.parts.untilSynced(),
    };
  }

  protected collectionOf(format: RowFormat, name: string): DbView {
    mustBePlain(this.rows, format.prefix, name);
    return new CollectionView(this.rows, format, name);
  }

  /** @internal */
  get indexHost(): IndexHost {
    return indexHostOf(this.rows, this.format.prefix, (format) => new DbView(this.rows, format));
  }
}

class CollectionView extends DbView implements MembersOf<Collection> {
  readonly name: string;

  constructor(rows: ViewedDb, format: RowFormat, name: string) {
    super(rows, format);
    this.name = name;
  }
}

function* decodedVersions(
  versions: Generator<KeyVersion, void, void>,
  format: RowFormat,
  key: unknown,
): Generator<Version | undefined, void, void> {
  try {
    yield undefined;
    for (const version of versions) {
      const { value } = version;
      yield { ...version, value: value === undefined ? value : format.valueFrom(value, key) };
    }
  } finally {
    versions.return();
  }
}
