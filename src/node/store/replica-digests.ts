/** Reads the digests of one region's replicas at a snapshot of the local replica, for replica-comparer.ts. */
import { NokvError } from '../../base/errors.js';
import type { RowRange } from '../../base/key-range.js';
import { KIB } from '../../base/limits.js';
import type { AdminSession } from '../../client/admin/admin-session.js';
import { type RowTotals, sumOfPages } from '../../engine/digest/row-digest.js';
import type { Peer } from '../../raftstore/peer.js';
import type { Sweep } from '../../raftstore/scrub/sweep.js';
import type { Store } from '../../raftstore/store.js';
import type { DigestCall, DigestResult } from '../../rpc/messages/admin.js';
import type { RpcResponse } from '../../rpc/messages/calls.js';

/** A replica refuses a digest while it is behind or holds locks from before the snapshot. Both normally end within milliseconds. */
const ATTEMPTS = 10;
const RETRY_MS = 100;
const TIMEOUT_MS = 3_000;
/** The least that a page counts against the rate. A page without live rows may have skipped many deleted ones. */
const PAGE_COST_MIN = 64 * KIB;
const ROW_COST = 64;

export class ReplicaDigests {
  readonly #store: Store;
  readonly #session: AdminSession;
  readonly #sweep: Sweep;
  readonly #region: { readonly regionId: number; readonly rangeVersion: number };
  readonly #snapshot: Pick<DigestCall, 'applied' | 'at'>;

  /**
   * The snapshot is the applied state of `peer`. Later entries write only higher versions, except for the commits of transactions that
   * hold locks now, and a replica answers only after those locks are gone. All replicas judge expiry by the one time in the request.
   */
  constructor(store: Store, session: AdminSession, sweep: Sweep, { region, clock }: Peer) {
    this.#store = store;
    this.#session = session;
    this.#sweep = sweep;
    const { regionId, rangeVersion, applied, maxVersion, nowMs } = region;
    this.#region = { regionId, rangeVersion };
    const timeMs = Math.floor(Math.max(nowMs, clock.nowMs()));
    this.#snapshot = { applied, at: { version: Math.max(1, maxVersion), timeMs, regionId: 0 } };
  }

  /**
   * Returns the digest of the first rows of a span on one store. An open end is the end of the region.
   * @throws (rejects) NokvError if the replica gives none
   */
  async page(storeId: number, span: RowRange): Promise<DigestResult> {
    const call = {
      kind: 'digest',
      ...span,
      rowsMax: Number.MAX_SAFE_INTEGER,
      ...this.#snapshot,
    } as const;
    for (let attempt = 1; ; attempt++) {
      const { result, failure } = await this.#send(storeId, call);
      if (result?.kind === 'digest') {
        const { bytes, rows } = result.totals;
        await this.#sweep.pace(bytes, Math.max(PAGE_COST_MIN, bytes + ROW_COST * rows));
        return result;
      }
      if (failure?.code !== 'NOKV_BUSY' || attempt === ATTEMPTS) {
        throw new NokvError(
          failure?.code ?? 'NOKV_REFUSED',
          `store ${storeId}: ${failure?.message ?? 'no digest'}`,
        );
      }
      await this.#sweep.sleep(RETRY_MS);
    }
  }

  /** Returns the digest of a whole span on one store. @throws as `page` */
  range(storeId: number, span: RowRange): Promise<RowTotals> {
    return sumOfPages(span.start, (start) => this.page(storeId, { ...span, start }));
  }

  #send(storeId: number, call: DigestCall): Promise<RpcResponse> {
    const store = this.#store;
    if (storeId === store.options.storeId) {
      return store.handle(
        { ...this.#region, leftMs: TIMEOUT_MS, term: 0, requestId: undefined, call },
        () => false,
      );
    }
    const options = {
      ...this.#region,
      expected: { clusterId: store.clusterId, storeId },
      timeoutMs: TIMEOUT_MS,
    };
    return this.#session.send(store.addressBook.addressOf(storeId), call, options);
  }
}
