/** The consecutive reads of a pipeline, which a gateway submits to a cluster as one closure. */

import { expect, it, onTestFinished, vi } from 'vitest';
import { SILENT_LOG } from '../../../../src/base/env.js';
import { createNodeEnv } from '../../../../src/env/node-env.js';
import type { ClusterCalls } from '../../../../src/library/client/cluster-calls.js';
import { ClusterBackend } from '../../../../src/redis/backend/cluster/cluster-backend.js';
import { ClusterReader } from '../../../../src/redis/backend/cluster/cluster-reader.js';
import { LARGE_WRITE_ROWS } from '../../../../src/redis/backend/cluster/command-limits.js';
import { FieldExpirer } from '../../../../src/redis/expiry/field-expirer.js';
import { Reaper } from '../../../../src/redis/expiry/reaper.js';
import { GROUP_READS_MAX, GROUP_READS_MIN } from '../../../../src/redis/session/read-groups.js';
import { inlineWorkers } from '../../../../src/tools/sim/nodes/gateway.js';
import { Peers } from '../../push/peers.js';
import { OneNodeCluster } from './cluster-fixture.js';

const env = createNodeEnv({ log: SILENT_LOG });
const cluster = OneNodeCluster.forTests(undefined, ['m']);

/** These keys alternate between the two regions. */
const KEYS = Array.from({ length: GROUP_READS_MIN }, (_, i) => `${'az'[i % 2]}${i}`);
const each = (make: (key: string) => string): string[] => KEYS.map(make);
const GETS = each((key) => `GET ${key}`);

/** Starts a gateway in which each of KEYS has its own name as its value. `update` counts the closures from then on. */
async function start() {
  // These tasks clean up the collections of earlier tests, and their closures would be counted too.
  for (const task of [Reaper, FieldExpirer]) {
    const wake = vi.spyOn(task.prototype, 'wake').mockReturnValue();
    onTestFinished(() => wake.mockRestore());
  }
  await (await cluster.serve()).close();
  const { cluster: reached } = await cluster.reach();
  const backend = new ClusterBackend(env, reached, { workers: inlineWorkers(env, reached) });
  const peers = new Peers(env, backend, () => env.clock.sleep(1));
  const client = await peers.after(...each((key) => `SET ${key} ${key}`));
  const update = vi.spyOn(backend, 'update');
  return { peers, client, update, calls: reached.calls };
}

it('answers each read of a group as if it had run alone, in one region and across regions', async () => {
  const { client, update } = await start();
  await client.ask('HSET ah f 1', 'HSET zh f 2', 'SET an 1 EX 100', 'SET zn 2 EX 100');
  for (const [first, second] of ['aa', 'az']) {
    const reads = [
      ...[`GET ${first}0`, `GET ${second}h`, `HGET ${first}h f`, `GET ${second}-missing`],
      ...[`EXISTS ${first}n ${second}n`, `TYPE ${second}h`, `HGET ${second}n f`, `TTL ${first}0`],
    ];
    const separate: string[] = [];
    for (const read of reads) separate.push(await client.ask(read));
    await client.ask('CONFIG RESETSTAT');
    update.mockClear();
    expect(await client.ask(...reads)).toBe(separate.join(', '));
    expect(update).toHaveBeenCalledTimes(1);
    const info = await client.ask('INFO stats commandstats');
    expect(info).toMatch(/cmdstat_get:calls=3,.*failed_calls=1/);
    expect(info).toMatch(/keyspace_misses:1\b/);
  }
});

it('fetches each key of a group across regions once, also if other reads need further rows', async () => {
  const { client, calls } = await start();
  const long = 'z'.repeat(300);
  await client.ask('HSET zh f 2', `SET ${long} long`);
  const run = vi.spyOn(calls, 'run');
  const fetches = (): string[][] =>
    run.mock.calls
      .splice(0)
      .flatMap(([name, call]) =>
        name === 'read' && call.kind === 'get' ? [call.keys.map((key) => Buffer.from(key).toString())] : [],
      )
      .filter((keys) => keys.some((key) => KEYS.includes(key)));
  expect(await client.ask(...GETS, ...GETS)).toBe([...KEYS, ...KEYS].join(', '));
  expect(fetches()).toEqual([KEYS]);
  expect(await client.ask(`GET ${long}`, 'HGET zh f', ...GETS)).toBe(['long', 2, ...KEYS].join(', '));
  expect(fetches()).toEqual([['zh', ...KEYS]]);
});

