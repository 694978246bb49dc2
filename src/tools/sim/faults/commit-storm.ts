/**
 * Faults that are aimed at commits in flight, one after the other. Each leaves clients without the answer to a commit
 * that may have been applied, and then changes the cluster before they can ask again.
 */

import { NokvError } from '../../../base/errors.js';
import type { SimAdmin } from '../admin.js';
import type { ApiRun } from '../api/api-run.js';
import type { Store } from '../cluster.js';
import { pick } from '../pick.js';
import { commitMsOf } from '../plan.js';
import type { Actor, AdminWork, SimRun, Task } from '../run.js';
import { REDIS_PREFIX } from '../workloads/keys.js';
import { linksAcross } from './actions.js';

const PAUSE_MS_MAX = 2400;
/** While some commits pass, others reach their last step, so that a fault meets several. */
const SKIPPED_COMMITS_MAX = 6;
const RUSHED_COMMITS = 3;
const COMMIT_WAIT_MS = 1500;
/** For this time after a loss of replies, deadlines expire at retries with a raised chance. */
const HASTE_MS = 400;
const HASTE_PERCENT = 35;

/** Starts the faults if the plan has them. The clients of `api` commit without a pause before each fault. */
export function startCommitStorm(run: SimRun, api: ApiRun | undefined, isOver: () => boolean): Task[] {
  if (run.plan.commitFaults.length === 0) return [];
  const work: AdminWork = (actor, admin) => new CommitStorm(run, actor, admin, api).run(isOver);
  return [run.startOperator('commit-storm', work, '10.0.2.20')];
}

class CommitStorm {
  readonly #run: SimRun;
  readonly #actor: Actor;
  readonly #admin: SimAdmin;
  readonly #api: ApiRun | undefined;
  #splits = 0;

  constructor(run: SimRun, actor: Actor, admin: SimAdmin, api: ApiRun | undefined) {
    this.#run = run;
    this.#actor = actor;
    this.#admin = admin;
    this.#api = api;
  }

  async run(isOver: () => boolean): Promise<void> {
    const { plan } = this.#run;
    const { random, sleep } = this.#actor;
    for (;;) {
      await sleep(PAUSE_MS_MAX / 3 + random.below(PAUSE_MS_MAX));
      const primary = await this.#awaitCommit();
      if (isOver()) return;
      if (pick(random, ...plan.commitFaults) === 'blackout') await this.#blackout(isOver);
      else await this.#dropReplies(primary, isOver);
    }
  }

