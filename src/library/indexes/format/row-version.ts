/** The version of the rows of a defined collection, and the errors for a program that cannot use that version. */

import { NokvError } from '../../../base/errors.js';
import type { Definition, RowForm } from './definition.js';

export const versionOf = ({ version = 1 }: Pick<RowForm, 'version'>): number => version;

/** True if the rows of one definition may be mixed with those of the other, as far as their versions go. */
export const isSameVersion = (a: Definition, b: Definition): boolean =>
  versionOf(a) === versionOf(b) && a.upgrading === undefined && b.upgrading === undefined;

/** Returns the error for a handle or a `define` with the version `own`, which is not the stored one. */
export function otherVersion(collection: string, stored: Definition, own: number): NokvError {
  const version = versionOf(stored);
  const state = stored.upgrading === undefined ? 'have' : 'are being upgraded to';
  const reason = `its rows ${state} version ${version}, and this program has version ${own}`;
  return new NokvError('NOKV_FORMAT', `Cannot use collection "${collection}": ${reason}`, {
    details: { collection, version, ownVersion: own },
    hint:
      version > own
        ? `Run a program that passes version ${version} to define. Only a backup brings back an older version`
        : 'Read a state from after the upgrade. If older rows have been restored, call define again to upgrade them',
  });
}

/** Returns the error for a call that needs all rows to have one version. */
export function unfinishedUpgrade(collection: string, stored: Pick<RowForm, 'version'>): NokvError {
  const version = versionOf(stored);
  const reason = `its upgrade to version ${version} has not finished`;
  return new NokvError('NOKV_INVALID', `Cannot use collection "${collection}": ${reason}`, {
    details: { collection, version },
    hint: `Wait for the upgrade. If it has stopped, start the program that has version ${version}, which continues it`,
  });
}

/** Refuses a write that bypasses the index layer if a program has begun an upgrade since `form` was read. */
export function mustKeepVersion({ name, form }: { name: string; form: RowForm }, stored: Definition): void {
  if (stored.version !== form.version) throw otherVersion(name, stored, versionOf(form));
  if (stored.upgrading !== undefined) throw unfinishedUpgrade(name, stored);
}
