/** The store's side of `execute` calls and of reservations, with an evaluator that increments a counter. */

import { describe, expect, it, onTestFinished } from 'vitest';
import { type Evaluator, RESERVED } from '../../../../src/cluster/raftstore/execute/evaluator.js';
import type { OpenedStore } from '../../../../src/cluster/raftstore/open-store.js';
import { StoredOutputs } from '../../../../src/cluster/raftstore/write/request-ids.js';
import type { Call, RequestId, RpcResponse } from '../../../../src/cluster/rpc/messages/calls.js';
import { FAMILY_DEFAULT } from '../../../../src/engine/key.js';
import { requestFor } from '../../rpc/request-for.js';
import { putCall, startGroup } from '../store-group.js';

const family = FAMILY_DEFAULT;
const NOTHING = new Uint8Array(0);

/** The input is the key. The output is the new value, or empty if the row is not available. */
const COUNTER: Evaluator = {
  evaluate(key, rows) {
    try {
      const before = Number(Buffer.from(rows.get(family, key)?.value ?? []).toString());
      const value = Buffer.from(String(before + 1));
      rows.write([{ type: 'put', family, key, value, ttlMs: 0, expiresAt: 0 }]);
      return { output: value, storedOutput: value, state: 'decided' };
    } catch (error) {
      const state = error === RESERVED ? 'blocked' : 'declined';
      return { output: NOTHING, storedOutput: NOTHING, state };
    }
  },
};

function increment(name: string, evaluator = 7): Call {
  const key = Buffer.from(name);
  return { kind: 'execute', evaluator, key, isReadOnly: false, input: key };
}

function reserve(holder: number, keys: string, leaseMs = 1000, waitedMs = 0): Call {
  const rows = keys.split('').map((key) => ({ key: Buffer.from(key) }));
  const reads = rows.map((one) => ({ family, rows: one, since: 0, expiresAt: 0 }));
  return { kind: 'reserve', holder, leaseMs, waitedMs, reads };
}

const rangeOf = (start: string, end: string) => ({
  start: Buffer.from(start),
  end: Buffer.from(end),
});

function reserveRange(holder: number, start: string, end: string, waitedMs = 0): Call {
  const reads = [{ family, rows: rangeOf(start, end), since: 0, expiresAt: 0 }];
  return { kind: 'reserve', holder, leaseMs: 1000, waitedMs, reads };
}

function textOf({ result, failure }: RpcResponse): string {
  if (result?.kind !== 'execute') return failure?.code ?? 'done';
  return result.output === undefined ? 'lost' : Buffer.from(result.output).toString();
}

async function started() {
  const group = await startGroup(1, { evaluators: new Map([[7, COUNTER]]) });
  onTestFinished(() => group.closeAll());
  await group.put('ready', '');
  /** The responses in the order of their arrival. */
  const responses: string[] = [];
  const send = (name: string, call: Call, requestId: RequestId = group.name(), rangeVersion = 1) => {
    const request = requestFor(call, { leftMs: 60_000, rangeVersion, requestId });
    void (group.leader() as OpenedStore).store
      .handle(request, () => false)
      .then((response) => responses.push(`${name} ${textOf(response)}`));
  };
  const take = async (): Promise<string> => {
    await group.pass();
    return responses.splice(0).join(', ');
  };
  return { group, send, take };
}

