/** Asks all nodes of a cluster how they are, as often as wanted. It remembers them, so it goes on when the given ones are down. */
import { hasCode, NokvError } from '../../base/errors.js';
import type { ClusterSurvey } from '../../base/survey.js';
import { createNodeEnv } from '../../env/node-env.js';
import { type ClusterPlace, credentialsOf, nodesOf } from '../connect-to.js';
import { askCluster, type Asking, askNode } from './ask-node.js';
import { askStores, LOOK } from './ask-stores.js';
import { clusterSurvey, type ControlPlaneAnswer } from './cluster-survey.js';

/** Through how many nodes the control plane is asked: one of them may be cut off from it. */
const RELAYS = 2;

export class ClusterSurveyor {
  readonly #env = createNodeEnv();
  readonly #asking: Asking;
  /** Those that answered last come first. */
  #addresses: readonly string[];

  /** @throws as nodesOf and credentialsOf */
  constructor(place: ClusterPlace) {
    this.#addresses = nodesOf(place);
    this.#asking = { env: this.#env, ...credentialsOf(place) };
  }

  /** @throws (rejects) as askCluster, when no node answers */
  async survey(): Promise<ClusterSurvey> {
    const statuses = new Map(await askCluster(this.#addresses, this.#asking));
    const answering = [...statuses.keys()].filter((address) => statuses.get(address) !== undefined);
    this.#addresses = [...new Set([...answering, ...this.#addresses])];
    const answer = await this.#askControlPlane();
    // A store that shares no region with the others is known only to the control plane.
    const reported = answer instanceof Error ? [] : (answer?.stores ?? []);
    const others = reported.filter(({ address }) => !statuses.has(address));
    await Promise.all(
      others.map(async ({ address }) => {
        statuses.set(address, await askNode(address, this.#asking).catch(() => undefined));
      }),
    );
    return clusterSurvey(statuses, answer, this.#env.clock.nowMs());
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
