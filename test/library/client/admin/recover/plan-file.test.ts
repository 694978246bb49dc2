/** A plan file survives what editors and shells do to text, and nothing else. */

import { expect, it } from 'vitest';
import { decodePlan, encodePlan } from '../../../../../src/library/client/admin/recover/plan-file.js';
import type { RecoveryPlan } from '../../../../../src/library/client/admin/recover/plan.js';

const PLAN: RecoveryPlan = {
  clusterId: 'c-1',
  identity: '00000000000ab',
  clusterVersion: 2,
  lostStores: [2, 3],
  survivors: [{ storeId: 1, address: '10.0.0.1:20170' }],
  ranges: [{ start: 'naïve', end: null, source: null }],
};
const TEXT = encodePlan(PLAN);

it('has the released format', () => {
  const document = { format: 'nokv-recovery-plan-1', plan: PLAN, checksum: 1426844933 };
  expect(TEXT).toBe(`${JSON.stringify(document, undefined, 2)}\n`);
});

it.each([
  ['as it was written', Buffer.from(TEXT)],
  ['with a byte order mark and CRLF', Buffer.from(`\uFEFF${TEXT.replaceAll('\n', '\r\n')}`)],
  ['as UTF-16', Buffer.from(`\uFEFF${TEXT}`, 'utf16le')],
  ['as big-endian UTF-16', Buffer.from(`\uFEFF${TEXT}`, 'utf16le').swap16()],
  ['on one line', Buffer.from(JSON.stringify(JSON.parse(TEXT)))],
])('reads a plan %s', (_, bytes) => {
  expect(decodePlan(bytes, 'plan.json')).toEqual(PLAN);
});

it.each([
  [TEXT.replace(' 3\n', ' 1\n'), 'it has been edited'],
  [TEXT.replace('"plan"', '"other"'), 'it has been edited'],
  [TEXT.slice(0, -10), 'it is cut off'],
  ['', 'it is cut off'],
  ['null', 'it is not a plan'],
  [TEXT.replace('plan-1', 'plan-2'), 'it is not a plan'],
])('refuses a changed plan (%#)', (text, reason) => {
  expect(() => decodePlan(Buffer.from(text), 'plan.json')).toThrow(`plan.json: ${reason}`);
});
