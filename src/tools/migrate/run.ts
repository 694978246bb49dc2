/**
 * `nokv migrate run`: migrates an embedded database into a cluster, using the same steps as the individual commands.
 * The workdir becomes the first replica, is served, and is copied to the other stores. After an interruption, a second
 * run skips the finished steps.
 */

import { keysOf } from '../../base/encryption-keys/keys.js';
import type { TlsMaterial } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import { causeClause } from '../../base/text/one-statement.js';
import { unlessAborted } from '../../base/time/aborted.js';
import { Poller } from '../../base/time/poll.js';
import { newClusterId } from '../../cluster/config/cluster-id.js';
import { REPLICAS } from '../../cluster/config/topology-file.js';
import { addressOf, isWildcard } from '../../cluster/rpc/address.js';
import { newClusterRecord } from '../../cluster/rpc/messages/cluster-record.js';
import { checkReach, isLoopback } from '../../cluster/rpc/net/server.js';
import { isPdStore, PD_REGION } from '../../cluster/rpc/pd-region.js';
import { MEMBER_MODES, type Mode, readMode } from '../../engine/files/mode-file.js';
import { settledPath } from '../../engine/files/settled-path.js';
import { createNodeEnv } from '../../env/node-env.js';
import { sharedSecretOf } from '../../env/shared-secret.js';
import { ClusterAdmin } from '../../library/client/admin/cluster-admin.js';
import type { CopyProgress } from '../../library/client/admin/copy-wait.js';
import { type ClusterFlags, clusterOf, credentialsOf, seedAddressesOf } from '../../library/client/connect-to.js';
import { type ServedNode, serve } from '../../server/store/serve.js';
import { inspectInThread } from '../diagnose/inspect/inspection-thread.js';
import { Playground } from '../local-cluster/playground.js';
import { beginMigration, joinCluster, mustBeEligible, readClusterRecord } from './begin.js';
import { checkClaim, claimPd, pdIsTaken } from './claim-pd.js';
import { hasProvisionalId } from './progress-file.js';
import {
  expandTo,
  hasSecretOrTls,
  mustAllHaveKeys,
  probeJoiningStore,
  type ReplicaChangeOptions,
  type Target,
} from './replicas.js';

export interface RunOptions extends Omit<ClusterFlags, 'cluster'> {
  readonly workdir: string;
  readonly recovers: boolean;
  /** The flag --let-everybody-in. */
  readonly allowEverybody?: boolean | undefined;
  /** How long to wait for each store to receive its replica. Undefined waits as long as the copy advances. */
  readonly waitMs: number | undefined;
  /** The addresses of running PD members, for a migration onto other machines. Default: no PD. */
  readonly pdNodes?: readonly string[] | undefined;
  readonly signal: AbortSignal;
  /** Called with a progress message when a step begins or fails. */
  readonly onStep: (step: string) => void;
  /** Called when a step has succeeded. */
  readonly onStepDone?: ((step: string) => void) | undefined;
  /** Called about twice a second while a store receives its replica. */
  readonly onProgress?: ((progress: CopyProgress) => void) | undefined;
}

export interface RunStep {
  readonly step: string;
  readonly elapsed_ms: number;
}

/** The result of a migration, as the command prints it in JSON. */
export interface Migrated {
  readonly workdir: string;
  readonly cluster_id: string;
  /** The stores of the cluster. */
  readonly stores: readonly { readonly store_id: number; readonly addr: string }[];
  readonly steps: readonly RunStep[];
  /** The stores that did not receive a replica. */
  readonly missing: readonly MissingCopy[];
}

export interface MissingCopy {
  readonly store_id: number;
  readonly reason: string;
}

const { clock } = createNodeEnv();

/** A running store reports to PD every second, but first has to connect to a PD that may just have started. */
const REPORT_WAIT_MS = 10_000;
const POLL_MS = 200;

/** Runs the steps of a migration, and records the duration of each. */
class Steps {
  readonly done: RunStep[] = [];
  readonly #options: RunOptions;

