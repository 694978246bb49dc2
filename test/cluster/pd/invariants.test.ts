/** The assertions of PD fire when one of its invariants is broken. */

import { expect, it } from 'vitest';
import { type KnownRoute, Routes } from '../../../src/cluster/pd/routes.js';
import { assertSafePointsAdvance } from '../../../src/cluster/pd/safe-points.js';
import { Ids } from '../../../src/cluster/pd/tso/ids.js';
import { regionOf } from './reports.js';

it.each([
  ['they only grow', 19, 10],
  ['they only grow', 20, 9],
  ['none passes a running transaction', 30, 10],
  ['only one that the regions have received', 29, 21],
])('checks the safe points: %s', (message, safePoint, released) => {
  const present = { safePoint: 20, released: 10 };
  assertSafePointsAdvance(present, { safePoint: 29, released: 20 }, 30);
  expect(() => assertSafePointsAdvance(present, { safePoint, released }, 30)).toThrow(message);
});

it('notices a bound below an allocated id', () => {
  const ids = new Ids(0);
  ids.raised(ids.boundFor(1));
  const id = ids.take(1);
  ids.checkInvariants();
  ids.raised(id);
  expect(() => ids.checkInvariants()).toThrow('below the persisted bound');
});

it('notices a region that the totals of its stores count twice', () => {
  const routes = new Routes();
  routes.applyReport(regionOf(1, '', ''));
  routes.checkInvariants();
  routes.shares.count(routes.all[0] as KnownRoute, 1);
  expect(() => routes.checkInvariants()).toThrow('the totals match the routes');
});
