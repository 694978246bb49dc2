/**
 * The scenario `access`. The nodes have a secret. Under faults, an administrator turns users on, adds one user after
 * another, and revokes each of them again, while the secret is rotated. A further user moves money across regions, and
 * is killed during its commits.
 */

import { decodeCatalog } from '../../../base/auth/catalog-codec.js';
import * as edits from '../../../base/auth/catalog-edits.js';
import type { Catalog } from '../../../base/auth/catalog.js';
import { ITERATIONS_MIN } from '../../../base/auth/scram.js';
import type { Env } from '../../../base/env.js';
import { NokvError } from '../../../base/errors.js';
import type { Prng } from '../../../base/prng.js';
import { RotatingSecret } from '../../../env/shared-secret.js';
import { ClusterAdmin } from '../../../library/client/admin/cluster-admin.js';
import type { CatalogChange, CatalogEdit } from '../../../library/client/admin/users.js';
import { type ClusterClient, connectWithEnv } from '../../../library/client/index.js';
import { Cluster } from '../cluster.js';
import { Storm } from '../faults/storm.js';
import { pick } from '../pick.js';
import { CLOCKLESS_FAULTS, drawPlan, type Plan } from '../plan.js';
import { attempt, insist } from '../retry.js';
import type { Scenario, SeedOptions, SimRun } from '../run.js';
import { Violation } from '../violation.js';
import { moveMoney } from '../workloads/bank.js';

/** The limit of each phase in simulated time. */
const PHASE_MS = 120_000;
/** The valid secrets at the start, and after each step of the rotation. */
const SECRETS = [['old'], ['old', 'new'], ['new', 'old'], ['new']] as const;
/**
 * The regions meet at "m". The guests may read only the second account, whose locks name the first one as their primary
 * key.
 */
const ACCOUNTS = ['a/bank', 'x/bank'] as const;
const READ_CATALOG = { kind: 'access', offer: undefined } as const;

export const ACCESS: Scenario = {
  mustCount: ['revocations', 'transfers', 'clientKills', 'kills', 'powerCuts'],
  drawPlan: drawAccessPlan,
  run: (run) => new AccessRun(run).run(),
};

function drawAccessPlan(random: Prng, { faults, stormMs }: SeedOptions): Plan {
  const allowed = faults.filter((kind) => CLOCKLESS_FAULTS.includes(kind) && kind !== 'sync');
  const plan = drawPlan(random, allowed, Math.ceil(stormMs / 2));
  const cuts = plan.pdMembers === 0 ? [] : ['m'];
  const faultEveryMs = Math.max(plan.faultEveryMs, 1000);
  return { ...plan, stores: 3, cuts, isSpread: false, splitEveryMs: 0, faultEveryMs };
}

/** A user that is added and then revoked. */
interface Guest {
  readonly name: string;
  /** True from the moment at which every node has confirmed the revocation. */
  isRevoked: boolean;
}

class AccessRun {
  readonly #run: SimRun;
  readonly #random: Prng;
  /** The secrets of the nodes and of the administrator. Like files, they outlast a restart. */
  readonly #secrets = new Map<string, RotatingSecret>();
  readonly #guests: Guest[] = [];
  /** The last change that the administrator has seen succeed. */
  #acknowledged: Catalog | undefined;
  #isOver = false;

  constructor(run: SimRun) {
    this.#run = run;
    this.#random = run.world.random('access');
    run.cluster = new Cluster(run.world, run.plan, run.counts, {
      nameOf: (name) => `secured-${name}`,
      secretOf: ({ isPd, id }) => this.#secretOf(`${isPd ? 'pd' : 'store'} ${id}`),
    });
  }

