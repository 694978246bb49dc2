/**
 * Surveys a cluster repeatedly. It remembers the nodes that it has discovered, so it keeps working when the given
 * addresses are down.
 */

import type { Env } from '../../base/env.js';
import { hasCode, NokvError } from '../../base/errors.js';
import { Poller } from '../../base/time/poll.js';
import type { ClusterRecord } from '../../cluster/rpc/messages/cluster-record.js';
import type { ControlPlaneMember, ReportedStore } from '../../cluster/rpc/messages/pd.js';
import { laterRestore, NO_RESTORE, restoreText } from '../../cluster/rpc/messages/restore-state.js';
import type { NodeStatus } from '../../cluster/rpc/messages/status.js';
import { activeSteering, logLevelOf, mergeSteering, snapshotRateOf } from '../../cluster/rpc/messages/steering.js';
import { PD_REGION } from '../../cluster/rpc/pd-region.js';
import { createNodeEnv } from '../../env/node-env.js';
import { PublishedAddresses } from '../../library/client/admin/admin-session.js';
import { type AdminOptions, ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import { answeredNodes, medianWallMs, type Statuses } from '../../library/client/admin/cluster-status.js';
import { LIST_STORES } from '../../library/client/admin/stores.js';
import { type ClusterFlags, credentialsOf, seedAddressesOf } from '../../library/client/connect-to.js';
import { awaitHealth, NO_ANSWER } from './cluster-health.js';
import { clusterSurvey, type ControlPlaneAnswer } from './cluster-survey.js';
import { withSummaries } from './node-summaries.js';
import { withVotes } from './pd-votes.js';
import { probeCluster } from './probe-cluster.js';
import type { ClusterSurvey } from './survey.js';

/** PD is queried through this many nodes, because one of them may be cut off from PD. */
const RELAYS = 2;
/** A new PD leader waits for the reports of the stores before it issues timestamps. */
const TIMESTAMP_WAIT_MS = 5_000;
const TIMESTAMP_PAUSE_MS = 200;
const ONE_TIMESTAMP = { kind: 'timestamp', count: 1, above: 0, oldest: 0 } as const;

interface Collected {
  readonly admin: ClusterAdmin;
  readonly statuses: Statuses;
  readonly answer: ControlPlaneAnswer;
  readonly members: readonly ControlPlaneMember[];
}

export class ClusterSurveyor {
  readonly #env: Env;
  readonly #options: AdminOptions;
  /** The nodes that answered in the last survey come first. */
  #addresses: readonly string[];

  /** @throws as nodesOf and credentialsOf */
  constructor(place: ClusterFlags, env: Env = createNodeEnv(), credentials: AdminOptions = credentialsOf(place)) {
    this.#env = env;
    this.#addresses = seedAddressesOf(place);
    this.#options = { env, published: new PublishedAddresses(), ...credentials };
  }

  /** Returns a surveyor for a node, which has loaded its credentials already. */
  static asNode(cluster: string, credentials: AdminOptions): ClusterSurveyor {
    const files = {
      'secret-file': undefined,
      'tls-ca': undefined,
      'tls-cert': undefined,
      'tls-key': undefined,
    };
    return new ClusterSurveyor({ cluster, secret: undefined, ...files }, credentials.env, credentials);
  }

  /** Makes further calls to the nodes that the last survey has found. */
  get admin(): ClusterAdmin {
    return new ClusterAdmin(this.#addresses, this.#options);
  }

  /**
   * Only asks for statuses, which is cheap enough to repeat every second.
   * @throws (rejects) the last connection failure if no node answers; NokvError NOKV_DENIED without the role monitor
   */
  async survey(): Promise<ClusterSurvey> {
    const { statuses, answer, members } = await this.#collect();
    return clusterSurvey(statuses, answer, this.#env.clock.nowMs(), members);
  }

  /**
   * Waits at most `waitMs` until `problemOf` finds nothing in a survey, for which the PD members are asked too. Returns
   * the last problem, or ''. @throws as `awaitHealth`
   */
  untilHealthy(waitMs: number, problemOf: (survey: ClusterSurvey) => string): Promise<string> {
    const { clock } = this.#env;
    const findProblem = async (): Promise<string> => {
      const { admin, statuses, answer, members } = await this.#collect();
      const checked = withVotes(members, await statusesOfMembers(admin, members));
      return problemOf(clusterSurvey(statuses, answer, clock.nowMs(), checked));
    };
    return awaitHealth(findProblem, clock, waitMs);
  }

  /**
   * Like `survey`, but also probes every region and PD, and asks the PD members for their alarms. @throws as `survey`
   */
  async examine(): Promise<ClusterSurvey> {
    const { clock } = this.#env;
    const { admin, statuses: first, answer: report, members } = await this.#collect();
    const [answer, memberStatuses] = await Promise.all([
      this.#probePd(admin, report),
      statusesOfMembers(admin, members),
    ]);
    const reporting = new Set(
      storesIn(answer)
        .filter(({ state }) => state !== 'silent' && state !== 'dead')
        .map(({ storeId }) => storeId),
    );
    const host = {
      clock,
      admin,
      statuses: async () => withReportedStores(admin, await admin.statuses(), report),
      mayWriteAt: (storeId: number) => answer === undefined || reporting.has(storeId),
    };
    const { statuses, ...probes } = await probeCluster(host, first);
    const records = await recordsOf(admin, statuses);
    const survey = clusterSurvey(statuses, answer, clock.nowMs(), withVotes(members, memberStatuses), {
      ...probes,
      members: memberStatuses,
      isRecovered: records.some(({ bannedStores }) => bannedStores.length > 0),
    });
    const restore = records.map((record) => record.restore).reduce(laterRestore, NO_RESTORE);
    // The stores keep their leaders away even if PD is down, or the cluster has none.
    const steering = records.map((record) => record.steering).reduce(mergeSteering, undefined);
    return {
      ...survey,
      restore: restore.value === 0 ? undefined : restoreText(restore),
      steering: activeSteering(steering, medianWallMs(statuses) ?? clock.nowMs()),
      liveSettings: { snapshotRate: snapshotRateOf(steering), logLevel: logLevelOf(steering) },
    };
  }

  /**
   * Runs `examine`, and adds the nodes' exposed files and the state of the backups, which the doctor reports
   * too. @throws as `survey`
   */
  async examineFully(): Promise<ClusterSurvey> {
    const survey = await this.examine();
    return withSummaries(this.admin, survey, this.#env.clock);
  }

  async #collect(): Promise<Collected> {
    const { admin } = this;
    const found = await admin.statuses();
    const answering = answeredNodes(found).map(({ address }) => address);
    const dialled = answering.map((one) => this.#options.published?.of(one)?.address ?? one);
    this.#addresses = [...new Set([...dialled, ...this.#addresses])];
    const [report, listed] = await Promise.all([this.#pdReport(), this.#pdMembers(admin)]);
    const statuses = await withReportedStores(admin, found, report);
    if (!(listed instanceof Error)) return { admin, statuses, answer: report, members: listed };
    // PD may have lost its leader between the two answers. An empty list would then hide the member that is down.
    const answer = report === undefined || report instanceof Error ? report : listed;
    return { admin, statuses, answer, members: [] };
  }

  /**
   * PD lists the stores from memory, but it needs a quorum and a working disk for a timestamp. Returns the error if it
   * issues none.
   */
  async #probePd(admin: ClusterAdmin, answer: ControlPlaneAnswer): Promise<ControlPlaneAnswer> {
    if (answer === undefined || answer instanceof Error) return answer;
    const relays = this.#addresses.slice(0, RELAYS);
    const options = { timeoutMs: TIMESTAMP_WAIT_MS, delayMs: TIMESTAMP_PAUSE_MS };
    for (const poller = new Poller(this.#env.clock, options); ; await poller.sleep()) {
      try {
        await Promise.any(relays.map((relay) => admin.call('numbers', relay, ONE_TIMESTAMP)));
        return answer;
      } catch (all) {
        const error: unknown = (all as AggregateError).errors[0];
        if (!(error instanceof NokvError)) throw error;
        if (poller.isOver) return error;
      }
    }
  }

  /**
   * Returns the error if no relay can reach PD's leader at the moment, and an empty list if there is no PD that lists
   * its members.
   */
  #pdMembers(admin: ClusterAdmin): Promise<readonly ControlPlaneMember[] | Error> {
    const answers = this.#addresses.slice(0, RELAYS).map((relay) => admin.pdMembers(relay));
    return Promise.any(answers).catch((all: unknown) => {
      const errors: unknown[] = (all as AggregateError).errors;
      return errors.every(isTransient) ? (errors[0] as NokvError) : [];
    });
  }

  async #pdReport(): Promise<ControlPlaneAnswer> {
    const relays = this.#addresses.slice(0, RELAYS);
    try {
      return await Promise.any(relays.map((relay) => new ClusterAdmin([relay], this.#options).stores(LIST_STORES, 0)));
    } catch (all) {
      const errors: unknown[] = (all as AggregateError).errors;
      const error = errors.find((one) => hasCode(one, 'NOKV_DENIED')) ?? errors[0];
      // A denial says nothing about PD. The statuses that such a user gets also lack their alarms and problems.
      if (!(error instanceof NokvError) || error.code === 'NOKV_DENIED') throw error;
      return hasCode(error, 'NOKV_INVALID') ? undefined : error;
    }
  }
}

const isTransient = (error: unknown): boolean =>
  error instanceof NokvError && (error.retryable || NO_ANSWER.includes(error.code));

const storesIn = (answer: ControlPlaneAnswer): readonly ReportedStore[] =>
  answer instanceof Error ? [] : (answer?.stores ?? []);

/** Adds the stores that share no region with the others, and that only PD knows. */
async function withReportedStores(admin: ClusterAdmin, found: Statuses, answer: ControlPlaneAnswer): Promise<Statuses> {
  const statuses = new Map(found);
  const others = storesIn(answer).filter(({ address }) => !statuses.has(address));
  await Promise.all(
    others.map(async ({ address }) => {
      statuses.set(address, await admin.nodeStatus(address).catch(() => undefined));
    }),
  );
  return statuses;
}

/** Returns the records of the stores that answer. */
async function recordsOf(admin: ClusterAdmin, statuses: Statuses): Promise<ClusterRecord[]> {
  const answers = answeredNodes(statuses).map(({ address }) =>
    admin.call('record', address, { kind: 'record', merge: undefined }).catch(() => undefined),
  );
  return (await Promise.all(answers)).flatMap((answer) => answer?.record ?? []);
}

async function statusesOfMembers(admin: ClusterAdmin, members: readonly ControlPlaneMember[]): Promise<NodeStatus[]> {
  const answers = members
    .filter(({ isUp }) => isUp)
    .map(({ address }) => admin.nodeStatus(address, { regionId: PD_REGION }).catch(() => undefined));
  return (await Promise.all(answers)).filter((status) => status !== undefined);
}
