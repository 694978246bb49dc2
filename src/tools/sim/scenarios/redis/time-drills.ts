/**
 * The drills of the scenario `redis` for the expiry of keys and hash fields (rule 5 of
 * docs/internals/leader-execution.md).
 */

import { attempt } from '../../retry.js';
import { Violation } from '../../violation.js';
import type { Drill } from './drills.js';
import type { Site } from './site.js';
import { linksBetween, storeAddresses } from './strikes.js';

const TTL_MS = 20_000;
const SHORT_TTL_MS = 100;
/** Less than the skew up to which a node trusts its own clock. */
const PD_LAG_MS = 500;
/** More than the expired fields that one command deletes. */
const FIELDS = Array.from({ length: 20 }, (_, i) => `field${10 + i}`);

/** A TTL counts from the time of its region, whatever the clocks of the gateways say. */
const timeToLive: Drill = async (site) => {
  const { clock } = site.env;
  const client = await site.connect(0);
  const startMs = clock.monotonicMs();
  await site.call(client, 'SET', 'a-ttl', '1', 'PX', `${TTL_MS}`);
  const ttlMs = Number(await site.call(client, 'PTTL', 'a-ttl'));
  // The leader may change in between.
  const slackMs = clock.monotonicMs() - startMs + 2 * site.run.plan.wallOffsetMsMax + 50;
  if (Math.abs(ttlMs - TTL_MS) > slackMs) {
    throw new Violation('fresh-reads', `a key with a TTL of ${TTL_MS} ms has ${ttlMs} ms left`);
  }
};

/** A snapshot judges expiry by its timestamp from PD, and a write by the time of its region. */
const expiredForWrite: Drill = async (site) => {
  const client = await site.connect(0);
  await site.call(client, 'SET', 'a-brief', '1', 'PX', `${SHORT_TTL_MS}`);
  await site.sleep(2 * SHORT_TTL_MS);
  if ((await site.call(client, 'SET', 'a-brief', '2', 'XX', 'KEEPTTL')) !== null) return;
  const values = await attempt(site.env, () =>
    site.client.view((snapshot) => snapshot.getMany(['a-brief', 'z-ready'])),
  );
  if (values?.[0] !== undefined) {
    throw new Violation('fresh-reads', 'a snapshot shows a key that had expired for a write');
  }
};

const expiredField: Drill = async (site) => {
  const [reader, writer] = [await site.connect(0), await site.connect(1)];
  const last = FIELDS.at(-1) as string;
  await site.call(writer, 'HSET', 'a-hash', ...['kept', ...FIELDS].flatMap((name) => [name, '1']));
  await site.call(writer, 'HPEXPIRE', 'a-hash', `${SHORT_TTL_MS}`, 'FIELDS', `${FIELDS.length}`, ...FIELDS);
  while ((await site.call(reader, 'HGET', 'a-hash', last)) !== null) await site.sleep(20);
  const [state] = (await site.call(writer, 'HPERSIST', 'a-hash', 'FIELDS', '1', last)) as number[];
  if (state !== -2) throw new Violation('fresh-reads', 'a field is back after it had expired');
};

/** Runs a drill while PD's clock is behind those of the stores, which must not matter. */
function withPdBehind(drill: Drill): Drill {
  return async (site) => {
    const { stores, pdMembers } = site.run.cluster;
    for (const { machine } of stores) machine.jumpClock(PD_LAG_MS);
    await drill(site);
    for (const { machine } of pdMembers) machine.jumpClock(PD_LAG_MS);
  };
}

export const TIME_DRILLS = [timeToLive, expiredForWrite, expiredField].map(withPdBehind);

const LEASE_MS = 200;
/** This is longer than an election timeout, and than the lease plus the skew of the clocks. */
const OUTAGE_MS = 1500;
const TAKE_LOCK = `if not redis.call('SET', KEYS[1], '1', 'NX', 'PX', ARGV[1]) then return false end
redis.call('INCR', KEYS[2])
return redis.call('PEXPIRETIME', KEYS[1])`;

/**
 * Each of these takes the lock at a key with a write across regions. It resolves to the lock's expiry time, if it can
 * tell.
 */
