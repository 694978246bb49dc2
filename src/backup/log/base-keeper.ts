/**
 * Takes the full backups of a follower, while the log is being written: one whenever the chain has no base, and
 * periodic ones. The keeper learns from the target whether there is a base, as a restore would. It therefore also
 * replaces a base that was deleted, or that a missing chunk has cut off.
 */

import type { Env } from '../../base/env.js';
import { CorruptionError, NokvError } from '../../base/errors.js';
import type { ObjectStore } from '../../base/object-store.js';
import { Backoff, backoffMs } from '../../base/time/backoff.js';
import { verifiedBackupId } from '../history/continuation.js';
import type { OriginNote } from '../history/origin.js';
import { backupIds, locationOf } from '../target/target.js';
import { type FullBackup, preferredBases, readFullBackups } from './bases.js';
import { Chain } from './chain.js';
import { corruptLog } from './chunk.js';
import { spansOf } from './coverage.js';
import { baseName, chainName } from './layout.js';
import { Pause } from './pause.js';

const CHECK_EVERY_MS = 3_600_000;
/** Between two checks, one listing at this interval shows whether the record of the base still exists. */
const PROBE_EVERY_MS = 10_000;
const RETRY_FIRST_MS = 1000;
const RETRY_MAX_MS = 300_000;

export interface KeeperHost {
  readonly env: Env;
  readonly store: ObjectStore;
  readonly signal: AbortSignal;
  readonly fullBackupEveryMs: number;
  /** Undefined for a cluster. */
  readonly originNote: OriginNote | undefined;
  /** The chain that is being written, or undefined after a gap. */
  chain(): string | undefined;
  /**
   * Takes a full backup, and resolves when the log has passed it. `verifiedId` is that of `ChangeSource.fullBackup`.
   */
  fullBackup(verifiedId: number | undefined): Promise<void>;
  onChecked(): void;
  /** Makes the follower open the log again, which replaces a chain that cannot be read. */
  reopen(): void;
  onError(error: NokvError): void;
}

export class BaseKeeper {
  /** The chain that had a base at the last check. */
  basedChain: string | undefined;
  readonly #host: KeeperHost;
  readonly #pause: Pause;
  /** The newest base of `basedChain`, and the monotonic time of the next check. */
  #baseId = 0;
  #checkMs = 0;
  readonly #backoff = new Backoff(RETRY_FIRST_MS, RETRY_MAX_MS);
  /** The backups in a row that have not become the base of their chain. */
  #useless = 0;
  /** If the last check has found no base: the backup whose files a restore has verified. */
  #verifiedId: number | undefined;

  constructor(host: KeeperHost) {
    this.#host = host;
    this.#pause = new Pause(host.env.clock);
  }

  /** Call this when a chain has begun, and after an abort. */
  wake(): void {
    this.#pause.wake();
  }

  /** Runs until the signal aborts. */
  async run(): Promise<void> {
    const { signal } = this.#host;
    while (!signal.aborted) await this.#pause.wait(await this.#tryStep());
  }

  async #tryStep(): Promise<number> {
    try {
      const pauseMs = await this.#step();
      this.#backoff.reset();
      return pauseMs;
    } catch (error) {
      if (this.#host.signal.aborted) return 0;
      if (!(error instanceof NokvError)) throw error;
      this.#host.onError(error);
      return this.#backoff.nextMs();
    }
  }

  /** Returns the pause before the next step. */
  async #step(): Promise<number> {
    const host = this.#host;
    const chain = host.chain();
    if (chain === undefined) return CHECK_EVERY_MS;
    if (await this.#isStillBased(chain)) return this.#untilProbeMs();
    const dueMs = await this.#untilDueMs(chain);
    if (dueMs > 0) return this.#checkIn(dueMs);
    const startMs = host.env.clock.monotonicMs();
    await host.fullBackup(this.#verifiedId);
    if (host.chain() !== chain) return 0;
    await this.#untilDueMs(chain);
    this.#useless = this.basedChain === chain ? 0 : this.#useless + 1;
    if (this.#useless > 0) return backoffMs(this.#useless, RETRY_FIRST_MS, CHECK_EVERY_MS);
    return this.#checkIn(startMs + host.fullBackupEveryMs - host.env.clock.monotonicMs());
  }

  /** True if no check is due, and the base has not been deleted. */
  async #isStillBased(chain: string): Promise<boolean> {
    const { store, signal } = this.#host;
    if (this.basedChain !== chain || this.#untilProbeMs() === 0) return false;
    try {
      return (await backupIds(store, signal)).includes(this.#baseId);
    } catch (error) {
      // The follow loop reports an outage of the target.
      if (error instanceof NokvError) return true;
      throw error;
    }
  }

  /** Schedules the next check, and returns the pause before the next step. */
  #checkIn(ms: number): number {
    this.#checkMs = this.#host.env.clock.monotonicMs() + Math.min(ms, CHECK_EVERY_MS);
    return this.#untilProbeMs();
  }

  #untilProbeMs(): number {
    const leftMs = Math.ceil(this.#checkMs - this.#host.env.clock.monotonicMs());
    return Math.max(0, Math.min(leftMs, PROBE_EVERY_MS));
  }

  /** Checks the target, and returns the time until the next full backup is due. */
  async #untilDueMs(id: string): Promise<number> {
    const { env, store, fullBackupEveryMs } = this.#host;
    const base = await this.#newestBase(id);
    if (base === undefined && this.basedChain === id) {
      const fields = { target: store.location, id: this.#baseId };
      env.log.write('warn', 'change log has lost its full backup; a new one follows', fields);
    }
    this.basedChain = base === undefined ? undefined : id;
    this.#baseId = base?.id ?? 0;
    this.#host.onChecked();
    return base === undefined ? 0 : base.createdMs + fullBackupEveryMs - env.clock.nowMs();
  }

  /** Marks the first base of a chain, so that readers can tell a deleted base from one that is still being taken. */
  async #newestBase(id: string): Promise<FullBackup | undefined> {
    const { store, signal } = this.#host;
    this.#verifiedId = undefined;
    const chain = await this.#openChain(id);
    const { value: span } = await spansOf(chain).next();
    if (span === undefined) return undefined;
    const { backups } = await readFullBackups(store, signal);
    const base = (await preferredBases(chain, backups.toReversed(), span.from))[0]?.backup;
    if (base === undefined) this.#verifiedId = verifiedBackupId(store, chain, this.#host.originNote?.read());
    else if (chain.baseId === undefined) await store.put(baseName(id, base.id), new Uint8Array(0), signal);
    return base;
  }

  /** No full backup can help a chain that readers cannot open. @throws (rejects) CorruptionError */
  async #openChain(id: string): Promise<Chain> {
    const { store, signal } = this.#host;
    try {
      const chain = await Chain.open(store, id, signal);
      if (chain !== undefined) return chain;
      throw corruptLog('the log was deleted', locationOf(store, chainName(id)));
    } catch (error) {
      if (error instanceof CorruptionError) {
        this.basedChain = undefined;
        this.#host.reopen();
      }
      throw error;
    }
  }
}