  #secretOf(owner: string): RotatingSecret {
    return this.#secrets.getOrInsertComputed(owner, () => new RotatingSecret(SECRETS[0]));
  }

  #adminOf(env: Env): ClusterAdmin {
    const sharedSecret = this.#secretOf('administrator');
    return new ClusterAdmin(this.#run.cluster.addresses, { env, sharedSecret });
  }

  #connect(env: Env, user: string): Promise<ClusterClient> {
    const options = { user, password: user, timeoutMs: 1500 };
    return connectWithEnv(env, this.#run.cluster.addresses, options);
  }

  async run(): Promise<void> {
    const run = this.#run;
    const { cluster } = run;
    const operator = run.newMachine('administrator');
    cluster.startAll();
    await run.call(operator, PHASE_MS, (env) =>
      insist(env, async () => (await connectWithEnv(env, cluster.addresses, { secret: SECRETS[0][0] })).count()),
    );
    cluster.endBootstrap();
    const storm = new Storm(run);
    const administering = run.start(operator, (env) => this.#administer(env));
    await this.#passStorm();
    storm.end();
    cluster.startAll();
    this.#isOver = true;
    await run.until('the administrator does not finish', PHASE_MS, () => administering.isDone);
    for (const machine of cluster.clients) machine.die({ kind: 'kill' });
    await run.call(operator, PHASE_MS, (env) => this.#check(env));
    await cluster.compareReplicas();
    await this.#checkNewDisk();
  }

  /** A store with a new disk may refuse to answer, but must never report that there are no users. @throws Violation */
  async #checkNewDisk(): Promise<void> {
    const run = this.#run;
    const { cluster } = run;
    const [store, address] = [cluster.stores[0], cluster.addresses[0]];
    if (store === undefined || address === undefined) return;
    store.machine.die({ kind: 'kill' });
    cluster.wipe(store);
    cluster.startAll();
    await run.call(run.newMachine('gateway'), PHASE_MS, async (env) => {
      const admin = this.#adminOf(env);
      const { catalog } = await insist(env, () => admin.call('access', address, READ_CATALOG));
      if (catalog.length === 0) {
        throw new Violation('access', 'a store with a new disk reports that there are no users');
      }
    });
  }

  /**
   * Rotates the secret, one process at a time. Between the steps, the teller is killed at some of its commits, and
   * restarted.
   */
  async #passStorm(): Promise<void> {
    const [run, random] = [this.#run, this.#random];
    const teller = run.newMachine('teller');
    const steps = SECRETS.slice(1).flatMap((texts) =>
      [...this.#secrets].map(([owner, secret]) => ({ owner, secret, texts })),
    );
    let isCommitting = false;
    run.hooks.onCommit = () => (isCommitting = true);
    for (const { owner, secret, texts } of steps) {
      if (!teller.isRunning) run.start(teller, (env) => this.#transfer(env));
      await run.pass(random.below((2 * run.plan.stormMs) / steps.length + 1));
      run.world.note(`the secrets of ${owner} become ${texts.join(' and ')}`);
      secret.replace(texts);
      if (!random.chance(1, 6)) continue;
      isCommitting = false;
      await run.pass(300, () => isCommitting);
      teller.die({ kind: 'kill' });
      run.counts.clientKills++;
    }
  }

  /**
   * Repeats an edit until it succeeds. An attempt with an unknown outcome may have applied it, which `isDone`
   * recognizes.
   */
  async #change(env: Env, isDone: (catalog: Catalog) => boolean, edit: CatalogEdit): Promise<CatalogChange> {
    const change = await insist(env, () =>
      this.#adminOf(env).changeCatalog((catalog) => {
        if (catalog.revision < (this.#acknowledged?.revision ?? 0)) {
          throw new Violation('access', `a change starts from the old revision ${catalog.revision}`);
        }
        return isDone(catalog) ? catalog : edit(catalog, env);
      }),
    );
    this.#acknowledged = change.after;
    return change;
  }

  /** Adds a user whose password is its name, and a role of the same name. */
  #addUser(env: Env, name: string, prefixes: readonly string[]): Promise<CatalogChange> {
    return this.#change(
      env,
      ({ roles }) => roles.some((role) => role.name === name),
      (catalog) => {
        let next = edits.addRole(catalog, name);
        for (const prefix of prefixes) {
          const grant = { prefix: Buffer.from(prefix), isWritable: name === 'teller' };
          next = edits.grantPrefix(next, name, grant);
        }
        const user = { name, roles: [name], password: name, iterations: ITERATIONS_MIN };
        return edits.addUser(env, next, user);
      },
    );
  }

  async #administer(env: Env): Promise<void> {
    const [run, random] = [this.#run, this.#random];
    await this.#addUser(env, 'teller', ACCOUNTS);
    do {
      const guest = { name: `guest-${this.#guests.length + 1}`, isRevoked: false };
      this.#guests.push(guest);
      await this.#addUser(env, guest.name, [ACCOUNTS[1]]);
      run.start(run.newMachine(guest.name), (own) => this.#visit(own, guest));
      await env.clock.sleep(random.below(2000));
      const revoke = pick<CatalogEdit>(
        random,
        (catalog) => edits.removeUser(catalog, guest.name),
        (catalog) => edits.revokeRole(catalog, guest.name, guest.name),
        (catalog) => edits.revokePrefix(catalog, guest.name, Buffer.from(ACCOUNTS[1])),
        (catalog) => edits.replacePassword(env, catalog, guest.name, 'unknown to the guest'),
      );
      const added = this.#acknowledged?.revision ?? 0;
      const { unconfirmed } = await this.#change(env, ({ revision }) => revision > added, revoke);
      guest.isRevoked = unconfirmed.length === 0;
      run.counts.revocations++;
      await env.clock.sleep(random.below(500));
    } while (!this.#isOver);
  }

  /**
   * Reads one of the accounts again and again, with current and stale reads, until shortly after the
   * revocation. @throws Violation
   */
  async #visit(env: Env, guest: Guest): Promise<void> {
    let client: ClusterClient | undefined;
    for (let refusals = 0; !this.#isOver && refusals < 8;) {
      const { isRevoked } = guest;
      const key = pick(this.#random, ACCOUNTS[0], ACCOUNTS[1], ACCOUNTS[1]);
      const options = this.#random.chance(1, 2) ? {} : { staleMs: 500 };
      const isServed = await attempt(env, async () => {
        await (client ??= await this.#connect(env, guest.name)).get(key, options);
        return true;
      });
      if (isServed === true && (isRevoked || key !== ACCOUNTS[1])) {
        const when = isRevoked ? 'after all nodes have confirmed its revocation' : 'without a grant';
        throw new Violation('access', `${guest.name} has read ${key} ${when}`);
      }
      if (isServed === true) this.#run.counts.operations++;
      if (isRevoked) refusals++;
      await env.clock.sleep(this.#random.below(150));
    }
    await client?.close();
  }

  async #transfer(env: Env): Promise<never> {
    const client = await insist(env, () => this.#connect(env, 'teller'));
    for (;;) {
      if ((await attempt(env, () => transfer(client))) === true) this.#run.counts.transfers++;
      await env.clock.sleep(this.#random.below(200));
    }
  }

  /**
   * Without a further change, all stores must arrive at the last catalog, and the teller must get past the locks that
   * it has left.
   */
  async #check(env: Env): Promise<void> {
    const admin = this.#adminOf(env);
    for (const address of this.#run.cluster.addresses) {
      await insist(env, async () => {
        const { catalog } = await admin.call('access', address, READ_CATALOG);
        if (decodeCatalog(catalog).revision !== this.#acknowledged?.revision) {
          throw new NokvError('NOKV_BUSY', `${address} lacks the last change of the users`);
        }
      });
    }
    const client = await insist(env, () => this.#connect(env, 'teller'));
    await insist(env, () => transfer(client));
    const retired = { secret: SECRETS[0][0] };
    if (await attempt(env, () => connectWithEnv(env, this.#run.cluster.addresses, retired))) {
      throw new Violation('access', 'a node accepts the retired secret');
    }
  }
}

/** Moves one unit between the accounts, whose balances add up to 0. @throws Violation if they do not */
function transfer(client: ClusterClient): Promise<boolean> {
  return client.transaction(async (txn) => {
    const [from, to] = await moveMoney(txn, ACCOUNTS, 1);
    if (from + to !== 0) throw new Violation('transactions', `the balances are ${from} and ${to}`);
    return true;
  });
}
