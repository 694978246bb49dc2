/** The drills of the scenario `redis` for the expiry of keys and hash fields (rule 5 of docs/internals/leader-execution.md). */
import { attempt } from '../../retry.js';
import { Violation } from '../../violation.js';
import type { Drill } from './drills.js';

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
  if (Math.abs(ttlMs - TTL_MS) > slackMs)
    throw new Violation('fresh-reads', `a key with a TTL of ${TTL_MS} ms has ${ttlMs} ms left`);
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
  if (values?.[0] !== undefined)
    throw new Violation('fresh-reads', 'a snapshot shows a key that had expired for a write');
};

const expiredField: Drill = async (site) => {
  const [reader, writer] = [await site.connect(0), await site.connect(1)];
  const last = FIELDS.at(-1) as string;
  await site.call(writer, 'HSET', 'a-hash', ...['kept', ...FIELDS].flatMap((name) => [name, '1']));
  await site.call(
    writer,
    'HPEXPIRE',
    'a-hash',
    `${SHORT_TTL_MS}`,
    'FIELDS',
    `${FIELDS.length}`,
    ...FIELDS,
  );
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

/**
 * A key or a field expires because all clocks jump ahead. It stays expired when the stores restart with their clocks set back. No other
 * client may be active, because any log entry replicates the time.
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
  if ((await site.call(client, ...read)) !== null)
    throw new Violation('fresh-reads', `${read.join(' ')} finds a value after it had expired`);
};
