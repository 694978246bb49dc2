/**
 * Classifies the failure of an S3 request, and turns it into a NokvError. The SDK's error never becomes a `cause`,
 * because it holds the request and the server's answer, which may quote the credentials.
 */

import { NokvError, type NokvErrorCode } from '../../base/errors.js';
import type { S3Credentials } from '../../base/object-store.js';
import { HIDDEN } from '../../base/text/secrets.js';
import { isPathStyle, type S3Settings } from './s3-settings.js';

export interface S3Failure {
  /** The error code of S3 or of the system, such as `SlowDown` or `ECONNRESET`. */
  readonly code: string;
  /** Undefined if no answer arrived. */
  readonly status: number | undefined;
  readonly message: string;
  /** The region of the bucket, if the server has named it. */
  readonly region: string | undefined;
  readonly kind: 'transient' | 'throttled' | 'full' | 'permanent';
}

/** The fields that the errors of the SDK and of Node may have. */
interface Thrown {
  readonly name?: string;
  readonly code?: unknown;
  readonly message?: string;
  readonly Region?: string;
  readonly $metadata?: { readonly httpStatusCode?: number; readonly clockSkewCorrected?: boolean };
  readonly $response?: { readonly headers?: Readonly<Record<string, string | undefined>> };
}

const FULL = /Quota|StorageFull|InsufficientStorage|NoSpace/i;
const THROTTLED = /SlowDown|Throttl|TooManyRequests|RequestLimitExceeded/i;
/** Errors with a status below 500 that a second attempt can avoid. */
const TRANSIENT = /^(RequestTimeout|IncompleteBody|BadDigest|OperationAborted|\w*SHA256Mismatch)$/;
const TLS_FAILURE = /CERT|^ERR_(TLS|SSL)_|^EPROTO$|^UNABLE_TO_/;
/** Errors that concern the credentials themselves, and not the permissions that they give. */
const BAD_CREDENTIALS = /Token|AccessKey|SignatureDoesNotMatch|InvalidSecurity/;
/** How Alibaba Cloud OSS, Tencent Cloud COS and others refuse a request that names its bucket in the path. */
const NEEDS_VIRTUAL_HOST = /SecondLevelDomainForbidden|PathStyleDomainForbidden|virtual[- ]?(host|style)/i;
/**
 * The name with the bucket in front does not resolve, the certificate does not cover it, or the server has taken
 * another part of the URL for the bucket. A read handles `NoSuchKey` itself, so here a listing was taken for a read.
 */
const MISADDRESSED = /^(ENOTFOUND|EAI_AGAIN|ERR_TLS_CERT_ALTNAME_INVALID|NoSuchBucket|InvalidBucketName|NoSuchKey)$/;
const ENCRYPTION = /\bKMS\b|server[- ]?side[- ]?encryption|encryption (method|header)/i;
const MESSAGE_LENGTH_MAX = 300;

export function failureOf(error: unknown): S3Failure {
  const { name = 'Error', code: errno, message = '', $metadata, $response, Region } = (error ?? {}) as Thrown;
  const code = typeof errno === 'string' ? errno : name;
  const status = $metadata?.httpStatusCode;
  const region = $response?.headers?.['x-amz-bucket-region'] ?? Region;
  // The SDK has adopted the server's time, so the next signature will be accepted.
  const kind = $metadata?.clockSkewCorrected === true ? 'transient' : kindOf(code, status);
  return { code, status, message, region, kind };
}

function kindOf(code: string, status: number | undefined): S3Failure['kind'] {
  if (status === 507 || FULL.test(code)) return 'full';
  if (status === 429 || status === 503 || THROTTLED.test(code)) return 'throttled';
  if (status === undefined) return TLS_FAILURE.test(code) ? 'permanent' : 'transient';
  // A failure with a status of success is a body that was cut off.
  const isTransient = status < 300 || status === 408 || (status >= 500 && status !== 501);
  return isTransient || TRANSIENT.test(code) ? 'transient' : 'permanent';
}

/** True if the server does not accept the credentials at all, as after their expiry. */
export function isBadCredentials({ code, status, kind }: S3Failure): boolean {
  return kind === 'permanent' && (status === 401 || BAD_CREDENTIALS.test(code));
}

/** A request that has failed. */
export interface FailedRequest {
  /** Completes "Cannot ...", such as `write s3://bucket/prefix/name`. */
  readonly action: string;
  /** Set if the request deletes an object, or begins to store one. */
  readonly change?: 'delete' | 'upload' | undefined;
  readonly attempts: number;
  /** The credentials with which the last attempt may have been signed. */
  readonly credentials: readonly S3Credentials[];
}

const NO_DELETES: [NokvErrorCode, string] = [
  'NOKV_REFUSED',
  'Allow s3:DeleteObject on the prefix, and lift any retention rule: every backup deletes its lock. ' +
    'Versioning can protect the backups instead',
];

const ARCHIVED: [NokvErrorCode, string] = [
  'NOKV_REFUSED',
  'The object is in an archive storage class. Bring the objects of the prefix back, as with "aws s3api restore-object", ' +
    'and exclude the prefix from lifecycle rules and archive tiers',
];

