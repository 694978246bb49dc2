/** A setting of the cluster record (cluster-record.ts), with its merge rule and its encoding. */

import { checked, int, struct } from '../../../base/bytes/schema.js';

/**
 * A number that operators change. The copy with the higher revision wins, and at the same revision the higher value.
 */
export interface Setting {
  readonly value: number;
  readonly revision: number;
}

export const UNSET: Setting = { value: 0, revision: 0 };

/** Merges two copies of a setting. Returns `own` if they are equal. */
export function laterSetting<T extends Setting>(own: T, other: T): T {
  return (other.revision - own.revision || other.value - own.value) > 0 ? other : own;
}

/** The highest revision of a setting. */
export const REVISION_MAX = 2 ** 32;

export const REVISION = checked(int, (revision) => revision <= REVISION_MAX);
export const SETTING = struct<Setting>({ value: int, revision: REVISION });
