/**
 * Sends the requests of one S3 target, and retries them with exponential backoff and jitter. The retries happen here
 * and not in the SDK, because they must also cover a body that is cut off, and must end when the caller aborts.
 */

import type { Env } from '../../base/env.js';
import { ClosedError, NokvError } from '../../base/errors.js';
import type { S3Credentials } from '../../base/object-store.js';
import { backoffMs, withJitter } from '../../base/time/backoff.js';
import { sleepUntil } from '../../base/time/poll.js';
import { CredentialCache, functionProvider } from './credential-cache.js';
import { processProvider } from './credential-process.js';
import { errorOf, type FailedRequest, failureOf, isBadCredentials, type S3Failure } from './s3-failure.js';
import { isPathStyle, type S3Settings } from './s3-settings.js';
import { S3Client } from './sdk.js';

export interface RetryPolicy {
  /** A connection that transfers nothing for this long is closed. */
  readonly stallMs: number;
  /** The first pause. It doubles with each attempt, and is five times as long after throttling. */
  readonly pauseMs: number;
  readonly attemptsMax: number;
  /** No attempt begins later than this after the first failure. */
  readonly retryMsMax: number;
}

export const RETRY_POLICY: RetryPolicy = {
  stallMs: 20_000,
  pauseMs: 100,
  attemptsMax: 8,
  retryMsMax: 60_000,
};

/** One attempt of a request, including the reading of its body. A NokvError from it is final. */
export type Attempt<T> = (
  client: S3Client,
  options: { readonly abortSignal: AbortSignal },
  number: number,
) => Promise<T>;

export type S3Env = Pick<Env, 'clock' | 'random' | 'log' | 'host'>;

/**
 * Cloudflare R2 and Google Cloud Storage allow one write per second to an object, and refuse more with HTTP 429
 * (developers.cloudflare.com/r2/platform/limits, cloud.google.com/storage/quotas). Google counts a delete as a write.
 */
export const REWRITE_INTERVAL_MS = 1000;
const THROTTLED_FACTOR = 5;
const PAUSE_MS_MAX = 20_000;
/** A pause is slept in slices, so that an abort takes effect soon and leaves no timer behind. */
const SLICE_MS = 100;

export class S3Connection {
  readonly #env: S3Env;
  readonly #settings: S3Settings;
  readonly #policy: RetryPolicy;
  readonly #client: S3Client;
  readonly #credentials: S3Credentials | CredentialCache;
  readonly #running = new Set<AbortController>();
  #isClosed = false;

