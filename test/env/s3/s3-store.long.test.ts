/** The S3 store against a real server, with the faults that S3's documentation tells a client to expect. */

import { inspect } from 'node:util';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { RestorePin } from '../../../src/backup/restore-pin.js';
import { checkTarget, claimTarget } from '../../../src/backup/target/target.js';
import { SILENT_LOG } from '../../../src/base/env.js';
import { MIB } from '../../../src/base/limits.js';
import type { S3Options } from '../../../src/base/object-store.js';
import { Prng } from '../../../src/base/prng.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { s3SettingsOf } from '../../../src/env/s3/s3-settings.js';
import { S3Store, type S3Tuning } from '../../../src/env/s3/s3-store.js';
import { hasS3Server } from '../../support/requires.js';
import {
  type Answer,
  BUCKET,
  CREDENTIALS,
  type Fault,
  FaultyProxy,
  s3Error,
  type S3Server,
  startS3Server,
} from './s3-server.js';

const warnings: string[] = [];
const env = createNodeEnv({
  log: {
    ...SILENT_LOG,
    write: (level, event, fields) => {
      if (level === 'warn') warnings.push(`${event}: ${inspect(fields)}`);
    },
  },
});
const SMALL = Uint8Array.from([1, 2, 3, 4, 5, 6, 7, 8]);
const random = new Prng(1);
/** Three parts of 5 MiB at most. */
const LARGE = new Uint8Array(Uint32Array.from({ length: (11 * MIB) / 4 }, () => random.u32()).buffer);
const isLarge = (bytes: Uint8Array | undefined): boolean => Buffer.compare(bytes ?? SMALL, LARGE) === 0;

const reset: Fault = ({ response }) => void response.destroy();
const stall: Fault = () => undefined;
/** Sends the headers and half of the body. */
const halfOf =
  (isClosed: boolean): Fault =>
  async ({ response, forward }) => {
    const { status, headers, body } = await forward();
    const half = Buffer.from(body).subarray(0, body.length / 2);
    response.writeHead(status, headers).write(half, () => isClosed && response.destroy());
    return undefined;
  };