describe('an execute call', () => {
  it('shares its overlay with plain writes', async () => {
    const { send, take } = await started();
    send('put', putCall('a', '10'));
    send('first', increment('a'));
    send('swap', putCall('a', '20', 0, [{ family, key: Buffer.from('a'), value: Buffer.from('11') }]));
    send('second', increment('a'));
    expect(await take()).toBe('put done, first 11, swap done, second 21');
  });

  it('returns its first output again after all stores have restarted', async () => {
    const { group, send, take } = await started();
    const requestId = group.name();
    send('first', increment('a'), requestId);
    send('in flight', increment('a'), requestId);
    expect(await take()).toBe('first 1, in flight 1');
    for (const storeId of [1, 2, 3]) group.kill(storeId);
    await group.startAll(false);
    await group.put('a', '5');
    send('again', increment('a'), { ...requestId, isRepeated: true });
    expect([await take(), await group.get('a')]).toEqual(['again 1', '5']);
  });

  it('stays declined for a delayed attempt once a repeated one was declined', async () => {
    const { group, send, take } = await started();
    const requestId = group.name();
    const tooLong = increment('k'.repeat(70_000));
    send('repeated', tooLong, { ...requestId, isRepeated: true });
    expect(await take()).toBe('repeated ');
    send('delayed', increment('a'), requestId);
    expect([await take(), await group.get('a')]).toEqual(['delayed ', undefined]);
  });

  it('is refused without its evaluator or the current epoch', async () => {
    const { group, send, take } = await started();
    send('no epoch', increment('a'), group.name(), 0);
    send('other epoch', increment('a'), group.name(), 2);
    send('unknown', increment('a', 8));
    expect(await take()).toBe('no epoch NOKV_INVALID, other epoch NOKV_EPOCH, unknown NOKV_REFUSED');
  });
});

