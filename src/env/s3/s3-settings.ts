/**
 * Resolves the URL of an S3 target, its options and the standard `AWS_*` variables. Credentials come only from these,
 * or from a provider that the options name: nokv reads no profile and asks no instance metadata service.
 * No error quotes a text that may contain a secret.
 */

import { NokvError, typeError } from '../../base/errors.js';
import type { S3Credentials, S3Options } from '../../base/object-store.js';
import { splitCommand } from '../platform/shells.js';

export interface S3Settings {
  /** `s3://bucket` or `s3://bucket/prefix`, without a final slash. */
  readonly location: string;
  readonly bucket: string;
  /** Empty, or ends with `/`. */
  readonly prefix: string;
  /** Undefined for Amazon S3. */
  readonly endpoint: string | undefined;
  readonly region: string;
  /** Undefined for the default: the path with an endpoint, and otherwise the choice of the SDK. */
  readonly addressingStyle: S3Options['addressingStyle'];
  /** The server-side encryption that uploads request. Undefined if they send no such header. */
  readonly sse: { readonly kind: NonNullable<S3Options['sse']>; readonly keyId: string | undefined } | undefined;
  /** Fixed credentials, a provider function, or a program with its arguments. */
  readonly credentials: S3Credentials | { readonly provide: () => unknown } | { readonly command: readonly string[] };
}

type Variables = Readonly<Record<string, string | undefined>>;

