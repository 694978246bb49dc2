import { vi } from 'vitest';
import { SizeSampler } from '../../src/engine/sst/size-samples.js';

/** The tables that simulated processes write during `work` have no size samples, like those of releases up to 0.9.0. */
export async function withUnsampledTables(work: () => Promise<void>): Promise<void> {
  const spy = vi.spyOn(SizeSampler.prototype, 'bytes', 'get').mockReturnValue(0);
  await work().finally(() => spy.mockRestore());
}
