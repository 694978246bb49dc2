/** Implements `lock` and `tryLock` of the embedded database and of the cluster client, and validates their options. */

import { checkNames } from '../../base/arguments/option-names.js';
import { rangeError, typeError } from '../../base/errors.js';
import { HeldLock } from './held-lock.js';
import type { LockHost } from './host.js';
import { type LockRequest, tryForGrant, waitForGrant } from './lock-line.js';
import { LockRows } from './lock-rows.js';
import type { Lock, LockOptions } from './types.js';

const TTL_MS_DEFAULT = 15_000;
const TTL_MS_MIN = 100;
const TTL_MS_MAX = 86_400_000;
const NAMES = new Set(['ttlMs', 'signal']);

export async function acquireLock<Txn>(host: LockHost<Txn>, name: string, options?: LockOptions): Promise<Lock<Txn>> {
  const [rows, request] = [new LockRows(host, name), requestOf('', options)];
  return waitForGrant(rows, request, (grant) => new HeldLock(rows, grant, request.ttlMs));
}

export async function tryAcquireLock<Txn>(
  host: LockHost<Txn>,
  name: string,
  options?: LockOptions,
): Promise<Lock<Txn> | undefined> {
  const [rows, request] = [new LockRows(host, name), requestOf('', options)];
  return tryForGrant(rows, request, (grant) => new HeldLock(rows, grant, request.ttlMs));
}

/** @throws TypeError, RangeError */
export function requestOf(value: string, options: LockOptions = {}): LockRequest {
  checkNames(options, NAMES);
  const { ttlMs = TTL_MS_DEFAULT } = options;
  if (!Number.isInteger(ttlMs) || ttlMs < TTL_MS_MIN || ttlMs > TTL_MS_MAX) {
    throw rangeError(`Cannot use lock: ttlMs must be an integer from ${TTL_MS_MIN} to ${TTL_MS_MAX}`);
  }
  return { value, ttlMs, signal: signalOf(options) };
}

/** @throws TypeError */
export function signalOf({ signal }: LockOptions): AbortSignal | undefined {
  if (signal === undefined || signal instanceof AbortSignal) return signal;
  throw typeError('Cannot use lock: signal must be an AbortSignal');
}
