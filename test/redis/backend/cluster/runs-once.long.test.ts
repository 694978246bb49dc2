/** A command that has had an effect, or may have had one, is never run again and never reported as not done. */

import { describe, expect, it, vi } from 'vitest';
import { SILENT_LOG } from '../../../../src/base/env.js';
import { ConflictError, NokvError, TimeoutError } from '../../../../src/base/errors.js';
import type { Result } from '../../../../src/cluster/rpc/messages/calls.js';
import { CLEAR_REFUSED, type WriteCall } from '../../../../src/cluster/rpc/messages/kv.js';
import { createNodeEnv } from '../../../../src/env/node-env.js';
import { rowKeyOf } from '../../../../src/redis/rows/row-keys.js';
import { embedded, type Peer, Peers } from '../../push/peers.js';
import { OneNodeCluster } from './cluster-fixture.js';

type OnWrite = (call: Pick<WriteCall, 'clears' | 'operations'>, send: () => Promise<Result>) => Promise<Result>;

const FLUSHES = ['FLUSHDB', 'FLUSHALL', "EVAL return(redis.call('FLUSHDB')) 0"];
const tooManyRows = (outcome: 'none' | 'unknown'): NokvError =>
  new NokvError('NOKV_INVALID', 'Cannot clear', { outcome, details: { reason: CLEAR_REFUSED } });

/** The reply of EXEC. */
async function exec(client: Peer, ...commands: string[]): Promise<string> {
  await client.ask('MULTI', ...commands);
  return client.ask('EXEC');
}

