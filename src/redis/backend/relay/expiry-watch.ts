/**
 * Finds the keys of a range that expire, for `expired` events. The cluster has no index of expiry, and expiry is no write. So
 * this scans the keys once, follows their changes, and keeps those with a time to live in memory. When the time of a key has
 * come, a read confirms that it is gone.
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
import { Follower, type RelayHost, type RowListener } from './follower.js';

const TICK_MS = 100;
/** Of one request or answer. */
const PAGE_ROWS = 10_000;
const PAGE_BYTES = MIB;

export class ExpiryWatch implements RowListener {
  readonly #host: RelayHost;
  readonly #span: RowSpan;
  readonly #onExpired: (row: Uint8Array) => void;
  readonly #follower: Follower;
  #keys: DueKeys;
  /** Set until its tick is over. */
  #timer: Timer | undefined;
  #hasWarned: boolean;

  constructor(host: RelayHost, span: RowSpan, onExpired: (row: Uint8Array) => void) {
    this.#host = host;
    this.#span = span;
    this.#onExpired = onExpired;
    this.#keys = new DueKeys(host.clock.nowMs());
    this.#timer = undefined;
    this.#hasWarned = false;
    this.#follower = new Follower(host, { family: FAMILY_DEFAULT, ...span }, this);
  }

  stop(): void {
    this.#follower.stop();
    this.#timer?.cancel();
  }

  /** Pages need no common moment: the changes since the beginning follow. */
  async prepare(): Promise<void> {
    const limits = { rowsMax: PAGE_ROWS, bytesMax: PAGE_BYTES, at: undefined };
    const range = { family: FAMILY_DEFAULT, isReverse: false, isKeysOnly: true, ...this.#span };
    while (!this.#follower.isStopped) {
      const answer = await this.#host.calls.run('read', { kind: 'scan', ...range, ...limits }, 0);
      const { rows, isEnd } = resultOf('scan', answer);
      for (const { key, expiresAt } of rows) this.#note(key, expiresAt);
      const last = rows.at(-1);
      const next = last && keyAfter(last.key);
      if (isEnd || next === undefined) break;
      range.start = next;
    }
    this.#planTick();
  }

  onRow({ key, value, expiresAt }: ChangedRow): void {
    this.#note(key, value === undefined ? NO_EXPIRY : expiresAt);
    this.#planTick();
  }

  onGap(): void {
    this.#keys = new DueKeys(this.#host.clock.nowMs());
  }

  #note(row: Uint8Array, expiresAt: number): void {
    const name = watchName(row);
    this.#keys.delete(name);
    if (expiresAt === NO_EXPIRY || this.#keys.add(name, expiresAt) || this.#hasWarned) return;
    this.#hasWarned = true;
    this.#host.log.write('warn', 'redis_expired_events_incomplete', { keys: this.#keys.size });
  }

  #planTick(): void {
    if (this.#keys.size === 0 || this.#follower.isStopped) return;
    const goOn = (): void => {
      this.#timer = undefined;
      this.#planTick();
    };
    // After a failed read the keys are still due.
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
    if (this.#follower.isStopped) return;
    for (const [i, key] of due.slice(0, values.length).entries()) {
      // A key that lives on has a change on its way, or the clock of the leader is behind ours.
      if (values[i] !== undefined || key.expiresAt > nowMs || !this.#keys.has(key)) continue;
      this.#keys.delete(key.name);
      this.#onExpired(keys[i] as Buffer);
    }
  }
}
