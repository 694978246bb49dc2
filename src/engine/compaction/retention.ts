/** What flush and compaction jobs must keep readable, as of now. */

import type { Env } from '../../base/env.js';
import type { SnapshotRegistry } from '../read-state/snapshot.js';
import type { Retention } from './drop-rules.js';
import type { TrustedClock } from './trusted-clock.js';

export class RetentionSource {
  /** Judges expiry where there is no safe point. */
  readonly time: TrustedClock;
  readonly #env: Env;
  readonly #snapshots: SnapshotRegistry;
  readonly #visibleSeq: () => number;

  constructor(env: Env, snapshots: SnapshotRegistry, visibleSeq: () => number, time: TrustedClock) {
    this.time = time;
    this.#env = env;
    this.#snapshots = snapshots;
    this.#visibleSeq = visibleSeq;
  }

  /** Returns the retention of background work. */
  current(): Retention {
    return this.at(this.time.nowMs());
  }

  /** Returns the retention of an explicit compaction, which drops every row that reads consider expired. */
  byWallClock(): Retention {
    return this.at(this.#env.clock.nowMs());
  }

  /**
   * Returns the retention of a job that judges expiry by the wall time `localMs`, unless a snapshot or the safe point
   * is older.
   */
  at(localMs: number): Retention {
    const visible = this.#visibleSeq();
    const pinned = this.#snapshots.pinned().filter((seq) => seq < visible);
    const { history } = this.#snapshots;
    const nowMs = history?.wallMs ?? localMs;
    return {
      pinnedSeqs: [...pinned, visible],
      // Managed versions are kept until a safe point is set; ordinary ones follow the sequence numbers.
      keepVersionsFrom: history?.version ?? 0,
      tombstoneFloor: history?.version ?? 0,
      nowMs: Math.min(nowMs, this.#snapshots.oldestMs() ?? nowMs),
      movesOn: history !== undefined,
    };
  }
}
