/** Reloads the guide's PM2 cluster under load. The daemon has its own home, and is stopped when the driver exits. */

import { spawnSync } from 'node:child_process';
import { Agent } from 'node:http';
import { join } from 'node:path';
import { check, checkEqual, range, type Run } from '../chaos/run.js';
import { Application, bodyOf } from './application.js';

/** Two thirds of them keep their connections, as a reverse proxy does. */
const CLIENTS = 18;
const REQUEST_PAUSE_MS = 20;

export async function testPm2(run: Run, port: number): Promise<void> {
  const app = new Application(run, 'pm2', port, {
    PM2_HOME: join(run.home, 'home'),
    PM2_DISCRETE_MODE: 'true',
    PM2_DISABLE_VERSION_CHECK: 'true',
    PM2_NO_INTERACTION: 'true',
  });
  await app.install('pm2@7.0.4');
  app.copyFromGuide('server.mjs');
  const pm2 = join(app.path, 'node_modules/.bin/pm2');
  const stopDaemon = (): void => void spawnSync(pm2, ['kill'], { env: app.env, stdio: 'ignore' });
  const pids = async (): Promise<string[]> => (await app.exec(pm2, 'pid', 'server')).trim().split('\n');
  // The harness exits without unwinding after a signal.
  process.on('exit', stopDaemon);
  try {
    await app.execFromGuide('npx pm2 start');
    const before = await pids();
    const visits = await visitsDuring(run, port, () => app.execFromGuide('npx pm2 reload'));
    const after = await pids();
    checkEqual(new Set([...before, ...after]).size, 6, 'the processes before and after the reload');
    checkEqual(
      visits,
      range(visits.length).map((i) => i + 1),
      'the counts in the responses',
    );
    checkEqual(Number(await bodyOf(port, '/')), visits.length + 1, 'the count after the reload');
    check(visits.length > CLIENTS, () => 'void: too few requests during the reload');
    run.report['pm2_requests'] = visits.length;
  } finally {
    stopDaemon();
    process.off('exit', stopDaemon);
  }
}

/** Returns the sorted counts that the server has sent while `work` ran. */
async function visitsDuring(run: Run, port: number, work: () => Promise<unknown>): Promise<number[]> {
  const visits: number[] = [];
  let isDone = false;
  const visit = async (client: number): Promise<void> => {
    const agent = client % 3 !== 0 && new Agent({ keepAlive: true });
    for (; !isDone; await run.pause(agent ? 0 : REQUEST_PAUSE_MS)) {
      visits.push(Number(await bodyOf(port, '/', 'GET', agent)));
    }
    if (agent) agent.destroy();
  };
  await Promise.all([...range(CLIENTS).map(visit), work().finally(() => (isDone = true))]);
  return visits.sort((a, b) => a - b);
}
