/** Maps the seeds of the scenario `progress` to pairs of calls, so that consecutive seeds run every pair in every layout. */
import { CALL_KINDS, type CallKind } from './calls.js';

/**
 * The rows of the load. Each of its clients has its own rows among those of the probe, in one region or in two; or all its clients use
 * all rows of the probe; or it shares only a region with the probe.
 */
export const LAYOUTS = ['two regions', 'one region', 'hot rows', 'separate rows'] as const;
export type Layout = (typeof LAYOUTS)[number];

/** The probes are divided among this many seeds, which keeps each seed short. */
const PROBE_GROUPS = 4;

export interface Pairs {
  readonly load: CallKind;
  readonly layout: Layout;
  readonly probes: readonly CallKind[];
}

export function pairsOf(seed: number): Pairs {
  const round = Math.floor(seed / CALL_KINDS.length);
  const group = Math.floor(round / LAYOUTS.length) % PROBE_GROUPS;
  return {
    load: CALL_KINDS[seed % CALL_KINDS.length] as CallKind,
    layout: LAYOUTS[round % LAYOUTS.length] as Layout,
    probes: CALL_KINDS.filter((_, i) => i % PROBE_GROUPS === group),
  };
}

/** Returns the first seed that runs this pair. The number changes whenever a kind of call is added, so tests name the pair instead. */
export function seedOfPair(load: CallKind, layout: Layout, probe: CallKind): number {
  const group = CALL_KINDS.indexOf(probe) % PROBE_GROUPS;
  const round = group * LAYOUTS.length + LAYOUTS.indexOf(layout);
  return round * CALL_KINDS.length + CALL_KINDS.indexOf(load);
}
