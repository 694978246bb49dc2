import { describe, expect, it } from 'vitest';
import { type KnownTransaction, TransactionHistory } from '../../../../src/tools/sim/check/transaction-history.js';
import type { Op } from '../../../../src/tools/sim/check/transactions.js';
import type { WrittenRow } from '../../../../src/tools/sim/nodes/workdir.js';

const write = (key: string, n = 0): Op => ({ type: 'write', key, write: n });
const read = (key: string, writer: number): Op => ({
  type: 'read',
  key,
  found: writer === 0 ? undefined : { writer, write: 0 },
});
const known = (
  id: number,
  began: number,
  ended: number | undefined,
  ops: readonly Op[],
  end: KnownTransaction['end'] = ended === undefined ? 'open' : 'done',
): KnownTransaction => ({ id, client: 'c', ops, began, ended, end });
const row = (key: string, version: number, value: string): WrittenRow => ({ key, version, value });

/** Returns the violation that the checker reports, or ''. */
function judged(all: readonly KnownTransaction[], rows: readonly WrittenRow[]): string {
  try {
    new TransactionHistory(all).check(rows, true);
    return '';
  } catch (error) {
    return (error as Error).message.split('\n')[0] ?? '';
  }
}

describe('TransactionHistory', () => {
  it('uses the disks to decide the outcome of commits whose client died', () => {
    const all = [
      known(1, 1, undefined, [write('x'), write('y', 1)]),
      known(2, 2, undefined, [write('x')]),
      known(3, 4, 5, [read('x', 1)]),
    ];
    expect(judged(all, [row('x', 7, '1.0'), row('y', 7, '1.1')])).toBe('');
    expect(judged(all, [row('x', 7, '1.0')])).toBe('transaction 1 is there, but for y');
    expect(judged(all, [row('x', 7, '1.0'), row('y', 8, '1.1')])).toBe(
      'transaction 1 is there at several versions: 7, 8',
    );
  });

  it('finds a lost acknowledged write, unless another write with the same timestamp may hide it', () => {
    const rows = [row('x', 7, '2.0')];
    const hiding = known(2, 3, 6, [write('x')]);
    expect(judged([known(1, 1, 4, [write('x')]), hiding], rows)).toBe('');
    expect(judged([known(1, 1, 2, [write('x')]), hiding], rows)).toBe('transaction 1 is lost');
    expect(judged([known(1, 7, 8, [write('x')]), hiding], rows)).toBe('transaction 1 is lost');
    const late = known(3, 9, undefined, [write('x')]);
    expect(judged([known(1, 7, 8, [write('x')]), hiding, late], rows)).toBe('transaction 1 is lost');
  });

  it('finds a write that was refused but is stored', () => {
    const refused = known(1, 1, 2, [write('x')], 'none');
    expect(judged([refused], [])).toBe('');
    expect(judged([refused], [row('x', 7, '1.0')])).toBe('transaction 1 came to nothing, as was said, and is there');
  });

  it('judges a long history of few rows, and finds the one read that is wrong', () => {
    const rows: WrittenRow[] = [];
    const all: KnownTransaction[] = [];
    const COUNT = 20_000;
    for (let id = 1; id <= COUNT; id++) {
      const key = `k${id % 2}`;
      const ops = [read(key, Math.max(0, id - 2)), write(key)];
      all.push(known(id, 10 * id, 10 * id + 5, ops));
      // The other write with the same timestamp hides this one.
      all.push(known(COUNT + id, 10 * id + 1, 10 * id + 4, [write(key)]));
      rows.push(row(key, id, `${id}.0`));
    }
    expect(judged(all, rows)).toBe('');
    all.push(known(3 * COUNT, 20 * COUNT, 20 * COUNT + 1, [read('k0', COUNT - 2)]));
    expect(judged(all, rows)).toMatch(/^cycle/);
  });
});
