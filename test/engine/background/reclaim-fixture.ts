/** Helpers for the tests of how garbage leaves the disk. */

import type { Db } from '../../../src/engine/db.js';
import { filesOf, type OpenedDb } from '../db-fixture.js';

export const MINUTE = 60_000;
export const HOUR = 60 * MINUTE;
export const DAY = 24 * HOUR;
export const keyOf = (prefix: string, i: number) => `${prefix}${String(i).padStart(6, '0')}`;
export const written = (db: Db) => db.stats().compaction.bytes_written;
export const sizeOf = (opened: OpenedDb) =>
  filesOf(opened, '').reduce((sum, path) => sum + opened.env.fs.stat(path)!.bytes, 0);

export function fill(db: Db, prefix: string, length: number, bytes: number, ttlOf?: (i: number) => number) {
  const value = new Uint8Array(bytes);
  return db.batch(
    Array.from({ length }, (_, i) => ({
      type: 'put',
      key: keyOf(prefix, i),
      value,
      ...(ttlOf && { ttlMs: ttlOf(i) }),
    })),
  );
}

/** Lets time pass, and waits for the jobs that timers have started. Unlike `settle`, it starts none. */
export async function pass({ db, env }: OpenedDb, ms: number) {
  const background = db.parts.background();
  for (let step = 0; step < 4; step++) {
    await env.clock.run(ms / 4);
    while (background.isFlushing || background.isCompacting) await env.clock.nextTurn();
  }
  await db.parts.tree.remover.drained();
}