describe.each([
  ['one region', []],
  ['four regions', ['f', 'p', rowKeyOf(1, Buffer.from('m'))]],
])('on %s', (_name, cuts) => {
  const cluster = OneNodeCluster.forTests(undefined, cuts);

  /** Two clients at different gateways. The writes of the first gateway go through `onWrite`. */
  async function clients(onWrite: OnWrite): Promise<{ client: Peer; other: Peer }> {
    const env = createNodeEnv({ log: SILENT_LOG });
    const step = (): Promise<void> => env.clock.sleep(1);
    const other = await new Peers(env, await cluster.serve(), step).after('MSET a 1 k 2 z 3');
    const { backend, cluster: reached } = await cluster.reach();
    const run = reached.calls.run.bind(reached.calls);
    vi.spyOn(reached.calls, 'run').mockImplementation((name, call, bytes) => {
      const send = (): Promise<Result> => run(name, call, bytes);
      if (call.kind === 'execute' && !call.isReadOnly) return onWrite({ operations: [] }, send);
      return call.kind === 'write' ? onWrite(call, send) : send();
    });
    return { client: new Peers(env, backend, step).connect(), other };
  }

  it('runs the deletes of a batch again if a full store has refused the batch for its other writes', async () => {
    const { client, other } = await clients(({ operations }, send) => {
      if (operations.length > 0 && operations.every(({ type }) => type === 'del')) return send();
      throw new NokvError('NOKV_NO_SPACE', 'Cannot write', { outcome: 'none' });
    });
    expect(await client.ask('SET b 1', 'DEL a', 'SET c 1', 'GET b')).toMatch(/^MISCONF .*, 1, MISCONF .*, nil$/);
    expect(await other.ask('EXISTS a b c')).toBe('0');
  });

  /** Refuses the first flush as a large database does. `beforeCommit` runs between the sweep and the last write. */
  function largeDatabase(beforeCommit?: () => Promise<unknown>): OnWrite {
    let flushes = 0;
    return async ({ clears = [] }, send) => {
      if (clears.length > 0 && ++flushes === 1) throw tooManyRows('none');
      if (clears.length > 0) await beforeCommit?.();
      return send();
    };
  }

  it.each(FLUSHES)('a large %s keeps its place in a watched transaction', async (flush) => {
    const { client, other } = await clients(largeDatabase());
    await client.ask('WATCH k');
    expect(await exec(client, 'GET a', 'DBSIZE', flush, 'INCR k')).toBe('[1 3 OK 1]');
    expect(await other.ask('KEYS *', 'GET k')).toBe('[k], 1');
  });

  it('a large flush deletes nothing when a watched key has changed', async () => {
    const { client, other } = await clients(largeDatabase());
    await client.ask('WATCH k');
    await other.ask('SET k 5');
    expect(await exec(client, 'FLUSHDB', 'SET k 6')).toBe('nil');
    expect(await other.ask('MGET a k z')).toBe('[1 5 3]');
  });

  it('a large flush answers UNKNOWN when a watched key changes after it has begun', async () => {
    const { client, other }: { client: Peer; other: Peer } = await clients(largeDatabase(() => other.ask('INCR k')));
    await client.ask('WATCH k');
    expect(await exec(client, 'FLUSHDB', 'SET k 0')).toMatch(/^UNKNOWN .*deleted some or all/);
    expect(await other.ask('MGET a k z')).toBe('[nil 3 nil]');
  });

  it('a large flush answers UNKNOWN for a later failure, and fails no other command', async () => {
    const timeout = new TimeoutError('Cannot write: no leader', { outcome: 'none' });
    const { client } = await clients(largeDatabase(() => Promise.reject(timeout)));
    const replies = await client.ask('SET b 1', FLUSHES[2] as string, 'SET c 1');
    expect(replies).toMatch(/^OK, UNKNOWN .*no leader.*, OK$/);
  });

  it('a flush of a database that spans regions leaves the other databases', async () => {
    const { client } = await clients((_call, send) => send());
    await client.ask('SELECT 1', 'MSET a 1 z 1');
    expect(await client.ask('FLUSHDB', 'DBSIZE', 'SELECT 0', 'DBSIZE')).toBe('OK, 0, OK, 3');
  });

  const givenUp = new ConflictError({ reason: 'history', key: null, startTs: 1, conflictTs: 0 });
  it.each([
    Object.assign(givenUp, { outcome: 'unknown' }),
    new NokvError('NOKV_CHANGED', 'Cannot write', { outcome: 'unknown' }),
    new NokvError('NOKV_BUSY', 'Cannot write', { outcome: 'unknown' }),
    tooManyRows('unknown'),
  ])('a write that ends in $code with an unknown outcome runs once', async (error) => {
    let writes = 0;
    const { client, other } = await clients(async (_call, send) => {
      const result = await send();
      if (++writes === 1) throw error;
      return result;
    });
    expect(await exec(client, 'INCR a', 'INCR z')).toMatch(/^UNKNOWN /);
    expect(await other.ask('MGET a z')).toBe('[2 4]');
  });

  it('a message that has reached local subscribers only is answered with UNKNOWN', async () => {
    const timeout = new TimeoutError('Cannot write: no leader', { outcome: 'none' });
    const { client } = await clients(() => Promise.reject(timeout));
    await client.ask('HELLO 3', 'SUBSCRIBE c');
    client.send('PUBLISH c hello');
    const replies = await client.read(2);
    expect(replies).toContain('>[message c hello]');
    expect(replies).toMatch(/UNKNOWN .*Some subscribers/);
  });
});

describe('embedded', () => {
  it.each(FLUSHES)('a large %s is done in its place, or not at all', async (flush) => {
    const { client, peers } = await embedded();
    await client.ask(`MSET ${Array.from({ length: 2000 }, (_, i) => `k${i} 1`).join(' ')}`);
    await client.ask('WATCH k0');
    await peers.after('SET k0 2');
    expect(await exec(client, flush, 'SET k0 3')).toBe('nil');
    expect(await client.ask('DBSIZE', 'WATCH k0')).toBe('2000, OK');
    expect(await exec(client, 'GET k0', flush, 'INCR k0')).toBe('[2 OK 1]');
    expect(await client.ask('KEYS *')).toBe('[k0]');
  });
});
