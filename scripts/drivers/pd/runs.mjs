/** Clients request timestamps from three PD members, while the leader is killed, frozen and partitioned. */
import { Prng } from '../../../src/base/prng.ts';
import { createNodeEnv } from '../../../src/env/node-env.ts';
import { PdLink } from '../../../src/pd/link/pd-link.ts';
import { TimestampJudge } from '../../../test/pd/timestamp-judge.ts';
import { withCluster } from '../../lib/cluster.ts';
import { addressOf } from '../../lib/proxy.ts';

/** The most timestamps that one request asks for. */
const COUNT_MAX = 10_000;
const pause = (ms) => new Promise((done) => setTimeout(done, ms));

export async function runTimestamps(timestamps, failovers, seed) {
  const startMs = performance.now();
  const random = new Prng(seed);
  const judge = new TimestampJudge();
  const counts = { kills: 0, freezes: 0, cuts: 0, refused: 0 };
  const links = [];
  const connect = (addresses, timestampMs) => {
    const identity = () => ({ clusterId: '', storeId: 0, tls: undefined, secret: undefined });
    const env = { ...createNodeEnv(), log: { write: () => undefined } };
    links.push(new PdLink(env, { addresses, identity, timestampMs }));
  };
  const use = async (cluster) => {
    const addresses = cluster.pds.map(addressOf);
    for (let i = 0; i < 3; i++) connect(addresses, 100);
    // A client that knows only one member keeps trusting it, even after that member was deposed.
    for (const address of addresses) connect([address], 2000);
    const isOver = () =>
      judge.problem !== '' ||
      cluster.problem !== undefined ||
      (judge.count >= timestamps && counts.kills >= failovers);
    const asking = links.map((link, i) => {
      return askOn(link, judge, counts, new Prng(seed * 100 + i), isOver);
    });
    await Promise.all([...asking, disturb(cluster, random, counts, isOver)]);
  };
  const options = { stores: 0, pdMembers: 3, pdFlags: ['--serve-without-reports'], proxied: 'pds' };
  const problem = await withCluster(options, use).then(
    () => '',
    (error) => error.message,
  );
  for (const link of links) link.close();
  const { count, keptMax } = judge;
  return {
    seed,
    timestamps: count,
    ...counts,
    seconds: Math.round((performance.now() - startMs) / 1000),
    ranges_in_memory: keptMax,
    rss_mib: Math.round(process.memoryUsage.rss() / 2 ** 20),
    problem: judge.problem || problem,
  };
}

async function askOn(link, judge, counts, random, isOver) {
  while (!isOver()) {
    const count = 1 + random.below(COUNT_MAX);
    const asked = judge.ask();
    try {
      judge.told(asked, await link.timestamps(count, 0), count);
    } catch {
      judge.lost(asked);
      counts.refused++;
      await pause(10);
    }
  }
}

async function disturb(cluster, random, counts, isOver) {
  while (!isOver()) {
    await pause(random.below(3000));
    const leader = await leaderOf(cluster);
    const kind = random.below(4);
    if (kind === 0) {
      counts.freezes++;
      // The partition keeps the leader from learning at once that it was deposed.
      cluster.partition(leader);
      leader.process?.kill('SIGSTOP');
      await pause(1500 + random.below(500));
      leader.process?.kill('SIGCONT');
      await pause(random.below(500));
      cluster.heal();
    } else if (kind === 1) {
      counts.cuts++;
      cluster.partition(leader);
      await pause(1500 + random.below(1000));
      cluster.heal();
    }
    const next = await leaderOf(cluster);
    counts.kills++;
    await cluster.end(next, 'SIGKILL');
    await pause(random.below(300));
    cluster.run(next);
  }
}

/** Waits until a member leads, and returns it. */
async function leaderOf(cluster) {
  while (cluster.problem === undefined) {
    const statuses = await cluster.statuses();
    const leader = cluster.pds.find(({ name, storeId }) => {
      const region = statuses.get(name)?.regions[0];
      return region?.role === 'leader' && region.leaderStore === storeId;
    });
    if (leader !== undefined) return leader;
    await pause(20);
  }
  throw new Error(cluster.problem);
}
