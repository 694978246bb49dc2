/**
 * Exchanges wall clocks and the time offset with the other nodes, keeps the offset on disk, and logs a wrong clock or a
 * cluster time that has leaped. It also carries out `nokv stores realign-time`. docs/operations/time.md
 */

import type { Env } from '../../base/env.js';
import { FAMILY_SYSTEM } from '../../engine/key.js';
import type { ClusterDb } from '../../engine/region/cluster-db.js';
import type { ClockMessage } from '../rpc/messages/peer.js';
import type { NodeClock } from '../rpc/messages/status.js';
import type { Transport } from '../rpc/services.js';
import type { AddressBook } from './cluster/address-book.js';
import { decodeNumberRow, encodeNumberRow, TIME_OFFSET_KEY } from './region/store-rows.js';
import type { Regions } from './regions.js';
import { refused, refusedFor, type Reply } from './responses.js';
import { systemPut } from './system-rows.js';
import { LEAD_MS_MAX, type NodeClocks, SKEW_MS_MAX } from './time/node-clocks.js';

/** Interval between two readings for the same node. */
const SEND_MS = 1_000;
/** Interval between two checks for the log. */
const CHECK_MS = 5_000;

export interface ClockExchangeHost {
  readonly env: Pick<Env, 'clock' | 'log'>;
  readonly db: ClusterDb;
  readonly regions: Regions;
  readonly book: AddressBook;
  readonly transport: Transport;
}

/** Returns the time offset that a workdir has stored, or 0. @throws CorruptionError, FormatError */
export function storedTimeOffset(db: ClusterDb): number {
  const bytes = db.reader.get(FAMILY_SYSTEM, TIME_OFFSET_KEY, 1);
  return bytes === undefined ? 0 : decodeNumberRow(bytes, db.db.workdir);
}

/** The latest cluster time that a store knows, from PD or from one of its replicas. */
export function clusterTimeOf({ peers, timestamps }: Regions): number {
  let timeMs = Math.floor(timestamps?.nowMs ?? 0);
  for (const { clock } of peers.values()) timeMs = Math.max(timeMs, clock.nowMs());
  return timeMs;
}

export class ClockExchange {
  readonly #host: ClockExchangeHost;
  readonly #clocks: NodeClocks;
  /** When each connected node was last sent a reading, by the monotonic clock. */
  readonly #sentMs = new Map<number, number>();
  /** Wall time minus monotonic time at the last tick. It changes when the wall clock is set. */
  #baseMs = 0;
  #storedOffsetMs: number;
  #storing: Promise<void> | undefined = undefined;
  #checkedMs: number;
  /** Warnings that were logged and still apply. */
  readonly #warnings = new Set<string>();

  constructor(host: ClockExchangeHost) {
    this.#host = host;
    this.#clocks = host.regions.clocks;
    this.#storedOffsetMs = this.#clocks.offsetMs;
    this.#checkedMs = host.env.clock.monotonicMs();
  }