const LOCK_TAKERS: Readonly<Record<string, (site: Site, key: string) => Promise<unknown>>> = {
  'a script': async (site, key) =>
    site.call(await site.connect(0), 'EVAL', TAKE_LOCK, '2', key, 'z-token', `${LEASE_MS}`),
  'a transaction of SETs': async (site, key) => {
    const client = await site.connect(1);
    const commands = ['MULTI', `SET ${key} 1 PX ${LEASE_MS}`, 'SET z-holder 1', `PEXPIRETIME ${key}`];
    for (const command of commands) await client.call(command.split(' '));
    const replies = await client.call(['EXEC']);
    return Array.isArray(replies) ? replies.at(-1) : undefined;
  },
  'a batch': ({ env, client }, key) =>
    attempt(env, async () => {
      await client.batch([
        { type: 'put', key, value: '1', ttlMs: LEASE_MS, ifAbsent: true },
        { type: 'put', key: 'z-lease', value: '1', ttlMs: TTL_MS },
      ]);
      // The lock may be gone by now, but the TTLs of a batch start together.
      const lease = await client.getEntry('z-lease');
      return lease && lease.expiresAt - TTL_MS + LEASE_MS;
    }),
};

/**
 * A write across regions asks for a lock while the lock's region has no leader. The lease must not start before the
 * region is back, because the lock would be granted already expired. PD keeps running, so the write gets its first
 * timestamp at once.
 */
export const lockAcrossElection: Drill = async (site) => {
  if (!site.hasPd) return;
  const { net, stores } = site.run.cluster;
  const client = await site.connect(0);
  await site.call(client, 'SET', 'a-clock', '1', 'PX', `${TTL_MS}`);
  const cutMs = Number(await site.call(client, 'PEXPIRETIME', 'a-clock')) - TTL_MS;
  // Without their links, the stores can neither commit nor elect a leader.
  for (const link of linksBetween(site, stores, storeAddresses(site))) link.cut();
  await site.sleep(OUTAGE_MS);
  const taking = Object.entries(LOCK_TAKERS).map(async ([name, take], i) => ({
    name,
    expiresAt: await take(site, `a-lock-${i}`),
  }));
  await site.sleep(OUTAGE_MS);
  // This is a lower bound on the cluster's time.
  const backMs = cutMs + 2 * OUTAGE_MS;
  net.healAll();
  for (const { name, expiresAt } of await Promise.all(taking)) {
    if (typeof expiresAt === 'number' && expiresAt < backMs - 2 * site.run.plan.wallOffsetMsMax) {
      throw new Violation(
        'fresh-reads',
        `${name} is granted a lock that had expired ${backMs - expiresAt} ms before its region was back`,
      );
    }
  }
};

/**
 * A key or a field expires because all clocks jump ahead. It stays expired when the stores restart with their clocks
 * set back. No other client may be active, because any log entry replicates the time.
 */
export const clocksGoBack: Drill = async (site) => {
  if (site.hasPd) return;
  const { cluster } = site.run;
  const client = await site.connect(0);
  await site.call(client, 'SET', 'a-lease', '1', 'PX', `${TTL_MS}`);
  await site.call(client, 'HSET', 'a-leases', 'kept', '1', 'lease', '1');
  await site.call(client, 'HPEXPIRE', 'a-leases', `${TTL_MS}`, 'FIELDS', '1', 'lease');
  // The gateway writes the due row of the field a little later.
  await site.sleep(500);
  // Each read could replicate the time for the other, so a seed makes only one of them.
  const read = site.random.chance(2, 3) ? ['GET', 'a-lease'] : ['HGET', 'a-leases', 'lease'];
  for (const { machine } of cluster.stores) machine.jumpClock(TTL_MS);
  while ((await site.call(client, ...read)) !== null) await site.sleep(100);
  for (const store of cluster.stores) {
    cluster.kill(store, { kind: 'kill' }, 10);
    store.machine.jumpClock(-TTL_MS);
  }
  if ((await site.call(client, ...read)) !== null) {
    throw new Violation('fresh-reads', `${read.join(' ')} finds a value after it had expired`);
  }
};
