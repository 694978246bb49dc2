/** The models of the API workloads accept what a correct cluster can answer, and refuse the rest. */

import { describe, expect, it } from 'vitest';
import { Counter } from '../../../../src/tools/sim/check/counter.js';
import { PRESENT, RowHistory } from '../../../../src/tools/sim/check/row-history.js';

type Rows = Record<string, string | undefined>;

/** A history whose cluster time may be wrong by 10 ms. */
function setUp() {
  const clock = { ms: 0 };
  const history = new RowHistory(
    () => clock.ms * 1000,
    () => 10_000,
  );
  const begin = (rows: Rows, ttlMs?: number) => history.begin('a write', new Map(Object.entries(rows)), ttlMs);
  const write = (rows: Rows, ttlMs?: number) => history.end(begin(rows, ttlMs), 'done');
  const span = (from = history.now()) => ({ from, to: history.now() });
  const read = (rows: Record<string, Rows[string] | typeof PRESENT>, from?: number) => () =>
    history.read('a read', span(from), new Map(Object.entries(rows)));
  return { clock, history, begin, write, span, read };
}

describe('RowHistory', () => {
  it('requires every acknowledged write, also within the same instant of the world', () => {
    const { write, read } = setUp();
    write({ a: '1' });
    write({ a: '2' });
    expect(read({ a: '2', b: undefined })).not.toThrow();
    expect(read({ a: '1' })).toThrow('is stale');
    expect(read({ a: undefined })).toThrow('is stale');
    expect(read({ b: PRESENT })).toThrow('is stale');
  });

  it('allows a write of unknown outcome to appear late, but not to disappear', () => {
    const { history, begin, write, read } = setUp();
    history.end(begin({ a: '1' }), 'unknown');
    write({ a: '2' });
    expect(read({ a: '2' })).not.toThrow();
    history.end(begin({ a: '3' }), 'unknown');
    expect(read({ a: '3' })).not.toThrow();
    expect(read({ a: '2' })).toThrow('is stale');
    expect(read({ a: '1' })).not.toThrow();
  });

  it('refuses a write with the outcome "none", whether it is read before or after', () => {
    const { history, begin, read } = setUp();
    history.end(begin({ a: '1' }), 'none');
    expect(read({ a: '1' })).toThrow('reported as not written');
    const open = begin({ a: '2' });
    read({ a: '2' })();
    expect(() => history.end(open, 'none')).toThrow('but it was read');
  });

  it('refuses a part of a write that is still open', () => {
    const { begin, write, read } = setUp();
    write({ a: '1', b: '1' });
    begin({ a: '2', b: '2' });
    expect(read({ a: '2', b: '1' })).toThrow('part of a write');
    expect(read({ a: '1', b: '1' })).not.toThrow();
  });

  it('refuses rows that were never current together', () => {
    const { history, write, read } = setUp();
    const from = history.now();
    write({ a: '1' });
    write({ b: '2' });
    expect(read({ a: '1', b: undefined }, from)).not.toThrow();
    expect(read({ a: undefined, b: '2' }, from)).toThrow('no single instant');
  });

  it('lets a row expire only within the error of the clock', () => {
    const { clock, write, read } = setUp();
    write({ a: '1' }, 100);
    clock.ms = 89;
    expect(read({ a: undefined })).toThrow('is stale or expired');
    clock.ms = 100;
    expect(read({ a: '1' })).not.toThrow();
    expect(read({ a: undefined })).not.toThrow();
    clock.ms = 111;
    expect(read({ a: '1' })).toThrow('is stale or expired');
  });

  it('bounds a count by the rows that must and that may exist', () => {
    const { history, begin, write, span } = setUp();
    write({ a: '1' });
    begin({ b: '2' });
    const count = (rows: number) => () => history.count('a count', span(), ['a', 'b', 'c'], rows);
    for (const rows of [1, 2]) expect(count(rows)).not.toThrow();
    for (const rows of [0, 3]) expect(count(rows)).toThrow(`counts ${rows} rows`);
  });

  it('refuses a false conflict and a lost update', () => {
    const { history, begin, write, span } = setUp();
    write({ a: '1' });
    const expected = new Map([['a', '1']]);
    expect(() => history.refused('a put', span(), expected)).toThrow('its conditions held');
    history.replaced(begin({ a: '2' }), expected);
    expect(() => history.refused('a put', span(), expected)).not.toThrow();
    expect(() => history.replaced(begin({ a: '3' }), expected)).toThrow('both replaced');
  });
});

describe('Counter', () => {
  it('requires equal rows between the acknowledged and the possible increments', () => {
    const counter = new Counter(['a', 'z']);
    for (const outcome of ['done', 'unknown', 'none'] as const) counter.end(outcome);
    for (const values of [
      [0, 0],
      [3, 3],
      [2, 1],
    ]) {
      expect(() => counter.check(values)).toThrow('from 1 to 2');
    }
    expect([counter.check([1, 1]), counter.check([2, 2])]).toEqual([1, 2]);
    expect(() => counter.check([1, 1])).toThrow('from 2 to 2');
    counter.end('unknown');
    counter.end('done');
    expect(() => counter.check([4, 4])).toThrow('from 3 to 3');
  });
});
