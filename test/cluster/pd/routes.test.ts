import { describe, expect, it } from 'vitest';
import { Routes } from '../../../src/cluster/pd/routes.js';
import type { RegionStatus } from '../../../src/cluster/rpc/messages/status.js';
import { regionOf } from './reports.js';

/** Formats each route like "1 a-m". */
const shown = (routes: Routes): string[] =>
  routes.all.map(({ route }) => {
    const [start, end] = [route.start, route.end].map((key) => new TextDecoder().decode(key));
    return `${route.regionId} ${start}-${end}`;
  });

const routesOf = (...reports: readonly RegionStatus[]): Routes => {
  const routes = new Routes();
  for (const status of reports) routes.applyReport(status);
  return routes;
};

describe('Routes', () => {
  it('are sorted by key, and complete once every leader has reported', () => {
    const [a, b, c] = [regionOf(3, 'm', ''), regionOf(1, '', 'd'), regionOf(2, 'd', 'm')];
    expect(routesOf(a, b).isComplete).toBe(false);
    const routes = routesOf(a, b, c);
    expect(shown(routes)).toEqual(['1 -d', '2 d-m', '3 m-']);
    expect(routes.isComplete).toBe(true);
    // A new PD leader has loaded the routes, but has received no reports yet.
    expect(new Routes([a, b, c]).isComplete).toBe(false);
    expect(new Routes().isComplete).toBe(false);
  });

  it('follow the leader with the highest term', () => {
    const routes = routesOf({ ...regionOf(1, '', ''), term: 5, leaderStore: 2 });
    routes.applyReport({ ...regionOf(1, '', ''), term: 4, leaderStore: 1 });
    expect(routes.all[0]?.route.leaderStore).toBe(2);
    routes.applyReport({ ...regionOf(1, '', ''), term: 6, leaderStore: 3 });
    expect(routes.all[0]?.route.leaderStore).toBe(3);
  });

  it('reflect a split, whichever of the two regions reports first', () => {
    const [whole, left, right] = [regionOf(1, '', ''), regionOf(1, '', 'm', 2), regionOf(2, 'm', '', 2)];
    expect(shown(routesOf(whole, left, right))).toEqual(['1 -m', '2 m-']);
    const routes = routesOf(whole, right);
    expect(shown(routes)).toEqual(['2 m-']);
    // This report comes from a leader that has not applied the split yet, or was deposed.
    routes.applyReport(whole);
    expect(shown(routes)).toEqual(['2 m-']);
    routes.applyReport(left);
    expect(shown(routes)).toEqual(['1 -m', '2 m-']);
  });

  it('reflect a merge', () => {
    const routes = routesOf(regionOf(1, '', 'm'), regionOf(2, 'm', ''));
    routes.applyReport(regionOf(1, '', '', 2));
    expect(shown(routes)).toEqual(['1 -']);
  });
});
