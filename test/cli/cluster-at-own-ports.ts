/** Writes the topology file of a playground before its first start, with ports far from those of a developer's own cluster. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { newTopology, TOPOLOGY_NAME, writeTopology } from '../../src/config/topology-file.js';
import { freePorts } from '../ports.js';

/** `nokv cluster up --home HOME` starts it. */
export async function writeClusterFile(
  home: string,
  nodes: number,
  splitKeys: readonly string[] = [],
): Promise<void> {
  const ports = await freePorts(3 * nodes + 2);
  const take = (count: number): number[] => ports.splice(0, count);
  mkdirSync(home, { recursive: true });
  writeTopology(
    join(home, TOPOLOGY_NAME),
    newTopology({
      nodes,
      host: '127.0.0.1',
      ports: take(nodes),
      metricsPorts: take(nodes),
      redisPorts: take(nodes),
      workdirTemplate: join(home, 'node-{id}', 'data'),
      pd: { ports: take(1), httpPorts: take(1), workdirTemplate: join(home, '{name}', 'data') },
      splitKeys: splitKeys.map((key) => new TextEncoder().encode(key)),
    }),
  );
}
