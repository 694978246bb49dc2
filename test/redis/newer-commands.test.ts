/** The commands and changed replies of Redis 7.2 and 7.4 that need a connection or a clock. */

import { expect, it } from 'vitest';
import { openDb } from '../../src/engine/db.js';
import { LOSE_UNSYNCED } from '../../src/tools/sim/env/mem-crash.js';
import { createDbEnv, text, WORKDIR } from '../engine/db-fixture.js';
import { embedded } from './push/peers.js';

it.each([
  ['WAITAOF 1 0 0', '[1 0]'],
  ['WAITAOF 2 0 0', 'ERR value is out of range, value must between 0 and 1'],
  ['WAITAOF 1 -1 0', 'ERR value is out of range, must be positive'],
  ["EVAL return(redis.call('WAITAOF',1,0,0)) 0", '[0 0]'],
  ["EVAL return(redis.call('WAIT',1,0)) 0", '0'],
  ["EVAL return(redis.call('XREAD','BLOCK',0,'STREAMS','s',0)) 0", 'nil'],
  ['EVAL return(type(os.clock())) 0', 'number'],
  ['BLPOP list 9223372036854775', 'ERR timeout is out of range'],
  ['CLIENT KILL MAXAGE 0', 'ERR maxage should be greater than 0'],
])('%s answers %s', async (command, reply) => {
  const { client } = await embedded();
  expect(await client.ask(command)).toBe(reply);
});

it('reports the listpack encodings', async () => {
  const { client } = await embedded();
  await client.ask('RPUSH l a', 'SADD s a', 'HSET h a 1', 'HEXPIRE h 100 FIELDS 1 a');
  const encodings = async (): Promise<string> =>
    `${await client.ask('OBJECT ENCODING l')} ${await client.ask('OBJECT ENCODING s')} ${await client.ask('OBJECT ENCODING h')}`;
  expect(await encodings()).toBe('listpack listpack listpackex');
  const long = 'x'.repeat(9000);
  await client.ask(`RPUSH l ${long}`, `SADD s ${long}`, `HSET h b ${long}`);
  expect(await encodings()).toBe('quicklist hashtable hashtable');
});

it('reports when a consumer was last seen, and when it last got an entry', async () => {
  const { client, env } = await embedded();
  const read = async (): Promise<string> => {
    await env.clock.run(100);
    await client.ask('XREADGROUP GROUP g c STREAMS s >');
    return client.ask('XINFO CONSUMERS s g');
  };
  await client.ask('XGROUP CREATE s g $ MKSTREAM');
  expect(await read()).toBe('[[name c pending 0 idle 0 inactive -1]]');
  await client.ask('XADD s * f v');
  expect(await read()).toBe('[[name c pending 1 idle 0 inactive 0]]');
  expect(await read()).toBe('[[name c pending 1 idle 0 inactive 100]]');
});

it('writes nothing for a known consumer that gets no entry', async () => {
  const { client, peers, env } = await embedded();
  await client.ask('XGROUP CREATE s g $ MKSTREAM', 'XGROUP CREATECONSUMER s g c');
  const watcher = await peers.after('WATCH s');
  for (const poll of ['XREADGROUP GROUP g c STREAMS s >', 'XAUTOCLAIM s g c 0 0']) {
    await env.clock.run(100);
    await client.ask(poll);
    expect(await client.ask('XINFO CONSUMERS s g')).toContain('idle 0');
  }
  expect(await watcher.ask('MULTI', 'PING', 'EXEC')).toBe('OK, QUEUED, [PONG]');
});

it('kills the clients that have reached MAXAGE', async () => {
  const { client, env } = await embedded();
  await env.clock.run(2000);
  expect(await client.ask('CLIENT KILL MAXAGE 3 SKIPME no')).toBe('0');
  expect(await client.ask('CLIENT KILL MAXAGE 2 SKIPME no')).toBe('1');
});

it('keeps a pipelined write through a power loss once WAITAOF has answered', async () => {
  const { client, env } = await embedded();
  expect(await client.ask('SET precious 1', 'WAITAOF 1 0 0')).toBe('OK, [1 0]');
  const after = createDbEnv(2, env.fs.crashClone(LOSE_UNSYNCED));
  expect(text((await openDb(after, WORKDIR, {})).get('precious'))).toBe('1');
});
