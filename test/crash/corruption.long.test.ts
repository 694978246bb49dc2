/**
 * Corrupts one byte, one length or one file of a small workdir in every possible way. It tests a sample unless
 * TEST_DEPTH is large, as in npm run test:corruption. Opening and reading the workdir must return exactly what was
 * written, or throw a NokvError that names a file. It must never return a wrong value, lose data silently, hang, or
 * throw another error.
 */

import { describe, expect, it } from 'vitest';
import { NokvError } from '../../src/base/errors.js';
import type { Db } from '../../src/engine/db.js';
import type { MemFs } from '../../src/tools/sim/env/mem-fs.js';
import { filesBelow } from '../engine/db-fixture.js';
import { SEED, stride } from '../support/depth.js';
import { type Damage, damages, type Ending, smallWorkdir, TINY, type Workdir } from './damage.js';
import { checkPointReads, type Content, namesFile, readContent, readContentAsync } from './history.js';
import { sampler } from './sampler.js';
import { abandon, openOn, WORKDIR } from './simulation.js';

type Verdict = 'right' | 'refused' | 'tail lost';

/** With this cache, the tables become resident. */
const CACHE_BYTES = 262_144;

const isRefusal = (error: unknown): boolean => error instanceof NokvError && namesFile(error);
const reportsLostTail = ({ recovery }: Db): boolean => recovery.walTornBytes + recovery.walLostSegments > 0;

/**
 * A scan ends at the first corrupt block, so only this check makes point reads meet it. Each must be right or be
 * refused.
 */
function checkEachKey(db: Db, content: Content): void {
  for (const [key, value] of content) {
    try {
      checkPointReads(db, key, value);
    } catch (error) {
      if (!isRefusal(error)) throw error;
    }
  }
}

/** Opens and reads the workdir. @throws Error if the result is not one of the allowed ones */
async function judge(
  disk: MemFs,
  { history, flushed }: Workdir,
  ending: Ending,
  isCut = false,
  cacheBytes = 0,
  isAsync = false,
): Promise<Verdict> {
  let opened;
  try {
    opened = await openOn(disk, { ...TINY, cacheBytes });
    const content = isAsync ? await readContentAsync(opened.db) : readContent(opened.db);
    const all = history.issued;
    if (history.match(content, { low: all, operations: all }) === all) return 'right';
    // If the last segment is truncated between two records, it is indistinguishable from the result of an earlier
    // crash.
    const isReported = reportsLostTail(opened.db) || isCut;
    if (ending === 'closed' || !isReported) {
      throw new Error(`silent: ${history.match(content, { low: all, operations: all })}`);
    }
    const found = history.match(content, { low: flushed, operations: all });
    if (typeof found === 'string') throw new Error(`more than a tail is lost: ${found}`);
    return 'tail lost';
  } catch (error) {
    if (!isRefusal(error)) throw error;
    if (opened !== undefined && !reportsLostTail(opened.db)) checkEachKey(opened.db, history.latest());
    return 'refused';
  } finally {
    if (opened !== undefined) abandon(opened);
  }
}

async function judgeDamage(workdir: Workdir, damage: Damage, ending: Ending): Promise<Verdict> {
  const disk = workdir.fs.clone();
  damage.apply(disk);
  // About half of the cases at each place are read asynchronously.
  const isAsync = damage.what.charCodeAt(damage.what.length - 1) % 2 === 0;
  try {
    const cacheBytes = damage.what.length % 2 === 0 ? 0 : CACHE_BYTES;
    return await judge(disk, workdir, ending, damage.isLogCut, cacheBytes, isAsync);
  } catch (error) {
    throw new Error(`${ending}: ${damage.what}: ${String(error)}`, { cause: error });
  }
}

describe.each(['closed', 'killed', 'powered off'] as const)('a workdir that was %s', (ending) => {
  it('has every kind of file', async () => {
    const { fs } = await smallWorkdir(ending);
    const files = filesBelow(fs, WORKDIR).join(' ');
    for (const part of ['CURRENT', 'MANIFEST-', '.wal', '.sst', 'bucket-000', 'bucket-001']) {
      expect(files).toContain(part);
    }
  });

  it('is read through resident tables and their hash index', async () => {
    const opened = await openOn((await smallWorkdir(ending)).fs, {
      ...TINY,
      cacheBytes: CACHE_BYTES,
    });
    readContent(opened.db);
    expect(opened.db.stats().cache.block.resident.hashHits).toBeGreaterThan(0);
    abandon(opened);
  });

  it('returns the right content or an error, however it is corrupted', async () => {
    const workdir = await smallWorkdir(ending);
    const { history } = workdir;
    expect(await judge(workdir.fs.clone(), workdir, ending)).toBe('right');
    const isChosen = sampler(stride(300, 60), SEED);
    const wrong: string[] = [];
    const verdicts = { right: 0, refused: 0, 'tail lost': 0 };
    for (const damage of damages(workdir.fs)) {
      if (!isChosen(damage.what) && !damage.what.endsWith('gone')) continue;
      try {
        verdicts[await judgeDamage(workdir, damage, ending)]++;
      } catch (error) {
        wrong.push(error instanceof Error ? error.message : String(error));
      }
    }
    expect(wrong.slice(0, 20), `${wrong.length} of them`).toEqual([]);
    expect(verdicts.refused).toBeGreaterThan(verdicts['tail lost']);
    expect(history.issued).toBeGreaterThan(20);
  });
});
