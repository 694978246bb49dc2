/**
 * The views of a cluster client and of its transactions. They add to those of src/library/handles what a cluster does
 * differently. Programs see them through the public interfaces.
 */

import type { Key } from '../../../base/arguments/types.js';
import { assert } from '../../../base/assert.js';
import type { Awaitable } from '../../../base/awaitable.js';
import { rangeError } from '../../../base/errors.js';
import { isLayered } from '../../../base/rows/transaction-layer.js';
import type { NodeStatus } from '../../../cluster/rpc/messages/status.js';
import type { CallOptions } from '../../encoding/call-options.js';
import type { RunningCheck } from '../../encoding/encoding-record.js';
import type { RowFormat } from '../../encoding/row-format.js';
import type { MembersOf } from '../../handles/backend.js';
import type { EncodingGuards } from '../../handles/encoding-guards.js';
import { afterCheck, HandleView } from '../../handles/handle-view.js';
import { type RootHost, RootTransaction } from '../../handles/root/root-rows.js';
import { allDone, type StoredWrite } from '../../handles/row-view.js';
import { TransactionView } from '../../handles/transaction-view.js';
import { notACollection } from '../../indexes/format/layout.js';
import type { DecodedReads, IndexHost, PlainView } from '../../indexes/host.js';
import type { LockHost } from '../../locks/host.js';
import type { LiveHost } from '../../queries/feeds.js';
import type { TypedTransaction } from '../../types/cluster.js';
import type { ClusterClient } from '../cluster-client.js';
import type { ClusterScan } from '../cluster-scan.js';
import { DeferredRootWrites } from '../txn/root-commit.js';
import type { ClusterTransaction, RootWrites } from '../txn/transaction.js';
import { CLUSTER_BACKEND } from './cluster-backend.js';
import { guardsOf } from './record-store.js';
import { rootHostOf } from './root-host.js';
import type { TypedClient } from './typed-client.js';

/**
 * The check of the recorded encodings takes a round trip. A call that stores no row runs beside that check, and its
 * result waits for it (`beside`).
 */
export class ClientView extends HandleView<ClusterClient, ClusterTransaction> {
  /** The name of a collection. It is empty for a client. */
  readonly name: string;
  readonly client: ClusterClient;

  constructor(client: ClusterClient, format: RowFormat, name = '') {
    super(client, format, CLUSTER_BACKEND);
    this.client = client;
    this.name = name;
  }

  /** True if keys and values have no encoding. The Level and keyv adapters accept only such a handle. */
  get hasByteRows(): boolean {
    return this.format.isBytes;
  }

  override get(key: unknown, options?: CallOptions): unknown {
    return this.format.guard.isReadable ? super.get(key, options) : this.beside(super.get.bind(this, key, options));
  }

  override getMany(keys: readonly unknown[], options?: CallOptions): Awaitable<unknown[]> {
    return this.format.guard.isReadable
      ? super.getMany(keys, options)
      : this.beside(super.getMany.bind(this, keys, options));
  }

  override getEntry(key: unknown, options?: CallOptions): unknown {
    return this.format.guard.isReadable
      ? super.getEntry(key, options)
      : this.beside(super.getEntry.bind(this, key, options));
  }

  override has(key: unknown, options?: CallOptions): Awaitable<boolean> {
    return this.format.guard.isReadable ? super.has(key, options) : this.beside(super.has.bind(this, key, options));
  }

  override count(range?: object, options?: object): Promise<number> {
    return this.format.guard.isReadable
      ? super.count(range, options)
      : this.beside(super.count.bind(this, range, options));
  }

  override estimate(range?: object): unknown {
    return this.format.guard.isReadable ? super.estimate(range) : this.beside(super.estimate.bind(this, range));
  }

  override del(key: unknown, options?: CallOptions): Promise<void> {
    if (this.format.guard.isReadable) return super.del(key, options);
    return this.rows.strayWrites.refuse('del') ?? this.beside(super.del.bind(this, key, options));
  }

  override deleteRange(start: unknown, end: unknown, options?: CallOptions): Promise<void> {
    if (this.format.guard.isReadable) return super.deleteRange(start, end, options);
    return (
      this.rows.strayWrites.refuse('deleteRange') ?? this.beside(super.deleteRange.bind(this, start, end, options))
    );
  }

  override clear(range?: object, options?: object): Promise<void> {
    if (this.format.guard.isReadable) return super.clear(range, options);
    return this.rows.strayWrites.refuse('clear') ?? this.beside(super.clear.bind(this, range, options));
  }

