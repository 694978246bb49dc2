/** Local clusters of real processes, as `nokv cluster up` starts them. */

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { newTopology, TOPOLOGY_NAME, writeTopology } from '../../../src/cluster/config/topology-file.js';
import { freePorts } from '../../support/ports.js';
import { nokv, nokvData } from './in-thread.js';

/** A line of `nokv cluster ps`. */
export interface PlaygroundNode {
  readonly name: string;
  readonly kind: string;
  readonly pid: number | null;
  readonly state: string;
  readonly address: string;
  readonly redis: string | null;
  readonly metrics: string | null;
  readonly workdir: string;
}

export const nodesOf = (home: string): PlaygroundNode[] =>
  (nokvData('cluster', 'ps', '--home', home) as { nodes: PlaygroundNode[] }).nodes;

/** Returns the home folder, and removes its cluster after the last test of the file. Call it outside of tests. */
export function playgroundAt(home: string): string {
  afterAll(() => void nokv(['cluster', 'down', '--yes', '--home', home]));
  return home;
}

/** Writes the topology file before the first start, with ports far from those of a developer's own cluster. */
export async function writeClusterFile(home: string, nodes: number, splitKeys: readonly string[] = []): Promise<void> {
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
