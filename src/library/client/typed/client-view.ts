/**
 * The views of a cluster client and of its transactions. They add to those of src/library/handles what an embedded database does
 * differently. Programs see them through the interfaces in typed-client.ts and typed-transaction.ts.
 */

import { guardWrites } from '../../../base/arguments/stray-writes.js';
import type { Key } from '../../../base/arguments/types.js';
import { rangeError } from '../../../base/errors.js';
import { forwardMethods } from '../../../base/forward-methods.js';
import { isLayered } from '../../../base/rows/transaction-layer.js';
import type { RunningCheck } from '../../encoding/encoding-record.js';
import type { RowFormat } from '../../encoding/row-format.js';
import type { EncodingGuards } from '../../handles/encoding-guards.js';
import { afterCheck, HandleView } from '../../handles/handle-view.js';
import { type RootHost, RootTransaction } from '../../handles/root/root-rows.js';
import { allDone, type StoredWrite } from '../../handles/row-view.js';
import { TransactionView } from '../../handles/transaction-view.js';
import { notACollection } from '../../indexes/format/layout.js';
import type { DecodedReads, IndexHost, PlainView } from '../../indexes/host.js';
import type { LockHost } from '../../locks/host.js';
import type { LiveHost } from '../../queries/feeds.js';
import type { ClusterClient } from '../cluster-client.js';
import type { ClusterScan } from '../cluster-scan.js';
import type { ClusterTransaction } from '../txn/transaction.js';
import { CLUSTER_BACKEND } from './cluster-backend.js';
import { guardsOf } from './record-store.js';
import { rootHostOf } from './root-host.js';

/**
 * The calls that store no row and return a promise. The first of them runs beside the check of the recorded encodings,
 * and its result waits for that check.
 */
const CHECKED_CALLS = [
  'get',
  'getMany',
  'getEntry',
  'has',
  'count',
  'estimate',
  'del',
  'deleteRange',
  'clear',
] as const;

export class ClientView extends HandleView<ClusterClient, ClusterTransaction> {
  /** The name of a collection. It is empty for a client. */
  readonly name: string;
  readonly client: ClusterClient;

  static {
    for (const name of CHECKED_CALLS) {
      const call = this.prototype[name] as (this: ClientView, ...args: unknown[]) => Promise<unknown>;
      // The object literal gives the function its name, which stack traces show.
      const { [name]: value } = {
        [name](this: ClientView, first: unknown, second: unknown, third: unknown): Promise<unknown> {
          const check = this.format.guard.check(false);
          if (check === undefined) return call.call(this, first, second, third);
          return afterCheck(check.done, this.client.holdWrites(check.done, call.bind(this, first, second, third)));
        },
      };
      Object.defineProperty(this.prototype, name, { value, writable: true, configurable: true });
    }
    guardWrites(this, ['del', 'deleteRange', 'clear'], (view) => view.rows.strayWrites);
  }

  constructor(client: ClusterClient, format: RowFormat, name = '') {
    super(client, format, CLUSTER_BACKEND);
    this.client = client;
    this.name = name;
  }

  /** See `EncodedClient.hasByteRows`. @internal */
  get hasByteRows(): boolean {
    return this.format.isBytes;
  }

  protected get host(): RootHost {
    return rootHostOf(this.client);
  }

  /** Each call waits for the check in its own way. */
  protected override checkRecord(): void {
    return undefined;
  }

  protected override openScan(options: object): ClusterScan {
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
      viewOf: (other) => new ClientView(client, other) as unknown as PlainView,
      viewIn: (transaction, place) =>
        this.viewOf(transaction as unknown as ClusterTransaction).in(place) as unknown as DecodedReads,
      ...client.byteIndexHost,
    };
  }
}

/** A client that was connected with encodings. */
export class TypedClientView extends ClientView {
  static {
    forwardMethods(this, ['status', 'sync'], (view) => view.client);
  }

  constructor(client: ClusterClient, format: RowFormat) {
    super(client, guardsOf(client).guarded(format));
  }

  get isClosed(): boolean {
    return this.client.isClosed;
  }

  close(): Promise<void> {
    return this.client.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}

export class ClientTransactionView extends TransactionView<ClusterTransaction> {
  readonly client: ClusterClient;

  constructor(client: ClusterClient, rows: ClusterTransaction, format: RowFormat) {
    super(rows, format, CLUSTER_BACKEND);
    this.client = client;
  }

  protected get root(): RootTransaction {
    return new RootTransaction(this.rows, this.client);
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
