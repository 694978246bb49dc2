/** The gateway on an embedded database with all its commands, on a simulated machine. */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { DeadRanges } from '../../../../src/engine/read-state/dead-ranges.js';
import { DATA_COMMANDS } from '../../../../src/redis/commands/data-commands.js';
import { GatewayConfig } from '../../../../src/redis/config/config.js';
import { Gateway } from '../../../../src/redis/gateway.js';
import { FACTS } from '../../gateway-fixture.js';
import { MemNet, type MemClient } from '../../mem-net.js';
import { killAndServe, serve, type Served } from './backend-fixture.js';

interface Connected {
  readonly gateway: Gateway;
  readonly client: MemClient;
}

async function connected({ env, backend }: Served): Promise<Connected> {
  const { clock, random, log } = env;
  const gateway = new Gateway({
    backend,
    commands: DATA_COMMANDS,
    clock,
    random,
    log,
    config: new GatewayConfig(),
    facts: FACTS,
    onShutdown: () => undefined,
  });
  const net = new MemNet();
  await net.listen({ path: '/socket' }, undefined, (connection) => gateway.accept(connection));
  return { gateway, client: net.connect('/socket') };
}

/** Sends lines, and waits until `count` lines have come back. */
async function ask(served: Served, client: MemClient, count: number, ...lines: string[]) {
  client.send(lines.map((line) => `${line}\r\n`).join(''));
  let text = '';
  while (text.split('\r\n').length <= count) {
    await served.env.clock.nextTurn();
    text += client.takeReceived().toString('latin1');
  }
  return text;
}

