/** Tests the helpers of iterators on the scans of an embedded database. */

import { expect, it, onTestFinished } from 'vitest';
import { open, type Scan } from '../../../src/index.js';

const ROWS = 2050;

it('gives every kind of scan all helpers of the runtime, which close it', async () => {
  const db = await open(':memory:');
  onTestFinished(() => db.close());
  const rows = await db.define('rows', { key: 'id', indexes: { byId: ['id'] } });
  await Promise.all(Array.from({ length: ROWS }, (_, id) => Promise.all([rows.insert({ id }), db.put(`${id}`, 'v')])));
  const helpers = Object.getOwnPropertyNames(Iterator.prototype);
  using txn = db.begin();
  for (const source of [db, rows, rows.byId, txn, txn.in(rows), txn.in(rows).byId] as { scan(): unknown }[]) {
    const scan = (): Scan<unknown, unknown> => source.scan() as Scan<unknown, unknown>;
    const afterUse = (use: (own: Scan<unknown, unknown>) => unknown): unknown[] => {
      const own = scan();
      return [use(own), own.next()];
    };
    expect(afterUse((own) => [helpers.filter((name) => !(name in own)), own.toArray().length])).toEqual([
      [[], ROWS],
      undefined,
    ]);
    expect(
      afterUse((own) => [
        ...own
          .drop(1)
          .map((_, i) => i)
          .take(2),
      ]),
    ).toEqual([[0, 1], undefined]);
    expect(afterUse((own) => own.some(() => true))).toEqual([true, undefined]);
    expect(afterUse((own) => own.filter(() => true)[Symbol.dispose]())).toEqual([undefined, undefined]);
    expect(
      afterUse((own) => expect(() => own.forEach(() => void JSON.parse(''))).toThrow(SyntaxError))[1],
    ).toBeUndefined();
    expect(afterUse((own) => own.take(2).length)).toEqual([2, expect.anything()]);
  }
  const keys = db
    .scan({ reuse: true })
    .toArray()
    .map(({ key }) => Buffer.from(key).toString());
  expect(new Set(keys).size).toBe(ROWS);
});
