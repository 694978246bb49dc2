/** A database whose rows are all on the disk and in no cache. */

import { onTestFinished } from 'vitest';
import type { OpenOptions } from '../../../src/engine/options.js';
import { type OpenedDb, openSim, reopen, TINY } from '../db-fixture.js';

export const COLD: OpenOptions = { ...TINY, autoCompaction: false, valueThreshold: 200 };
export const ROWS = 120;

export const keyOf = (i: number): string => `k${String(i).padStart(4, '0')}`;
/** Every third value is in the value log. */
export const valueOf = (i: number): string => `${i}.`.padEnd(i % 3 === 0 ? 300 : 40, 'v');
export const KEYS = Array.from({ length: ROWS }, (_, i) => keyOf(i));
export const VALUES = Array.from({ length: ROWS }, (_, i) => valueOf(i));

/**
 * The rows are spread over `tables` overlapping tables. The value-log segment is open already, because opening a file
 * blocks.
 */
export async function openCold(options: OpenOptions = {}, tables = 4): Promise<OpenedDb> {
  const first = await openSim({ ...COLD, ...options });
  for (let table = 0; table < tables; table++) {
    for (let i = table; i < ROWS; i += tables) void first.db.put(keyOf(i), valueOf(i));
    await first.db.flush();
  }
  await first.db.close();
  const opened = await reopen(first, { ...COLD, ...options });
  onTestFinished(() => opened.db.close());
  const { tree } = opened.db.parts;
  for (const fileNumber of tree.current.version.valueLog.keys()) tree.valueLog.fileOf(fileNumber);
  opened.env.fs.blockingReads = 0;
  return opened;
}
