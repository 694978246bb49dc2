/** Encryption keys on the command line. */

import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { applyKeyFlags, type KeyRules } from '../../../src/cli/flags/key-flags.js';
import { keysOfCommand, useCommandKeys } from '../../../src/env/node-keys.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { freePorts } from '../../support/ports.js';
import { NokvProcess } from '../support/nokv-process.js';
import { dataOf, nokv, outputOf, ROOT, type Run, runNode, type Variables } from '../support/spawn.js';

const [A, B] = ['a1', 'b2'].map((byte) => byte.repeat(32)) as [string, string];
const base = suiteDirectory();
const run = (line: string, variables?: Variables): Run => nokv(line.split(' '), variables, { cwd: base });

function fileWith(name: string, content: string | Buffer): string {
  writeFileSync(join(base, name), content);
  return join(base, name);
}

type Listed = KeyRules & {
  readonly id: string;
  readonly pluginName: string;
  readonly flags: object;
};
const { commands } = JSON.parse(readFileSync(join(ROOT, 'oclif.manifest.json'), 'utf8')) as {
  commands: Record<string, Listed>;
};
/** oclif's own commands take no global flags. */
const OWN = Object.values(commands).filter(({ id }) => !/^(help|autocomplete)/.test(id));

/**
 * Returns the ids of the commands that take the key of `flag` if `others` are given too. All other commands must refuse
 * it.
 */
async function usersOf(flag: string, others: Record<string, string> = {}): Promise<string[]> {
  const users: string[] = [];
  for (const command of OWN) {
    expect(command.flags, command.id).toHaveProperty([flag]);
    const given = Object.entries(others).filter(([name]) => name in command.flags);
    const flags = { [flag]: fileWith('any.key', A), ...Object.fromEntries(given) };
    const parsed = { flags, raw: [{ type: 'flag', flag }], metadata: { flags: {} } };
    useCommandKeys(undefined);
    const error = await applyKeyFlags(parsed, command.flags, command).catch((thrown: unknown) => thrown);
    if (error !== undefined) expect(error, command.id).toMatchObject({ code: 'NOKV_INVALID' });
    else if (Object.values(keysOfCommand() ?? {}).flat().length === 1) users.push(command.id);
    else expect.fail(`${command.id} ignores --${flag}`);
  }
  useCommandKeys(undefined);
  return users;
}

describe('every command', () => {
  const BACKUP = ['create', 'follow', 'list', 'prune', 'restore', 'verify'].map((name) => `backup:${name}`);

  it('uses the key of a workdir or refuses it', async () => {
    const expected = OWN.filter(({ id, flags }) => 'workdir' in flags || id === 'sst:dump' || BACKUP.includes(id));
    expect(await usersOf('encryption-key-file', { workdir: 'w' })).toEqual(expected.map(({ id }) => id));
    const withCluster = await usersOf('encryption-key-file', { cluster: 'c' });
    expect(withCluster.filter((id) => 'cluster' in (commands[id]?.flags ?? {}))).toEqual([
      'backup:create',
      'backup:follow',
      'backup:restore',
    ]);
  });

  it('uses the key of a target or refuses it', async () => {
    expect(await usersOf('backup-key-file')).toEqual(BACKUP);
    expect(await usersOf('backup-key-file', { from: 't', 'backup-to': 't' })).toEqual([...BACKUP, 'redis', 'undo']);
  });
});