it('keeps groups in order with the other commands of their pipeline', async () => {
  const { client, update } = await start();
  const others = KEYS.slice(1).join(', ');
  const nothing = each(() => 'nil').join(', ');
  expect(await client.ask(...GETS, 'SET a0 new', ...GETS, 'SELECT 1', ...GETS)).toBe(
    `a0, ${others}, OK, new, ${others}, OK, ${nothing}`,
  );
  expect(update).toHaveBeenCalledTimes(4);
  update.mockClear();
  await client.ask(...Array.from({ length: GROUP_READS_MAX + 2 }, () => 'GET a0'));
  expect(update).toHaveBeenCalledTimes(3);
  expect(await client.ask('MULTI', ...GETS, 'EXEC')).toMatch(/QUEUED, \[nil( nil)+\]$/);
});

/** Makes each of the gateway's calls that needs the second region await `fault` first. */
function disturbSecondRegion(calls: ClusterCalls, fault: () => Promise<void>): void {
  const run = calls.run.bind(calls);
  vi.spyOn(calls, 'run').mockImplementation(async (name, call, ...rest) => {
    const keys = call.kind === 'execute' ? [call.key] : call.kind === 'get' ? call.keys : [];
    if (keys.some((key) => calls.regionOf(key) !== calls.regionOf(Buffer.from('a')))) await fault();
    return run(name, call, ...rest);
  });
}

/** Holds back the gateway's calls that need the second region, until the returned function is called. */
function stallSecondRegion(calls: ClusterCalls): () => void {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => (open = resolve));
  disturbSecondRegion(calls, () => opened);
  return open;
}

const repeated = (count: number, word: string): string[] => new Array<string>(count).fill(word);

it('answers the reads of one region while those of the next region in the pipeline wait', async () => {
  const { client, calls, update } = await start();
  const open = stallSecondRegion(calls);
  const snapshot = vi.spyOn(calls, 'snapshot');
  client.send(...repeated(8, 'GET a0'), 'GET z1', 'GET a2');
  expect(await client.read(8)).toBe(repeated(8, 'a0').join(', '));
  expect(client.take()).toBeUndefined();
  open();
  expect(await client.read(2)).toBe('z1, a2');
  expect(update).toHaveBeenCalledTimes(3);
  expect(snapshot).not.toHaveBeenCalled();
});

it('answers the reads before one whose element rows lie in a region that does not respond', async () => {
  const { client, calls } = await start();
  await client.ask(`HSET zh f ${'v'.repeat(1000)}`, 'RENAME zh ah');
  const pipeline = [...repeated(8, 'GET a0'), 'HSTRLEN ah f'];
  // The first pipeline must not make the gateway give up on the leader for the second.
  await client.ask(...pipeline);
  const open = stallSecondRegion(calls);
  client.send(...pipeline);
  expect(await client.read(8)).toBe(repeated(8, 'a0').join(', '));
  open();
  expect(await client.read()).toBe('1000');
});

it('answers the reads after one that fails, also if an earlier group has ended with such a read', async () => {
  const { client, calls } = await start();
  await client.ask(`HSET zh f ${'v'.repeat(1000)}`, 'RENAME zh ah');
  await client.ask(...repeated(8, 'GET a0'), 'HSTRLEN ah f');
  await client.ask('GET a0');
  disturbSecondRegion(calls, () => Promise.reject(new Error('the region is down')));
  const replies = await client.ask('HSTRLEN ah f', ...repeated(8, 'GET a0'));
  expect(replies).toMatch(/^ERR [^,]*(, a0){8}$/);
});

it('stops sending the groups of a pipeline to a leader that can run none of their reads', async () => {
  const { client, calls } = await start();
  await client.ask(`HSET zh f ${'v'.repeat(1000)}`, 'RENAME zh ah');
  await client.ask('GET a0');
  const run = vi.spyOn(calls, 'run');
  const count = 10 * GROUP_READS_MAX;
  const lengths = await client.ask(...repeated(count, 'HSTRLEN ah f'));
  expect(lengths).toBe(repeated(count, '1000').join(', '));
  // The leader returns the first group, and then its first two reads.
  expect(run.mock.calls.filter(([, { kind }]) => kind === 'execute')).toHaveLength(3);
});

