import { describe, expect, it } from 'vitest';
import { chooseRegions, gapsIn } from '../../../src/tools/diagnose/choose-regions.js';
import { reportRegions } from '../../../src/tools/diagnose/region-report.js';
import { leaderStatus, regionStatus, statusesOf } from '../../library/client/admin/node-statuses.js';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const ALL = [1, 2, 3];
const traffic = { reads: 0, writes: 9, readBytes: 0, writtenBytes: 900 };

/**
 * Region 1 ends at g and is healthy, 2 ends at m and has no leader, 3 ends at t and has a learner, and 4 is on
 * unresponsive stores.
 */
const REPORT = reportRegions(
  statusesOf(
    [
      { ...leaderStatus(1, ['', 'g'], [1, 2]), bytes: 5 },
      regionStatus(2, ['g', 'm'], ALL),
      { ...leaderStatus(3, ['m', 't'], [1, 2]), bytes: 9, traffic },
    ],
    [
      regionStatus(1, ['', 'g'], [1, 2]),
      regionStatus(2, ['g', 'm'], ALL),
      regionStatus(3, ['m', 't'], [1, 2], { role: 'learner', bytes: 7 }),
    ],
    undefined,
  ),
);

const idsOf = (wanted: Parameters<typeof chooseRegions>[1]): readonly number[] =>
  chooseRegions(REPORT, wanted).map(({ id }) => id);

describe('the regions of a cluster', () => {
  it('can be selected by their problems', () => {
    expect(REPORT.map(({ problems }) => problems)).toEqual([[], ['no-leader', 'down-peer'], ['lagging']]);
    expect(idsOf({ problems: ['no-leader'] })).toEqual([2]);
    expect(idsOf({ problems: ['lagging', 'down-peer'] })).toEqual([2, 3]);
    expect(idsOf({ problems: ['lagging'], id: 2 })).toEqual([]);
  });

  it('are found by a key', () => {
    for (const [key, id] of [
      ['a', 1],
      ['g', 2],
      ['s', 3],
    ] as const) {
      expect(idsOf({ key: bytes(key) })).toEqual([id]);
    }
    expect(idsOf({ key: bytes('z') })).toEqual([]);
  });

  it('can be ranked by a metric', () => {
    expect(idsOf({ top: 'size' })).toEqual([3, 1, 2]);
    expect(idsOf({ top: 'write' })).toEqual([3, 1, 2]);
    expect(idsOf({})).toEqual([1, 2, 3]);
  });

  it('leave gaps where no store responds', () => {
    expect(gapsIn(REPORT)).toEqual([{ start: bytes('t'), end: undefined }]);
    expect(gapsIn(REPORT.filter(({ id }) => id === 2))).toEqual([
      { start: undefined, end: bytes('g') },
      { start: bytes('m'), end: undefined },
    ]);
    const whole = reportRegions(statusesOf([leaderStatus(1, ['', ''], [1])]));
    expect(gapsIn(whole)).toEqual([]);
  });
});
