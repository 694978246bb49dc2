/** The drills with long outages alone; every sixth seed of `nokv sim` runs them after its storm. */

import { describe, expect, it } from 'vitest';
import {
  FROZEN_LEADER,
  FROZEN_PD_LEADER,
  PD_OUTAGE,
  runOutageDrill,
  SILENT_LEADER,
} from '../../../../src/tools/sim/faults/outage-drills.js';
import { World } from '../../../../src/tools/sim/world/world.js';
import { repetitions } from '../../../support/depth.js';

const SEEDS = Array.from({ length: repetitions(2, 10) }, (_, i) => i + 1);

describe.each(SEEDS)('with seed %d', (seed) => {
  it('PD serves again whenever a majority of its members returns', async () => {
    await expect(runOutageDrill(new World(seed), PD_OUTAGE)).resolves.toBeUndefined();
  });

  it('a watch leaves a hibernating leader that was deposed', async () => {
    await expect(runOutageDrill(new World(seed), SILENT_LEADER)).resolves.toBeUndefined();
  });

  it('a frozen leader that was deposed serves no new snapshot', async () => {
    await expect(runOutageDrill(new World(seed), FROZEN_LEADER)).resolves.toBeUndefined();
  });

  it('a store accepts no timestamp from a frozen PD leader that was deposed', async () => {
    await expect(runOutageDrill(new World(seed), FROZEN_PD_LEADER)).resolves.toBeUndefined();
  });
});
