/** The fast path takes only commands that arrive as arrays, so the same commands sent inline show what it has to do. */

import { describe, expect, it, vi } from 'vitest';
import { DATA_COMMANDS } from '../../../../src/redis/commands/data-commands.js';
import { GatewayConfig } from '../../../../src/redis/config/config.js';
import { Gateway } from '../../../../src/redis/gateway.js';
import { encodeHead } from '../../../../src/redis/rows/head.js';
import { FACTS, request } from '../../gateway-fixture.js';
import { MemNet } from '../../mem-net.js';
import { killAndServe, serve, type Served } from './backend-fixture.js';

/** A pipeline of the client `a` or `b`, or an action on the machine. The words of a command are Latin-1 text. */
type Step = readonly [client: 'a' | 'b', ...commands: string[]] | ((served: Served) => unknown);
type Encode = (words: Buffer[]) => Buffer;

/** More turns of the event loop than the commits of any step take. */
const TURNS = 20;

const asArray: Encode = (words) => request(...words);
const inline: Encode = (words) =>
  Buffer.from(`${words.map((word) => `"${word.toString('hex').replace(/../g, '\\x$&')}"`).join(' ')}\r\n`);

/**
 * Returns what both clients have received after each step, the statistics of SET, and the number of SETs on the fast
 * path.
 */
async function play(served: Served, steps: readonly Step[], encode: Encode) {
  const { backend, env } = served;
  const { clock, random, log } = env;
  const put = vi.spyOn(backend, 'put');
  const parts = { backend, commands: DATA_COMMANDS, clock, random, log, facts: FACTS };
  const gateway = new Gateway({
    ...parts,
    config: new GatewayConfig({ cache: { bytesMax: 0, policy: 'noeviction' } }),
    onShutdown: () => undefined,
  });
  const net = new MemNet();
  await net.listen({ path: '/socket' }, undefined, (connection) => gateway.accept(connection));
  const clients = { a: net.connect('/socket'), b: net.connect('/socket') };
  const received: string[] = [];
  for (const step of steps) {
    if (typeof step === 'function') {
      step(served);
    } else {
      const [client, ...commands] = step;
      const words = commands.map((line) => line.split(' ').map((word) => Buffer.from(word, 'latin1')));
      clients[client].send(Buffer.concat(words.map(encode)));
    }
    for (let turn = 0; turn < TURNS; turn++) await clock.nextTurn();
    received.push(...[clients.a, clients.b].map((one) => one.takeReceived().toString('latin1')));
  }
  const { calls, failed, rejected } = gateway.table.find(Buffer.from('set'))!;
  const quick = put.mock.results.filter(({ value }) => value !== undefined).length;
  return { outcome: { received, calls, failed, rejected }, quick };
}

const HEAD = Buffer.from(encodeHead('string', undefined, Buffer.from('x'), 1)).toString('latin1');
const RESERVED = '\xff\xff\xffredisBk';
const fillDisk = ({ env }: Served): void => env.fs.setCapacity(env.fs.usedBytes);
const LONG = 'x'.repeat(900);

const CASES: Record<string, readonly [quick: number, ...steps: Step[]]> = {
  'keys of any state': [
    5,
    ['a', 'HSET h f v', 'SET t 1 EX 9', 'SET n 1', 'set n 2', 'GET n', 'SET h 1', 'SET t 2', 'SET e '],
    ['a', 'GET n', 'GET h', 'TTL t', 'GET e', 'DBSIZE', 'INFO keyspace'],
  ],
  'keys and values that need escaping': [
    0,
    ['a', `SET k ${HEAD}`, `SET ${RESERVED} 1`],
    ['a', 'GET k', `GET ${RESERVED}`, 'DBSIZE', 'SELECT 1', 'GET k'],
  ],
  'other databases': [0, ['a', 'SELECT 1', 'SET k 1', 'SELECT 99', 'SET k 2'], ['b', 'GET k']],
  transactions: [1, ['a', 'WATCH k', 'MULTI', 'SET k 1'], ['b', 'SET k 2'], ['a', 'EXEC', 'GET k']],
  'reply modes': [1, ['a', 'CLIENT REPLY SKIP', 'SET k 1', 'SET k 2', 'CLIENT REPLY OFF', 'SET k 3']],
  subscribers: [0, ['a', 'SUBSCRIBE c', 'SET k 1']],
  events: [0, ['a', 'CONFIG SET notify-keyspace-events KEAn', 'PSUBSCRIBE *'], ['b', 'SET k 1']],
  tracking: [0, ['a', 'HELLO 3', 'CLIENT TRACKING ON', 'GET k'], ['b', 'SET k 1']],
  monitors: [0, ['a', 'MONITOR'], ['b', 'SET k 1']],
  'a pause': [0, ['a', 'CLIENT PAUSE 1000 WRITE'], ['b', 'SET k 1'], ['a', 'GET k', 'CLIENT UNPAUSE']],
  'blocked clients': [
    0,
    ['a', 'XGROUP CREATE k g $ MKSTREAM', 'XREADGROUP GROUP g c BLOCK 0 STREAMS k >'],
    ['b', 'SET k 1'],
  ],
  'a size limit': [0, ['a', 'CONFIG SET maxmemory 1', `SET k ${LONG}`], ['a', 'SET l 1']],
  'the slow log': [1, ['a', 'CONFIG SET slowlog-log-slower-than 0', 'set k 1'], ['a', 'get k', 'SLOWLOG GET 2']],
  'a full disk': [
    9,
    ['a', 'SET k 1'],
    fillDisk,
    ['a', ...Array.from({ length: 8 }, (_, i) => `SET k${i} ${LONG}`)],
    ['a', `SET k ${LONG}`, 'DEL k'],
    ['a', 'DBSIZE'],
  ],
};

describe('the fast path of GET and SET', () => {
  it.each(Object.entries(CASES))('does what the normal path does: %s', async (_, [quick, ...steps]) => {
    const normal = await play(await serve(), steps, inline);
    expect(normal.quick).toBe(0);
    expect(await play(await serve(), steps, asArray)).toEqual({ outcome: normal.outcome, quick });
  });

  it('keeps acknowledged writes and the key count when the process is killed', async () => {
    const served = await serve();
    const sets = Array.from({ length: 5000 }, (_, i) => `SET k${i % 100} ${i}`);
    const { outcome, quick } = await play(served, [['a', ...sets]], asArray);
    expect([outcome.received[0], quick]).toEqual(['+OK\r\n'.repeat(5000), 5000]);
    const again = await play(await killAndServe(served), [['a', 'GET k99', 'DBSIZE']], asArray);
    expect(again.outcome.received[0]).toBe('$4\r\n4999\r\n:100\r\n');
  });
});
