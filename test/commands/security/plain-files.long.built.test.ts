/** The commands that name keys, and those that keep rows out of plain files or report such files. */

import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { suiteDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { NokvProcess } from '../support/nokv-process.js';
import { dataOf, nokv, outputOf, type Run, type Variables } from '../support/spawn.js';

const base = suiteDirectory();
const run = (line: string, variables?: Variables): Run => nokv(line.split(' '), variables, { cwd: base });
const start = (line: string, variables: Variables = {}) =>
  new NokvProcess(`${line} --json`.split(' '), variables, { cwd: base });
const KEY = '--encryption-key-file data.key';
const VARIABLE = { NOKV_ENCRYPTION_KEY_FILE: 'data.key' };
let keyId = '';

/** Starts a PD member without a key and one store, and returns the flag that names the cluster. */
async function startCluster(name: string, storeFlags: string): Promise<string> {
  const [pd, store] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const topology = {
    cluster_id: name,
    pd: { addr: pd, work_dir: join(base, `${name}-pd`) },
    stores: [{ store_id: 1, addr: store, work_dir: join(base, name) }],
    regions: [{ id: 1, peers: [{ store_id: 1 }] }],
  };
  writeFileSync(join(base, `${name}.json`), JSON.stringify(topology));
  await Promise.all([
    start(`pd --config ${name}.json --init`).line('"ready"'),
    start(`serve --config ${name}.json --store 1 --init${storeFlags}`).line('"ready"'),
  ]);
  await expect
    .poll(() => run(`get any --cluster ${store}`).stderr, { timeout: 60_000 })
    .toMatch(/not found|NOT_FOUND|no such/i);
  return `--cluster ${store}`;
}

beforeAll(() => {
  keyId = (dataOf(run('key create --out data.key --json')) as { key_id: string }).key_id;
  outputOf(run(`put pin 4711 --create --workdir vault ${KEY}`));
  outputOf(run(`backup create --workdir vault --to sealed ${KEY}`));
});

it('key show and backup list name the key of a place without having it', () => {
  outputOf(run('put k v --create --workdir open'));
  expect(outputOf(run('key show --of vault --file data.key'))).toBe(
    `the workdir vault needs key ${keyId}\ndata.key has key ${keyId}\n`,
  );
  expect(dataOf(run('key show --of sealed --json'))).toEqual({
    place: 'sealed',
    kind: 'target',
    key_ids: [keyId],
  });
  expect(outputOf(run('key show --of open'))).toBe('the workdir open is not encrypted\n');
  expect([run('key show').status, run('key show --of absent').status]).toEqual([2, 3]);
  expect(run('backup list --from sealed').stderr).toContain(keyId);
});

it('LOCK names the command without its arguments', async () => {
  const [port] = await freePorts(1);
  await start(`redis --workdir served --addr 127.0.0.1:${port} ${KEY}`).line('"ready"');
  const { command } = JSON.parse(readFileSync(join(base, 'served', 'LOCK'), 'utf8')) as {
    command: string;
  };
  expect(command).toMatch(/run\.js redis$/);
});

it('sst build sorts while the variable of a key is set', () => {
  writeFileSync(join(base, 'rows.jsonl'), '{"key":"b","value":"1"}\n{"key":"a","value":"2"}\n');
  expect(run('sst build rows.jsonl --out tables --sort', VARIABLE).status).toBe(0);
});

it('a restore into plain stores needs an explicit choice', async () => {
  const cluster = await startCluster('plain', '');
  const refused = run(`backup restore --from sealed ${cluster} ${KEY}`);
  expect([refused.status, refused.stderr]).toEqual([2, expect.stringContaining('store 1 has no key')]);
  const restore = `backup restore --from sealed ${cluster} --backup-key-file data.key`;
  expect(run(restore)).toMatchObject({
    status: 2,
    stderr: expect.stringContaining('--encryption-key-file none') as string,
  });
  expect(outputOf(run(`${restore} --encryption-key-file none`))).toContain('restored backup');

  writeFileSync(join(base, 'old.aof'), '*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n');
  outputOf(run(`redis import old.aof ${cluster}`, VARIABLE));
});

it('an encrypted cluster gives a new target no key of a node, and its doctor names the plain files', async () => {
  const cluster = await startCluster('keyed', ` ${KEY}`);
  for (const command of ['create', 'follow']) {
    const refused = run(`backup ${command} ${cluster} --to by-node`, VARIABLE);
    expect([refused.status, refused.stderr]).toEqual([2, expect.stringContaining('Give --backup-key-file')]);
  }
  expect(existsSync(join(base, 'by-node'))).toBe(false);
  outputOf(run(`backup create ${cluster} --to by-node --backup-key-file data.key`));
  expect(run(`backup create ${cluster} --to by-node`, VARIABLE)).toMatchObject({ status: 0, stderr: '' });

  const folder = join(base, 'keyed', 'set-aside-1');
  mkdirSync(folder);
  writeFileSync(join(folder, '00001.sst'), 'rows');
  const doctor = (): string => run(`doctor ${cluster} --json`).stdout;
  expect(doctor()).toMatch(/^(?=[^]*plain-set-aside[^}]*set-aside-1)(?=[^]*plain-control-plane)/);
  rmSync(folder, { recursive: true });
  expect(doctor()).not.toContain('plain-set-aside');

  expect(outputOf(run(`cluster encryption ${cluster}`))).toBe('backups and new stores need a key\n');
  expect(dataOf(run(`cluster encryption lift ${cluster} --json`))).toEqual({ rule: 'lifted' });
  outputOf(run(`backup create ${cluster} --to lifted`));
});