  /** Starts the check and the call. The writes of the call are sent only after the check has passed. */
  private beside<T>(call: () => Awaitable<T>): Promise<T> {
    const start = call as () => Promise<T>;
    const check = this.format.guard.check(false);
    return check === undefined ? start() : afterCheck(check.done, this.client.holdWrites(check.done, start));
  }

  protected rootHost(): RootHost {
    return rootHostOf(this.client);
  }

  /** Each call waits for the check in its own way. */
  protected override checkRecord(): void {
    return undefined;
  }

  protected override openScan(options: object | undefined): ClusterScan {
    const scan = this.rows.scan(options);
    scan.precondition = this.format.guard.check(false)?.done;
    return scan;
  }

  protected get guards(): EncodingGuards {
    return guardsOf(this.client);
  }

  protected writeAfter({ done }: RunningCheck, write: StoredWrite): unknown {
    return this.client.holdWrites(done, () => this.write(write));
  }

  protected batchAfter(checks: readonly RunningCheck[], write: (conditions: []) => Promise<void>): Promise<void> {
    return this.client.holdWrites(allDone(checks), () => write([]));
  }

  protected formatIn(place: unknown): RowFormat {
    return formatOfPlace(this.client, place);
  }

  protected untilWritten(key: Key): Promise<void> | undefined {
    return this.client.untilWritten(key);
  }

  protected viewOf(transaction: ClusterTransaction): ClientTransactionView {
    return new ClientTransactionView(this.client, transaction, this.format);
  }

  protected lockHost(): LockHost<ClientTransactionView> {
    return this.client.lockHost(this.format.prefix, (rows) => this.viewOf(rows));
  }

  /** @internal */
  get liveHost(): LiveHost {
    return this.client.liveHost;
  }

  protected collectionOf(format: RowFormat, name: string): ClientView {
    return new ClientView(this.client, format, name);
  }

  /** @internal */
  get indexHost(): IndexHost {
    const { client, format } = this;
    return {
      prefix: format.prefix,
      allowsObjectRows: () => client.hasClusterFeature('objectRows'),
      viewOf: (other) => new ClientView(client, other) as unknown as PlainView,
      viewIn: (transaction, place) =>
        this.viewOf(transaction as unknown as ClusterTransaction).in(place) as unknown as DecodedReads,
      ...client.byteIndexHost,
    };
  }
}

/** The handle that `connect` returns, with or without encodings. */
export class OpenClient extends ClientView implements MembersOf<TypedClient<unknown, unknown>> {
  constructor(client: ClusterClient, format: RowFormat) {
    super(client, guardsOf(client).guarded(format));
  }

  get isClosed(): boolean {
    return this.client.isClosed;
  }

  status(): Promise<NodeStatus> {
    return this.client.status();
  }

  sync(): Promise<void> {
    return this.client.sync();
  }

  close(): Promise<void> {
    return this.client.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.client[Symbol.asyncDispose]();
  }
}

/** Returns the byte-level client of a handle, for the code that works on stored keys. */
export function byteClientOf(handle: object): ClusterClient {
  assert(handle instanceof ClientView, 'client-view: the handle is a client or a plain collection');
  return handle.client;
}

export class ClientTransactionView
  extends TransactionView<ClusterTransaction>
  implements MembersOf<TypedTransaction<unknown, unknown>>
{
  readonly client: ClusterClient;

  constructor(client: ClusterClient, rows: ClusterTransaction, format: RowFormat) {
    super(rows, format, CLUSTER_BACKEND);
    this.client = client;
  }

  /** @internal */
  get root(): RootTransaction {
    const { client, rows } = this;
    const writes = (): RootWrites => rows.rootWrites((buffer) => new DeferredRootWrites(client, buffer));
    return new RootTransaction(rows, { client, writes });
  }

  protected dependOn(check: RunningCheck): void {
    this.rows.dependOn(check);
  }

  in(place: unknown): ClientTransactionView {
    if (isLayered(place)) return place.joinTransaction(this.rows, this.client) as ClientTransactionView;
    return new ClientTransactionView(this.client, this.rows, formatOfPlace(this.client, place));
  }
}

/** @throws TypeError if `place` is not a collection; RangeError if it belongs to another client */
function formatOfPlace(client: ClusterClient, place: unknown): RowFormat {
  if (!(place instanceof ClientView || place instanceof ClientTransactionView)) throw notACollection(place);
  if (place.client === client) return place.format;
  throw rangeError('Cannot use collection: it belongs to another client');
}
