/** The checks of `migrate run --pd-nodes`. They run before the workdir is changed. In both functions, `pd.cluster` names PD's members. */
import { NokvError } from '../base/errors.js';
import { Poller } from '../base/time/poll.js';
import { ClusterAdmin } from '../client/admin/cluster-admin.js';
import { type ClusterFlags, seedAddressesOf } from '../client/connect-to.js';
import { createNodeEnv } from '../env/node-env.js';
import { isPdStore, PD_REGION } from '../rpc/pd-region.js';
import type { Target } from './replicas.js';

/** A running store reports to PD every second, but first has to connect to a PD that may just have started. */
const REPORT_WAIT_MS = 10_000;
const POLL_MS = 200;

/**
 * Returns PD's cluster id, which the migrated workdir takes. `ownClusterId` is the id of a workdir that is migrated already.
 * @throws NokvError NOKV_INVALID if an address has no PD member; NOKV_REFUSED if PD belongs to another cluster; as `ClusterAdmin.stores`
 */
export async function checkPd(pd: ClusterFlags, ownClusterId: string | undefined): Promise<string> {
  const admin = ClusterAdmin.fromFlags(pd);
  let clusterId = ownClusterId;
  for (const address of seedAddressesOf(pd)) {
    const start = `Start one there: nokv pd --workdir DIR --addr ${address} --init`;
    const status = await admin
      .nodeStatus(address, { regionId: PD_REGION })
      .catch((cause: unknown) => {
        if (!(cause instanceof NokvError) || cause.code !== 'NOKV_IO') throw cause;
        const message = `No PD member runs at ${address}: ${cause.message}`;
        throw new NokvError('NOKV_INVALID', message, { hint: start, cause });
      });
    if (!isPdStore(status.storeId)) {
      throw new NokvError('NOKV_INVALID', `The node at ${address} is a store, not a PD member`, {
        hint: 'Give the stores with --nodes, and the PD members with --pd-nodes',
      });
    }
    clusterId ??= status.clusterId;
    if (status.clusterId === clusterId) continue;
    const message = `The PD member at ${address} belongs to cluster ${status.clusterId}, not to ${clusterId}`;
    throw new NokvError('NOKV_REFUSED', message, {
      hint: `Start the members on empty workdirs with --init --cluster-id ${clusterId}`,
    });
  }
  const { stores } = await admin.stores();
  if (ownClusterId === undefined && stores.some(({ replicas }) => replicas > 0)) {
    throw new NokvError('NOKV_REFUSED', `PD at ${pd.cluster} already serves a cluster with data`, {
      hint: 'A migration creates a new cluster, so start a new PD. To add the rows to this cluster, use "nokv export" and "nokv import"',
    });
  }
  return clusterId ?? '';
}

/**
 * Waits until every target reports to PD. A store without PD would accept replicas, but could neither split them nor get timestamps.
 * @throws NokvError NOKV_INVALID; the reason of `signal`; as `ClusterAdmin.stores`
 */
export async function waitForReports(
  pd: ClusterFlags,
  targets: readonly Target[],
  signal: AbortSignal,
): Promise<void> {
  const [admin, { clock }] = [ClusterAdmin.fromFlags(pd), createNodeEnv()];
  const findSilent = async (): Promise<Target | undefined> => {
    const reporting = (await admin.stores()).stores.filter(({ state }) => state === 'up');
    return targets.find(({ storeId }) => !reporting.some((one) => one.storeId === storeId));
  };
  const poller = new Poller(clock, { timeoutMs: REPORT_WAIT_MS, delayMs: POLL_MS, signal });
  const silent = await poller.until(findSilent, (target) => target === undefined);
  if (silent === undefined) return;
  const message = `Store ${silent.storeId} at ${silent.address} does not report to PD`;
  throw new NokvError('NOKV_INVALID', message, { hint: `Restart it with --pd ${pd.cluster}` });
}
