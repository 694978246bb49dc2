/**
 * Detects the expiry of keys in a range, for `expired` keyspace events. A cluster has no expiry index, and expiry does not appear
 * in the change feed. So this class scans the keys once, follows their changes, and keeps the keys that have a TTL in memory.
 * When a key is due, a read confirms that it is gone.
 */
import type { Timer } from '../../../base/env.js';
import { MIB } from '../../../base/limits.js';
import { FAMILY_DEFAULT } from '../../../engine/key.js';
import { keyAfter } from '../../../engine/key-range.js';
import { NO_EXPIRY, watchName } from '../../backend.js';
import type { RowSpan } from '../../keyspace/row-keys.js';
import { resultOf } from '../../../client/routing/cluster-calls.js';
import type { ChangedRow } from '../../../rpc/messages/changes.js';
import { DueKeys } from './due-keys.js';
import { Subscriber, type RelayHost, type RowListener } from './subscriber.js';

const TICK_MS = 100;
/** The limits of one request or response. */
const PAGE_ROWS = 10_000;
const PAGE_BYTES = MIB;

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

  /** Scans the existing keys. The pages need no common snapshot, because all changes since the start are applied afterwards. */
  async prepare(): Promise<void> {
    const limits = { rowsMax: PAGE_ROWS, bytesMax: PAGE_BYTES, at: undefined };
    const range = { family: FAMILY_DEFAULT, isReverse: false, isKeysOnly: true, ...this.#span };
    while (!this.#subscriber.isStopped) {
      const answer = await this.#host.calls.run('read', { kind: 'scan', ...range, ...limits }, 0);
      const { rows, isEnd } = resultOf('scan', answer);
      for (const { key, expiresAt } of rows) this.#track(key, expiresAt);
      const last = rows.at(-1);
      const next = last && keyAfter(last.key);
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
      // A key may still be live because a change to it has not arrived yet, or because the leader's clock is behind this one.
      if (values[i] !== undefined || key.expiresAt > nowMs || !this.#keys.has(key)) continue;
      this.#keys.delete(key.name);
      this.#onExpired(keys[i] as Buffer);
    }
  }
}
