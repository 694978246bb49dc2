import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { MIB } from '../../src/base/limits.js';
import { garbageCollection } from '../../src/env/workers/worker-garbage.js';

/** Allocates buffers that are unreachable once it returns. The sum keeps them from being optimized away. */
function litter(bytes: number): number {
  let sum = 0;
  for (let i = 0; i < bytes / MIB; i++) sum += new Uint8Array(MIB).fill(i)[i] as number;
  return sum;
}

describe('garbageCollection', () => {
  it('frees unreachable array buffers once there are many', async () => {
    const collect = garbageCollection();
    collect();
    const before = process.memoryUsage().arrayBuffers;
    expect(litter(40 * MIB)).toBeGreaterThan(0);
    // It does not matter what V8 has freed by itself meanwhile.
    const kept = new Uint8Array(20 * MIB);
    collect();
    // V8 may free them in the background.
    await expect.poll(() => process.memoryUsage().arrayBuffers).toBeLessThan(before + kept.length + 4 * MIB);
    expect(process.memoryUsage().arrayBuffers).toBeGreaterThanOrEqual(kept.length);
  });

  it('does not collect for buffers that have moved to another thread', () => {
    const gc = vi.fn();
    const { port1 } = new MessageChannel();
    vi.stubGlobal('gc', gc);
    onTestFinished(() => {
      vi.unstubAllGlobals();
      port1.close();
    });
    const collect = garbageCollection();
    collect();
    const moved = new ArrayBuffer(200 * MIB);
    port1.postMessage(moved, [moved]);
    collect();
    expect(gc).toHaveBeenCalledTimes(1);
  });

  it('leaves the flag of the process as it was', () => {
    litter(40 * MIB);
    const kept = new Uint8Array(20 * MIB);
    garbageCollection()();
    expect(kept.length).toBe(20 * MIB);
    expect((globalThis as { gc?: unknown }).gc).toBeUndefined();
  });
});
