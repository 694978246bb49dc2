/** Implements the options `version` and `upgrade` of `define`. */

import { NokvError, rangeError, typeError } from '../../base/errors.js';
import type { ByteRow } from '../queries/row-source.js';
import { type CollectionKeys, type CollectionLayout, joined } from './collection-keys.js';
import { olderReleaseOf } from './define-key.js';
import type { Definition, RowForm } from './format/definition.js';
import { otherVersion, versionOf } from './format/row-version.js';
import type { IndexHost } from './host.js';
import { isCausedByRow } from './maintenance/backfill.js';
import type { AnyDefineOptions } from './types.js';
import { RowUpgrader } from './upgrade/row-upgrader.js';
import { Trial, type TriedState } from './upgrade/trial.js';
import { upgrade, type VersionRequest } from './upgrade/upgrade.js';

/** Validates both options, and returns the version as a definition stores it. @throws TypeError, RangeError */
export function checkedVersion({ version = 1, upgrade: functions = {} }: AnyDefineOptions): RowForm['version'] {
  if (typeof version !== 'number') throw typeError('Cannot define: version must be a number');
  if (!Number.isSafeInteger(version) || version < 1) {
    throw rangeError('Cannot define: version must be an integer from 1');
  }
  const example = 'as in { 2: (row) => ({ ...row, tags: [] }) }';
  if (typeof functions !== 'object' || functions === null || Array.isArray(functions)) {
    throw typeError(`Cannot define: upgrade must have a function for each new version, ${example}`);
  }
  for (const [name, fn] of Object.entries(functions)) {
    if (typeof fn !== 'function') throw typeError(`Cannot define: upgrade[${name}] must be a function, ${example}`);
    if (!/^[1-9]\d*$/.test(name) || name === '1') {
      throw rangeError(`Cannot define: name each upgrade after the version that it produces, ${example}`);
    }
    if (Number(name) > version) throw rangeError(`Cannot define: upgrade[${name}] needs the option version: ${name}`);
  }
  return version === 1 ? undefined : version;
}

/**
 * Call it before a definition gets a version, because release 0.10.0 would refuse that definition.
 * @throws (rejects) NokvError NOKV_FORMAT if that release may take part
 */
export async function mustAllowVersion(host: IndexHost, collection: string, version = 1): Promise<void> {
  if (version === 1 || (await host.allowsObjectRows())) return;
  const [reason, step] = olderReleaseOf(host);
  throw new NokvError('NOKV_FORMAT', `Cannot define collection "${collection}" with version ${version}: ${reason}`, {
    details: { collection },
    hint: `${step}. Stop the programs of release 0.10.0 first, because they would read the new rows`,
  });
}

/**
 * Returns a function that tries the upgrade of a row that is about to be adopted, or undefined for version 1. An
 * adoption shuts out the program that uses the plain collection, so the trial after it comes too late for that program.
 * @throws NokvError NOKV_INVALID for a missing upgrade function. The result rejects with it for a refused row.
 */
export function adoptionTrial(
  keys: CollectionKeys,
  definition: Definition,
  { options, shapes }: Pick<VersionRequest, 'options' | 'shapes'>,
): ((row: ByteRow) => Promise<void>) | undefined {
  const { host, name, form, plainPrefix, format } = keys;
  const version = versionOf(options);
  if (version === 1) return undefined;
  const state = 'No row has moved, so the program that uses the plain collection still works.';
  const trial = new Trial(new RowUpgrader(host, name, 1, { ...form, version }, options, state), definition, shapes);
  const plainKeyOf = (stored: Uint8Array): Buffer => joined(plainPrefix, stored.subarray(format.prefix.length));
  const plain: TriedState = { versionOf: () => 1, getMany: (stored) => host.store.getMany(stored.map(plainKeyOf)) };
  return (row) => trial.tryRow(row, plain);
}

/**
 * Returns the stored definition once all rows have the requested version.
 * @throws (rejects) NokvError NOKV_FORMAT if the stored version is higher; the errors of `upgrade`
 */
export async function withVersion(
  host: IndexHost,
  name: string,
  found: Definition,
  request: VersionRequest,
): Promise<Definition> {
  const own = versionOf(request.options);
  if (versionOf(found) > own) throw otherVersion(name, found, own);
  if (versionOf(found) === own && found.upgrading === undefined) return found;
  return upgrade(host, name, found, request, () => mustAllowVersion(host, name, own));
}

/**
 * Rethrows an error of a declared index. After an upgrade, the old program is refused, and a row that stops a backfill
 * also keeps the new program from starting. The hint then says how to reach that row.
 */
export function throwIndexFailure({ form }: CollectionLayout, cause: unknown): never {
  if (form.version === undefined || !(cause instanceof NokvError) || !isCausedByRow(cause)) throw cause;
  const hint =
    `The rows have version ${form.version}. Change or delete the row with "nokv put" or "nokv del", ` +
    'or through a define that omits this index. Then call define again';
  // The error keeps its class, and the stack of the caller.
  throw Object.assign(cause, { hint });
}
