/**
 * What the batches of one thread share: the connection to the cluster, the limits, and the counters of their results.
 */

import type { Clock, Env, Random } from '../../../base/env.js';
import { FailureBackoff } from '../../../base/failure-backoff.js';
import { AMPLE_MEMORY } from '../../../base/memory-size.js';
import { WaitLines } from '../../../engine/concurrency/wait-lines.js';
import type { ClusterCalls } from '../../../library/client/cluster-calls.js';
import type { CursorStore, Lookups } from '../../backend.js';
import { ClusterReader } from './cluster-reader.js';
import {
  LARGE_WRITE_ROWS,
  largeWriteLimitsOf,
  type ReadLimits,
  readLimitsOf,
  type WriteLimits,
} from './command-limits.js';
import { HintWriter } from './hint-writer.js';
import type { SharedSnapshots } from './shared-snapshots.js';
import type { SharedThread } from './shared-thread.js';

/**
 * After this many batches across regions have lost in a row, only one batch in FIRST_ATTEMPT_INTERVAL tries without a
 * reservation.
 */
const LOSSES_MAX = 4;
const FIRST_ATTEMPT_INTERVAL = 16;

export class BatchHost {
  readonly clock: Clock;
  readonly random: Random;
  readonly reader: ClusterReader;
  readonly lines: WaitLines;
  /** Decides whether a batch across regions tries to commit without a reservation. */
  readonly firstAttempts = new FailureBackoff(LOSSES_MAX, FIRST_ATTEMPT_INTERVAL);
  /**
   * The duration of the last failed attempt of a batch across regions. A batch that skips its attempt bases its lease
   * on it.
   */
  lostAttemptMs = 0;
  readonly hints: HintWriter;
  readonly readLimits: ReadLimits;
  readonly writeLimits: WriteLimits;
  /** See LARGE_WRITE_ROWS. */
  readonly largeRows: number;
  /** Set in a gateway inside a store. */
  thread: SharedThread | undefined = undefined;
  /** These three are as in `Backend`. */
  readonly lookups: Lookups = { hits: 0, misses: 0 };
  hasFailed = false;
  clears = 0;

  constructor(
    { clock, random, host, simulation }: Env,
    readonly calls: ClusterCalls,
    readonly cursors: CursorStore,
    readonly snapshots: Pick<SharedSnapshots, 'next' | 'isUnavailable'>,
  ) {
    this.clock = clock;
    this.random = random;
    this.reader = new ClusterReader(calls);
    this.lines = new WaitLines(clock);
    // A full disk refuses hints just when the space of deleted collections is needed, so the reaper must search for
    // them.
    this.hints = new HintWriter(clock, calls, () => this.clears++);
    this.readLimits = readLimitsOf(host.memory ?? AMPLE_MEMORY);
    this.writeLimits = largeWriteLimitsOf(host.memory ?? AMPLE_MEMORY);
    this.largeRows = simulation?.knob('largeWriteRows', LARGE_WRITE_ROWS) ?? LARGE_WRITE_ROWS;
  }
}
