/**
 * A workload of the scenario `redis`. Producers push unique jobs to a list, and workers of both gateways wait for them
 * without a timeout. No job may arrive twice or vanish, and no worker may stay blocked while the list has a job.
 */

import type { Call } from '../../../redis-import/redis-connection.js';
import type { Outcome } from '../../counts.js';
import { pick } from '../../pick.js';
import { Violation } from '../../violation.js';
import type { Site, Workload } from './site.js';

const QUEUE = 'a-jobs';
/** BLMOVE takes the general path to the second list, if that lies in another region. */
const TARGETS = ['a-moved', 'z-moved'] as const;
const PAUSE_MS = 400;
const DRAIN_MS = 10_000;

export class JobQueue implements Workload {
  readonly #site: Site;
  /** The outcome of each push. */
  readonly #pushed = new Map<string, Outcome>();
  readonly #popped: string[] = [];
  readonly #moved: string[] = [];
  /** Each BLPOP with an unknown outcome may have taken one job. */
  #popsInDoubt = 0;
  #producing: Promise<unknown> = Promise.resolve();
  #isOver = false;

  constructor(site: Site) {
    this.#site = site;
  }

  start(onFailure: (error: unknown) => void): Promise<void> {
    this.#producing = Promise.all([this.#produce(0), this.#produce(1)]).catch(onFailure);
    // Often all workers use one gateway, which learns of the other's pushes only from the leader.
    for (const gateway of [1, pick<0 | 1>(this.#site.random, 0, 1)] as const) this.#work(gateway).catch(onFailure);
    return Promise.resolve();
  }

  async finish(): Promise<void> {
    const site = this.#site;
    this.#isOver = true;
    await this.#producing;
    const client = await site.connect(0);
    const drain = async (): Promise<void> => {
      while ((await site.call(client, 'LLEN', QUEUE)) !== 0) await site.sleep(100);
    };
    await site.within(DRAIN_MS, 'blocked workers do not empty their list', drain());
    // The reply to the last pop may still be on its way.
    await site.sleep(500);
    const stored: string[] = [];
    for (const list of TARGETS) {
      stored.push(...((await site.call(client, 'LRANGE', list, '0', '-1')) as Buffer[]).map(String));
    }
    this.#check(stored);
  }

  #check(stored: readonly string[]): void {
    const taken = new Set<string>();
    for (const job of [...this.#popped, ...stored]) {
      if (taken.has(job)) throw new Violation('outcomes', `${job} was taken twice`);
      if (this.#pushed.get(job) === 'none') {
        throw new Violation('outcomes', `${job} was taken, although its push had no effect`);
      }
      taken.add(job);
    }
    const unstored = this.#moved.find((job) => !stored.includes(job));
    if (unstored !== undefined) throw new Violation('outcomes', `${unstored} was moved, but is in no list`);
    const lost = [...this.#pushed].filter(([job, outcome]) => outcome === 'done' && !taken.has(job));
    if (lost.length > this.#popsInDoubt) {
      throw new Violation('outcomes', `${lost.length} jobs are lost, and only ${this.#popsInDoubt} pops are in doubt`);
    }
  }

  async #produce(gateway: 0 | 1): Promise<void> {
    const site = this.#site;
    const random = site.run.world.random(`producer ${gateway}`);
    const connection = await site.connect(gateway);
    for (let i = 0; !this.#isOver; i++) {
      const job = `job ${gateway}.${i}`;
      const call = ['RPUSH', QUEUE, job];
      this.#pushed.set(job, site.outcomeOf(call, await connection.call(call)));
      await site.sleep(random.below(2 * PAUSE_MS));
    }
  }

  /** A worker ends with the process of the script. */
  async #work(gateway: 0 | 1): Promise<never> {
    const site = this.#site;
    const connection = await site.connect(gateway);
    for (;;) {
      const target = pick<string>(site.random, '', '', ...TARGETS);
      const call: Call = target === '' ? ['BLPOP', QUEUE, '0'] : ['BLMOVE', QUEUE, target, 'LEFT', 'RIGHT', '0'];
      const reply = await connection.call(call);
      const outcome = site.outcomeOf(call, reply);
      if (outcome === 'unknown' && target === '') this.#popsInDoubt++;
      if (outcome !== 'done') await site.sleep(PAUSE_MS);
      else if (target === '') this.#popped.push(String((reply as Buffer[])[1]));
      else this.#moved.push((reply as Buffer).toString());
    }
  }
}
