/**
 * Detects the expiry of keys in a range, for `expired` keyspace events. A cluster has no expiry index, and expiry does
 * not appear in the change feed. So this class scans the keys once, follows their changes, and keeps the keys that have
 * a TTL in memory. When a key is due, a read confirms that it is gone.
 */

import type { Timer } from '../../../base/env.js';
import { MIB } from '../../../base/limits.js';
import type { ChangedRow } from '../../../cluster/rpc/messages/changes.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import { resultOf } from '../../../library/client/cluster-calls.js';
import { NO_EXPIRY, watchName } from '../../backend.js';
import { databaseOf, NO_DATABASE, rowAfter, type RowSpan } from '../../rows/row-keys.js';
import { Subscriber, type RelayHost, type RowListener } from './subscriber.js';

const TICK_MS = 100;
/** The limits of one request or response. */
const PAGE_ROWS = 10_000;
const PAGE_BYTES = MIB;

const SLOT_MS = 100;
const BYTES_MAX = 256 * MIB;
/** The approximate memory overhead of a key, in addition to its name. */
const KEY_BYTES = 200;

interface DueKey {
  readonly name: string;
  /** The expiry time in milliseconds since 1970. */
  readonly expiresAt: number;
  readonly slot: number;
}

export class ExpiryWatch implements RowListener {
  readonly #host: RelayHost;
  readonly #span: RowSpan;
  readonly #onExpired: (row: Uint8Array) => void;
  readonly #subscriber: Subscriber;
  #keys: DueKeys;
  /** The timer of the next tick. It stays set until that tick has finished, so that ticks do not overlap. */
  #timer: Timer | undefined = undefined;
  #hasWarned = false;

  constructor(host: RelayHost, span: RowSpan, onExpired: (row: Uint8Array) => void) {
    this.#host = host;
    this.#span = span;
    this.#onExpired = onExpired;
    this.#keys = new DueKeys(host.clock.nowMs(), host.heapBytes);
    this.#subscriber = new Subscriber(host, { family: FAMILY_DEFAULT, ...span }, this);
  }

  stop(): void {
    this.#subscriber.stop();
    this.#timer?.cancel();
  }

  /**
   * Scans the existing keys. The pages need no common snapshot, because all changes since the start are applied
   * afterwards.
   */
  async prepare(): Promise<void> {
    const limits = { rowsMax: PAGE_ROWS, bytesMax: PAGE_BYTES, at: undefined };
    const range = { family: FAMILY_DEFAULT, isReverse: false, isKeysOnly: true, ...this.#span };
    while (!this.#subscriber.isStopped) {
      const answer = await this.#host.calls.run('read', { kind: 'scan', ...range, ...limits }, 0);
      const { rows, isEnd } = resultOf('scan', answer);
      for (const { key, expiresAt } of rows) this.#track(key, expiresAt);
      const last = rows.at(-1);
      const next = last && rowAfter(last.key);
      if (isEnd || next === undefined) break;
      range.start = next;
    }
    this.#planTick();
  }

  onRow({ key, value, expiresAt }: ChangedRow): void {
    this.#track(key, value === undefined ? NO_EXPIRY : expiresAt);
    this.#planTick();
  }

  onGap(): void {
    this.#keys = new DueKeys(this.#host.clock.nowMs(), this.#host.heapBytes);
  }

  #track(row: Uint8Array, expiresAt: number): void {
    if (databaseOf(row) === NO_DATABASE) return;
    const name = watchName(row);
    this.#keys.delete(name);
    if (expiresAt === NO_EXPIRY || this.#keys.add(name, expiresAt) || this.#hasWarned) return;
    this.#hasWarned = true;
    this.#host.log.write('warn', 'redis_expired_events_incomplete', { keys: this.#keys.size });
  }

  #planTick(): void {
    if (this.#keys.size === 0 || this.#subscriber.isStopped) return;
    const goOn = (): void => {
      this.#timer = undefined;
      this.#planTick();
    };
    // After a failed read the keys are still due, so the next tick tries them again.
    this.#timer ??= this.#host.clock.setTimer(TICK_MS, () => void this.#tick().then(goOn, goOn));
  }

  async #tick(): Promise<void> {
    const { calls, clock } = this.#host;
    const due = this.#keys.due(clock.nowMs(), PAGE_ROWS, PAGE_BYTES);
    if (due.length === 0) return;
    const keys = due.map(({ name }) => Buffer.from(name, 'latin1'));
    const call = {
      kind: 'get',
      family: FAMILY_DEFAULT,
      keys,
      bytesMax: PAGE_BYTES,
      at: undefined,
    } as const;
    const { values, nowMs } = resultOf('get', await calls.run('read', call, 0));
    if (this.#subscriber.isStopped) return;
    for (const [i, key] of due.slice(0, values.length).entries()) {
      // A key may still be live because a change to it has not arrived yet, or because the leader's clock is behind
      // this one.
      if (values[i] !== undefined || key.expiresAt > nowMs || !this.#keys.has(key)) continue;
      this.#keys.delete(key.name);
      this.#onExpired(keys[i] as Buffer);
    }
  }
}

/** A timer wheel of keys, ordered by expiry time in slots of 100 ms. Its memory is bounded. */
class DueKeys {
  readonly #byName = new Map<string, DueKey>();
  readonly #bySlot = new Map<number, Set<DueKey>>();
  readonly #bytesMax: number;
  #bytes = 0;
  /** All slots before this one are empty. */
  #firstSlot: number;

  constructor(nowMs: number, heapBytes: number) {
    this.#bytesMax = Math.min(BYTES_MAX, heapBytes / 8);
    this.#firstSlot = Math.floor(nowMs / SLOT_MS);
  }

  get size(): number {
    return this.#byName.size;
  }

  /** True if this entry is still current: its key has been neither deleted nor added again. */
  has(key: DueKey): boolean {
    return this.#byName.get(key.name) === key;
  }

  /** Adds a key, which must not be present. Returns false if the memory limit is reached. */
  add(name: string, expiresAt: number): boolean {
    if (this.#bytes > this.#bytesMax) return false;
    const slot = Math.max(this.#firstSlot, Math.ceil(expiresAt / SLOT_MS));
    const key = { name, expiresAt, slot };
    this.#byName.set(name, key);
    this.#bySlot.set(slot, (this.#bySlot.get(slot) ?? new Set<DueKey>()).add(key));
    this.#bytes += name.length + KEY_BYTES;
    return true;
  }

  delete(name: string): void {
    const key = this.#byName.get(name);
    if (key === undefined) return;
    const slot = this.#bySlot.get(key.slot) as Set<DueKey>;
    slot.delete(key);
    if (slot.size === 0) this.#bySlot.delete(key.slot);
    this.#byName.delete(name);
    this.#bytes -= name.length + KEY_BYTES;
  }

  /** Returns the earliest keys that are due, up to the limits. They stay in the wheel until they are deleted. */
  due(nowMs: number, countMax: number, bytesMax: number): DueKey[] {
    const due: DueKey[] = [];
    let bytes = 0;
    for (let slot = this.#firstSlot; slot * SLOT_MS <= nowMs; slot++) {
      if (due.length === 0) this.#firstSlot = slot;
      for (const key of this.#bySlot.get(slot) ?? []) {
        bytes += key.name.length;
        if (due.push(key) === countMax || bytes >= bytesMax) return due;
      }
    }
    return due;
  }
}
