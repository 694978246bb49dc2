/** Asks all nodes of a cluster how they are, as often as wanted. It remembers them, so it goes on when the given ones are down. */
import type { Env } from '../../base/env.js';
import { hasCode, NokvError } from '../../base/errors.js';
import type { ClusterSurvey, ControlPlaneMember } from '../../base/survey.js';
import { createNodeEnv } from '../../env/node-env.js';
import { type ClusterPlace, credentialsOf, nodesOf } from '../../client/connect-to.js';
import { type AdminOptions, ClusterAdmin } from '../../client/admin/cluster-admin.js';
import { LIST_STORES } from '../../client/admin/stores.js';
import { clusterSurvey, type ControlPlaneAnswer } from './cluster-survey.js';

/** Through how many nodes the control plane is asked: one of them may be cut off from it. */
const RELAYS = 2;

export class ClusterSurveyor {
  readonly #env: Env;
  readonly #options: AdminOptions;
  /** Those that answered last come first. */
  #addresses: readonly string[];

  /** @throws as nodesOf and credentialsOf */
  constructor(place: ClusterPlace, env: Env = createNodeEnv()) {
    this.#env = env;
    this.#addresses = nodesOf(place);
    this.#options = { env: this.#env, ...credentialsOf(place) };
  }

  /** @throws (rejects) as askCluster, when no node answers */
  async survey(): Promise<ClusterSurvey> {
    const admin = new ClusterAdmin(this.#addresses, this.#options);
    const statuses = new Map(await admin.statuses());
    const answering = [...statuses.keys()].filter((address) => statuses.get(address) !== undefined);
    this.#addresses = [...new Set([...answering, ...this.#addresses])];
    const [answer, members] = await Promise.all([this.#pdReport(), this.#pdMembers(admin)]);
    // A store that shares no region with the others is known only to the control plane.
    const reported = answer instanceof Error ? [] : (answer?.stores ?? []);
    const others = reported.filter(({ address }) => !statuses.has(address));
    await Promise.all(
      others.map(async ({ address }) => {
        statuses.set(address, await admin.nodeStatus(address).catch(() => undefined));
      }),
    );
    return clusterSurvey(statuses, answer, this.#env.clock.nowMs(), members);
  }

  /** Empty when nobody can tell. `#pdReport` reports a control plane that is down. */
  #pdMembers(admin: ClusterAdmin): Promise<readonly ControlPlaneMember[]> {
    const answers = this.#addresses.slice(0, RELAYS).map((relay) => admin.pdMembers(relay));
    return Promise.any(answers).catch(() => []);
  }

  async #pdReport(): Promise<ControlPlaneAnswer> {
    const relays = this.#addresses.slice(0, RELAYS);
    try {
      return await Promise.any(
        relays.map((relay) => new ClusterAdmin([relay], this.#options).stores(LIST_STORES, 0)),
      );
    } catch (all) {
      const error: unknown = (all as AggregateError).errors[0];
      if (!(error instanceof NokvError)) throw error;
      return hasCode(error, 'NOKV_INVALID') ? undefined : error;
    }
  }
}
