/** Splits the regions that a store leads when they have grown, or have much traffic: at the middle of either, one at a time. */
import type { Env, SharedSecret, Timer } from '../../base/env.js';
import { MIB } from '../../base/limits.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import type { Store } from '../../raftstore/store.js';
import type { Asking } from '../../client/admin/ask-node.js';
import { splitRegion } from '../../client/admin/split.js';

/** A whole copy of a region should take seconds, not minutes. */
export const REGION_BYTES = 96 * MIB;
/** Rows a second, read and written. Commits over two regions cost more than in one, so it is no small number. */
export const REGION_ROWS = 20_000;
const LOOK_MS = 10_000;
/** It must be busy whenever somebody looks, so many times. */
const BUSY_LOOKS = 3;

export interface RegionSplitterHost {
  readonly env: Env;
  readonly store: Store;
  readonly db: ClusterDb;
  readonly addresses: readonly string[];
  readonly credentials: Asking & { readonly sharedSecret: SharedSecret | undefined };
  /** Above it a region is split. */
  readonly regionBytes: number;
  /** Likewise, rows a second; Infinity: never. */
  readonly regionRows: number;
}

export class RegionSplitter {
  readonly #host: RegionSplitterHost;
  #timer: Timer | undefined;
  #isClosed: boolean;
  /** By region, how often it was found busy without a pause. */
  #busy: ReadonlyMap<number, number>;

  /** Looks now and then, until `close`. */
  constructor(host: RegionSplitterHost) {
    this.#host = host;
    this.#isClosed = false;
    this.#busy = new Map();
    this.#lookSoon();
  }

  #lookSoon(): void {
    this.#timer = this.#host.env.clock.setTimer(LOOK_MS, () => {
      void this.#look().finally(() => {
        if (!this.#isClosed) this.#lookSoon();
      });
    });
  }

  async #look(): Promise<void> {
    const { env, addresses, credentials } = this.#host;
    for (const key of this.#cuts()) {
      if (this.#isClosed) return;
      try {
        await splitRegion(addresses, credentials, key);
      } catch (error) {
        // It is tried again. Others may be on other stores, which all run.
        env.log.write('warn', 'a region is not split yet', { message: String(error) });
      }
    }
  }

  /** Where regions that are led here should be split. */
  #cuts(): readonly Uint8Array[] {
    const { env, store, db, regionBytes, regionRows } = this.#host;
    const sizes = db.sizes();
    const nowMs = env.clock.monotonicMs();
    const busy = new Map<number, number>();
    const cuts: Uint8Array[] = [];
    for (const { row, isLeader, regionId, traffic } of store.peers) {
      if (!isLeader) continue;
      const { reads, writes } = traffic.rates(nowMs);
      const looks = reads + writes > regionRows ? (this.#busy.get(regionId) ?? 0) + 1 : 0;
      const isLarge = sizes.bytesIn(row.start, row.end) > regionBytes;
      const cut = isLarge
        ? sizes.middleOf(row.start, row.end)
        : looks >= BUSY_LOOKS
          ? traffic.keys.middle()
          : undefined;
      if (cut !== undefined) cuts.push(cut);
      else if (looks > 0) busy.set(regionId, looks);
    }
    this.#busy = busy;
    return cuts;
  }

  /** Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }
}
