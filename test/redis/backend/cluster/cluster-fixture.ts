/**
 * A cluster of one node in this process, on the real disk, and gateways' backends on it. All goes with the test file.
 */

import { join } from 'node:path';
import { afterAll, beforeAll } from 'vitest';
import { type Env, SILENT_LOG } from '../../../../src/base/env.js';
import { createNodeEnv } from '../../../../src/env/node-env.js';
import { type ReachedCluster, reachCluster } from '../../../../src/library/client/reach-cluster.js';
import { ALL_KEYS } from '../../../../src/redis/backend.js';
import { ClusterBackend } from '../../../../src/redis/backend/cluster/cluster-backend.js';
import { DATABASES } from '../../../../src/redis/rows/row-keys.js';
import { type PdMember, startPdMember } from '../../../../src/server/pd/member.js';
import { type ClusterNode, evaluatorsOf, startNode } from '../../../../src/server/store/node.js';
import { suiteDirectory } from '../../../env/temp-directory.js';
import { freePort } from '../../../support/ports.js';
import { regionsCutAt } from '../../../support/simulated-world.js';

export class OneNodeCluster {
  readonly #directory = suiteDirectory();
  readonly #reached: ReachedCluster[] = [];
  #node: ClusterNode | undefined;
  #pd: PdMember | undefined;
  #pdPort = 0;
  #isPdNew = true;
  address = '';

  /**
   * Starts a cluster before the tests of the file, and closes it afterwards. `prepare` creates a replica of store 1 in
   * a workdir. `cuts` are the split keys of a cluster with several regions and PD. `evaluatorEnv` is for the commands
   * that run at the leader.
   */
  static forTests(
    prepare?: (workdir: string) => Promise<void>,
    cuts: readonly (string | Uint8Array)[] = [],
    evaluatorEnv?: Env,
  ): OneNodeCluster {
    const cluster = new OneNodeCluster();
    beforeAll(() => cluster.#start(prepare, cuts, evaluatorEnv));
    afterAll(() => cluster.#stop());
    return cluster;
  }

  async #start(
    prepare: ((workdir: string) => Promise<void>) | undefined,
    cuts: readonly (string | Uint8Array)[],
    evaluatorEnv: Env | undefined,
  ): Promise<void> {
    const workdir = join(this.#directory, 'data');
    await prepare?.(workdir);
    const port = await freePort();
    this.address = `127.0.0.1:${port}`;
    this.#node = await startNode(createNodeEnv({ log: SILENT_LOG }), {
      workdir,
      clusterId: 'test',
      storeId: 1,
      listen: { host: '127.0.0.1', port },
      stores: [{ storeId: 1, address: this.address }],
      isFirstStart: prepare === undefined,
      evaluators: evaluatorEnv && evaluatorsOf(evaluatorEnv),
      ...(cuts.length === 0 ? {} : { regions: regionsCutAt(cuts, [1]), pd: [await this.#choosePd()] }),
    });
  }

  async #choosePd(): Promise<string> {
    this.#pdPort = await freePort();
    await this.startPd();
    return `127.0.0.1:${this.#pdPort}`;
  }

  async stopPd(): Promise<void> {
    await this.#pd?.close();
    this.#pd = undefined;
    this.#isPdNew = false;
  }

  async startPd(): Promise<void> {
    const port = this.#pdPort;
    this.#pd = await startPdMember(createNodeEnv({ log: SILENT_LOG }), {
      workdir: join(this.#directory, 'pd'),
      clusterId: 'test',
      member: 1,
      listen: { host: '127.0.0.1', port },
      addresses: new Map([[1, `127.0.0.1:${port}`]]),
      isFirstStart: this.#isPdNew,
    });
  }

  /** Another gateway. */
  async reach(
    env: Env = createNodeEnv({ log: SILENT_LOG }),
  ): Promise<{ backend: ClusterBackend; cluster: ReachedCluster }> {
    const cluster = await reachCluster(env, this.address);
    this.#reached.push(cluster);
    return { backend: new ClusterBackend(env, cluster), cluster };
  }

  /** Another gateway, and no keys. */
  async serve(): Promise<ClusterBackend> {
    const { backend, cluster } = await this.reach();
    await backend.update(ALL_KEYS, (view) => {
      for (let db = 0; db < DATABASES; db++) view.clear(db);
    });
    // A gateway that has connected before the region started has no route yet, and would run its first commands on the
    // general path.
    if (cluster.nodes.routes.list.length === 0) await cluster.nodes.refresh();
    return backend;
  }

  async #stop(): Promise<void> {
    for (const { calls, nodes } of this.#reached) {
      await calls.close();
      nodes.close();
    }
    await this.#node?.close();
    await this.#pd?.close();
  }
}
