/** Blocking commands on an embedded store. */

import { describe, expect, it, vi } from 'vitest';
import { embedded } from './peers.js';

describe('blocked clients', () => {
  it('are served in their order, before the next command, through chains', async () => {
    const { peers, client } = await embedded();
    const first = await peers.blocked('BLMOVE a b LEFT LEFT 0', 'PING');
    const second = await peers.blocked('BLPOP x a a 0');
    const third = await peers.blocked('BLPOP a 0');
    const chained = await peers.blocked('BLPOP b 0');
    expect(await client.ask('RPUSH a 1 2', 'EXISTS a b')).toBe('2, 0');
    expect([await first.read(2), await second.read(), await chained.read()]).toEqual(['1, PONG', '[a 2]', '[b 1]']);
    expect(third.take()).toBeUndefined();
    expect(await client.ask('INFO clients')).toContain('blocked_clients:1\r');
    expect(await client.ask('INFO clients')).toContain('total_blocking_keys:1\r\ntotal_blocking_keys_on_nokey:0\r');
  });

  it('see only the end of a transaction, their own database, and their own type', async () => {
    const { peers, client } = await embedded();
    const waiter = await peers.blocked('BLPOP a 0');
    await client.ask('MULTI', 'RPUSH a 1', 'DEL a', 'SET a v', 'EXEC', 'DEL a');
    await client.ask('SELECT 1', 'RPUSH a 2');
    expect(waiter.take()).toBeUndefined();
    await client.ask('MOVE a 0');
    expect(await waiter.read()).toBe('[a 2]');
  });

  it('end by their timeout or CLIENT UNBLOCK, and are never idle', async () => {
    const { peers, env } = await embedded({ timeoutSeconds: 1 });
    const short = await peers.blocked('BLPOP a 5');
    const long = await peers.blocked('BLPOP a 9000000');
    await env.clock.run(4999);
    expect(short.take()).toBeUndefined();
    await env.clock.run(1);
    expect(await short.read()).toBe('nil');
    expect(await short.ask('CLIENT LIST ID 3')).toContain('flags=b');
    expect(await short.ask('CLIENT UNBLOCK 3 ERROR', 'CLIENT UNBLOCK 3')).toBe('1, 0');
    expect(await long.read()).toMatch(/^UNBLOCKED/);
  });

  it('pop nothing and run no further command once they have disconnected', async () => {
    const { peers, client } = await embedded();
    await peers.blocked('BLPOP a 0');
    const ended = await peers.blocked('BLPOP a 0', 'SET late 1');
    expect(ended.socket.isReading).toBe(true);
    ended.socket.sendEnd();
    (await peers.blocked('BLPOP a 0')).socket.reset();
    await peers.step();
    expect(await client.ask('CLIENT KILL ID 2', 'RPUSH a 1', 'LLEN a', 'GET late')).toBe('1, 1, 1, nil');
    expect([...peers.gateway.waitLines.all()]).toEqual([]);
  });

  it('pop nothing if they disconnect while CLIENT PAUSE delays their pop', async () => {
    const { peers, client } = await embedded();
    await client.ask('RPUSH a 1', 'CLIENT PAUSE 10000 WRITE');
    const worker = await peers.blocked('BLPOP a 0', 'SET late 1');
    // A real socket reports its end only while it is being read.
    expect(worker.socket.isReading).toBe(true);
    worker.socket.sendEnd();
    await client.ask('CLIENT UNPAUSE');
    expect(await worker.read()).toBe('closed');
    expect(await client.ask('LLEN a', 'GET late')).toBe('1, nil');
  });

  it('do not delay an orderly stop', async () => {
    const { peers } = await embedded();
    const waiter = await peers.blocked('SET k v', 'BLPOP a 0');
    await peers.gateway.close(3000);
    expect(await waiter.read(2)).toBe('OK, closed');
  });

  it('get no element of a failed commit, and are woken for an element that it restores', async () => {
    const { peers, client, env } = await embedded();
    await client.ask('RPUSH back 1');
    const served = await peers.blocked('BLPOP a 0');
    const late = peers.connect();
    env.fs.setCapacity(env.fs.usedBytes);
    client.send(`RPUSH a ${'x'.repeat(9000)}`, 'LPOP back');
    late.send('BLPOP back 0');
    expect(await served.read()).toMatch(/^MISCONF/);
    expect(await late.read()).toBe('[back 1]');
  });

  it('cost no command closure for other keys and two for an element, even if there are 10,000', async () => {
    const { peers, client, backend } = await embedded({ clientsMax: 20_000 });
    for (let i = 0; i < 10_000; i++) peers.connect().send(`BLPOP shared own${i} 0`);
    const bodies = vi.spyOn(backend, 'updateAtOnce');
    await client.ask('INCR k', 'RPUSH other 1');
    expect(bodies).toHaveBeenCalledTimes(2);
    await client.ask('RPUSH shared 1');
    expect(bodies).toHaveBeenCalledTimes(5);
  });

  it('of a consumer group are not tried after one that has found nothing', async () => {
    const { peers, client, backend } = await embedded();
    await client.ask('XGROUP CREATE s g $ MKSTREAM', 'XGROUP CREATE s h $');
    for (let i = 0; i < 50; i++) await peers.blocked(`XREADGROUP GROUP g c${i} BLOCK 0 STREAMS s >`);
    const other = await peers.blocked('XREADGROUP GROUP h c BLOCK 0 STREAMS s >');
    const bodies = vi.spyOn(backend, 'updateAtOnce');
    await client.ask('XADD s 1-1 f v');
    expect(await other.read()).toBe('[[s [[1-1 [f v]]]]]');
    expect(bodies).toHaveBeenCalledTimes(4);
  });

  it.each(['DEL s', 'SET s v', 'RENAME s t', 'FLUSHALL', 'PEXPIRE s 50', 'SWAPDB 0 1'])(
    'of a consumer group learn that the stream is gone after %s; plain readers keep waiting',
    async (command) => {
      const { peers, client, env } = await embedded();
      await client.ask('XGROUP CREATE s g $ MKSTREAM');
      const plain = await peers.blocked('XREAD BLOCK 0 STREAMS s $');
      const member = await peers.blocked('XREADGROUP GROUP g c BLOCK 0 STREAMS s >');
      expect(await client.ask(command)).toMatch(/^(OK|1)$/);
      await env.clock.run(200);
      expect(await member.read()).toMatch(command === 'SET s v' ? /^WRONGTYPE/ : /^NOGROUP No such key/);
      await client.ask('DEL s', 'XADD s 1-1 f v');
      expect(await plain.read()).toBe('[[s [[1-1 [f v]]]]]');
    },
  );
});
