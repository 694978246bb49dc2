/** Maps the option `columnFamily` to the byte of a column family, and names the hidden families. */

import { rangeError } from '../errors.js';
import {
  FAMILY_DEFAULT,
  FAMILY_ELEMENTS,
  FAMILY_LOCK,
  FAMILY_REPLICATED_SYSTEM,
  FAMILY_OWNERS,
  FAMILY_SYSTEM,
  FAMILY_WRITE,
  locksOf,
  ROW_FAMILIES,
} from '../rows/family-bytes.js';
import { shownValue } from './early-checks.js';
import { checkNames } from './option-names.js';
import type { FamilyName } from './types.js';

/**
 * A hidden column family for internal state, such as the progress of imports. Its name is a symbol, so only code that
 * imports this constant can access it.
 */
export const SYSTEM_FAMILY = Symbol('system') as unknown as FamilyName;

/** The cluster's counterpart of SYSTEM_FAMILY: a hidden column family that is replicated like user data. */
export const REPLICATED_SYSTEM_FAMILY = Symbol('notes') as unknown as FamilyName;

/** The options' name of each column family that holds rows. The names of the hidden families are symbols. */
export const ROW_FAMILY_NAMES: ReadonlyMap<number, FamilyName> = new Map([
  [FAMILY_DEFAULT, 'default'],
  [FAMILY_LOCK, 'lock'],
  [FAMILY_WRITE, 'write'],
  [FAMILY_REPLICATED_SYSTEM, REPLICATED_SYSTEM_FAMILY],
  [FAMILY_ELEMENTS, Symbol('elements') as unknown as FamilyName],
  [FAMILY_OWNERS, Symbol('owners') as unknown as FamilyName],
]);

/** Requires one of ROW_FAMILIES. */
export const nameOfFamily = (family: number): FamilyName => ROW_FAMILY_NAMES.get(family) as FamilyName;

/** Maps each column family to the hidden family that stores its transaction locks in a cluster. */
export const LOCKS_FAMILIES: ReadonlyMap<number, FamilyName> = new Map(
  ROW_FAMILIES.map((family) => [family, Symbol(`locks ${family}`) as unknown as FamilyName]),
);

const FAMILIES: Readonly<Record<FamilyName, number>> = {
  default: FAMILY_DEFAULT,
  lock: FAMILY_LOCK,
  write: FAMILY_WRITE,
  [SYSTEM_FAMILY]: FAMILY_SYSTEM,
  [REPLICATED_SYSTEM_FAMILY]: FAMILY_REPLICATED_SYSTEM,
  [nameOfFamily(FAMILY_ELEMENTS)]: FAMILY_ELEMENTS,
  [nameOfFamily(FAMILY_OWNERS)]: FAMILY_OWNERS,
  ...Object.fromEntries([...LOCKS_FAMILIES].map(([family, name]) => [name, locksOf(family)])),
};
/** Returns the family byte for `options.columnFamily`. If `names` is given, also validates the option names. */
export function familyOf(
  options: { readonly columnFamily?: FamilyName | undefined },
  names?: ReadonlySet<string>,
): number {
  if (names !== undefined) checkNames(options, names);
  const name = options.columnFamily;
  if (name === undefined) return FAMILY_DEFAULT;
  if (Object.hasOwn(FAMILIES, name)) return FAMILIES[name];
  throw rangeError(`Cannot use column family "${shownValue(name)}": there is no such family`);
}
