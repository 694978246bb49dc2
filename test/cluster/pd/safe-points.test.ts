import { describe, expect, it } from 'vitest';
import { timestampOf } from '../../../src/base/time/timestamp.js';
import { type KnownRoute, Routes } from '../../../src/cluster/pd/routes.js';
import { nextSafePoints } from '../../../src/cluster/pd/safe-points.js';
import type { RegionStatus } from '../../../src/cluster/rpc/messages/status.js';
import { regionOf } from './reports.js';

const NOW_MS = 1_800_000_000_000;
/** Returns the timestamp of `minutes` ago. */
const ago = (minutes: number): number => timestampOf(NOW_MS - minutes * 60_000);

/** Returns two regions that together cover all keys. */
function regions(left: Partial<RegionStatus>, right: Partial<RegionStatus>): readonly KnownRoute[] {
  const routes = new Routes();
  routes.applyReport({ ...regionOf(1, '', 'm'), ...left });
  routes.applyReport({ ...regionOf(2, 'm', ''), ...right });
  return routes.all;
}

const at = (safePoint: number, oldestLock = 0): Partial<RegionStatus> => ({
  safePoint,
  oldestLock,
});
const set = { safePoint: ago(11), released: ago(20) };

describe('nextSafePoints', () => {
  const oldest = { oldestRead: 0 };
  it.each([
    // These cases advance the safe point.
    ['rises to ten minutes ago', { safePoint: ago(12), released: 0 }, oldest, {}, {}, ago(10), 0],
    ['moves in steps', { safePoint: ago(10.5), released: 0 }, oldest, {}, {}, ago(10.5), 0],
    [
      'stays below the oldest read',
      { safePoint: ago(20), released: 0 },
      { oldestRead: ago(15) },
      {},
      {},
      ago(15) - 1,
      0,
    ],
    ['never goes back', { safePoint: ago(10), released: 0 }, { oldestRead: ago(30) }, {}, {}, ago(10), 0],
    [
      'waits for an operator while a region keeps all history',
      { safePoint: 0, released: 0 },
      oldest,
      { keepsHistory: true },
      {},
      0,
      0,
    ],
    // These cases advance the released point.
    ['is released when all regions have it', set, oldest, at(ago(11)), at(ago(11)), ago(10), ago(11)],
    ['is not released earlier', set, oldest, at(ago(11)), at(ago(20)), ago(10), ago(20)],
    ['is not released past a remaining lock', set, oldest, at(ago(11)), at(ago(11), ago(20)), ago(10), ago(20)],
    ['is released up to the oldest lock', set, oldest, at(ago(11)), at(ago(11), ago(15)), ago(10), ago(15) - 1],
    ['younger locks do not matter', set, oldest, at(ago(11), ago(1)), at(ago(11)), ago(10), ago(11)],
  ] as const)('%s', (_name, present, { oldestRead }, left, right, safePoint, released) => {
    const facts = { nowMs: NOW_MS, oldestRead, routes: regions(left, right), isComplete: true };
    expect(nextSafePoints(present, facts)).toEqual({ safePoint, released });
  });

  it('does nothing while a region has not reported', () => {
    const routes = new Routes([regionOf(2, 'm', '')]);
    routes.applyReport({ ...regionOf(1, '', 'm'), safePoint: ago(11) });
    const facts = {
      nowMs: NOW_MS,
      oldestRead: 0,
      routes: routes.all,
      isComplete: routes.isComplete,
    };
    expect(nextSafePoints(set, facts)).toEqual(set);
  });
});
