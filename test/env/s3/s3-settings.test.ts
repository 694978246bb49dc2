/** The URL, the options and the AWS variables of an S3 target. No request is sent. */

import { inspect } from 'node:util';
import { expect, it } from 'vitest';
import type { S3Credentials, S3Options } from '../../../src/base/object-store.js';
import { findSecrets, hideSecrets } from '../../../src/base/text/secrets.js';
import { s3SettingsOf } from '../../../src/env/s3/s3-settings.js';
import { thrownBy } from '../../support/outcomes.js';

const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'hunter2\n' };
const ALL = {
  ...KEYS,
  AWS_SESSION_TOKEN: 'token',
  AWS_REGION: '',
  AWS_DEFAULT_REGION: 'eu-west-1',
  AWS_ENDPOINT_URL: 'http://127.0.0.1:1',
  AWS_ENDPOINT_URL_S3: 'http://127.0.0.1:2',
};

it('takes the standard variables, and prefers options', () => {
  expect(s3SettingsOf('s3://bucket//a/b/', {}, ALL)).toEqual({
    location: 's3://bucket/a/b',
    bucket: 'bucket',
    prefix: 'a/b/',
    endpoint: 'http://127.0.0.1:2/',
    region: 'eu-west-1',
    credentials: { accessKeyId: 'id', secretAccessKey: 'hunter2', sessionToken: 'token' },
  });
  const credentials = { accessKeyId: 'other', secretAccessKey: 'key' };
  const options = { ...credentials, endpoint: 'https://127.0.0.1:3', region: 'auto' };
  expect(s3SettingsOf('s3://bucket', options, ALL)).toEqual({
    location: 's3://bucket',
    bucket: 'bucket',
    prefix: '',
    endpoint: 'https://127.0.0.1:3/',
    region: 'auto',
    credentials,
  });
});

const provide = (): S3Credentials => ({ accessKeyId: 'a', secretAccessKey: 'b' });

it('prefers a provider or a program to the variables', () => {
  const of = (options: S3Options): unknown => s3SettingsOf('s3://bucket', options, ALL).credentials;
  expect(of({ credentials: provide })).toEqual({ provide });
  expect(of({ credentialProcess: 'a "b c"' })).toEqual({ command: ['a', 'b c'] });
  expect(() => of({ credentials: provide() as never })).toThrow('s3.credentials must be a function');
});

it.each<[string, S3Options, Record<string, string>, string]>([
  ['s3://bucket', {}, {}, 'there is no access key id'],
  ['s3://bucket', { accessKeyId: 'id' }, {}, 'there is no secret access key'],
  ['s3://', {}, KEYS, 'it is not s3://bucket/prefix'],
  ['s3://id:hunter2@bucket/a', {}, KEYS, 'it is not s3://bucket/prefix'],
  ['s3://bucket/a?secret=hunter2', {}, KEYS, 'it is not s3://bucket/prefix'],
  ['s3://bucket/../a', {}, KEYS, 'it is not s3://bucket/prefix'],
  ['s3://bucket', { endpoint: 'localhost:9000' }, KEYS, 'the endpoint is not'],
  ['s3://bucket', { endpoint: 'http://id:hunter2@127.0.0.1' }, KEYS, 'the endpoint is not'],
  ['s3://bucket', { region: 'a/b' }, KEYS, 'the region is not valid'],
  ['s3://bucket', { sessionToken: 'hunter2\nx' }, KEYS, 'invalid character'],
  ['s3://bucket', { credentials: provide, secretAccessKey: 'hunter2' }, {}, 'both a credential provider and fixed'],
  ['s3://bucket', { credentialProcess: 'a hunter2', accessKeyId: 'id' }, {}, 'both a credential program and fixed'],
  ['s3://bucket', { credentialProcess: 'a "hunter2' }, {}, 'an unclosed quote'],
  ['s3://bucket', { credentialProcess: 'TOKEN=hunter2 a' }, {}, 'begins with a variable'],
])('refuses %s with %j', (url, options, variables, reason) => {
  const error = thrownBy(() => s3SettingsOf(url, options, variables));
  expect(error).toMatchObject({ code: 'NOKV_INVALID', message: expect.stringContaining(reason) });
  expect(inspect(error)).not.toContain('hunter2');
});

it('treats the secret access key as a secret wherever arguments are shown', () => {
  const argv = ['--s3-secret-access-key', 'one', '--s3-secret-access-key=two'];
  expect(hideSecrets(argv).join(' ')).not.toMatch(/one|two/);
  expect(findSecrets([], { NOKV_S3_SECRET_ACCESS_KEY: 'three' })).toMatchObject([{ value: 'three' }]);
});