  constructor(options: RunOptions) {
    this.#options = options;
  }

  async run<T>(step: string, work: () => Promise<T>): Promise<T> {
    this.#options.signal.throwIfAborted();
    this.#options.onStep(step);
    const startMs = clock.monotonicMs();
    const result = await work();
    this.#finish(step, clock.monotonicMs() - startMs);
    return result;
  }

  #finish(step: string, elapsedMs: number): void {
    this.done.push({ step, elapsed_ms: Math.round(elapsedMs) });
    this.#options.onStepDone?.(step);
  }

  /**
   * Adds a replica on each target in turn. Returns the targets that failed, even for an invalid request. @throws the
   * reason of the signal
   */
  async expand(place: ReplicaChangeOptions, targets: readonly Target[]): Promise<MissingCopy[]> {
    const { signal, onStep } = this.#options;
    const left = targets.map(({ storeId }) => `copy it to store ${storeId}`);
    const missing: MissingCopy[] = [];
    let atMs = clock.monotonicMs();
    if (left[0] !== undefined) onStep(left[0]);
    const work = expandTo({ ...place, signal }, targets, (end) => {
      const nowMs = clock.monotonicMs();
      const step = left.shift() ?? '';
      if ('failure' in end) {
        const reason = end.failure instanceof Error ? end.failure.message : String(end.failure);
        missing.push({ store_id: end.store_id, reason });
        onStep(`store ${end.store_id} has no copy: ${reason}`);
      } else {
        this.#finish(step, nowMs - atMs);
      }
      atMs = nowMs;
      if (left[0] !== undefined) onStep(left[0]);
    });
    // After a signal, the caller stops its node without waiting for a store that hangs.
    await unlessAborted(work, signal).catch((error: unknown) => {
      if (signal.aborted || missing.length === 0) throw error;
    });
    return missing;
  }
}

/**
 * Returns the path and the mode of the workdir. With a running PD, the result omits a provisional cluster id, so that
 * the workdir takes PD's id after the same checks as an embedded database. @throws as `mustBeEligible`, unless the
 * workdir is a replica already
 */
async function checkWorkdir(options: RunOptions): Promise<{ workdir: string; found: Mode; isMember: boolean }> {
  const { fs } = createNodeEnv();
  const workdir = settledPath(fs, options.workdir);
  const found = readMode(fs, workdir);
  const isMember = MEMBER_MODES.includes(found.mode);
  const { recovers } = options;
  if (!isMember) await mustBeEligible(workdir, recovers, credentialsOf(options).secret === undefined);
  const takesPdId = options.pdNodes !== undefined && hasProvisionalId(fs, workdir, found);
  return { workdir, found: takesPdId ? { ...found, clusterId: undefined } : found, isMember };
}

/**
 * The nodes of a local cluster get no key, so they could not open the converted workdir. @throws NokvError NOKV_INVALID
 */
function refuseKey(): void {
  if (keysOf(createNodeEnv(), 'encryptionKey').length === 0) return;
  throw new NokvError('NOKV_INVALID', 'Cannot use an encryption key for a cluster on this machine', {
    hint: 'Start nodes with "nokv serve --join" and their keys, and migrate to them with --nodes',
  });
}

/** Runs all read-only checks, and returns the steps that a real run would take. @throws as `runHere` and `runOnto` */
export async function dryRun(
  options: RunOptions,
  addr: string,
  addresses: readonly string[],
  nodes: number,
  home: string,
): Promise<readonly string[]> {
  if (addresses.length === 0) refuseKey();
  const { workdir, found, isMember } = await checkWorkdir(options);
  const { clusterId, storeId = 1 } = found;
  if (addresses.length === 0) Playground.toContinue(home, { workdir, clusterId, storeId, isMember });
  const own = { storeId, peerId: 0, address: addr };
  const { targets } = await findCluster(options, own, addresses, clusterId);
  const others =
    addresses.length > 0
      ? firstCopiesOf(options, targets).map((target) => `store ${target.storeId} at ${target.address}`)
      : Array.from({ length: nodes - 1 }, (_, i) => `store ${storeId + 1 + i} on this machine`);
  const first = `make ${workdir} the first replica, store ${storeId}`;
  return [
    isMember ? `${first} (done)` : first,
    addresses.length > 0 ? `serve it at ${addr}` : 'serve it on this machine',
    ...others.map((other) => `copy it to ${other}`),
    ...(options.pdNodes === undefined ? [] : ['let PD split the data and spread it']),
  ];
}