it('a restore into plain stores also refuses the encrypted backup of a plain database', async () => {
  const cluster = await startCluster('second', '');
  outputOf(run('put k v --create --workdir shop'));
  outputOf(run('backup create --workdir shop --to of-shop --backup-key-file data.key'));
  const refused = run(`backup restore --from of-shop ${cluster} --backup-key-file data.key`);
  expect([refused.status, refused.stderr]).toEqual([2, expect.stringContaining('encrypted backup into plain files')]);
});

it('key show --cluster tells a resealed store, and prints no key', async () => {
  const cluster = await startCluster('resealed', ` ${KEY}`);
  const newId = (dataOf(run('key create --out next.key --json')) as { key_id: string }).key_id;
  outputOf(run('key change --of resealed --from-file data.key --to-file next.key'));
  const text = outputOf(run(`key show ${cluster} --file data.key`));
  expect(text).toMatch(
    new RegExp(`^store 1 +${newId} +[\\da-f]{16} +only resealed; was ${keyId}\npd 1 .* not encrypted$`, 'm'),
  );
  expect(text).toContain(`With an old copy of a key file, key ${keyId} opens store 1.`);
  const variables = { NOKV_CLUSTER: cluster.split(' ')[1]! };
  const json = dataOf(run('key show --json', variables));
  expect(json).toMatchObject({ folders: [{ state: 'resealed', earlier_key_ids: [keyId] }, { state: 'plain' }] });
  expect(text + JSON.stringify(json)).not.toMatch(/[\da-f]{17}|[\w+/]{43}=/);
  expect(outputOf(run('key show --file data.key', variables))).toBe(`data.key has key ${keyId}\n`);
  expect(run(`key show ${cluster} --of vault`).status).toBe(2);
});

it('key show reports a missing place without advice about backups', () => {
  const { stderr } = run('key show --of absent');
  expect(stderr).toContain('Cannot show the key of');
  expect(stderr).not.toContain('backup create');
});

it('verify mentions plain backups only if the encrypted target has some', () => {
  outputOf(run(`backup create --workdir vault --to unmarked ${KEY}`));
  rmSync(join(base, 'unmarked', 'NOKV-BACKUPS'));
  const { status, stderr } = run('backup verify --from unmarked --backup-key-file data.key');
  expect([status, stderr]).toEqual([6, expect.stringContaining('The backups are usable')]);
  expect(stderr).not.toContain('plain');
});
