/**
 * The part of the scenario `redis` for collections with element rows. Clients change, rename and copy large hashes,
 * while leaders fail and regions split and merge, also between a key and its rows. No element may be lost, and a flush
 * must leave no row behind.
 */

import { nameOfFamily } from '../../../../base/arguments/families.js';
import { COLLECTION_FAMILIES } from '../../../../engine/key.js';
import { pick } from '../../pick.js';
import { attempt, insist } from '../../retry.js';
import { Violation } from '../../violation.js';
import { type Site } from './site.js';
import { STRIKES } from './strikes.js';

/** The first two lie in one region and the others in a second, if the cluster has a PD. */
const PREFIXES = ['b', 'c', 'x', 'y'] as const;
const FIELDS = 4;
const RESHAPES = 3;
const PAUSE_MS = 200;

/**
 * Step n adds field n, removes the oldest field, and may move the hash. The step number in the hash makes the script
 * idempotent, so a client can repeat it after an unknown outcome.
 */
const STEP = `local step = tonumber(ARGV[1])
if tonumber(redis.call('HGET', KEYS[1], 'step')) ~= step - 1 then return 0 end
redis.call('HSET', KEYS[1], 'step', step, step, ARGV[2])
redis.call('HDEL', KEYS[1], step - ${FIELDS})
if KEYS[1] == KEYS[2] then return 1 end
if ARGV[3] == 'rename' then return redis.call('RENAME', KEYS[1], KEYS[2]) end
redis.call('COPY', KEYS[1], KEYS[2])
return redis.call('DEL', KEYS[1])`;

/** One value is enough to make the hash outgrow its head. */
const valueOf = (step: number): string => `${step}`.padEnd(1000, '.');

export async function largeCollections(site: Site): Promise<void> {
  const state = { isOver: false };
  const client = await site.connect(0);
  for (const gateway of [0, 1]) await site.call(client, 'HSET', `b-hash${gateway}`, 'step', '0', '0', valueOf(0));
  const disturb = async (): Promise<void> => {
    for (let i = 0; i < RESHAPES; i++) await reshape(site);
    await (site.random.below(2) === 0 ? strike(site) : site.sleep(PAUSE_MS));
    state.isOver = true;
  };
  await Promise.all([keepHash(site, 0, state), keepHash(site, 1, state), disturb()]);
  const difference = await insist(site.env, () => site.operator.compare());
  if (difference !== '') throw new Violation('outcomes', difference);
  await site.call(client, 'FLUSHALL');
  await site.within(90_000, 'the rows of flushed collections are not deleted', untilReaped(site));
}

async function keepHash(site: Site, gateway: 0 | 1, state: { isOver: boolean }): Promise<void> {
  const random = site.run.world.random(`hash ${gateway}`);
  const client = await site.connect(gateway);
  let key = `b-hash${gateway}`;
  for (let step = 1; !state.isOver; step++) {
    const next = random.chance(1, 3) ? `${pick(random, ...PREFIXES)}-hash${gateway}` : key;
    const how = pick(random, 'rename', 'copy');
    await site.call(client, 'EVAL', STEP, '2', key, next, `${step}`, valueOf(step), how);
    key = next;
    const expected = ['step', `${step}`];
    for (let i = Math.max(0, step - FIELDS + 1); i <= step; i++) expected.push(`${i}`, valueOf(i));
    const found = ((await site.call(client, 'HGETALL', key)) as Buffer[]).map(String);
    if (found.sort().join() !== expected.sort().join()) {
      const short = found.map((text) => text.slice(0, 8)).join(' ');
      throw new Violation('outcomes', `after step ${step}, the hash ${key} holds: ${short}`);
    }
    await site.sleep(random.below(PAUSE_MS));
  }
}

/** Splits directly before a key or between a key and its rows, or merges two regions. */
async function reshape(site: Site): Promise<void> {
  const { env, operator, random } = site;
  await site.sleep(PAUSE_MS);
  if (!site.hasPd) return;
  const key = `${pick(random, ...PREFIXES)}-hash${random.below(2)}${pick(random, '', '\0')}`;
  await attempt(env, async () => {
    if (random.chance(1, 2)) return operator.split(key);
    const regions = await operator.regions();
    await operator.merge(pick(random, ...regions));
    site.run.counts.merges++;
  });
}

async function strike(site: Site): Promise<void> {
  await pick(site.random, ...STRIKES)(site, await site.gatherLeaders());
  site.run.cluster.net.healAll();
}

async function untilReaped(site: Site): Promise<void> {
  for (const family of COLLECTION_FAMILIES) {
    const range = { columnFamily: nameOfFamily(family), limit: 1 };
    while ((await insist(site.env, () => site.client.scan(range).take(1))).length > 0) await site.sleep(500);
  }
}
