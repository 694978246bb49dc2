/**
 * How often and how fast a node scrubs its files and compares its replicas. The command line shows the same defaults.
 */

import { MIB } from '../../../base/limits.js';

export interface SweepLimits {
  /** The time in which every file or region is checked once, if the rate permits. 0 disables the check. */
  readonly intervalMs: number;
  readonly bytesPerSecond: number;
}

export const DAY_MS = 86_400_000;
export const DEFAULT_SCRUB: SweepLimits = { intervalMs: DAY_MS, bytesPerSecond: 16 * MIB };
/** A comparison runs on the Raft threads of two stores, so it is rarer and slower than the scrub. */
export const DEFAULT_COMPARE: SweepLimits = { intervalMs: 7 * DAY_MS, bytesPerSecond: 4 * MIB };