describe('a key', () => {
  it('is created in a private file, which is never overwritten', () => {
    outputOf(run('key create --out new.key'));
    const text = readFileSync(join(base, 'new.key'), 'utf8');
    expect(text).toMatch(/^[0-9a-f]{64}\n$/);
    if (process.platform !== 'win32') expect(statSync(join(base, 'new.key')).mode & 0o777).toBe(0o600);
    expect(run('key create --out new.key').stderr).toContain('EEXIST');
    expect(readFileSync(join(base, 'new.key'), 'utf8')).toBe(text);
    expect(outputOf(run('key create')).trim()).not.toBe(text.trim());
  });

  it('encrypts a workdir and its backups, is changed, and is left out on request', () => {
    fileWith('a.key', Buffer.from(`\ufeff${A}\r\n`, 'utf16le'));
    fileWith('b.key', `\ufeff${B}\r\n${A}\r\n`);
    outputOf(run('put k v --create --workdir data', { NOKV_ENCRYPTION_KEY: A }));
    outputOf(run('backup create --workdir data --to target --encryption-key-file a.key'));
    const change = (place: string): unknown =>
      dataOf(run(`key change --of ${place} --from-file a.key --to-file b.key --json`));
    const changed = change('target') as { key_id: string };
    expect([changed, change('data')]).toMatchObject([{ kind: 'target' }, { kind: 'workdir', key_id: changed.key_id }]);
    expect(run('backup list --from target --backup-key-file a.key').stderr).toContain('encrypted with another key');
    const variables = { NOKV_BACKUP_KEY_FILE: 'b.key' };
    expect(outputOf(run('backup list --from target', variables))).toContain(`encrypted with key ${changed.key_id}`);
    expect(run('backup restore --from target --to plain', variables).stderr).toContain('the database was encrypted');
    outputOf(
      run('backup restore --from target --to plain --encryption-key-file none', {
        ...variables,
        NOKV_ENCRYPTION_KEY: B,
      }),
    );
    expect(outputOf(run('get k --workdir plain')).trim()).toBe('v');
    fileWith('target/NOKV-KEY', 'damaged');
    expect(run('backup verify --from target', variables)).toMatchObject({
      status: 6,
      stdout: expect.stringContaining('NOKV-KEY is damaged\n'),
    });
  });

  it.each<[string, Variables]>([
    ['put k v --create --workdir refused', { NOKV_ENCRYPTION_KEY: '' }],
    ['put k v --create --workdir refused', { NOKV_ENCRYPTION_KEY_FILE: '' }],
    ['put k v --create --workdir refused', { NOKV_ENCRYPTION_KEY: A.slice(1) }],
    ['put k v --create --workdir refused', { NOKV_ENCRYPTION_KEY: A, NOKV_ENCRYPTION_KEY_FILE: 'a.key' }],
    [`put k v --create --workdir refused --encryption-key-file ${A}`, { DEBUG: '*' }],
    [`put k v --create --workdir refused --encryption-key ${A}`, {}],
    [`put k v --create --workdir refused --encryption-key-file ${B}\n${A}`, { DEBUG: '*' }],
    [`put k v --create --workdir refused --encryption-key-file ${B} ${A}`, { DEBUG: '*' }],
    ['put k v --create --workdir refused', { NOKV_ENCRYPTION_KEY_FILE: `${B}\r\n${A}\r\n` }],
    ['put k v --create --workdir refused --backup-key-file a.key', {}],
    ['cluster up --home refused', { NOKV_ENCRYPTION_KEY: A }],
    ['cluster up --home refused', { NOKV_BACKUP_KEY: A }],
    ['bench ycsb --workdir refused --engines nokv,lmdb', { NOKV_ENCRYPTION_KEY: A }],
  ])('is refused without being shown: %s %j', (line, variables) => {
    const { status, stdout, stderr } = run(line, variables);
    expect(status, stderr).toBe(2);
    expect(stderr).toMatch(/key/i);
    expect(stdout + stderr).not.toContain(A.slice(2));
    expect(existsSync(join(base, 'refused'))).toBe(false);
  });

  it('says when a change or a restore does less than the user may expect', () => {
    const [a, b] = [fileWith('said-a.key', A), fileWith('said-b.key', B)];
    outputOf(run('put k v --workdir said --create'));
    outputOf(run(`backup create --workdir said --to said-target --backup-key-file ${a}`));
    const restore = (more: string) => run(`backup restore --from said-target --backup-key-file ${a} ${more}`).stderr;
    expect(restore('--to said-plain')).toContain('the new workdir is not encrypted');
    expect(restore(`--to said-sealed --encryption-key-file ${a}`)).not.toContain('not encrypted');
    for (const place of ['said-target', 'said-sealed']) {
      const change = (from: string, to: string) =>
        outputOf(run(`key change --of ${place} --from-file ${from} --to-file ${to}`));
      expect(change(b, a)).toContain('already had key');
      expect(change(a, b)).toContain('now has key');
    }
  });

  it('of a migrated database is needed by each new store, and doctor names a store without one', async () => {
    const key = `--encryption-key-file ${fileWith('moved.key', A)}`;
    const [first, plain, sealed] = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
    const serve = (line: string) =>
      new NokvProcess(`serve --json ${line}`.split(' '), {}, { cwd: base }).line('"ready"');
    outputOf(run(`put k v --workdir moved --create ${key}`));
    expect(outputOf(run('migrate report --workdir moved'))).toContain('--join --encryption-key-file KEY_FILE');
    outputOf(run(`migrate init --workdir moved ${key}`));
    await Promise.all([
      serve(`--workdir moved --addr ${first} ${key}`),
      serve(`--workdir moved-2 --store 2 --addr ${plain} --join --encryption-key-file none`),
      serve(`--workdir moved-3 --store 3 --addr ${sealed} --join ${key}`),
    ]);
    const expand = (store: string) => run(`migrate expand --cluster ${first} --store ${store}`);
    expect(expand(`2@${plain}`).stderr).toContain('Cannot copy encrypted rows to store 2');
    outputOf(expand(`3@${sealed}`));
    const doctor = () => run(`doctor --cluster ${first} --json`).stdout;
    expect(doctor()).not.toContain('partly-encrypted');
    outputOf(run(`regions add-peer --cluster ${first} --region 1 --store 2 --addr ${plain}`));
    expect(doctor()).toMatch(new RegExp(`partly-encrypted[^}]*store 2 at ${plain}`));
  });

  it('of a migrated database is needed by every store of PD, also by one that the migration does not name', async () => {
    const key = `--encryption-key-file ${fileWith('onto.key', A)}`;
    const [pd, own, named, other] = (await freePorts(4)).map((port) => `127.0.0.1:${port}`);
    const start = (line: string) => new NokvProcess(`${line} --json`.split(' '), {}, { cwd: base }).line('"ready"');
    outputOf(run(`put k v --workdir onto --create ${key}`));
    await start(`pd --workdir onto-pd --id 1 --addr ${pd} --init --cluster-id onto`);
    await start(`serve --workdir onto-2 --store 2 --addr ${named} --join --pd ${pd} --cluster-id onto ${key}`);
    await start(`serve --workdir onto-3 --store 3 --addr ${other} --join --pd ${pd} --cluster-id onto`);
    await expect.poll(() => run(`stores --cluster ${pd}`).stdout).toContain(other);
    const refused = run(
      `migrate run --workdir onto --addr ${own} --nodes ${named} --pd-nodes ${pd} ${key} --let-everybody-in`,
    );
    expect(refused.stderr).toContain('Cannot copy encrypted rows to store 3');
    expect(outputOf(run(`get k --workdir onto ${key}`))).toBe('v');
  });

  it('is not in the bundle of doctor', () => {
    outputOf(run('put k v --create --workdir examined', { NOKV_ENCRYPTION_KEY: A }));
    run('doctor --workdir examined --bundle bundle.json', { NOKV_ENCRYPTION_KEY: A });
    const bundle = readFileSync(join(base, 'bundle.json'), 'utf8');
    expect(JSON.parse(bundle)).toMatchObject({ missing: [] });
    expect(bundle).not.toContain(A);
  });
});

