/**
 * The waits of WriteOrder, with requests that the test settles. pipelined-writes.long.test.ts checks results on a
 * cluster.
 */

import { setImmediate } from 'node:timers/promises';
import { expect, it } from 'vitest';
import type { Clock } from '../../../../src/base/env.js';
import { BusyError, TimeoutError } from '../../../../src/base/errors.js';
import { PREDECESSORS_MAX } from '../../../../src/cluster/rpc/messages/calls.js';
import type { WriteCall } from '../../../../src/cluster/rpc/messages/kv.js';
import { CallContext, OVERTAKING, type Priority } from '../../../../src/library/client/routing/call-context.js';
import { CALLS_BYTES_MAX, RUNNING_MAX } from '../../../../src/library/client/routing/call-queue.js';
import { WriteOrder } from '../../../../src/library/client/write/write-order.js';

type Rows = Pick<WriteCall, 'operations' | 'clears'> & Partial<Pick<WriteCall, 'conditions'>>;

const keys = (names: string, family = 0): Rows => ({
  operations: Array.from(names, (name) => ({ type: 'del', family, key: Buffer.from(name) })),
});
const range = (start: string, end?: string): Rows => ({
  operations: [],
  clears: [{ family: 0, start: Buffer.from(start), end: end === undefined ? end : Buffer.from(end) }],
});

const BUSY = { queue: 'overload', limit: 1000, backoffMs: 200 };

class Writes {
  nowMs = 0;
  readonly #ids = new Map<object, string>();
  readonly #numbered: string[] = [];
  /** False while the queue of the region is overloaded. */
  hasRoom = true;
  readonly #sent = new Map<string, { context: CallContext; settle: (error?: Error) => void }>();
  readonly #env = { clock: { monotonicMs: () => this.nowMs } as Clock };
  readonly #order: WriteOrder;

  constructor({ isTimeoutStrict = false } = {}) {
    this.#order = new WriteOrder({
      env: this.#env,
      timeoutMs: 1000,
      isTimeoutStrict,
      admits: () => this.hasRoom,
      send: (context, call) =>
        new Promise((resolve, reject) => {
          const id = this.#ids.get(call)!;
          const isOneRequest = id === id.toLowerCase();
          if (!isOneRequest && context.predecessors !== undefined) throw OVERTAKING;
          const settle = (error?: Error) => (error ? reject(error) : resolve({ kind: 'write', unmet: -1 }));
          this.#sent.set(id, { context, settle });
          if (!isOneRequest) return;
          context.number ||= this.#numbered.push(id);
          context.onQueued?.();
        }),
    });
  }

  /** Starts a batch. One with an id in capitals takes several requests. Resolves to its result or its error. */
  call(id: string, rows: Rows, bytes = 0, priority: Priority = 'ordinary'): Promise<unknown> {
    const call = { kind: 'write', conditions: [], ...rows } as const;
    this.#ids.set(call, id);
    const context = CallContext.begin(this.#env, 'batch', 1000);
    context.priority = priority;
    return this.#order.run(context, call, bytes).catch((error: unknown) => error);
  }

  /** Records that an attempt of a running write may have taken effect. */
  doubt(id: string): void {
    this.#sent.get(id)!.context.isInDoubt = true;
  }

  callAll(calls: Record<string, Rows>): Promise<string> {
    for (const [id, rows] of Object.entries(calls)) void this.call(id, rows);
    return this.running();
  }

  /**
   * Resolves to the unsettled requests in the order in which they were sent. `c<a,b` names the predecessors `a` and
   * `b`.
   */
  async running(): Promise<string> {
    await setImmediate();
    const shown = Array.from(this.#sent, ([id, { context }]) => {
      const names = context.predecessors?.map(({ number }) => this.#numbered[number - 1]);
      return names === undefined ? id : `${id}<${names.join()}`;
    });
    return shown.join(' ');
  }

  endMsOf(id: string): number | undefined {
    return this.#sent.get(id)?.context.deadlineMs;
  }

  /** Settles one or more requests, whose ids are separated by spaces. */
  settle(ids: string, error?: Error): Promise<string> {
    for (const id of ids.split(' ')) {
      this.#sent.get(id)!.settle(error);
      this.#sent.delete(id);
    }
    return this.running();
  }

  /** Sends a write again, as after it has met a lock. */
  repeat(id: string): Promise<string> {
    this.#sent.get(id)!.context.onQueued?.();
    return this.running();
  }
}

it('sends a write behind its predecessors, unless one of them takes several requests', async () => {
  const writes = new Writes();
  const calls = { a: keys('k'), b: keys('k'), C: keys('kz'), D: range('l', 'z'), e: keys('jk') };
  const later = { f: keys('j'), g: keys('jk'), h: keys('k', 1), i: keys('m') };
  expect(await writes.callAll({ ...calls, ...later })).toBe('a b<a D h');
  expect(await writes.settle('a')).toBe('b D h');
  expect(await writes.settle('b')).toBe('D h C');
  expect(await writes.settle('C')).toBe('D h e f<e g<f,e');
  expect(await writes.settle('D')).toBe('h e f<e g<f,e i');
});

