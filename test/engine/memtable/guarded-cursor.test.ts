import { expect, it, vi } from 'vitest';
import { GuardedCursor } from '../../../src/engine/memtable/guarded-cursor.js';
import type { IndexGuard } from '../../../src/engine/memtable/index-guard.js';
import type { EntrySource } from '../../../src/engine/memtable/memtable-cursor.js';

it('does not trust an empty link that it has read during a write', () => {
  const data = new Uint8Array(256);
  const source = { data, view: new DataView(data.buffer) } as EntrySource;
  const isStill = vi.fn().mockReturnValueOnce(false).mockReturnValueOnce(true);
  const guard = { begin: () => 0, isStill } as unknown as IndexGuard;
  const cursor = new GuardedCursor(source, undefined, undefined, guard, () => undefined);
  expect([cursor.isAtOldest(), cursor.isAtOldest()]).toEqual([false, true]);
});
