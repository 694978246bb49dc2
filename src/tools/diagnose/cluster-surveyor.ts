/** Asks all nodes of a cluster how they are, as often as wanted. It remembers them, so it goes on when the given ones are down. */
import type { Env } from '../../base/env.js';
import { hasCode, NokvError } from '../../base/errors.js';
import type { ClusterSurvey, ControlPlaneMember } from '../../base/survey.js';
import { createNodeEnv } from '../../env/node-env.js';
import { MEMBERS_VIEW } from '../../rpc/pd-region.js';
import { type ClusterPlace, credentialsOf, nodesOf } from '../../client/connect-to.js';
import { askCluster, askFor, type Asking, askNode } from '../../client/admin/ask-node.js';
import { askStores, LOOK } from '../../client/admin/stores.js';
import { clusterSurvey, type ControlPlaneAnswer } from './cluster-survey.js';

/** Through how many nodes the control plane is asked: one of them may be cut off from it. */
const RELAYS = 2;

export class ClusterSurveyor {
  readonly #env: Env;
  readonly #asking: Asking;
  /** Those that answered last come first. */
  #addresses: readonly string[];

  /** @throws as nodesOf and credentialsOf */
  constructor(place: ClusterPlace, env: Env = createNodeEnv()) {
    this.#env = env;
    this.#addresses = nodesOf(place);
    this.#asking = { env: this.#env, ...credentialsOf(place) };
  }

  /** @throws (rejects) as askCluster, when no node answers */
  async survey(): Promise<ClusterSurvey> {
    const statuses = new Map(await askCluster(this.#addresses, this.#asking));
    const answering = [...statuses.keys()].filter((address) => statuses.get(address) !== undefined);
    this.#addresses = [...new Set([...answering, ...this.#addresses])];
    const [answer, members] = await Promise.all([this.#askControlPlane(), this.#askMembers()]);
    // A store that shares no region with the others is known only to the control plane.
    const reported = answer instanceof Error ? [] : (answer?.stores ?? []);
    const others = reported.filter(({ address }) => !statuses.has(address));
    await Promise.all(
      others.map(async ({ address }) => {
        statuses.set(address, await askNode(address, this.#asking).catch(() => undefined));
      }),
    );
    return clusterSurvey(statuses, answer, this.#env.clock.nowMs(), members);
  }

  /** Empty when nobody can tell. `#askControlPlane` reports a control plane that is down. */
  #askMembers(): Promise<readonly ControlPlaneMember[]> {
    const call = { kind: 'view', name: MEMBERS_VIEW } as const;
    const answers = this.#addresses.slice(0, RELAYS).map(async (relay) => {
      const { json } = await askFor('view', relay, this.#asking, { call });
      return JSON.parse(json) as ControlPlaneMember[];
    });
    return Promise.any(answers).catch(() => []);
  }

  async #askControlPlane(): Promise<ControlPlaneAnswer> {
    const relays = this.#addresses.slice(0, RELAYS);
    try {
      return await Promise.any(relays.map((relay) => askStores([relay], this.#asking, LOOK, 0)));
    } catch (all) {
      const error: unknown = (all as AggregateError).errors[0];
      if (!(error instanceof NokvError)) throw error;
      return hasCode(error, 'NOKV_INVALID') ? undefined : error;
    }
  }
}
