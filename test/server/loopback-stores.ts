/** Stores in this process, on the real disk and on free loopback ports. */

import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { SILENT_LOG } from '../../src/base/env.js';
import { createNodeEnv } from '../../src/env/node-env.js';
import { type ClusterNode, type NodeOptions, startNode } from '../../src/server/store/node.js';
import { temporaryDirectory } from '../env/temp-directory.js';
import { freePorts } from '../support/ports.js';

export class LoopbackStores {
  readonly nodes: ClusterNode[] = [];
  /** The addresses of the first three stores. */
  addresses: string[] = [];
  readonly #directory: string;

  /** Each store gets a workdir below `directory`. */
  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Starts stores 1 to 3 of a new cluster without PD. */
  async start(options: Partial<NodeOptions> = {}): Promise<this> {
    const ports = await freePorts(3);
    this.addresses = ports.map((port) => `127.0.0.1:${port}`);
    const stores = this.addresses.map((address, i) => ({ storeId: i + 1, address }));
    for (const [i, port] of ports.entries()) await this.add(i + 1, port, { stores, ...options });
    return this;
  }

  async add(storeId: number, port: number, options: Partial<NodeOptions>): Promise<void> {
    const node = await startNode(createNodeEnv({ log: SILENT_LOG }), {
      workdir: join(this.#directory, `store-${storeId}`),
      clusterId: 'c',
      storeId,
      listen: { host: '127.0.0.1', port },
      stores: [{ storeId, address: `127.0.0.1:${port}` }],
      isFirstStart: true,
      ...options,
    });
    this.nodes.push(node);
  }

  async close(): Promise<void> {
    await Promise.all(this.nodes.splice(0).map((node) => node.close()));
  }
}

/** Starts three stores that stop with the running test. */
export function startThreeStores(options?: Partial<NodeOptions>): Promise<LoopbackStores> {
  const stores = new LoopbackStores(temporaryDirectory());
  onTestFinished(() => stores.close());
  return stores.start(options);
}
