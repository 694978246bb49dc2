/** Compares large geo sets and HyperLogLogs with simple models and a real redis-server. */

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Prng } from '../../../src/base/prng.js';
import { coveringRanges, distanceWithin } from '../../../src/redis/commands/geo/area.js';
import { decodePosition, encodePosition } from '../../../src/redis/commands/geo/geohash.js';
import { decodeUnion, encodeCompact, RANK_MAX, REGISTERS } from '../../../src/redis/commands/hyperloglog/format.js';
import { estimate } from '../../../src/redis/commands/hyperloglog/hyperloglog-commands.js';
import { seeds } from '../../support/depth.js';
import { serve } from '../backend/embedded/backend-fixture.js';
import { embedded } from '../push/peers.js';
import { answerLines, runCommand } from './command-runner.js';
import { pick, several } from './draws.js';
import { hasRedis, RedisProcess } from './redis-process.js';

const SEEDS = seeds(1, 2);
const OPTIONS = 'WITHDIST,WITHHASH,WITHCOORD,DESC,COUNT 3,COUNT x,STORE d,BYBOX 1 x m,FROMMEMBER m7'.split(',');

const within = (random: Prng, max: number): number => (random.u32() / 2 ** 31 - 1) * max;

it.each(SEEDS)('a search reads each point of its area once, anywhere on the map: seed %i', (seed) => {
  const random = new Prng(seed);
  const anywhere = () => ({ longitude: within(random, 180), latitude: within(random, 85) });
  const length = () => 2 ** (21 + within(random, 4));
  const points = Array.from({ length: 1000 }, () => decodePosition(encodePosition(anywhere())));
  for (let i = 0; i < 500; i++) {
    const [center, halfWidth, isBox] = [anywhere(), length(), random.chance(1, 2)];
    const shape = { isBox, halfWidth, halfHeight: isBox ? length() : halfWidth };
    const ranges = coveringRanges(center, shape);
    const wrong = points
      .filter((point) => distanceWithin(center, shape, point) !== undefined)
      .map((point) => encodePosition(point))
      .filter((score) => ranges.filter(([min, max]) => min <= score && score < max).length !== 1);
    expect(wrong, JSON.stringify({ center, shape })).toEqual([]);
  }
});

it.each([
  ['180 10', '179.99 10'],
  ['180 0.000003', '-179.99 0'],
  ['10 85.05112878', '10 85.05'],
  ['180 85.05112878', '-180 85.05'],
])('a member on the edge of the map at %s is found, also from %s', async (edge, near) => {
  const { client } = await embedded();
  await client.ask(`GEOADD g ${edge} m`);
  for (const km of [0, 5, 3000, 50_000]) {
    expect(await client.ask(`GEORADIUSBYMEMBER g m ${km} km`)).toBe('[m]');
    expect(await client.ask(`GEORADIUS g ${near} ${km + 2} km`)).toBe('[m]');
  }
});

it('a small search reads a small part of the map', () => {
  const ranges = coveringRanges({ longitude: 180, latitude: 0 }, { isBox: false, halfWidth: 1000, halfHeight: 1000 });
  expect(ranges.reduce((sum, [min, max]) => sum + max - min, 0) / 2 ** 52).toBeLessThan(1e-7);
});

it.each([1, 32, 33, RANK_MAX])('a run of rank %i in the last registers is kept', (rank) => {
  const registers = new Uint8Array(REGISTERS).fill(rank, -9);
  expect(decodeUnion([encodeCompact(registers)]).join()).toBe(registers.join());
});

it('the count of full registers fits into 64 bits', () => {
  expect(estimate(new Uint8Array(REGISTERS).fill(RANK_MAX))).toBe(2n ** 63n - 1n);
});

describe.runIf(hasRedis())('beside redis-server', () => {
  let redis: RedisProcess;
  beforeAll(async () => {
    redis = await RedisProcess.start();
  });
  afterAll(() => redis.stop());

  async function comparer(): Promise<(line: string) => Promise<void>> {
    const { backend } = await serve();
    await redis.run([Buffer.from('FLUSHALL')]);
    return async (line) => {
      const args = line
        .trim()
        .split(' ')
        .map((word) => Buffer.from(word));
      const [ours, theirs] = [await runCommand(backend, args), await redis.run(args)].map((answer) =>
        Buffer.isBuffer(answer) ? answer.toString('hex') : answerLines(answer).join('\n'),
      );
      expect(ours, line.slice(0, 200)).toBe(theirs);
    };
  }

  it.each(SEEDS)('HyperLogLogs have equal bytes and counts: seed %i', async (seed) => {
    const random = new Prng(seed);
    const same = await comparer();
    const element = () => ['é'.repeat(random.below(12)) + random.u32().toString(36)];
    for (let i = 0; i < 100; i++) {
      const key = pick(random, ['a', 'b', 'c']);
      await same(`PFADD ${key} ${several(random, 8 * i, element).join(' ')}`);
      if (random.chance(1, 10)) await same(`PFMERGE ${key} a`);
      await same(`GETRANGE ${key} 16 -1`);
      await same(`PFCOUNT ${key} ${pick(random, ['', 'b c'])}`);
    }
  });

  it.each(SEEDS)('searches have equal results: seed %i', async (seed) => {
    const random = new Prng(seed);
    const same = await comparer();
    const [longitude, latitude] = [within(random, 179), within(random, 84)];
    const position = () => `${longitude + within(random, 1)} ${latitude + within(random, 1)}`;
    const members = Array.from({ length: 1000 }, (_, i) => `m${i}`);
    await same(`GEOADD g ${members.map((member) => `${position()} ${member}`).join(' ')}`);
    for (const name of ['GEOPOS', 'GEOHASH']) await same(`${name} g ${members.join(' ')}`);
    for (let i = 0; i < 150; i++) {
      const size = `${random.below(100)} ${pick(random, ['km', 'mi', 'KM', 'ft'])}`;
      const start = pick(random, [
        `GEORADIUS g ${position()}`,
        `GEORADIUSBYMEMBER ${pick(random, ['g', 'd'])} m${i}`,
        `GEOSEARCH g FROMLONLAT ${position()} BYBOX ${i}`,
        `GEOSEARCH g FROMMEMBER m${i} BYRADIUS`,
        `GEOSEARCHSTORE d g FROMMEMBER m${i} BYRADIUS`,
      ]);
      await same(`${start} ${size} ASC ${several(random, 3, () => [pick(random, OPTIONS)]).join(' ')}`);
      await same('ZRANGE d 0 9 WITHSCORES');
    }
    await same('GEORADIUSBYMEMBER g m0 900 km COUNT 1000 ANY ASC');
  });
});
