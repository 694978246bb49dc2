/** Reads that run in steps, on a workdir and on a cluster. The scenario `redis` of the simulator adds faults. */

import { describe, expect, it, onTestFinished } from 'vitest';
import { SILENT_LOG } from '../../src/base/env.js';
import { NokvError } from '../../src/base/errors.js';
import { createNodeEnv } from '../../src/env/node-env.js';
import { ClusterReader } from '../../src/redis/backend/cluster/cluster-reader.js';
import { DATA_COMMANDS } from '../../src/redis/commands/data-commands.js';
import { Steps } from '../../src/redis/large-reads/steps.js';
import { patch } from '../support/patch.js';
import { OneNodeCluster } from './backend/cluster/cluster-fixture.js';
import { embedded, type Peer, Peers } from './push/peers.js';

const SIZE = 150;
const CONFIG = { stepBytes: 4096 };
const words = (make: (i: number) => string, length = SIZE): string =>
  Array.from({ length }, (_, i) => make(i)).join(' ');
const name = (i: number): string => `${(i * 37) % 211}.50000`;
const NAMES = words(name);
const LONG = 'v'.repeat(70);
const FILL_HASH = `HSET h ${words((i) => `${name(i)} ${i}${LONG}`)}`;
const FILL = [
  FILL_HASH,
  `HSET compact ${words((i) => `${name(i)} ${i}`)}`,
  `HDEL compact ${name(3)}`,
  `SADD s ${NAMES}`,
  `SADD t ${words((i) => name(i + 70))}`,
  `SADD few ${words(name, 5)}`,
  `SADD ints ${words((i) => `${1e9 - 7 * i}`, 300)}`,
  `RPUSH l ${words((i) => (i % 3 === 0 ? `${name(i)}${'0'.repeat(60)}` : name(i)))}`,
  `ZADD z ${words((i) => `${i % 50} ${name(i)}`)}`,
  `ZADD lex ${words((i) => `0 ${name(i)}${LONG}`)}`,
  `MSET ${words((i) => `w${name(i)} ${i % 9}`, 100)}`,
  ...Array.from({ length: 120 }, (_, i) => `XADD x ${i + 1}-1 f ${i}`),
  'XGROUP CREATE x g 0',
  'XREADGROUP GROUP g c COUNT 3 STREAMS x >',
];
const ORDERED = [
  ...['HGETALL h', 'HKEYS h', 'HVALS h', 'HGETALL compact', `HMGET h none ${NAMES}`],
  ...['SMEMBERS s', 'SMEMBERS ints', `SMISMEMBER t ${NAMES}`, `ZMSCORE z none ${NAMES}`],
  ...[`MGET h ${words((i) => `w${name(i)}`)}`, 'LRANGE l 0 -1', 'LRANGE l 7 -9'],
  ...['ZRANGE lex 3 -2 WITHSCORES', 'ZREVRANGE lex 3 -2 WITHSCORES', 'ZRANGE lex 1 0 BYSCORE REV LIMIT 4 99'],
  ...[
    'ZRANGEBYSCORE lex 0 1 LIMIT 2 140',
    'ZREVRANGEBYSCORE lex 1 0',
    'ZRANGEBYLEX lex (11 +',
    'ZREVRANGEBYLEX lex + (11',
  ],
  ...['XRANGE x 5 +', 'XREVRANGE x + - COUNT 77', 'SINTER ints ints', 'SDIFF s s'],
  ...[
    'ZUNION 3 z t few WEIGHTS 2 3 4 WITHSCORES',
    'ZINTER 2 z t AGGREGATE MAX WITHSCORES',
    'ZDIFF 3 z t few WITHSCORES',
  ],
  ...['SINTERCARD 2 s t', 'SINTERCARD 2 s t LIMIT 40', 'ZINTERCARD 2 z t'],
  ...['SORT l DESC LIMIT 3 100', 'SORT_RO s ALPHA', 'SORT z BY w* GET # GET w*', 'SORT s BY w* ALPHA DESC'],
  ...['SORT l BY none DESC LIMIT 5 120', 'SORT s BY none DESC LIMIT 5 120', 'SORT lex'],
  ...['h', 'compact', 's', 'l', 'lex', 'x'].map((key) => `DUMP ${key}`),
];
const UNORDERED = ['SUNION s t few', 'SINTER s t', 'SDIFF s t few'];
const sorted = (reply: string): string => reply.slice(1, -1).split(' ').sort().join(' ');

/** Counts the steps of all large reads. `before` is awaited before each of them. */
function watchSteps(before: (count: number) => unknown = () => undefined): { count: number } {
  const steps = { count: 0 };
  onTestFinished(
    patch(Steps.prototype, 'run', (run) => {
      return async function (this: Steps, step: () => unknown) {
        await before(++steps.count);
        return run.call(this, step);
      } as typeof run;
    }),
  );
  return steps;
}

async function inOneStep(client: Peer, command: string): Promise<string> {
  await client.ask('MULTI', command);
  return (await client.ask('EXEC')).slice(1, -1);
}

const env = createNodeEnv({ log: SILENT_LOG });
const cluster = OneNodeCluster.forTests(undefined, ['m']);
const onCluster = async (): Promise<Peers> => new Peers(env, await cluster.serve(), () => env.clock.nextTurn(), CONFIG);

