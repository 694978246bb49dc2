/** The alarm registry of a node, and how alarms travel in its status. */

import { describe, expect, it } from 'vitest';
import { Alarms } from '../../../../src/cluster/raftstore/status/alarms.js';
import { ruleOf } from '../../../../src/cluster/rpc/messages/alarms.js';
import { SimClock } from '../../../../src/tools/sim/env/sim-clock.js';

function registry() {
  const clock = new SimClock();
  const lines: string[] = [];
  const alarms = new Alarms({ clock, log: { write: (_level, message) => lines.push(message) } });
  return { clock, lines, alarms };
}

describe('the alarms of a node', () => {
  it('keeps the age and logs once when an alarm is raised again', () => {
    const { clock, lines, alarms } = registry();
    alarms.raise('disk-full', 'first');
    clock.advance(1_500);
    alarms.raise('disk-full', 'second');
    expect(alarms.list).toEqual([{ kind: 'disk-full', regionId: 0, detail: 'second', ageMs: 1_500 }]);
    expect(lines).toEqual(['alarm raised']);
  });

  it('clears the alarm of one region only', () => {
    const { lines, alarms } = registry();
    alarms.raise('corrupt-replica', 'a', 1);
    alarms.raise('corrupt-replica', 'b', 2);
    alarms.clear('corrupt-replica', 1);
    alarms.clear('corrupt-replica');
    expect(alarms.list.map(({ regionId }) => regionId)).toEqual([2]);
    expect(lines).toEqual(['alarm raised', 'alarm raised', 'alarm cleared']);
  });

  it('cuts a long detail', () => {
    const { alarms } = registry();
    alarms.raise('disk-error', 'x'.repeat(10_000));
    expect(alarms.list[0]?.detail).toHaveLength(503);
  });

  it('treats a kind of a later release as a warning', () => {
    expect(ruleOf('constructor').severity).toBe('warning');
    expect(ruleOf('disk-full').severity).toBe('failure');
  });
});