it('waits for the last of several unrelated predecessors', async () => {
  const writes = new Writes();
  expect(await writes.callAll({ a: keys('j'), b: keys('k'), C: keys('jk') })).toBe('a b');
  expect(await writes.settle('a')).toBe('b');
  expect(await writes.settle('b')).toBe('C');
});

it('sends the writes that have overtaken again behind the next attempt of their predecessor', async () => {
  const writes = new Writes();
  await writes.callAll({ a: keys('k'), b: keys('k'), c: keys('k') });
  expect(await writes.settle('b c', OVERTAKING)).toBe('a');
  expect(await writes.callAll({ d: keys('k') })).toBe('a');
  expect(await writes.repeat('a')).toBe('a b<a c<b d<c');
  // The refusal of an attempt that began before the predecessor's last one proves nothing.
  await writes.repeat('a');
  expect(await writes.settle('b', OVERTAKING)).toBe('a c<b d<c b<a');
});

it('keeps a write behind all earlier ones if the one between them fails', async () => {
  const writes = new Writes();
  await writes.callAll({ a: keys('k'), b: keys('k'), c: keys('k') });
  expect(await writes.settle('b', new Error('refused'))).toBe('a c<a');
  // This refusal may be that of a request which still named the failed write.
  expect(await writes.settle('c', OVERTAKING)).toBe('a c<a');
  expect(await writes.settle('c', OVERTAKING)).toBe('a');
  expect(await writes.repeat('a')).toBe('a c<a');
  expect(await writes.settle('c', new Error('refused'))).toBe('a');
  expect(await writes.callAll({ d: keys('k'), E: keys('kz') })).toBe('a d<a');
  expect(await writes.settle('d', new Error('refused'))).toBe('a');
  expect(await writes.settle('a')).toBe('E');
});

it('refuses a write before it gets a place in the order', async () => {
  const writes = new Writes();
  await writes.callAll({ a: keys('k') });
  writes.hasRoom = false;
  expect(await writes.call('b', keys('k'))).toMatchObject({ code: 'NOKV_BUSY', outcome: 'none' });
  writes.hasRoom = true;
  expect(await writes.callAll({ c: keys('k') })).toBe('a c<a');
});

it('refuses a put without copying its value or capturing a stack', async () => {
  const writes = new Writes();
  writes.hasRoom = false;
  const { stackTraceLimit } = Error;
  const put = {
    ...({ type: 'put', family: 0, key: Buffer.from('k'), ttlMs: 0, expiresAt: 0 } as const),
    get value(): Uint8Array {
      throw new Error('the value was read');
    },
  };
  const error = (await writes.call('a', { operations: [put] })) as Error;
  expect(error.stack?.split('\n')).toEqual([expect.stringContaining('calls arrive faster')]);
  expect(Error.stackTraceLimit).toBe(stackTraceLimit);
});

it('sends no queued request while a predecessor is queued too, because that one is then behind it or in another region', () => {
  const env = { clock: { monotonicMs: () => 0 } as Clock };
  const [earlier, later] = [CallContext.begin(env, 'put', 1), CallContext.begin(env, 'put', 1)];
  [earlier.isAhead, later.predecessors] = [true, [earlier]];
  earlier.enter('queued');
  expect(later.wouldOvertake).toBe(true);
  earlier.enter('sent');
  expect(later.wouldOvertake).toBe(false);
});

it.each([
  ['success', undefined, 1400],
  ['an error of its own', new Error('not a number'), 1400],
  ['a timeout', new TimeoutError('no answer'), 1000],
  ['a refusal as overload', new BusyError('refused', BUSY), 1000],
])('sets the deadline of a waiting write when the write ahead ends with %s', async (_, error, endMs) => {
  const writes = new Writes();
  await writes.callAll({ a: keys('k'), B: keys('kz') });
  writes.nowMs = 400;
  await writes.settle('a', error);
  expect(writes.endMsOf('B')).toBe(endMs);
});

it('restarts the timeout of a write that has waited for room in its line', async () => {
  const writes = new Writes();
  for (let i = 0; i < RUNNING_MAX + 2; i++) void writes.call(`w${i}`, keys('k'));
  writes.nowMs = 400;
  await writes.settle('w0 w1');
  expect(writes.endMsOf(`w${RUNNING_MAX + 1}`)).toBe(1400);
});

it('keeps a strict deadline behind single requests, whatever becomes of them', async () => {
  const writes = new Writes({ isTimeoutStrict: true });
  await writes.callAll({ a: keys('k'), b: keys('k'), c: keys('k') });
  await writes.settle('b c', OVERTAKING);
  writes.nowMs = 400;
  await writes.settle('a');
  await writes.settle('c', OVERTAKING);
  writes.nowMs = 800;
  expect(await writes.settle('b', new BusyError('refused', BUSY))).toBe('c');
  expect(writes.endMsOf('c')).toBe(1000);
});

