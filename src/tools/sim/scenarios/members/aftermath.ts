/**
 * Checks the costs that no read shows, on the tree that a storm has left. Large values are deleted among small rows and
 * beside a short snapshot, and the database is restarted with a fast clock. Further writes must then free the values,
 * and no live row may be lost.
 */

import { KIB } from '../../../../base/limits.js';
import type { Prng } from '../../../../base/prng.js';
import { type Db, openDb } from '../../../../engine/db.js';
import { startJob } from '../../../../engine/jobs.js';
import type { OpenOptions } from '../../../../engine/options.js';
import { storedBytes } from '../../../../engine/write/reserve.js';
import type { MemFs } from '../../env/mem-fs.js';
import { SimClock } from '../../env/sim-clock.js';
import { createSimEnv } from '../../env/sim-env.js';
import { pick } from '../../pick.js';
import { Violation } from '../../violation.js';
import { withKeyOfDisk } from '../../world/encryption.js';

const USERS = 300;
const FILES = 30;
const FILE_BYTES = 32 * KIB;
const HOUR_MS = 3_600_000;
/**
 * Beyond twice the live rows, the files may hold this much: the runs of L0, the active segment and the metadata of
 * small tables.
 */
const SLACK_BYTES = 256 * KIB;
/** The further writes come in rounds that each fill about one memtable. */
const ROUNDS_MAX = 2000;

const userOf = (i: number): string => `aftermath/${String(i).padStart(3, '0')}`;
const fileOf = (i: number): string => `${userOf((i * USERS) / FILES)}/file`;

/** Ends a sleep in the next turn. A write slowdown would otherwise wait forever, because only the check moves time. */
class SleeplessClock extends SimClock {
  override sleep(): Promise<void> {
    return this.nextTurn();
  }
}

/** @throws (rejects) Violation */
export async function checkAftermath(disk: MemFs, workdir: string, options: OpenOptions, random: Prng): Promise<void> {
  disk.syncMode = 'microtask';
  const clock = new SleeplessClock();
  // The change history keeps values too, for as long as its own options say.
  const settings = { ...options, changeHistoryMs: 0 };
  const open = (): Promise<Db> =>
    openDb(withKeyOfDisk(createSimEnv(random.u32(), disk, { startJob, clock })), workdir, settings);
  const first = await open();
  await deleteFiles(first, clock, random);
  await first.close();

  clock.jumpWall(8 * HOUR_MS);
  const db = await open();
  await clock.run(3000);
  await db.settle();
  clock.jumpWall(-8 * HOUR_MS);
  const users = [...db.scan({ prefix: 'aftermath/' })].length;
  if (users !== USERS) throw new Violation('fresh-reads', `a start with a fast clock leaves ${users} of ${USERS} rows`);
  await writeUntilSmall(db);
  await db.close();
}

async function deleteFiles(db: Db, clock: SimClock, random: Prng): Promise<void> {
  const value = new Uint8Array(100);
  await db.batch(
    Array.from({ length: USERS }, (_, i) => ({
      type: 'put',
      key: userOf(i),
      value,
      ttlMs: HOUR_MS,
    })),
  );
  // Random bytes do not compress.
  const file = Uint32Array.from({ length: FILE_BYTES / 4 }, () => random.u32());
  for (let i = 0; i < FILES; i++) await db.put(fileOf(i), new Uint8Array(file.buffer));
  await (random.chance(1, 2) ? db.compact() : db.flush());
  const snapshot = random.chance(2, 3) ? db.snapshot() : undefined;
  for (let i = 0; i < FILES; i++) await db.del(fileOf(i));
  await (random.chance(1, 2) ? db.compact() : db.flush());
  const pauseMs = pick(random, 400, 3000);
  for (let i = 0; i < 5; i++) {
    await db.put('heartbeat', String(i));
    await clock.run(pauseMs);
  }
  snapshot?.close();
}

/** No time passes, so the database never counts as idle. @throws (rejects) Violation */
async function writeUntilSmall(db: Db): Promise<void> {
  let liveBytes = 0;
  for (const { key, value } of db.scan()) liveBytes += key.length + value.length;
  const rows = Array.from(
    { length: 200 },
    () => ({ type: 'put', key: 'heartbeat', value: new Uint8Array(250) }) as const,
  );
  for (let round = 0; ; round++) {
    const bytes = storedBytes(db.parts.tree.current.version);
    if (bytes <= 2 * liveBytes + SLACK_BYTES) return;
    if (round === ROUNDS_MAX) {
      throw new Violation('space', `the files take ${bytes} bytes for ${liveBytes} bytes of rows`);
    }
    await db.batch(rows);
    await db.untilUnthrottled();
  }
}
