/**
 * Holds the credentials that a provider has returned, and renews them before they expire. Requests trigger the renewal,
 * which runs in the background while the old credentials are valid.
 *
 * Only the server decides that credentials are unusable, because the local clock may be wrong. An expiry only schedules
 * a renewal. The pauses between calls are measured on the monotonic clock, so no wrong clock and no answer of the
 * provider can cause a storm of calls. A refusal skips the pause once for each set of credentials. A set that a forced
 * call has returned must first have been accepted.
 *
 * No error quotes what the provider has returned or thrown, because that may contain a secret.
 */

import type { Env } from '../../base/env.js';
import { NokvError } from '../../base/errors.js';
import type { S3Credentials } from '../../base/object-store.js';
import { unlessAborted } from '../../base/time/aborted.js';
import { Backoff } from '../../base/time/backoff.js';
import { PRINTABLE } from './s3-settings.js';

export interface CredentialProvider {
  /** Names the provider in messages, such as `the credential provider`. */
  readonly name: string;
  /** `isForced` is true if the server has refused the last credentials. @throws (rejects) ProviderFailure */
  fetch(isForced: boolean, signal: AbortSignal): Promise<unknown>;
}

/** The message completes a sentence that begins with the name of the provider. It contains no secret. */
export class ProviderFailure extends Error {
  /** True if the settings are wrong, so that a server should not start. */
  readonly isPermanent: boolean;

  constructor(message: string, isPermanent = false) {
    super(message);
    this.isPermanent = isPermanent;
  }
}

export const PROVIDER_TIMEOUT_MS = 30_000;
/** Credentials are renewed this long before they expire, or after half of their lifetime if that is later. */
const LEAD_MS = 300_000;
const PAUSE_FIRST_MS = 1000;
const PAUSE_MAX_MS = 30_000;
const FIELD_LENGTH_MAX = 65_536;
/**
 * A request sleeps in slices while it waits for the provider, because a pending promise alone does not keep the process
 * alive.
 */
const SLICE_MS = 100;

/** Adapts a provider function of the AWS SDK. Those that cache their result bypass the cache on `forceRefresh`. */
export function functionProvider(
  provide: (options?: { readonly forceRefresh: boolean }) => unknown,
): CredentialProvider {
  const fetch = async (forceRefresh: boolean): Promise<unknown> =>
    await (forceRefresh ? provide({ forceRefresh }) : provide());
  return { name: 'the credential provider', fetch };
}

export class CredentialCache {
  /** The newest credentials. Undefined until the provider has returned some. */
  current: S3Credentials | undefined;
  readonly #env: Pick<Env, 'clock' | 'log'>;
  readonly #provider: CredentialProvider;
  readonly #location: string;
  readonly #serverNowMs: () => number;
  readonly #backoff = new Backoff(PAUSE_FIRST_MS, PAUSE_MAX_MS);
  /** The time of the server from which `current` is due for renewal. */
  #dueMs = -Infinity;
  /** The monotonic time before which the provider is not called again. */
  #nextCallMs = -Infinity;
  #isRefused = false;
  /** Whether a refusal of `current` skips the pause. */
  #skip: 'allowed' | 'once-accepted' | 'used' = 'allowed';
  /** Why the last call has failed. */
  #failure: ProviderFailure | undefined;
  #renewal: { readonly done: Promise<void>; readonly abort: AbortController } | undefined;
  #isClosed = false;

  /** `serverNowMs` returns the best estimate of the wall clock of the S3 server. */
  constructor(
    env: Pick<Env, 'clock' | 'log'>,
    provider: CredentialProvider,
    location: string,
    serverNowMs: () => number,
  ) {
    this.#env = env;
    this.#provider = provider;
    this.#location = location;
    this.#serverNowMs = serverNowMs;
  }

