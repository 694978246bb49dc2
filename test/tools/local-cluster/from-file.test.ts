/** `nokv cluster up --config` with real workdirs. No node process runs: each one is recorded, and has ended at once. */

import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { readTopologySource } from '../../../src/cluster/config/topology-file.js';
import ClusterHealth from '../../../src/commands/cluster/health.js';
import ClusterPs from '../../../src/commands/cluster/ps.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { HardState } from '../../../src/raft/core/index.js';
import { RaftLogStore } from '../../../src/raft/log/raft-log-store.js';
import { bootstrapPd } from '../../../src/server/pd/bootstrap-pd.js';
import { readPdConfig } from '../../../src/server/pd/pd-config.js';
import { bootstrapStore } from '../../../src/server/store/bootstrap-store.js';
import { readStoreConfig } from '../../../src/server/store/store-config.js';
import { Playground } from '../../../src/tools/local-cluster/playground.js';
import { goForm } from '../../cluster/config/go-form.js';
import { runInProcess } from '../../commands/support/in-process.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';

const spawned = vi.hoisted((): (readonly string[])[] => []);

vi.mock(import('../../../src/env/node-processes.js'), async (original) => ({
  ...(await original()),
  startDetached: (args: readonly string[]) => {
    spawned.push(args);
    return { pid: 0, start: '' };
  },
}));
vi.mock(import('../../../src/server/store/bootstrap-store.js'), { spy: true });

let [root, home, file] = ['', '', ''];
let ports: number[] = [];

beforeEach(async () => {
  root = temporaryDirectory();
  [home, file] = [join(root, 'home'), join(root, 'raft_config.json')];
  ports = await freePorts(3);
  spawned.length = 0;
  write();
});

function write(more: object = {}): void {
  writeFileSync(file, JSON.stringify(goForm(ports.slice(0, 2), more)));
}

async function up(signal = new AbortController().signal): Promise<Playground> {
  return (await Playground.up(home, { source: readTopologySource(file) }, 0, signal)).cluster;
}

const plainUp = () => Playground.up(home, {}, 0, new AbortController().signal);
const outside = (): object => ({ store_work_dir_template: join(root, 'store-{id}') });

it('restricts the nodes to their own user unless the last `up` has admitted all users', async () => {
  const areRestricted = (): boolean[] => spawned.splice(0).map((args) => args.includes('--own-user-only'));
  for (const allowEverybody of [false, true, false]) {
    const wanted = { source: readTopologySource(file), allowEverybody };
    await Playground.up(home, wanted, 0, new AbortController().signal);
    await Playground.open(home).start();
    expect(areRestricted()).toEqual(Array.from({ length: 6 }, () => !allowEverybody));
  }
});

/** Interrupts the first `up` after it has initialized store 1. */
async function interruptedUp(): Promise<void> {
  const controller = new AbortController();
  vi.mocked(bootstrapStore).mockImplementationOnce((...args) => {
    controller.abort(new Error('interrupted'));
    return bootstrapStore(...args);
  });
  await expect(up(controller.signal)).rejects.toThrow('interrupted');
  expect([spawned, Playground.exists(home)]).toEqual([[], false]);
}

it('adds PD and workdirs, and starts no node with --init, not even an emptied one', async () => {
  const nodes = (await up()).nodes();
  expect(nodes.map(({ workdir }) => workdir)).toEqual(
    ['node-1', 'node-2', 'pd'].map((name) => join(home, name, 'data')),
  );
  expect(nodes.filter(({ workdir }) => existsSync(join(workdir, 'MODE.json')))).toHaveLength(3);
  rmSync(join(home, 'node-2'), { recursive: true });
  await up();
  await Playground.open(home).start();
  expect([spawned.length, spawned.flat().includes('--init')]).toEqual([9, false]);
  expect(existsSync(join(home, 'node-2', 'data'))).toBe(false);
});

it('goes on after an interruption', async () => {
  await interruptedUp();
  await up();
  expect(existsSync(join(home, 'node-2', 'data', 'MODE.json'))).toBe(true);
});

it('does not go on if a workdir has been opened since the interruption', async () => {
  write(outside());
  await interruptedUp();
  await bootstrapStore(1, readStoreConfig(file, 1, 'host', undefined, { pd: ['a:1'] }));
  await expect(up()).rejects.toThrow('there is data for node-1, but none for node-2, pd');
  expect(existsSync(join(root, 'store-2'))).toBe(false);
});

/** Ends the first `up` inside the initialization of store 1, after `partly` has run. */
async function killedUp(partly: typeof bootstrapStore): Promise<void> {
  vi.mocked(bootstrapStore).mockImplementationOnce(async (...args) => {
    await partly(...args);
    throw new Error('killed');
  });
  await expect(up()).rejects.toThrow('killed');
}