describe.each([
  ['a workdir', async () => (await embedded(CONFIG)).peers],
  ['a cluster', onCluster],
])('on %s', (_name, start) => {
  it('each stepwise form answers as its command does in one step', async () => {
    const client = await (await start()).after(...FILL);
    const steps = watchSteps();
    for (const [i, command] of [...ORDERED, ...UNORDERED].entries()) {
      await client.ask(`HELLO ${2 + (i % 2)}`);
      const form = UNORDERED.includes(command) ? sorted : String;
      const expected = form(await inOneStep(client, command));
      steps.count = 0;
      expect(form(await client.ask(command)), command).toBe(expected);
      expect(steps.count, command).toBeGreaterThan(1);
    }
    const tested = [...ORDERED, ...UNORDERED].map((line) => line.split(' ')[0]?.toLowerCase());
    expect(DATA_COMMANDS.filter((one) => one.inSteps && !tested.includes(one.name))).toEqual([]);
  });

  it('a read keeps its snapshot and its place in the pipeline, while others are served', async () => {
    const peers = await start();
    const [client, other] = [await peers.after(FILL_HASH), peers.connect()];
    const whole = await inOneStep(client, 'HVALS h');
    await client.ask('DEL h');
    watchSteps((count) => count === 3 && other.ask(`HSET h ${name(SIZE - 1)} new`, 'DEL h'));
    const replies = await client.ask(FILL_HASH, 'HVALS h', `HDEL h ${name(SIZE - 2)}`, 'HLEN h');
    expect(replies.slice(0, replies.indexOf(']') + 1)).toBe(`${SIZE}, ${whole}`);
    const pipeline = [FILL_HASH, 'HVALS h', 'HVALS h', 'DEL h', 'HVALS h'];
    await client.ask('DEL h');
    expect(await client.ask(...pipeline)).toBe(`${SIZE}, ${whole}, ${whole}, 1, []`);
    client.send(FILL_HASH, 'CLIENT REPLY SKIP', 'HVALS h', 'PING');
    expect(await client.read(2)).toBe(`${SIZE}, PONG`);
  });

  it('a failure is an error before the first part, and closes the connection after it', async () => {
    const client = await (await start()).after(FILL_HASH);
    watchSteps((count) => {
      if (count === 2 || count === 5) throw new NokvError('NOKV_TIMEOUT', 'Cannot read', { hint: 'Wait' });
    });
    expect(await client.ask('HGETALL h', 'PING')).toMatch(/^CLUSTERDOWN .*, PONG$/);
    expect(await client.ask('HGETALL h')).toBe('closed');
  });

  it('a caching client gets the invalidation for a write during its read after the reply', async () => {
    const peers = await start();
    const client = await peers.after(FILL_HASH, 'HELLO 3', 'CLIENT TRACKING ON');
    watchSteps((count) => count === 3 && peers.after('HSET h a b'));
    client.send('HKEYS h');
    expect(await client.read(2)).toBe(`[${NAMES}], >[invalidate [h]]`);
  });
});

it('hides expired fields that are still stored, and stores a large SORT at once', async () => {
  const served = await embedded(CONFIG);
  const { client } = served;
  await client.ask('DEBUG SET-ACTIVE-EXPIRE 0', ...FILL, `HPEXPIRE h 5 FIELDS 40 ${words(name, 40)}`);
  served.env.clock.advance(10);
  expect(await client.ask('HKEYS h')).toBe(`[${words((i) => name(i + 40), SIZE - 40)}]`);
  expect(await client.ask('DUMP h')).toBe(await inOneStep(client, 'DUMP h'));
  expect(await client.ask('SORT s STORE out', 'LLEN out')).toBe(`${SIZE}, ${SIZE}`);
});

it('pauses for a client that does not read, and releases the snapshot of one that leaves', async () => {
  const { peers, client, db } = await embedded({ ...CONFIG, outputBytesMax: 0 });
  const elements = words(() => 'x'.repeat(2000));
  await client.ask(`RPUSH l ${elements}`);
  const leaving = peers.connect();
  for (const peer of [client, leaving]) {
    peer.socket.stopReading();
    peer.send('LRANGE l 0 -1');
  }
  const pass = async (): Promise<void> => {
    for (let turn = 0; turn < 4 * SIZE; turn++) await peers.step();
  };
  await pass();
  expect(db.parts.snapshots.count).toBe(2);
  expect(peers.gateway.outputBudget.bytes).toBeLessThan(elements.length);
  leaving.socket.reset();
  await pass();
  expect(db.parts.snapshots.count).toBe(1);
  client.socket.readOn();
  expect(await client.read()).toBe(`[${elements}]`);
  expect(await client.ask('PING')).toBe('PONG');
  expect(db.parts.snapshots.count).toBe(0);
});

it('a slow command of the general path does not hold up the earlier commands of its batch', async () => {
  const peers = await onCluster();
  await peers.after('MONITOR');
  const [slow, other] = [await peers.after('SET a 1'), peers.connect()];
  let open = (): void => undefined;
  const gate = new Promise<void>((resolve) => (open = resolve));
  onTestFinished(
    patch(ClusterReader.prototype, 'fetch', (fetch) => {
      return async function (this: ClusterReader, ...args) {
        if (args[0].keys.size > 10_000) await gate;
        return fetch.apply(this, args);
      };
    }),
  );
  other.send('INCR b', 'MGET b z', 'INCR z');
  slow.send('INCR a', `EXISTS a ${words((i) => `z${i}`, 11_000)}`, 'DEL a');
  expect(await other.read(3)).toBe('1, [1 nil], 1');
  open();
  expect(await slow.read(3)).toBe('2, 1, 1');
});
