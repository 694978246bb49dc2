/**
 * Short scripts for the rules of docs/internals/leader-execution.md that the workload of the scenario `redis` does not
 * test.
 */

import { RedisError } from '../../../../redis/protocol/reply.js';
import { attempt } from '../../retry.js';
import { Violation } from '../../violation.js';
import { type Site } from './site.js';
import { linksBetween, slowStoreLinks, storeAddresses } from './strikes.js';

export type Drill = (site: Site) => Promise<void>;

/** A snapshot must not show a later write in one region without an earlier write in another. */
const snapshotOrder: Drill = async (site) => {
  if (!site.hasPd) return;
  const client = await site.connect(0);
  await site.call(client, 'DEL', 'a-later', 'z-earlier');
  await site.sleep(100);
  await attempt(site.env, () =>
    site.client.view(async (snapshot) => {
      await snapshot.get('z-earlier');
      for (const key of ['z-earlier', 'a-later']) await site.call(client, 'SET', key, '1');
      const [later, earlier] = await snapshot.getMany(['a-later', 'z-earlier']);
      if (later !== undefined && earlier === undefined) {
        throw new Violation('transactions', 'a snapshot shows a SET without the one before it');
      }
    }),
  );
};

/** The leader learns only while it runs the script that the undeclared key lies in another region. */
const undeclaredKey: Drill = async (site) => {
  const client = await site.connect(0);
  const script = `return redis.call('SET', ARGV[1], ARGV[2])`;
  for (const value of ['1', '2', '3']) {
    await site.call(client, 'EVAL', script, '1', 'a-declared', 'z-undeclared', value);
    const found = await site.call(client, 'GET', 'z-undeclared');
    if (!Buffer.isBuffer(found) || found.toString() !== value) {
      throw new Violation('fresh-reads', 'a GET misses the write of a script to an undeclared key');
    }
  }
};

/**
 * A transaction on the general path gets its turn at a key that others write without a pause, and they go on
 * afterwards.
 */
const busyKey: Drill = async (site) => {
  const state = { isOver: false };
  const write = async (): Promise<void> => {
    const writer = await site.connect(0);
    while (!state.isOver) await site.call(writer, 'INCR', 'a-busy');
  };
  const writing = Promise.all([write(), write(), write()]);
  const client = await site.connect(1);
  // With this delay, the key always changes between a read and its commit.
  const { net, stores } = site.run.cluster;
  for (const link of linksBetween(site, stores, [site.gateways[1].machine.address])) {
    link.options = { ...link.options, delayUs: 10_000 };
  }
  await site.sleep(10);
  // OBJECT keeps the transaction in the gateway, also if the cluster has one region.
  const commands = ['MULTI', 'INCR a-busy', 'INCR z-quiet', 'OBJECT REFCOUNT a-busy'];
  for (const command of commands) await client.call(command.split(' '));
  const reply = await site.within(1500, 'a transaction gets no turn at a busy key', client.call(['EXEC']));
  if (reply instanceof RedisError) {
    throw new Violation('progress', `a transaction on a busy key ends with ${reply.text}`);
  }
  state.isOver = true;
  await site.within(400, 'the writers of a busy key do not go on', writing);
  net.healAll();
};

/** The second run would be at the leader, which the simulator ends if a call holds its thread (nodes/evaluators.ts). */
const longScript: Drill = async (site) => {
  const client = await site.connect(0);
  const script = `for i = 1, 3000 do redis.call('SET', KEYS[1], i) end return redis.call('GET', KEYS[1])`;
  for (let run = 0; run < 2; run++) {
    const reply = await site.call(client, 'EVAL', script, '1', 'a-long');
    if (!Buffer.isBuffer(reply) || reply.toString() !== '3000') {
      throw new Violation('outcomes', 'a long script has not run to its end');
    }
  }
};

const blockedAcrossElection: Drill = async (site) => {
  const [pusher, popper] = [await site.connect(0), await site.connect(1)];
  const leader = await site.gatherLeaders();
  const popped = site.call(popper, 'BLPOP', 'a-queue', '0');
  await site.sleep(200);
  site.run.cluster.kill(leader, { kind: 'kill' }, 500);
  await site.call(pusher, 'RPUSH', 'a-queue', 'job');
  await site.within(10_000, 'a blocked client is not served after an election', popped);
};

