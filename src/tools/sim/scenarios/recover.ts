/**
 * The scenario `recover`. A bank runs under splits, merges and replica moves until most stores are lost at once,
 * usually while a survivor lags. An operator then recovers the cluster, and both the command and the survivors crash
 * meanwhile. recover-checks.ts has the checks.
 */

import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import type { Prng } from '../../../base/prng.js';
import { applyRecovery, type RecoveryReport } from '../../../library/client/admin/recover/apply.js';
import { planRecovery, type RecoveryPlan } from '../../../library/client/admin/recover/plan.js';
import { type ClusterClient, connectWithEnv } from '../../../library/client/index.js';
import { SimAdmin } from '../admin.js';
import type { Store } from '../cluster.js';
import { KEEP_UNSYNCED } from '../env/mem-crash.js';
import { linksAcross } from '../faults/actions.js';
import { pick } from '../pick.js';
import { drawPlan, type Plan } from '../plan.js';
import { isNokvError, retryOn } from '../retry.js';
import type { Scenario, SeedOptions, SimRun } from '../run.js';
import { Violation } from '../violation.js';
import { AMOUNT, moveMoney, pickAccounts } from '../workloads/bank.js';
import { ACCOUNTS } from '../workloads/keys.js';
import { encodeValue, scanRows } from '../workloads/values.js';
import type { Death, Machine } from '../world/machine.js';
import { type DiskWrites, Expectation, PLAIN, readWrites } from './recover-checks.js';

/** The limit of each phase in simulated time. */
const PHASE_MS = 120_000;
const KILL: Death = { kind: 'kill' };
const { attempt, insist } = retryOn(isNokvError, 200);

export const RECOVER: Scenario = {
  mustCount: ['transfers', 'splits', 'merges', 'recoveredRegions', 'kills', 'powerCuts'],
  drawPlan: drawRecoveryPlan,
  run: (run) => new RecoveryRun(run).run(),
};

function drawRecoveryPlan(random: Prng, { stormMs }: SeedOptions): Plan {
  const plan = drawPlan(random, [], stormMs);
  const [stores, pdMembers] = [pick(random, 3, 5), pick(random, 0, 0, 1, 1, 1, 1, 1, 3)];
  const cuts = pdMembers === 0 ? [] : ACCOUNTS.slice(1).filter(() => random.chance(1, 2));
  return {
    ...plan,
    ...{ stores, pdMembers, cuts, clients: 3, splitEveryMs: pdMembers === 0 ? 0 : 300 },
    // The operator has a spare store, which takes replicas before the loss or replaces a lost store after it.
    hasOperator: true,
    isSpread: stores === 5 && pdMembers > 0 && random.chance(2, 3),
    // A transfer takes about twenty trips over the network, and many must fit into the short time before the loss.
    link: {
      delayUs: 100,
      jitterUs: pick(random, 20, 200, 2000),
      bytesPerUs: 100,
      lossPerMille: pick(random, 0, 1),
    },
    syncUs: pick(random, 50, 500),
  };
}

class RecoveryRun {
  readonly #run: SimRun;
  readonly #random: Prng;
  readonly #operator: Machine;
  readonly #users: Machine[] = [];
  /** The two keys that each transfer inserts, one beside each of its accounts. */
  readonly #receipts: (readonly [string, string])[] = [];
  #lost: readonly Store[] = [];
  #isIdle = false;

  constructor(run: SimRun) {
    this.#run = run;
    this.#random = run.world.random('recover');
    this.#operator = run.newMachine('operator');
  }