/**
 * Migrates into a playground cluster on this machine, in the folder `home`. `pd` is the number of PD members. With PD,
 * only the first three stores get a replica here, and PD fills the others later.
 * @throws as `Playground.adopt`, `beginMigration` and `ClusterAdmin.addPeer`
 */
export async function runHere(
  options: RunOptions,
  home: string,
  nodes: number,
  pd = 0,
): Promise<{ migrated: Migrated; cluster: Playground }> {
  refuseKey();
  const { workdir, found, isMember } = await checkWorkdir(options);
  const steps = new Steps(options);
  const adopted = { workdir, isMember, clusterId: found.clusterId, storeId: found.storeId ?? 1 };
  const cluster = await Playground.adopt(home, { ...adopted, allowEverybody: options.allowEverybody }, nodes, pd);
  const { cluster_id: clusterId } = cluster.topology;
  await steps.run('make it the first replica', () => begin(options, clusterId, adopted.storeId));
  const [first, ...others] = cluster.stores;
  if (first === undefined) throw new NokvError('NOKV_INVALID', 'The cluster has no node');
  await steps.run('start the nodes', async () => {
    await cluster.start();
    // Each node is checked alone, because all but the first still wait to be added.
    for (const { name } of cluster.nodes()) {
      const problem = await cluster.untilHealthy(START_TIMEOUT_MS, name, options.signal);
      if (problem !== '') throw cluster.unhealthy(problem);
    }
  });
  const place = { ...options, cluster: first.address, region: 1, workdir };
  const copied = pd === 0 ? others : others.slice(0, REPLICAS - 1);
  const targets = copied.map(({ storeId }) => ({ storeId, peerId: 0, address: '' }));
  const missing = await steps.expand(place, targets);
  const problem = await cluster.untilHealthy(START_TIMEOUT_MS, undefined, options.signal);
  if (problem !== '') throw cluster.unhealthy(problem);
  const stores = cluster.stores.map(({ storeId, address }) => ({
    store_id: storeId,
    addr: address,
  }));
  const migrated = { workdir, cluster_id: clusterId, stores, steps: steps.done, missing };
  return { cluster, migrated };
}

/**
 * Migrates onto stores that were started elsewhere with `nokv serve --join`. This process serves the first replica at
 * `addr`, which the other stores must be able to reach.
 * @throws as `runHere`, after it has stopped serving
 */
export async function runOnto(
  options: RunOptions,
  addr: string,
  addresses: readonly string[],
): Promise<{ migrated: Migrated; node: ServedNode }> {
  const { allowEverybody = false } = options;
  const { workdir, found } = await checkWorkdir(options);
  const steps = new Steps(options);
  const storeId = found.storeId ?? 1;
  const own = { storeId, peerId: 0, address: addr };
  const cluster = await findCluster(options, own, addresses, found.clusterId);
  const { targets, clusterId = newClusterId(createNodeEnv().random) } = cluster;
  await mustBeAbleToServe(options, addr, allowEverybody);
  await steps.run('make it the first replica', async () => {
    await begin(options, clusterId, storeId);
    const [env, pd] = [createNodeEnv(), pdFlagsOf(options)];
    if (pd === undefined) return;
    // Another migration may have taken PD since the checks.
    const record = await readClusterRecord(workdir);
    const access = { signal: options.signal, ...clusterOf(pd) };
    await unlessAborted(claimPd(env, access, { clusterId, storeId, record }), options.signal);
  });
  const node = await steps.run('serve it', () =>
    serve({
      workdir,
      clusterId,
      storeId,
      listen: addr,
      stores: [{ storeId, address: addr }],
      pd: options.pdNodes,
      isFirstStart: false,
      secret: credentialsOf(options).secret,
      secretFile: options['secret-file'],
      certFile: options['tls-cert'],
      keyFile: options['tls-key'],
      caFile: options['tls-ca'],
      allowEverybody,
      inspector: inspectInThread,
    }),
  );
  // Clients may be connected by now, so the node keeps running even if a store does not receive its replica.
  const place = { ...options, cluster: addr, region: found.regionId ?? 1, workdir };
  const copies = firstCopiesOf(options, targets);
  const missing = await steps.expand(place, copies).catch(async (error: unknown) => {
    await node.stop();
    throw error;
  });
  const all = [{ storeId, address: addr }, ...targets].filter(
    (one) => !missing.some((store) => store.store_id === one.storeId),
  );
  const stores = all.map((one) => ({ store_id: one.storeId, addr: one.address }));
  return { node, migrated: { workdir, cluster_id: clusterId, stores, steps: steps.done, missing } };
}