it('finishes a workdir that has only its mode file', async () => {
  await killedUp(async (storeId, place) => {
    await bootstrapStore(storeId, place);
    const { workdir } = place;
    for (const name of readdirSync(workdir)) if (name !== 'MODE.json') rmSync(join(workdir, name), { recursive: true });
  });
  const nodes = (await up()).nodes();
  expect(nodes.filter(({ workdir }) => existsSync(join(workdir, 'raft')))).toHaveLength(3);
});

it('goes on if it was killed before it could record a workdir', async () => {
  await killedUp(bootstrapStore);
  await up();
  expect(existsSync(join(home, 'node-2', 'data', 'MODE.json'))).toBe(true);
});

it('does not go on if the unfinished workdir has voted in its first segment', async () => {
  await killedUp(async (storeId, place) => {
    await bootstrapStore(storeId, place);
    rmSync(join(place.workdir, 'raft'), { recursive: true });
    const log = await RaftLogStore.open(createNodeEnv(), place.workdir, undefined);
    log.append(1, [], new HardState(7, 2, 0));
    log.write();
    log.close();
  });
  await expect(up()).rejects.toThrow('there is data for node-1, but none for node-2, pd');
});

it('keeps the workdirs that it has not initialized, also in the home folder', async () => {
  home = root;
  write({ ...outside(), pd: { addr: `127.0.0.1:${ports[2]}`, work_dir: join(root, 'members') } });
  for (const id of [1, 2]) await bootstrapStore(id, readStoreConfig(file, id, 'host'));
  await bootstrapPd(1, readPdConfig(file, 1, 'host', undefined));
  const cluster = await up();
  await cluster.down(0);
  const workdirs = ['store-1', 'store-2', 'members'].map((name) => join(root, name));
  expect(workdirs.filter((workdir) => existsSync(join(workdir, 'MODE.json')))).toEqual(workdirs);
  expect(cluster.existingWorkdirs).toEqual(workdirs);
});

it('deletes the workdirs that it has initialized in the home folder, also across an interruption', async () => {
  home = root;
  write(outside());
  await interruptedUp();
  expect(await (await up()).down(0)).toEqual(['nokv-origin.json', 'raft_config.json']);
});

it('does not delete a file in the home folder after it has refused that file', async () => {
  home = root;
  write({ cluster_id: 'shop', pd: { addr: 'pd.invalid:1' } });
  await expect(up()).rejects.toThrow('is not a loopback address');
  await expect(Playground.open(home).down(0)).rejects.toThrow('has started no node there');
  expect(existsSync(file)).toBe(true);
});

it('names the workdirs that "cluster down" would keep when it advises to start over', async () => {
  write(outside());
  await up();
  write({ ...outside(), region_size: '8MiB' });
  await expect(up()).rejects.toMatchObject({
    hint: expect.stringContaining(join(root, 'store-2')),
  });
});

it('keeps the workdirs outside the home folder, and uses them again only if none is empty', async () => {
  write({ ...outside(), pd: { addr: `127.0.0.1:${ports[2]}`, work_dir: join(root, 'pd') } });
  await (await up()).down(0);
  expect(readdirSync(root).sort()).toEqual(['pd', 'raft_config.json', 'store-1', 'store-2']);
  await (await up()).down(0);
  rmSync(join(root, 'store-2'), { recursive: true });
  await expect(up()).rejects.toThrow('but none for node-2');
});

it('says what has changed in the file, and ignores changes without effect', async () => {
  await up();
  write({ max_retries: 9 });
  await up();
  const [old] = ports.splice(1, 1);
  write();
  await expect(up()).rejects.toThrow(`addr of store 2 was 127.0.0.1:${old} and is now 127.0.0.1:${ports[1]}`);
});

it('never changes or deletes a file in the home folder', async () => {
  home = root;
  const text = JSON.stringify(goForm(ports.slice(0, 2), { cluster_id: 'shop' }));
  writeFileSync(file, text);
  await (await up()).down(0);
  expect(() => Playground.open(home)).toThrow('There is no cluster');
  await expect(plainUp()).rejects.toThrow('No cluster has been created');
  await (await up()).down(0);
  expect(readFileSync(file, 'utf8')).toBe(text);
});

it('does not take a file of the Go system for its own without --config', async () => {
  home = root;
  await expect(plainUp()).rejects.toMatchObject({ hint: expect.stringContaining('--config') });
  expect(() => Playground.open(home)).toThrow('No cluster has been created');
});

it('refuses folders that "cluster down" must not delete', async () => {
  home = root;
  mkdirSync(join(root, 'notes-1'));
  writeFileSync(join(root, 'notes-1', 'todo'), '');
  write({ store_work_dir_template: join(root, 'notes-{id}') });
  await expect(up()).rejects.toThrow('holds other files');
  write({ store_work_dir_template: join(root, 'node-{id}') });
  await expect(up()).rejects.toThrow('it would hold');
  write();
  mkdirSync(join(root, 'pd'));
  await expect(up()).rejects.toThrow('it already holds pd');
});

it('refuses a cluster that was created without a file', async () => {
  await plainUp();
  writeFileSync(join(home, 'node-1', 'log'), '');
  await expect(up()).rejects.toThrow('was created without --config');
});

