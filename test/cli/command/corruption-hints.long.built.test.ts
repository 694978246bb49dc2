/**
 * Corrupts each kind of file in each kind of workdir, does what the hint of `nokv check` says, and expects a healthy
 * database.
 */

import { randomBytes } from 'node:crypto';
import { cpSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, it, vi } from 'vitest';
import { ENCRYPTED_CONTENT_AT } from '../../../src/base/record-log/format-version.js';
import { open } from '../../../src/index.js';
import { connect } from '../../../src/library/client/index.js';
import { nokvAsync } from '../../commands/support/in-thread.js';
import { NokvProcess, untilFileEnds } from '../../commands/support/nokv-process.js';
import { outputOf, type Run } from '../../commands/support/spawn.js';
import { suiteDirectory, temporaryDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';

const FILES = {
  CURRENT: /^CURRENT$/,
  'a table': /\.sst$/,
  'the value log': /\.vlog$/,
  'the WAL': /\.wal$/,
  'the manifest': /^MANIFEST-/,
  'the Raft log': /^raft.\d/,
  'the mode file': /^MODE\.json$/,
} as const;
type FileKind = keyof typeof FILES;
const KINDS = Object.keys(FILES) as FileKind[];
const without = (...kinds: FileKind[]): FileKind[] => KINDS.filter((one) => !kinds.includes(one));
const LARGE_BYTES = 40_000;
const PATIENT = { timeout: 100_000, interval: 100 };

const nokv = (...args: string[]): Promise<Run> => nokvAsync(args);
const untilSuccess = (...args: string[]): Promise<string> =>
  vi.waitFor(async () => outputOf(await nokv(...args)), PATIENT);

/** Corrupts the largest file of a kind, and returns a function that puts it back. */
function corrupt(workdir: string, kind: FileKind, headerBytes = 0): () => void {
  const [path] = readdirSync(workdir, { recursive: true, encoding: 'utf8' })
    .filter((name) => FILES[kind].test(name) && !/^(set-aside|changes)/.test(name))
    .map((name) => join(workdir, name))
    .sort((a, b) => statSync(b).size - statSync(a).size);
  if (path === undefined) throw new Error(`${workdir} lacks ${kind}`);
  const original = readFileSync(path);
  const bytes = Buffer.from(original);
  const isText = kind === 'CURRENT' || kind === 'the mode file';
  // A log has later records behind this offset, so the change does not pass for a torn tail.
  bytes[isText ? 0 : kind === 'the value log' ? bytes.length >> 1 : headerBytes + 100]! ^= 0x55;
  writeFileSync(path, bytes);
  return () => writeFileSync(path, original);
}

async function hintOf(workdir: string, ...flags: string[]): Promise<string> {
  const { status, stdout } = await nokv('check', '--workdir', workdir, '--json', ...flags);
  expect(status, stdout).toBe(6);
  return (JSON.parse(stdout) as { error: { hint: string } }).error.hint;
}

/** No command may send the operator of a node to `repair`, or to an older copy of the workdir. */
async function expectNoRepairAdvice(workdir: string): Promise<void> {
  const commands = ['stats', 'regions', 'raft dump', 'count', 'wal check', 'sst inspect', 'doctor', 'migrate plan'];
  for (const command of commands) {
    const { stdout, stderr } = await nokv(...command.split(' '), '--workdir', workdir, '--json');
    expect(stdout + stderr, command).not.toMatch(/nokv repair|Restore a backup, or (run|copy)/);
  }
}

interface Rows {
  put(key: string, value: Uint8Array): Promise<unknown>;
}

async function putRows(db: Rows, round: string): Promise<void> {
  for (const prefix of ['a', 'z']) {
    for (let i = 0; i < 10; i++) await db.put(`${prefix}${round}${i}`, randomBytes(500));
    await db.put(`${prefix}${round}large`, randomBytes(LARGE_BYTES));
  }
}

/** Creates a database with every kind of file, as a crash leaves it. */
async function embeddedWorkdir(options: object = {}): Promise<string> {
  const home = temporaryDirectory();
  await using db = await open(join(home, 'live'), { valueThreshold: 1000, ...options });
  await putRows(db, 'flushed');
  await db.flush();
  await putRows(db, 'logged');
  await db.settle();
  cpSync(db.workdir, join(home, 'db'), {
    recursive: true,
    filter: (path) => !/LOCK(?!\.head)/.test(path),
  });
  return join(home, 'db');
}

async function expectRepairToWork(workdir: string, ...flags: string[]): Promise<void> {
  const out = `${workdir}-repaired`;
  const repair = await nokv('repair', '--workdir', workdir, '--out', out, ...flags);
  expect(repair.stdout, repair.stderr).toMatch(/^[1-9]\d* rows written/);
  outputOf(await nokv('check', '--workdir', out, ...flags));
  outputOf(await nokv('put', 'new', 'row', '--workdir', out, ...flags));
}

describe.each(['plain', 'shared', 'encrypted'])('an embedded database that is %s', (shape) => {
  it.each(without('the Raft log', 'the mode file'))('is repaired after corruption of %s', async (kind) => {
    const keyFile = join(temporaryDirectory(), 'key');
    const key = randomBytes(32);
    writeFileSync(keyFile, key.toString('hex'), { mode: 0o600 });
    const isEncrypted = shape === 'encrypted';
    const flags = isEncrypted ? ['--encryption-key-file', keyFile] : [];
    const workdir = await embeddedWorkdir(isEncrypted ? { encryptionKey: key } : { multiProcess: shape === 'shared' });
    corrupt(workdir, kind, isEncrypted ? ENCRYPTED_CONTENT_AT : 0);
    expect(await hintOf(workdir, ...flags)).toContain('"nokv repair"');
    await expectRepairToWork(workdir, ...flags);
  });
});

// A migration ends with a flush, so its WAL and its Raft log have no records.
it.each(without('the WAL', 'the Raft log'))('a migrated workdir is salvaged after corruption of %s', async (kind) => {
  const workdir = await embeddedWorkdir();
  outputOf(await nokv('migrate', 'init', '--workdir', workdir));
  const putBack = corrupt(workdir, kind);
  await expectNoRepairAdvice(workdir);
  const hint = await hintOf(workdir);
  if (kind === 'the mode file') {
    expect(hint).toContain('Put back MODE.json');
    putBack();
    outputOf(await nokv('check', '--workdir', workdir));
    return;
  }
  expect(hint).toContain('disasters.md#salvage-a-migrated-workdir');
  for (const name of ['MODE.json', 'raft']) rmSync(join(workdir, name), { recursive: true, force: true });
  await expectRepairToWork(workdir);
});

const shared = untilFileEnds();

/** Real processes, which the tests stop and start one at a time. */
class Cluster {
  readonly #home: string;
  readonly #processes = new Map<string, NokvProcess>();
  addresses = '';

  constructor(home: string) {
    this.#home = home;
  }

  workdirOf(node: string): string {
    return join(this.#home, node);
  }

  async create(size: number): Promise<void> {
    const ids = Array.from({ length: size }, (_, i) => i + 1);
    const free = (await freePorts(2 * size)).map((port) => `127.0.0.1:${port}`);
    const stores = ids.map((id) => ({
      store_id: id,
      addr: free.pop(),
      work_dir: this.workdirOf(`store-${id}`),
    }));
    const members = ids.map((id) => ({
      id,
      addr: free.pop(),
      work_dir: this.workdirOf(`pd-${id}`),
    }));
    const topology = { cluster_id: 'hints', pd: { members }, stores };
    writeFileSync(join(this.#home, 'topology.json'), JSON.stringify(topology));
    this.addresses = stores.map(({ addr }) => addr).join(',');
    await Promise.all(ids.flatMap((id) => [`pd-${id}`, `store-${id}`]).map((node) => this.start(node, '--init')));
  }

  async start(node: string, ...flags: string[]): Promise<void> {
    const [kind, id] = node.split('-') as [string, string];
    const args = kind === 'pd' ? ['pd', '--id', id] : ['serve', '--store', id];
    const config = ['--config', join(this.#home, 'topology.json'), '--json'];
    const process = new NokvProcess([...args, ...config, ...flags], {}, shared);
    this.#processes.set(node, process);
    await process.line('"ready"');
  }

  async stop(node: string, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    await this.#processes.get(node)!.end(signal);
  }

  async write(round: string): Promise<void> {
    await using db = await connect(this.addresses);
    await putRows(db, round);
  }

  /** Waits until every replica has caught up, and expects the node's files to be sound. */
  async expectHealthy(node: string): Promise<void> {
    await vi.waitFor(async () => {
      const { stdout } = await nokv('doctor', '--cluster', this.addresses);
      expect(stdout).toMatch(/^healthy/m);
    }, PATIENT);
    await untilSuccess('regions', 'verify', '--cluster', this.addresses);
    outputOf(await nokv('check', '--workdir', this.workdirOf(node)));
  }
}

describe('in a cluster of three', () => {
  const cluster = new Cluster(suiteDirectory());

  beforeAll(async () => {
    await cluster.create(3);
    await cluster.write('first');
    await untilSuccess('regions', 'split', 'm', '--cluster', cluster.addresses);
  });

  // The first rejoin gives the store its tables.
  it.each(KINDS)('a store recovers from corruption of %s', async (kind) => {
    const workdir = cluster.workdirOf('store-3');
    await cluster.write(kind);
    await cluster.expectHealthy('store-3');
    await cluster.stop('store-3');
    const putBack = corrupt(workdir, kind);
    await expectNoRepairAdvice(workdir);
    const hint = await hintOf(workdir);
    if (kind === 'the Raft log') expect(hint).toMatch(/affects regions \d+, \d+\. /);
    if (kind === 'the value log') expect(hint).toMatch(/\.vlog affects region \d+\. /);
    if (kind === 'the mode file') {
      expect(hint).toContain('Put back MODE.json');
      rmSync(join(workdir, 'MODE.json'));
      expect(await hintOf(workdir)).toBe(hint);
      putBack();
    } else {
      const [, command = ''] = /nokv (stores rejoin .*)$/.exec(hint) ?? [];
      expect(command, hint).not.toBe('');
      const words = command.replace('ADDRESSES', cluster.addresses).replaceAll(/['"]/g, '');
      await untilSuccess(...words.split(' '));
    }
    await cluster.start('store-3');
    await cluster.expectHealthy('store-3');
  });

  // PD stores no large values.
  it.each(without('the value log'))('a PD member recovers from corruption of %s', async (kind) => {
    const workdir = cluster.workdirOf('pd-3');
    await untilSuccess('regions', 'split', `n${kind}`, '--cluster', cluster.addresses);
    await cluster.expectHealthy('pd-3');
    await cluster.stop('pd-3');
    corrupt(workdir, kind);
    await expectNoRepairAdvice(workdir);
    expect(await hintOf(workdir)).toMatch(/PD member.* --join/);
    renameSync(workdir, `${workdir} with ${kind}`);
    await cluster.start('pd-3', '--join');
    await cluster.expectHealthy('pd-3');
  });

  it('the only replica of an intact region is no reason to restore a backup', async () => {
    const target = ['--cluster', cluster.addresses];
    const split = await untilSuccess('regions', 'split', 'zz', ...target);
    const [, id = ''] = /region (\d+) begins/.exec(split) ?? [];
    const region = ['--region', id, ...target];
    // PD must not add the replicas again.
    for (const member of ['pd-1', 'pd-2', 'pd-3']) await cluster.stop(member);
    await untilSuccess('regions', 'transfer-leader', '--store', '1', ...region);
    for (const store of ['3', '2']) await untilSuccess('regions', 'remove-peer', '--store', store, ...region);
    await cluster.stop('store-1', 'SIGTERM');
    corrupt(cluster.workdirOf('store-1'), 'the value log');
    const hint = await hintOf(cluster.workdirOf('store-1'));
    expect(hint).toContain('it fetches corrupt regions again');
    expect(hint).not.toMatch(/backup|nokv stores rejoin/);
    // A log may concern every region, also the one without another replica.
    corrupt(cluster.workdirOf('store-1'), 'the Raft log');
    expect(await hintOf(cluster.workdirOf('store-1'))).toMatch(/rlog affects .* Keep this workdir/);
  });
});

describe('in a cluster of one', () => {
  const [home, newHome] = [suiteDirectory(), suiteDirectory()];
  const cluster = new Cluster(home);

  beforeAll(async () => {
    await cluster.create(1);
    await cluster.write('first');
  });

  it('PD starts afresh', async () => {
    const workdir = cluster.workdirOf('pd-1');
    await cluster.stop('pd-1');
    corrupt(workdir, 'the Raft log');
    expect(await hintOf(workdir)).toMatch(/move this workdir away .* --init/);
    renameSync(workdir, `${workdir}-old`);
    await cluster.start('pd-1', '--init');
    await untilSuccess('regions', 'split', 'm', '--cluster', cluster.addresses);
  });

  it('the store gets no advice to rejoin, and its rows come back from a backup', async () => {
    const backups = join(home, 'backups');
    await untilSuccess('backup', 'create', '--to', backups, '--cluster', cluster.addresses);
    await cluster.stop('store-1');
    corrupt(cluster.workdirOf('store-1'), 'the value log');
    expect(await hintOf(cluster.workdirOf('store-1'))).toContain('a new cluster with "nokv backup restore"');
    await cluster.start('store-1');
    const read = await nokv('export', '--cluster', cluster.addresses);
    expect([read.status, read.stderr]).toEqual([6, expect.stringContaining('Run "nokv doctor"')]);
    const restored = new Cluster(newHome);
    await restored.create(1);
    await untilSuccess('backup', 'restore', '--from', backups, '--cluster', restored.addresses);
    expect(outputOf(await nokv('count', '--cluster', restored.addresses))).toBe('22\n');
  });
});