  /**
   * Resolves with a primary key when its commit is sent. With one region there is no such commit, and any moment will
   * do.
   */
  async #awaitCommit(): Promise<string | undefined> {
    const { plan } = this.#run;
    const { random, sleep } = this.#actor;
    const waitMs = plan.pdMembers === 0 ? commitMsOf(plan) : COMMIT_WAIT_MS;
    // The counters of the Redis clients commit less often than the others, so some faults wait for them.
    const isForRedis = plan.api?.workloads.includes('redis') === true && random.chance(1, 2);
    const wanted = isForRedis ? new RegExp(`^${REDIS_PREFIX}`) : /^[!-~]{1,20}$/;
    let skipped = isForRedis ? 0 : random.below(SKIPPED_COMMITS_MAX);
    const sent = new Promise<string>((resolve) => {
      this.#run.hooks.onCommit = (primary) => {
        const key = Buffer.from(primary).toString('latin1');
        if (wanted.test(key) && skipped-- <= 0) resolve(key);
      };
    });
    // The rush is short because it is expensive, and commits also come without it.
    this.#api?.rush(RUSHED_COMMITS * commitMsOf(plan));
    const primary = await Promise.race([sent, sleep(waitMs).then(() => undefined)]);
    this.#run.hooks.onCommit = undefined;
    this.#api?.rush(0);
    return primary;
  }

  /** Kills all nodes. The stores return first, and serve for a while before they hear from PD. */
  async #blackout(isOver: () => boolean): Promise<void> {
    const { cluster, counts, plan, world } = this.#run;
    const { random, sleep } = this.#actor;
    // Mostly the commit gets the time to be applied, and only its reply is lost.
    const restore = this.#cutReplies();
    if (random.chance(3, 4)) await sleep(commitMsOf(plan));
    const storesMs = random.below(300);
    const pdMs = storesMs + 1500 + random.below(2000);
    const death = random.chance(1, 3)
      ? ({ kind: 'power', policy: { seed: random.u32(), tearPercent: 0 } } as const)
      : ({ kind: 'kill' } as const);
    counts.blackouts++;
    world.note(`all nodes die (${death.kind}): the stores for ${storesMs} ms, PD for ${pdMs} ms`);
    const kill = (nodes: readonly Store[], ms: number): void => {
      for (const node of nodes) if (node.machine.isRunning) cluster.kill(node, death, ms);
    };
    kill(cluster.stores, storesMs);
    kill(cluster.pdMembers, pdMs);
    restore();
    // The clients retry many times until the stores are back. Injected deadlines would end nearly all of their calls
    // before that.
    await this.#buggifyFor(pdMs + 500, 0, isOver);
  }

  /**
   * Holds back everything that stores send to the users. Returns a function that drops what was held back, and ends the
   * fault.
   */
  #cutReplies(): () => void {
    const { net, stores, users } = this.#run.cluster;
    const addresses = users.map(({ address }) => address);
    const links = linksAcross(net, users, stores, 'inwards');
    for (const link of links) link.cut();
    return () => {
      // Without a reset, TCP would deliver the replies late.
      net.breakConnections((from, to) => addresses.includes(from) && to !== from);
      for (const link of links) link.heal();
    };
  }

  /** Requests of the clients arrive, but the replies are lost. Meanwhile the primary keys may move to a new region. */
  async #dropReplies(primary: string | undefined, isOver: () => boolean): Promise<void> {
    const { counts, plan, world } = this.#run;
    const { random, sleep } = this.#actor;
    // A client that reconnects just before its deadline gives up in the middle of its retries.
    const isLong = plan.timeoutMs <= 2000 && random.chance(1, 4);
    const ms = isLong ? plan.timeoutMs - random.below(150) : 50 + random.below(600);
    counts.replyLosses++;
    world.note(`replies to clients are lost for ${ms} ms or more`);
    const restore = this.#cutReplies();
    const splitting = primary === undefined ? undefined : this.#splitBelow(primary);
    await sleep(ms);
    if (!isLong) await Promise.race([splitting, sleep(ms)]);
    restore();
    const percent = plan.buggifyPercent === 0 ? 0 : HASTE_PERCENT;
    await Promise.all([splitting, this.#buggifyFor(HASTE_MS, percent, isOver)]);
  }

  /** Waits for `ms`, during which `percent` overrides the seed's buggify probability. */
  async #buggifyFor(ms: number, percent: number, isOver: () => boolean): Promise<void> {
    const { plan } = this.#run;
    const { sleep } = this.#actor;
    if (!isOver()) this.#run.hooks.buggifyPercent = percent;
    await sleep(ms);
    if (!isOver()) this.#run.hooks.buggifyPercent = plan.buggifyPercent;
  }

  /**
   * Splits just below the key. Each split is closer to it than the earlier ones, so the key moves to a new region every
   * time.
   */
  async #splitBelow(primary: string): Promise<void> {
    const { counts, plan, world } = this.#run;
    const { random, sleep } = this.#actor;
    const maySplit = plan.api === undefined ? plan.splitEveryMs > 0 : plan.pdMembers > 0;
    if (!maySplit || random.chance(1, 8)) return;
    const before = String.fromCharCode(primary.charCodeAt(primary.length - 1) - 1);
    const key = `${primary.slice(0, -1)}${before}~${String(++this.#splits).padStart(6, '0')}`;
    await sleep(random.below(commitMsOf(plan)));
    world.note(`a region is split at ${key} while commits are in doubt`);
    try {
      await this.#admin.split(key);
      counts.splits++;
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      world.note(`the split at ${key} failed: ${error.message}`);
    }
  }
}