it('reports a port in use, and accepts the corrected file', async () => {
  const server = createServer().listen(ports[0], '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  await expect(up()).rejects.toThrow(`stores[0].addr: 127.0.0.1:${ports.shift()} is in use`);
  write();
  expect((await up()).stores.map(({ address }) => address)).toEqual(ports.map((port) => `127.0.0.1:${port}`));
});

it('refuses the address of another machine, and narrows a wildcard', async () => {
  write({ pd: { addr: 'pd.invalid:1' } });
  await expect(up()).rejects.toMatchObject({ hint: expect.stringContaining('deployment.md') });
  expect(existsSync(home)).toBe(false);
  write({ pd: { addr: `127.0.0.1:${ports[2]}`, listen_addr: `0.0.0.0:${ports[2]}` } });
  expect((await up()).topology.pd?.listen_addr).toBe(`127.0.0.1:${ports[2]}`);
});

it('does not initialize an emptied store when the folder of the file is used as --home without --config', async () => {
  write({ ...outside(), cluster_id: 'shop' });
  await up();
  rmSync(join(root, 'store-2'), { recursive: true });
  home = root;
  await expect(plainUp()).rejects.toThrow('No cluster has been created');
  await expect(Playground.open(home).start('node-2')).rejects.toThrow('No cluster has been created');
  expect(spawned.flat()).not.toContain('--init');
});

it('names a process that holds a workdir and that it did not start', async () => {
  await up();
  const lock = createNodeEnv().fs.lockDirectory(join(home, 'node-2', 'data'));
  onTestFinished(() => lock.release());
  for (const command of [ClusterPs, ClusterHealth]) {
    const { stderr } = await runInProcess(command, ['--home', home]);
    expect(stderr).toContain(`node-2 is held by pid ${process.pid} `);
  }
});

it('accepts a changed address once the completed file has it too', async () => {
  const completed = (await up()).file;
  const [old] = ports.splice(1, 1);
  write();
  await expect(up()).rejects.toThrow('addr of store 2 was');
  writeFileSync(completed, readFileSync(completed, 'utf8').replaceAll(`:${old}"`, `:${ports[1]}"`));
  expect((await up()).stores[1]?.address).toBe(`127.0.0.1:${ports[1]}`);
});

it('names the line and the column of a workdir that holds another', async () => {
  write({
    ...outside(),
    pd: { addr: `127.0.0.1:${ports[2]}`, work_dir: join(root, 'store-1', 'pd') },
  });
  await expect(up()).rejects.toThrow(/stores\[0\]: its workdir holds that of pd.*line 1, column/);
});

it('gives the added PD of two files different ports, although neither runs yet', async () => {
  const first = await up();
  home = join(root, 'other');
  ports.shift();
  write();
  expect((await up()).topology.pd?.addr).not.toBe(first.topology.pd?.addr);
  expect(first.unhealthy('pd has ended: EADDRINUSE').hint).toMatch(
    /cluster stop .*nokv-completed\.json.*cluster start /,
  );
});

it('keeps PD with the stores outside the home folder, so that the same file starts them again', async () => {
  write(outside());
  for (let round = 0; round < 2; round++) {
    const cluster = await up();
    expect(await cluster.down(0)).toEqual(['nokv-origin.json', 'pd']);
    expect(readdirSync(join(home, 'pd'))).toEqual(['data']);
    expect(cluster.existingWorkdirs).toContain(join(home, 'pd', 'data'));
  }
  const cluster = await up();
  for (const id of [1, 2]) rmSync(join(root, `store-${id}`), { recursive: true });
  expect(await cluster.down(0)).toEqual([]);
});

it('keeps the stores in the home folder with one outside, so that the cluster starts again whole', async () => {
  const workdirs = [join(root, 'store-1'), join(home, 'node-2', 'data')];
  const { stores } = goForm(ports.slice(0, 2), {}) as { stores: object[] };
  write({ stores: stores.map((store, i) => ({ ...store, work_dir: workdirs[i] })) });
  for (let round = 0; round < 2; round++) {
    await (await up()).down(0);
    expect(workdirs.filter((workdir) => existsSync(join(workdir, 'MODE.json')))).toEqual(workdirs);
  }
  const cluster = await up();
  rmSync(join(root, 'store-1'), { recursive: true });
  expect(await cluster.down(0)).toEqual([]);
});

it('deletes nothing outside the home folder through a link', async () => {
  write({ store_work_dir_template: join(home, 'stores', '{id}') });
  const cluster = await up();
  for (const name of ['stores', 'pd']) {
    renameSync(join(home, name), join(root, name));
    symlinkSync(join(root, name), join(home, name), 'junction');
  }
  await cluster.down(0);
  const files = ['stores/1/MODE.json', 'stores/2/MODE.json', 'pd/data/MODE.json', 'pd/member'];
  expect(files.filter((name) => existsSync(join(root, name)))).toEqual(files);
});
