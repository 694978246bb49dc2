/** The faults that strike one node and last until the test ends them, or until the cluster repairs them. */

import {
  closeSync,
  cpSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Cluster, Node } from '../../lib/cluster.js';

export interface NodeFault {
  /** Runs before the last writes that precede the fault. */
  prepare?(cluster: Cluster, victim: Node): Promise<void>;
  strike(cluster: Cluster, victim: Node): unknown;
  /** Ends the fault. It is absent if the fault lasts until the cluster repairs it. */
  end?(cluster: Cluster, victim: Node): unknown;
}

const BAD_DISK = fileURLToPath(new URL('bad-disk.cjs', import.meta.url));

const diskFileOf = (cluster: Cluster, victim: Node): string => `${cluster.workdirOf(victim)}.disk`;
const imageOf = (cluster: Cluster, victim: Node): string => `${cluster.workdirOf(victim)}.image`;

/** Calls `change` while the store is dead, and then starts the store again. */
async function whileDown(
  cluster: Cluster,
  victim: Node,
  change: (workdir: string) => void,
  flags: string[] = [],
): Promise<void> {
  await cluster.end(victim, 'SIGKILL');
  change(cluster.workdirOf(victim));
  cluster.run(victim, flags);
}

const remove = (path: string): void => rmSync(path, { recursive: true });

/** Copies the workdir of a killed process, except for the socket of its lock, which `cpSync` refuses. */
export function copyWorkdir(from: string, to: string): void {
  cpSync(from, to, { recursive: true, filter: (path) => !statSync(path).isSocket() });
}

function badDisk(state: 'full' | 'slow'): NodeFault {
  return {
    prepare: (cluster, victim) =>
      whileDown(cluster, victim, () => {
        const file = diskFileOf(cluster, victim);
        writeFileSync(file, '');
        victim.env = { NODE_OPTIONS: `--require ${JSON.stringify(BAD_DISK)}`, BAD_DISK_FILE: file };
      }),
    strike: (cluster, victim) => writeFileSync(diskFileOf(cluster, victim), state),
    end: (cluster, victim) => writeFileSync(diskFileOf(cluster, victim), ''),
  };
}

/** Flips a byte in the middle of the largest table. */
function corruptBlock(workdir: string): void {
  const [table] = readdirSync(workdir)
    .filter((name) => name.endsWith('.sst'))
    .map((name) => ({ path: join(workdir, name), size: statSync(join(workdir, name)).size }))
    .sort((a, b) => b.size - a.size);
  if (table === undefined) throw new Error('the store has no table to corrupt');
  const [file, byte, position] = [openSync(table.path, 'r+'), new Uint8Array(1), table.size >> 1];
  readSync(file, byte, 0, 1, position);
  writeSync(file, Uint8Array.of(~byte[0]!), 0, 1, position);
  closeSync(file);
}

export const NODE_FAULTS = {
  kill: {
    strike: (cluster, victim) => cluster.end(victim, 'SIGKILL'),
    end: (cluster, victim) => cluster.run(victim),
  },
  freeze: {
    strike: (_, victim) => victim.process?.kill('SIGSTOP'),
    end: (_, victim) => victim.process?.kill('SIGCONT'),
  },
  'corrupt-block': { strike: (cluster, victim) => corruptBlock(cluster.workdirOf(victim)) },
  'full-disk': badDisk('full'),
  'slow-disk': badDisk('slow'),
  'lost-disk': { strike: (cluster, victim) => whileDown(cluster, victim, remove, ['--join']) },
  'old-image': {
    prepare: (cluster, victim) =>
      whileDown(cluster, victim, (workdir) => copyWorkdir(workdir, imageOf(cluster, victim))),
    strike: (cluster, victim) =>
      whileDown(cluster, victim, (workdir) => {
        remove(workdir);
        renameSync(imageOf(cluster, victim), workdir);
      }),
  },
  'cut-from-peers': {
    strike: (cluster, victim) => {
      // Clients still reach the node.
      for (const peer of cluster.pds.includes(victim) ? cluster.pds : cluster.stores) {
        peer.proxy?.holdPeers((storeId) => peer === victim || storeId === victim.storeId);
      }
    },
    end: (cluster) => cluster.heal(),
  },
  'cut-from-pd': {
    strike: (cluster, victim) => {
      for (const { proxy } of cluster.pds) proxy?.holdPeers((storeId) => storeId === victim.storeId);
    },
    end: (cluster) => cluster.heal(),
  },
} satisfies Record<string, NodeFault>;
