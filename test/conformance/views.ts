/** The part of the conformance suite for the ways in which calls with encodings report errors and call each other. */

import { expect, vi } from 'vitest';
import type { Shape } from './shapes.js';

type Test = (title: string, body: (shape: Shape) => Promise<void>) => void;

const BAD = { keyEncoding: 'unknown' };
const READS = { get: ['a'], getEntry: ['a'], getMany: [['a']], has: ['a'], page: [] };
const LATE_READS = { getAsync: ['a'], getManyAsync: [['a']] };
const WRITES = { put: ['a', 1], add: ['a', 1], del: ['a'], deleteRange: ['a', 'b'], clear: [] };

/** Makes each call with its arguments and an unknown encoding. */
async function expectFailures(rows: object, calls: Record<string, unknown[]>, rejects: boolean): Promise<void> {
  for (const [name, args] of Object.entries(calls)) {
    const call = () => (rows as Record<string, (...args: unknown[]) => unknown>)[name]!(...args, BAD);
    if (rejects) await expect(call(), name).rejects.toThrow(/keyEncoding/);
    else expect(call, name).toThrow(/keyEncoding/);
  }
}

export function testViews(test: Test): void {
  test('rejects from a call that returns a promise, and throws from any other', async ({ db, bytes }) => {
    for (const handle of [db, bytes, db.collection('jobs')]) {
      using transaction = handle.begin();
      for (const rows of [handle, transaction]) {
        await expectFailures(rows, READS, !('workdir' in db));
        await expectFailures(rows, LATE_READS, true);
        await expectFailures(rows, WRITES, rows === handle);
        await expectFailures(rows, { scan: [] }, false);
      }
    }
  });

  test('lets a program spy on a forwarded method', async ({ bytes }) => {
    expect(bytes.page.name).toBe('page');
    using page = vi.spyOn(bytes, 'page');
    expect(await bytes.page()).toEqual({ rows: [] });
    expect(page).toHaveBeenCalledOnce();
  });
}
