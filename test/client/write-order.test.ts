/** The waits of WriteOrder, with requests that the test settles. shared-request.test.ts checks results on a cluster. */
import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { TimeoutError } from '../../src/base/errors.js';
import { CALLS_BYTES_MAX } from '../../src/client/routing/call-queue.js';
import { APPLIED } from '../../src/client/routing/shared-request.js';
import { WriteOrder } from '../../src/client/routing/write-order.js';
import { FAMILY_LOCK } from '../../src/engine/key.js';
import type { WriteCall } from '../../src/rpc/messages/kv.js';

type Rows = Pick<WriteCall, 'operations' | 'clears'> & Partial<Pick<WriteCall, 'conditions'>>;

const keys = (names: string, family = 0): Rows => ({
  operations: Array.from(names, (name) => ({ type: 'del', family, key: Buffer.from(name) })),
});
const range = (start: string, end?: string): Rows => ({
  operations: [],
  clears: [
    { family: 0, start: Buffer.from(start), end: end === undefined ? end : Buffer.from(end) },
  ],
});

class Writes {
  nowMs = 0;
  readonly #ids = new Map<object, string>();
  readonly #shareable = new Set<object>();
  readonly #sent = new Map<string, { endMs: number; settle: (error?: Error) => void }>();
  readonly #order = new WriteOrder({
    clock: { monotonicMs: () => this.nowMs, nowMs: () => 0, nextTurn: () => Promise.resolve() },
    timeoutMs: 1000,
    isSingleStep: (call) => this.#shareable.has(call),
    send: (_name, call, _bytes, endMs) =>
      new Promise((resolve, reject) => {
        const parts = [...(call.clears ?? []), ...call.operations];
        const id = [...new Set(parts.map((part) => this.#ids.get(part)))].join('+');
        this.#sent.set(id, {
          endMs,
          settle: (error) => (error ? reject(error) : resolve(APPLIED)),
        });
      }),
  });

  /** Starts a batch. One with an id in capitals cannot share a request. Resolves to its result or its error. */
  call(id: string, rows: Rows, bytes = 0): Promise<unknown> {
    const call = { kind: 'write', conditions: [], ...rows } as const;
    for (const part of [...(call.clears ?? []), ...call.operations]) this.#ids.set(part, id);
    if (id === id.toLowerCase()) this.#shareable.add(call);
    return this.#order.run('batch', call, bytes).catch((error: unknown) => error);
  }

  callAll(calls: Record<string, Rows>): Promise<string> {
    for (const [id, rows] of Object.entries(calls)) void this.call(id, rows);
    return this.running();
  }

  /** Resolves to the unsettled requests in the order in which they were sent. A shared request is named like `a+b`. */
  async running(): Promise<string> {
    await setImmediate();
    return [...this.#sent.keys()].join(' ');
  }

  endMsOf(id: string): number | undefined {
    return this.#sent.get(id)?.endMs;
  }

  settle(id: string, error?: Error): Promise<string> {
    this.#sent.get(id)?.settle(error);
    this.#sent.delete(id);
    return this.running();
  }
}

it('has one request for each key in progress', async () => {
  const writes = new Writes();
  expect(await writes.callAll({ a: keys('k') })).toBe('a');
  const calls = { b: keys('k'), C: keys('kz'), D: range('l', 'z'), e: keys('jk') };
  const later = { f: keys('j'), g: keys('k'), h: keys('k', 1), i: keys('a') };
  expect(await writes.callAll({ ...calls, ...later })).toBe('a D h i');
  expect(await writes.settle('a')).toBe('D h i b');
  expect(await writes.settle('b')).toBe('D h i C');
  expect(await writes.settle('C')).toBe('D h i e+f+g');
});

it('lets a write share a request only if it waits for no write outside it', async () => {
  const writes = new Writes();
  const calls = { A: keys('x'), b: keys('jk'), c: keys('k'), d: keys('jk'), e: keys('kx') };
  expect(await writes.callAll({ ...calls, f: keys('k') })).toBe('A b+c+d');
  expect(await writes.settle('b+c+d')).toBe('A');
  expect(await writes.settle('A')).toBe('e+f');
});

it('keeps the parts of a range that a later range does not cover', async () => {
  const writes = new Writes();
  const calls = { A: range('b'), B: range('f', 'h'), c: keys('b'), d: keys('g'), e: keys('h') };
  const later = { f: keys('a'), g: keys('c', 1), H: range('g', 'f') };
  expect(await writes.callAll({ ...calls, ...later })).toBe('A f g H');
  expect(await writes.settle('A')).toBe('f g H B c e');
  expect(await writes.settle('B')).toBe('f g H c e d');
});

it('restarts the timeout while the line moves, but not after a timeout', async () => {
  const writes = new Writes();
  await writes.callAll({ A: keys('k'), B: keys('k') });
  const early = [writes.call('c', keys('k')), writes.call('D', keys('k'))];
  writes.nowMs = 5000;
  await writes.settle('A');
  expect(writes.endMsOf('B')).toBe(6000);
  writes.nowMs = 5500;
  void writes.call('e', keys('k'));
  writes.nowMs = 6000;
  expect(await writes.settle('B', new TimeoutError('no answer'))).toBe('e');
  for (const error of await Promise.all(early))
    expect(error).toMatchObject({ code: 'NOKV_TIMEOUT', outcome: 'none' });
  expect(writes.endMsOf('e')).toBe(6500);
});

it('gives each write its own deadline during an outage', async () => {
  const writes = new Writes();
  for (const [id, ms] of Object.entries({ a: 0, b: 100, c: 105, d: 400, e: 700 })) {
    writes.nowMs = ms;
    await writes.callAll({ [id]: keys('k') });
  }
  writes.nowMs = 1000;
  expect(await writes.settle('a', new TimeoutError('no answer'))).toBe('b+c');
  expect(writes.endMsOf('b+c')).toBe(1105);
  expect(await writes.settle('b+c')).toBe('d+e');
});

it('limits the waiting writes, and releases a long line at once', async () => {
  const writes = new Writes();
  void writes.call('A', range(''));
  for (let i = 0; i < 20_000; i++) void writes.call(`w${i}`, keys(String.fromCharCode(i)), 1);
  await writes.running();
  expect(await writes.call('b', keys('k'), CALLS_BYTES_MAX)).toMatchObject({ code: 'NOKV_BUSY' });
  expect((await writes.settle('A')).split(' ')).toHaveLength(20_000);
});

it('refuses no write of a lock holder, and lets only its renewals overtake', async () => {
  const writes = new Writes();
  const lease = { family: FAMILY_LOCK, key: Buffer.from('job\xffl', 'latin1'), value: undefined };
  const onLease = (others: string): Rows => ({
    conditions: [lease],
    operations: [{ type: 'del', ...lease }, ...keys(others, FAMILY_LOCK).operations],
  });
  void writes.call('FULL', keys('k'), CALLS_BYTES_MAX);
  void writes.call('PROCLAIM', onLease('h'), 1);
  await writes.running();
  void writes.call('RELEASE', onLease('h'), 1);
  void writes.call('RENEW', onLease(''), 1);
  expect(await writes.running()).toBe('FULL PROCLAIM RENEW');
  expect(await writes.settle('PROCLAIM')).toBe('FULL RENEW RELEASE');
});