describe('a gateway on an embedded database', () => {
  it('keeps reads going on a full disk, and writes again when there is room', async () => {
    const served = await serve();
    const { client } = await connected(served);
    expect(await ask(served, client, 1, 'SET a 1')).toBe('+OK\r\n');
    served.env.fs.setCapacity(served.env.fs.usedBytes);
    expect(await ask(served, client, 3, `SET b ${'x'.repeat(5000)}`, 'GET a')).toMatch(
      /^-MISCONF Cannot persist writes: .*\[NOKV_NO_SPACE\].*\r\n\$1\r\n1\r\n$/,
    );
    const status = async (): Promise<string | undefined> =>
      /aof_last_write_status:(\w+)/.exec(await ask(served, client, 13, 'INFO persistence'))?.[1];
    expect(await status()).toBe('err');
    served.env.fs.setCapacity(undefined);
    expect(await ask(served, client, 2, 'SET b 2', 'DBSIZE')).toBe('+OK\r\n:2\r\n');
    expect(await status()).toBe('ok');
  });

  it('answers each write of a pipeline, of different commands and reply modes, and each that fails', async () => {
    const served = await serve();
    const { client, gateway } = await connected(served);
    const sets = (count: number): string[] => Array.from({ length: count }, (_, i) => `SET a ${i}`);
    const lines = [...sets(3), 'MSET a 1', 'MSET a 2', 'GET a', 'CLIENT REPLY SKIP', ...sets(2)];
    const replies = '+OK\r\n'.repeat(5) + '$1\r\n2\r\n+OK\r\n';
    expect(await ask(served, client, 8, ...lines)).toBe(replies);
    const held = ['CLIENT REPLY OFF', ...sets(3), 'CLIENT REPLY ON', ...sets(5000)];
    expect(await ask(served, client, 5001, ...held)).toBe('+OK\r\n'.repeat(5001));
    served.env.fs.setCapacity(served.env.fs.usedBytes);
    const { errors } = gateway.counters;
    const failed = await ask(served, client, 3, ...sets(2), `SET a ${'x'.repeat(9000)}`);
    expect(failed).toMatch(/^(-MISCONF [^\r]*\r\n){3}$/);
    expect(gateway.counters.errors).toBe(errors + 3);
    served.env.fs.setCapacity(undefined);
    expect(await ask(served, client, 2, ...sets(2))).toBe('+OK\r\n+OK\r\n');
  });

  it('GET sees pending writes, and takes part in transactions, statistics and the slow log like any command', async () => {
    const served = await serve();
    const { client, gateway } = await connected(served);
    const get = '*2\r\n$3\r\nGET\r\n$1\r\na\r\n';
    const askGets = (count: number, before: string, after = ''): Promise<string> =>
      ask(served, client, count, `${before}${get}${get}${after}`);
    expect(await askGets(3, '', 'PING')).toBe('$-1\r\n$-1\r\n+PONG\r\n');
    expect(await askGets(5, 'SET a 1\r\n')).toBe('+OK\r\n$1\r\n1\r\n$1\r\n1\r\n');
    expect(await askGets(4, '')).toBe('$1\r\n1\r\n$1\r\n1\r\n');
    const queued = await askGets(8, 'MULTI\r\n', 'EXEC');
    expect(queued).toBe('+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n$1\r\n1\r\n$1\r\n1\r\n');
    expect(await askGets(3, 'CLIENT REPLY SKIP\r\n', 'PING')).toBe('$1\r\n1\r\n+PONG\r\n');
    expect(await askGets(3, 'SELECT 1\r\n')).toBe('+OK\r\n$-1\r\n$-1\r\n');
    expect(await askGets(3, 'SELECT 16\r\n')).toMatch(/^(-ERR [^\r]*\r\n){3}$/);
    await ask(served, client, 1, 'SELECT 0');
    expect(await ask(served, client, 1, 'DEL a')).toBe(':1\r\n');
    await ask(served, client, 1, 'CONFIG SET slowlog-log-slower-than 0');
    expect(await askGets(2, '')).toBe('$-1\r\n$-1\r\n');
    expect(await ask(served, client, 14, 'SLOWLOG GET 1')).toContain('*2\r\n$3\r\nGET\r\n$1\r\na\r\n');
    const { calls, failed } = gateway.table.find(Buffer.from('get'))!;
    expect([calls, failed]).toEqual([14, 0]);
    expect(served.backend.lookups).toEqual({ hits: 8, misses: 6 });
  });

  it('reports the number of keys on a full disk, also if some have expired', async () => {
    const served = await serve();
    const { env } = served;
    const { client, gateway } = await connected(served);
    await ask(served, client, 1, 'MSET a 1 b 2 c 3');
    await ask(served, client, 3, 'SET x 1 PX 1000', 'SET y 1 PX 1000', 'SET z 1 PX 9000');
    expect(await ask(served, client, 1, 'DBSIZE')).toBe(':6\r\n');
    env.fs.setCapacity(env.fs.usedBytes);
    while ((await ask(served, client, 1, 'SET a 1')) === '+OK\r\n') continue;
    env.clock.advance(1001);
    expect(await ask(served, client, 1, 'DBSIZE')).toBe(':4\r\n');
    // The background removal of expired keys runs, but fails.
    gateway.start();
    await env.clock.run(1000);
    client.send('DBSIZE\r\nINFO keyspace\r\nRANDOMKEY\r\nSCAN 0\r\n');
    await env.clock.run(100);
    const text = client.takeReceived().toString('latin1');
    expect(text).toMatch(/^:4\r\n/);
    expect(text).toContain('db0:keys=4,expires=1,avg_ttl=0');
    expect(text).not.toContain('MISCONF');
    expect(text).toContain('*4\r\n$1\r\na\r\n$1\r\nb\r\n$1\r\nc\r\n$1\r\nz\r\n');
    expect(env.log.of('redis_expiry_failed')).toHaveLength(1);
    env.fs.setCapacity(undefined);
    await env.clock.run(1000);
    expect(await ask(served, client, 2, 'DBSIZE', 'SET d 1')).toBe(':4\r\n+OK\r\n');
    const again = await killAndServe(served);
    const { client: other } = await connected(again);
    expect(await ask(again, other, 1, 'DBSIZE')).toBe(':5\r\n');
  });

  it('a transaction is complete after the process was killed', async () => {
    const served = await serve();
    const { client } = await connected(served);
    const lines = ['SET n 41', 'MULTI', 'INCR n', 'SET a 1', 'DEL a', 'SET b 1', 'EXEC'];
    expect(await ask(served, client, 11, ...lines)).toMatch(/\*4\r\n:42\r\n\+OK\r\n:1\r\n\+OK\r\n$/);
    const again = await killAndServe(served);
    const { client: other } = await connected(again);
    expect(await ask(again, other, 4, 'GET n', 'EXISTS a b', 'DBSIZE')).toBe('$2\r\n42\r\n:1\r\n:2\r\n');
  });

  it('counts the hits and misses of reads, but not the lookups of writes', async () => {
    const served = await serve();
    const { client } = await connected(served);
    const figures = async (): Promise<string[]> =>
      [...(await ask(served, client, 17, 'INFO stats')).matchAll(/keyspace_\w+:(\d+)/g)].map(
        ([, count]) => count as string,
      );
    await ask(served, client, 6, 'SET a 1', 'INCR a', 'SET b 1 NX', 'APPEND c x', 'DEL c no', 'TTL a');
    expect(await figures()).toEqual(['1', '0']);
    await ask(served, client, 7, 'GET a', 'GET no', 'EXISTS a no', 'GETSET a 2', 'COPY a d');
    expect(await figures()).toEqual(['5', '2']);
    await ask(served, client, 7, 'MULTI', 'GET a', 'SET a 3', 'EXEC');
    expect(await figures()).toEqual(['6', '2']);
    expect(await ask(served, client, 1, 'CONFIG RESETSTAT')).toBe('+OK\r\n');
    expect(await figures()).toEqual(['0', '0']);
  });

  it('a key exists in the last millisecond of its TTL, and is gone in the next', async () => {
    const served = await serve();
    const { client } = await connected(served);
    const { clock } = served.env;
    const endMs = clock.nowMs() + 100;
    const writes = ['SET a 1 PX 100', `SET b 1 PXAT ${endMs}`, 'PSETEX c 100 1', 'SET d 1', 'SET e 1'];
    await ask(served, client, 7, ...writes, 'PEXPIRE d 100', `PEXPIREAT e ${endMs}`);
    expect(await ask(served, client, 2, 'PTTL a', 'PEXPIRETIME e')).toBe(`:100\r\n:${endMs}\r\n`);
    clock.advance(100);
    expect(await ask(served, client, 3, 'EXISTS a b c d e', 'PTTL a', 'DBSIZE')).toBe(':5\r\n:0\r\n:5\r\n');
    clock.advance(1);
    expect(await ask(served, client, 2, 'EXISTS a b c d e', 'DBSIZE')).toBe(':0\r\n:0\r\n');
  });

  it('serves others while it looks for keys among very many that were deleted', async () => {
    // Each command has to meet the deleted keys as if it were the first.
    const learned = vi.spyOn(DeadRanges.prototype, 'add').mockReturnValue();
    onTestFinished(() => learned.mockRestore());
    const served = await serve();
    const { client, gateway } = await connected(served);
    const names = Array.from({ length: 30_000 }, (_, i) => `k${String(i).padStart(5, '0')}`);
    for (let i = 0; i < names.length; i += 5000) {
      const some = names.slice(i, i + 5000);
      const gone = some.filter((name) => name < 'k29998');
      await ask(served, client, 2, `MSET ${some.join(' v ')} v`, `DEL ${gone.join(' ')}`);
    }
    const net = new MemNet();
    await net.listen({ path: '/other' }, undefined, (connection) => gateway.accept(connection));
    const other = net.connect('/other');
    for (const [command, answer] of [
      ['KEYS *', '*2\r\n$6\r\nk29998\r\n$6\r\nk29999\r\n'],
      ['RANDOMKEY', /^\$6\r\nk2999[89]\r\n$/],
    ] as const) {
      client.send(`${command}\r\n`);
      expect(await ask(served, other, 1, 'PING')).toBe('+PONG\r\n');
      expect(client.takeReceived().toString(), command).toBe('');
      expect(await ask(served, client, 2, '')).toMatch(answer);
    }
    // SCAN returns early, even if it has found nothing yet.
    const pages: string[] = [];
    for (let cursor = '0'; pages.length === 0 || cursor !== '0';) {
      const page = await ask(served, client, 4, `SCAN ${cursor}`);
      cursor = page.split('\r\n')[2] as string;
      pages.push(page);
    }
    expect(pages.length).toBeGreaterThan(5);
    expect(pages.join('').match(/k\d{5}/g)).toEqual(['k29998', 'k29999']);
    expect(await ask(served, client, 2, 'FLUSHALL', 'DBSIZE')).toBe('+OK\r\n:0\r\n');
    expect(await ask(served, client, 1, 'KEYS *')).toBe('*0\r\n');
  });
});