describe.runIf(hasS3Server())('an S3 store', () => {
  let server: S3Server;
  let proxy: FaultyProxy;
  let prefix = 0;
  const opened: S3Store[] = [];

  function open(tuning: Partial<S3Tuning> = {}, s3: S3Options = {}, url?: string): S3Store {
    const options = {
      ...(s3.credentials === undefined ? CREDENTIALS : {}),
      endpoint: proxy.endpoint,
      ...s3,
    };
    const settings = s3SettingsOf(url ?? `s3://${BUCKET}/t${prefix}`, options, {});
    opened.push(new S3Store(env, settings, { pauseMs: 0.1, partBytes: 5 * MIB, ...tuning }));
    return opened.at(-1)!;
  }

  beforeAll(async () => {
    server = await startS3Server();
    proxy = await FaultyProxy.start(server.endpoint);
  });
  afterEach(() => {
    for (const store of opened.splice(0)) store.close();
    proxy.reset();
    warnings.length = 0;
    prefix++;
  });
  afterAll(async () => {
    proxy.stop();
    await server.stop();
  });

  it('stores, reads, lists in pages and removes objects below its prefix only', async () => {
    const store = open({ pageKeys: 2 }, {}, `s3://${BUCKET}/a b+ü/`);
    await open({}, {}, `s3://${BUCKET}/a b+üx`).put('other', SMALL);
    expect(await store.content()).toBe('empty');
    const names = ['a', 'd/0+5', 'd/1', 'd/2', 'd/e/3', 'z'];
    for (const name of names) await store.put(name, SMALL);
    await store.put('z', new Uint8Array(0));
    expect(await store.list('')).toEqual(names.map((name) => ({ name, bytes: name === 'z' ? 0 : 8 })));
    expect(proxy.count(/continuation-token/)).toBeGreaterThanOrEqual(2);
    expect((await store.listDirect('d/')).map(({ name }) => name)).toEqual(names.slice(1, 4));
    expect(await store.list('none/')).toEqual([]);
    expect([await store.get('a'), await store.get('b')]).toEqual([SMALL, undefined]);
    expect(await store.getRange('a', 6, 5)).toEqual(SMALL.subarray(6));
    expect(await store.getRange('a', 9, 5)).toHaveLength(0);
    for (const name of ['a', 'a']) await store.remove(name);
    expect(await store.get('a')).toBeUndefined();
    await expect(claimTarget(store)).rejects.toThrow('it is a prefix with other objects');
  });

  it('retries after throttling, server errors, resets, stalls and bodies that are cut off', async () => {
    const store = open({ stallMs: 300, attemptsMax: 20 });
    const faults = [() => s3Error(503, 'SlowDown'), () => s3Error(500, 'InternalError'), reset];
    for (const fault of [...faults, () => s3Error(400, 'RequestTimeout'), stall]) proxy.inject(/^PUT/, fault);
    await store.put('a', SMALL);
    expect(proxy.count(/^PUT/)).toBeGreaterThanOrEqual(6);
    for (const fault of [...faults, halfOf(true), halfOf(false)]) proxy.inject(/GetObject/, fault);
    expect(await store.get('a')).toEqual(SMALL);
    for (const fault of [halfOf(true), halfOf(false)]) proxy.inject(/list-type/, fault);
    expect(await store.list('')).toEqual([{ name: 'a', bytes: 8 }]);
  });

  it('gives up after its attempts, and stops at once when it is aborted or closed', async () => {
    proxy.inject(/^PUT/, () => s3Error(503, 'SlowDown', 'Reduce your request rate.'), 3);
    await expect(open({ attemptsMax: 3 }).put('a', SMALL)).rejects.toMatchObject({
      code: 'NOKV_IO',
      message: `Cannot write s3://backups/t${prefix}/a: SlowDown: Reduce your request rate (HTTP 503, 3 attempts)`,
    });
    const store = open({ stallMs: 3_600_000, pauseMs: 3_600_000 });
    for (const fault of [stall, reset]) {
      const controller = new AbortController();
      proxy.inject(/^GET/, (exchange) => {
        setImmediate(() => controller.abort('enough'));
        return fault(exchange);
      });
      await expect(store.get('a', controller.signal)).rejects.toBe('enough');
    }
    proxy.inject(/^GET/, (exchange) => {
      store.close();
      return stall(exchange);
    });
    await expect(store.get('a')).rejects.toMatchObject({ code: 'NOKV_CLOSED' });
  });

  it('never mistakes a partial listing, or a page of another service, for a complete listing', async () => {
    const truncated = '<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>';
    for (const body of [truncated, '<html><body>It works</body></html>', '']) {
      proxy.inject(/list-type/, () => ({ status: 200, body }));
      await expect(open({ attemptsMax: 1 }).list('')).rejects.toMatchObject({ code: 'NOKV_IO' });
    }
  });

  it('uploads a large object in parts, and repeats only what has failed', async () => {
    const store = open();
    proxy.inject(/partNumber=2/, reset);
    // S3 reports a late failure of this request in the body of a successful answer.
    proxy.inject(/^POST.*uploadId/, () => s3Error(200, 'InternalError'));
    proxy.inject(/^POST.*uploadId/, async (exchange) => {
      await exchange.forward();
      return reset(exchange);
    });
    await store.put('large', LARGE);
    expect(proxy.count(/partNumber/)).toBe(4);
    expect(isLarge(await store.get('large'))).toBe(true);
  });

  it('aborts a failed upload, and the next claim discards one that could not be aborted', async () => {
    const store = open({ attemptsMax: 1 });
    await (await claimTarget(store)).release();
    const aborts = /^DELETE.*uploadId/;
    proxy.inject(/partNumber=2/, () => s3Error(403, 'QuotaExceeded'), 2);
    await expect(store.put('files/a', LARGE)).rejects.toMatchObject({ code: 'NOKV_NO_SPACE' });
    expect(proxy.count(aborts)).toBe(1);
    proxy.inject(aborts, reset);
    await expect(store.put('files/b', LARGE)).rejects.toMatchObject({ code: 'NOKV_NO_SPACE' });
    for (const expected of [3, 3]) {
      await (await claimTarget(store)).release();
      expect(proxy.count(aborts)).toBe(expected);
    }
    expect(await store.list('files/')).toEqual([]);
    proxy.inject(/^GET.*uploads/, () => s3Error(403, 'AccessDenied'), 2);
    await (await claimTarget(store)).release();
  });

  it('discards only its own uploads on a server that, like MinIO, lists none for a folder', async () => {
    const keys = ['t/tables/0a/000001.sst', 't/tables/report.csv', 'other/tables/0a/000001.sst'];
    const listing = (found: readonly string[]): Answer => {
      const uploads = found.map((key) => `<Upload><Key>${key}</Key><UploadId>1</UploadId></Upload>`);
      return {
        status: 200,
        body: `<ListMultipartUploadsResult>${uploads.join('')}</ListMultipartUploadsResult>`,
      };
    };
    proxy.inject(/^GET.*prefix=.*uploads/, () => listing([]), 4);
    proxy.inject(/^GET.*uploads/, () => listing(keys), 2);
    proxy.inject(/^GET.*uploads/, () => s3Error(403, 'AccessDenied'), 2);
    const store = open({}, {}, `s3://${BUCKET}/t`);
    for (let claim = 0; claim < 2; claim++) await (await claimTarget(store)).release();
    expect(proxy.lines.filter((line) => /^DELETE.*uploadId/.test(line))).toEqual([
      expect.stringContaining(`/${BUCKET}/t/tables/0a/000001.sst?`),
    ]);
  });

  it('names wrong credentials, a missing bucket and a wrong region at once, without any secret', async () => {
    const secrets = { secretAccessKey: 'wrong-secret', sessionToken: 'my-session-token' };
    const failureOf = (store: S3Store): Promise<unknown> => checkTarget(store).catch((error: unknown) => error);
    const refused = await failureOf(open({}, secrets));
    proxy.inject(/./, () => s3Error(400, 'InvalidToken', 'my-session-token is not wrong-secret'));
    const quoted = await failureOf(open({}, secrets));
    expect([refused, quoted]).toMatchObject([{ code: 'NOKV_REFUSED' }, { code: 'NOKV_REFUSED' }]);
    expect(inspect([refused, quoted], { depth: 9 })).not.toMatch(/wrong-secret|my-session/);
    expect(await failureOf(open({}, {}, 's3://absent/a'))).toMatchObject({
      code: 'NOKV_NOT_FOUND',
      hint: expect.stringContaining('bucket'),
    });
    const headers = { 'x-amz-bucket-region': 'eu-west-1' };
    proxy.inject(/./, () => ({ ...s3Error(301, 'PermanentRedirect'), headers }));
    expect(await failureOf(open())).toMatchObject({ hint: expect.stringContaining('eu-west-1') });
    expect(proxy.lines).toHaveLength(4);
  });

  it('waits a second after the refusal of a second write to an object', async () => {
    proxy.inject(/^PUT/, () => s3Error(429, 'ServiceUnavailable'));
    const startMs = env.clock.monotonicMs();
    await open({ attemptsMax: 2 }).put('a', SMALL);
    expect(env.clock.monotonicMs() - startMs).toBeGreaterThanOrEqual(1000);
  });

  it('signs with the next credentials of a provider once the server refuses the last ones', async () => {
    const secrets = ['wrong-secret', CREDENTIALS.secretAccessKey];
    const store = open({}, { credentials: () => ({ ...CREDENTIALS, secretAccessKey: secrets.shift()! }) });
    await store.put('a', SMALL);
    expect([await store.get('a'), secrets, proxy.count(/^PUT/)]).toEqual([SMALL, [], 2]);
  });

  it('says that deletes are forbidden, also for a lock and a pin', async () => {
    const store = open();
    proxy.inject(/^DELETE/, () => s3Error(403, 'AccessDenied'), Infinity);
    await expect(store.remove('a')).rejects.toMatchObject({
      code: 'NOKV_REFUSED',
      message: expect.stringContaining('forbid deletes'),
      hint: expect.stringContaining('s3:DeleteObject'),
    });
    await (await store.lock('')).release();
    const pin = new RestorePin(env, store, 'copy', undefined);
    await pin.holdDuring(1, () => Promise.resolve());
    await pin.remove();
    expect(warnings).toEqual([
      expect.stringMatching(/^lock .*forbid deletes/s),
      expect.stringMatching(/^pin .*forbid deletes/s),
    ]);
  });

  it('admits one holder for each folder, and hides the lock from listings', async () => {
    const [first, second] = [open(), open()];
    const lock = await first.lock('');
    const other = await second.lock('log/');
    expect([await first.list(''), await first.content()]).toEqual([[], 'empty']);
    await expect(second.lock('')).rejects.toThrow(/^Cannot open s3:.*: held by process \d+ on /);
    await Promise.all([lock.release(), other.release()]);
    await (await second.lock('')).release();
  });
});
