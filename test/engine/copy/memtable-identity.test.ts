/** The identity of the table to which a backup writes a memtable. */

import { expect, it } from 'vitest';
import { MIB } from '../../../src/base/limits.js';
import { Prng } from '../../../src/base/prng.js';
import { memtableIdentitySteps } from '../../../src/engine/copy/memtable-table.js';
import { FIRST_RECORD_AT } from '../../../src/engine/memtable/logged-memtable.js';

function identityOf(data: Uint8Array, cursor: number, seq = 7) {
  const steps = memtableIdentitySteps({ data, cursor }, seq);
  for (let pauses = 0; ; pauses++) {
    const step = steps.next();
    if (step.done === true) return { identity: step.value, pauses };
  }
}

it('depends on the sequence number and on each part of the records, and pauses after each MiB', () => {
  const data = new Uint8Array(5 * MIB);
  new Prng(1).fill(data);
  const cursor = 4.5 * MIB;
  const { identity, pauses } = identityOf(data, cursor);
  expect(identity).toMatch(/^[0-9a-f]{16}$/);
  expect(pauses).toBe(4);
  expect(identityOf(data, cursor, 8).identity).not.toBe(identity);
  const after = (at: number) => identityOf(data.with(at, data[at]! ^ 1), cursor).identity;
  for (const at of [FIRST_RECORD_AT, FIRST_RECORD_AT + MIB, 3 * MIB, cursor - 1]) {
    expect(after(at).slice(0, 8)).not.toBe(identity.slice(0, 8));
    expect(after(at).slice(8)).not.toBe(identity.slice(8));
  }
  expect(after(cursor)).toBe(identity);
});
