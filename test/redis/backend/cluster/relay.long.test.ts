/** Messages, events and wake-ups between the gateways of a cluster. Leaders die in scripts/drivers/redis-relay.mjs. */

import { describe, expect, it, vi } from 'vitest';
import { SILENT_LOG } from '../../../../src/base/env.js';
import { NokvError } from '../../../../src/base/errors.js';
import { createNodeEnv } from '../../../../src/env/node-env.js';
import { WatchCalls } from '../../../../src/library/client/watch/watch-calls.js';
import { Peers } from '../../push/peers.js';
import { OneNodeCluster } from './cluster-fixture.js';

const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

describe.each([
  ['one region', []],
  ['three regions', ['f', 'p']],
])('two gateways on %s', (_name, cuts) => {
  const cluster = OneNodeCluster.forTests(undefined, cuts);

  async function gateways(): Promise<[Peers, Peers]> {
    const env = createNodeEnv({ log: SILENT_LOG });
    const one = async (): Promise<Peers> => new Peers(env, await cluster.serve(), () => env.clock.sleep(1));
    return [await one(), await one()];
  }

  it('count the subscribers of both, and go on without a gateway that is gone', async () => {
    const [here, there] = await gateways();
    await here.after('SUBSCRIBE a');
    await there.after('SUBSCRIBE a', 'SSUBSCRIBE b');
    const leaving = await there.after('SUBSCRIBE a', 'SUBSCRIBE b');
    const counts = (peers: Peers): Promise<string> =>
      peers.connect().ask('PUBSUB numsub a b c', 'PUBSUB SHARDNUMSUB a b');
    const longWait = { timeout: 20_000 };
    await expect.poll(() => counts(here), longWait).toBe('[a 3 b 1 c 0], [a 0 b 1]');
    await leaving.ask('UNSUBSCRIBE a');
    await expect.poll(() => counts(here), longWait).toBe('[a 2 b 1 c 0], [a 0 b 1]');
    const gone = await cluster.serve();
    gone.relay.answerCounts(() => 10);
    await expect.poll(() => counts(there), longWait).toBe('[a 12 b 11 c 10], [a 10 b 11]');
    await gone.relay.close();
    expect(await there.connect().ask('PUBSUB NUMSUB c')).toBe('[c 0]');
  });

  // Each test of a cache has keys of its own. A gateway may receive writes from just before its first tracked read,
  // such as the deletion of the keys of the previous test.
  it.each([
    ['GET k1', 'SET k1 1', '[k1]'],
    ['GET ', 'SET  1', '[]'],
    ['SELECT 3,HGET h f', 'SELECT 3,HSET h f 1', '[h]'],
    ['SET k2 1,GET k2', 'FLUSHALL', '[k2]'],
    ['MULTI,SET k3 1 PX 50,GET k3,EXEC', 'PING', '[k3]'],
    ['CLIENT TRACKING OFF,CLIENT TRACKING ON BCAST PREFIX z', 'MSET a 1 z1 1', '[z1]'],
  ])('invalidate a cache: %s, then %s at the other one', async (reads, writes, keys) => {
    const [here, there] = await gateways();
    const cache = await here.after('HELLO 3', 'CLIENT TRACKING ON', ...reads.split(','));
    await there.after(...writes.split(','));
    expect(await cache.read()).toBe(`>[invalidate ${keys}]`);
  });

  it('invalidate a read whose reply arrives after the change event of a later write', async () => {
    const [here, there] = await gateways();
    const witness = await here.after('HELLO 3', 'CLIENT TRACKING ON', 'GET k4');
    const cache = await here.after('HELLO 3', 'CLIENT TRACKING ON');
    const { backend } = here.gateway;
    const update = backend.update.bind(backend);
    vi.spyOn(backend, 'update').mockImplementationOnce(async (...args) => {
      const result = await update(...args);
      await there.after('SET k4 1');
      await witness.read();
      return result;
    });
    cache.send('GET k4');
    expect(await cache.read(2)).toBe('nil, >[invalidate [k4]]');
  });

  it('do not invalidate a short string that its writer has read back', async () => {
    const [here, there] = await gateways();
    const cache = await here.after('HELLO 3', 'CLIENT TRACKING ON NOLOOP');
    await cache.ask('MULTI', 'SET k5 1 EX 100', 'MGET k5 l', 'EXEC');
    await there.after('SET l 1');
    expect(await cache.read()).toBe('>[invalidate [l]]');
  });

  it('deliver each message once and in order, also when its transaction runs again', async () => {
    const both = await gateways();
    const listeners = await Promise.all(both.map((peers) => peers.after('PSUBSCRIBE c?')));
    const publish = (peers: Peers, from: number): Promise<unknown> =>
      peers.after(
        ...numbers(100).flatMap((i) => [
          'MULTI',
          `PUBLISH c${from} ${2 * i}`,
          'INCR n',
          'EXEC',
          `PUBLISH c${from} ${2 * i + 1}`,
        ]),
      );
    await Promise.all(both.map(publish));
    for (const listener of listeners) {
      const heard = (await listener.read(400)).split(', ');
      for (const channel of ['c0', 'c1']) {
        expect(heard.filter((one) => one.includes(channel))).toEqual(
          numbers(200).map((i) => `[pmessage c? ${channel} ${i}]`),
        );
      }
    }
    expect(await both[0].connect().ask('KEYS *')).toBe('[n]');
  });

  it('pass on a long message, and refuse one that is too long', async () => {
    const [here, there] = await gateways();
    const listener = await there.after('SSUBSCRIBE c');
    const publish = (mib: number): string => `SPUBLISH c ${'x'.repeat(mib * 2 ** 20)}`;
    expect(await here.connect().ask(publish(15), publish(2))).toMatch(/^ERR too large .*, 0$/);
    expect((await listener.read()).length).toBe('[smessage c ]'.length + 2 * 2 ** 20);
  });

  it('deliver the events of each other, and one event for each expired key', async () => {
    const [here, there] = await gateways();
    const enable = 'CONFIG SET notify-keyspace-events E$x';
    const listeners = [await here.after(enable, 'PSUBSCRIBE __*'), await there.after(enable, 'PSUBSCRIBE __*')];
    await here.after('MULTI', 'SET kept v PX 100', 'PERSIST kept', 'SELECT 2', 'SET k v PX 200', 'EXEC');
    for (const listener of listeners) {
      expect((await listener.read(3)).replaceAll('pmessage __* __keyevent', '')).toBe(
        '[@0__:set kept], [@2__:set k], [@2__:expired k]',
      );
    }
    await here.after('PUBLISH __ end');
    for (const listener of listeners) expect(await listener.read()).toBe('[pmessage __* __ end]');
  });

  it('serve the clients of a gateway in their order, through chains across both', async () => {
    const [here, there] = await gateways();
    const mover = await there.blocked('BLMOVE a z LEFT LEFT 0', 'EXISTS a');
    const chained = await here.blocked('BLPOP z 0');
    (await there.blocked('BLPOP a 0')).socket.sendEnd();
    const last = await there.blocked('BLPOP g a 0');
    await here.after('RPUSH a 1 2 3');
    expect([await mover.read(2), await chained.read(), await last.read()]).toEqual(['1, 1', '[z 1]', '[a 2]']);
  });

  it('give each element to one client, while timeouts race the pushes', async () => {
    const both = await gateways();
    const taken: number[] = [];
    const work = async (peers: Peers): Promise<void> => {
      const worker = peers.connect();
      while (taken.length < 40) {
        const reply = await worker.ask('BLPOP a z 0.005');
        if (reply !== 'nil') taken.push(Number(reply.slice(3, -1)));
      }
    };
    const working = Promise.all([...both, ...both].map(work));
    for (const i of numbers(40)) await both[i % 2]!.after(`RPUSH ${i % 3 === 0 ? 'a' : 'z'} ${i}`);
    await working;
    expect(taken.sort((a, b) => a - b)).toEqual(numbers(40));
  });

  it('wake the clients of more keys than they watch one by one', async () => {
    const [here, there] = await gateways();
    const watches = vi.spyOn(WatchCalls.prototype, 'enter');
    const keys = ['', ...numbers(400).map((i) => `${i}:reply:queue`)];
    const waiters = await Promise.all(keys.map((key) => there.blocked(`BLPOP ${key} 0`)));
    expect(watches.mock.calls.length).toBeLessThan(200);
    watches.mockRestore();
    await here.after(...keys.map((key) => `RPUSH ${key} v`));
    for (const [i, key] of keys.entries()) expect(await waiters[i]!.read()).toBe(`[${key} v]`);
  });

  it.each(['SET s v', 'FLUSHALL', 'PEXPIRE s 50'])(
    'notify a blocked consumer of %s at the other gateway',
    async (command) => {
      const [here, there] = await gateways();
      const client = await here.after('XGROUP CREATE s g $ MKSTREAM');
      const read = 'XREADGROUP GROUP g c BLOCK 0 STREAMS s >';
      const first = await there.blocked(read);
      const second = await there.blocked(read);
      await client.ask('XADD s 1-1 f v');
      expect(await first.read()).toBe('[[s [[1-1 [f v]]]]]');
      await client.ask(command);
      expect(await second.read()).toMatch(command === 'SET s v' ? /^WRONGTYPE/ : /^NOGROUP No such key/);
    },
  );

  it('close the connection of a subscriber that may have missed messages', async () => {
    const [here] = await gateways();
    const gone = new NokvError('NOKV_HISTORY_GONE', 'Cannot go on');
    const ask = vi.spyOn(WatchCalls.prototype, 'fetch').mockRejectedValueOnce(gone);
    const listener = await here.after('SUBSCRIBE c');
    ask.mockRestore();
    expect(await listener.read()).toBe('closed');
  });
});
