/** The backup commands and the built library against a real S3 server. */

import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { s3SettingsOf } from '../../../src/env/s3/s3-settings.js';
import { S3Store } from '../../../src/env/s3/s3-store.js';
import { BUCKET, CREDENTIALS, FaultyProxy, type S3Server, startS3Server } from '../../env/s3/s3-server.js';
import { suiteDirectory } from '../../env/temp-directory.js';
import { hasS3Server } from '../../support/requires.js';
import { ROOT, type Run, RUN_JS, runAsync } from '../support/spawn.js';

const TARGET = `s3://${BUCKET}/shop`;

/**
 * Backs up an open database through the library, and prints the ids of the backups and the status of a heap profile.
 */
const PROGRAM = `
const { open, describeBackups, startMetricsServer } = require(${JSON.stringify(ROOT)});
open(process.argv[1]).then(async (db) => {
  for (let i = 0; i < 100; i++) await db.put('row' + i, 'x'.repeat(i * 100));
  await db.backup('${TARGET}');
  const { backups } = await describeBackups('${TARGET}');
  const server = await startMetricsServer(db, { port: 0 });
  const { status } = await fetch('http://127.0.0.1:' + server.port + '/debug/pprof/heap');
  console.log(backups.map(({ id }) => id), status, typeof awslambda);
  await server.close();
  await db.close();
});`;

/** Follows a shared database as a member that is not its owner. */
const MEMBER = `
const { open } = require(${JSON.stringify(ROOT)});
open('shared', { multiProcess: true }).then(async (owner) => {
  const db = await open('shared', { multiProcess: true });
  const credentials = async () => (${JSON.stringify(CREDENTIALS)});
  await db.followBackup('${TARGET}-member', { s3: { credentials } });
  await owner.put('a', 'b');
  await db.close();
  await owner.close();
});`;

/** Has no handle of its own, and ends without closing the database if its argument is `idle`. */
const RESUMER = `
require(${JSON.stringify(ROOT)}).open('resumed').then(async (db) => {
  await db.followBackup('${TARGET}-resumed');
  if (process.argv[1] !== 'idle') await db.put('a', 'b').then(() => db.close());
  console.log('done');
});`;

/** Writes a log between two full backups into an encrypted target. */
const SEALER = `
require(${JSON.stringify(ROOT)}).open('sealed', { compression: 'none' }).then(async (db) => {
  const options = { backupKey: process.env.KEY };
  await db.put('large', 'top secret'.repeat(1_800_000));
  const follower = await db.followBackup('${TARGET}-sealed', options);
  await follower.checkpoint();
  await db.put('top secret', 'logged');
  await db.backup('${TARGET}-sealed', options);
  await follower.checkpoint();
  await db.close();
});`;

