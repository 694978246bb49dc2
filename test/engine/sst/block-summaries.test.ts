/**
 * A count multiplies the restart points that it skips by RESTART_INTERVAL, so it must notice a valid block that has
 * them elsewhere.
 */

import { expect, it } from 'vitest';
import { KIND_PUT, NO_EXPIRY } from '../../../src/engine/entry.js';
import { BlockBuilder } from '../../../src/engine/sst/block-builder.js';
import { BlockCursor } from '../../../src/engine/sst/block-cursor.js';
import { RESTART_BYTES, RESTART_INTERVAL } from '../../../src/engine/sst/format.js';

const RESTARTS = 4;
const ENTRIES = RESTARTS * RESTART_INTERVAL;

class Summarizer extends BlockCursor {
  summaryOf(block: Uint8Array): unknown {
    this.openBlock(block, 0, block.length);
    return this.summarize();
  }

  protected damaged(what: string): never {
    throw new Error(what);
  }
}

/** Returns a block that lists only the chosen restart points. */
function blockWith(restarts: readonly number[]): Uint8Array {
  const builder = new BlockBuilder(new Uint8Array(4096));
  for (let seq = 1; seq <= ENTRIES; seq++) {
    const key = Buffer.from(`key${1000 + seq}`);
    const shared = builder.sharedWithLast(key, 0, key.length);
    builder.add(shared, key, 0, key.length, seq, seq, KIND_PUT, NO_EXPIRY, key, 0, 1);
  }
  builder.finishPayload();
  const { bytes, at } = builder;
  const list = at - 4 - RESTARTS * RESTART_BYTES;
  const points = restarts.map((i) => bytes.subarray(list + i * RESTART_BYTES).slice(0, RESTART_BYTES));
  const count = Uint8Array.of(restarts.length, 0, 0, 0);
  return Buffer.concat([bytes.subarray(0, list), ...points, count]);
}

it('summarizes a block with regular restart points', () => {
  const summary = new Summarizer().summaryOf(blockWith([0, 1, 2, 3]));
  expect(summary).toEqual({ highest: ENTRIES, expiresAt: Infinity });
});

it.each([[[0, 2, 3]], [[0, 1, 2]]])('refuses a block with the restart points %j', (restarts) => {
  expect(new Summarizer().summaryOf(blockWith(restarts))).toBeUndefined();
});