export function errorOf(
  failure: S3Failure,
  { action, change, attempts, credentials }: FailedRequest,
  settings: S3Settings,
): NokvError {
  const { code, status, kind } = failure;
  let text = `${code}${failure.message === '' ? '' : `: ${failure.message}`}`;
  for (const { secretAccessKey, sessionToken = secretAccessKey } of credentials) {
    text = text.replaceAll(secretAccessKey, HIDDEN).replaceAll(sessionToken, HIDDEN);
  }
  const [line = ''] = text.split('\n');
  const notes = [
    ...(status === undefined ? [] : [`HTTP ${status}`]),
    ...(attempts > 1 ? [`${attempts} attempts`] : []),
  ];
  const reason = line.slice(0, MESSAGE_LENGTH_MAX).replace(/\.$/, '');
  const isDenied = kind === 'permanent' && (status === 403 || status === 405);
  const forbidsDeletes = change === 'delete' && isDenied && !isBadCredentials(failure);
  const [nokvCode, usualHint] = forbidsDeletes ? NO_DELETES : adviceOf(failure, settings);
  const hint = addressingHint(failure, settings) ?? encryptionHint(failure, change === 'upload', settings) ?? usualHint;
  const cause = forbidsDeletes ? 'the bucket or the credentials forbid deletes: ' : '';
  const message = `Cannot ${action}: ${cause}${reason}${notes.length > 0 ? ` (${notes.join(', ')})` : ''}`;
  const details = { target: settings.location, status: status ?? null, attempts };
  return new NokvError(nokvCode, message, { hint, details, retryable: kind !== 'permanent' });
}

function addressingHint({ code, message, region }: S3Failure, settings: S3Settings): string | undefined {
  const virtual = 'give --s3-addressing-style virtual, or the option s3.addressingStyle';
  if (isPathStyle(settings) && NEEDS_VIRTUAL_HOST.test(`${code} ${message}`)) {
    return `The server wants the bucket in the host name: ${virtual}`;
  }
  if (isPathStyle(settings) && code === 'PermanentRedirect' && (region ?? settings.region) === settings.region) {
    return `The server wants another address for the bucket: check the endpoint, or ${virtual}`;
  }
  return MISADDRESSED.test(code) ? wrongHostHint(settings) : undefined;
}

/** Returns the hint for a request that has missed its bucket, if the endpoint may be the cause. */
export function wrongHostHint({ addressingStyle, bucket, endpoint }: S3Settings): string | undefined {
  if (endpoint === undefined) return undefined;
  const { hostname, pathname } = new URL(endpoint);
  if (addressingStyle === 'virtual') {
    const advice =
      'Check the bucket and the endpoint, which must not contain the bucket, or use the addressing style path';
    return `Requests go to ${bucket}.${hostname}. ${advice}`;
  }
  if (!hostname.startsWith(`${bucket}.`) && !pathname.split('/').includes(bucket)) return undefined;
  return `The endpoint seems to contain the bucket ${bucket}, which nokv adds to each request: remove it from the endpoint`;
}

/**
 * A policy that demands the header answers with a plain `AccessDenied`, so the hint for a denied upload names both
 * causes.
 */
function encryptionHint(failure: S3Failure, isUpload: boolean, { sse }: S3Settings): string | undefined {
  const { code, message, status, kind } = failure;
  if (kind !== 'permanent' || isBadCredentials(failure)) return undefined;
  const isNamed = ENCRYPTION.test(`${code} ${message}`);
  if (isNamed && status === 403 && /kms:/.test(message)) {
    return 'Allow kms:Decrypt on the KMS key of the objects, and for writing also kms:GenerateDataKey';
  }
  if (!isUpload || !(isNamed || code === 'AccessDenied')) return undefined;
  const flags = '--s3-sse and --s3-sse-kms-key-id, or the options s3.sse and s3.sseKmsKeyId';
  if (isNamed) {
    return `Check which server-side encryption the bucket accepts and that its key is usable, and request it with ${flags}`;
  }
  const policy =
    sse === undefined ? 'a header for server-side encryption' : `another encryption than ${sse.kind}, or another key`;
  return `Allow s3:PutObject on the prefix. If the bucket's policy demands ${policy}, set it with ${flags}`;
}

function adviceOf(failure: S3Failure, settings: S3Settings): [NokvErrorCode, string] {
  const { code, status, kind, region } = failure;
  if (kind === 'full') return ['NOKV_NO_SPACE', 'Raise the quota of the bucket; "nokv backup prune" frees space'];
  if (kind === 'throttled') return ['NOKV_IO', 'The server is overloaded: try again later, or lower --rate-limit'];
  if (code === 'InvalidObjectState') return ARCHIVED;
  if (code === 'NoSuchBucket') return ['NOKV_NOT_FOUND', 'Check the name of the bucket; nokv does not create buckets'];
  if (kind === 'permanent' && region !== undefined && region !== settings.region) {
    return ['NOKV_INVALID', `The bucket is in ${region}: set AWS_REGION or --s3-region to that`];
  }
  if (status === 401 || status === 403 || BAD_CREDENTIALS.test(code)) {
    const source =
      'accessKeyId' in settings.credentials
        ? 'AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN'
        : 'the credentials that the provider or program returns';
    return ['NOKV_REFUSED', `Check ${source}, and the permissions that they give on the bucket`];
  }
  const server = settings.endpoint ?? `Amazon S3 in ${settings.region}`;
  if (TLS_FAILURE.test(code)) {
    return ['NOKV_IO', `Check that ${server} speaks TLS; NODE_EXTRA_CA_CERTS adds a private CA`];
  }
  return ['NOKV_IO', `Check that ${server} is an S3 server that works and can be reached`];
}
