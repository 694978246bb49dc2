/**
 * Maps the seeds of the scenario `progress` to pairs of calls, so that consecutive seeds run every pair in every
 * layout.
 */

import { CALL_KINDS, type CallKind } from './calls.js';

/**
 * The rows of the load. Each of its clients has its own rows among those of the probe, in one region or in two; or all
 * its clients use all rows of the probe; or it shares only a region with the probe.
 */
export const LAYOUTS = ['two regions', 'one region', 'hot rows', 'separate rows'] as const;
export type Layout = (typeof LAYOUTS)[number];

/**
 * The round trips between the load and the cluster. Short ones outpace a backoff, and long ones keep locks for long.
 */
const ROUND_TRIPS_MS = [50, 1, 50, 10] as const;
/** The probes are divided among this many seeds, which keeps each seed short. */
const PROBE_GROUPS = 4;

export interface Pairs {
  readonly load: CallKind;
  readonly layout: Layout;
  readonly roundTripMs: (typeof ROUND_TRIPS_MS)[number];
  readonly probes: readonly CallKind[];
}

/** Each load meets every round trip within one cycle through all pairs, and each pair does so within four cycles. */
export function pairsOf(seed: number): Pairs {
  let rest = seed;
  const digit = (base: number): number => {
    const value = rest % base;
    rest = Math.floor(rest / base);
    return value;
  };
  const load = digit(CALL_KINDS.length);
  const layout = digit(LAYOUTS.length);
  const group = digit(PROBE_GROUPS);
  const trip = (load + layout + group + rest) % ROUND_TRIPS_MS.length;
  return {
    load: CALL_KINDS[load] as CallKind,
    layout: LAYOUTS[layout] as Layout,
    roundTripMs: ROUND_TRIPS_MS[trip] as Pairs['roundTripMs'],
    probes: CALL_KINDS.filter((_, i) => i % PROBE_GROUPS === group),
  };
}
