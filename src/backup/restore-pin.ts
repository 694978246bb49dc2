/**
 * Keeps `prune` from removing what a restore reads. A pin is an empty object at the top of the target:
 *
 *   <backup id>-<expiry in wall ms>-<hash of the destination>.pin
 *
 * A pin outlives a killed restore, which the operator may run again, and expires after some days. A running restore
 * stores a new pin every day. A restore needs no write access to the target, so it goes on without a pin if it cannot
 * store one.
 *
 * The expiry proves nothing, and no safety rests on it. A pin only postpones a deletion that `keep` has ordered. A
 * restore checks each object that it has planned to read, so without its pin it fails, and leaves no database that
 * could be opened or served.
 */

import { xxh64 } from '../base/bytes/xxh64.js';
import type { Env } from '../base/env.js';
import { NokvError } from '../base/errors.js';
import type { ObjectStore } from '../base/object-store.js';
import { hex32 } from '../base/text/hex.js';

const RENEWAL_MS = 86_400_000;
const PIN_MS = 3 * RENEWAL_MS;
export const PIN_NAME = /^(\d{1,15})-(\d{1,16})-([0-9a-f]{8})\.pin$/;

export class RestorePin {
  readonly #env: Pick<Env, 'clock' | 'log'>;
  readonly #store: ObjectStore;
  readonly #suffix: string;
  readonly #signal: AbortSignal | undefined;
  #wasStored = false;

  /** `destination` must be the same in every run of a restore, so that the last run removes the pins of all. */
  constructor(
    env: Pick<Env, 'clock' | 'log'>,
    store: ObjectStore,
    destination: string,
    signal: AbortSignal | undefined,
  ) {
    const bytes = Buffer.from(destination);
    const hash = xxh64(bytes, 0, bytes.length, 0) >>> 0;
    this.#env = env;
    this.#store = store;
    this.#suffix = `-${hex32(hash)}.pin`;
    this.#signal = signal;
  }

  /**
   * Pins a backup, and with it the change log from that backup on, and renews the pin while `work` runs. The pin stays
   * afterwards.
   * @throws (rejects) the reason of the signal; the errors of `work`
   */
  async holdDuring<T>(id: number, work: () => Promise<T>): Promise<T> {
    await this.#add(id);
    this.#signal?.throwIfAborted();
    let renewal: Promise<void> | undefined;
    const renew = (): void => {
      timer = this.#env.clock.setTimer(RENEWAL_MS, renew);
      renewal = this.#add(id).catch(() => undefined);
    };
    let timer = this.#env.clock.setTimer(RENEWAL_MS, renew);
    try {
      return await work();
    } finally {
      timer.cancel();
      // A renewal must not land after `remove`.
      await renewal;
    }
  }

  async #add(id: number): Promise<void> {
    const name = `${id}-${Math.floor(this.#env.clock.nowMs()) + PIN_MS}${this.#suffix}`;
    await this.#attempt(async () => {
      await this.#store.put(name, new Uint8Array(0), this.#signal);
      this.#wasStored = true;
    });
  }

  /**
   * Removes the pins of this destination. An aborted restore leaves them to expire, because the target may be what it
   * waited for.
   */
  async remove(): Promise<void> {
    await this.#attempt(async () => {
      for (const { name } of await this.#store.listDirect('', this.#signal)) {
        if (PIN_NAME.test(name) && name.endsWith(this.#suffix)) await this.#store.remove(name, this.#signal);
      }
    });
  }

  async #attempt(work: () => Promise<void>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (this.#signal?.aborted === true) return;
      if (!(error instanceof NokvError)) throw error;
      // A target that is read-only is normal. One that accepts a pin and then refuses a change has a policy that its
      // owner should know.
      const level = this.#wasStored && error.code === 'NOKV_REFUSED' ? 'warn' : 'debug';
      this.#env.log.write(level, 'pin of a restore not changed', { message: error.message });
    }
  }
}

/**
 * Returns the ids of the pinned backups, and removes the pins that have expired. The caller holds the lock of the
 * target.
 */
export async function pinnedIds(
  store: ObjectStore,
  nowMs: number,
  signal: AbortSignal | undefined,
): Promise<Set<number>> {
  const ids = new Set<number>();
  for (const { name } of await store.listDirect('', signal)) {
    const [, id, expiresMs] = PIN_NAME.exec(name) ?? [];
    if (id === undefined) continue;
    if (Number(expiresMs) > nowMs) ids.add(Number(id));
    else await store.remove(name, signal);
  }
  return ids;
}
