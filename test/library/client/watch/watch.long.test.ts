/** `watch` on a cluster of simulated machines. */

import { describe, expect, it } from 'vitest';
import { KEY_BYTES_MAX } from '../../../../src/base/limits.js';
import type { Change } from '../../../../src/base/rows/change.js';
import type { ClusterWatch } from '../../../../src/library/client/index.js';
import { type SimulatedCluster, startCluster, timesOf } from '../../../support/simulated-cluster.js';
import { SimulatedWorld } from '../../../support/simulated-world.js';
import { text } from '../../../support/utf8.js';
import { intercept, refusal } from '../support/intercept.js';

function shown(change: Change | undefined): string {
  if (change === undefined) return 'end';
  if (change.type === 'deleteRange') return 'range';
  const value = change.type === 'put' ? `=${text(change.value)}` : ' gone';
  return `${text(change.key)}${value}${change.isWhole ? '' : ' +'}`;
}

/** Returns the next changes as strings. */
async function take(world: SimulatedCluster, watch: ClusterWatch, count: number): Promise<string[]> {
  const found: string[] = [];
  while (found.length < count) {
    const { value } = await world.settled(watch.next());
    found.push(shown(value));
  }
  return found;
}

describe.each([
  ['one region', []],
  ['several regions', ['g', 'n', 't']],
])('watch of %s', (_, cuts) => {
  it('handles the empty key in a transaction, in a token, and at the end of a page', async () => {
    const world = await startCluster({ cuts });
    const db = await world.connect();
    const watch = db.watch();
    const written = db.transaction(
      async (txn) => {
        expect(await txn.get('')).toBeUndefined();
        txn.put('', '0');
        txn.put('z', '1');
        expect(await txn.scan({ reverse: true }).take(3)).toHaveLength(2);
      },
      { isolation: 'serializable' },
    );
    await world.settled(written);
    const { value: first } = await world.settled(watch.next());
    expect(shown(first)).toBe('=0 +');
    expect(await take(world, db.watch({ after: first?.token }), 1)).toEqual(['z=1']);
    await world.settled(db.put('', new Uint8Array(5 << 20)));
    for (const reverse of [false, true]) {
      const rows = await world.settled(db.scan({ reverse }).take(5));
      expect(rows.map(({ key }) => text(key))).toEqual(reverse ? ['z', ''] : ['', 'z']);
    }
    await world.settled(db.close());
  });

  it('delivers the writes after the call, and none from before', async () => {
    const world = await startCluster({ cuts });
    const db = await world.connect();
    await world.settled(db.put('a', 'old'));
    const watch = db.watch();
    await world.settled(db.put('a', '1'));
    await world.settled(
      db.batch([
        { type: 'put', key: 'z', value: '2' },
        { type: 'del', key: 'a' },
      ]),
    );
    await world.settled(db.put('h', '3', { ttlMs: 1000 }));
    expect(await take(world, watch, 4)).toEqual(['a=1', 'a gone +', 'z=2', 'h=3']);
    await world.settled(db.close());
  });
});