/**
 * A store does not report whether it runs with --own-user-only, so one without a secret or TLS may serve every user.
 * @throws NokvError NOKV_INVALID
 */
function mustBeProtected(options: RunOptions): void {
  if (options.allowEverybody === true || hasSecretOrTls(options)) return;
  const message = 'Cannot migrate to --nodes without a secret or TLS: other users could read and change the rows there';
  throw new NokvError('NOKV_INVALID', message, {
    hint:
      'Give the secret of the cluster to all nodes and to this command with --secret-file, or accept that with ' +
      '--let-everybody-in. Without --nodes, the command starts a local cluster that serves only your user',
  });
}

/**
 * Checks `addr` before the workdir is changed. @throws NokvError NOKV_INVALID if it would be public and unprotected;
 * IoError if it is in use
 */
async function mustBeAbleToServe(options: RunOptions, addr: string, allowEverybody: boolean): Promise<void> {
  const [address, { secret, tls }] = [addressOf(addr), credentialsOf(options)];
  const proof = secret === undefined ? undefined : sharedSecretOf(secret);
  checkReach(address, { secret: proof, tls: tls as TlsMaterial | undefined, allowEverybody });
  const listener = await createNodeEnv().net?.listen(address, undefined, (connection) => {
    connection.destroy();
    const nothing = (): void => undefined;
    return { onData: nothing, onDrain: nothing, onEnd: nothing, onClose: nothing };
  });
  await listener?.close();
}

/** How long to wait for the nodes to answer and to elect a leader. */
const START_TIMEOUT_MS = 30_000;

/** Makes the workdir the first replica of the cluster `clusterId`, unless an earlier run has done so. */
async function begin({ workdir, recovers, signal }: RunOptions, clusterId: string, storeId: number): Promise<void> {
  const { fs } = createNodeEnv();
  const path = settledPath(fs, workdir);
  const found = readMode(fs, path);
  const isRenamed = found.clusterId !== clusterId && hasProvisionalId(fs, path, found);
  if (!MEMBER_MODES.includes(found.mode)) {
    // An interrupted `migrate init` finishes under its own id first.
    const ids = {
      clusterId: isRenamed ? undefined : clusterId,
      storeId,
      regionId: undefined,
      peerId: undefined,
    };
    await beginMigration({ workdir, ...ids, recovers, optionsFile: undefined, signal });
  }
  if (isRenamed) await joinCluster(path, clusterId);
}

/** With PD, the migration fills only the stores that the first region needs, and PD fills the others. */
function firstCopiesOf({ pdNodes }: RunOptions, targets: readonly Target[]): readonly Target[] {
  return pdNodes === undefined ? targets : targets.slice(0, REPLICAS - 1);
}

function pdFlagsOf(options: RunOptions): ClusterFlags | undefined {
  return options.pdNodes && { ...options, cluster: options.pdNodes.join(',') };
}

