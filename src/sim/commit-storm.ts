/**
 * Faults that are aimed at commits in flight, one after the other. Each leaves clients without the answer to a commit that may have been
 * applied, and then changes the cluster before they can ask again.
 */
import { NokvError } from '../base/errors.js';
import type { Store } from './cluster.js';
import { ACCOUNTS, belowPrimaries, COUNTER_PRIMARIES, RECORDED } from './keys.js';
import type { OperatorHost } from './operator.js';
import { pick } from './pick.js';
import { commitMsOf } from './plan.js';
import type { SimOperator } from './program.js';

const PAUSE_MS_MAX = 2500;

export class CommitStorm {
  readonly #host: OperatorHost;
  readonly #operator: SimOperator;
  readonly #rush: (ms: number) => void;
  #splits: number;

  /** `rush` makes the clients commit without a pause for so many milliseconds. */
  constructor(host: OperatorHost, operator: SimOperator, rush: (ms: number) => void) {
    this.#host = host;
    this.#operator = operator;
    this.#rush = rush;
    this.#splits = 0;
  }

  async run(isOver: () => boolean): Promise<void> {
    const { plan, random, sleep } = this.#host;
    const commitMs = commitMsOf(plan);
    for (;;) {
      await sleep(PAUSE_MS_MAX / 5 + random.below(PAUSE_MS_MAX));
      const rushMs = commitMs + random.below(commitMs);
      this.#rush(rushMs);
      await sleep(rushMs);
      if (isOver()) return;
      if (pick(random, ...plan.commitFaults) === 'blackout') await this.#blackout();
      else await this.#dropReplies();
    }
  }

  /** Kills all nodes. The stores return first, and serve for a while before they hear from PD. */
  async #blackout(): Promise<void> {
    const { cluster, counts, random, sleep, note } = this.#host;
    const storesMs = random.below(300);
    const pdMs = storesMs + 1500 + random.below(2000);
    const death = random.chance(1, 3)
      ? ({ kind: 'power', policy: { seed: random.u32(), tearPercent: 0 } } as const)
      : ({ kind: 'kill' } as const);
    counts.blackouts++;
    note(`all nodes die (${death.kind}): the stores for ${storesMs} ms, PD for ${pdMs} ms`);
    const kill = (nodes: readonly Store[], ms: number): void => {
      for (const node of nodes) if (node.machine.isRunning) cluster.kill(node, death, ms);
    };
    kill(cluster.stores, storesMs);
    kill(cluster.pdMembers, pdMs);
    await sleep(pdMs + 500);
  }

  /** Requests of the clients arrive, but the replies are lost. Meanwhile the primary keys may move to a new region. */
  async #dropReplies(): Promise<void> {
    const { cluster, counts, plan, random, sleep, note } = this.#host;
    const { net } = cluster;
    const users = cluster.users.map(({ address }) => address);
    const links = users.flatMap((user) =>
      cluster.stores.map(({ machine }) => net.link(machine.address, user)),
    );
    // A client that reconnects just before its deadline gives up in the middle of its retries.
    const isLong = plan.timeoutMs <= 2000 && random.chance(1, 2);
    const ms = isLong ? plan.timeoutMs - random.below(150) : 50 + random.below(600);
    counts.replyLosses++;
    note(`replies to clients are lost for ${ms} ms`);
    for (const link of links) link.cut();
    const splitting = this.#splitAtPrimaries();
    await sleep(ms);
    // Without a reset, TCP would deliver the replies late.
    net.breakConnections((from, to) => users.includes(from) && to !== from);
    for (const link of links) link.heal();
    await splitting;
  }

  async #splitAtPrimaries(): Promise<void> {
    const { counts, plan, random, sleep, note } = this.#host;
    const maySplit = plan.api === undefined ? plan.splitEveryMs > 0 : plan.pdMembers > 0;
    if (!maySplit || random.chance(1, 4)) return;
    const key = this.#splitKey();
    await sleep(random.below(commitMsOf(plan)));
    note(`a region is split at ${key} while commits are in doubt`);
    try {
      await this.#operator.split(key);
      counts.splits++;
    } catch (error) {
      if (!(error instanceof NokvError)) throw error;
      note(`the split at ${key} failed: ${error.message}`);
    }
  }

  #splitKey(): string {
    const { plan, random } = this.#host;
    if (plan.api === undefined) return pick(random, ...ACCOUNTS, ...RECORDED);
    if (random.chance(1, 5)) return pick(random, ...COUNTER_PRIMARIES);
    return belowPrimaries(++this.#splits);
  }
}
