/** Under the default `appendfsync always`, no client learns of a write before it is synced. */

import { expect, it, onTestFinished } from 'vitest';
import { embedded } from '../../push/peers.js';

async function start() {
  const served = await embedded();
  const { fs, clock } = served.env;
  const quiet = async (): Promise<void> => {
    for (let turns = 0; turns < 20; turns++) await clock.nextTurn();
  };
  const holdSyncs = (): void => void (fs.syncMode = 'manual');
  const endSyncs = (): void => {
    fs.syncMode = 'microtask';
    for (const sync of [...fs.pendingSyncs]) sync.complete();
  };
  onTestFinished(endSyncs);
  return { ...served, quiet, holdSyncs, endSyncs };
}

it.each([
  { write: 'SET k new', read: 'GET k', reply: 'new' },
  { write: 'SET k new', read: 'SET k other NX GET', reply: 'new' },
  { write: 'SET k new', read: 'LLEN k', reply: /WRONGTYPE/ },
  { write: 'SET k new', read: `EVAL return(redis.call('get','k')) 0`, reply: 'new' },
  { write: 'DEL k', read: 'EXISTS k', reply: '0' },
  { write: 'SET new 1', read: 'DBSIZE', reply: '3' },
  { write: 'SET new 1', read: 'KEYS n*', reply: /new/ },
  { write: 'SET new 1', read: 'SCAN 0', reply: /new/ },
  { write: 'RPUSH list new', read: 'LRANGE list 0 -1', reply: /new/ },
  { write: 'FLUSHALL', read: 'LLEN list', reply: '0' },
  { write: 'LPOP list', read: 'BLPOP list 0.01', reply: 'nil' },
  { before: ['WATCH k', 'MULTI'], write: 'SET k new', read: 'EXEC', reply: 'nil' },
  { before: ['SUBSCRIBE __keyevent@0__:set'], write: 'SET new 1', reply: /new/ },
  { blocked: 'BLPOP jobs 0', write: 'RPUSH jobs new', reply: /new/ },
  { blocked: 'XREAD BLOCK 0 STREAMS log $', write: 'XADD log * field new', reply: /new/ },
])('the reply $reply after $write waits for the sync', async ({ before = [], blocked, write, read, reply }) => {
  const { peers, client, env, quiet, holdSyncs, endSyncs } = await start();
  await client.ask('SET k old', 'RPUSH list old', 'CONFIG SET notify-keyspace-events E$', 'EVAL return(1) 0');
  const reader = await (blocked === undefined ? peers.after(...before) : peers.blocked(blocked));
  holdSyncs();
  client.send(write);
  await quiet();
  expect(env.fs.pendingSyncs).not.toEqual([]);
  if (read !== undefined) reader.send(read);
  await quiet();
  await env.clock.run(50);
  await quiet();
  expect([client.take(), reader.take()]).toEqual([undefined, undefined]);
  endSyncs();
  expect(await reader.read(1)).toMatch(reply);
});

it('answers a read of other keys during a sync', async () => {
  const { peers, client, quiet, holdSyncs, endSyncs } = await start();
  await client.ask('SET a 1');
  holdSyncs();
  client.send('SET b 2');
  await quiet();
  expect(await peers.connect().ask('GET a')).toMatch('1');
  endSyncs();
});

it('shares one sync among the pipelines of many clients', async () => {
  const { peers, client, db } = await start();
  await client.ask('SET n 0');
  const before = db.stats().write.sync_count;
  const pipeline = Array.from({ length: 20 }, () => 'INCR n');
  await Promise.all(Array.from({ length: 50 }, () => peers.connect().ask(...pipeline)));
  expect(db.stats().write.sync_count - before).toBe(1);
  expect(await client.ask('GET n')).toMatch('1000');
});
