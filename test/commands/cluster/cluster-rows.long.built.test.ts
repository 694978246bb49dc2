import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { sharedSecretOf } from '../../../src/env/shared-secret.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { LoopbackStores } from '../../server/loopback-stores.js';
import { freePort } from '../../support/ports.js';
import { nokvAsync, spawnOnce } from '../support/in-thread.js';
import type { Run } from '../support/spawn.js';

spawnOnce('regions explain');

const base = suiteDirectory();
const secretFile = join(base, 'secret');
const stores = new LoopbackStores(base);
let address = '';

beforeAll(async () => {
  writeFileSync(secretFile, 'between us\n');
  await stores.start({ secret: sharedSecretOf('between us') });
  address = stores.addresses.join(',');
});

afterAll(() => stores.close());

/** Runs `nokv ARGS` asynchronously, so that the nodes in this process keep running. */
function nokv(args: readonly string[], extra: Record<string, string> = {}): Promise<Run> {
  return nokvAsync(args, { NOKV_SECRET_FILE: secretFile, ...extra });
}

describe('regions', () => {
  it('queries a cluster with a secret from a file or a variable', async () => {
    const run = await nokv(['regions', '--cluster', address]);
    expect(run).toMatchObject({ status: 0, stderr: '' });
    const text = { NOKV_SECRET: 'between us', NOKV_SECRET_FILE: '' };
    expect((await nokv(['regions', '--cluster', address], text)).status).toBe(0);
    expect((await nokv(['scan', '--cluster', address], text)).status).toBe(0);
    const wrong = { ...text, NOKV_SECRET: 'of others' };
    expect((await nokv(['regions', '--cluster', address], wrong)).status).toBe(10);
    expect((await nokv(['scan', '--cluster', address], wrong)).status).toBe(10);
  });

  it('chooses regions, and explains one', async () => {
    const cluster = ['--cluster', address];
    const json = async (...args: string[]): Promise<unknown> => {
      const { stdout } = await nokv(['regions', ...args, ...cluster, '--json']);
      return (JSON.parse(stdout) as { data: unknown }).data;
    };
    const region = { id: 1, bytes: expect.any(Number) as number, problems: [] };
    expect(await json('--key', 'a', '--top', 'size')).toMatchObject({ regions: [region] });
    expect(await json('--problem', 'no-leader,down-peer')).toMatchObject({ regions: [] });
    expect(await json('explain', '1')).toMatchObject({ region: 1, findings: [] });
    const text = await nokv(['regions', 'explain', '1', ...cluster]);
    expect(text.stdout).toMatch(/^region 1 .*\nwell {6}Nothing is wrong with it.\n$/s);
    expect((await nokv(['regions', 'explain', '9', ...cluster])).status).toBe(3);
    expect((await nokv(['regions', '--workdir', base, '--top', 'size'])).status).toBe(2);
  });

  it('says what is wrong with an address or a directory', async () => {
    const statusOf = async (...args: string[]) => (await nokv(['regions', ...args])).status;
    expect(await statusOf('--cluster', '127.0.0.1')).toBe(2);
    expect(await statusOf('--cluster', `127.0.0.1:${await freePort()}`)).toBe(1);
    expect(await statusOf('--workdir', join(base, 'nothing'))).toBe(3);
    expect(await statusOf('--workdir', base)).toBe(3);
  });
});

