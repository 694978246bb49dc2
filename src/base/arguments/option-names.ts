/** The option names that each call accepts, and the check that rejects all others. */

import { typeError } from '../errors.js';
import { closestName } from '../text/closest-name.js';
import { isConditional } from './checks.js';
import { checkObject, shownValue } from './early-checks.js';
import type { BatchInput } from './types.js';

const namesOf = (text: string): ReadonlySet<string> => new Set(text.split(' '));

/**
 * The option names that each call accepts. Those that begin with `later` are for writes without a `durability` of their
 * own.
 */
export const NAMES = {
  read: namesOf('snapshot version columnFamily'),
  get: namesOf('snapshot version columnFamily reuse'),
  scan: namesOf('snapshot version columnFamily gte gt lte lt prefix reverse limit keysOnly reuse'),
  range: namesOf('columnFamily gte gt lte lt prefix'),
  iterator: namesOf('snapshot version columnFamily gte gt lte lt prefix'),
  put: namesOf('durability ttlMs expiresAt keepExpiry version columnFamily ifAbsent ifValue ifVersion'),
  delete: namesOf('durability version columnFamily ifAbsent ifValue ifVersion'),
  atomic: namesOf('durability ttlMs expiresAt columnFamily'),
  write: namesOf('durability'),
  laterPut: namesOf('ttlMs expiresAt keepExpiry version columnFamily'),
  tablePut: namesOf('ttlMs expiresAt version columnFamily'),
  laterAtomic: namesOf('ttlMs expiresAt columnFamily'),
  laterDelete: namesOf('version columnFamily'),
  collect: namesOf('ratio dryRun'),
};
const ATOMIC_NAMES = namesOf('type key value ttlMs expiresAt columnFamily');
const OPERATION_NAMES: Readonly<Record<BatchInput['type'], ReadonlySet<string>>> = {
  put: namesOf('type key value ttlMs expiresAt keepExpiry version columnFamily ifAbsent ifValue ifVersion'),
  del: namesOf('type key version columnFamily ifAbsent ifValue ifVersion'),
  deleteRange: namesOf('type start end version columnFamily'),
  add: ATOMIC_NAMES,
  min: ATOMIC_NAMES,
  max: ATOMIC_NAMES,
};

/**
 * Rejects unknown option names. Ignoring them would be dangerous: a key with "ttl" would never expire, and a scan with
 * "start" would read everything.
 * @throws TypeError naming the option and the closest known name
 */
export function checkNames(options: object, names: ReadonlySet<string>): void {
  for (const name in checkObject(options)) {
    if (names.has(name) || !isGiven(options, name)) continue;
    throw typeError(`Cannot use options: unknown name "${name}"${suggestionFor(name, names)}`);
  }
}

function suggestionFor(name: string, names: ReadonlySet<string>): string {
  if (name === '0') return '; pass an object instead of an array';
  if (name === 'where' || name === 'orderBy') {
    return '; only find, count and live of a defined collection take it. Other calls and indexes take a prefix or bounds';
  }
  // A condition is no typo. The name closest to `ifVersion` is `version`, which would write unconditionally.
  if (isConditional({ [name]: true })) {
    return '; only a put or del outside a transaction takes a condition. In a transaction, read the key with get or getEntry and compare';
  }
  const closest = closestName(name, [...names]);
  return closest === undefined ? '' : `; did you mean "${closest}"?`;
}

/** True if the caller set this property, false if it is inherited from a polluted Object.prototype. */
function isGiven(options: object, name: string): boolean {
  let holder = options;
  while (!Object.hasOwn(holder, name)) holder = Object.getPrototypeOf(holder) as object;
  return holder === options || Object.getPrototypeOf(holder) !== null;
}

/** Returns the fields that this type of operation accepts. @throws TypeError for an unknown type */
export function operationNames(operation: BatchInput): ReadonlySet<string> {
  if (typeof operation !== 'object' || (operation as unknown) === null) {
    throw typeError('Cannot write batch: an operation must be an object');
  }
  const { type } = operation;
  if (Object.hasOwn(OPERATION_NAMES, type)) return OPERATION_NAMES[type];
  throw typeError(`Cannot write batch: unknown operation type "${shownValue(type)}"`);
}
