/** The gateway on an embedded database whose disk is slow. */

import { describe, expect, it } from 'vitest';
import { SCRIPT_TOOLS } from '../../../../src/env/script-tools.js';
import { DATA_COMMANDS } from '../../../../src/redis/commands/data-commands.js';
import { GatewayConfig } from '../../../../src/redis/config/config.js';
import { Gateway } from '../../../../src/redis/gateway.js';
import { HeldReads, nextTurn, slowDown } from '../../../engine/async/held-reads.js';
import { FACTS, request } from '../../gateway-fixture.js';
import { MemNet, type MemClient } from '../../mem-net.js';
import { serve } from './backend-fixture.js';

const KEYS = Array.from({ length: 8 }, (_, i) => `k${i}`);
const FIELDS = Array.from({ length: 200 }, (_, i) => `f${i} ${String(i).padEnd(70, '.')}`);

/** Sends commands, and returns the replies that have arrived when nothing but the disk is left to wait for. */
async function ask(client: MemClient, ...lines: string[]): Promise<string> {
  if (lines.length > 0) client.send(Buffer.concat(lines.map((line) => request(...line.split(' ')))));
  for (let i = 0; i < 3; i++) await nextTurn();
  return client.takeReceived().toString('latin1');
}

/** Starts a gateway whose keys are all on the disk, and which has no cache. */
async function start(isSlow: boolean) {
  const { db, env, backend } = await serve({ cacheBytes: 0, blockBytes: 256 });
  const { clock, random, log, fs } = env;
  const gateway = new Gateway({
    ...{ backend, clock, random, log, commands: DATA_COMMANDS, scriptTools: SCRIPT_TOOLS },
    ...{ config: new GatewayConfig(), facts: FACTS, onShutdown: () => undefined },
  });
  const net = new MemNet();
  await net.listen({ path: '/socket' }, undefined, (connection) => gateway.accept(connection));
  const [client, other] = [net.connect('/socket'), net.connect('/socket')];
  const sets = KEYS.map((key) => `SET ${key} ${key.padEnd(300, '.')}`);
  await ask(client, ...sets, 'SET n 1', `HSET h ${FIELDS.join(' ')}`, 'RPUSH l a b', 'ZADD z 1 a');
  await db.flush();
  if (isSlow) slowDown(fs, db.parts.tree.reads, () => db.get('n'));
  return { db, fs, backend, client, other };
}

describe('a gateway on a slow disk', () => {
  it('gives the same replies as on a fast disk, without a blocking read', async () => {
    const lines = [
      ...['GET k0', 'GET none', 'MGET k1 none k2', 'INCR n', 'GET n', 'GET h', 'SET k3 v NX'],
      ...['HGET h f7', 'HMGET h f1 f150', 'HSET h f9 new', 'HGET h f9', 'BLPOP l 0', 'DEL k4 k5'],
      ...['WATCH k6', 'MULTI', 'SET k6 v', 'ZSCORE z a', 'HGET h f99', 'EXEC', 'STRLEN k7'],
    ];
    const [fast, slow] = [await start(false), await start(true)];
    const expected = await ask(fast.client, ...lines);
    expect(expected).toMatch(/\*3\r\n\+OK\r\n.*:300\r\n$/s);
    expect(await ask(slow.client, ...lines)).toBe(expected);
    expect(slow.backend.lookups).toEqual(fast.backend.lookups);
    expect(slow.fs.blockingReads).toBe(0);
  });

  it('serves other clients while one waits, and keeps the order of that one', async () => {
    const { fs, client, other } = await start(true);
    await ask(other, 'SET hot 1');
    const held = new HeldReads(fs);
    expect(await ask(client, 'INCR n', 'SET hot 2', 'GET n')).toBe('');
    expect(await ask(other, 'GET hot')).toBe('$1\r\n1\r\n');
    expect(await ask(other, 'INCR n')).toBe('');
    await held.release();
    expect(await ask(client)).toMatch(/^:2\r\n\+OK\r\n\$1\r\n[23]\r\n$/);
    expect(await ask(other, 'GET n')).toBe(':3\r\n$1\r\n3\r\n');
  });

  it('fetches the keys of a command together', async () => {
    const { fs, client } = await start(true);
    const held = new HeldReads(fs);
    await ask(client, `EXISTS ${KEYS.join(' ')}`);
    expect(await held.finish()).toBe(1);
    expect(await ask(client)).toBe(':8\r\n');
  });

  it('holds a write back if CLIENT PAUSE begins while the write waits', async () => {
    const { fs, client, other } = await start(true);
    const held = new HeldReads(fs);
    await ask(client, 'INCR n');
    await ask(other, 'CLIENT PAUSE 100000 WRITE');
    await held.release();
    expect([await ask(client), await ask(other, 'GET n')]).toEqual(['', '$1\r\n1\r\n']);
    await ask(other, 'CLIENT UNPAUSE');
    expect(await ask(client)).toBe(':2\r\n');
  });

  it('answers a failed read with an error, and keeps serving', async () => {
    const { fs, client } = await start(true);
    fs.injectFault({ op: 'read', errno: 'EIO' });
    expect(await ask(client, 'GET n', 'GET n')).toMatch(/^-.*NOKV_IO.*\r\n\$1\r\n1\r\n$/);
  });
});
