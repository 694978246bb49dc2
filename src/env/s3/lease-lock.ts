/**
 * An exclusive lock in an object store. It needs only strongly consistent reads and listings, because many S3 servers
 * ignore conditional writes. It compares no clocks: each process measures only durations, on its own clock.
 *
 *   LOCK.<id>        the claim, which names the process. It is written once, so a claim that was deleted stays deleted.
 *   LOCK.<id>.beat   a counter, which the holder rewrites every RENEW_MS.
 *
 * A process holds the lock if it writes its claim and then lists no other live claim. Of two that do so at the same
 * time, at least one sees the other and withdraws. A claim whose beat has not changed for LEASE_MS is dead, and the
 * next process deletes it.
 *
 * A holder that was paused may have been taken for dead. After a gap between two renewals it therefore lists the claims
 * again, and has lost the lock unless its own is the only one. A contender reads the beat once more after writing its
 * claim, so either the contender sees the new beat, or the holder sees the contender.
 */

import type { Timer } from '../../base/env.js';
import { hasCode, LockedError, NokvError, TimeoutError } from '../../base/errors.js';
import type { TargetLock } from '../../base/object-store.js';
import type { S3Env } from './s3-connection.js';

export const LOCK_PREFIX = 'LOCK.';
export const LEASE_MS = 10_000;
export const RENEW_MS = 2500;
/**
 * The holder trusts a renewal for this long. The rest of the lease is the time in which its next request must arrive.
 */
const TRUST_MS = 5000;
const SLOW_RENEWALS_MAX = 10;
const POLL_MS = 500;
/** The time that a release may take. A claim that stays behind only delays the next process. */
const RELEASE_MS = 3000;
const BEAT = '.beat';

/** The lock objects of one folder. */
export interface LockObjects {
  readonly location: string;
  /** Returns the names that begin with LOCK_PREFIX. */
  names(signal?: AbortSignal): Promise<string[]>;
  read(name: string, signal?: AbortSignal): Promise<string | undefined>;
  write(name: string, text: string, signal?: AbortSignal): Promise<void>;
  remove(name: string, signal?: AbortSignal): Promise<void>;
}

/** The last beat of each dead claim. It is undefined if the claim never had one. */
type DeadClaims = Map<string, string | undefined>;

interface ClockReading {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

const isClaim = (name: string): boolean => !name.endsWith(BEAT);

export class LeaseLock implements TargetLock {
  readonly #env: S3Env;
  readonly #objects: LockObjects;
  readonly #name: string;
  readonly #released = new AbortController();
  /** When the last successful renewal began. */
  #renewed: ClockReading;
  #beats = 0;
  #renewal: Promise<void> | undefined;
  #timer: Timer | undefined;
  #isLost = false;
  #wasHeld = false;

  private constructor(env: S3Env, objects: LockObjects) {
    this.#env = env;
    this.#objects = objects;
    const words = [env.random.u32(), env.random.u32(), env.random.u32()];
    this.#name = LOCK_PREFIX + words.map((word) => word.toString(16).padStart(8, '0')).join('');
    this.#renewed = this.#now();
  }

  /** Waits until every other claim is dead or gone. @throws (rejects) LockedError as soon as one is renewed */
  static async take(env: S3Env, objects: LockObjects, signal?: AbortSignal): Promise<LeaseLock> {
    for (;;) {
      const dead = await watchClaims(env, objects, signal);
      const lock = new LeaseLock(env, objects);
      let isHeld = false;
      try {
        isHeld = await lock.#claim(dead, signal);
        if (isHeld) return lock;
      } finally {
        if (!isHeld) await lock.release();
      }
      await env.clock.sleep(env.random.u32() % POLL_MS);
    }
  }