it('sends a long pipeline to the leaders if it rarely changes its region', async () => {
  const { client, calls } = await start();
  const snapshot = vi.spyOn(calls, 'snapshot');
  const keys = ['a0', 'z1', 'a2', 'z3'].flatMap((key) => repeated(750, key));
  expect(await client.ask(...keys.map((key) => `GET ${key}`))).toBe(keys.join(', '));
  expect(snapshot).not.toHaveBeenCalled();
});

it('fetches the element rows of all its reads together', async () => {
  const { client, calls, update } = await start();
  const long = 'v'.repeat(1000);
  await client.ask(...each((key) => `HSET ${key}h f ${long}`));
  update.mockClear();
  const run = vi.spyOn(calls, 'run');
  await client.ask('HSTRLEN a0h f', 'HSTRLEN z1h f', 'HSTRLEN a2h f', 'HSTRLEN z3h f');
  const lengths = await client.ask(...each((key) => `HSTRLEN ${key}h f`));
  expect(lengths).toBe(each(() => '1000').join(', '));
  // The gateway's background tasks scan at any time, so only the point reads count.
  const gets = run.mock.calls.flatMap(([, call]) => (call.kind === 'get' ? call.keys.length : []));
  expect(gets).toEqual([4, 4, 8, 8]);
});

it('divides a group while PD is down, and keeps its database and its place', async () => {
  const { client } = await start();
  await cluster.stopPd();
  onTestFinished(() => cluster.startPd());
  const replies = await client.ask(...GETS, 'SET z7 new', 'GET z7', 'SELECT 1', 'GET z7');
  expect(replies).toBe(`${KEYS.join(', ')}, OK, new, OK, nil`);
});

it('divides a group whose rows exceed the memory of a batch', async () => {
  const { client, update } = await start();
  const long = 'v'.repeat(1_500_000);
  for (const key of KEYS) await client.ask(`SET ${key} ${long}`);
  const share = vi.spyOn(ClusterReader.prototype, 'batchBytes', 'get').mockReturnValue(1000);
  onTestFinished(() => share.mockRestore());
  update.mockClear();
  const reads = each((key) => `STRLEN ${key}`);
  expect(await client.ask(...reads)).toBe(each(() => `${long.length}`).join(', '));
  expect(update).toHaveBeenCalledTimes(1 + KEYS.length);
});

it('divides a group that has to delete expired fields, and sends each of its events once', async () => {
  const { peers, client, update } = await start();
  await client.ask('CONFIG SET notify-keyspace-events Em', 'HSET ah f 1 g 2', 'HPEXPIRE ah 1 FIELDS 1 f');
  const subscriber = await peers.after('PSUBSCRIBE *');
  await env.clock.sleep(5);
  update.mockClear();
  expect(await client.ask('GET missing', ...GETS, 'HGET ah f')).toBe(`nil, ${KEYS.join(', ')}, nil`);
  expect(update.mock.calls.length).toBeGreaterThan(KEYS.length);
  await client.ask('PUBLISH end 1');
  expect(await subscriber.read(2)).toBe('[pmessage * __keyevent@0__:keymiss missing], [pmessage * end 1]');
});

it('drops the messages of a discarded run of a script that then moves to a worker', async () => {
  const { peers, client } = await start();
  const subscriber = await peers.after('SUBSCRIBE news');
  // The gateway guesses that the later keys are absent, so one of its runs publishes. The real run is too large for its
  // thread.
  const script = `for i = 0, 6, 2 do
    if not (redis.call('GET', 'a' .. i) and redis.call('GET', 'z' .. i + 1)) then return redis.call('PUBLISH', 'news', 'wrong') end
  end
  for i = 1, ${LARGE_WRITE_ROWS} do redis.call('GET', 'a0') end
  return 'done'`;
  expect(await client.ask(`EVAL ${script.replaceAll(' ', '\t')} 0`)).toBe('done');
  await client.ask('PUBLISH news end');
  expect(await subscriber.read()).toBe('[message news end]');
});