describe('row commands', () => {
  it('work on a cluster instead of a workdir', async () => {
    const env = { NOKV_CLUSTER: address };
    const done = { status: 0, stdout: '', stderr: '' };
    expect(await nokv(['put', 'user:1', 'Ada', '--cluster', address])).toEqual(done);
    expect(await nokv(['put', 'user:2', 'Bob', '--ttl', '1h'], env)).toEqual(done);
    expect(await nokv(['get', 'user:1'], env)).toEqual({ ...done, stdout: 'Ada' });
    expect((await nokv(['get', 'user:2'], env)).stderr).toMatch(/^expires /);
    const scanned = await nokv(['scan', '--prefix', 'user:', '--keys-only'], env);
    expect(scanned).toEqual({ ...done, stdout: 'user:1\nuser:2\n' });
    expect(await nokv(['del', 'user:1'], env)).toEqual(done);
    expect((await nokv(['del', '--prefix', 'user:', '--yes'], env)).status).toBe(0);
    expect((await nokv(['scan', '--prefix', 'user:'], env)).stdout).toBe('');
    expect((await nokv(['get', 'user:1'], env)).status).toBe(3);
  });

  it('import and export the same rows', async () => {
    const [file, copy] = [join(base, 'rows.jsonl'), join(base, 'copy.jsonl')];
    const value = 'v'.repeat(500);
    const lines = Array.from({ length: 8_000 }, (_, i) =>
      JSON.stringify({ key: `row:${String(i).padStart(6, '0')}`, value: `${i}${value}` }),
    );
    writeFileSync(file, `${lines.join('\n')}\n`);
    const imported = await nokv(['import', file, '--cluster', address, '--json']);
    expect(JSON.parse(imported.stdout)).toMatchObject({ ok: true, data: { rows: 8_000 } });
    const exported = await nokv(['export', '--cluster', address, '--out', copy, '--prefix=row:']);
    expect(exported.status).toBe(0);
    expect(readFileSync(copy, 'utf8') === readFileSync(file, 'utf8')).toBe(true);
  });

  it('accept either a workdir or a cluster, and prefer a flag to a variable', async () => {
    const workdir = join(base, 'own');
    const both = await nokv(['get', 'a', '--workdir', workdir, '--cluster', address]);
    expect(both).toMatchObject({ status: 2, stdout: '' });
    expect(both.stderr).toContain('Cannot use a workdir and a cluster at once [NOKV_INVALID]');
    const env = { NOKV_CLUSTER: address, NOKV_WORKDIR: workdir };
    expect((await nokv(['get', 'a'], env)).status).toBe(2);
    expect((await nokv(['put', 'a', 'in the cluster', '--cluster', address], env)).status).toBe(0);
    expect((await nokv(['put', 'a', 'own', '--create', '--workdir', workdir], env)).status).toBe(0);
    expect((await nokv(['get', 'a', '-w', workdir], env)).stdout).toBe('own');
    expect((await nokv(['get', 'a'], { NOKV_CLUSTER: address })).stdout).toBe('in the cluster');
    const create = await nokv(['put', 'a', 'b', '--create', '--cluster', address]);
    expect(create).toMatchObject({ status: 2, stdout: '' });
  });

  it('say why they do not reach a cluster', async () => {
    const port = await freePort();
    const unreachable = await nokv(['get', 'a', '--cluster', `127.0.0.1:${port}`]);
    expect(unreachable.status).toBe(1);
    expect(unreachable.stderr).toMatch(/ECONNREFUSED \[NOKV_IO\]\n {2}hint: Check the address/);
    const stranger = await nokv(['get', 'a', '--cluster', address], { NOKV_SECRET_FILE: '' });
    expect(stranger.status).toBe(10);
    expect(stranger.stderr).toContain('the node asks for a secret [NOKV_REFUSED]');
    const wrong = await nokv(['get', 'a', '--cluster', 'nonsense']);
    expect(wrong).toMatchObject({ status: 2 });
  });
});

describe('bench ycsb --cluster', () => {
  it('measures the cluster, and replaces only the rows of benchmarks', async () => {
    const args = ['bench', 'ycsb', '--cluster', address, '--json', '--quiet'];
    const small = ['--records=300', '--operations=300', '--concurrency=16'];
    await nokv(['put', 'user:41', 'of an application', '--cluster', address]);
    const exported = await nokv(['bench', 'ycsb', '--overwrite', ...small], {
      NOKV_CLUSTER: address,
    });
    expect(exported.stderr).toContain('the cluster has rows that no benchmark wrote');
    const first = await nokv([...args, ...small, '--workloads=AE', '--overwrite']);
    expect((await nokv(['get', 'user:41', '--cluster', address])).stdout).toContain('of an application');
    expect(first.stderr).toBe('');
    const { data } = JSON.parse(first.stdout) as { data: { rows: { engine: string }[] } };
    expect(data.rows.map(({ engine }) => engine)).toEqual(['cluster', 'cluster', 'cluster']);
    await nokv(['put', 'user:42', 'of an application', '--cluster', address]);
    const again = await nokv([...args, ...small, '--workloads=F', '--transactions']);
    expect(again.status).toBe(0);
    const kept = await nokv(['get', 'user:42', '--cluster', address]);
    expect(kept.stdout).toContain('of an application');
    const { rows } = (JSON.parse(again.stdout) as { data: { rows: object[] } }).data;
    expect(rows.at(-1)).toMatchObject({ misses: 0, conflicts: expect.any(Number) as number });
    const transfer = ['bench', 'transfer', '--cluster', address, '--duration=200ms', '--quiet'];
    // The flag overrides the variable.
    const money = await nokv(transfer, { NOKV_BENCH_WORKDIR: join(base, 'none') });
    expect(money).toMatchObject({ status: 0, stderr: '' });
    expect(money.stdout).toContain('transfer-0');
    expect((await nokv(['put', 'user', 'of somebody', '--cluster', address])).status).toBe(0);
    const refused = await nokv([...args, ...small, '--overwrite']);
    expect(refused.status).toBe(2);
    expect(refused.stdout).toContain('the cluster has rows that no benchmark wrote');
  });
});