  /**
   * Returns the credentials for a request. @throws (rejects) NokvError if there have never been any; the reason of
   * `signal`
   */
  async get(signal: AbortSignal): Promise<S3Credentials> {
    if (this.#isDue()) this.#startRenewal();
    if (!this.#isUsable()) await this.#waitForRenewal(signal);
    if (this.current === undefined) throw this.#errorOf(this.#failure as ProviderFailure);
    return this.current;
  }

  /**
   * Records that the server has accepted a request. Only that ends the growth of the pauses, since new credentials may
   * be refused too.
   */
  noteAccepted(used: S3Credentials): void {
    if (used !== this.current) return;
    this.#isRefused = false;
    if (this.#skip === 'once-accepted') this.#skip = 'allowed';
    if (!this.#isDue()) this.#backoff.reset();
  }

  /**
   * Tries to replace credentials that the server has refused, and returns true if there are others now.
   * @throws (rejects) NokvError if the provider has failed; the reason of `signal`
   */
  async replace(used: S3Credentials, signal: AbortSignal): Promise<boolean> {
    // A call that is already running may not be a forced one.
    if (used === this.current && this.#renewal !== undefined) await this.#waitForRenewal(signal);
    if (used !== this.current) return true;
    this.#isRefused = true;
    this.#startRenewal();
    await this.#waitForRenewal(signal);
    if (used !== this.current) return true;
    if (this.#failure !== undefined) throw this.#errorOf(this.#failure);
    if (this.isExpired(used)) throw this.#errorOf(expired(used));
    return false;
  }

  isExpired({ expiration }: S3Credentials): boolean {
    return expiration !== undefined && expiration.getTime() <= this.#serverNowMs();
  }

  /** Ends a running call. Idempotent. */
  close(): void {
    this.#isClosed = true;
    this.#renewal?.abort.abort(new ProviderFailure('was stopped'));
  }

  #isDue(): boolean {
    return this.#isRefused || this.#serverNowMs() >= this.#dueMs;
  }

  #isUsable(): boolean {
    return this.current !== undefined && !this.#isRefused && !this.isExpired(this.current);
  }

  async #waitForRenewal(signal: AbortSignal): Promise<void> {
    const renewal = this.#renewal;
    while (renewal !== undefined && renewal === this.#renewal) {
      await unlessAborted(Promise.race([renewal.done, this.#env.clock.sleep(SLICE_MS)]), signal);
    }
  }

  #startRenewal(): void {
    const { clock } = this.#env;
    if (this.#isClosed || this.#renewal !== undefined) return;
    if (this.#isRefused && this.#skip === 'allowed') this.#skip = 'used';
    else if (clock.monotonicMs() < this.#nextCallMs) return;
    const abort = new AbortController();
    const timer = clock.setTimer(PROVIDER_TIMEOUT_MS, () =>
      abort.abort(new ProviderFailure(`gave no answer within ${PROVIDER_TIMEOUT_MS / 1000} s`)),
    );
    const [startMs, serverMs] = [clock.monotonicMs(), this.#serverNowMs()];
    const done = this.#renew(abort.signal).finally(() => {
      timer.cancel();
      const pauseEndMs = clock.monotonicMs() + this.#backoff.nextMs();
      this.#nextCallMs = Math.min(pauseEndMs, startMs + this.#untilExpiryMs(serverMs));
      this.#renewal = undefined;
    });
    this.#renewal = { done, abort };
  }

  /**
   * Returns the time from `serverMs`, when a call began, until the credentials expire, or Infinity if they had already
   * expired. A pause ends at the expiry, because a provider with a cache may have no new credentials before then.
   */
  #untilExpiryMs(serverMs: number): number {
    const leftMs = (this.current?.expiration?.getTime() ?? Infinity) - serverMs;
    return leftMs > 0 ? Math.max(leftMs, PAUSE_FIRST_MS) : Infinity;
  }

  /** Never rejects. */
  async #renew(signal: AbortSignal): Promise<void> {
    try {
      const answer = await unlessAborted(this.#provider.fetch(this.#isRefused, signal), signal);
      this.#adopt(credentialsOf(answer));
      this.#failure = undefined;
    } catch (error) {
      this.#failure = error instanceof ProviderFailure ? error : thrownBy(error);
      // Without usable credentials, the requests report the failure.
      if (this.#isClosed || !this.#isUsable()) return;
      const fields = { target: this.#location, message: this.#errorOf(this.#failure).message };
      this.#env.log.write('warn', 'S3 credentials not renewed; the old ones stay in use', fields);
    }
  }

  #adopt(fresh: S3Credentials): void {
    if (this.isExpired(fresh) && this.#isUsable()) throw expired(fresh);
    if (JSON.stringify(fresh) === JSON.stringify(this.current)) return;
    const expiresMs = fresh.expiration?.getTime() ?? Infinity;
    const lifetimeMs = expiresMs - this.#serverNowMs();
    // Credentials that seem to be expired may be valid, if the time of the server is not known yet.
    this.#dueMs = expiresMs - (lifetimeMs > 0 ? Math.min(LEAD_MS, lifetimeMs / 2) : LEAD_MS);
    this.current = fresh;
    this.#skip = this.#isRefused ? 'once-accepted' : 'allowed';
    this.#isRefused = false;
  }

  #errorOf({ message, isPermanent }: ProviderFailure): NokvError {
    const text = `Cannot get credentials for ${this.#location}: ${this.#provider.name} ${message}`;
    return new NokvError(isPermanent ? 'NOKV_INVALID' : 'NOKV_REFUSED', text, {
      hint: 'Run it by itself, as the same user; nokv does not show its output or its messages, which may contain secrets',
      details: { target: this.#location },
      retryable: !isPermanent,
    });
  }
}

function expired({ expiration }: S3Credentials): ProviderFailure {
  return new ProviderFailure(`returned credentials that expired at ${expiration?.toISOString()}`);
}

/** Names only the class and the code of an error, such as `CredentialsProviderError` or `ECONNREFUSED`. */
function thrownBy(error: unknown): ProviderFailure {
  const { name, code } = (error instanceof Error ? error : {}) as Record<string, unknown>;
  const words = [name, code].filter((one) => typeof one === 'string' && /^[a-z_]{1,60}$/i.test(one));
  return new ProviderFailure(words.length === 0 ? 'failed' : `failed with ${words.join(' ')}`);
}

/** Validates and copies the answer of a provider. @throws ProviderFailure */
function credentialsOf(answer: unknown): S3Credentials {
  const fields = (answer ?? {}) as Readonly<Record<string, unknown>>;
  const textOf = (name: string, what: string, pattern: RegExp): string => {
    const value = fields[name];
    const text = typeof value === 'string' ? value.trim() : '';
    if (text.length <= FIELD_LENGTH_MAX && pattern.test(text)) return text;
    throw new ProviderFailure(`returned no valid ${what}`);
  };
  const accessKeyId = textOf('accessKeyId', 'access key id', PRINTABLE);
  const secretAccessKey = textOf('secretAccessKey', 'secret access key', /./);
  const hasToken = (fields['sessionToken'] ?? '') !== '';
  const sessionToken = hasToken ? textOf('sessionToken', 'session token', PRINTABLE) : undefined;
  const given = fields['expiration'] ?? undefined;
  if (given === undefined) return { accessKeyId, secretAccessKey, sessionToken };
  const expiration = new Date(given instanceof Date || typeof given === 'string' ? given : NaN);
  if (Number.isNaN(expiration.getTime())) throw new ProviderFailure('returned no valid expiration');
  return { accessKeyId, secretAccessKey, sessionToken, expiration };
}
