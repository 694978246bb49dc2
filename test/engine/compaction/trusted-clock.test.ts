/** Background work drops expired rows only by a time that the wall clock has kept for a while. */

import { describe, expect, it } from 'vitest';
import { openDb } from '../../../src/engine/db.js';
import { DAY, fill, HOUR, MINUTE, pass } from '../background/reclaim-fixture.js';
import { createDbEnv, killAndReopen, type OpenedDb, openSim, reopen, WORKDIR } from '../db-fixture.js';

const ROWS = 100;
const storedRows = ({ db }: OpenedDb) => [...db.storedEntries()].filter(({ expiresAt }) => expiresAt !== 0).length;

async function openExpiring(place = 'table') {
  const opened = await openSim({ l0CompactionTrigger: 2 });
  await fill(opened.db, 'k', ROWS, 100, () => 30 * MINUTE);
  if (place === 'table') await opened.db.compact();
  return opened;
}

/** Runs flushes and compactions that have other reasons than expiry. */
async function churn(opened: OpenedDb) {
  for (let i = 0; i < 8; i++) {
    await fill(opened.db, 'k0', 1, 1);
    await opened.db.flush();
  }
  await opened.db.collectValueLog();
  await opened.db.settle();
}

describe.each(['memtable', 'table'])('rows in a %s', (place) => {
  it.each([HOUR, 8 * HOUR, 3650 * DAY])('outlive a leap of %i ms that is corrected within an hour', async (leapMs) => {
    await using opened = await openExpiring(place);
    opened.env.clock.jumpWall(leapMs);
    await churn(opened);
    await pass(opened, 20 * MINUTE);
    opened.env.clock.jumpWall(-leapMs);
    expect(storedRows(opened)).toBe(ROWS);
  });

  it('outlive starts with a fast clock, also in a crash loop', async () => {
    let opened: OpenedDb = await openExpiring(place);
    opened.env.clock.jumpWall(8 * HOUR);
    for (let start = 0; start < 4; start++) {
      opened = await killAndReopen(opened);
      await churn(opened);
      await pass(opened, MINUTE);
    }
    expect(storedRows(opened)).toBe(ROWS);
    await pass(opened, 5 * MINUTE);
    expect(storedRows(opened)).toBe(0);
    await opened.db.close();
  });

  it('outlive a clock that is fast at each boot, and is corrected before a crash', async () => {
    let opened: OpenedDb = await openSim();
    for (let boot = 0; boot < 3; boot++) {
      opened.env.clock.jumpWall(8 * HOUR);
      opened = await killAndReopen(opened);
      await pass(opened, 3000);
      opened.env.clock.jumpWall(-8 * HOUR);
      if (boot === 0 || place === 'memtable') await fill(opened.db, `k${boot}`, ROWS, 100, () => HOUR);
      await pass(opened, 10 * MINUTE);
    }
    expect(storedRows(opened)).toBe(place === 'memtable' ? 3 * ROWS : ROWS);
    await opened.db.close();
  });

  it('are dropped by an explicit compaction as soon as reads hide them', async () => {
    await using opened = await openExpiring(place);
    opened.env.clock.jumpWall(HOUR);
    await opened.db.compact();
    expect(storedRows(opened)).toBe(0);
  });
});

it('trusts each leap an hour after it was seen, as when the machine has slept', async () => {
  await using opened = await openSim();
  await fill(opened.db, 'a', ROWS, 100, () => DAY);
  await fill(opened.db, 'b', ROWS, 100, () => 3 * DAY);
  await opened.db.compact();
  const counts = [];
  for (let halfHour = 0; halfHour < 4; halfHour++) {
    if (halfHour < 2) opened.env.clock.jumpWall(2 * DAY);
    await pass(opened, 29 * MINUTE);
    counts.push(storedRows(opened));
  }
  expect(counts).toEqual([2 * ROWS, 2 * ROWS, ROWS, 0]);
});

it('drops no row that is live by a clock that was set back', async () => {
  await using opened = await openExpiring('memtable');
  await pass(opened, HOUR);
  opened.env.clock.jumpWall(-HOUR);
  await churn(opened);
  expect(storedRows(opened)).toBe(ROWS);
});

it.each([true, false])(
  'frees the rows of a program that runs for seconds each minute (same boot: %s)',
  async (isSameBoot) => {
    const first = await openExpiring();
    await first.db.close();
    const { clock, fs } = first.env;
    const counts = [];
    for (let minute = 1; minute <= 38; minute++) {
      const env = createDbEnv(minute, fs, { clock });
      // Each open in another boot rewrites the manifest.
      const host = isSameBoot ? env.host : { ...env.host, bootId: `boot-${minute}` };
      const opened = { env, db: await openDb({ ...env, host }, WORKDIR) };
      await pass(opened, 3000);
      counts[minute] = storedRows(opened);
      await opened.db.close();
      clock.advance(MINUTE - 3000);
    }
    expect([counts[30], counts[38]]).toEqual([ROWS, 0]);
  },
);

it('frees rows five minutes after an open that follows a long break', async () => {
  const first = await openExpiring();
  await first.db.close();
  first.env.clock.advance(DAY);
  await using opened = await reopen(first);
  await pass(opened, 4.9 * MINUTE);
  expect(storedRows(opened)).toBe(ROWS);
  await pass(opened, 0.5 * MINUTE);
  expect(storedRows(opened)).toBe(0);
});
