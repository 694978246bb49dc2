/** Finds the seed at which the scenario `progress` runs a given pair of calls. */

import type { CallKind } from '../../../src/tools/sim/scenarios/progress/calls.js';
import { type Layout, type Pairs, pairsOf } from '../../../src/tools/sim/scenarios/progress/pairs.js';

/**
 * Returns the first seed that runs this pair. The number changes whenever a kind of call is added, so tests name the
 * pair instead.
 */
export function seedOfPair(
  load: CallKind,
  layout: Layout,
  probe: CallKind,
  roundTripMs: Pairs['roundTripMs'] = 50,
): number {
  for (let seed = 0; ; seed++) {
    const one = pairsOf(seed);
    const hasLoad = one.load === load && one.layout === layout && one.roundTripMs === roundTripMs;
    if (hasLoad && one.probes.includes(probe)) return seed;
  }
}
