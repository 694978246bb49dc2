/**
 * Surveys a cluster repeatedly. It remembers the nodes that it has discovered, so it keeps working when the given addresses are
 * down.
 */
import type { Env } from '../../base/env.js';
import { hasCode, NokvError } from '../../base/errors.js';
import type { ClusterSurvey, ControlPlaneMember } from '../../base/survey.js';
import { createNodeEnv } from '../../env/node-env.js';
import { type ClusterFlags, credentialsOf, seedAddressesOf } from '../../client/connect-to.js';
import { type AdminOptions, ClusterAdmin } from '../../client/admin/cluster-admin.js';
import { LIST_STORES } from '../../client/admin/stores.js';
import { clusterSurvey, type ControlPlaneAnswer } from './cluster-survey.js';

/** PD is queried through this many nodes, because one of them may be cut off from PD. */
const RELAYS = 2;

export class ClusterSurveyor {
  readonly #env: Env;
  readonly #options: AdminOptions;
  /** The nodes that answered in the last survey come first. */
  #addresses: readonly string[];

  /** @throws as nodesOf and credentialsOf */
  constructor(place: ClusterFlags, env: Env = createNodeEnv()) {
    this.#env = env;
    this.#addresses = seedAddressesOf(place);
    this.#options = { env: this.#env, ...credentialsOf(place) };
  }

  /** @throws (rejects) the last connection failure if no node answers */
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

  /** Returns an empty list if no relay can reach PD. `#pdReport` reports that failure. */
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
