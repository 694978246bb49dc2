/**
 * Stopping a node on a system without signals and start times. This process plays the node, and no real signal is sent.
 */

import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { InterruptSource } from '../../../src/cli/command/interrupt.js';
import { newTopology, TOPOLOGY_NAME, writeTopology } from '../../../src/cluster/config/topology-file.js';
import { encodeLockRecord, ownLockRecord } from '../../../src/env/lock/lock-record.js';
import { NodeClock } from '../../../src/env/node-clock.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { STOP_FILE_VARIABLE } from '../../../src/env/stop-file.js';
import { NodeProcess } from '../../../src/tools/local-cluster/node-process.js';
import { Playground } from '../../../src/tools/local-cluster/playground.js';
import { stopNodes } from '../../../src/tools/local-cluster/stop-nodes.js';
import { temporaryDirectory } from '../../env/temp-directory.js';

const system = vi.hoisted(() => ({ hasPid: true, isLogOpen: true, signals: [] as string[] }));

vi.mock(import('../../../src/env/platform/processes.js'), async (original) => ({
  ...(await original()),
  HAS_SIGNALS: false,
  isOpenInAnyProcess: () => system.isLogOpen,
}));

vi.mock(import('../../../src/env/node-processes.js'), async (original) => ({
  ...(await original()),
  processState: () => (system.hasPid ? ('unverified' as const) : ('ended' as const)),
  startDetached: () => ({ pid: process.pid, start: '' }),
  signalProcess: (_known: unknown, signal: string) => {
    system.signals.push(signal);
    system.hasPid = false;
  },
}));

const { fs, host } = createNodeEnv();
let cluster: Playground;
const at = (file: string): string => join(cluster.home, 'node-1', file);
const state = () => cluster.nodes()[0]?.state;

function holdLock(): void {
  const lock = fs.lockDirectory(at('data'));
  onTestFinished(() => lock.release());
}

function leaveLockFile(kernelLock: boolean): void {
  writeFileSync(at('data/LOCK'), encodeLockRecord(ownLockRecord(host, { kernelLock })));
}

/** Makes each sleep call `meanwhile`, and pass at once. */
function skipSleeps(meanwhile?: () => void): void {
  let nowMs = 0;
  vi.spyOn(NodeClock.prototype, 'monotonicMs').mockImplementation(() => nowMs);
  vi.spyOn(NodeClock.prototype, 'sleep').mockImplementation(async (ms) => {
    nowMs += ms;
    meanwhile?.();
  });
  onTestFinished(() => void vi.restoreAllMocks());
}

beforeEach(async () => {
  Object.assign(system, { hasPid: true, isLogOpen: true, signals: [] });
  const home = temporaryDirectory();
  const workdirTemplate = './node-{id}/data';
  writeTopology(join(home, TOPOLOGY_NAME), newTopology({ nodes: 1, host: '127.0.0.1', ports: [1], workdirTemplate }));
  cluster = Playground.open(home);
  await cluster.start();
  mkdirSync(at('data'));
  writeFileSync(at('log'), '');
});

it('asks through the stop file, which the next start removes', async () => {
  holdLock();
  vi.stubEnv(STOP_FILE_VARIABLE, at('stop'));
  const interrupts = new InterruptSource();
  onTestFinished(() => interrupts.dispose());
  const stopped = cluster.stop(undefined, Infinity);
  await once(interrupts.signal, 'abort');
  expect(state()).toBe('running');
  system.hasPid = false;
  expect([await stopped, state(), system.signals]).toEqual([['node-1'], 'stopped', []]);
  await cluster.start();
  expect(existsSync(at('stop'))).toBe(false);
});

it.each([true, false])('kills a silent node that holds its lock (log open: %s)', async (isLogOpen) => {
  system.isLogOpen = isLogOpen;
  skipSleeps();
  holdLock();
  expect(await cluster.stop(undefined, 0)).toEqual(['node-1']);
  expect([state(), system.signals]).toEqual(['stopped', ['SIGKILL']]);
});

it.each([true, false])('spares a stranger with the pid of a crashed node (kernel lock: %s)', async (kernelLock) => {
  system.isLogOpen = false;
  leaveLockFile(kernelLock);
  expect(await cluster.stop(undefined, 0)).toEqual([]);
  expect([state(), system.signals]).toEqual(['dead', []]);
});

it('waits for a node that has released its lock when the grace ends', async () => {
  skipSleeps(() => (system.hasPid = false));
  expect([await cluster.stop(undefined, 0), system.signals]).toEqual([['node-1'], []]);
});

it('neither signals, forgets, restarts nor deletes a node that has not taken its lock yet', async () => {
  skipSleeps();
  leaveLockFile(true);
  await expect(cluster.down(0)).rejects.toMatchObject({ code: 'NOKV_TIMEOUT' });
  expect([await cluster.start(), system.signals]).toEqual([[], []]);
  expect(readFileSync(at('pid'), 'utf8')).toBe(`${process.pid} \n`);
});

it('kills a node without a kernel lock only if it answers', async () => {
  skipSleeps();
  leaveLockFile(false);
  const node = NodeProcess.find(cluster.home, { name: 'node-1', workdir: at('data') })!;
  await expect(stopNodes([node], 0, () => Promise.resolve(false))).rejects.toThrow('node-1');
  expect(system.signals).toEqual([]);
  expect(await stopNodes([node], 0, () => Promise.resolve(true))).toEqual(['node-1']);
});

it('does not create the folder of a deleted cluster again', async () => {
  system.hasPid = false;
  await cluster.down(0);
  expect([await cluster.stop(['node-1'], 0), existsSync(cluster.home)]).toEqual([[], false]);
});