  /** The clocks of this node, for its status. */
  get status(): NodeClock {
    const { env, regions } = this.#host;
    const wallMs = Math.max(0, Math.floor(env.clock.nowMs()));
    return { wallMs, offsetMs: this.#clocks.offsetMs, timeMs: clusterTimeOf(regions) };
  }

  /** A node has connected. It may have restarted, so it gets a reading at the next tick. */
  onStoreConnected(storeId: number): void {
    this.#sentMs.delete(storeId);
  }

  receive(fromStore: number, { wallMs, offsetMs }: ClockMessage): void {
    this.#clocks.record(fromStore, wallMs);
    // A store that has no identity yet may be connected to another cluster.
    if (this.#host.regions.cluster.record.identity !== 0) this.#clocks.raiseOffset(offsetMs);
  }

  tick(): void {
    const { env, book, transport } = this.#host;
    const [wallMs, nowMs] = [env.clock.nowMs(), env.clock.monotonicMs()];
    // The other nodes learn of a step at once, so that a correction of all clocks is followed promptly.
    if (Math.abs(wallMs - nowMs - this.#baseMs) > SKEW_MS_MAX) this.#sentMs.clear();
    this.#baseMs = wallMs - nowMs;
    const payload = { wallMs: Math.max(0, Math.floor(wallMs)), offsetMs: this.#clocks.offsetMs };
    for (const storeId of book.others) {
      if (!transport.isConnected(storeId)) {
        this.#sentMs.delete(storeId);
      } else if (nowMs - (this.#sentMs.get(storeId) ?? -SEND_MS) >= SEND_MS) {
        this.#sentMs.set(storeId, nowMs);
        transport.send(storeId, { kind: 'clock', payload });
      }
    }
    // A failed write is repeated at the next tick; the store reports a failing disk elsewhere.
    if (payload.offsetMs > this.#storedOffsetMs) this.#storeOffset().catch(() => undefined);
    if (nowMs - this.#checkedMs >= CHECK_MS) this.#check(nowMs);
  }

  /**
   * Adds the present lead of the cluster time to the offset. Resolves with `done()` when that is durable, or with a
   * refusal.
   */
  async realign(done: () => Reply): Promise<Reply> {
    // The other stores would ignore the offset.
    if (this.#host.regions.cluster.record.identity === 0) {
      const message = 'Cannot realign the time: this store does not know the identity of its cluster yet';
      return refused('NOKV_BUSY', message, { hint: 'Start the other stores', isRetryable: true });
    }
    const confirmedMs = this.#confirmedMs();
    if (confirmedMs === 0) {
      const message = 'Cannot realign the time: this store hears too few clocks of other stores';
      return refused('NOKV_BUSY', message, { hint: 'Start the other stores', isRetryable: true });
    }
    const leadMs = Math.floor(clusterTimeOf(this.#host.regions) - confirmedMs);
    if (leadMs > LEAD_MS_MAX) this.#clocks.raiseOffset(this.#clocks.offsetMs + leadMs);
    try {
      while (this.#clocks.offsetMs > this.#storedOffsetMs) await this.#storeOffset();
      return done();
    } catch (error) {
      return refusedFor(error);
    }
  }

  /**
   * The time that this node, the nodes that it hears and the nodes that share its regions confirm; 0 if too few are
   * heard.
   */
  #confirmedMs(): number {
    const group = new Set(this.#clocks.knownStores);
    for (const peer of this.#host.regions.peers.values()) {
      for (const storeId of peer.region.stores.values()) group.add(storeId);
    }
    return this.#clocks.confirmedBy(() => [...group]).nowMs();
  }

  #storeOffset(): Promise<void> {
    const { db, env } = this.#host;
    const { offsetMs } = this.#clocks;
    const store = async (): Promise<void> => {
      await db.db.commit([systemPut(TIME_OFFSET_KEY, encodeNumberRow(offsetMs))], 'disk');
      this.#storedOffsetMs = offsetMs;
      this.#sentMs.clear();
      env.log.write('info', 'the cluster time was realigned', { offsetMs });
    };
    this.#storing ??= store().finally(() => {
      this.#storing = undefined;
    });
    return this.#storing;
  }

  #check(nowMs: number): void {
    this.#checkedMs = nowMs;
    const confirmedMs = this.#confirmedMs();
    if (confirmedMs === 0) return;
    const { wallMs, offsetMs, timeMs } = this.status;
    const skewMs = Math.round(wallMs + offsetMs - confirmedMs);
    this.#warn(Math.abs(skewMs) > LEAD_MS_MAX, 'this clock differs from those of the other nodes', {
      aheadMs: skewMs,
    });
    const leadMs = Math.round(timeMs - confirmedMs);
    this.#warn(leadMs > LEAD_MS_MAX, 'the cluster time is ahead of the clocks', {
      aheadMs: leadMs,
      hint: 'Check the clocks, then run nokv stores realign-time',
    });
  }

  /** Logs a warning once each time its condition begins to hold. */
  #warn(holds: boolean, event: string, fields: Record<string, string | number>): void {
    if (holds && !this.#warnings.has(event)) this.#host.env.log.write('warn', event, fields);
    if (holds) this.#warnings.add(event);
    else this.#warnings.delete(event);
  }
}
