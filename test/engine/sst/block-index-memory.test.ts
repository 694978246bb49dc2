import { expect, it } from 'vitest';
import { BlockIndex, IndexBuilder } from '../../../src/engine/sst/block-index.js';

const BLOCKS = 20_000;
const BLOCK_BYTES = 4096;

it('BlockIndex.decode leaves no garbage beside the memory that it is given', () => {
  const builder = new IndexBuilder();
  for (let i = 0; i < BLOCKS; i++) {
    const separator = Buffer.from(`user${String(i).padStart(12, '0')}`);
    builder.add(BLOCK_BYTES, false, separator, 0, separator.length);
  }
  const payload = builder.finish();
  const memory = new ArrayBuffer(32 * BLOCKS);
  const decode = (): BlockIndex => BlockIndex.decode(payload, BLOCKS * BLOCK_BYTES, BLOCKS, 'x', 0, () => memory);
  decode();
  let grownBytes = 0;
  for (let i = 0; i < 10; i++) {
    // A garbage collection makes the difference negative, so each call is measured by itself.
    const before = process.memoryUsage().arrayBuffers;
    expect(decode().offsets[BLOCKS]).toBe(BLOCKS * BLOCK_BYTES);
    grownBytes += Math.max(0, process.memoryUsage().arrayBuffers - before);
  }
  expect(grownBytes).toBeLessThan(BLOCKS);
});
