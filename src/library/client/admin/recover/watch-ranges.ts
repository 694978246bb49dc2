/**
 * Surveys the survivors repeatedly, and tells the ranges that need a recovery from those that are only between two
 * leaders.
 */

import type { StoreAddress } from '../../../../cluster/rpc/messages/status.js';
import type { AdminSession } from '../admin-session.js';
import { assess, type Assessment, type UnservedRange } from './assessment.js';
import { sendStep } from './survivors.js';

export const POLL_MS = 200;
/**
 * A range that seems to have a majority is given this long to elect a leader. It may fail because of a configuration
 * change that no survivor has applied. Recovering a range that does have a majority loses nothing, so this limit is not
 * a matter of safety.
 */
const PATIENCE_MS = 10_000;

export interface Survey extends Assessment {
  /** The unserved ranges that will not return by themselves. */
  readonly stuck: readonly UnservedRange[];
  /** The ids of the stores to which a survivor has an open connection. */
  readonly connected: ReadonlySet<number>;
}

export class RangeWatch {
  readonly #session: AdminSession;
  readonly #stores: readonly StoreAddress[];
  /** The monotonic time since which each region has been without a leader in every survey. */
  #sinceMs: ReadonlyMap<number, number> = new Map();

  constructor(session: AdminSession, stores: readonly StoreAddress[]) {
    this.#session = session;
    this.#stores = stores;
  }

  /** @throws as `sendStep` */
  async survey(): Promise<Survey> {
    const before = this.#sinceMs;
    // The time in which a store does not answer says nothing about its regions.
    this.#sinceMs = new Map();
    const connected = new Set<number>();
    const reports = this.#stores.map(async (store) => {
      const result = await sendStep(this.#session, store, { step: 'survey' });
      for (const storeId of result.connected) connected.add(storeId);
      return result.replicas.map((replica) => ({ ...replica, storeId: store.storeId }));
    });
    const assessment = assess((await Promise.all(reports)).flat());
    const nowMs = this.#session.env.clock.monotonicMs();
    const idOf = ({ source }: UnservedRange): number => source?.copy.regionId ?? 0;
    const sinceOf = (range: UnservedRange): number => before.get(idOf(range)) ?? nowMs;
    this.#sinceMs = new Map(assessment.unserved.map((range) => [idOf(range), sinceOf(range)]));
    const stuck = assessment.unserved.filter((range) => !range.mayReturn || nowMs - sinceOf(range) >= PATIENCE_MS);
    return { ...assessment, stuck, connected };
  }

  /**
   * Surveys until no range is in doubt any more. In a busy cluster some range always is, so the wait is
   * limited. @throws as `survey`
   */
  settledSurvey(signal: AbortSignal | undefined): Promise<Survey> {
    return this.#session.poll(2 * PATIENCE_MS, POLL_MS, signal).until(
      () => this.survey(),
      ({ stuck, unserved }) => stuck.length === unserved.length,
    );
  }
}