/**
 * The gateways back off for longer than a new leader needs for its first entry, so further clients begin at this
 * interval.
 */
const PROBE_MS = 40;
const PROBES = 20;

/**
 * A leader dies right after it has acknowledged a write, before its followers learn of the commit. Slow links then keep
 * the next leader from applying that write until a gateway has found it. With a PD, the request for a timestamp would
 * hide an early evaluation.
 */
export const unappliedAtElection: Drill = async (site) => {
  if (site.hasPd) return;
  const { cluster } = site.run;
  const client = await site.connect(0);
  const leader = await site.gatherLeaders();
  await site.call(client, 'SET', 'a-elected', 'first');
  cluster.kill(leader, { kind: 'kill' }, 500);
  slowStoreLinks(site);
  const probes = Array.from({ length: PROBES }, async (_, i) => {
    await site.sleep(i * PROBE_MS);
    return site.call(await site.connect(i % 2 === 0 ? 0 : 1), 'SET', 'a-elected', 'second', 'NX');
  });
  if ((await Promise.all(probes)).some((reply) => reply !== null)) {
    throw new Violation('fresh-reads', 'SET NX at a new leader misses an acknowledged write');
  }
  cluster.net.healAll();
};

/** Longer than an election, and shorter than the silence after which a gateway closes its connection. */
const FREEZE_MS = 2500;

/**
 * A frozen leader is replaced. When it wakes, it still believes that it leads, and it is the only store that one
 * gateway can reach.
 */
const deposedLeader: Drill = async (site) => {
  const { net, stores } = site.run.cluster;
  const [reader, writer] = [await site.connect(0), await site.connect(1)];
  const leader = await site.gatherLeaders();
  await site.call(reader, 'SET', 'a-fresh', 'old');
  const others = stores.filter((store) => store !== leader);
  const unreachable = [leader.machine.address, site.gateways[0].machine.address];
  for (const link of linksBetween(site, [leader], storeAddresses(site))) link.cut();
  for (const link of linksBetween(site, others, unreachable)) link.cut();
  leader.machine.process?.stall(FREEZE_MS * 1000);
  const healed = site.sleep(2 * FREEZE_MS).then(() => net.healAll());
  await site.call(writer, 'SET', 'a-fresh', 'new');
  const value = await site.call(reader, 'GET', 'a-fresh');
  if (!Buffer.isBuffer(value) || value.toString() !== 'new') {
    throw new Violation('fresh-reads', 'a deposed leader has answered a GET');
  }
  await healed;
};

/** Each gateway can continue what the other has begun. */
const sharedState: Drill = async (site) => {
  const clients = [await site.connect(0), await site.connect(1)] as const;
  // The first poll of a gateway may have failed while the cluster was starting.
  while (site.gateways.some(({ served }) => served.hasFailedPoll())) await site.sleep(100);
  const sha = (await site.call(clients[0], 'SCRIPT', 'LOAD', `return redis.call('GET', KEYS[1])`)) as Buffer;
  await site.call(clients[0], 'CONFIG', 'SET', 'stream-node-max-entries', '7');
  await site.gatherLeaders();
  await site.call(clients[1], 'EVALSHA', sha, '1', 'a-ready');
  const seen = [await site.call(clients[1], 'CONFIG', 'GET', 'stream-node-max-entries')];
  for (let [cursor, i] = ['0', 0]; i === 0 || cursor !== '0'; i++) {
    const page = await site.call(clients[i % 2 === 0 ? 0 : 1], 'SCAN', cursor, 'COUNT', '1');
    const [next, keys] = page as [Buffer, Buffer[]];
    cursor = next.toString();
    seen.push(keys);
  }
  const texts = (seen as Buffer[][]).flat().map(String);
  const missing = ['7', 'a-ready', 'z-ready'].find((text) => !texts.includes(text));
  if (missing !== undefined) {
    throw new Violation('fresh-reads', `CONFIG GET or SCAN at another gateway misses ${missing}`);
  }
};

export const DRILLS: readonly Drill[] = [
  // This drill precedes those with faults, because a gateway shares no script while it takes the cluster to be down.
  sharedState,
  snapshotOrder,
  undeclaredKey,
  busyKey,
  longScript,
  blockedAcrossElection,
  deposedLeader,
];
