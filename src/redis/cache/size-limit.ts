/**
 * Enforces maxmemory. The object exists only while a limit is set. See docs/internals/redis.md.
 *
 * Eviction runs in the background while the data exceeds the limit. Commands that add data go on meanwhile, but they
 * wait if eviction falls behind. They are refused with OOM if the policy leaves nothing to evict.
 */

import type { Clock, Log, Random } from '../../base/env.js';
import { type Backend, COUNT_NONE, NO_EXPIRY, type View } from '../backend.js';
import type { ClientPause } from '../client/client-pause.js';
import type { ClosureRunner } from '../closure-runner.js';
import type { CacheSettings, EvictionPolicy } from '../config/cache-settings.js';
import type { SharedSettings } from '../group/shared-settings.js';
import { EVENT_EVICTED } from '../keyspace/events.js';
import type { Keyspace } from '../keyspace/keyspace.js';
import type { KeyAccess } from '../keyspace/settings.js';
import { keyId } from '../rows/key-id.js';
import { databaseOf, keyOfRow } from '../rows/row-keys.js';
import type { GatewayCounters } from '../stats/counters.js';
import { AccessTable, slotsFor } from './access-table.js';
import { type MeterListener, SizeMeter } from './size-meter.js';
import { type Victim, Victims } from './victims.js';

/** Writers wait while the data exceeds the limit by more than this share. */
const SLACK_SHARE = 1 / 16;
/** The number of keys that are evicted together. */
const STEP_KEYS = 1024;
/** Writers wait this long for the first measurement, so that the limit applies at once to a small database. */
const FIRST_WAIT_MS = 1000;
/** The pause after a failed eviction. */
const RETRY_MS = 1000;
/**
 * A gateway of a cluster starts to evict only within this many ticks after a write of its own clients, or while one
 * waits.
 */
const ACTIVE_TICKS = 50;
/** After this many rounds without a victim, the size is measured again. */
const EMPTY_ROUNDS_MAX = 3;

export interface SizeLimitHost {
  readonly backend: Backend;
  readonly clock: Clock;
  readonly random: Random;
  readonly bodies: ClosureRunner;
  readonly counters: GatewayCounters;
  readonly pause: ClientPause;
  /** Undefined on a workdir. */
  readonly group: { readonly settings: Pick<SharedSettings, 'isCurrent' | 'confirm'> } | undefined;
  /** The cached wall time in milliseconds. */
  readonly wallMs: number;
}

export class SizeLimit implements MeterListener {
  readonly #host: SizeLimitHost;
  readonly #settings: CacheSettings;
  readonly #log: Log;
  readonly #meter: SizeMeter;
  #accesses: AccessTable;
  #victims: Victims;
  /** The settings as of the last `reconfigure`. */
  #bytesMax: number;
  #policy: EvictionPolicy;
  /**
   * The excess that a lowered limit or the first measurement has revealed. Writers need not wait for all of it to be
   * evicted: half of what eviction frees reduces the backlog, and the other half is theirs.
   */
  #backlogBytes = Infinity;
  #waiters: (() => void)[] = [];
  /** Monotonic times in milliseconds. */
  readonly #startMs: number;
  #failedMs = -Infinity;
  #activeTicks = 0;
  #isStarting = true;
  #isEvicting = false;
  #isFailing = false;
  #isStopped = false;

  constructor(host: SizeLimitHost, settings: CacheSettings, log: Log) {
    this.#host = host;
    this.#settings = settings;
    this.#log = log;
    this.#bytesMax = settings.bytesMax;
    this.#policy = settings.policy;
    this.#accesses = this.#newAccesses();
    this.#victims = this.#newVictims();
    this.#startMs = host.clock.monotonicMs();
    this.#meter = new SizeMeter(host.backend, host.clock, this);
  }

  get bytesMax(): number {
    return this.#bytesMax;
  }

  /** The size of the data. It is a lower bound while `isMeasuring` is true. */
  get usedBytes(): number {
    return this.#meter.sample.bytes;
  }

  get isMeasuring(): boolean {
    return !this.#meter.isComplete;
  }

