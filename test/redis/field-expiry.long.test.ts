/**
 * Hash fields that expire while time passes. The replies without passing time are in
 * commands/transcripts/field-expiry.txt.
 */

import { describe, expect, it } from 'vitest';
import type { Clock, Env } from '../../src/base/env.js';
import { Prng } from '../../src/base/prng.js';
import { reachCluster } from '../../src/library/client/reach-cluster.js';
import type { Backend } from '../../src/redis/backend.js';
import { ClusterBackend } from '../../src/redis/backend/cluster/cluster-backend.js';
import { DATA_COMMANDS } from '../../src/redis/commands/data-commands.js';
import { GatewayConfig } from '../../src/redis/config/config.js';
import { Gateway } from '../../src/redis/gateway.js';
import { fieldDueKey, idOfRow } from '../../src/redis/keyspace/parent-rows.js';
import { FIELD_DUE_ROWS } from '../../src/redis/rows/row-keys.js';
import { repetitions, SEED } from '../support/depth.js';
import { SimulatedCluster } from '../support/simulated-cluster.js';
import { serve } from './backend/embedded/backend-fixture.js';
import { FACTS } from './gateway-fixture.js';
import { countRows, run } from './keyspace/keyspace-fixture.js';
import { MemNet } from './mem-net.js';

interface Stage {
  readonly env: Pick<Env, 'random' | 'log'> & { readonly clock: Clock };
  readonly backend: Backend;
  readonly settled: <T>(work: Promise<T>) => Promise<T>;
  readonly pass: (ms: number) => Promise<unknown>;
}

async function workdir(): Promise<Stage> {
  const { env, backend } = await serve();
  return {
    env,
    backend,
    settled: (work) => work,
    pass: (ms) => env.clock.run(ms),
  };
}

async function cluster(): Promise<Stage> {
  const world = new SimulatedCluster({ cuts: ['m'], stores: [1] });
  await world.start();
  const env = world.clientEnv();
  const reached = await world.settled(reachCluster(env, world.addresses));
  return {
    env,
    backend: new ClusterBackend(env, reached),
    settled: (work) => world.settled(work),
    pass: (ms) => world.pass(ms),
  };
}

const commandsOf =
  ({ backend, settled }: Stage, db = 0) =>
  (line: string): Promise<string> =>
    settled(run(backend, db, ...line.split(' ')));

/** Starts a gateway with its background work. Returns a function that takes the keyspace events so far. */
async function startGateway({ env, backend, pass }: Stage): Promise<() => string[]> {
  const gateway = new Gateway({
    ...env,
    backend,
    commands: DATA_COMMANDS,
    config: new GatewayConfig(),
    facts: FACTS,
    onShutdown: () => undefined,
  });
  const net = new MemNet();
  await net.listen({ path: '/socket' }, undefined, (connection) => gateway.accept(connection));
  const client = net.connect('/socket');
  client.send('CONFIG SET notify-keyspace-events Kgh\r\nPSUBSCRIBE *\r\n');
  gateway.start();
  await pass(200);
  return () =>
    Array.from(String(client.takeReceived()).matchAll(/@(\d+)__:(\w+)\r\n\$\d+\r\n(\w+)/g), (match) =>
      match.slice(1).join(' '),
    );
}

const namesOf = (count: number): string[] => Array.from({ length: count }, (_, i) => `f${i}`);
const fieldsOf = (names: readonly string[]): string => `FIELDS ${names.length} ${names.join(' ')}`;
const pairsOf = (names: readonly string[]): string => names.map((name) => `${name} 1`).join(' ');

describe.each([
  ['a workdir', workdir],
  ['a cluster', cluster],
])('expiring fields on %s', (_, open) => {
  it.each(['1', 'x'.repeat(65)])('are gone for every command before they are deleted', async (value) => {
    const stage = await open();
    const ask = commandsOf(stage);
    const names = namesOf(300);
    await ask(`HSET h ${pairsOf(names)} stays ${value}`);
    await ask(`HEXPIRE h 5 ${fieldsOf(names)}`);
    await ask('HEXPIRE h 1000 FIELDS 1 stays');
    await stage.pass(5100);
    const both = `array "stays" "${value}"`;
    for (const [line, reply] of [
      ['HLEN h', '1'],
      ['HGETALL h', both],
      ['HSCAN h 0 COUNT 1000', `array "0" ${both}`],
      ['HRANDFIELD h', '"stays"'],
      ['HRANDFIELD h -1 WITHVALUES', both],
      ['HMGET h f99', 'array nil'],
      ['HTTL h FIELDS 1 f99', 'array -2'],
      ['HPERSIST h FIELDS 1 f99', 'array -2'],
      ['HEXPIRE h 9 FIELDS 1 f99', 'array -2'],
      ['COPY h copy', '1'],
      ['HGETALL copy', both],
      ['HDEL h f99', '0'],
      ['HSET h f98 2', '1'],
      ['HSETNX h f97 2', '1'],
      ['HINCRBY h f96 2', '2'],
      ['HTTL h FIELDS 3 f98 f97 f96', 'array -1 -1 -1'],
      ['HLEN h', '4'],
    ] as const) {
      expect(await ask(line), line).toBe(reply);
    }
    const time = await ask('HPEXPIRETIME h FIELDS 1 stays');
    expect(await ask('HPEXPIRETIME copy FIELDS 1 stays')).toBe(time);
  });

  it('are deleted in the background, with events, and leave no due row', async () => {
    const stage = await open();
    const ask = commandsOf(stage, 3);
    const names = namesOf(300);
    for (const key of ['part', 'old', 'deleted']) await ask(`HSET ${key} a 1`);
    await ask(`HSET part ${pairsOf(names)}`);
    await ask(`HEXPIRE part 3 ${fieldsOf(names)}`);
    await ask('HEXPIRE old 6 FIELDS 1 a');
    await ask('RENAME old whole');
    await ask('HEXPIRE deleted 100000 FIELDS 1 a');
    await ask('DEL deleted');
    const events = await startGateway(stage);
    await stage.pass(9000);
    expect(events()).toEqual(['3 part hexpired', '3 part hexpired', '3 whole hexpired', '3 whole del']);
    expect([await ask('KEYS *'), await ask('HKEYS part')]).toEqual(['array "part"', 'array "a"']);
    expect(await stage.settled(countRows(stage.backend, FIELD_DUE_ROWS))).toBe(0);
  });
});

