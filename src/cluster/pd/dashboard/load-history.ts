/**
 * The last hour of the stores' load, and of the moves, elections and alarms, for the charts of the cluster page. The PD
 * leader keeps it in memory, and a new leader starts with an empty history.
 *
 * Time is divided into slots by the leader's monotonic clock. No wall clock takes part, so none can distort the axis.
 *
 * The memory is bounded: a store takes 17 KiB, and the history has at most STORES_MAX of them. A slot counts all its
 * events, but describes only the first few of each kind. A storm of elections therefore needs no more memory, and
 * displaces no earlier event.
 */

import type { Clock } from '../../../base/env.js';
import { nodeNameOf } from '../../rpc/messages/alarm-text.js';
import { ruleOf } from '../../rpc/messages/alarms.js';
import type { ReportedStatus } from '../../rpc/messages/status.js';
import type { Route } from '../routes.js';
import { SLOT_MS, SLOTS_MAX, StoreHistory } from './store-history.js';
import type { LoadEventKind, LoadView, StoreSeries } from './view-types.js';

export const LOAD_VIEW = 'load';
export const STORES_MAX = 256;
export const TEXTS_MAX = 3;
/** The view gives the event loop a turn after this many stores, because PD's thread also serves timestamps. */
const STORES_PER_TURN = 8;

type SlotEvents = Map<LoadEventKind, { count: number; readonly texts: string[] }>;

export class LoadHistory {
  readonly #clock: Pick<Clock, 'monotonicMs' | 'nextTurn'>;
  readonly #known: ReadonlyMap<number, unknown>;
  readonly #beganMs: number;
  readonly #stores = new Map<number, StoreHistory>();
  /** By slot. */
  readonly #events = new Map<number, SlotEvents>();
  /** The slot of the last call of `#advance`. */
  #slot = -1;

  /** `known` has the ids of the cluster's stores as its keys. The caller keeps it up to date. */
  constructor(clock: Pick<Clock, 'monotonicMs' | 'nextTurn'>, known: ReadonlyMap<number, unknown>) {
    this.#clock = clock;
    this.#known = known;
    this.#beganMs = clock.monotonicMs();
    this.#advance();
  }

  /** Records the load in a report, and the alarms that the store's previous report did not have. */
  recordReport({ storeId, load, alarms = [] }: ReportedStatus): void {
    const slot = this.#advance();
    const store = this.#historyOf(storeId);
    if (store === undefined) return;
    if (load !== undefined) {
      // A quick restart leaves no gap in the charts, so it gets a mark.
      if (store.showsRestart(slot, load)) this.#mark('alarm', `store ${storeId} has restarted`, slot);
      store.record(slot, load);
    }
    const names = new Set<string>();
    for (const { kind, regionId, ageMs } of alarms) {
      const name = `${kind} ${regionId}`;
      names.add(name);
      if (store.alarms.has(name)) continue;
      // A store that was cut off reports its alarms late. The detail of an alarm is left out, because it may quote a
      // key.
      const raised = Math.floor((this.#elapsedMs - ageMs) / SLOT_MS);
      const region = regionId === 0 ? '' : ` (region ${regionId})`;
      const since = raised < this.#firstSlot ? ', since before the history' : '';
      const text = `${nodeNameOf(storeId)} ${ruleOf(kind).meaning}${region}${since}`;
      this.#mark('alarm', text, Math.min(slot, Math.max(this.#firstSlot, raised)));
    }
    store.alarms = names;
  }

  /**
   * Records the election and the moves between two routes of a region, whether PD, an operator or the region itself has
   * caused them.
   */
  recordRoute(before: Route, after: Route): void {
    const slot = this.#advance();
    const region = `region ${after.regionId}`;
    if (after.term > before.term) {
      const isSame = before.leaderStore === after.leaderStore;
      const how = isSame ? 'is elected again' : `takes over from store ${before.leaderStore}`;
      this.#mark('election', `${region}: store ${after.leaderStore} ${how}`, slot);
    }
    for (const { peerId, storeId, role } of after.members) {
      const earlier = before.members.find((member) => member.peerId === peerId);
      if (earlier === undefined && role === 'learner') {
        this.#mark('move', `${region}: a copy to store ${storeId} begins`, slot);
      } else if (earlier?.role !== 'voter' && role === 'voter') {
        this.#mark('move', `${region}: store ${storeId} has a new replica`, slot);
      }
    }
    for (const { peerId, storeId } of before.members) {
      if (after.members.every((member) => member.peerId !== peerId)) {
        this.#mark('move', `${region}: the replica on store ${storeId} is removed`, slot);
      }
    }
  }

  /** Returns the LoadView of the complete slots as JSON. */
  async json(): Promise<string> {
    const [end, first] = [this.#advance(), this.#firstSlot];
    const events = [...this.#events].flatMap(([slot, kinds]) =>
      slot < end ? [...kinds].map(([kind, some]) => ({ slot: slot - first, kind, ...some })) : [],
    );
    const head: Omit<LoadView, 'stores'> = {
      slotMs: SLOT_MS,
      slots: end - first,
      ageMs: Math.round(this.#elapsedMs - end * SLOT_MS),
      beginsWithTerm: first === 0,
      events: events.sort((a, b) => a.slot - b.slot),
      omittedStores: [...this.#known.keys()].filter((id) => !this.#stores.has(id)).length,
    };
    const parts: string[] = [];
    for (const [storeId, store] of [...this.#stores].sort(([a], [b]) => a - b)) {
      const to = this.#known.has(storeId) ? end : Math.min(end, store.lastSlot + 1);
      const series: StoreSeries = {
        storeId,
        from: Math.max(0, store.firstSlot - first),
        to: to - first,
        ...store.read(first, end - first),
      };
      if (parts.push(JSON.stringify(series)) % STORES_PER_TURN === 0) await this.#clock.nextTurn();
    }
    return `${JSON.stringify(head).slice(0, -1)},"stores":[${parts.join(',')}]}`;
  }

  get #elapsedMs(): number {
    return this.#clock.monotonicMs() - this.#beganMs;
  }

  get #firstSlot(): number {
    return Math.max(0, this.#slot - SLOTS_MAX);
  }

  /**
   * Returns the present slot. Once per slot, it drops what is older than an hour, and adds the stores that have never
   * reported.
   */
  #advance(): number {
    const slot = Math.floor(this.#elapsedMs / SLOT_MS);
    if (slot <= this.#slot) return this.#slot;
    this.#slot = slot;
    for (const old of this.#events.keys()) if (old < this.#firstSlot) this.#events.delete(old);
    for (const [storeId, { lastSlot }] of this.#stores) {
      if (lastSlot < this.#firstSlot && !this.#known.has(storeId)) this.#stores.delete(storeId);
    }
    for (const storeId of this.#known.keys()) this.#historyOf(storeId);
    return slot;
  }

  /** Returns undefined if the store is new, and there is no room for it. */
  #historyOf(storeId: number): StoreHistory | undefined {
    if (!this.#stores.has(storeId) && this.#stores.size < STORES_MAX) {
      this.#stores.set(storeId, new StoreHistory(this.#slot));
    }
    return this.#stores.get(storeId);
  }

  #mark(kind: LoadEventKind, text: string, slot: number): void {
    const kinds: SlotEvents = this.#events.get(slot) ?? new Map();
    const events = kinds.get(kind) ?? { count: 0, texts: [] };
    if (events.count++ < TEXTS_MAX) events.texts.push(text);
    this.#events.set(slot, kinds.set(kind, events));
  }
}