/**
 * Checks PD and the targets. `ownClusterId` is the id in a workdir that is migrated already. The result has no cluster
 * id if neither the workdir nor PD has one.
 * @throws as `mustBeProtected`, `checkPd`, `findTargets` and `waitForReports`
 */
async function findCluster(
  options: RunOptions,
  own: Target,
  addresses: readonly string[],
  ownClusterId: string | undefined,
): Promise<{ targets: readonly Target[]; clusterId: string | undefined }> {
  if (addresses.length > 0) mustBeProtected(options);
  const pd = pdFlagsOf(options);
  const clusterId = pd === undefined ? ownClusterId : await checkPd(pd, options, ownClusterId);
  const targets = await findTargets(options, own, addresses, clusterId);
  if (pd !== undefined) {
    await waitForReports(pd, targets, options.signal);
    await mustAllHaveKeys(pd);
  }
  return { targets, clusterId };
}

/**
 * Checks that every target can take a replica, so that no migration begins that cannot finish.
 * @throws NokvError NOKV_INVALID; as `probeJoiningStore`
 */
async function findTargets(
  options: RunOptions,
  own: Target,
  addresses: readonly string[],
  clusterId: string | undefined,
): Promise<readonly Target[]> {
  const targets: Target[] = [];
  for (const address of addresses) {
    if (isWildcard(own.address) || (isLocal(own.address) && !isLocal(address))) {
      throw new NokvError('NOKV_INVALID', `The node at ${address} cannot reach ${own.address}`, {
        hint: 'Give --addr HOST:PORT with the address at which other machines reach this one',
      });
    }
    const target = await probeJoiningStore(address, { ...options, cluster: address }, clusterId);
    const duplicate = [own, ...targets].find((one) => one.storeId === target.storeId);
    if (duplicate !== undefined) {
      throw new NokvError(
        'NOKV_INVALID',
        `The nodes at ${duplicate.address} and ${address} are both store ${target.storeId}`,
        { hint: 'Start each with a different --store' },
      );
    }
    targets.push(target);
  }
  return targets;
}

function isLocal(address: string): boolean {
  const at = addressOf(address);
  return 'path' in at || isLoopback(at.host);
}

/**
 * Checks the members that `pd.cluster` names, before the workdir is changed.
 * Returns PD's cluster id, which the migrated workdir takes. `ownClusterId` is the id of a workdir that is migrated
 * already.
 * @throws NokvError NOKV_INVALID if an address has no PD member; NOKV_REFUSED if PD belongs to another cluster; as
 * `checkClaim`
 */
async function checkPd(
  pd: ClusterFlags,
  { workdir, signal }: RunOptions,
  ownClusterId: string | undefined,
): Promise<string> {
  const admin = ClusterAdmin.fromFlags(pd);
  let clusterId = ownClusterId;
  for (const address of seedAddressesOf(pd)) {
    const start = `Start one there: nokv pd --workdir DIR --addr ${address} --init`;
    const status = await admin.nodeStatus(address, { regionId: PD_REGION }).catch((cause: unknown) => {
      if (!(cause instanceof NokvError) || cause.code !== 'NOKV_IO') throw cause;
      const message = `No PD member runs at ${address}: ${causeClause(cause.message)}`;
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
  const env = createNodeEnv();
  const path = settledPath(env.fs, workdir);
  const isMember = MEMBER_MODES.includes(readMode(env.fs, path).mode);
  if (ownClusterId === undefined && stores.some(({ replicas }) => replicas > 0)) {
    throw pdIsTaken(seedAddressesOf(pd), isMember);
  }
  const record = isMember ? await readClusterRecord(path) : newClusterRecord(0);
  await checkClaim(env, { signal, ...clusterOf(pd) }, record);
  return clusterId ?? '';
}

/**
 * Waits until every target reports to PD. A store without PD would accept replicas, but could neither split them nor
 * get timestamps.
 * @throws NokvError NOKV_INVALID; the reason of `signal`; as `ClusterAdmin.stores`
 */
async function waitForReports(pd: ClusterFlags, targets: readonly Target[], signal: AbortSignal): Promise<void> {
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