it('reports a write in doubt as unknown if its turn comes too late', async () => {
  const writes = new Writes();
  const [, late] = [writes.call('a', keys('k')), writes.call('b', keys('k'))];
  writes.doubt('b');
  await writes.settle('b', OVERTAKING);
  writes.nowMs = 1000;
  await writes.settle('a', new TimeoutError('no answer'));
  expect(await late).toMatchObject({ code: 'NOKV_TIMEOUT', outcome: 'unknown' });
});

it('limits the writes that one attempt takes along, and the predecessors of a request', async () => {
  const writes = new Writes();
  for (let i = 0; i < RUNNING_MAX + 10; i++) void writes.call(`w${i}`, keys('k'));
  expect((await writes.running()).split(' ')).toHaveLength(1 + RUNNING_MAX);
  expect((await writes.settle('w0 w1 w2')).split(' ').at(-1)).toBe('w1026<w1025');

  const wide = new Writes();
  const names = Array.from({ length: PREDECESSORS_MAX + 1 }, (_, i) => String.fromCharCode(256 + i));
  for (const [i, name] of names.entries()) void wide.call(`w${i}`, keys(name));
  expect(await wide.callAll({ all: keys(names.join('')) })).not.toContain('all');
  expect(await wide.settle('w0')).toContain('all<w1,w2,');
});

it('keeps the parts of a range that a later range does not cover', async () => {
  const writes = new Writes();
  const calls = { A: range('b'), B: range('f', 'h'), c: keys('b'), d: keys('g'), e: keys('h') };
  const later = { f: keys('a'), g: keys('c', 1), H: range('g', 'f') };
  expect(await writes.callAll({ ...calls, ...later })).toBe('A f g H');
  expect(await writes.settle('A')).toBe('f g H B c e');
  expect(await writes.settle('B')).toBe('f g H c e d');
});

it.each([false, true])(
  'restarts the timeout behind a write of several steps, but not after a timeout (strict: %s)',
  async (isTimeoutStrict) => {
    const writes = new Writes({ isTimeoutStrict });
    await writes.callAll({ A: keys('kz'), B: keys('kz') });
    const early = [writes.call('c', keys('k')), writes.call('D', keys('k'))];
    writes.nowMs = 5000;
    await writes.settle('A');
    expect(writes.endMsOf('B')).toBe(6000);
    writes.nowMs = 5500;
    void writes.call('e', keys('k'));
    writes.nowMs = 6000;
    expect(await writes.settle('B', new TimeoutError('no answer'))).toBe('e');
    for (const error of await Promise.all(early)) {
      expect(error).toMatchObject({ code: 'NOKV_TIMEOUT', outcome: 'none' });
    }
    expect(writes.endMsOf('e')).toBe(6500);
  },
);

it.each([false, true])(
  'refuses a write behind a line that stays slow only with a strict timeout: %s',
  async (isTimeoutStrict) => {
    const writes = new Writes({ isTimeoutStrict });
    await writes.callAll({ A: keys('kz'), B: keys('kz'), C: keys('kz') });
    writes.nowMs = 600;
    await writes.settle('A');
    writes.nowMs = 700;
    await writes.settle('B');
    const late = writes.call('d', keys('k'));
    expect(await writes.settle('C')).toBe(isTimeoutStrict ? '' : 'd');
    if (isTimeoutStrict) expect(await late).toMatchObject({ code: 'NOKV_BUSY', outcome: 'none' });
    expect(await writes.callAll({ e: keys('z') })).toContain('e');
  },
);

it('passes a restarted timeout on to the writes that are sent early', async () => {
  const writes = new Writes();
  await writes.callAll({ A: keys('kz'), b: keys('k'), c: keys('k') });
  writes.nowMs = 5000;
  expect(await writes.settle('A')).toBe('b c<b');
  expect(writes.endMsOf('c')).toBe(6000);
});

it('gives each write its own deadline during an outage', async () => {
  const writes = new Writes();
  for (const [id, ms] of Object.entries({ a: 0, b: 100, c: 400 })) {
    writes.nowMs = ms;
    await writes.callAll({ [id]: keys('k') });
  }
  await writes.settle('b c', OVERTAKING);
  writes.nowMs = 1000;
  expect(await writes.settle('a', new TimeoutError('no answer'))).toBe('b c<b');
  expect([writes.endMsOf('b'), writes.endMsOf('c')]).toEqual([1100, 1400]);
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
  void writes.call('FULL', keys('k'), CALLS_BYTES_MAX);
  writes.hasRoom = false;
  void writes.call('PROCLAIM', keys('lh'), 1, 'exempt');
  await writes.running();
  void writes.call('RELEASE', keys('lh'), 1, 'exempt');
  void writes.call('RENEW', keys('l'), 1, 'renewal');
  expect(await writes.running()).toBe('FULL PROCLAIM RENEW');
  expect(await writes.settle('PROCLAIM')).toBe('FULL RENEW RELEASE');
});
