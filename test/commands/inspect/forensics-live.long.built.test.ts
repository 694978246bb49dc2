/** A child process writes as fast as it can, while this process keeps inspecting its workdir. */

import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { beforeEach, describe, expect, it } from 'vitest';
import { hasCode } from '../../../src/base/errors.js';
import type { Db } from '../../../src/index.js';
import { open } from '../../../src/index.js';
import { checkWorkdir, readManifestState, readStats } from '../../../src/tools/diagnose/inspect/workdir.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { IS_FULL } from '../../support/depth.js';
import { KEYS, startWriter } from '../support/live-writer.js';
import type { NokvProcess } from '../support/nokv-process.js';

const LOOK_MS = IS_FULL ? 2500 : 1000;

let workdir: string;
let writer: NokvProcess;

beforeEach(async () => {
  workdir = join(temporaryDirectory(), 'data');
  writer = await startWriter(workdir);
});

/** Stops the writer cleanly, and returns its last round. */
async function stopWriter(): Promise<number> {
  writer.child.stdin?.end();
  await writer.ended;
  return Number(writer.lines.at(-1));
}

/** Returns the round to which all keys belong. */
function roundOf(db: Db): number {
  const rounds = new Set(db.getMany(KEYS).map((value) => Number.parseInt(String(Buffer.from(value ?? [])), 10)));
  expect([...rounds], 'a batch is seen whole').toHaveLength(1);
  const [round = 0] = rounds;
  const scanned = Array.from(db.scan(), ({ value }) => Number.parseInt(String(Buffer.from(value)), 10));
  expect(new Set(scanned)).toEqual(new Set([round]));
  expect(scanned).toHaveLength(KEYS.length);
  return round;
}

/**
 * Calls `look` for LOOK_MS, and until it has succeeded `looksMin` times. A reader that the writer has outrun tries
 * again.
 */
async function keepLooking(looksMin: number, look: () => Promise<void> | void): Promise<void> {
  const end = performance.now() + LOOK_MS;
  let looks = 0;
  while (looks < looksMin || performance.now() < end) {
    try {
      await look();
      looks++;
    } catch (error) {
      if (!hasCode(error, 'NOKV_CHANGED')) throw error;
    }
    // A synchronous `look` must not keep the test's timeout from ending a reader that never succeeds.
    await setImmediate();
  }
}

describe('beside a process that writes', () => {
  it('every read-only open sees one whole batch, never an older one than before', async () => {
    let last = 0;
    await keepLooking(6, async () => {
      const db = await open(workdir, { readOnly: true });
      try {
        const round = roundOf(db);
        expect(round).toBeGreaterThanOrEqual(last);
        last = round;
      } finally {
        await db.close();
      }
    });
  });

  it('a tailer keeps up, and ends with what the writer wrote last', async () => {
    const db = await open(workdir, { readOnly: true });
    let last = 0;
    await keepLooking(6, () => {
      db.refresh();
      const round = roundOf(db);
      expect(round).toBeGreaterThanOrEqual(last);
      last = round;
    });
    const final = await stopWriter();
    db.refresh();
    expect(roundOf(db)).toBe(final);
    await db.close();
  });

  it('no inspector reports corruption', async () => {
    await keepLooking(3, async () => {
      const bad = [
        ...readStats(workdir).findings,
        ...readManifestState(workdir).findings,
        ...(await checkWorkdir(workdir)).findings,
      ].filter(({ kind }) => kind === 'damage' || kind === 'missing');
      expect(bad).toEqual([]);
    });
  });
});