describe('a reservation', () => {
  it('holds other writers of its rows until its holder has written, and lets the writes go first', async () => {
    const { send, take } = await started();
    send('first', reserve(1, 'a'));
    send('increment', increment('a'));
    send('second', reserve(2, 'ab'));
    send('put', putCall('a', '0'));
    send('other row', putCall('b', '0'));
    expect(await take()).toBe('first done, other row done');
    send('holder', { ...putCall('a', '5'), holder: 1 } as Call);
    expect(await take()).toBe('holder done, increment 6, put done, second done');
  });

  it('goes to the caller that has waited longest, even if that needs several busy rows', async () => {
    const { send, take } = await started();
    send('a', reserve(1, 'a'));
    send('b', reserve(2, 'b'));
    send('young', reserve(3, 'a'));
    send('old', reserve(4, 'ab', 1000, 500));
    expect(await take()).toBe('a done, b done');
    send('release', reserve(1, ''));
    expect(await take()).toBe('release done');
    send('release', reserve(2, ''));
    expect(await take()).toBe('release done, old done');
    send('release', reserve(4, ''));
    expect(await take()).toBe('release done, young done');
  });

  it('ends with its lease, and with the leadership', async () => {
    const { group, send, take } = await started();
    send('first', reserve(1, 'a', 300));
    send('second', reserve(2, 'a', 5000));
    expect(await take()).toBe('first done');
    await group.pass(300);
    expect(await take()).toBe('second done');
    send('put', putCall('a', '0'));
    const { storeId } = (group.leader() as OpenedStore).store.options;
    await group.do({ kind: 'lead', storeId: (storeId % 3) + 1 });
    expect(await take()).toBe('put NOKV_NOT_LEADER');
  });

  it('covers ranges, and refuses a prewrite instead of holding it', async () => {
    const { group, send, take } = await started();
    send('range', reserveRange(1, 'a', 'c'));
    send('inside', reserve(2, 'b'));
    send('outside', putCall('c', '0'));
    expect(await take()).toBe('range done, outside done');
    const [peer] = (group.leader() as OpenedStore).store.peers;
    const transaction = {
      startTs: peer?.region.maxVersion,
      primary: { family, key: Buffer.from('a') },
    };
    send('prewrite', { ...putCall('a', '0'), kind: 'prewrite', transaction } as Call);
    expect(await take()).toBe('prewrite NOKV_CONFLICT');
  });

  it('of a range keeps younger ones off its rows while it waits', async () => {
    const { send, take } = await started();
    send('a', reserve(1, 'a'));
    send('range', reserveRange(2, 'a', 'c', 500));
    send('young', reserve(3, 'b'));
    expect(await take()).toBe('a done');
    send('release', reserve(1, ''));
    expect(await take()).toBe('release done, range done');
    send('release', reserve(2, ''));
    expect(await take()).toBe('release done, young done');
  });

  it('is handed over before a later request can take its rows, and needs no log entry', async () => {
    const { group, send, take } = await started();
    const [peer] = (group.leader() as OpenedStore).store.peers;
    const applied = peer?.region.applied;
    send('first', reserve(1, 'a'));
    send('second', reserve(2, 'a'));
    expect(await take()).toBe('first done');
    send('release', reserve(1, ''));
    send('late', reserve(3, 'a', 1000, 5000));
    expect([await take(), peer?.region.applied]).toEqual(['release done, second done', applied]);
  });

  it('holds up a range delete, and refuses the commit of another holder', async () => {
    const { group, send, take } = await started();
    send('b', reserve(1, 'b'));
    send('x', reserve(2, 'x'));
    send('clear', { ...putCall('z', '0'), clears: [{ family, ...rangeOf('a', 'c') }] } as Call);
    const [peer] = (group.leader() as OpenedStore).store.peers;
    const read = { family, rows: { key: Buffer.from('x') }, since: peer?.region.maxVersion };
    const unchanged = [{ ...read, expiresAt: 0 }];
    send('commit', { ...putCall('b', '0'), unchanged, holder: 2 } as Call);
    expect(await take()).toBe('b done, x done, commit NOKV_CONFLICT');
    send('release', reserve(1, ''));
    expect(await take()).toBe('release done, clear done');
  });

  it('holds up an ingest, unless it covers exactly the keys of that ingest', async () => {
    const { send, take } = await started();
    const key = Buffer.from('a');
    const ingest = { kind: 'assemble', family, key, pieces: [], expiresAt: 0 } as const;
    send('row', reserve(1, 'a'));
    send('ingest', ingest);
    expect(await take()).toBe('row done');
    send('range', reserveRange(2, 'a', 'a\0'));
    send('release', reserve(1, ''));
    expect(await take()).toBe('release done, ingest done, range done');
    send('own ingest', ingest);
    expect(await take()).toBe('own ingest done');
  });

  it('of an ingest in flight keeps later ingests behind a write that reads its rows', async () => {
    const { send, take } = await started();
    const key = Buffer.from('a');
    const ingest = { kind: 'assemble', family, key, pieces: [], expiresAt: 0 } as const;
    send('first', ingest);
    send('swap', putCall('a', '1', 0, [{ family, key, value: NOTHING }]));
    send('second', ingest);
    expect([await take(), await take()].filter(Boolean).join(', ')).toBe('first done, swap done, second done');
  });

  it('lets the transaction whose locks it waits for prewrite further rows', async () => {
    const { group, send, take } = await started();
    const [peer] = (group.leader() as OpenedStore).store.peers;
    const primary = { family, key: Buffer.from('a') };
    const lock = { kind: 'prewrite', transaction: { startTs: peer?.region.maxVersion, primary } };
    send('first batch', { ...putCall('a', '0'), ...lock } as Call);
    expect(await take()).toBe('first batch done');
    send('both', reserve(1, 'ab'));
    send('second batch', { ...putCall('b', '0'), ...lock } as Call);
    expect(await take()).toBe('both NOKV_KEY_LOCKED, second batch done');
  });
});

it('stored outputs are dropped oldest first when they exceed their budget', () => {
  const outputs = new StoredOutputs(128 * 1024);
  const offsets = [1, 2, 3, 4, 5].map((seq) => outputs.add(seq, Buffer.alloc(30_000, seq)));
  const firstBytes = (): unknown[] => offsets.map((offset, i) => outputs.find(i + 1, offset)?.[0]);
  expect(firstBytes()).toEqual([undefined, undefined, 3, 4, 5]);
  outputs.dropBefore(5);
  expect([firstBytes(), outputs.bytes]).toEqual([[...Array<undefined>(4), 5], 64 * 1024]);
});
