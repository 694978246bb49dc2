/** Clients of a control plane, and what happens to its leader. */
import { Prng } from '../../src/base/prng.ts';
import { createNodeEnv } from '../../src/env/node-env.ts';
import { PdLink } from '../../src/pd/link/pd-link.ts';
import { PD_REGION, pdStoreId } from '../../src/rpc/pd-region.ts';
import { askNode } from '../../src/client/admin/ask-node.ts';
import { TimestampJudge } from '../../test/pd/timestamp-judge.ts';
import { Nodes } from '../cluster/nodes.mjs';

/** Of one question, at most. */
const COUNT_MAX = 10_000;
const IDS = [1, 2, 3];
const pause = (ms) => new Promise((done) => setTimeout(done, ms));

export async function runTimestamps(timestamps, failovers, seed) {
  const startMs = performance.now();
  const members = new Nodes(['pd', '--serve-without-reports', '--id']);
  const random = new Prng(seed);
  const judge = new TimestampJudge();
  const counts = { kills: 0, freezes: 0, cuts: 0, refused: 0 };
  const links = [];
  const connect = (addresses, timestampMs) => {
    const identity = () => ({ clusterId: '', storeId: 0, tls: undefined, secret: undefined });
    const env = { ...createNodeEnv(), log: { write: () => undefined } };
    links.push(new PdLink(env, { addresses, identity, timestampMs }));
  };
  await members.start();
  try {
    await leaderOf(members);
    for (let i = 0; i < 3; i++) connect(members.addresses, 100);
    // Who knows one member only believes it as long as it can.
    for (const address of members.addresses) connect([address], 2000);
    const isOver = () =>
      judge.problem !== '' ||
      members.ended !== undefined ||
      (judge.count >= timestamps && counts.kills >= failovers);
    const asking = links.map((link, i) => {
      return askOn(link, judge, counts, new Prng(seed * 100 + i), isOver);
    });
    await Promise.all([...asking, disturb(members, random, counts, isOver)]);
  } finally {
    for (const link of links) link.close();
    await members.end();
  }
  const { count, keptMax } = judge;
  return {
    seed,
    timestamps: count,
    ...counts,
    seconds: Math.round((performance.now() - startMs) / 1000),
    ranges_in_memory: keptMax,
    rss_mib: Math.round(process.memoryUsage.rss() / 2 ** 20),
    problem: judge.problem || (members.ended ?? ''),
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

async function disturb(members, random, counts, isOver) {
  while (!isOver()) {
    await pause(random.below(3000));
    const leader = await leaderOf(members);
    const kind = random.below(4);
    if (kind === 0) {
      counts.freezes++;
      // Cut off, too, it does not hear at once that it was overruled.
      members.cut(leader);
      members.signal(leader, 'SIGSTOP');
      await pause(1500 + random.below(500));
      members.signal(leader, 'SIGCONT');
      await pause(random.below(500));
      members.join(leader);
    } else if (kind === 1) {
      counts.cuts++;
      members.cut(leader);
      await pause(1500 + random.below(1000));
      members.join(leader);
    }
    const next = await leaderOf(members);
    counts.kills++;
    await members.kill(next);
    await pause(random.below(300));
    members.run(next);
  }
}

/** By its number, when one leads. */
async function leaderOf(members) {
  for (;;) {
    for (const id of IDS) {
      const status = await askNode(members.addresses[id - 1], {}, { regionId: PD_REGION }).catch(
        () => undefined,
      );
      const region = status?.regions[0];
      const isSure = region?.role === 'leader' && region.leaderStore === pdStoreId(id);
      if (isSure) return id;
    }
    await pause(20);
  }
}
