/** A simulated cluster of three stores, with Redis gateways on machines of their own. */

import { SCRIPT_TOOLS } from '../../../src/env/script-tools.js';
import { reachCluster } from '../../../src/library/client/reach-cluster.js';
import { ClusterBackend } from '../../../src/redis/backend/cluster/cluster-backend.js';
import { GatewayLink } from '../../../src/redis/backend/relay/gateway-link.js';
import { DATA_COMMANDS } from '../../../src/redis/commands/data-commands.js';
import { GatewayConfig, type GatewayConfigInput } from '../../../src/redis/config/config.js';
import { Gateway } from '../../../src/redis/gateway.js';
import { SimulatedCluster } from '../../support/simulated-cluster.js';
import { FACTS } from '../gateway-fixture.js';
import { MemClient } from '../mem-net.js';
import { Peer } from '../push/peers.js';

export const gatewayHost = (n: number): string => `10.0.3.${n}`;

export class GroupWorld extends SimulatedCluster {
  readonly gateways = new Map<number, Gateway>();
  readonly links = new Map<number, GatewayLink>();
  /** The events that the gateways have logged as warnings. */
  readonly warnings: string[] = [];

  /** Starts the cluster and the gateways 1 to `count`. Returns a client of each. */
  async startAll(count: number): Promise<Peer[]> {
    await this.start();
    const clients: Peer[] = [];
    for (let n = 1; n <= count; n++) clients.push(await this.startGateway(n));
    return clients;
  }

  async startGateway(n: number, config: GatewayConfigInput = {}, listener = '0.0.0.0:6379'): Promise<Peer> {
    const { env } = this.machineAt(gatewayHost(n)).start();
    const cluster = await this.settled(reachCluster(env, this.addresses));
    const backend = new ClusterBackend(env, cluster);
    const link = new GatewayLink(env, cluster);
    const gateway = new Gateway({
      ...env,
      log: { write: (level, event) => level === 'warn' && this.warnings.push(event) },
      backend,
      group: { link, cursors: backend.cursors, listener: () => listener },
      commands: DATA_COMMANDS,
      scriptTools: SCRIPT_TOOLS,
      config: new GatewayConfig({ isProtected: false, ...config }),
      facts: FACTS,
      onShutdown: () => undefined,
    });
    gateway.start();
    this.gateways.set(n, gateway);
    this.links.set(n, link);
    const client = this.client(n);
    if (config.password !== undefined) await client.ask(`AUTH ${config.password}`);
    await client.ask('GET ready');
    return client;
  }

  client(n: number): Peer {
    const gateway = this.gateways.get(n)!;
    const socket = new MemClient('127.0.0.1:1', '127.0.0.1:6379', (one) => gateway.accept(one));
    return new Peer(socket, () => this.world.run(2));
  }

  async stopGateway(n: number): Promise<void> {
    await this.settled(this.gateways.get(n)!.close(0));
    this.killGateway(n);
  }

  killGateway(n: number): void {
    this.machineAt(gatewayHost(n)).die({ kind: 'kill' });
    this.gateways.delete(n);
  }
}