it('sst ingest loads files into a cluster, unless one of them is corrupt', async () => {
  const [source, out] = [join(base, 'ingested.jsonl'), join(base, 'ingested')];
  writeFileSync(source, '{"key":"ingested","value":"by a table"}\n');
  await nokv(['sst', 'build', source, '--out', out]);
  const [file, corrupt] = [join(out, 'table-000001.sst'), join(out, 'corrupt.sst')];
  writeFileSync(corrupt, readFileSync(file).fill(0, 0, 4));
  const cluster = ['--cluster', address];
  const refused = await nokv(['sst', 'ingest', file, corrupt, ...cluster]);
  expect(refused.stderr).toContain('corrupt.sst');
  expect((await nokv(['get', 'ingested', ...cluster])).stdout).toBe('');
  const run = await nokv(['sst', 'ingest', file, '--move', '--json', ...cluster]);
  expect(JSON.parse(run.stdout)).toMatchObject({
    data: { entries: 1, seq: null, left_behind: [] },
  });
  expect((await nokv(['get', 'ingested', ...cluster])).stdout).toBe('by a table');
  expect(existsSync(file)).toBe(false);
});

it.each([[['--collection', 'orders']], [['--redis-db', '3']]])(
  'deletes and undoes only among the rows of %j',
  async (selection) => {
    const ask = (...args: string[]): Promise<Run> => nokv([...args, '--cluster', address]);
    const put =
      selection[0] === '--collection'
        ? ['in:a', ...selection, '--key-encoding', 'utf8', '--value-encoding', 'utf8']
        : [Buffer.from('\xff\xff\xffredisDin:a', 'latin1').toString('hex'), '--key-format', 'hex'];
    await ask('put', put[0]!, 'old', ...put.slice(1));
    const asOf = String(Date.now());
    await ask('put', 'in:a', asOf);
    expect((await ask('del', '--prefix', 'in:', '--yes', ...selection)).stderr).toContain('deleted 1 row');
    const undone = await ask('undo', '--prefix', '', '--as-of', asOf, '--yes', ...selection);
    expect(undone.stdout).toContain('restored 1 key, deleted 0');
    expect(undone.stderr.includes('nested collections')).toBe(selection[0] === '--collection');
    expect((await ask('get', 'in:a')).stdout).toContain(asOf);
  },
);

it('refuses to undo Redis keys with a key encoding, which would change the prefix', async () => {
  const flags = ['--prefix', 'in:', '--as-of', '-1s', '--redis', '--key-encoding', 'ordered'];
  const { status, stderr } = await nokv(['undo', ...flags, '--cluster', address]);
  expect([status, stderr]).toEqual([2, expect.stringContaining('they have none')]);
});

it('undoes a delete only after a confirmation', async () => {
  const ask = (...args: string[]): Promise<Run> => nokv([...args, '--cluster', address]);
  await ask('put', 'undo:a', 'old');
  const undo = ['undo', '--prefix', 'undo:', '--as-of', String(Date.now())];
  await ask('del', 'undo:a');
  const asked = await ask(...undo);
  expect([asked.status, asked.stderr]).toEqual([2, expect.stringContaining('Restore 1 key and delete 0 keys?')]);
  expect(JSON.parse((await ask(...undo, '--yes', '--json')).stdout)).toMatchObject({
    end: true,
    restored: 1,
  });
});
