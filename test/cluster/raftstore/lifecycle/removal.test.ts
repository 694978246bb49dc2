/** A replica is destroyed only on proof that it was removed. */

import { expect, it, vi } from 'vitest';
import { Destroyer, type DestroyerHost } from '../../../../src/cluster/raftstore/lifecycle/destroy.js';
import type { RegionMeta } from '../../../../src/cluster/raftstore/region/metadata.js';
import { metaOf } from '../region-meta.js';

/**
 * Delivers a removal message to a store whose peer 11 of region 1 has the conf version 5. Returns what the store does.
 */
function receive(peerId: number, confVersion: number, isRemoved: boolean, fields: Partial<RegionMeta> = {}): string {
  let action = 'nothing';
  const peers = new Map([[1, { region: metaOf(1, '', 'm', { confVersion: 5, ...fields }) }]]);
  const host = {
    regions: { peers, mergeTargetOf: () => undefined },
    send: () => (action = 'confirms'),
  };
  const destroyer = new Destroyer(host as unknown as DestroyerHost);
  vi.spyOn(destroyer, 'destroyRemoved').mockImplementation(() => void (action = 'destroys'));
  destroyer.receive(2, { regionId: 1, peerId, confVersion, isRemoved });
  return action;
}

it('confirms a removal only from a later configuration without that peer', () => {
  expect([receive(14, 4, false), receive(14, 5, false), receive(12, 4, false)]).toEqual([
    'confirms',
    'nothing',
    'nothing',
  ]);
  expect(receive(14, 4, false, { state: 'waiting' })).toBe('nothing');
});

it('accepts a confirmation only for its own peer id, and from a later configuration', () => {
  expect([receive(11, 6, true), receive(11, 5, true), receive(14, 6, true)]).toEqual([
    'destroys',
    'nothing',
    'nothing',
  ]);
});

it('keeps a prepared merge source, although another store has applied the merge', () => {
  const prepared = { dependsOn: { regionId: 2, version: 4, index: 21 } };
  expect([{}, prepared].map((fields) => receive(11, Number.MAX_SAFE_INTEGER, true, fields))).toEqual([
    'destroys',
    'nothing',
  ]);
});
