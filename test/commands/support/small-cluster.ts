/** A cluster of real processes, with one store and one PD member on free ports. It stops when the test file ends. */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { suiteDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { NokvProcess, untilFileEnds } from './nokv-process.js';
import { ROOT, RUN_JS, type Variables } from './spawn.js';

const SLOW_WORLD = join(ROOT, 'test/cli/terminal/slow-world.cjs');

export interface SmallCluster {
  readonly address: string;
  /** The metrics URLs of the store and of PD. */
  readonly storeMetrics: string;
  readonly pdMetrics: string;
  /** Returns what the store has logged so far. */
  storeLog(): string;
  /** Sends a signal to both processes. */
  signal(name: NodeJS.Signals): void;
  /** Kills the PD member, and resolves when its process has ended. */
  readonly killPd: () => Promise<void>;
}

interface Ready {
  readonly metrics?: string;
  readonly http?: string;
}

/**
 * Call it from a test file, outside of tests. Resolves when the region has a leader. The store reads `readRate` bytes
 * per second. Both processes get the `variables`.
 */
export async function startSmallCluster(readRate?: number, variables: Variables = {}): Promise<SmallCluster> {
  const base = suiteDirectory();
  const options = untilFileEnds();
  const config = join(base, 'raft_config.json');
  const [addr, metrics, pdAddr, pdHttp] = (await freePorts(4)).map((port) => `127.0.0.1:${port}`);
  const member = { id: 1, addr: pdAddr, http_addr: pdHttp, work_dir: join(base, 'pd') };
  const store = { store_id: 1, addr, metrics_addr: metrics, work_dir: join(base, 'store') };
  writeFileSync(config, JSON.stringify({ cluster_id: 'small', pd: { members: [member] }, stores: [store] }));
  const servers: NokvProcess[] = [];
  const start = async (...args: string[]): Promise<Ready> => {
    const isSlow = readRate !== undefined && args[0] === 'serve';
    const slow = {
      SLOW_WORLD_DATA: store.work_dir,
      SLOW_WORLD_RATE: String(readRate),
      SLOW_WORLD_PROBE: join(base, 'probe'),
    };
    const own = isSlow ? { ...options, program: ['--require', SLOW_WORLD, RUN_JS] } : options;
    const server = new NokvProcess([...args, '--config', config, '--json'], { ...variables, ...(isSlow && slow) }, own);
    servers.push(server);
    return JSON.parse(await server.line('"ready"')) as Ready;
  };
  const [pd, node] = await Promise.all([start('pd', '--id=1', '--init'), start('serve', '--store-id=1', '--init')]);
  const url = node.metrics ?? '';
  while ((await fetch(`${url}/health`)).status !== 200);
  const storeLog = (): string => servers[1]?.stderr ?? '';
  const signal = (name: NodeJS.Signals): void => {
    for (const { child } of servers) child.kill(name);
  };
  const killPd = async (): Promise<void> => {
    servers[0]?.child.kill('SIGKILL');
    await servers[0]?.ended;
  };
  return { address: addr ?? '', storeMetrics: url, pdMetrics: pd.http ?? '', storeLog, signal, killPd };
}