  /** Returns false if another process is in the way. */
  async #claim(dead: DeadClaims, signal: AbortSignal | undefined): Promise<boolean> {
    const objects = this.#objects;
    const { pid, name } = this.#env.host;
    await objects.write(this.#name, `process ${pid} on ${name}`, signal);
    const names = await objects.names(signal);
    if (!names.includes(this.#name)) {
      // After slow requests, another process may have taken the claim for dead.
      if (!this.#isTrusted()) return false;
      const message = `Cannot lock ${objects.location}: a listing lacks an object that was just written`;
      throw new NokvError('NOKV_IO', message, { hint: 'Use a server with consistent listings' });
    }
    const others = names.filter((other) => other !== this.#name);
    for (const claim of others.filter(isClaim)) {
      if (!dead.has(claim) || (await objects.read(claim + BEAT, signal)) !== dead.get(claim)) return false;
    }
    for (const other of others) await objects.remove(other, signal);
    await this.#refresh();
    this.#renewLater();
    this.#wasHeld = !this.#isLost;
    return this.#wasHeld;
  }

  async confirm(): Promise<void> {
    await this.#refresh();
    if (!this.#isLost) return;
    const { location: workdir } = this.#objects;
    throw new LockedError(
      { workdir, holder: 'another process, which has taken the lock over' },
      { hint: 'This process was paused or cut off from the server for too long; run it again' },
    );
  }

  /**
   * Returns once the lease is trusted or lost. A slow renewal proves nothing, because its answer may be out of date
   * when it arrives.
   */
  async #refresh(): Promise<void> {
    if (!this.#isTrusted()) await this.#renewal?.catch(() => undefined);
    for (let renewals = 0; !this.#isTrusted() && !this.#isLost; renewals++) {
      if (renewals === SLOW_RENEWALS_MAX) {
        const message = `Cannot renew the lock of ${this.#objects.location}: the server answers too slowly`;
        const hint = 'Check the connection; --rate-limit keeps a backup from saturating it';
        throw new TimeoutError(message, { hint });
      }
      await this.#renew();
    }
  }

  async release(): Promise<void> {
    if (this.#released.signal.aborted) return;
    this.#released.abort(new NokvError('NOKV_CLOSED', 'Cannot renew the lock: it was released'));
    this.#isLost = true;
    this.#timer?.cancel();
    const limit = new AbortController();
    const timer = this.#env.clock.setTimer(RELEASE_MS, () => limit.abort());
    try {
      await this.#objects.remove(this.#name, limit.signal);
      if (this.#beats > 0) await this.#objects.remove(this.#name + BEAT, limit.signal);
    } catch (error) {
      // The lease ends by itself. But if deletes are forbidden, the next process cannot remove the claim either.
      if (this.#wasHeld && hasCode(error, 'NOKV_REFUSED')) {
        const { message, hint } = error as NokvError;
        this.#env.log.write('warn', 'lock of the backup target not released', { message, hint });
      }
    } finally {
      timer.cancel();
    }
  }

  #now(): ClockReading {
    return { monotonicMs: this.#env.clock.monotonicMs(), wallMs: this.#env.clock.nowMs() };
  }

  /** The monotonic clock stands still while the machine is suspended. A jump of the wall clock only causes a check. */
  #isTrusted(): boolean {
    const [now, then] = [this.#now(), this.#renewed];
    return Math.max(now.monotonicMs - then.monotonicMs, now.wallMs - then.wallMs) < TRUST_MS;
  }

  #renewLater(): void {
    if (this.#isLost) return;
    const next = (): void => this.#renewLater();
    // A failed renewal is reported by `confirm`, which has to repeat it.
    this.#timer = this.#env.clock.setTimer(RENEW_MS, () => void this.#renew().then(next, next));
  }

  #renew(): Promise<void> {
    return (this.#renewal ??= this.#beat().finally(() => (this.#renewal = undefined)));
  }

  async #beat(): Promise<void> {
    const { signal } = this.#released;
    const began = this.#now();
    await this.#objects.write(this.#name + BEAT, String(++this.#beats), signal);
    if (!this.#isTrusted()) {
      const claims = (await this.#objects.names(signal)).filter(isClaim);
      if (claims.length !== 1 || claims[0] !== this.#name) this.#isLost = true;
    }
    this.#renewed = began;
  }
}

/** Returns once all claims that exist are dead. @throws (rejects) LockedError if one is renewed */
async function watchClaims(
  { clock, log }: S3Env,
  objects: LockObjects,
  signal: AbortSignal | undefined,
): Promise<DeadClaims> {
  const seen = new Map<string, { readonly beat: string | undefined; readonly sinceMs: number }>();
  for (let round = 0; ; round++) {
    const dead: DeadClaims = new Map();
    const claims = (await objects.names(signal)).filter(isClaim);
    for (const claim of claims) {
      const readMs = clock.monotonicMs();
      const beat = await objects.read(claim + BEAT, signal);
      const first = seen.get(claim);
      if (first !== undefined && first.beat === beat) {
        if (readMs - first.sinceMs >= LEASE_MS) dead.set(claim, beat);
      } else if (first === undefined || beat === undefined) {
        seen.set(claim, { beat, sinceMs: clock.monotonicMs() });
      } else {
        const holder = (await objects.read(claim, signal)) ?? 'another process';
        const hint = 'Wait until that process has finished, or stop it';
        throw new LockedError({ workdir: objects.location, holder }, { hint });
      }
    }
    if (dead.size === claims.length) return dead;
    if (round === 0) {
      const fields = { target: objects.location, waitMsMax: LEASE_MS };
      log.write('warn', 'waiting to see whether the holder of the backup target lives', fields);
    }
    await clock.sleep(POLL_MS);
    signal?.throwIfAborted();
  }
}
