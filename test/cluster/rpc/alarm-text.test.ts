import { expect, it } from 'vitest';
import { alarmTexts } from '../../../src/cluster/rpc/messages/alarm-text.js';
import { ALARM_KINDS } from '../../../src/cluster/rpc/messages/alarms.js';
import { pdStoreId } from '../../../src/cluster/rpc/pd-region.js';

const helpFor = (kind: string): string =>
  alarmTexts(pdStoreId(1), [{ kind, regionId: 0, detail: '', ageMs: 0 }])[0]?.help ?? '';

it('tells a PD member to give up its workdir only if its own data is bad', () => {
  expect(ALARM_KINDS.filter((kind) => helpFor(kind).includes('workdir'))).toEqual([
    'corrupt-replica',
    'corrupt-store',
    'replica-mismatch',
  ]);
  expect(helpFor('disk-full')).toContain('disk space');
});

it.each(ALARM_KINDS)('suggests no command for a store or a data region to a PD member: %s', (kind) => {
  expect(helpFor(kind)).not.toMatch(/nokv (stores \w|regions)/);
});