describe.runIf(hasS3Server())('a target in S3', () => {
  const base = suiteDirectory();
  let server: S3Server;
  /** Stands in for every service from which the AWS SDK could fetch credentials or a region. */
  let decoy: FaultyProxy;

  function node(args: readonly string[], extra: Record<string, string> = {}): Promise<Run> {
    const inherited = Object.keys(process.env).filter((name) => name.startsWith('AWS_'));
    const env = {
      ...Object.fromEntries(inherited.map((name) => [name, undefined])),
      AWS_ENDPOINT_URL: server.endpoint,
      AWS_ACCESS_KEY_ID: CREDENTIALS.accessKeyId,
      AWS_SECRET_ACCESS_KEY: CREDENTIALS.secretAccessKey,
      AWS_EC2_METADATA_SERVICE_ENDPOINT: decoy.endpoint,
      AWS_CONTAINER_CREDENTIALS_FULL_URI: decoy.endpoint,
      AWS_DEFAULTS_MODE: 'auto',
      AWS_CONFIG_FILE: join(base, 'aws-config'),
      ...extra,
    };
    return runAsync(process.execPath, args, env, base);
  }

  const backup = (line: string, extra?: Record<string, string>): Promise<Run> =>
    node([RUN_JS, 'backup', ...line.split(' ')], extra);

  beforeAll(async () => {
    // The SDK refuses every custom endpoint if it reads this profile.
    writeFileSync(join(base, 'aws-config'), '[default]\nuse_dualstack_endpoint = true\n');
    server = await startS3Server();
    decoy = await FaultyProxy.start(server.endpoint);
  });
  afterAll(async () => {
    decoy.stop();
    await server.stop();
  });

  it('takes backups from the library and the command, and gives the rows back', async () => {
    const stdout = '[ 1 ] 403 undefined\n';
    expect(await node(['-e', PROGRAM, 'data'])).toEqual({ status: 0, stdout, stderr: '' });
    for (const [line, output] of [
      [`create --workdir data --to ${TARGET}`, /^backup 2: /],
      [`list --from ${TARGET}`, /^ +1 .*\n +2 /m],
      [`prune --from ${TARGET} --keep 1`, /^removed 1 backup/],
      [`verify --from ${TARGET} --rate-limit 10MiB`, /^sound +1 backup/],
      [`restore --from ${TARGET} --to copy`, /^restored backup 2 /],
    ] as const) {
      const expected = { status: 0, stdout: expect.stringMatching(output), stderr: '' };
      expect(await backup(line)).toEqual(expected);
    }
    expect((await node([RUN_JS, 'count', '--workdir', 'copy'])).stdout).toBe('100\n');
    expect(decoy.lines).toEqual([]);
  });

  it('encrypts a target, also objects that are uploaded in parts, and changes its key', async () => {
    const target = `${TARGET}-sealed`;
    const [before, after] = ['a1'.repeat(32), 'b2'.repeat(32)];
    writeFileSync(join(base, 'old.key'), before);
    writeFileSync(join(base, 'new.key'), after);
    expect(await node(['-e', SEALER], { KEY: before })).toMatchObject({ status: 0, stderr: '' });
    const change = `key change --of ${target} --from-file old.key --to-file new.key`;
    expect(await node([RUN_JS, ...change.split(' ')])).toMatchObject({ status: 0 });
    for (const [line, output] of [
      [`verify --from ${target} --replay`, /^sound +2 backups/],
      [`prune --from ${target} --keep 1`, /^removed 1 backup/],
      [`restore --from ${target} --at latest --to unsealed`, /^restored backup 2 /],
    ] as const) {
      const expected = { status: 0, stdout: expect.stringMatching(output) };
      expect(await backup(line, { NOKV_BACKUP_KEY: after })).toMatchObject(expected);
    }
    expect((await node([RUN_JS, 'count', '--workdir', 'unsealed'])).stdout).toBe('2\n');
    expect((await backup(`list --from ${target}`)).stderr).toContain('no key was given');
    const settings = s3SettingsOf(target, { endpoint: server.endpoint, ...CREDENTIALS }, {});
    const store = new S3Store(createNodeEnv(), settings);
    const objects = await store.list('');
    expect(Math.max(...objects.map(({ bytes }) => bytes))).toBeGreaterThan(16 * 2 ** 20);
    for (const { name } of objects) {
      expect(name).toMatch(/^NOKV-(KEY|BACKUPS)$|[0-9a-f]{34}\.enc$/);
      expect(Buffer.from((await store.get(name)) ?? []).includes('top secret')).toBe(false);
    }
    store.close();
  });

  it('takes credentials from a program, and from a provider in a member', async () => {
    const none = { AWS_ACCESS_KEY_ID: '', AWS_SECRET_ACCESS_KEY: '' };
    const { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey } = CREDENTIALS;
    const output = JSON.stringify({ Version: 1, AccessKeyId, SecretAccessKey });
    writeFileSync(join(base, 'role.cjs'), `console.error('hunter2'); console.log('${output}');`);
    expect(await node(['-e', MEMBER], none)).toEqual({ status: 0, stdout: '', stderr: '' });
    const NOKV_S3_CREDENTIAL_PROCESS = `"${process.execPath}" role.cjs`;
    const line = `restore --from ${TARGET}-member --at latest --to member-copy`;
    expect(await backup(line, { ...none, NOKV_S3_CREDENTIAL_PROCESS })).toMatchObject({
      status: 0,
      stderr: '',
    });
    expect((await node([RUN_JS, 'count', '--workdir', 'member-copy'])).stdout).toBe('1\n');
    expect(decoy.lines).toEqual([]);
  });

  it('keeps a program alive while its follower starts behind a stale head, and no longer', async () => {
    const options = { ...CREDENTIALS, endpoint: server.endpoint };
    const store = new S3Store(createNodeEnv(), s3SettingsOf(`${TARGET}-resumed`, options, {}));
    const done = { status: 0, stdout: 'done\n', stderr: '' };
    try {
      expect(await node(['-e', RESUMER])).toEqual(done);
      const { name } = (await store.list('log/')).find((one) => one.name.endsWith('head'))!;
      const head = await store.get(name);
      expect(await node(['-e', RESUMER])).toEqual(done);
      // A crash between a chunk and its head leaves this state.
      await store.put(name, head!);
      expect(await node(['-e', RESUMER, 'idle'])).toEqual(done);
    } finally {
      store.close();
    }
  });

  it.each(['process.exit()', "process.kill(process.pid, 'SIGHUP')"])(
    'ends a hanging credential program after %s',
    async (end) => {
      const listener = createServer().listen(0, '127.0.0.1');
      await once(listener, 'listening');
      const { port } = listener.address() as AddressInfo;
      const hang = `require('node:net').connect(${port}, '127.0.0.1', () => require('node:fs').writeFileSync('hangs-${port}', ''))`;
      writeFileSync(join(base, 'hang.cjs'), hang);
      const program = `
        const s3 = { credentialProcess: '"' + process.execPath + '" hang.cjs' };
        require(${JSON.stringify(ROOT)}).describeBackups('${TARGET}', { s3 });
        setInterval(() => require('node:fs').existsSync('hangs-${port}') && ${process.platform === 'win32' ? 'process.exit()' : end}, 20);`;
      const run = node(['-e', program]);
      const [socket] = (await once(listener, 'connection')) as [Socket];
      listener.close();
      await new Promise((resolve) => socket.on('error', resolve).on('close', resolve).resume());
      expect((await run).stderr).toBe('');
    },
  );

  it('fails clearly with missing or wrong credentials, and looks for no others', async () => {
    const none = { AWS_ACCESS_KEY_ID: '', AWS_SECRET_ACCESS_KEY: '' };
    const missing = await backup(`list --from ${TARGET}`, none);
    expect(missing).toMatchObject({
      status: 2,
      stderr: expect.stringContaining('no access key id'),
    });
    const wrong = await backup(`list --from ${TARGET} --s3-secret-access-key hunter2 --json`);
    expect(JSON.parse(wrong.stdout)).toMatchObject({ error: { code: 'NOKV_REFUSED' } });
    expect(wrong.stdout + wrong.stderr).not.toContain('hunter2');
    expect(decoy.lines).toEqual([]);
  });
});
