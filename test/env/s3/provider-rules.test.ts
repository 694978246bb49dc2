/**
 * Servers that demand the bucket in the host name, or a header for server-side encryption. Every name resolves to a
 * mock on loopback.
 */

import dns from 'node:dns';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { SILENT_LOG } from '../../../src/base/env.js';
import type { S3Options } from '../../../src/base/object-store.js';
import { createNodeEnv } from '../../../src/env/node-env.js';
import { s3SettingsOf } from '../../../src/env/s3/s3-settings.js';
import { S3Store } from '../../../src/env/s3/s3-store.js';
import { type Answer, CREDENTIALS, s3Error } from './s3-server.js';

const SSE = 'x-amz-server-side-encryption';
const BYTES = new Uint8Array(6);
const UPLOAD = '<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>';
const DONE = '<CompleteMultipartUploadResult><ETag>e</ETag></CompleteMultipartUploadResult>';

const requests: IncomingMessage[] = [];
const stores: S3Store[] = [];
let refusal: Answer | undefined;
/** The next answers to the completion of an upload. */
const completions: string[] = [];
/** Returns the kind of encryption that the server confirms. */
let confirm: (request: IncomingMessage) => unknown;
const server = createServer((request, response) => {
  requests.push(request);
  const post = (): string => (request.url?.includes('uploads') === true ? UPLOAD : (completions.shift() ?? DONE));
  const { status, body } = refusal ?? { status: 200, body: request.method === 'POST' ? post() : '' };
  const kind = confirm(request);
  if (typeof kind === 'string') response.setHeader(SSE, kind);
  void buffer(request).then(() => response.writeHead(status).end(body));
});

function open(options: S3Options, bucket = 'backups', attemptsMax = 1): S3Store {
  const endpoint = `http://s3.test:${(server.address() as AddressInfo).port}`;
  const settings = s3SettingsOf(`s3://${bucket}/app`, { endpoint, ...CREDENTIALS, ...options }, {});
  const tuning = { attemptsMax, pauseMs: 1, partBytes: BYTES.length };
  stores.push(new S3Store(createNodeEnv({ log: SILENT_LOG }), settings, tuning));
  return stores.at(-1)!;
}

type Resolved = (error: Error | null, address?: unknown, family?: number) => void;

function lookUp(name: string, { all }: dns.LookupOptions, done: Resolved): void {
  const address = '127.0.0.1';
  if (name.startsWith('unknown.')) process.nextTick(done, Object.assign(new Error(name), { code: 'ENOTFOUND' }));
  else process.nextTick(done, null, all === true ? [{ address, family: 4 }] : address, 4);
}

beforeAll(async () => {
  await once(server.listen(0, '127.0.0.1'), 'listening');
});
beforeEach(() => {
  confirm = ({ headers }) => headers[SSE];
  vi.spyOn(dns, 'lookup').mockImplementation(lookUp as never);
});
afterEach(() => {
  for (const store of stores.splice(0)) store.close();
  requests.length = 0;
  refusal = undefined;
});
afterAll(() => {
  vi.restoreAllMocks();
  server.closeAllConnections();
  server.close();
});

it.each<[S3Options['addressingStyle'], string]>([
  [undefined, 's3.test/backups/app/a'],
  ['path', 's3.test/backups/app/a'],
  ['virtual', 'backups.s3.test/app/a'],
])('sends the addressing style %s to %s', async (addressingStyle, expected) => {
  await open({ addressingStyle }).put('a', BYTES);
  const places = requests.map(({ headers, url }) => `${headers.host}${url}`.replace(/:\d+|\?.*/g, ''));
  expect(places).toEqual([expected]);
});

it('requests encryption only where an object is created', async () => {
  const store = open({ sse: 'aws:kms', sseKmsKeyId: 'alias/backups' });
  await store.put('small', BYTES);
  await store.put('large', new Uint8Array(BYTES.length + 1));
  await store.get('small');
  await store.remove('small');
  await open({}).put('default', BYTES);
  const sent = requests.map(({ method, headers }) =>
    [method, headers[SSE], headers[`${SSE}-aws-kms-key-id`]].join(' ').trim(),
  );
  const kms = 'aws:kms alias/backups';
  expect(sent).toEqual([`PUT ${kms}`, `POST ${kms}`, 'PUT', 'PUT', 'POST', 'GET', 'DELETE', 'PUT']);
});

it.each([undefined, 'AES256'])('refuses an upload if the server confirms %s instead of aws:kms', async (kind) => {
  confirm = () => kind;
  for (const bytes of [BYTES, new Uint8Array(BYTES.length + 1)]) {
    await expect(open({ sse: 'aws:kms' }).put('a', bytes)).rejects.toMatchObject({
      code: 'NOKV_REFUSED',
      message: expect.stringContaining('not confirmed the requested server-side encryption aws:kms'),
    });
  }
});

it('accepts encryption that only the completion of an upload confirms', async () => {
  confirm = ({ method, url }) => (method === 'POST' && url?.includes('uploadId') === true ? 'AES256' : undefined);
  await expect(open({ sse: 'AES256' }).put('a', new Uint8Array(BYTES.length + 1))).resolves.toBeUndefined();
});

