/** Messages, keyspace events and MONITOR at one gateway. */

import { describe, expect, it } from 'vitest';
import { checkPastExpiries } from './past-expiries.js';
import { embedded } from './peers.js';

describe('publish and subscribe', () => {
  it('delivers by channel, pattern and shard channel, and counts each apart', async () => {
    const { peers, client } = await embedded();
    const listener = peers.connect();
    expect(await listener.ask('SUBSCRIBE ab', 'PSUBSCRIBE a*', 'SSUBSCRIBE ab')).toBe(
      '[subscribe ab 1], [psubscribe a* 2], [ssubscribe ab 1]',
    );
    expect(await client.ask('PUBLISH ab 1', 'PUBLISH b 2', 'SPUBLISH ab 3')).toBe('2, 0, 1');
    expect(await listener.read(3)).toBe('[message ab 1], [pmessage a* ab 1], [smessage ab 3]');
    expect(await client.ask('PUBSUB CHANNELS', 'PUBSUB NUMSUB ab b', 'PUBSUB NUMPAT')).toBe('[ab], [ab 1 b 0], 1');
    expect(await client.ask('CLIENT LIST TYPE pubsub')).toMatch(/^id=2 .*flags=P db=0 sub=1 psub=1 ssub=1 .*\n$/);
    expect(await client.ask('CLIENT KILL TYPE pubsub', 'PUBLISH ab 4')).toBe('1, 0');
  });

  it('allows a subscriber few commands in RESP2, and all in RESP3', async () => {
    const { peers } = await embedded();
    const two = await peers.after('SUBSCRIBE a');
    expect(await two.ask('GET k')).toMatch(/^ERR Can't execute 'get': only/);
    expect(await two.ask('EXEC')).toMatch(/^EXECABORT .* because of: Can't execute 'exec'/);
    expect(await two.ask('PING', 'RESET', 'GET k', 'UNSUBSCRIBE')).toBe('[pong ], RESET, nil, [unsubscribe nil 0]');
    const three = await peers.after('HELLO 3', 'SUBSCRIBE a');
    three.send('SET k v', 'PUBLISH a m', 'CLIENT REPLY OFF', 'PUBLISH a n', 'UNSUBSCRIBE');
    expect(await three.read(5)).toBe('OK, 1, >[message a m], >[message a n], >[unsubscribe a 0]');
  });

  it('sends a message with its commit, in the order of the commands', async () => {
    const { peers, client } = await embedded();
    const listener = await peers.after('SUBSCRIBE a');
    client.send('MULTI', 'SET k v', 'PUBLISH a 1', 'EXEC', 'PUBLISH a 2');
    listener.send('UNSUBSCRIBE');
    expect(listener.take()).toBeUndefined();
    expect(await listener.read(3)).toBe('[message a 1], [message a 2], [unsubscribe a 0]');
  });

  it('sends nothing of a transaction that fails', async () => {
    const { peers, client, env } = await embedded();
    const listener = await peers.after('CONFIG SET notify-keyspace-events KA', 'PSUBSCRIBE *');
    env.fs.setCapacity(env.fs.usedBytes);
    const lost = ['MULTI', `SET k ${'x'.repeat(9000)}`, 'PUBLISH a lost', 'EXEC'];
    expect(await client.ask(...lost, 'PUBLISH a kept')).toMatch(/MISCONF.*, 1$/);
    expect(await listener.read()).toBe('[pmessage * a kept]');
  });

  it('disconnects a slow reader at once above the hard limit, and later above the soft one', async () => {
    const { peers, client, env } = await embedded({ timeoutSeconds: 1 });
    peers.gateway.config.setAll([['client-output-buffer-limit', 'pubsub 100kb 30kb 5']]);
    const hard = await peers.after('PSUBSCRIBE *');
    const soft = await peers.after('SUBSCRIBE a');
    const quick = await peers.after('PSUBSCRIBE *');
    const closed = (): boolean[] => [hard, soft, quick].map(({ socket }) => socket.isClosed);
    hard.socket.stopReading();
    soft.socket.stopReading();
    for (const channel of 'abb') {
      await client.ask(`PUBLISH ${channel} ${'x'.repeat(40_000)}`);
      await quick.read();
    }
    await env.clock.run(4000);
    expect(closed()).toEqual([true, false, false]);
    await env.clock.run(3000);
    expect(closed()).toEqual([true, true, false]);
  });

  it('holds PUBLISH during a pause of writes, and keeps the replies of both clients apart', async () => {
    const { peers, client } = await embedded();
    await client.ask('CLIENT PAUSE 1000 WRITE');
    const publisher = await peers.blocked('PUBLISH a m');
    expect(await client.ask('PING', 'CLIENT UNPAUSE')).toBe('PONG, OK');
    expect(await publisher.read()).toBe('0');
  });

  it('refuses a name that is too long, and subscribes to none of the others', async () => {
    const { client } = await embedded();
    expect(await client.ask(`SUBSCRIBE a ${'x'.repeat(2 ** 20 + 1)}`, 'PUBSUB CHANNELS')).toBe(
      'ERR channel is too long: 1048577 bytes exceed 1048576, []',
    );
  });
});

describe('keyspace events', () => {
  it('publishes the chosen event classes with the database, including expired keys', async () => {
    const { peers, client, env } = await embedded();
    const listener = await peers.after('CONFIG SET notify-keyspace-events EKx$', 'PSUBSCRIBE *');
    await client.ask('SELECT 3', 'SET k v PX 150');
    await env.clock.run(400);
    expect((await listener.read(4)).replaceAll('pmessage * ', '')).toBe(
      '[__keyspace@3__:k set], [__keyevent@3__:set k], [__keyspace@3__:k expired], [__keyevent@3__:expired k]',
    );
    expect(await client.ask('CONFIG SET notify-keyspace-events K?')).toMatch(/Invalid event class/);
    expect(await client.ask('CONFIG GET notify-*')).toBe('[notify-keyspace-events $xKE]');
  });

  it('reports an expiry in the past as Redis does', async () => {
    await checkPastExpiries((await embedded()).peers);
  });
});

describe('MONITOR', () => {
  const withoutTimes = (text: string): string => text.replace(/\d+\.\d{6} | 127.0.0.1:1/g, '');

  it('shows commands in their order, without secrets', async () => {
    const { peers, client } = await embedded();
    const monitor = await peers.after('MONITOR');
    await client.ask('GET "é\n', 'MULTI', 'SELECT 2', 'SET k v', 'AUTH secret', 'EXEC');
    await client.ask('CONFIG SET requirepass secret', 'HELLO 2 AUTH default secret');
    expect(withoutTimes(await monitor.read(7)).split(', ')).toEqual([
      String.raw`[0] "GET" "\"\xc3\xa9\n"`,
      '[0] "MULTI"',
      '[2] "SELECT" "2"',
      '[2] "SET" "k" "v"',
      '[2] "AUTH" "(redacted)"',
      '[2] "EXEC"',
      '[2] "HELLO" "2" "AUTH" "(redacted)" "(redacted)"',
    ]);
    expect(await monitor.ask('GET k', 'RESET')).toBe("ERR Replica can't interact with the keyspace, RESET");
    expect(peers.gateway.monitors.isUsed).toBe(false);
  });

  it('shortens a long line, and cuts off a monitor that does not read', async () => {
    const { peers, client } = await embedded();
    const monitor = await peers.after('MONITOR');
    const long = `ECHO ${'x'.repeat(2 ** 20)}`;
    await client.ask(long);
    expect((await monitor.read()).slice(-23)).toBe('x" "... (7 more bytes)"');
    monitor.socket.stopReading();
    for (let i = 0; i < 33; i++) await client.ask(long);
    expect(monitor.socket.isClosed).toBe(true);
  });
});

it('sends keymiss for the reads that only check a key, and not for the checks of writes', async () => {
  const { peers, client } = await embedded();
  await client.ask('CONFIG SET notify-keyspace-events Em', 'SET there 1');
  const listener = await peers.after('SUBSCRIBE __keyevent@0__:keymiss');
  await client.ask('DEL no', 'EXPIRE no 1', 'PERSIST no', 'SETNX new 1', 'TTL there', 'EXISTS there');
  await client.ask('TTL a', 'PTTL b', 'EXISTS c', 'TYPE d', 'EXPIRETIME e', 'TOUCH f', 'GET g');
  listener.send('PING');
  const keys: string[] = [];
  for (let reply; (reply = await listener.read()) !== '[pong ]';) keys.push(reply.slice(-2, -1));
  expect(keys.join('')).toBe('abcdefg');
});