describe('a watcher', () => {
  it.each([[[]], [['g']]])('promptly receives a write after an idle period, split at %j', async (cuts) => {
    // Some packets are slow by chance, and would be taken for a pause of the watch.
    const link = { delayUs: 100, jitterUs: 400, bytesPerUs: 100, lossPerMille: 0, isSteady: true };
    const delaysUs: number[] = [];
    for (let seed = 1; seed <= 5; seed++) {
      const world = await startCluster({ seed: new SimulatedWorld(seed, link), cuts });
      const db = await world.connect();
      const watch = db.watch();
      const next = watch.next();
      await world.pass(25_000);
      await world.settled(db.put('a', '1'));
      const beganUs = world.world.nowUs;
      await world.settled(next);
      delaysUs.push(world.world.nowUs - beganUs);
      await world.settled(db.close());
    }
    // A single delay may include a simulated step that is slow by chance, so the median counts.
    expect(delaysUs.sort((a, b) => a - b)[2]).toBeLessThan(10_000);
  });

  it('receives writes that arrive while it requests a timestamp from an unavailable PD', async () => {
    const world = await startCluster({ seed: 11, cuts: ['g'] });
    const db = await world.connect();
    const watch = db.watch();
    await world.settled(db.put('a', '0'));
    expect(await take(world, watch, 1)).toEqual(['a=0']);
    const next = watch.next();
    world.kill('pd');
    let isAsking = false;
    intercept((call, handle) => {
      isAsking ||= call.kind === 'timestamp';
      return handle();
    });
    await world.until(() => isAsking);
    await world.settled(db.put('a', '1'));
    await world.settled(db.put('z', '1'));
    expect(shown((await world.settled(next, 2_000)).value)).toBe('a=1');
    await world.settled(db.close());
  });

  it.each(['down', 'behind'])('gets whole transactions from a leader that was %s at the call', async (state) => {
    const world = await startCluster({ seed: 12, cuts: ['g'] });
    const db = await world.connect();
    const putPair = (value: string): Promise<void> =>
      world.settled(db.batch(['a', 'z'].map((key) => ({ type: 'put', key, value }))));
    await world.pass(1_000);
    world.kill(2);
    await putPair('old');
    await world.pass(1_000);
    const heal = intercept((call, handle) =>
      call.kind === 'changes' ? refusal('NOKV_BUSY', { isRetryable: true }) : handle(),
    );
    if (state === 'behind') await world.restart(2);
    await world.pass(5);
    const watch = db.watch();
    await world.pass(100);
    if (state === 'down') await world.restart(2);
    await world.pass(1_000);
    const admin = world.admin();
    await world.settled(admin.transferLeader(1, 2));
    await world.settled(admin.transferLeader(2, 3));
    heal();
    await putPair('new');
    expect(await take(world, watch, 4)).toEqual(['a=old +', 'z=old', 'a=new +', 'z=new']);
    await world.settled(db.close());
  });

  it('receives no part of an earlier transaction from a region that is merged after the call', async () => {
    const world = await startCluster({ seed: 13, cuts: ['g', 'n'] });
    const db = await world.connect();
    const putPair = (value: string): Promise<void> =>
      world.settled(db.batch(['h', 'z'].map((key) => ({ type: 'put', key, value }))));
    await putPair('old');
    await world.pass(1_000);
    const heal = intercept((call, handle) =>
      call.kind === 'changes' ? refusal('NOKV_BUSY', { isRetryable: true }) : handle(),
    );
    const watch = db.watch();
    await world.settled(world.admin().merge(2, 1));
    heal();
    await putPair('new');
    expect(await take(world, watch, 2)).toEqual(['h=new +', 'z=new']);
    await world.settled(db.close());
  });

  it('ends when its loop exits, its signal aborts, or its client closes', async () => {
    const world = await startCluster({ seed: 5, cuts: ['g'] });
    const db = await world.connect();
    const left = db.watch();
    const waiting = left.next();
    await world.settled(left.return());
    expect(await world.settled(waiting)).toEqual({ done: true, value: undefined });
    const control = new AbortController();
    const aborted = world.settled(db.watch({ signal: control.signal }).next());
    control.abort(new Error('enough'));
    await expect(aborted).rejects.toThrow('enough');
    const closed = db.watch({ prefix: 'a' });
    const last = closed.next();
    await Promise.all([
      expect(world.settled(last)).rejects.toMatchObject({ code: 'NOKV_CLOSED' }),
      world.settled(db.close()),
    ]);
    expect(await closed.next()).toEqual({ done: true, value: undefined });
    expect(() => db.watch()).toThrow('closed');
  });

  it('sends no more requests after it was left between two retries', async () => {
    const world = await startCluster({ seed: 5 });
    const db = await world.connect();
    await world.settled(db.put('a', '1'));
    let requests = 0;
    // Without a status response, each retry pauses for 50 ms.
    intercept((call) => {
      if (call.kind === 'changes') requests++;
      return refusal('NOKV_EPOCH');
    });
    const watch = db.watch();
    await world.pass(25);
    await world.settled(watch.return());
    await world.pass(1000);
    expect(requests).toBe(1);
  });

  it('refuses invalid tokens and unknown options', async () => {
    const world = await startCluster({ seed: 6 });
    const db = await world.connect();
    for (const after of ['', 'c', 'x12', 'c12.', 'c12.1%', 'C12']) {
      expect(() => db.watch({ after }), after).toThrow('not a cluster token');
    }
    const longKey = Buffer.alloc(KEY_BYTES_MAX + 1).toString('base64url');
    expect(() => db.watch({ after: `c12.1${longKey}` })).toThrow('not a cluster token');
    expect(() => db.watch({ from: 'a' } as object)).toThrow('unknown name "from"');
    expect(() => db.watch({ columnFamily: 'none' as 'lock' })).toThrow('no such family');
    await world.settled(db.close());
  });

  it('resumes after its token in a range that has long been unchanged', async () => {
    const world = await startCluster({
      seed: 7,
      cuts: ['g', 'n'],
      times: timesOf(500),
      pd: { times: timesOf(500) },
    });
    const db = await world.connect();
    const watch = db.watch({ gte: 'a', lt: 'p' });
    const first = watch.next();
    // These writes are outside the watched range.
    for (let i = 0; i < 14; i++) {
      await world.settled(db.put('z', `${i}`));
      await world.pass(60_000);
    }
    const { token } = watch;
    await world.settled(watch.return());
    await first;
    expect(watch.token).toBe(token);
    const again = db.watch({ gte: 'a', lt: 'p', after: token ?? '' });
    await world.settled(db.put('h', '1'));
    expect(await take(world, again, 1)).toEqual(['h=1']);
    await world.settled(db.close());
  });

  it('costs an idle node little, even with a thousand others', async () => {
    const world = await startCluster({ seed: 8 });
    const db = await world.connect();
    const watches = Array.from({ length: 1000 }, (_, i) => db.watch({ prefix: `w${i}.` }));
    const nextChanges = watches.map((watch) => watch.next());
    await world.pass(2_000);
    const before = world.requests();
    await world.pass(20_000);
    expect(world.requests() - before).toBeLessThan(3_000);
    const operations = watches.map((_, i) => ({ type: 'put', key: `w${i}.x`, value: 'v' }) as const);
    const beganUs = world.world.nowUs;
    await world.settled(db.batch(operations));
    const changes = await world.settled(Promise.all(nextChanges));
    expect(new Set(changes.map(({ value }) => shown(value))).size).toBe(1000);
    expect(world.world.nowUs - beganUs).toBeLessThan(100_000);
    await world.settled(db.close());
  });

  it('that is slow buffers one page, and delays no other watcher', async () => {
    const world = await startCluster({ seed: 9, cuts: ['g'] });
    const db = await world.connect();
    const [slow, quick] = [db.watch(), db.watch()];
    const count = 40;
    await take(world, slow, 0);
    const value = 'x'.repeat(100_000);
    for (let i = 0; i < count; i++) await world.settled(db.put(`a${i + 10}`, value));
    for (const watch of [quick, slow]) {
      const keys = (await take(world, watch, count)).map((change) => change.slice(0, 3));
      expect(keys).toEqual(Array.from({ length: count }, (_, i) => `a${i + 10}`));
    }
    await world.settled(db.close());
  });
});