  get #survivors(): readonly Store[] {
    return this.#run.cluster.stores.filter((store) => !this.#lost.includes(store));
  }

  get #addresses(): readonly string[] {
    return this.#survivors.map((store) => this.#run.cluster.addressOf(store));
  }

  async run(): Promise<void> {
    const [run, random] = [this.#run, this.#random];
    await this.#openBank();
    await this.#work();
    await this.#loseMajority();
    await run.pass(pick(random, 0, 0, 1500));
    const ids = this.#lost.map(({ id }) => id);
    const makePlan = (env: Env) =>
      insist(env, () => planRecovery(env, ids, { addresses: this.#addresses, allowUnknownStores: true }));
    // A replica that lags behind a healthy region may still give up its rows. They count only from the second plan on.
    await run.call(this.#operator, PHASE_MS, makePlan);
    await run.pass(500);
    const plan = await run.call(this.#operator, PHASE_MS, makePlan);
    const expected = new Expectation(await disksOf(this.#survivors), await disksOf(this.#lost));
    await this.#recover(plan, makePlan);
    await this.#checkBan();
    await this.#check(expected);
  }

  #connect(env: Env): Promise<ClusterClient> {
    return insist(env, () => connectWithEnv(env, this.#addresses, { timeoutMs: 3000 }));
  }

  async #openBank(): Promise<void> {
    const { cluster } = this.#run;
    cluster.startAll();
    await this.#run.call(this.#operator, PHASE_MS, async (env) => {
      const client = await this.#connect(env);
      await insist(env, () =>
        client.transaction((txn) => {
          for (const account of ACCOUNTS) txn.put(account, encodeValue(String(AMOUNT)));
        }),
      );
    });
    cluster.endBootstrap();
    cluster.startToJoin(cluster.stores.at(-1) as Store);
  }

  async #work(): Promise<void> {
    const [run, random] = [this.#run, this.#random];
    for (let i = 0; i < run.plan.clients; i++) {
      const machine = run.newMachine(`client-${i + 1}`);
      this.#users.push(machine);
      run.start(machine, (env) => this.#transfer(env));
    }
    run.start(this.#operator, (env) => this.#administer(env));
    await run.pass(200 + random.below(1000));
    if (!random.chance(1, 8)) return;
    run.world.note('the clients pause, so that the regions hibernate');
    this.#isIdle = true;
    await run.pass(4000);
  }

  async #transfer(env: Env): Promise<never> {
    const client = await this.#connect(env);
    const random = this.#random;
    for (;;) {
      // After the loss the clients only have to meet the recovery, and more transfers would cost CPU time.
      await env.clock.sleep(this.#isIdle || this.#lost.length > 0 ? 500 : random.below(60));
      if (this.#isIdle) continue;
      const [from, to] = pickAccounts(random);
      const moved = await attempt(env, () =>
        client.transaction(async (txn) => {
          await moveMoney(txn, [from, to], 1);
          const id = this.#receipts.length;
          const receipts = [`${from}/${id}`, `${to}/${id}`] as const;
          this.#receipts.push(receipts);
          for (const key of receipts) txn.put(key, encodeValue('1'));
          return true;
        }),
      );
      if (moved !== true) continue;
      this.#run.counts.transfers++;
      this.#run.counts.operations++;
    }
  }

  /** Starts splits, merges and replica moves without waiting for them, so that the loss finds some under way. */
  async #administer(env: Env): Promise<void> {
    const operator = new SimAdmin(env, this.#addresses);
    while (!this.#isIdle) {
      void attempt(env, () => this.#change(operator));
      await env.clock.sleep(50 + this.#random.below(400));
    }
  }

  async #change(operator: SimAdmin): Promise<void> {
    const { plan, counts, cluster } = this.#run;
    const random = this.#random;
    const region = pick(random, 1, ...(await operator.regions()));
    const kind = plan.pdMembers === 0 ? 'move' : pick(random, 'split', 'split', 'merge', 'merge', 'move', 'lead');
    if (kind === 'split') {
      await operator.split(pick(random, ...ACCOUNTS));
      counts.splits++;
    } else if (kind === 'merge') {
      await operator.merge(region);
      counts.merges++;
    } else if (kind === 'lead') {
      await operator.lead(region, pick(random, ...cluster.stores).id);
      counts.moves++;
    } else {
      const [store, leaving] = [pick(random, ...cluster.stores), pick(random, ...cluster.stores)];
      await operator.add(region, store.id, cluster.addressOf(store), random.chance(2, 3) ? leaving.id : undefined);
      counts.additions++;
    }
  }

  async #loseMajority(): Promise<void> {
    const [run, random] = [this.#run, this.#random];
    const { cluster, plan, world, counts } = run;
    const order = cluster.stores.slice(0, plan.stores).map((store) => ({ store, rank: random.u32() }));
    const stores = order.sort((a, b) => a.rank - b.rank).map(({ store }) => store);
    const lost = stores.slice(0, plan.stores === 3 ? 2 : pick(random, 2, 3, 3, 3, 4));
    const lag = random.below(8);
    if (lag >= 3) await this.#fallBehind(stores.slice(lost.length), lost);
    else if (lag >= 1) await this.#missCommit(stores.slice(lost.length), lost);
    this.#lost = lost;
    // A machine without power does not refuse connections, so every call to it has to time out.
    const death: Death = random.chance(1, 8) ? { kind: 'power', policy: KEEP_UNSYNCED } : KILL;
    for (const store of lost) {
      world.note(`${store.machine.name} is lost`);
      store.isLost = true;
      store.machine.die(death);
      counts.lostDisks++;
    }
    this.#operator.die(KILL);
    for (const machine of this.#users.filter(() => random.chance(1, 2))) machine.die(KILL);
    if (plan.pdMembers === 0 || !random.chance(1, 3)) return;
    counts.pdRebuilds++;
    cluster.rebuildPd(pick(random, 100, 6000));
  }

  /** Cuts some survivors off from some of the other stores, at best between the two phases of a commit. */
  async #fallBehind(survivors: readonly Store[], lost: readonly Store[]): Promise<void> {
    const [run, random] = [this.#run, this.#random];
    let isCommitting = false;
    run.hooks.onCommit = () => (isCommitting = true);
    await run.pass(200, () => isCommitting);
    for (const { machine: from } of lost.filter(() => random.chance(1, 2))) {
      for (const { machine: to } of survivors.filter(() => random.chance(7, 8))) {
        run.world.note(`${to.name} receives nothing from ${from.name}`);
        run.cluster.net.link(from.address, to.address).cut();
      }
    }
    await run.pass(10 + random.below(pick(random, 50, 100, 500, 1000)));
  }

  /**
   * Cuts the survivors off during a series of plain writes, so that they often hold an entry without knowing that it is
   * committed. Unlike the write of a transaction, such a write has no lock from which a recovery could complete it.
   */
  async #missCommit(survivors: readonly Store[], lost: readonly Store[]): Promise<void> {
    const [run, random] = [this.#run, this.#random];
    const writer = run.newMachine('writer');
    const endsUs: number[] = [];
    run.start(writer, async (env) => {
      const client = await this.#connect(env);
      const account = pick(random, ...ACCOUNTS);
      for (;;) {
        await insist(env, () => client.put(`${account}${PLAIN}${endsUs.length}`, encodeValue('1')));
        endsUs.push(run.world.nowUs);
      }
    });
    await run.pass(500, () => endsUs.length >= 2);
    const [firstUs = 0, secondUs = 0] = endsUs;
    await run.pass(random.below(Math.max(0, secondUs - firstUs) + 1) / 1000);
    run.world.note('the survivors receive nothing from the other stores');
    for (const link of linksAcross(run.cluster.net, lost, survivors, 'outwards')) link.cut();
    writer.die(KILL);
    await run.pass(10);
  }

  /** Runs `apply` until it succeeds. The first runs are killed, or meet a survivor that crashes at some write. */
  async #recover(first: RecoveryPlan, makePlan: (env: Env) => Promise<RecoveryPlan>): Promise<void> {
    const [run, random] = [this.#run, this.#random];
    const { counts } = run;
    let plan = first;
    const apply = async (env: Env): Promise<RecoveryReport> => {
      const options = { addresses: this.#addresses, allowEmptyRanges: true };
      const report = await applyRecovery(env, plan, options).catch(async (error: unknown) => {
        if (error instanceof NokvError && error.message.includes('out of date')) {
          plan = await makePlan(env);
        } else if (error instanceof NokvError && error.code === 'NOKV_TIMEOUT') {
          throw new Violation('progress', error.message);
        }
        throw error;
      });
      counts.recoveredRegions += report.regions.length;
      counts.emptyRegions += report.regions.filter(({ isEmpty }) => isEmpty).length;
      for (const { commitTs } of report.transactions) counts[commitTs > 0 ? 'rolledForward' : 'rolledBack']++;
      return report;
    };
    for (let left = random.below(4); left > 0; left--) {
      const task = run.start(this.#operator, (env) => insist(env, () => apply(env)));
      const victim = pick(random, ...this.#survivors);
      if (random.chance(2, 3) && victim.machine.isRunning) this.#crashSoon(victim);
      await run.pass(random.below(pick(random, 500, 1000, 2000)), () => task.isDone);
      this.#operator.die(KILL);
    }
    await run.call(this.#operator, 2 * PHASE_MS, (env) => insist(env, () => apply(env)));
    for (const { machine } of this.#survivors) machine.cancelDeath();
  }

  #crashSoon(store: Store): void {
    const [{ cluster, counts }, random] = [this.#run, this.#random];
    const death: Death = random.chance(1, 2) ? KILL : { kind: 'power', policy: { seed: random.u32() } };
    store.machine.dieAtCall(1 + random.below(14), death, () => {
      counts[death.kind === 'kill' ? 'kills' : 'powerCuts']++;
      cluster.release(store, random.below(500));
    });
  }

  /** The lost stores come back with their old disks, and may be a majority of their old regions. */
  async #checkBan(): Promise<void> {
    const run = this.#run;
    run.cluster.net.healAll();
    for (const store of this.#lost) run.cluster.start(store);
    await run.until('a banned store does not stop', 20_000, () =>
      this.#lost.every(({ machine }) => !machine.isRunning),
    );
  }

  async #check(expected: Expectation): Promise<void> {
    const run = this.#run;
    for (const machine of this.#users) machine.die(KILL);
    const rows = await run.call(this.#operator, PHASE_MS, async (env) => {
      const client = await this.#connect(env);
      for (const account of ACCOUNTS) await insist(env, () => client.put(`${account}!`, encodeValue('1')));
      const found = await insist(env, () => scanRows(client.scan({})));
      const difference = await insist(env, () => new SimAdmin(env, this.#addresses).compare());
      if (difference !== '') throw new Violation('replicas-equal', difference);
      return found;
    });
    const after = await disksOf(this.#survivors);
    const keys = new Set(rows.keys());
    expected.checkRows(after, keys);
    expected.checkTransactions(this.#receipts, keys);
    const total = ACCOUNTS.reduce((sum, account) => sum + Number(rows.get(account) ?? 0), 0);
    if (expected.isComplete && total !== ACCOUNTS.length * AMOUNT) {
      throw new Violation('transactions', `nothing was lost, but the accounts have ${total}`);
    }
    const early = after
      .flatMap(({ applied }) => applied)
      .find(({ key, version }) => key.endsWith('!') && version <= expected.maxVersion);
    if (early) {
      throw new Violation(
        'recovered',
        `${early.key} got the version ${early.version}, which is not above all earlier ones`,
      );
    }
    await run.cluster.compareReplicas();
  }
}

async function disksOf(stores: readonly Store[]): Promise<DiskWrites[]> {
  const disks: DiskWrites[] = [];
  for (const { machine } of stores) disks.push(await readWrites(machine.disk));
  return disks;
}
