/** The commands that reach a gateway on a workdir while the engine stalls writes. */

import { expect, it } from 'vitest';
import { embedded } from '../../push/peers.js';

const SCRIPT = `return\tredis.call('SET',KEYS[1],'me','NX','PX',1000)`;

it.each([
  ['a command', ['SET lock me NX PX 1000'], 'OK', 'nil'],
  ['a transaction', ['MULTI', 'SET lock me NX PX 1000', 'EXEC'], 'OK, QUEUED, [OK]', 'OK, QUEUED, [nil]'],
  ['a script', [`EVAL ${SCRIPT} 1 lock`], 'OK', 'nil'],
])('grants a lock once, for its whole TTL, if %s asks for it during a stall', async (_, commands, won, lost) => {
  const { db, env, peers, client } = await embedded();
  const rival = peers.connect();
  const resume = await db.parts.writeQueueOrThrow('test').hold();
  for (const peer of [client, rival]) {
    peer.send(...commands);
    await env.clock.run(1500);
  }
  resume();
  expect(await client.read(commands.length)).toBe(won);
  expect(await rival.read(commands.length)).toBe(lost);
  expect(Number(await rival.ask('PTTL lock'))).toBeGreaterThan(900);
});

it('serves reads and messages during a stall, and keeps the order of a pipeline', async () => {
  const { db, peers, client } = await embedded();
  const reader = await peers.after('SET a 1');
  const resume = await db.parts.writeQueueOrThrow('test').hold();
  client.send('SET a 2', 'INCR a', 'GET a');
  expect(await reader.ask('GET a', 'PUBLISH news 1', 'MULTI', 'GET a', 'EXEC')).toBe('1, 0, OK, QUEUED, [1]');
  resume();
  expect(await client.read(3)).toBe('OK, 3, 3');
});
