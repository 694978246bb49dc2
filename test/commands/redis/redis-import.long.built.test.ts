/** `nokv redis import` from files, from a real redis-server, and from `nokv redis`, which gives no snapshot. */

import { copyFileSync, existsSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { openDatabaseStore } from '../../../src/server/redis/redis-store.js';
import { temporaryDirectory } from '../../env/temp-directory.js';
import { hasRedis, RedisProcess as RealRedis } from '../../redis/commands/redis-process.js';
import { request } from '../../redis/gateway-fixture.js';
import { askBackend, askRedis, bytesOf, contentsOf, fillSample } from '../../redis/rdb/sample-data.js';
import { freePort } from '../../support/ports.js';
import { nokv } from '../support/in-thread.js';
import { exchange, RedisProcess, TLS_CERT, TLS_KEY } from '../support/redis-process.js';

const LIBRARY = "#!lua name=jobs\nredis.register_function('answer', function() return 42 end)";
const MARKED_BASE = bytesOf("'REDIS0010' fa 08'aof-base' 01'1' 00 01'a' 01'b' ff 0000000000000000");

async function contentsIn(workdir: string, db: number): Promise<Record<string, string>> {
  const store = await openDatabaseStore(createNodeEnv(), workdir, {});
  return contentsOf(askBackend(store.backend, db)).finally(() => store.close());
}

describe('nokv redis import', () => {
  it('refuses a file with the key of a module, unless told to skip it', async () => {
    const directory = temporaryDirectory();
    const [file, workdir] = [join(directory, 'dump.rdb'), join(directory, 'data')];
    writeFileSync(file, bytesOf("'REDIS0009' 00 01'a' 01'b' 07 03'doc' 81 45e25238df912c03 00 ff 0000000000000000"));
    const args = ['redis', 'import', file, '--workdir', workdir];
    const refused = nokv(args);
    expect(refused.stderr).toMatch(/key doc of database 0.*ReJSON-RL.*--skip-unsupported/s);
    expect([refused.status === 0, existsSync(workdir)]).toEqual([false, false]);
    expect(nokv([...args, '--skip-unsupported']).stdout).toMatch(/^1 key, .* 1 unsupported key left out/);
    expect(await contentsIn(workdir, 0)).toEqual({ a: 'string -1 "b"' });
  });

  it.each([
    ['by its name', 'a.aof.1.base.aof', request('SET', 'a', 'b')],
    ['by its mark', 'dump.rdb', MARKED_BASE],
    ['by the manifest beside it', 'old.aof', request('SET', 'a', 'b')],
  ])('recognizes the base file of an AOF %s, and imports it only if told to', (_, name, content) => {
    const directory = temporaryDirectory();
    const [file, workdir] = [join(directory, name), join(directory, 'data')];
    writeFileSync(file, content);
    writeFileSync(join(directory, 'old.aof.manifest'), 'file old.aof seq 1 type b\n');
    const args = ['redis', 'import', file, '--workdir', workdir];
    expect(nokv(args)).toMatchObject({ status: 2, stderr: expect.stringMatching(/only the base file.*--base-only/s) });
    expect(existsSync(workdir)).toBe(false);
    expect(nokv([...args, '--base-only'])).toMatchObject({ status: 0, stdout: expect.stringMatching(/^1 key/) });
  });

  it('takes a base file to which the later commands were appended', () => {
    const file = join(temporaryDirectory(), 'joined.aof');
    writeFileSync(file, Buffer.concat([MARKED_BASE, Buffer.from(request('SET', 'c', 'd'))]));
    expect(nokv(['redis', 'import', file, '-w', temporaryDirectory()]).stdout).toMatch(/^2 keys/);
  });

  it('refuses a function library that does not load, unless told to skip it', () => {
    const directory = temporaryDirectory();
    const [file, workdir] = [join(directory, 'dump.rdb'), join(directory, 'data')];
    writeFileSync(file, bytesOf("'REDIS0010' f5 04'#!js' 00 01'a' 01'b' ff 0000000000000000"));
    const args = ['redis', 'import', file, '--workdir', workdir];
    expect(nokv(args).stderr).toMatch(/function library.*--skip-unsupported/s);
    expect(existsSync(workdir)).toBe(false);
    expect(nokv([...args, '--skip-unsupported']).stdout).toMatch(/^1 key, .* 1 record of functions/);
  });

  it('scans a server that gives no snapshot, over TLS and with a password', async () => {
    const tls = ['--tls-port', '0', '--tls-cert', TLS_CERT, '--tls-key', TLS_KEY];
    const server = await RedisProcess.start(temporaryDirectory(), tls, {
      NOKV_REDIS_PASSWORD: 'sesame',
    });
    await exchange(server.port, 'AUTH sesame\r\nSELECT 3\r\nHSET h a b\r\nPEXPIREAT h 4000000500000\r\n');
    await exchange(server.port, `AUTH sesame\r\nFUNCTION LOAD ${JSON.stringify(LIBRARY)}\r\n`);
    const workdir = temporaryDirectory();
    const address = `localhost:${server.ready.tls_port}`;
    const run = (url: string, ...more: string[]) =>
      nokv(['redis', 'import', url, '-w', workdir, ...more], { NOKV_SOURCE_PASSWORD: 'sesame' });
    expect(run(`rediss://${address}`).stderr).toContain('TLS was not agreed upon');
    const wrong = run(`rediss://:barley@${address}`, '--source-tls-ca', TLS_CERT);
    expect(wrong.stderr).toContain('WRONGPASS');
    expect(wrong.stderr).not.toContain('barley');
    const scanned = run(`valkeys://${address}`, '--source-tls-ca', TLS_CERT);
    expect(scanned.stderr).toContain('gives no snapshot');
    expect(scanned.stdout).toContain('1 function library');
    expect(await contentsIn(workdir, 3)).toEqual({
      h: expect.stringMatching(/^hash 4000000\d{6} \["a","b"\]$/),
    });
  });

  it.runIf(hasRedis()).each(['yes', 'no'])('takes a snapshot of Redis with repl-diskless-sync %s', async (diskless) => {
    const server = await RealRedis.start();
    onTestFinished(() => server.stop());
    const redis = askRedis(server);
    const port = await freePort();
    await redis('CONFIG', 'SET', 'bind', '127.0.0.1', 'port', port);
    await redis('CONFIG', 'SET', 'repl-diskless-sync', diskless, 'repl-diskless-sync-delay', 0);
    await redis('SELECT', 2);
    await fillSample(redis, 200);
    const workdir = temporaryDirectory();
    const { stdout } = nokv(['redis', 'import', `valkey://127.0.0.1:${port}`, '-w', workdir, '--json']);
    expect(JSON.parse(stdout)).toMatchObject({
      data: { method: 'snapshot', rdb_version: 12, keys: await redis('DBSIZE') },
    });
    expect(await contentsIn(workdir, 2)).toEqual(await contentsOf(redis));
  });

  it.runIf(hasRedis()).each(['yes', 'no'])(
    'replays the AOF directory of Redis with aof-use-rdb-preamble %s, and refuses a lone base file',
    async (preamble) => {
      const server = await RealRedis.start('--enable-debug-command', 'yes');
      onTestFinished(() => server.stop());
      const redis = askRedis(server);
      await redis('FUNCTION', 'LOAD', LIBRARY);
      await redis('MSET', 'early', 1, 'counter', 1);
      await redis('CONFIG', 'SET', 'aof-use-rdb-preamble', preamble, 'appendfsync', 'always');
      await redis('CONFIG', 'SET', 'appendonly', 'yes');
      while (!((await redis('INFO', 'persistence')) as Buffer).includes('aof_rewrite_in_progress:0'));
      await fillSample(redis, 40);
      await redis('EVAL', "redis.call('incr', 'counter') redis.call('spop', 'set:large')", 0);
      const [, home] = (await redis('CONFIG', 'GET', 'dir')) as Buffer[];
      const directory = join(String(home), 'appendonlydir');
      const workdir = temporaryDirectory();
      const whole = nokv(['redis', 'import', directory, '-w', workdir, '--json']);
      expect(JSON.parse(whole.stdout)).toMatchObject({ data: { method: 'aof', libraries: 1 } });
      expect(whole.stderr).not.toContain('warning');
      // The log has neither the read counter of a group nor the times of its consumers, so Redis' own replay is the
      // reference.
      await redis('DEBUG', 'LOADAOF');
      const timeless = (contents: Record<string, string>) =>
        Object.entries(contents)
          .map(([key, text]) => `${key} ${text.replaceAll(/(seen|active)-time",-?\d+/g, '')}`)
          .sort();
      expect(timeless(await contentsIn(workdir, 0))).toEqual(timeless(await contentsOf(redis)));
      const imported = await RedisProcess.start(workdir);
      expect(await exchange(imported.port, 'FCALL answer 0\r\n')).toContain(':42');

      // A snapshot has a mark, so it is recognized under any name.
      const base = readdirSync(directory).find((name) => name.includes('.base.'))!;
      const copy = join(temporaryDirectory(), preamble === 'yes' ? 'dump.rdb' : base);
      copyFileSync(join(directory, base), copy);
      const lone = ['redis', 'import', copy, '-w', temporaryDirectory()];
      expect(nokv(lone)).toMatchObject({ status: 2, stderr: expect.stringContaining('--base-only') });
      expect(nokv([...lone, '--base-only'])).toMatchObject({ status: 0, stdout: expect.stringMatching(/^2 keys/) });
    },
  );
});
