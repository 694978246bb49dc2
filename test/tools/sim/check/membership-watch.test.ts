import { expect, it } from 'vitest';
import type { Log } from '../../../../src/base/env.js';
import { MembershipWatch } from '../../../../src/tools/sim/check/membership-watch.js';
import { createSimEnv } from '../../../../src/tools/sim/env/sim-env.js';
import type { StoreStart } from '../../../../src/tools/sim/nodes/start.js';

/**
 * Store 2 loses its replica of region 1, which then splits. Returns the violations when the new region demotes a lost
 * replica on store 3.
 */
function violationsOfDemotion(hasSnapshot: boolean): string[] {
  const violations: string[] = [];
  const logs = new Map<number, Log>();
  const watch = new MembershipWatch(({ message }) => violations.push(message));
  for (const storeId of [1, 2, 3]) {
    const start = { storeId, isFirstStart: true } as StoreStart;
    logs.set(storeId, watch.watchStore(createSimEnv(storeId), start, storeId > 1).log);
  }
  logs.get(1)?.write('warn', 'replacing a lost replica', { region: 1, store: 2 });
  logs.get(1)?.write('info', 'region was split', { region: 1, other: 2 });
  if (hasSnapshot) logs.get(2)?.write('info', 'snapshot installed', { region: 2 });
  logs.get(1)?.write('warn', 'replacing a lost replica', { region: 2, store: 3 });
  const change = { region: 2, memberVersion: 2, votersBefore: '1, 2, 3', voters: '1, 2' };
  logs.get(1)?.write('info', 'region membership changed', change);
  return violations;
}

it('counts a voter that was split off a lost replica as intact only after a snapshot', () => {
  expect(violationsOfDemotion(false)).toEqual([expect.stringContaining('no intact majority')]);
  expect(violationsOfDemotion(true)).toEqual([]);
});