  /** True if commands that add data must be refused. */
  get isFull(): boolean {
    if (this.#excessBytes <= 0) return false;
    return this.#policy === 'noeviction' || (this.#meter.isComplete && !this.#hasEvictable);
  }

  /**
   * True if commands that add data must wait for `onRoom`. During a failure they go on, and meet the failure
   * themselves.
   */
  get isBehind(): boolean {
    if (this.#isStopped || this.#isFailing) return false;
    if (this.isMeasuring) return this.#isStarting;
    if (!this.#hasCurrentSettings) return false;
    return this.#excessBytes > SLACK_SHARE * this.#bytesMax + this.#backlogBytes && this.#hasEvictable;
  }

  /** Calls `resume` once, when `isBehind` has become false. */
  onRoom(resume: () => void): void {
    this.#waiters.push(resume);
  }

  /** Records that a client uses the row key in bytes[start, start + length). */
  touch(bytes: Uint8Array, start: number, length: number): void {
    this.#accesses.touch(keyId(bytes, start, length), this.#host.wallMs, true);
  }

  accessOf(row: Uint8Array): KeyAccess {
    return this.#accesses.accessOf(keyId(row), this.#host.clock.nowMs());
  }

  /**
   * Records that a client of this gateway adds data or sets the limit. An idle gateway of a cluster sees no reads, so
   * it would evict the keys that the clients of the other gateways need most.
   */
  activate(): void {
    const wasIdle = this.#activeTicks === 0;
    this.#activeTicks = ACTIVE_TICKS;
    if (wasIdle) this.onChanged();
  }

  /** Applies changed settings. The limit must not be 0. */
  reconfigure(): void {
    const { bytesMax, policy } = this.#settings;
    if (bytesMax === this.#bytesMax && policy === this.#policy) return;
    this.#bytesMax = bytesMax;
    this.#policy = policy;
    if (slotsFor(bytesMax) > this.#accesses.slots) this.#accesses = this.#newAccesses();
    this.#victims = this.#newVictims();
    this.#backlogBytes = Infinity;
    this.onChanged();
  }

  /** Does the work that depends on time. A timer calls this about ten times a second. */
  tick(): void {
    const { clock } = this.#host;
    const nowMs = clock.monotonicMs();
    if (nowMs - this.#startMs >= FIRST_WAIT_MS) this.#isStarting = false;
    if (nowMs - this.#failedMs >= RETRY_MS) this.#isFailing = false;
    if (this.#activeTicks > 0 && !this.isMeasuring && !this.#isEvicting) this.#activeTicks--;
    this.#meter.sample.expire(clock.nowMs());
    if (this.#meter.isComplete && this.#meter.sample.isTooCoarseFor(this.#bytesMax)) this.#meter.restart();
    this.onChanged();
  }

  stop(): void {
    this.#isStopped = true;
    this.#meter.stop();
    this.onChanged();
  }

  onWritten(id: number): void {
    // On a cluster this is the only sign of a key that another gateway has written.
    if (this.#host.backend.relay !== undefined) this.#accesses.touch(id, this.#host.wallMs, false);
  }

  onChanged(): void {
    if (this.isMeasuring) {
      this.#backlogBytes = Infinity;
    } else {
      this.#isStarting = false;
      this.#backlogBytes = Math.max(0, Math.min(this.#backlogBytes, this.#excessBytes));
    }
    if (!this.#isEvicting && this.#mustEvict) void this.#evict();
    if (this.#waiters.length > 0 && !this.isBehind) for (const resume of this.#waiters.splice(0)) resume();
  }

  onFailed(error: unknown): void {
    const nowMs = this.#host.clock.monotonicMs();
    // A lasting failure is logged once.
    if (nowMs - this.#failedMs > 60 * RETRY_MS) {
      this.#log.write('warn', 'redis_eviction_failed', { message: String(error) });
    }
    this.#failedMs = nowMs;
    this.#isFailing = true;
  }

  get #excessBytes(): number {
    return this.usedBytes - this.#bytesMax;
  }

  get #hasEvictable(): boolean {
    if (this.#policy === 'noeviction') return false;
    return !this.#settings.isVolatile || this.#meter.sample.expiring > 0;
  }

  /**
   * False while this gateway cannot read the cluster's settings. CONFIG SET may have raised the limit that it knows, or
   * ended eviction.
   */
  get #hasCurrentSettings(): boolean {
    return this.#host.group?.settings.isCurrent ?? true;
  }

  get #mustEvict(): boolean {
    if (this.#excessBytes <= 0 || this.isMeasuring || this.#isStopped || this.#isFailing) return false;
    const { backend, pause } = this.#host;
    // CLIENT PAUSE promises that the data does not change.
    return (
      this.#hasEvictable &&
      this.#hasCurrentSettings &&
      pause.mode === 'none' &&
      (backend.relay === undefined || this.#activeTicks > 0 || this.#waiters.length > 0)
    );
  }

  /** Never rejects. */
  async #evict(): Promise<void> {
    const { clock } = this.#host;
    this.#isEvicting = true;
    // The caller may be in the middle of a commit or of a command.
    await Promise.resolve();
    while (this.#mustEvict) {
      try {
        await this.#step();
      } catch (error) {
        if (!this.#isStopped) this.onFailed(error);
      }
      this.onChanged();
      await clock.nextTurn();
    }
    this.#isEvicting = false;
  }

  async #step(): Promise<void> {
    const { backend, clock, group } = this.#host;
    // A gateway that was stalled or cut off may learn of writes before it learns of the raised limit that allowed them.
    // So a step evicts only the excess that was measured before a new read of the settings.
    const measuredBytes = this.usedBytes;
    if (group !== undefined && !((await group.settings.confirm()) && this.#mustEvict)) return;
    if (measuredBytes <= this.#bytesMax) return;
    const { sample } = this.#meter;
    const targetBytes = this.#bytesMax + Math.max(0, sample.bytes - measuredBytes);
    const nowMs = clock.nowMs();
    const usedBefore = sample.bytes;
    const victims: Victim[] = [];
    while (sample.bytes > targetBytes && victims.length < STEP_KEYS) {
      const victim = this.#victims.take(sample, nowMs);
      if (victim === undefined) break;
      // The change feed of a cluster reports the delete later, and more keys would be evicted meanwhile.
      this.#meter.forget(victim.id);
      victims.push(victim);
    }
    this.#backlogBytes -= (usedBefore - sample.bytes) / 2;
    if (victims.length > 0) {
      // On a cluster each key goes to the queue of its region, instead of all of them into one transaction.
      const groups = backend.relay === undefined ? [victims] : victims.map((victim) => [victim]);
      await Promise.all(groups.map((group) => this.#evictKeys(group)));
    } else if (this.#victims.emptyRounds <= EMPTY_ROUNDS_MAX) {
      await this.#victims.search(sample, nowMs);
    } else {
      this.#victims = this.#newVictims();
      this.#meter.restart();
    }
  }

  /** Deletes the keys in one closure. The meter measures those again that are not deleted. */
  async #evictKeys(victims: readonly Victim[]): Promise<void> {
    const { backend, bodies, counters } = this.#host;
    const rows = victims.map(({ row }) => row);
    const [settings, bytesMax] = [this.#settings, this.#bytesMax];
    const work = (keyspace: Keyspace): Victim[] =>
      victims.filter(({ row }) => settings.bytesMax > bytesMax || !evictKey(keyspace, row, settings));
    const update = (body: (view: View) => Victim[]): Victim[] | Promise<Victim[]> => backend.update(rows, body, {});
    let kept = victims;
    try {
      kept = await bodies.run({ db: 0, protocol: 2 }, { run: work }, update);
    } finally {
      counters.evictedKeys += victims.length - kept.length;
      for (const { id, row } of kept) this.#meter.reread(id, row);
    }
  }

  #newAccesses(): AccessTable {
    const { clock, random } = this.#host;
    return new AccessTable(slotsFor(this.#bytesMax), this.#settings, random, clock.nowMs());
  }

  #newVictims(): Victims {
    return new Victims(this.#host.backend, this.#settings, this.#accesses, this.#host.random);
  }
}

/**
 * Returns false if the key is gone or may not be evicted. On a cluster, the key and the settings may have changed since
 * it was chosen.
 */
function evictKey(keyspace: Keyspace, row: Uint8Array, settings: CacheSettings): boolean {
  if (settings.bytesMax === 0 || settings.policy === 'noeviction') return false;
  const key = keyOfRow(row);
  keyspace.db = databaseOf(row);
  keyspace.view.counting = COUNT_NONE;
  if (settings.isVolatile && keyspace.facts(key)?.expiresAt === NO_EXPIRY) return false;
  if (!keyspace.delete(key)) return false;
  keyspace.notify(EVENT_EVICTED, 'evicted', key);
  return true;
}