const BUCKET = /^[a-z0-9][\w.-]{1,253}[a-z0-9]$/i;
const REGION = /^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$/i;
const HOST_LABEL = /^[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$/;
/** The host name of a URL that has an IP address. */
const IP_HOST = /^\[|^[\d.]+$/;
const SSE_KINDS = ['AES256', 'aws:kms', 'aws:kms:dsse'] as const;
/** The limit of AWS KMS. */
const KEY_ID_LENGTH_MAX = 2048;
/** What an HTTP header can carry. */
export const PRINTABLE: RegExp = /^[\x21-\x7e]+$/;

/** @throws NokvError NOKV_INVALID; TypeError */
export function s3SettingsOf(url: string, options: S3Options, variables: Variables): S3Settings {
  for (const [name, value] of Object.entries(options)) {
    const type = name === 'credentials' ? 'function' : 'string';
    if (value !== undefined && typeof value !== type) {
      throw typeError(`Cannot use options: s3.${name} must be a ${type}`);
    }
  }
  const [bucket = '', ...path] = url.slice('s3://'.length).split('/');
  const folders = path.filter((folder) => folder !== '');
  if (!BUCKET.test(bucket) || /[?#]/.test(url) || folders.some((one) => /^\.\.?$/.test(one))) {
    throw new NokvError('NOKV_INVALID', 'Cannot use the S3 URL: it is not s3://bucket/prefix', {
      hint: 'Give the endpoint, the region and the credentials as AWS_* variables or --s3-* flags, not in the URL',
    });
  }
  const location = ['s3:/', bucket, ...folders].join('/');
  const region = firstOf(options.region, variables['AWS_REGION'], variables['AWS_DEFAULT_REGION']) ?? 'us-east-1';
  if (!REGION.test(region)) throw invalid(location, 'the region is not valid', 'A region looks like eu-west-1');
  const endpoint = endpointOf(location, options, variables);
  return {
    location,
    bucket,
    prefix: folders.map((folder) => `${folder}/`).join(''),
    endpoint,
    region,
    addressingStyle: addressingStyleOf({ location, bucket, endpoint }, options),
    sse: sseOf(location, options),
    credentials: providerOf(location, options) ?? credentialsOf(location, options, variables),
  };
}

/** True if requests must name the bucket in their path. */
export function isPathStyle({ addressingStyle, endpoint }: S3Settings): boolean {
  return addressingStyle === undefined ? endpoint !== undefined : addressingStyle === 'path';
}

/** Refuses the style `virtual` where the SDK would silently use the path instead. */
function addressingStyleOf(
  { location, bucket, endpoint }: Pick<S3Settings, 'location' | 'bucket' | 'endpoint'>,
  options: S3Options,
): S3Settings['addressingStyle'] {
  const style = firstOf(options.addressingStyle);
  if (style === undefined || style === 'path') return style;
  if (style !== 'virtual') throw invalid(location, 'the addressing style is not valid', 'Give path or virtual');
  const url = endpoint === undefined ? undefined : new URL(endpoint);
  if (IP_HOST.test(url?.hostname ?? '')) {
    const why = 'virtual-host addressing needs an endpoint with a host name, not an IP address';
    throw invalid(location, why, 'Give the host name of the server, or use the addressing style path');
  }
  // A wildcard certificate covers only one label.
  const labels = url?.protocol === 'http:' ? bucket.split('.') : [bucket];
  if (labels.every((label) => HOST_LABEL.test(label))) return style;
  const hint =
    'Use the addressing style path, or a bucket whose name has 3 to 63 lowercase letters, digits and hyphens';
  throw invalid(location, 'the name of the bucket cannot be a part of a host name', hint);
}

function sseOf(location: string, options: S3Options): S3Settings['sse'] {
  const [text, keyId] = [firstOf(options.sse), firstOf(options.sseKmsKeyId)];
  const kind = SSE_KINDS.find((one) => one === text);
  if (text !== undefined && kind === undefined) {
    const why = 'the kind of server-side encryption is not valid';
    throw invalid(location, why, 'Give AES256, aws:kms or aws:kms:dsse');
  }
  if (keyId === undefined) return kind && { kind, keyId };
  if (kind === undefined || kind === 'AES256') {
    const hint = 'Give --s3-sse aws:kms or the option s3.sse too, or leave out the key';
    throw invalid(location, 'a KMS key is given without server-side encryption by KMS', hint);
  }
  if (PRINTABLE.test(keyId) && keyId.length <= KEY_ID_LENGTH_MAX) return { kind, keyId };
  const hint = `Give its id, alias or ARN, with at most ${KEY_ID_LENGTH_MAX} characters and no spaces`;
  throw invalid(location, 'the KMS key is not valid', hint);
}

function endpointOf(location: string, options: S3Options, env: Variables): string | undefined {
  const text = firstOf(options.endpoint, env['AWS_ENDPOINT_URL_S3'], env['AWS_ENDPOINT_URL']);
  if (text === undefined) return undefined;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url !== undefined && /^https?:$/.test(url.protocol)) {
    if (url.username + url.password + url.search + url.hash === '') return url.href;
  }
  const why = 'the endpoint is not an http:// or https:// URL without credentials';
  throw invalid(location, why, 'An endpoint looks like https://s3.example.com:9000');
}

/**
 * A provider overrides the `AWS_*` variables, which it may need itself. It conflicts only with keys that were given to
 * nokv.
 */
function providerOf(location: string, options: S3Options): S3Settings['credentials'] | undefined {
  const { credentials: provide, accessKeyId, secretAccessKey, sessionToken } = options;
  const line = firstOf(options.credentialProcess);
  const keys = firstOf(accessKeyId, secretAccessKey, sessionToken);
  if (provide !== undefined) {
    if (firstOf(keys, line) === undefined) return { provide };
    const hint = 'Give either s3.credentials, or s3.accessKeyId and s3.secretAccessKey';
    throw invalid(location, 'both a credential provider and fixed credentials are given', hint);
  }
  if (line === undefined) return undefined;
  if (keys !== undefined) {
    const hint =
      'Give either --s3-credential-process, or --s3-access-key-id and --s3-secret-access-key; check their NOKV_S3_* variables too';
    throw invalid(location, 'both a credential program and fixed credentials are given', hint);
  }
  const command = splitCommand(line);
  if (/^\w+=/.test(command?.[0] ?? '')) {
    const hint = 'No shell runs the command; set the variable in the environment of nokv instead';
    throw invalid(location, 'the command of the credential program begins with a variable', hint);
  }
  if (command !== undefined && command[0] !== '') return { command };
  const why = 'the command of the credential program has an unclosed quote, or names no program';
  throw invalid(location, why, 'Put double quotes around a path or an argument that has spaces');
}

function credentialsOf(location: string, options: S3Options, variables: Variables): S3Credentials {
  const ambientKeyId = firstOf(variables['AWS_ACCESS_KEY_ID']);
  const accessKeyId = firstOf(options.accessKeyId, ambientKeyId);
  const secretAccessKey = firstOf(options.secretAccessKey, variables['AWS_SECRET_ACCESS_KEY']);
  if (accessKeyId === undefined || secretAccessKey === undefined) {
    throw invalid(
      location,
      `there is no ${accessKeyId === undefined ? 'access key id' : 'secret access key'}`,
      'Set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or give --s3-credential-process or the option s3.credentials; ' +
        'nokv reads no AWS profile and no instance metadata',
    );
  }
  // A session token belongs to its access key, so S3 would refuse it with another one.
  const isAmbient = ambientKeyId === undefined || ambientKeyId === accessKeyId;
  const sessionToken = firstOf(options.sessionToken, isAmbient ? variables['AWS_SESSION_TOKEN'] : '');
  if (!PRINTABLE.test(accessKeyId + (sessionToken ?? ''))) {
    const why = 'the access key id or the session token has a space or another invalid character';
    throw invalid(location, why, 'Check AWS_ACCESS_KEY_ID and AWS_SESSION_TOKEN');
  }
  return { accessKeyId, secretAccessKey, ...(sessionToken === undefined ? {} : { sessionToken }) };
}

/** An empty value counts as absent. A value that was read from a file often ends with a newline. */
function firstOf(...values: readonly (string | undefined)[]): string | undefined {
  return values.map((value) => value?.trim() ?? '').find((value) => value !== '');
}

function invalid(location: string, why: string, hint: string): NokvError {
  return new NokvError('NOKV_INVALID', `Cannot use ${location}: ${why}`, { hint });
}
