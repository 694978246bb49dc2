/**
 * The shared row `settings`: the values of CONFIG SET, and the gateways that may still be using them. Both are in one row, so that one
 * compare-and-set can check that no gateway is listed and reset the values.
 *
 *   settings    JSON: {"revision": N, "pairs": [[name, value or null], ...], "gateways": {place: run id, ...}, and the optional flags}
 *
 * A gateway is listed from its start until its clean exit. Its entry never expires, because a silent gateway may only be stalled. After a
 * crash, the next gateway at the same place takes the entry over, and removes it at its own exit.
 *
 * Gateways of release 70023639 do not list themselves, and drop the list when they store a value. Their start sets `isInDoubt`, and they
 * reset the values unless a running gateway clears that flag within two seconds.
 */
import type { SettingChange } from '../config.js';
import { decodeJson } from './shared-state.js';

export interface SettingsRow {
  /** Makes a setting that was changed and changed back differ from a gateway's copy. */
  readonly revision: number;
  /** In the order in which they were last set, because some settings have two names. Null stands for a gateway's initial value. */
  readonly pairs: readonly SettingChange[];
  /** The run ids by place, which is a host name and a listening address. */
  readonly gateways: Readonly<Record<string, string>>;
  /** True if gateways may be missing from the list. It stays set for as long as any setting has a value. */
  readonly hasUnlisted?: true;
  /** Asks the running gateways to rewrite the row. */
  readonly isInDoubt?: true;
  /** Set together with `isInDoubt` by a gateway that has found the list empty. The gateways listed since have not applied the pairs. */
  readonly isLeftOver?: true;
}

/** Bounds the entries that crashed gateways leave at places which are never used again. */
const GATEWAYS_MAX = 256;

export function decodeRow(value: Uint8Array | undefined): SettingsRow {
  if (value === undefined) return { revision: 0, pairs: [], gateways: {} };
  const row = decodeJson(value) as Omit<SettingsRow, 'gateways'> & Partial<SettingsRow>;
  const isFromOlderRelease = row.gateways === undefined || (row.isInDoubt && !row.isLeftOver);
  return { gateways: {}, ...row, ...(isFromOlderRelease && { hasUnlisted: true }) };
}

/** True if the row has values, and every gateway that has listed itself since they were set has also recorded its exit. */
export function isLeftOver(row: SettingsRow): boolean {
  if (!hasValues(row.pairs) || row.hasUnlisted) return false;
  return row.isLeftOver ?? Object.keys(row.gateways).length === 0;
}

/** Returns the next revision of a row, which is not in doubt. */
export function nextRow(
  row: SettingsRow,
  pairs: readonly SettingChange[],
  gateways: SettingsRow['gateways'],
): SettingsRow {
  const entries = Object.entries(gateways);
  const hasUnlisted = entries.length > GATEWAYS_MAX || (row.hasUnlisted && hasValues(pairs));
  return {
    revision: row.revision + 1,
    pairs,
    gateways: Object.fromEntries(entries.slice(-GATEWAYS_MAX)),
    ...(hasUnlisted && { hasUnlisted }),
  };
}

function hasValues(pairs: readonly SettingChange[]): boolean {
  return pairs.some(([, value]) => value !== null);
}
