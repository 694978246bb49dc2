/** The keyspace events of commands that give an expiry in the past, for any backend. */

import { expect } from 'vitest';
import type { Peers } from './peers.js';

/** Each line has commands on an absent key, and the events that Redis 7.4.7 sends for them. */
const CASES: readonly (readonly [commands: string, events: string])[] = [
  ['SET k v PXAT 5', 'set expire expired'],
  ['SET k old, SET k v EXAT 1 XX GET', 'set set expire expired'],
  ['SET k old, SET k v EXAT 1 NX', 'set'],
  ['RPUSH k a, SET k v PXAT 5', 'rpush set expire expired'],
  ['MULTI, SET k v PXAT 5, SET k new, EXEC', 'set expire expired set'],
  ['SET k old, GETEX k PXAT 5', 'set del'],
  ['SET k old, EXPIREAT k 1', 'set del'],
  ['SET k old, PEXPIRE k -1', 'set del'],
  ['HSET k f 1, HPEXPIREAT k 5 FIELDS 1 f', 'hset hdel del'],
];

export async function checkPastExpiries(peers: Peers): Promise<void> {
  const client = await peers.after('CONFIG SET notify-keyspace-events KA');
  const listener = await peers.after('PSUBSCRIBE __keyspace@0__:*');
  for (const [i, [commands, events]] of CASES.entries()) {
    await client.ask(...commands.replaceAll(' k ', ` k${i} `).split(', '));
    await client.ask('PUBLISH __keyspace@0__:end end');
    const heard: string[] = [];
    while (heard.at(-1) !== 'end') heard.push(/(\w+)\]$/.exec(await listener.read())![1]!);
    expect(heard.join(' '), commands).toBe(`${events} end`);
  }
}
