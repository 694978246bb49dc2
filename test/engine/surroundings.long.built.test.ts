/** A database keeps working when an application or its test suite changes the process around it. */

import { cpSync, renameSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { createContext, runInContext, runInNewContext } from 'node:vm';
import { buildSync } from 'esbuild';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { NODE_TARGET } from '../../scripts/lib/node-version.mjs';
import type { Db } from '../../src/engine/db.js';
import type { OpenOptions } from '../../src/engine/options.js';
import { ROOT, runNode } from '../commands/support/spawn.js';
import { temporaryDirectory } from '../env/temp-directory.js';
import type { run } from './fixtures/application.js';

const WORKER = pathToFileURL(join(ROOT, 'dist/env/worker-entry.js'));

const { open } = (await import(pathToFileURL(join(ROOT, 'dist/index.js')).href)) as {
  open(workdir: string, options?: OpenOptions): Promise<Db>;
};

async function openBuilt(): Promise<Db> {
  const db = await open(join(temporaryDirectory(), 'db'));
  onTestFinished(() => db.close());
  return db;
}

describe('replaced timers', () => {
  afterEach(() => vi.useRealTimers());

  it('do not stop a database, and let keys expire', async () => {
    vi.useFakeTimers({
      toFake: ['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask', 'Date', 'performance'],
    });
    const db = await openBuilt();
    const rows = Array.from({ length: 600 }, (_, i) => ({ type: 'put', key: `k${i}`, value: 'v' }));
    await db.batch(rows as Parameters<Db['batch']>[0]);
    // These are more consecutive writes than fit into one turn.
    for (let i = 0; i < 600; i++) await db.put('last', String(i), { ttlMs: 60_000 });
    await db.flush();
    let count = 0;
    for await (const row of db.scan()) count += row.key.length > 0 ? 1 : 0;
    expect(count).toBe(601);
    await db.compact();
    vi.advanceTimersByTime(60_001);
    expect(db.get('last')).toBeUndefined();
    await db.close();
  });
});

describe('a workdir that is moved while it is open', () => {
  const small = { memtableBytes: 65_536 };
  const fill = async (db: Db, from: number, to: number): Promise<number> => {
    for (let i = from; i < to; i++) await db.put(`key${i}`, 'x'.repeat(500));
    return to;
  };
  const count = async (workdir: string): Promise<number> => {
    const db = await open(workdir);
    const rows = [...db.scan({ keysOnly: true })].length;
    await db.close();
    return rows;
  };

  it('does not mix with a copy that is restored in its place', async () => {
    const base = temporaryDirectory();
    const [workdir, away, backup] = [join(base, 'db'), join(base, 'away'), join(base, 'backup')];
    let db = await open(workdir, small);
    await fill(db, 0, 1000);
    await db.close();
    cpSync(workdir, backup, { recursive: true });
    db = await open(workdir, small);
    let written = await fill(db, 1000, 1500);
    renameSync(workdir, away);
    renameSync(backup, workdir);
    const goOn = async (): Promise<void> => {
      for (;;) written = await fill(db, written, written + 1);
    };
    await expect(goOn()).rejects.toMatchObject({ errno: 'ESTALE', outcome: 'none' });
    await db.compact().catch(() => undefined);
    await db.close().catch(() => undefined);
    expect([await count(workdir), await count(away)]).toEqual([1000, written]);
  });

  it('keeps working when it is moved back', async () => {
    const workdir = join(temporaryDirectory(), 'db');
    const db = await open(workdir, small);
    renameSync(workdir, `${workdir}-away`);
    await expect(fill(db, 0, 1000)).rejects.toMatchObject({ errno: 'ESTALE' });
    renameSync(`${workdir}-away`, workdir);
    await fill(db, 0, 1000);
    await db.close();
    expect(await count(workdir)).toBe(1000);
  });
});

it('lets the umask decide who may write to its files', () => {
  const workdir = join(temporaryDirectory(), 'db');
  const index = JSON.stringify(pathToFileURL(join(ROOT, 'dist/index.js')).href);
  const script = `
    import { readdirSync, statSync } from 'node:fs';
    import { open } from ${index};
    process.umask(0o002);
    const db = await open(${JSON.stringify(workdir)});
    await db.put('key', Buffer.alloc(5000));
    await db.flush();
    const files = readdirSync(db.workdir, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile());
    const modes = files.map(({ name, parentPath, path }) => statSync((parentPath ?? path) + '/' + name).mode & 0o777);
    console.log(files.length > 4, [...new Set(modes)].map((mode) => mode.toString(8)).join());
    await db.close();
  `;
  const run = runNode(['--input-type=module', '-e', script]);
  expect(run).toEqual({ status: 0, stdout: 'true 664\n', stderr: '' });
});

describe('a helper on Object.prototype', () => {
  it("is not treated as an option, unlike a property that the caller's own prototype has", async () => {
    const db = await openBuilt();
    const objects = Object.prototype as unknown as Record<string, unknown>;
    objects['helper'] = () => undefined;
    try {
      await db.put('key', 'value', { ttlMs: 60_000 });
      await db.batch([{ type: 'put', key: 'other', value: 'value' }], { durability: 'os' });
      expect([...db.scan({ limit: 5 })]).toHaveLength(2);
      const inherited = Object.create({ limt: 1 }) as { limit: number };
      expect(() => db.scan(inherited)).toThrow('did you mean "limit"?');
    } finally {
      delete objects['helper'];
    }
  });
});

/** Runs the fixture with the globals of Node in a context of its own; core modules are those from outside. */
function runInOtherRealm(globals: object): ReturnType<typeof run> {
  const { outputFiles } = buildSync({
    entryPoints: [fileURLToPath(new URL('./fixtures/application.ts', import.meta.url))],
    bundle: true,
    platform: 'node',
    format: 'cjs',
    target: NODE_TARGET,
    write: false,
    logLevel: 'error',
    define: { 'import.meta.url': '""' },
  });
  const context = createContext({ console, process, Buffer, URL, setTimeout, ...globals });
  const load = runInContext(`(require, module) => { ${outputFiles[0]?.text} }`, context) as (
    require: NodeJS.Require,
    module: { exports: unknown },
  ) => void;
  const module = { exports: {} as { run: typeof run } };
  load(createRequire(import.meta.url), module);
  const Foreign = runInNewContext('Uint8Array') as Uint8ArrayConstructor;
  const bytesOf = (text: string): Uint8Array => Foreign.from(Buffer.from(text));
  return module.exports.run(join(temporaryDirectory(), 'db'), WORKER, bytesOf);
}

describe('classes of another realm', () => {
  it.each([
    ['as Jest has them', { Uint8Array, ArrayBuffer }],
    ['as Jest with jsdom has them', {}],
  ])('make no difference, %s', async (_, globals) => {
    expect(await runInOtherRealm(globals)).toEqual({
      missing: 'NokvError',
      held: 'LockedError',
      read: ['1', '2', '3'],
      rows: ['foreign'],
      viewed: '2',
    });
  });
});