it.each([`${String(s3Error(200, 'InternalError').body)}\n`, '<CompleteMultipartUploadResult/>'])(
  'repeats a completion without an ETag, and fails if none has one: %j',
  async (body) => {
    const large = new Uint8Array(BYTES.length + 1);
    completions.push(body);
    await open({}, 'backups', 2).put('a', large);
    expect(requests.map(({ method }) => method)).toEqual(['POST', 'PUT', 'PUT', 'POST', 'POST']);
    completions.push(body, body);
    await expect(open({}, 'backups', 2).put('a', large)).rejects.toMatchObject({ code: 'NOKV_IO', retryable: true });
    expect(requests.at(-1)?.method).toBe('DELETE');
  },
);

describe('the hint', () => {
  it('for an archived object says how to bring it back', async () => {
    refusal = s3Error(403, 'InvalidObjectState');
    await expect(open({}).get('a')).rejects.toMatchObject({ hint: expect.stringContaining('restore-object') });
  });

  it('for a listing that has missed its bucket names the addressing', async () => {
    refusal = { status: 200, body: '<ListAllMyBucketsResult><Buckets/></ListAllMyBucketsResult>' };
    await expect(open({ addressingStyle: 'virtual' }).list('')).rejects.toMatchObject({
      hint: expect.stringContaining('use the addressing style path'),
    });
    refusal = s3Error(404, 'NoSuchKey');
    const endpoint = `http://backups.s3.test:${(server.address() as AddressInfo).port}`;
    await expect(open({ endpoint }).list('')).rejects.toMatchObject({
      hint: expect.stringContaining('remove it from the endpoint'),
    });
  });

  const denied = s3Error(403, 'AccessDenied', 'Access Denied');
  it.each<[Answer, S3Options, string]>([
    [s3Error(403, 'SecondLevelDomainForbidden'), {}, '--s3-addressing-style virtual'],
    [s3Error(403, 'PathStyleDomainForbidden'), {}, '--s3-addressing-style virtual'],
    [s3Error(400, 'InvalidRequest', 'Use virtual-hosted style'), {}, '--s3-addressing-style virtual'],
    [s3Error(404, 'NoSuchBucket'), { addressingStyle: 'virtual' }, 'Requests go to backups.s3.test'],
    [s3Error(400, 'InvalidBucketName'), { addressingStyle: 'virtual' }, 'Requests go to backups.s3.test'],
    [s3Error(301, 'PermanentRedirect'), {}, '--s3-addressing-style virtual'],
    [denied, {}, 'demands a header for server-side encryption, set it with --s3-sse'],
    [denied, { sse: 'AES256' }, 'another encryption than AES256'],
    [s3Error(400, 'KMS.NotFoundException'), { sse: 'aws:kms' }, 'that its key is usable'],
    [s3Error(501, 'NotImplemented', 'Server side encryption is off'), { sse: 'AES256' }, 'the bucket accepts'],
    [s3Error(403, 'AccessDenied', 'Not authorized to perform kms:GenerateDataKey'), {}, 'Allow kms:Decrypt'],
    [s3Error(403, 'SignatureDoesNotMatch'), { sse: 'AES256' }, 'Check AWS_ACCESS_KEY_ID'],
  ])('for refused upload %# names the cause', async (answer, options, hint) => {
    refusal = answer;
    for (const bytes of [BYTES, new Uint8Array(BYTES.length + 1)]) {
      await expect(open(options).put('a', bytes)).rejects.toMatchObject({
        hint: expect.stringContaining(hint),
      });
    }
  });

  it('for a denied read names the credentials', async () => {
    refusal = denied;
    await expect(open({}).get('a')).rejects.toMatchObject({
      code: 'NOKV_REFUSED',
      hint: expect.stringContaining('Check AWS_ACCESS_KEY_ID'),
    });
  });

  it('for a host name that does not resolve names that host', async () => {
    await expect(open({ addressingStyle: 'virtual' }, 'unknown').get('a')).rejects.toMatchObject({
      hint: expect.stringContaining('Requests go to unknown.s3.test'),
    });
  });
});

it.each<[string, object, string]>([
  ['backups', { addressingStyle: 'dns' }, 'addressing style is not valid'],
  ['backups', { addressingStyle: 'virtual', endpoint: 'http://127.0.0.1:1' }, 'not an IP address'],
  ['backups', { addressingStyle: 'virtual', endpoint: 'http://[::1]:1' }, 'not an IP address'],
  ['my.backups', { addressingStyle: 'virtual', endpoint: 'https://s3.test' }, 'part of a host name'],
  ['My_Backups', { addressingStyle: 'virtual' }, 'part of a host name'],
  ['backups', { sse: 'aes' }, 'encryption is not valid'],
  ['backups', { sse: 'AES256', sseKmsKeyId: 'k' }, 'without server-side encryption by KMS'],
  ['backups', { sseKmsKeyId: 'k' }, 'without server-side encryption by KMS'],
  ['backups', { sse: 'aws:kms', sseKmsKeyId: 'a\nb' }, 'KMS key is not valid'],
])('refuses the bucket %s with %o', (bucket, options, message) => {
  expect(() => open(options, bucket)).toThrow(message);
});
