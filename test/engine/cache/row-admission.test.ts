import { expect, it } from 'vitest';
import { RowAdmission } from '../../../src/engine/cache/row-admission.js';

function shareAdmitted(admission: RowAdmission, bytes: number, reads: number, hasRoom = false): number {
  let admitted = 0;
  for (let i = 0; i < reads; i++) if (admission.admits(bytes, hasRoom)) admitted++;
  return admitted / reads;
}

it('admits all values while the cache has room, and then large values only in part', () => {
  const admission = new RowAdmission();
  expect(shareAdmitted(admission, 4096, 10_000, true)).toBe(1);
  expect(shareAdmitted(admission, 512, 10_000)).toBe(1);
  expect(shareAdmitted(admission, 1024, 10_000)).toBeCloseTo(1 / 2, 1);
  expect(shareAdmitted(admission, 4096, 10_000)).toBeCloseTo(1 / 8, 1);
  expect(shareAdmitted(admission, 100_000, 10_000)).toBeCloseTo(1 / 8, 1);
});