describe('a program', () => {
  // src/base/encryption-keys has only the options and errors for keys, which every program loads.
  const PROGRAM = `
const { open, startMetricsServer, verifyBackups } = require(${JSON.stringify(ROOT)});
const chunks = require(${JSON.stringify(join(ROOT, 'dist/chunks.json'))});
const isLoaded = () => Object.keys(require.cache).some((file) =>
  chunks[require('node:path').basename(file)]?.some((source) => /crypto|sealed|encryption(?!-keys)/.test(source)));
open('library').then(async (db) => {
  const server = await startMetricsServer(db, { port: 0 });
  const report = async () => console.log(isLoaded(), (await fetch(server.url + '/debug/pprof/profile?seconds=0.001')).status);
  await db.backup('library-plain');
  await (await db.followBackup('library-plain')).stop();
  await verifyBackups('library-plain');
  await report();
  await db.backup('library-sealed', { backupKey: '${A}' });
  await report();
  await server.close();
  await db.close();
});`;

  it('loads no encryption and allows profiles until it uses a key', () => {
    expect(outputOf(runNode(['-e', PROGRAM], {}, { cwd: base }))).toBe('false 200\ntrue 403\n');
    expect(readdirSync(join(base, 'library-sealed'))).toContain('NOKV-KEY');
  });
});