  constructor(env: S3Env, settings: S3Settings, policy: RetryPolicy) {
    this.#env = env;
    this.#settings = settings;
    this.#policy = policy;
    const { endpoint, region, credentials, location } = settings;
    if ('accessKeyId' in credentials) {
      this.#credentials = credentials;
    } else {
      const provider =
        'provide' in credentials ? functionProvider(credentials.provide) : processProvider(credentials.command);
      // The SDK learns the offset from the Date header of each answer.
      const serverNowMs = (): number => env.clock.nowMs() + this.#client.config.systemClockOffset;
      this.#credentials = new CredentialCache(env, provider, location, serverNowMs);
    }
    const identity = (): Promise<{ accessKeyId: string; secretAccessKey: string }> => {
      const { accessKeyId, secretAccessKey, sessionToken } = this.#newestCredentials();
      const token = sessionToken === undefined ? {} : { sessionToken };
      return Promise.resolve({ accessKeyId, secretAccessKey, ...token });
    };
    this.#client = new S3Client({
      // With these three given, the SDK has no reason to ask an instance metadata service.
      // `memoized` keeps the SDK from putting its own cache in front of the function.
      credentials: Object.assign(identity, { memoized: true }),
      region,
      defaultsMode: 'standard',
      ...(endpoint === undefined ? {} : { endpoint }),
      forcePathStyle: isPathStyle(settings),
      ignoreConfiguredEndpointUrls: true,
      maxAttempts: 1,
      retryMode: 'standard',
      // Many servers reject the newer checksums of Amazon S3. Content-MD5 protects an upload, and the record's CRC-32 a
      // download.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      // The SDK would open a new connection for each request with this header.
      expectContinueHeader: false,
      requestHandler: { connectionTimeout: policy.stallMs, socketTimeout: policy.stallMs },
    });
  }

  /** Call this only after a request has obtained credentials. */
  #newestCredentials(): S3Credentials {
    const source = this.#credentials;
    return source instanceof CredentialCache ? (source.current as S3Credentials) : source;
  }

  /** `action` completes "Cannot ..." in the error. @throws (rejects) NokvError, or the reason of `signal` */
  async request<T>(
    action: string,
    signal: AbortSignal | undefined,
    run: Attempt<T>,
    { change }: Pick<FailedRequest, 'change'> = {},
  ): Promise<T> {
    signal?.throwIfAborted();
    if (this.#isClosed) throw new ClosedError(action, 'backup target');
    const controller = new AbortController();
    const abort = (): void => controller.abort(signal?.reason);
    signal?.addEventListener('abort', abort);
    this.#running.add(controller);
    try {
      return await this.#retry({ action, change }, controller.signal, run);
    } finally {
      this.#running.delete(controller);
      signal?.removeEventListener('abort', abort);
    }
  }

  async #retry<T>(
    request: Pick<FailedRequest, 'action' | 'change'>,
    abortSignal: AbortSignal,
    run: Attempt<T>,
  ): Promise<T> {
    const { clock, random, log } = this.#env;
    const { pauseMs, attemptsMax, retryMsMax } = this.#policy;
    let deadlineMs = Infinity;
    const cache = this.#credentials instanceof CredentialCache ? this.#credentials : undefined;
    for (let attempt = 1; ; attempt++) {
      // The wait for credentials comes before `run` confirms the lock, which might otherwise be lost during the wait.
      const used = cache === undefined ? this.#newestCredentials() : await cache.get(abortSignal);
      try {
        const result = await run(this.#client, { abortSignal }, attempt);
        cache?.noteAccepted(used);
        return result;
      } catch (thrown) {
        abortSignal.throwIfAborted();
        if (thrown instanceof NokvError) throw thrown;
        const failure = failureOf(thrown);
        const credentials = [used, this.#newestCredentials()];
        const error = errorOf(failure, { attempts: attempt, credentials, ...request }, this.#settings);
        if (cache !== undefined && needsOthers(failure, cache.isExpired(used))) {
          if (attempt < attemptsMax && (await cache.replace(used, abortSignal))) continue;
          throw error;
        }
        const isThrottled = failure.kind === 'throttled';
        if (!isThrottled && failure.kind !== 'transient') throw error;
        const firstMs = pauseMs * (isThrottled ? THROTTLED_FACTOR : 1);
        const delayMs = withJitter(backoffMs(attempt, firstMs, PAUSE_MS_MAX), random);
        const leastMs = failure.status === 429 ? REWRITE_INTERVAL_MS : 0;
        const untilMs = clock.monotonicMs() + leastMs + delayMs;
        deadlineMs = Math.min(deadlineMs, clock.monotonicMs() + retryMsMax);
        if (attempt === attemptsMax || untilMs > deadlineMs) throw error;
        log.write('debug', 'retrying an S3 request', { message: error.message });
        await sleepUntil(clock, untilMs, SLICE_MS, abortSignal);
      }
    }
  }

  /** Fails the requests that are still running. Idempotent. */
  close(): void {
    this.#isClosed = true;
    for (const controller of this.#running) controller.abort(new ClosedError('finish a request', 'backup target'));
    if (this.#credentials instanceof CredentialCache) this.#credentials.close();
    this.#client.destroy();
  }
}

/**
 * True if other credentials may cure the failure. Some servers answer expired credentials with a plain `AccessDenied`.
 */
function needsOthers(failure: S3Failure, isExpired: boolean): boolean {
  const isDenied = failure.kind === 'permanent' && failure.status === 403;
  return isBadCredentials(failure) || (isExpired && isDenied);
}
