/** The waits of WriteOrder, with writes that the test settles. test/conformance checks the resulting order on clusters. */
import { expect, it } from 'vitest';
import { TimeoutError } from '../../src/base/errors.js';
import { CALLS_BYTES_MAX } from '../../src/client/routing/call-queue.js';
import { WriteOrder, type WrittenRows } from '../../src/client/routing/write-order.js';

const keys = (names: string, family = 0): WrittenRows => ({
  operations: Array.from(names, (name) => ({ family, key: Buffer.from(name) })),
});
const range = (start: string, end?: string): WrittenRows => ({
  operations: [],
  clears: [
    { family: 0, start: Buffer.from(start), end: end === undefined ? end : Buffer.from(end) },
  ],
});

class Writes {
  nowMs = 0;
  readonly #order = new WriteOrder({ monotonicMs: () => this.nowMs }, 1000);
  readonly #sent = new Map<string, { endMs: number; settle: (error?: Error) => void }>();
  readonly #results = new Map<string, Promise<unknown>>();

  /** An id in capitals stands for a multi-step write. Resolves to the error of the write, if any. */
  call(id: string, rows: WrittenRows, bytes = 0): Promise<unknown> {
    const send = (endMs: number): Promise<void> =>
      new Promise((resolve, reject) => {
        this.#sent.set(id, { endMs, settle: (error) => (error ? reject(error) : resolve()) });
      });
    const running = this.#order.run('put', rows, bytes, id !== id.toLowerCase(), send);
    const result = running.catch((error: unknown) => error);
    this.#results.set(id, result);
    return result;
  }

  /** The unsettled writes that have been sent, in that order. */
  get running(): string {
    return [...this.#sent.keys()].join(' ');
  }

  endMsOf(id: string): number | undefined {
    return this.#sent.get(id)?.endMs;
  }

  async settle(id: string, error?: Error): Promise<string> {
    this.#sent.get(id)?.settle(error);
    this.#sent.delete(id);
    await this.#results.get(id);
    return this.running;
  }
}

it('sends independent writes, and single-step writes of one key, together', async () => {
  const writes = new Writes();
  const calls = { a: keys('k'), b: keys('k'), C: keys('kz'), D: range('l', 'z'), e: keys('jk') };
  const later = { f: keys('j'), g: keys('k'), h: keys('k', 1), i: keys('a') };
  for (const [id, rows] of Object.entries({ ...calls, ...later })) void writes.call(id, rows);
  expect(writes.running).toBe('a b D h i');
  expect(await writes.settle('b')).toBe('a D h i');
  expect(await writes.settle('a')).toBe('D h i C');
  expect(await writes.settle('C')).toBe('D h i e f g');
});

it('keeps the parts of a range that a later range does not cover', async () => {
  const writes = new Writes();
  const calls = { A: range('b'), B: range('f', 'h'), c: keys('b'), d: keys('g'), e: keys('h') };
  const later = { f: keys('a'), g: keys('c', 1), H: range('g', 'f') };
  for (const [id, rows] of Object.entries({ ...calls, ...later })) void writes.call(id, rows);
  expect(writes.running).toBe('A f g H');
  expect(await writes.settle('A')).toBe('f g H B c e');
  expect(await writes.settle('B')).toBe('f g H c e d');
});

it('restarts the timeout while the line moves, but not after a timeout', async () => {
  const writes = new Writes();
  for (const id of 'AB') void writes.call(id, keys('k'));
  const early = [writes.call('c', keys('k')), writes.call('D', keys('k'))];
  writes.nowMs = 5000;
  await writes.settle('A');
  expect(writes.endMsOf('B')).toBe(6000);
  writes.nowMs = 5500;
  void writes.call('e', keys('k'));
  writes.nowMs = 6000;
  await writes.settle('B', new TimeoutError('no answer'));
  for (const error of await Promise.all(early))
    expect(error).toMatchObject({ code: 'NOKV_TIMEOUT', outcome: 'none' });
  expect([writes.running, writes.endMsOf('e')]).toEqual(['e', 6500]);
});

it('limits the waiting writes, and releases a long line at once', async () => {
  const writes = new Writes();
  void writes.call('A', range(''));
  for (let i = 0; i < 20_000; i++) void writes.call(`w${i}`, keys('k'), 1);
  expect(await writes.call('b', keys('k'), CALLS_BYTES_MAX)).toMatchObject({ code: 'NOKV_BUSY' });
  expect((await writes.settle('A')).split(' ')).toHaveLength(20_000);
});
