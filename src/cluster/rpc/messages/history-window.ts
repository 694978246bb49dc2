/** The history window: how long a cluster keeps old versions readable. Operators set it with `nokv cluster history`. */

import type { SimulationHooks } from '../../../base/simulation.js';
import type { ClusterRecord } from './cluster-record.js';

/** The window of a cluster that has not set one. */
export const HISTORY_MS = 600_000;
/** A region gives out snapshots that are up to 30 seconds old, and a client needs some time to use them. */
export const HISTORY_MS_MIN = 60_000;
export const HISTORY_MS_MAX = 30 * 86_400_000;

/**
 * The default window, which the simulator may shorten. The pace of garbage collection follows it, whatever window is
 * set.
 */
export function defaultHistoryMs(simulation: SimulationHooks | undefined): number {
  return simulation?.knob('historyMs', HISTORY_MS) ?? HISTORY_MS;
}

/** The window of a cluster in milliseconds. A value outside the limits counts as the nearest limit. */
export function historyMsOf({ history }: ClusterRecord, defaultMs = HISTORY_MS): number {
  if (history.value === 0) return defaultMs;
  return Math.min(HISTORY_MS_MAX, Math.max(HISTORY_MS_MIN, history.value));
}