it('writes the key when a read on a cluster finds an expired field, so that an earlier HPERSIST conflicts', async () => {
  const stage = await cluster();
  const ask = commandsOf(stage);
  await ask('HSET h a 1');
  await ask('HEXPIRE h 1 FIELDS 1 a');
  await stage.pass(1100);
  expect([await ask('HGET h a'), await ask('EXISTS h')]).toEqual(['nil', '0']);
});

it('deletes a hash whose due row an importer with a fast clock has dated too late', async () => {
  const stage = await workdir();
  const { backend, env } = stage;
  const ask = commandsOf(stage);
  await ask('HSET h a 1');
  await ask('HEXPIRE h 3 FIELDS 1 a');
  const row = (await backend.listRows(FIELD_DUE_ROWS, 1)).keys[0]!;
  await backend.update([], (view) => {
    view.deleteRow(row);
    view.putRow(fieldDueKey(env.clock.nowMs() + 4000, idOfRow(row)), new Uint8Array(0));
  });
  await startGateway(stage);
  await stage.pass(5000);
  expect(await ask('EXISTS h')).toBe('0');
});

it('hides an expired field on a full disk', async () => {
  const { env, backend } = await serve();
  await run(backend, 0, 'HSET', 'h', 'a', '1', 'b', '2');
  await run(backend, 0, 'HPEXPIRE', 'h', '10', 'FIELDS', '1', 'a');
  env.fs.setCapacity(env.fs.usedBytes);
  env.clock.advance(10);
  expect(await run(backend, 0, 'HKEYS', 'h')).toBe('array "a" "b"');
  env.clock.advance(1);
  expect(await run(backend, 0, 'HKEYS', 'h')).toBe('array "b"');
});

it('matches a model through random commands, long names and passing time', async () => {
  const stage = await workdir();
  const [ask, random] = [commandsOf(stage), new Prng(SEED)];
  const all = namesOf(200).map((name, i) => name.padEnd(i % 40 === 0 ? 300 : 0, '.'));
  const model = new Map<string, number>();
  await startGateway(stage);
  for (let step = 0; step < repetitions(300, 300); step++) {
    const nowMs = stage.env.clock.nowMs();
    const names = Array.from({ length: 1 + random.below(40) }, () => all[random.below(all.length)]!);
    const lastMs = nowMs + random.below(300);
    const [line, after] = (
      [
        [`HSET h ${pairsOf(names)}`, Infinity],
        [`HPEXPIREAT h ${lastMs} ${fieldsOf(names)}`, lastMs > nowMs ? lastMs : 0],
        [`HPEXPIREAT h ${nowMs + 50} ${fieldsOf(names)}`, nowMs + 50],
        [`HPERSIST h ${fieldsOf(names)}`, Infinity],
        [`HDEL h ${names.slice(0, 5).join(' ')}`, 0],
      ] as const
    )[random.below(5)]!;
    await ask(line);
    for (const name of line.startsWith('HDEL') ? names.slice(0, 5) : names) {
      if (line.startsWith('HSET') || (model.get(name) ?? 0) >= nowMs) model.set(name, after);
    }
    await stage.pass(random.below(30));
    const times = all
      .map((name) => model.get(name) ?? 0)
      .map((ms) => (ms < stage.env.clock.nowMs() ? -2 : ms === Infinity ? -1 : ms));
    expect(await ask(`HPEXPIRETIME h ${fieldsOf(all)}`)).toBe(`array ${times.join(' ')}`);
    expect(await ask('HLEN h')).toBe(String(times.filter((ms) => ms !== -2).length));
    expect(await countRows(stage.backend, FIELD_DUE_ROWS)).toBeLessThanOrEqual(1);
  }
});
