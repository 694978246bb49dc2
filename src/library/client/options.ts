/** Checks the options of the cluster client's calls. library/types/cluster-options.ts declares them. */

import { checkNames } from '../../base/arguments/option-names.js';
import type { Key } from '../../base/arguments/types.js';
import { typeError } from '../../base/errors.js';

/** Validates a key and returns a copy of its bytes. @throws the embedded database's errors for an invalid key */
export type KeyBytes = (family: number, key: Key) => Uint8Array;

/** Returns the option names of a list that is separated by spaces. */
export const names = (text: string): ReadonlySet<string> => new Set(text.split(' '));

/** Like `checkNames`, but gives the reason why a cluster has no options for custom versions. @throws TypeError */
export function checkOptions(options: object, names: ReadonlySet<string>): void {
  const given = options as { readonly version?: unknown; readonly readVersion?: unknown } | null;
  if (given?.version !== undefined) throw noVersions('version');
  if (given?.readVersion !== undefined) throw noVersions('readVersion');
  checkNames(options, names);
}

export const noVersions = (option: string): TypeError =>
  typeError(`Cannot use ${option}: a cluster orders writes by itself`);
